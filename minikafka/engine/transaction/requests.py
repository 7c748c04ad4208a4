"""The requests that brokers send each other for transactions.

      leader ── AddPartitionsToTxn ──► coordinator     may this producer write here? (KIP-890)
      coordinator ── WriteTxnMarkers ──► leader        the transaction is decided

Without the first, a delayed batch could arrive after its marker. It would begin a transaction that
no coordinator knows, and which blocks `read_committed` consumers for ever.

Each broker has one request of each kind in flight. Transactions that queue up meanwhile share the
next one. See Kafka's AddPartitionsToTxnManager and TransactionMarkerChannelManager.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any

from minikafka.engine.coordinator.context import CoordinatorContext
from minikafka.engine.peers import Peers
from minikafka.engine.transaction.records import TopicPartition, Transaction
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.add_partitions_to_txn import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
)
from minikafka.wire.messages.common import by_topic
from minikafka.wire.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from minikafka.wire.schema import Message, RequestFor

TIMEOUT_MS = 5_000
RETRY_MS = 20

Errors = dict[TopicPartition, int]
"""The error code for each partition. One without an entry got no answer."""
Then = Callable[[int, Errors], None]


class Queues[Item, M: Message]:
    """Sends one kind of request. Each `then` is called with the `Errors` for its item."""

    LANE: str

    def __init__(self, context: CoordinatorContext[Any], peers: Peers) -> None:
        self.context = context
        self.peers = peers
        self._queued: dict[int, list[tuple[Hashable, Item, Then]]] = {}
        """By node id. It has an entry while a request is in flight."""

    def _request(self, items: list[Item]) -> RequestFor[M]:
        raise NotImplementedError

    def _errors(self, response: M) -> dict[Hashable, Errors]:
        raise NotImplementedError

    def _enqueue(self, now: int, node_id: int, key: Hashable, item: Item, then: Then) -> None:
        """`key` identifies the item's part of the response."""
        is_busy = node_id in self._queued
        self._queued.setdefault(node_id, []).append((key, item, then))
        if not is_busy:
            self._send(now, node_id)

    def _send(self, now: int, node_id: int) -> None:
        taken: dict[Hashable, tuple[Item, Then]] = {}
        queued, self._queued[node_id] = self._queued[node_id], []
        for key, item, then in queued:
            if key in taken:
                self._queued[node_id].append((key, item, then))
            else:
                taken[key] = item, then

        def on_response(now: int, response: M | KafkaError) -> None:
            errors = {} if isinstance(response, KafkaError) else self._errors(response)
            if self._queued[node_id]:
                self._send(now, node_id)
            else:
                del self._queued[node_id]
            for key, (_, then) in taken.items():
                then(now, errors.get(key, {}))

        request = self._request([item for item, _ in taken.values()])
        self.peers.send(now, node_id, request, on_response, self.LANE, TIMEOUT_MS)


class Verifications(Queues[AddPartitionsToTxnTransaction, AddPartitionsToTxnResponse]):
    """Asks coordinators whether partitions belong to a transaction."""

    LANE = "verification"

    def ask(
        self,
        node_id: int,
        producer: tuple[str, int, int],
        partitions: Sequence[TopicPartition],
        adds: bool,
        then: Then,
        now: int,
    ) -> None:
        """`producer` is a transactional id, a producer id and an epoch.

        With `adds`, the coordinator adds the partitions instead of only looking for them.
        """
        topics = [AddPartitionsToTxnTopic(*topic) for topic in by_topic(partitions)]
        item = AddPartitionsToTxnTransaction(*producer, not adds, topics)
        self._enqueue(now, node_id, producer[0], item, then)

    def _request(self, items: list[AddPartitionsToTxnTransaction]) -> AddPartitionsToTxnRequest:
        return AddPartitionsToTxnRequest(items)

    def _errors(self, response: AddPartitionsToTxnResponse) -> dict[Hashable, Errors]:
        return {
            result.transactional_id: {
                (topic.name, partition.partition_index): partition.partition_error_code
                for topic in result.topic_results
                for partition in topic.results_by_partition
            }
            for result in response.results_by_transaction
        }


class Markers(Queues[WritableTxnMarker, WriteTxnMarkersResponse]):
    """Writes the markers of decided transactions, and retries until each is committed."""

    LANE = "markers"

    def write(
        self,
        transaction: Transaction,
        coordinator_epoch: int,
        is_current: Callable[[], bool],
        done: Callable[[int], None],
        now: int,
    ) -> None:
        """Call `done` when every partition has its marker. Give up if not `is_current()`."""
        context, missing = self.context, dict.fromkeys(transaction.partitions)

        def send(partitions: Sequence[TopicPartition], now: int) -> None:
            by_leader: dict[int, list[TopicPartition]] = {}
            for name, index in partitions if is_current() else ():
                topic = context.image.topics.get(name)
                image = topic and topic.partitions.get(index)
                by_leader.setdefault(image.leader if image else -1, []).append((name, index))
            for leader, led in by_leader.items():
                send_to(leader, led, now)

        def send_to(leader: int, led: list[TopicPartition], now: int) -> None:
            def on_result(now: int, errors: Errors) -> None:
                left = [
                    partition
                    for partition in led
                    if not self._is_settled(partition, errors.get(partition))
                ]
                for partition in {*led} - {*left}:
                    del missing[partition]
                if left:
                    context.timers.at(now + RETRY_MS * MS, lambda now: send(left, now))
                elif not missing:
                    done(now)

            if leader < 0:
                on_result(now, {})
                return
            marker = WritableTxnMarker(
                transaction.producer_id, transaction.epoch, transaction.state == "PrepareCommit",
                [WritableTxnMarkerTopic(*topic) for topic in by_topic(led)],
                coordinator_epoch, transaction.version,
            )  # fmt: skip
            self._enqueue(now, leader, transaction.producer_id, marker, on_result)

        if missing:
            send(transaction.partitions, now)
        else:
            done(now)

    def _is_settled(self, partition: TopicPartition, error: int | None) -> bool:
        """A partition needs no marker if it has been deleted, or already knows a later epoch."""
        if error in (ErrorCode.NONE, ErrorCode.INVALID_PRODUCER_EPOCH):
            return True
        topic = self.context.image.topics.get(partition[0])
        return topic is None or partition[1] not in topic.partitions

    def _request(self, items: list[WritableTxnMarker]) -> WriteTxnMarkersRequest:
        return WriteTxnMarkersRequest(items)

    def _errors(self, response: WriteTxnMarkersResponse) -> dict[Hashable, Errors]:
        return {
            result.producer_id: {
                (topic.name, partition.partition_index): partition.error_code
                for topic in result.topics
                for partition in topic.partitions
            }
            for result in response.markers
        }
