"""Recognises an exercise that the reader has not begun, so that it can say "Your turn".

An attempt's *fingerprint* is a checksum of its cell and of its verdict. The verdict counts too,
because the answer may come from another cell, or from clicks in a widget. `make notebooks` writes
the fingerprints of the original notebooks to untouched.json. When an exercise changes, it moves
the old fingerprint to "earlier copies", for readers who have the latest release's notebook.
Empty that entry after each release.

A teacher's notebook has no such build. Its exercise "lag.left" is untouched while the answer is a
blank, or equals `start_left` in chapter_lag.py.
"""

from __future__ import annotations

import ast
import inspect
import json
import linecache
from pathlib import Path
from textwrap import dedent
from types import FrameType, FunctionType
from zlib import crc32

from minikafka.lab.course.chapter_files import load
from minikafka.support.text import read_text

FILE = Path(__file__).with_suffix(".json")


def fingerprint_of(caller: FrameType, why: str) -> str:
    cell = "".join(linecache.getlines(caller.f_code.co_filename)).strip()
    return f"{crc32(ascii(cell + why).encode()):08x}"


def is_original(fingerprint: str) -> bool:
    return any(fingerprint in each.split() for each in json.loads(FILE.read_bytes()).values())


def is_start(answer: object, path: Path, key: str) -> bool:
    """Whether the exercise `key` of a teacher's file begins with this answer."""
    name = f"start_{key}"
    if not isinstance(answer, FunctionType):
        start = getattr(load(path), name, ...)
        return answer is ... or (type(answer) is type(start) and repr(answer) == repr(start))
    try:
        written = ast.parse(dedent(inspect.getsource(answer))).body[0]
    except OSError, SyntaxError:  # its source is gone, or it is a lambda in a longer statement
        return False
    starts = [it for it in ast.parse(read_text(path)).body if getattr(it, "name", "") == name]
    return _statements(written) in [[], *map(_statements, starts)]


def _statements(function: ast.stmt) -> list[str] | None:
    """What a function does, without its comments, docstring, `pass` and `...`."""
    if not isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
        return None
    return [
        ast.dump(each)
        for each in function.body
        if not isinstance(each, ast.Pass)
        and not (isinstance(each, ast.Expr) and isinstance(each.value, ast.Constant))
    ]
