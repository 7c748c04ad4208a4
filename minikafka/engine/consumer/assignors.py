"""The four assignors, which divide a group's partitions among its members.

      members a, b subscribe to t (3 partitions) and u (3 partitions)

                            a            b
      range                 t0 t1 u0 u1  t2 u2      topic by topic, neighbours stay together
      roundrobin            t0 t2 u1     t1 u0 u2   each member in turn
      sticky                t0 t2 u1     t1 u0 u2   balanced, with few later moves

      then c joins
      sticky                t0 u1        u0 u2      c: t1 t2      two partitions move
      cooperative-sticky    t0 u1        u0 u2      c: nothing yet, as a and b still read them

An assignor is a pure function. The coordinator chooses one that all members support, and the group
leader calls it. A program can add its own (custom_assignors.py).

**Sticky** looks for the most balanced assignment that is close to the previous one. Each member
keeps its partitions, and free partitions go to the members that have the fewest. Then partitions
move along chains: a gives one to b, and b gives another one to c. This continues while the last
member of a chain has at least two fewer partitions than the first. Without such a chain, the
assignment is as even as possible (Harvey et al., "Semi-matchings for bipartite graphs and load
balancing", 2003). Kafka moves partitions only directly, so it can miss a balanced assignment if
members read different topics.

**Cooperative** (KIP-429): moving a partition takes two rebalances. The old owner gives it up in the
first, and the new owner receives it in the second. Members keep reading all other partitions.

Members exchange subscriptions and assignments in Kafka's format, so a group can mix different
client libraries.

Not done: assigning partitions by rack (KIP-881), and user data for custom assignors.

Sources: `RangeAssignor`, `RoundRobinAssignor`, `AbstractStickyAssignor`, KIP-54, KIP-429, KIP-792.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from minikafka.engine.client.arguments import TopicPartition
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.messages import common
from minikafka.wire.messages.consumer_protocol import (
    ConsumerProtocolAssignment,
    ConsumerProtocolSubscription,
    TopicPartitions,
    pack,
    unpack,
)
from minikafka.wire.schema import Message, decode, encode
from minikafka.wire.types import array, int32, joined

NO_GENERATION = -1


class Member(NamedTuple):
    """What an assignor knows about a member. `owned` was assigned to it in `generation`."""

    member_id: str
    topics: Sequence[str]
    owned: Sequence[TopicPartition] = ()
    generation: int = NO_GENERATION
    instance_id: str | None = None


Assignment = dict[str, list[TopicPartition]]
"""Partitions by member id."""
Assign = Callable[[Mapping[str, int], Sequence[Member]], Assignment]
"""An assignor takes each topic's partition count and the members."""


def assign_range(
    counts: Mapping[str, int], members: Sequence[Member], rules: RuleSet = OUR_RULES
) -> Assignment:
    """Divide each topic separately among its readers."""
    assignment: Assignment = {member.member_id: [] for member in members}
    for topic, readers in _readers(members).items():
        shares = rules.range_assignment(counts.get(topic, 0), len(readers))
        for reader, share in zip(readers, shares, strict=True):
            assignment[reader] += [TopicPartition(topic, index) for index in share]
    return assignment


def assign_round_robin(counts: Mapping[str, int], members: Sequence[Member]) -> Assignment:
    """Give each partition, in order, to the next member that reads its topic."""
    assignment: Assignment = {member.member_id: [] for member in members}
    queue = [member.member_id for member in _in_order(members)]
    for topic, readers in _readers(members).items():
        for tp in _partitions(counts, topic):
            chosen = next(place for place, reader in enumerate(queue) if reader in readers)
            assignment[queue[chosen]].append(tp)
            queue = queue[chosen + 1 :] + queue[: chosen + 1]
    return assignment


