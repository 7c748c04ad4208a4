"""The coordinator survives unusual requests and rare disk corruption."""

from __future__ import annotations

import sys
from pathlib import Path
from types import FrameType
from typing import Any

import pytest

from minikafka.engine.group.classic_states import State
from minikafka.engine.group.records import GroupRecord, OffsetCommitKey, OffsetCommitValue
from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from minikafka.wire.messages.describe_groups import DescribeGroupsRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from minikafka.wire.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
)
from tests.engine.broker.talk import Conversation
from tests.engine.group.test_topic import commit, committed
from tests.engine.group.world import GROUP, World

SEGMENT = "__consumer_offsets-0/00000000000000000000.log"


@pytest.fixture
def broker(tmp_path: Path) -> Conversation:
    broker = Conversation(tmp_path, offsets_topic_num_partitions=1)
    broker.create("t")
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    return broker


def test_static_members_without_a_rebalance_timeout_do_not_stop_time() -> None:
    world = World(lambda kind, **fields: None, group_initial_rebalance_delay_ms=0)
    joined: dict[str, Any] = {}

    def join(name: str, **options: Any) -> None:
        world.join(name, "", lambda result: joined.update({name: result}), **options)

    join("static", instance="s", rebalance_ms=0)
    join("other", instance="o", rebalance_ms=60_000)
    world.pass_time(1)
    members = {each.member_id: b"t-0" for each in joined.values()}
    for each in joined.values():
        world.sync(each.member_id, 1, members, lambda result: None)
    group = world.shard.groups[GROUP]
    assert group.state is State.STABLE
    world.leave(joined["other"].member_id, lambda result: None)
    world.pass_time(100)
    assert group.state is State.PREPARING  # and "static" may still come
    (member,) = world.shard.describe(GROUP).members
    assert member.member_assignment == b"t-0"  # what it reads until then
    world.pass_time(10_000)
    assert group.state is State.EMPTY


def test_a_static_member_that_restarts_does_not_change_the_assignor() -> None:
    world = World(lambda kind, **fields: None, group_initial_rebalance_delay_ms=0)
    joined: dict[str, Any] = {}

    def join(name: str, protocols: str, member_id: str = "") -> None:
        world.join(
            name,
            member_id,
            lambda result: joined.update({name: result}),
            instance=name,
            protocols=protocols,
        )

    join("a", "range,roundrobin")
    join("b", "roundrobin,range")
    world.pass_time(1)
    for name in ("a", "b"):
        world.sync(joined[name].member_id, 1, {}, lambda result: None)
    for name, protocols in (("a", "range,roundrobin"), ("b", "roundrobin,range")):
        before = joined.pop(name)
        join(name, protocols)
        assert joined[name].generation_id == 1
        assert joined[name].member_id != before.member_id
    join("a", "roundrobin,range", joined.pop("a").member_id)
    assert "a" not in joined  # it votes for another assignor now, so there is a rebalance


def test_the_work_for_a_member_does_not_grow_with_the_group() -> None:
    def calls(members: int) -> int:
        """Python calls while all members of a group join, twice."""
        world = World(lambda kind, **fields: None, group_initial_rebalance_delay_ms=0)
        ids: dict[int, str] = {}

        def join(number: int) -> None:
            def reply(result: Any) -> None:
                ids[number] = result.member_id
                if result.error_code == ErrorCode.MEMBER_ID_REQUIRED:
                    join(number)

            world.join(str(number), ids.get(number, ""), reply)

        count = 0

        def on_event(frame: FrameType, event: str, argument: Any) -> None:
            nonlocal count
            count += event == "call"

        sys.setprofile(on_event)
        try:
            for number in (*range(members), *range(members)):
                join(number)
                if number == 0:
                    world.pass_time(1)
        finally:
            sys.setprofile(None)
        assert len(world.shard.groups[GROUP].members) == members
        return count

    assert calls(200) < 2.5 * calls(100)


