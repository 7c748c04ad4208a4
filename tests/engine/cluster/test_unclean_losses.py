"""The fault search allows the loss that Kafka allows, and no other."""

import pytest

from minikafka.engine.broker import member
from minikafka.lab import museum
from minikafka.lab.experiments.search.search import judge
from tests.chaos.chaos import Chaos
from tests.chaos.schedules import read_schedule
from tests.engine.cluster.test_swarm import STORIES, of_seed

pytestmark = pytest.mark.slow


def story(old="", new="", rules=None):
    text = (STORIES / "trusted_after_kill.txt").read_text(encoding="utf-8")
    setup, faults = read_schedule(text.replace(old, new))
    return Chaos(1, faults, setup=setup, rules=rules)


def test_only_the_offsets_that_the_last_leader_lacks_are_given_up():
    run = story()
    assert run.outcome() is None and not run.invariants.unprotected
    history = run.history
    lost = {
        (tp, offset)
        for tp, records in history.acknowledged.items()
        for offset, record in records
        if history.replicas[tp]["broker-2"].get(offset) != record
    }
    assert lost == {(tp, offset) for tp in history.acknowledged for offset in history.given_up[tp]}
    tp = next(tp for tp, _ in sorted(lost) if (tp, 0) not in lost)
    for log in history.replicas[tp].values():
        del log[min(history.given_up[tp]) - 1]
    assert next(history.anomalies()).startswith("lost-write")


@pytest.mark.parametrize(
    "change",
    [
        ("kill broker", "stop broker"),
        ("kill broker", "pause broker"),
        ("power", "kill"),
        ("seed = 1", "trusts.killed.logs = true"),
    ],
    ids=str,
)
def test_nothing_is_given_up_without_a_kill_a_lost_end_and_distrust(change):
    run = story(*change)
    assert run.outcome() is None
    assert not run.invariants.losses and not run.invariants.unprotected


def test_the_last_leader_must_wait_until_the_killed_replica_has_returned():
    run = story(rules={"eligible_replicas": museum.nobody_is_eligible})
    assert run.outcome().startswith("StrongIsr")


def test_a_replica_that_has_stopped_cleanly_must_save_the_records(monkeypatch):
    monkeypatch.setattr(member, "read_previous_epoch", lambda files: -1)
    assert story("kill", "stop").outcome().startswith("StrongIsr")


def test_no_replica_but_the_last_leader_may_lose_records():
    def broker_3(preferences, alive, isr, eligible, last_leader, allows_unclean):
        return next((each for each in alive if each in (isr or eligible or [3])), None)

    assert story(rules={"next_leader": broker_3}).outcome().startswith("StrongIsr")


@pytest.mark.parametrize(
    "seed",
    [3971, 5478, 6702, 6852],
    ids=["retention", "a gap in its log", "a new disk", "compaction"],
)
def test_the_replicas_may_recover_from_a_last_leader_with(seed):
    assert of_seed(seed).outcome() is None


@pytest.mark.release
def test_a_users_search_reports_the_loss_that_kafka_allows():
    exhibit = museum.EXHIBITS["the last replica standing"]
    killing = [act.replace("pause", "kill").replace("resume", "restart") for act in exhibit.acts]
    assert judge(exhibit.story, acts=killing).harm.kind == "lost"
    assert exhibit.search(rules={}, workers=1).harm.kind == "lost"
    assert not judge(exhibit.story, acts=[act.replace("power off", "kill") for act in killing])
