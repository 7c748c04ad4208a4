"""The schedules that `make chaos` plays: how they are invented and written down.

A schedule is a list of steps. Each has a start time, a kind, a target and a duration, so any subset
of a schedule is also a schedule. Settings may come first:

      brokers = 4
      orders.internal.segment.bytes = 600
       2150 cut-one-way broker-1 broker-3 for 500      broker-3 does not hear from broker-1
       2150 kill @controller for 3000                  the active controller ends, and restarts
       9000 config orders min.insync.replicas=1        an operator changes a config

`invent` draws from twelve kinds of step, and always uses the same settings. `invent_swarm` draws
only a few kinds for each seed, and its own settings. Rare combinations then happen often, because
no other step gets in their way (Groce et al., *Swarm Testing*).

faults.py and operations.py list the steps, and workload.py the settings.

A new feature adds its steps and limits to the tables here. A bug that the search finds becomes a
shrunk schedule in tests/scenarios/chaos/, and tests/engine/cluster/bugs.py can put the bug back.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from random import Random
from typing import NamedTuple

from minikafka.lab.experiments.search import random_faults

TOPIC, COMPACTED, SCRATCH = "orders", "prices", "scratch"
"""The topics. Only `scratch` is created again, grown, or given an unclean election."""
REQUESTS, LEDGER = "requests", "ledger"
"""The topics of the transactional programs (transactional_workload.py)."""
PARTITIONS = 3
FAULT_PERIOD_MS = 30_000
"""The maximum length of a schedule, after which all faults end."""
ROLES = ("@controller", "@coordinator", "@leader", "@follower")
"""Names for the node that has a role when the step begins. The last two refer to orders-0."""
ALL_ROLES = (*ROLES, "@transactions")
"""The last one is the coordinator of clerk-1."""

FAULTS = {
    "kill": 6,
    "power": 4,
    "stop": 2,
    "pause": 3,
    "cut": 4,
    "cut-one-way": 4,
    "loss": 3,
    "duplicate": 2,
    "reorder": 2,
    "create": 1,
    "create-delete": 1,
    "move": 2,
}
"""The kinds of step that `invent` uses, with their relative frequencies."""

LINK_FAULTS = ("cut", "cut-one-way", "loss", "duplicate", "reorder")
MACHINE_STEPS = {
    **dict.fromkeys(("kill", "power", "stop", "pause", "blackout", "fail-flush"), "node"),
    **dict.fromkeys(("lose-disk", "replace", "roll"), "node"),
    **dict.fromkeys(LINK_FAULTS, "end end"),
    "kill-writing": "node count",
    "slow-flush": "node ms",
    **dict.fromkeys(("lose-log", "lose-segment"), "node partition"),
}
MISHAP_STEPS = {
    "lose-old-segment": "node partition",
    **dict.fromkeys(("lose-indexes", "compete"), "node"),
    "stop-all": "first",
}
"""These faults matter only together with others, so `_mishap` invents them in groups."""
OPERATOR_STEPS = {
    **dict.fromkeys(("create", "create-delete", "toggle-wide"), "new-topic"),
    **dict.fromkeys(("cancel", "elect"), "partition"),
    **dict.fromkeys(("recreate", "grow", "elect-unclean"), "scratch"),
    **dict.fromkeys(("add-voter", "remove-voter", "unregister"), "node"),
    **dict.fromkeys(("inspect", "edit-offsets"), "group"),
    "move": "partition replicas",
    "config": "topic setting",
    "config-cluster": "cluster-setting",
    "feature": "level",
    "delete-records": "partition percent",
}
CONSUMER_STEPS = {
    "join": "consumer protocol",
    "subscribe": "consumer topics",
    **dict.fromkeys(("leave", "vanish"), "consumer"),
}
CLERK_STEPS = dict.fromkeys(("kill-clerk", "pause-clerk", "clone-clerk"), "clerk")
CLERK_STEPS["kill-committing"] = "node"
REPLAY_STEPS = {"replay": "node"}
STEPS = MACHINE_STEPS | MISHAP_STEPS | REPLAY_STEPS | OPERATOR_STEPS | CONSUMER_STEPS | CLERK_STEPS
"""All kinds of step, with the kinds of their arguments."""

NODE = r"(broker|controller)-\d+|" + "|".join(ALL_ROLES)
SETTING = r"[\w.]+=\S+"
PATTERNS = {
    **dict.fromkeys(("count", "ms", "percent"), r"\d+"),
    **dict.fromkeys(("setting", "cluster-setting"), SETTING),
    "node": NODE,
    "end": NODE + r"|(producer|consumer|admin|clerk)-\d+",
    "partition": r"[\w.-]+-\d+",
    "replicas": r"\d+(,\d+)*",
    "level": r"[\w.]+=\d+",
    "scratch": SCRATCH,
    "consumer": r"consumer-\d+",
    "clerk": r"clerk-\d+",
    "protocol": "classic|consumer",
    "first": "controllers|brokers",
}
"""What an argument must look like. The others may be any word."""

Setup = dict[str, str]
"""Settings by name. A prefix such as `cluster.` or `orders.` says where a Kafka config goes."""

SWARM_SETUP = """
    brokers=3 cluster.auto.create.topics.enable=false producer.max.block.ms=500
    cluster.group.consumer.min.session.timeout.ms=6000
    cluster.group.consumer.session.timeout.ms=6000
    cluster.group.consumer.min.heartbeat.interval.ms=1000
    cluster.group.consumer.heartbeat.interval.ms=1000
    classic.session.timeout.ms=6000 classic.heartbeat.interval.ms=1000
    topics=orders|orders,prices|orders,scratch|orders,prices,scratch prices.cleanup.policy=compact
