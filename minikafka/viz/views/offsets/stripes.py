"""How records look. A log of any length becomes a few *stripes* of records that look alike."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple


class Look(NamedTuple):
    """How a record is drawn: its colour and its mark. See MARKS in offsets.logs.js."""

    colour: int = 0  # a number in the palette; 0 is neutral
    mark: str = ""  # such as "skipped" or "aborted"
    detail: str = ""  # the reader or topic that the mark's caption names
    times: int = 1  # how often the record was read or written
    former: int | None = None  # the colour of its first reader


Marks = dict[tuple[int, str], Look]  # by offset and mark
Stripe = dict[str, object]
"""Neighbouring records that look alike: their "first" and "end" offsets, and those fields of
their `Look` that differ from the default."""


def add_marks(looks: list[Look], marks: Marks) -> Iterable[list[Look]]:
    """Put marks on the records in `looks`, and return those marks for which there is no room.

    A record can show only one mark, so each further kind gets a layer, with a look for each offset.
    """
    layers: dict[str, list[Look]] = defaultdict(lambda: [Look()] * len(looks))
    for (offset, mark), look in marks.items():
        old = looks[offset]
        if old.mark in ("", "unread") or mark == "expired":
            looks[offset] = look._replace(colour=old.colour, former=old.former)
        else:
            layers[mark][offset] = look
    return layers.values()


def stripes_of(looks: Sequence[Look], grain: int) -> list[Stripe]:
    """Merge the looks of a log's records, one for each offset, into ranges that look alike.

    Within `grain` records, equal looks are put together even if they are not neighbours.
    """
    stripes = []
    first = 0
    for look, count in _pooled(looks, grain):
        fields = look._asdict().items()
        unusual = {name: value for name, value in fields if value != Look._field_defaults[name]}
        stripes.append({"first": first, "end": first + count, **unusual})
        first += count
    return stripes


def _pooled(looks: Sequence[Look], grain: int) -> Iterator[tuple[Look, int]]:
    """The looks of a log as (look, count) pairs, with equal ones merged within `grain` records.

    Every look keeps its number of records, and a long series of one look keeps its exact place.
    """
    pool: Counter[Look] = Counter()
    for look, alike in groupby(looks):
        count = len(list(alike))
        if count + pool.total() > grain:
            yield from pool.items()
            pool.clear()
        pool[look] += count
    yield from pool.items()
