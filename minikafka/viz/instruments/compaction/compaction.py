"""Turns the trace of a compacted partition into frames for the `Compaction` widget.

A frame is the whole picture after one event: records, segments, the cleaner's progress, and the
table that each consumer has built. The frames show the broker that first leads the partition, until
it becomes a follower. A last frame repeats the picture, and says what the result is.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from minikafka.record.records import Record
from minikafka.simulator.account import account_of
from minikafka.simulator.account.clients import is_library
from minikafka.simulator.account.history import Log, records_of
from minikafka.trace import Event, Trace
from minikafka.wire.messages.fetch import FetchResponse
from minikafka.wire.types import uuid_text

MAX_RECORDS, MAX_KEYS, MAX_CONSUMERS, MAX_CHARACTERS = 48, 8, 2, 24
REASONS = {
    "replaced": "its key has a later record",
    "expired": "its delete.retention.ms has passed",
    "aborted": "its transaction was aborted",
    "no key": "it has no key",
}


def story_of(trace: Trace, topic: str, partition: int = 0) -> dict[str, Any]:
    """The keys and the frames. Raises ValueError if there are no records, or too many to draw."""
    replay = _Replay(trace, topic, partition)
    frames = [*replay.frames()]
    if not replay.keys:
        raise ValueError(f"no producer writes to {topic}-{partition} in this trace")
    keys = ["no key" if key is None else _text(key) for key in replay.keys]
    frames.append(frames[-1] | {"kind": "result", "text": _result_of(frames[-1], keys)})
    return {"name": f"{topic}-{partition}", "keys": keys, "frames": frames}


def _result_of(frame: dict[str, Any], keys: list[str | None]) -> str:
    """A consumer that disagrees with the log, or else a deleted key, or else what is left."""
    records = frame["records"]
    for name, position, table in frame["consumers"]:
        for key, own, latest in zip(keys, table, frame["table"], strict=True):
            if position >= len(records) and own is not None and latest is None:
                return f"{name} still has {key} = {own}, but the log has no value for {key}."
    stored = [(row, at) for at, (row, _, state) in enumerate(records) if state != "gone"]
    left = f"The log keeps {len(stored)} of {len(records)} records"
    last_offsets = dict(stored)
    for row, offset in last_offsets.items():
        if frame["table"][row] is None:
            return f"The tombstone at offset {offset} deletes {keys[row]} from the table. {left}."
    if last_offsets == {row: at for at, (row, _, _) in enumerate(records)}:
        return f"{left}, including the latest one of each key."
    return f"{left}."


class _Replay:
    """The state of the partition while the trace is being read."""

    def __init__(self, trace: Trace, topic: str, partition: int) -> None:
        self.trace, self.topic, self.partition = trace, topic, partition
        self.history = account_of(trace).history
        self.outside = account_of(trace).outside
        first = next((each for each in trace.of("append") if self._is_here(each)), None)
        self.broker = first.node if first else ""
        self.log = self.history.log_of(first) if first else Log()
        self.names = {topic, *(key for key, name in self.history.topics.items() if name == topic)}
        self.moment = 0  # of the event that is being read
        self.keys: list[bytes | None] = []
        self.discarded: set[int] = set()  # missing from the copy, but still in the log
        self.mapped: dict[bytes | None, int] = {}
        self.cleaned_to = self.cleaning_to = 0
        self.fetched: dict[str, dict[int, Record]] = {}
        self.positions: dict[str, int] = {}
        self.tables: dict[str, dict[bytes | None, bytes | None]] = {}

    @property
    def records(self) -> list[Record]:
        """The record at each offset, even if it has been deleted."""
        offsets = range(self.log.end.at(self.moment))
        batches = dict.fromkeys(self.log.batch_with(offset, self.moment) for offset in offsets)
        return [record for batch in batches if batch for record in batch.records]

    def frames(self) -> Iterator[dict[str, Any]]:
        for moment, event in enumerate(self.trace):
            self.moment = moment
            text = ""
            if event.kind == "delivered" and isinstance(event.what.body, FetchResponse):
                self._on_fetched(event.node, event.what.body)
            elif event.kind == "position" and self._is_here(event):
                text = self._on_position(event.node, event.what["offset"])
            elif event.node != self.broker or not isinstance(event.what, dict):
                continue
            elif event.kind in ("crashed", "killed"):
                self._end_cleaning()
                text = f"{event.node} dies."
            elif event.kind == "topic_deleted" and event.what["topic"] == self.topic:
                return
            elif self._is_here(event):
                if event.kind == "follows" and self.records:
                    return
                text = self._on_log(event) or self._on_cleaner(event.kind, event.what)
            if text:
                yield self._frame(event, text)

    def _is_here(self, event: Event) -> bool:
        return (event.what.get("topic"), event.what.get("partition")) == (
            self.topic,
            self.partition,
        )

    def _on_log(self, event: Event) -> str:
        match event.kind, event.what:
            case "append", {"base_offset": offset}:
                added = self.history.appended[self.moment].records
                if not added:
                    name = f"{self.topic}-{self.partition}"
                    raise ValueError(f"no producer has sent the records in {name}")
                self.keys = [*dict.fromkeys([*self.keys, *(record.key for record in added)])]
                if len(self.records) > MAX_RECORDS or len(self.keys) > MAX_KEYS:
                    raise ValueError(f"can draw at most {MAX_RECORDS} records and {MAX_KEYS} keys")
                return f"The broker appends {', '.join(map(_pair, added))} at offset {offset}."
            case "roll", {"base_offset": offset}:
                return f"The broker closes the segment and starts a new one at offset {offset}."
            case "log_start_offset", {"offset": offset, "reason": reason}:
                return f"The log now starts at offset {offset} ({reason})."
            case "segment_deleted", {"base_offset": offset}:
                return f"The broker deletes the segment that begins at offset {offset}."
            case "recovered", {"offset": offset}:
                return f"The broker restarts. Its log ends at offset {offset}."
        return ""

    def _on_cleaner(self, kind: str, fields: dict[str, Any]) -> str:
        match kind, fields:
            case "cleaning_started", {"end_offset": end, "dirty_ratio": ratio}:
                self.cleaning_to = end
                return f"The cleaner starts: {ratio:.0%} of the bytes below offset {end} are dirty."
            case "keys_mapped", {"end_offset": end}:
                self.mapped = {self.records[at].key: at for at in range(self.cleaned_to, end)}
                pairs = ", ".join(f"{_text(key)} → {at}" for key, at in self.mapped.items())
                return f"The cleaner notes the last offset of each dirty key: {pairs}."
            case "record_discarded", {"offset": offset, "reason": reason}:
                self.discarded.add(offset)
                record = _pair(self.records[offset])
                why = REASONS.get(reason, reason)  # a replaced rule may give any reason
                return f"The cleaner does not copy offset {offset}, {record}: {why}."
            case "delete_horizon", {"base_offset": offset, "horizon_ms": horizon_ms}:
                until = "{}:{:02}".format(*divmod(horizon_ms // 1000, 60))
                return (
                    f"The tombstone in the batch at offset {offset} stays until {until} or later."
                )
            case "segments_swapped", {"base_offsets": bases}:
                self.discarded = set()
                old = f"{len(bases)} old segments" if bases[1:] else "the old segment"
                return f"The copy replaces {old}. Every record keeps its offset."
            case "cleaned", {"end_offset": end}:
                self.cleaned_to = end
                self._end_cleaning()
                return f"The log is clean below offset {end}."
            case "cleaning_aborted" | "cleaning_failed", {"reason": reason}:
                self._end_cleaning()
                return f"The cleaner stops: {reason}."
        return ""

    def _end_cleaning(self) -> None:
        self.cleaning_to, self.mapped, self.discarded = 0, {}, set()

    def _on_fetched(self, consumer: str, response: FetchResponse) -> None:
        self.fetched.setdefault(consumer, {}).update(
            (record.offset, record)
            for topic in response.responses
            if (topic.topic or uuid_text(topic.topic_id)) in self.names
            for part in topic.partitions
            if part.partition_index == self.partition
            for record in records_of(part.records)
        )

    def _on_position(self, consumer: str, offset: int) -> str:
        if consumer not in self.positions and len(self.positions) == MAX_CONSUMERS:
            return ""
        fetched, before = self.fetched.get(consumer, {}), self.positions.get(consumer, offset)
        read = [fetched[at] for at in sorted(fetched) if before <= at < offset]
        self.positions[consumer] = offset
        self.tables.setdefault(consumer, {}).update((each.key, each.value) for each in read)
        verb = "has fetched" if is_library(consumer, self.outside) else "reads"
        return f"{consumer} {verb} {', '.join(map(_pair, read))}." if read else ""

    def _frame(self, event: Event, text: str) -> dict[str, Any]:
        log, now = self.log, self.moment
        gone = {offset for offset, moment in log.compacted.items() if moment <= now}
        gone.update(range(log.start.at(now)))
        states = dict.fromkeys(self.mapped.values(), "mapped")
        states |= dict.fromkeys(self.discarded, "discarded") | dict.fromkeys(gone, "gone")
        latest = {each.key: each.value for each in self.records if each.offset not in gone}
        return {
            "time_us": event.time,
            "kind": event.kind,
            "text": text,
            "records": [
                [self.keys.index(each.key), _text(each.value), states.get(at, "stored")]
                for at, each in enumerate(self.records)
            ],
            "segments": [each.base for each in log.segments if each.opened <= now < each.removed],
            "cleaned_to": self.cleaned_to,
            "cleaning_to": self.cleaning_to,
            "table": [_text(latest.get(key)) for key in self.keys],
            "consumers": [
                [name, self.positions[name], [_text(table.get(key)) for key in self.keys]]
                for name, table in self.tables.items()
            ],
        }


def _text(data: bytes | None) -> str | None:
    return None if data is None else data.decode(errors="replace")[:MAX_CHARACTERS]


def _pair(record: Record) -> str:
    key, value = _text(record.key), _text(record.value)
    return f"a tombstone for {key}" if value is None else f"{key} = {value}"
