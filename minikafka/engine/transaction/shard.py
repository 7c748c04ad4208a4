"""The transactional ids in one partition of `__transaction_state`.

               init ┌───────────────────────────────────────────────────────────────┐
                    ▼      add            commit                  markers written   │
                  Empty ────────► Ongoing ──────► PrepareCommit ──────► CompleteCommit
                                   ▲   └────────► PrepareAbort ───────► CompleteAbort
                                   │   abort, timeout or init                       │
                                   └──────────────────── add ───────────────────────┘

rules/transactions.py has the table. Each transition is one record, so a new coordinator continues
from any state. Markers are sent only when the Prepare record is committed, and the Complete record
is written only when all markers are. See Kafka's TransactionCoordinator.

Differs: a request to add a partition to a transaction while the previous transaction's markers are
being written waits for them, for up to 100 ms. Kafka responds with CONCURRENT_TRANSACTIONS, and the
sender retries.
Differs: an InitProducerId with an outdated epoch is refused before it can abort a transaction.
Differs: a fenced producer's EndTxn is refused after a successor with the protocol from before
KIP-890 has ended a transaction. Kafka takes it for a retry, and returns the successor's epoch.
Not done: two-phase commit with an external coordinator (KIP-939).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from minikafka.engine.coordinator.context import Reply, attempt
from minikafka.engine.coordinator.shard import ShardBase, ShardLog
from minikafka.engine.transaction.config import TransactionConfig
from minikafka.engine.transaction.records import TopicPartition, Transaction, decode_record
from minikafka.node import MS
from minikafka.record.batch import BatchHeader
from minikafka.record.records import Record
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.transaction.coordinator import TransactionCoordinator

LAST_EPOCH = (1 << 15) - 2
"""The last epoch that a producer gets. The one after it is reserved for a marker."""

PREPARED = ("PrepareCommit", "PrepareAbort")
COMMIT_TIMEOUT_MS = 30_000
WAIT_MS = 100
RETRY_MS = 100


class Shard(ShardBase[TransactionConfig, Transaction]):
    """See the module docstring. Operations raise KafkaError."""

    SKIPPED, NOT_WRITTEN = "transaction_record_skipped", "transaction_records_not_written"

    def __init__(self, coordinator: TransactionCoordinator, log: ShardLog[Transaction]) -> None:
        super().__init__(coordinator, log)
        self.coordinator = coordinator
        self.transactions: dict[str, Transaction] = {}
        self.is_closed = False
        self._waiting: dict[str, list[Callable[[int], None]]] = {}  # for a transaction's markers

    # --- the log ---
    @property
    def commit_timeout_ms(self) -> int:
        return COMMIT_TIMEOUT_MS

    def _apply(self, record: Transaction, offset: int) -> None:
        if record.state == "Dead":
            self.transactions.pop(record.transactional_id, None)
        else:
            self.transactions[record.transactional_id] = record
        if self.context.is_observed("transaction_state"):
            self.emit(
                "transaction_state",
                transactional_id=record.transactional_id,
                state=record.state,
                producer_id=record.producer_id,
                epoch=record.epoch,
                partitions=[f"{topic}-{index}" for topic, index in record.partitions],
            )

    def _replay(self, header: BatchHeader, record: Record) -> None:
        self._apply(decode_record(record.key, record.value), record.offset)

    def _on_loaded(self, now: int) -> None:
        for transaction in list(self.transactions.values()):
            if transaction.state in PREPARED:
                self._finish(transaction, now)

    def close(self, now: int, error: KafkaError) -> None:
        self.is_closed = True
        super().close(now, error)
        for transactional_id in list(self._waiting):
            self._wake(transactional_id, now)

    def _after(self, transaction: Transaction, event: str, version: int = 0) -> str:
        """The next state. Raises KafkaError if the event is not allowed."""
        state = self.rules.next_transaction_state(transaction.state, event, version)
        if state is not None:
            return state
        if transaction.state in PREPARED and event in ("init", "add"):
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
        raise KafkaError(ErrorCode.INVALID_TXN_STATE, f"{event} in state {transaction.state}")

    def _new_producer_id(self, now: int) -> int:
        producer_id = self.coordinator.next_producer_id(now)
        if producer_id is None:  # a new block of ids is being committed; the client retries
            raise KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        return producer_id

    def _current(self, transactional_id: str, producer_id: int, epoch: int) -> Transaction:
        """The state of an id, if this is its latest producer."""
        found = self.transactions.get(transactional_id)
        if found is not None and found.next_producer_id == producer_id >= 0:
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)  # it gets this id after the markers
        if found is None or found.producer_id != producer_id:
            raise KafkaError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
        if found.epoch != epoch or epoch > LAST_EPOCH:
            raise KafkaError(ErrorCode.PRODUCER_FENCED)
        return found

    # --- requests ---
    def init(
        self, transactional_id: str, timeout_ms: int, producer_id: int, epoch: int, now: int
    ) -> tuple[int, int]:
        """Fence all earlier producers of this id. Returns the producer id and epoch to use.

        A producer that recovers from an error names its own id and epoch (KIP-360), so that it
        cannot fence its successor. A new one passes -1.
        """
        old = self.transactions.get(transactional_id)
        if old is None:
            new = Transaction(transactional_id, self._new_producer_id(now), 0, timeout_ms)
            self.write([new._replace(updated_ms=now // MS)], now)
            return new.producer_id, new.epoch
        is_rotated = producer_id == old.previous_producer_id and epoch >= LAST_EPOCH
        is_known = producer_id == old.producer_id or is_rotated
        is_retry = is_known and epoch == old.last_epoch >= 0 and old.state != "Ongoing"
        if epoch >= 0 and not (is_retry or (producer_id, epoch) == (old.producer_id, old.epoch)):
            raise KafkaError(ErrorCode.PRODUCER_FENCED)
        if old.state == "Ongoing":
            self._fence(old, now, last_epoch=epoch)
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
        new = old._replace(
            timeout_ms=timeout_ms, state=self._after(old, "init"), partitions=(),
            updated_ms=now // MS, started_ms=-1, last_epoch=epoch,
        )  # fmt: skip
        if old.epoch > LAST_EPOCH or (old.epoch == LAST_EPOCH and not is_retry):
            new_id = self._new_producer_id(now)
            new = new._replace(producer_id=new_id, epoch=0, previous_producer_id=old.producer_id)
        elif not is_retry and self.rules.raises_epoch("init", self.coordinator.version):
            new = new._replace(epoch=old.epoch + 1)
        self.write([new], now)
        return new.producer_id, new.epoch

    def add(
        self,
        transactional_id: str,
        producer_id: int,
        epoch: int,
        partitions: Sequence[TopicPartition],
        version: int,
        now: int,
    ) -> ErrorCode:
        """Note that the transaction is about to write to these partitions. It may begin here."""
        old = self._current(transactional_id, producer_id, epoch)
        state, is_open = self._after(old, "add", version), old.state == "Ongoing"
        added = tuple(dict.fromkeys((*old.partitions, *partitions)))
        if not is_open or len(added) > len(old.partitions):
            started_ms = old.started_ms if is_open else now // MS
            new = old._replace(
                state=state, partitions=added, updated_ms=now // MS, started_ms=started_ms,
                version=version,
            )  # fmt: skip
            self.write([new], now)
        return ErrorCode.NONE

    def partitions(
        self, transactional_id: str, producer_id: int, epoch: int
    ) -> frozenset[TopicPartition]:
        """The partitions to which this producer may write now."""
        found = self._current(transactional_id, producer_id, epoch)
        if found.state in PREPARED:
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
        return frozenset(found.partitions)

    def end(
        self,
        transactional_id: str,
        producer_id: int,
        epoch: int,
        event: str,
        version: int,
        now: int,
    ) -> tuple[int, int]:
        """Decide a transaction by "commit" or "abort". Returns the next producer id and epoch."""
        old = self.transactions.get(transactional_id)
        if old is not None and self._is_ended(old, producer_id, epoch, version):
            if not old.state.endswith(event.title()):
                raise KafkaError(ErrorCode.INVALID_TXN_STATE, f"{event} in state {old.state}")
            if old.state in PREPARED:
                raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
            return old.producer_id, old.epoch
        old = self._current(transactional_id, producer_id, epoch)
        if old.state in PREPARED and version >= 2 and self.rules.raises_epoch(event, version):
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)  # that is the previous transaction
        return self._prepare(old, event, event, version, now)

    def _is_ended(self, old: Transaction, producer_id: int, epoch: int, version: int) -> bool:
        """Whether an EndTxn is for the transaction that was decided last, so that it is a retry."""
        if old.state in ("Empty", "Ongoing"):
            return False
        if version >= 2 and (producer_id, epoch) == (old.previous_producer_id, LAST_EPOCH):
            return old.epoch == 0
        is_raised = self.rules.raises_epoch("commit", version)
        if is_raised and old.version < 2 <= self.coordinator.version:
            return False  # that end raised no epoch, so the next epoch belongs to a successor
        return (producer_id, epoch + is_raised) == (old.producer_id, old.epoch)

    def when_marked[T](
        self, transactional_id: str, operation: Callable[[int], T], reply: Reply[T], now: int
    ) -> None:
        """Respond with the result of an operation, after the markers that are being written."""

        def run(now: int) -> None:
            if self.is_closed:
                reply(now, KafkaError(ErrorCode.NOT_COORDINATOR))
            else:
                self.respond(now, reply, attempt(operation, now))

        found = self.transactions.get(transactional_id)
        if found is None or found.state not in PREPARED:
            run(now)
            return
        if transactional_id not in self._waiting:
            timer = self.timers.at(now + WAIT_MS * MS, partial(self._wake, transactional_id))
            self._waiting[transactional_id] = [lambda now: self.timers.cancel(timer)]
        self._waiting[transactional_id].append(run)

    def _wake(self, transactional_id: str, now: int) -> None:
        for run in self._waiting.pop(transactional_id, ()):
            run(now)

    # --- ending a transaction ---
    def _fence(self, old: Transaction, now: int, last_epoch: int) -> None:
        """Abort a transaction without its producer, which may continue only from `last_epoch`."""
        self._prepare(old, "abort", "fence", self.coordinator.version, now, last_epoch)

    def _prepare(
        self,
        old: Transaction,
        event: str,
        cause: str,
        version: int,
        now: int,
        last_epoch: int | None = None,
    ) -> tuple[int, int]:
        """Write the decision, and start to carry it out. Returns the next producer id and epoch."""
        new = old._replace(
            state=self._after(old, event, version), updated_ms=now // MS, version=version
        )
        if old.state != "Ongoing":
            new = new._replace(started_ms=now // MS)
        if self.rules.raises_epoch(cause, version):
            last_epoch = old.epoch if last_epoch is None else last_epoch
            new = new._replace(epoch=old.epoch + 1, last_epoch=last_epoch)
            if version >= 2 and new.epoch > LAST_EPOCH:
                new = new._replace(next_producer_id=self._new_producer_id(now))
        self.write([new], now)
        if new.state in PREPARED:
            self._finish(new, now)
        return (
            (new.producer_id, new.epoch) if new.next_producer_id < 0 else (new.next_producer_id, 0)
        )

    def _finish(self, prepared: Transaction, now: int) -> None:
        """Write the markers once the decision is committed, and then the Complete record."""

        def is_current() -> bool:  # only a replaced rule lets a request overwrite `prepared`
            return (
                not self.is_closed and self.transactions.get(prepared.transactional_id) is prepared
            )

        def mark(now: int, error: KafkaError | None) -> None:
            if error is None:  # else the shard is closed, which `is_current` also notices
                self.coordinator.markers.write(
                    prepared, self.log.partition.leader_epoch, is_current, complete, now
                )

        def complete(now: int) -> None:
            state = self.rules.next_transaction_state(prepared.state, "marked", prepared.version)
            if state is None or not is_current():
                return
            new = prepared._replace(state=state, partitions=(), updated_ms=now // MS)
            if new.next_producer_id >= 0:
                new = new._replace(
                    producer_id=new.next_producer_id, epoch=0, next_producer_id=-1,
                    previous_producer_id=new.producer_id,
                )  # fmt: skip
            if self.maybe_write([new], now):
                self._wake(new.transactional_id, now)
            else:
                self.timers.at(now + RETRY_MS * MS, complete)

        self.decisions.propose([], now, mark)

    # --- timers ---
    def abort_timed_out(self, now: int) -> None:
        """Abort the transactions that have been open for too long. A failure is retried later."""
        date_ms = (now - self.context.clock_lead_us()) // MS
        for transaction in [
            transaction
            for transaction in self.transactions.values()
            if transaction.state == "Ongoing"
        ]:
            if self.rules.transaction_timed_out(
                date_ms - transaction.started_ms, transaction.timeout_ms
            ):
                self.emit("transaction_timed_out", transactional_id=transaction.transactional_id)
                try:
                    self._fence(
                        transaction, now, transaction.epoch if self.coordinator.version >= 2 else -1
                    )
                except KafkaError as error:
                    self.emit(self.NOT_WRITTEN, reason=str(error))

    def expire(self, now: int) -> None:
        """Forget the ids that have not been used for `transactional.id.expiration.ms`."""
        date_ms = (now - self.context.clock_lead_us()) // MS
        expired = [
            transaction._replace(state="Dead")
            for transaction in self.transactions.values()
            if date_ms - transaction.updated_ms >= self.config.transactional_id_expiration_ms
            and self.rules.next_transaction_state(transaction.state, "expire", transaction.version)
            == "Dead"
        ]
        for transaction in expired:  # one record in each batch, because an id can be long
            self.maybe_write([transaction], now)
