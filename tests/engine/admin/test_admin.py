"""Admin: retries, response handling, and the decisions left to the broker."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from minikafka.engine.admin import Admin, NewTopic, groups
from minikafka.engine.admin.arguments import creatable
from minikafka.engine.admin.machine import ANY_BROKER, CONTROLLER, AdminNode, Group, Place
from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.client.node import Pending
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.create_topics import CreateTopicsRequest, CreateTopicsResponse
from minikafka.wire.messages.delete_groups import (
    DeletableGroupResult,
    DeleteGroupsRequest,
    DeleteGroupsResponse,
)
from minikafka.wire.messages.delete_records import DeleteRecordsRequest, DeleteRecordsResponse
from minikafka.wire.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResponse
from minikafka.wire.messages.describe_groups import (
    DescribedGroup,
    DescribedGroupMember,
    DescribeGroupsResponse,
)
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from tests.engine.client.scripted import Bench, Cluster

SECOND_US = 1_000 * MS


class AdminBench(Bench):
    """An admin state machine with scripted broker responses."""

    node: AdminNode

    def __init__(self, cluster: Cluster) -> None:
        config = AdminConfig.of({"bootstrap.servers": "broker-1:9092"})
        super().__init__(AdminNode(config), cluster)

    def ask(
        self,
        body: Any,
        broker: Place = ANY_BROKER,
        read: Callable[[Any], Any] = lambda answer: answer,
        topics: tuple[str, ...] = (),
    ) -> Pending[Any]:
        deadline = self.now + 60 * SECOND_US
        question = self.node.add(broker, body, read, deadline, topics=topics)
        self.turn()
        self.connect()
        return question


def refusing(*codes: ErrorCode) -> Callable[[Any], Any]:
    """Treats responses as these errors, one at a time, and then reads them normally."""
    left = list(codes)

    def read(answer: Any) -> Any:
        if left:
            raise KafkaError(left.pop(0))
        return answer

    return read


@pytest.mark.parametrize(
    "code",
    [
        ErrorCode.NOT_CONTROLLER,
        ErrorCode.LEADER_NOT_AVAILABLE,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.KAFKA_STORAGE_ERROR,
        ErrorCode.THROTTLING_QUOTA_EXCEEDED,
        ErrorCode.NETWORK_EXCEPTION,
    ],
)
def test_what_passes_is_asked_again(code: ErrorCode) -> None:
    b = AdminBench(Cluster())
    question = b.ask(DescribeConfigsRequest(resources=[]), read=refusing(code, code))
    for _ in range(3):
        assert not question.done
        b.answer(b.take_one(DescribeConfigsRequest), DescribeConfigsResponse(results=[]))
        b.wait(300)
        b.connect()
    assert question.error is None and question.done


@pytest.mark.parametrize(
    "code", [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.TOPIC_ALREADY_EXISTS]
)
def test_what_does_not_pass_is_an_answer(code: ErrorCode) -> None:
    b = AdminBench(Cluster())
    question = b.ask(DescribeConfigsRequest(resources=[]), read=refusing(code), topics=("t",))
    b.answer(b.take_one(DescribeConfigsRequest), DescribeConfigsResponse(results=[]))
    assert question.error is not None and question.error.code is code


def test_a_topic_that_was_just_made_is_asked_about_again() -> None:
    b = AdminBench(Cluster())
    b.node.mark_new(b.now, ["new"])
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    question = b.ask(
        DescribeConfigsRequest(resources=[]), read=refusing(unknown, unknown), topics=("new",)
    )
    for _ in range(3):
        assert not question.done
        b.answer(b.take_one(DescribeConfigsRequest), DescribeConfigsResponse(results=[]))
        b.wait(300)
        b.connect()
    assert question.error is None and question.done


def test_records_are_deleted_where_the_leader_is_now() -> None:
    cluster = Cluster({"t": 1}, brokers=(1, 2))
    b = AdminBench(cluster)
    question = b.ask(
        DeleteRecordsRequest([], 0),
        TopicPartition("t", 0),
        refusing(ErrorCode.NOT_LEADER_OR_FOLLOWER),
        ("t",),
    )
    first = b.take_one(DeleteRecordsRequest)
    assert first.channel.server == "broker-1:9092"
    cluster.leaders["t", 0], cluster.epochs["t", 0] = 2, 1
    b.answer(first, DeleteRecordsResponse(0, []))
    b.wait(300)
    b.connect()
    second = b.take_one(DeleteRecordsRequest)
    assert second.channel.server == "broker-2:9092"
    b.answer(second, DeleteRecordsResponse(0, []))
    assert question.done
    assert not b.node.metadata.wanted, "nobody asks about the topic any more"


@pytest.mark.parametrize(("newest", "sent"), [(7, (-1, -1)), (4, (-1, -1)), (3, (1, 1))])
def test_an_old_broker_that_has_no_defaults_gets_ones(newest: int, sent: tuple[int, int]) -> None:
    b = AdminBench(Cluster(newest={CreateTopicsRequest: newest}))
    b.ask(CreateTopicsRequest([creatable(NewTopic("x"))]), CONTROLLER)
    request = b.take_one(CreateTopicsRequest)
    (topic,) = request.body.topics
    assert (topic.num_partitions, topic.replication_factor) == sent
    b.answer(request, CreateTopicsResponse(0, []))


def test_the_brokers_defaults_are_used_when_nobody_says_a_number() -> None:
    sim = Simulator()
    sim.broker(num_partitions=3)
    admin = sim.admin()
    made = admin.create_topics([NewTopic("x"), NewTopic("y", 2)])
    assert (made["x"].partitions, made["y"].partitions) == (3, 2)


def test_what_a_quota_holds_back_is_asked_for_again_and_nothing_else() -> None:
    sim = Simulator()
    sim.broker()
    admin = sim.admin(client_id="a")
    admin.alter_quotas({"client-id": "a"}, {"controller_mutation_rate": 1})
    began = sim.now
    made = admin.create_topics([NewTopic("large", 30), NewTopic("small"), NewTopic("other")])
    assert set(made) == {"large", "small", "other"}
    assert sim.now - began > SECOND_US
    admin.delete_topics(["large", "small", "other"])
    assert not admin.list_topics()


NOT_THERE = [
    lambda admin: admin.describe_configs([("broker", "7")]),
    lambda admin: admin.describe_configs([("logger", "7")]),
    lambda admin: admin.alter_configs({("broker", "7"): {"background.threads": 5}}),
    lambda admin: admin.describe_log_dirs([7]),
    lambda admin: admin.describe_topics("nowhere"),
    lambda admin: admin.delete_topics("nowhere"),
    lambda admin: admin.create_partitions({"nowhere": 5}),
    lambda admin: admin.delete_records({("nowhere", 0): 0}),
    lambda admin: admin.delete_records({("t", 9): 0}),
    lambda admin: admin.describe_configs(("topic", "nowhere")),
    lambda admin: admin.alter_configs({("topic", "nowhere"): {"retention.ms": 5}}),
]


@pytest.mark.parametrize("call", NOT_THERE)
def test_what_is_not_there_is_an_error_at_once(call: Callable[[Admin], object]) -> None:
    sim = Simulator()
    sim.broker()
    admin = sim.admin()
    admin.create_topics(NewTopic("t", 2))
    sim.run(20_000)
    began = sim.now
    with pytest.raises(KafkaError, match=r"no broker 7; the cluster has 1|UNKNOWN_TOPIC_OR_PART"):
        call(admin)
    assert sim.now - began < 200 * MS


@pytest.mark.parametrize("partition", [("t", 9), ("nowhere", 0)])
def test_a_consumer_is_told_that_a_partition_is_not_there(partition: tuple[str, int]) -> None:
    sim = Simulator()
    sim.broker(auto_create_topics_enable=False)
    sim.admin().create_topics(NewTopic("t", 2))
    consumer = sim.consumer()
    calls: list[Callable[[], object]] = [
        lambda: consumer.end_offsets(partition),
        lambda: consumer.beginning_offsets(partition),
        lambda: consumer.offsets_for_times({partition: 5}),
        lambda: consumer.assign(partition) or consumer.position(partition),
    ]
    for call in calls:
        began = sim.now
        with pytest.raises(KafkaError, match=r"has no partition 9|nowhere does not exist"):
            call()
        assert sim.now - began < 2 * SECOND_US


def test_what_is_not_there_is_not_asked_about_for_ever() -> None:
    sim = Simulator()
    sim.broker(auto_create_topics_enable=False)
    consumer = sim.consumer()
    with pytest.raises(KafkaError, match="nowhere does not exist"):
        consumer.end_offsets(("nowhere", 0))
    assert sim.trace is not None
    before = len(sim.trace)
    sim.run(60_000)
    assert len(sim.trace) - before < 10


def test_a_broker_that_is_starting_is_waited_for() -> None:
    sim = Simulator()
    broker = sim.broker()
    admin = sim.admin()
    admin.describe_cluster()
    broker.crash()
    sim.run(3_000)
    sim.call_later(5_000, broker.restart)
    assert admin.describe_configs(("broker", "1"))
    assert admin.create_topics("t")


# --- groups ----------------------------------------------------------------------------------
def named(broker: int, error: ErrorCode = ErrorCode.NONE) -> FindCoordinatorResponse:
    """Name the given broker as the coordinator."""
    host = f"broker-{broker}"
    return FindCoordinatorResponse(0, int(error), None, node_id=broker, host=host, port=9092)


def deleted(error: ErrorCode = ErrorCode.NONE) -> DeleteGroupsResponse:
    return DeleteGroupsResponse(0, [DeletableGroupResult("g", int(error))])


def delete_group(bench: AdminBench) -> Pending[None]:
    return bench.ask(DeleteGroupsRequest(["g"]), Group("g"), groups.deleted)


@pytest.mark.parametrize(
    "code", [ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]
)
def test_a_group_is_looked_after_where_its_coordinator_is_now(code: ErrorCode) -> None:
    b = AdminBench(Cluster(brokers=(1, 2, 3)))
    question = delete_group(b)
    for broker, answer in ((2, deleted(code)), (3, deleted())):
        assert not question.done
        finding = b.take_one(FindCoordinatorRequest)
        assert finding.body.key == "g"
        b.answer(finding, named(broker))
        b.connect()
        request = b.take_one(DeleteGroupsRequest)
        assert request.channel.server == f"broker-{broker}:9092"
        b.answer(request, answer)
        b.wait(300)
        b.connect()
    assert question.done and question.error is None


def test_a_group_whose_coordinator_is_not_there_yet_is_waited_for() -> None:
    b = AdminBench(Cluster())
    question = delete_group(b)
    for _ in range(3):
        b.answer(b.take_one(FindCoordinatorRequest), named(-1, ErrorCode.COORDINATOR_NOT_AVAILABLE))
        assert not b.take(FindCoordinatorRequest), "not without a pause"
        b.wait(1_300)
        b.connect()
    b.answer(b.take_one(FindCoordinatorRequest), named(1))
    b.answer(b.take_one(DeleteGroupsRequest), deleted())
    assert question.done and question.error is None


def test_a_coordinator_that_is_gone_is_replaced() -> None:
    b = AdminBench(Cluster(brokers=(1, 2)))
    question = delete_group(b)
    finding = b.take_one(FindCoordinatorRequest)
    gone = 1 if finding.channel.server == "broker-2:9092" else 2
    b.answer(finding, named(gone))
    for _ in range(5):
        for request in list(b.sent):
            if request.channel.server == f"broker-{gone}:9092":
                b.cut(request, "connection refused")
        b.serve_one()
        b.wait(60)
    b.answer(b.take_one(FindCoordinatorRequest), named(3 - gone))
    request = b.take_one(DeleteGroupsRequest)
    assert request.channel.server == f"broker-{3 - gone}:9092"
    b.answer(request, deleted())
    assert question.done and question.error is None


def test_a_group_that_cannot_be_deleted_is_an_error_at_once() -> None:
    b = AdminBench(Cluster())
    question = delete_group(b)
    b.answer(b.take_one(FindCoordinatorRequest), named(1))
    b.answer(b.take_one(DeleteGroupsRequest), deleted(ErrorCode.NON_EMPTY_GROUP))
    assert question.error is not None
    assert str(question.error) == "NON_EMPTY_GROUP: group g has members; stop them first"


def test_before_version_6_a_group_that_is_not_there_is_dead() -> None:
    group = DescribedGroup(0, None, "g", "Dead", "", "", [])
    assert groups.described_classic(DescribeGroupsResponse(0, [group])) is None


def test_an_assignment_that_cannot_be_read_is_told_of_its_member() -> None:
    member = DescribedGroupMember("till-1", None, "till", "/127.0.0.1", b"", b"\0\0\0\0\0\7")
    group = DescribedGroup(0, None, "g", "Stable", "consumer", "range", [member])
    with pytest.raises(KafkaError, match="the assignment of member till-1 cannot be read"):
        groups.described_classic(DescribeGroupsResponse(0, [group]))


def test_members_of_another_protocol_are_no_consumers() -> None:
    group = DescribedGroup(0, None, "g", "Stable", "connect", "sessioned", [])
    with pytest.raises(KafkaError, match="not consumers; their protocol is connect"):
        groups.described_classic(DescribeGroupsResponse(0, [group]))


@pytest.mark.parametrize(
    ("call", "why"),
    [
        (lambda admin: admin.delete_consumer_groups([7]), "group id must be a str"),
        (lambda admin: admin.delete_consumer_groups("x" * 40_000), "at most 32767 bytes"),
        (lambda admin: admin.list_consumer_group_offsets(["a", "b"]), "a single group id"),
        (lambda admin: admin.alter_consumer_group_offsets("g", [("t", 0)]), "must be a dict"),
        (lambda admin: admin.alter_consumer_group_offsets("g", {("t", 0): -1}), "offset of t-0"),
        (lambda admin: admin.alter_consumer_group_offsets("g", {("t", 0): "1"}), "must be an int"),
        (lambda admin: admin.delete_consumer_group_offsets("g", "t"), "pair"),
    ],
)
def test_what_no_request_about_groups_can_say(call: Callable[[Admin], object], why: str) -> None:
    sim = Simulator()
    sim.broker()
    with pytest.raises((TypeError, ValueError), match=why):
        call(sim.admin())
