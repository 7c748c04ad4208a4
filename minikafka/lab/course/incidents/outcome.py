"""Measures a system: the alarm before a remedy, and the harm after it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

from minikafka.engine import alarms
from minikafka.lab.course.incidents.reports import progress
from minikafka.lab.course.incidents.services import Entry, System

RECOVERY_MS = 60_000
LATE_MS = 10_000
MAX_LAG = 20
"""The alarm is raised when one partition has more."""

HARMS = {
    "lost": "acknowledged, but skipped or deleted before the group handled them",
    "failed": "not delivered by the producer",
    "late": f"still waiting after more than {LATE_MS // 1_000} s",
    "repeated": "handled again",
    "reordered": "handled as placed after their order was paid",
    "unreal": "handled, although they are not committed orders",
    "one_copy": "acknowledged while only one broker was running",
}


def _overdue(system: System) -> list[Entry]:
    waiting = (it for it in system.ledger.values() if not (it.is_handled or it.has_failed))
    return [entry for entry in waiting if system.now_ms - entry.sent_ms > LATE_MS]


def alarm(system: System) -> str:
    """The worst alarm. If Kafka's are silent, the shop still notices orders that stay open."""
    min_isr = system.topic_configs["min.insync.replicas"]
    raised = Counter(
        each
        for it in system.admin.describe_topics([system.topic])[system.topic].partitions
        for each in alarms.raised_by(
            it.leader >= 0, len(it.replicas), len(it.in_sync_replicas), min_isr
        )
    )
    if max(lags := [row.lag or 0 for row in progress(system).values()]) > MAX_LAG:
        raised[alarms.LAG] = sum(lags)
    if worst := next((each for each in alarms.ALARMS if raised[each]), None):
        return f"{worst.name} is {raised[worst]}"
    count = len(_overdue(system))
    words = f"the shop reports {count} records that have waited for over {LATE_MS // 1_000} s"
    return words if count else "none"


def harms_after(system: System, remedy: Callable[[], object]) -> dict[str, int]:
    """Apply a remedy, and run on. Returns the number of records for each of `HARMS` that occurs.

    Repeats and sends from before the remedy do not count.
    """
    began_ms, entries = system.now_ms, system.ledger.values()
    for entry in entries:
        entry.repeats = 0
    remedy()
    system.remedy_ms = began_ms, system.now_ms
    system.sim.run(RECOVERY_MS)
    harms, places = system.harms, progress(system)
    harms["failed"] = sum(it.has_failed and it.sent_ms > began_ms for it in entries)
    harms["repeated"] = sum(it.repeats > 0 for it in entries)
    stored = _stored(system)
    for entry in _overdue(system):
        is_lost = False
        if entry.place:
            partition, offset = entry.place
            row = places.get(partition)
            is_passed = row is not None and offset < max(row.start, row.committed or 0)
            is_lost = is_passed or (entry.sent_ms, partition, offset) not in stored
        system.harm("lost" if is_lost else "late", entry.sent_ms)
    return {name: harms[name] for name in HARMS if harms[name]}


def _stored(system: System) -> set[tuple[float, tuple[str, int], int]]:
    """The time and the place of each record in a log. A topic created anew reuses its offsets."""
    rows = (row for row in system.sim.records() if row["copies"])
    return {(row["sent_ms"], (row["topic"], row["partition"]), row["offset"]) for row in rows}
