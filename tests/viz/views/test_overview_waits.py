"""Judges the overview's causes by what the clients of random runs saw, without the account."""

import re
from collections import defaultdict
from contextlib import suppress
from itertools import combinations, pairwise
from random import Random

import pytest

import minikafka as mk
from minikafka.simulator.leaders import newest_metadata
from minikafka.viz import Overview
from minikafka.wire.errors import ErrorCode

LONG = 5.0  # all times are in seconds
SLACK = 1.0  # a client backs off, and a consumer's fetch waits, for about this long


class Story:
    """A producer and a group in a cluster with Kafka's timing and random faults."""

    def __init__(self, seed):
        self.random = random = Random(seed)
        self.sim = sim = mk.Simulator(seed=seed)
        self.faults = []  # each is [kind, names, since, until]
        self.waits = []  # each is [client, goal, partition, since, until]
        self.unread = {}  # the wait for each acknowledged record that nobody has read
        self.read = set()
        self.reads = defaultdict(list)  # the times, by client and partition
        self.repairs = {}
        self.metadata = []  # what the controller had decided in each second
        self.min_isr = random.choice([1, 2])
        controllers = random.choice([0, 0, 1, 3])
        self.nodes = sim.cluster(
            brokers=random.choice([3, 4]),
            controllers=controllers,
            min_insync_replicas=self.min_isr,
            offsets_topic_num_partitions=1,
        )
        self.brokers = [node for node in self.nodes if "broker" in node.name]
        self.voters = [
            node.name for node in (self.nodes[-controllers:] if controllers else self.nodes[:3])
        ]
        self.count = random.randint(1, 3)
        sim.admin().create_topics([mk.NewTopic("orders", self.count, random.randint(1, 3))])
        self.producer = sim.producer(client_id="shop", acks=random.choice([1, "all", "all"]))
        self.producer.partitions_for("orders")
        sim.process(self.consume, name="billing")
        self.play(6)
        for _ in range(random.randint(1, 5)):
            self.act()
            self.play(random.choice([2, 7, 15, 35]))
        for wait in self.waits + self.faults:
            wait[-1] = wait[-1] or self.now

    @property
    def now(self):
        return self.sim.now / 1e6

    def begin(self, client, goal, partition=None):
        self.waits.append([client, goal, partition, self.now, None])
        return self.waits[-1]

    async def consume(self, app):
        consumer = app.consumer(
            group_id="g", auto_offset_reset="earliest", enable_auto_commit=False
        )
        consumer.subscribe("orders")
        while True:
            with suppress(mk.KafkaError):
                records = await consumer.poll(200)
                for record in records:
                    self.reads[record.partition].append(self.now)
                    self.read.add(record.value)
                    # A record that is lost is never read, so any later one ends the wait for it.
                    self.unread.pop(record.partition, [0])[-1] = self.now
                if records:
                    await self.commit(consumer)

    async def commit(self, consumer):
        wait = self.begin("billing", "commit")
        try:
            await consumer.commit()
        finally:
            wait[-1] = self.now

    def play(self, seconds):
        for _ in range(seconds):
            for partition in range(self.count):
                self.send(partition, b"%d" % len(self.waits))
            self.sim.run(1_000)
            self.note_metadata()

    def send(self, partition, value):
        wait = self.begin("shop", "write", partition)

        def on_end(result):
            wait[-1] = self.now
            is_new = value not in self.read and partition not in self.unread
            if is_new and not isinstance(result, Exception):
                self.unread[partition] = self.begin("billing", "read", partition)

        future = self.producer.send("orders", value, partition=partition)
        future.add_callback(on_end)
        future.add_errback(on_end)

    def act(self):
        sim, random = self.sim, self.random
        node = random.choice(self.nodes)
        if self.repairs and random.random() < 0.4:
            node = random.choice([*self.repairs])
        if node in self.repairs:
            fault, repair = self.repairs.pop(node)
            fault[-1] = self.now
            repair()
            return
        kind = random.choice(["kill", "crash", "close", "pause", "isolate", "cut", "slow"])
        peer = random.choice([*(it.name for it in self.nodes if it is not node), "shop", "billing"])
        fault = [kind, {node.name}, self.now, None]
        self.faults.append(fault)
        if kind in ("cut", "isolate"):
            peers = [peer] if kind == "cut" else [it.name for it in self.nodes if it is not node]
            fault[1] = [{node.name, each} for each in peers if not self.is_cut(node.name, each)]
            for link in fault[1]:
                sim.cut(*sorted(link))
            self.repairs[node] = fault, lambda: [sim.heal(*sorted(link)) for link in fault[1]]
        elif kind == "slow":
            fault[1] = {node.name, peer}
            ends = node.name, peer
            sim.network.set_link(*ends, mk.Link(latency_us=random.choice([300_000, 1_500_000])))
            self.repairs[node] = (
                fault,
                lambda: sim.network.set_link(*ends, sim.network.default_link(*ends)),
            )
        else:
            getattr(node, kind)()
            self.repairs[node] = fault, node.resume if kind == "pause" else node.restart

    # --- what was true at a time ---
    def active(self, time, *kinds, later=0.0):
        return [
            names
            for kind, names, since, until in self.faults
            if kind in kinds and since <= time <= (until or time) + later
        ]

    def is_cut(self, one, other, time=None):
        cuts = self.active(self.now if time is None else time, "cut", "isolate")
        return any({one, other} in links for links in cuts)

    def has_majority(self, time):
        stopped = self.active(time, "kill", "crash", "close", "pause")
        running = [name for name in self.voters if {name} not in stopped]
        reached = (sum(not self.is_cut(one, other, time) for other in running) for one in running)
        return any(2 * count > len(self.voters) for count in reached)

    def holds(self, claim, time):
        """Whether one fact of a sentence was true at a time."""
        names = names_in(claim)
        if re.search(r"(is|are|was|were) down", claim):
            return all({name} in self.active(time, "kill", "crash", "close") for name in names)
        if "not back in service" in claim:
            stopped = self.active(time, "kill", "crash", "close", later=self.now)
            fenced = self.metadata_near(time, "fenced")
            return all({name} in stopped and name in fenced for name in names)
        if "paused" in claim:
            return all({name} in self.active(time, "pause") for name in names)
        if "cut off from the cluster" in claim:
            pairs = ((name, it.name) for name in names for it in self.nodes if it.name != name)
            return all(self.is_cut(*pair, time) for pair in pairs)
        if re.search(r"link between .* cut", claim):
            return all(self.is_cut(*pair, time) for pair in combinations(names, 2))
        if "slow" in claim:  # a follower is also slow if its link to the controller is
            return any(link & names for link in self.active(time, "slow", later=3))
        if "no majority" in claim:
            return not self.has_majority(time)
        if "the broker answer" in claim:
            error = rf"error_code={ErrorCode[claim.split()[-1]].value}\b"
            events = (
                it for it in self.sim.trace.of("delivered") if abs(it.time / 1e6 - time) < SLACK
            )
            return any(re.search(error, repr(it.what.body)) for it in events if names_in(it.node))
        if "new leader" in claim:
            return bool(self.metadata_near(time, "moved"))
        if "no leader" in claim:
            return claim.split()[0] in self.metadata_near(time, "leaderless")
        return self.min_isr == 2 and bool(self.metadata_near(time, "alone"))

    def metadata_near(self, time, kind):
        return {it for at, found in self.metadata if abs(at - time) <= SLACK for it in found[kind]}

    def note_metadata(self):
        image = newest_metadata(self.sim.cluster_hosts())
        states = {
            f"{topic}-{index}": it
            for topic, each in image.topics.items()
            for index, it in each.items()
        }
        found = {
            "leaderless": [name for name, it in states.items() if it.leader < 0],
            "moved": [name for name, it in states.items() if it.leader_epoch and it.leader >= 0],
            "alone": [name for name, it in states.items() if len(it.isr) < 2 <= len(it.replicas)],
            "fenced": [it.name for it in self.brokers if not (it.alive and it.node.is_serving)],
        }
        self.metadata.append((self.now, found))


