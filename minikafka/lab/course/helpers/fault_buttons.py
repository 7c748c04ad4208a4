"""Creates the playground's buttons. Only calling the function needs the lab extra."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from minikafka.simulator.simulator import Simulator


def fault_buttons(
    sim: Simulator, more: Callable[[bool], Mapping[str, Callable[[], object] | None]] | None = None
) -> Any:
    """Buttons that kill, pause and isolate the brokers of a listening simulator, and repair them.

    In JupyterLab 4.4 or later with ipykernel 7, they also work while a cell runs, on another
    thread. Elsewhere, they are disabled until the cell ends. A click never waits for a cell.

    `more` adds your own buttons. It is called with whether the simulator still listens, and
    returns a function for each button's text, or None for a disabled button.
    """
    from minikafka.lab.course.helpers.fault_buttons_widget import FaultButtons

    return FaultButtons(sim, more)
