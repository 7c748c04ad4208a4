"""The picture of a lost or a repeated bill in chapter 15: two systems, and a kill between them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import svg, themed

LEFT, COLUMN = 92, 86
LOOKS = {"billed": (26, "bill", "write"), "committed": (92, "done with", "commit")}
"""The top of each kind's row, its words, and its colour."""


class Step(NamedTuple):
    time: int
    kind: str  # "billed", "committed" or "killed"
    order: str = ""


@dataclass(frozen=True, slots=True)
class Steps:
    """What a service did, from left to right. A notebook draws it."""

    steps: tuple[Step, ...]

    def __repr__(self) -> str:
        return ", ".join(f"{step.kind} {step.order}".strip() for step in self.steps)

    def _repr_svg_(self) -> str:
        picture = Picture(LEFT + COLUMN * len(self.steps), 164, label=repr(self))
        for top, system, what in (26, "database", "the bills"), (92, "Kafka", "the commits"):
            picture.text(0, top + 20, system, size=14, bold=1)
            picture.text(0, top + 37, what, "ink-2")
            picture.line(LEFT, top + 24, picture.width, top + 24, stroke="edge")
        for place, step in enumerate(self.steps):
            x = LEFT + COLUMN * (place + 0.5)
            if step.kind == "killed":
                picture.line(x, 22, x, 144, stroke="lost", stroke_width=3, stroke_dasharray="6 4")
                picture.text(x, 14, "killed", "lost-text", 14, bold=1, text_anchor="middle")
                continue
            top, words, colour = LOOKS[step.kind]
            picture.rect(x - 39, top, 78, 48, rx=7, fill=f"{colour}-soft", stroke=colour)
            picture.text(x, top + 19, words, "ink-2", text_anchor="middle")
            picture.text(x, top + 37, step.order, size=14, bold=1, text_anchor="middle")
        picture.text(picture.width, 160, "time →", "ink-2", text_anchor="end")
        return themed(svg(picture))
