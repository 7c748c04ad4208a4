"""The running totals of a run's account, for the theatre's counters and for verdicts.

account/fates.py defines "lost" and "written twice".
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from minikafka.simulator.account import account_of
from minikafka.simulator.account.history import History
from minikafka.trace import Trace

Row = list[int]
"""A time in µs, and the total from then on."""
Place = tuple[str, int, int]
"""A partition, an offset and a leader epoch. They identify a record on all replicas."""
ACKS_0_NOTE = "With acks=0, a record counts as acknowledged once it is sent."


class Tally:
    """The totals of one trace over time. The account has its own history, so none is needed."""

    def __init__(self, trace: Trace, history: History | None = None) -> None:
        account = account_of(trace)
        self._history = account.history
        writes = account.writes
        acknowledged = [write for write in writes.all if write.outcome == "acknowledged"]
        self.sent = len(writes.sends)
        self.has_acks_0 = any(write.acks == 0 for write in acknowledged)
        self.acknowledged = self._totals((write.ended or 0, write.count) for write in acknowledged)
        self.lost = self._totals((loss.moment, loss.records) for loss in writes.losses)
        """It falls if a later leader has the records again."""
        self.lost_despite_response = self._totals(
            (write.first_lost, write.count)
            for write in acknowledged
            if write.first_lost and write.acks != 0
        )
        """The records that any leader has lacked, without acks=0, which promises nothing."""
        self.lost_records = [
            (self._history.time_of(write.lost), write.partition.name, offset, batch.epoch)
            for write in acknowledged
            if write.lost
            for batch in write.appends[-1:]
            for offset in write.offsets_in(batch)
        ]
        twice = [write for write in writes.all if write.is_written_twice]
        self.duplicates = self._totals(
            (batch.written, write.count) for write in twice for batch in write.kept[1:]
        )
        """The extra copies of the records that are written twice."""
        self.kept_duplicates = total(self.duplicates)
        self.repeats = sorted(
            (self._history.time_of(batch.written), write.partition.name, write.count)
            for write in writes.all
            for batch in write.repeats
        )
        """Each time that a log has got records again, even if a later leader lacks that copy."""

    @property
    def leaders(self) -> list[tuple[int, str, str]]:
        """A time, a partition, and its new leader. A stand-alone broker begins with an append."""
        leaders = []
        known = set()
        for moment, (time, node, kind, _, what) in enumerate(self._history.trace):
            if kind not in ("leads", "append") or what["topic"].startswith("__"):
                continue
            partition = self._history.partition_of(what)
            is_elected = kind == "leads" and what["leader_epoch"] == partition.epoch.at(moment)
            if is_elected or partition not in known:
                leaders.append((time, partition.name, node))
                known.add(partition)
        return leaders

    def _totals(self, changes: Iterable[tuple[int, int]]) -> list[Row]:
        rows: dict[int, Row] = {}  # one for each moment
        count = 0
        for moment, change in sorted(changes):
            count += change
            rows[moment] = [self._history.time_of(moment), count]
        return list(rows.values())


def total(rows: list[Row]) -> int:
    """The total at the end of the run."""
    return rows[-1][1] if rows else 0


def partition_of(what: dict[str, Any]) -> str:
    """The partition that an event is about, such as "orders-0"."""
    return f"{what['topic']}-{what['partition']}"


def not_committed(trace: Trace) -> set[Place]:
    """The markers, and the records whose transaction is aborted or still open at the end."""
    account = account_of(trace)
    places = set()
    for moment, batch in account.history.appended.items():
        write = account.writes.by_batch.get(batch)
        if batch.marker or (write and not write.is_binding):
            name = partition_of(trace.events[moment].what)
            places |= {(name, offset, batch.epoch) for offset in range(batch.base, batch.end)}
    return places
