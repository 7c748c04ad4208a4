"""Stops a learner's code that loops forever without using the simulator.

It counts the interpreter's steps instead of seconds, so it needs no signals or threads.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any

MAX_STEPS = 5_000_000


class EndlessLoop(BaseException):
    """Not an Exception, because the loop may catch those."""


@contextmanager
def limited(function: object) -> Iterator[None]:
    """Within this block, the function's module or notebook may take MAX_STEPS steps."""
    own, steps = getattr(function, "__globals__", None), iter(range(MAX_STEPS, 0, -1))

    def count(frame: FrameType, *_: object) -> Any:
        if frame.f_globals is not own:
            return None
        frame.f_trace_opcodes = True  # `while True: pass` never begins a new line
        if not next(steps, 0):
            raise EndlessLoop(f"{frame.f_code.co_name}, near line {frame.f_lineno}")
        return count

    before = sys.gettrace()
    sys.settrace(count if own else before)
    try:
        yield
    finally:
        sys.settrace(before)
