"""The files of one log at each step of a run, as `Segments` draws them.

    …0012.log   | 12–14 | 15 | 16–19 |      offsets   12, 15, 16, 20
                0      300  400     800     places    0, 300, 400, 800

A search (search.py) is computed from these files, so the simulator gets no fetch.

Not done: the trace lacks the sizes of compacted batches, so the steps end before a compaction.
Not done: an index is drawn as it was written, even if recovery has rebuilt it with other entries.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import accumulate, pairwise
from operator import attrgetter
from typing import Any, NotRequired, TypedDict

from minikafka.engine.log.config import UNLIMITED, LogConfig
from minikafka.record.batch import read_header
from minikafka.simulator.account.history import NOT_YET, Copy, Partition, Segment
from minikafka.simulator.account.log_history import Timeline
from minikafka.tiny.segments import INDEX_INTERVAL_BYTES
from minikafka.viz.kit.run import Missing, Run, Texts, first_few, settings_text, texts_of
from minikafka.viz.views.segments.configs import configs_of
from minikafka.viz.views.segments.search import Batch, Damage, Search, find_offset

MOST_FILES = 4
FEW_FILES = 3
"""How many files get a row if the log has more than `MOST_FILES`. The ruler then shows all."""
MOST_BOXES = 120
MOST_ENTRIES = 20
MOST_VALUES = 12
RETENTIONS = {"retention.ms": "ms", "retention.bytes": "bytes"}
"""The reasons that the broker reports when retention deletes a file, each with its unit."""
SETTINGS = (
    "segment_bytes", "internal_segment_bytes", "segment_ms", "index_interval_bytes",
    "retention_ms", "retention_bytes", "flush_messages", "flush_ms",
)  # fmt: skip


class File(TypedDict):
    """One segment file at one step. A *place* is a position in the file, in bytes."""

    base: int  # the offset in its name
    offsets: list[int]  # where each box begins, and where the last ends; a box is usually a batch
    places: list[int]  # of the same edges
    index: list[list[int]]  # each entry is an offset and a place
    batches: int  # how many it has, even if `offsets` is only a sample
    entries: int  # how many its index has, even if `index` is only a sample
    records: NotRequired[list[list[Texts]]]  # the keys and values of each batch, if they are few
    deleted: NotRequired[str]  # why it was deleted, such as "retention.ms"
    hadOtherLimit: NotRequired[bool]  # the limit that deleted it has changed since
    flushed: NotRequired[list[int]]  # an offset and a place, up to which it is on the disk
    closed: NotRequired[str | None]  # why: "size", "time" or "other"; None for the active file
    # Only in a directory, where `batches` counts up to MOST_BOXES:
    ends: NotRequired[list[int]]  # the offset after each box, because compaction leaves gaps
    damage: NotRequired[Damage]
    isAfterHidden: NotRequired[bool]  # the file before it has no row


class Cut(TypedDict):
    """The removal of a log's last batches by a truncation, a power failure or a recovery."""

    cause: str  # "truncation", "power" or "recovery"
    offsets: list[int]  # the new end, and the old one
    base: int  # of the file that has the new end
    place: int  # the byte position of the new end in that file
    bytes: int  # of the removed batches
    torn: list[int]  # of a batch that was partly on the disk: those bytes, and all its bytes
    wasInMemory: bool  # recovery has found none of these batches whole
    isLost: bool  # all their records are lost, in the sense of account/fates.py


class Step(TypedDict):
    """A log's state after an event.

    Its `kind` is "begin" or "end"; "open" or "delete" for a file; "crashed", "killed", "stopped" or
    "started" for the broker; "cut"; "trim" for DeleteRecords; "limit" for a change of retention; or
    "way" for a state between two such events.
    """

    kind: str
    time: int  # in µs
    files: list[File]
    start: int  # the log start offset
    end: int  # the log end offset
    count: int  # of all files, including those without a row
    opened: int  # how many files the log has had so far
    removed: int  # how many files were deleted so far in the span
    appended: list[int]  # how many batches the log has got so far, and their bytes
    expired: int  # how many files retention has deleted so far in the span
    cut: Cut | None  # the latest so far, if any
    loss: Cut | None  # the batches that a power failure has destroyed, until recovery cuts them off
    recovers: bool  # the broker has just started, and is about to check the log
    down: str  # "crashed", "killed" or "stopped" if the broker is not running, or else ""
    isOff: bool  # the broker has lost power, and has not restarted
    death: str  # how the broker died before the cut, or else last: "crashed", "killed" or ""


