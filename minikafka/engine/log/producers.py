"""Each producer's last batches, which the log uses to recognise retries (KIP-98).

A producer with `enable.idempotence` numbers its records per partition. The log keeps,
for each producer id, the current epoch and its last five batches:

    producer 7, epoch 2      sequences  0..4   5..5   6..10   11..11   12..14
                             offsets  100..104  107   110..114  120   121..123

rules/broker.py compares each new batch with them.

Five is enough, because a producer has at most five requests in flight on a connection. An unknown
producer may continue with any sequence number: its records may have been deleted, or it may have
been idle for `producer.id.expiration.ms`.

The state at an offset is a function of the records before it. It is written to `<offset>.snapshot`
when a segment is rolled and when the log is closed, so that after a crash only the records after
the last snapshot need to be read:

    0  version = 1   int16
    2  crc           uint32   CRC-32C over the rest
    6  count         int32, then for each producer: id int64, epoch int16, last sequence int32,
                     last offset int64, offset delta int32, timestamp int64, coordinator
                     epoch int32, first offset of its open transaction int64 (-1: none)

A snapshot has Kafka's format, and holds only each producer's last batch. retries.py finds the
earlier ones. See ProducerStateManager and ProducerStateEntry.
"""

from __future__ import annotations

import struct
from collections.abc import Callable
from typing import NamedTuple

from minikafka.engine.log.checkpoint import Emit, read_checked
from minikafka.engine.log.names import SNAPSHOT_SUFFIX, file_name, offset_of
from minikafka.engine.log.transactions import Transactions
from minikafka.files import Files
from minikafka.record.batch import TRANSACTIONAL, BatchHeader
from minikafka.record.control import ControlType, decode_control_key, decode_end_txn_marker
from minikafka.record.crc import crc32c
from minikafka.record.records import Record
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError

BATCHES_KEPT = 5
SNAPSHOT_VERSION = 1
NO_OFFSET = -1
LAST_SEQUENCE = (1 << 31) - 1
"""Sequence numbers wrap to 0 after this value."""

_PREFIX = struct.Struct(">hI")
_COUNT = struct.Struct(">i")
_ENTRY = struct.Struct(">qhiqiqiq")


class DamagedSnapshot(ValueError):
    """A snapshot file is damaged, so an older one has to be used."""


class SentBatch(NamedTuple):
    """The batch fields needed to recognise a retry and respond to it."""

    last_sequence: int
    last_offset: int
    offset_delta: int
    timestamp: int

    @property
    def first_offset(self) -> int:
        return self.last_offset - self.offset_delta

    @property
    def first_sequence(self) -> int:
        return (self.last_sequence - self.offset_delta) & LAST_SEQUENCE


# Calling tuple's constructor directly avoids the overhead of SentBatch(...).
_new_sent: Callable[[type[SentBatch], tuple[int, int, int, int]], SentBatch] = tuple.__new__


class ProducerState:
    """The state of one producer in this partition.

    Invariant: `batches` holds at most five batches, all from `epoch`, oldest first.
    """

    __slots__ = ("batches", "coordinator_epoch", "epoch", "last_timestamp", "open_since")

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        self.batches: list[SentBatch] = []
        self.coordinator_epoch = -1
        self.last_timestamp = -1
        self.open_since = NO_OFFSET  # first offset of its open transaction

    def next_sequence(self, epoch: int) -> int:
        """The base sequence that the next batch must have. A new epoch begins at 0."""
        if epoch == self.epoch and self.batches:
            return (self.batches[-1].last_sequence + 1) & LAST_SEQUENCE
        return 0

    def sent(self, header: BatchHeader) -> SentBatch | None:
        """The stored batch with the same epoch and sequence numbers."""
        if header.producer_epoch != self.epoch:
            return None
        first, last = header.base_sequence, header.last_sequence
        for sent in self.batches:
            if sent.last_sequence == last and sent.first_sequence == first:
                return sent
        return None

    def __repr__(self) -> str:
        last = self.batches[-1].last_sequence if self.batches else "none"
        return f"ProducerState(epoch {self.epoch}, last sequence {last})"

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, ProducerState):
            return NotImplemented
        return all(getattr(self, name) == getattr(other, name) for name in self.__slots__)

    __hash__ = None  # type: ignore[assignment]  # mutable