def names_in(words):
    names = set(re.findall(r"\b(shop|billing)\b", words))
    for kind, numbers in re.findall(r"(broker|controller)s? (\d(?:(?:, | and )\d\b)*)", words):
        names |= {f"{kind}-{number}" for number in re.findall(r"\d", numbers)}
    return names


FACT = re.compile(
    r"the link between .*? (?:is|was) (?:cut|slow)|the controllers ha\w+ no majority"
    r"|the broker answer\w+ with [A-Z_]+"
    r"|\S+ ha\w+ no leader|not switched to the new leader|the ISR \w+ below min.insync.replicas"
    r"|(?:broker|controller)s? \d(?:(?:, | and )(?:controller )?\d\b)* (?:is|are|was|were) "
    r"(?:down|paused|not back in service|cut off from the cluster|slow)"
)


def judge(seed):
    """Returns how many long waits the run had, and how many of them are only called unexplained."""
    story = Story(seed)
    lines = [sentence for sentence, _ in Overview(story.sim).findings]
    causes = [line for line in lines if re.search(r"(wait|nothing|unable).*because", line)]

    def explains(line, since, until):
        facts = FACT.findall(line.partition("because")[2])
        times = [since + (until - since) * step / 200 for step in range(1, 200)]
        return facts and any(all(story.holds(fact, time) for fact in facts) for time in times)

    for line in causes:
        client = line.split()[0]
        seen = [it[-2:] for it in story.waits if it[0] == client]
        if "nothing from" in line or re.search("coordinator|to join|offsets of", line):
            reads = story.reads.values()
            seen = [gap for times in reads for gap in pairwise([*times, story.now])]
            seen += [(0, story.now)] * ("nothing from" not in line)  # a program cannot see these
        number, unit = re.search(r"([\d.]+) (ms|s|minutes)\b", line).groups()
        length = float(number) * {"ms": 0.001, "s": 1, "minutes": 60}[unit]
        if "to write" in line or "nothing from" in line:
            least = min(length, 120) * 0.95 - SLACK
            seen = [(since, until) for since, until in seen if until - since >= least]
        assert any(explains(line, *span) for span in seen), (line, story.faults)

    long_waits = [wait for wait in story.waits if wait[-1] - wait[-2] > LONG]
    without_cause = [
        wait
        for wait in long_waits
        if not any(wait[0] in line and explains(line, *wait[-2:]) for line in causes)
    ]
    for wait in without_cause:
        told = any(wait[0] in line and "unexplained" in line for line in lines)
        assert told, (wait, lines, story.faults)
    return len(long_waits), len(without_cause)


@pytest.mark.parametrize("seed", range(12))
def test_each_long_wait_has_a_true_cause_in_the_overview(seed):
    judge(seed)


@pytest.mark.release
def test_few_waits_are_unexplained_in_200_runs():
    long_waits, unexplained = map(sum, zip(*map(judge, range(200)), strict=True))
    assert long_waits > 1_000
    assert unexplained < long_waits / 100
