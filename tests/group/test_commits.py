"""Commits that arrive in one turn share a batch, but each succeeds or fails on its own."""

import pytest

from minikafka.group.coordinator import TOPIC
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from tests.broker.talk import Client, Conversation
from tests.group.test_topic import committed


@pytest.fixture
def broker(tmp_path):
    broker = Conversation(tmp_path, message_max_bytes=1000, offsets_topic_num_partitions=1)
    broker.create("t", 3)
    broker.ask(FindCoordinatorRequest(key="g"), 2)
    return broker


def commit(index, metadata="", **fields):
    partition = OffsetCommitRequestPartition(index, 10 + index, committed_metadata=metadata)
    topic = OffsetCommitRequestTopic(name="t", partitions=[partition])
    return OffsetCommitRequest(group_id="g", topics=[topic], **fields)


def in_one_turn(broker, *bodies):
    """Returns the error code of each request. Checks that it is the cause of its response."""
    requests = [Request(Client(f"c{n}").channel, body, 8, n, "") for n, body in enumerate(bodies)]
    causes = [broker.trace.add("broker-1", "delivered", request) for request in requests]
    broker.loop.turn(broker.now, list(zip(requests, causes, strict=True)))
    broker.files.write_out()
    responses = [response for response, _ in broker.loop.leaving]
    broker.loop.leaving.clear()
    assert [response.cause for response in responses] == causes
    return [response.body.topics[0].partitions[0].error_code for response in responses]


def test_commits_share_one_batch_and_survive_a_crash(broker):
    assert in_one_turn(broker, commit(0), commit(1), commit(2)) == [0, 0, 0]
    log = broker.broker.replicas.partition(TOPIC, 0).log
    assert (log.log_end_offset, log.read(2, 1000).first_offset) == (3, 0)
    broker.start()
    broker.pass_time(1)
    assert committed(broker, "g") == [10, 11, 12]


def test_a_rejected_commit_does_not_affect_the_others(broker):
    stranger = commit(1, member_id="x", generation_id_or_member_epoch=5)
    codes = in_one_turn(broker, commit(0), stranger, commit(2))
    assert codes == [0, ErrorCode.UNKNOWN_MEMBER_ID, 0]
    assert committed(broker, "g") == [10, 12]


def test_the_size_limit_applies_to_each_commit(broker):
    codes = in_one_turn(broker, commit(0, "x" * 600), commit(1, "x" * 2000), commit(2, "x" * 600))
    assert codes == [0, ErrorCode.UNKNOWN_SERVER_ERROR, 0]
    assert committed(broker, "g") == [10, 12]


def test_old_clients_set_the_retention_time(broker):
    broker.ask(commit(0, retention_time_ms=2000), 2)
    stored = broker.broker.groups.shard("g").offsets.of("g")["t", 0]
    assert stored.value.expire_timestamp == broker.now // MS + 2000
