"""Three broker processes fail in turn while confluent-kafka clients keep running.

The checks are in minikafka/bench/traffic.py. For a longer run, use `minikafka bench failover
--rounds 100`.
"""

from __future__ import annotations

from minikafka.bench.failover import Plan, run


def test_nothing_is_lost_while_brokers_fail() -> None:
    plan = Plan(6, ("leader", "controller", "coordinator", "cluster", "disk", "controller-clock"))
    steps: list[None] = []
    found = run(plan, lambda: steps.append(None))["minikafka"]
    assert len(steps) == plan.step_count == len(found["rounds"])
    assert found["acknowledged"] > 0
