"""Works out why a request cannot succeed in the present condition of a cluster.

A *cause* is a tuple of facts, each of which is true at that time and stands in the request's way.
The fault comes first, and then what follows from it. An empty cause means that none is known.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from minikafka.node import MS
from minikafka.simulator.account.conditions import Conditions, Partition
from minikafka.simulator.account.history import cluster_of

SLOW_US = 100 * MS
"""A message or a follower that takes longer than this counts as slow."""
DETAILS = ("no leader", "failover", "lookup", "in sync", "under min ISR", "stale")
"""The kinds of fact that only say how a fault has affected one client."""
USUAL = (
    "linger",
    "new group",
    "rebalance",
    "rejoin",
    "open transaction",
    "copying",
    "missing",
    "error",
)
"""The kinds of fact that a cluster without faults has too."""


class Fact(NamedTuple):
    kind: str  # such as "paused" or "no majority"; viz/kit/stall_words.py has the words for each
    nodes: tuple[str, ...] = ()
    name: str = ""  # of a partition, an API or an error


type Cause = tuple[Fact, ...]


def root_of(cause: Cause) -> Cause:
    """A cause without its details, which is equal for all clients that one fault holds up.

    A broker's start belongs to the time in which it was down.
    """
    facts = [fact for fact in cause if fact.kind not in DETAILS] or cause
    return tuple(it._replace(kind="down") if it.kind == "starting" else it for it in facts)


class Causes(Conditions):
    """Each method yields the facts of one cause, or nothing if it finds none."""

    def unreachable(self, nodes: Iterable[str], peers: list[str]) -> Iterator[Fact]:
        """Why these servers cannot exchange messages with some of the peers."""
        by_kind: dict[str, dict[str, None]] = defaultdict(dict)
        links = []
        for node in nodes:
            if fault := self.faults.get(node):
                by_kind[fault][node] = None
                continue
            for peer in [peer for peer in peers if self.is_cut(node, peer)]:
                if isolated := [
                    it for it in (node, peer) if self.is_isolated(it, cluster_of(node))
                ]:
                    by_kind["isolated"][isolated[0]] = None
                else:
                    links.append(Fact("cut", (peer, node)))
        yield from (Fact(kind, tuple(sorted(names))) for kind, names in sorted(by_kind.items()))
        yield from links[:2]

    def slow_machines(self, nodes: Collection[str]) -> Iterator[Fact]:
        """The disks and processors of these servers that a fault has slowed down."""
        for (node, part), factor in self.slowdowns.items():
            if factor > 1 and node in nodes:
                yield Fact("slow machine", (node,), part)

    def of_partition(
        self, cluster: str, partition: Partition, client: str, broker: str, commits: bool, now: int
    ) -> Iterator[Fact]:
        """Why a client that turns to this broker cannot use a partition.

        `commits` says whether it needs the high watermark to advance.
        """
        leader = partition.leader
        _, controller = self.controllers[cluster]
        faults = [*self.unreachable([broker], [client])] if broker else []
        if not faults and leader and (not broker or partition.replicas[broker].isr is None):
            broker = leader  # the client hears of it with its next request
            faults = [*self.unreachable([broker], [client])]

        if leader == "":
            yield from faults or self.unreachable(partition.assigned, [controller])
            yield Fact("no leader", name=partition.name)
        elif leader and broker != leader:
            yield from faults or self.unreachable([broker], [*dict.fromkeys([leader, controller])])
            yield Fact("failover")
            return
        elif faults:
            yield from faults
            if broker not in self.faults or len(partition.assigned) == 1:
                return  # no controller would replace this leader
        elif commits and broker:
            facts = [*self._uncommitted(cluster, partition, broker, now)]
            yield from facts
            if not facts or facts[0].kind in ("slow", "slow machine"):
                return
        else:
            return
        yield from self.without_majority(cluster)

    def _uncommitted(
        self, cluster: str, partition: Partition, leader: str, now: int
    ) -> Iterator[Fact]:
        """Why a leader's high watermark does not advance."""
        replica = partition.replicas[leader]
        isr = replica.isr or partition.assigned
        least = int(self.config(cluster, partition.key[0], "min.insync.replicas") or 1)
        if len(isr) < min(least, len(partition.assigned)):
            yield from self.unreachable(
                (it for it in partition.assigned if it not in isr), [leader]
            )
            yield Fact("under min ISR")
            return
        watermark = replica.high_watermark
        if replica.end <= watermark:
            return
        behind = [it for it in isr if it != leader and replica.confirmed.get(it, 0) <= watermark]
        # A leader also waits for a follower outside the ISR that has caught up recently.
        outside = {
            it: at
            for it, at in replica.confirmed.items()
            if it in partition.assigned and at <= watermark
        }
        joining = [it for it, at in outside.items() if at == max(outside.values())]
        if not behind and self._is_throttled(cluster, partition, joining):
            yield Fact("throttle")
            return
        if faults := [*self.unreachable(behind or joining, [leader])]:
            yield from faults
            if behind and all(leader not in fact.nodes or fact.kind == "cut" for fact in faults):
                yield Fact("in sync")
        elif strangers := [it for it in behind if it not in replica.confirmed]:
            # They have yet to hear from the controller that this broker leads.
            yield from self.unreachable(strangers, [self.controllers[cluster][1]])
        elif (behind or joining) and now - replica.uncommitted_us >= SLOW_US:
            machines = [*self.slow_machines([leader, *(behind or joining)])]
            yield from machines or [Fact("slow", tuple(sorted(behind or joining)))]

    def of_follower(self, partition: Partition, broker: str, offset: int) -> Iterator[Fact]:
        """Why a consumer gets nothing from a follower, although the leader has records for it."""
        leader = partition.leader
        is_follower = leader and broker != leader and partition.replicas[broker].isr is None
        if leader and is_follower and offset < partition.replicas[leader].high_watermark:
            yield from self.unreachable([broker], [leader])
            yield Fact("stale", (broker,))

    def of_move(self, cluster: str, partition: Partition) -> Iterator[Fact]:
        """Why a reassignment has not ended."""
        leader = partition.leader or ""
        awaited = partition.awaited or []
        facts = [
            *self.of_partition(cluster, partition, leader, "", commits=False, now=0),
            *self.unreachable(awaited, [leader]),
            *self.without_majority(cluster),
        ]
        if facts:
            yield from dict.fromkeys(facts)
        elif self._is_throttled(cluster, partition, awaited):
            yield Fact("throttle")
        elif awaited:
            yield Fact("copying", tuple(awaited))

    def _is_throttled(self, cluster: str, partition: Partition, followers: list[str]) -> bool:
        """Whether a replication throttle applies to one of these followers outside the ISR."""
        topic, index = partition.key
        for follower in followers:
            for role, broker in ("leader", partition.leader or ""), ("follower", follower):
                number = broker.rpartition("-")[2]
                replicas = self.config(cluster, topic, f"{role}.replication.throttled.replicas")
                is_listed = {"*", f"{index}:{number}"} & {*map(str.strip, replicas.split(","))}
                if is_listed and self.config(cluster, number, f"{role}.replication.throttled.rate"):
                    return True
        return False

    def without_majority(self, cluster: str) -> Iterator[Fact]:
        if not self.has_majority(cluster):
            yield Fact("no majority")
