"""Injects random faults into a simulated cluster under load, and checks that nothing is lost.

      minikafka chaos --seeds 0:10000        on all cores; prints the seeds that fail
      minikafka chaos --seeds 17 --shrink    the faults that are needed to make seed 17 fail

A story is a list of faults. Each has a start time, a kind, a target and a duration, so any subset
of a story is also a story:

       2150 cut-one-way broker-1 broker-3 for 500      broker-3 does not hear from broker-1
       2150 kill broker-2 for 3000                     its process ends, and starts again 3 s later
       9000 power broker-1 for 50                      it loses its unflushed data

Meanwhile producers write records with keys, a group reads them and commits, topics are created and
partitions move. At the end, all faults stop and the cluster recovers. Then four things are checked:
acknowledged records can be read, there are no duplicates, each key's records are in order, and
committed offsets are kept. invariants.py has the checks that apply at all times.

Any number of processes may die at any time. The number of brokers that have lost power and not yet
caught up stays below min.insync.replicas. A fault that would break this rule is skipped.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple

from minikafka.admin import NewTopic
from minikafka.admin.machine import CONTROLLER
from minikafka.consumer.consumer import Consumer
from minikafka.lab.invariants import Invariants, Violation
from minikafka.producer.producer import DeliveryFuture, Producer
from minikafka.runtime.hardware import Link
from minikafka.runtime.machine import SimulatedBroker
from minikafka.runtime.simulator import Simulator
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)

TOPIC, GROUP = "orders", "readers"
PARTITIONS = 3
MIN_ISR = 2
KEYS = 6
WRITES_PER_MS = 0.005
"""The send rate of each of the two producers."""
READ_MS = 250
"""How often each of the two consumers polls and commits."""
FAULT_PERIOD_MS = 30_000
"""The maximum length of a story, after which all faults end."""
LAST_MS = 11_000
"""How long a story runs after its last fault starts. By then a silent broker is fenced (9 s)."""
RECOVERY_MS = 180_000
"""How long the cluster may take to recover."""
LONGEST_MS = 300_000
"""A story that has not finished by then is stuck."""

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
"""The kinds of fault, with their relative frequencies."""
LINKS = {
    "loss": Link(loss=0.1),
    "duplicate": Link(duplicates=True),
    "reorder": Link(jitter_us=800_000),  # messages overtake those of other connections
}
LINK_FAULTS = ("cut", "cut-one-way", *LINKS)
ADMIN_FAULTS = ("create", "create-delete", "move")


class Fault(NamedTuple):
    """One line of a story."""

    at_ms: int
    what: str
    target: str  # a broker; for `create` a topic, for `move` a partition
    other: str = ""  # the other end; for `move` the new replicas
    for_ms: int = 0

    def __str__(self) -> str:
        lasts = f" for {self.for_ms}" if self.for_ms else ""
        return f"{self.at_ms:6} {self.what} {self.target} {self.other}".rstrip() + lasts

    @classmethod
    def parse(cls, line: str) -> Fault:
        """Raises ValueError."""
        words, _, lasts = line.partition(" for ")
        at_ms, what, *targets = words.split()
        if what not in FAULTS or len(targets) != 1 + (what in (*LINK_FAULTS, "move")):
            raise ValueError(f"not a fault: {line.strip()}")
        return cls(int(at_ms), what, targets[0], "".join(targets[1:]), int(lasts or 0))


class Story(NamedTuple):
    """A cluster size and a list of faults."""

    brokers: int
    faults: list[Fault]


def invent(seed: int) -> Story:
    """Generate a story from a seed."""
    random = Simulator(seed).random_for("story")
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
    return Story(count, sorted(faults))


class Chaos:
    """Runs one story in a simulated cluster."""

    def __init__(
        self, seed: int, faults: Sequence[Fault] | None = None, controllers: int = 0
    ) -> None:
        """`controllers` adds dedicated controller nodes. Only explicit `faults` affect them."""
        count, invented = invent(seed)
        self.faults = invented if faults is None else list(faults)
        self.sim = sim = Simulator(seed, trace=False)
        self.random = sim.random_for("clients")
        hosts = sim.cluster(
            brokers=count,
            controllers=controllers,
            min_insync_replicas=MIN_ISR,
            offsets_topic_num_partitions=2,
            group_initial_rebalance_delay_ms=0,
            metadata_log_max_record_bytes_between_snapshots=self.random.choice(
                (500, 5_000, 1 << 20)
            ),
            replica_lag_time_max_ms=self.random.choice((1_000, 5_000, 30_000)),
        )
        self.hosts = {host.name: host for host in hosts}
        self.invariants = Invariants(hosts)
        self.sent: dict[bytes, list[DeliveryFuture]] = {}
        self.committed: dict[tuple[str, int], int] = {}
        self.is_over = False

    def outcome(self) -> str | None:
        """Run the story. Returns the violated invariant or the unexpected exception, if any."""
        try:
            self.play()
        except Violation as violation:
            return str(violation)
        except Exception as error:
            return f"{type(error).__name__}: {error}"
        return None

    def play(self) -> None:
        """Raises Violation."""
        sim = self.sim
        sim.call_later(LONGEST_MS, self.give_up)
        sim.admin().create_topics([NewTopic(TOPIC, partitions=PARTITIONS, replication_factor=3)])
        producers = [
            sim.producer(linger_ms=self.random.choice((0, 5)), request_timeout_ms=3_000)
            for _ in range(2)
        ]
        for _ in range(2):
            self.read(self.reader())
        ends = [
            sim.arrivals(WRITES_PER_MS, partial(self.write, producer, number))
            for number, producer in enumerate(producers)
        ]
        for fault in self.faults:
            sim.call_later(fault.at_ms, partial(self.begin, fault))
        ends_ms = max((each.at_ms + each.for_ms for each in self.faults), default=0)
        begins_ms = max((each.at_ms for each in self.faults), default=0)
        sim.run(min(ends_ms + 2_000, begins_ms + LAST_MS, FAULT_PERIOD_MS))
        for end in ends:
            end()
        self.heal_and_wait()
        self.is_over = True
        self.check_records()

    def give_up(self) -> None:
        raise Violation("Progress: a call never returned")

    # --- clients ---
    def write(self, producer: Producer, number: int) -> None:
        key = b"%d" % (2 * self.random.randrange(KEYS // 2) + number)
        futures = self.sent.setdefault(key, [])
        futures.append(producer.send(TOPIC, b"%d" % len(futures), key=key))

    def reader(self) -> Consumer:
        consumer = self.sim.consumer(
            group_id=GROUP, auto_offset_reset="earliest", enable_auto_commit=False
        )
        consumer.subscribe([TOPIC])
        return consumer

    def read(self, consumer: Consumer) -> None:
        """Poll and commit every READ_MS."""

        def noted(offsets: Any, error: KafkaError | None) -> None:
            if error is None:
                for tp, committed in offsets.items():
                    self.committed[tp] = max(self.committed.get(tp, 0), committed.offset)

        if self.is_over:
            return
        if consumer.poll():
            consumer.commit_async(callback=noted)
        self.sim.call_later(READ_MS, lambda: self.read(consumer))

    # --- faults ---
    def begin(self, fault: Fault) -> None:
        """Start a fault and schedule its end. Skip it if it is not possible now."""
        if fault.what in ADMIN_FAULTS:
            self.administrate(fault)
            return
        host, sim = self.hosts[fault.target], self.sim
        match fault.what:
            case "cut" | "cut-one-way":
                sim.cut(fault.target, fault.other, both_ways=fault.what == "cut")
                end: Callable[[], None] = partial(sim.heal, fault.target, fault.other)
            case what if what in LINKS:
                set_link = partial(sim.network.set_link, fault.target, fault.other)
                set_link(LINKS[what])
                end = partial(set_link, Link())
            case "pause":
                host.pause()
                end = host.resume
            case _ if not host.alive:
                return
            case "power":
                weak = self.invariants.unflushed
                weak -= {each for each in weak if self.invariants.recovered(each)}
                node_id = host.node.static.node_id
                if len(weak | {node_id}) >= MIN_ISR:
                    return
                weak.add(node_id)
                host.crash(torn=True)
                end = partial(self.restart, host)
            case "kill":
                host.kill()
                end = partial(self.restart, host)
            case _:
                host.close()
                end = partial(self.restart, host)
        sim.call_later(fault.for_ms, end)

    def restart(self, host: SimulatedBroker) -> None:
        if not host.alive:
            host.restart()

    def administrate(self, fault: Fault) -> None:
        admin = self.sim.admin(default_api_timeout_ms=5_000)
        try:
            if fault.what.startswith("create"):
                admin.create_topics([NewTopic(fault.target, partitions=2, replication_factor=3)])
                if fault.what == "create-delete":
                    admin.delete_topics([fault.target])
            else:
                replicas = [int(each) for each in fault.other.split(",")]
                partition = ReassignablePartition(int(fault.target.rpartition("-")[2]), replicas)
                body = AlterPartitionReassignmentsRequest(
                    topics=[ReassignableTopic(TOPIC, [partition])]
                )
                admin._call(CONTROLLER, body, lambda answer: answer)
        except KafkaError:
            pass  # the controller may be unreachable
        admin.close()

    # --- recovery ---
    def heal_and_wait(self) -> None:
        """End all faults, and wait until the cluster has recovered."""
        sim = self.sim
        sim.heal()
        for host in self.hosts.values():
            host.resume()
            self.restart(host)
            for other in self.hosts:
                sim.network.set_link(host.name, other, Link())
        if not sim.run_until(self.is_recovered, RECOVERY_MS):
            raise Violation(f"Recovery: not all replicas are in sync: {self.unrecovered()}")

    def is_recovered(self) -> bool:
        return not self.unrecovered()

    def unrecovered(self) -> list[str]:
        """Describe the partitions that have not recovered, and the records still pending."""
        invariants = self.invariants
        partitions = [
            f"{topic.name}-{index} leader {each.leader} isr {each.isr} of {each.replicas}"
            for topic, index, each in invariants.image.partitions()
            if {*each.isr} != {*each.replicas} or each.leader < 0 or each.is_reassigning
        ]
        return partitions + [
            f"{sum(not each.done() for each in futures)} records of key {key!r} are pending"
            for key, futures in self.sent.items()
            if not futures[-1].done()
        ]

    def check_records(self) -> None:
        found: dict[bytes, list[int]] = {}
        places: dict[tuple[int, int], tuple[bytes | None, bytes | None]] = {}
        with self.sim.consumer(auto_offset_reset="earliest") as consumer:
            tps = [(TOPIC, index) for index in range(PARTITIONS)]
            consumer.assign(tps)
            ends = consumer.end_offsets(tps)
            while any(consumer.position(tp) < end for tp, end in ends.items()):
                for record in consumer.poll(timeout_ms=1_000):
                    places[record.partition, record.offset] = record.key, record.value
                    found.setdefault(record.key or b"", []).append(int(record.value or b""))
        for key, futures in self.sent.items():
            for number, future in enumerate(futures):
                if future.error() is None:
                    ack = future.result()
                    if places.get((ack.partition, ack.offset)) != (key, b"%d" % number):
                        raise Violation(f"AcknowledgedIsReadable: {ack} is not {key!r} {number}")
            numbers = found.get(key, [])
            if len({*numbers}) < len(numbers):
                raise Violation(f"NothingTwice: key {key!r}: {numbers}")
            if numbers != sorted(numbers):
                raise Violation(f"OrderPerKey: key {key!r}: {numbers}")
        with self.sim.consumer(group_id=GROUP) as consumer:
            kept = consumer.committed(tps)
        for tp, offset in self.committed.items():
            now = kept[tp]  # type: ignore[index]
            if now is None or now.offset < offset:
                raise Violation(f"CommittedOffsetsAreKept: {tp}: {offset}, now {now}")


def shrink(faults: Sequence[Fault], still_fails: Callable[[Sequence[Fault]], bool]) -> list[Fault]:
    """Remove the faults that are not needed to make a story fail."""
    left = list(faults)
    size = len(left)
    while size:
        for first in range(0, len(left), size):
            fewer = left[:first] + left[first + size :]
            if len(fewer) < len(left) and still_fails(fewer):
                left = fewer
                break
        else:
            size //= 2
    return left
