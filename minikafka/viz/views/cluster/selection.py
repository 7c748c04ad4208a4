"""Chooses the partitions and the brokers that `Cluster` draws, if it has no room for all."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace
from statistics import median

from minikafka.simulator.account.stall import Stall
from minikafka.viz.kit.run import first_few, left_out, listed, paragraph
from minikafka.viz.views.cluster.snapshot import Row, Snapshot

MOST_BROKERS = 6
MOST_ROWS = 6


class Selection:
    """The rows and brokers that fit into the picture, chosen from a snapshot that has them all.

    Those in trouble come first, then the busy ones, those in `preferred`, and those that hold the
    most. A partition is also in trouble if one of the `stalls` is about it.
    """

    def __init__(
        self, snapshot: Snapshot, preferred: Collection[str] = (), stalls: Iterable[Stall] = ()
    ) -> None:
        brokers = snapshot.brokers
        awaited = {stall.place for stall in stalls}

        def trouble(row: Row) -> tuple[bool, ...]:
            is_led = row.leader in brokers and not brokers[row.leader].fault
            is_behind = not all(it.is_in_sync for it in row.replicas.values())
            return row.name in awaited, row.has_diverged, not is_led, is_behind

        def urgency(row: Row) -> tuple[int, ...]:
            replicas = row.replicas.values()
            size = max((it.end - it.start for it in replicas), default=0)
            has_truncated = any(it.truncated for it in replicas)
            is_preferred = row.name in preferred
            return *trouble(row), row.is_busy, has_truncated, is_preferred, size + row.lag

        ranked = sorted(snapshot.rows, key=urgency, reverse=True)
        self.brokers = _brokers_for(ranked[:MOST_ROWS], snapshot, preferred)
        drawn = {"", *self.brokers}  # a row without its leader's column would have no arrows
        rows = [row for row in ranked if row.leader in drawn or row.leader not in brokers]
        rows = rows[:MOST_ROWS]
        self.rows = {row.name for row in rows}
        self._omitted = len(snapshot.rows) - len(rows), len(brokers) - len(self.brokers)
        self._has_topics = len({row.topic for row in snapshot.rows}) > 1
        self._other_groups = [
            it for row in rows for it in row.groups if not row.reader or it != row.reader.group
        ]

    def note(self, *, can_choose: bool = True) -> str:
        """What is left out, and how a reader who `can_choose` gets to see it."""
        (partitions, brokers), groups = self._omitted, self._other_groups
        return paragraph(
            left_out(partition=partitions, broker=brokers),
            "Choose a topic with topic=." if can_choose and partitions and self._has_topics else "",
            f"Some partitions are also read by {listed(groups, 'other groups')}." if groups else "",
        )

    def of(self, snapshot: Snapshot) -> Snapshot:
        """The chosen part of any snapshot of the same run."""
        brokers = {name: it for name, it in snapshot.brokers.items() if name in self.brokers}
        rows = [row for row in snapshot.rows if row.name in self.rows]
        return replace(snapshot, brokers=brokers, rows=rows)


def _brokers_for(rows: list[Row], snapshot: Snapshot, preferred: Collection[str]) -> list[str]:
    """Faults get up to half of the columns, and a hot spot gets one, before the rows' leaders."""
    brokers = snapshot.brokers
    load = {name: it.replicas + it.leaders for name, it in brokers.items()}
    by_load = sorted(brokers, key=lambda name: -load[name])
    faulty = [name for name in by_load if brokers[name].fault]
    faulty += [name for name in by_load if name in preferred]
    used = [[row.leader, *row.targets, row.reader.source if row.reader else ""] for row in rows]
    wanted = [
        *(name for names in used[:1] for name in names),
        *[name for name in faulty if load[name]][: MOST_BROKERS // 2],
        *(name for name in by_load[:1] if load[name] > median(load.values())),
        *(name for names in used for name in names),
        *faulty,
        *(name for row in rows for name in row.replicas),
        *by_load,
    ]
    return first_few(filter(brokers.__contains__, wanted), MOST_BROKERS)
