"""The base classes of all widgets. A widget has a live, a static and a text form.

    widget                  in a notebook: live; without a kernel: its picture; in a terminal: text
    widget.svg()            the picture, as static SVG
    page(widget)            one HTML file without a kernel (viz/page.py)

The browser gets a widget's story once and plays it. The kernel only learns the playhead's position.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import anywidget
import traitlets

from minikafka.viz import theme
from minikafka.viz.engine import module
from minikafka.viz.static import themed, with_line_below

HERE = Path(__file__).parent

LookFor = tuple[str, str, str]
"""A "Look for" item: the anchor of its call-out, its first words, and the rest."""


class Widget(anywidget.AnyWidget):
    """A widget with a title, a line of settings and a caption.

    A subclass names its files (`files="log_strip"`: a `.js`, and a `.css` where it needs one) and
    has `__repr__`, `svg` and `text`.
    """

    title = traitlets.Unicode().tag(sync=True)
    settings = traitlets.Unicode().tag(sync=True)
    caption = traitlets.Unicode().tag(sync=True)
    invitation = "Run this cell to play"
    """The text below the still picture, which a reader sees without a kernel."""

    def __init_subclass__(cls, *, files: str = "", **more: Any) -> None:
        if files:
            # Pass text, not a path, because anywidget would start a thread to watch the file.
            cls._esm = module(files)
            cls._css = theme.css() + "".join(map(_style, ("chrome", "bytes", files)))
        super().__init_subclass__(**more)

    def svg(self, width: int = 720) -> str:
        """The current picture as a static SVG."""
        raise NotImplementedError

    def text(self) -> str:
        """The current picture as text."""
        raise NotImplementedError

    def _repr_mimebundle_(self, **options: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        """The live widget, with SVG and text fallbacks for viewers that cannot run it."""
        live, metadata = super()._repr_mimebundle_(**options) or ({}, {})
        text = f"{self!r}\n{self.text()}".rstrip()
        still = themed(with_line_below(self.svg(), self.invitation))
        return {**live, "image/svg+xml": still, "text/plain": text}, metadata


class Played(Widget):
    """A widget with a playhead. `moment` is the playhead's position."""

    story = traitlets.Dict().tag(sync=True)
    moment = traitlets.Int(-1).tag(sync=True)
    look_for: traitlets.List[list[str]] = traitlets.List().tag(sync=True)


def _style(name: str) -> str:
    path = HERE / f"{name}.css"
    return path.read_text(encoding="utf-8") if path.exists() else ""
