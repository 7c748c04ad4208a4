"""Segments: a partition's log, in Kafka's files.

A log is a sequence of *batches*. Each is stored as the producer built it, and sent to readers as it
is stored. Its header has its first offset, its size and a checksum. It also says which producer
has sent it, and under which of the partition's leaders (the *leader epoch*); only the later files
need those two. The log is cut into files, which are named after their first offsets:

      orders-0/00000000000000000000.log   ▐0-4▌▐5-6▌▐7-11▌▐12▌▐13-19▌     closed
      orders-0/00000000000000000020.log   ▐20-22▌▐23-2…                   active: may be torn
                                           ▲            ▲
                             the index knows a position every 4 kB; a read walks on from there

**The files are the only truth.** The index, the epochs and the producers are notes that `remember`
takes of each batch, and `recover` takes them again after a restart or a truncation.

Differs: each batch is flushed, so a crash loses at most the batch that was being written. Kafka
flushes only its metadata log. It is faster that way, and relies on the copies on other machines.
Not done: rolling by time (engine/log/segment.py), retention (engine/log/retention.py) and
compaction (engine/log/cleaner.py), so a log only grows.
Not done: index files and checkpoints, so a recovery reads the whole log (engine/log/recovery.py).
"""

import json
from bisect import bisect_right
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from minikafka.files import File
from minikafka.node import NEVER, Node
from minikafka.record.batch import HEADER_BYTES, BatchHeader, check_crc, read_header, verify
from minikafka.record.builder import BatchBuilder
from minikafka.record.errors import CorruptBatch
from minikafka.record.records import records_in
from minikafka.wire.errors import ErrorCode, KafkaError

INDEX_INTERVAL_BYTES = 4_096


@dataclass(frozen=True)
class Config:
    """A broker's configs, with Kafka's names and defaults. This file needs only the first."""

    log_segment_bytes: int = 1 << 30
    num_partitions: int = 1
    default_replication_factor: int = 1
    min_insync_replicas: int = 1
    replica_lag_time_max_ms: int = 30_000
    controller_quorum_fetch_timeout_ms: int = 2_000
    broker_session_timeout_ms: int = 9_000


class Segment:
    """One file of a log, and a sparse index of it."""

    def __init__(self, file: File, base_offset: int) -> None:
        self.file, self.base_offset = file, base_offset
        self.size_bytes = 0  # of its whole batches
        self.index = [(base_offset, 0)]  # the offset and the position of some batches

    def headers(self, position: int) -> Iterator[tuple[int, BatchHeader]]:
        """Walk from the batch at this position to the end of the file."""
        while position < self.file.size_bytes:
            header = read_header(self.file.read(position, HEADER_BYTES))
            yield position, header
            position += header.size_bytes

    def position_of(self, offset: int) -> int:
        """Where the first batch begins that has this offset or a later one."""
        nearest = bisect_right(self.index, offset, key=lambda entry: entry[0]) - 1
        for position, header in self.headers(self.index[max(nearest, 0)][1]):
            if header.last_offset >= offset:
                return position
        return self.size_bytes


