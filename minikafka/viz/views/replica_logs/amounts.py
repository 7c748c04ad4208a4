"""Summarises a partition's logs and writes in a few numbers, to draw a long run to scale."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, NamedTuple, TypedDict

from minikafka.simulator.account.history import Copy, Timeline
from minikafka.simulator.account.sends import Write

if TYPE_CHECKING:
    from minikafka.viz.views.replica_logs.partition import Replicas


class Fate(TypedDict):
    """What has happened to a batch in one replica's log."""

    kind: str  # "repeated", "led" (written as the leader), "missed" (while out of sync), or ""
    epoch: int  # the leader epoch in which it was written
    lost: int | None  # the moment since which it is lost, if it is
    until: int | None  # the moment at which it was cut from the log's end, if it was


class Stretch(Fate):
    """Consecutive offsets of a log whose batches have the same `Fate`."""

    base: int  # its first offset
    end: int  # the offset after its last; the picture draws it only up to the log's end
    since: int  # the moment of its first append


class _Part(NamedTuple):
    """One write in a log, or a batch that a broker has written itself."""

    copy: Copy
    write: Write | None

    @property
    def offsets(self) -> range:
        batch = self.copy.batch
        return self.write.offsets_in(batch) if self.write else range(batch.base, batch.end)


def stretches_of(replicas: Replicas, broker: str) -> Iterator[Stretch]:
    log = replicas.partition.logs[broker]
    copies = [copy for copy in log.copies if copy.appended in replicas.life]
    writes_in = replicas.run.account.writes.writes_in
    parts = []
    for copy in copies:
        parts += [_Part(copy, write) for write in writes_in(copy.batch)] or [_Part(copy, None)]
    for fate, group in groupby(parts, lambda part: _fate_of(replicas, broker, *part)):
        alike = list(group)
        first = alike[0]
        end = alike[-1].offsets.stop
        yield Stretch(**fate, base=first.offsets.start, end=end, since=first.copy.appended)


def _fate_of(replicas: Replicas, broker: str, copy: Copy, write: Write | None) -> Fate:
    partition = replicas.partition
    batch = copy.batch
    kind = ""
    if write and write.is_written_twice and batch in write.kept[1:]:
        kind = "repeated"
    elif copy.appended == batch.written:
        kind = "led"
    elif broker not in partition.isr.at(copy.appended):
        kind = "missed"
    end = partition.logs[broker].end.at(copy.removed)
    is_cut = copy.removed in replicas.life and end <= batch.base
    is_overwritten = copy.removed in replicas.run.history.appended
    return Fate(
        kind=kind,
        epoch=batch.epoch,
        lost=replicas.settled(write.lost) if write and write.lost else None,
        until=copy.removed if is_cut or is_overwritten else None,
    )


def status_of(replicas: Replicas, write: Write) -> Timeline[str]:
    """A write's status over time, such as "waiting" or "lost" (see three_logs.producer.js)."""
    status = Timeline("")
    if not write.attempts:
        status.set(write.opened, "unsent")
        if write.outcome == "failed":
            status.set(write.ended or replicas.run.last, "failed")
        return status

    milestones = replicas.milestones[write]
    success = "acknowledged" if write.acks else "sent"
    if "refused" in milestones:
        success = "accepted"
    elif "recognised" in milestones or "redirected" in milestones:
        success = "retried"

    changes: list[tuple[int | None, str]] = [(write.attempts[0].left, "waiting")]
    for attempt in write.attempts:
        if attempt.error:
            is_refusal = attempt.error == "NOT_ENOUGH_REPLICAS"
            changes.append((attempt.known, "refused" if is_refusal else "error"))
    if write.outcome is None and write.producer in replicas.run.account.writes.outside:
        changes.append((write.attempts[-1].broken, "disconnected"))
    if changes[-1][1] != "refused":
        changes.append((milestones.get("abandoned"), "failed"))
    changes.append((milestones.get("acknowledged"), success))
    changes.append((milestones.get("twice"), "twice"))
    changes.append((write.lost and replicas.settled(write.lost), "lost"))

    happened = [(moment, name) for moment, name in changes if moment]
    for moment, name in sorted(happened, key=itemgetter(0)):
        if status.last not in ("twice", "lost"):
            status.set(moment, name)
    return status


def counts_of(replicas: Replicas) -> dict[str, Timeline[int]]:
    """How many records have each status over time.

    A record still counts as "acknowledged" or "sent" if it gets another status later.
    """
    changes = []
    for write in replicas.writes + replicas.unsent:
        old = ""
        for moment, new in status_of(replicas, write):
            changes += [(moment, old, -write.count), (moment, new, write.count)]
            old = new
    changes = [each for each in changes if each[1] not in ("", "acknowledged", "sent")]
    for moment, write in _acknowledgements(replicas):
        changes.append((moment, "acknowledged" if write.acks else "sent", write.count))
    counts: dict[str, Timeline[int]] = defaultdict(lambda: Timeline(0))
    for moment, status, change in sorted(changes):
        counts[status].set(moment, counts[status].last + change)
    return counts


def longest_wait(replicas: Replicas) -> Timeline[int]:
    """A timeline of the longest wait so far from a write's request to its acknowledgement.

    The wait is in µs, and counts from the first attempt.
    """
    time_of = replicas.run.history.time_of
    longest = Timeline(0)
    for moment, write in sorted(_acknowledgements(replicas), key=itemgetter(0)):
        waited = time_of(moment) - time_of(write.attempts[0].left)
        longest.set(moment, max(longest.last, waited))
    return longest


def _acknowledgements(replicas: Replicas) -> Iterator[tuple[int, Write]]:
    for write, milestones in replicas.milestones.items():
        if "acknowledged" in milestones:
            yield milestones["acknowledged"], write
