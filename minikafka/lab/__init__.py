"""Tools for experiments with a simulated cluster, and helpers for the course notebooks.

Most experiments run a story: a function that takes a simulator and runs a scenario on it. A program
is an application that runs inside the simulator, and a rule is a replaceable function in
`minikafka.rules` that makes one of Kafka's decisions.

from minikafka.lab import search, sweep, museum       find harmful faults; compare configs; old bugs
from minikafka.lab import count_work                  count the work that programs lost or repeated
from minikafka.lab import rehearse                    simulate failures in a copy of a real cluster
from minikafka.lab import ask, check                  a chapter's questions and exercises
from minikafka.lab import predict, reveal             ask your own question, and show the result
from minikafka.lab import show_rule, show_tiny        show the source of a rule or the tiny Kafka
from minikafka.lab import show_case, show_tables      draw simple diagrams
from minikafka.lab import LiveChart, goal             control a diagram or plotly chart with sliders
from minikafka.lab import real_brokers, murmur2       run brokers on real ports; hash a key
from minikafka.lab import real_process                run a cell's function in a separate process
from minikafka.lab import Progress, contents          your progress, and the table of contents
from minikafka.lab import my_kafka, export_kafka      use or export the Kafka that you build
from minikafka.lab import Incident                    a broken system to investigate and fix
from minikafka.lab import Database, run_service       a database (chapter 13); run a service (15)
from minikafka.lab import RealCluster, still_of       three broker processes; a diagram of them (20)
from minikafka.lab import shop_layout, has_package    a layout for `rehearse`; test for a package
from minikafka.lab.build_kafka import Run, batch      experiment with the Kafka that you build
from minikafka.lab.chaos import Chaos                 search for faults with a built-in workload

The source is in course/, experiments/ and chaos/ (the search that tests minikafka itself).
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

from minikafka.compat import import_hook

if TYPE_CHECKING:
    from minikafka.engine.producer.partitioner import murmur2
    from minikafka.lab.course.build_kafka.export import export_kafka
    from minikafka.lab.course.build_kafka.lessons import my_kafka, show_tiny
    from minikafka.lab.course.build_kafka.record_path import show_map
    from minikafka.lab.course.chapters import Progress, contents
    from minikafka.lab.course.exercises import check
    from minikafka.lab.course.exercises.chapter_20 import shop_layout
    from minikafka.lab.course.helpers.billing import run_service
    from minikafka.lab.course.helpers.database import Database
    from minikafka.lab.course.helpers.diagrams import show_case, show_logs
    from minikafka.lab.course.helpers.live_chart import LiveChart, goal
    from minikafka.lab.course.helpers.optional_packages import has_package
    from minikafka.lab.course.helpers.real_brokers import real_brokers
    from minikafka.lab.course.helpers.real_cluster import RealCluster, still_of
    from minikafka.lab.course.helpers.real_process import real_process
    from minikafka.lab.course.helpers.show_rule import show_rule
    from minikafka.lab.course.helpers.tables import show_tables
    from minikafka.lab.course.incidents import Incident
    from minikafka.lab.course.predictions import ask, predict, reveal
    from minikafka.lab.experiments import museum as museum
    from minikafka.lab.experiments.findings.count_work import count_work
    from minikafka.lab.experiments.rehearsal import rehearse
    from minikafka.lab.experiments.search.feed import feed
    from minikafka.lab.experiments.search.search import search, verify
    from minikafka.lab.experiments.sweep.sweep import sweep

__all__ = [
    "Database",
    "Incident",
    "LiveChart",
    "Progress",
    "RealCluster",
    "ask",
    "check",
    "contents",
    "count_work",
    "export_kafka",
    "feed",
    "goal",
    "has_package",
    "murmur2",
    "my_kafka",
    "predict",
    "real_brokers",
    "real_process",
    "rehearse",
    "reveal",
    "run_service",
    "search",
    "shop_layout",
    "show_case",
    "show_logs",
    "show_map",
    "show_rule",
    "show_tables",
    "show_tiny",
    "still_of",
    "sweep",
    "verify",
]

_MODULES = {
    "Database": "lab.course.helpers.database",
    "Incident": "lab.course.incidents",
    "LiveChart": "lab.course.helpers.live_chart",
    "Progress": "lab.course.chapters",
    "RealCluster": "lab.course.helpers.real_cluster",
    "ask": "lab.course.predictions",
    "check": "lab.course.exercises",
    "contents": "lab.course.chapters",
    "count_work": "lab.experiments.findings.count_work",
    "export_kafka": "lab.course.build_kafka.export",
    "feed": "lab.experiments.search.feed",
    "goal": "lab.course.helpers.live_chart",
    "has_package": "lab.course.helpers.optional_packages",
    "murmur2": "engine.producer.partitioner",
    "my_kafka": "lab.course.build_kafka.lessons",
    "predict": "lab.course.predictions",
    "real_brokers": "lab.course.helpers.real_brokers",
    "real_process": "lab.course.helpers.real_process",
    "rehearse": "lab.experiments.rehearsal",
    "reveal": "lab.course.predictions",
    "run_service": "lab.course.helpers.billing",
    "search": "lab.experiments.search.search",
    "shop_layout": "lab.course.exercises.chapter_20",
    "show_case": "lab.course.helpers.diagrams",
    "show_logs": "lab.course.helpers.diagrams",
    "show_map": "lab.course.build_kafka.record_path",
    "show_rule": "lab.course.helpers.show_rule",
    "show_tables": "lab.course.helpers.tables",
    "show_tiny": "lab.course.build_kafka.lessons",
    "still_of": "lab.course.helpers.real_cluster",
    "sweep": "lab.experiments.sweep.sweep",
    "verify": "lab.experiments.search.search",
}


def __getattr__(name: str) -> Any:
    """Import on first use, because widgets are slow to import and scenarios do not need them."""
    if name in _MODULES:
        return getattr(import_module(f"minikafka.{_MODULES[name]}"), name)
    return import_hook.attribute(__name__, name)  # such as `museum`


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
