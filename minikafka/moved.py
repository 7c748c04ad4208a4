"""Keeps the import paths of earlier releases working.

For `import minikafka.log.dump`, Python asks the `Finder`, which answers with the module
`minikafka.engine.log.dump` itself. Nothing in the package uses the old paths.
"""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType

_FOLDERS = {
    ("quorum", "raft"): (
        "config delivery follower followers leader quorum_state raft "
        "reconfiguration replicated_log snapshots voters"
    ),
    ("quorum", "metadata"): "cluster controller_config image",
    ("quorum", "controller"): (
        "brokers configs controller elections features partitions placement quotas topics"
    ),
    ("runtime", "simulator"): "asking disk hardware machine network recording simulator",
    ("viz", "simulator"): "checkpoint playback",
    ("viz", "bench"): "charts",
    ("runtime", "launch"): "cluster_id metrics serve",
    ("log", "disk"): "files system",
    ("broker", "broker.settings"): ("cluster_file config described dynamic file ignored listeners"),
    ("broker", "broker.storage"): "conversion format identity",
    ("viz", "viz.instruments.theatre"): "alarms decisions details forks programs scene",
    ("viz", "viz.instruments.log_strip"): "log_columns log_events",
    ("viz", "viz.instruments.space_time"): "frames journeys",
    ("viz", "viz.instruments.group_view"): "group_history group_run",
    ("viz", "viz.instruments.segment_browser"): "directory",
    ("viz", "viz.instruments.wire_explorer"): "corruption",
    ("viz", "viz.instruments.compaction"): "compaction",
    ("viz.widgets", "viz.views"): "three_logs",
}

# The modules that have moved to another folder.
MODULES = {
    f"minikafka.{old}.{name}": f"minikafka.{new}.{name}"
    for (old, new), names in _FOLDERS.items()
    for name in names.split()
}
MODULES["minikafka.viz.trade"] = "minikafka.bench.trade_chart"
MODULES["minikafka.viz.story"] = "minikafka.viz.instruments.log_strip.log_events"
MODULES["minikafka.lab.story"] = "minikafka.lab.chaos.schedules"
MODULES["minikafka.lab.workers"] = "minikafka.lab.experiments.parallel"
MODULES["minikafka.runtime.timeouts"] = "minikafka.simulator.faults"
MODULES["minikafka.viz.widgets.first"] = "minikafka.viz.views.view"
MODULES["minikafka.viz.widgets.theatre_stage"] = "minikafka.viz.instruments.theatre.stage"

# The widgets that have got a folder of their own, by its parent.
_WIDGETS = {
    "viz": "course",
    "viz.views": "batching election failover fetching groups offsets replication segments",
    "viz.instruments": (
        "cluster_watch compaction event_time group_view log_strip microscope pipelines "
        "segment_browser space_time theatre two_theatres wire_explorer"
    ),
}
MODULES |= {
    f"minikafka.viz.widgets.{name}": f"minikafka.{parent}.{name}.widget"
    for parent, names in _WIDGETS.items()
    for name in names.split()
}

# The folders and modules that have then moved down, with their new parents.
_ENGINE = (
    "admin alarms broker client config consumer controller coordinator disk group launch log "
    "metadata peers producer program properties raft rates replica runtime security timers "
    "transaction watch"
)
_COURSE = (
    "billing copies databases exercises incidents inside librdkafka live opening predictions "
    "processes progress scratch source using"
)
_EXPERIMENTS = "museum pasting rehearsal repeating scenarios searching strikes sweeping work"
_CHAOS = "clerks faults fuzz history invariants operations schedules secured workload"
PARENTS = {
    "minikafka": {**dict.fromkeys(_ENGINE.split(), "engine"), "web": "cli"},
    "minikafka.lab": {
        **dict.fromkeys(_COURSE.split(), "course"),
        **dict.fromkeys(_EXPERIMENTS.split(), "experiments"),
        **dict.fromkeys(_CHAOS.split(), "chaos"),
    },
}

# The names that have changed together with their modules.
NAMES = {
    "minikafka.viz.story": {"Story": "LogColumns"},
    "minikafka.lab.exercises.harm": {"Harm": "BrokenPromise"},
    "minikafka.lab.fuzz": {"Trial": "Target"},
    "minikafka.lab.incidents.faults": {"Fault": "Breakdown"},
    "minikafka.lab.pasting": {"Source": "Script"},
    "minikafka.lab.rehearsal": {"Finding": "Weakness"},
    "minikafka.lab.scratch.judging": {"Story": "LessonStory"},
    "minikafka.lab.story": {
        "Story": "Schedule",
        "read_story": "read_schedule",
        "story_text": "schedule_text",
    },
}

REMOVED_PACKAGE = "minikafka.quorum"


def new_name(name: str) -> str:
    """A module's name today."""
    name = MODULES.get(name, name)
    for package, parents in PARENTS.items():
        rest = name.removeprefix(f"{package}.")
        if rest != name and (parent := parents.get(rest.partition(".")[0])):
            return f"{package}.{parent}.{rest}"
    return name


def attribute(package: str, file: str, name: str) -> object:
    """The `__getattr__` of a folder that was a module. That module is now its `file`.

    The file is imported on first use, so the folder's other files load without it.
    """
    from importlib.util import find_spec

    if name.startswith("__") or find_spec(f"{package}.{name}"):
        raise AttributeError(f"module {package!r} has no attribute {name!r}")
    return getattr(import_module(f"{package}.{file}"), name)


class Finder:
    """Finds and loads the modules that have moved.

    It comes first in `sys.meta_path`. Otherwise Python would find the files of a moved package, and
    load them a second time.
    """

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        if new_name(name) != name or name == REMOVED_PACKAGE:
            return ModuleSpec(name, self, is_package=name == REMOVED_PACKAGE)  # type: ignore[arg-type]
        return None

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create a placeholder."""

    def exec_module(self, module: ModuleType) -> None:
        """Replace the placeholder. An import returns whatever it finds in `sys.modules`."""
        if module.__name__ != REMOVED_PACKAGE:
            sys.modules[module.__name__] = moved = import_module(new_name(module.__name__))
            for old, new in NAMES.get(module.__name__, {}).items():
                setattr(moved, old, getattr(moved, new))

    def get_code(self, name: str) -> CodeType:
        """The program that `python -m` runs for an old path."""
        program = f"import runpy; runpy.run_module({new_name(name)!r}, run_name='__main__')"
        return compile(program, name, "exec")
