"""The methods of `Admin` for transactions, and their results (KIP-664).

      coordinator   list_transactions, describe_transactions   force_terminate_transaction
      leader        describe_producers                         abort_transaction

A transaction *hangs* if a leader has it open but no coordinator knows it, so that no marker will
ever arrive. `abort_transaction` writes that marker. Any other transaction must be ended through its
coordinator, or its producer could still commit the records in the other partitions.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from minikafka.engine.admin import answers
from minikafka.engine.admin.arguments import strings
from minikafka.engine.admin.calls import Calls
from minikafka.engine.admin.machine import ANY_BROKER, TransactionalId
from minikafka.engine.client.arguments import (
    INT32_MAX,
    INT64_MAX,
    TopicPartition,
    several,
    whole_number,
)
from minikafka.engine.client.waiting import waits
from minikafka.wire import messages
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.wire.messages.describe_producers import DescribeProducersResponse
    from minikafka.wire.messages.describe_transactions import DescribeTransactionsResponse
    from minikafka.wire.messages.list_transactions import ListTransactionsResponse
    from minikafka.wire.messages.write_txn_markers import WriteTxnMarkersResponse


class TransactionListing(NamedTuple):
    """A transactional id with its state and producer id, from `Admin.list_transactions`."""

    transactional_id: str
    state: str
    producer_id: int


class TransactionDescription(NamedTuple):
    """The state of a transactional id, from `Admin.describe_transactions`.

    `start_time_ms` is None until the producer begins a transaction.
    """

    transactional_id: str
    state: str
    producer_id: int
    producer_epoch: int
    timeout_ms: int
    start_time_ms: int | None
    partitions: tuple[TopicPartition, ...]


class ProducerState(NamedTuple):
    """A partition leader's state for one producer, from `Admin.describe_producers`.

    `start_offset` is the first offset of the producer's open transaction, or None if it has none.
    """

    producer_id: int
    producer_epoch: int
    last_sequence: int
    last_timestamp_ms: int
    coordinator_epoch: int
    start_offset: int | None


class TransactionCalls(Calls):
    """See the module docstring."""

    @waits
    async def list_transactions(
        self,
        *,
        states: Iterable[str] = (),
        producer_ids: Iterable[int] = (),
        older_than_ms: int | None = None,
        pattern: str | None = None,
    ) -> dict[str, TransactionListing]:
        """List the transactional ids that match all the given filters.

        - `states`: transaction states, such as `"Ongoing"`.
        - `producer_ids`: producer ids.
        - `older_than_ms`: matches ids whose latest transaction started more than this long ago,
          even if it has ended, and ids that never began one. Add `states=["Ongoing"]` to find
          long-running transactions.
        - `pattern`: a regular expression that must match the whole transactional id.
        """
        body = messages.list_transactions.ListTransactionsRequest(
            strings("states", "a state", states),
            [
                _producer_id(producer_id)
                for producer_id in several("producer_ids", producer_ids, int)
            ],
        )
        if older_than_ms is not None:
            body.duration_filter = whole_number("older_than_ms", older_than_ms, INT64_MAX)
        if pattern is not None:
            (body.transactional_id_pattern,) = strings("pattern", "pattern", [pattern])
        describe = messages.describe_cluster.DescribeClusterRequest()
        brokers = (await self._call(ANY_BROKER, describe, answers.cluster)).brokers
        found = await self._call_all((id, body, _listed, ()) for id in brokers)
        return {listing.transactional_id: listing for listed in found for listing in listed}

    @waits
    async def describe_transactions(
        self, transactional_ids: Iterable[str]
    ) -> dict[str, TransactionDescription]:
        """Return the state of each transactional id, and the partitions in its transaction."""
        api = messages.describe_transactions
        ids = strings("transactional_ids", "a transactional id", transactional_ids)
        found = await self._call_all(
            (TransactionalId(id), api.DescribeTransactionsRequest([id]), _described, ())
            for id in ids
        )
        return dict(zip(ids, found, strict=True))

    @waits
    async def force_terminate_transaction(self, transactional_id: str) -> None:
        """Fence the producer with this transactional id, and abort its open transaction.

        A transaction that is already committing is not aborted. As with Java's client, the broker
        refuses the call if `request_timeout_ms` exceeds its `transaction.max.timeout.ms`.
        """
        (id,) = strings("transactional_id", "transactional_id", [transactional_id])
        # Kafka's coordinator also gives the write of the new epoch only this long to replicate.
        body = messages.init_producer_id.InitProducerIdRequest(id, self.config.request_timeout_ms)
        await self._call(
            TransactionalId(id), body, lambda response: _check(id, response.error_code)
        )

    @waits
    async def describe_producers[Partition: tuple[str, int]](
        self, partitions: Iterable[Partition]
    ) -> dict[TopicPartition, list[ProducerState]]:
        """Return the idempotent and transactional producers known to each partition's leader."""
        api, wanted, calls = messages.describe_producers, TopicPartition.several(partitions), []
        for tp in wanted:
            body = api.DescribeProducersRequest([api.TopicRequest(tp.topic, [tp.partition])])
            calls.append((tp, body, partial(_producers, tp), [tp.topic]))
        return dict(zip(wanted, await self._call_all(calls), strict=True))

    @waits
    async def abort_transaction[Partition: tuple[str, int]](
        self, partition: Partition, producer_id: int, producer_epoch: int, coordinator_epoch: int
    ) -> None:
        """Abort a hanging transaction in one partition.

        A transaction is hanging if it is open on the partition's leader but unknown to its
        coordinator. Get the producer id and the two epochs from `describe_producers`.

        This call bypasses the coordinator, and does not check that the transaction is hanging. For
        any other transaction, use `force_terminate_transaction`. Otherwise, the producer could
        still commit its records in the other partitions.
        """
        api, tp = messages.write_txn_markers, TopicPartition.of(partition)
        marker = api.WritableTxnMarker(
            producer_id=_producer_id(producer_id),
            producer_epoch=whole_number("producer_epoch", producer_epoch, (1 << 15) - 1),
            transaction_result=False,
            topics=[api.WritableTxnMarkerTopic(tp.topic, [tp.partition])],
            coordinator_epoch=whole_number("coordinator_epoch", coordinator_epoch, INT32_MAX, -1),
        )
        body = api.WriteTxnMarkersRequest([marker])
        await self._call(tp, body, partial(_aborted, tp), [tp.topic])