def test_the_offsets_of_a_topic_that_is_deleted_during_loading_are_deleted(
    broker: Conversation, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("minikafka.engine.coordinator.shard.SLICE_BYTES", 1)
    assert [commit(broker, "g", offset) for offset in (7, 8)] == [ErrorCode.NONE] * 2
    broker.stop()
    broker.start()
    broker.ask(DeleteTopicsRequest(topics=[DeleteTopicState(name="t")], timeout_ms=1000), 6)
    broker.create("t")
    broker.pass_time(1)
    assert committed(broker, "g") == []


@pytest.mark.parametrize(
    ("position", "damage"),
    [
        pytest.param(8, b"\0\0\0\0", id="length too small"),
        pytest.param(8, b"\0\xff\xff\xff", id="length too large"),
        pytest.param(16, b"\5", id="unknown format"),
        pytest.param(30, b"\0\0", id="checksum"),
    ],
)
def test_commits_after_a_damaged_batch_are_loaded(
    broker: Conversation, position: int, damage: bytes
) -> None:
    for number in range(200):
        assert commit(broker, f"g{number % 100}", number) == ErrorCode.NONE
    broker.stop()
    path = broker.root / SEGMENT
    data = bytearray(path.read_bytes())
    starts = [start for start, _ in batches(bytes(data))]
    at = starts[50] + position
    data[at : at + len(damage)] = damage
    path.write_bytes(data)
    broker.start()
    broker.pass_time(10)
    assert broker.happened("group_record_skipped")
    assert [committed(broker, f"g{number}") for number in range(100)] == [
        [number + 100] for number in range(100)
    ]


def test_offsets_are_fetched_as_they_are_asked_for(broker: Conversation) -> None:
    assert commit(broker, "g", 7) == ErrorCode.NONE
    topic_id, unknown = broker.topic_id(), [bytes([each] * 16) for each in (1, 2)]

    def fetch(version: int, *topics: OffsetFetchRequestTopics) -> list[tuple[Any, ...]]:
        group = OffsetFetchRequestGroup(group_id="g", topics=list(topics))
        (answer,) = broker.ask(OffsetFetchRequest(groups=[group]), version).groups
        return [
            (each.name or bytes(each.topic_id), place.committed_offset, place.error_code)
            for each in answer.topics
            for place in each.partitions
        ]

    by_id = [
        OffsetFetchRequestTopics(topic_id=each, partition_indexes=[0])
        for each in (unknown[0], topic_id, unknown[1])
    ]
    assert fetch(10, *by_id) == [
        (unknown[0], -1, ErrorCode.UNKNOWN_TOPIC_ID),
        (topic_id, 7, ErrorCode.NONE),
        (unknown[1], -1, ErrorCode.UNKNOWN_TOPIC_ID),
    ]
    twice = [OffsetFetchRequestTopics(name="t", partition_indexes=[each]) for each in (0, 1)]
    assert fetch(9, *twice) == [("t", 7, ErrorCode.NONE), ("t", -1, ErrorCode.NONE)]
    request = OffsetFetchRequest(
        groups=[OffsetFetchRequestGroup(group_id="g", topics=[each]) for each in twice]
    )
    answers = broker.ask(request, 9).groups
    assert [each.topics[0].partitions[0].committed_offset for each in answers] == [7, -1]


def test_an_offset_can_be_kept_for_ever(broker: Conversation) -> None:
    partition = OffsetCommitRequestPartition(partition_index=0, committed_offset=7)
    request = OffsetCommitRequest(
        group_id="g",
        retention_time_ms=(1 << 63) - 1,
        topics=[OffsetCommitRequestTopic(name="t", partitions=[partition])],
    )
    (answer,) = broker.ask(request, 3).topics
    assert answer.partitions[0].error_code == ErrorCode.NONE
    broker.now += 30 * 86_400_000 * MS
    broker.pass_time(1)
    assert committed(broker, "g") == [7]


def test_a_group_with_very_many_offsets_can_be_deleted() -> None:
    """In Apache Kafka the records that delete it must fit into one batch."""
    world = World(lambda kind, **fields: None)
    topic = "t" * 249
    for first in range(0, 6000, 2000):
        keys = [OffsetCommitKey(GROUP, topic, first + n) for n in range(2000)]
        value = OffsetCommitValue(offset=1, commit_timestamp=world.now // 1000)
        world.shard.write([GroupRecord(key, value) for key in keys], world.now)
    assert len(world.shard.offsets.of(GROUP)) == 6000
    assert world.shard.delete(GROUP, world.now) is ErrorCode.NONE
    world.start()
    world.pass_time(1000)
    assert not world.shard.groups and not list(world.shard.offsets)


def test_metadata_is_as_long_as_java_says(broker: Conversation) -> None:
    """Java counts UTF-16 code units, and some characters take two."""
    codes = []
    for metadata in ("é" * 4096, "é" * 4097, "😀" * 2048, "😀" * 2049):
        partition = OffsetCommitRequestPartition(0, 7, committed_metadata=metadata)
        topic = OffsetCommitRequestTopic(name="t", partitions=[partition])
        (answer,) = broker.ask(OffsetCommitRequest(group_id="g", topics=[topic]), 8).topics
        codes.append(answer.partitions[0].error_code)
    assert codes == [ErrorCode.NONE, ErrorCode.OFFSET_METADATA_TOO_LARGE] * 2


def test_offsets_with_their_own_retention_time_stay_while_the_group_may_need_them() -> None:
    """The broker does not know what the members of another protocol type read."""
    world = World(
        lambda kind, **fields: None,
        group_initial_rebalance_delay_ms=0,
        offsets_retention_check_interval_ms=1000,
    )
    joined: list[Any] = []
    world.join("worker", "", joined.append, instance="w", protocol_type="connect")
    world.pass_time(1)
    member_id = joined[0].member_id
    world.sync(member_id, 1, {member_id: b""}, lambda result: None)
    now_ms = world.now // 1000
    value = OffsetCommitValue(offset=7, commit_timestamp=now_ms, expire_timestamp=now_ms + 2000)
    world.shard.write([GroupRecord(OffsetCommitKey(GROUP, "t", 0), value)], world.now)
    world.pass_time(5000)
    assert world.shard.offsets.of(GROUP)
    world.leave(member_id, lambda result: None)
    world.pass_time(2000)
    assert not world.shard.offsets.of(GROUP)


def test_a_dead_group_has_authorized_operations_as_in_kafka(broker: Conversation) -> None:
    (group,) = broker.ask(DescribeGroupsRequest(["nobody"], True), 5).groups
    assert (group.group_state, group.authorized_operations) == ("Dead", 0b1101_0100_1000)
