"""Exercises for chapter 16, On call. Each check replays an incident, and applies a remedy."""

from __future__ import annotations

from functools import partial
from inspect import signature
from typing import Any

from minikafka.lab.course.exercises.loop_limit import limited
from minikafka.lab.course.exercises.verdict import Explained
from minikafka.lab.course.incidents import Incident, OtherIncident
from minikafka.lab.course.incidents.faults import CAUSES, FAULTS
from minikafka.lab.course.incidents.graph import graph_of
from minikafka.lab.course.incidents.outcome import HARMS, RECOVERY_MS, harms_after

OTHER_NAMES = {
    "hot key": ["hot partition", "핫 키"],
    "min.insync.replicas": ["minimum ISR", "min ISR"],
    "no leader": ["offline partition"],
    "open transaction": ["hanging transaction"],
    "poison record": ["poison pill", "포이즌 레코드", "포이즌 필"],
    "quota": ["throttle", "throttling", "쿼터"],
    "retention": ["보존"],
    "slow handler": ["rebalance storm"],
}
"""The course's and the glossary's other words for each cause, or for the trouble that it makes."""


def _letters(name: object) -> str:
    """A name without capitals, punctuation and a plural's s, so that "Hot-Keys" is "hot key"."""
    return "".join(filter(str.isalnum, str(name))).lower().removesuffix("s")


NAMED = {_letters(name): cause for cause in CAUSES for name in [cause, *OTHER_NAMES.get(cause, ())]}


def _judge(number: int, answer: Any) -> Explained:
    """16.1 to 16.8. The replay has the learner's seed, so each attempt begins at the same alarm."""
    match answer:
        case (Incident() as given, name, remedy) if callable(remedy):
            assert given._number == number, (
                f"this exercise is about incident {number}, not {given._number}."
            )
        case _:
            raise AssertionError("pass (incident, cause, remedy). The remedy is a function.")
    cause = NAMED.get(_letters(name))
    problem = f"{name!r} is not in the list" if isinstance(name, str) else "name the cause"
    assert cause is not None, f"{problem}.\nChoose one of: {', '.join(CAUSES)}."
    incident = Incident(number, given.sim.seed)

    def apply() -> None:
        try:
            with limited(remedy):
                incident._apply(remedy)
        except OtherIncident:
            own = next(iter(signature(remedy).parameters))
            raise AssertionError(
                f"your remedy must act on its argument `{own}`, and not on `incident_{number}` or "
                f"another incident. The check replays the incident, and passes that as `{own}`."
            ) from None

    harms = harms_after(incident._system, apply)
    is_right = cause == FAULTS[number].cause
    found = "the cause is right, but the remedy does not solve it."
    found = found if harms else "you found the cause."
    lines = [
        found if is_right else f"the cause is not {name!r}.",
        *([f"The list’s name for it is {cause!r}."] if is_right and name != cause else []),
        f"{RECOVERY_MS // 1_000} s after your remedy, "
        + (
            "the shop counts these records:"
            if harms
            else "the group keeps up, and has every record."
        ),
        *(f"{count:5} {HARMS[name]}" for name, count in harms.items()),
    ]
    draw = partial(graph_of, incident._system, "The run with your remedy")
    explained = "\n".join(lines), draw
    assert is_right and not harms, explained
    return explained


exercise_1 = partial(_judge, 1)
exercise_2 = partial(_judge, 2)
exercise_3 = partial(_judge, 3)
exercise_4 = partial(_judge, 4)
exercise_5 = partial(_judge, 5)
exercise_6 = partial(_judge, 6)
exercise_7 = partial(_judge, 7)
exercise_8 = partial(_judge, 8)
