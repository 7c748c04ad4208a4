"""The latencies and counts of a workload's run.

A record's latency is measured from its arrival, not from the call to `send`. A `send` that blocks
delays the following records, and a measurement that begins with the call would not show that
(coordinated omission).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import ceil

from minikafka.node import MS
from minikafka.simulator.network import message_bytes
from minikafka.trace import Event
from minikafka.viz.workload.trial import Trial
from minikafka.wire.topics import partitions_of

PROMPT_US = 100  # a tiny broker that answers this soon has not kept the fetch waiting


@dataclass(frozen=True, slots=True)
class Spread:
    """Latencies in ms. Percentiles use the nearest rank, without interpolation."""

    p50: float
    p99: float
    most: float

    @classmethod
    def of(cls, latencies_us: Sequence[int]) -> Spread:
        ordered = sorted(latencies_us)

        def at(part: float) -> float:
            return ordered[max(0, ceil(part * len(ordered)) - 1)] / MS if ordered else 0.0

        return cls(at(0.5), at(0.99), at(1.0))


@dataclass(frozen=True, slots=True)
class Measured:
    """The results of one configuration. `records_per_second` covers the time from the first arrival
    to the last acknowledgement."""

    records: int
    records_per_second: float
    acknowledged: Spread
    polled: Spread
    requests: int
    sent_bytes: int
    record_bytes: int
    batches: dict[str, int]
    fetches: int
    fetches_because: dict[str, int]
    polls: int
    blocked_ms: float


@dataclass(frozen=True, slots=True)
class Compared:
    """The results of both configurations. `b` is None if there is only one."""

    a: Measured
    b: Measured | None = None


def measure(trial: Trial) -> Measured:
    events, arrived, writes = trial.trace.events, trial.arrived, trial.writes
    acknowledged = [events[write.ended or 0].time for write in writes for _ in range(write.count)]
    polled = [time for time, count in trial.polls for _ in range(count)]
    took_us = acknowledged[-1] - arrived[0] if arrived else 0
    fetches = _fetch_reasons(trial)

    def spread_until(ends: list[int]) -> Spread:
        return Spread.of([end - start for start, end in zip(arrived, ends, strict=True)])

    return Measured(
        records=len(arrived),
        records_per_second=len(arrived) * 1_000 * MS / took_us if took_us else 0.0,
        acknowledged=spread_until(acknowledged),
        polled=spread_until(polled),
        requests=len(writes),
        sent_bytes=sum(message_bytes(events[write.attempts[0].left].what) for write in writes),
        record_bytes=trial.record_bytes * len(arrived),
        batches=_counts(_batch_reasons(trial)),
        fetches=len(fetches),
        fetches_because=_counts(filter(None, fetches)),
        polls=len(trial.polls),
        blocked_ms=_blocked_us(trial) / MS,
    )


def _counts(reasons: Iterable[str]) -> dict[str, int]:
    return dict(sorted(Counter(reasons).items()))


def _blocked_us(trial: Trial) -> int:
    """How long `send` was blocked. Overlapping waits count once."""
    total = until = 0
    for arrived, taken in zip(trial.arrived, trial.taken, strict=True):
        total += max(0, taken - max(arrived, until))
        until = max(until, taken)
    return total


def _batch_reasons(trial: Trial) -> Iterator[str]:
    """Why each batch closed: the trace's reason, or "slot" if it waited for a response."""
    closings = [event for event in trial.trace.of("batch_closed") if event.time >= trial.begun]
    for write, closing in zip(trial.writes, closings, strict=True):
        reason = closing.what["reason"]
        has_waited = reason in ("linger", "request") and write.waited_for == "requests in flight"
        yield "slot" if has_waited else reason


def _fetch_reasons(trial: Trial) -> list[str]:
    """Why each fetch returned, or "" if it did not. The consumer has one fetch out at a time."""
    reasons: list[str] = []
    arrived = 0
    for event in trial.trace:
        if event.kind == "completed" and event.what["api"] == "Fetch":
            reasons[-1] = event.what["reason"]
        match event.kind, type(getattr(event.what, "body", None)).__name__:
            case "sent", "FetchRequest":
                reasons.append("")
            case "delivered", "FetchRequest":
                arrived = event.time
            case "sent", "FetchResponse":
                reasons[-1] = reasons[-1] or _unreported_reason(trial, event, arrived)
            case "delivered", "FetchResponse" if event.time <= trial.begun:
                reasons.pop()
    return reasons


def _unreported_reason(trial: Trial, response: Event, arrived: int) -> str:
    """Only the engine reports why the wait of a fetch ends. For other brokers, the times say it."""
    waited_us = response.time - arrived
    if waited_us < PROMPT_US or trial.sim.broker_hosts()[0]._is_engine:
        return "at once"
    if waited_us >= trial.settings["fetch_max_wait_ms"] * MS:
        return "timeout"
    size = sum(len(each.records or b"") for each in partitions_of(response.what.body).values())
    return "bytes" if size >= trial.settings["fetch_min_bytes"] else "early"
