"""Partition assignors: readable example tables, and properties that hold for every group.

The properties are checked for groups of all shapes, generated from a seed:

    none missed   every subscribed partition has an owner
    none twice    ... and only one, who subscribes to its topic
    balance       no member could pass a partition to a member that has two fewer
    stickiness    partitions move only when necessary
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import product
from random import Random

import pytest

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.consumer.assignors import (
    ASSIGNORS,
    Assignment,
    Member,
    assign_cooperative_sticky,
    assign_range,
    assign_round_robin,
    assign_sticky,
    assignment_bytes,
    assignment_of,
    member_of,
    subscription,
)
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.messages.consumer_protocol import ConsumerProtocolSubscription, unpack

STICKY, COOPERATIVE = ASSIGNORS["sticky"], ASSIGNORS["cooperative-sticky"]


def told(assignment: Assignment) -> dict[str, str]:
    """The assignment in the module docstring's format: {"a": "t0 t2"}."""
    return {
        member: " ".join(f"{topic}{index}" for topic, index in partitions)
        for member, partitions in assignment.items()
    }


def tps(text: str) -> list[TopicPartition]:
    return [TopicPartition(word[:-1], int(word[-1])) for word in text.split()]


def again(members: Sequence[Member], assignment: Assignment, generation: int) -> list[Member]:
    """The members at the next rebalance, with their current assignments."""
    return [
        member._replace(owned=assignment[member.member_id], generation=generation)
        for member in members
    ]


# --- tables --------------------------------------------------------------------------------

COUNTS = {"t": 3, "u": 3}
A, B, C = (Member(name, ["t", "u"]) for name in "abc")


def test_the_table_in_the_text_is_right() -> None:
    assert told(assign_range(COUNTS, [A, B])) == {"a": "t0 t1 u0 u1", "b": "t2 u2"}
    assert told(assign_round_robin(COUNTS, [A, B])) == {"a": "t0 t2 u1", "b": "t1 u0 u2"}
    first = assign_sticky(COUNTS, [A, B])
    assert told(first) == {"a": "t0 t2 u1", "b": "t1 u0 u2"}
    three = [*again([A, B], first, 1), C]
    assert told(assign_sticky(COUNTS, three)) == {"a": "t0 u1", "b": "u0 u2", "c": "t1 t2"}
    assert told(assign_cooperative_sticky(COUNTS, three)) == {"a": "t0 u1", "b": "u0 u2", "c": ""}


@pytest.mark.parametrize(
    ("counts", "members", "by_range", "by_round_robin"),
    [
        ({"t": 1}, {"a": "t", "b": "t"}, {"a": "t0", "b": ""}, {"a": "t0", "b": ""}),
        ({"t": 0}, {"a": "t"}, {"a": ""}, {"a": ""}),
        ({}, {"a": "t"}, {"a": ""}, {"a": ""}),
        ({"t": 2}, {"a": ""}, {"a": ""}, {"a": ""}),
        (
            {"t": 5},
            {"a": "t", "b": "t", "c": "t"},
            {"a": "t0 t1", "b": "t2 t3", "c": "t4"},
            {"a": "t0 t3", "b": "t1 t4", "c": "t2"},
        ),
        (  # an example of Kafka's `RoundRobinAssignor`
            {"t": 1, "u": 2, "v": 3},
            {"a": "t", "b": "t u", "c": "t u v"},
            {"a": "t0", "b": "u0", "c": "u1 v0 v1 v2"},
            {"a": "t0", "b": "u0", "c": "u1 v0 v1 v2"},
        ),
    ],
)
def test_range_and_round_robin(
    counts: dict[str, int],
    members: dict[str, str],
    by_range: dict[str, str],
    by_round_robin: dict[str, str],
) -> None:
    group = [Member(name, topics.split()) for name, topics in members.items()]
    assert told(assign_range(counts, group)) == by_range
    assert told(assign_round_robin(counts, group)) == by_round_robin


# KIP-345: their ids change when they come back, their places must not.
def test_static_members_come_first_and_in_the_order_of_their_instances() -> None:
    group = [
        Member("a-dynamic", ["t"]),
        Member("z-1", ["t"], instance_id="2"),
        Member("z-2", ["t"], instance_id="1"),
    ]
    expected = {"z-2": "t0", "z-1": "t1", "a-dynamic": "t2"}
    assert told(assign_range({"t": 3}, group)) == expected


# KIP-792
def test_of_two_who_claim_a_partition_the_newer_generation_counts() -> None:
    old = Member("a", ["t"], tps("t0 t1"), generation=3)
    new = Member("b", ["t"], tps("t0"), generation=4)
    assert told(assign_sticky({"t": 2}, [old, new])) == {"a": "t1", "b": "t0"}