"""
SWARM_CHOICES = """
    brokers=3|4|5 controllers=0|1|3
    kraft.version=1 cluster.controller.quorum.auto.join.enable=false|false|true
    protocols=consumer,consumer|classic,consumer|classic|consumer
    subscription=orders|orders,prices,scratch|[op].*s
    burst=3|8
    tail.ms=300|3000
    cluster.broker.session.timeout.ms=2000 cluster.broker.heartbeat.interval.ms=500
    cluster.metadata.log.max.record.bytes.between.snapshots=200|1000
    cluster.controller.quorum.fetch.snapshot.max.bytes=300
    cluster.leader.imbalance.check.interval.seconds=2|5
    cluster.replica.fetch.max.bytes=100|500 cluster.replica.fetch.backoff.ms=100|1000
    cluster.max.incremental.fetch.session.cache.slots=0|2|1000
    cluster.replica.high.watermark.checkpoint.interval.ms=300|60000
    cluster.log.flush.offset.checkpoint.interval.ms=500|3000
    cluster.log.retention.check.interval.ms=700 cluster.log.segment.delete.delay.ms=0|1000
    cluster.log.cleaner.backoff.ms=300 cluster.log.roll.ms=1000|3000
    cluster.group.initial.rebalance.delay.ms=0|500
    cluster.offsets.retention.minutes=1 cluster.offsets.retention.check.interval.ms=5000
    orders.internal.segment.bytes=400|1500 orders.index.interval.bytes=100|4096
    orders.retention.bytes=-1|1000 orders.retention.ms=-1|-1|5000
    orders.flush.messages=1|5|1000 orders.message.timestamp.type=CreateTime|LogAppendTime
    orders.compression.type=producer|producer|lz4
    prices.internal.segment.bytes=400|1500 prices.min.cleanable.dirty.ratio=0.01|0.5
    prices.segment.ms=1000 prices.delete.retention.ms=0|2000|86400000
    scratch.internal.segment.bytes=400 scratch.cleanup.policy=delete|compact|compact,delete
    scratch.unclean.leader.election.enable=true scratch.min.insync.replicas=1|2
    producer.compression.type=none|gzip|zstd producer.batch.size=100|200
    reader.max.poll.records=3|20 reader.max.partition.fetch.bytes=300|1048576
    classic.partition.assignment.strategy=roundrobin|sticky|cooperative-sticky
    consumer.group.remote.assignor=range|uniform
    static=true|false careless=true|false
