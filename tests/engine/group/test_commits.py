"""Commits that arrive in one turn share a batch, but each succeeds or fails on its own."""

import pytest

from minikafka.engine.group.commits import Commit
from minikafka.engine.group.coordinator import TOPIC
from minikafka.engine.group.records import GroupRecord, OffsetCommitKey, OffsetCommitValue
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.delete_topics import DeleteTopicsRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from tests.engine.broker.talk import Client, Conversation
from tests.engine.group.test_topic import committed
from tests.engine.group.world import GROUP, World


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


def turn(broker, requests):
    """Deliver the requests in one turn. Checks that each is the cause of its response."""
    causes = [broker.trace.add("broker-1", "delivered", request) for request in requests]
    broker.loop.turn(broker.now, list(zip(requests, causes, strict=True)))
    broker.files.write_out()
    responses = [response for response, _ in broker.loop.leaving]
    broker.loop.leaving.clear()
    assert {each.correlation_id: each.cause for each in responses} == dict(enumerate(causes))
    return responses


def in_one_turn(broker, *bodies):
    """Send each commit on its own connection. Returns the error codes."""
    requests = [Request(Client(f"c{n}").channel, body, 8, n, "") for n, body in enumerate(bodies)]
    return [each.body.topics[0].partitions[0].error_code for each in turn(broker, requests)]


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


def test_pipelined_commits_keep_their_order_and_finish_in_one_turn(broker):
    channel, bodies = Client("c").channel, [commit(0) for _ in range(3)]
    for body, offset in zip(bodies, (7, 9, 8), strict=True):
        body.topics[0].partitions[0].committed_offset = offset
    responses = turn(broker, [Request(channel, body, 8, n, "") for n, body in enumerate(bodies)])
    assert [response.correlation_id for response in responses] == [0, 1, 2]
    assert committed(broker, "g") == [8]


def test_a_commit_overtaken_by_a_topic_deletion_does_not_apply_to_the_next_topic(broker):
    deletion = DeleteTopicsRequest(topic_names=["t"], timeout_ms=1000)
    requests = [
        Request(Client("a").channel, commit(0), 8, 0, ""),
        Request(Client("b").channel, deletion, 4, 1, ""),
    ]
    assert [response.correlation_id for response in turn(broker, requests)] == [1, 0]
    broker.create("t", 3)
    assert committed(broker, "g") == []


@pytest.mark.parametrize(
    ("event", "code"),
    [
        (World.commit, None),
        (World.fail_over, ErrorCode.NOT_COORDINATOR),
        (lambda world: world.pass_time(6000), ErrorCode.COORDINATOR_NOT_AVAILABLE),
    ],
)
def test_all_commits_in_a_batch_wait_for_the_followers(event, code):
    world, codes = World(lambda kind, **fields: None), []
    world.partition.is_late = True

    def reply(now, error):
        codes.append(error and error.code)

    for index in range(3):
        records = [GroupRecord(OffsetCommitKey(GROUP, "t", index), OffsetCommitValue())]
        world.groups.commits.add(Commit(OffsetCommitRequest(GROUP), records, reply), world.now)
    world.pass_time(1)
    assert codes == []
    event(world)
    assert codes == [code] * 3
