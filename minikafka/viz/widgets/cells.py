"""Closes the widgets of a notebook cell when the cell runs again or is deleted.

    cell A    theatre = Theatre(story)        A and B both use the theatre. It is closed when
    cell B    theatre                         both have run again.

ipywidgets keeps every widget until it is closed, and a theatre holds whole simulations. A closed
widget opens again when it is displayed (base.py). Nothing is closed if the front end does not say
which cell it runs.
"""

from __future__ import annotations

import gc
from typing import Any

import IPython
from ipywidgets.widgets.widget import _instances as open_widgets

_used: dict[str, list[Any]] = {}
"""For each cell's id, the widgets that its last run created or displayed."""


def use(widget: Any) -> None:
    """Record that the running cell creates or displays a widget."""
    if cell := _request().get("cellId"):
        if _release not in _shell().events.callbacks["pre_run_cell"]:
            _shell().events.register("pre_run_cell", _release)
        _used.setdefault(cell, []).append(widget)


def is_jupyterlab() -> bool:
    """Whether the running cell belongs to JupyterLab, or to Notebook 7, which is built on it."""
    return "deletedCells" in _request()


def _shell() -> Any:
    return IPython.get_ipython()


def _request() -> dict[str, Any]:
    """The metadata that the front end has sent with the running cell."""
    return getattr(_shell(), "parent_header", {}).get("metadata") or {}


def _release(_: object) -> None:
    cells = [_request().get("cellId", ""), *(_request().get("deletedCells") or ())]
    unused = {widget for cell in cells for widget in _used.pop(cell, ())}
    unused.difference_update(*_used.values())
    # Any cell may display a box of ipywidgets, so its children stay open.
    # They are compared by identity, because plotly's FigureWidget has no hash.
    boxed = {
        id(child) for box in [*open_widgets.values()] for child in getattr(box, "children", ())
    }
    unused = {widget for widget in unused if id(widget) not in boxed}
    if not unused:
        return
    results = _shell().user_ns["_oh"]  # IPython keeps each cell's result as Out[n] and as _n
    for widget in unused:
        widget.close()
        widget.layout.close()
        for number in [number for number, result in results.items() if result is widget]:
            _shell().drop_by_id({f"_{number}": results.pop(number)})
    gc.collect()  # simulations have reference cycles, and Python rarely collects old objects
