"""Counts acknowledged, lost and duplicated records over time, for prices, sweeps and verdicts.

fates.py defines "lost" and "written twice".
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from minikafka.simulator.account import account_of
from minikafka.trace import Trace

Row = list[int]
"""One step of a running total: a time in µs, and the total from then on."""
ACKS_0_NOTE = "With acks=0, a record counts as acknowledged once it is sent."


class Tally:
    """The running totals of a run's acknowledged, lost and duplicated records."""

    def __init__(self, trace: Trace) -> None:
        account = account_of(trace)
        self._history = account.history
        writes = account.writes
        acknowledged = [write for write in writes.all if write.outcome == "acknowledged"]
        self.sent = writes.count  # the number of records
        self.has_acks_0 = any(write.acks == 0 for write in acknowledged)
        self.acknowledged = self._totals((write.ended or 0, write.count) for write in acknowledged)

        self.lost = self._totals((loss.moment, loss.records) for loss in writes.losses)
        """The running total of lost records. It falls if a later leader has them again."""
        self.ever_lost = self._totals(
            (write.first_lost, write.count) for write in writes.all if write.first_lost
        )
        """The running total of the acknowledged records that a leader has ever lacked."""
        self.left_behind = self._totals(
            (write.abandoned or 0, write.count) for write in writes.all if write.is_left_behind
        )
        """The running total of the records that are lost because their program has ended."""

        twice = [write for write in writes.all if write.is_written_twice]
        self.duplicates = self._totals(
            (batch.written, write.count) for write in twice for batch in write.kept[1:]
        )
        """The running total of the extra copies of records that the leader has more than once."""
        self.repeats = sorted(
            (self._history.time_of(batch.written), write.partition.name, write.count)
            for write in writes.all
            for batch in write.repeats
        )
        """The time in µs, partition and record count of each duplicate batch, even a lost one."""

    @property
    def leaders(self) -> list[tuple[int, str, str]]:
        """Each partition's new leaders, as a time in µs, the partition's name and the broker.

        Internal topics are left out. A stand-alone broker leads from its first append.
        """
        leaders = []
        known = set()
        for moment, (time, node, kind, _, what) in self._history.index.events("leads", "append"):
            if what["topic"].startswith("__"):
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
    """The value of a running total at the end of the run."""
    return rows[-1][1] if rows else 0


def partition_of(what: dict[str, Any]) -> str:
    """The name of the partition that an event is about, such as "orders-0"."""
    return f"{what['topic']}-{what['partition']}"
