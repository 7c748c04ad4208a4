"""Each story runs with our rules, and with wrong ones."""

import pytest

import minikafka as mk

from .shop import Shop, harm_of


def failover_ms(shop):
    """Kill the leader. Returns how long it takes until another broker leads."""
    seen, began = len(shop.sim.trace.of("leads")), shop.sim.now
    shop.broker(1).kill()
    shop.sim.run(20_000)
    leads = [event for event in shop.sim.trace.of("leads")[seen:] if event.what["topic"] == "t"]
    return (leads[0].time - began) / 1_000 if leads else None


def test_max_silence_ms_without_a_limit_leaves_the_partition_offline():
    assert failover_ms(Shop({}, fast_failover_enable=True)) < 100
    assert failover_ms(Shop({"max_silence_ms": lambda *given: float("inf")})) is None


def test_a_shorter_silence_for_a_dead_process_is_carried_out():
    def patient(timeout_ms, is_gone):
        return timeout_ms / 2 if is_gone else timeout_ms

    shop = Shop({"max_silence_ms": patient}, fast_failover_enable=True)
    assert 2_500 <= failover_ms(shop) <= 4_600


@pytest.mark.sample(where=lambda seed: seed < 2)
@pytest.mark.parametrize("controllers", [0, 1])
@pytest.mark.parametrize("seed", range(6))
def test_kafkas_timing_replaces_a_killed_leader_after_7_to_13_seconds(seed, controllers):
    """Without a dedicated controller, the killed broker is the active one in some of the seeds."""
    shop = Shop({}, controllers, seed=seed)
    shop.sim.run(300 * seed)
    assert 7_000 <= failover_ms(shop) <= 13_000


def test_eligible_replicas_that_are_forgotten_lose_a_record():
    assert harm_of("the last replica standing") == "lost"


def test_next_leader_from_outside_the_isr_loses_a_record():
    def story(rules):
        shop = Shop(rules)
        shop.cut("broker-2", "broker-1")
        shop.write(b"tea", wait_ms=5_000)
        shop.broker(1).kill()
        shop.sim.run(12_000)
        return shop.lost()

    def anyone(preferences, alive, isr, eligible, last_leader, allows_unclean):
        return alive[0] if alive else None

    assert story({}) == []
    assert story({"next_leader": anyone}) == [b"tea"]


def test_a_controller_that_allows_no_silence_does_not_ask_every_microsecond():
    limits_ms = [9_000]

    def fickle(timeout_ms, is_gone):
        limits_ms.append(limits_ms[-1])
        assert len(limits_ms) < 50_000
        return limits_ms[-1]

    shop = Shop({"max_silence_ms": fickle})
    limits_ms.append(0)
    shop.sim.run(9_000)


def test_a_generator_of_eligible_replicas_is_refused():
    """The check would use it up, and the controller would see no replica."""
    with pytest.raises(mk.RuleError, match="must return a collection"):
        Shop({"eligible_replicas": lambda *given: (each for each in ())}).elect(3, 2, 1)