"""
"""A seed uses about half of these lines, and picks one value for each setting in them."""
FAILOVER_CHOICES = "cluster.fast.failover.enable=false|true trusts.killed.logs=false|true|true"
"""Brokers on real disks trust a killed replica's log. By default, simulated ones do not."""
KAFKA_TIMING_SEED = 2_000
"""From this seed on, half of the seeds skip FAILOVER_CHOICES, and so fail over as Apache Kafka
does. Earlier seeds are known by number, so their steps do not change."""
TRANSACTION_SEED = 3_000
"""From this seed on, a schedule also has transactional programs."""
SECURITY_SEED = 5_000
"""From this seed on, the cluster has logins and ACLs (secured.py)."""
SHORTAGE_SEED = 5_500
"""From this seed on, some schedules end with the steps of `_shortage`."""
HANDOVER_SEED = 5_600
"""From this seed on, every tenth schedule is `_handover` alone, which other steps would upset."""
REPLAY_SEED = 5_700
"""From this seed on, every fifth schedule also has the steps of `_replays`."""
MEMBERSHIP_SEED = 5_800
"""From this seed on, four schedules in 50 change members or voters at a bad moment."""
LAST_STANDING_SEED = 5_900
"""From this seed on, one schedule in 25 is `_last_standing`."""
DEFAULT_SWARM_SEEDS = (
    *range(20),
    *range(KAFKA_TIMING_SEED, KAFKA_TIMING_SEED + 20),
    *range(TRANSACTION_SEED, TRANSACTION_SEED + 20),
    *range(SHORTAGE_SEED, SHORTAGE_SEED + 14),
    *range(HANDOVER_SEED, HANDOVER_SEED + 5),
    *range(REPLAY_SEED, REPLAY_SEED + 10),
    *range(MEMBERSHIP_SEED, MEMBERSHIP_SEED + 10),
    LAST_STANDING_SEED + 2,
)
"""A hundred seeds that use every feature. Offsets expire only in seeds without clerks."""
CLERK_SETUP = """
    clerks=1|2|2 transaction.version=1|2|2 cluster.transaction.state.log.num.partitions=2
    cluster.transaction.abort.timed.out.transaction.cleanup.interval.ms=500|10000
    ledger.internal.segment.bytes=900|3000|1000000 ledger.cleanup.policy=delete|compact
    ledger.min.cleanable.dirty.ratio=0.01 clerk.batch.size=500 clerk.linger.ms=0|5|100
    clerk.max.block.ms=3000|60000
"""
TOPIC_SETTINGS = """
    min.insync.replicas=1|2|3 min.insync.replicas=1|2 retention.bytes=-1|800 flush.messages=1|50
    internal.segment.bytes=400|9000 min.cleanable.dirty.ratio=0|0.9
    leader.replication.throttled.replicas=* follower.replication.throttled.replicas=*
"""
CLUSTER_SETTINGS = """
    min.insync.replicas=1|2|3 log.cleaner.threads=1|2 log.roll.ms=500|60000
    leader.replication.throttled.rate=3000 follower.replication.throttled.rate=3000
"""
NEEDS = {
    **dict.fromkeys(("add-voter", "remove-voter"), "kraft.version=1"),
    **dict.fromkeys(("recreate", "elect-unclean"), "topics=orders,scratch"),
    "grow": "topics=orders,scratch reader.metadata.max.age.ms=5000",
    "replace": "controllers=1|3",
}
"""The settings without which a step would do nothing."""
UNDOES = {"cancel": "move", "add-voter": "remove-voter", "join": "leave"}
MISHAP_SHARE, SHORTAGE_SHARE = 0.3, 0.1
LEVELS = "kraft.version=1 eligible.leader.replicas.version=0|1"


class Fault(random_faults.Fault):
    """One step of a schedule. `target` and `other` are its two arguments."""

    def __str__(self) -> str:
        lasts = f" for {self.for_ms}" if self.for_ms else ""
        return f"{self.at_ms:6} {self.what} {self.target} {self.other}".rstrip() + lasts

    @classmethod
    def parse(cls, line: str) -> Fault:
        """Raises ValueError."""
        found = re.fullmatch(r"\s*(\d+)\s+(\S+)(.*?)(?:\s+for\s+(\d+))?\s*", line)
        if found is None or found[2] not in STEPS:
            known = f"a time in ms and one of {', '.join(STEPS)}"
            raise ValueError(f"not a fault: {line.strip()}; expected {known}")
        at_ms, what, rest, lasts = found.groups()
        kinds, words = STEPS[what].split(), rest.split()
        if len(words) != len(kinds) or not all(
            re.fullmatch(PATTERNS.get(kind, r"\S+"), word)
            for kind, word in zip(kinds, words, strict=True)
        ):
            expected = f"{what} {STEPS[what].upper()}"
            hint = ", where a node looks like broker-1" if kinds[0] in ("node", "end") else ""
            raise ValueError(f"not a fault: {line.strip()}; expected {expected}{hint}")
        return cls(int(at_ms), what, words[0], "".join(words[1:]), int(lasts or 0))