class ListedFile:
    """A `File` with all its batches and index entries, in which search.py can search."""

    def __init__(self, file: File) -> None:
        self.base = file["base"]
        self._file = file

    def entry_for(self, offset: int) -> tuple[int, int] | None:
        entries = ((indexed, place) for indexed, place in self._file["index"] if indexed <= offset)
        return max(entries, default=None)

    def batches_from(self, place: int) -> Iterator[Batch]:
        edges = zip(self._file["offsets"], self._file["places"], strict=True)
        for (first, begin), (end, until) in pairwise(edges):
            if begin >= place:
                yield Batch(first, end, begin, until)


class Files:
    """A partition's segment files on its last leader, at each moment of a run.

    Raises `Missing` if compaction has rewritten them before the chosen span.
    """

    def __init__(self, run: Run, partition: Partition) -> None:
        self.run = run
        self.events = run.trace.events
        self.partition = partition
        self.broker = partition.leader.at(run.last)
        self.log = partition.logs[self.broker]
        hosts = (host for host in run.sim._hosts.values() if host.name == self.broker)
        self.host: Any = next(hosts, None)  # a trace alone has none
        appends = (self.events[copy.appended].what for copy in self.log.copies)
        self.is_tiny = not any("indexed" in what for what in appends)  # only the engine reports it

        if self.log.is_erased:
            raise Missing(f"{self.broker} has lost its disk, and has no files for this log yet.")
        swaps = self.moments("segments_swapped")
        self.last = swaps[0] - 1 if swaps else run.last
        if self.last < run.before:
            raise Missing("Compaction has rewritten these files. Draw them with SegmentBrowser.")
        self.span = range(run.before + 1, self.last + 1)
        self.configs = self._configs()
        self.config = self.configs.at(run.last)

        self.segments = [each for each in self.log.segments if each.opened <= self.last]
        self.kept = self._segments_at(self.last)
        self.gone = [each for each in self.segments if each.removed in self.span]
        self.copies = self._copies_by_file()
        self.appends = [copy.appended for copy in self.log.copies]
        self.appended_bytes = [0, *accumulate(copy.batch.size_bytes for copy in self.log.copies)]

        self.cuts = list(filter(self._is_cut, self._possible_cuts()))
        self.crashes = self.moments("crashed")
        self.starts = self.moments("started")
        self.deaths = self.moments("crashed", "killed")
        self.ends = self.moments("crashed", "killed", "stopped")
        self.recoveries = self.moments("recovered")
        self.flushes = self._flushes()

    @property
    def settings(self) -> str:
        values = {name: getattr(self.config, name) for name in SETTINGS}
        defaults = LogConfig.DEFAULTS
        changed = {name: value for name, value in values.items() if value != defaults[name]}
        return settings_text(changed)

    @property
    def has_rolled_by_time(self) -> bool:
        pairs = pairwise(self.kept)
        return any(self._why_rolled(self.copies[old], new) == "time" for old, new in pairs)

    @property
    def record_count(self) -> int:
        """How many records the log has in the end, without the markers of transactions."""
        start = self.log.start.at(self.last)
        batches = self.log.batches_at(self.last)
        markers = [batch for batch in batches if batch.marker and batch.base >= start]
        return self.log.end.at(self.last) - start - len(markers)

    def search(self, offset: int) -> Search:
        """Find an offset as Kafka does: pick the file by its name, jump by the index, and walk."""
        if self.last < self.run.last:
            return Search(error="COMPACTED")
        start, end = self.log.start.at(self.last), self.log.end.at(self.last)
        return find_offset([ListedFile(self.file_with(offset))], start, end, offset)

    def file_with(self, offset: int) -> File:
        return self._file(self._segment_with(offset), self.last)

    def choose(self, offset: int | None) -> list[Segment]:
        """The files that get a row in the picture.

        It prefers the file with `offset`, then the active, the cut, the last deleted and the
        oldest.
        """
        offsets = [NOT_YET] if offset is None else [offset, NOT_YET]
        if self.cuts:
            offsets.append(self.log.end.at(self.cuts[-1]))
        wanted = list(map(self._segment_with, offsets))
        wanted += self.gone[-1:]
        wanted += self.kept
        wanted += reversed(self.gone)
        chosen = first_few(wanted, MOST_FILES if len(set(wanted)) <= MOST_FILES else FEW_FILES)
        return sorted(chosen, key=attrgetter("opened"))

    def rows_at(self, chosen: list[Segment], moment: int) -> list[Segment]:
        """The files that have a row at a moment of the replay.

        A row whose chosen file has not begun is lent to the active file, or else to the first file
        that is deleted.
        """
        wanted = [*chosen, *self.active_at(moment), *self.gone[:1]]
        rows = first_few([file for file in wanted if file.opened <= moment], len(chosen))
        return sorted(rows, key=attrgetter("opened"))

    def step(self, rows: list[Segment], moment: int, kind: str) -> Step:
        gone = [file for file in self.gone if file.removed <= moment]
        cut = _latest(self.cuts, moment)
        death = _latest(self.deaths, moment if cut < 0 else cut)
        start = _latest(self.starts, moment)
        end = _latest(self.ends, moment)
        checked = [_latest(self.starts, recovery) for recovery in self.recoveries]
        return Step(
            kind=kind,
            time=self._time_of(moment, kind),
            files=[self._drawn(file, moment) for file in rows if file.opened <= moment],
            start=self.log.start.at(moment),
            end=self.log.end.at(moment),
            count=len(self._segments_at(moment)),
            opened=sum(file.opened <= moment for file in self.segments),
            removed=len(gone),
            appended=self.appended_until(moment),
            expired=sum(self.why_deleted(file) in RETENTIONS for file in gone),
            cut=self._cut(cut) if cut >= 0 else None,
            loss=self._loss(moment),
            recovers=moment in checked,
            down=self.events[end].kind if end > start else "",
            death=self.events[death].kind if death >= 0 else "",
            isOff=_latest(self.crashes, moment) > start,
        )

    def appended_until(self, moment: int) -> list[int]:
        """How many batches the log has got up to a moment, and their bytes."""
        count = bisect_right(self.appends, moment)
        return [count, self.appended_bytes[count]]

    def _time_of(self, moment: int, kind: str) -> int:
        if kind == "end" and moment == self.run.last:
            return self.run.until
        return max(self.run.since, self.run.history.time_of(max(0, moment)))

    # --- files ---
    def _segments_at(self, moment: int) -> list[Segment]:
        return [each for each in self.segments if each.opened <= moment < each.removed]

    def active_at(self, moment: int) -> list[Segment]:
        """The active file, in a list that is empty while the log does not exist."""
        return self._segments_at(moment)[-1:]

    def _segment_with(self, offset: int) -> Segment:
        following = bisect_right(self.kept, offset, lo=1, key=attrgetter("base"))
        return self.kept[following - 1]

    def _copies_by_file(self) -> dict[Segment, list[Copy]]:
        """The batches of each file. A batch goes into the newest file that exists at its append."""
        copies = defaultdict(list)
        for copy in self.log.copies:
            place = bisect_right(self.segments, copy.appended, key=attrgetter("opened")) - 1
            while place > 0 and self.segments[place].removed < copy.appended:
                place -= 1
            copies[self.segments[place]].append(copy)
        return copies

    def beginning_of(self, segment: Segment) -> int:
        """The moment at which the picture first shows a file.

        The log's first file, and a file that is opened for a batch, appear with their first batch.
        """
        for first in self.copies[segment][:1]:
            if segment.base == 0 or first.appended == segment.opened + 1:
                return first.appended
        return segment.opened

    def copies_in(self, segment: Segment, moment: int) -> list[Copy]:
        """The batches in a file at a moment. A deleted file keeps the batches that it had last."""
        seen = min(moment, segment.removed - 1)
        return [copy for copy in self.copies[segment] if copy.appended <= seen < copy.removed]

    def _drawn(self, segment: Segment, moment: int) -> File:
        """A file, reduced to a sample of its batches' edges and index entries if it is large.

        Its final size decides, so that its boxes and their labels do not change while it grows.
        """
        file, final = self._file(segment, moment), self._file(segment, self.last)
        file["index"] = sample(file["index"], MOST_ENTRIES, final["entries"])
        for edges in file["offsets"], file["places"]:
            edges[:-1] = sample(edges[:-1], MOST_BOXES, final["batches"])
        if "records" not in final:
            file.pop("records", None)
        return file

    def _file(self, segment: Segment, moment: int) -> File:
        copies = self.copies_in(segment, moment)
        batches = [copy.batch for copy in copies]
        offsets = [segment.base] + [batch.end for batch in batches]
        places = [0, *accumulate(batch.size_bytes for batch in batches)]
        index = self._index(copies, places)
        file = File(
            base=segment.base,
            offsets=offsets,
            places=places,
            index=index,
            batches=len(batches),
            entries=len(index),
        )
        if offsets[-1] - segment.base <= MOST_VALUES:
            file["records"] = [list(map(texts_of, batch.records)) for batch in batches]
        if segment.removed <= moment:
            file["deleted"] = self.why_deleted(segment)
            file["hadOtherLimit"] = self.had_other_limit(segment)
            return file

        later = [each for each in self._segments_at(moment) if each.opened > segment.opened]
        file["closed"] = self._why_rolled(copies, later[0]) if later else None
        is_at_risk = segment is self.kept[-1] or self._is_active_at_a_crash(segment)
        if self.flushes and is_at_risk and not later:
            safe = bisect_right(offsets, self.flushes.at(moment), lo=1) - 1
            file["flushed"] = [offsets[safe], places[safe]]
        return file

    def _is_active_at_a_crash(self, segment: Segment) -> bool:
        return any(self.active_at(crash) == [segment] for crash in self.crashes[-1:])

    def _index(self, copies: list[Copy], places: list[int]) -> list[list[int]]:
        """A file's index entries, each with an offset and a byte position.

        The engine reports which batches it indexes. A tiny broker has a fixed interval.
        """
        index = []
        last_place = 0
        for copy, place in zip(copies, places, strict=False):
            is_indexed = self.events[copy.appended].what.get("indexed")
            if is_indexed:
                index.append([copy.batch.end - 1, place])
            elif is_indexed is None and place - last_place >= INDEX_INTERVAL_BYTES:
                index.append([copy.batch.base, place])
                last_place = place
        return index

    def why_deleted(self, segment: Segment) -> str:
        """The reason that the broker has reported for deleting a file."""
        return str(self.events[segment.removed].what.get("reason", "other"))

    def had_other_limit(self, segment: Segment) -> bool:
        """Whether retention has deleted a file by a limit that has another value in the end."""
        name = self.why_deleted(segment)
        if name not in RETENTIONS:
            return False
        return self.limit_at(name, segment.removed) != self.limit_at(name, self.run.last)

    def limit_at(self, name: str, moment: int) -> int:
        """The value of one of the `RETENTIONS`."""
        config = self.configs.at(moment)
        return config.retention_ms if name == "retention.ms" else config.retention_bytes

    def _why_rolled(self, copies: list[Copy], following: Segment) -> str:
        """Why a file was closed: "size", "time" or "other".

        The trace gives no reason, so a limit is named only if the next batch has exceeded it, and
        if it still has the value that it had then.
        """
        history = self.run.history
        batch = history.appended.get(following.opened + 1)
        then = self.configs.at(following.opened)
        if batch is None or not copies:
            return "other"
        if _size_of(copies) + batch.size_bytes > then.roll_bytes:
            return "size" if then.roll_bytes == self.config.roll_bytes else "other"
        first = copies[0].batch
        if not first.data or not batch.data:
            return "other"
        first_ms, last_ms = (
            history.on_clock(read_header(each.data).max_timestamp, following.opened)
            for each in (first, batch)
        )
        return "time" if last_ms - first_ms > then.segment_ms == self.config.segment_ms else "other"

    # --- cuts ---
    def _possible_cuts(self) -> list[int]:
        """The moments at which the log may have lost its last batches.

        A tiny broker has no event for its recovery, so every change of the log's end counts.
        """
        if self.is_tiny:
            return [moment for moment, _ in self.log.end if moment <= self.run.last]
        return self.moments("recovered", "truncate")

    def _found_bytes(self, cut: int) -> int:
        """How many bytes recovery has found after the last intact batch."""
        if not self.is_tiny or self.events[cut].kind == "truncate":
            return int(self.events[cut].what.get("truncated_bytes", 0))
        since = _latest(self.deaths, cut)
        moments = [moment for moment in self.moments("cut_off") if since < moment <= cut]
        return sum(self.events[moment].what["size_bytes"] for moment in moments)

    def _is_cut(self, moment: int) -> bool:
        end = self.log.end
        return moment > self.run.before and end.at(moment) < end.at(moment - 1)

    def _cut(self, moment: int) -> Cut:
        removed = [copy for copy in self.log.copies if copy.removed == moment]
        writes_in = self.run.account.writes.writes_in
        writes = [write for copy in removed for write in writes_in(copy.batch)]
        end = self.log.end
        active = self._segments_at(moment)[-1]
        cause = self._why_cut(moment)
        found_bytes = self._found_bytes(moment)
        first_bytes = _size_of(removed[:1])
        is_torn = 0 < found_bytes < first_bytes
        return Cut(
            cause=cause,
            offsets=[end.at(moment), end.at(moment - 1)],
            base=active.base,
            place=_size_of(self.copies_in(active, moment)),
            bytes=_size_of(removed),
            torn=[found_bytes, first_bytes] if is_torn else [],
            wasInMemory=cause == "power" and found_bytes < first_bytes,
            isLost=bool(writes) and all(write.lost for write in writes),
        )

    def _loss(self, moment: int) -> Cut | None:
        """The next cut, if its batches are missing from the disk since an earlier power failure."""
        for cut in self.cuts[bisect_right(self.cuts, moment) :][:1]:
            if _latest(self.crashes, cut) <= moment and (loss := self._cut(cut))["wasInMemory"]:
                return loss
        return None

    def _flushes(self) -> Timeline[int] | None:
        """The offset up to which the log is on the disk at each moment; None if it does not matter.

        It matters if the topic asks for flushes, or if its only copy is on a broker that has died.
        For the tiny Kafka it is always None.
        """
        has_died = len(self.partition.logs) == 1 and self.deaths
        asks = min(self.config.flush_messages, self.config.flush_ms) < UNLIMITED
        if self.is_tiny or not (has_died or asks):
            return None
        flushed = Timeline(0)
        for moment in self.moments("flush", "recovered", "truncate"):
            event = self.events[moment]
            if event.kind == "flush":
                flushed.set(moment, max(flushed.last, event.what["offset"]))
            elif self._is_cut(moment) or self._why_cut(moment) == "power":
                flushed.set(moment, self.log.end.at(moment))
        return flushed

    def _why_cut(self, moment: int) -> str:
        if self.events[moment].kind == "truncate":
            return "truncation"
        start = _latest(self.starts, moment)
        previous_start = _latest(self.starts, start - 1)
        has_crashed = _latest(self.crashes, moment) > previous_start
        return "power" if has_crashed else "recovery"

    # --- the broker ---
    def moments(self, *kinds: str) -> list[int]:
        """The moments of the events of these kinds that concern this log or its whole broker."""
        moments = []
        for moment, event in self.run.events_so_far(*kinds):
            if event.node != self.broker:
                continue
            if "topic" not in event.what or self.run.history.log_of(event) is self.log:
                moments.append(moment)
        return moments

    def _configs(self) -> Timeline[LogConfig]:
        node = self.host and self.host.node
        if hasattr(node, "parts"):  # a tiny broker
            return Timeline(LogConfig(segment_bytes=node.config.log_segment_bytes))
        engine = node if hasattr(node, "image") else None
        return configs_of(self.run.history.index, self.broker, engine, self.partition)


def sample[T](values: Sequence[T], most: int, final_count: int = 0) -> list[T]:
    """At most `most` evenly spaced values of a list, which may yet grow to `final_count`."""
    return list(values[:: max(len(values), final_count) // most + 1])


def _size_of(copies: list[Copy]) -> int:
    return sum(copy.batch.size_bytes for copy in copies)


def _latest(moments: list[int], until: int) -> int:
    """The last of these sorted moments that is not after `until`, or -1."""
    count = bisect_right(moments, until)
    return moments[count - 1] if count else -1
