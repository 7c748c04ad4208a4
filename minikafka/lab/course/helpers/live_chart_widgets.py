"""The widgets of a `LiveChart`, and its saved form. Only this part needs the `lab` extra."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial
from typing import Any

from minikafka.lab.course.helpers.live_chart import LiveChart
from minikafka.support.extras import needs
from minikafka.viz.notebook import boxes, cells
from minikafka.viz.notebook.base import ONE_OF_TWO, Widget, publish, unopened
from minikafka.viz.notebook.cells import is_jupyterlab
from minikafka.viz.notebook.saved import saved_forms
from minikafka.viz.notebook.sharing import share

with needs("a live chart", "lab"):
    from ipywidgets import HTML, Box, DOMWidget, HBox, Label, Output, VBox

    from minikafka.viz.views.view import View

PLOT_HEIGHT_PX = 360
"""The height that Jupyter gives a figure whose layout has none."""
NO_PLOTLY = "To see this chart, install plotly where the Jupyter server runs, and reload the page."


def picture_of(chart: LiveChart) -> Any:
    drawn = chart.draw(**{name: each.value for name, each in chart.controls.items()})
    if isinstance(drawn, dict | list | tuple) or hasattr(drawn, "to_plotly_json"):
        from minikafka.viz.render.plots import (
            Chart,  # a browser would download plotly for this import
        )

        return Chart(drawn)
    if not isinstance(drawn, DOMWidget):
        raise TypeError(f"the function must return a view or a plotly figure, not {drawn!r}")
    return drawn


def is_figure(picture: Any) -> bool:
    return not isinstance(picture, DOMWidget)


def saved_of(chart: LiveChart, picture: Any) -> dict[str, Any]:
    if is_figure(picture):
        figure = json.loads(picture.to_json())
        return {"application/vnd.plotly.v1+json": figure, "text/plain": repr(chart)}
    forms = saved_forms(picture, has_svg=not is_jupyterlab())
    return forms | {"text/plain": f"{chart!r}\n{forms['text/plain']}"}


def display(chart: LiveChart) -> None:
    from IPython.display import publish_display_data

    stage = Stage(chart)
    saved = saved_of(chart, stage.picture) if stage.has_still else {}
    live = stage._repr_mimebundle_() | {"text/plain": repr(chart)}
    if not is_figure(stage.picture):
        publish(live | saved, {})
        return
    from minikafka.viz.render.plots import css

    style = f'<style class="mk-chart mk-before-live">{css()}</style>{ONE_OF_TWO * is_jupyterlab()}'
    # JupyterLab never falls back to another form of the same output (viz/notebook/base.py).
    for data in {"text/html": style}, *([live, saved] if is_jupyterlab() else [live | saved]):
        publish_display_data(data)


class Stage(VBox):  # type: ignore[misc]
    """A displayed chart: its controls, the last error, and its picture."""

    def __init__(self, chart: LiveChart) -> None:
        self._chart = chart
        self._kept: dict[object, Any] = {}  # the widgets that stay in the browser, by their place
        self._undo: list[Callable[[], None]] = []  # these free the current picture
        super().__init__()
        self._row = HBox([*chart.controls.values()], layout={"flex_flow": "row wrap"})
        self._problem = Label(layout={"height": "auto"})
        self._draw()
        if not self.has_still:
            self.add_class(boxes.NO_STILL)
        for control in chart.controls.values():
            control.observe(self._on_value, "value")
        cells.use(self.add_class("mk-live"))

    @property
    def has_still(self) -> bool:
        return is_figure(self.picture) or bool(boxes.pictures_in(self.picture))

    def close(self) -> None:
        if self.comm is not None and self.children:
            for control in self._chart.controls.values():
                control.unobserve(self._on_value, "value")
            while self._undo:
                self._undo.pop()()
            for widget in self.layout, self._row, self._problem, *self._kept.values():
                cells.close(widget)
        super().close()

    def _on_value(self, _: object) -> None:
        self.add_class(boxes.NO_STILL)
        try:
            self._draw()
            self._problem.value = ""
        except Exception as error:  # JupyterLab would show it only in its log console
            self._problem.value = f"{self._chart!r} raised {error!r}"

    def _draw(self) -> None:
        self.picture, made = cells.made_by(partial(picture_of, self._chart))
        while self._undo:
            self._undo.pop()()
        self._undo += [partial(cells.discard, widget) for widget in made]
        self.children = self._row, self._problem, self._place(self.picture, ())

    def _place(self, picture: Any, place: tuple[int, ...]) -> Any:
        """The widget that shows this part of the picture."""
        if is_figure(picture):
            return self._plot(picture)
        if type(picture) in (Box, HBox, VBox):
            box = self._keep((place, type(picture)), type(picture))
            for name in picture.layout.keys:
                box.layout.set_trait(name, getattr(picture.layout, name))
            box.children = [self._place(it, (*place, i)) for i, it in enumerate(picture.children)]
            return box
        if type(picture) is HTML and "mk-verdict" in picture.value:  # a new one would flicker
            line = self._keep((place, HTML), HTML)
            line.value = picture.value
            return line
        if not isinstance(picture, View):
            if picture.comm is None:  # the function has kept it since an earlier call
                cells.reopen(picture)
                self._undo.append(partial(cells.close, picture))
            return picture
        screen = self._keep((place, picture.files, picture.is_built_in), partial(_screen, picture))
        if picture.is_built_in:
            picture._store()
        self._undo.append(share(picture, screen))
        return screen

    def _plot(self, figure: Any) -> Any:
        """An ordinary output. A FigureWidget stays empty if it needs more than 2 s to load."""
        shown = self._keep("figure", lambda: Output(_dom_classes=["mk-plot"]))
        shown.layout.min_height = f"{figure.layout.height or PLOT_HEIGHT_PX}px"  # between figures
        data = saved_of(self._chart, figure) | {"text/plain": NO_PLOTLY}
        shown.outputs = ({"output_type": "display_data", "data": data, "metadata": {}},)
        return shown

    def _keep(self, key: object, make: Callable[[], Any]) -> Any:
        if key not in self._kept:
            self._kept[key] = make()
        return self._kept[key]


def _screen(view: View) -> Any:
    """A widget with a view's drawing code, and without a run of its own."""
    with unopened():
        return type(type(view).__name__, (Widget,), {}, files=view.files)()
