"""How records look. A log of any length becomes a few *stripes* of records that look alike."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple


class Look(NamedTuple):
    """MARKS in offsets.logs.js has the marks and their words."""

    colour: int = 0
    mark: str = ""
    detail: str = ""  # a name in the mark's words
    times: int = 1  # how often the record was read or written
    former: int | None = None  # the colour of its first reader


Marks = dict[tuple[int, str], Look]  # by offset and mark
Stripe = dict[str, object]
"""The `first` offset, the `end`, and those fields of a look that differ from the default."""


def add_marks(looks: list[Look], marks: Marks) -> Iterable[list[Look]]:
    """A record can show only one mark. Returns a layer for each kind of the others."""
    layers: dict[str, list[Look]] = defaultdict(lambda: [Look()] * len(looks))
    for (offset, mark), look in marks.items():
        old = looks[offset]
        if old.mark in ("", "unread") or mark == "expired":
            looks[offset] = look._replace(colour=old.colour, former=old.former)
        else:
            layers[mark][offset] = look
    return layers.values()


def stripes_of(looks: Sequence[Look], grain: int) -> list[Stripe]:
    """`looks` has one for each offset. Within `grain` records, equal looks are put together."""
    stripes = []
    first = 0
    for look, count in _pooled(looks, grain):
        fields = look._asdict().items()
        unusual = {name: value for name, value in fields if value != Look._field_defaults[name]}
        stripes.append({"first": first, "end": first + count, **unusual})
        first += count
    return stripes


def _pooled(looks: Sequence[Look], grain: int) -> Iterator[tuple[Look, int]]:
    """Every look keeps its number of records, and a long run also keeps its exact place."""
    pool: Counter[Look] = Counter()
    for look, alike in groupby(looks):
        count = len(list(alike))
        if count + pool.total() > grain:
            yield from pool.items()
            pool.clear()
        pool[look] += count
    yield from pool.items()
