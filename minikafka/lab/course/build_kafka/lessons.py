"""The exercises of *Build Kafka*, and the Kafka that a learner has built so far.

`check` takes a function's name, or its task's id in the progress file, such as "B1.1". An id does
not give the task's place in its notebook; `TASKS` lists them.
"""

from __future__ import annotations

import ast
import re
from contextlib import redirect_stdout
from dataclasses import replace
from functools import lru_cache
from importlib import import_module
from io import StringIO
from textwrap import fill
from types import FunctionType
from typing import Any
from zlib import crc32

from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka import DECISIONS, IDS, LESSONS, REQUIRED, TASKS
from minikafka.lab.course.build_kafka.diagnosis import wrong_unit
from minikafka.lab.course.build_kafka.judging import STORIES, LessonStory, judge
from minikafka.lab.course.build_kafka.kafka import (
    Kafka,
    find,
    our_code,
    parsed_if_it_fits,
    texts_with,
)
from minikafka.lab.course.build_kafka.storable import STATE, code_for
from minikafka.lab.course.exercises.verdict import Verdict, not_yet
from minikafka.lab.course.helpers.show_rule import PASTABLE, Source

for lesson in LESSONS:
    import_module(f"minikafka.lab.course.build_kafka.stories.{lesson}")  # it registers its stories


def my_kafka(*, quiet: bool = False) -> Kafka:
    """Return the tiny Kafka with your own functions from the "Build Kafka" lessons.

        kafka, sim = my_kafka(), mk.Simulator(seed=7)
        kafka.cluster(sim, brokers=1)

    The result has the same API as `minikafka.tiny`. It uses each of your functions that `check` has
    accepted, and the built-in functions for the rest. Call `my_kafka` again after `check` accepts
    another function.

    Diagrams and searches hide what your functions `print`, but your own runs show it. Pass
    `quiet=True` to hide it in all runs of this Kafka.

    `check` stores a function together with the imports, functions, plain values, enums, named
    tuples and exception classes that it uses. Define any dataclass, or any class with methods,
    inside the function. Decorators are not supported.

    A stored function is never deleted. If it fails a test in a later version of minikafka, you get
    a warning, but the function is still used. If it needs something that a later `minikafka.tiny`
    no longer has, the built-in function is used instead.
    """
    own, done = own_functions(), progress.done()
    others = len([name for name in REQUIRED.values() if name not in own])
    about = "None of your functions has been accepted yet, so this Kafka uses ours."
    if own:
        about = f"This Kafka uses your {', '.join(own)}"
        about += f", and ours for the other {others} exercises." if others else ". That is all!"
    warning = ""
    if unusable := [name for name in done.unfit | done.functions if name not in own]:
        warning += f" Your code for {', '.join(unusable)} stays stored, but does not fit"
        warning += " this version."
    if outdated := [name for name, code in own.items() if not _passes_today(name, code)]:
        warning += f" Your {', '.join(outdated)} keeps its tick and its text, but fails a newer"
        warning += " story. Run its `check` again to see which."
    kafka = Kafka(texts_with(own), fill(about + warning, 92), own=list(own), quiet=quiet)
    kafka.warning = warning.strip()
    return kafka


def show_tiny(name: str, *others: str, folded: bool = False) -> Source:
    """Show the source of classes or functions in `minikafka.tiny`, such as "Segment" or "Log.read".

        show_tiny("Log.append", "Log.read")

    Use it as the last line of a cell. The heading shows only the file of the first name, so pass
    names from the same file. Raises ValueError for an unknown name.
    """
    file, first = find(name)
    code = "\n\n\n".join(map(our_code, (name, *others)))
    if folded:  # a default is evaluated in the cell
        code = PASTABLE + "NOBODY = -1\n\n" * ("int = NOBODY" in code) + code
    return Source(name, f"{code}\n", f"{file}.py", first.lineno, folded, "tiny")


def own_functions() -> dict[str, str]:
    """The stored functions, except those that an edit of the progress file has made unusable."""
    stored = progress.done().functions
    names = [name for name in TASKS.values() if name in stored]
    return {name: stored[name] for name in names if parsed_if_it_fits(name, stored[name])}


