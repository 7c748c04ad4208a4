"""Consumers from different client libraries share one group on our broker.

They must agree on the encoding of the data that members exchange, and any of them may be the leader
that assigns the partitions.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Mapping
from importlib import import_module
from threading import Event, Thread
from typing import Any, ClassVar

import pytest

from bench.servers import Minikafka
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.producer import Producer
from tests.waiting import wait_until

PARTITIONS = 8
PATIENCE_S = 60
SESSION_MS, HEARTBEAT_MS = 10_000, 200


class Member(Thread):
    """A program with one consumer. `partitions` are those that it reads now."""

    assignors: ClassVar[Mapping[str, str]]
    """The assignors that this client has: Kafka's name, and the client's own."""

    def __init__(self, address: str, topic: str, assignor: str) -> None:
        super().__init__(name=type(self).__name__, daemon=True)
        self.address, self.topic, self.assignor = address, topic, assignor
        self.partitions: set[int] = set()
        self.read: list[tuple[int, int]] = []
        self.is_over = Event()

    def took(self, partition: int, offset: int) -> None:
        self.read.append((partition, offset))

    def leave(self) -> None:
        self.is_over.set()
        self.join(PATIENCE_S)
        assert not self.is_alive(), f"{self.name} does not end"


def load(path: str) -> Any:
    """A class by its module and name."""
    module, _, name = path.rpartition(".")
    return getattr(import_module(module), name)


class Ours(Member):
    assignors: ClassVar = {
        name: name for name in ("range", "roundrobin", "sticky", "cooperative-sticky")
    }

    def run(self) -> None:
        with Consumer(
            self.address,
            group_id=self.topic,
            auto_offset_reset="earliest",
            partition_assignment_strategy=self.assignor,
            session_timeout_ms=SESSION_MS,
            heartbeat_interval_ms=HEARTBEAT_MS,
        ) as consumer:
            consumer.subscribe(self.topic)
            while not self.is_over.is_set():
                for record in consumer.poll(50):
                    self.took(record.partition, record.offset)
                self.partitions = {tp.partition for tp in consumer.assignment()}


class KafkaPython(Member):
    assignors: ClassVar = {
        "range": "range.RangePartitionAssignor",
        "roundrobin": "roundrobin.RoundRobinPartitionAssignor",
        "sticky": "sticky.sticky_assignor.StickyPartitionAssignor",
        "cooperative-sticky": "cooperative_sticky.CooperativeStickyAssignor",
    }

    def run(self) -> None:
        from kafka import KafkaConsumer

        assignor = load(f"kafka.coordinator.assignors.{self.assignors[self.assignor]}")
        consumer = KafkaConsumer(
            self.topic,
            bootstrap_servers=self.address,
            group_id=self.topic,
            auto_offset_reset="earliest",
            partition_assignment_strategy=[assignor],
            session_timeout_ms=SESSION_MS,
            heartbeat_interval_ms=HEARTBEAT_MS,
        )
        consumer.partitions_for_topic(self.topic)  # or it may assign before it has the metadata
        while not self.is_over.is_set():
            for records in consumer.poll(timeout_ms=50).values():
                for record in records:
                    self.took(record.partition, record.offset)
            self.partitions = {tp.partition for tp in consumer.assignment()}
        consumer.close()


class Aiokafka(Member):
    assignors: ClassVar = {
        name: KafkaPython.assignors[name] for name in ("range", "roundrobin", "sticky")
    }

    def run(self) -> None:
        asyncio.run(self.consume())

    async def consume(self) -> None:
        from aiokafka import AIOKafkaConsumer

        assignor = load(f"aiokafka.coordinator.assignors.{self.assignors[self.assignor]}")
        consumer = AIOKafkaConsumer(
            self.topic,
            bootstrap_servers=self.address,
            group_id=self.topic,
            auto_offset_reset="earliest",
            partition_assignment_strategy=(assignor,),
            session_timeout_ms=SESSION_MS,
            heartbeat_interval_ms=HEARTBEAT_MS,
        )
        await consumer.start()
        while not self.is_over.is_set():
            for records in (await consumer.getmany(timeout_ms=50)).values():
                for record in records:
                    self.took(record.partition, record.offset)
            self.partitions = {tp.partition for tp in consumer.assignment()}
        await consumer.stop()


class Librdkafka(Member):
    assignors: ClassVar = {name: name for name in ("range", "roundrobin", "cooperative-sticky")}

    def run(self) -> None:
        from confluent_kafka import Consumer as ConfluentConsumer

        consumer = ConfluentConsumer(
            {
                "bootstrap.servers": self.address,
                "group.id": self.topic,
                "auto.offset.reset": "earliest",
                "partition.assignment.strategy": self.assignor,
                "session.timeout.ms": SESSION_MS,
                "heartbeat.interval.ms": HEARTBEAT_MS,
            }
        )
        consumer.subscribe([self.topic])
        while not self.is_over.is_set():
            message = consumer.poll(0.05)
            if message is not None and message.error() is None:
                self.took(message.partition(), message.offset())
            self.partitions = {tp.partition for tp in consumer.assignment()}
        consumer.close()


CLIENTS: tuple[type[Member], ...] = (Ours, KafkaPython, Aiokafka, Librdkafka)


@pytest.fixture(scope="module")
def address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    server = Minikafka(tmp_path_factory.mktemp("mixed"), group_initial_rebalance_delay_ms="0")
    with server:
        yield server.address


def share(members: list[Member]) -> dict[str, set[int]]:
    """Wait until each partition has one reader, and the shares differ by at most one."""

    def partitions() -> dict[str, set[int]]:
        return {member.name: member.partitions for member in members}

    def is_fair() -> bool:
        counts = [len(found) for found in partitions().values()]
        every = set().union(*partitions().values())
        return sum(counts) == len(every) == PARTITIONS and max(counts) - min(counts) <= 1

    wait_until(is_fair, explain=partitions)
    return partitions()


def check_reading(address: str, topic: str, members: list[Member]) -> None:
    """Every new record is read once, by the member that has its partition."""
    before = {member: len(member.read) for member in members}
    owners = share(members)
    with Producer(address) as producer:
        sent = [producer.send(topic, b"x", partition=n % PARTITIONS) for n in range(80)]
        producer.flush()
    expected = sorted((future.result().partition, future.result().offset) for future in sent)

    def read() -> list[tuple[int, int]]:
        return sorted(one for member in members for one in member.read[before[member] :])

    wait_until(lambda: len(read()) >= len(expected), explain=read)
    assert read() == expected
    readers: dict[str, set[int]] = defaultdict(set)
    for member in members:
        readers[member.name] |= {partition for partition, _ in member.read[before[member] :]}
    assert readers == owners


@pytest.mark.sample(where=lambda leader, assignor: assignor == [*leader.assignors][-1])
@pytest.mark.parametrize(
    ("leader", "assignor"), [(kind, assignor) for kind in CLIENTS for assignor in kind.assignors]
)
def test_members_of_all_clients_share_the_partitions(
    address: str, leader: type[Member], assignor: str
) -> None:
    topic = f"{leader.__name__}-{assignor}"
    with Admin(address) as admin:
        admin.create_topics([NewTopic(topic, partitions=PARTITIONS)])
        # Without committed offsets, librdkafka asks where its partitions begin. If a rebalance
        # overtakes the answer, it asks again later, and may read from there a second time.
        admin.alter_consumer_group_offsets(topic, {(topic, n): 0 for n in range(PARTITIONS)})
    members: list[Member] = []
    try:
        for kind in (
            leader,
            *(kind for kind in CLIENTS if kind is not leader and assignor in kind.assignors),
        ):
            members.append(kind(address, topic, assignor))
            members[-1].start()
            share(members)  # so that the first one stays the leader
        check_reading(address, topic, members)
        members.pop().leave()
        check_reading(address, topic, members)
    finally:
        for member in members:
            member.leave()
