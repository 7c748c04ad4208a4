"""The files of one log at each step of a run, and Apache Kafka's search in them.

    …0012.log   | 12–14 | 15 | 16–19 |      offsets   12, 15, 16, 20
                0      300  400     800     places    0, 300, 400, 800

The search is computed as in `LogSegment.translateOffset`, so the simulator gets no fetch.

Not done: the trace lacks the sizes of compacted batches, so the steps end before a compaction.
Not done: an index is drawn as it was written, even if recovery has rebuilt it with other entries.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from itertools import accumulate
from typing import Any

from minikafka.engine.log.config import LogConfig
from minikafka.record.batch import read_header
from minikafka.simulator.history import NOT_YET, Copy, Partition, Segment
from minikafka.tiny.segments import INDEX_INTERVAL_BYTES
from minikafka.viz.views.run import Missing, Run, text_of

Json = dict[str, Any]
MOST_FILES, MOST_BOXES, MOST_ENTRIES, MOST_VALUES = 4, 120, 20, 12
SETTINGS = (
    *("segment_bytes", "internal_segment_bytes", "segment_ms", "index_interval_bytes"),
    *("retention_ms", "retention_bytes", "flush_messages"),
)


class Files:
    """A partition's files on its last leader. Raises Missing."""

    def __init__(self, run: Run, partition: Partition) -> None:
        self.run = run
        self.partition = partition
        self.broker = partition.leader.at(run.last)
        self.log = partition.logs[self.broker]
        cluster = self.broker.rpartition("-broker-")[0] or None
        self.host: Any = next(it for it in run.sim.broker_hosts(cluster) if it.name == self.broker)
        self.config = self._config()
        swaps = self._moments("segments_swapped")
        self.last = swaps[0] - 1 if swaps else run.last
        if self.last < run.before:
            raise Missing("Compaction has rewritten these files. Draw them with SegmentBrowser.")
        self.segments = [each for each in self.log.segments if each.opened <= self.last]
        self.copies: dict[int, list[Copy]] = defaultdict(list)  # by when their file was opened
        for copy in self.log.copies:
            at = bisect_right(self.segments, copy.appended, key=lambda each: each.opened) - 1
            while at > 0 and self.segments[at].removed < copy.appended:
                at -= 1
            self.copies[self.segments[at].opened].append(copy)
        ends = self.log.end
        cuts = self._moments("recovered", "truncate")
        self.cuts = [at for at in cuts if run.before < at and ends.at(at) < ends.at(at - 1)]
        self.crashes = self._moments("crashed")
        self.starts = self._moments("started")
        changes = (it for it in run.trace.of("config_changed") if "segment" in it.what["config"])
        times = (it.time for it in changes if it.what["resource"] == partition.topic)
        self.configured = max(times, default=0)

    @property
    def settings(self) -> str:
        values = {name: getattr(self.config, name) for name in SETTINGS}
        changed = (name for name in SETTINGS if values[name] != LogConfig.DEFAULTS[name])
        return ", ".join(f"{name.replace('_', '.')} = {values[name]}" for name in changed)

    def search(self, offset: int) -> Json:
        """Pick the file by its name, jump to the last index entry up to the offset, and walk."""
        if self.last < self.run.last:
            return {"error": "COMPACTED"}
        end = self.log.end.at(self.last)
        if not self.log.start.at(self.last) <= offset < end:
            return {"error": "NONE" if offset == end else "OFFSET_OUT_OF_RANGE"}
        file = self.file(self.segment_with(offset), self.last)
        start = max((byte for indexed, byte in file["index"] if indexed <= offset), default=0)
        return walk(file, start, offset)

    def segment_with(self, offset: int) -> Segment:
        kept = [each for each in self.segments if each.removed > self.last]
        return next((each for each in reversed(kept) if each.base <= offset), kept[0])

    def choose(self, offset: int | None) -> list[Segment]:
        """The searched file, the active one, the cut one, the last deleted one, and the oldest."""
        offsets = [NOT_YET if offset is None else offset, NOT_YET]
        offsets += map(self.log.end.at, self.cuts[-1:])
        gone = [each for each in self.segments if self.run.before < each.removed <= self.last]
        kept = [each for each in self.segments if each.removed > self.last]
        wanted = [*map(self.segment_with, offsets), *gone[-1:], *kept, *reversed(gone)]
        chosen = [*dict.fromkeys(each.opened for each in wanted)][:MOST_FILES]
        return [each for each in self.segments if each.opened in chosen]

    def steps(self, segments: list[Segment]) -> list[Json]:
        """The log whenever one of these files begins, is deleted or is cut, and at the end."""
        kinds = dict.fromkeys(self.crashes[-1:], ("crash", 0))
        for row, segment in enumerate(segments):
            copies = self.copies[segment.opened]
            is_for_batch = copies and (not segment.base or copies[0].appended == segment.opened + 1)
            kinds[copies[0].appended if is_for_batch else segment.opened] = "open", row
            kinds[segment.removed] = "delete", row
        kinds |= dict.fromkeys(self.cuts[-1:], ("cut", 0))
        chosen = sorted(each for each in kinds.items() if self.run.before < each[0] <= self.last)
        if self.log.end.at(self.run.before) > 0:
            chosen.insert(0, (self.run.before, ("begin", 0)))
        return [
            {"kind": kind, "row": row, **self._state(segments, moment)}
            for moment, (kind, row) in [*chosen, (self.last, ("end", 0))]
        ]

    def file(self, segment: Segment, moment: int) -> Json:
        """A file at a moment. A deleted one is described as it was last."""
        seen = min(moment, segment.removed - 1)
        copies = [it for it in self.copies[segment.opened] if it.appended <= seen < it.removed]
        places = [*accumulate((each.batch.size_bytes for each in copies), initial=0)]
        index = [[segment.base, 0]]
        for copy, place in zip(copies, places, strict=False):
            indexed = self.run.trace.events[copy.appended].what.get("indexed")
            if indexed:
                index.append([copy.batch.end - 1, place])
            elif indexed is None and place - index[-1][1] >= INDEX_INTERVAL_BYTES:  # a tiny broker
                index.append([copy.batch.base, place])
        offsets = [segment.base, *(each.batch.end for each in copies)]
        file = {"base": segment.base, "offsets": offsets, "places": places, "index": index[1:]}
        if offsets[-1] - segment.base <= MOST_VALUES:
            file["records"] = [
                [[text_of(it.key), text_of(it.value)] for it in each.batch.records]
                for each in copies
            ]
        if seen < moment:
            return {**file, "deleted": self.run.trace.events[seen + 1].what.get("reason", "other")}
        later = (it for it in self.segments if segment.opened < it.opened <= moment < it.removed)
        following = next(later, None)
        return {**file, "closed": following and self._why_rolled(copies, following)}

    def _state(self, segments: list[Segment], moment: int) -> Json:
        gone = [each.removed for each in self.segments if self.run.before < each.removed <= moment]
        reasons = [self.run.trace.events[at].what.get("reason", "") for at in gone]
        return {
            "files": [_thinned(self.file(it, moment)) for it in segments if it.opened <= moment],
            "start": self.log.start.at(moment),
            "end": self.log.end.at(moment),
            "count": sum(each.opened <= moment < each.removed for each in self.segments),
            "expired": sum(each.startswith("retention") for each in reasons),
            "cut": next((self._cut(at) for at in reversed(self.cuts) if at <= moment), None),
            "isOff": _latest(self.crashes, moment) > _latest(self.starts, moment),
        }

    def _cut(self, moment: int) -> Json:
        lost = [each for each in self.log.copies if each.removed == moment]
        is_recovery = self.run.trace.events[moment].kind == "recovered"
        previous_start = _latest(self.starts, _latest(self.starts, moment) - 1)
        cause = "A power failure" if _latest(self.crashes, moment) > previous_start else "Recovery"
        return {
            "cause": cause if is_recovery else "A truncation",
            "offsets": [self.log.end.at(moment), self.log.end.at(moment - 1)],
            "bytes": sum(each.batch.size_bytes for each in lost),
        }

    def _why_rolled(self, copies: list[Copy], following: Segment) -> str:
        """The trace gives no reason, so name a limit only if the next batch has exceeded it."""
        batch = self.run.history.appended.get(following.opened + 1)
        if not (batch and copies) or self.run.history.time_of(following.opened) < self.configured:
            return "other"
        if sum(it.batch.size_bytes for it in copies) + batch.size_bytes > self.config.roll_bytes:
            return "size"
        times = [read_header(it.data).max_timestamp for it in (copies[0].batch, batch) if it.data]
        return "time" if times and times[-1] - times[0] > self.config.roll_ms else "other"

    def _moments(self, *kinds: str) -> list[int]:
        """When this log, or its whole broker, has had such an event."""
        return [
            moment
            for moment, (_, node, kind, _, what) in enumerate(self.run.trace)
            if kind in kinds and node == self.broker and moment <= self.run.last
            if "topic" not in what or self.run.history.partition_of(what) is self.partition
        ]

    def _config(self) -> LogConfig:
        node = self.host.node
        if hasattr(node, "parts"):  # a tiny broker
            return LogConfig(segment_bytes=node.config.log_segment_bytes)
        key = self.partition.topic, self.partition.index
        replica = hasattr(node, "replicas") and node.replicas.find(*key)
        return replica.log.config if replica else LogConfig()


def walk(file: Json, start: int, offset: int) -> Json:
    """A search that begins at the byte `start` of a file, and walks to the batch with an offset."""
    first = file["places"].index(start)
    found = bisect_right(file["offsets"], offset) - 1
    return {
        "base": file["base"],
        "start": start,
        "entry": next((indexed for indexed, byte in file["index"] if byte == start), None),
        "first": file["offsets"][first],
        "walked": found - first,
        "found": file["offsets"][found],
        "end": file["offsets"][found + 1],
        "bytes": file["places"][found : found + 2],
    }


def _thinned(file: Json) -> Json:
    """A large file with several batches in each box, and with only some of its index entries."""
    thin = {"index": file["index"][:: len(file["index"]) // MOST_ENTRIES + 1]}
    for name in "offsets", "places":
        *starts, end = file[name]
        thin[name] = [*starts[:: len(starts) // MOST_BOXES + 1], end]
    return {**file, **thin, "batches": len(file["places"]) - 1, "entries": len(file["index"])}


def _latest(moments: list[int], until: int) -> int:
    return max((each for each in moments if each <= until), default=-1)
