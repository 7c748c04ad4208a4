"""Reads the loop from which the user's code is calling a client, for loop_guard.py.

Only a loop in which no time passes is judged by its source. If the source is not available, the
answers about it are False.
"""

from __future__ import annotations

import ast
import linecache
import re
import sys
from contextlib import suppress
from functools import lru_cache
from traceback import walk_stack
from types import CodeType, FrameType

from minikafka.support.origins import package_of

ONLY_WAITS = re.compile(
    r"while (True|1|not \(?(\w+ := )?[\w.]+\.(poll|done|assignment)\([^()]*\)+):"
)
MAY_END = re.compile(r"\b(break|return|raise|assert|yield|await|exit)\b|\.(now|send|run|wakeup)\b")
CALLED = re.compile(r"([\w\])]+)\(")
SLEEPS = re.compile(r"(\btime\.|\s)sleep\(")


def call_site() -> tuple[object, object]:
    """The caller's stack as a key, and its code objects. Keep these, so that their ids stay unique.

    The key has ids and not file names, because a cell that runs again has the same name.
    """
    stack = list(walk_stack(_caller()))
    key = tuple((id(frame.f_code), line) for frame, line in stack)
    return key, [frame.f_code for frame, _ in stack]


def loop_calls_helper() -> bool:
    """Whether it calls a function that may end it."""
    return not {"poll", "done", "assignment", "sleep", "print"}.issuperset(CALLED.findall(_loop()))


def loop_only_waits() -> bool:
    """Whether it is `while True` or `while not consumer.poll()`, and shows no other way to end."""
    loop = _loop()
    return bool(ONLY_WAITS.match(loop)) and not MAY_END.search(loop)


def loop_sleeps() -> bool:
    """Whether it calls `time.sleep`."""
    if "sleep" not in _caller().f_code.co_names:  # this spares most callers the parsing
        return False
    return bool(SLEEPS.search(_loop()))


def _loop() -> str:
    frame = _caller()
    return _loop_at(frame.f_code, frame.f_lineno)


def _caller() -> FrameType:
    frame = sys._getframe()
    while frame.f_back and package_of(frame.f_globals) == "minikafka":
        frame = frame.f_back
    return frame


@lru_cache(maxsize=16)
def _loop_at(code: CodeType, line: int) -> str:
    """The code of the innermost loop that repeats a line, without its comments."""
    found = ""
    with suppress(SyntaxError, ValueError):
        for node in ast.walk(ast.parse("".join(linecache.getlines(code.co_filename)))):
            if isinstance(node, ast.While | ast.For):
                first = node.lineno + isinstance(node, ast.For)  # the head of a `for` runs once
                if code.co_firstlineno <= first <= line <= (node.end_lineno or 0):
                    found = ast.unparse(node)
    return found
