"""The `__consumer_offsets` topic: its creation, and data left by earlier releases."""

from __future__ import annotations

from pathlib import Path

import pytest

from minikafka.engine.broker.metadata_follower import MetadataFollower
from minikafka.engine.controller.controller import NewTopic
from minikafka.engine.group.coordinator import java_hash
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.create_partitions import (
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from minikafka.wire.messages.delete_topics import DeleteTopicsRequest, DeleteTopicState
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.list_groups import ListGroupsRequest
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from minikafka.wire.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
)
from tests.engine.broker.talk import Conversation

TOPIC = "__consumer_offsets"


def commit(broker: Conversation, group: str, offset: int) -> int:
    """Commit an offset for t-0 without a member; returns the error code."""
    partition = OffsetCommitRequestPartition(partition_index=0, committed_offset=offset)
    topic = OffsetCommitRequestTopic(name="t", partitions=[partition])
    answer = broker.ask(OffsetCommitRequest(group_id=group, topics=[topic]), 8)
    return answer.topics[0].partitions[0].error_code


def committed(broker: Conversation, group: str) -> list[int]:
    asked = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id=group, topics=None)])
    (answer,) = broker.ask(asked, 8).groups
    assert answer.error_code == ErrorCode.NONE
    return [each.committed_offset for topic in answer.topics for each in topic.partitions]


def test_the_first_find_coordinator_creates_it_as_kafka_does(tmp_path: Path) -> None:
    broker = Conversation(tmp_path)
    broker.create("t")
    assert commit(broker, "g", 1) == ErrorCode.NOT_COORDINATOR
    assert TOPIC not in broker.broker.image.topics
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    assert len(broker.broker.image.topics[TOPIC].partitions) == 50
    assert broker.broker.image.topic_configs(TOPIC) == {
        "cleanup.policy": "compact",
        "compression.type": "producer",
        "segment.bytes": "104857600",
    }
    assert commit(broker, "g", 1) == ErrorCode.NONE
    shard = broker.broker.groups.shards[abs(java_hash("g")) % 50]
    assert list(shard.groups) == ["g"]


@pytest.mark.parametrize("partitions", [1, 3])
def test_an_ordinary_topic_of_an_earlier_release_goes_on(
    tmp_path: Path, partitions: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as earlier:
        earlier.setattr(MetadataFollower, "_follow_coordinator", lambda self, name, now: None)
        broker = Conversation(tmp_path)
        records = broker.broker.plan_topic(NewTopic(TOPIC, partitions))
        broker.broker.decisions.propose(records, broker.now, lambda now, error: None)
        assert broker.broker.image.topic_configs(TOPIC) == {}
        broker.stop()
    broker.start()
    broker.create("t")
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    groups = [f"g{number}" for number in range(10)]
    assert [commit(broker, group, 7) for group in groups] == [ErrorCode.NONE] * 10
    assert len(broker.broker.image.topics[TOPIC].partitions) == partitions
    assert broker.broker.image.topic_configs(TOPIC) == {"cleanup.policy": "compact"}
    assert broker.broker.replicas.partition(TOPIC, 0).log.config.compact
    offset = broker.broker.image.offset
    broker.stop()
    broker.start()
    assert broker.broker.image.offset == offset + 2  # only its fencing and its registration
    broker.pass_time(10)
    assert [committed(broker, group) for group in groups] == [[7]] * 10


def test_without_the_topic_its_groups_are_gone(tmp_path: Path) -> None:
    broker = Conversation(tmp_path)
    broker.create("t")
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    assert commit(broker, "g", 1) == ErrorCode.NONE
    broker.ask(DeleteTopicsRequest(topics=[DeleteTopicState(name=TOPIC)]), 6)
    assert commit(broker, "g", 1) == ErrorCode.NOT_COORDINATOR
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    assert committed(broker, "g") == []


def test_more_partitions_do_not_move_the_groups_of_a_running_broker(tmp_path: Path) -> None:
    broker = Conversation(tmp_path, offsets_topic_num_partitions=2)
    broker.create("t")
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    groups = [f"g{number}" for number in range(10)]
    assert [commit(broker, group, 7) for group in groups] == [ErrorCode.NONE] * 10
    more = CreatePartitionsTopic(name=TOPIC, count=5, assignments=None)
    (result,) = broker.ask(CreatePartitionsRequest(topics=[more], timeout_ms=1000), 3).results
    assert result.error_code == ErrorCode.NONE
    assert [committed(broker, group) for group in groups] == [[7]] * 10


def test_members_stay_while_their_group_is_being_loaded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("minikafka.engine.coordinator.shard.SLICE_BYTES", 1)
    broker = Conversation(tmp_path, offsets_topic_num_partitions=1)
    broker.create("t")
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    assert [commit(broker, "g", offset) for offset in (1, 2, 3)] == [ErrorCode.NONE] * 3
    broker.stop()
    broker.start()
    heartbeat = HeartbeatRequest(group_id="g", generation_id=1, member_id="m")
    assert broker.ask(heartbeat, 4).error_code == ErrorCode.NONE
    assert commit(broker, "g", 4) == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    assert broker.ask(ListGroupsRequest(), 4).error_code == ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    broker.pass_time(1)
    assert broker.ask(heartbeat, 4).error_code == ErrorCode.UNKNOWN_MEMBER_ID
    assert committed(broker, "g") == [3]
