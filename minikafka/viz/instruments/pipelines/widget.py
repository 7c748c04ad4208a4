"""Shows why a log helps: the same systems, connected point to point and through one log.

    Pipelines()                         # 4 systems that write, 5 that read
    Pipelines(sources=2, targets=3)     # start with fewer systems
    Pipelines(acts=[(8, "break", "search"), (20, "repair", "search")], seconds=30)

The model runs in the browser. Sources produce records, buffers fill, and a team writes one program
at a time. The reader adds, removes, breaks and repairs systems, and swaps their databases. The
model is simpler than Kafka; pipelines.model.js lists its rules and the differences.

The static picture and the text show two moments: the start and a later one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import traitlets

from minikafka.viz.render.javascript import still
from minikafka.viz.render.shapes import Picture
from minikafka.viz.render.static import MARGIN, svg
from minikafka.viz.widgets.base import Widget

Act = tuple[int, str, str]
"""A time in seconds; "add", "remove", "break", "repair" or "swap"; and the name of a system."""

Moment = tuple[str, Sequence[Act], int]
"""A caption, the actions so far, and a time in seconds."""

START = 8
"""The widget opens at this time, so that the log is not empty."""


class Pipelines(Widget, files="pipelines"):
    """Compares N × M point-to-point pipelines with N + M programs connected through one log.

        Pipelines(sources=2, targets=3)

    The widget shows what each design costs when a system is added, removed or changed, or fails.

    `sources` and `targets` are the numbers of systems that write and read, at most 6 each. `acts`
    lists the changes in order, as `(second, action, system)`, and includes those that you make in
    the widget. The `tick` attribute is the current time in seconds.
    """

    start: traitlets.Dict[str, int] = traitlets.Dict().tag(sync=True)
    acts: traitlets.List[Any] = traitlets.List().tag(sync=True)
    tick = traitlets.Int().tag(sync=True)

    def __init__(
        self,
        *,
        sources: int = 4,
        targets: int = 5,
        acts: Sequence[Act] = (),
        seconds: int = START,
        title: str = "How many programs does it take?",
        settings: str = "",
        caption: str = "",
    ) -> None:
        super().__init__(
            start={"sources": sources, "targets": targets},
            acts=[list(act) for act in acts],
            tick=seconds,
            title=title,
            settings=settings,
            caption=caption,
        )

    def __repr__(self) -> str:
        n, m = self.start["sources"], self.start["targets"]
        return f"Pipelines({n} × {m} versus {n} + {m})"

    def svg(self, width: int = 720) -> str:
        """Return a static SVG of the initial state, with a later state below it."""
        return svg(self._still(width))

    def text(self) -> str:
        """Return a text description of the initial state and a later one, with all counts."""
        return self._still(720).label

    def _still(self, width: int) -> Picture:
        return still(
            "pipelines", start=dict(self.start), frames=self._moments(), width=width - 2 * MARGIN
        )

    def _moments(self) -> list[Moment]:
        """The start and the current moment. With no actions, show the effect of a failure."""
        start: Moment = (f"At the start, after {START} s", [], START)
        if self.acts:
            return [start, (f"After {self.tick} s", self.acts, self.tick)]
        broken: Act = (START, "break", "search")
        return [start, ("search breaks, and 12 s pass", [broken], START + 12)]
