"""A workload's measurements match its trace."""

from __future__ import annotations

from collections import Counter
from functools import partial
from math import ceil
from typing import Any

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.node import MS
from minikafka.simulator.hardware import Link
from minikafka.simulator.simulator import Simulator
from minikafka.viz.workload import trial
from minikafka.viz.workload.arrivals import Arrivals
from minikafka.viz.workload.measurements import Measured, measure
from minikafka.viz.workload.trial import run_trial

BURST = Arrivals(per_ms=0.5, record_bytes=420, burst=5, burst_ms=(44, 58))


def measured_with(arrivals: Arrivals = BURST, **settings: Any) -> Measured:
    return measure(run_trial(settings, arrivals))


@pytest.mark.slow
@pytest.mark.parametrize("linger_ms", [0, 3, 20])
def test_the_measurements_are_those_of_the_trace(linger_ms: int) -> None:
    """Repeats the run manually, using only the producer's events and the futures."""
    sim = Simulator(7, network=Link(2_000, 50, 125.0))
    sim.broker()
    sim.admin().create_topics([NewTopic("records")])
    producer = sim.producer(linger_ms=linger_ms, batch_size=4_096)
    consumer = sim.consumer()
    producer.send("records", BURST.values(7)[0])
    producer.flush()
    consumer.assign([("records", 0)])
    consumer.position(("records", 0))
    consumer.poll()
    assert sim.trace is not None
    sim.trace.listeners.append(
        lambda _, event: (
            event.kind == "delivered"
            and type(getattr(event.what, "body", None)).__name__ == "FetchResponse"
            and sim.call_later(0, consumer.poll)
        )
    )
    sim.run(3 * 2 + 1)
    begun, late, before = sim.now, [], len(sim.trace)
    for i, at in enumerate(BURST.times(7)):
        sim.run((begun + at - sim.now + 0.5) / MS)
        future = producer.send("records", BURST.values(7)[i % 61])
        future.add_callback(lambda _, at=at: late.append(sim.now - begun - at))
    sim.run((begun + 100 * MS - sim.now + 0.5) / MS)
    producer.close()

    measured = measured_with(linger_ms=linger_ms, batch_size=4_096, latency_ms=2, handle_us=0)
    closed = [event for event in list(sim.trace)[before:] if event.kind == "batch_closed"]
    reasons = Counter(measured.batches)
    reasons["linger"] += reasons.pop("slot", 0)
    assert reasons == Counter(event.what["reason"] for event in closed)
    assert measured.requests == len(closed)
    ordered = sorted(late)
    assert measured.acknowledged.p50 == ordered[ceil(len(ordered) / 2) - 1] / MS
    assert measured.acknowledged.p99 == ordered[ceil(len(ordered) * 0.99) - 1] / MS


def test_the_program_polls_when_it_has_handled_what_it_got() -> None:
    run = run_trial({"handle_us": 1_000}, BURST)
    assert sum(count for _, count in run.polls) == len(run.arrived)
    for (time, count), (following, _) in zip(run.polls, run.polls[1:], strict=False):
        assert following >= time + count * 1_000


def test_every_rate_uses_the_same_random_numbers() -> None:
    halved = [us // 2 for us in Arrivals(per_ms=1, window_ms=100).times(7)]
    fast = Arrivals(per_ms=2, window_ms=50).times(7)
    assert all(abs(a - b) <= 1 for a, b in zip(halved, fast, strict=True))


def test_the_reasons_for_which_a_batch_closes() -> None:
    steady = Arrivals(per_ms=2, window_ms=60, flush_ms=(30,))
    small = measured_with(steady, batch_size=2_000, linger_ms=20)
    assert {*small.batches} >= {"full", "flush", "close"}
    assert {*measured_with(steady, linger_ms=3).batches} == {"linger", "flush", "close"}
    one = measured_with(steady, max_in_flight_requests_per_connection=1, latency_ms=5, linger_ms=0)
    assert one.batches["slot"] >= 2


@pytest.mark.slow
def test_memory_that_is_used_up_makes_the_program_late() -> None:
    narrow = measured_with(Arrivals(per_ms=5), buffer_memory=16_384, batch_size=4_096, latency_ms=5)
    assert narrow.blocked_ms > 10
    assert measured_with(Arrivals(per_ms=2)).blocked_ms == 0


def test_why_a_parked_fetch_is_answered() -> None:
    measured = measured_with(fetch_min_bytes=20_000, fetch_max_wait_ms=70, linger_ms=20)
    assert {*measured.fetches_because} == {"bytes", "timeout"}


def test_with_acks_0_a_record_is_done_before_it_arrives() -> None:
    measured = measured_with(acks="0", linger_ms=0, latency_ms=2)
    assert measured.acknowledged.most < 2 < 4 < measured.polled.p50


@pytest.mark.slow
@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_compression_makes_requests_smaller(codec: str) -> None:
    plain, packed = (measured_with(Arrivals(3), compression_type=it) for it in ("none", codec))
    assert packed.sent_bytes < plain.sent_bytes / 2


def test_a_batch_that_is_sent_twice_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trial, "Link", partial(Link, loss=0.05))
    with pytest.raises(ValueError, match="sent again"):
        measured_with()


@pytest.mark.slow
def test_a_run_that_does_not_end_is_refused() -> None:
    with pytest.raises(ValueError, match="not read"):
        measured_with(Arrivals(record_bytes=1_000_000, per_ms=0.02), mb_per_s=0.02)
