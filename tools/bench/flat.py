"""Measures whether the broker maintains its speed as logs, partitions and connections grow.

    log size      10 MB, 100 MB, 1 GB, 10 GB are already in the topic
    partitions    1, 10, 100, 1,000 receive the same batches in turn
    connections   1, 10, 100, 500 carry the same requests

Each series has its own broker and several rounds, and each round measures every size. Rows are
compared only with the first row of their series. Two measurements separate the broker from the rest
of the machine. First, each table shows the broker's CPU time (`stopwatch.py`). Second, a plain file
is written alongside each slice of the log, because disk speed changes from minute to minute.

    the log of a round    ├─10 MB─┤slice├──────100 MB──┤slice├─────────────────1 GB──┤slice …

The log grows between measurements. It is flushed before each one, so that earlier writes do not
slow down the measured slice. Reads come from the page cache if the log fits in memory. Otherwise
its oldest part comes from the disk.

Not done: replication (there is only one broker) and consumer groups.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from bench import load, many_connections, many_partitions, reads
from bench.bare_connection import Line
from bench.broker import Figures, cell, disk_write, of_rounds, ratios_of, short
from bench.child_process import apart
from bench.servers import Minikafka, topic
from bench.turns import in_turn

MB = 1_000_000
READS = 500
BUSY, CALM = 500, 1
"""Requests in flight: one per connection in the largest test, or one in total."""

TABLES: dict[str, tuple[str, dict[str, str]]] = {
    "MB written": (
        "log",
        {
            "produce": "produce, MB/s",
            "write": "bare disk, MB/s",
            "produce_cpu_ms": "broker's CPU ms/MB",
            "rss_mb": "memory, MB",
        },
    ),
    "MB read": (
        "log",
        {
            "oldest": "oldest part, MB/s",
            "newest": "newest part, MB/s",
            "read_ms": "one random batch, ms",
        },
    ),
    "partitions": (
        "partitions",
        {
            "produce": "produce, MB/s",
            "produce_cpu_ms": "broker's CPU ms/MB",
            "consume": "consume, MB/s",
            "consume_cpu_ms": "broker's CPU ms/MB",
            "rss_mb": "memory, MB",
        },
    ),
    "connections": (
        "connections",
        {
            "busy": f"requests/s, {BUSY} at once",
            "busy_cpu_us": "broker's CPU µs each",
            "calm": f"requests/s, {CALM} at a time",
            "calm_cpu_us": "broker's CPU µs each",
            "rss_mb": "memory, MB",
        },
    ),
}
"""The series and the columns of each table, by the heading of its first column."""
KEEP_NOTHING = {"log_segment_delete_delay_ms": "0"}
"""Remove deleted logs immediately. This saves disk space and keeps the rows independent."""


@dataclass(frozen=True, slots=True)
class Plan:
    """How much to measure. A slice is the data written and read at each log size."""

    rounds: int = 3
    slice_bytes: int = 200 * MB
    log_mb: tuple[int, ...] = (10, 100, 1_000, 10_000)
    partitions: tuple[int, ...] = (1, 10, 100, 1_000)
    connections: tuple[int, ...] = (1, 10, 100, 500)
    request_count: int = 20_000
    memory_bytes: int = 1_000 * MB
    """The bytes produced and consumed between the two measurements of the broker's memory."""

    @property
    def slice_batches(self) -> int:
        return max(1, self.slice_bytes // many_partitions.BATCH_BYTES)

    @property
    def spread_batches(self) -> int:
        """The number of batches, rounded up so that all partitions get the same number."""
        return -(-self.slice_batches // max(self.partitions)) * max(self.partitions)

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        sizes = len(self.log_mb) + len(self.partitions) + len(self.connections)
        return 1 + self.rounds * sizes


def log_sizes_mb(largest_gb: int) -> tuple[int, ...]:
    """Log sizes in tenfold steps, up to `largest_gb`."""
    largest = 1_000 * largest_gb
    return *(size for size in (10, 100, 1_000) if size < largest), largest


class Point(NamedTuple):
    """The results of one round for one size."""

    series: str
    size: int
    figures: Figures


class Row(NamedTuple):
    """The results of all rounds for one metric and size. The smallest size is the baseline."""

    series: str
    size: int
    measure: str
    best: float
    median: float
    of_first: float
    of_first_median: float
    rounds: list[float]


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Run the benchmark and summarise it. `advance` is called after each step."""
    with tempfile.TemporaryDirectory(prefix="minikafka-bench-") as place:
        memory = measure_memory(plan, Path(place, "memory"))
        advance()
        points = []
        for name, series in SERIES.items():
            for point in series(plan, Path(place, name)):
                points.append(point)
                advance()
    return summary(plan, points, memory)


def measure_memory(plan: Plan, directory: Path) -> Figures:
    """The broker's resident memory before and after a large load."""
    length, count = len(many_partitions.VALUE), plan.memory_bytes // len(many_partitions.VALUE)
    with Minikafka(directory) as server, topic(server, "memory") as name:
        before = server.rss_bytes()
        apart(load.produce_copies, server.address, name, length, count)
        apart(load.consume, server.address, name, count)
        return {"before_mb": before / MB, "after_mb": server.rss_bytes() / MB}


def by_log_size(plan: Plan, directory: Path) -> Iterator[Point]:
    """Write a slice to a log of each size, then read the same amount from both ends."""
    records = plan.slice_batches * many_partitions.BATCH_RECORDS
    with Minikafka(directory, **KEEP_NOTHING) as server:
        to, pid = server.address, server.pid
        for number in range(plan.rounds):
            with topic(server, f"log-{number}") as name, Line(to) as line:
                segments = server.data / f"{name}-0"
                for size in plan.log_mb:
                    missing = size * MB - line.end_offset(name) * len(many_partitions.VALUE)
                    if missing >= many_partitions.BATCH_BYTES:
                        apart(
                            many_partitions.produce,
                            to,
                            name,
                            1,
                            missing // many_partitions.BATCH_BYTES,
                            pid,
                        )
                    settle(segments)
                    write = disk_write(directory, plan.slice_bytes)
                    written = apart(many_partitions.produce, to, name, 1, plan.slice_batches, pid)
                    settle(segments)
                    source, end = (to, name, load.LARGE_FETCHES), line.end_offset(name)
                    oldest = apart(many_partitions.consume, *source, [0], records, pid)
                    newest = apart(many_partitions.consume, *source, [end - records], records, pid)
                    taken_ms = apart(reads.reads, to, name, READS, number)
                    figures = {
                        "produce": written["mb_s"],
                        "produce_cpu_ms": written["cpu_ms_mb"],
                        "write": write,
                        "oldest": oldest["mb_s"],
                        "newest": newest["mb_s"],
                        "read_ms": median(taken_ms),
                        "rss_mb": server.rss_bytes() / MB,
                    }
                    yield Point("log", size, figures)


def by_partitions(plan: Plan, directory: Path) -> Iterator[Point]:
    """Produce and consume the same batches with each number of partitions."""
    with Minikafka(directory, **KEEP_NOTHING) as server:
        to, pid = server.address, server.pid
        for number, size in in_turn(plan.rounds, plan.partitions):
            with topic(server, f"partitions-{number}-{size}", size) as name:
                written = apart(many_partitions.produce, to, name, size, plan.spread_batches, pid)
                records = (plan.spread_batches + size) * many_partitions.BATCH_RECORDS
                source = to, name, many_partitions.EQUAL_FETCHES
                read = apart(many_partitions.consume, *source, [0] * size, records, pid)
                figures = {
                    "produce": written["mb_s"],
                    "produce_cpu_ms": written["cpu_ms_mb"],
                    "consume": read["mb_s"],
                    "consume_cpu_ms": read["cpu_ms_mb"],
                    "rss_mb": server.rss_bytes() / MB,
                }
            yield Point("partitions", size, figures)


def by_connections(plan: Plan, directory: Path) -> Iterator[Point]:
    """Send the same requests over each number of connections."""
    with Minikafka(directory, **KEEP_NOTHING) as server:
        to, pid, count = server.address, server.pid, plan.request_count
        for number, size in in_turn(plan.rounds, plan.connections):
            with topic(server, f"connections-{number}-{size}") as name:
                figures: Figures = {}
                for how, in_flight in (("busy", BUSY), ("calm", CALM)):
                    done = apart(many_connections.requests, to, name, size, in_flight, count, pid)
                    figures |= {how: done["requests_s"], f"{how}_cpu_us": done["cpu_us"]}
                figures["rss_mb"] = server.rss_bytes() / MB
            yield Point("connections", size, figures)


SERIES = {"log": by_log_size, "partitions": by_partitions, "connections": by_connections}


def settle(directory: Path) -> None:
    """Flush the files in `directory` to disk."""
    for path in directory.iterdir():
        with path.open("rb") as file:
            os.fsync(file.fileno())


def summary(plan: Plan, points: list[Point], memory: Figures) -> dict[str, Any]:
    """A row for each series, size and metric."""
    return {
        "plan": asdict(plan),
        "machine": {
            "cpus": os.cpu_count(),
            "load": os.getloadavg()[0],
            "memory_mb": os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / MB,
        },
        "memory": memory,
        "rows": [row._asdict() for row in rows(points)],
    }


def rows(points: list[Point]) -> list[Row]:
    """The best and median round, and their ratios to the smallest size of the series."""
    kept: dict[tuple[str, int, str], list[float]] = {}
    for point in points:
        for measure, value in point.figures.items():
            kept.setdefault((point.series, point.size, measure), []).append(value)
    smallest = {s: min(p.size for p in points if p.series == s) for s in {p.series for p in points}}
    found = []
    for (series, size, measure), values in sorted(kept.items()):
        own = of_rounds(measure, values)
        first = of_rounds(measure, kept[series, smallest[series], measure])
        best, middle = ratios_of(measure, own, first).values()
        found.append(Row(series, size, measure, own["best"], own["median"], best, middle, values))
    return found


def report(results: dict[str, Any]) -> str:
    """A table for each series, with a row for each size."""
    found = {(r["series"], r["size"], r["measure"]): r for r in results["rows"]}
    lines = ["best (median) of the rounds × ratio to the best of the first row (above 1 is better)"]
    for size_of, (series, columns) in TABLES.items():
        lines += ["", f"{size_of:12}" + "".join(f"{title:>26}" for title in columns.values())]
        for size in sorted({size for name, size, _ in found if name == series}):
            cells = [in_words(found[series, size, measure]) for measure in columns]
            lines.append(f"{size:<12,}" + "".join(f"{text:>26}" for text in cells))
    memory, machine = results["memory"], results["machine"]
    load_mb = results["plan"]["memory_bytes"] / MB
    lines += [
        "",
        f"broker's memory: {memory['before_mb']:.1f} MB idle, {memory['after_mb']:.1f} MB after "
        f"{load_mb:,.0f} MB were produced and consumed",
        f"{machine['cpus']} CPUs, {machine['memory_mb']:,.0f} MB of memory, load "
        f"{machine['load']:.1f} at the end",
    ]
    return "\n".join(lines)


def in_words(row: dict[str, Any]) -> str:
    """`612 (590) × 0.98`."""
    return f"{cell(row)} × {short(row['of_first'])}"
