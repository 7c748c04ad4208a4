"""Diagrams and notebook widgets that show what happened in a run.

A view is a step-by-step diagram of one subject, such as `Batching` or `Failover`. Pass it a
simulator to draw your own run, or call it without one to see a built-in scenario. Its "more" button
opens a more detailed widget, such as `Theatre` or `LogStrip`. `Overview` summarizes a whole run,
and `picture` draws logs as text.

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
    instruments/  the detailed widgets behind a view's "more" button, with one folder each
    course/       the cards for predictions and progress
    widgets/      code common to all widgets: base classes, shapes, symbols and the play bar
    shared/       conventions that several diagrams share, such as labels and colours
    render/       rendering to SVG, HTML or a chart, and the theme
    picture.py    text diagrams: `picture(trace)`, `picture(statistics)`
    replay.py     tokens (strings that restore a run with its faults), and built-in scenarios
    token_imports.py  limits on the code that a token may run
    twins.py      compares two settings under the same faults, over many seeds

Diagrams are drawn mostly from a run's trace, its files and `statistics()`. They all take logs,
leaders and record outcomes from simulator/account/, so they agree with each other. A diagram reads
the trace directly for details that no other diagram shows. Some views also read the configs and
logs of live nodes, and `Cluster` reads the simulator's private `_hosts` and `_listener`.
CONTRIBUTING.md explains how to add a view, and LANGUAGE.md describes the visual conventions.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

from minikafka.compat import import_hook
from minikafka.support.extras import MissingExtra
from minikafka.viz.picture import picture

if TYPE_CHECKING:
    from minikafka.viz.instruments.cluster_watch.widget import ClusterWatch
    from minikafka.viz.instruments.compaction.widget import Compaction
    from minikafka.viz.instruments.event_time.widget import EventTime
    from minikafka.viz.instruments.group_view.widget import GroupView
    from minikafka.viz.instruments.log_strip.widget import LogStrip
    from minikafka.viz.instruments.microscope.widget import Microscope
    from minikafka.viz.instruments.pipelines.widget import Pipelines
    from minikafka.viz.instruments.segment_browser.widget import SegmentBrowser
    from minikafka.viz.instruments.space_time.widget import SpaceTime
    from minikafka.viz.instruments.theatre.widget import Theatre
    from minikafka.viz.instruments.two_theatres.widget import TwoTheatres
    from minikafka.viz.instruments.wire_explorer.widget import WireExplorer
    from minikafka.viz.render.plots import Chart
    from minikafka.viz.views.batching.widget import Batching
    from minikafka.viz.views.cluster.widget import Cluster
    from minikafka.viz.views.election.widget import Election
    from minikafka.viz.views.failover.widget import Failover
    from minikafka.viz.views.fetching.widget import Fetching
    from minikafka.viz.views.groups.widget import Groups
    from minikafka.viz.views.offsets.widget import Offsets
    from minikafka.viz.views.overview.widget import Overview
    from minikafka.viz.views.replication.widget import Replication
    from minikafka.viz.views.segments.widget import Segments

__all__ = [
    "Batching",
    "Chart",
    "Cluster",
    "ClusterWatch",
    "Compaction",
    "Election",
    "EventTime",
    "Failover",
    "Fetching",
    "GroupView",
    "Groups",
    "LogStrip",
    "Microscope",
    "Offsets",
    "Overview",
    "Pipelines",
    "Replication",
    "SegmentBrowser",
    "Segments",
    "SpaceTime",
    "Theatre",
    "TwoTheatres",
    "WireExplorer",
    "picture",
]

_MODULES = {
    "Batching": "views.batching.widget",
    "Chart": "render.plots",
    "ClusterWatch": "instruments.cluster_watch.widget",
    "Compaction": "instruments.compaction.widget",
    "Election": "views.election.widget",
    "EventTime": "instruments.event_time.widget",
    "Cluster": "views.cluster.widget",
    "Failover": "views.failover.widget",
    "Fetching": "views.fetching.widget",
    "GroupView": "instruments.group_view.widget",
    "Groups": "views.groups.widget",
    "LogStrip": "instruments.log_strip.widget",
    "Microscope": "instruments.microscope.widget",
    "Offsets": "views.offsets.widget",
    "Overview": "views.overview.widget",
    "Pipelines": "instruments.pipelines.widget",
    "Replication": "views.replication.widget",
    "SegmentBrowser": "instruments.segment_browser.widget",
    "Segments": "views.segments.widget",
    "SpaceTime": "instruments.space_time.widget",
    "Theatre": "instruments.theatre.widget",
    "TwoTheatres": "instruments.two_theatres.widget",
    "WireExplorer": "instruments.wire_explorer.widget",
}


def __getattr__(name: str) -> Any:
    """Import a widget on first use, because its dependencies are slow to load."""
    if name not in _MODULES:
        return import_hook.attribute(__name__, name)
    if _MODULES[name].endswith(".widget"):
        import_module("minikafka.viz.widgets")  # it names the extra, if that is missing
    return getattr(import_module(f"minikafka.viz.{_MODULES[name]}"), name)


def __dir__() -> list[str]:
    """`help` fetches every listed name, so the widgets are listed only if they can be imported."""
    return sorted({*globals(), *(__all__ if _has_widgets() else ())})


def _has_widgets() -> bool:
    """Whether the packages that the widgets need are installed, and new enough."""
    try:
        import_module("minikafka.viz.widgets")
    except MissingExtra:
        return False
    return True
