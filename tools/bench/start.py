"""Measures the time to import the library, and to start a broker on an empty directory.

Each measurement starts a new process many times. The best time shows the cost of the code, because
other work on the machine can only add to it. The median shows how long a user waits.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median
from typing import Any

from bench.servers import Minikafka


def import_ms() -> float:
    """The time taken by `import minikafka`, excluding interpreter startup."""
    return _run_ms("import minikafka") - _run_ms("pass")


def ready_ms() -> float:
    """The time from starting the command to the first response."""
    with (
        tempfile.TemporaryDirectory(prefix="minikafka-bench-") as place,
        Minikafka(Path(place)) as broker,
    ):
        return 1000 * broker.ready_s


def _run_ms(code: str) -> float:
    started = time.perf_counter()
    subprocess.run([sys.executable, "-c", code], check=True)
    return 1000 * (time.perf_counter() - started)


MEASURES: dict[str, Callable[[], float]] = {
    "import minikafka": import_ms,
    "broker ready": ready_ms,
}


def measure(times: int = 15) -> list[dict[str, Any]]:
    """A row for each metric: the best and the median of many starts, in ms."""
    rows = []
    for name, once in MEASURES.items():
        taken = [once() for _ in range(times)]
        best_ms, median_ms = round(min(taken), 1), round(median(taken), 1)
        rows.append({"start": name, "best_ms": best_ms, "median_ms": median_ms})
    return rows
