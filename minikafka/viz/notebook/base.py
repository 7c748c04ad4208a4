"""The base classes of all widgets. A widget has a live, a static and a text form.

    widget                  in a notebook: live; without a kernel: its picture; in a terminal: text
    widget.svg()            the picture, as static SVG
    page(widget)            one HTML file without a kernel (viz/render/page.py)

The browser gets a widget's story once and plays it. The kernel only learns the playhead's position.

JupyterLab never falls back from a widget to another form of the same output: without the kernel,
it shows "model not found". There, the picture is therefore a second output, and a style sheet
hides it when the live picture is there (one_of_two.css).

anywidget drops the messages of a widget that needs more than 2 s to load. loading.js reconnects
ours, so no test may lift that limit. It cannot reconnect plotly's `FigureWidget`, so we use none.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from difflib import get_close_matches
from pathlib import Path
from typing import Any, ClassVar
from uuid import uuid4

import anywidget
import IPython
import traitlets
from ipywidgets import HBox, VBox

from minikafka.simulator.listening.lock import exclusive, exclusively
from minikafka.support.numeric import plain_scalar, with_plain_arguments
from minikafka.viz.notebook import boxes, cells
from minikafka.viz.notebook.saved import INVITATION, saved_forms
from minikafka.viz.render.javascript import module, style_sheet
from minikafka.viz.render.linker import NOTEBOOK

LookFor = tuple[str, str, str]
"""A "Look for" item: the anchor of its call-out, its first words, and the rest."""

_RULES = (NOTEBOOK / "one_of_two.css").read_text(encoding="utf-8")
ONE_OF_TWO = "<style>" + re.sub(r"(?s)(/\*.*?\*/|\s)+", " ", _RULES) + "</style>"
"""Chooses between a live widget and its picture. Each output has a copy, without the comments."""

_opens = ContextVar("opens", default=True)


@contextmanager
def unopened() -> Iterator[None]:
    """The widgets that are made in this block connect only if they are displayed after it.

    ipywidgets keeps a connected widget until it is closed, but Python frees these.
    """
    token = _opens.set(False)
    try:
        yield
    finally:
        _opens.reset(token)


class Widget(anywidget.AnyWidget):
    """A widget with a title, a line of settings and a caption.

    A subclass names its files (`files="theatre"`: a `.js`, and a `.css` where it needs one) and
    has `__repr__`, `svg` and `text`. The files are beside the Python file that defines the class,
    or in the current directory if a notebook's cell defines it.
    """

    title = traitlets.Unicode().tag(sync=True)
    settings = traitlets.Unicode().tag(sync=True)
    caption = traitlets.Unicode().tag(sync=True)
    _own_id = traitlets.Unicode().tag(sync=True)
    """With this id, loading.js finds the model that anywidget hides from it."""
    files: ClassVar[Path]
    _model_id: str | None
    invitation = INVITATION
    """The text below the static image that is shown when there is no notebook kernel."""
    _has_still = True
    """Whether a saved notebook shows an image of this widget."""
    _reads_runs = True
    """Whether a listening simulator stands still while this widget is made, or answers a click."""

    def __init_subclass__(cls, *, files: Path | str = "", **more: Any) -> None:
        if "files" in vars(cls):
            raise TypeError(f"files is not an attribute. {cls._naming()}")
        if files:
            source = getattr(sys.modules.get(cls.__module__), "__file__", None) or "cell"
            path = os.path.abspath(Path(source).parent / files)
            cls.files = Path(path.removesuffix(".js") + ".js")
        if "__init__" in vars(cls):  # traits are sent as JSON, which has no numbers of numpy
            make = with_plain_arguments(cls.__init__)
            cls.__init__ = exclusive(make) if cls._reads_runs else make  # type: ignore[method-assign]
        super().__init_subclass__(**more)

    @classmethod
    def _naming(cls) -> str:
        name = cls.__name__
        return f'{name} must name its JavaScript file: class {name}(View, files="…")'

    # anywidget reads these two when a widget is made. For a path, it would start a thread.
    @property
    def _esm(self) -> str:
        if not hasattr(self, "files"):
            raise TypeError(self._naming())
        return module(self.files)

    @property
    def _css(self) -> str:
        return style_sheet(self.files)

    def _notify_observers(self, event: Any) -> None:
        notify = super()._notify_observers
        exclusively(notify, event) if self._reads_runs else notify(event)

    def __setattr__(self, name: str, value: Any) -> None:
        """Only a widget's own methods may add an attribute, so that a misspelt one is an error."""
        is_known = name.startswith("_") or hasattr(type(self), name) or name in vars(self)
        if not is_known and sys._getframe(1).f_locals.get("self") is not self:
            raise AttributeError(self._lacks("attribute", name))
        super().__setattr__(name, plain_scalar(value))

    def _lacks(self, kind: str, name: str) -> str:
        similar = get_close_matches(name, self.trait_names(), n=1, cutoff=0.75)
        hint = f". Did you mean {similar[0]!r}?" if similar else ""
        return f"{type(self).__name__} has no {kind} {name!r}{hint}"

    def open(self) -> None:
        """Connect the widget to the browser, reopening it if it was closed."""
        if not _opens.get():
            return
        self.layout.open()
        self._own_id = self._model_id = self._model_id or uuid4().hex
        self.add_class("mk-host")  # the element is empty until the widget is drawn
        super().open()
        cells.use(self)
        if shell := IPython.get_ipython():  # a box of ipywidgets would be saved without a picture
            for kind in HBox, VBox:
                shell.display_formatter.ipython_display_formatter.for_type(kind, _display_box)

    def close(self) -> None:
        """Disconnect from the browser until the widget is displayed again."""
        super().close()
        self.__dict__.pop("_repr_mimebundle_", None)  # ipywidgets has set it to None

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if not is_finalizing():  # Python may have emptied the modules that `close` needs
            self.close()

    @property
    def model_id(self) -> str:
        """The id by which the browser knows this widget. Reading it opens the widget if needed."""
        if self.comm is None:
            self.open()
        return str(super().model_id)

    def svg(self, width: int = 720) -> str:
        """Return the current diagram as a static SVG."""
        raise NotImplementedError

    def text(self) -> str:
        """Return the current diagram as text."""
        raise NotImplementedError

    def _saved_parts(self, width: int) -> tuple[str, list[str]]:
        """The SVG that a saved notebook shows, and the paragraphs of text below it."""
        return self.svg(width), []

    def _repr_mimebundle_(self, **options: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        """The live widget, with HTML, SVG and text fallbacks for viewers that cannot run it."""
        self.open()
        live, metadata = super()._repr_mimebundle_(**options) or ({}, {})
        if not self._has_still or cells.running_interact():  # nothing saves the latter's output
            return live, metadata
        return live | saved_forms(self, has_svg=not cells.is_jupyterlab()), metadata

    def _ipython_display_(self) -> None:
        if not cells.is_jupyterlab():
            raise NotImplementedError  # IPython then uses `_repr_mimebundle_`
        publish(*self._repr_mimebundle_())


def publish(forms: dict[str, Any], metadata: dict[str, Any]) -> None:
    """Display a live widget. In JupyterLab, its saved form is a second output."""
    from IPython.display import publish_display_data

    outputs = [forms]
    if cells.is_jupyterlab() and not cells.running_interact():
        saved = forms.pop("text/html", "")
        forms.pop("image/svg+xml", "")
        forms["text/plain"] = forms["text/plain"].partition("\n")[0]
        outputs.append({"text/html": saved + ONE_OF_TWO})
    for data in outputs:
        publish_display_data(data, metadata)


def _display_box(box: Any) -> None:
    if boxes.pictures_in(box):
        cells.reopen(box)  # a function under sliders may return an earlier box again
    if hasattr(box, "_ipython_display_"):  # a subclass with its own way
        box._ipython_display_()
    elif boxes.pictures_in(box) and not cells.running_interact():
        boxes.hide_still_on_change(box)
        publish(box._repr_mimebundle_() | saved_forms(box, has_svg=not cells.is_jupyterlab()), {})
    else:
        raise NotImplementedError  # IPython then displays it as usual


class Instrument(Widget):
    """A widget whose details are behind the button "more"."""

    more = traitlets.Bool(False).tag(sync=True)
    """Whether the details are expanded. A widget initially shows only its diagram."""


class Played(Instrument):
    """A widget with a playhead. `moment` is the playhead's position."""

    moment = traitlets.Int(-1).tag(sync=True)
    look_for: traitlets.List[list[str]] = traitlets.List().tag(sync=True)
