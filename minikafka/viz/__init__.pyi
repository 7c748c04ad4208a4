"""The public names, for type checkers and for `lazy_loader`."""

from .comparisons.group_view import GroupView as GroupView
from .comparisons.log_strip import LogStrip as LogStrip
from .comparisons.microscope import Microscope as Microscope
from .comparisons.segment_browser import SegmentBrowser as SegmentBrowser
from .instruments.cluster_watch.widget import ClusterWatch as ClusterWatch
from .instruments.compaction.widget import Compaction as Compaction
from .instruments.event_time.widget import EventTime as EventTime
from .instruments.space_time.widget import SpaceTime as SpaceTime
from .instruments.wire_explorer.widget import WireExplorer as WireExplorer
from .picture import picture as picture
from .render.plots import Chart as Chart
from .theatre.two_theatres import TwoTheatres as TwoTheatres
from .theatre.widget import Theatre as Theatre
from .views.batching.widget import Batching as Batching
from .views.cluster.widget import Cluster as Cluster
from .views.election.widget import Election as Election
from .views.failover.widget import Failover as Failover
from .views.fetching.widget import Fetching as Fetching
from .views.groups.widget import Groups as Groups
from .views.offsets.widget import Offsets as Offsets
from .views.overview.widget import Overview as Overview
from .views.pipelines.widget import Pipelines as Pipelines
from .views.replication.widget import Replication as Replication
from .views.segments.widget import Segments as Segments
from .views.view import View as View

def _has_widgets() -> bool: ...
