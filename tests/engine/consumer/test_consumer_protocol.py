"""Our consumer and Admin with group.protocol=consumer (KIP-848), in the simulator."""

from __future__ import annotations

from typing import Any

import pytest

import minikafka as mk
from minikafka.cli.groups import as_row, show_group
from minikafka.engine.admin.machine import CONTROLLER
from minikafka.engine.client.waiting import finish
from minikafka.engine.config import ConfigError
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest
from tests.engine.consumer.test_groups import Calls, Group
from tests.engine.group.world import consumer_times


class ConsumerGroup(Group):
    def __init__(self, brokers: int = 1) -> None:
        sim = self.sim = mk.Simulator(seed=7, bytes_on_wire=True)
        configs = {"offsets_topic_num_partitions": 1, **consumer_times(100, 5_000)}
        configs["default_replication_factor"] = brokers
        self.hosts = sim.cluster(brokers, **configs) if brokers > 1 else [sim.broker(**configs)]
        super().__init__(",".join(host.address or "" for host in self.hosts), sim)

    def consumer(self, **configs: Any) -> mk.Consumer:
        given = {"group_id": "g", "auto_offset_reset": "earliest", "group_protocol": "consumer"}
        self.members.append(self.sim.consumer(**{**given, **configs}))
        return self.members[-1]

    def settle(self, *shares: int) -> None:
        self.poll(until=lambda: self.shares() == list(shares))

    def deliver(self, count: int) -> None:
        """Send records and read them. No record may come twice."""
        total = len(self.read) + count
        self.send(count)
        self.poll(until=lambda: len(self.read) >= total)
        assert len({(each.partition, each.offset) for each in self.read}) == len(self.read)

    def described(self) -> Any:
        return self.admin.describe_consumer_groups("g")["g"]

    def set_group_version(self, level: int) -> int:
        update = FeatureUpdateKey("group.version", level, upgrade_type=1 if level else 2)
        body = UpdateFeaturesRequest(feature_updates=[update])
        code = finish(self.admin._call(CONTROLLER, body, lambda response: response.error_code))
        self.pause(1_000)
        return int(code)


@pytest.fixture
def group() -> ConsumerGroup:
    return ConsumerGroup()


def test_only_the_partitions_that_move_are_revoked(group: ConsumerGroup) -> None:
    calls = Calls()
    group.consumer().subscribe("t", **calls.listeners)
    group.deliver(8)
    group.member()
    group.settle(2, 2)
    group.deliver(8)
    group.members.pop().close()
    group.deliver(8)
    assert calls.seen == [
        ("on_assign", [0, 1, 2, 3]),
        ("on_revoke", [2, 3]),
        ("on_assign", []),
        ("on_assign", [2, 3]),
    ]


def test_a_busy_member_delays_only_its_own_partitions(group: ConsumerGroup) -> None:
    group.admin.create_partitions({"t": 6})
    group.member(), group.member()
    group.settle(3, 3)
    busy = group.members.pop()
    group.member()
    group.settle(2, 1)
    group.members.append(busy)
    group.settle(2, 2, 2)


def test_a_slow_program_loses_its_partitions_and_joins_again(group: ConsumerGroup) -> None:
    calls, slow = Calls(), group.consumer(max_poll_interval_ms=500)
    slow.subscribe("t", **calls.listeners)
    group.deliver(4)
    group.pause(600)
    assert group.described().state == "Empty"
    with pytest.raises(mk.CommitFailed, match=r"max\.poll\.interval\.ms"):
        slow.commit()
    group.poll(until=lambda: len(group.read) == 8)
    assert [name for name, _ in calls.seen] == ["on_assign", "on_lost", "on_assign"]


def test_the_groups_own_session_timeout_removes_an_isolated_member(group: ConsumerGroup) -> None:
    name = "consumer.session.timeout.ms"
    group.admin.alter_configs({("group", "g"): {name: 400}})
    assert group.admin.describe_configs([("group", "g")])["group", "g"][name].value == "400"
    calls = Calls()
    group.consumer(client_id="far").subscribe("t", **calls.listeners)
    group.settle(4)
    group.sim.cut("far", "broker-1")
    group.pause(500)
    assert group.described().state == "Empty"
    group.sim.heal()
    group.poll(until=lambda: len(calls.seen) == 3)
    assert [name for name, _ in calls.seen] == ["on_assign", "on_lost", "on_assign"]


def test_a_static_member_restarts_without_a_rebalance(group: ConsumerGroup) -> None:
    group.member(), group.member(group_instance_id="till")
    group.settle(2, 2)
    before = group.assignments(), group.described().group_epoch
    with pytest.raises(KafkaError, match="UNRELEASED_INSTANCE_ID"):
        group.member(group_instance_id="till").poll(1_000)
    group.members.pop(1).close()
    group.settle(2, 2)
    assert (group.assignments(), group.described().group_epoch) == before


def test_the_assignment_follows_topics_and_subscriptions(group: ConsumerGroup) -> None:
    consumer = group.member("t", "u", allow_auto_create_topics=False, metadata_max_age_ms=2_000)
    group.settle(4)
    group.admin.create_topics([mk.NewTopic("u", 2)])
    group.settle(6)
    consumer.subscribe(pattern="u.*")
    group.settle(2)
    group.admin.create_topics([mk.NewTopic("u2", 1)])
    group.settle(3)
    group.admin.delete_topics(["u"])
    group.settle(1)
    consumer.unsubscribe()
    consumer.subscribe("t")
    group.deliver(4)


