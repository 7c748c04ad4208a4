"""The course (course/), experiments with a story (experiments/), and our own search (chaos/).

from minikafka.lab import ask, check                  the questions and exercises of a chapter
from minikafka.lab import predict, reveal             a question of your own
from minikafka.lab import show_rule, show_tiny        source code of the rules and the tiny Kafka
from minikafka.lab import show_case, show_tables      plain diagrams
from minikafka.lab import LiveChart, goal             a view or a plotly figure under sliders
from minikafka.lab import real_brokers, murmur2       brokers on real ports; the hash of a key
from minikafka.lab import real_process                a cell's function as a process of its own
from minikafka.lab import Progress, contents          what the contents page needs
from minikafka.lab import search, sweep, museum       experiments with your own story and rules
from minikafka.lab import count_work                  what a story's programs have lost or repeated
from minikafka.lab import my_kafka, export_kafka      the Kafka that a learner builds
from minikafka.lab import rehearse                    failures in a copy of a real cluster
from minikafka.lab import Incident                    a broken system to investigate and fix
from minikafka.lab import Database, run_service       a database (chapter 13); a service's run (15)
from minikafka.lab import RealCluster, still_of       three processes, and their picture (20)
from minikafka.lab import shop_layout, has_package    a cluster to rehearse; an optional package
from minikafka.lab.build_kafka import Run, batch      experiments with the Kafka that you build
from minikafka.lab.chaos import Chaos                 the fault search with a built-in workload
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
