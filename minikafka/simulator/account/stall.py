"""A stretch of time in which a client has made no progress, and what such stretches cost."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from operator import attrgetter, itemgetter

from minikafka.node import MS, NEVER
from minikafka.simulator.account.causes import USUAL, Cause, root_of
from minikafka.simulator.account.history import Key

LONG_US = 5_000 * MS
"""A stall without a fault or without a known cause is told only if it is at least this long."""
GROUP = "Group "
"""The prefix that makes a group's name the `client` of a stall."""
ESSENTIAL = ("write", "read", "join", "transaction", "connect")
"""The goals without which no records flow. A stall with another goal costs half as much."""


@dataclass(slots=True, eq=False)
class Stall:
    """A stretch of time in which one client has made no progress with one goal. Times are in µs."""

    client: str  # the name of a node or a group, or "" for a reassignment
    goal: str  # "write", "read", "move", "connect", "answer", or a value of needs.GOALS
    place: str  # a partition, a topic, a group, a transactional id, or the API of an "answer"
    key: Key | None  # of the partition, if the place is one
    since: int
    until: int
    is_over: bool = False
    is_presumed: bool = False  # see `Need.is_presumed`
    causes: list[tuple[int, Cause]] = field(default_factory=list)  # each with its start
    names: dict[str, str] = field(default_factory=dict, repr=False)  # see `short_names`

    @property
    def name(self) -> str:
        """The client's name in sentences."""
        return self.names.get(self.client, self.client)

    def lasts_at(self, time: int) -> bool:
        return self.since <= time and (time < self.until or not self.is_over)

    def cause_at(self, time: int) -> Cause:
        return self.causes[max(0, bisect_right(self.causes, time, key=itemgetter(0)) - 1)][1]

    def shares(self, until: int = NEVER) -> list[tuple[Cause, int]]:
        """The causes that are worth telling, each with its duration up to a time, longest first.

        Of the causes with one root, the longest stands for all. The client's own delays, such as a
        backoff, have no cause. They count only if they are long, or if nothing else is known.
        """
        ends = [*(start for start, _ in self.causes[1:]), self.until]
        by_root: dict[Cause, Counter[Cause]] = defaultdict(Counter)
        for (start, cause), end in zip(self.causes, ends, strict=True):
            if start <= until:
                by_root[root_of(cause)][cause] += min(end, until) - start
        shares = [(alike.most_common(1)[0][0], alike.total()) for alike in by_root.values()]
        shares.sort(key=lambda share: (not share[0] and share[1] < LONG_US, -share[1]))
        return shares[:1] + [
            it for it in shares[1:] if it[1] >= (LONG_US // 2 if it[0] else LONG_US)
        ]

    @property
    def is_usual(self) -> bool:
        """Whether it has no cause but those that a cluster without faults has too."""
        return all(fact.kind in USUAL for cause, _ in self.shares() for fact in cause)


def cost_of(stalls: Iterable[Stall], until: int) -> float:
    """How long these stalls have held up their clients, up to a time.

    A time counts once for each client, however many of its needs have waited in it.
    """
    cost = 0.0
    reached: dict[tuple[str, bool], int] = defaultdict(int)
    for stall in sorted(stalls, key=attrgetter("since")):
        key = stall.client, stall.goal in ESSENTIAL
        end = max(reached[key], min(until, stall.until))
        cost += (end - max(reached[key], stall.since)) / (1 if key[1] else 2)
        reached[key] = end
    return cost
