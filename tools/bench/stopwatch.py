"""Measures the wall-clock time of a workload and the broker's CPU time.

    with Watch(server.pid) as watch:
        …
    watch.wall_s, watch.cpu_s

Wall-clock time shows what a client experiences. It depends on the client itself, other processes
and the disk. CPU time shows the broker's work and depends on little else. If throughput falls while
CPU time stays the same, the broker is not the cause.
"""

from __future__ import annotations

import time


class Watch:
    """Times its `with` block. The CPU times of the broker processes `pids` are added up."""

    def __init__(self, *pids: int) -> None:
        self.pids = pids
        self.wall_s = self.cpu_s = 0.0

    def __enter__(self) -> Watch:
        self.cpu_s, self.wall_s = -sum(map(cpu_s, self.pids)), -time.perf_counter()
        return self

    def __exit__(self, *_: object) -> None:
        self.wall_s += time.perf_counter()
        self.cpu_s += sum(map(cpu_s, self.pids))


def cpu_s(pid: int) -> float:
    """The user and system CPU time of a process so far.

    Python lacks `clock_getcpuclockid`, so this computes the clock id as Linux does.
    """
    return time.clock_gettime(~pid << 3 | 2)
