"""Checks that a run with asyncio programs repeats in a new process.

Our own nodes are deterministic. Other people's code can depend on the order of a set, which differs
from process to process, because Python hashes strings with a random key, and objects by address.
"""

from __future__ import annotations

import os
import sys
from contextlib import redirect_stderr
from importlib.util import find_spec
from io import StringIO
from itertools import zip_longest
from typing import Any

from minikafka.lab.experiments.parallel import results_of
from minikafka.simulator.process import closing_programs, muted

CAUSES = (
    "The usual causes are a loop over a set, state that is kept between runs, and a real clock or "
    "random numbers in a C library."
)


def _outline(trial: Any) -> list[tuple[int, str, str]]:
    with muted(), redirect_stderr(StringIO()), closing_programs():  # the search has shown it
        sim, harm, _ = trial.play()
        return [
            *((it.time, it.node, it.kind) for it in sim.trace),
            (sim.now, "", repr(harm and harm.words)),
        ]


def doubt(trial: Any) -> str:
    """A warning if another process plays the trial differently, or cannot try. Otherwise ""."""
    if sys.platform == "emscripten" or not (find_spec("loky") and find_spec("cloudpickle")):
        hint = "" if sys.platform == "emscripten" else ': pip install ".[lab]"'
        why = f"that needs the lab extra{hint}"
        return f"It was not checked that a new process repeats this run; {why}."
    from loky import ProcessPoolExecutor

    other_key = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    pool = ProcessPoolExecutor(1, env={"PYTHONHASHSEED": other_key})
    try:
        (theirs,) = results_of(pool, lambda _: _outline(trial), [0], trial.functions)
    except Exception as error:
        return f"It was not checked that a new process repeats this run: {error}."
    finally:
        pool.shutdown(kill_workers=True)
    for ours, other in zip_longest(_outline(trial), theirs):
        if ours != other:
            at_s = min(each[0] for each in (ours, other) if each) / 1e6
            return (
                f"A new process does NOT repeat this run: it differs from {at_s:.3f} s on. {CAUSES}"
            )
    return ""
