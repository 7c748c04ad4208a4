"""Ends a wait inside the operating system, which blocks the simulator's only thread.

No list of blocking calls would be complete. So a real thread watches each turn of a program:

      the process rests for 3 s   a signal interrupts the wait, and the program fails
      the turn lasts for 30 s     one message names the line, and the turn continues
      many turns rest briefly     the same

It counts its own ticks instead of reading a clock, so a suspended machine makes no difference.
A turn that ends in time gets no signal, so a seed still repeats.
"""

from __future__ import annotations

import os
import signal
import sys
from _thread import LockType, allocate_lock, get_ident, start_new_thread
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import main_thread
from time import process_time, sleep
from traceback import walk_stack

from minikafka.simulator.programs.aio.state import ProgramState
from minikafka.support.origins import is_users, package_of

TICK_S = 0.25
BLOCKED_TICKS = 12  # less than the 5 s after which SQLite gives up and blames the script
LONG_TICKS = 120
WAIT = "wait inside the operating system"
ADVICE = "use threading, queue or asyncio, or replace that call with a fake module"

SIGNAL = getattr(signal, "SIGURG", 0)
"""A process ignores it by default, and pytest-timeout has SIGALRM. Windows has neither."""


@dataclass
class Turn:
    program: ProgramState | None  # None afterwards, so that the watchdog never frees a program
    thread: int
    blocked_at: str = ""  # the watchdog sets it, and the signal's handler clears it


_turns: list[Turn] = []  # the garbage collector can begin a turn inside another
_running: dict[int, LockType] = defaultdict(allocate_lock)
"""Held while the watchdog runs. The key is the process id, because a fork copies no thread."""


@contextmanager
def watching(program: ProgramState) -> Iterator[None]:
    _turns.append(Turn(program, get_ident()))
    try:
        if _running[os.getpid()].acquire(blocking=False):
            with suppress(RuntimeError):  # Pyodide has no threads
                start_new_thread(_run, ())
        with suppress(ValueError):  # only the main thread can set a handler
            if SIGNAL and signal.getsignal(SIGNAL) == signal.SIG_DFL:
                signal.signal(SIGNAL, _end_program)
        yield
    finally:
        _turns.pop().program = None


def is_in_debugger() -> bool:
    """Whether the debugger of VS Code, PyCharm or Jupyter has made the current call."""
    files = (frame.f_code.co_filename for frame, _ in walk_stack(sys._getframe()))
    return "pydevd" in sys.modules and any("pydevd" in each for each in files)


def _run() -> None:
    """The thread ends when it finds no turn, and the next turn starts another."""
    running = _running[os.getpid()]
    idle_count = 0  # of turns, one after another
    while True:
        idle_count = 0 if _is_busy_for_a_tick() else idle_count + 1
        for turn in _turns[-1:]:
            if idle_count == BLOCKED_TICKS:
                _say(f"keeps waiting in real time, {_locate(turn)[0]}; {ADVICE}")
            _watch(turn)
        running.release()
        if not _turns or not running.acquire(blocking=False):
            return


def _watch(turn: Turn) -> None:
    tick_count = idle_count = 0
    while True:
        is_busy = _is_busy_for_a_tick()
        if turn.program is None:
            return
        tick_count += 1
        idle_count = 0 if is_busy else idle_count + 1
        if is_busy and tick_count != LONG_TICKS:
            continue
        place, packages = _locate(turn)
        if any(each == "bdb" or "pydevd" in each for each in packages):  # a debugger
            tick_count = idle_count = 0
        elif "importlib" in packages:
            idle_count = 0
        elif idle_count == BLOCKED_TICKS and _maybe_interrupt(turn, place):
            idle_count -= 2  # it may catch the error and wait again
        elif idle_count == BLOCKED_TICKS:
            _say(f"cannot {WAIT}, as it does {place}; {ADVICE}")
        if tick_count == LONG_TICKS:
            _say(f"has stopped the simulator's clock for {LONG_TICKS * TICK_S:g} s, {place}")


def _is_busy_for_a_tick() -> bool:
    cpu_s = process_time()
    sleep(TICK_S)
    return process_time() - cpu_s > TICK_S / 20 or _is_starved()


def _is_starved() -> bool:
    """Whether a thread besides this one waits for a core or for the disk. Only Linux tells."""
    with suppress(OSError):
        lines = [each.read_bytes() for each in Path("/proc/self/task").glob("*/stat")]
        return sum(b") R " in line or b") D " in line for line in lines) > 1
    return False


def _locate(turn: Turn) -> tuple[str, list[str]]:
    """The user's current line, and the packages that it is calling, with the innermost first."""
    packages: list[str] = []
    place = "in a library's own thread"
    for frame, line in walk_stack(sys._current_frames().get(turn.thread)):
        package = package_of(frame.f_globals)
        if is_users(frame.f_globals) and "pydevd" not in frame.f_code.co_filename:
            place = f"at line {line} of {frame.f_code.co_filename}"
            break
        if package not in (*packages, "minikafka"):
            packages.append(package)
    return f"{place} (in {', '.join(packages)})" if packages else place, packages


def _maybe_interrupt(turn: Turn, place: str) -> bool:
    """One signal ends most waits. SQLite sleeps many times, and each signal ends one sleep."""
    is_main = turn.thread == main_thread().ident
    if sys.platform == "win32":
        return False
    if not (SIGNAL and is_main and signal.getsignal(SIGNAL) is _end_program):
        return False
    turn.blocked_at = place
    for _ in range(40_000):
        signal.pthread_kill(turn.thread, SIGNAL)
        sleep(0.0001)
        if not turn.blocked_at or turn.program is None:
            return True
    return False


def _end_program(*_: object) -> None:
    """The signal's handler. It runs inside the call that waits."""
    for turn in _turns:
        place, turn.blocked_at = turn.blocked_at, ""
        if place and (program := turn.program):
            if not program.fatal:
                program.refuse(f"{WAIT}, as it does {place}", ADVICE)
            if program.sleep:
                program.sleep(0)  # a failed script never wakes, whatever it catches
            raise SystemExit


def _say(words: str) -> None:
    """pytest shows captured output only when a test ends, so our plug-in keeps the real stderr."""
    stderr = getattr(sys.modules.get("minikafka.pytest_plugin"), "stderr_fd", 2)
    with suppress(OSError):
        os.write(stderr, f"minikafka: a simulated program {words}\n".encode(errors="replace"))
