"""The consumer protocol compared with Apache Kafka's: the same requests get the same responses,
and our consumer works with Kafka's coordinator.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import minikafka as mk
from bench.servers import ApacheKafka, Minikafka, Server
from minikafka.engine.group.reconciliation import flat
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from minikafka.wire.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    TopicPartitions,
)
from minikafka.wire.messages.describe_groups import DescribeGroupsRequest
from minikafka.wire.messages.metadata import MetadataRequest, MetadataRequestTopic
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestGroup
from tests.engine.broker.judge import Peer, comparable
from tests.waiting import wait_until

Shared = Callable[[type[Server]], Server]


def poll(consumer: mk.Consumer, topic: str) -> list[Any]:
    """`subscribe` causes a heartbeat at once, which saves the interval of 5 s."""
    consumer.subscribe(topic)
    return consumer.poll(10)


def prepare(server: Server, name: str) -> None:
    """Create a topic, and let the group of the same name assign without delay."""
    with mk.Admin(server.address) as admin:
        admin.alter_configs({("group", name): {"consumer.assignment.interval.ms": 0}})
        admin.create_topics([mk.NewTopic(name, 4)])
        admin.list_consumer_group_offsets(name)  # waits for the coordinator
    # Kafka's coordinator learns of a topic later than its broker.
    with mk.Consumer(server.address, group_id=f"{name}-probe", group_protocol="consumer") as probe:
        wait_until(lambda: not poll(probe, name) and len(probe.assignment()) == 4)


def responses(server: Server, name: str = "epochs") -> list[tuple[Any, ...]]:
    prepare(server, name)
    peer, seen = Peer(server.address), list[tuple[Any, ...]]()
    topic_id = peer.ask(MetadataRequest([MetadataRequestTopic(name=name)]), 12).topics[0].topic_id

    def beat(member: str, epoch: int, owns: list[int] | None = None, **fields: Any) -> None:
        if owns is not None:
            fields["topic_partitions"] = [TopicPartitions(topic_id, owns)] if owns else []
        got = peer.ask(ConsumerGroupHeartbeatRequest(name, member, epoch, **fields), 1)
        assigned = got.assignment and sorted(i for _, i in flat(got.assignment.topic_partitions))
        code = ErrorCode.of(got.error_code).name
        seen.append((member, epoch, code, got.member_epoch, got.heartbeat_interval_ms, assigned))

    def join(member: str, **fields: Any) -> None:
        usual = {"rebalance_timeout_ms": 300_000, "subscribed_topic_names": [name], "owns": []}
        beat(member, 0, **{**usual, "server_assignor": "range", **fields})

    def offsets(member: str, epoch: int) -> None:
        for index, version in ((0, 9), (3, 9), (0, 8)):
            topic = OffsetCommitRequestTopic(name, partitions=[OffsetCommitRequestPartition(index)])
            got = peer.ask(OffsetCommitRequest(name, epoch, member, topics=[topic]), version)
            seen.append(("commit", member, epoch, index, got.topics[0].partitions[0].error_code))
        fetch = OffsetFetchRequest(
            groups=[OffsetFetchRequestGroup(name, member or None, epoch, [])]
        )
        seen.append(("fetch", member, epoch, peer.ask(fetch, 10).groups[0].error_code))

    def describe() -> None:
        (group,) = peer.ask(ConsumerGroupDescribeRequest([name]), 1).groups
        group.members.sort(key=lambda member: member.member_id)
        for topic in (t for member in group.members for t in member.assignment.topic_partitions):
            topic.partitions.sort()
        seen.append((comparable(group), comparable(peer.ask(DescribeGroupsRequest([name]), 6))))

    describe()
    beat("a", 1)
    join("a")
    beat("a", 2)
    join("b", instance_id="b")
    beat("a", 2, [0, 1, 2, 3])
    describe()
    offsets("a", 2)
    beat("b", 3, [])
    beat("a", 2, [2, 3])
    beat("b", 3)
    for member, epoch in (("a", 1), ("a", 2), ("a", 3), ("a", 4), ("b", 2), ("x", 3), ("", -1)):
        offsets(member, epoch)
    for member, epoch in (("a", 1), ("a", 2), ("a", 4), ("x", 3), ("x", -1), ("a", -2), ("a", -5)):
        beat(member, epoch)
    join("a")
    join("")
    join("x", owns=[0])
    join("x", rack_id="")
    join("x", rebalance_timeout_ms=-1)
    join("x", subscribed_topic_names=None)
    join("x", server_assignor="sticky")
    join("x", subscribed_topic_regex="(?=a)")
    join("c", instance_id="b")
    beat("b", -2, instance_id="b")
    beat("b", 3, instance_id="b")
    describe()
    join("c", instance_id="b")
    beat("b", 3, instance_id="b")
    offsets("c", 2)
    beat("a", -1)
    describe()
    beat("c", 3)
    beat("c", -1, instance_id="b")
    offsets("", -1)
    describe()
    return seen


def test_the_same_requests_get_the_same_responses(shared: Shared) -> None:
    pairs = zip(responses(shared(Minikafka)), responses(shared(ApacheKafka)), strict=True)
    wrong = [f"ours:  {ours}\nKafka: {kafka}" for ours, kafka in pairs if ours != kafka]
    assert not wrong, "\n".join(wrong)


def test_our_consumer_revokes_and_commits_at_apache_kafka(shared: Shared) -> None:
    server, name = shared(ApacheKafka), "handover"
    prepare(server, name)
    configs: dict[str, Any] = {
        "group_id": name,
        "group_protocol": "consumer",
        "auto_offset_reset": "earliest",
    }
    read: list[Any] = []

    def has(consumer: mk.Consumer, count: int) -> bool:
        read.extend(poll(consumer, name))
        return len(consumer.assignment()) == count

    with mk.Producer(server.address) as producer:
        for partition in range(4):
            producer.send(name, b"x", partition=partition)
    with mk.Consumer(server.address, **configs) as second:
        with mk.Consumer(server.address, **configs) as first:
            wait_until(lambda: has(first, 4) and len(read) == 4)
            wait_until(lambda: has(first, 2) & has(second, 2))
        wait_until(lambda: has(second, 4))
        assert [second.position(each) for each in second.assignment()] == [1, 1, 1, 1]
    assert len(read) == 4
