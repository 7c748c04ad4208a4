"""One cleaner run over a log: removes records superseded by a later record with the same key.

                clean          │ dirty                        │ active segment
    before      0 tea  1 jam   │ 2 tea  3 bun  4 jam=∅  5 tea │ 6 bun
    offset map                   tea → 5, bun → 3, jam → 4
    after                               3 bun  4 jam=∅  5 tea │ 6 bun

A run has three passes:

1. Read the batch headers, to learn which transactions were aborted.
2. Read the dirty part's keys into the offset map. If the map fills up, the run ends at that offset,
   and the next one continues there.
3. Copy the segments without the obsolete records, and swap the copies in (swap.py). Adjacent small
   segments are merged. The oldest come first, so a tombstone never disappears before
   the values that it deletes.

A tombstone (∅, a null value) is kept for `delete.retention.ms` after its first cleaning, so that
consumers can see it. A transaction marker is kept just as long after its last batch is removed.

Some batches keep their header when all their records are gone:

- the last one, so that consumers and followers reach the end of the log;
- each producer's last five, so that a new replica recognises retries;
- the first one after a leader change, so that a new replica learns where the epoch begins, and can
  later tell others where to truncate.

Kafka's Cleaner runs in a thread. Here the passes are generators. They yield the approximate cost of
their work in µs, and `step` stops when its slice is used up. No clock is needed, so simulations are
deterministic.

Differs: compaction keeps the headers of each producer's last five batches, and of the first batch
in each leader epoch. Kafka keeps only each producer's last header, so it can remove the markers of
a producer's last transactions sooner. It also empties a marker that only holds a producer's epoch;
here that marker stays intact.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Generator, Iterator

from minikafka.engine.disk.files import flush_later
from minikafka.engine.log.config import UNLIMITED
from minikafka.engine.log.log import Log
from minikafka.engine.log.names import CLEANED_SUFFIX
from minikafka.engine.log.offset_map import ENTRY_BYTES, OffsetMap
from minikafka.engine.log.rewrite import body_of, chunks, delete_horizon, rebuilt, shifted
from minikafka.engine.log.segment import MAX_RELATIVE_OFFSET, Segment
from minikafka.engine.log.swap import swap
from minikafka.node import MS
from minikafka.record.batch import HEADER_BYTES, BatchHeader, check_crc, read_header
from minikafka.record.control import ControlType, decode_control_key
from minikafka.record.errors import BadDelta, BadLength
from minikafka.record.records import decode
from minikafka.wire.errors import ErrorCode, KafkaError

SLICE_US = 2_000
HEADER_US, BATCH_US, RECORD_US = 2, 10, 5
BYTES_PER_US = 500

GROUP_SEGMENTS = 100
"""At most this many segments are merged, because their files are renamed within one turn."""
MAX_SEGMENT_BYTES = (1 << 31) - 1
"""Indexes hold 32-bit positions, so a larger copy is split. A copy can be larger than its original,
because a delete horizon lengthens the timestamps, and compression can be weaker."""
RESERVED_BYTES = 16 << 20
"""The cleaner leaves this much disk space free, because a failed write stops the broker."""

Work = Iterator[int]


class Cleaning:
    """Cleans `log` below `end_offset`, which is a segment's base offset.

    The log calls `Cleaner.abort` before it truncates or deletes segments, so nothing below
    `high_watermark` changes between steps.
    """

    def __init__(self, log: Log, end_offset: int, high_watermark: int, map_bytes: int) -> None:
        assert end_offset <= high_watermark, f"{log}: {end_offset} > {high_watermark}"
        self.log = log
        self.dirty_offset = log.first_dirty_offset
        self.end_offset = end_offset  # passes 1 and 2 may lower it
        self.high_watermark = high_watermark
        capacity = min(map_bytes // ENTRY_BYTES, end_offset - self.dirty_offset)
        self.latest = OffsetMap(max(1, capacity))
        self.removed_count = 0
        self.is_done = False
        # By producer: the first offset and the marker's offset of each aborted transaction.
        self._aborted: dict[int, array[int]] = {}
        self._in_transaction: set[int] = set()  # in pass 3: producers whose next marker is needed
        self._epoch_starts = {offset for _, offset in log.epochs.entries[1:]}
        self._last_batch = -1  # its base offset
        self._copies: list[Segment] = []  # for the current group
        self._now = self._io_bytes = 0
        self._work = self._run()

    def step(self, now: int, max_bytes: int) -> int:
        """Do one slice of work. Returns the number of bytes read and written.

        Raises RecordError if the log is damaged, and KafkaError if there is no room for the copy.
        """
        self._now, self._io_bytes, spent_us = now, 0, 0
        if 0 <= self.log.files.space()[1] < RESERVED_BYTES:
            raise KafkaError(ErrorCode.KAFKA_STORAGE_ERROR, "the disk is almost full")
        for cost_us in self._work:
            spent_us += cost_us
            if spent_us >= SLICE_US or self._io_bytes >= max_bytes:
                break
        else:
            self.is_done = True
        return self._io_bytes

    def close(self) -> None:
        """Free the offset map and remove unfinished copies. Finished swaps are kept."""
        self._work.close()
        for copy in self._copies:
            copy.close()
            for file in copy.files:
                self.log.files.remove(file.path)

    def _run(self) -> Generator[int]:
        yield from self._await_flush()
        yield from self._scan_headers()
        yield from self._map_keys()
        if self.end_offset > self.dirty_offset:
            self.log.emit_event(
                "keys_mapped", keys=self.latest.key_count, end_offset=self.end_offset
            )
            self.log.allow_gaps()
            for group in self._groups():
                yield from self._clean_group(group)

    def _await_flush(self) -> Work:
        """Only a flushed record may replace an older one. Otherwise a power failure loses both."""
        log = self.log
        log.settle(self._now)
        while log.recovery_point < self.end_offset:
            if not log.flushing:
                log.begin_flush()
            yield SLICE_US
            log.settle(self._now)

    # --- pass 1 ---
    def _scan_headers(self) -> Work:
        """Find the aborted transactions, and end the run before the first undecided one."""
        open_since: dict[int, int] = {}
        for segment, position, header in self._headers(self.log.segments[:]):
            yield HEADER_US
            offset, producer = header.base_offset, header.producer_id
            if offset < self.end_offset:
                self._last_batch = offset
            elif not open_since or offset >= self.high_watermark:
                break
            if header.is_control:
                for marker in decode(self._read(segment, position, header), 0, header):
                    first = open_since.pop(producer, None)
                    if first is not None and decode_control_key(marker.key) is ControlType.ABORT:
                        self._aborted.setdefault(producer, array("q")).extend((first, offset))
            elif header.is_transactional and header.record_count and offset < self.end_offset:
                open_since.setdefault(producer, offset)
        self.end_offset = min(open_since.values(), default=self.end_offset)

    def _is_aborted(self, header: BatchHeader) -> bool:
        boundaries = self._aborted.get(header.producer_id, ())
        return header.is_transactional and bisect_right(boundaries, header.base_offset) % 2 == 1

    # --- pass 2 ---
    def _map_keys(self) -> Work:
        put, dirty_offset = self.latest.put, self.dirty_offset
        for segment, position, header in self._headers(self.log.segments_from(dirty_offset)):
            if header.base_offset >= self.end_offset:
                return
            yield HEADER_US
            if header.last_offset < dirty_offset or header.is_control or self._is_aborted(header):
                continue
            body = body_of(self._read(segment, position, header), header)
            yield BATCH_US + len(body) // BYTES_PER_US
            for chunk in chunks(body, header, header.record_count):
                for offset, _, key, _, _ in chunk:
                    if key is not None and offset >= dirty_offset and not put(key, offset):
                        self.end_offset = offset
                        return
                yield RECORD_US * len(chunk)

    # --- pass 3 ---
    def _groups(self) -> list[list[Segment]]:
        """Divide the segments into groups that fit into one segment, even if nothing is removed."""
        log = self.log
        groups: list[list[Segment]] = []
        size_bytes = index_bytes = 0
        for index in range(bisect_left(log.base_offsets, self.end_offset)):
            segment = log.segments[index]
            own_index_bytes = max(file.size_bytes for file in segment.files[1:])
            size_bytes += segment.size_bytes
            index_bytes += own_index_bytes
            if (
                not groups
                or len(groups[-1]) == GROUP_SEGMENTS
                or size_bytes > log.config.roll_bytes
                or index_bytes > log.config.segment_index_bytes
                or log.base_offsets[index + 1] - groups[-1][0].base_offset > MAX_RELATIVE_OFFSET
            ):
                groups.append([])
                size_bytes, index_bytes = segment.size_bytes, own_index_bytes
            groups[-1].append(segment)
        return groups

    def _clean_group(self, group: list[Segment]) -> Work:
        log, created_ms = self.log, group[-1].created_ms
        copy = log.open_segment(group[0].base_offset, created_ms, CLEANED_SUFFIX)
        copies = self._copies = [copy]
        for segment, position, header in self._headers(group):
            batch = self._read(segment, position, header)
            cleaned = yield from self._clean_batch(batch, header)
            if not cleaned and self._must_keep(header):
                cleaned = rebuilt(header)
            if copy.size_bytes + len(cleaned) > MAX_SEGMENT_BYTES:
                copy.seal()
                copy = log.open_segment(copy.load_tail(), created_ms, CLEANED_SUFFIX)
                copies.append(copy)
            if cleaned:
                timestamp = (header if cleaned is batch else read_header(cleaned)).max_timestamp
                copy.append(cleaned, header.base_offset, header.last_offset, timestamp)
                self._io_bytes += len(cleaned)
            yield BATCH_US
        copy.seal()
        is_flushed = flush_later([file for copy in copies for file in copy.files])
        yield SLICE_US
        while not is_flushed():
            yield SLICE_US
        self._copies = []
        swap(log, group, copies, self._now)
        base_offsets = tuple(segment.base_offset for segment in group)
        size_bytes = sum(copy.size_bytes for copy in copies)
        log.emit_event("segments_swapped", base_offsets=base_offsets, size_bytes=size_bytes)
        yield SLICE_US

    def _clean_batch(self, batch: bytes, header: BatchHeader) -> Generator[int, None, bytes]:
        """Returns the batch with only the retained records, or b"" if there are none."""
        is_marker = header.is_control
        if is_marker:
            has_batches = header.producer_id in self._in_transaction
            self._in_transaction.discard(header.producer_id)
            if has_batches or self._must_keep(header):
                return batch
        elif header.is_transactional:
            self._in_transaction.add(header.producer_id)
        is_aborted, end_offset, latest = self._is_aborted(header), self.end_offset, self.latest.get
        if header.base_offset >= end_offset and not is_aborted:
            return batch

        horizon_ms = delete_horizon(header)
        is_expired = horizon_ms is not None and horizon_ms <= self._now // MS
        kept, count, max_time_delta, needs_horizon = bytearray(), 0, -UNLIMITED, False
        body, compaction_reason = body_of(batch, header), self.log.rules.compaction_reason
        yield len(body) // BYTES_PER_US
        for chunk in chunks(body, header, header.record_count):
            for offset, time_delta, key, is_tombstone, encoded in chunk:
                expires = is_tombstone or is_marker
                last = None if key is None else offset if is_marker else max(offset, latest(key))
                is_past = is_expired and offset < end_offset
                reason = compaction_reason(offset, last, is_aborted, expires, is_past)
                if reason is not None:
                    self._remove(offset, reason)
                else:
                    kept += encoded
                    count += 1
                    needs_horizon |= expires
                    if time_delta > max_time_delta:
                        max_time_delta = time_delta
            yield RECORD_US * len(chunk)

        if needs_horizon and horizon_ms is None and header.next_offset <= end_offset:
            return (yield from self._with_horizon(header, bytes(kept), count, max_time_delta))
        if count == 0:
            return b""
        if count == header.record_count:
            return batch
        return rebuilt(header, bytes(kept), count, max_time_delta)

    def _with_horizon(
        self, header: BatchHeader, body: bytes, count: int, max_time_delta: int
    ) -> Generator[int, None, bytes]:
        """Returns a batch of these records whose `delete.retention.ms` begins now."""
        horizon_ms = min(self._now // MS + self.log.config.delete_retention_ms, UNLIMITED)
        records = bytearray()
        for chunk in chunks(body, header, count):
            for *_, encoded in chunk:
                records += shifted(encoded, header.base_timestamp - horizon_ms)
            yield RECORD_US * len(chunk)
        if self.log.emits_appends:
            offsets = {"base_offset": header.base_offset, "last_offset": header.last_offset}
            self.log.emit_event("delete_horizon", **offsets, horizon_ms=horizon_ms)
        return rebuilt(header, bytes(records), count, max_time_delta, horizon_ms)

    def _remove(self, offset: int, reason: str) -> None:
        self.removed_count += 1
        if self.log.emits_appends:
            self.log.emit_event("record_discarded", offset=offset, reason=reason)

    def _must_keep(self, header: BatchHeader) -> bool:
        """Whether the log needs this batch even without records; see the module docstring."""
        if header.base_offset == self._last_batch or header.base_offset in self._epoch_starts:
            return True
        state = self.log.producers.states.get(header.producer_id)
        if state is None:
            return False
        if not state.batches:  # only a marker has the producer's current epoch
            return header.is_control and header.producer_epoch == state.epoch
        return any(sent.last_offset == header.last_offset for sent in state.batches)

    # --- reading ---
    def _headers(self, segments: list[Segment]) -> Iterator[tuple[Segment, int, BatchHeader]]:
        """Yield each batch's segment, position and header. Raises CorruptBatch.

        The CRC does not cover offsets and lengths. They are checked here, because a copy would
        silently lose the batches after a corrupt one.
        """
        next_offset = 0
        for segment in segments:
            size_bytes, end = segment.size_bytes, 0
            next_offset = max(next_offset, segment.base_offset)
            for position, header in segment.headers():
                if not next_offset <= header.base_offset < self.log.log_end_offset:
                    raise BadDelta(f"{segment}: expected offset {next_offset}, found {header}")
                next_offset, end = header.next_offset, position + header.size_bytes
                self._io_bytes += HEADER_BYTES
                yield segment, position, header
            if end != size_bytes:
                raise BadLength(f"{segment}: the batch at position {end} is incomplete")

    def _read(self, segment: Segment, position: int, header: BatchHeader) -> bytes:
        batch = segment.log.read(position, header.size_bytes)
        check_crc(batch, 0, header)
        self._io_bytes += len(batch) - HEADER_BYTES
        return batch
