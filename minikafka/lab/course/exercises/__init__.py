"""Self-checking exercises: `check("00.1", answer)` accepts an answer or gives a hint.

    >>> check("00.1", (10, 4, ...))
    not yet: the lag is missing. It is the high watermark minus the position.

The exercise "00.1" is the function `exercise_1` in chapter_00.py. It gets the answer, and the
message of its first failed `assert` becomes the hint. A teacher's exercises work in the same way
(docs/teaching.md#your-own-chapter). Only the tasks of *Build Kafka* differ, because they store the
learner's function (course/build_kafka/).

A hint leaves the solution to the learner, but the picture after a wrong number may show it.

A check tests what an answer does, not how it is written. It runs the learner's function in a
separate simulator, so an attempt cannot break anything. For every exercise, a test checks that the
unchanged cell is rejected and the folded solution is accepted.

`check("06.1", rule=function)` runs the engine with a learner's rule (rule_check.py).
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from inspect import signature
from pathlib import Path
from traceback import walk_tb
from typing import Any

import minikafka
from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka import IDS, TASKS
from minikafka.lab.course.chapter_files import COURSE, file_of, load
from minikafka.lab.course.exercises.loop_limit import EndlessLoop, limited
from minikafka.lab.course.exercises.rule_check import RuleJudge
from minikafka.lab.course.exercises.untouched import fingerprint_of, is_original, is_start
from minikafka.lab.course.exercises.verdict import MAX_EVENTS, Judge, Verdict, not_yet, verdict_of
from minikafka.simulator.event_limit import OverBudget, budget
from minikafka.support.extras import MissingExtra
from minikafka.support.numeric import plain_argument
from minikafka.support.text import read_text

observers: list[Callable[[str, Verdict], None]] = []
"""Each gets the id and the verdict of every check. Grading adds one in a student's kernel."""


def check(exercise: str, answer: Any = ..., *, rule: Any = ...) -> Verdict:
    """Check your answer to an exercise, and return a verdict.

        check("00.1", (10, 4, ...))  # not yet: the lag is missing

    `exercise` is the chapter and the exercise number, such as "00.1". For a task in "Build Kafka",
    you can also pass the function's name, such as "Log.append". If the exercise asks for a rule (a
    replacement for a function in `minikafka.rules`), pass it as `rule=`.

    The verdict is truthy only if the answer is accepted, so a test can use `assert check(…)`.
    Accepted answers are saved in your progress. If your code raises an exception, the answer is
    rejected and the verdict shows the error.

    Teachers can write their own exercises. "lag.left" is the function `exercise_left` in the file
    `chapter_lag.py` beside the notebook. It gets the answer, and the message of a failed `assert`
    becomes the hint. See docs/teaching.md#your-own-chapter.

    Raises KeyError for an unknown exercise.
    """
    progress.done()  # an unreadable file must raise here, where it is not blamed on the answer
    caller = sys._getframe(1)
    exercise = IDS.get(exercise, str(exercise))
    verdict = _judge(exercise, answer, rule, caller.f_globals)
    fingerprint = fingerprint_of(caller, verdict.why)
    is_untouched = not verdict and (verdict.is_untouched or is_original(fingerprint))
    verdict = replace(verdict, fingerprint=fingerprint, is_untouched=is_untouched)
    for observer in observers:
        observer(exercise, verdict)
    return verdict


def exercises_in(path: Path) -> dict[str, Judge]:
    """The exercises in a chapter's file, by the part of their id that follows the dot."""
    try:
        names = vars(load(path))
    except Exception as error:
        error.add_note(_blame(path))
        raise
    return {
        name.removeprefix("exercise_"): value
        for name, value in names.items()
        if name.startswith("exercise_") and callable(value)
    }


def _blame(path: Path) -> str:
    return f"The mistake is in {path}, and not in your answer."


