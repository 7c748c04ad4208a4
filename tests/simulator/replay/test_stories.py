"""Stories that are played with acts."""

from __future__ import annotations

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.simulator.programs.loop_guard import Deadlock
from minikafka.simulator.replay.fault_phrases import FOR_LINKS, FOR_MESSAGES, LETTERS, Act
from minikafka.simulator.replay.stories import check_acts, play
from minikafka.simulator.simulator import Simulator
from minikafka.viz.theatre.stories import failover

ON_A_CLUSTER = [what for what in LETTERS if what not in ("stop", "widen")]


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
@pytest.mark.parametrize("what", ON_A_CLUSTER)
def test_an_act_gives_the_same_run_in_its_short_form(what: str) -> None:
    acts = [Act(2_500, what, 1, 2), Act(2_900, "mend", 1)]
    sim, again = (play(racked, 3, each, 3_000) for each in (acts, map(str, acts)))
    if what in FOR_MESSAGES:
        with pytest.raises(ValueError, match="not in flight"):
            check_acts(acts, sim)
    else:
        check_acts(acts, sim)
    assert sim.now == 3_000_000
    assert list(sim.trace.lines()) == list(again.trace.lines())


@pytest.mark.slow
def test_acts_on_brokers_that_are_not_there_do_nothing() -> None:
    def lines(*acts: Act) -> list[str]:
        trace = play(short, 1, acts).trace
        assert trace is not None
        return list(trace.lines())

    absent = [act for what in ON_A_CLUSTER if (act := Act(2_500, what, 9, 8)).nodes]
    absent += [Act(2_500, what, 1, 9) for what in FOR_LINKS]
    assert len(absent) == 18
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


def test_a_story_stops_at_a_given_moment() -> None:
    sim = play(short, 7, ["2.5 s: kill broker-2"], at_ms=2_501)
    assert sim.now == 2_501_000 and not sim.broker_hosts()[1].alive


def test_acts_that_keep_the_cluster_from_starting_end_the_run(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("minikafka.simulator.simulator.MAX_START_MS", 5_000)
    with pytest.raises(Deadlock, match="the cluster has not started"):
        play(short, 7, ["1 ms: isolate broker-1", "1 ms: isolate broker-2"])
