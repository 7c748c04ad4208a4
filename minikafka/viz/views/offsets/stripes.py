"""How records look. A log of any length becomes a few *stripes* of records that look alike."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from minikafka.viz.kit.colour_assignment import COUNT


class Look(NamedTuple):
    """How a record is drawn: its colour and its mark. See MARKS in offsets.logs.js."""

    colour: int = 0  # a number in the palette; 0 is neutral
    mark: str = ""  # such as "skipped" or "aborted"
    detail: str = ""  # the reader or topic that the mark's caption names
    times: int = 1  # how often the record was read or written
    former: int | None = None  # the colour of its first reader


Looks = dict[range, Look]  # for all offsets of a log, in order
Marks = dict[tuple[range, str], Look]  # by offsets and mark
Stripe = dict[str, object]
"""Neighbouring records that look alike: their "first" and "end" offsets, and those fields of
their `Look` that differ from the default."""


def add_marks(looks: Looks, marks: Marks) -> Iterable[Looks]:
    """Put marks on the records in `looks`, and return those marks for which there is no room.

    A record can show only one mark, so each further kind gets a layer, with a look for each offset.
    """
    layers: dict[str, Looks] = defaultdict(lambda: dict.fromkeys(looks, Look()))
    for (offsets, mark), look in marks.items():
        old = looks[offsets]
        if old.mark in ("", "unread") or mark == "expired":
            looks[offsets] = look._replace(colour=old.colour, former=old.former)
        else:
            layers[mark][offsets] = look
    return layers.values()


def stripes_of(looks: Looks, grain: int, colours: str = "") -> list[Stripe]:
    """Merge the looks of a log's records into ranges that look alike.

    Within `grain` records, equal looks are put together even if they are not neighbours. `colours`
    may give each record a colour of its own, as the character with that number.
    """
    stripes = []
    first = 0
    for look, count in _pooled(looks, grain, colours):
        fields = look._asdict().items()
        unusual = {name: value for name, value in fields if value != Look._field_defaults[name]}
        stripes.append({"first": first, "end": first + count, **unusual})
        first += count
    return stripes


def _pooled(looks: Looks, grain: int, colours: str) -> Iterator[tuple[Look, int]]:
    """The looks of a log as (look, count) pairs, with equal ones merged within `grain` records.

    Every look keeps its number of records, and a long series of one look keeps its exact place.
    """
    text, meanings = _spelled(looks, colours)
    first = 0
    while first < len(text):
        following = text[first + grain : first + grain + 1]
        pool = text[first : first + grain].rstrip(following)  # a series is never split
        if pool:
            counts = {letter: pool.count(letter) for letter in meanings if letter in pool}
        else:
            counts = {following: len(text) - first - len(text[first:].lstrip(following))}
        yield from ((meanings[letter], counts[letter]) for letter in sorted(counts, key=pool.find))
        first += sum(counts.values())


def _spelled(looks: Looks, colours: str) -> tuple[str, dict[str, Look]]:
    """A log as a text with a letter for each record, and the look that each letter stands for.

    Python searches and counts in a text far faster than in a list.
    """
    letters: dict[Look, str] = defaultdict(lambda: chr(len(letters)))
    palette = range(COUNT + 1)
    parts = []
    for offsets, look in looks.items():
        if colours:
            table = [letters[look._replace(colour=colour)] for colour in palette]
            parts.append(colours[offsets.start : offsets.stop].translate(table))
        else:
            parts.append(letters[look] * len(offsets))
    return "".join(parts), {letter: look for look, letter in letters.items()}
