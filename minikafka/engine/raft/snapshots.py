"""Metadata snapshots, which replace old log records with the state that they produced (KIP-630).

      00000000000000001891-0000000006.checkpoint     covers the offsets 0 to 1890;
                                                     the last of them was written in epoch 6
      offset 0   SnapshotHeader, KRaftVersion, KRaftVoters       a control batch
             3   the records that build this state from an empty image
             …
             n   SnapshotFooter                                  a control batch

A file is written under a temporary name (`.part`) and renamed once it is flushed, so a file with
the final name is complete. In the Raft paper (§7), the leader sends the snapshot; here the follower
fetches it in chunks and at its own pace, as it does with the log.

`00000000000000000000-0000000000.checkpoint` is special: `format` writes it, and it contains only
the initial voters. It is never sent to other nodes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from minikafka.engine.disk.files import flush_later
from minikafka.files import Files
from minikafka.record.batch import HEADER_BYTES, BatchHeader, batches, check_crc, read_header
from minikafka.record.control import ControlType, decode_control_key
from minikafka.record.errors import RecordError
from minikafka.record.records import decode
from minikafka.wire.types import Sendable

SUFFIX = ".checkpoint"
PART_SUFFIX = ".checkpoint.part"
_NAME = re.compile(r"([0-9]{20})-([0-9]{10})\.checkpoint")

READ_BYTES = 1 << 20


class SnapshotId(NamedTuple):
    """A snapshot covers all offsets below `end_offset`. The last of them belongs to `epoch`."""

    end_offset: int
    epoch: int

    @property
    def name(self) -> str:
        return f"{self.end_offset:020d}-{self.epoch:010d}"


class Snapshots:
    """The complete snapshots in the log's directory. Invariant: `ids` is sorted."""

    def __init__(self, files: Files, directory: str) -> None:
        self.files = files
        self.directory = directory
        self.ids: list[SnapshotId] = []
        files.make_directory(directory)
        for name in files.list(directory):
            if name.endswith(PART_SUFFIX):
                files.remove(f"{directory}/{name}")
            elif found := _NAME.fullmatch(name):
                self.ids.append(SnapshotId(int(found[1]), int(found[2])))

    @property
    def latest(self) -> SnapshotId | None:
        """The newest snapshot, unless it contains only the initial voters."""
        return self.ids[-1] if self.ids and self.ids[-1].end_offset > 0 else None

    @property
    def oldest(self) -> SnapshotId | None:
        """The snapshot that ends where the log begins."""
        return next((each for each in self.ids if each.end_offset > 0), None)

    def path(self, snapshot: SnapshotId, suffix: str = SUFFIX) -> str:
        return f"{self.directory}/{snapshot.name}{suffix}"

    def size_bytes(self, snapshot: SnapshotId) -> int:
        return self.files.open(self.path(snapshot)).size_bytes

    def slice(self, snapshot: SnapshotId, position: int, count: int) -> bytes | Sendable:
        return self.files.open(self.path(snapshot)).slice(position, count)

    def batches(
        self, snapshot: SnapshotId, position: int
    ) -> tuple[bytes, list[tuple[int, BatchHeader]], int]:
        """Read batches from `position`: their bytes, their positions, and the next position.

        Returns no batches at the end of the file.
        """
        file = self.files.open(self.path(snapshot))
        data = file.read(position, READ_BYTES)
        if len(data) >= HEADER_BYTES and read_header(data).size_bytes > len(data):
            data = file.read(position, read_header(data).size_bytes)
        found = list(batches(data))
        end = found[-1][0] + found[-1][1].size_bytes if found else 0
        return data, found, position + end

    def is_intact(self, snapshot: SnapshotId) -> bool:
        """Whether all batches have a valid CRC, and the last one is the footer."""
        position, has_footer = 0, False
        try:
            while True:
                data, found, position = self.batches(snapshot, position)
                if not found:
                    return has_footer
                for at, header in found:
                    check_crc(data, at, header)
                    has_footer = header.is_control and (
                        decode_control_key(decode(data, at, header)[-1].key)
                        is ControlType.SNAPSHOT_FOOTER
                    )
        except RecordError:
            return False

    def create(self, snapshot: SnapshotId) -> SnapshotWriter:
        return SnapshotWriter(self, snapshot)

    def forget_before(self, end_offset: int) -> None:
        """Remove the snapshots that end before `end_offset`."""
        for snapshot in [each for each in self.ids if each.end_offset < end_offset]:
            self.ids.remove(snapshot)
            self.files.remove(self.path(snapshot))


class SnapshotWriter:
    """A snapshot that is being written or fetched."""

    def __init__(self, snapshots: Snapshots, snapshot: SnapshotId) -> None:
        self.snapshots = snapshots
        self.snapshot = snapshot
        self.path = snapshots.path(snapshot, PART_SUFFIX)
        self.file = snapshots.files.open(self.path)
        self.file.truncate(0)

    @property
    def size_bytes(self) -> int:
        return self.file.size_bytes

    def append(self, data: bytes) -> None:
        self.file.append(data)

    def flush(self) -> Iterator[None]:
        """Flush the file in the background, and yield until that has finished."""
        is_flushed = flush_later([self.file])
        while not is_flushed():
            yield
        self.file.close()

    def publish(self) -> None:
        """Give the flushed snapshot its final name."""
        self.snapshots.files.rename(self.path, self.snapshots.path(self.snapshot))
        if self.snapshot not in self.snapshots.ids:
            self.snapshots.ids = sorted([*self.snapshots.ids, self.snapshot])
