"""A plain diagram for the chapters about databases and streams: small tables, side by side."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import zip_longest
from typing import Any

from minikafka.lab.course.helpers.diagrams import Diagram
from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.theme import WHO

# In pixels:
TOP = 50
ROW = 26
PADDING = 10
GAP = 40
LETTER = 8.4
NARROWEST = 120


def show_tables(
    title: str,
    tables: Mapping[str, Iterable[Any]],
    *,
    arrows: Sequence[str] = (),
    marked: Collection[Any] = (),
    keys: Sequence[Any] = (),
) -> Diagram:
    """Draw tables side by side. Use it as the last line of a cell.

        show_tables("A copy", {"shop": [(1, "tea")], "copy": [(1, "tea")]}, arrows=["Connect"])

    - `title`: the heading of the diagram.
    - `tables`: the tables by name, from left to right. Each table is a dict or a sequence of rows.
    - `arrows`: labels for the arrows between neighbouring tables.
    - `marked`: rows to highlight with a thick border.
    - `keys`: values that each get a colour, which fills the rows that start with that value. Only
      the first six are used.

    A row is a single value, a tuple, or a dict keyed by column name. An empty row leaves a gap, and
    a row such as "--- label" is drawn as a dashed line with that label.
    """
    picture = Picture(LETTER * len(title), label=title)
    picture.text(0, 12, title, size=14, bold=1)
    left = 0.0
    for place, (name, rows) in enumerate(tables.items()):
        if 0 < place <= len(arrows):
            left = _draw_arrow(picture, left, arrows[place - 1])
        elif place:
            left += GAP
        listed = [*rows.items()] if isinstance(rows, Mapping) else [*rows]
        left = _draw_table(picture, left, name, listed, [*marked], [*keys][: len(WHO)])
    picture.width = max(picture.width, left)
    return Diagram(picture)


def _values_of(row: Any, head: list[Any]) -> Sequence[Any]:
    if isinstance(row, Mapping):
        return [row.get(key, "") for key in head if row]
    return row if isinstance(row, tuple | list) else [row]


def _note_of(row: Any) -> str:
    return row[4:] if isinstance(row, str) and row.startswith("--- ") else ""


def _edges_of(left: float, lines: list[list[str]]) -> list[float]:
    """Where each column begins, and where the last one ends."""
    edges = [left]
    for column in zip_longest(*lines, fillvalue=""):
        edges.append(edges[-1] + LETTER * max(map(len, column)) + PADDING)
    return edges


def _draw_arrow(picture: Picture, left: float, words: str) -> float:
    """Each word has a line, so that a row of tables stays narrow. Returns the right edge."""
    right = left + max(GAP, LETTER * max(map(len, ["", *words.split()])) + 2 * PADDING)
    tip, y = right - 6, TOP - 12  # between the names, because it joins tables and not rows
    picture.line(left + 6, y, tip, y, stroke="ink-2")
    picture.polygon([(tip, y), (tip - 10, y - 4), (tip - 10, y + 4)], fill="ink-2")
    for word in words.split():
        y += 16
        picture.text((left + right) / 2, y + 2, word, "ink-2", text_anchor="middle")
    picture.height = max(picture.height, y + 6)
    return right


def _draw_table(
    picture: Picture, left: float, name: str, rows: list[Any], marked: list[Any], keys: list[Any]
) -> float:
    """Returns the right edge."""
    head = [*dict.fromkeys(key for row in rows if isinstance(row, Mapping) for key in row)]
    cells = [[*map(str, _values_of(row, head))] for row in rows]
    boxed = [line for row, line in zip(rows, cells, strict=True) if not _note_of(row)]
    edges = _edges_of(left + PADDING, [[*map(str, head)], *boxed])
    letters = max(map(len, [name, *map(_note_of, rows)]))
    right = max(edges[-1], left + LETTER * letters, left + NARROWEST)
    picture.text(left, TOP - 8, name, size=13, bold=1)
    spoken = "; ".join(" ".join(line) for line in cells if line)
    picture.label += f"\n{name}: {spoken or 'empty'}"
    for x, words in zip(edges, head if rows else ["empty"], strict=False):
        picture.text(x, TOP + 15, str(words), "ink-2")
    y = TOP + ROW * bool(head or not rows)
    for row, line in zip(rows, cells, strict=True):
        is_marked = row in marked
        stroke, fill, width = ("ink", "cell", 2.5) if is_marked else ("edge", "raised", 1)
        if note := _note_of(row):
            picture.line(left, y + 3, right, y + 3, stroke="ink", stroke_dasharray="5 3")
            picture.text(left, y + 19, note, size=13)
        elif line:
            if (key := _values_of(row, head)[0]) in keys:
                fill = f"who-{keys.index(key) + 1}-soft"
            box = left, y, right - left, ROW - 4
            picture.rect(*box, rx=4, stroke_width=width, stroke=stroke, fill=fill)
            for x, words in zip(edges, line, strict=False):
                picture.text(x, y + 15.5, words, size=13, bold=is_marked)
        y += ROW
    picture.height = max(picture.height, y)
    return right
