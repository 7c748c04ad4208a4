"""Exercises for chapter 16, On call. Each check replays an incident, and applies a remedy."""

from __future__ import annotations

from functools import partial
from typing import Any

from minikafka.lab.course.exercises.loop_limit import limited
from minikafka.lab.course.exercises.verdict import Judge, Verdict, not_yet
from minikafka.lab.course.incidents import Incident
from minikafka.lab.course.incidents.faults import CAUSES, FAULTS
from minikafka.lab.course.incidents.graph import graph_of
from minikafka.lab.course.incidents.outcome import HARMS, RECOVERY_MS, harms_after


def _judge(number: int, answer: Any) -> Verdict:
    """16.1 to 16.8. The replay has the learner's seed, so each attempt begins at the same alarm."""
    match answer:
        case (Incident() as given, cause, remedy) if callable(remedy):
            if given._number != number:
                return not_yet(f"this exercise is about incident {number}, not {given._number}.")
        case _:
            return not_yet("pass (incident, cause, remedy). The remedy is a function.")
    if cause not in CAUSES:
        return not_yet(f"name the cause.\nChoose one of: {', '.join(CAUSES)}.")
    incident = Incident(number, given.sim.seed)

    def apply() -> None:
        with limited(remedy):
            remedy(incident)

    harms = harms_after(incident._system, apply)
    is_right = cause == FAULTS[number].cause
    found = "the cause is right, but the remedy does harm." if harms else "you found the cause."
    lines = [
        found if is_right else f"the cause is not {cause!r}.",
        f"{RECOVERY_MS // 1_000} s after your remedy, "
        + ("these records are harmed:" if harms else "the group keeps up, and has every record."),
        *(f"{count:5} {HARMS[name]}" for name, count in harms.items()),
    ]
    draw = partial(graph_of, incident._system, "The run with your remedy")
    return Verdict(is_right and not harms, "\n".join(lines), draw)


EXERCISES: dict[str, Judge] = {f"16.{n}": partial(_judge, n) for n in range(1, len(FAULTS))}
