"""Windows of event time.

    size 10, grace 5        0        10   15   20
    window [0, 10)          ├─────────┤····┤          open until stream time reaches 15

*Stream time* is the largest timestamp that an operator has seen in its partition, for any key. Only
records advance it, so the last window stays open until a later record arrives. A record whose
window has closed is *late*, and is dropped.

Differs: Kafka Streams can lose a result that it emits when the window closes, and can fail to merge
sessions, because its default retention is too short. Here a window stays until it is emitted, and a
session until no record that is on time can reach it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple

from minikafka.engine.client.arguments import INT64_MAX, whole_number
from minikafka.streams.operators import UNKNOWN, Aggregator, Table
from minikafka.streams.serdes import Windowed
from minikafka.streams.stores import LAST, Id
from minikafka.streams.task import Task
from minikafka.streams.topology import Forward
from minikafka.support.numeric import convert_fields

MAX_WINDOWS_PER_RECORD = 10_000


@dataclass(frozen=True)
class TimeWindows:
    """Tumbling windows or, if one begins every `advance_ms`, hopping windows that overlap.

        clicks = StreamsBuilder().stream("clicks")
        clicks.group_by_key().windowed_by(TimeWindows(60_000, grace_ms=5_000)).count()

    A window takes late records until stream time has passed its end by `grace_ms`.
    """

    size_ms: int
    advance_ms: int | None = None
    grace_ms: int = 0

    def __post_init__(self) -> None:
        convert_fields(self)
        whole_number("size_ms", self.size_ms, INT64_MAX, least=1)
        whole_number("grace_ms", self.grace_ms, INT64_MAX)
        if self.advance_ms is not None:
            least = -(-self.size_ms // MAX_WINDOWS_PER_RECORD)
            whole_number("advance_ms", self.advance_ms, self.size_ms, least=least)

    def starts(self, timestamp_ms: int) -> range:
        """The start of each window that contains this timestamp."""
        advance = self.advance_ms or self.size_ms
        first = max(0, timestamp_ms - self.size_ms + advance) // advance * advance
        return range(first, timestamp_ms + 1, advance)


@dataclass(frozen=True)
class SessionWindows:
    """Records of one key share a session if they are at most `gap_ms` apart.

        clicks = StreamsBuilder().stream("clicks")
        clicks.group_by_key().windowed_by(SessionWindows(gap_ms=300_000)).count()

    A session is stored for `retention_ms` after its end, by default for two gaps and the grace.
    """

    gap_ms: int
    grace_ms: int = 0
    retention_ms: int | None = None

    def __post_init__(self) -> None:
        convert_fields(self)
        whole_number("gap_ms", self.gap_ms, INT64_MAX, least=1)
        whole_number("grace_ms", self.grace_ms, INT64_MAX)
        if self.retention_ms is not None:
            whole_number("retention_ms", self.retention_ms, INT64_MAX, self.gap_ms + self.grace_ms)


@dataclass(frozen=True)
class JoinWindows:
    """A right record joins a left one from `before_ms` earlier to `after_ms` later, inclusive.

        JoinWindows(before_ms=0, after_ms=60_000)  # a payment within a minute of its order

    `after_ms` is by default the same as `before_ms`.
    """

    before_ms: int
    after_ms: int | None = None
    grace_ms: int = 0

    def __post_init__(self) -> None:
        convert_fields(self)
        for name, value in vars(self).items():
            if name != "after_ms" or value is not None:
                whole_number(name, value, INT64_MAX)


def time_windows(
    table: Table,
    windows: TimeWindows,
    how: Aggregator,
    on_close: bool,
    task: Task,
    forward: Forward,
) -> Forward:
    """A row's first number is the window's start. It is due when the window closes."""
    store, codec = task.stores[table.node.stores[0].name], task.topology.codec
    size_ms, open_ms = windows.size_ms, windows.size_ms + windows.grace_ms

    def process(key: Any, value: Any, timestamp_ms: int) -> None:
        if key is None:
            task.totals["dropped"] += 1
            return
        if timestamp_ms > store.time_ms:
            store.time_ms = timestamp_ms
        text, starts = codec.key_text(key), windows.starts(timestamp_ms)
        copy = codec.dumps(value) if len(starts) > 1 and how.initializer is None else None
        for start in starts:
            if start + open_ms <= store.time_ms:
                task.totals["late"] += 1
                continue
            id = (text, start, 0)
            result, last_ms = store.get(id) or (None, -1)
            old, _ = (store.get(id) or (None, -1)) if table.sends_old else (UNKNOWN, -1)
            result = how.added(key, value if copy is None else codec.loads(copy), result)
            last_ms = max(timestamp_ms, last_ms)
            store.put(id, result, last_ms, start + open_ms)
            if not on_close:
                forward(Windowed(key, start, start + size_ms), (result, old), last_ms)
        if store.next_due_ms <= store.time_ms:
            for (text, start, _), result, last_ms in store.expire():
                if on_close:
                    window = Windowed(codec.key_of(text), start, start + size_ms)
                    forward(window, (result, None), last_ms)

    return process


class _Session(NamedTuple):
    """The id of a session's row. The end comes first, because sessions are looked up by it."""

    key: str
    end: int
    start: int


