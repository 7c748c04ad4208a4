"""Closes the widgets of a notebook cell when the cell runs again or is deleted.

    cell A    theatre = Theatre(story)        A and B both use the theatre. It is closed when
    cell B    theatre                         both have run again.

ipywidgets keeps every widget until it is closed, and a theatre holds whole simulations. A closed
widget opens again when it is displayed (base.py). Nothing is closed if the front end does not say
which cell it runs. Each call that `ipywidgets.interact` makes counts as a run of a cell.

Some kernels, such as ipykernel 7.1, can call a slider's function on a thread beside a running cell.
A widget that opens during that call may therefore belong to another cell.
"""

from __future__ import annotations

import gc
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

import IPython
from ipywidgets import interactive
from ipywidgets.widgets.widget import _instances as open_widgets

_used: dict[str, list[Any]] = {}
"""For each cell's id, the widgets that its last run created or displayed."""
_used_by_call: ContextVar[list[Any]] = ContextVar("used_by_call")


def use(widget: Any) -> None:
    """Record that the running cell creates or displays a widget."""
    _used_by_call.get([]).append(widget)
    if sliders := running_interact():
        if sliders.model_id not in _used:
            _close_replaced(sliders)
        _used.setdefault(sliders.model_id, []).append(widget)
    elif cell := _request().get("cellId"):
        if _release not in _shell().events.callbacks["pre_run_cell"]:
            _shell().events.register("pre_run_cell", _release)
        _used.setdefault(cell, []).append(widget)


def made_by(draw: Callable[[], Any]) -> tuple[Any, list[Any]]:
    """Call `draw`. Returns its result, and the widgets that this call has opened."""
    before = {*open_widgets}
    used: list[Any] = []
    token = _used_by_call.set(used)
    try:
        picture = draw()
    finally:
        _used_by_call.reset(token)
    own = {id(part) for each in (picture, *used) for part in _with_contents(each)}
    opened = [widget for name, widget in [*open_widgets.items()] if name not in before]
    return picture, [widget for widget in opened if id(widget) in own]


def discard(widget: Any) -> None:
    """Close a widget now, and let no cell keep it."""
    widget.close()
    for used in _used.values():
        used[:] = [each for each in used if each is not widget]


def running_interact() -> Any:
    """The sliders whose function is running, and whose output it replaces, or None."""
    request_id = _message().get("header", {}).get("msg_id")
    for each in [*open_widgets.values()]:
        is_running = isinstance(each, interactive) and hasattr(each, "out") and each.out.msg_id
        if is_running and request_id in (None, each.out.msg_id):
            return each if each.clear_output else None
    return None


def close(widget: Any) -> None:
    for each in _with_parts(widget):
        each.close()


def reopen(widget: Any) -> None:
    for each in getattr(widget, "children", ()):
        reopen(each)
    for each in reversed(_with_parts(widget)):
        if each.comm is None:
            vars(each).pop("_repr_mimebundle_", None)  # ipywidgets has set it to None
            each._model_id = None  # the browser may still be closing its old model
            each.open()


def _with_parts(widget: Any) -> list[Any]:
    """Any widget of ipywidgets, and the widgets that hold its layout and its style."""
    parts = widget, getattr(widget, "layout", None), getattr(widget, "style", None)
    return [each for each in parts if hasattr(each, "comm")]


def _with_contents(widget: Any) -> list[Any]:
    inside = [part for each in getattr(widget, "children", ()) for part in _with_contents(each)]
    return inside + _with_parts(widget)


def _close_replaced(sliders: Any) -> None:
    """After each call of the sliders' function, close what the call before it has shown."""
    earlier: set[Any] = set()

    def on_call(change: Any) -> None:
        if change.new:  # a call begins
            earlier.update(_used[sliders.model_id])
            _used[sliders.model_id] = []
            return
        for widget in earlier.difference(*_used.values()):
            if not _holds(sliders.result, widget):
                for each in [it for it in [*open_widgets.values()] if _holds(it, widget)]:
                    close(each)
        earlier.clear()

    sliders.out.observe(on_call, "msg_id")


def _holds(box: Any, widget: Any) -> bool:
    return box is widget or any(_holds(each, widget) for each in getattr(box, "children", ()))


def is_running() -> bool:
    """Whether the caller is a cell's code."""
    return _message().get("msg_type") == "execute_request"


def is_jupyterlab() -> bool:
    """Whether the running cell belongs to JupyterLab, or to Notebook 7, which is built on it."""
    return "deletedCells" in _request()


def _shell() -> Any:
    return IPython.get_ipython()


def _message() -> dict[str, Any]:
    """The front end's message that this thread is handling."""
    return getattr(_shell(), "parent_header", {})


def _request() -> dict[str, Any]:
    """The metadata that the front end has sent with the running cell."""
    return _message().get("metadata") or {}


def _release(_: object) -> None:
    cells = [_request().get("cellId", ""), *(_request().get("deletedCells") or ())]
    unused = {widget for cell in cells for widget in _used.pop(cell, ())}
    unused.difference_update(*_used.values())
    # Any cell may display a box of ipywidgets, so its children stay open.
    # They are compared by identity, because plotly's FigureWidget has no hash.
    leaving = {*map(id, unused)}
    staying = [each for each in [*open_widgets.values()] if id(each) not in leaving]
    boxed = {id(child) for box in staying for child in getattr(box, "children", ())}
    unused = {widget for widget in unused if id(widget) not in boxed}
    if not unused:
        return
    results = _shell().user_ns["_oh"]  # IPython keeps each cell's result as Out[n] and as _n
    for widget in unused:
        close(widget)
        for number in [number for number, result in results.items() if result is widget]:
            _shell().drop_by_id({f"_{number}": results.pop(number)})
    gc.collect()  # simulations have reference cycles, and Python rarely collects old objects
