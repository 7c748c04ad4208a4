"""The line of the user's code at which a program waits, or has failed."""

from __future__ import annotations

import linecache
from pathlib import Path
from traceback import walk_tb
from types import FrameType
from typing import Any, NamedTuple

from minikafka.support.origins import SCRIPT_MARK, is_users, package_of

LIBRARIES = "minikafka", "asyncio", "contextlib", "aiokafka", "faststream", "fast_depends", "anyio"


class _NumberAndText(NamedTuple):
    number: int
    text: str


class Line(_NumberAndText):
    """A line of the user's code. Its `file` is empty in a notebook's cell."""

    file = ""

    def __str__(self) -> str:
        return f"line {self.number}: `{self.text}`" + (f" in {self.file}" if self.file else "")


def line_of_wait(coroutine: Any) -> Line | None:
    """The innermost line of a program at which a coroutine waits."""
    places = []
    while frame := getattr(coroutine, "cr_frame", None) or getattr(coroutine, "gi_frame", None):
        if package_of(frame.f_globals) not in LIBRARIES:
            places.append((frame, frame.f_lineno))
        coroutine = getattr(coroutine, "cr_await", None) or getattr(coroutine, "gi_yieldfrom", None)
    return _innermost(places)


def line_of_error(error: BaseException) -> Line | None:
    """The innermost line of the user's own code in a traceback."""
    if isinstance(error, BaseExceptionGroup):
        return line_of_error(error.exceptions[0])
    places = [each for each in walk_tb(error.__traceback__) if is_users(each[0].f_globals)]
    return _innermost(places)


def _innermost(places: list[tuple[FrameType, int]]) -> Line | None:
    """A script's own line is preferred to that of a fake module."""
    if not places:
        return None
    frame, number = ([each for each in places if SCRIPT_MARK in each[0].f_globals] or places)[-1]
    line = Line(number, linecache.getline(frame.f_code.co_filename, number).strip())
    if "__file__" in frame.f_globals:
        file, package = Path(frame.f_code.co_filename), frame.f_globals.get("__package__")
        line.file = f"{file.parent.name}/{file.name}" if package else file.name
    return line if line.text else None


def summary(error: BaseException) -> str:
    """An error's kind and its first line, such as "KeyError: 'id'"."""
    if isinstance(error, BaseExceptionGroup):
        return " and ".join(dict.fromkeys(map(summary, error.exceptions)))
    kind = type(error).__name__  # aiokafka's texts begin with it
    text = f"{kind}: {str(error).removeprefix(f'{kind}: ')}"
    return text.partition("\n")[0].rstrip(".: ")


def summary_with_line(error: BaseException) -> str:
    line = line_of_error(error)
    return f"{summary(error)}, at {line}" if line else summary(error)
