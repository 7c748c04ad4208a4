"""The trade-offs of batch.size and linger.ms, as measured and as predicted by the simulator.

                       linger.ms
      batch.size       0          1          5          20
           256      14k │ 14k  13k │ 14k  …                     records/s, measured │ predicted
         1,024      88k │ 93k  …
         …

Each cell runs two programs (stage.py). One sends at full speed and measures throughput. The other
sends 2,000 records per second and measures latency and the number of requests. Our broker and
Apache Kafka take turns. The same rounds run the probes that fit the simulator's model
(calibrate.py), so predictions and measurements reflect the same machine load. No cell is identical
to a probe, but some are similar. With batch.size = 256 a batch has one record, as in `alone`. With
linger.ms = 0 the slow program sends each record immediately, as in `calm`.

The error is predicted / measured - 1. The target is a median absolute error of at most 25 %.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from statistics import median
from typing import Any

from bench import calibrate
from bench.broker import machine, machine_text, short
from bench.child_process import apart
from bench.servers import side_by_side, topic
from bench.stage import TOPIC, Load, Simulated, Sockets, Stage, perform
from bench.turns import in_turn

BATCH_SIZES = 256, 1_024, 4_096, 16_384, 65_536
LINGER_MS = 0, 1, 5, 20
CELLS = [(batch_size, linger_ms) for batch_size in BATCH_SIZES for linger_ms in LINGER_MS]
RECORD_BYTES = 100
PER_S = 2_000
PACED = Load(3_000, RECORD_BYTES, per_s=PER_S)
BATCHES, FEWEST, MOST = 600, 8_000, 60_000
"""The full-speed program fills BATCHES batches, but sends between FEWEST and MOST records."""

MEASURES = {
    "records_per_s": "records per second",
    "p50_ms": "median latency, ms",
    "p99_ms": "p99 latency, ms",
    "requests": "requests per second",
}
Figures = dict[str, float]


@dataclass(frozen=True, slots=True)
class Plan:
    rounds: int = 5
    beside_apache: bool = True

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return (self.rounds + 1) * (1 + self.beside_apache)


def play(stage: Stage, batch_size: int, linger_ms: int) -> Figures:
    """Run both programs for one cell."""
    settings = {"batch_size": batch_size, "linger_ms": linger_ms}
    count = min(MOST, max(FEWEST, BATCHES * (batch_size // RECORD_BYTES)))
    fast = perform(stage, settings, Load(count, RECORD_BYTES))
    paced = perform(stage, settings, PACED)
    return {
        "records_per_s": fast.records_per_s,
        "p50_ms": paced.p50_ms or 0.0,
        "p99_ms": paced.p99_ms or 0.0,
        "requests": paced.requests * PER_S / PACED.count,
    }


def one_round(address: str, number: int) -> dict[str, Any]:
    """Run the probes and all cells against a real broker. Called through `apart`.

    The order is reversed in every other round, because a JVM is slower in whichever cell is first.
    """
    probes = calibrate.measure(address)
    order = CELLS[:: 1 if number % 2 else -1]
    played = {cell: play(Sockets(address), *cell) for cell in order}
    return {"probes": probes, "cells": [played[cell] for cell in CELLS]}


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Measure, fit and predict. Raises Unavailable if Java or Maven is needed but missing."""
    rounds: dict[str, list[dict[str, Any]]] = {}
    with side_by_side(plan.beside_apache) as servers, ExitStack() as stack:
        for name, server in servers.items():
            stack.enter_context(topic(server, TOPIC))
            apart(calibrate.warm, server.address)
            rounds[name] = []
            advance()
        for number, name in in_turn(plan.rounds, servers):
            rounds[name].append(apart(one_round, servers[name].address, number))
            advance()
    return {
        "plan": {"rounds": plan.rounds, "record_bytes": RECORD_BYTES, "per_s": PER_S},
        "machine": machine(),
        "brokers": {name: judged(found) for name, found in rounds.items()},
    }


def judged(rounds: list[dict[str, Any]]) -> dict[str, Any]:
    """The medians of the rounds, the model fitted to the probes, and its predictions."""
    probes = calibrate.medians([each["probes"] for each in rounds])
    machines, fitted = calibrate.fit(probes)
    cells: list[dict[str, Any]] = []
    for i, (batch_size, linger_ms) in enumerate(CELLS):
        measured = {m: median(each["cells"][i][m] for each in rounds) for m in MEASURES}
        predicted = play(Simulated(machines), batch_size, linger_ms)
        errors = {m: predicted[m] / measured[m] - 1 for m in MEASURES}
        cells.append(
            {"batch_size": batch_size, "linger_ms": linger_ms}
            | {"measured": measured, "predicted": predicted, "errors": errors}
        )
    return {
        "probes": {"measured": probes, "fitted": fitted},
        "machines": machines.to_json(),
        "rounds": rounds,
        "cells": cells,
        "median_error": {m: median(abs(cell["errors"][m]) for cell in cells) for m in MEASURES},
    }


def report(results: dict[str, Any]) -> str:
    """A grid for each broker and metric, with the measurement, the prediction and its error."""
    lines = []
    for name, broker in results["brokers"].items():
        lines += ["", f"== {name}: measured → predicted (error)"]
        if not calibrate.is_close(**broker["probes"], by=calibrate.FAR):
            lines.append(calibrate.CONTRADICTION)
        for measure, title in MEASURES.items():
            error = broker["median_error"][measure]
            lines.append(f"{title}; median error {error:.0%}")
            heads = "".join(f"{f'linger.ms {linger_ms}':>22}" for linger_ms in LINGER_MS)
            lines.append(f"{'batch.size':>10}{heads}")
            for i in range(0, len(CELLS), len(LINGER_MS)):
                row = broker["cells"][i : i + len(LINGER_MS)]
                cells = "".join(f"{_cell(each, measure):>22}" for each in row)
                lines.append(f"{row[0]['batch_size']:>10,}{cells}")
    return "\n".join([*lines, machine_text(results)])


def _cell(cell: dict[str, Any], measure: str) -> str:
    measured, predicted = (thousands(cell[kind][measure]) for kind in ("measured", "predicted"))
    return f"{measured} → {predicted} ({cell['errors'][measure]:+.0%})"


def thousands(value: float) -> str:
    """`0.071`, `38.2`, `2,000`, `412k`."""
    return f"{value / 1_000:.0f}k" if value >= 10_000 else short(value)
