"""Runs a function in a separate process, so that the workload does not share the caller's GIL.

    apart(load.measure, "127.0.0.1:9092", "topic", 200_000_000)

Arguments and results are JSON values. The new process imports only the function's module. It exits
when the function returns, which also ends any client library threads and queues.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Callable
from importlib import import_module


def apart[**P, T](function: Callable[P, T], *arguments: P.args, **keywords: P.kwargs) -> T:
    """Return the function's result. Raises RuntimeError with the process's stderr on failure."""
    target = [function.__module__, function.__name__]
    done = subprocess.run(
        [sys.executable, "-m", __name__, *target, json.dumps([arguments, keywords])],
        env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    if done.returncode != 0:
        raise RuntimeError(f"{'.'.join(target)} failed:\n{done.stderr[-2000:]}")
    result: T = json.loads(done.stdout)
    return result


if __name__ == "__main__":
    arguments, keywords = json.loads(sys.argv[3])
    print(json.dumps(getattr(import_module(sys.argv[1]), sys.argv[2])(*arguments, **keywords)))