def sessions(
    table: Table,
    windows: SessionWindows,
    how: Aggregator,
    on_close: bool,
    task: Task,
    forward: Forward,
) -> Forward:
    """A row holds a session's result, and whether it has closed.

    A row is due twice: when the session closes, and when its retention is over. Until then, a
    record that is on time can still extend it.
    """
    store, codec = task.stores[table.node.stores[0].name], task.topology.codec
    gap_ms, open_ms = windows.gap_ms, windows.gap_ms + windows.grace_ms + 1
    kept_ms = (windows.retention_ms or 2 * gap_ms + windows.grace_ms) + 1

    def stored_result(id: Id) -> Any:
        """A second copy of a session's result, which an aggregator has not changed."""
        if (found := store.get(id)) is None:
            return None
        (result, _was_closed), _end = found
        return result

    def add(key: Any, value: Any, timestamp_ms: int) -> None:
        text = codec.key_text(key)
        near = {
            _Session(text, end, start): result
            for (_, end, start), (result, _), _ in store.between(text, timestamp_ms - gap_ms)
            if start <= timestamp_ms + gap_ms
        }
        start = min([timestamp_ms, *(session.start for session in near)])
        end = max([timestamp_ms, *(session.end for session in near)])
        if end + open_ms <= store.time_ms:
            task.totals["late"] += 1
            return
        olds = {session: stored_result(session) for session in near} if table.sends_old else {}
        result = None if how.initializer is None else how.initializer()
        for other in near.values():
            result = other if result is None else how.merge(key, result, other)  # type: ignore[misc]
        result = how.added(key, value, result)
        merged = _Session(text, end, start)
        store.put(merged, None if result is None else [result, False], end, end + open_ms)
        for session in near:
            if session != merged:
                store.delete(session)
            if start != end and not on_close:
                window = Windowed(key, session.start, session.end)
                forward(window, (None, olds.get(session, UNKNOWN)), session.end)
        if not on_close:
            old = olds.get(merged) if start == end else None
            forward(Windowed(key, start, end), (result, old), end)

    def process(key: Any, value: Any, timestamp_ms: int) -> None:
        if key is None:
            task.totals["dropped"] += 1
            return
        store.time_ms = max(store.time_ms, timestamp_ms)
        add(key, value, timestamp_ms)
        for id, (result, was_closed), end in store.expire():
            session = _Session(*id)
            if not was_closed:
                if min(end + kept_ms, LAST) > store.time_ms:
                    store.put(id, [result, True], end, end + kept_ms)
                if on_close:
                    window = Windowed(codec.key_of(session.key), session.start, end)
                    forward(window, (result, None), end)

    return process
