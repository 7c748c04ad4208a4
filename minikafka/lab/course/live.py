"""A plotly figure that is drawn again whenever one of its ipywidgets controls changes.

    def offsets(partitions): ...                      runs a simulation, and returns a figure
    LiveChart(offsets, partitions=IntSlider(3, 1, 8))

This is `ipywidgets.interactive` for a `FigureWidget`, with one addition: a saved notebook keeps the
figure, so a reader without a kernel sees it. The website has no ipywidgets controls, and shows the
figure for their values.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from minikafka.extras import needs
from minikafka.viz.plots import Chart, css
from minikafka.viz.widgets.cells import is_jupyterlab

with needs("a live chart", "lab"):
    from ipywidgets import HBox, Label, ValueWidget, VBox
    from plotly import graph_objects

ONE_OF_TWO = """
.jp-OutputArea-child:has(.mk-live) + .jp-OutputArea-child,
.jp-OutputArea-child:has(.mk-before-live) + .jp-OutputArea-child:not(:has(.mk-live)) {display:none}
"""
"""Hides the saved figure below a live one, and the output of a live one that did not load."""


class LiveChart:
    """Shows `draw(**values)` below the `controls`. Use it as the last line of a cell."""

    def __init__(self, draw: Callable[..., graph_objects.Figure], /, **controls: ValueWidget):
        for name, control in controls.items():
            if not isinstance(control, ValueWidget):
                raise TypeError(f"{name} must be a control, such as IntSlider(3), not {control!r}")
            control.description = getattr(control, "description", "") or name
            control.style.description_width = "initial"
        self.draw, self.controls = draw, controls

    def __repr__(self) -> str:
        values = ", ".join(f"{name}={each.value!r}" for name, each in self.controls.items())
        return f"LiveChart({values})"

    def _figure(self) -> graph_objects.Figure:
        return self.draw(**{name: each.value for name, each in self.controls.items()})

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        figure = json.loads(Chart(self._figure()).to_json())
        return {"application/vnd.plotly.v1+json": figure, "text/plain": repr(self)}

    def _ipython_display_(self) -> None:
        from IPython.display import publish_display_data

        saved = self._repr_mimebundle_()
        live = self._box()._repr_mimebundle_() | {"text/plain": repr(self)}
        style = (
            f'<style class="mk-chart mk-before-live">{css()}{ONE_OF_TWO * is_jupyterlab()}</style>'
        )
        # JupyterLab never falls back to another form of the same output (viz/widgets/base.py).
        for data in {"text/html": style}, *([live, saved] if is_jupyterlab() else [live | saved]):
            publish_display_data(data)  # type: ignore[no-untyped-call]

    def _box(self) -> VBox:
        figure, problem = graph_objects.FigureWidget(Chart(self._figure())), Label()

        def redraw(_: object) -> None:
            try:
                new, problem.value = self._figure(), ""
                new.layout.template = None  # the widget keeps its own
            except Exception as error:  # JupyterLab would show it only in its log console
                problem.value = f"{self!r} raised {error!r}"
                return
            figure.data = ()
            figure.add_traces(new.data)
            figure.update_layout(new.layout.to_plotly_json())
            figure._repr_mimebundle_()  # updates the state that a reloaded page starts from

        for control in self.controls.values():
            control.observe(redraw, "value")
        row = HBox([*self.controls.values()], layout={"flex_flow": "row wrap"})
        return VBox([row, problem, figure]).add_class("mk-live")
