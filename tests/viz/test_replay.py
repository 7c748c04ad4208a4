"""Runs with a fault injected at a given instant, and the strings that reopen them."""

from __future__ import annotations

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.simulator.replay.fault_phrases import ACTS, FOR_LINKS, FOR_MESSAGES, Act
from minikafka.simulator.replay.stories import play
from minikafka.simulator.simulator import Simulator
from minikafka.viz.replay import Take, failover, name_of, replay


def short(sim: Simulator) -> None:
    """A cluster that does nothing for three seconds."""
    sim.cluster(brokers=3)
    sim.run(3_000)


def racked(sim: Simulator) -> None:
    sim.cluster(brokers=3, racks=["east", "west", "east"])
    sim.admin().create_topics([NewTopic("t", 2, 3)])
    sim.run(3_000)


def test_an_act_changes_nothing_before_it() -> None:
    at_us = 2_500_000
    runs = [play(short, 7, acts) for acts in ((), [Act(2_500, "kill", 2)])]
    before = [[e[:4] for e in sim.trace or () if e.time < at_us] for sim in runs]
    after = [[e[:4] for e in sim.trace or () if e.time >= at_us] for sim in runs]
    assert before[0] == before[1]
    assert after[0] != after[1]


@pytest.mark.slow
@pytest.mark.parametrize("what", ACTS)
def test_a_token_opens_the_same_moment(what: str) -> None:
    take = Take(name_of(racked), 3, (Act(2_500, what, 1, 2), Act(2_900, "mend", 1)), 3_000)
    assert Take.parse(str(take)) == take
    if what in FOR_MESSAGES:
        with pytest.raises(ValueError, match="not in flight"):
            replay(str(take))
        return
    sim, again = replay(str(take)), play(racked, 3, take.acts, 3_000)
    assert sim.now == 3_000_000
    assert sim.trace is not None and again.trace is not None
    assert list(sim.trace.lines()) == list(again.trace.lines())


def test_a_story_is_found_by_its_name() -> None:
    assert name_of(failover) == "failover"
    assert name_of(short).endswith("test_replay:short")


@pytest.mark.parametrize(
    ("token", "wrong"),
    [
        ("", "is not a valid token"),
        ("failover", "is not a valid token"),
        ("failover.7.100.5000x3", "'5000x3' is not an act"),
        ("failover.7.100.5000k", "'5000k' is not an act"),
        ("nothing.7.100", "no story 'nothing'; use failover"),
        ("no.such:story.7.100", "no story 'no.such:story'"),
    ],
)
def test_a_token_that_means_nothing_is_refused(token: str, wrong: str) -> None:
    with pytest.raises(ValueError, match=wrong.replace("?", r"\?")):
        replay(token)


@pytest.mark.slow
def test_acts_on_brokers_that_are_not_there_do_nothing() -> None:
    def lines(*acts: Act) -> list[str]:
        trace = play(short, 1, acts).trace
        assert trace is not None
        return list(trace.lines())

    absent = [act for what in ACTS if (act := Act(2_500, what, 9, 8)).nodes]
    absent += [Act(2_500, what, 1, 9) for what in FOR_LINKS]
    assert len(absent) == 14
    assert lines(*absent) == lines()
    assert lines(Act(2_500, "cut", 1, 2)) != lines()


@pytest.mark.slow
@pytest.mark.parametrize("leaves", ["kill", "pause"])
def test_aligned_controllers_split_the_vote_until_they_are_spread(leaves: str) -> None:
    def elections(*acts: Act) -> list[tuple[str, int]]:
        trace = play(failover, 7, [Act(4_000, "align"), Act(5_000, leaves, 2), *acts]).trace
        roles = [e for e in trace or () if e.kind == "quorum_role" and e.time > 5_000_000]
        return [(e.what["role"], e.what["epoch"]) for e in roles
                if e.what["role"] in ("Candidate", "Leader")]  # fmt: skip

    assert elections()[:4] == [
        ("Candidate", 2),
        ("Candidate", 2),
        ("Candidate", 3),
        ("Candidate", 3),
    ]
    assert ("Leader", 2) not in elections() and ("Leader", 3) not in elections()
    assert elections(Act(8_500, "spread"))[-2:] == [("Candidate", 3), ("Leader", 3)]


@pytest.mark.slow
def test_a_controller_that_restarts_stays_aligned() -> None:
    acts = [
        Act(4_000, "align"),
        Act(4_500, "kill", 2),
        Act(5_500, "mend", 2),
        Act(7_000, "kill", 1),
    ]
    trace = play(failover, 7, acts).trace
    assert trace is not None
    times = [e.time for e in trace.of("quorum_role") if e.time > 7_000_000
             and e.what["role"] == "Candidate"]  # fmt: skip
    assert len(times) > 2 and not any(time % 1_000_000 for time in times)


def test_a_replay_stops_at_a_given_moment() -> None:
    assert not play(short, 7, ["2.5 s: kill broker-2"]).broker_hosts()[1].alive
    assert replay("short.7.100.2500k2", short, at_ms=2_500.2).now == 2_501_000
    with pytest.raises(ValueError, match="at_ms must be a number"):
        replay("short.7.100", short, at_ms=-1)