class Schedule(NamedTuple):
    """A cluster size and a list of faults."""

    brokers: int
    faults: list[Fault]


def read_schedule(text: str) -> tuple[Setup, list[Fault]]:
    """Read a fault file. `#` begins a comment. Raises ValueError with the line's number."""
    setup, faults = {}, []
    for number, whole in enumerate(text.removeprefix("\ufeff").splitlines(), 1):
        line = whole.partition("#")[0].strip()
        if setting := re.fullmatch(r"([a-z][\w.]*)\s*=\s*(\S+)", line):
            setup[setting[1]] = setting[2]
        elif line:
            try:
                faults.append(Fault.parse(line))
            except ValueError as error:
                raise ValueError(f"line {number}: {error}") from None
    return setup, faults


def schedule_text(setup: Setup, faults: Iterable[Fault]) -> str:
    """The inverse of `read_schedule`."""
    lines = [f"{name} = {value}" for name, value in setup.items()]
    return "".join(f"{line}\n" for line in (*lines, *faults))


def invent(seed: int) -> Schedule:
    """Generate a schedule from a seed."""
    random = Random(f"{seed}/story")  # another text would change what every seed does
    count = random.choice((3, 3, 4, 5))
    brokers = [f"broker-{number}" for number in range(1, count + 1)]
    pauses_ms = random.choice(((0, 1, 20, 300, 3_000, 9_000), (0, 0, 1, 5, 30, 200, 1_000)))
    faults, at_ms = [], 2_000
    for number in range(random.randrange(3, 16)):
        at_ms += random.choice(pauses_ms)
        what = random.choices(list(FAULTS), list(FAULTS.values()))[0]
        target, other = random.sample(brokers, 2)
        for_ms = int(10 ** random.uniform(0.5, 4.3))
        if what.startswith("create"):
            target, other, for_ms = f"new-{number}", "", 0
        elif what == "move":
            target = f"{TOPIC}-{random.randrange(PARTITIONS)}"
            other, for_ms = ",".join(each[7:] for each in random.sample(brokers, 3)), 0
        elif what not in LINK_FAULTS:
            other = ""
        faults.append(Fault(at_ms % FAULT_PERIOD_MS, what, target, other, for_ms))
    return Schedule(count, sorted(faults))