@pytest.mark.slow
def test_the_broker_matches_a_subscription_pattern(group: ConsumerGroup) -> None:
    calls, consumer = Calls(), group.consumer()
    consumer.subscribe("t", **calls.listeners)
    group.deliver(4)
    consumer.subscribe(pattern=mk.SubscriptionPattern("t[[:digit:]]*"), **calls.listeners)
    group.admin.create_topics([mk.NewTopic("t2", 2), mk.NewTopic("tx", 1)])
    group.settle(6)
    group.deliver(4)
    assert consumer.subscription() == ["t", "t2"]
    revoked = [partitions for name, partitions in calls.seen if name == "on_revoke"]
    assert list(map(len, revoked)) == [4]  # the first assignment comes before the matches are known
    group.admin.delete_topics(["t2"])
    group.settle(4)
    group.poll(until=lambda: consumer.subscription() == ["t"])
    group.pause(2_000)
    assert "t2" not in group.admin.list_topics()  # the consumer has not created it again
    consumer.subscribe("tx")
    group.member("t")
    group.settle(1, 4)


def test_a_wrong_subscription_pattern_is_reported(group: ConsumerGroup) -> None:
    consumer, valid = group.consumer(), mk.SubscriptionPattern("t")
    for text in ("", "x" * 40_000, b"t"):
        with pytest.raises((TypeError, ValueError), match="SubscriptionPattern"):
            consumer.subscribe(pattern=mk.SubscriptionPattern(text))
    with pytest.raises(TypeError, match=r"subscribe\(pattern="):
        consumer.subscribe(valid)
    consumer.subscribe(pattern=mk.SubscriptionPattern("t("))
    with pytest.raises(KafkaError, match="INVALID_REGULAR_EXPRESSION"):
        consumer.poll(1_000)
    consumer.subscribe(pattern=valid)
    group.deliver(4)
    with pytest.raises(ValueError, match=r"needs group\.protocol = consumer"):
        group.consumer(group_protocol="classic").subscribe(pattern=valid)


def test_a_topic_that_is_created_again_is_read_from_its_beginning(group: ConsumerGroup) -> None:
    group.member(allow_auto_create_topics=False)
    group.deliver(8)
    group.admin.delete_topics(["t"])
    group.admin.create_topics([mk.NewTopic("t", 4)])
    group.read.clear()
    group.producer = group.sim.producer()
    group.pause(500)
    group.deliver(12)


def test_members_keep_their_partitions_when_the_coordinator_fails() -> None:
    group, calls = ConsumerGroup(brokers=3), Calls()
    group.consumer().subscribe("t", **calls.listeners)
    group.deliver(8)
    (offsets,) = group.admin.describe_topics(["__consumer_offsets"]).values()
    group.hosts[offsets.partitions[0].leader - 1].kill()
    group.member()
    group.settle(2, 2)
    group.deliver(8)
    assert [name for name, _ in calls.seen] == ["on_assign", "on_revoke", "on_assign"]


def test_group_version_switches_the_protocol_off_and_on() -> None:
    assert ConsumerGroup().set_group_version(0) == ErrorCode.INVALID_UPDATE_VERSION
    group = ConsumerGroup(brokers=3)
    assert group.set_group_version(0) == ErrorCode.NONE
    with pytest.raises(KafkaError, match=r"group\.version feature is 0.*group\.protocol = classic"):
        group.member().poll(5_000)
    assert group.set_group_version(1) == ErrorCode.NONE
    group.deliver(4)


def test_a_group_is_described_in_the_middle_of_an_upgrade(
    group: ConsumerGroup, capsys: pytest.CaptureFixture[str]
) -> None:
    group.member(group_protocol="classic", client_id="a")
    group.settle(4)
    group.member(client_id="b").poll(500)
    show_group(as_row(group.described(), []))
    head, old, new = capsys.readouterr().out.splitlines()
    assert head.startswith("group g  state Reconciling  assignor uniform  epoch 2  members 2")
    assert old.endswith("protocol classic  epoch 1  target t-0,t-1")
    assert new.endswith("protocol consumer  epoch 2  target t-2,t-3")


def test_the_member_chooses_among_the_assignors_of_the_broker(group: ConsumerGroup) -> None:
    with pytest.raises(KafkaError, match="only these assignors: uniform, range"):
        group.member(group_remote_assignor="sticky").poll(1_000)
    group.member(group_remote_assignor="range").poll(1_000)
    assert group.described().partition_assignor == "range"


def test_settings_of_the_other_protocol_are_refused(group: ConsumerGroup) -> None:
    for configs in (
        {"session_timeout_ms": 9_000},
        {"heartbeat_interval_ms": 100},
        {"partition_assignment_strategy": "range", "group_protocol": "CONSUMER"},
        {"group_remote_assignor": "range", "group_protocol": "classic"},
    ):
        with pytest.raises(ConfigError, match=r"cannot be used with group\.protocol"):
            group.consumer(**configs)
    with pytest.raises(ValueError, match=r"needs group\.protocol = classic"):
        group.member().enforce_rebalance()


def test_members_with_the_same_client_id_share_the_partitions(group: ConsumerGroup) -> None:
    members = [group.member(client_id="twin") for _ in range(4)]
    group.settle(1, 1, 1, 1)
    assert len({member.group_metadata().member_id for member in members}) == 4
    group.deliver(8)
