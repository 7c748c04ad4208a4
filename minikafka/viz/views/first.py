"""The base classes of the first views. A first view shows one idea, with one sentence.

Its class also inherits from a larger widget, which **more** opens on the same run (first.js).
"""

from __future__ import annotations

from typing import Any, ClassVar

import traitlets

from minikafka.viz.engine import run
from minikafka.viz.static import still_svg
from minikafka.viz.widgets.base import Widget


class FirstView(Widget):
    """A simple picture in front of a larger widget. `shown` names the traits that it draws."""

    shown: ClassVar[tuple[str, ...]]

    def svg(self, width: int = 720) -> str:
        return still_svg(self.files, width=width, **self._shown)

    def text(self) -> str:
        return str(run(self.files, "sentenceOf", **self._shown))

    @property
    def _shown(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in self.shown}


class ClickedView(FirstView):
    """A first view whose buttons need the kernel: `ask` in first.js calls `act`."""

    request: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    asked = traitlets.Unicode().tag(sync=True)
    answered = traitlets.Unicode().tag(sync=True)

    def act(self, what: str) -> None:
        """Do what a button does."""
        raise NotImplementedError

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        self.act(self.request["act"])

    @traitlets.observe("asked")
    def _confirm_kernel(self, _: object = None) -> None:
        self.answered = self.asked
