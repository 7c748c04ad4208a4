"""Diagrams and notebook widgets that show what happened in a run.

A view is a step-by-step diagram of one subject, such as `Batching` or `Failover`. Pass it a
simulator to draw your own run, or call it without one to see a built-in scenario. A comparison,
such as `Microscope`, replays several views together. `Theatre` adds a menu of faults to three of
them, and `SpaceTime` shows each message. `Overview` summarizes a whole run, and `picture` draws
logs as text. Subclass `View` to write a view of your own.

The widgets need the `lab` extra. They are imported on first use, so importing this package is fast.
They have these limitations:

- A widget inside an ipywidgets `Tab` or `Output` is saved without its image.
- In JupyterLab, `update_display` cannot replace a widget. Use `clear_output()` instead.
- A plotly `FigureWidget` stays empty if it takes more than 2 s to load. Use a `LiveChart` instead.
- In marimo, use `marimo.hstack` and `marimo.ui.slider` instead of `HBox` and `LiveChart`.
- Diagrams derive the last stable offset from the transaction markers, so they ignore a replaced
  `last_stable_offset` rule.
- If the trace (the simulator's event log) has more than 500,000 events, displaying `sim` prints
  only one line. Call `Overview(sim)` to get the diagram.

For contributors, the package is organized as follows:

    views/        the overview and the nine views, with one folder each
    kit/          everything that a view may use: its run, shapes, symbols, controls and the replay
    comparisons/  the widgets that are made of views
    theatre/      three views with a menu of faults
    instruments/  the detailed widgets, such as `SpaceTime`, with one folder each
    course/       the cards for predictions and progress
    workload/     a producer and a consumer under chosen settings, and their measurements
    notebook/     a widget's connection to a notebook, and its saved form
    render/       output as SVG, HTML or a chart, and the theme
    picture.py    text diagrams: `picture(trace)`, `picture(statistics)`
    final_logs.py the logs at the end of a run, which picture.py draws
    twins.py      compares two settings under the same faults, over many seeds

Diagrams are drawn mostly from a run's trace, its files and `statistics()`. They all take logs,
leaders and record outcomes from simulator/account/, so they agree with each other. A diagram reads
the trace directly for details that no other diagram shows. Some views also read the configs and
logs of live nodes, and the simulator's private `_hosts` and `_listener`.
CONTRIBUTING.md explains how to add a view, and LANGUAGE.md describes the visual conventions.
"""

from importlib import import_module

import lazy_loader

from minikafka.support.extras import MissingExtra

_load, _, __all__ = lazy_loader.attach_stub(__name__, __file__)


def __getattr__(name: str) -> object:
    if name in __all__ and name not in ("Chart", "picture"):
        import_module("minikafka.viz.notebook")  # it names the extra, if that is missing
    return _load(name)


def __dir__() -> list[str]:
    """`help` fetches every listed name, so the widgets are listed only if they can be imported."""
    return __all__ if _has_widgets() else ["picture"]


def _has_widgets() -> bool:
    """Whether the packages that the widgets need are installed, and new enough."""
    try:
        import_module("minikafka.viz.notebook")
    except MissingExtra:
        return False
    return True
