"""Tables and their aggregates.

A table is a stream of changes. Each has the key's new value and its old one, and None means that
there is no row. An aggregate of a table needs the old value, to subtract it:

    alice moves from Seoul to Busan      count of Seoul − 1, count of Busan + 1

Each function here takes a task and the function that gets its output, and returns the function
that takes its input.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from minikafka.streams.task import Task
from minikafka.streams.topology import Forward, Node

UNKNOWN: Any = object()
"""The old value, if no operator has asked for it."""

Getter = Callable[[Any], tuple[Any, int] | None]
"""Looks up the value and the timestamp of a table's key."""


class Aggregator(NamedTuple):
    """Without an initializer, the first value is the first aggregate."""

    initializer: Callable[[], Any] | None
    add: Callable[[Any, Any, Any], Any]
    """(key, value, aggregate) to aggregate."""
    subtract: Callable[[Any, Any, Any], Any] | None = None
    merge: Callable[[Any, Any, Any], Any] | None = None

    def added(self, key: Any, value: Any, aggregate: Any) -> Any:
        if aggregate is None:
            if self.initializer is None:
                return value
            aggregate = self.initializer()
        return self.add(key, value, aggregate)


class Table:
    """What the operators after a table ask of it. They set `sends_old` while the graph is built."""

    def __init__(self, node: Node, getter: Callable[[Task], Getter] | None = None) -> None:
        self.node, self.sends_old = node, False
        self.getter = getter or self._stored

    def send_old(self, must: bool) -> None:
        self.sends_old = True

    def _stored(self, task: Task) -> Getter:
        store, text = task.stores[self.node.stores[0].name], task.topology.codec.key_text
        return lambda key: store.get((text(key), 0, 0))


def source(table: Table, task: Task, forward: Forward) -> Forward:
    """The last record of each key wins, even if its timestamp is older."""
    store = task.stores.get(table.node.stores[0].name) if table.node.stores else None
    text = task.topology.codec.key_text

    def process(key: Any, value: Any, timestamp_ms: int) -> None:
        if key is None:
            task.totals["dropped"] += 1
        elif store is None:
            forward(key, (value, UNKNOWN), timestamp_ms)
        else:
            id = (text(key), 0, 0)
            old = store.get(id)
            store.put(id, value, timestamp_ms)
            forward(key, (value, old and old[0]), timestamp_ms)

    return process


def mapped(change: Callable[[Any, Any], Any], is_filter: bool, forward: Forward) -> Forward:
    """Apply a function to both values. A filter is silent about a row that never passed it."""

    def process(key: Any, values: tuple[Any, Any], timestamp_ms: int) -> None:
        new, old = (it if it is None or it is UNKNOWN else change(key, it) for it in values)
        if not is_filter or new is not None or old is not None:
            forward(key, (new, old), timestamp_ms)

    return process


def mapped_getter(change: Callable[[Any, Any], Any], get: Getter) -> Getter:
    def get_mapped(key: Any) -> tuple[Any, int] | None:
        found = get(key)
        value = found and change(key, found[0])
        return None if found is None or value is None else (value, found[1])

    return get_mapped


def regrouped(select: Callable[[Any, Any], tuple[Any, Any]], forward: Forward) -> Forward:
    """Tell a row's old group to subtract it, and its new group to add it."""

    def process(key: Any, values: tuple[Any, Any], timestamp_ms: int) -> None:
        new, old = (None if value is None else pair(select(key, value)) for value in values)
        new, old = (
            it if it and it[0] is not None and it[1] is not None else None for it in (new, old)
        )
        if new and old and new[0] == old[0]:
            forward(new[0], [new[1], old[1]], timestamp_ms)
            return
        if old:
            forward(old[0], [None, old[1]], timestamp_ms)
        if new:
            forward(new[0], [new[1], None], timestamp_ms)

    return process


def pair(result: Any) -> tuple[Any, Any]:
    if not isinstance(result, tuple | list) or len(result) != 2:
        raise TypeError(f"the function must return a pair (key, value), not {result!r}")
    return result[0], result[1]


def aggregate(table: Table, how: Aggregator, task: Task, forward: Forward) -> Forward:
    """Aggregate a stream or, with `how.subtract`, a table. The largest timestamp is kept."""
    store, text = task.stores[table.node.stores[0].name], task.topology.codec.key_text

    def process(key: Any, value: Any, timestamp_ms: int) -> None:
        if key is None or value is None:
            task.totals["dropped"] += 1
            return
        id = (text(key), 0, 0)
        result, last_ms = store.get(id) or (None, -1)
        old = (store.get(id) or (None,))[0] if table.sends_old else UNKNOWN  # a second copy
        if how.subtract is not None:
            value, removed = value
            if removed is not None and result is not None:
                result = how.subtract(key, removed, result)
        if value is not None:
            result = how.added(key, value, result)
        timestamp_ms = max(timestamp_ms, last_ms)
        store.put(id, result, timestamp_ms)
        forward(key, (result, old), timestamp_ms)

    return process


def suppress(
    name: str, due_ms: Callable[[Any, int], int], is_final: bool, task: Task, forward: Forward
) -> Forward:
    """Hold back a key's changes until it is due, and then send the last one.

    A final result that is a tombstone is dropped, because nobody has seen that row.
    """
    store, codec = task.stores[name], task.topology.codec

    def process(key: Any, values: tuple[Any, Any], timestamp_ms: int) -> None:
        store.time_ms = max(store.time_ms, timestamp_ms)
        id = (codec.key_text(key), 0, 0)
        held = store.get(id)
        first_old = [] if values[1] is UNKNOWN else [values[1]]
        _, due, *old = held[0] if held else (None, due_ms(key, timestamp_ms), *first_old)
        store.put(id, [values[0], due, *old], timestamp_ms, due)
        for (text, _, _), (new, _, *old), last_ms in store.expire():
            if new is not None or not is_final:
                sent = None if is_final else old[0] if old else UNKNOWN
                forward(codec.key_of(text), (new, sent), last_ms)

    return process


def suppressed_getter(name: str, parent: Table, task: Task) -> Getter:
    """While a change is held back, the table still has the row that was sent last."""
    store, text, get = task.stores[name], task.topology.codec.key_text, parent.getter(task)

    def get_sent(key: Any) -> tuple[Any, int] | None:
        held = store.get((text(key), 0, 0))
        if held is None:
            return get(key)
        return None if held[0][2] is None else (held[0][2], held[1])

    return get_sent