class Verification:
    """A producer's transaction that is being checked with its coordinator (KIP-890).

    A marker discards this object, because the coordinator's answer may then be out of date.
    """

    __slots__ = ("epoch", "lowest_sequence", "since_ms")

    def __init__(self, epoch: int, sequence: int, now_ms: int) -> None:
        self.epoch = epoch
        self.lowest_sequence = sequence  # a later batch must not overtake one that was refused
        self.since_ms = now_ms


class Producers:
    """The state of all producers at the end of the log, and the snapshots at earlier offsets."""

    __slots__ = (
        "directory", "emit", "expiration_ms", "files", "incomplete", "rules", "snapshots", "states",
        "transactions", "verifications",
    )  # fmt: skip

    def __init__(
        self,
        files: Files,
        directory: str,
        expiration_ms: int,
        emit: Emit,
        rules: RuleSet = OUR_RULES,
    ) -> None:
        self.rules = rules
        self.files = files
        self.emit = emit
        self.directory = directory
        self.expiration_ms = expiration_ms
        self.states: dict[int, ProducerState] = {}
        self.incomplete: set[int] = set()  # from a snapshot: the log may have earlier batches
        self.transactions = Transactions(files, directory)
        self.verifications: dict[int, Verification] = {}
        self.snapshots: list[int] = sorted(
            offset
            for name in files.list(directory)
            if (offset := offset_of(name, SNAPSHOT_SUFFIX)) is not None
        )

    # --- appending -----------------------------------------------------------------

    def check(self, header: BatchHeader, from_client: bool) -> SentBatch | None:
        """Returns None if the batch is its producer's next one, or the batch that it repeats.

        Otherwise raises KafkaError. Only client batches have sequence numbers.
        """
        state = self.states.get(header.producer_id)
        if state is None:
            verification = self.verifications.get(header.producer_id)
            if from_client and verification and header.base_sequence > verification.lowest_sequence:
                raise KafkaError(
                    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                    f"producer {header.producer_id} sent sequence {header.base_sequence}, "
                    f"expected {verification.lowest_sequence}",
                )
            return None
        epoch, sequence, repeated = header.producer_epoch, header.base_sequence, None
        if from_client:
            following = state.next_sequence(state.epoch)
            repeated = None if sequence == following else state.sent(header)
            verdict = self.rules.batch_verdict(
                epoch, sequence, state.epoch, following, repeated is not None
            )
        else:
            verdict = "fenced" if epoch < state.epoch else "new"
        if verdict == "fenced":
            raise KafkaError(
                ErrorCode.INVALID_PRODUCER_EPOCH,
                f"producer {header.producer_id} has epoch {header.producer_epoch}, but has been "
                f"fenced by epoch {state.epoch}",
            )
        if verdict == "out of order":
            raise KafkaError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"producer {header.producer_id} epoch {epoch} sent sequence {sequence}, "
                f"expected {state.next_sequence(epoch)}",
            )
        if verdict == "duplicate":
            return repeated
        if state.open_since != NO_OFFSET and not (header.is_transactional or header.is_control):
            raise KafkaError(
                ErrorCode.INVALID_TXN_STATE,
                f"producer {header.producer_id} wrote outside the transaction that it began at "
                f"offset {state.open_since}",
            )
        return None

    def verification(
        self, producer_id: int, epoch: int, sequence: int, now_ms: int
    ) -> Verification | None:
        """Begin or continue to verify a transactional batch. None if the log can judge it alone."""
        state = self.states.get(producer_id)
        if state and (epoch < state.epoch or (epoch == state.epoch and state.open_since >= 0)):
            return None
        found = self.verifications.get(producer_id)
        if found is None or found.epoch != epoch:
            found = self.verifications[producer_id] = Verification(epoch, sequence, now_ms)
        found.lowest_sequence = min(found.lowest_sequence, sequence)
        return found

    def check_marker(
        self, producer_id: int, epoch: int, coordinator_epoch: int, transaction_version: int
    ) -> None:
        """Raise KafkaError if a marker comes too late."""
        state = self.states.get(producer_id)
        if state is None:
            return
        error = self.rules.marker_error(
            epoch, state.epoch, coordinator_epoch, state.coordinator_epoch,
            state.open_since != NO_OFFSET, transaction_version,
        )  # fmt: skip
        if error is not None:
            raise KafkaError(ErrorCode[error], f"the marker of producer {producer_id} is too late")

    def update(self, header: BatchHeader, base_offset: int, timestamp: int) -> None:
        """Remember a batch that was appended at `base_offset`, with its largest `timestamp`."""
        state = self.states.get(header.producer_id)
        if state is None or state.epoch != header.producer_epoch:
            state = self._state(header)
        delta = header.last_offset_delta
        batches = state.batches
        batches.append(
            _new_sent(SentBatch, (header.last_sequence, base_offset + delta, delta, timestamp))
        )
        if len(batches) > BATCHES_KEPT:
            del batches[0]
        state.last_timestamp = timestamp
        if header.attributes & TRANSACTIONAL and state.open_since == NO_OFFSET:
            state.open_since = self.transactions.open[header.producer_id] = base_offset
            self.verifications.pop(header.producer_id, None)

    def end_transaction(
        self, header: BatchHeader, marker: Record, offset: int, base_offset: int
    ) -> None:
        """Apply a commit or abort marker at `offset`, in the segment that has this base offset."""
        kind = decode_control_key(marker.key)
        if kind not in (ControlType.ABORT, ControlType.COMMIT):
            return
        is_abort = kind is ControlType.ABORT
        self.transactions.end(header.producer_id, offset, is_abort, base_offset)
        self.verifications.pop(header.producer_id, None)
        state = self._state(header)
        state.coordinator_epoch = decode_end_txn_marker(marker.value)
        state.last_timestamp = marker.timestamp
        state.open_since = NO_OFFSET

    def _state(self, header: BatchHeader) -> ProducerState:
        """Get or create the producer's state. A new epoch drops the batches of the old one."""
        state = self.states.get(header.producer_id)
        if state is None:
            state = self.states[header.producer_id] = ProducerState(header.producer_epoch)
        elif state.epoch != header.producer_epoch:
            state.epoch = header.producer_epoch
            state.batches = []
        return state

    def expire(self, now: int) -> None:
        """Remove producers that have been idle for too long. `now` is in ms."""
        for producer_id, state in list(self.states.items()):
            if self._is_expired(state, now):
                del self.states[producer_id]
        for producer_id, verification in list(self.verifications.items()):
            if now - verification.since_ms >= self.expiration_ms:
                del self.verifications[producer_id]

    def _is_expired(self, state: ProducerState, now: int) -> bool:
        return state.open_since == NO_OFFSET and now - state.last_timestamp >= self.expiration_ms

    # --- snapshots -------------------------------------------------------------------

    def take_snapshot(self, offset: int, flush: bool = False) -> None:
        """Write a snapshot for `offset`, the end of the log, unless one exists.

        A roll does not flush it, because the CRC reveals an incomplete snapshot.
        """
        if self.snapshots and self.snapshots[-1] == offset:
            return
        self.transactions.flush()
        file = self.files.open(self._path(offset))
        file.truncate(0)
        file.append(encode_snapshot(self.states))
        if flush:
            file.flush()
        file.close()
        self.snapshots.append(offset)

    def load(self, first_offset: int, end_offset: int, now: int) -> int:
        """Load the latest valid snapshot up to `end_offset`, and return its offset.

        Returns the first segment's `first_offset` if there is none. Damaged snapshots are reported
        and deleted, and those beyond the end are deleted. Producers that have expired at `now` (ms)
        are skipped.
        """
        offset, states = self._read_latest(end_offset)
        if offset < first_offset:  # the batches after that snapshot are gone, and maybe markers too
            offset, states = first_offset, {}
        self.states = {
            producer_id: state
            for producer_id, state in states.items()
            if not self._is_expired(state, now)
        }
        self.incomplete, self.verifications = set(self.states), {}
        open = {
            producer_id: state.open_since
            for producer_id, state in states.items()
            if state.open_since >= 0
        }
        self.transactions.rewind(offset, open)
        return offset

    def _read_latest(self, end_offset: int) -> tuple[int, dict[int, ProducerState]]:
        while self.snapshots:
            offset = self.snapshots[-1]
            if offset <= end_offset:
                states = read_checked(self.files, self._path(offset), decode_snapshot, self.emit)
                if states is not None:
                    return offset, states
            self._delete(offset)
        return 0, {}

    def forget_snapshots(self, keep: list[int]) -> None:
        """Delete all snapshots but the latest and those at the offsets in `keep`.

        Callers keep segment base offsets, where recovery and truncation start reading.
        """
        for offset in sorted(set(self.snapshots[:-1]) - set(keep)):
            self._delete(offset)

    def release_snapshot(self, offset: int) -> bool:
        """Return whether there is a snapshot for `offset`. If so, the caller removes its file."""
        if offset not in self.snapshots:
            return False
        self.snapshots.remove(offset)
        return True

    def forget_all(self) -> None:
        """Delete all states and snapshots."""
        self.states, self.verifications = {}, {}
        self.transactions.rewind(0, {})
        for offset in list(self.snapshots):
            self._delete(offset)

    def _delete(self, offset: int) -> None:
        self.files.remove(self._path(offset))
        self.snapshots.remove(offset)

    def _path(self, offset: int) -> str:
        return f"{self.directory}/{file_name(offset)}{SNAPSHOT_SUFFIX}"


