"""Buttons that act at once or never, also while a cell runs.

    click ─► a comm of its own, on a subshell (buttons.js) ─► acts beside the running cell
    click ─► the widget's comm, on the main shell ─► waits for the cell ─► acts if `ticket` is valid

A button of ipywidgets waits for the running cell, for two reasons. JupyterLab's setting
`commsOverSubshells` is off by default. And with that setting, ipykernel 7.4 still gives a message
to the shell that last sent on its comm. So the kernel sends nothing on the comm for clicks.
"""

from __future__ import annotations

from collections.abc import Callable
from threading import Thread
from time import sleep
from typing import Any
from uuid import uuid4

import IPython
import traitlets
from ipywidgets.widgets.widget import _instances as open_widgets

from minikafka.simulator.listening.lock import exclusive
from minikafka.viz.notebook import cells
from minikafka.viz.notebook.base import Widget

type Button = tuple[str, Callable[[], object] | None]
"""A text, and what a click does. A button without an action is disabled."""

TARGET = "minikafka.buttons"
REFRESH_S = 0.5


class Buttons(Widget, files="buttons"):
    """Rows of buttons, and a line that says what the last click did. `caption` stands before it."""

    rows: traitlets.List[list[tuple[str, bool]]] = traitlets.List().tag(sync=True)
    """Each button's text, and whether it is enabled."""
    status = traitlets.Unicode().tag(sync=True)
    """What the last click did, or why it did nothing."""
    ticket = traitlets.Unicode().tag(sync=True)
    """Empty while a cell runs, and new after each cell. A click carries the ticket that it saw."""
    _has_still = False
    _reads_runs = False
    _rows: Callable[[], list[list[Button]]]
    _describe: Callable[[str], str]  # the status after a click on the button with this text

    def __init__(self) -> None:
        super().__init__(ticket="" if cells.is_running() else uuid4().hex)
        self.on_msg(lambda _, click, __: self._on_click(click, is_on_subshell=False))
        self._refresh()
        if kernel := getattr(IPython.get_ipython(), "kernel", None):
            kernel.comm_manager.register_target(TARGET, _on_comm)
            events = kernel.shell.events
            if _on_cell_start not in events.callbacks["pre_run_cell"]:
                events.register("pre_run_cell", _on_cell_start)
                events.register("post_run_cell", _on_cell_end)

    def __repr__(self) -> str:
        return f"{type(self).__name__}()"

    def press(self, text: str) -> None:
        """Press the button with this text. `status` then shows the result, or the error."""
        act = next((act for row in self._rows() for name, act in row if name == text), None)
        try:
            if act is None:
                raise ValueError("it is not possible now")
            done = self._describe(text)
            act()
        except Exception as error:  # JupyterLab would show it only in its log console
            done = f"“{text}” failed: {error}"
        self._refresh()
        self.status = done

    def _follow(self, can_change: Callable[[], bool]) -> None:
        """Keep the buttons up to date from a thread, because a cell can change their state too."""

        def follow() -> None:
            while can_change():
                sleep(REFRESH_S)
                self._refresh()
            self._refresh()

        Thread(target=follow, name="Buttons", daemon=True).start()

    @exclusive
    def _refresh(self) -> None:
        self.rows = [[(text, act is not None) for text, act in row] for row in self._rows()]

    def _on_click(self, click: dict[str, str], *, is_on_subshell: bool) -> None:
        if is_on_subshell or click["ticket"] == self.ticket != "":
            self.press(click["text"])
        else:
            self.status = f"“{click['text']}” was ignored, because a cell was running."


def _on_comm(comm: Any, _: object) -> None:
    def on_message(message: dict[str, Any]) -> None:
        click = message["content"]["data"]
        if buttons := open_widgets.get(click["id"]):
            buttons._on_click(click, is_on_subshell=bool(message["header"].get("subshell_id")))

    comm.on_msg(on_message)


def _on_cell_start(_: object) -> None:
    _issue("")


def _on_cell_end(_: object) -> None:
    _issue(uuid4().hex)


def _issue(ticket: str) -> None:
    for each in [*open_widgets.values()]:
        if isinstance(each, Buttons):
            each.ticket = ticket
