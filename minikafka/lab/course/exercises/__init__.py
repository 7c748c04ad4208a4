"""Self-checking exercises: `check("00.1", answer)` accepts an answer or gives a hint.

    >>> check("00.1", (10, 4, ...))
    not yet: the lag is missing. It is the high watermark minus the position.

A hint leaves the solution to the learner, but the picture after a wrong number may show it.

A check tests what an answer does, not how it is written. It runs the learner's function in a
separate simulator, so an attempt cannot break anything. For every exercise, a test checks that the
unchanged cell is rejected and the folded solution is accepted.

`check("06.1", rule=function)` runs the engine with a learner's rule (rule_check.py).

Each chapter has a file with its checks and hints. Those of *Build Kafka* are in
course/build_kafka/.
"""

from __future__ import annotations

import sys
from dataclasses import replace
from functools import partial
from typing import Any

from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka import IDS, TASKS
from minikafka.lab.course.exercises import (
    chapter_00,
    chapter_01,
    chapter_02,
    chapter_03,
    chapter_04,
    chapter_05,
    chapter_06,
    chapter_07,
    chapter_08,
    chapter_09,
    chapter_10,
    chapter_11,
    chapter_12,
    chapter_13,
    chapter_14,
    chapter_15,
    chapter_16,
    chapter_20,
    chapter_21,
    chapter_22,
    workshop,
)
from minikafka.lab.course.exercises.loop_limit import EndlessLoop, limited
from minikafka.lab.course.exercises.rule_check import RuleJudge
from minikafka.lab.course.exercises.untouched import fingerprint_of
from minikafka.lab.course.exercises.verdict import MAX_EVENTS, Judge, Verdict, not_yet
from minikafka.simulator.event_limit import OverBudget, budget
from minikafka.support.extras import MissingExtra
from minikafka.support.numeric import plain_argument


def _check_function(name: str, function: Any) -> Verdict:
    from minikafka.lab.course.build_kafka.lessons import check_function  # it imports this package

    return check_function(name, function)


EXERCISES: dict[str, Judge] = {
    **chapter_00.EXERCISES,
    **chapter_01.EXERCISES,
    **chapter_02.EXERCISES,
    **chapter_03.EXERCISES,
    **chapter_04.EXERCISES,
    **chapter_05.EXERCISES,
    **chapter_06.EXERCISES,
    **chapter_07.EXERCISES,
    **chapter_08.EXERCISES,
    **chapter_09.EXERCISES,
    **chapter_10.EXERCISES,
    **chapter_11.EXERCISES,
    **chapter_12.EXERCISES,
    **chapter_13.EXERCISES,
    **chapter_14.EXERCISES,
    **chapter_15.EXERCISES,
    **chapter_16.EXERCISES,
    **chapter_20.EXERCISES,
    **chapter_21.EXERCISES,
    **chapter_22.EXERCISES,
    **workshop.EXERCISES,
    **{exercise: partial(_check_function, name) for exercise, name in TASKS.items()},
}


RULES = {name: judge for name, judge in EXERCISES.items() if isinstance(judge, RuleJudge)}


def check(exercise: str, answer: Any = ..., *, rule: Any = ...) -> Verdict:
    """Check your answer to a course exercise, and return a verdict.

        check("00.1", (10, 4, ...))  # not yet: the lag is missing

    `exercise` is the chapter and the exercise number, such as "00.1". For a task in "Build Kafka",
    you can also pass the function's name, such as "Log.append". If the exercise asks for a rule (a
    replacement for a function in `minikafka.rules`), pass it as `rule=`.

    The verdict is truthy only if the answer is accepted, so a test can use `assert check(…)`.
    Accepted answers are saved in your progress. If your code raises an exception, the answer is
    rejected and the verdict shows the error.

    Raises KeyError for an unknown exercise.
    """
    progress.done()  # an unreadable file must raise here, where it is not blamed on the answer
    verdict = _judge(IDS.get(exercise, exercise), answer, rule)
    return replace(verdict, fingerprint=fingerprint_of(sys._getframe(1), verdict.why))


def _judge(exercise: str, answer: Any, rule: Any) -> Verdict:
    judge = EXERCISES[exercise]
    if rule is not ...:
        if exercise not in RULES:
            return not_yet(f"exercise {exercise} takes no rule. Leave out rule=.")
        answer = rule
    runs_as_it_is = exercise not in RULES | TASKS  # those guard their own loops
    try:
        with budget(MAX_EVENTS), limited(answer if runs_as_it_is else None):
            verdict = judge(plain_argument(answer))
    except EndlessLoop as loop:
        return not_yet(f"your code does not end. Is there an endless loop in {loop}?")
    except OverBudget:
        return not_yet(
            f"the simulation is still running after {MAX_EVENTS:,} events. "
            "Does your code loop forever, or wait much longer than it must?"
        )
    except MissingExtra:  # not the learner's mistake
        raise
    except Exception as error:  # a learner's code may raise anything
        return not_yet(f"your code raised {type(error).__name__}: {error}")
    if verdict.is_accepted:
        progress.accept(exercise)
    return verdict
