"""The first offset of each leader epoch. Replicas use it to find where their logs diverge.

    epoch  start                 records  0 1 2 3 4 5 6 7 8 9      end 10
      0      0                   epoch    0 0 0 0 2 2 2 5 5 5
      2      4
      5      7                   end of epoch 0: 4     (where the next non-empty epoch began)
                                 end of epoch 3: 2 → 7 (epoch 2 is the last one up to 3)
                                 end of epoch 5: 10    (the latest: the log end offset)

A partition's epoch increases with each new leader. A leader stores the offset of its first record.
A follower or consumer that has records from an older leader asks the new one where that epoch ends,
and truncates there. Originally, Kafka truncated at the high watermark, which could lose records and
leave replicas inconsistent (KIP-101, KIP-279). See LeaderEpochFileCache.

An epoch may end without any records, so it stays in memory until its first record is written. A
broker that starts with thousands of idle partitions writes nothing.
"""

from __future__ import annotations

from minikafka.engine.log.checkpoint import LEADER_EPOCHS, Emit, read_epochs, write_epochs
from minikafka.files import Files

UNDEFINED_EPOCH = -1
UNDEFINED_OFFSET = -1


class LeaderEpochs:
    """The start offset of each epoch that has records, stored in `leader-epoch-checkpoint`.

    Invariants: both columns of `entries` are strictly increasing. `saved` is the latest epoch in
    the file; no record in the log has a later epoch. The file is flushed before these records are.
    """

    __slots__ = ("entries", "files", "is_flushed", "latest", "path", "saved")

    def __init__(self, files: Files, directory: str, entries: list[tuple[int, int]]) -> None:
        self.files = files
        self.path = f"{directory}/{LEADER_EPOCHS}"
        self.entries = entries
        self.latest = self.saved = entries[-1][0] if entries else UNDEFINED_EPOCH
        self.is_flushed = True

    @classmethod
    def load(cls, files: Files, directory: str, emit: Emit = None) -> tuple[LeaderEpochs, bool]:
        """A log's epochs, and whether their file exists and is valid."""
        entries = read_epochs(files, f"{directory}/{LEADER_EPOCHS}", emit)
        return cls(files, directory, entries or []), entries is not None

    def note(self, epoch: int, start_offset: int) -> bool:
        """Record that `epoch` began at `start_offset`, without saving. Returns whether it is new.

        Conflicting entries are removed. Their leader wrote nothing, or its records were truncated.
        """
        if epoch < 0 or epoch == self.latest:
            return False
        while self.entries and (
            self.entries[-1][0] >= epoch or self.entries[-1][1] >= start_offset
        ):
            self.entries.pop()
        self.entries.append((epoch, start_offset))
        self.latest = epoch
        return True

    def assign(self, epoch: int, start_offset: int) -> None:
        """Call `note`, and save before the epoch's first record is written.

        This does not flush. If the power fails, recovery finds the epoch in the surviving records.
        """
        if self.note(epoch, start_offset) or self.saved != self.latest:
            self.save(flush=False)

    def save(self, *, flush: bool = True) -> None:
        write_epochs(self.files, self.path, self.entries, flush=flush)
        self.saved = self.latest
        self.is_flushed = flush

    def end_offset(self, epoch: int, log_end_offset: int) -> tuple[int, int]:
        """The largest epoch that is at most `epoch`, and the offset after its last record.

        Returns (-1, -1) if `epoch` is undefined or newer than all entries. If it is older than all
        entries, returns `epoch` and the start of the oldest entry.
        """
        if epoch == UNDEFINED_EPOCH or epoch > self.latest:
            return UNDEFINED_EPOCH, UNDEFINED_OFFSET
        if epoch == self.latest:
            return epoch, log_end_offset
        found = epoch
        for entry_epoch, start_offset in self.entries:
            if entry_epoch > epoch:
                return found, start_offset
            found = entry_epoch
        raise AssertionError(f"epoch {epoch} is neither the latest nor before it: {self.entries}")

    def epoch_at(self, offset: int) -> int:
        """The epoch of the record at `offset`; -1 when it is before all entries."""
        found = UNDEFINED_EPOCH
        for epoch, start_offset in self.entries:
            if start_offset > offset:
                break
            found = epoch
        return found

    def truncate_from_end(self, end_offset: int) -> None:
        """Forget epochs that began at `end_offset` or later.

        Epochs without records are not in the file, so thousands of partitions can change leaders
        without a write.
        """
        while self.entries and self.entries[-1][1] >= end_offset:
            self.entries.pop()
        self.latest = self.entries[-1][0] if self.entries else UNDEFINED_EPOCH
        if self.saved != self.latest:
            self.save()

    def truncate_from_start(self, start_offset: int) -> None:
        """Remove epochs that ended before `start_offset`, and make the first one start there."""
        earlier = [entry for entry in self.entries if entry[1] <= start_offset]
        if earlier:
            self._become([(earlier[-1][0], start_offset), *self.entries[len(earlier) :]])

    def _become(self, entries: list[tuple[int, int]]) -> None:
        if entries != self.entries:
            self.entries = entries
            self.latest = entries[-1][0] if entries else UNDEFINED_EPOCH
            self.save()
