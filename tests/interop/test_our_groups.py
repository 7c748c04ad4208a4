"""Our consumer as a group member, with Apache Kafka's coordinator as the reference for ours.

The Java consumer is Kafka's console consumer, a process that prints the partition of each record.
"""

from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Callable, Iterator
from threading import Thread
from typing import Any

import pytest

from bench.servers import Minikafka, Server, Unavailable, java
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.client.arguments import OffsetAndMetadata
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.consumer.membership import CommitFailed
from minikafka.engine.producer.producer import Producer

from .conftest import only_on, ours_first
from .listening import Listening

PATIENCE_S = 60
PARTITIONS = 4

# At Apache Kafka our consumer is one of the clients of test_groups.py.
pytestmark = [only_on(Minikafka, Listening), ours_first]


class Group:
    """Members that one thread polls in turn. The group has the name of its topic."""

    def __init__(self, server: Server, topic: str) -> None:
        self.server, self.topic = server, topic
        self.members: list[Consumer] = []
        self.read: list[tuple[int, int]] = []
        with Admin(server.address) as admin:
            admin.create_topics([NewTopic(topic, partitions=PARTITIONS)])

    def consumer(self, **configs: Any) -> Consumer:
        given = {
            "group_id": self.topic,
            "auto_offset_reset": "earliest",
            "heartbeat_interval_ms": 100,
            "session_timeout_ms": 10_000,
            **configs,
        }
        self.members.append(Consumer(self.server.address, **given))
        return self.members[-1]

    def member(self, **configs: Any) -> Consumer:
        consumer = self.consumer(**configs)
        consumer.subscribe(self.topic)
        return consumer

    def send(self, count: int) -> None:
        with Producer(self.server.address) as producer:
            for number in range(count):
                producer.send(self.topic, b"%d" % number, partition=number % PARTITIONS)

    def poll(self, until: Callable[[], bool]) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not until():
            assert time.monotonic() < deadline, (self.assignments(), len(self.read))
            if not self.members:
                time.sleep(0.02)
            for member in self.members:
                self.read += [(record.partition, record.offset) for record in member.poll(20)]

    def assignments(self) -> list[list[int]]:
        return [[tp.partition for tp in member.assignment()] for member in self.members]

    def shares(self) -> list[int]:
        return [len(partitions) for partitions in self.assignments()]


@pytest.fixture
def groups(request: pytest.FixtureRequest) -> Iterator[Callable[[Server], Group]]:
    """Makes the group of this test, and closes its members."""
    made: list[Group] = []

    def make(server: Server) -> Group:
        name = re.sub(r"\W+", "-", request.node.name.removeprefix("test_"))
        made.append(Group(server, name))
        return made[-1]

    yield make
    for group in made:
        for member in group.members:
            member.close()


@pytest.mark.parametrize("assignor", ["range", "roundrobin", "sticky", "cooperative-sticky"])
def test_members_share_read_once_and_leave(
    server: Server, groups: Callable[[Server], Group], assignor: str
) -> None:
    group = groups(server)
    group.send(40)
    group.member(partition_assignment_strategy=assignor)
    group.poll(until=lambda: len(group.read) >= 40)
    group.member(partition_assignment_strategy=assignor)
    group.poll(until=lambda: group.shares() == [2, 2])
    group.send(40)
    group.poll(until=lambda: len(group.read) >= 80)
    group.members.pop(0).close()
    group.poll(until=lambda: group.shares() == [4])
    group.send(40)
    group.poll(until=lambda: len(group.read) >= 120)
    assert sorted(group.read) == [(p, offset) for p in range(PARTITIONS) for offset in range(30)]


def test_a_new_member_begins_at_the_committed_offsets(
    server: Server, groups: Callable[[Server], Group]
) -> None:
    group = groups(server)
    group.send(8)
    first = group.member(enable_auto_commit=False)
    group.poll(until=lambda: len(group.read) == 8)
    first.commit({(group.topic, 0): 1, (group.topic, 1): OffsetAndMetadata(2, "note")})
    found = first.committed([(group.topic, partition) for partition in range(3)])
    assert [each and each[:2] for each in found.values()] == [(1, ""), (2, "note"), None]
    group.members.pop().close()
    group.read.clear()
    group.member()
    group.poll(until=lambda: len(group.read) == 5)
    assert sorted(group.read) == [(0, 1), (2, 0), (2, 1), (3, 0), (3, 1)]
    stranger = group.consumer()
    stranger.assign([(group.topic, 0)])
    with pytest.raises(CommitFailed, match="only they can commit"):
        stranger.commit({(group.topic, 0): 0})
    stranger.unsubscribe()
    group.members.remove(stranger)
    stranger.close()


