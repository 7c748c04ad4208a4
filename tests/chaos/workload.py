"""The clients of a chaos schedule: producers, and a group whose members come and go.

Everything that they see goes into a `ClientHistory`.

A schedule can begin with these settings:

- `seed`: the seed, unless `--seeds` gives one.
- `brokers`: the number of brokers (default: from the seed).
- `controllers`: the number of dedicated controllers (default: 0).
- `kraft.version`: 1 allows voter changes from the start (default: 0).
- `topics`: some of `orders`, `prices` and `scratch` (default: `orders`).
- `protocols`: the protocol of each initial member (default: `classic,classic`).
- `subscription`: their topics or pattern (default: `orders`).
- `static`: whether they have instance ids (default: `false`).
- `careless`: whether a third producer writes with `acks=1` (default: `false`).
- `clerks`: the number of transactional programs (default: none).
- `transaction.version`: 1 selects the protocol before KIP-890 (default: 2).
- `security`: whether nodes and clients log in, and ACLs apply (default: `false`).
- `burst`: the records that a producer sends at a time (default: 1).
- `tail.ms`: how long the load runs after the last step (default: 11,000).
- `idle.ms`: how long the healed cluster idles (default: 0).
- `cluster.NAME`, `orders.NAME`, `prices.NAME`, `scratch.NAME`, `ledger.NAME`: a config of all
  nodes, or of a topic.
- `producer.NAME`, `clerk.NAME`, `reader.NAME`, `classic.NAME`, `consumer.NAME`: a config of the
  producers, the clerks' producers, all consumers, or those with one protocol.
"""

from __future__ import annotations

import re
from collections import Counter
from contextlib import suppress
from functools import partial
from typing import Any

from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.consumer.member import FencedInstanceId, State
from minikafka.engine.consumer.membership import SubscriptionPattern
from minikafka.engine.producer.producer import DeliveryFuture, Producer
from minikafka.lab.experiments.search.invariants import Violation
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import ErrorCode, KafkaError
from tests.chaos.history import ClientHistory
from tests.chaos.schedules import COMPACTED, SCRATCH, TOPIC, Fault, Setup

GROUP = "readers"
KEYS = 6
WRITES_PER_MS = 0.005
"""The send rate of each of the two producers."""
READ_MS = 250
"""How often each consumer polls and commits."""
BACKLOG_MS = 20
"""The same while more records are waiting."""
ID_IN_USE = (ErrorCode.UNRELEASED_INSTANCE_ID, ErrorCode.FENCED_INSTANCE_ID)
"""A static member gets these while the group still counts its previous process."""


