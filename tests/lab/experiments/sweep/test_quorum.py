"""`no_quorum_s` agrees with what the controllers and their clients see."""

from functools import partial

import pytest

import minikafka as mk
from minikafka.lab import sweep

pytestmark = pytest.mark.slow


def measured(story, seed=0):
    (row,) = sweep(story, {}, seeds=[seed], workers=1)
    return row


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("fault", ["kill", "crash", "pause", "isolate", "close"])
def test_the_outage_lasts_until_another_controller_leads(fault, seed):
    def story(sim):
        sim.cluster(brokers=1, controllers=3)
        old, began_us = sim.active_controller(), sim.now
        others = [each for each in sim.cluster_hosts() if each is not old]
        sim.call_later(0, partial(sim.isolate, old) if fault == "isolate" else getattr(old, fault))
        leads = []

        def look():
            if any(each.node.quorum.leader for each in others):
                leads.append(sim.now)
            else:
                sim.call_later(1, look)

        look()
        sim.run(10_000)
        return {"seen_s": (leads[0] - began_us) / 1e6}

    row = measured(story, seed)
    assert row["no_quorum_s"] == pytest.approx(row["seen_s"], abs=0.003)
    assert (row["no_quorum_s"] < 0.1) == (fault == "close")
    assert row["unavailable_s"] == 0


@pytest.mark.parametrize(("paused", "pause_ms"), [(1, 1_500), (2, 1_500), (2, 6_000)])
def test_an_administrator_waits_as_long_as_a_majority_is_missing(paused, pause_ms):
    def story(sim):
        _, *controllers = sim.cluster(brokers=1, controllers=3)
        admin = sim.admin()
        admin.create_topics([mk.NewTopic("first")])
        for follower in [each for each in controllers if each != sim.active_controller()][:paused]:
            follower.pause()
            sim.call_later(pause_ms, follower.resume)
        began_us = sim.now
        admin.alter_configs({("topic", "first"): {"retention.ms": "1000"}})
        waited_s = (sim.now - began_us) / 1e6
        sim.run(3_000)
        return {"waited_s": waited_s}

    row = measured(story)
    assert row["no_quorum_s"] == pytest.approx(row["waited_s"], abs=0.3)
    assert row["no_quorum_s"] >= pause_ms / 1_000 if paused == 2 else row["no_quorum_s"] == 0


def test_an_outage_that_is_not_over_has_no_length():
    def story(sim):
        _, first, second, _ = sim.cluster(brokers=1, controllers=3)
        first.kill()
        second.kill()
        sim.run(7_000)

    assert measured(story)["no_quorum_s"] == float("inf")


def test_a_restarted_leader_has_to_be_elected_again():
    def story(sim):
        sim.cluster(brokers=1, controllers=3)
        leader, began_us = sim.active_controller(), sim.now
        leader.kill()
        leader.restart()
        sim.run_until(lambda: any(each.node.quorum.leader for each in sim.cluster_hosts()))
        return {"seen_s": (sim.now - began_us) / 1e6}

    row = measured(story)
    assert row["no_quorum_s"] == pytest.approx(row["seen_s"], abs=0.003) and row["seen_s"] > 1


def test_a_dead_voter_that_was_removed_is_not_missed():
    def story(sim):
        _, *controllers = sim.cluster(brokers=1, controllers=4)
        first, second, _ = (each for each in controllers if each != sim.active_controller())
        admin = sim.admin()
        admin.update_features({"kraft.version": 1})
        sim.run(1_000)
        ids = {each.node_id: each.directory_id for each in admin.describe_quorum().replicas}
        first.kill()
        admin.remove_raft_voter(first.node_id, ids[first.node_id])
        second.kill()
        admin.create_topics([mk.NewTopic("orders")])  # two of three voters can commit
        sim.run(1_000)

    assert measured(story)["no_quorum_s"] == 0
