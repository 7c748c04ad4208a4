"""Decodes fetched bytes into the records that poll returns.

    bytes   ▐ batch 0-9 ▌▐ batch 10-19 ▌▐ batch 20-2      fetched from offset 13
    poll      skipped     13 … 19                         the last batch is incomplete

A broker sends slices of its files, so the bytes begin with the batch that holds the requested
offset, and may end in the middle of another batch. Records before the offset are dropped, and the
incomplete batch is fetched again.

A batch is decoded when its first record is needed, so with max.poll.records = 500, a fetched
megabyte does not become a million objects at once. Control batches (transaction markers) have no
records for the program. They only advance the position.

With read_committed the broker sends records up to the last stable offset, before which every
transaction has ended. The response also lists where aborted transactions begin:

    aborted   producer 7 from 11
    bytes     ▐ 7: 11-12 ▌▐ 8: 13 ▌▐ 7: 14 ▌▐ 7: ABORT ▌▐ 7: 16 ▌
    poll        skipped     13      skipped              16

From that offset on, this producer's batches are skipped until its ABORT marker.

The CRC does not cover a batch's base offset. A damaged one would move the position, so that records
are read again or skipped. A batch therefore counts as corrupt if it is out of order, or if it
leaves a gap and reaches the high watermark. Any other gap looks like the result of compaction.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable
from itertools import repeat
from math import inf
from typing import NamedTuple

from minikafka.engine.client.arguments import TopicPartition
from minikafka.record.batch import BatchHeader, Buffer, batches, check_crc
from minikafka.record.control import ControlType, decode_control_key
from minikafka.record.errors import CorruptBatch, RecordError
from minikafka.record.records import Header, decode_columns
from minikafka.wire.errors import ErrorCode, KafkaError


class ConsumerRecord(NamedTuple):
    """A record returned by `Consumer.poll`.

    `timestamp_type` is 0 if the producer set the timestamp (`CreateTime`), and 1 if the broker did
    (`LogAppendTime`).

    `leader_epoch` is -1 if unknown. If you store offsets outside Kafka, store the epoch too and
    pass it to `Consumer.seek`, so that the consumer can detect log truncation (KIP-320).
    """

    topic: str
    partition: int
    offset: int
    timestamp_ms: int
    timestamp_type: int
    key: bytes | None
    value: bytes | None
    headers: tuple[Header, ...] = ()
    leader_epoch: int = -1


_new: Callable[[type[ConsumerRecord], tuple[object, ...]], ConsumerRecord] = tuple.__new__
"""Creates a record without calling `ConsumerRecord.__new__`, which takes twice as long."""


class Fetched:
    """One partition's fetched batches, and the decoded records of the current batch."""

    __slots__ = (
        "_aborted", "_at", "_batches", "_buffer", "_check_crcs", "_end", "_misplaced", "_records",
        "_skipping", "arrival", "epoch", "position", "tp",
    )  # fmt: skip

    def __init__(
        self,
        tp: TopicPartition,
        position: int,
        buffer: Buffer,
        check_crcs: bool,
        aborted: Iterable[tuple[int, int]] = (),
        high_watermark: float = inf,
    ) -> None:
        """`position` is the requested offset. Raises RecordError if the first batch is corrupt.

        `aborted` lists the first offset and the producer id of each aborted transaction.
        """
        self.tp = tp
        self.arrival: int | None = None  # the id of the response's event, if there is a trace
        self.position = position  # the offset of the next record to return
        self.epoch = -1  # the previous record's leader epoch
        self._aborted = deque(sorted(aborted))  # aborted transactions not yet reached
        self._skipping: set[int] = set()  # producers in the middle of an aborted transaction
        self._buffer = buffer
        self._batches: deque[tuple[int, BatchHeader]] = deque()
        self._misplaced: BatchHeader | None = None  # the batch with a damaged base offset
        try:
            self._find_batches(high_watermark)
        except RecordError:
            if not self._batches:
                raise  # a later corrupt batch is left for the next fetch
        self._check_crcs = check_crcs
        self._records: list[ConsumerRecord] = []  # from the current batch
        self._at = 0
        self._end = position  # the offset after that batch

    def _find_batches(self, high_watermark: float) -> None:
        """List the batches from the position on, up to the first that has a wrong offset."""
        end, after_gap = -inf, None  # of the previous batch
        for at, header in batches(self._buffer):
            base_offset, next_offset = header.base_offset, header.next_offset
            has_gap = base_offset > end and base_offset > self.position
            if base_offset < end or (has_gap and next_offset > high_watermark):
                self._misplaced = (after_gap if base_offset < end else None) or header
                self._batches.append((at, header))
                return
            if next_offset > self.position:
                self._batches.append((at, header))
            end, after_gap = next_offset, header if has_gap else None

    @property
    def last_offset(self) -> int:
        """The last offset of the last batch. -1 if nothing is left."""
        return self._batches[-1][1].last_offset if self._batches else -1

    @property
    def is_empty(self) -> bool:
        return self._at == len(self._records) and not self._batches

    def take(self, count: int) -> list[ConsumerRecord]:
        """Return the next `count` records, or fewer if the data runs out.

        Raises KafkaError(CORRUPT_MESSAGE) for a corrupt batch, once all earlier records have been
        returned. `position` then stays before that batch.
        """
        taken: list[ConsumerRecord] = []
        while len(taken) < count:
            if self._at == len(self._records):
                if not self._batches:
                    break
                try:
                    self._open_batch()
                except RecordError as error:
                    if taken:
                        break
                    why = f"{self.tp} at offset {self.position}: {error}"
                    raise KafkaError(ErrorCode.CORRUPT_MESSAGE, why) from error
            some = self._records[self._at : self._at + count - len(taken)]
            self._at += len(some)
            taken += some
            # After the last record of a batch, the position is the end of the batch. That can be
            # higher than the next offset: compaction removes records but preserves the batch's end
            # offset.
            self.position = self._end if self._at == len(self._records) else some[-1].offset + 1
        return taken

    def _open_batch(self) -> None:
        """Decode the next batch."""
        at, header = self._batches[0]
        if header is self._misplaced:
            raise CorruptBatch(f"{header} is out of order, so its base offset is damaged")
        if self._check_crcs:  # even for skipped batches: the "skip" bit itself may be corrupt
            check_crc(self._buffer, at, header)
        skipped = self._is_aborted(at, header) or header.is_control
        records = [] if skipped else self._decode(at, header)
        self._batches.popleft()
        self._records = records
        self._at = 0
        self._end = header.next_offset
        self.epoch = header.partition_leader_epoch

    def _is_aborted(self, at: int, header: BatchHeader) -> bool:
        while self._aborted and self._aborted[0][0] <= header.last_offset:
            self._skipping.add(self._aborted.popleft()[1])
        producer = header.producer_id
        if producer not in self._skipping:
            return False
        if header.is_control and self._control_type(at, header) is ControlType.ABORT:
            self._skipping.remove(producer)
        return header.is_transactional

    def _control_type(self, at: int, header: BatchHeader) -> ControlType:
        keys = decode_columns(self._buffer, at, header, check_crc=False)[2]
        return decode_control_key(keys[0] if keys else None)

    def _decode(self, at: int, header: BatchHeader) -> list[ConsumerRecord]:
        columns = decode_columns(self._buffer, at, header, check_crc=False)
        offsets, timestamps, keys, values, headers = columns
        if len(offsets) == 1 and offsets[0] >= self.position:  # the iterators would cost more
            name, index = self.tp
            only = (
                name, index, offsets[0], timestamps[0], header.timestamp_type, keys[0], values[0],
                headers[0], header.partition_leader_epoch,
            )  # fmt: skip
            return [_new(ConsumerRecord, only)]
        topic, partition = map(repeat, self.tp)
        kind, epoch = repeat(header.timestamp_type), repeat(header.partition_leader_epoch)
        fields = topic, partition, offsets, timestamps, kind, keys, values, headers, epoch
        records = list(map(_new, repeat(ConsumerRecord), zip(*fields, strict=False)))
        if header.base_offset < self.position:  # the position is in the middle of the batch
            del records[: bisect_left(offsets, self.position)]
        return records
