"""A consumer group in the simulator, with members that join, leave, die and slow down.

    run = GroupRun(acts=((3_000, "join", "C"), (9_000, "kill", "B")))
    run.play("eager"), run.play("cooperative")       the same records and acts, in two simulators

Each member is a real Consumer in the usual loop: poll, process the records, commit. The loop is a
chain of timers, because all members share the simulator's one thread.

The timeouts are much shorter than Kafka's defaults, so that a run fits into one picture.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import cycle
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.node import MS, Node
from minikafka.rules.batching import partition_of_key
from minikafka.ruleset import Rules
from minikafka.simulator.machine import SimulatedHost
from minikafka.simulator.simulator import Simulator
from minikafka.support.numeric import convert_fields
from minikafka.viz.kit.shortened_timeouts import shortened
from minikafka.viz.views.groups.tiny_adapters import TinyConsumer, noting_expulsions

TOPIC, GROUP = "orders", "billing"
ORDERS = b"tea pie bun jam egg ham fig nut yam cod".split()
NAMES = tuple("ABCDEFGH")
VERBS = ("join", "leave", "kill", "slow", "mend")

HEARTBEAT_MS, SESSION_MS = 1_000, 6_000
WORK_MS, SLOW_WORK_MS = 40, 1_500  # per record
PAUSE_MS = 50  # before the next poll
WARM_UP_MS = 4_000
"""The time for the initial members to form the group. Records and act times start after it."""

_CLASSIC = {"heartbeat_interval_ms": HEARTBEAT_MS, "session_timeout_ms": SESSION_MS}
PROTOCOLS: dict[str, dict[str, Any]] = {
    "eager": {**_CLASSIC, "partition_assignment_strategy": "range"},
    "cooperative": {**_CLASSIC, "partition_assignment_strategy": "cooperative-sticky"},
    "KIP-848": {"group_protocol": "consumer"},
}
CONSUMER = {
    "auto_offset_reset": "earliest",
    "enable_auto_commit": False,
    "max_poll_interval_ms": 5_000,
    "max_poll_records": 5,
}
BROKER: dict[str, Any] = {
    "offsets_topic_num_partitions": 1,
    "group_initial_rebalance_delay_ms": 100,
    "group_consumer_heartbeat_interval_ms": HEARTBEAT_MS,
    "group_consumer_min_heartbeat_interval_ms": HEARTBEAT_MS,
    "group_consumer_session_timeout_ms": SESSION_MS,
    "group_consumer_min_session_timeout_ms": SESSION_MS,
    "group_consumer_assignment_interval_ms": 0,
}
LIMITS = {"members": len(NAMES), "partitions": 12, "seconds": 120, "records_per_s": 200}

GroupAct = tuple[int, str, str]
"""A time (ms), an action and a member: `(9_000, "kill", "B")`."""


@dataclass(frozen=True, slots=True)
class GroupRun:
    """A scenario for a group that starts with `members`. `configs` are consumer configs.

    `kafka` is a package such as `minikafka.tiny`, whose broker and clients then make the run. It
    has only the eager protocol.

    Raises ValueError for a number that is out of range, or an act that is not possible.
    """

    acts: Sequence[GroupAct] = ()
    members: int = 2
    partitions: int = 6
    seconds: int = 30
    records_per_s: int = 12
    seed: int = 7
    configs: Mapping[str, Any] = field(default_factory=dict)
    rules: Rules = None
    kafka: Any = None

    def __post_init__(self) -> None:
        convert_fields(self)
        for name, limit in LIMITS.items():
            value = getattr(self, name)
            if type(value) is not int or not 1 <= value <= limit:
                raise ValueError(f"{name} must be a whole number from 1 to {limit}, not {value!r}")
        for act in self.acts:
            match act:
                case (int(at_ms), str(what), member) if what in VERBS and member in NAMES:
                    if not 0 <= at_ms < self.seconds * 1_000:
                        raise ValueError(f"{act} is outside the {self.seconds} s run")
                case _:
                    raise ValueError(
                        f"an act is (ms, what, member), such as (9_000, 'kill', 'B'), not {act!r}; "
                        f"`what` is one of {', '.join(VERBS)}, and members are A to {NAMES[-1]}"
                    )
        is_running = dict.fromkeys(NAMES[: self.members], True)
        for at_ms, what, member in sorted(self.acts, key=lambda act: act[0]):
            if what == "join" and member in is_running:
                raise ValueError(f"{member} has already joined; a new member needs a new name")
            if what != "join" and not is_running.get(member):
                raise ValueError(f"{member} is not running at {at_ms} ms")
            is_running[member] = what not in ("kill", "leave")

    def timeouts(self, protocols: Sequence[str]) -> str:
        """What a picture says about the timeouts that its runs shorten, apart from `configs`."""
        ours = {**CONSUMER} if self.kafka is None else {}
        ours |= _CLASSIC if {*protocols} - {"KIP-848"} else {}
        for name in self.configs:
            ours.pop(name.replace(".", "_"), None)
        if "KIP-848" in protocols and "session_timeout_ms" not in ours:  # one name is enough
            ours |= BROKER
        return shortened(ours)

    def play(self, protocol: str) -> Simulator:
        """Run with one of PROTOCOLS, and return the simulator at the end."""
        if protocol not in PROTOCOLS:
            raise ValueError(f"the protocols are {', '.join(PROTOCOLS)}, not {protocol!r}")
        sim = _World(self.seed, self.rules)
        if self.kafka is None:
            sim.broker(**BROKER)
            sim.admin().create_topics([NewTopic(TOPIC, self.partitions)])
            configs = {**CONSUMER, **PROTOCOLS[protocol]}
        elif protocol == "eager":
            self.kafka.cluster(sim, brokers=1, num_partitions=self.partitions)
            configs = {**_CLASSIC, "auto_offset_reset": "earliest", "max_poll_records": 5}
        else:
            raise ValueError(f"a tiny Kafka has only the eager protocol, not {protocol!r}")
        configs |= {name.replace(".", "_"): value for name, value in self.configs.items()}
        members = {name: _Member(sim, name, configs, self.kafka) for name in NAMES}
        for name in NAMES[: self.members]:
            members[name].act("join")
            if self.kafka is not None:
                sim.run(100)  # a tiny group orders its members by their arrival, not by name
        sim.run(WARM_UP_MS - sim.now / MS)
        for at_ms, what, name in self.acts:
            sim.call_later(at_ms, partial(members[name].act, what))
        send, partitions = self._sender(sim), cycle(range(self.partitions))

        def produce() -> None:
            sim.call_later(1_000 / self.records_per_s, produce)
            send(next(partitions))

        sim.call_later(0, produce)
        watch = None if self.kafka is None else noting_expulsions(self.kafka, sim, GROUP)
        sim.run_until(watch, self.seconds * 1_000)
        return sim

    def _sender(self, sim: Simulator) -> Callable[[int], object]:
        """A function that sends an order to a partition."""
        orders = cycle(ORDERS)
        if self.kafka is None:
            producer = sim.producer(client_id="shop")
            return lambda index: producer.send(TOPIC, next(orders), partition=index)
        shop = self.kafka.Producer(sim, sim.address(), TOPIC, client_id="shop")
        # A tiny producer takes no partition, so find a key for each.
        candidates = (b"k%d" % n for n in reversed(range(200)))
        keys = {partition_of_key(key, self.partitions): key for key in candidates}
        return lambda index: shop.send(next(orders), keys[index])


class _World(Simulator):
    """A simulator that tracks its clients' state machines, so that they can be killed."""

    def __init__(self, seed: int, rules: Rules) -> None:
        super().__init__(seed, rules=rules)
        self.machines: dict[str, SimulatedHost] = {}

    def host(self, node: Node, **options: Any) -> SimulatedHost:
        machine = self.machines[node.name] = super().host(node, **options)
        return machine


