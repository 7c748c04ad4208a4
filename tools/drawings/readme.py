"""The README's pictures. The first two run an example of the README, and draw the view at its end.

    the example's code │ Failover(sim)       played with acks=1, and again with acks="all"
    Offsets(sim)                             a still picture
    Cluster()                                the view's built-in example

The film has the steps and sentences of the view's own replay. A visitor may look for only a few
seconds, so it begins with the fault, moves quickly, and rests on the result.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from pygments.lexers import PythonLexer
from pygments.token import Comment, Keyword, Number, String

from minikafka.viz import Cluster
from minikafka.viz.render.javascript import run, still
from minikafka.viz.render.shapes import Picture, Shape
from minikafka.viz.render.theme import MONO
from minikafka.viz.views.view import View

README = Path(__file__).parents[2] / "README.md"
CODE_WIDTH, GAP, VIEW_WIDTH, TOP, HEIGHT = 402, 28, 402, 34, 450
CODE_SIZE, LETTER_WIDTH, LINE_HEIGHT, PADDING = 13, 7.8, 23, 10
COLOURS = {Comment: "ink-3", Keyword: "rule-text", Number: "read-text", String: "commit-text"}
FILM_MS_PER_FRAME = 240  # a frame stays for 100 ms, so this is faster than the film
LONGEST_MOVE_MS = 1_000
STEP_FRAMES, FRAMES_PER_WORD = 4, 2
ONLY_CAPTION: dict[str, object] = {"settings": "", "note": "", "stalled": {}}
LABEL = (
    "Python code cuts off a leader and kills it. With acks=1, an acknowledged order is lost. "
    'With acks="all", the producer sends it again, and it survives.'
)


def example(last_line: str) -> str:
    """The README's block of Python that ends with this line."""
    blocks = re.findall(r"```python\n(.*?)\n```", README.read_text(encoding="utf-8"), re.DOTALL)
    [code] = [each for each in blocks if each.endswith(last_line)]
    return str(code)


def view_of(code: str) -> View:
    """Run the code as a notebook would, and return the value of its last line."""
    statements, _, last = code.rpartition("\n")
    names: dict[str, Any] = {}
    exec(statements, names)
    view: View = eval(last, names)
    return view


def real_client(width: int) -> Picture:
    """This run takes real time, so the wait in its caption varies by a tenth of a second."""
    view = view_of(example("Offsets(sim)"))
    return still(view.files, width=width, **view._shown)


def cluster(width: int) -> Picture:
    view = Cluster()
    return still(view.files, width=width, **view._shown)


def failover(acks: str, heading: str) -> list[Picture]:
    """The frames of one run. `acks` is Python's text for that setting."""
    code = example("Failover(sim)").replace("acks=1", f"acks={acks}")
    view = view_of(code)
    background = listing(code)
    background.text(0, 16, heading, size=17, bold=1)
    background.text(CODE_WIDTH + GAP, 16, view.title, size=17, bold=1)
    without_small_print = view._shown | ONLY_CAPTION
    frames = []
    for position, count in positions(view):
        drawn = still(view.files, width=VIEW_WIDTH, position=position, **without_small_print)
        assert TOP + drawn.height <= HEIGHT, f"the view needs a height of {TOP + drawn.height}"
        shapes = [*background.shapes, *map(beside_the_code, drawn.shapes)]
        frames += [Picture(CODE_WIDTH + GAP + VIEW_WIDTH, HEIGHT, LABEL, shapes)] * count
    return frames


def preview() -> Picture:
    """The picture for a shared link to the website: the name, beside the end of the first run."""
    view = view_of(example("Failover(sim)"))
    drawn = still(view.files, width=VIEW_WIDTH, **view._shown | ONLY_CAPTION)
    shapes = [*map(beside_the_code, drawn.shapes)]
    picture = Picture(CODE_WIDTH + GAP + VIEW_WIDTH, TOP + drawn.height + TOP, "minikafka", shapes)
    picture.text(16, 170, "minikafka", size=58, bold=1)
    for number, line in enumerate(["Run a Kafka, break it,", "and build your own, in Python."]):
        picture.text(16, 226 + 34 * number, line, "ink-2", 23)
    return picture


def positions(view: View) -> list[tuple[float, int]]:
    """Positions in the view's film, each with the number of frames for which it stays."""
    found: list[tuple[float, int]] = []
    steps = run(view.files, "filmOf", **view._shown)["steps"]
    told = [index for index, step in enumerate(steps) if "sentence" in step]
    for index in range(told[1], len(steps)):
        count = round(min(steps[index]["ms"], LONGEST_MOVE_MS) / FILM_MS_PER_FRAME) if found else 0
        found += [(index - 1 + (part + 0.5) / count, 1) for part in range(count)]
        if index in told:
            frames = 1 + FRAMES_PER_WORD * len(steps[index]["sentence"].split())
            found.append((index, frames if index in told[-2:] else STEP_FRAMES))
    return found


def beside_the_code(shape: Shape) -> Shape:
    moved = f"translate({CODE_WIDTH + GAP} {TOP}) {shape.attributes.get('transform', '')}"
    return Shape(shape.tag, {**shape.attributes, "transform": moved.strip()}, shape.text)


def listing(code: str) -> Picture:
    """The code in colours, with a mark behind the line that sets `acks`."""
    picture = Picture(CODE_WIDTH)
    picture.rect(0, TOP, CODE_WIDTH, HEIGHT - TOP, rx=8, fill="raised")
    for number, line in enumerate(code.splitlines()):
        assert len(line) * LETTER_WIDTH <= CODE_WIDTH - PADDING, f"too long for the picture: {line}"
        top = TOP + PADDING + number * LINE_HEIGHT
        if "acks=" in line:
            picture.rect(0, top, CODE_WIDTH, LINE_HEIGHT, fill="write-soft")
        for column, kind, text in PythonLexer().get_tokens_unprocessed(line):
            colour = next((COLOURS[each] for each in COLOURS if kind in each), "ink")
            # Monospaced fonts differ in width, so each token is fitted to its columns.
            left, width = PADDING + column * LETTER_WIDTH, len(text) * LETTER_WIDTH
            picture.text(
                left, top + 15, text.strip(), colour, CODE_SIZE, font_family=MONO, textLength=width
            )
    return picture
