"""The course and its exercises, and tools for experiments: scenarios, faults and invariants.

from minikafka.lab import check, predict, reveal      what a chapter needs
from minikafka.lab import show_rule, show_tiny        source code of the rules and the tiny Kafka
from minikafka.lab import Progress, contents          what the contents page needs
from minikafka.lab import search, sweep, museum       experiments with your own story and rules
from minikafka.lab import count_work                  what a story's programs have lost or repeated
from minikafka.lab import my_kafka, export_kafka      the Kafka that a learner builds
from minikafka.lab import rehearse                    failures in a copy of a real cluster
from minikafka.lab import Incident                    a broken system to investigate and mend
from minikafka.lab.chaos import Chaos                 the fault search with a built-in workload
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from minikafka.lab.course import Progress, contents
    from minikafka.lab.exercises import check
    from minikafka.lab.incidents import Incident
    from minikafka.lab.predictions import predict, reveal
    from minikafka.lab.rehearsal import rehearse
    from minikafka.lab.scratch.folder import export_kafka
    from minikafka.lab.scratch.lessons import my_kafka, show_tiny
    from minikafka.lab.searching import search, verify
    from minikafka.lab.source import show_rule
    from minikafka.lab.sweeping import sweep
    from minikafka.lab.work import count_work

__all__ = [
    "Incident",
    "Progress",
    "check",
    "contents",
    "count_work",
    "export_kafka",
    "my_kafka",
    "predict",
    "rehearse",
    "reveal",
    "search",
    "show_rule",
    "show_tiny",
    "sweep",
    "verify",
]

_WHERE = {
    "check": "exercises",
    "predict": "predictions",
    "reveal": "predictions",
    "show_rule": "source",
    "show_tiny": "scratch.lessons",
    "my_kafka": "scratch.lessons",
    "export_kafka": "scratch.folder",
    "contents": "course",
    "Progress": "course",
    "search": "searching",
    "verify": "searching",
    "count_work": "work",
    "sweep": "sweeping",
    "rehearse": "rehearsal",
    "Incident": "incidents",
}


def __getattr__(name: str) -> Any:
    """Import on first use, because widgets are slow to import and scenarios do not need them."""
    if name in _WHERE:
        from importlib import import_module

        return getattr(import_module(f"minikafka.lab.{_WHERE[name]}"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
