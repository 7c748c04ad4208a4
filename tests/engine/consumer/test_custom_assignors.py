"""Assignors that a program supplies."""

from types import SimpleNamespace

import pytest

import minikafka as mk
from minikafka.engine.consumer.assignors import ASSIGNORS, assign_cooperative_sticky, assign_range


def last_takes_all(counts, members):
    last = max(members, key=lambda member: member.member_id)
    return {last.member_id: [(t, index) for t in last.topics for index in range(counts[t])]}


@pytest.fixture
def sim():
    sim = mk.Simulator(7)
    sim.broker(offsets_topic_num_partitions=1)
    sim.admin().create_topics([mk.NewTopic("t", 4), mk.NewTopic("u", 1)])
    return sim


def member(sim, strategy, **listeners):
    consumer = sim.consumer(group_id="g", partition_assignment_strategy=strategy)
    consumer.subscribe("t", **listeners)
    return consumer


def shares(*consumers):
    for consumer in consumers * 20:
        consumer.poll(250)
    return [len(consumer.assignment()) for consumer in consumers]


@pytest.mark.parametrize(
    "strategy",
    [
        last_takes_all,
        [last_takes_all, "org.apache.kafka.clients.consumer.RangeAssignor"],
        SimpleNamespace(name="last_takes_all", assign=last_takes_all),
        ASSIGNORS["range"]._replace(name="last_takes_all", assign=last_takes_all),
    ],
)
def test_members_agree_on_an_assignor_by_its_name(sim, strategy):
    assert shares(member(sim, strategy), member(sim, [last_takes_all])) == [0, 4]


def test_a_group_falls_back_to_an_assignor_that_all_members_have(sim):
    assert shares(member(sim, [last_takes_all, "range"]), member(sim, "range")) == [2, 2]


def test_with_a_cooperative_assignor_members_give_up_only_what_moves(sim):
    mine = SimpleNamespace(name="mine", assign=assign_cooperative_sticky, is_cooperative=True)
    revoked = []
    first = member(sim, mine, on_revoke=revoked.extend)
    assert shares(first) == [4]
    assert shares(first, member(sim, mine)) == [2, 2]
    assert len(revoked) == 2


def test_a_cooperative_assignor_must_wait_for_the_owner(sim):
    mine = SimpleNamespace(name="mine", assign=assign_range, is_cooperative=True)
    first = member(sim, mine)
    shares(first)
    with pytest.raises(mk.KafkaError, match="gets t-2 before its owner has given it up"):
        shares(first, member(sim, mine))


@pytest.mark.parametrize(
    ("result", "message"),
    [
        (lambda me: 1 / 0, "raised ZeroDivisionError"),
        (lambda me: {me: (("t", 1 // n) for n in [0])}, "raised ZeroDivisionError"),
        (lambda me: None, "must map member ids to lists"),
        (lambda me: {"nobody": []}, "'nobody' is not a member id"),
        (lambda me: {me: [0, 1]}, "returned an invalid assignment"),
        (lambda me: {me: [("t", -1)]}, "returned an invalid assignment"),
        (lambda me: {me: [("t", 4)]}, "t-4 does not exist"),
        (lambda me: {me: [("u", 0)]}, "gets u-0, but does not subscribe"),
        (lambda me: {me: [("t", 0), ("t", 0)]}, "t-0 is assigned twice"),
    ],
)
def test_poll_reports_a_wrong_result_and_the_others_carry_on(sim, result, message):
    def wrong(counts, members):
        return result(members[0].member_id)

    leader = member(sim, [wrong, "range"])
    with pytest.raises(mk.KafkaError, match=f"the assignor wrong .*{message}"):
        shares(leader)
    assert shares(member(sim, "range")) == [4]
    leader.close()


@pytest.mark.parametrize(
    ("configs", "message"),
    [
        ({"partition_assignment_strategy": [lambda counts, members: {}]}, "defined with def"),
        ({"partition_assignment_strategy": [SimpleNamespace(name="x")]}, "name and assign"),
        ({"partition_assignment_strategy": [SimpleNamespace]}, "an instance"),
        ({"partition_assignment_strategy": [last_takes_all] * 2}, "its own name"),
        ({"partition_assignment_strategy": [last_takes_all, "rnage"]}, "one or more of range"),
        (
            {"partition.assignment.strategy": last_takes_all, "group_protocol": "consumer"},
            "cannot be used with group.protocol = consumer",
        ),
    ],
)
def test_an_unusable_assignor_is_a_config_error(sim, configs, message):
    with pytest.raises(mk.ConfigError, match=message):
        sim.consumer(group_id="g", **configs)