def invent_swarm(seed: int) -> tuple[Setup, list[Fault]]:
    """Generate settings, and a schedule that uses only a few kinds of step."""
    random = Random(f"{seed}/swarm")
    setup = {"seed": str(seed), **_draw(random, SWARM_SETUP)}
    for line in SWARM_CHOICES.splitlines():
        if random.random() < 0.6:
            setup |= _draw(random, line)
    if setup.get("orders.internal.segment.bytes") == "400":
        setup.setdefault("producer.batch.size", "250")  # a batch must fit into a segment
    if seed >= HANDOVER_SEED and seed % 10 == 0:
        setup |= {"topics": TOPIC, "cluster.auto.leader.rebalance.enable": "false"}
        setup["cluster.replica.lag.time.max.ms"] = "30000"
        return setup, sorted(_handover(*random.sample("123", 3)))
    by_remainder = {1: _busy_member, 3: _expulsion, 7: _slow_sync, 9: _lost_removal}
    membership_steps = by_remainder.get(seed % 50)
    if seed >= MEMBERSHIP_SEED and membership_steps is not None:
        return setup, sorted(membership_steps(random, setup))
    if seed >= LAST_STANDING_SEED and seed % 25 == 2:
        return setup, sorted(_last_standing(random, setup))
    kinds = random.sample(list(MACHINE_STEPS), random.randint(1, 3))
    kinds += random.sample(("kill", "stop", "pause"), 1)  # most operator mistakes need an outage
    kinds += random.sample(list(OPERATOR_STEPS), random.randint(0, 4))
    if random.random() < 0.5:
        kinds += random.sample(list(CONSUMER_STEPS), random.randint(1, 4))
        if "cluster.offsets.retention.minutes" in setup and random.random() < 0.6:
            setup["idle.ms"] = "66000"  # long enough for offsets to expire
    kinds += [UNDOES[each] for each in kinds if each in UNDOES]
    for each in kinds:
        setup |= _draw(random, NEEDS.get(each, ""))
    pauses_ms = random.choice(((0, 1, 20, 300, 1_000, 3_000), (0, 1, 3, 5, 8, 30, 200, 1_000)))
    faults, at_ms = [], random.choice((200, 2_000))
    for _ in range(random.randrange(4, 24)):
        at_ms += random.choice(pauses_ms)
        what = random.choice(kinds)
        target, *other = (_argument(random, kind, setup) for kind in STEPS[what].split())
        if what in LINK_FAULTS:  # at least one end is a node
            target, *other = random.sample((target, _argument(random, "node", setup)), 2)
        for_ms = int(10 ** random.uniform(1, 4.1)) if what in MACHINE_STEPS else 0
        faults.append(Fault(at_ms % FAULT_PERIOD_MS, what, target, "".join(other), for_ms))
    if seed < KAFKA_TIMING_SEED or random.random() >= 0.5:
        setup |= _draw(Random(f"{seed}/failover"), FAILOVER_CHOICES)
    if seed >= TRANSACTION_SEED:
        setup |= _draw(random, CLERK_SETUP)
        setup.pop("cluster.offsets.retention.minutes", None)  # the clerks would start over
        faults += _clerk_faults(random, setup, max(each.at_ms for each in faults))
    if seed >= SECURITY_SEED:
        setup["security"] = "true"
    random = Random(f"{seed}/mishap")
    if random.random() < MISHAP_SHARE:
        faults += _mishap(random, setup, random.randint(2_000, 7_000))
    random = Random(f"{seed}/shortage")
    if seed >= SHORTAGE_SEED and random.random() < SHORTAGE_SHARE:
        faults += _shortage(random, setup, max(each.at_ms for each in faults))
    if seed >= REPLAY_SEED and seed % 5 == 1:
        faults += _replays(random, setup)
    return setup, sorted(faults)


def _replays(random: Random, setup: Setup) -> Iterator[Fault]:
    """Late copies arrive, while a follower leaves the ISR, joins it, and leaves it again."""
    setup |= {"transaction.version": "2", "cluster.replica.lag.time.max.ms": "1000"}
    for node in "@controller", "@leader", "@transactions":
        yield Fault(300, "replay", node, "", 10_000)
    follower = f"broker-{random.randint(1, int(setup['brokers']))}"
    yield Fault(500, "cut", follower, "@leader", 2_000)
    yield Fault(3_000, "cut", follower, "@leader", 8_000)


def _handover(a: str, b: str, c: str) -> Iterator[Fault]:
    """Leader `a` tells `b` to truncate, but that arrives only when `a` leads the next time."""
    yield Fault(500, "stop", f"broker-{a}", "", 100)  # so that it leads nothing else
    yield Fault(4_700, "cut-one-way", f"broker-{a}", f"broker-{b}", 6_000)
    for turn, replicas in enumerate([(a, b, c), (b, a, c), (a, b, c), (c, a, b), (a, b, c)], 1):
        yield Fault(turn * 2_000, "move", f"{TOPIC}-0", ",".join(replicas))
        yield Fault(turn * 2_000 + 100, "elect", f"{TOPIC}-0")


def _busy_member(random: Random, setup: Setup) -> Iterator[Fault]:
    """A group rebalances while a member with a backlog commits faster than it gets answers."""
    setup |= _draw(random, "protocols=classic burst=8 reader.max.poll.records=1 tail.ms=3000")
    setup |= {"topics": TOPIC, "cluster.log.flush.interval.messages": "1"}
    setup["classic.partition.assignment.strategy"] = "cooperative-sticky"
    yield Fault(2_000, "slow-flush", "@coordinator", "30", 5_000)
    yield Fault(random.randint(2_500, 3_500), "join", "consumer-2", "classic")


