"""Runs a function of a notebook in a process of its own, so that a chapter can stop or kill it.

`multiprocessing` cannot do this everywhere: a spawned process cannot import a cell's function, and
Windows cannot send SIGTERM. So the child reads its function from a pipe, and raises SIGTERM itself
when that pipe closes. This also stops it when the notebook's kernel dies.
"""

from __future__ import annotations

import pickle
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from tempfile import TemporaryFile

CHILD = """
import os, pickle, signal, sys, threading

def stop_with_the_pipe():
    os.read(pipe, 1)
    if os.name == "nt":
        signal.raise_signal(signal.SIGTERM)
    else:  # only this also interrupts a call in which the main thread waits
        signal.pthread_kill(threading.main_thread().ident, signal.SIGTERM)

sys.path[:], code = pickle.load(sys.stdin.buffer)
pipe = os.dup(0)  # on Windows, loading a library can hang while a thread reads the standard input
os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
threading.Thread(target=stop_with_the_pipe, daemon=True).start()
pickle.loads(code)()
"""


class _Child(subprocess.Popen[bytes]):
    def terminate(self) -> None:
        assert self.stdin is not None
        self.stdin.close()


@contextmanager
def real_process(
    function: Callable[..., object], *arguments: object
) -> Iterator[subprocess.Popen[bytes]]:
    """Call `function(*arguments)` in a new process, and yield its `subprocess.Popen`.

        import time

        with real_process(time.sleep, 60) as sleeper:
            sleeper.terminate()  # SIGTERM, also on Windows

    When the block ends, the process is killed if it is still running. Its standard output and
    standard error are then printed.
    """
    import cloudpickle

    work = pickle.dumps((sys.path, cloudpickle.dumps(partial(function, *arguments))))
    command = [sys.executable, "-u", "-X", "utf8", "-c", CHILD]
    with (
        TemporaryFile("w+", encoding="utf-8", errors="replace") as output,
        _Child(command, stdin=subprocess.PIPE, stdout=output, stderr=output) as child,
    ):
        try:
            assert child.stdin is not None
            child.stdin.write(work)
            child.stdin.flush()
            yield child
        finally:
            child.kill()
            child.wait()
            output.seek(0)
            print(output.read(), end="")
