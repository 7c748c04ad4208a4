"""Segments: a partition's log, in Kafka's files.

A log is a sequence of *batches*. A batch's header has its first offset, its size and a checksum. It
also says which producer has sent it, and under which of the partition's leaders (the *leader
epoch*); only the later files need those two. The leader fills in the offset and the epoch. The rest
is stored as the producer built it, and readers get it as it is stored. The log is cut into files,
which are named after their first offsets:

      orders-0/00000000000000000000.log   ▐0-4▌▐5-6▌▐7-11▌▐12▌▐13-19▌     closed
      orders-0/00000000000000000020.log   ▐20-22▌▐23-2…                   active: may be torn
                                           ▲            ▲
                             the index knows a position every 4 kB; a read walks on from there

**The files are the only truth.** The index, the epochs and the producers are notes that `remember`
takes of each batch, and `recover` takes them again after a restart or a truncation. The log ends
before the first batch that is not intact. Bytes that are cut off move to the folder `cut_off`.

Differs: each batch is flushed, so a crash loses at most the batch that was being written. By
default, a write to Kafka waits for a flush only in the metadata log. That is faster, and relies on
the copies on other machines.
Not done: rolling by time (engine/log/segment.py), retention (engine/log/retention.py) and
compaction (engine/log/cleaner.py), so a log only grows.
Not done: index files and checkpoints, so a recovery reads the whole log (engine/log/recovery.py).
Not done: a time index (engine/log/timestamps.py), so a search by time reads each earlier header.
"""

import json
import re
from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

from minikafka.files import File
from minikafka.node import NEVER, Node
from minikafka.record.batch import (
    HEADER_BYTES,
    BatchHeader,
    batches,
    check_crc,
    read_header,
    verify,
)
from minikafka.record.builder import BatchBuilder
from minikafka.record.errors import CorruptBatch
from minikafka.record.records import Record, records_in
from minikafka.wire.errors import ErrorCode, KafkaError

INDEX_INTERVAL_BYTES = 4_096
MEGABYTE = 2**20
MAX_BATCH_BYTES = MEGABYTE + 12  # message.max.bytes

Entry = tuple[str, Any]
"""A record in one of the brokers' own logs: its kind, and a value that JSON can store."""


@dataclass(frozen=True)
class Config:
    """A broker's configs, with Kafka's names and defaults. This file needs only the first."""

    log_segment_bytes: int = 1024 * MEGABYTE
    num_partitions: int = 1
    default_replication_factor: int = 1
    min_insync_replicas: int = 1
    replica_lag_time_max_ms: int = 30_000
    controller_quorum_fetch_timeout_ms: int = 2_000
    broker_session_timeout_ms: int = 9_000


class IndexEntry(NamedTuple):
    offset: int  # of a batch's first record
    position: int  # of that batch in its file, in bytes


class EpochStart(NamedTuple):
    offset: int  # of the first record of that leader epoch
    epoch: int


class EpochEnd(NamedTuple):
    epoch: int
    end_offset: int  # after the last record of that leader epoch


class Segment:
    """One file of a log, and a sparse index of it."""

    def __init__(self, file: File, base_offset: int) -> None:
        self.file = file
        self.base_offset = base_offset  # of its first record
        self.size_bytes = 0  # of its whole batches
        self.index = [IndexEntry(base_offset, position=0)]  # has only some of the batches

    def headers(self, position: int) -> Iterator[tuple[int, BatchHeader]]:
        """Walk from the batch at this position to the end of the file."""
        while position < self.file.size_bytes:
            header = read_header(self.file.read(position, HEADER_BYTES))
            yield position, header
            position += header.size_bytes

    def position_of(self, offset: int) -> int:
        """Where the first batch begins that has this offset or a later one."""
        # Jump to the last entry of the index that is not beyond the offset, and walk from there.
        after = bisect_right(self.index, offset, key=lambda entry: entry.offset)
        nearest = self.index[max(after - 1, 0)]
        for position, header in self.headers(nearest.position):
            if header.last_offset >= offset:
                return position
        return self.size_bytes


