"""The README's picture: the course's three first views, side by side.

    Offsets()        Batching()        Election()

Each view draws its own simulated run. The README shows the picture at three quarters of its size,
so a short caption replaces each view's sentence, and small labels are enlarged or left out.
"""

from __future__ import annotations

from minikafka.viz import Batching, Election, Offsets
from minikafka.viz.engine import still
from minikafka.viz.shapes import Picture, Shape
from minikafka.viz.views.view import FirstView

GAP, TOP, HEIGHT = 32, 44, 350
SMALLEST_KEPT, LABEL_SIZE = 12, 14
VOTE_MS = 5_100
"""The moment at which a candidate has a majority, after the first leader was killed."""


def first_views() -> Picture:
    """Three panels, each with a question, a view, and the answer."""
    election = Election()
    election.at_ms = VOTE_MS
    panels: list[tuple[FirstView, int, int, str]] = [
        (Offsets(), 432, 50, "Each reader keeps its own offset in the log."),
        (Batching(), 300, 0, "When it is full, or has waited 10 ms."),
        (election, 336, 0, "The node that gets a majority of votes."),
    ]
    label = " ".join(f"{view.title} {answer}" for view, _, _, answer in panels)
    picture, left = Picture(0, HEIGHT, label), 0
    for view, width, lower, answer in panels:
        if left:
            picture.line(left - GAP / 2, 0, left - GAP / 2, HEIGHT, stroke="edge", stroke_width=0.6)
        picture.text(left, 20, view.title, size=20, bold=1)
        picture.shapes += [placed(shape, left, TOP + lower) for shape in drawing(view, width)]
        picture.text(left, HEIGHT - 4, answer, size=17)
        picture.width = left + width
        left += width + GAP
    return picture


def drawing(view: FirstView, width: int) -> list[Shape]:
    """The shapes of a view, without its smallest labels and without the sentence below it."""
    drawn = still(view.files, width=width, **view._shown)
    sentence = drawn.label
    while sentence:  # its lines are the last shapes
        sentence = sentence.removesuffix(drawn.shapes.pop().text).rstrip()
    return [
        shape for shape in drawn.shapes if not is_label(shape) or size_of(shape) >= SMALLEST_KEPT
    ]


def is_label(shape: Shape) -> bool:
    """Whether it is a text that may be dropped or enlarged. A term has to fit its ribbon."""
    return bool(shape.text) and not shape.text.startswith("term ")


def placed(shape: Shape, left: int, top: int) -> Shape:
    """Move a shape into its panel, and enlarge it if it is a small label."""
    attributes = {**shape.attributes, "transform": f"translate({left} {top})"}
    if is_label(shape):
        attributes["font-size"] = max(size_of(shape), LABEL_SIZE)
    return Shape(shape.tag, attributes, shape.text)


def size_of(label: Shape) -> float:
    return float(label.attributes["font-size"])
