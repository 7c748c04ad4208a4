"""The ruler of `Segments`: a log's files on one axis, by age or by bytes from the log's end.

    ┄┄┄┄┄┄┄  ████│███  ████████  ██      │ retention.ms or retention.bytes
    2 hours      1 hour         now

Both kinds of retention may delete a file once all of it is beyond the limit.
"""

from __future__ import annotations

from bisect import bisect_left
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
CROSSING = (1.0, 2.0)
"""The multiples of its limit between which the replay shows a log's first crossing slowly."""


class Bar(TypedDict):
    """A file on the ruler, or several files if there are too many."""

    far: int  # where it begins: an age in µs, or the bytes from there to the log's end
    near: int  # where it ends, in the same unit
    base: int  # the offset in its first file's name
    count: int  # of files
    isDeleted: bool
    isEmpty: bool  # it has no record, and so no age
    moved: int  # how far it has moved since it was deleted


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
        self._end_us = files.run.until
        if files.last < files.run.last:
            self._end_us = files.run.history.time_of(files.last)
        self._reach = {
            unit: max((bar["far"] for bar in self._bars(unit, files.last, self._end_us)), default=0)
            for unit in RETENTIONS.values()
        }
        self._outdated = {file.base for file in files.gone if files.had_other_limit(file)}
        self.unit = self._choose_unit()

    def at(self, moment: int, now: int) -> Ruler:
        bars = self._bars(self.unit, moment, now)
        stride = ceil(len(bars) / MOST_BARS)
        merged = []
        for _, group in groupby(bars, key=lambda bar: bar["isDeleted"]):
            alike = list(group)
            merged += [_merged(alike[at : at + stride]) for at in range(0, len(alike), stride)]
        limit = self._limit(self.unit, moment, bars)
        backdated = self._backdated_us(moment)
        if self.unit != "ms" or limit is None or backdated < limit / 2:
            backdated = 0
        return Ruler(unit=self.unit, limit=limit, bars=merged, backdated=backdated)

    def crossing_appends(self) -> list[int]:
        """The appends before and after the log first reaches each multiple in `CROSSING`."""
        if not self.unit:
            return []
        files = self._files
        deletion = min((file.removed for file in files.gone), default=files.last + 1)
        appends = [moment for moment in files.appends if files.run.before < moment < deletion]
        places = (bisect_left(appends, share, key=self._share_at) for share in CROSSING)
        return [moment for at in places for moment in appends[max(0, at - 1) : at + 1]]

    def _share_at(self, moment: int) -> float:
        """How far the log reaches, as a multiple of its limit."""
        bars = self._bars(self.unit, moment, self._files.run.history.time_of(moment))
        limit = self._limit(self.unit, moment, bars)
        return max((bar["far"] for bar in bars), default=0) / limit if limit else 0

    def _backdated_us(self, moment: int) -> int:
        time_of = self._files.run.history.time_of
        arrivals = ((copy, copy.batch.written) for copy in self._stamps if copy.appended <= moment)
        return max((time_of(at) - self._stamp_us(copy, at) for copy, at in arrivals), default=0)

    def _choose_unit(self) -> str:
        files = self._files
        for reason in map(files.why_deleted, reversed(files.gone)):
            if reason in RETENTIONS:
                return RETENTIONS[reason]
        shares = {
            unit: self._reach[unit] / max(1, limit)
            for unit in RETENTIONS.values()
            if (limit := self._limit(unit, files.last, [])) is not None
        }
        if shares:
            return max(shares, key=lambda unit: shares[unit])
        if files.has_rolled_by_time:
            return "ms"
        return "bytes" if len(files.kept + files.gone) > MOST_FILES else ""

    def _limit(self, unit: str, moment: int, bars: list[Bar]) -> int | None:
        """The retention limit at a moment, or None if it is off or far away.

        It is None too if it has been raised beyond a file that the earlier limit has deleted.
        """
        config = self._files.configs.at(moment)
        limit = config.retention_ms * MS if unit == "ms" else config.retention_bytes
        if limit < 0 or "delete" not in config.cleanup_policy or self._files.is_tiny:
            return None
        within = {bar["base"] for bar in bars if bar["isDeleted"] and bar["near"] < limit}
        is_near = self._reach[unit] / max(1, limit) >= NEAR
        return limit if is_near and not within & self._outdated else None

    def _bars(self, unit: str, moment: int, now: int) -> list[Bar]:
        bars = []
        far = 0
        for segment, copies in reversed(self._contents(moment).items()):
            is_deleted = segment.removed <= moment
            kept = copies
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
            moved = self._moved(unit, segment.removed, moment, now) if is_deleted else 0
            bars.append(
                Bar(
                    far=far,
                    near=near,
                    base=segment.base,
                    count=1,
                    isDeleted=is_deleted,
                    isEmpty=not kept,
                    moved=moved,
                )
            )
        return bars[::-1]

    def _moved(self, unit: str, since: int, moment: int, now: int) -> int:
        files = self._files
        if unit == "ms":
            return now - files.run.history.time_of(since)
        return files.appended_until(moment)[1] - files.appended_until(since)[1]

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
    return bars[0] | {"far": far, "near": near, "count": len(bars), "moved": bars[-1]["moved"]}
