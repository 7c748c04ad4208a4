"""`bench cluster` measures what it claims to. Speed is not tested."""

from __future__ import annotations

import json
from contextlib import nullcontext

import pytest

from bench import cluster
from bench.cluster import MEASURES, Plan, report, run


def test_a_small_run_fills_every_row() -> None:
    plan = Plan(rounds=1, size_bytes=11_000_000, beside_apache=False, warm_up_s=0.1, round_s=0.2)
    steps: list[None] = []
    found = run(plan, lambda: steps.append(None))
    assert len(steps) == plan.step_count == 4
    assert found["figures"]["minikafka"].keys() | {"write"} == MEASURES.keys()
    for title in MEASURES.values():
        assert title in report(found)
    json.dumps(found)


@pytest.mark.parametrize(("rate", "is_sustained"), [(100, True), (1_000, False)])
def test_latencies_are_compared_only_at_a_rate_that_both_sustain(
    rate: int, is_sustained: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    rounds = {
        name: [{"ack_p50_ms": ms, "ack_p99_ms": 2 * ms} for ms in medians]
        for name, medians in (("minikafka", (0.5, 0.6)), ("apache", (0.9, 8.0)))
    }
    monkeypatch.setattr(cluster, "Cluster", lambda *_: nullcontext())
    monkeypatch.setattr(cluster, "rss_mb", lambda _: 1.0)
    monkeypatch.setattr(cluster, "latency_rounds", lambda *_: rounds)
    found = run(Plan(rounds=2, rate_per_s=rate, only_latency=True), lambda: None)
    assert ("ack_p50_ms" in found["times_better"]) == is_sustained
    assert ("Apache Kafka did not sustain 1,000 records/s" in report(found)) != is_sustained
    assert "minikafka did not" not in report(found)
