"""Shows why a log helps: the same systems, connected point to point and through one log.

The model runs in the browser, so its buttons need no kernel. It is simpler than Kafka;
pipelines.model.js lists its rules and the differences.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import traitlets

from minikafka.engine.client.arguments import whole_number
from minikafka.viz.views.view import View

Act = tuple[int, str, str]
"""A time in seconds; "add", "break" or "repair"; and the name of a system."""

SOURCES = ["shop", "payments", "sensors", "clicks", "support", "stock"]
TARGETS = ["billing", "search", "reports", "mail", "fraud", "archive"]
START_S = 8  # the widget opens at this time, so that the log is not empty
OUTAGE_S = 12  # in the static diagram
MOST_S = 600


class Pipelines(View, files="pipelines"):
    """Compares N × M point-to-point pipelines with N + M programs connected through one log.

        Pipelines(sources=2, targets=3)
        Pipelines(acts=[(8, "break", "search"), (20, "repair", "search")], seconds=30)

    The widget shows what each design costs when a system is added or fails. Without any action,
    `svg` and `text` show the effect of a target that has been broken for 12 seconds.

    `sources` and `targets` are the numbers of systems that write and read, from 1 to 6 each. `acts`
    lists the changes in order, as `(second, action, system)`, and includes those that you make in
    the widget. An action is "add", "break" or "repair". The `tick` attribute is the time in seconds
    at which the replay ends.
    """

    shown = ("names", "start", "acts", "tick")
    names: traitlets.Dict[str, list[str]] = traitlets.Dict().tag(sync=True)
    start: traitlets.Dict[str, int] = traitlets.Dict().tag(sync=True)
    acts: traitlets.List[Any] = traitlets.List().tag(sync=True)
    tick = traitlets.Int().tag(sync=True)

    def __init__(
        self,
        *,
        sources: int = 4,
        targets: int = 5,
        acts: Sequence[Act] = (),
        seconds: int = START_S,
        title: str = "How many programs does it take?",
        settings: str = "",
        caption: str = "",
    ) -> None:
        sources = whole_number("sources", sources, len(SOURCES), least=1)
        targets = whole_number("targets", targets, len(TARGETS), least=1)
        seconds = whole_number("seconds", seconds, MOST_S, least=1)
        _check_acts(acts, [*SOURCES[:sources], *TARGETS[:targets]], seconds)
        super().__init__(
            is_built_in=True,
            names={"sources": SOURCES, "targets": TARGETS},
            start={"sources": sources, "targets": targets, "tick": START_S},
            acts=[list(act) for act in acts],
            tick=seconds,
            title=title,
            settings=settings,
            note=caption,
        )

    def __repr__(self) -> str:
        n, m = self.start["sources"], self.start["targets"]
        return f"Pipelines({n} × {m} versus {n} + {m})"

    @property
    def _shown(self) -> dict[str, Any]:
        """A saved notebook has no buttons, so its diagram shows what the first one does."""
        if self.acts:
            return super()._shown
        name = TARGETS[: self.start["targets"]][:2][-1]
        return super()._shown | {"acts": [[self.tick, "break", name]], "tick": self.tick + OUTAGE_S}


def _check_acts(acts: Sequence[Act], present: list[str], seconds: int) -> None:
    """Raise a ValueError for an action that is impossible, or that is out of order."""
    earliest = 0
    for second, action, name in acts:
        earliest = whole_number("the second of an action", second, seconds, least=earliest)
        if action not in ("add", "break", "repair"):
            raise ValueError(f'an action is "add", "break" or "repair", not {action!r}')
        absent = [each for each in (*SOURCES, *TARGETS) if each not in present]
        possible = absent if action == "add" else present
        if name not in possible:
            raise ValueError(f"cannot {action} {name!r}; choose from {', '.join(possible)}")
        if action == "add":
            present = [*present, name]
