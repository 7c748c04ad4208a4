"""The coordinator's assignors (KIP-848), which compute a group's target assignment.

      one topic with 5 partitions     range                   uniform
                                      a      b     c          a      b     c
      a, then b joins                 0 1 2  3 4              0 1 2  3 4
      c joins                         0 1    2 3   4          0 1    3 4   2
      b leaves                        0 1 2        3 4        0 1          2 3 4

`range` gives a member the same partition numbers in all topics that have the same size and the same
subscribers. Joining two topics requires this. `uniform` balances the total number of partitions,
and moves few of them.

An assignor runs in the broker between requests, so `uniform` uses heaps and a limited number of
passes. Unlike the client's `sticky`, it does not search for chains of moves. If members subscribe
to different topics, it can miss the most balanced assignment. See Kafka's RangeAssignor and
UniformAssignor.

Not done: custom assignors in `group.consumer.assignors`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from heapq import heapify, heappop, heapreplace
from typing import NamedTuple

from minikafka.ruleset import OUR_RULES, RuleSet

Partition = tuple[bytes, int]
"""A topic id and an index. A topic that is deleted and recreated has new partitions."""

MAX_PASSES = 10


class Subscriber(NamedTuple):
    """An assignor's view of a member: its topic ids and its previous target."""

    topics: Iterable[bytes]
    target: Iterable[Partition] = ()


Assignor = Callable[[Mapping[bytes, int], Sequence[Subscriber]], list[list[Partition]]]
"""Takes each topic's partition count and the members. Returns each member's target."""


def assign_range(
    counts: Mapping[bytes, int], members: Sequence[Subscriber], rules: RuleSet = OUR_RULES
) -> list[list[Partition]]:
    """Divide each topic separately among its readers."""
    targets: list[list[Partition]] = [[] for _ in members]
    for topic, readers in _readers(members).items():
        shares = rules.range_assignment(counts[topic], len(readers))
        for reader, share in zip(readers, shares, strict=True):
            targets[reader] += [(topic, index) for index in share]
    return targets


def assign_uniform(
    counts: Mapping[bytes, int], members: Sequence[Subscriber]
) -> list[list[Partition]]:
    """Keep the previous targets, distribute the free partitions, and then balance the members."""
    owners = {
        partition: position
        for position, member in enumerate(members)
        for partition in member.target
    }
    loads = [0] * len(members)
    pools: dict[tuple[int, ...], _Pool] = {}
    for topic, readers in _readers(members).items():
        if readers not in pools:
            pools[readers] = _Pool(readers, loads)
        pool = pools[readers]
        for index in range(counts[topic]):
            pool.add((topic, index), owners.get((topic, index), -1))
    for readers in sorted(pools, key=len):  # the most constrained topics first
        pools[readers].distribute()
    for _ in range(MAX_PASSES):
        if not sum(pool.balance() for pool in pools.values()):
            break
    targets: list[list[Partition]] = [[] for _ in members]
    for pool in pools.values():
        for reader, partitions in pool.shares.items():
            targets[reader] += partitions
    return targets


class _Pool:
    """The partitions of all topics that have the same subscribers. Most groups have only one pool.

    All pools share `loads`, each member's total partition count.
    """

    def __init__(self, readers: Iterable[int], loads: list[int]) -> None:
        self.shares: dict[int, list[Partition]] = {reader: [] for reader in readers}
        self.free: list[Partition] = []
        self.loads = loads

    def add(self, partition: Partition, owner: int) -> None:
        """Assign a partition to `owner`, or leave it free if that member is not subscribed."""
        if owner in self.shares:
            self.shares[owner].append(partition)
            self.loads[owner] += 1
        else:
            self.free.append(partition)

    def distribute(self) -> None:
        """Give each free partition to the reader with the lowest load."""
        takers = self._takers()
        for partition in self.free:
            self._give(partition, takers)

    def balance(self) -> int:
        """Move partitions to less loaded members. Returns the number of moves."""
        takers, moves = self._takers(), 0
        givers = [(-self.loads[reader], reader) for reader, share in self.shares.items() if share]
        heapify(givers)
        while givers and -givers[0][0] >= takers[0][0] + 2:
            giver = givers[0][1]
            self.loads[giver] -= 1
            self._give(self.shares[giver].pop(), takers)
            moves += 1
            if self.shares[giver]:
                heapreplace(givers, (-self.loads[giver], giver))
            else:
                heappop(givers)
        return moves

    def _takers(self) -> list[tuple[int, int]]:
        """A heap of (load, -reader). On a tie, the later reader comes first."""
        return sorted((self.loads[reader], -reader) for reader in self.shares)

    def _give(self, partition: Partition, takers: list[tuple[int, int]]) -> None:
        taker = -takers[0][1]
        self.add(partition, taker)
        heapreplace(takers, (self.loads[taker], -taker))


def _readers(members: Sequence[Subscriber]) -> dict[bytes, tuple[int, ...]]:
    """For each topic, the indexes of the members that subscribe to it."""
    readers: dict[bytes, list[int]] = {}
    for position, member in enumerate(members):
        for topic in member.topics:
            readers.setdefault(topic, []).append(position)
    return {topic: tuple(readers[topic]) for topic in sorted(readers)}


ASSIGNORS: dict[str, Assignor] = {"uniform": assign_uniform, "range": assign_range}