def encode_snapshot(states: dict[int, ProducerState]) -> bytes:
    """The contents of a snapshot file."""
    parts = [_COUNT.pack(len(states))]
    for producer_id, state in states.items():
        last = state.batches[-1] if state.batches else SentBatch(-1, -1, 0, -1)
        parts.append(
            _ENTRY.pack(
                producer_id,
                state.epoch,
                last.last_sequence,
                last.last_offset,
                last.offset_delta,
                state.last_timestamp,
                state.coordinator_epoch,
                state.open_since,
            )
        )
    body = b"".join(parts)
    return _PREFIX.pack(SNAPSHOT_VERSION, crc32c(body)) + body


def decode_snapshot(data: bytes) -> dict[int, ProducerState]:
    """The states in a snapshot file. Raises DamagedSnapshot."""
    if len(data) < _PREFIX.size + _COUNT.size:
        raise DamagedSnapshot(f"the snapshot is too short: {len(data)} bytes")
    version, crc = _PREFIX.unpack_from(data)
    body = memoryview(data)[_PREFIX.size :]
    if version != SNAPSHOT_VERSION:
        raise DamagedSnapshot(f"expected version {SNAPSHOT_VERSION}, found {version}")
    if crc32c(body) != crc:
        raise DamagedSnapshot(f"stored CRC {crc:#010x}, computed CRC {crc32c(body):#010x}")
    (count,) = _COUNT.unpack_from(body)
    entries = body[_COUNT.size :]
    if len(entries) != count * _ENTRY.size:
        raise DamagedSnapshot(f"{len(entries)} bytes is the wrong size for {count} producers")
    states = {}
    for entry in _ENTRY.iter_unpack(entries):
        producer_id, epoch, last_sequence, last_offset, delta, timestamp, coordinator, since = entry
        state = states[producer_id] = ProducerState(epoch)
        state.last_timestamp, state.coordinator_epoch, state.open_since = (
            timestamp,
            coordinator,
            since,
        )
        if last_offset >= 0:
            state.batches.append(SentBatch(last_sequence, last_offset, delta, timestamp))
    return states
