"""Each story runs with our rules, and with wrong ones. Several of those were once Kafka's."""

import pytest

from minikafka import Link
from minikafka.lab.museum import compare_offsets, one_step

from .shop import Shop, harm_of

pytestmark = pytest.mark.slow


def leader_dies_alone(rules):
    shop = Shop(rules)
    shop.write(b"tea")
    shop.cut("broker-1", "broker-2", "broker-3")
    shop.write(b"jam")
    shop.broker(1).kill()
    shop.sim.run(5_000)
    return shop


def test_high_watermark_at_the_log_end_loses_a_record():
    def hasty(high_watermark, log_end_offset, follower_end_offsets, isr, joining, min_isr):
        return log_end_offset

    assert leader_dies_alone({}).lost() == []
    assert leader_dies_alone({"high_watermark": hasty}).lost() == [b"jam"]


def test_stays_in_sync_for_ever_blocks_the_producer():
    def story(rules):
        shop = Shop(rules)
        shop.cut("broker-3", "broker-1")
        shop.write(b"tea", wait_ms=10_000)
        return shop.acknowledged

    assert story({}) == [b"tea"]
    assert story({"stays_in_sync": lambda *given: True}) == []


def test_joins_isr_too_early_elects_an_incomplete_replica():
    def story(rules):
        shop = Shop(rules, replica_fetch_max_bytes=1)
        shop.broker(2).close()
        shop.write(*(b"%d" % number for number in range(100)))
        shop.sim.network.set_link("broker-1", "broker-2", Link(latency_us=50_000))
        shop.broker(2).restart()
        shop.sim.run(1_500)
        shop.broker(1).kill()
        shop.sim.run(11_000)
        return shop.lost()

    assert story({}) == []
    assert b"99" in story({"joins_isr": lambda *given: True})


def test_offset_to_follow_from_at_the_high_watermark_loses_a_record():
    assert harm_of("truncation to the high watermark") == "lost"


def logs_after_three_leaders(rules):
    """Brokers 1 and 2 write different records at offset 1, in unclean elections."""
    shop = Shop(rules, min_insync_replicas=1, topic={"unclean.leader.election.enable": "true"})
    shop.elect(1, 2)
    shop.write(b"tea")
    for leader, other, value in (1, 2, b"jam"), (2, 1, b"bun"), (1, 2, b"pie"):
        shop.broker(other).kill()
        if not shop.broker(leader).alive:
            shop.broker(leader).restart()
        shop.sim.run(11_000)
        shop.write(value, enable_idempotence=False)
    shop.broker(2).restart()
    shop.sim.run(11_000)
    at_leader = shop.read()
    shop.broker(1).kill()
    shop.sim.run(11_000)
    return at_leader, shop.read()


def test_has_diverged_by_offset_alone_leaves_different_logs():
    assert harm_of("one-step truncation") == "ConsistentCommittedData"
    agreed = [b"tea", b"jam", b"pie"]
    assert logs_after_three_leaders({}) == (agreed, agreed)
    wrong = logs_after_three_leaders({"has_diverged": compare_offsets})
    assert wrong == (agreed, [b"tea", b"bun", b"pie"])


def test_truncation_offset_in_one_step_keeps_a_follower_out():
    assert logs_after_three_leaders({"truncation_offset": one_step})[1] == [b"tea", b"bun"]
