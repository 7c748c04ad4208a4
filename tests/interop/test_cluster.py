"""Three broker processes fail in turn while confluent-kafka clients keep running.

The checks are in tools/bench/numbered_records.py. For a longer run, use
`make bench ARGS="failover --rounds 100"`.
"""

from __future__ import annotations

import threading

import pytest

from bench import numbered_records
from bench.failover import Plan, Violation, run


@pytest.mark.release
def test_nothing_is_lost_while_brokers_fail() -> None:
    plan = Plan(6, ("leader", "controller", "coordinator", "cluster", "disk", "controller-clock"))
    steps: list[None] = []
    found = run(plan, lambda: steps.append(None))["minikafka"]
    assert len(steps) == plan.step_count == len(found["rounds"])
    assert found["acknowledged"] > 0


def test_no_member_needs_a_reset_and_a_violation_stops_the_clients(monkeypatch, tmp_path):
    """With this policy, a member without a committed offset would read nothing."""
    configs = numbered_records.configs_of_group
    policy = {"auto.offset.reset": "error"}
    monkeypatch.setattr(
        numbered_records, "configs_of_group", lambda servers: configs(servers) | policy
    )
    monkeypatch.setattr("bench.failover.PATIENCE_S", 60)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))

    def violate():
        raise Violation("after the first round")

    before = set(threading.enumerate())
    with pytest.raises(Violation, match="after the first round"):
        run(Plan(1), violate)
    started = set(threading.enumerate()) - before
    assert not [
        each
        for each in started
        if isinstance(each, numbered_records.Writer | numbered_records.Member)
    ]
