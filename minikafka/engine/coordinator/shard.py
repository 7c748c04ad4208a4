"""One partition of a coordinator's topic, and the state that its records describe.

      request ─► an operation ─► response
                   │ write         ▲ waits until everything is committed
                   ▼               │
                  log ─► _apply ─► state
                   │        ▲
                   └─ load ─┘  on a broker that has just become the leader

A write is applied at once, but a response waits until everything written before it is committed.
group/shard.py and transaction/shard.py add the records and the state.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from minikafka.engine.coordinator.context import CoordinatorContext, Reply
from minikafka.engine.replica.decisions import Decisions
from minikafka.engine.replica.partition import ACKS_ALL, Partition
from minikafka.node import MS
from minikafka.record.batch import BatchHeader, batches
from minikafka.record.errors import RecordError
from minikafka.record.records import Record, decode
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame

SLICE_BYTES = 32 << 10
"""The amount loaded per turn: about 300 records, which take a few milliseconds."""

BATCH_RECORDS = 1000
"""The limit per batch for writes that need not be atomic."""

CLIENT_ERRORS = {
    ErrorCode.REQUEST_TIMED_OUT: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_ENOUGH_REPLICAS: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_LEADER_OR_FOLLOWER: ErrorCode.NOT_COORDINATOR,
    ErrorCode.KAFKA_STORAGE_ERROR: ErrorCode.NOT_COORDINATOR,
    ErrorCode.MESSAGE_TOO_LARGE: ErrorCode.UNKNOWN_SERVER_ERROR,
    ErrorCode.RECORD_LIST_TOO_LARGE: ErrorCode.UNKNOWN_SERVER_ERROR,
}
"""Maps log errors to the errors that clients receive."""


class UnknownType(Exception):
    """An unsupported record type. The argument is the type number."""


class ShardLog[R]:
    """A partition as a DecisionLog. `build` turns records and a timestamp into a batch."""

    def __init__(
        self,
        partition: Partition,
        changed: Callable[[Partition], None],
        build: Callable[[Sequence[R], int], bytes],
    ) -> None:
        self.partition = partition
        self.changed = changed
        self.build = build

    @property
    def log_end_offset(self) -> int:
        return self.partition.log.log_end_offset

    @property
    def high_watermark(self) -> int:
        return self.partition.high_watermark

    def append(self, records: Sequence[R], now: int) -> int:
        try:
            batch = self.build(records, now // MS)
        except ValueError as error:
            raise KafkaError(ErrorCode.INVALID_REQUEST, str(error)) from None
        appended = self.partition.append(batch, now, ACKS_ALL, from_client=False)
        self.changed(self.partition)
        return appended.base_offset


class ShardBase[C, R]:
    """See the module docstring."""

    SKIPPED: ClassVar[str]
    NOT_WRITTEN: ClassVar[str]
    """The kinds of event for a record that cannot be read, and for a write that has failed."""

    def __init__(self, context: CoordinatorContext[C], log: ShardLog[R]) -> None:
        self.context = context
        self.rules, self.image = context.rules, context.image
        self.timers, self.random = context.timers, context.random
        self.log = log
        self.decisions: Decisions[R] = Decisions(log, self.timers, self._apply)
        self.is_loaded = False
        self._position = log.partition.log.log_start_offset  # the next offset to load
        self._step = 1  # how far to skip if the log is damaged

    @property
    def config(self) -> C:
        return self.context.config

    def emit(self, kind: str, **fields: Any) -> None:
        if self.is_loaded:  # replayed records emit no events
            self.context.emit(kind, **fields)

    # --- for subclasses ---
    @property
    def commit_timeout_ms(self) -> int:
        """How long a response waits for the log to be committed."""
        raise NotImplementedError

    def _apply(self, record: R, offset: int) -> None:
        """Apply a record to the state. Nothing else changes it."""
        raise NotImplementedError

    def _replay(self, header: BatchHeader, record: Record) -> None:
        """Decode a stored record and apply it. Raises UnknownType or MalformedFrame."""
        raise NotImplementedError

    def _on_loaded(self, now: int) -> None:
        """Continue the work of the previous coordinator."""

    # --- loading ---
    def load(self, now: int) -> None:
        """Apply the next slice of the log. The shard serves requests after the last slice."""
        if self._position < self.log.log_end_offset:
            self._load_next(self.log.log_end_offset)
        if self._position >= self.log.log_end_offset:
            self.is_loaded = True
            self._on_loaded(now)

    def close(self, now: int, error: KafkaError) -> None:
        """Close the shard when this broker stops leading the partition."""
        self.decisions.resign(now, error)

    def load_all(self) -> None:
        """Read the whole log at once, for a check. A broker reads it in slices."""
        while self._position < self.log.log_end_offset:
            self._load_next(self.log.log_end_offset)

    def _load_next(self, end_offset: int) -> None:
        """Apply one slice. If the log is damaged, search for the next batch with a doubling step
        size. This takes few steps, even across a gap of a million offsets.
        """
        begin = self._position
        error: Exception = RecordError("no complete batch was found")
        try:
            self._load_slice(end_offset)
        except (RecordError, KafkaError) as damage:
            error = damage
        if self._position > begin:
            self._step = 1
        else:
            self._skip(begin, error)
            self._position += self._step
            self._step *= 2

    def _load_slice(self, end_offset: int) -> None:
        """Raises RecordError or KafkaError if a batch header is damaged."""
        found = self.log.partition.log.read(self._position, SLICE_BYTES, end=end_offset).records
        data = found if isinstance(found, bytes) else found.read()
        for position, header in batches(data):
            self._position = max(header.next_offset, self._position)
            try:
                records = decode(data, position, header)
            except RecordError as error:
                self._skip(header.base_offset, error)
                continue
            for record in records:
                try:
                    self._replay(header, record)
                except (UnknownType, MalformedFrame) as error:
                    self._skip(record.offset, error)

    def _skip(self, offset: int, error: Exception) -> None:
        """Ignore a record that cannot be read. The earlier record with the same key stays valid."""
        partition = self.log.partition.index
        reason = f"type {error}" if isinstance(error, UnknownType) else str(error)
        self.context.emit(self.SKIPPED, partition=partition, offset=offset, reason=reason)

    # --- writing ---
    def advance(self, now: int) -> None:
        """Complete the operations that the high watermark now covers."""
        self.decisions.advance(now)

    def write(self, records: Sequence[R], now: int) -> None:
        """Append and apply these records. On failure, changes nothing and raises KafkaError."""
        refused: list[KafkaError] = []
        if records:
            self.decisions.propose(
                records, now, lambda now, error: refused.append(error) if error else None
            )
        if refused:
            raise refused[0]

    def write_many(self, records: Sequence[R], now: int) -> None:
        """Like `write`, but uses several batches, because the batch size is limited.

        If this raises KafkaError, the batches already written remain.
        """
        for first in range(0, len(records), BATCH_RECORDS):
            self.write(records[first : first + BATCH_RECORDS], now)

    def maybe_write(self, records: Sequence[R], now: int) -> bool:
        """Like `write_many`, but logs a failure and returns whether it succeeded."""
        try:
            self.write_many(records, now)
        except KafkaError as error:
            self.emit(self.NOT_WRITTEN, reason=str(error))
            return False
        return True

    def respond[T](self, now: int, reply: Reply[T], result: T | KafkaError) -> None:
        """Call `reply` with the result as soon as everything written so far is committed."""
        if self.decisions.is_settled and not isinstance(result, KafkaError):
            reply(now, result)
            return

        def then(now: int, error: KafkaError | None) -> None:
            response = result if error is None else error
            if isinstance(response, KafkaError) and response.code in CLIENT_ERRORS:
                response = KafkaError(CLIENT_ERRORS[response.code], response.message)
            reply(now, response)

        self.decisions.propose([], now, then, now + self.commit_timeout_ms * MS)
