"""`bench cluster` measures what it claims to. Speed is not tested."""

from __future__ import annotations

import json

from minikafka.bench.broker import Plan
from minikafka.bench.cluster import MEASURES, report, run


def test_a_small_run_fills_every_row() -> None:
    plan = Plan(rounds=1, size_bytes=11_000_000, beside_apache=False)
    steps: list[None] = []
    found = run(plan, lambda: steps.append(None))
    assert len(steps) == plan.step_count == 2
    assert found["figures"]["minikafka"].keys() | {"write"} == MEASURES.keys()
    for title in MEASURES.values():
        assert title in report(found)
    json.dumps(found)
