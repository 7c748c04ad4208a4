"""Waiting for real processes and threads."""

import time
from collections.abc import Callable


def wait_until[T](
    read: Callable[[], T],
    is_wanted: Callable[[T], object] = bool,
    within_s: float = 60,
    *,
    pause_s: float = 0.02,
    explain: Callable[[], object] | None = None,
) -> T:
    """Call `read` until its result is wanted, and return that result.

    A failure shows the last result, or what `explain` returns.
    """
    deadline = time.monotonic() + within_s
    while not is_wanted(value := read()):
        assert time.monotonic() < deadline, explain() if explain else value
        time.sleep(pause_s)
    return value