def _find(exercise: str) -> tuple[Judge, Path]:
    """An exercise's function, and its chapter's file."""
    chapter, _, key = exercise.partition(".")
    path = file_of(chapter, ".py")
    if exercise in TASKS:
        from minikafka.lab.course.build_kafka.lessons import check_function  # it imports this file

        return partial(check_function, TASKS[exercise]), path
    if not path.exists():
        raise KeyError(f"there is no exercise {exercise!r}, because {path} does not exist")
    judge = exercises_in(path).get(key)
    if judge is None:
        raise KeyError(f"there is no exercise {exercise!r}: {path} has no function exercise_{key}")
    try:
        signature(judge).bind(...)
    except TypeError:
        raise TypeError(f"exercise_{key} must take one argument. {_blame(path)}") from None
    return judge, path


def _failures() -> tuple[type[BaseException], ...]:
    """The errors of failed assertions. That of `pytest.raises` is not even an Exception."""
    pytest = sys.modules.get("pytest")
    return (AssertionError, pytest.fail.Exception) if pytest else (AssertionError,)


def _judge(exercise: str, answer: Any, rule: Any, notebook: dict[str, Any]) -> Verdict:
    judge, path = _find(exercise)
    if rule is not ...:
        if not isinstance(judge, RuleJudge):
            return not_yet(f"exercise {exercise} takes no rule. Leave out rule=.")
        answer = rule
    # An exercise may change the answer, so this comes first.
    is_at_start = path.parent != COURSE and is_start(answer, path, exercise.partition(".")[2])
    return replace(_verdict(exercise, judge, path, answer, notebook), is_untouched=is_at_start)


def _verdict(
    exercise: str, judge: Judge, path: Path, answer: Any, notebook: dict[str, Any]
) -> Verdict:
    guards_its_loops = isinstance(judge, RuleJudge) or exercise in TASKS
    try:
        with budget(MAX_EVENTS), limited(None if guards_its_loops else answer):
            result = judge(plain_argument(answer))
    except EndlessLoop as loop:
        return not_yet(f"your code does not end. Is there an endless loop in {loop}?")
    except OverBudget:
        return not_yet(
            f"the simulation is still running after {MAX_EVENTS:,} events. "
            "Does your code loop forever, or wait much longer than it must?"
        )
    except MissingExtra:  # not the learner's mistake
        raise
    except BaseException as error:  # a learner's code may raise anything
        if not isinstance(error, (Exception, SystemExit, *_failures())):
            raise
        return _rejection(error, path, getattr(answer, "__globals__", notebook))
    match result:
        case None | str() | (str(), _) | Verdict():
            verdict = verdict_of("well done." if result is None else result)
        case _:  # `return answer == 3` must not accept every answer
            problem = f"exercise {exercise} returns {result!r}, but must use `assert`"
            raise TypeError(f"{problem}, and return a sentence or nothing. {_blame(path)}")
    if verdict:
        progress.accept(exercise)
    return verdict


def _rejection(error: BaseException, path: Path, learners: dict[str, Any]) -> Verdict:
    """The verdict for an exception. It depends on who ran last: the chapter or the learner.

    An exception in the chapter's code is often caused by the answer, such as `None` in a sum. But
    no answer can cause an unknown name there, so that error is raised again.
    """
    line, frames = 0, list(walk_tb(error.__traceback__))
    for frame, number in frames:
        if frame.f_code.co_filename == str(path):
            line = number
        elif frame.f_globals is learners:
            line = 0
    what = f"{type(error).__name__}: {error}".removesuffix(": ")
    if not line:
        return not_yet(f"your code raised {what}")
    is_not_in_package = isinstance(error, AttributeError) and error.obj is minikafka
    *_, last = (frame.f_code for frame, _ in frames if frame.f_globals is not vars(minikafka))
    is_unknown = isinstance(error, NameError | ImportError) or is_not_in_package
    if is_unknown and last.co_filename == str(path):
        error.add_note(_blame(path))
        raise error
    if isinstance(error, _failures()):
        if error.args:
            return verdict_of(AssertionError(*error.args))
        for node in ast.walk(ast.parse(read_text(path))):
            if isinstance(node, ast.Assert) and node.lineno <= line <= (node.end_lineno or 0):
                return not_yet(f"the check expects `{ast.unparse(node.test)}`.")
    return not_yet(f"with this answer, line {line} of {path.name} raised {what}")
