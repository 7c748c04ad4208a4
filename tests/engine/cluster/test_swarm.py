"""The swarm search, and the shrunk stories of the bugs that it has found.

tests/release/test_chaos.py checks that the search would find those bugs again.
"""

from pathlib import Path
from random import Random

import pytest

from minikafka.engine.producer.producer import Producer
from minikafka.wire.errors import ErrorCode, KafkaError
from tests.chaos import chaos
from tests.chaos.chaos import Chaos
from tests.chaos.schedules import (
    DEFAULT_SWARM_SEEDS,
    MEMBERSHIP_SEED,
    SECURITY_SEED,
    STEPS,
    TRANSACTION_SEED,
    Fault,
    invent_swarm,
    read_schedule,
    schedule_text,
)
from tests.engine.cluster import bugs

STORIES = Path(__file__).parents[2] / "scenarios/chaos"


def of_file(name):
    setup, faults = read_schedule((STORIES / f"{name}.txt").read_text(encoding="utf-8"))
    return Chaos(int(setup["seed"]), faults, setup=setup)


def of_seed(seed):
    setup, faults = invent_swarm(seed)
    return Chaos(seed, faults, setup=setup)


@pytest.mark.slow
@pytest.mark.sample(where=lambda seed: seed in (0, 1, TRANSACTION_SEED))
@pytest.mark.search("seed", DEFAULT_SWARM_SEEDS, weight=16)
def test_a_cluster_survives(seed):
    assert of_seed(seed).outcome() is None, f"make chaos ARGS='--swarm --seeds {seed}'"


@pytest.mark.release
@pytest.mark.search("seed", range(4), weight=4)
def test_a_cluster_without_logins_survives(seed):
    """Only low seeds have no logins, or let offsets expire. A hunt's own seeds are all high."""
    test_a_cluster_survives(Random(seed).randrange(SECURITY_SEED))


@pytest.mark.slow
def test_a_replica_that_is_neither_in_sync_nor_eligible_need_not_report_a_loss():
    assert of_seed(2298).outcome() is None


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(path.stem for path in STORIES.glob("*.txt")))
def test_a_shrunk_story_passes(name):
    assert of_file(name).outcome() is None


@pytest.mark.sample(where=lambda name: name in ("unnoticed_gap", "epoch_not_raised"))
@pytest.mark.parametrize(("name", "check"), bugs.FOUND_AS.items())
def test_a_shrunk_story_fails_with_its_bug(name, check, monkeypatch):
    getattr(bugs, name)(monkeypatch)
    monkeypatch.setattr(chaos, "RECOVERY_MS", 50_000)
    assert of_file(name).outcome().startswith(f"{check}:")


def test_stories_can_be_printed_and_read_and_use_every_step():
    used = set()
    firsts = TRANSACTION_SEED, MEMBERSHIP_SEED
    for seed in (*range(200), *(first + each for first in firsts for each in range(20))):
        setup, faults = invent_swarm(seed)
        assert read_schedule(schedule_text(setup, faults)) == (setup, faults)
        used |= {each.what for each in faults}
    assert used == STEPS.keys()


@pytest.mark.slow
def test_the_same_seed_gives_the_same_run():
    def play():
        run = of_seed(5)
        run.play()
        return run.sim.now, run.sim.count, run.history.polled

    assert play() == play()


def test_a_run_without_acknowledged_records_fails(monkeypatch):
    def refuse(*arguments, **keywords):
        raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)

    monkeypatch.setattr(Producer, "send", refuse)
    assert Chaos(1, []).outcome() == "Progress: no record was acknowledged"


def test_a_majority_must_work_while_a_node_stays_down(monkeypatch):
    monkeypatch.setattr(
        "minikafka.engine.controller.brokers.FENCE", 0
    )  # a fenced broker stays in service
    monkeypatch.setattr(
        "minikafka.engine.controller.elections.Plan.stop", lambda self, broker_id: None
    )
    monkeypatch.setattr(chaos, "RECOVERY_MS", 20_000)
    outcome = Chaos(1, [Fault.parse("500 pause @leader for 60000")]).outcome()
    assert outcome.startswith("MajorityProgress: without broker-")