def assign_sticky(counts: Mapping[str, int], members: Sequence[Member]) -> Assignment:
    """Divide the partitions evenly, and move as few of them as possible."""
    readers = _readers(members)
    assignment = _kept(counts, members)
    taken = {tp for owned in assignment.values() for tp in owned}
    # Begin with the topics that few members read, since these leave the least choice.
    for topic in sorted(readers, key=lambda topic: (len(readers[topic]), topic)):
        for tp in _partitions(counts, topic):
            if tp not in taken:
                least = min(readers[topic], key=lambda reader: len(assignment[reader]))
                assignment[least].append(tp)
    while _maybe_balance(assignment, readers):
        pass
    return {reader: sorted(owned) for reader, owned in assignment.items()}


def assign_cooperative_sticky(counts: Mapping[str, int], members: Sequence[Member]) -> Assignment:
    """Like `assign_sticky`, but withholds partitions that another member still owns."""
    owned = {member.member_id: set(member.owned) for member in members}
    every = set().union(*owned.values())
    return {
        reader: [tp for tp in given if tp in owned[reader] or tp not in every]
        for reader, given in assign_sticky(counts, members).items()
    }


def _in_order(members: Iterable[Member]) -> list[Member]:
    """Static members come first, by instance id, so that they keep their places after a restart."""
    return sorted(members, key=lambda m: (m.instance_id is None, m.instance_id or "", m.member_id))


def _readers(members: Iterable[Member]) -> dict[str, list[str]]:
    """The ids of the members that read each topic. Topics are in alphabetical order."""
    readers: dict[str, list[str]] = {}
    for member in _in_order(members):
        for topic in dict.fromkeys(member.topics):
            readers.setdefault(topic, []).append(member.member_id)
    return dict(sorted(readers.items()))


def _partitions(counts: Mapping[str, int], topic: str) -> list[TopicPartition]:
    return [TopicPartition(topic, index) for index in range(counts.get(topic, 0))]


def _kept(counts: Mapping[str, int], members: Sequence[Member]) -> Assignment:
    """Each member keeps the partitions that it owned, if it still subscribes to their topics.

    A returning member may claim a partition that has a new owner. The claim with the newer
    generation wins. Two claims from the same generation are both ignored (KIP-792).
    """
    claims: dict[TopicPartition, tuple[int, str | None]] = {}
    for member in _in_order(members):
        for tp in dict.fromkeys(member.owned):
            if tp.topic in member.topics and tp.partition < counts.get(tp.topic, 0):
                newest, _ = claims.get(tp, (NO_GENERATION - 1, None))
                if member.generation > newest:
                    claims[tp] = member.generation, member.member_id
                elif member.generation == newest:
                    claims[tp] = newest, None
    kept: Assignment = {member.member_id: [] for member in _in_order(members)}
    for tp, (_, owner) in claims.items():
        if owner is not None:
            kept[owner].append(tp)
    return kept


def _maybe_balance(assignment: Assignment, readers: Mapping[str, Sequence[str]]) -> bool:
    """Move partitions along a chain that makes the assignment more even, if there is one."""
    least = min(map(len, assignment.values()), default=0)
    for giver in sorted(assignment, key=lambda reader: -len(assignment[reader])):
        if len(assignment[giver]) < least + 2:
            break
        chain = _chain(giver, assignment, readers)
        for source, tp, target in chain:
            assignment[source].remove(tp)
            assignment[target].append(tp)
        if chain:
            return True
    return False