def _expulsion(random: Random, setup: Setup) -> Iterator[Fault]:
    """A member's commit arrives after another member has taken over its partitions and left."""
    setup |= _draw(random, "protocols=classic,classic|consumer,consumer|classic,consumer")
    at_ms = random.randint(2_000, 3_000)
    yield Fault(at_ms, "cut-one-way", "consumer-1", "@coordinator", 9_000)
    yield Fault(at_ms + 8_500, "leave", "consumer-2")


def _slow_sync(random: Random, setup: Setup) -> Iterator[Fault]:
    """A topic grows while the coordinator cannot replicate the group's assignment.

    The group's leader notices at once, because it asks for metadata until the topic `later` exists.
    """
    setup |= _draw(random, "brokers=3 controllers=1|3 protocols=classic static=false tail.ms=3000")
    setup |= {"topics": f"{TOPIC},{SCRATCH}", "subscription": f"{TOPIC},{SCRATCH},later"}
    setup["cluster.replica.lag.time.max.ms"] = "30000"
    yield Fault(3_000, "leave", "consumer-1")
    for broker in "broker-1", "broker-2":  # one of them may be the coordinator itself
        yield Fault(4_000, "cut", "@coordinator", broker, 3_000)
    yield Fault(4_100, "join", "consumer-1", "classic")
    at_ms = random.randint(4_500, 5_500)
    yield Fault(at_ms, "grow", SCRATCH)
    yield Fault(at_ms + 200, "create", "later")


def _lost_removal(random: Random, setup: Setup) -> Iterator[Fault]:
    """A controller removes a voter while it is cut off, and must later truncate that record."""
    setup |= _draw(random, "brokers=3 controllers=3 kraft.version=1 tail.ms=11000")
    voters = "controller-4", "controller-5", "controller-6"
    for voter in voters:
        yield Fault(2_000, "cut", "@controller", voter, random.randint(4_000, 7_000))
    yield Fault(2_100, "remove-voter", random.choice(voters))


def _last_standing(random: Random, setup: Setup) -> Iterator[Fault]:
    """Two brokers fail in turn, and the third loses data. They return in any order (unclean.py)."""
    setup |= _draw(random, "brokers=3 controllers=1|3 tail.ms=11000")
    setup["cluster.broker.session.timeout.ms"] = "2000"
    setup["cluster.broker.heartbeat.interval.ms"] = "500"
    kinds = random.choices(("kill", "kill", "kill", "stop", "pause"), k=2)
    kinds.append(random.choice(("power", "power", "blackout", "lose-disk")))
    at_ms = 2_000
    for what, number in zip(kinds, random.sample("123", 3), strict=True):
        at_ms += random.choice((0, 500, 3_000, 3_000))
        yield Fault(at_ms, what, f"broker-{number}", "", random.randint(11_100, 16_000) - at_ms)


def _shortage(random: Random, setup: Setup, at_ms: int) -> Iterator[Fault]:
    """Two replicas end, and the operator lowers min.insync.replicas so that writes go on.

    These steps come last, because any later change of the topic could hide what they leave behind.
    """
    if setup.get("controllers", "0") == "0":  # the quorum must outlive two brokers
        setup |= _draw(random, NEEDS["replace"])
    for role in "@follower", "@leader":
        at_ms += random.randint(100, 1_000)
        yield Fault(at_ms, random.choice(("stop", "kill")), role, "", random.randint(3_000, 6_000))
    yield Fault(at_ms + random.randint(100, 2_000), "config", TOPIC, "min.insync.replicas=1")


