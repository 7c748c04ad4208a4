"""What a learner's function prints in a story, and which call has printed it.

    Your function was called 28 times in the story that fails. It printed:
    … 8 earlier lines
    call 27 at 240 ms | offset 50
    call 28 at 240 ms | offset 23
                      | before the first entry

A story stops at its failure, so the last lines are the nearest to it. The same function also runs
on other brokers and for the metadata log, so a line says where its call has run.
"""

from __future__ import annotations

import sys
from collections import deque
from io import TextIOBase
from traceback import walk_stack
from types import FrameType

from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.tiny.broker import METADATA
from minikafka.viz.kit.run import counted

SHOWN_LINES = 20
KEPT_LINES = 1_000
MAX_LINE_LENGTH = 500


def log_path(frame: FrameType) -> str:
    """The folder of the log that a method works on, such as "orders-0", or ""."""
    owner = frame.f_locals.get("self")
    return str(getattr(getattr(owner, "log", owner), "path", ""))


def _node_of(frame: FrameType) -> object:
    owner = frame.f_locals.get("self")
    return getattr(owner, "broker", None) or getattr(owner, "node", owner)


def _in_ms(time: int) -> str:
    return f"{round(time / MS, 1):g} ms"


class Printed(TextIOBase):
    """Takes the place of `sys.stdout` while a story tries the function `name`."""

    def __init__(self, name: str, sim: Simulator) -> None:
        self.name = name
        self.sim = sim
        self.call_count = 0
        self.numbers: dict[int, int] = {}  # of the calls, by the id of their frames
        self.line_count = 0
        self.lines: deque[tuple[str, str]] = deque(maxlen=KEPT_LINES)  # each with its origin
        self.is_line_open = False

    def note_call(self, name: str) -> None:
        """The function of each task calls this at its start."""
        if name == self.name:
            self.call_count += 1
            self.numbers[id(sys._getframe(1))] = self.call_count

    def write(self, text: str) -> int:
        origin = self._origin()
        for part in text.splitlines(keepends=True):
            if self.is_line_open and self.lines[-1][0] == origin:
                _, start = self.lines.pop()
            else:
                start = ""
                self.line_count += 1
            line = start + part.rstrip("\r\n")
            if len(line) > MAX_LINE_LENGTH:
                line = f"{line[:MAX_LINE_LENGTH]}…"
            self.lines.append((origin, line))
            self.is_line_open = not part.endswith("\n")
        return len(text)

    def _origin(self) -> str:
        """Words such as "call 3 at 2.5 ms, broker-1, orders-0"."""
        for frame, _ in walk_stack(None):
            if frame.f_code.co_qualname == self.name and id(frame) in self.numbers:
                log = "metadata log" if METADATA in log_path(frame) else log_path(frame)
                node = _node_of(frame)
                now = max(self.sim.now, getattr(node, "now", 0))  # a story may set a node's clock
                call = f"call {self.numbers[id(frame)]}"
                if self.sim.now > 0:  # otherwise the story does not use the simulator's clock
                    call += f" at {_in_ms(now)}"
                return ", ".join(filter(None, (call, getattr(node, "name", ""), log)))
        return f"at {_in_ms(self.sim.now)}"  # a condition of `wait` runs outside of its call

    def text(self, limit: int) -> str:
        """The last lines. An origin is left out if the line above has the same."""
        lines = [*self.lines][-limit:]
        width = max((len(origin) for origin, _ in lines), default=0)
        left_out = self.line_count - len(lines)
        rows = [f"… {counted(left_out, 'earlier line')}"] if left_out else []
        above = ""
        for origin, line in lines:
            label = "" if origin == above else origin
            rows.append(f"{label:{width}} | {line}")
            above = origin
        return "\n".join(rows)

    def show(self, story: str, has_print: bool = False) -> str:
        """Print the last lines. If there are more, returns all that are kept."""
        times = "once" if self.call_count == 1 else f"{self.call_count:,} times"
        if self.lines:
            print(f"Your function was called {times} in {story}. It printed:")
            print(self.text(SHOWN_LINES))
        elif has_print:
            print(f"Your function was called {times} in {story}, and reached no `print`.")
        return self.text(KEPT_LINES) if self.line_count > SHOWN_LINES else ""
