"""What a notebook shows for a simulator. This file works without the `lab` extra."""

from __future__ import annotations

from typing import Any

from minikafka import viz
from minikafka.simulator.simulator import Simulator

MOST_EVENTS = 500_000
"""The longest trace that a notebook draws by itself, because a longer one takes many seconds."""


def is_drawn(sim: Simulator) -> bool:
    return 0 < len(sim.trace or ()) <= MOST_EVENTS and viz._has_widgets()


def forms_of(sim: Simulator) -> dict[str, Any]:
    """A simulator's notebook output, by MIME type. The plain text always begins with its repr."""
    forms: dict[str, Any] = {}
    text = repr(sim)
    if is_drawn(sim):
        forms, _ = viz.Overview(sim)._repr_mimebundle_()
    elif sim.trace and viz._has_widgets():
        text += "\nTo draw this long run, call minikafka.viz.Overview(sim)."
    return forms | {"text/plain": text}


def display(sim: Simulator) -> None:
    """Show a simulator's overview in JupyterLab, which needs two outputs (notebook/base.py).

    Elsewhere it raises NotImplementedError, so that IPython uses `forms_of`.
    """
    if is_drawn(sim):
        from minikafka.viz.notebook.cells import is_jupyterlab

        if is_jupyterlab():
            return viz.Overview(sim)._ipython_display_()
    raise NotImplementedError