def test_two_claims_of_the_same_generation_cannot_both_be_right() -> None:
    group = [Member(name, ["t"], tps("t0"), generation=3) for name in "ab"]
    assert told(assign_sticky({"t": 1}, group)) == {"a": "t0", "b": ""}


def test_what_is_gone_or_no_longer_wanted_is_not_kept() -> None:
    group = [Member("a", ["t"], tps("t0 t1 u0"), 1), Member("b", ["u"], (), 1)]
    assert told(assign_sticky({"t": 1, "u": 1}, group)) == {"a": "t0", "b": "u0"}


def test_partitions_move_along_chains_where_members_read_different_topics() -> None:
    # a has three of t and c one of u: only b, who reads both, can pass one on.
    group = [
        Member("a", ["t"], tps("t0 t1 t2"), 1),
        Member("b", ["t", "u"], tps("u0 u1"), 1),
        Member("c", ["u"], tps("u2"), 1),
    ]
    assignment = assign_sticky({"t": 3, "u": 3}, group)
    assert [len(partitions) for partitions in assignment.values()] == [2, 2, 2]


def test_a_partition_moves_in_two_steps_when_members_cooperate() -> None:
    group = [A._replace(topics=["t"]), B._replace(topics=["t"])]
    alone = assign_cooperative_sticky({"t": 3}, group[:1])
    assert told(alone) == {"a": "t0 t1 t2"}
    group = again(group, {**alone, "b": []}, 1)
    first = assign_cooperative_sticky({"t": 3}, group)
    assert told(first) == {"a": "t0 t1", "b": ""}
    second = assign_cooperative_sticky({"t": 3}, again(group, first, 2))
    assert told(second) == {"a": "t0 t1", "b": "t2"}


# --- properties ----------------------------------------------------------------------------


def some_group(random: Random, *, equal: bool) -> tuple[dict[str, int], list[Member]]:
    topics = {f"t{n}": random.randrange(12) for n in range(random.randint(1, 5))}
    members = [
        Member(f"m{n:02}", sorted(random.sample(sorted(topics), random.randint(0, len(topics)))))
        for n in range(random.randint(1, 9))
    ]
    if equal:
        members = [member._replace(topics=sorted(topics)) for member in members]
    return topics, members


def check(counts: Mapping[str, int], members: Sequence[Member], assignment: Assignment) -> None:
    """Check that every partition is assigned exactly once, and only to a subscriber."""
    wanted = {topic for member in members for topic in member.topics}
    every = Counter(tp for partitions in assignment.values() for tp in partitions)
    assert every == {TopicPartition(t, n): 1 for t in wanted for n in range(counts[t])}
    assert assignment.keys() == {member.member_id for member in members}
    for member in members:
        assert {tp.topic for tp in assignment[member.member_id]} <= set(member.topics)


def spread(assignment: Assignment) -> int:
    sizes = [len(partitions) for partitions in assignment.values()]
    return max(sizes) - min(sizes)


@pytest.mark.parametrize("seed", range(40))
@pytest.mark.parametrize("name", ASSIGNORS)
def test_none_is_missed_and_none_has_two_readers(name: str, seed: int) -> None:
    counts, members = some_group(Random(seed), equal=seed % 2 == 0)
    assign = ASSIGNORS[name].assign
    assignment = assign(counts, members)
    check(counts, members, assignment)
    assert assign(counts, members[::-1]) == assignment  # whoever leads, and whoever came first


@pytest.mark.parametrize("seed", range(40))
def test_who_reads_the_same_gets_the_same_number(seed: int) -> None:
    counts, members = some_group(Random(seed), equal=True)
    assert spread(assign_round_robin(counts, members)) <= 1
    assert spread(assign_sticky(counts, members)) <= 1
    for topic in counts:
        by_range = assign_range({topic: counts[topic]}, members)
        assert spread(by_range) <= 1


@pytest.mark.parametrize("seed", range(40))
def test_sticky_is_as_even_as_can_be(seed: int) -> None:
    """Compares with every possible assignment, for groups small enough to enumerate."""
    random = Random(seed)
    counts = {topic: random.randrange(4) for topic in "tuv"}
    members = [
        Member(name, random.sample("tuv", random.randint(1, 3))) for name in "abc"[: 2 + seed % 2]
    ]
    partitions = [TopicPartition(t, n) for t, count in counts.items() for n in range(count)]
    readers = [[m.member_id for m in members if tp.topic in m.topics] for tp in partitions]
    best = min(
        sorted(Counter(dict.fromkeys("abc"[: len(members)], 0) | Counter(chosen)).values())[::-1]
        for chosen in product(*(each for each in readers if each))
    )
    assignment = assign_sticky(counts, members)
    assert sorted(map(len, assignment.values()), reverse=True) == best