def _mishap(random: Random, setup: Setup, at_ms: int) -> Iterator[Fault]:
    """One group of steps that belong together. Adds the settings that they need to `setup`."""
    kind, for_ms = random.choice(list(MISHAP_STEPS)), int(10 ** random.uniform(2, 3.7))
    if kind in ("compete", "stop-all") and setup.get("controllers", "0") == "0":
        setup |= _draw(random, NEEDS["replace"])
    broker = f"broker-{random.randint(1, int(setup['brokers']))}"
    if kind == "compete":
        setup.setdefault("cluster.broker.heartbeat.interval.ms", "500")
        yield Fault(at_ms, kind, broker, "", 9_000 + for_ms)
        yield Fault(at_ms + random.randint(3_000, 6_000), "unregister", broker)
    elif kind == "stop-all":
        lost = random.choice(("lose-disk", "lose-disk", "lose-old-segment"))
        yield Fault(at_ms, lost, broker, "" if lost == "lose-disk" else f"{TOPIC}-0", for_ms)
        at_ms += random.choice((0, 0, 1, for_ms))
        yield Fault(at_ms, kind, random.choice(("controllers",) * 3 + ("brokers",)), "", for_ms)
        at_ms += random.randint(0, for_ms + 2_000)
        yield Fault(at_ms, "config", TOPIC, f"min.insync.replicas={random.choice((1, 3, 3))}")
    else:
        topic = LEDGER if "clerks" in setup else random.choice(setup["topics"].split(","))
        setup.setdefault(f"{topic}.internal.segment.bytes", "1500")
        for _ in range(random.randint(1, 3)):
            at_ms += for_ms + random.randint(0, 4_000)  # the log needs time to grow
            tp = f"{topic}-{random.randrange(PARTITIONS)}"
            yield Fault(at_ms, kind, broker, "" if kind == "lose-indexes" else tp, for_ms)


def _clerk_faults(random: Random, setup: Setup, last_ms: int) -> Iterator[Fault]:
    """Faults of the clerks, their links, their coordinator, and the ledger's partitions."""
    kinds = random.sample([*CLERK_STEPS, *LINK_FAULTS, "kill", "power", "pause", "kill-writing"], 4)
    for _ in range(random.randrange(2, 9)):
        what, target = random.choice(kinds), f"clerk-{random.randint(1, int(setup['clerks']))}"
        other = ""
        if what in LINK_FAULTS:
            node = random.choice(("@transactions", _argument(random, "node", setup)))
            target, other = random.sample((target, node), 2)
        elif STEPS[what] != "clerk":
            target = "@transactions"
            other = _argument(random, "count", setup) if what == "kill-writing" else ""
        at_ms, for_ms = random.randint(500, max(last_ms, 5_000)), int(10 ** random.uniform(1, 4.2))
        yield Fault(at_ms, what, target, other, for_ms)


def _draw(random: Random, choices: str) -> Setup:
    """Pick one value for each word of the form name=a|b|c."""
    pairs = (word.split("=") for word in choices.split())
    return {name: random.choice(values.split("|")) for name, values in pairs}


def _argument(random: Random, kind: str, setup: Setup) -> str:
    count, topics = int(setup.get("brokers", 3)), setup.get("topics", TOPIC).split(",")
    nodes = [f"broker-{number}" for number in range(1, count + 1)]
    nodes += [f"controller-{count + 1 + n}" for n in range(int(setup.get("controllers", 0)))]
    settings = {"setting": TOPIC_SETTINGS, "cluster-setting": CLUSTER_SETTINGS, "level": LEVELS}
    if kind in settings:
        ((name, value),) = _draw(random, random.choice(settings[kind].split())).items()
        return f"{name}={value}"
    if kind == "replicas":
        size = min(count, random.choice((1, 2, 3, 3, 3, 4)))
        return ",".join(map(str, random.sample(range(1, count + 1), size)))
    if kind == "topics":
        return ",".join(random.sample(topics, random.randint(1, len(topics))))
    choices: dict[str, Sequence[object]] = {
        "node": [*nodes, *ROLES],
        "end": [*nodes, "producer-1", "producer-2", "consumer-1", "consumer-2"],
        "topic": topics,
        "partition": [f"{name}-{n}" for name in topics for n in range(PARTITIONS)]
        + [f"{TOPIC}-0"] * 4  # the roles refer to it
        + ["__consumer_offsets-0", "__consumer_offsets-1"],
        "new-topic": ("new-1", "new-2", "new-3"),
        "scratch": (SCRATCH,),
        "group": ("readers", "auditors"),
        "consumer": ("consumer-1", "consumer-2", "consumer-3"),
        "protocol": ("classic", "consumer"),
        "count": (*range(12), 20, 30, 50),
        "ms": (5, 50, 400),
        "percent": (10, 50, 100),
    }
    return str(random.choice(choices[kind]))
