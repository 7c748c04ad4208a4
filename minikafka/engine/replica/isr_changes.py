"""Sends a broker's ISR proposals to the controller, batched into one AlterPartition request.

      t-0: isr 1 2 3 → 1 2 ┐
      t-1: isr 1 3   → 1   ├─► AlterPartition ─► controller ─► each is accepted, refused or
      u-4: isr 1     → 1 3 ┘                                   outdated; no response: retry

When a broker dies, thousands of partitions need a new ISR at the same moment. So all proposals in a
turn share one request, and those that arrive while it is in flight share the next. See Kafka's
AlterPartitionManager.
"""

from __future__ import annotations

from collections.abc import Callable

from minikafka.engine.replica.cluster import Cluster
from minikafka.engine.replica.leadership import Proposal
from minikafka.engine.replica.partition import Partition
from minikafka.engine.timers import Timers
from minikafka.node import MS
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.alter_partition import (
    AlterPartitionRequest,
    AlterPartitionResponse,
    BrokerState,
    PartitionData,
    PartitionResult,
    TopicData,
)

LANE = "controller"
RETRY_MS = 50

Key = tuple[bytes, int]
"""Topic id and partition index."""


class IsrChanges:
    """The pending proposals.

    `on_result` receives the result for each partition, and returns whether its proposal is settled.
    """

    def __init__(
        self,
        node_id: int,
        cluster: Cluster,
        timers: Timers,
        timeout_ms: int,
        on_result: Callable[[int, Partition, Proposal, PartitionResult], bool],
    ) -> None:
        self.node_id = node_id
        self.cluster = cluster
        self.timers = timers
        self.timeout_ms = timeout_ms
        self.on_result = on_result
        self._waiting: dict[Key, tuple[Partition, Proposal]] = {}
        self._is_busy = False  # a request is in flight, or is about to be sent

    def propose(self, topic_id: bytes, partition: Partition, proposal: Proposal, now: int) -> None:
        """Queue a proposal. It is sent at the end of this turn, or after the request in flight."""
        self._waiting[topic_id, partition.index] = partition, proposal
        if not self._is_busy:
            self._is_busy = True
            self.timers.at(now, self._send)

    def _send(self, now: int) -> None:
        proposals = {
            key: (partition, proposal)
            for key, (partition, proposal) in self._waiting.items()
            if partition.leadership is not None and partition.leadership.proposal is proposal
        }
        controller = self.cluster.controller
        self._is_busy = bool(proposals)
        if proposals and controller is None:
            self.timers.at(now + RETRY_MS * MS, self._send)
            return
        self._waiting.clear()
        if proposals and controller is not None:
            self.cluster.peers.send(
                now,
                controller,
                request_of(self.node_id, self.cluster.broker_epoch, proposals),
                lambda now, response: self._on_response(now, response, proposals),
                LANE,
                self.timeout_ms,
            )

    def _on_response(
        self,
        now: int,
        response: AlterPartitionResponse | KafkaError,
        proposals: dict[Key, tuple[Partition, Proposal]],
    ) -> None:
        if not isinstance(response, KafkaError) and response.error_code == 0:
            for topic in response.topics:
                for result in topic.partitions:
                    key = topic.topic_id, result.partition_index
                    if key in proposals and self.on_result(now, *proposals[key], result):
                        del proposals[key]
        self._waiting = {**proposals, **self._waiting}  # a newer proposal replaces an older one
        self.timers.at(now + RETRY_MS * MS if proposals else now, self._send)


def request_of(
    node_id: int, broker_epoch: int, proposals: dict[Key, tuple[Partition, Proposal]]
) -> AlterPartitionRequest:
    topics: dict[bytes, TopicData] = {}
    for (topic_id, index), (_, proposal) in proposals.items():
        members = zip(proposal.isr, proposal.broker_epochs, strict=True)
        topic = topics.setdefault(topic_id, TopicData(topic_id=topic_id, partitions=[]))
        topic.partitions.append(
            PartitionData(
                partition_index=index,
                leader_epoch=proposal.leader_epoch,
                new_isr_with_epochs=[BrokerState(*member) for member in members],
                partition_epoch=proposal.partition_epoch,
            )
        )
    return AlterPartitionRequest(
        broker_id=node_id, broker_epoch=broker_epoch, topics=list(topics.values())
    )