class Log:
    """One broker's copy of one partition."""

    def __init__(
        self, node: Node, topic: str, index: int, config: Config, has_copies: bool = False
    ) -> None:
        self.node = node
        self.topic = topic
        self.index = index  # the partition's number within its topic
        self.config = config
        self.has_copies = has_copies  # other brokers can replace what it loses
        self.path = f"{topic}-{index}"  # its folder
        self.segments: list[Segment] = []  # the last one is *active*: it takes the appends
        self.end_offset = 0  # the offset of the next record
        self.last_epoch = -1  # the leader epoch of the last batch
        self.epoch_starts: list[EpochStart] = []  # the places where the leader epoch changes
        self.epoch_ends: dict[int, int] = {}  # the offset where each leader epoch ends
        # The last five batches of each producer, by its id. broker.py looks for retries there.
        self.producers: dict[int, deque[BatchHeader]] = defaultdict(lambda: deque(maxlen=5))
        node.files.make_directory(self.path)
        self.recover()
        if self.end_offset == 0:  # the pictures must know if a restart has lost everything
            node.add_report("log_empty", topic=topic, partition=index)

    def emit(self, kind: str, **fields: object) -> None:
        """Record an event in the trace, which the pictures are drawn from."""
        self.node.emit(kind, topic=self.topic, partition=self.index, **fields)

    def append(self, batch: bytes | bytearray) -> None:
        """Add a batch that begins at `end_offset`."""
        active = self.segments[-1]
        is_full = self.node.rules.rolls(
            size_bytes=active.size_bytes,
            batch_bytes=len(batch),
            segment_bytes=self.config.log_segment_bytes,
            age_ms=0,  # here, only its size ends a segment
            segment_ms=NEVER,
            is_index_full=False,
        )
        if is_full and active.size_bytes > 0:
            active = self.open_segment()
            self.emit("roll", base_offset=self.end_offset)
        active.file.append(batch)
        active.file.flush()
        header = read_header(batch)
        self.remember(header)
        self.emit(
            "append",
            base_offset=header.base_offset,
            last_offset=header.last_offset,
            size_bytes=len(batch),
            leader_epoch=self.last_epoch,
        )

    def remember(self, header: BatchHeader) -> None:
        """Take note of the batch at the end of the last segment."""
        # The checksum covers neither the offset nor the epoch, so look for damage in them here.
        if header.base_offset != self.end_offset:
            raise CorruptBatch(f"the batch begins at {header.base_offset}, not {self.end_offset}")
        is_older = header.partition_leader_epoch < self.last_epoch
        if is_older and self.has_copies:  # epochs matter only for comparing copies
            raise CorruptBatch("the batch has an older leader epoch than the one before it")
        if header.partition_leader_epoch != self.last_epoch:
            self.epoch_starts.append(EpochStart(header.base_offset, header.partition_leader_epoch))
        active = self.segments[-1]
        position = active.size_bytes
        if position - active.index[-1].position >= INDEX_INTERVAL_BYTES:
            active.index.append(IndexEntry(header.base_offset, position))
        active.size_bytes += header.size_bytes
        self.end_offset = header.next_offset
        self.last_epoch = header.partition_leader_epoch
        self.epoch_ends[self.last_epoch] = self.end_offset
        self.producers[header.producer_id].append(header)

    def read(self, offset: int, end_offset: int, max_bytes: int) -> bytes:
        """The batches from `offset` up to `end_offset`, as far as they are in one segment.

        The last one may be cut off at `max_bytes`, and the reader fetches it again. The first one
        is always whole, or a large batch would block its readers for ever (KIP-74).
        """
        if offset >= end_offset or max_bytes <= 0:
            return b""
        after = bisect_right(self.segments, offset, key=lambda segment: segment.base_offset)
        segment = self.segments[after - 1]
        start = segment.position_of(offset)
        end = segment.position_of(end_offset)
        _, first_batch = next(segment.headers(start))
        limit = max(max_bytes, first_batch.size_bytes)
        return segment.file.read(start, min(end - start, limit))

    def read_intact(self, offset: int, end_offset: int, max_bytes: int) -> bytes:
        """Like `read`, but it raises OSError if a batch has changed since it was written."""
        if offset >= end_offset or max_bytes <= 0:
            return b""
        # With a damaged header, `read` finds a wrong batch, or its `next` raises StopIteration.
        with suppress(CorruptBatch, StopIteration):
            data = self.read(offset, end_offset, max_bytes)
            first = read_header(data).base_offset
            # If the offset lies inside a batch, a damaged header may have led to the wrong one.
            # A read from that batch's own first offset must give the same bytes.
            is_right_batch = first == offset or data == self.read(first, end_offset, max_bytes)
            if first <= offset and is_right_batch and self.is_intact(data, first):
                return data
        raise self.damage_error(offset)

    def is_intact(self, data: bytes, offset: int) -> bool:
        """Whether these are the batches from this offset on. A bad checksum raises CorruptBatch."""
        next_offset = offset
        for position, header in batches(data):
            check_crc(data, position, header)
            epoch = self.epoch_at(next_offset)
            if header.base_offset != next_offset or header.partition_leader_epoch != epoch:
                return False
            next_offset = header.next_offset
        return next_offset > offset  # at least one batch is whole

    def epoch_at(self, offset: int) -> int:
        """The leader epoch in which this offset was written."""
        after = bisect_right(self.epoch_starts, offset, key=lambda start: start.offset)
        return self.epoch_starts[after - 1].epoch

    def damage_error(self, offset: int) -> OSError:
        """The error that stops the broker."""
        text = f"{self.node.files.root}/{self.path} is damaged at or after offset {offset}"
        if self.has_copies:
            text += "; restart this broker, so that it cuts off the damage"
        return OSError(text)

    def entries(self, offset: int, end_offset: int) -> Iterator[Entry]:
        """Decode the batches between two offsets. `batch_of` must have built them."""
        while True:
            records = records_in(self.read_intact(offset, end_offset, MEGABYTE))
            if not records:
                return
            for record in records:
                yield json.loads(record.value or b"")
            offset = records[-1].offset + 1

    def first_record_since(self, timestamp: int) -> Record | None:
        """The first record with this timestamp or a later one. Timestamps may be in any order."""
        next_offset = 0
        for segment in self.segments:
            for position, header in segment.headers(position=0):
                if header.base_offset != next_offset:
                    break
                if header.max_timestamp >= timestamp:
                    batch = segment.file.read(position, header.size_bytes)
                    check_crc(batch, position=0, header=header)
                    for record in records_in(batch):
                        if record.timestamp >= timestamp:
                            return record
                next_offset = header.next_offset
        if next_offset != self.end_offset:
            raise CorruptBatch(f"a header near offset {next_offset} is damaged")
        return None

    def end_of_epoch(self, epoch: int) -> EpochEnd:
        """Find the latest leader epoch up to `epoch`, and its end. partitions.py needs this."""
        known = [own for own in self.epoch_ends if own <= epoch]
        if not known:
            return EpochEnd(epoch=-1, end_offset=0)
        latest = max(known)
        return EpochEnd(latest, self.epoch_ends[latest])

    def truncate(self, offset: int) -> None:
        """Remove the batch that has this offset, and all later ones."""
        for segment in reversed(self.segments):
            self.cut_off(segment.file, segment.position_of(offset))
            segment.file.flush()
        kept_bytes = sum(segment.file.size_bytes for segment in self.segments)
        self.recover()
        intact_bytes = sum(segment.size_bytes for segment in self.segments)
        if intact_bytes < kept_bytes:  # `recover` has found damage before the cut
            raise self.damage_error(self.end_offset)
        self.emit("truncate", offset=self.end_offset)

    def recover(self) -> None:
        """Forget the notes, and take them again from the files, as far as those are intact."""
        self.segments.clear()
        self.end_offset = 0
        self.last_epoch = -1
        self.epoch_starts.clear()
        self.epoch_ends.clear()
        self.producers.clear()
        files = self.node.files
        for name in files.list(self.path):
            if not re.fullmatch(r"\d+\.log", name):
                continue
            base_offset = int(name.removesuffix(".log"))
            if base_offset == self.end_offset:
                self.recover_segment(self.open_segment())
                continue
            # There is a gap before this file. If the file is empty, `truncate` has left it over.
            # Otherwise records are missing, and only another copy can replace them.
            file = files.open(f"{self.path}/{name}")
            if file.size_bytes > 0 and not self.has_copies:
                raise OSError(f"{files.root}/{self.path} is damaged at offset {self.end_offset}")
            self.cut_off(file, position=0)
            files.remove(f"{self.path}/{name}")
        if not self.segments:
            self.open_segment()
        active = self.segments[-1]
        self.cut_off(active.file, position=active.size_bytes)
        active.file.flush()  # the process may have died between an append and its flush

    def recover_segment(self, segment: Segment) -> None:
        """Take note of the segment's batches, and stop at the first that is not intact."""
        with suppress(CorruptBatch):
            for position, header in segment.headers(position=0):
                batch = segment.file.read(position, header.size_bytes)
                check_crc(batch, position=0, header=header)
                self.remember(header)

    def cut_off(self, file: File, position: int) -> None:
        """Move the bytes after `position` into the folder `cut_off/`, so that none is destroyed."""
        rest = file.read(position, file.size_bytes - position)
        if not rest:
            return
        files = self.node.files
        files.make_directory("cut_off")
        number = len(files.list("cut_off")) + 1
        path = f"cut_off/{number}-{self.path[-200:]}"  # a file's name has at most 255 bytes
        files.replace(path, rest)
        file.truncate(position)
        self.emit("cut_off", size_bytes=len(rest), moved_to=path)

    def open_segment(self) -> Segment:
        """Open or create the file that begins at `end_offset`, and make it the active segment."""
        file = self.node.files.open(f"{self.path}/{self.end_offset:020}.log")
        segment = Segment(file, self.end_offset)
        self.segments.append(segment)
        return segment


def checked_batch(data: bytes | None) -> bytearray:
    """A copy of what a producer has sent for a partition. It must be one intact, ordinary batch."""
    batch = bytearray(data or b"")
    if len(batch) > MAX_BATCH_BYTES:
        raise KafkaError(ErrorCode.MESSAGE_TOO_LARGE)
    try:
        header = read_header(batch)
        verify(batch, position=0, header=header)
    except CorruptBatch as error:
        raise KafkaError(ErrorCode.CORRUPT_MESSAGE) from error
    is_one_batch = header.size_bytes == len(batch)
    belongs_to_transaction = header.is_transactional or header.is_control
    if not is_one_batch or belongs_to_transaction:
        raise KafkaError(ErrorCode.INVALID_RECORD)
    return batch


def batch_of(entries: Iterable[Entry], timestamp: int) -> bytearray:
    """A batch for one of the brokers' own logs, with a record for each entry."""
    builder = BatchBuilder()
    for entry in entries:
        builder.append(timestamp, key=None, value=json.dumps(entry).encode())
    return bytearray(builder.build())
