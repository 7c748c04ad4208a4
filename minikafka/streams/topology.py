"""The graph of a program's operators, and the topics that it needs.

    lines ─► flat_map_values ─► group_by ─► count-1-repartition ─► count ─► to_stream ─► counts
    └─────────────── sub-topology 0 ──────────────┘     └────────── sub-topology 1 ──────────┘

Operators in one sub-topology call each other. Records pass between sub-topologies through topics.
A *task* is a copy of a sub-topology that reads partition n of each of its inputs, so the records
of one key must be in the same partition of all inputs that meet in a join or an aggregate. Such
topics are *co-partitioned*.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from minikafka.streams import drawing
from minikafka.streams.serdes import SERDES, Codec, Serde

Forward = Callable[[Any, Any, int], object]
"""Takes a record's key, value and timestamp. A table's value is a pair: the new and the old one."""


class StreamsError(Exception):
    """The program cannot start or continue, or a store cannot be queried now."""


class StoreSpec(NamedTuple):
    name: str
    has_times: bool = False
    """Whether a key can have several rows."""
    has_ranges: bool = False
    """Whether its operator searches the rows of a key."""
    window: Callable[[int, int], tuple[int, int]] | None = None
    """For queries: a window's start and end, from the two numbers of a row's id."""
    is_private: bool = False
    """A buffer of `suppress` or of a join cannot be queried."""


class Topic(NamedTuple):
    """A topic that a node reads or writes. A repartition topic has no serdes."""

    name: str
    key_serde: Serde | None = None
    value_serde: Serde | None = None
    timestamp: Callable[[Any, Any], int] | None = None
    partitions: int | None = None
    is_table: bool = False

    @property
    def is_internal(self) -> bool:
        return self.key_serde is None


@dataclass(eq=False)
class Node:
    """An operator. `make(task, forward)` returns its function, or one for each of its parents."""

    name: str
    parents: Sequence[Node] = ()
    make: Callable[[Any, Forward], Forward | Sequence[Forward]] = lambda task, forward: forward
    stores: list[StoreSpec] = field(default_factory=list)
    reads: Topic | None = None
    writes: Topic | None = None
    is_keyed: bool = False
    """Whether it must see all records of a key."""

    def inputs(self) -> list[Topic]:
        """The topics from which records reach this node without another topic between."""
        nodes = {self: None}
        waiting = [self]
        while waiting:
            for parent in waiting.pop().parents:
                if parent not in nodes:
                    nodes[parent] = None
                    waiting.append(parent)
        return [node.reads for node in nodes if node.reads is not None]


def _connected(groups: Iterable[Iterable[Any]]) -> list[list[Any]]:
    """Merge the groups that share an item."""
    merged: list[dict[Any, None]] = []
    for group in groups:
        items = dict.fromkeys(group)
        for other in [other for other in merged if not items.keys().isdisjoint(other)]:
            merged.remove(other)
            items = other | items
        merged.append(items)
    return [list(items) for items in merged]


class Topology:
    """A finished graph. `parts` are its sub-topologies, each with parents before children.

        builder = StreamsBuilder()
        builder.stream("clicks").group_by(lambda key, page: page).count()
        len(builder.build().parts)  # 2

    Each repartition topic ends one part and begins another.
    """

    def __init__(self, nodes: Sequence[Node], codec: Codec) -> None:
        if not nodes:
            raise ValueError("the topology is empty; begin with builder.stream or builder.table")
        self.codec = codec
        parts = [
            sorted(part, key=nodes.index) for part in _connected([n, *n.parents] for n in nodes)
        ]
        self.parts: list[list[Node]] = sorted(parts, key=lambda part: nodes.index(part[0]))
        self.inputs = {node.reads.name: node.reads for node in nodes if node.reads}
        self.outputs = {node.writes.name: node.writes for node in nodes if node.writes}
        self.part_of = {
            node.reads.name: number
            for number, part in enumerate(self.parts)
            for node in part
            if node.reads
        }
        self._copartitioned: list[list[Topic]] = _connected(
            [
                *([topic] for topic in self.inputs.values()),
                *(n.inputs() for n in nodes if n.is_keyed),
            ]
        )
        for group in self._copartitioned:
            serdes = {t.name: name for t in group for name in SERDES if SERDES[name] is t.key_serde}
            _require_equal(serdes, "key serdes", "equal keys would not meet")

    def stores(self, part: int) -> list[StoreSpec]:
        """The descriptions of the stores that each task of this sub-topology has."""
        return [store for node in self.parts[part] for store in node.stores]

    def require_queryable(self, name: str) -> None:
        """Raise ValueError unless there is a store with this name that can be queried."""
        stores = [store for part in range(len(self.parts)) for store in self.stores(part)]
        names = [store.name for store in stores if not store.is_private]
        if name not in names:
            raise ValueError(f"there is no store {name!r}; these can be queried: {names}")

    def hashed_as(self, name: str) -> Serde | None:
        """The serde whose bytes choose a key's partition in this repartition topic, if any."""
        group = next(group for group in self._copartitioned if self.inputs[name] in group)
        return next((topic.key_serde for topic in group if topic.key_serde), None)

    def joined_topics(self) -> dict[str, list[Topic]]:
        """For each input of a join, the topics with which it must be co-partitioned.

        A store that is fed by several merged topics joins them too.
        """
        joins = [
            node
            for part in self.parts
            for node in part
            if node.is_keyed
            and (len(node.parents) > 1 or sum(not it.is_internal for it in node.inputs()) > 1)
        ]
        names = {topic.name for node in joins for topic in node.inputs()}
        return {t.name: group for group in self._copartitioned for t in group if t.name in names}

    def task_count(self, part: int, counts: Mapping[str, int]) -> int:
        """How many tasks run a sub-topology: the highest partition count among its inputs."""
        return max(counts[name] for name, number in self.part_of.items() if number == part)

    def partition_counts(self, external: Mapping[str, int]) -> dict[str, int]:
        """The partition counts of all inputs, from those of the program's own input topics.

        A repartition topic gets as many partitions as the topics that it is joined with, or else as
        its writer has tasks. Raises StreamsError if inputs are not co-partitioned.
        """
        counts = dict.fromkeys(self.inputs, 1)
        free = []
        for group in self._copartitioned:
            fixed = {t.name: n for t in group if (n := external.get(t.name, t.partitions))}
            _require_equal(fixed, "partition counts", "call repartition() on one of the streams")
            counts |= {topic.name: max(fixed.values(), default=1) for topic in group}
            if not fixed:
                free.append([topic.name for topic in group])
        writer = {n.writes.name: i for i, part in enumerate(self.parts) for n in part if n.writes}
        for names in free * len(free):  # a count may pass through all of them
            count = max(self.task_count(writer[name], counts) for name in names)
            counts |= dict.fromkeys(names, count)
        return counts

    def _repr_svg_(self) -> str:
        return drawing.svg(self.parts, repr(self))

    def __repr__(self) -> str:
        lines = []
        for number, part in enumerate(self.parts):
            lines.append(f"sub-topology {number}")
            for node in part:
                sources = (
                    [node.reads.name] if node.reads else [parent.name for parent in node.parents]
                )
                line = f"  {node.name} <- {', '.join(sources)}"
                if node.writes:
                    line += f", writes {node.writes.name}"
                if node.stores:
                    line += f", stores {', '.join(store.name for store in node.stores)}"
                lines.append(line)
        return "\n".join(lines)


def _require_equal(facts: Mapping[str, object], what: str, advice: str) -> None:
    if len(set(facts.values())) > 1:
        listed = ", ".join(f"{name} has {fact}" for name, fact in facts.items())
        raise StreamsError(
            f"inputs are not co-partitioned: their {what} differ ({listed}); {advice}"
        )
