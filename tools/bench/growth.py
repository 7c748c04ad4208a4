"""Measures how the costs of a simulated run and its diagrams grow with the size of the run.

A producer writes to three brokers at a steady rate, and a group reads. A fault shuts down one of
the brokers for a moment. The first column of each table is this run at its usual size. Each other
column multiplies one dimension by ten, so a proportional cost grows by at most that factor.

    CPU seconds   of the run, and of each step after it. A widget's time includes its still picture
                  and its text. `sweep` and `search` repeat the run with one seed, and the search
                  also plays it without faults.
    memory        how much the process's resident memory has grown by the end of the run. psutil
                  has no portable peak, but a run keeps its trace, so the end is close to the peak.
    output        the state that a widget sends to the browser, as JSON

Each column has its own process, which first warms up on a tiny run. The cached account is discarded
before each step, so a step costs what it would as the first cell after the run. A dash means that
SpaceTime refuses a run of that size.
"""

from __future__ import annotations

import gc
import json
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import psutil

from bench.child_process import apart
from minikafka import NewTopic, Simulator, viz
from minikafka.lab import search, sweep
from minikafka.trace import trace_of
from minikafka.viz.render.page import own_state

USUAL = {"records": 1_000, "partitions": 3, "faults": 1, "consumers": 2, "seconds": 60}
TINY = {"records": 5, "partitions": 1, "faults": 0, "consumers": 1, "seconds": 1}
SETTLING_MS = 15_000
"""The run goes on for this long after its `seconds`, so that the last failover ends."""
WIDGETS = (
    *("Overview", "Cluster", "Offsets", "Segments", "Batching", "Fetching", "Groups"),
    *("Replication", "Election", "Failover", "Theatre", "SpaceTime"),
)
CPU, MEMORY, OUTPUT = "CPU seconds", "memory, MB", "output, kB"
DECIMALS = {CPU: 2, MEMORY: 0, OUTPUT: 0}

Column = dict[str, dict[str, float]]
"""The figures of one size, by table and step."""


@dataclass(frozen=True, slots=True)
class Plan:
    """The usual size, as arguments of `shop`."""

    usual: dict[str, int] = field(default_factory=USUAL.copy)

    @property
    def step_count(self) -> int:
        return 1 + len(self.usual)


def shop(
    sim: Simulator, records: int, partitions: int, faults: int, consumers: int, seconds: int
) -> None:
    """The measured story. The records and the faults are spread evenly over `seconds`."""
    brokers = sim.cluster(brokers=3)
    sim.admin().create_topics([NewTopic("orders", partitions, replication_factor=3)])
    length_ms = seconds * 1_000

    async def till(app: Any) -> None:
        producer = app.producer(linger_ms=50)
        for number in range(records):
            await producer.send("orders", bytes(100), key=b"%d" % number)
            await app.sleep(length_ms / records)
        await producer.flush()

    async def billing(app: Any) -> None:
        consumer = app.consumer(group_id="billing", auto_offset_reset="earliest")
        consumer.subscribe("orders")
        while True:
            await consumer.poll(1_000)

    for program in till, *[billing] * consumers:
        sim.process(program)
    for number in range(faults):
        broker, turn_ms = brokers[number % 3], length_ms / faults
        sim.call_later((number + 0.4) * turn_ms, broker.close)
        sim.call_later((number + 0.5) * turn_ms, broker.restart)
    sim.run(length_ms + SETTLING_MS)


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Column]:
    larger = {f"{10 * count:,} {name}": {name: 10 * count} for name, count in plan.usual.items()}
    columns = {}
    for title, change in {"usual": {}, **larger}.items():
        columns[title] = apart(warm_and_measure, plan.usual | change)
        advance()
    return columns


def warm_and_measure(size: dict[str, int]) -> Column:
    measure(TINY)
    return measure(size)


def measure(size: dict[str, int]) -> Column:
    column: Column = {table: {} for table in DECIMALS}
    sim, process = Simulator(seed=7), psutil.Process()

    def timed(step: str, call: Callable[[], Any]) -> Any:
        trace_of(sim).account = None
        gc.collect()
        start = time.process_time()
        result = call()
        column[CPU][step] = time.process_time() - start
        return result

    before = process.memory_info().rss
    timed("run", partial(shop, sim, **size))
    column[MEMORY]["run"] = (process.memory_info().rss - before) / 1e6
    timed("sim.records()", sim.records)
    timed("sim.reads()", sim.reads)
    for name in WIDGETS:
        with suppress(ValueError) if name == "SpaceTime" else nullcontext():  # it has a limit
            column[OUTPUT][name] = len(timed(name, partial(_display, name, sim))) / 1e3
    timed(
        "sweep",
        lambda: sweep(shop, {name: [count] for name, count in size.items()}, seeds=1, workers=1),
    )
    timed("search", lambda: search(shop, size | {"faults": 0}, seeds=1, workers=1))
    return column


def _display(name: str, sim: Simulator) -> str:
    """Do what a notebook does with a widget. Returns the state for the browser."""
    widget = getattr(viz, name)(sim)
    widget.svg()
    widget.text()
    state = json.dumps(own_state(widget.get_state()))
    widget.close()
    return state


def report(columns: dict[str, Column]) -> str:
    tables = []
    for table, decimals in DECIMALS.items():
        figures = [column[table] for column in columns.values()]
        rows = [[table, *columns]]
        for step in figures[0]:
            rows.append(
                [step, *(f"{it[step]:,.{decimals}f}" if step in it else "-" for it in figures)]
            )
        tables.append(
            "\n".join(f"{step:13}" + "".join(f"{it:>16}" for it in cells) for step, *cells in rows)
        )
    return "\n\n".join(tables)
