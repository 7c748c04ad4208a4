"""Delivers each committed record to the quorum's listener, once and in order.

      snapshot ─► begin_snapshot, on_snapshot_records, …, end_snapshot     one slice
      log      ─► on_committed, on_committed, …                            per turn

A node that is starting or far behind may have a gigabyte to deliver. In a single turn, that would
block all responses, and the other nodes would consider it dead. Only a lone voter, which no other
node waits for, delivers everything at once.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import Protocol

from minikafka.engine.raft.replicated_log import ReplicatedLog
from minikafka.engine.raft.snapshots import SnapshotId
from minikafka.engine.timers import Timers
from minikafka.record.records import Record


class Listener(Protocol):
    """The reader of the metadata log: this node's controller and broker."""

    def on_leader(self, leader_id: int, epoch: int, now: int) -> None:
        """The quorum has a new leader, or none (-1). If it is this node, the listener has already
        received all records from earlier epochs."""
        ...

    def on_committed(self, records: Iterable[Record], end_offset: int, now: int) -> None:
        """All offsets below `end_offset` are committed. `records` are the new metadata records;
        there are none if the quorum has written only control records."""
        ...

    def begin_snapshot(self, now: int) -> None:
        """A snapshot follows, which replaces all records so far. Loading may take several turns, so
        keep using the old state until `end_snapshot`."""
        ...

    def on_snapshot_records(self, records: Iterable[Record], now: int) -> None:
        """Apply the next records from the snapshot."""
        ...

    def end_snapshot(self, end_offset: int, now: int) -> None:
        """The snapshot is complete. It covers the offsets below `end_offset`."""
        ...


def _fail(error: Exception, now: int) -> None:
    raise RuntimeError(f"the metadata log cannot be applied: {error!r}") from error


class Delivery:
    """Feeds a listener. `then` is called whenever it has received all committed records."""

    def __init__(
        self, log: ReplicatedLog, listener: Listener, timers: Timers, then: Callable[[int], None]
    ) -> None:
        self.log = log
        self.listener = listener
        self.timers = timers
        self.then = then
        self.offset = 0  # the listener has all records below this offset
        self._end_offset = 0
        # The snapshot being loaded, and the position in it.
        self._snapshot: tuple[SnapshotId, int] | None = None
        self._is_busy = False

    @property
    def is_loading(self) -> bool:
        """Whether the listener has received only part of a snapshot."""
        return self._snapshot is not None

    def deliver(self, end_offset: int, now: int, at_once: bool) -> None:
        """Deliver all records below `end_offset`, either `at_once` or one slice per turn."""
        self._end_offset = end_offset
        if not self._is_busy:
            self._is_busy = True
            try:
                self._continue(now, at_once)
            except Exception as error:
                # An error in a request only closes its connection. An error in a timer stops the
                # node, which must not continue with incomplete metadata.
                self.timers.at(now, partial(_fail, error))
                raise

    def _continue(self, now: int, at_once: bool = False) -> None:
        while self._snapshot or self.offset < self._end_offset:
            self._deliver_slice(now)
            if not at_once and (self._snapshot or self.offset < self._end_offset):
                self.timers.at(now + 1, self._continue)
                return
        self._is_busy = False
        self.then(now)

    def _deliver_slice(self, now: int) -> None:
        snapshots = self.log.snapshots
        is_behind = self.offset == 0 or self.offset < self.log.log.log_start_offset
        is_gone = self._snapshot is None or self._snapshot[0] not in snapshots.ids
        if snapshots.latest and is_behind and is_gone:
            self._snapshot = snapshots.latest, 0
            self.listener.begin_snapshot(now)
        if self._snapshot is None:
            records, self.offset = self.log.read_committed(self.offset, self._end_offset)
            self.listener.on_committed(records, self.offset, now)
        else:
            snapshot, position = self._snapshot
            records, next_position = self.log.read_snapshot(snapshot, position)
            self._snapshot = snapshot, next_position
            self.listener.on_snapshot_records(records, now)
            if next_position == position:
                self._snapshot, self.offset = None, snapshot.end_offset
                self.listener.end_snapshot(snapshot.end_offset, now)
