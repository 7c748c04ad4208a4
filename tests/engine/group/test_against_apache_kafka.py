"""A partition of `__consumer_offsets` moves from this broker to Apache Kafka and back."""

from __future__ import annotations

import json
import re
import shutil
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from bench.servers import ApacheKafka, Unavailable, run_tool
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from minikafka.wire.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from minikafka.wire.messages.delete_groups import DeleteGroupsRequest
from minikafka.wire.messages.describe_groups import DescribeGroupsRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupRequestProtocol
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestGroup
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupRequestAssignment
from tests.engine.broker.judge import Peer
from tests.engine.broker.talk import Conversation
from tests.waiting import wait_until

SEGMENT = "__consumer_offsets-0/00000000000000000000.log"
SUBSCRIPTION = b"\0\0\0\0\0\1\0\1t\xff\xff\xff\xff"
ASSIGNMENT = b"\0\0\0\0\0\1\0\1t\0\0\0\1\0\0\0\0\xff\xff\xff\xff"
Ask = Callable[[Any, int], Any]


def commit(ask: Ask, group: str, offset: int, member: str = "", generation: int = -1) -> None:
    place = OffsetCommitRequestPartition(0, offset, 3, "café" if offset == 42 else "")
    topic = OffsetCommitRequestTopic(name="t", partitions=[place])
    answer = ask(OffsetCommitRequest(group, generation, member, topics=[topic]), 8)
    assert answer.topics[0].partitions[0].error_code == ErrorCode.NONE


def committed(ask: Ask, group: str) -> list[tuple[int, int, str | None]]:
    request = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id=group, topics=None)])
    return [
        (each.committed_offset, each.committed_leader_epoch, each.metadata)
        for topic in ask(request, 8).groups[0].topics
        for each in topic.partitions
    ]


def join(ask: Ask, group: str) -> tuple[str, int]:
    """Become the only member, and assign t-0; returns the member id and the generation."""
    request = JoinGroupRequest(
        group_id=group,
        session_timeout_ms=600_000,
        rebalance_timeout_ms=60_000,
        protocol_type="consumer",
        protocols=[JoinGroupRequestProtocol("range", SUBSCRIPTION)],
    )
    joined = ask(request, 3)
    assert joined.error_code == ErrorCode.NONE
    share = SyncGroupRequestAssignment(joined.member_id, ASSIGNMENT)
    synced = ask(
        SyncGroupRequest(group, joined.generation_id, joined.member_id, None, None, None, [share]),
        3,
    )
    assert (synced.error_code, bytes(synced.assignment)) == (ErrorCode.NONE, ASSIGNMENT)
    return joined.member_id, joined.generation_id


def is_stable(ask: Ask, group: str) -> bool:
    (described,) = ask(DescribeGroupsRequest([group]), 4).groups
    return (described.group_state, [bytes(m.member_assignment) for m in described.members]) == (
        "Stable",
        [ASSIGNMENT],
    )


def migrate(ask: Ask, group: str) -> None:
    """Generate every consumer protocol record type: upgrade, downgrade, upgrade, restart."""
    join(ask, group)
    for member, epoch in (("a", 0), ("a", -1), ("b", 0), ("b", -2), ("c", 0)):
        request = ConsumerGroupHeartbeatRequest(
            group, member, epoch, "static", "rack", 600_000, ["t"], "u.*", "range", []
        )
        assert ask(request, 1).error_code == ErrorCode.NONE


def members(ask: Ask, group: str) -> list[tuple[Any, ...]]:
    (described,) = ask(ConsumerGroupDescribeRequest([group]), 1).groups
    assert len(described.members) == 2, described
    return sorted(
        (m.member_id, m.member_type, m.member_epoch, m.instance_id, m.subscribed_topic_regex)
        for m in described.members
    )


@pytest.fixture
def ours(tmp_path: Path) -> Conversation:
    """A broker with a group that has a member, one that has only offsets, and a deleted one."""
    broker = Conversation(
        tmp_path / "ours", offsets_topic_num_partitions=1, group_initial_rebalance_delay_ms=0
    )
    broker.now = time.time_ns() // 1000  # Apache Kafka would begin a new segment after a week
    broker.create("t")
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    return broker