class _Member:
    """One member's program. It records its work in the trace."""

    def __init__(self, sim: _World, name: str, configs: Mapping[str, Any], kafka: Any) -> None:
        self.sim, self.name, self.configs = sim, name, configs
        self.kafka = kafka
        self.work_ms = WORK_MS
        self.wants_to_leave = False

    def act(self, what: str) -> None:
        if what == "join":
            self.consumer = self._subscribed()
            self.machine = self.sim.machines[self.name]
            self._poll()
        elif what == "kill":
            self.machine.kill()
        elif what == "leave":
            self.wants_to_leave = True
        else:
            self.work_ms = SLOW_WORK_MS if what == "slow" else WORK_MS

    def _subscribed(self) -> Any:
        configs = {"client_id": self.name, "group_id": GROUP, **self.configs}
        if self.kafka is not None:
            return TinyConsumer(self.kafka, self.sim, TOPIC, **configs)
        consumer = self.sim.consumer(**configs)
        consumer.subscribe(TOPIC)
        return consumer

    def _poll(self) -> None:
        if not self.machine.alive:
            return
        if self.wants_to_leave:
            self.consumer.close()
            return
        if records := self.consumer.poll():
            self.sim.call_later(self.work_ms, partial(self._finish, records))
        else:
            self.sim.call_later(PAUSE_MS, self._poll)

    def _finish(self, records: list[Any]) -> None:
        """Called when the first of these records is done. Process the next one, or commit."""
        if not self.machine.alive:
            return
        done, *rest = records
        self.sim._record(
            self.name, "processed", {"partition": done.partition, "offset": done.offset}
        )
        if rest:
            self.sim.call_later(self.work_ms, partial(self._finish, rest))
        else:
            self.consumer.commit_async()
            self.sim.call_later(PAUSE_MS, self._poll)
