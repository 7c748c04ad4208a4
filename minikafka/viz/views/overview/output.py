"""What a notebook shows for a simulator. This file works without the `lab` extra."""

from __future__ import annotations

from typing import Any

from minikafka import viz
from minikafka.simulator.simulator import Simulator

MOST_EVENTS = 500_000
"""Reading a longer trace takes many seconds, so the reader has to ask for it."""


def is_drawn(sim: Simulator) -> bool:
    return 0 < len(sim.trace or ()) <= MOST_EVENTS and viz._has_widgets()


def forms_of(sim: Simulator) -> dict[str, Any]:
    """The overview by MIME type. The plain text always begins with the simulator's line."""
    forms: dict[str, Any] = {}
    text = repr(sim)
    if is_drawn(sim):
        forms, _ = viz.Overview(sim)._repr_mimebundle_()
    elif sim.trace and viz._has_widgets():
        text += "\nTo draw this long run, call minikafka.viz.Overview(sim)."
    return forms | {"text/plain": text}


def display(sim: Simulator) -> None:
    """Only JupyterLab needs two outputs (widgets/base.py). Elsewhere, IPython asks `forms_of`."""
    if is_drawn(sim):
        from minikafka.viz.widgets.cells import is_jupyterlab

        if is_jupyterlab():
            return viz.Overview(sim)._ipython_display_()
    raise NotImplementedError
