"""A single node describes its cluster and quorum as a single Apache Kafka node does."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.wire.messages.add_raft_voter import AddRaftVoterRequest, Listener
from minikafka.wire.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from minikafka.wire.messages.describe_quorum import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from minikafka.wire.messages.elect_leaders import ElectLeadersRequest, TopicPartitions
from minikafka.wire.messages.list_partition_reassignments import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsTopics,
)
from minikafka.wire.messages.remove_raft_voter import RemoveRaftVoterRequest
from minikafka.wire.messages.unregister_broker import UnregisterBrokerRequest

from .judge import TIMEOUT_MS, Judge, Peer, both, comparable

ID = bytes(range(16))


def question(topic: str = "__cluster_metadata", partition: int = 0) -> DescribeQuorumRequest:
    return DescribeQuorumRequest([TopicData(topic, [PartitionData(partition)])])


@pytest.mark.parametrize("version", range(3))
def test_a_node_is_its_own_quorum(judge: Judge, version: int) -> None:
    def described(peer: Peer) -> Any:
        answer = peer.ask(question(), version)
        (data,) = answer.topics[0].partitions
        (me,) = data.current_voters
        assert 0 < data.high_watermark <= me.log_end_offset
        assert version == 0 or 0 < me.last_fetch_timestamp == me.last_caught_up_timestamp
        data.high_watermark = me.log_end_offset = 0
        me.last_fetch_timestamp = me.last_caught_up_timestamp = 0
        for node in answer.nodes:
            node.listeners = []  # ours has none for controllers
        return comparable(answer)

    assert described(judge.peers["ours"]) == described(judge.peers["kafka"])


def test_there_is_no_other_quorum(judge: Judge) -> None:
    for request in (question("t"), question(partition=1), DescribeQuorumRequest([])):
        both(judge, request, range(3))


def test_elections(judge: Judge) -> None:
    for kind in (0, 1):
        for asked in (
            [],
            [TopicPartitions("t", [0, 1, 9])],
            [TopicPartitions("nowhere", [0]), TopicPartitions("t", [])],
        ):
            both(judge, ElectLeadersRequest(kind, asked, TIMEOUT_MS), range(kind, 3))
    unknown = ElectLeadersRequest(7, [TopicPartitions("t", [0])], TIMEOUT_MS)
    assert len({peer.ask(unknown, 2).error_code for peer in judge.peers.values()}) == 1
    for peer in judge.peers.values():  # each in an order of its own
        answer = peer.ask(ElectLeadersRequest(0, None, TIMEOUT_MS), 2)
        assert {each.topic for each in answer.replica_election_results} >= {"t", "u"}
        assert not any(each.partition_result for each in answer.replica_election_results)


def test_reassignments(judge: Judge) -> None:
    def to(replicas: list[int] | None, index: int = 0, topic: str = "t") -> Any:
        topics = [ReassignableTopic(topic, [ReassignablePartition(index, replicas)])]
        return AlterPartitionReassignmentsRequest(TIMEOUT_MS, topics=topics)

    for request in (
        *(to([1]), to(None), to([]), to([2]), to([1, 2]), to([1, 1]), to([-1])),
        *(to([1], 9), to([1], topic="nowhere"), AlterPartitionReassignmentsRequest(TIMEOUT_MS)),
    ):
        both(judge, request, range(2))
    for asked in (None, [], [ListPartitionReassignmentsTopics("t", [0, 9])]):
        both(judge, ListPartitionReassignmentsRequest(TIMEOUT_MS, asked), range(1))


def test_a_broker_that_is_not_registered(judge: Judge) -> None:
    both(judge, UnregisterBrokerRequest(9), range(1))


def test_voters_are_fixed_where_a_config_names_them(judge: Judge) -> None:
    at = [Listener("CONTROLLER", "127.0.0.1", 1)]
    for cluster_id in (None, "of another cluster"):
        both(judge, AddRaftVoterRequest(cluster_id, TIMEOUT_MS, 2, ID, at), range(2))
        both(judge, RemoveRaftVoterRequest(cluster_id, 1, ID), range(1))
