"""The boxes and controls of ipywidgets, as data that the page can draw (pages/controls.js)."""

from __future__ import annotations

import math
from typing import Any

import ipywidgets

from minikafka.lab.course.live_stage import Stage


def control_of(widget: Any) -> dict[str, Any] | None:
    """An HTML input's properties, with the widget's label and its value in words."""
    found: dict[str, Any]
    value = getattr(widget, "value", None)
    if hasattr(widget, "_options_labels") and not isinstance(widget.index, tuple):
        options = widget._options_labels
        found = {"options": options, "value": widget.index}
        if isinstance(widget, ipywidgets.SelectionSlider):
            found = {"type": "range", "max": len(options) - 1, "value": widget.index}
            found["words"] = widget.label
    elif isinstance(value, bool):
        found = {"type": "checkbox", "checked": value}
    elif isinstance(value, int | float) and hasattr(widget, "readout"):
        found = {"type": "range", "min": widget.min, "max": widget.max, "step": widget.step}
        found["value"] = math.log(value, widget.base) if hasattr(widget, "base") else value
        found["words"] = f"{round(value, 4):,}"
    else:
        return None
    return {"label": widget.description, **found}


def choose(widget: Any, value: float) -> None:
    """Give a control the value of its HTML input."""
    if hasattr(widget, "_options_labels"):
        widget.index = value
    else:
        widget.value = widget.base**value if hasattr(widget, "base") else value


class PageStage(Stage):
    """The page draws a figure with its own plotly.js."""

    def _plot(self, figure: Any) -> Any:
        holder = self._keep("figure", ipywidgets.Output)
        holder.drawn = [{"plot": figure.to_json()}]
        return holder
