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
from traceback import walk_tb
from typing import Any

from minikafka.lab.experiments.findings.verdicts import Harm
from minikafka.lab.experiments.parallel import results_of
from minikafka.simulator.programs.process import closing_programs, muted
from minikafka.support.extras import install_hint
from minikafka.support.origins import package_of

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


def _outline_in_a_new_process(trial: Any) -> list[tuple[int, str, str]]:
    from loky import ProcessPoolExecutor

    other_key = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    pool = ProcessPoolExecutor(1, env={"PYTHONHASHSEED": other_key})
    try:
        (outline,) = results_of(pool, lambda _: _outline(trial), [0], trial.functions)
        return outline
    finally:
        pool.shutdown(kill_workers=True)


def check_libraries(trial: Any, sim: Any, harm: Harm, was_clear: bool) -> Harm:
    """Returns the harm, but raises ValueError if a script works only in its first run.

    `trial`, `sim` and `was_clear` are of a run without faults. An earlier test may have had one.
    """
    scripts = [each._script for each in sim.processes.values() if each._script]
    libraries = {name for script in scripts for name in script.libraries}
    if not libraries:
        return harm
    with muted(), closing_programs():
        again, later_harm, raised = trial.play()
        errors = [each.error for each in again.processes.values() if each.error]
    if later_harm is None or not isinstance(raised, AssertionError | None):
        return harm
    frames = [frame for error in errors for frame, _ in walk_tb(error.__traceback__)]
    names = sorted(libraries & {package_of(frame.f_globals) for frame in frames} or libraries)
    advice = (
        f"The library {' or '.join(names)} is imported only once, so it may keep state from an "
        f'earlier start. Give mk.script a fake module with modules={{"{names[0]}": MagicMock()}}, '
        "and create the story's own state inside the story."
    )
    try:
        was_clear = was_clear or _outline_in_a_new_process(trial)[-1][2] == repr(None)
    except Exception:  # another process cannot run every story
        return harm._replace(details=f"{harm.details}\n{advice}".lstrip())
    if was_clear:
        raise ValueError(
            f"without faults, the script works only once; then {later_harm.words}. {advice}"
        )
    return harm


def doubt(trial: Any) -> str:
    """A warning if another process plays the trial differently, or cannot try. Otherwise ""."""
    if sys.platform == "emscripten" or not (find_spec("loky") and find_spec("cloudpickle")):
        hint = "" if sys.platform == "emscripten" else f": {install_hint('lab')}"
        why = f"that needs the lab extra{hint}"
        return f"It was not checked that a new process repeats this run; {why}."
    try:
        theirs = _outline_in_a_new_process(trial)
    except Exception as error:
        return f"It was not checked that a new process repeats this run: {error}."
    for ours, other in zip_longest(_outline(trial), theirs):
        if ours != other:
            at_s = min(each[0] for each in (ours, other) if each) / 1e6
            return (
                f"A new process does NOT repeat this run: it differs from {at_s:.3f} s on. {CAUSES}"
            )
    return ""
