"""Replaced rules reach every run that a tool starts, and the checkers do not use them."""

from __future__ import annotations

import sys
from collections import Counter
from pathlib import Path

import pytest

import minikafka as mk
from minikafka.lab import search
from minikafka.ruleset import NAMES, RuleError, RuleSet
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.viz.twins import twins
from tests.chaos.chaos import Chaos
from tests.chaos.schedules import DEFAULT_SWARM_SEEDS, invent_swarm

ACTS = (Act(3_000, "isolate", 1),)


def eager(high_watermark, log_end_offset, *others):
    """Commit without waiting for the followers."""
    return log_end_offset


EAGER = {"high_watermark": eager}


def shop(sim):
    sim.cluster(brokers=3, broker_session_timeout_ms=1_000, broker_heartbeat_interval_ms=300)
    sim.admin().create_topics([mk.NewTopic("orders", partitions=3, replication_factor=3)])
    producer = sim.producer()
    sim.arrivals(0.03, lambda: producer.send("orders", b"tea", partition=sim.now % 3))
    sim.run(8_000)


@pytest.fixture
def viz():
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka import viz

    return viz


@pytest.mark.slow
def test_a_theatre_keeps_its_rules_after_an_act_and_in_its_copied_line(viz):
    theatre = viz.Theatre(shop, rules=EAGER)
    theatre.play(ACTS)
    assert theatre.price.lost > 0
    assert "rules={'high_watermark': eager}" in repr(theatre)


def test_a_finished_run_cannot_get_other_rules(viz):
    sim = mk.Simulator(7)
    for finished in sim, sim.trace:
        with pytest.raises(TypeError, match="rules"):
            viz.Theatre(finished, rules=EAGER)


def test_a_theatre_does_not_hide_a_rule_error_that_an_act_causes(viz):
    def fails_when_gone(timeout_ms, is_gone):
        return -1 if is_gone else timeout_ms

    def story(sim):
        sim.cluster(brokers=3, fast_failover_enable=True)
        sim.run(2_000)

    theatre = viz.Theatre(story, rules={"max_silence_ms": fails_when_gone})
    with pytest.raises(RuleError, match="max_silence_ms"):
        theatre.act(Act(theatre.sim.now // 1_000 - 1_500, "kill", 1))


@pytest.mark.release
def test_each_side_may_have_its_own_rules(viz):
    both = viz.TwoTheatres(shop, {}, {}, acts=ACTS, rules=(None, EAGER))
    assert both.names == ["A (the default)", "B (high_watermark = eager)"]
    assert [price.lost > 0 for price in both.prices] == [False, True]
    assert "rules=({}, {'high_watermark': eager})" in both.call
    many = twins(shop, {}, {}, seeds=[7], acts=ACTS, rules=(None, EAGER))
    assert many.a.lost == [0] and many.b.lost[0] > 0
    same = twins(shop, {}, {}, seeds=[7], acts=ACTS, rules=EAGER)
    assert same.a.runs == same.b.runs == many.b.runs


@pytest.mark.parametrize(("name", "first"), [("Microscope", {}), ("GroupView", ())])
def test_other_widgets_take_rules(viz, name, first):
    with pytest.raises(RuleError, match="answers_fetch"):
        getattr(viz, name)(first, rules={"answers_fetch": lambda *given: "maybe"})


def test_the_fault_search_finds_a_wrong_rule_and_raises_a_rule_error():
    assert Chaos(1, rules=EAGER).outcome().startswith("WeakIsr:")
    with pytest.raises(RuleError, match="acknowledges"):
        Chaos(1, rules={"acknowledges": lambda *given: 1 / 0}).outcome()


@pytest.mark.slow
def test_a_users_search_finds_the_same_invariant_and_raises_a_rule_error():
    found = search(shop, rules=EAGER, seeds=20, workers=1)
    assert found.harm.kind == "lost" and " s. WeakIsr: broker-" in str(found)
    with pytest.raises(RuleError, match="acknowledges"):
        search(shop, rules={"acknowledges": lambda *given: 1 / 0})


def test_checkers_call_no_rule():
    callers = set()

    def watched(rule):
        def call(*given):
            frame = sys._getframe()
            while frame.f_code.co_name not in ("turn", "run_until", "outcome", "cluster"):
                callers.add((Path(frame.f_code.co_filename).stem, frame.f_code.co_name))
                frame = frame.f_back
            return rule(*given)

        return call

    setup, faults = invent_swarm(5)
    rules = {name: watched(getattr(RuleSet, name)) for name in NAMES}
    assert Chaos(5, faults, setup=setup, rules=rules).outcome() is None
    assert "partition" in {file for file, _ in callers}
    assert not [
        each for each in callers if {"invariants", "promises", "history", "check_records"} & {*each}
    ]


def test_the_swarm_tests_both_failovers_and_mostly_kafkas():
    def drawn(setup):
        names = "cluster.fast.failover.enable", "trusts.killed.logs"
        return tuple(setup.get(name) == "true" for name in names)

    counts = Counter(drawn(invent_swarm(seed)[0]) for seed in DEFAULT_SWARM_SEEDS)
    assert len(counts) == 4
    assert max(counts, key=counts.get) == (False, False)
