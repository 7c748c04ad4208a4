"""The ruler of `Segments`: a log's files on one axis, by age or by bytes from the log's end.

    ┄┄┄┄┄┄┄  ████│███  ████████  ██      │ retention.ms or retention.bytes
    2 hours      1 hour         now

Both kinds of retention may delete a file once all of it is beyond the limit.
"""

from __future__ import annotations

from itertools import groupby
from math import ceil
from typing import TypedDict

from minikafka.node import MS
from minikafka.record.batch import read_header
from minikafka.simulator.account.history import Copy, Segment
from minikafka.viz.views.segments.files import MOST_FILES, RETENTIONS, Files

MOST_BARS = 60
NEAR = 0.1
"""The fraction of a retention limit that a log must reach before the limit is drawn."""


class Bar(TypedDict):
    """A file on the ruler, or several files if there are too many."""

    far: int  # where it begins: an age in µs, or the bytes from there to the log's end
    near: int  # where it ends, in the same unit
    base: int  # the offset in its first file's name
    count: int  # of files
    isDeleted: bool


class Ruler(TypedDict):
    unit: str  # "ms" or "bytes", as in the name of the setting
    limit: int | None  # of retention, in µs or bytes; None if it is not drawn
    bars: list[Bar]
    backdated: int  # the largest age of a timestamp on its arrival, in µs; 0 if it does not matter


class Rulers:
    """Makes the ruler of a log's files for any moment. `unit` is "" if no ruler is needed."""

    def __init__(self, files: Files) -> None:
        self._files = files
        self._stamps = {copy: self._date_us(copy) for copy in files.log.copies}
        self._configured_us = files.configured_us("retention")
        self._reasons = [files.why_deleted(each) for each in files.gone]
        self.unit = self._choose_unit()

    def at(self, moment: int) -> Ruler:
        bars = self._bars(self.unit, moment)
        stride = ceil(len(bars) / MOST_BARS)
        merged = []
        for _, group in groupby(bars, key=lambda bar: bar["isDeleted"]):
            alike = list(group)
            merged += [_merged(alike[at : at + stride]) for at in range(0, len(alike), stride)]
        limit = self._limit(self.unit, moment)
        backdated = self._backdated_us(moment)
        if self.unit != "ms" or limit is None or backdated < limit / 2:
            backdated = 0
        return Ruler(unit=self.unit, limit=limit, bars=merged, backdated=backdated)

    def _backdated_us(self, moment: int) -> int:
        time_of = self._files.run.history.time_of
        arrivals = ((copy, copy.batch.written) for copy in self._stamps if copy.appended <= moment)
        return max((time_of(at) - self._stamp_us(copy, at) for copy, at in arrivals), default=0)

    def _choose_unit(self) -> str:
        files = self._files
        for reason in reversed(self._reasons):
            if reason in RETENTIONS:
                return reason.removeprefix("retention.")
        limits = {unit: self._limit(unit, files.last) for unit in ("ms", "bytes")}
        shares = {
            unit: self._share(unit, limit) for unit, limit in limits.items() if limit is not None
        }
        if shares:
            return max(shares, key=lambda unit: shares[unit])
        if files.has_rolled_by_time:
            return "ms"
        return "bytes" if len(files.kept + files.gone) > MOST_FILES else ""

    def _limit(self, unit: str, moment: int) -> int | None:
        """The retention limit, or None if it is off, far away, or had another value at the time."""
        config = self._files.config
        limit = config.retention_ms * MS if unit == "ms" else config.retention_bytes
        deletes = limit >= 0 and "delete" in config.cleanup_policy and not self._files.is_tiny
        if not deletes or self._time_of(moment) < self._configured_us:
            return None
        is_raised = any(
            bar["isDeleted"] and bar["near"] < limit for bar in self._bars(unit, moment)
        )
        if is_raised and "retention before" in self._reasons:
            return None
        return limit if self._share(unit, limit) >= NEAR else None

    def _share(self, unit: str, limit: int) -> float:
        """The fraction of a retention limit that the log has reached in the end."""
        return max(bar["far"] for bar in self._bars(unit, self._files.last)) / max(1, limit)

    def _bars(self, unit: str, moment: int) -> list[Bar]:
        now = self._time_of(moment)
        bars = []
        far = 0
        for segment, copies in reversed(self._contents(moment).items()):
            is_deleted = segment.removed <= moment
            if unit == "ms":
                start = 0 if is_deleted else self._files.log.start.at(moment)
                kept = [copy for copy in copies if copy.batch.end > start]
                kept.sort(key=lambda copy: self._stamps[copy])  # retention judges the last one
                ages = [now - self._stamp_us(copy, moment) for copy in kept]
                near = ages[-1] if ages else 0
                far = max(ages, default=0)
            else:
                near = far
                far += sum(copy.batch.size_bytes for copy in copies)
            bars.append(Bar(far=far, near=near, base=segment.base, count=1, isDeleted=is_deleted))
        return bars[::-1]

    def _contents(self, moment: int) -> dict[Segment, list[Copy]]:
        """The batches of each file that exists, or was deleted from the log's start in the span."""
        files = self._files
        start = files.log.start.at(moment)
        contents = {}
        for each in files.segments:
            has_expired = each.removed in files.span and each.base < start
            if each.opened <= moment and (moment < each.removed or has_expired):
                contents[each] = files.copies_in(each, moment)
        return contents

    def _time_of(self, moment: int) -> int:
        run = self._files.run
        return run.until if moment == run.last else run.history.time_of(moment)

    def _stamp_us(self, copy: Copy, moment: int) -> int:
        """A batch's timestamp, in µs since the run began.

        A real client's timestamp is a calendar date, so it is converted with the calendar that the
        run has at this moment.
        """
        stamp_ms, rest_us = divmod(self._stamps[copy], MS)
        return self._files.run.history.on_clock(stamp_ms, moment) * MS + rest_us

    def _date_us(self, copy: Copy) -> int:
        """A batch's date for retention, in µs: its largest timestamp, or else its append time."""
        batch = copy.batch
        if batch.data and self._files.config.message_timestamp_type == "CreateTime":
            stamp_ms = read_header(batch.data).max_timestamp
            if stamp_ms >= 0:
                return stamp_ms * MS
        history = self._files.run.history
        return history.time_of(batch.written) + history.calendar.at(batch.written).ahead_ms * MS


def _merged(bars: list[Bar]) -> Bar:
    far = max(bar["far"] for bar in bars)
    near = min(bar["near"] for bar in bars)
    return bars[0] | {"far": far, "near": near, "count": len(bars)}