class Log:
    """One broker's copy of one partition. `end_offset` is the offset of the next record."""

    def __init__(self, node: Node, topic: str, index: int, config: Config) -> None:
        self.node, self.topic, self.index, self.config = node, topic, index, config
        self.path = f"{topic}-{index}"
        node.files.make_directory(self.path)
        self.recover()

    def emit(self, kind: str, **fields: object) -> None:
        """Record an event in the trace, which the pictures are drawn from."""
        self.node.emit(kind, topic=self.topic, partition=self.index, **fields)

    def append(self, batch: bytes | bytearray) -> None:
        """Add a batch that begins at `end_offset`."""
        header, active = read_header(batch), self.segments[-1]
        size_bytes, limit = active.size_bytes, self.config.log_segment_bytes
        # The other arguments say that neither its age nor its index ends a segment.
        if size_bytes and self.node.rules.rolls(size_bytes, len(batch), 0, False, limit, NEVER):
            active = self.open_segment()
            self.emit("roll", base_offset=self.end_offset)
        active.file.append(batch)
        active.file.flush()
        self.remember(header)
        offsets = {"base_offset": header.base_offset, "last_offset": header.last_offset}
        self.emit("append", **offsets, size_bytes=len(batch), leader_epoch=self.last_epoch)

    def remember(self, header: BatchHeader) -> None:
        """Take note of the batch at the end of the last segment."""
        active = self.segments[-1]
        if active.size_bytes - active.index[-1][1] >= INDEX_INTERVAL_BYTES:
            active.index.append((header.base_offset, active.size_bytes))
        active.size_bytes += header.size_bytes
        self.end_offset, self.last_epoch = header.next_offset, header.partition_leader_epoch
        self.epoch_ends[self.last_epoch] = self.end_offset
        self.producers[header.producer_id].append(header)

    def end_of_epoch(self, epoch: int) -> tuple[int, int]:
        """For partitions.py: the latest leader epoch up to this one, and the offset of its end."""
        return max((each for each in self.epoch_ends.items() if each[0] <= epoch), default=(-1, 0))

    def history_of(self, new: BatchHeader) -> tuple[int, int, int | None]:
        """For broker.py: the `producer_epoch` of a batch's producer, and its next sequence number.

        The third value is the offset of that very batch, if it is among the producer's last five.
        """
        if not (known := self.producers.get(new.producer_id)):
            return -1, 0, None
        alike = [old for old in known if old.record_count == new.record_count]
        offsets = {(old.producer_epoch, old.base_sequence): old.base_offset for old in alike}
        offset = offsets.get((new.producer_epoch, new.base_sequence))
        return known[-1].producer_epoch, (known[-1].last_sequence + 1) % 2**31, offset

    def read(self, offset: int, end_offset: int, max_bytes: int) -> bytes:
        """The batches from `offset` up to `end_offset`, as far as they are in one segment.

        The last one may be cut off at `max_bytes`, and the reader fetches it again. The first one
        is always whole, or a large batch would block its readers for ever (KIP-74).
        """
        if offset >= end_offset or max_bytes <= 0:
            return b""
        later = bisect_right(self.segments, offset, key=lambda segment: segment.base_offset)
        segment = self.segments[later - 1]
        start, end = segment.position_of(offset), segment.position_of(end_offset)
        _, first = next(segment.headers(start))
        return segment.file.read(start, min(end - start, max(max_bytes, first.size_bytes)))

    def entries(self, offset: int, end_offset: int) -> Iterator[tuple[str, Any]]:
        """Decode the batches between two offsets. `batch_of` must have built them."""
        while records := records_in(self.read(offset, end_offset, 1 << 20)):
            yield from (json.loads(record.value or b"") for record in records)
            offset = records[-1].offset + 1

    def truncate(self, offset: int) -> None:
        """Remove the batch that has this offset, and all later ones."""
        for segment in reversed(self.segments):
            segment.file.truncate(segment.position_of(offset))
            segment.file.flush()
        self.recover()
        self.emit("truncate", offset=self.end_offset)

    def recover(self) -> None:
        """Read the files, and cut off a batch that a crash has left half written."""
        self.segments: list[Segment] = []
        self.end_offset, self.last_epoch = 0, -1
        self.epoch_ends: dict[int, int] = {}
        self.producers: dict[int, deque[BatchHeader]] = defaultdict(lambda: deque(maxlen=5))
        files = self.node.files
        for name in [name for name in files.list(self.path) if name.endswith(".log")]:
            if int(name.removesuffix(".log")) == self.end_offset:
                self.recover_segment(self.open_segment())
            elif files.open(f"{self.path}/{name}").size_bytes == 0:
                files.remove(f"{self.path}/{name}")  # left by `truncate`
            else:
                raise OSError(f"{files.root}/{self.path} is damaged at offset {self.end_offset}")
        active = self.segments[-1] if self.segments else self.open_segment()
        active.file.truncate(active.size_bytes)
        active.file.flush()  # the process may have died between an append and its flush

    def recover_segment(self, segment: Segment) -> None:
        with suppress(CorruptBatch):  # the log ends before the first batch that is not intact
            for position, header in segment.headers(0):
                check_crc(segment.file.read(position, header.size_bytes), 0, header)
                self.remember(header)

    def open_segment(self) -> Segment:
        file = self.node.files.open(f"{self.path}/{self.end_offset:020}.log")
        self.segments.append(Segment(file, self.end_offset))
        return self.segments[-1]


def checked_batch(data: bytes | None) -> bytearray:
    """A copy of what a producer has sent for a partition. It must be one intact, ordinary batch."""
    batch = bytearray(data or b"")
    try:
        header = read_header(batch)
        verify(batch, 0, header)
    except CorruptBatch as error:
        raise KafkaError(ErrorCode.CORRUPT_MESSAGE) from error
    if header.size_bytes != len(batch) or header.is_control or header.is_transactional:
        raise KafkaError(ErrorCode.INVALID_RECORD)
    return batch


def batch_of(entries: Iterable[tuple[str, object]], timestamp: int) -> bytearray:
    """A batch for one of the brokers' own logs. An entry is a kind and a value, stored as JSON."""
    builder = BatchBuilder()
    for entry in entries:
        builder.append(timestamp, None, json.dumps(entry).encode())
    return bytearray(builder.build())