# KIP-345
def test_a_static_member_returns_without_a_rebalance(
    server: Server, groups: Callable[[Server], Group]
) -> None:
    group = groups(server)
    first = group.member(group_instance_id="one")
    group.member(group_instance_id="two")
    group.poll(until=lambda: group.shares() == [2, 2])
    before, generation = group.assignments(), first.group_metadata().generation_id
    group.members.pop().close()
    group.member(group_instance_id="two")
    group.poll(until=lambda: group.shares() == [2, 2])
    assert group.assignments() == before
    assert first.group_metadata().generation_id == generation


def test_a_group_outlives_its_coordinator(
    own_server: Server, groups: Callable[[Server], Group]
) -> None:
    """The members find it again, wait until it has loaded the group, and keep their partitions."""
    group = groups(own_server)
    calls: list[str] = []
    group.consumer(session_timeout_ms=40_000).subscribe(
        group.topic, on_lost=lambda _: calls.append("lost")
    )
    group.send(4)
    group.poll(until=lambda: len(group.read) == 4)
    group.members[0].commit()
    own_server.kill()
    assert group.members[0].poll(200) == []
    own_server.start()
    group.members[0].commit()
    group.send(4)
    group.poll(until=lambda: len(group.read) >= 8)
    assert sorted(group.read) == [(p, offset) for p in range(PARTITIONS) for offset in range(2)]
    assert calls == []


class JavaMember:
    """Kafka's console consumer. `read` gets (partition, offset) of its records."""

    def __init__(self, group: Group, assignor: str) -> None:
        given = {
            "partition.assignment.strategy": f"org.apache.kafka.clients.consumer.{assignor}",
            "auto.offset.reset": "earliest",
            "heartbeat.interval.ms": "100",
        }
        properties = [
            part for item in given.items() for part in ("--command-property", "=".join(item))
        ]
        shown = [
            part
            for what in ("partition", "offset")
            for part in ("--formatter-property", f"print.{what}=true")
        ]
        command = java(
            "org.apache.kafka.tools.consumer.ConsoleConsumer",
            *("--bootstrap-server", group.server.address),
            *("--topic", group.topic, "--group", group.topic),
            *properties,
            *shown,
            options=["-Xmx128m", "-XX:TieredStopAtLevel=1"],
        )
        self.read: list[tuple[int, int]] = []
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self._reader = Thread(target=self._follow, daemon=True)
        self._reader.start()

    def _follow(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            if found := re.match(r"Partition:(\d+)\tOffset:(\d+)\t", line):
                self.read.append((int(found[1]), int(found[2])))

    def close(self) -> None:
        self.process.terminate()
        self.process.wait(PATIENCE_S)
        self._reader.join(PATIENCE_S)


@pytest.mark.sample(where=lambda assignor: assignor == "CooperativeSticky")
@pytest.mark.parametrize("assignor", ["Range", "Sticky", "CooperativeSticky"])
def test_a_java_consumer_shares_with_ours(
    server: Server, groups: Callable[[Server], Group], assignor: str
) -> None:
    group = groups(server)
    ours = group.member(
        partition_assignment_strategy=f"org.apache.kafka.clients.consumer.{assignor}Assignor"
    )
    group.poll(until=lambda: group.shares() == [4])  # so it is the leader
    try:
        theirs = JavaMember(group, f"{assignor}Assignor")
    except Unavailable as error:
        pytest.skip(str(error))
    try:
        group.poll(until=lambda: group.shares() == [2])
        mine = {tp.partition for tp in ours.assignment()}
        group.send(8)
        group.poll(until=lambda: len(group.read) == 4 and len(theirs.read) == 4)
        assert {partition for partition, _ in group.read} == mine
        assert {partition for partition, _ in theirs.read} == {*range(PARTITIONS)} - mine
        ours.unsubscribe()
        group.members.clear()
        group.send(8)
        group.poll(until=lambda: len(theirs.read) == 12)  # Java leads now
        group.members.append(ours)
        ours.subscribe(group.topic)
        group.poll(until=lambda: group.shares() == [2])
        group.send(8)
        group.poll(until=lambda: len(group.read) == 8 and len(theirs.read) == 16)
        assert sorted(group.read + theirs.read) == [
            (partition, offset) for partition in range(PARTITIONS) for offset in range(6)
        ]
    finally:
        theirs.close()