def check_function(name: str, function: Any) -> Verdict:
    """Judge a function among ours, and store it if it passes.

    The verdict is therefore the same whatever else the learner has stored.
    """
    if not isinstance(function, FunctionType) and not hasattr(function, "__wrapped__"):
        return not_yet(f"pass the function itself, without calling it, not {function!r}.")
    try:
        code, with_own_lists, remade = code_for(name, function)
    except ValueError as error:
        return not_yet(f"{error}".removesuffix(".") + "." * (not str(error).endswith("?")))
    if leaves_it_to_a_rule(name, ast.parse(code)):
        return not_yet("this decision is yours to write. Do not ask minikafka's `rules` for it.")
    verdict = judge(Kafka(texts_with({name: with_own_lists})), name)
    if not verdict.is_accepted:
        stories = _failed_stage(name, verdict)
        if why := wrong_unit(code, lambda changed: judge_quietly({name: changed}, name, *stories)):
            return replace(verdict, why=verdict.why.replace("\n", f"\n{why}\n", 1))
        return verdict
    if remade:
        anew = f"In your Kafka, each call gets {remade}."
        if not (stored := judge_quietly({name: code}, name)).is_accepted:
            problem = stored.why.partition("\n")[0]
            return not_yet(f"it passes only in this notebook. {anew} Then {problem}\n{STATE}")
        verdict = replace(verdict, why=f"{verdict.why}\n{anew}")
    progress.keep(name, code, checked=_stamp(name, code))
    own = own_functions()
    count = len([each for each in REQUIRED.values() if each in own])
    why = f"{verdict.why}\nIt is now part of your Kafka: {count} of {len(REQUIRED)}."
    why += " An optional task does not count." * (name not in REQUIRED.values())
    if len(own) > 1 and not (together := judge_quietly(own, name)).is_accepted:
        pairs = ({other: own[other], name: code} for other in own if other != name)
        faulty = next(
            (next(iter(it)) for it in pairs if not judge_quietly(it, name).is_accepted), ""
        )
        why = re.sub(r"\n\(The picture shows .*", "", why)  # it now shows the story that fails
        problem = together.why.partition("\n\n")[0]  # without a second list of the stages
        why += f"\nBut with your {faulty or 'other functions'} in the same Kafka, {problem}"
        return replace(together, is_accepted=True, why=why, printed=verdict.printed)
    return replace(verdict, why=why)


def leaves_it_to_a_rule(name: str, function: ast.AST) -> bool:
    """Whether the task is to write a decision, but the function asks a rule, as ours does."""
    calls_a_rule = re.search(r"\.rules\b|\.choose_leader\b", ast.unparse(function))
    return IDS[name] in DECISIONS and bool(calls_a_rule)


def _failed_stage(name: str, verdict: Verdict) -> list[LessonStory]:
    """The story that has failed, and then the others up to the end of its stage."""
    stories = STORIES[name]
    failed = next(each for each in stories if each is verdict.failed_story)
    last = max(place for place, each in enumerate(stories) if each.stage == failed.stage)
    return [failed, *(each for each in stories[: last + 1] if each is not failed)]


def judge_quietly(functions: dict[str, str], name: str, *only: LessonStory) -> Verdict:
    with redirect_stdout(StringIO()):
        return judge(Kafka(texts_with(functions)), name, only)


def _stamp(name: str, code: str) -> int:
    """Changes with a function's code, and with the stories for it."""
    return crc32("".join([code, *(each.told for each in STORIES[name])]).encode(errors="replace"))


@lru_cache(maxsize=64)
def _passes_today(name: str, code: str) -> bool:
    """Whether a stored function passes today's stories. They are played only if they are new."""
    if not __debug__ or progress.done().checked.get(name) == _stamp(name, code):
        return True
    if not judge_quietly({name: code}, name).is_accepted:
        return False
    progress.keep(name, code, checked=_stamp(name, code))
    return True
