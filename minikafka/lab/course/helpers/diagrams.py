"""Two small diagrams, which show the hard case of a task: logs, and a conversation.

A conversation is written by hand, in a file of cases/. Each line of its `steps` has one of these
forms. A `!` before the words marks the step where things go wrong.

    leader -> follower: words     a message
    leader -x follower: words     a message that is lost
    leader: words                 something happens in this node
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from textwrap import wrap
from typing import Any

from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import svg, themed

CASES = Path(__file__).with_name("cases")
STEP = re.compile(r"(.+?)(?: -([>x]) (.+?))?: (!?)(.+)")
EPOCH_COLOURS = ("surface", "ink"), ("rule-soft", "ink"), ("rule", "inv"), ("ink-2", "inv")
WIDTH, CELL, ROW, LINE, LETTER = 720, 36, 38, 16, 7.6  # in pixels


@dataclass(frozen=True, slots=True)
class Diagram:
    picture: Picture

    def __repr__(self) -> str:
        return self.picture.label

    def _repr_svg_(self) -> str:
        return themed(svg(self.picture))


def show_logs(title: str, logs: Mapping[str, Any]) -> Diagram:
    """Draw short logs one above the other, with each record as a box that shows its leader epoch.

        show_logs("Two logs part", {"leader": [0, 0, 2], "follower": [0, 0, 1, 1]})

    Each value in `logs` is either a list of epochs or a partition from `minikafka.tiny`. For a
    partition, the diagram also shows the high watermark.
    """
    rows = {name: _epochs_of(log) for name, log in logs.items()}
    longest = max(map(len, rows.values()), default=0)
    left = LETTER * max(map(len, [*rows, "offset"])) + 20
    picture = Picture(max(WIDTH, left + CELL * longest + 150), 48 + ROW * len(rows), title)
    picture.text(0, 12, title, size=14, bold=1)
    picture.text(0, 38, "offset", "ink-3")
    for offset in range(longest + 1):
        picture.text(left + CELL * (offset + 0.5), 38, str(offset), "ink-3", text_anchor="middle")
    for row, (name, epochs) in enumerate(rows.items()):
        y = 48 + ROW * row
        picture.text(0, y + 19, name, size=13)
        for offset, epoch in enumerate(epochs):
            x = left + CELL * offset
            fill, ink = EPOCH_COLOURS[epoch % len(EPOCH_COLOURS)]
            picture.rect(x + 2, y, CELL - 4, 28, rx=3, fill=fill, stroke="edge")
            picture.text(x + CELL / 2, y + 19, f"e{epoch}", ink, text_anchor="middle")
        picture.label += f"\n{name}: {' '.join(f'e{epoch}' for epoch in epochs) or 'empty'}"
        if (mark := getattr(logs[name], "high_watermark", None)) is not None:
            x, words = left + CELL * mark, f"high watermark {mark}"
            picture.line(x, y - 6, x, y + 30, stroke="commit", stroke_width=3)
            picture.polygon([(x, y - 7), (x - 12, y - 2), (x, y + 3)], fill="commit")
            picture.text(left + CELL * longest + 16, y + 19, words, "commit-text")
            picture.label += f", {words}"
    return Diagram(picture)


def _epochs_of(log: Any) -> list[int]:
    if hasattr(log, "log"):
        return [log.log.epoch_at(offset) for offset in range(log.log.end_offset)]
    return list(log)


def show_case(name: str) -> Diagram:
    """Draw one of the course's scenarios as a sequence diagram, with time running downwards.

        show_case("B6.joining")

    Use it as the last line of a cell. Raises ValueError for an unknown name.
    """
    lesson, _, key = name.partition(".")
    try:
        case = tomllib.loads((CASES / f"{lesson}.toml").read_text(encoding="utf-8"))[key]
    except FileNotFoundError, KeyError:
        raise ValueError(f"there is no case {name!r}") from None
    lane = WIDTH / len(case["nodes"])
    places = {node: lane * (column + 0.5) for column, node in enumerate(case["nodes"])}
    steps = Picture(WIDTH, height=56)
    for line in case["steps"].splitlines():
        _draw_step(steps, line, places)
    picture = Picture(WIDTH, steps.height, f"{case['title']}\n{case['steps'].replace(': !', ': ')}")
    picture.text(0, 12, case["title"], size=14, bold=1)
    picture.text(WIDTH, 12, "time ↓", "ink-3", text_anchor="end")
    for node, x in places.items():
        picture.text(x, 40, node, size=13, bold=1, text_anchor="middle")
        picture.line(x, 47, x, picture.height, stroke="line", stroke_width=2)
    picture.shapes += steps.shapes
    return Diagram(picture)


def _draw_step(picture: Picture, step: str, places: dict[str, float]) -> None:
    """Add a message or a note at the bottom. `places` has the x of each node."""
    node, arrow, receiver, is_marked, words = STEP.findall(step)[0]
    start, end, top = places[node], places[receiver or node], picture.height
    room = abs(end - start) if arrow else WIDTH / len(places)
    words = re.sub(r" (?=\d+\b|m?s\b)", "\N{NO-BREAK SPACE}", words)  # as in "broker 3"
    lines = wrap(words, int((room - 12) / LETTER))
    middle, bottom = (start + end) / 2, top + LINE * len(lines) + 6
    width = LETTER * max(map(len, lines)) + 10
    fill = "lost-soft" if is_marked else "surface" if arrow else "cell"
    picture.rect(middle - width / 2, top, width, bottom - top, rx=4, fill=fill)
    for number, line in enumerate(lines, 1):
        y = top + LINE * number - 1
        picture.text(middle, y, line, text_anchor="middle", bold=len(is_marked))
    back = -10 if end > start else 10
    if arrow == ">":
        picture.line(start, bottom, end, bottom, stroke="ink-2")
        head = [(end, bottom), (end + back, bottom - 4), (end + back, bottom + 4)]
        picture.polygon(head, fill="ink-2")
    elif arrow == "x":
        picture.line(start, bottom, end + 2 * back, bottom, stroke="lost", stroke_dasharray="5 3")
        picture.text(end + 2 * back, bottom + 6, "✕", "lost", 16, text_anchor="middle")
    picture.height = bottom + 9