class Workload:
    """Creates the clients, and runs their loops."""

    def __init__(self, sim: Simulator, setup: Setup) -> None:
        self.sim = sim
        self.setup = setup
        self.random = sim.random_for("clients")
        self.topics = setup.get("topics", TOPIC).split(",")
        self.history = ClientHistory()
        self.sent: dict[bytes, list[DeliveryFuture]] = {}  # by key
        self.consumers: dict[str, Consumer] = {}  # the running ones
        self.subscriptions: dict[str, str] = {}
        self._counts: Counter[bytes] = Counter()  # the sends of each key
        self._changes: Counter[str] = Counter()  # of each consumer's subscription
        self._uncommitted: set[str] = set()  # the consumers that have to commit again
        self._must_leave: dict[str, int | None] = {}  # see `_check_rejoining`
        self.is_over = False

    def configs(self, section: str) -> dict[str, Any]:
        """The Kafka configs that the settings give to one part, such as "producer"."""
        parts = ((*name.partition("."), value) for name, value in self.setup.items())
        return {name: value for first, _, name, value in parts if first == section}

    def keywords(self, *sections: str) -> dict[str, Any]:
        found = (each for section in sections for each in self.configs(section).items())
        return {name.replace(".", "_"): value for name, value in found}

    # --- producers ---
    def producer(self) -> Producer:
        usual: Any = {"linger_ms": self.random.choice((0, 5)), "request_timeout_ms": 3_000}
        return self.sim.producer(**usual | self.keywords("producer"))

    def write(self, producer: Producer, number: int) -> None:
        """Send a record, or a burst of them. `number` selects this producer's keys."""
        topic = self.random.choice(self.topics) if len(self.topics) > 1 else self.topics[0]
        for _ in range(int(self.setup.get("burst", 1))):
            key = b"%d" % (2 * self.random.randrange(KEYS // 2) + number)
            is_tombstone = topic == COMPACTED and self.random.random() < 0.2
            future = self.send(producer, topic, key, is_tombstone=is_tombstone)
            if future is None:
                return
            self.sent.setdefault(key, []).append(future)

    def send(
        self,
        producer: Producer,
        topic: str,
        key: bytes,
        partition: int | None = None,
        is_tombstone: bool = False,
    ) -> DeliveryFuture | None:
        """Send a key's next record. Returns None if the producer does not accept it."""

        def note(future: DeliveryFuture) -> None:
            if future.error() is None:
                ack = future.result()
                self.history.acknowledge((topic, ack.partition), ack.offset, (key, value))

        value = None if is_tombstone else b"%d" % self._counts[key]
        self._counts[key] += 1
        self.history.send(topic, (key, value))
        with suppress(KafkaError):
            future = producer.send(topic, value, key=key, partition=partition)
            future.add_callback(note)
            return future
        return None

    def write_carelessly(self, producer: Producer) -> None:
        """Send with acks=1. The record has no value, so it may be lost or repeated until it is
        read."""
        topic, key = self.random.choice(self.topics), b"careless-%d" % self.random.randrange(KEYS)
        self.history.send(topic, (key, None))
        with suppress(KafkaError):
            producer.send(topic, None, key=key)

    def has_written_everywhere(self) -> bool:
        """Whether each key has an acknowledged record in each topic that keeps its order."""
        acknowledged = self.history.acknowledged.items()
        found = {(tp[0], record[0]) for tp, records in acknowledged for _, record in records}
        topics = (topic for topic in self.topics if topic != SCRATCH)
        return all((topic, b"%d" % key) in found for topic in topics for key in range(KEYS))

    # --- consumers ---
    def reader(self, name: str = "", protocol: str = "classic") -> Consumer:
        """Add a member to the group."""
        name = name or f"consumer-{len(self.subscriptions) + 1}"
        configs = self.keywords("reader", protocol)
        if self.setup.get("static") == "true":
            # As in Kafka, a restart alone causes no rebalance, whatever the new subscription is.
            configs["group_instance_id"] = f"{name}-{self._changes[name]}"
        consumer = self.consumers[name] = self.sim.consumer(
            client_id=name,
            group_id=GROUP,
            group_protocol=protocol,
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            **configs,
        )
        self.subscribe(name, self.subscriptions.get(name, self.setup.get("subscription", TOPIC)))
        return consumer

    def subscribe(self, name: str, topics: str) -> None:
        """`topics` is a list with commas, or a pattern."""
        self.subscriptions[name] = topics
        consumer, on_assign = self.consumers[name], partial(self._on_assign, name)
        if "*" not in topics:
            consumer.subscribe(topics.split(","), on_assign=on_assign)
        elif consumer.config.group_protocol == "classic":
            consumer.subscribe(pattern=topics, on_assign=on_assign)
        else:
            consumer.subscribe(pattern=SubscriptionPattern(topics), on_assign=on_assign)

    def subscribed(self) -> set[str]:
        """The topics that some running consumer wants to read."""
        patterns = [self.subscriptions[name].replace(",", "|") for name in self.consumers]
        return {topic for topic in self.topics if re.fullmatch("|".join(patterns), topic)}

    def _on_assign(self, name: str, partitions: list[Any]) -> None:
        if self.may_have_expired():
            for tp in partitions:
                self.history.commits.pop(tp, None)
        self.history.assign(name, partitions)

    def may_have_expired(self) -> bool:
        """Whether the run is long enough for unused offsets to expire."""
        minutes = self.setup.get("cluster.offsets.retention.minutes")
        return minutes is not None and self.sim.now >= int(minutes) * 60_000_000

    def read(self, consumer: Consumer) -> None:
        """Poll and commit every READ_MS."""
        name = consumer.config.client_id

        def noted(generation: int | None, offsets: Any, error: KafkaError | None) -> None:
            if error is not None:
                _check_fencing(name, error)
                self._uncommitted.add(name)
                return
            if offsets:
                self._must_leave[name] = generation
            for tp, committed in offsets.items():
                self.history.commit(tp, committed.offset)

        if self.is_over or self.consumers.get(name) is not consumer:
            return
        try:
            records = consumer.poll()
        except KafkaError as error:
            if error.code not in ID_IN_USE:
                raise
            _check_fencing(name, error)
            self.change_group(Fault(0, "vanish", name))
            consumer, records = self.reader(name, consumer.config.group_protocol), []
        self._check_rejoining(name, consumer)
        for each in records:
            tp = each.topic, each.partition
            self.history.poll(name, tp, each.offset, (each.key, each.value))
        if records or name in self._uncommitted:
            self._uncommitted.discard(name)
            consumer.commit_async(callback=partial(noted, _ending_generation(consumer)))
        is_behind = len(records) == consumer.config.max_poll_records
        self.sim.call_later(BACKLOG_MS if is_behind else READ_MS, lambda: self.read(consumer))

    def _check_rejoining(self, name: str, consumer: Consumer) -> None:
        """Check that a member that keeps its partitions waits only for its earlier commits.

        It goes on reading, so its later commits could hold up its group for ever. When a commit
        from within the rebalance has succeeded, the member must therefore have rejoined.
        """
        generation = self._must_leave.pop(name, None)
        if generation is not None and generation == _ending_generation(consumer):
            raise Violation(f"GroupProgress: {name} keeps committing, and does not rejoin")

    def change_group(self, step: Fault) -> None:
        """Carry out a consumer's step. Skip it if it is not possible now."""
        name = step.target
        match step.what, name in self.consumers:
            case "join", False:
                self.read(self.reader(name, step.other))
            case "subscribe", True:
                self._changes[name] += 1
                self.subscribe(name, step.other)
            case "leave", True:
                self.consumers.pop(name).close(timeout_ms=2_000)
            case "vanish", True:
                host: Any = self.consumers.pop(name).host
                host.kill()


def _check_fencing(name: str, error: KafkaError) -> None:
    """A loop goes on after CommitFailed, so a member that can never rejoin needs its own error."""
    if (error.code is ErrorCode.FENCED_INSTANCE_ID) != isinstance(error, FencedInstanceId):
        raise Violation(f"FatalFencing: {name} gets {error!r}")


def _ending_generation(consumer: Consumer) -> int | None:
    """The generation of a classic member that is about to rejoin with all its partitions."""
    group = consumer._node.group
    assert group is not None
    is_ending = group.state is State.REVOKING and consumer.config.group_protocol == "classic"
    return group.generation if is_ending and not group.revoking() else None
