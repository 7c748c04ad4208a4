"""The three joins. Each calls `joiner(left, right)` for records with equal keys.

    stream, table     a record looks up the table's current row; changes of the table emit nothing
    table, table      a change on either side changes the result's row
    stream, stream    both sides are stored, and a record meets every partner within its window

A left join also emits a left record without a partner, and an outer join does so for both sides.

Differs: a stream's record without a partner is emitted as soon as stream time has passed its window
and grace. Kafka Streams looks for such records once a second, and can emit them in another order.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from minikafka.streams.operators import UNKNOWN, Getter, Table
from minikafka.streams.task import Task
from minikafka.streams.topology import Forward
from minikafka.streams.windows import JoinWindows

Joiner = Callable[[Any, Any], Any]
Alone = tuple[bool, bool]
"""Whether a left and a right record are emitted without a partner."""

INNER, LEFT, OUTER = (False, False), (True, False), (True, True)


def stream_table(
    table: Table, joiner: Joiner, alone: Alone, task: Task, forward: Forward
) -> Sequence[Forward]:
    get = table.getter(task)

    def process(key: Any, value: Any, timestamp_ms: int) -> None:
        if value is None or (key is None and not alone[0]):
            task.totals["dropped"] += 1
            return
        row = None if key is None else get(key)
        if row is not None or alone[0]:
            forward(key, joiner(value, row and row[0]), timestamp_ms)

    return process, lambda *change: None


def _joined(joiner: Joiner, alone: Alone, left: Any, right: Any) -> Any:
    if left is UNKNOWN or right is UNKNOWN:
        return UNKNOWN
    has_left, has_right = left is not None, right is not None
    has_row = (has_left and (has_right or alone[0])) or (has_right and alone[1])
    return joiner(left, right) if has_row else None


def table_table(
    tables: Sequence[Table], joiner: Joiner, alone: Alone, task: Task, forward: Forward
) -> Sequence[Forward]:
    getters = [table.getter(task) for table in tables]

    def process(side: int, key: Any, values: tuple[Any, Any], timestamp_ms: int) -> None:
        other, other_ms = getters[1 - side](key) or (None, -1)
        if other is None and (not alone[side] or all(value is None for value in values)):
            return
        pairs = [(other, value) if side else (value, other) for value in values]
        new, old = (_joined(joiner, alone, *pair) for pair in pairs)
        forward(key, (new, old), max(timestamp_ms, other_ms))

    return partial(process, 0), partial(process, 1)


def joined_getter(tables: Sequence[Table], joiner: Joiner, alone: Alone, task: Task) -> Getter:
    getters = [table.getter(task) for table in tables]

    def get(key: Any) -> tuple[Any, int] | None:
        (left, left_ms), (right, right_ms) = (each(key) or (None, -1) for each in getters)
        value = _joined(joiner, alone, left, right)
        return None if value is None else (value, max(left_ms, right_ms))

    return get


class StreamJoin:
    """Each side has a store for its records, and may have one for those without a partner."""

    def __init__(
        self,
        names: Sequence[str],
        windows: JoinWindows,
        joiner: Joiner,
        task: Task,
        forward: Forward,
    ) -> None:
        stores = [task.stores.get(name) for name in names]
        self._seen, self._alone = [it for it in stores[:2] if it is not None], stores[2:]
        self._joiner, self._task, self._forward = joiner, task, forward
        after_ms = windows.before_ms if windows.after_ms is None else windows.after_ms
        self._ahead_ms = after_ms, windows.before_ms  # how much later a partner may be, by side
        self._grace_ms = windows.grace_ms
        self._kept_ms = max(1, windows.before_ms + after_ms + windows.grace_ms)

    def functions(self) -> Sequence[Forward]:
        return partial(self._process, 0), partial(self._process, 1)

    def _emit(self, side: int, key: Any, value: Any, other: Any, timestamp_ms: int) -> None:
        joined = self._joiner(other, value) if side else self._joiner(value, other)
        self._forward(key, joined, timestamp_ms)

    def _process(self, side: int, key: Any, value: Any, timestamp_ms: int) -> None:
        self._emit_expired(timestamp_ms)
        alone, others_alone = self._alone[side], self._alone[1 - side]
        if key is None or value is None:
            if value is not None and alone is not None:
                self._emit(side, key, value, None, timestamp_ms)
            else:
                self._task.totals["dropped"] += 1
            return
        codec = self._task.topology.codec
        text, copy = codec.key_text(key), codec.dumps(value)
        low, high = timestamp_ms - self._ahead_ms[1 - side], timestamp_ms + self._ahead_ms[side]
        self._remember(side, text, value, timestamp_ms)
        partners = self._seen[1 - side].between(text, low, high)
        if others_alone is not None:
            for id, _, _ in others_alone.between(text, low, high):
                others_alone.delete(id)
        for _, other, other_ms in partners:  # the joiner may change its arguments
            self._emit(side, key, codec.loads(copy), other, max(timestamp_ms, other_ms))
        if not partners and alone is not None:
            if high < alone.time_ms:
                self._emit(side, key, value, None, timestamp_ms)
            else:
                alone.append(text, value, timestamp_ms, high + self._grace_ms + 1)

    def _remember(self, side: int, text: str, value: Any, timestamp_ms: int) -> None:
        """As in Kafka Streams, only the records of its own side make a record expire."""
        store = self._seen[side]
        store.time_ms = max(store.time_ms, timestamp_ms)
        if timestamp_ms + self._kept_ms > store.time_ms:
            store.append(text, value, timestamp_ms, timestamp_ms + self._kept_ms)
        else:
            self._task.totals["late"] += 1
        for _ in store.expire():
            pass

    def _emit_expired(self, timestamp_ms: int) -> None:
        for side, store in enumerate(self._alone):
            if store is not None:
                store.time_ms = max(store.time_ms, timestamp_ms)
                for id, value, its_ms in store.expire():
                    self._emit(side, store.codec.key_of(id[0]), value, None, its_ms)
