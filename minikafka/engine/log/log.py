"""The log of one partition. Each appended record gets the next offset, which never changes.

    orders-0/
      00000000000000000000.log   ▒▒▒▒▒███████     log start offset 4: earlier records are deleted
      00000000000000000012.log   ████████████     sealed
      00000000000000000024.log   █████████│░░░    active; │ recovery point: flushed up to here
                                         ░░░ ↑ log end offset 36: the next offset

    Invariant: first base offset <= log_start_offset <= log_end_offset,
               recovery_point <= log_end_offset.

An append checks the batches (validate.py, producers.py), rolls if the active segment is full,
writes the offsets and leader epoch into the received bytes, and queues them for the file. It does
not copy, decode or wait. The driver writes the queue at the end of the turn, before it sends
responses.

An append is not flushed unless `flush.messages` requires it, so this replica can lose records in a
power failure. Kafka relies on replication for durability. See UnifiedLog and LocalLog.

A follower's log stores the leader's batches unchanged, with their offsets and epochs.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple, Protocol

from minikafka.engine.disk.files import Bytes, flush_later, rename_together
from minikafka.engine.log.checkpoint import PARTITION_METADATA, Emit, write_topic_id
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.epochs import LeaderEpochs
from minikafka.engine.log.gaps import note_gap
from minikafka.engine.log.index import NO_TIMESTAMP
from minikafka.engine.log.names import (
    DELETED_SUFFIX,
    INDEX_SUFFIX,
    LOG_SUFFIX,
    SNAPSHOT_SUFFIX,
    TIME_INDEX_SUFFIX,
    TXN_INDEX_SUFFIX,
    UNFLUSHED_SUFFIX,
    file_name,
)
from minikafka.engine.log.producers import Producers, SentBatch
from minikafka.engine.log.retries import rebuild_producers, restore_batches
from minikafka.engine.log.segment import RollLimits, Segment
from minikafka.engine.log.transactions import Aborted
from minikafka.engine.log.validate import (
    AppendRules,
    check_append,
    check_copied,
    code_of,
    needs_topic_codec,
    with_topic_codec,
)
from minikafka.files import Files
from minikafka.node import MS
from minikafka.record.batch import CONTROL, LOG_OVERHEAD, BatchHeader, set_log_append_time, stamp
from minikafka.record.control import decode_control_key
from minikafka.record.errors import RecordError
from minikafka.record.records import decode
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.support.dates import SAME_AS_CLOCK
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.types import Sendable

if TYPE_CHECKING:
    from minikafka.engine.log.end_offsets import EndOffsets


class Appended(NamedTuple):
    """The result of an append. `log_append_time_ms` is -1 if the producer's timestamps are used.

    For a duplicate, the offsets and timestamp come from the first attempt, and nothing was written.
    """

    base_offset: int
    last_offset: int
    log_append_time_ms: int
    log_start_offset: int
    duplicate: bool
    batch_count: int
    size_bytes: int


# Calling tuple's constructor directly is faster than Appended(...).
_new_appended: Callable[[type[Appended], tuple[object, ...]], Appended] = tuple.__new__


class FetchedData(NamedTuple):
    """Batches from one segment. `max_bytes` may truncate the last one.

    `first_offset` is the base offset of the first batch, which may be below the requested one.
    """

    first_offset: int
    records: bytes | Sendable
    size_bytes: int


class SegmentStatistics(NamedTuple):
    base_offset: int
    next_offset: int
    size_bytes: int
    index_entries: int
    time_index_entries: int
    largest_timestamp: int


class LogStatistics(NamedTuple):
    """The state of a log, for figures, tests and the command line."""

    topic: str
    partition: int
    log_start_offset: int
    log_end_offset: int
    recovery_point: int
    size_bytes: int
    segments: tuple[SegmentStatistics, ...]


class Cleaner(Protocol):
    """What a log tells the cleaner (cleaner.py)."""

    def wake(self) -> None: ...

    def abort(self, log: Log, reason: str) -> None: ...

    def checkpoint(self) -> None: ...


class Log:
    """`directory` is "<topic>-<partition>" in `files`. `recovery.open_log` opens a log."""

    def __init__(
        self,
        files: Files,
        directory: str,
        config: LogConfig,
        emit: Emit,
        epochs: LeaderEpochs,
        rules: RuleSet = OUR_RULES,
    ) -> None:
        self.rules = rules
        self.files = files
        self.unflushed_ends: list[int] = []  # offsets of `.unflushed` files: see recovery.py
        self.ends: EndOffsets | None = None  # set by `ReplicaManager` if the log is replicated
        self.was_killed = False  # whether only the process has ended, so that no write was lost
        self.was_damaged = False  # whether recovery had to truncate it
        self.gaps: dict[int, int] | None = None  # those that may exist: see gaps.py
        self.missing: list[range] = []  # the offsets of lost segments
        self.directory = directory
        self.emit = emit
        self.emits_appends = emit is not None
        """Whether to emit events for individual batches and records. Only a trace needs them."""
        topic, _, partition = directory.rpartition("-")
        self.topic = topic
        self.partition = int(partition)
        self.topic_id: str | None = None  # in Kafka's text form, as in `partition.metadata`
        self.segments: list[Segment] = []
        self.base_offsets: list[int] = []  # one per segment, for bisect
        self.log_start_offset = 0
        self.log_end_offset = 0
        self.recovery_point = 0
        self.unflushed_since = 0  # µs; time of the first append since the last flush
        # Flushes in progress, each with its end offset and a function that reports completion.
        # Invariant: the offsets are above the recovery point, in ascending order.
        self.flushing: deque[tuple[int, Callable[[], bool]]] = deque()
        self.removals: dict[str, int] = {}
        """Files to remove, and when (µs). `LogDirectory` removes them for all its logs."""
        self.cleaner: Cleaner | None = None  # set by `LogDirectory`
        self.calendar = SAME_AS_CLOCK  # likewise
        self.cleaned_to: int | None = None
        """Where the last cleaner run ended. None if compaction has never left a gap in this log."""
        self.epochs = epochs
        self.producers = Producers(files, directory, config.producer_id_expiration_ms, emit, rules)
        self.configure(config)

    def __repr__(self) -> str:
        return f"Log({self.directory}, {self.log_start_offset}..{self.log_end_offset})"

    # --- properties --------------------------------------------------------------

    @property
    def active(self) -> Segment:
        """The segment that receives appends."""
        return self.segments[-1]

    @property
    def size_bytes(self) -> int:
        return sum(segment.size_bytes for segment in self.segments)

    @property
    def latest_epoch(self) -> int:
        """The epoch of the newest record, or -1."""
        return self.epochs.latest

    @property
    def complete_to(self) -> int:
        """The first missing offset, or else the log end offset."""
        return self.missing[0].start if self.missing else self.log_end_offset

    @property
    def first_dirty_offset(self) -> int:
        """The first offset that the cleaner has not seen."""
        return max(self.cleaned_to or 0, self.log_start_offset)

    def allow_gaps(self) -> None:
        """Add the log to the cleaner's checkpoint, so that recovery accepts gaps in it."""
        if self.cleaned_to is None:
            self.cleaned_to = 0
            if self.cleaner is not None:
                self.cleaner.checkpoint()

    def abort_cleaning(self, reason: str) -> None:
        if self.cleaner is not None:
            self.cleaner.abort(self, reason)

    def set_topic_id(self, topic_id: str) -> None:
        """Set the topic id. Raises KafkaError if the log already has a different one.

        `partition.metadata` is not written until the first append, as in Kafka. This saves a
        hundred disk waits when creating a topic with fifty partitions.
        """
        if self.topic_id is None:
            self.topic_id = topic_id
            if self.log_end_offset > 0:  # the file was lost
                self._save_topic_id()
        elif self.topic_id != topic_id:
            raise KafkaError(
                ErrorCode.INCONSISTENT_TOPIC_ID,
                f"{self.directory} has topic id {self.topic_id}, not {topic_id}",
            )

    def _save_topic_id(self, *, flush: bool = True) -> None:
        if self.topic_id is not None:
            path = f"{self.directory}/{PARTITION_METADATA}"
            write_topic_id(self.files, path, self.topic_id, flush=flush)

    def begin_epoch(self, epoch: int, offset: int) -> None:
        """Write the checkpoints that must exist before the first record of an epoch."""
        if self.log_start_offset == self.log_end_offset:
            self._save_topic_id(flush=False)
        self.epochs.assign(epoch, offset)

    def _flush_checkpoints(self) -> None:
        """Flush the checkpoints written by `begin_epoch` before flushing the records."""
        if not self.epochs.is_flushed:
            self._save_topic_id()
            self.epochs.save()

    def configure(self, config: LogConfig) -> None:
        """Use this config from now on."""
        if self.cleaner is not None and config.compaction != self.config.compaction:
            self.cleaner.abort(self, "config changed")
            self.cleaner.wake()
        self.config: LogConfig = config
        self.limits = RollLimits(config)
        self.checks = AppendRules(config)
        self.producers.expiration_ms = config.producer_id_expiration_ms

    # --- append --------------------------------------------------------------------

    def append(
        self, records: Bytes, now: int, leader_epoch: int, from_client: bool = True
    ) -> Appended:
        """Assign the next offsets to the batches in `records`, and append them to the log.

        `now` is in µs. The bytes are stamped in place, or in a copy when they are read-only, and
        must stay unchanged until `files.write_out`. A client may send one batch, which is also
        checked against its producer's earlier batches; brokers (`from_client` False) may write
        control batches and multiple batches.

        On failure, changes nothing and raises KafkaError: CORRUPT_MESSAGE, INVALID_RECORD,
        MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE, INVALID_TIMESTAMP, UNSUPPORTED_COMPRESSION_TYPE,
        OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE.
        """
        view = records if type(records) is memoryview else memoryview(records)
        checks, now_ms = self.checks, now // MS
        if view.readonly:
            view = memoryview(bytearray(view))
        batches = check_append(view, checks, now_ms, from_client, self.calendar.ahead_ms)
        for _, header in batches:
            if header.producer_id >= 0:
                if header.producer_id in self.producers.incomplete and from_client:
                    restore_batches(self.producers, self.segments, header)
                repeated = self.producers.check(header, from_client)
                if repeated is not None:
                    return self._duplicate(repeated)
        if not checks.keeps_codec and needs_topic_codec(batches, self.config):
            view = with_topic_codec(view, batches, self.config)
            batches = check_append(view, checks, now_ms, from_client=False)
        base_offset = self.log_end_offset
        if self.recovery_point == base_offset:
            self.unflushed_since = now
        if leader_epoch != self.epochs.saved:
            self.begin_epoch(leader_epoch, base_offset)
        size_bytes, date_ms = 0, now_ms + self.calendar.ahead_ms
        for position, header in batches:
            if not checks.is_create_time:
                header = set_log_append_time(view, position, header, date_ms)
            stamp(view, position, header, self.log_end_offset, leader_epoch)
            size_bytes += self._append_batch(view, position, header, leader_epoch, now_ms)
        end_offset = self.log_end_offset
        if end_offset - self.recovery_point >= checks.flush_messages:
            self.flush(now)
        time_ms = NO_TIMESTAMP if checks.is_create_time else date_ms
        start = self.log_start_offset
        return _new_appended(
            Appended, (base_offset, end_offset - 1, time_ms, start, False, len(batches), size_bytes)
        )

    def append_copied(self, records: Bytes, now: int) -> int:
        """Append batches from the leader's log, preserving offsets, epochs and timestamps.

        Returns their size in bytes; a partial batch at the end is ignored. `now` is in µs. The
        bytes must stay unchanged until `files.write_out`. Raises KafkaError CORRUPT_MESSAGE, and
        changes nothing, if a batch is damaged or does not continue this log.
        """
        view = memoryview(records)
        batches = check_copied(view)
        if not batches:
            return 0
        first, start_offset = batches[0][1], self.log_start_offset
        is_empty = start_offset == self.log_end_offset
        if first.base_offset < self.log_end_offset:
            if not is_empty or first.next_offset <= start_offset:
                why = f"{first} does not continue {self}"
                raise KafkaError(ErrorCode.CORRUPT_MESSAGE, why)
            self.start_anew_at(first.base_offset, now)  # the log begins within this batch
        if self.recovery_point == self.log_end_offset:
            self.unflushed_since = now
        size_bytes = 0
        for position, header in batches:
            epoch = header.partition_leader_epoch
            if epoch != self.epochs.saved:
                self.begin_epoch(epoch, header.base_offset)
            if header.base_offset != self.log_end_offset:  # the leader has compacted its log
                self.allow_gaps()
                self.log_end_offset = header.base_offset
            size_bytes += self._append_batch(view, position, header, epoch, now // MS)
        self.log_start_offset = max(self.log_start_offset, start_offset)
        if self.log_end_offset - self.recovery_point >= self.checks.flush_messages:
            self.flush(now)
        return size_bytes

    def _append_batch(
        self, view: memoryview, position: int, header: BatchHeader, leader_epoch: int, now_ms: int
    ) -> int:
        """Append one checked batch: roll if necessary, queue it, and update its producer's state.

        Returns its size in bytes.
        """
        offset = self.log_end_offset
        last_offset = offset + header.last_offset_delta
        timestamp = header.max_timestamp
        size_bytes = header.batch_length + LOG_OVERHEAD
        segment = self.segments[-1]
        if segment.must_roll(
            self.rules, self.limits, size_bytes, timestamp, last_offset, now_ms, self.calendar
        ):
            segment = self.roll(now_ms)
        data = view[position : position + size_bytes]
        is_indexed = segment.append(data, offset, last_offset, timestamp)
        self.log_end_offset = last_offset + 1
        if self.ends is not None:
            self.ends.grown[self] = None
        if self.emits_appends:
            identity = {
                "transaction": header.producer_id,
                "producer_epoch": header.producer_epoch,
                "sequence": header.base_sequence,
            }
            self.emit_event(
                "append",
                base_offset=offset,
                last_offset=last_offset,
                size_bytes=size_bytes,
                leader_epoch=leader_epoch,
                indexed=is_indexed,
                **identity if header.is_transactional else {},
            )
        if header.producer_id >= 0:
            if header.attributes & CONTROL:
                for marker in decode(view, position, header, check_crc=False):
                    self.producers.end_transaction(header, marker, offset, segment.base_offset)
                    if self.emits_appends:
                        kind = decode_control_key(marker.key).name.lower()
                        self.emit_event(
                            "marker", offset=offset, producer_id=header.producer_id, result=kind
                        )
            else:
                self.producers.update(header, offset, timestamp)
        return size_bytes

    def _duplicate(self, sent: SentBatch) -> Appended:
        first, last, time = sent.first_offset, sent.last_offset, sent.timestamp
        return Appended(first, last, time, self.log_start_offset, True, 1, 0)

    def roll(self, now_ms: int) -> Segment:
        """Seal the active segment, start flushing it, and open a new one at the end offset."""
        self.active.seal()
        self.begin_flush()
        self.settle(now_ms * MS)
        may_have_gaps = self.config.compact or self.cleaned_to is not None
        if may_have_gaps:
            note_gap(self, self.active.load_tail(), self.log_end_offset)
        if self.flushing and (may_have_gaps or self.ends is not None):
            end = self.active.load_tail()  # a follower's next batch may begin later
            if end not in self.unflushed_ends:
                self.files.open(self._unflushed_path(end)).close()
                self.unflushed_ends.append(end)
        segment = self.add_segment(self.log_end_offset, now_ms)
        self.producers.take_snapshot(self.log_end_offset)
        self.emit_event("roll", base_offset=segment.base_offset)
        if self.cleaner is not None and self.config.compact:
            self.cleaner.wake()
        return segment

    def open_segment(self, base_offset: int, now_ms: int, suffix: str = "") -> Segment:
        """Open or create a segment without adding it to the log."""
        path = f"{self.directory}/{file_name(base_offset)}"
        interval_bytes = self.config.index_interval_bytes
        return Segment(self.files, path, interval_bytes, now_ms, self._on_rebuilt, suffix)

    def add_segment(self, base_offset: int, now_ms: int) -> Segment:
        """Open or create the segment that begins at `base_offset`, and add it to the log."""
        segment = self.open_segment(base_offset, now_ms)
        self.segments.append(segment)
        self.base_offsets.append(base_offset)
        return segment

    # --- read ----------------------------------------------------------------------

    def read(
        self, offset: int, max_bytes: int, *, end: int | None = None, at_least_one: bool = True
    ) -> FetchedData:
        """Read up to `max_bytes`, starting at the batch with `offset` and stopping before `end`.

        For a consumer, `end` is the high watermark. If the first batch is larger than `max_bytes`,
        it is returned whole when `at_least_one` is set, so that a consumer can get past it
        (KIP-74). Otherwise nothing is returned. Raises KafkaError OFFSET_OUT_OF_RANGE, or
        CORRUPT_MESSAGE if the file is damaged.
        """
        if not self.log_start_offset <= offset <= self.log_end_offset:
            self.check_holds(offset)
        end = self.log_end_offset if end is None else min(end, self.log_end_offset)
        try:
            index = bisect_right(self.base_offsets, offset) - 1
            while offset < end and index < len(self.segments):
                segment = self.segments[index]
                place = segment.find(offset)
                if place is not None:
                    limit = self._readable_bytes(index, end)
                    count = min(limit - place.position, max(max_bytes, place.size_bytes))
                    if count <= 0 or (place.size_bytes > max_bytes and not at_least_one):
                        break
                    return FetchedData(
                        place.base_offset, segment.slice(place.position, count), count
                    )
                index += 1
        except RecordError as error:
            raise KafkaError(code_of(error), str(error)) from error
        return FetchedData(offset, b"", 0)

    def aborted_transactions(self, offset: int, size_bytes: int) -> list[Aborted]:
        """The aborted transactions in a read of `size_bytes` from `offset`, or a few more."""
        transactions = self.producers.transactions
        if not any(transactions.indexes.values()):
            return []
        for index in range(bisect_right(self.base_offsets, offset) - 1, len(self.segments)):
            segment = self.segments[index]
            if (place := segment.find(offset)) is not None:
                end = segment.offset_after(place.position + size_bytes)
                return list(transactions.aborted(offset, end or self.segment_end(index)))
        return []

    def check_holds(self, offset: int) -> None:
        """Raises KafkaError OFFSET_OUT_OF_RANGE if a read cannot start at `offset`."""
        if not self.log_start_offset <= offset <= self.log_end_offset:
            raise KafkaError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"{self.directory} holds {self.log_start_offset} to {self.log_end_offset - 1}, "
                f"not {offset}",
            )

    def _readable_bytes(self, index: int, end: int) -> int:
        """How much of a segment lies below the offset `end`."""
        segment = self.segments[index]
        is_last = index == len(self.segments) - 1
        if end >= (self.log_end_offset if is_last else self.base_offsets[index + 1]):
            return segment.size_bytes
        place = segment.find(end)
        return segment.size_bytes if place is None else place.position

    def end_offset_for_epoch(self, epoch: int) -> tuple[int, int]:
        """The epoch and offset where `epoch` ended in this log; see LeaderEpochs.end_offset."""
        return self.epochs.end_offset(epoch, self.log_end_offset)

    # --- truncate ------------------------------------------------------------------

    def truncate_to(self, offset: int, now: int) -> bool:
        """Remove all records from `offset` on. Returns whether there were any. `now` is in µs.

        A batch is removed whole, so the log may end before `offset`. Kafka reports `offset` as the
        end until the log is reopened. minikafka corrects the end offset immediately.
        """
        if offset >= self.log_end_offset:
            self.epochs.truncate_from_end(self.log_end_offset)
            return False
        if offset < self.base_offsets[0]:
            self.start_anew_at(offset, now)
            return True
        self._prepare_truncation(self.segments_from(offset)[0].base_offset)
        while self.base_offsets[-1] > offset:
            self.remove_segment(len(self.segments) - 1, "truncation", now)
        self.log_end_offset = self.active.truncate_to(offset)
        self.log_start_offset = min(self.log_start_offset, self.log_end_offset)
        self.recovery_point = min(self.recovery_point, self.log_end_offset)
        self.missing = [gap for gap in self.missing if gap.start < self.log_end_offset]
        self.epochs.truncate_from_end(self.log_end_offset)
        self.rebuild_producers(now)
        self.forget_unflushed_ends()
        self.emit_event("truncate", offset=self.log_end_offset)
        return True

    def start_anew_at(self, offset: int, now: int) -> None:
        """Empty the log, so that its next record gets `offset`. `now` is in µs."""
        self._prepare_truncation(0)
        self.epochs.truncate_from_end(0)  # first, or a crash would look like a lost segment
        while self.segments:
            self.remove_segment(len(self.segments) - 1, "truncation", now)
        self.add_segment(offset, now // MS)
        self.log_start_offset = self.log_end_offset = self.recovery_point = offset
        self.missing = []
        self.producers.forget_all()
        self.forget_unflushed_ends()
        self.emit_event("truncate", offset=offset)

    def _prepare_truncation(self, offset: int) -> None:
        """Records from `offset` on may be replaced, and the new ones will be dirty."""
        if self.ends is not None:
            self.ends.lower(self, offset)
        self.flushing.clear()
        self.abort_cleaning("truncation")
        if self.cleaned_to is not None and self.cleaned_to > offset:
            self.cleaned_to = offset
            if self.cleaner is not None:
                self.cleaner.checkpoint()

    def advance_log_start_offset(self, offset: int, reason: str = "delete records") -> bool:
        """Hide the records below `offset` (DeleteRecords). Returns whether the start has moved.

        `offset` must be at most the high watermark. The next `apply_retention` deletes the files.
        """
        if offset <= self.log_start_offset:
            return False
        if offset > self.log_end_offset:
            raise KafkaError(
                ErrorCode.OFFSET_OUT_OF_RANGE, f"{self.directory} ends at {self.log_end_offset}"
            )
        self.log_start_offset = offset
        self.missing = [gap for gap in self.missing if gap.stop > offset]
        self.epochs.truncate_from_start(offset)
        self.emit_event("log_start_offset", offset=offset, reason=reason)
        return True

    def rebuild_producers(self, now: int, before: int | None = None) -> None:
        """Rebuild the producer state from the last valid snapshot and the batches after it.

        Snapshots beyond the offset `before` are not used.
        """
        end = self.log_end_offset if before is None else min(before, self.log_end_offset)
        offset = self.producers.load(self.base_offsets[0], end, now // MS)
        if offset < self.log_end_offset:
            rebuild_producers(self.producers, self.segments_from(offset), offset, self.emit_event)

    def segment_end(self, index: int) -> int:
        """The end offset of a segment (exclusive)."""
        if index + 1 < len(self.base_offsets):
            return self.base_offsets[index + 1]
        return self.log_end_offset

    def remove_segment(self, index: int, reason: str, now: int) -> None:
        """Remove a segment from the log and delete its files. `now` is in µs."""
        segment = self.segments.pop(index)
        del self.base_offsets[index]
        self.delete_files([segment], now)
        self.emit_event("segment_deleted", base_offset=segment.base_offset, reason=reason)

    def delete_files(self, segments: list[Segment], now: int) -> None:
        """Close segments and delete their files. `now` is in µs.

        The files are renamed immediately, so that a new segment can reuse their names. They are
        removed after `file.delete.delay.ms`, or at the next startup. The log file is renamed first,
        because startup also removes indexes that have no log.
        """
        paths = []
        for segment in segments:
            segment.close()
            suffixes = [LOG_SUFFIX, INDEX_SUFFIX, TIME_INDEX_SUFFIX]
            if self.producers.release_snapshot(segment.base_offset):
                suffixes.append(SNAPSHOT_SUFFIX)
            if self.producers.transactions.release(segment.base_offset):
                suffixes.append(TXN_INDEX_SUFFIX)
            paths += [segment.path + suffix for suffix in suffixes]
        rename_together(self.files, paths, DELETED_SUFFIX)
        due = now + self.config.file_delete_delay_ms * MS
        self.removals.update((path + DELETED_SUFFIX, due) for path in paths)

    # --- flush ---------------------------------------------------------------------

    def flush(self, now: int) -> None:
        """Flush the whole log to disk, and move the recovery point to the end."""
        if self.recovery_point < self.log_end_offset:
            self._flush_checkpoints()
            for segment in self.segments_from(self.recovery_point):
                segment.flush()
            self.flushing.clear()
            self._flushed_to(self.log_end_offset, now)

    def begin_flush(self) -> None:
        """Start flushing all appended records. `settle` moves the recovery point afterwards."""
        self._flush_checkpoints()
        begun = self.flushing[-1][0] if self.flushing else self.recovery_point
        unflushed = [file for segment in self.segments_from(begun) for file in segment.files]
        self.flushing.append((self.log_end_offset, flush_later(unflushed)))

    def settle(self, now: int) -> None:
        """Move the recovery point to the end of the finished flushes.

        Raises OSError if a flush has failed.
        """
        while self.flushing and self.flushing[0][1]():
            self._flushed_to(self.flushing.popleft()[0], now)

    def segments_from(self, offset: int) -> list[Segment]:
        """The segment that holds `offset`, and all later segments."""
        return self.segments[max(0, bisect_right(self.base_offsets, offset) - 1) :]

    def _flushed_to(self, offset: int, now: int) -> None:
        self.recovery_point = offset
        if offset >= self.log_end_offset:  # otherwise the unflushed records may be older than now
            self.unflushed_since = now
        self.forget_unflushed_ends()
        self.emit_event("flush", offset=offset)

    def forget_unflushed_ends(self) -> None:
        """Remove the `.unflushed` files of segments that have been flushed or truncated."""
        for end in self.unflushed_ends[:]:
            if not self.recovery_point < end <= self.log_end_offset:
                self.files.remove(self._unflushed_path(end))
                self.unflushed_ends.remove(end)

    def _unflushed_path(self, end: int) -> str:
        return f"{self.directory}/{file_name(end)}{UNFLUSHED_SUFFIX}"

    def flush_due(self, now: int) -> bool:
        """Whether `flush.ms` has elapsed since the first unflushed append. `now` is in µs."""
        if self.recovery_point >= self.log_end_offset:
            return False
        return (now - self.unflushed_since) // MS >= self.config.flush_ms

    def close(self, now: int) -> None:
        """Flush and close the log, so that it can be opened without recovery."""
        if self.log_end_offset > 0:  # an empty log has nothing to flush
            self.active.seal()
            self.flush(now)
            self.producers.take_snapshot(self.log_end_offset, flush=True)
            self.producers.forget_snapshots(self.base_offsets)
            self.active.flush()
        self.abandon()

    def abandon(self) -> None:
        """Close the files without flushing them."""
        self.abort_cleaning("log closed")
        for segment in self.segments:
            segment.close()

    def statistics(self) -> LogStatistics:
        segments = tuple(
            SegmentStatistics(
                segment.base_offset,
                self.segment_end(index),
                segment.size_bytes,
                len(segment.offset_index),
                len(segment.time_index),
                segment.largest[0],
            )
            for index, segment in enumerate(self.segments)
        )
        return LogStatistics(
            self.topic,
            self.partition,
            self.log_start_offset,
            self.log_end_offset,
            self.recovery_point,
            self.size_bytes,
            segments,
        )

    def _on_rebuilt(self, base_offset: int, reason: str) -> None:
        self.emit_event("index_rebuilt", base_offset=base_offset, reason=reason)

    def emit_event(self, kind: str, **fields: object) -> None:
        if self.emit is not None:
            self.emit(kind, topic=self.topic, partition=self.partition, **fields)
