"""The boxes and controls of ipywidgets, as data that the page can draw (pages/controls.js)."""

from __future__ import annotations

import math
from typing import Any

import ipywidgets

from minikafka.lab.course.helpers.live_chart_widgets import Stage


def control_of(state: dict[str, Any]) -> dict[str, Any] | None:
    """An HTML input's properties and its label, for a widget with this state."""
    found: dict[str, Any]
    value = state.get("value")
    if "_options_labels" in state and not isinstance(state["index"], tuple | list):
        options = state["_options_labels"]
        slider = {"type": "range", "max": len(options) - 1} if "readout" in state else {}
        found = {**slider, "options": options, "value": state["index"]}
    elif isinstance(value, bool):
        found = {"type": "checkbox", "checked": value}
    elif isinstance(value, int | float) and "readout" in state:
        found = {"type": "range"} | {name: state[name] for name in ("min", "max", "step", "value")}
        if base := state.get("base"):
            found |= {"base": base, "value": math.log(value, base)}
    else:
        return None
    return {"label": state["description"], **found}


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
