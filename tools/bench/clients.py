"""Compares our Producer and Consumer with three other libraries, on two brokers, in one run.

    round 0   10 B   minikafka  kafka-python  aiokafka  confluent-kafka    discarded: JVM is cold
    round 1   10 B   kafka-python  aiokafka  confluent-kafka  minikafka    the order rotates
    …                each time on our broker and on Apache Kafka, plain and compressed

Results of different runs are not comparable (see `broker.py`), so both brokers stay up, the
libraries take turns, and the report gives the ratios of the best rounds and of the medians. Each
measurement has its own process and topic (`drivers.py`). All libraries send the same records,
enough to keep the slowest one busy for a second or two.

kafka-python and aiokafka also implement Kafka's protocol in Python, though aiokafka handles records
in C. confluent-kafka shows how much a client gains by doing everything in C.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from itertools import groupby, product
from operator import itemgetter
from typing import Any, NamedTuple

from bench.broker import (
    APACHE,
    OURS,
    Figures,
    machine,
    machine_text,
    of_rounds,
    ratios_of,
    short,
)
from bench.child_process import apart
from bench.drivers import LIBRARIES, measure
from bench.servers import Server, side_by_side, topic

BROKERS = {OURS: "our broker", APACHE: "Apache Kafka"}
WAYS = ("produce", "consume")
RIVALS = tuple(name for name in LIBRARIES if name != OURS)


class Cell(NamedTuple):
    """The conditions of one comparison."""

    broker: str
    codec: str
    length: int


Found = dict[Cell, dict[str, list[Figures]]]
"""The throughput of each library in each round, in records per second."""


@dataclass(frozen=True, slots=True)
class Plan:
    """How much to measure, and with which record lengths and codecs."""

    rounds: int = 4
    lengths: tuple[int, ...] = (10, 100, 1_024, 10_240)
    codecs: tuple[str, ...] = ("none", "lz4")
    beside_apache: bool = True
    most_records: int = 100_000
    most_bytes: int = 20_000_000

    @property
    def brokers(self) -> tuple[str, ...]:
        return (OURS, APACHE) if self.beside_apache else (OURS,)

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return (self.rounds + 1) * len(list(in_turn(self, 0)))

    def count(self, length: int) -> int:
        """How many records of this length to send."""
        return min(self.most_records, self.most_bytes // length)


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Run the benchmark. Returns all rounds, with the best values, medians and ratios.

    `advance` is called after each step. Raises Unavailable if the plan includes Apache Kafka and
    Java or Maven is missing.
    """
    found: Found = defaultdict(lambda: defaultdict(list))
    with side_by_side(plan.beside_apache) as servers:
        for number in range(plan.rounds + 1):
            for cell, library in in_turn(plan, number):
                figures = one(servers[cell.broker], f"round-{number}", cell, library, plan)
                if number > 0:
                    found[cell][library].append(figures)
                advance()
    return summary(plan, found)


def in_turn(plan: Plan, number: int) -> Iterator[tuple[Cell, str]]:
    """The measurements of a round, in order. Within a cell, the libraries run consecutively."""
    names, first = list(LIBRARIES), number % len(LIBRARIES)
    brokers = plan.brokers if number % 2 else plan.brokers[::-1]
    order = product(plan.lengths, plan.codecs, brokers, names[first:] + names[:first])
    for length, codec, broker, library in order:
        yield Cell(broker, codec, length), library


def one(server: Server, prefix: str, cell: Cell, library: str, plan: Plan) -> Figures:
    """Produce and consume with one library, on a new topic."""
    count = plan.count(cell.length)
    with topic(server, f"{prefix}-{cell.codec}-{cell.length}-{library}") as name:
        return apart(measure, library, server.address, name, cell.length, count, cell.codec)


def summary(plan: Plan, found: Found) -> dict[str, Any]:
    """A row for each cell and direction, in report order."""
    rows = []
    for broker, codec, way, length in product(plan.brokers, plan.codecs, WAYS, plan.lengths):
        where = {"broker": broker, "codec": codec, "way": way, "length": length}
        rows.append(where | compared(found[Cell(broker, codec, length)], way))
    return {"plan": asdict(plan), "machine": machine(), "rows": rows}


def compared(rounds: dict[str, list[Figures]], way: str) -> dict[str, Any]:
    """The best and median rate of each library, and the ratio of ours to each of the others."""
    rates = {name: of_rounds(way, [each[way] for each in rounds[name]]) for name in LIBRARIES}
    times_better = {rival: ratios_of(way, rates[OURS], rates[rival]) for rival in RIVALS}
    return {"records_a_second": rates, "times_better": times_better}


def report(results: dict[str, Any]) -> str:
    """A table for each broker and codec, with a row for each direction and length."""
    lines = [
        "thousands of records per second in the best round (for minikafka, also the median)",
        "× speed of minikafka relative to that library: best rounds (medians)",
    ]
    heads = "".join(f"{name:>{width}}" for name, width in WIDTHS.items())
    for (broker, codec), rows in groupby(results["rows"], itemgetter("broker", "codec")):
        lines += ["", f"{BROKERS[broker]}, {in_words(codec)}", " " * LABEL_WIDTH + heads]
        for row in rows:
            label = f"{row['way']}, {size(row['length'])}"
            cells = [rate(row, name).rjust(width) for name, width in WIDTHS.items()]
            lines.append(label.ljust(LABEL_WIDTH) + "".join(cells))
    return "\n".join([*lines, "", machine_text(results)])


LABEL_WIDTH = 15
WIDTHS = {OURS: 17} | dict.fromkeys(RIVALS, 22)
"""The report's column widths, 98 characters in total."""


def rate(row: dict[str, Any], library: str) -> str:
    """`468 (455)` for our library, `53.9 × 8.68 (8.12)` for another."""
    found = row["records_a_second"][library]
    best = short(found["best"] / 1000)
    if library == OURS:
        return f"{best} ({short(found['median'] / 1000)})"
    times = row["times_better"][library]
    return f"{best} × {short(times['best'])} ({short(times['median'])})"


def in_words(codec: str) -> str:
    return "not compressed" if codec == "none" else codec


def size(length: int) -> str:
    """`100 B`, `1 KB`."""
    return f"{length} B" if length < 1024 else f"{length // 1024} KB"
