"""The sentences with which a view says who still waits."""

from __future__ import annotations

from collections.abc import Callable

from minikafka.escaping import escaped
from minikafka.simulator.account.waits import Wait, waits_of
from minikafka.viz.views.run import Missing, Run

MOST_WAITS = 2


def waits_text(run: Run, matters: Callable[[Wait], bool] | None = None) -> str:
    """The first waits that matter to a view. A span that ends before the run does has none."""
    if run.until < run.sim.now:
        return ""
    topics = {partition.topic for partition in run.history.partitions.values() if partition.logs}
    left_out = topics - {partition.topic for partition in run.partitions}
    waits = filter(matters, waits_of(run.sim))
    sentences = [wait.sentence for wait in waits if wait.topic not in left_out]
    return escaped(" ".join(sentences[:MOST_WAITS]))


def no_record(run: Run, fact: str, advice: str) -> Missing:
    """If a record or a program still waits, that explains more than general advice does."""
    waits = waits_text(run, lambda wait: wait.kind in ("run", "record"))
    return Missing(f"{fact} {waits or advice}")
