"""Fits the simulator's timing model to a real broker on this machine.

    probe    workload                                             fitted parameter
    sleep    a program sleeps                                     late_us: how late it wakes
    large    full speed, 256 KB batches                           send_us: per record
    alone    full speed, one record per request                   client.request_us
    wide     full speed, 10 KB records                            client.cpu_bytes_per_us
    calm     1,000 records/s, one per request                     link.latency_us

The result of each probe depends mainly on one model parameter. That keeps the fit simple:
run the probes in the simulator, add each probe's error to its parameter, and repeat until the
parameters converge. The probes are not part of the grid used to evaluate the model (trade.py lists
the similar cells).

The model does not separate costs that a client cannot tell apart. The broker's share of a round
trip counts as network latency. The whole cost of a request or a byte at full speed counts as client
time. As a result, `client.request_us` is twice as high with Apache Kafka as with our broker,
although the client is the same.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from statistics import median
from typing import Any

from bench.stage import (
    SECOND_US,
    Load,
    Machines,
    Outcome,
    Settings,
    Simulated,
    Sockets,
    perform,
)
from minikafka.simulator.hardware import FREE, Hardware

SWEEPS, CLOSE = 16, 0.005
"""The fit ends after SWEEPS passes, or when every probe's relative error is below CLOSE."""
FAR = 0.1
CONTRADICTION = "The probes contradict each other: was the machine busy with something else?"
JITTER = 0.3
"""The maximum deviation of a one-way latency from the mean, as a fraction of the mean."""
SLEEPS, SLEEP_US = 200, 500
WARM = Load(30_000)
"""Single-record requests for the warm-up, because a cold JVM is slow."""
WIDE_BYTES = 10_240

Costs = dict[str, float]
"""The cost of each probe, in µs per record, request, byte or one-way trip."""


@dataclass(frozen=True, slots=True)
class Probe:
    """A workload whose outcome depends on one model parameter.

    `cost_us` converts the outcome to a cost per record, request, byte or one-way trip. The
    parameter has the same unit, so an error in the cost equals the error in the parameter.
    """

    settings: Settings
    load: Load
    cost_us: Callable[[Outcome], float]
    number_us: Callable[[Machines], float]
    with_number: Callable[[Machines, float], Machines]


def _record_us(outcome: Outcome) -> float:
    return SECOND_US / outcome.records_per_s


def _byte_us(outcome: Outcome) -> float:
    return _record_us(outcome) / WIDE_BYTES


def _one_way_us(outcome: Outcome) -> float:
    assert outcome.p50_ms is not None
    return 1_000 * outcome.p50_ms / 2


def _client(machines: Machines, **numbers: Any) -> Machines:
    return replace(machines, client=replace(machines.client, **numbers))


def _mean_latency(machines: Machines) -> float:
    return machines.link.latency_us + machines.link.jitter_us / 2


def _with_latency(machines: Machines, us: float) -> Machines:
    """Set the mean latency. Without jitter, responses synchronise and the fit is unstable."""
    jitter_us = round(2 * JITTER * us)
    latency_us = round((1 - JITTER) * us)
    return replace(
        machines, link=replace(machines.link, latency_us=latency_us, jitter_us=jitter_us)
    )


LARGE = {"batch_size": 262_144, "linger_ms": 100}
WIDE = {"batch_size": 1_000_000, "linger_ms": 100}
ALONE = {"batch_size": 0, "linger_ms": 0}
PROBES = {
    "large": Probe(
        LARGE,
        Load(60_000),
        _record_us,
        lambda machines: machines.send_us,
        lambda machines, us: replace(machines, send_us=us),
    ),
    "alone": Probe(
        ALONE,
        Load(8_000),
        _record_us,
        lambda machines: machines.client.request_us,
        lambda machines, us: _client(machines, request_us=us),
    ),
    "wide": Probe(
        WIDE,
        Load(10_000, WIDE_BYTES),
        _byte_us,
        lambda machines: 1 / machines.client.cpu_bytes_per_us,
        lambda machines, us: _client(machines, cpu_bytes_per_us=1 / us),
    ),
    "calm": Probe(
        ALONE,
        Load(1_000, per_s=1_000),
        _one_way_us,
        _mean_latency,
        _with_latency,
    ),
}


def warm(address: str) -> None:
    """Send requests until the JVM is warm."""
    perform(Sockets(address), ALONE, WARM)


def measure(address: str) -> Costs:
    """Measure each probe. The broker must have the topic and be warmed up."""
    stage, found = Sockets(address), {"sleep": lateness_us()}
    for name, probe in PROBES.items():
        found[name] = probe.cost_us(perform(stage, probe.settings, probe.load))
    return found


def lateness_us() -> float:
    """The median wake-up delay of `sleep`."""
    late = []
    for _ in range(SLEEPS):
        due = time.perf_counter() + SLEEP_US / SECOND_US
        time.sleep(SLEEP_US / SECOND_US)
        late.append(SECOND_US * (time.perf_counter() - due))
    return median(late)


def fit(measured: Costs) -> tuple[Machines, Costs]:
    """Fit the model to the measured costs. Returns the model and its simulated costs."""
    machines = Machines(late_us=measured["sleep"], client=Hardware(request_us=50), broker=FREE)
    machines = _with_latency(machines, 100)
    fitted = {name: play(machines, probe) for name, probe in PROBES.items()}
    for _ in range(SWEEPS):
        if is_close(measured, fitted):
            break
        for name, probe in PROBES.items():
            number = probe.number_us(machines)
            error = measured[name] - play(machines, probe)
            # Limit the step, because the error may come from another parameter.
            number = min(max(number + error, number / 2), number * 2)
            machines = probe.with_number(machines, number)
        fitted = {name: play(machines, probe) for name, probe in PROBES.items()}
    return machines, fitted


def is_close(measured: Costs, fitted: Costs, by: float = CLOSE) -> bool:
    """Whether the simulated cost of every probe matches its measured cost."""
    return all(abs(fitted[name] / measured[name] - 1) < by for name in fitted)


def play(machines: Machines, probe: Probe) -> float:
    """The cost of a probe in the simulator. A third of the records gives the same result."""
    load = replace(probe.load, count=probe.load.count // 3)
    return probe.cost_us(perform(Simulated(machines), probe.settings, load))


def medians(rounds: list[Costs]) -> Costs:
    return {name: median(costs[name] for costs in rounds) for name in rounds[0]}


def report(measured: Costs, machines: Machines, fitted: Costs) -> str:
    """A table of the measured and the simulated cost of each probe."""
    client, link = machines.client, machines.link
    fits = {
        "large": f"send_us = {machines.send_us:.2f}",
        "alone": f"client.request_us = {client.request_us:.0f}",
        "wide": f"client.cpu_bytes_per_us = {client.cpu_bytes_per_us:.0f}",
        "calm": f"link.latency_us = {link.latency_us} to {link.latency_us + link.jitter_us}",
    }
    counted = {"large": "record", "alone": "request", "wide": "KB", "calm": "trip"}
    lines = [f"{'probe':8}{'measured':>12}{'simulated':>12}{'':14}fitted parameter"]
    lines.append(f"{'sleep':8}{measured['sleep']:>9.1f} µs{'':26}late_us = {machines.late_us:.0f}")
    for name, unit in counted.items():
        each = 1_024 if unit == "KB" else 1
        pair = "".join(f"{each * costs[name]:>9.2f} µs" for costs in (measured, fitted))
        lines.append(f"{name:8}{pair}  per {unit:8}{fits[name]}")
    if not is_close(measured, fitted, FAR):
        lines.append(CONTRADICTION)
    return "\n".join(lines)
