"""Pictures of a run, drawn mostly from its trace, its files and `statistics()`.

    views/        the overview, and the nine views with one idea each; a folder for each
    instruments/  the detailed widgets, which a view opens with **more**; a folder for each
    course/       the cards for predictions and progress
    widgets/      what all widgets share: base classes, shapes, symbols and the play bar
    shared/       what several pictures must agree on, such as labels, and who has which colour
    render/       how a picture becomes SVG, HTML or a chart; the theme

    picture.py    pictures as text: `picture(trace)`, `picture(statistics)`
    replay.py     the tokens that restore a run with faults, and the built-in stories
    token_imports.py  which code a token may run
    twins.py      two settings under the same faults, over many seeds

The pictures take logs, leaders and the fates of records from simulator/account/, so they agree. A
picture reads the trace itself for the details that only it draws. Some views also read the configs
and logs of live nodes, and `Cluster` reads the simulator's private `_hosts` and `_listener`.
CONTRIBUTING.md has the recipe for adding a view, and LANGUAGE.md the visual conventions.

This package imports quickly. The widgets need the `lab` extra and are imported on first use.
They have these limits:

- A widget inside a `Tab` or an `Output` of ipywidgets is saved without its picture. In JupyterLab,
  `update_display` cannot replace a widget, so use `clear_output()`.
- A plotly `FigureWidget` stays empty if it needs more than 2 s to load. Use a `LiveChart` instead.
- In marimo, use `marimo.hstack` and `marimo.ui.slider` instead of `HBox` and `LiveChart`.
- Pictures ignore a replaced `last_stable_offset` rule, because they read the markers.
- For a trace of more than 500,000 events, `sim` prints only one line. Call `Overview(sim)` then.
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