def test_kafkas_dump_tool_prints_the_records(ours: Conversation) -> None:
    member, generation = join(ours.ask, "g")
    commit(ours.ask, "g", 42, member, generation)
    commit(ours.ask, "gone", 1)
    ours.ask(DeleteGroupsRequest(["gone"]), 2)
    ours.stop()
    try:
        printed = run_tool(
            "org.apache.kafka.tools.DumpLogSegments",
            "--offsets-decoder",
            "--files",
            str(ours.root / SEGMENT),
        )
    except Unavailable as error:
        pytest.skip(str(error))
    records = [
        (json.loads(key), None if payload == "<DELETE>" else json.loads(payload))
        for key, payload in re.findall(r" key: ({.*?}) payload: (.*)", printed)
    ]
    kinds = [(key["type"], payload and payload["version"]) for key, payload in records]
    assert kinds == [("2", "3"), ("2", "3"), ("1", "4"), ("1", "4"), ("1", None), ("2", None)], (
        printed
    )
    stable = records[1][1]["data"]
    assert (stable["generation"], stable["protocol"], stable["leader"]) == (1, "range", member)
    offset = records[2][1]["data"]
    assert (offset["offset"], offset["leaderEpoch"], offset["metadata"]) == (42, 3, "café")


@pytest.mark.release
def test_a_partition_moves_to_apache_kafka_and_back(ours: Conversation, tmp_path: Path) -> None:
    member, generation = join(ours.ask, "g")
    commit(ours.ask, "g", 42, member, generation)
    commit(ours.ask, "simple", 7)
    migrate(ours.ask, "mixed")
    mixed = members(ours.ask, "mixed")
    commit(ours.ask, "gone", 1)
    ours.ask(DeleteGroupsRequest(["gone"]), 2)
    ours.stop()

    kafka = ApacheKafka(
        tmp_path / "kafka",
        offsets_topic_num_partitions="1",
        broker_session_timeout_ms="2000",  # a killed broker is let in again only after it
        broker_heartbeat_interval_ms="200",
    )
    try:
        kafka.start()
    except Unavailable as error:
        pytest.skip(str(error))
    try:
        find = FindCoordinatorRequest(key="g")
        wait_until(lambda: Peer(kafka.address).ask(find, 2).error_code == ErrorCode.NONE)
        wait_until((kafka.data / SEGMENT).with_name("partition.metadata").exists)
        kafka.kill()
        shutil.copy(ours.root / SEGMENT, kafka.data / SEGMENT)
        kafka.start()
        peer = Peer(kafka.address)
        wait_until(lambda: peer.ask(find, 2).error_code == ErrorCode.NONE)
        wait_until(lambda: is_stable(peer.ask, "g"))
        heartbeat = HeartbeatRequest("g", generation, member)
        assert peer.ask(heartbeat, 3).error_code == ErrorCode.NONE
        assert committed(peer.ask, "g") == [(42, 3, "café")]
        assert committed(peer.ask, "simple") == [(7, 3, "")]
        assert committed(peer.ask, "gone") == []
        assert members(peer.ask, "mixed") == mixed
        # It goes on there, and comes back.
        migrate(peer.ask, "theirs")
        theirs = members(peer.ask, "theirs")
        other, generation = join(peer.ask, "other")
        peer.ask(DeleteGroupsRequest(["simple"]), 2)
    finally:
        kafka.kill()
    shutil.copy(kafka.data / SEGMENT, ours.root / SEGMENT)
    (ours.root / ".kafka_cleanshutdown").unlink()
    ours.start(offsets_topic_num_partitions=1)
    ours.pass_time(1)
    assert not ours.happened("group_record_skipped")
    assert members(ours.ask, "theirs") == theirs
    assert is_stable(ours.ask, "g") and is_stable(ours.ask, "other")
    assert ours.ask(HeartbeatRequest("other", generation, other), 3).error_code == ErrorCode.NONE
    assert committed(ours.ask, "g") == [(42, 3, "café")]
    assert committed(ours.ask, "simple") == []
