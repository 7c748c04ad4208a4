"""One member's copy of the metadata log: records, snapshots, and the history of voters.

      snapshot 0..1890        log                                    │ high watermark
      ████████████████████    ░░░░░ 1891 1892 1893 1894 1895 1896 1897 1898 1899
                              epoch  6    6    6    8    8    8  │ 8    8   flushed, or flushing

Leaders and followers write records before they are committed, so two logs may differ beyond the
high watermark. They agree up to where the follower's last epoch ends in both. The leader reports
where that is in its log (`check_position`), and the follower truncates (`truncate_after`), perhaps
more than once. In the Raft paper the leader goes back one entry at a time (§5.3); here it takes one
step for each epoch that is in only one of the logs (KIP-101, KIP-595).

Records that a snapshot covers may be deleted. The log keeps everything after the second-latest
snapshot, so a follower that lags slightly needs no snapshot. See Kafka's KafkaRaftLog.

Not done: `metadata.max.retention.bytes` and `.ms`. The metadata log keeps two snapshots.
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterable, Iterator, Sequence

from minikafka.engine.disk.files import METADATA_TOPIC, remove_later
from minikafka.engine.log.checkpoint import Emit
from minikafka.engine.log.config import UNLIMITED, LogConfig
from minikafka.engine.log.recovery import open_log
from minikafka.engine.log.retention import apply_retention
from minikafka.engine.raft.snapshots import SnapshotId, Snapshots
from minikafka.engine.raft.voters import Quorum, VoterHistory, VoterSet
from minikafka.files import Files
from minikafka.node import MS
from minikafka.record.batch import BatchHeader, batches
from minikafka.record.builder import BatchBuilder
from minikafka.record.control import ControlType, decode_control_key, encode_control_key
from minikafka.record.records import Record, decode
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.control_records import (
    KRaftVersionRecord,
    SnapshotFooterRecord,
    SnapshotHeaderRecord,
    VotersRecord,
    decode_control,
    encode_control,
)
from minikafka.wire.messages.metadata_records import (
    METADATA_VERSION,
    FeatureLevelRecord,
    encode_record,
    record_version,
)
from minikafka.wire.schema import Message
from minikafka.wire.types import Sendable

DIRECTORY = f"{METADATA_TOPIC}-0"
TOPIC_ID = bytes(15) + b"\x01"
"""The id of the `__cluster_metadata` topic, the same in every cluster."""

METADATA_LEVEL = 30
"""4.3-IV0, the default `metadata.version` if the log does not specify one."""

CONFIG = LogConfig(retention_ms=-1, segment_ms=UNLIMITED, max_message_bytes=8 << 20)
"""Records are deleted only after snapshots. Batches may be as large as those of Kafka's quorum
(`KafkaRaftClient.MAX_BATCH_SIZE_BYTES`)."""

READ_BYTES = 1 << 20
SLICE_BYTES = 1 << 18
"""About this much of a snapshot is written, or of the log is delivered, in one turn."""

REPAIR = (
    "restore it from a backup or, if the other controllers have a leader, remove all files except "
    f"quorum-state from {DIRECTORY}, so that this node fetches the metadata again"
)


class ReplicatedLog:
    """The log and its snapshots. Invariant: `log.recovery_point` is the end of the flushed log."""

    def __init__(
        self, files: Files, first: Quorum, now: int, emit: Emit = None, clean: bool = False
    ) -> None:
        """Open the log. `first` supplies the voters if the log has none. `now` is in µs.

        Raises OSError if the latest snapshot is damaged or missing. With incomplete metadata, this
        node would set logs aside, and make wrong decisions as the controller.
        """
        self.snapshots = Snapshots(files, DIRECTORY)
        oldest, latest = self.snapshots.oldest, self.snapshots.latest
        if latest and not self.snapshots.is_intact(latest):
            path = f"{files.root}/{self.snapshots.path(latest)}"
            raise OSError(errno.EIO, f"the snapshot is damaged; {REPAIR}", path)
        start = oldest.end_offset if oldest else 0
        self.log = open_log(files, DIRECTORY, CONFIG, now, emit, clean, log_start_offset=start)
        if latest and (latest.epoch > self.last_epoch or latest.end_offset > self.end_offset):
            self.log.start_anew_at(latest.end_offset, now)  # the node crashed before `install`
        covered = latest.end_offset if latest else 0
        if self.log.missing and self.log.missing[-1].stop > covered:
            why = f"a segment before offset {self.log.missing[-1].stop} is missing; {REPAIR}"
            raise OSError(errno.EIO, why, f"{files.root}/{DIRECTORY}")
        if self.log.missing:  # followers get the snapshot instead
            self.log.advance_log_start_offset(covered, "snapshot")
        if self.start_offset > covered:
            why = f"no snapshot covers the offsets below {self.start_offset}; {REPAIR}"
            raise OSError(errno.EIO, why, f"{files.root}/{DIRECTORY}")
        self.snapshots.forget_before(self.start_offset)
        self.log.flush(now)  # a process that was killed may have left records in the page cache
        self._first = first
        self.history = self._read_voters()

    @property
    def files(self) -> Files:
        return self.log.files

    @property
    def start_offset(self) -> int:
        return self.log.log_start_offset

    @property
    def end_offset(self) -> int:
        return self.log.log_end_offset

    @property
    def flushed_end_offset(self) -> int:
        return self.log.recovery_point

    @property
    def last_epoch(self) -> int:
        """The epoch of the last record, which may exist only in a snapshot; 0 if there is none."""
        if self.log.latest_epoch >= 0:
            return self.log.latest_epoch
        return self.snapshots.latest.epoch if self.snapshots.latest else 0

    # --- write ------------------------------------------------------------------------------
    def append(self, batch: bytes, epoch: int, now: int) -> int:
        """Write a batch as the leader; returns the offset of its first record."""
        offset = self.log.append(batch, now, epoch, from_client=False).base_offset
        _note_voters(self.history, batch, lambda record: record.offset + offset)
        return offset

    def append_fetched(self, data: bytes, epoch: int, now: int) -> None:
        """Append batches from the leader of `epoch`, keeping their offsets and epochs.

        Raises KafkaError CORRUPT_MESSAGE if they do not continue this log.
        """
        for position, header in batches(data):
            batch_epoch = header.partition_leader_epoch
            if header.base_offset != self.end_offset or not self.last_epoch <= batch_epoch <= epoch:
                raise KafkaError(
                    ErrorCode.CORRUPT_MESSAGE,
                    f"{header} does not continue a log that ends at {self.end_offset} "
                    f"in epoch {self.last_epoch}",
                )
            batch = bytes(data[position : position + header.size_bytes])
            self.log.append(batch, now, batch_epoch, from_client=False)
            _note_voters(self.history, batch)

    def flush(self, now: int, waits: bool) -> bool:
        """Flush the log, blocking only if `waits`. Returns whether all of it is on disk."""
        if waits:
            self.log.flush(now)
        self.log.settle(now)
        if self.log.recovery_point < self.end_offset and not self.log.flushing:
            self.log.begin_flush()
            self.log.settle(now)
        return self.log.recovery_point == self.end_offset

    # --- where two logs diverge ---------------------------------------------------------------
    def _end_of_epoch(self, epoch: int) -> tuple[int, int]:
        """The latest epoch up to `epoch` in this log, and the offset after its last record."""
        found, end_offset = self.log.end_offset_for_epoch(epoch)
        if found < 0:  # `epoch` is newer than all local epochs
            return self.last_epoch, self.end_offset
        oldest = self.snapshots.oldest
        if oldest and found == epoch and end_offset == oldest.end_offset:
            return oldest.epoch, end_offset  # `epoch` is older than all local epochs
        return found, end_offset

    def check_position(self, offset: int, epoch: int) -> SnapshotId | tuple[int, int] | None:
        """Check that a follower's log, ending at `offset` in `epoch`, is a prefix of this log.

        Returns None if it is. Otherwise, returns the snapshot that the follower must fetch, or the
        epoch and end offset to which it must truncate.
        """
        oldest, latest = self.snapshots.oldest, self.snapshots.latest
        start = self.log.log_start_offset
        if oldest and latest:
            is_before = epoch < oldest.epoch or (offset == start and epoch != oldest.epoch)
            if offset == 0 or offset < start or (start > 0 and is_before):
                return latest
        found, end_offset = self._end_of_epoch(epoch)
        return None if found == epoch and offset <= end_offset else (found, end_offset)

    def truncate_after(self, epoch: int, end_offset: int, high_watermark: int, now: int) -> None:
        """Truncate to match the leader's log, in which `epoch` ends at `end_offset`."""
        found, own_end_offset = self._end_of_epoch(epoch)
        offset = min(own_end_offset, end_offset) if found == epoch else own_end_offset
        if offset < high_watermark:
            raise AssertionError(
                f"ConsistentCommittedData: the leader diverges at {offset}, but all offsets below "
                f"{high_watermark} are committed"
            )
        self.log.truncate_to(offset, now)
        self.history.truncate(self.end_offset)

    # --- read -----------------------------------------------------------------------------------
    def read(self, offset: int, max_bytes: int) -> bytes | Sendable:
        """Records for a follower, up to the end of the log."""
        return self.log.read(offset, max_bytes).records

    def read_committed(self, offset: int, high_watermark: int) -> tuple[Iterator[Record], int]:
        """A chunk of committed metadata records from `offset` on, and the next offset."""
        found = self.log.read(offset, SLICE_BYTES, end=high_watermark).records
        data = found if isinstance(found, bytes) else found.read()
        return _state_records(data, batches(data)), offset_after(data, offset)

    def read_snapshot(self, snapshot: SnapshotId, position: int) -> tuple[Iterator[Record], int]:
        """A chunk of snapshot records, and the next position, which is unchanged at the end."""
        data, found, next_position = self.snapshots.batches(snapshot, position)
        return _state_records(data, found), next_position

    # --- snapshots ------------------------------------------------------------------------------
    def write_snapshot(
        self, end_offset: int, records: Iterable[Message], now: int
    ) -> Iterator[None]:
        """Write the state up to `end_offset` as a snapshot, one slice per step."""
        snapshot = SnapshotId(end_offset, self.log.epochs.epoch_at(end_offset - 1))
        quorum = self.history.before(end_offset)
        writer = self.snapshots.create(snapshot)
        offset = 0
        header: list[Message] = [SnapshotHeaderRecord(last_contained_log_timestamp=now // MS)]
        if quorum.kraft_version > 0:
            header += [KRaftVersionRecord(k_raft_version=quorum.kraft_version)]
            header += [quorum.voters.record()]
        writer.append(control_batch(header, now).build(0, snapshot.epoch))
        offset += len(header)
        batch = BatchBuilder()
        for value in values_of(records):
            batch.append(now // MS, None, value)
            if batch.estimated_size_bytes >= SLICE_BYTES:
                writer.append(batch.build(offset, snapshot.epoch))
                offset, batch = offset + batch.count, BatchBuilder()
                yield
        if batch.count:
            writer.append(batch.build(offset, snapshot.epoch))
        footer = control_batch([SnapshotFooterRecord()], now)
        writer.append(footer.build(offset + batch.count, snapshot.epoch))
        yield from writer.flush()
        writer.publish()

    def prune(self, now: int) -> None:
        """Delete the records covered by the second most recent snapshot."""
        kept = [each.end_offset for each in self.snapshots.ids if each.end_offset > 0][-2:]
        if len(kept) == 2:
            start = max(kept[0], self.log.log_start_offset)
            self.log.advance_log_start_offset(start, "snapshot")
            apply_retention(self.log, now, kept[1])
            self.snapshots.forget_before(start)
            self.history.forget_before(start)
        if self.log.active.size_bytes > 0:
            self.log.roll(now // MS)  # so that a later prune can delete the current segment
        self._remove_files()

    def install(self, snapshot: SnapshotId, now: int) -> None:
        """Restart the log at the end of a fetched snapshot, and delete everything before it."""
        self.log.start_anew_at(snapshot.end_offset, now)
        self.snapshots.forget_before(snapshot.end_offset)
        self.history = self._read_voters()
        self._remove_files()

    def _remove_files(self) -> None:
        for path in self.log.removals:
            remove_later(self.log.files, path)
        self.log.removals.clear()

    # --- voters ---------------------------------------------------------------------------------
    def _read_voters(self) -> VoterHistory:
        """The voters in the latest snapshot, and in the log after it."""
        history = VoterHistory(self._first)
        if self.snapshots.ids:
            snapshot, position, next_position = self.snapshots.ids[-1], -1, 0
            while position != next_position:
                position = next_position
                data, _, next_position = self.snapshots.batches(snapshot, position)
                _note_voters(history, data, lambda record: snapshot.end_offset - 1)
        offset = self.log.log_start_offset
        while offset < self.end_offset:
            found = self.log.read(offset, READ_BYTES).records
            data = found if isinstance(found, bytes) else found.read()
            _note_voters(history, data)
            offset = offset_after(data, offset)
        return history

    def close(self, now: int) -> None:
        self.log.close(now)


def control_batch(messages: Sequence[Message], now: int) -> BatchBuilder:
    """A batch of control records."""
    batch = BatchBuilder(control=True)
    for message in messages:
        key = encode_control_key(ControlType(message.API_KEY))
        batch.append(now // MS, key, encode_control(message))
    return batch


def _note_voters(
    history: VoterHistory,
    data: bytes,
    offset_of: Callable[[Record], int] = lambda record: record.offset,
) -> None:
    """Add the voter sets from the control records in `data` to the history."""
    for position, header in batches(data):
        if not header.is_control:
            continue
        for record in decode(data, position, header, check_crc=False):
            message = decode_control(decode_control_key(record.key), record.value or b"")
            offset, latest = offset_of(record), history.latest
            if isinstance(message, KRaftVersionRecord):
                history.add(Quorum(offset, message.k_raft_version, latest.voters))
            elif isinstance(message, VotersRecord):
                history.add(Quorum(offset, latest.kraft_version, VoterSet.of(message)))


def values_of(records: Iterable[Message], level: int = METADATA_LEVEL) -> Iterator[bytes]:
    """Encode metadata records. Each starts with three varints: frame version, type and version.

    `level` is the `metadata.version` to write, until a record changes it. Nodes running older
    releases can read records of a lower level.

    Kafka's own `kafka-dump-log --cluster-metadata-decoder` prints them.
    """
    for record in records:
        if type(record) is FeatureLevelRecord and record.name == METADATA_VERSION:
            level = record.feature_level
        yield encode_record(record, record_version(record, level))


def offset_after(data: bytes, offset: int) -> int:
    """The offset after the last complete batch; `offset` if there is none."""
    for _, header in batches(data):
        offset = header.next_offset
    return offset


def _state_records(data: bytes, found: Iterable[tuple[int, BatchHeader]]) -> Iterator[Record]:
    """Decode metadata records lazily, because the node that wrote them already has them."""
    return (
        record
        for position, header in found
        if not header.is_control  # control records belong to the quorum, not to the metadata
        for record in decode(data, position, header)
    )
