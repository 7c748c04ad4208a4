"""The transaction coordinator, whose shards are the partitions of `__transaction_state`.

It also asks other coordinators on behalf of this broker's partitions (`verify`). A stand-alone
broker sends such requests to itself.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import TYPE_CHECKING

from minikafka.engine.controller.features import transaction_version
from minikafka.engine.coordinator.context import Reply
from minikafka.engine.coordinator.coordinator import Coordinator
from minikafka.engine.log.producers import Verification
from minikafka.engine.peers import NO_PEERS, Peers
from minikafka.engine.replica.partition import Partition
from minikafka.engine.transaction.config import TransactionConfig
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.transaction.requests import Errors, Markers, Verifications
    from minikafka.engine.transaction.shard import Shard

TOPIC = "__transaction_state"
UNANSWERED = ErrorCode.COORDINATOR_NOT_AVAILABLE
TEMPORARY = {
    UNANSWERED,
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.CONCURRENT_TRANSACTIONS,
}
"""After these errors, a verification may succeed later."""


def error_for(result: object, knows_fenced: bool) -> ErrorCode:
    """The error code for an operation's result. Old versions lack PRODUCER_FENCED (KIP-588)."""
    code = result.code if isinstance(result, KafkaError) else ErrorCode.NONE
    if code == ErrorCode.PRODUCER_FENCED and not knows_fenced:
        return ErrorCode.INVALID_PRODUCER_EPOCH
    return code


def refusal_for(code: ErrorCode, knows_abortable: bool) -> ErrorCode:
    """The error code for a write whose verification has failed with `code`."""
    if code == ErrorCode.TRANSACTION_ABORTABLE and not knows_abortable:
        return ErrorCode.INVALID_TXN_STATE
    return ErrorCode.INVALID_PRODUCER_EPOCH if code == ErrorCode.PRODUCER_FENCED else code


class TransactionCoordinator(Coordinator[TransactionConfig, "Shard"]):
    """All transactional ids that this broker coordinates."""

    peers: Peers = NO_PEERS
    next_producer_id: Callable[[int], int | None]
    """The broker sets these two."""
    _has_timers = False

    @property
    def version(self) -> int:
        """The cluster's `transaction.version`."""
        return transaction_version(self.image)

    @cached_property
    def markers(self) -> Markers:
        from minikafka.engine.transaction.requests import Markers

        return Markers(self, self.peers)

    @cached_property
    def _verifications(self) -> Verifications:
        from minikafka.engine.transaction.requests import Verifications

        return Verifications(self, self.peers)

    def _create_shard(self, partition: Partition, now: int) -> Shard:
        from minikafka.engine.coordinator.shard import ShardLog
        from minikafka.engine.transaction.records import Transaction, build_batch
        from minikafka.engine.transaction.shard import Shard  # only transactions need these imports

        def build(records: Sequence[Transaction], timestamp: int) -> bytes:
            return build_batch(records, timestamp, version=min(1, self.version))

        if not self._has_timers:
            self._has_timers, config = True, self.config
            abort_ms = config.transaction_abort_timed_out_transaction_cleanup_interval_ms
            self._repeat(Shard.abort_timed_out, abort_ms, now)
            expire_ms = config.transaction_remove_expired_transaction_cleanup_interval_ms
            self._repeat(Shard.expire, expire_ms, now)
        return Shard(self, ShardLog(partition, self.changed, build))

    def _repeat(self, task: Callable[[Shard, int], None], interval_ms: int, now: int) -> None:
        """Run a task on every loaded shard, now and at each interval."""
        for shard in list(self.shards.values()):
            if shard.is_loaded:
                task(shard, now)
        self.timers.at(now + interval_ms * MS, partial(self._repeat, task, interval_ms))

    def add(
        self,
        producer: tuple[str, int, int],
        partitions: Sequence[tuple[str, int]],
        version: int,
        reply: Reply[object],
        now: int,
    ) -> None:
        """Add partitions to the transaction of a transactional id, producer id and epoch."""

        def add_when_marked(shard: Shard) -> None:
            add = partial(shard.add, *producer, partitions, version)
            shard.when_marked(producer[0], add, reply, now)

        if producer[0]:
            self.execute(now, producer[0], add_when_marked, reply)
        else:
            reply(now, KafkaError(ErrorCode.INVALID_REQUEST))

    def verify(
        self,
        producer: tuple[str, int, int],
        sequences: dict[Partition, int],
        adds: bool,
        then: Callable[[int, dict[Partition, ErrorCode]], None],
        now: int,
    ) -> None:
        """Find out whether a producer's transaction includes these partitions, or add them.

        `producer` is a transactional id, a producer id and an epoch. `sequences` has the base
        sequence of each partition's batch. `then` gets the partitions that must refuse their batch,
        and must append the others before it returns.
        """
        transactional_id, producer_id, epoch = producer
        if adds:  # since KIP-890, each transaction begins with sequence 0
            sequences = dict.fromkeys(sequences, 0)

        def unverified(now: int) -> dict[Partition, Verification]:
            found = {
                partition: partition.log.producers.verification(
                    producer_id, epoch, first, now // MS
                )
                for partition, first in sequences.items()
            }
            return {partition: code for partition, code in found.items() if code is not None}

        def on_answer(now: int, errors: Errors) -> None:
            refused = {}
            for partition, verification in unverified(now).items():
                code = errors.get((partition.topic, partition.index), UNANSWERED)
                if partition in asked and code != ErrorCode.NONE:
                    refused[partition] = ErrorCode.of(code)
                elif asked.get(partition) is not verification:  # a marker came in between
                    self.verify(producer, sequences, adds, then, now)
                    return
            then(now, refused)

        asked = unverified(now)
        topic = self.image.topics.get(TOPIC)
        leader = topic.partitions[self.partition_of(transactional_id)].leader if topic else -1
        if not asked:
            then(now, {})
        elif leader < 0:
            on_answer(now, {})
        else:
            partitions = [(partition.topic, partition.index) for partition in asked]
            self._verifications.ask(leader, producer, partitions, adds, on_answer, now)
