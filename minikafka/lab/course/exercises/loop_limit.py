"""Stops a learner's code that loops forever without using the simulator.

It counts the interpreter's steps instead of seconds, so it needs no signals or threads.
"""

from __future__ import annotations

import dis
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from traceback import walk_stack
from types import FrameType
from typing import Any

MAX_STEPS = 5_000_000
LAST_STEPS = 1_000
"""The loop is ended at one of these, if possible where no bare `except:` can catch that."""
HANDLER_EDGES = {dis.opmap[name] for name in ("PUSH_EXC_INFO", "COPY", "POP_EXCEPT")}
"""If a step of these raises, Python attaches the loop's exception to every later traceback."""


class EndlessLoop(BaseException):
    """Not an Exception, because the loop may catch those."""


@contextmanager
def limited(function: object) -> Iterator[None]:
    """Within this block, the function's module or notebook may take MAX_STEPS steps."""
    own, steps = getattr(function, "__globals__", None), iter(range(MAX_STEPS, 0, -1))

    def is_in_try(frame: FrameType) -> bool:
        return any(
            entry.start <= each.f_lasti < entry.end
            for each, _ in walk_stack(frame)
            if each.f_globals is own
            for entry in dis.Bytecode(each.f_code).exception_entries  # type: ignore[attr-defined]
        )

    def count(frame: FrameType, *_: object) -> Any:
        if frame.f_globals is not own:
            return None
        frame.f_trace_opcodes = True  # `while True: pass` never begins a new line
        left = next(steps, 0)
        if left >= LAST_STEPS or frame.f_code.co_code[frame.f_lasti] in HANDLER_EDGES:
            return count
        if not left or (frame.f_lineno and not is_in_try(frame)):
            raise EndlessLoop(f"{frame.f_code.co_name}, near line {frame.f_lineno}")
        return count

    before = sys.gettrace()
    sys.settrace(count if own else before)
    try:
        yield
    finally:
        sys.settrace(before)
