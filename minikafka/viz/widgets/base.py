"""The base classes of all widgets. A widget has a live, a static and a text form.

    widget                  in a notebook: live; without a kernel: its picture; in a terminal: text
    widget.svg()            the picture, as static SVG
    page(widget)            one HTML file without a kernel (viz/page.py)

The browser gets a widget's story once and plays it. The kernel only learns the playhead's position.

JupyterLab never falls back from a widget to another form of the same output: without the kernel,
it shows "model not found". There, the picture is therefore a second output, and a style sheet
shows only one of the two.
"""

from __future__ import annotations

import html
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, ClassVar

import anywidget
import traitlets

from minikafka.viz.engine import NoQuickJS, module, style_sheet
from minikafka.viz.static import themed, with_line_below
from minikafka.viz.widgets import cells

LookFor = tuple[str, str, str]
"""A "Look for" item: the anchor of its call-out, its first words, and the rest."""

ONE_OF_TWO = """<style>
.jp-OutputArea-child:has(.mk-widget) + .jp-OutputArea-child:has(.mk-saved),
.jp-OutputArea-child:not(:has(.mk-widget)):has(+ .jp-OutputArea-child .mk-saved) { display: none }
</style>"""
"""Hides the picture below a live widget, and the output of a widget that did not load."""

_opens = ContextVar("opens", default=True)


@contextmanager
def unopened() -> Iterator[None]:
    """The widgets that are made in this block connect to the browser only if they are displayed.

    ipywidgets keeps a connected widget until it is closed, but Python frees these.
    """
    token = _opens.set(False)
    try:
        yield
    finally:
        _opens.reset(token)


class Widget(anywidget.AnyWidget):
    """A widget with a title, a line of settings and a caption.

    A subclass names its files (`files="log_strip"`: a `.js`, and a `.css` where it needs one) and
    has `__repr__`, `svg` and `text`.
    """

    title = traitlets.Unicode().tag(sync=True)
    settings = traitlets.Unicode().tag(sync=True)
    caption = traitlets.Unicode().tag(sync=True)
    more = traitlets.Bool(False).tag(sync=True)
    """Whether the reader has opened the details. A widget starts with its picture alone."""
    files: ClassVar[str]
    invitation = "Run this cell to play"
    """The text below the still picture, which a reader sees without a kernel."""

    def __init_subclass__(cls, *, files: str = "", **more: Any) -> None:
        if files:
            cls.files = files
            # Pass text, not a path, because anywidget would start a thread to watch the file.
            cls._esm = module(files)
            cls._css = style_sheet(files)
        super().__init_subclass__(**more)

    def open(self) -> None:
        """Connect to the browser. This also reopens a widget that was closed (cells.py)."""
        if not _opens.get():
            return
        self.layout.open()
        super().open()
        cells.use(self)

    def close(self) -> None:
        """Disconnect from the browser, until the widget is displayed again."""
        super().close()
        self.__dict__.pop("_repr_mimebundle_", None)  # ipywidgets has set it to None

    @property
    def model_id(self) -> str:
        """The browser's name for this widget. Whatever displays a widget asks for it."""
        if self.comm is None:
            self.open()
        return str(super().model_id)

    def svg(self, width: int = 720) -> str:
        """The current picture as a static SVG."""
        raise NotImplementedError

    def text(self) -> str:
        """The current picture as text."""
        raise NotImplementedError

    def _repr_mimebundle_(self, **options: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        """The live widget, with SVG and text fallbacks for viewers that cannot run it."""
        self.open()
        live, metadata = super()._repr_mimebundle_(**options) or ({}, {})
        try:
            text = f"{self!r}\n{self.text()}".rstrip()
            still = themed(with_line_below(self.svg(), self.invitation))
        except NoQuickJS as error:
            return {**live, "text/plain": f"{self!r}\n{self.invitation} ({error})."}, metadata
        return {**live, "image/svg+xml": still, "text/plain": text}, metadata

    def _ipython_display_(self) -> None:
        """Display the live widget and its picture as two outputs in JupyterLab."""
        from IPython.display import publish_display_data

        if not cells.is_jupyterlab():
            raise NotImplementedError  # IPython then uses `_repr_mimebundle_`
        live, metadata = self._repr_mimebundle_()
        text, live["text/plain"] = html.escape(live["text/plain"]), repr(self)
        saved = f'<pre class="mk-saved">{text}</pre>'
        if still := live.pop("image/svg+xml", ""):
            # Unlike an SVG output, an image in HTML is shown in an untrusted notebook too.
            source = f"data:image/svg+xml;base64,{b64encode(still.encode()).decode()}"
            saved = f'<img class="mk-saved" alt="{text}" src="{source}">'
        for data in (live, {"text/html": saved + ONE_OF_TWO}):
            publish_display_data(data, metadata)  # type: ignore[no-untyped-call]


class Played(Widget):
    """A widget with a playhead. `moment` is the playhead's position."""

    story = traitlets.Dict().tag(sync=True)
    moment = traitlets.Int(-1).tag(sync=True)
    look_for: traitlets.List[list[str]] = traitlets.List().tag(sync=True)