def _producer_id(given: object) -> int:
    return whole_number("a producer id", given, INT64_MAX)


def _check(subject: object, error_code: int) -> None:
    if error_code != ErrorCode.NONE:
        code = ErrorCode.of(error_code)
        raise KafkaError(code, f"{subject}: {code.description}")


def _listed(response: ListTransactionsResponse) -> list[TransactionListing]:
    _check("cannot list transactions", response.error_code)
    if unknown := response.unknown_state_filters:
        why = f"there is no state {unknown[0]!r}; states have names such as 'Ongoing'"
        raise KafkaError(ErrorCode.INVALID_REQUEST, why)
    return [
        TransactionListing(state.transactional_id, state.transaction_state, state.producer_id)
        for state in response.transaction_states
    ]


def _described(response: DescribeTransactionsResponse) -> TransactionDescription:
    (found,) = response.transaction_states
    _check(found.transactional_id, found.error_code)
    partitions = (
        TopicPartition(topic.topic, n) for topic in found.topics for n in topic.partitions
    )
    return TransactionDescription(
        found.transactional_id,
        found.transaction_state,
        found.producer_id,
        found.producer_epoch,
        found.transaction_timeout_ms,
        None if found.transaction_start_time_ms < 0 else found.transaction_start_time_ms,
        tuple(sorted(partitions)),
    )


def _producers(tp: TopicPartition, response: DescribeProducersResponse) -> list[ProducerState]:
    (found,) = response.topics[0].partitions
    _check(tp, found.error_code)
    return [
        ProducerState(
            producer.producer_id,
            producer.producer_epoch,
            producer.last_sequence,
            producer.last_timestamp,
            producer.coordinator_epoch,
            None if producer.current_txn_start_offset < 0 else producer.current_txn_start_offset,
        )
        for producer in found.active_producers
    ]


def _aborted(tp: TopicPartition, response: WriteTxnMarkersResponse) -> None:
    _check(tp, response.markers[0].topics[0].partitions[0].error_code)
