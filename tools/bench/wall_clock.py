"""A broker on a machine whose clock jumps forward while it runs.

    python -P tools/bench/wall_clock.py broker --config FILE    like `minikafka broker …`
    kill -USR1 PID                                              jump forward by one hour

A new process has the correct time again, so a restarted broker sees the clock go back. File
timestamps are not affected.
"""

from __future__ import annotations

import runpy
import signal
import time

HOUR_NS = 3_600 * 1_000_000_000


def main() -> None:
    """Replace the wall clock before any module uses it, and run the command."""
    right_time_ns, ahead_ns = time.time_ns, 0

    def put_forward(*_: object) -> None:
        nonlocal ahead_ns
        ahead_ns += HOUR_NS

    time.time_ns = lambda: right_time_ns() + ahead_ns
    signal.signal(signal.SIGUSR1, put_forward)
    runpy.run_module("minikafka", run_name="__main__")  # as `python -m minikafka` does


if __name__ == "__main__":
    main()