def _chain(
    giver: str, assignment: Assignment, readers: Mapping[str, Sequence[str]]
) -> list[tuple[str, TopicPartition, str]]:
    """The shortest chain from `giver` to a member that has at least two fewer partitions.

    Each step is (giving member, partition, receiving member). Empty if there is no such chain.
    """
    steps: dict[str, tuple[str, TopicPartition, str]] = {}  # by receiving member
    seen: set[str] = set()  # topics
    reached = [giver]
    while reached:
        before, reached = reached, []
        for source in before:
            # Take each topic's last partition, which its owner received most recently.
            for topic, tp in {tp.topic: tp for tp in assignment[source]}.items():
                if topic not in seen:
                    seen.add(topic)
                    found = [one for one in readers[topic] if one != giver and one not in steps]
                    steps.update({target: (source, tp, target) for target in found})
                    reached += found
        end = min(reached, key=lambda reader: len(assignment[reader]), default=giver)
        if len(assignment[end]) <= len(assignment[giver]) - 2:
            chain = [steps[end]]
            while chain[0][0] != giver:
                chain.insert(0, steps[chain[0][0]])
            return chain
    return []


# --- the format of subscriptions and assignments --------------------------------------------


class StickyUserData(Message, versions="0-1"):
    """User data for `sticky`, whose members give up their partitions before they rejoin."""

    previous_assignment: list[TopicPartitions] = array(TopicPartitions)
    generation: int = int32("1+", default=NO_GENERATION)


class Assignor(NamedTuple):
    """An assignor, and how its members rebalance."""

    name: str
    assign: Assign
    is_cooperative: bool = False
    """Whether members keep their partitions while they rejoin (KIP-429)."""


ASSIGNORS = {
    assignor.name: assignor
    for assignor in (
        Assignor("range", assign_range),
        Assignor("roundrobin", assign_round_robin),
        Assignor("sticky", assign_sticky),
        Assignor("cooperative-sticky", assign_cooperative_sticky, is_cooperative=True),
    )
}


def subscription(
    assignor: Assignor,
    topics: Iterable[str],
    owned: Iterable[TopicPartition],
    last: tuple[int, Iterable[TopicPartition]],
) -> bytes:
    """Build the JoinGroup subscription. `last` is the previous generation and assignment."""
    generation, last_partitions = last
    user_data = None
    if assignor.name == "sticky" and generation != NO_GENERATION:
        user_data = joined(encode(StickyUserData(by_topic(last_partitions), generation), 1))
    elif assignor.is_cooperative:
        user_data = generation.to_bytes(4, "big", signed=True)
    return pack(
        ConsumerProtocolSubscription(
            topics=list(topics),
            user_data=user_data,
            owned_partitions=by_topic(owned),
            generation_id=generation,
        )
    )


def member_of(
    assignor: Assignor, member_id: str, instance_id: str | None, metadata: bytes
) -> Member:
    """Build a member from its subscription. Raises MalformedFrame if it is unreadable."""
    decoded = unpack(ConsumerProtocolSubscription, metadata)
    owned, generation, user_data = (
        decoded.owned_partitions,
        decoded.generation_id,
        decoded.user_data or b"",
    )
    if assignor.name == "sticky":
        owned, generation = [], NO_GENERATION
        for version in (1, 0):
            with suppress(MalformedFrame):
                previous = decode(StickyUserData, version, user_data, exact=True)
                owned, generation = previous.previous_assignment, previous.generation
                break
    elif generation == NO_GENERATION and len(user_data) == 4:  # stored here before KIP-792
        generation = int.from_bytes(user_data, "big", signed=True)
    return Member(member_id, decoded.topics, flat(owned), generation, instance_id)


def assignment_of(data: bytes) -> list[TopicPartition]:
    """The partitions in a member's assignment. Empty bytes mean none."""
    return flat(unpack(ConsumerProtocolAssignment, data).assigned_partitions) if data else []


def assignment_bytes(partitions: Iterable[TopicPartition]) -> bytes:
    return pack(ConsumerProtocolAssignment(assigned_partitions=by_topic(partitions)))


def by_topic(partitions: Iterable[TopicPartition]) -> list[TopicPartitions]:
    return [TopicPartitions(*topic) for topic in common.by_topic(partitions)]


def flat(topics: Iterable[TopicPartitions]) -> list[TopicPartition]:
    return [TopicPartition(topic.topic, index) for topic in topics for index in topic.partitions]