@pytest.mark.parametrize("seed", range(60))
def test_nothing_moves_without_need(seed: int) -> None:
    """As members join and leave, each keeps as many partitions as an even share allows."""
    random = Random(seed)
    counts, members = some_group(random, equal=True)
    assignment = assign_sticky(counts, members)
    total = sum(counts.values())
    for generation in range(1, 6):
        members = again(members, assignment, generation)
        if random.random() < 0.5:
            members.append(Member(f"n{generation}", members[0].topics))
        elif len(members) > 1:
            members.pop(random.randrange(len(members)))
        assignment = assign_sticky(counts, members)
        check(counts, members, assignment)
        assert spread(assignment) <= 1
        share, with_one_more = divmod(total, len(members))
        sizes = sorted((len(member.owned) for member in members), reverse=True)
        may_keep = sum(
            min(size, share + (place < with_one_more)) for place, size in enumerate(sizes)
        )
        kept = sum(len({*member.owned} & {*assignment[member.member_id]}) for member in members)
        assert kept == may_keep


@pytest.mark.parametrize("seed", range(60))
def test_cooperation_ends_where_sticky_would_and_nobody_shares_on_the_way(seed: int) -> None:
    random = Random(seed)
    counts, members = some_group(random, equal=seed % 2 == 0)
    assignment: Assignment = {member.member_id: [] for member in members}
    for generation in range(1, 12):
        if generation in (4, 7):
            members.append(Member(f"n{generation}", sorted(counts)))
            assignment[f"n{generation}"] = []
        before = {tp: m for m, partitions in assignment.items() for tp in partitions}
        members = again(members, assignment, generation)
        assignment = assign_cooperative_sticky(counts, members)
        for member, partitions in assignment.items():
            assert all(before.get(tp, member) == member for tp in partitions)
        if generation in (3, 6, 11):
            check(counts, members, assignment)
            assert assign_sticky(counts, again(members, assignment, generation)) == assignment


# --- bytes ---------------------------------------------------------------------------------


@pytest.mark.parametrize("name", ASSIGNORS)
def test_a_member_is_what_it_said(name: str) -> None:
    assignor, owned = ASSIGNORS[name], tps("t0 t1 u0")
    data = subscription(assignor, ["t", "u"], owned, (5, owned))
    assert member_of(assignor, "m", "i", data) == Member("m", ["t", "u"], owned, 5, "i")


def test_what_other_clients_say_is_understood() -> None:
    # Version 0 without a word for the assignor (librdkafka), and one newer than any known.
    plain = bytes.fromhex("0000 00000001 0001 74 00000000")
    assert member_of(STICKY, "m", None, plain) == Member("m", ["t"], [])
    newer = bytes.fromhex("0009 00000001 0001 74 ffffffff 00000000 00000002 ffff 1234")
    assert member_of(COOPERATIVE, "m", None, newer) == Member("m", ["t"], [], 2)
    # Before version 2 a cooperative member told its generation in its own bytes (KIP-792).
    older = bytes.fromhex(
        "0001 00000001 0001 74 00000004 00000007 00000001 0001 74 00000001 00000002"
    )
    assert member_of(COOPERATIVE, "m", None, older) == Member("m", ["t"], tps("t2"), 7)
    for data in (b"", b"\0", b"\0\0\0", b"\0\1\0\0\0\1"):
        with pytest.raises(MalformedFrame):
            member_of(STICKY, "m", None, data)


# What Apache Kafka 4.3.1 writes, as the two classes of Java say it (`subscriptionUserData`).
@pytest.mark.parametrize(
    ("name", "generation", "user_data"),
    [
        ("range", 5, None),
        ("sticky", -1, None),
        ("sticky", 5, "00000001 0001 74 00000002 00000000 00000002 00000005"),
        ("cooperative-sticky", -1, "ffffffff"),
        ("cooperative-sticky", 5, "00000005"),
    ],
)
def test_the_bytes_for_the_assignor_are_those_of_java(
    name: str, generation: int, user_data: str | None
) -> None:
    data = subscription(ASSIGNORS[name], ["t"], [], (generation, tps("t0 t2")))
    said = unpack(ConsumerProtocolSubscription, data).user_data
    assert said == (None if user_data is None else bytes.fromhex(user_data))


def test_an_assignment_is_read_as_it_was_written() -> None:
    assert assignment_of(assignment_bytes(tps("t0 t2 u1"))) == tps("t0 t2 u1")
    assert assignment_of(b"") == []  # of a member that its leader does not know yet
