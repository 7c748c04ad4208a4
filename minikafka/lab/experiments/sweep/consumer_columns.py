"""Measures the consumers of a run: how old their records are, their lag, and their pauses.

      send ──► the high watermark passes the record ──► poll returns it
      │        └──────────── it counts as lag ──────────┤
      └──────────────── its time to the poll ───────────┘

The members of a group count as one reader, and a consumer without a group is a group of its own.

`no_reader_s` counts from the first `send` and the group's first assignment. A member that is dead,
paused, isolated or removed is no reader. A member that is busy, or whose broker is down, still is
one. A partition that all members have unsubscribed from does not count.

The polls come from the account. The rest needs a look at the running consumers, because no event
shows a subscription or a call of `assign`.

The percentiles leave out the records that wait for a group's start, unless some were there before
the consumer was created. They include the records that no poll has returned.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from functools import partial
from itertools import accumulate, islice
from math import inf
from typing import Any

from minikafka.engine.consumer.member import State
from minikafka.simulator.account import Account
from minikafka.simulator.account.fates import fate_of, offsets_of
from minikafka.simulator.account.history import History, Key, Partition, Timeline, cluster_of
from minikafka.simulator.account.reads import Read, repeats_in
from minikafka.simulator.account.sends import Send
from minikafka.simulator.simulator import Simulator
from minikafka.trace import NO_CAUSE, Event

MEMBER_CHANGES = {"killed", "crashed", "stopped", "paused", "resumed", "member_state"}
WORLD_CHANGES = {"cut", "healed", "topic_created", "partitions_created", "topic_deleted"}
"""After these events, a partition may have lost or gained its reader."""
CLOSING_US = 500_000
"""How long a story may take to end after it has closed its consumers."""


class Group:
    """What a group should read, and what it has read. Times are in µs."""

    def __init__(self, created: int, server: str) -> None:
        self.server = server  # an address in its cluster
        self.created = created
        self.hosts: list[Any] = []  # of its members, including the former ones
        self.wishes: dict[str, set[Key]] = {}  # what each member, even a former one, asked for
        self.wanted: Timeline[set[Key]] = Timeline(set())
        self.started: int | None = None  # when it got its first partition
        self.reads: list[Read] = []
        self.polled: dict[Send, int] = {}  # when a poll first returned each record
        self.had_backlog = False  # whether records were waiting before its first consumer existed
        self._unread_since: dict[Key, int] = {}
        self._gaps: list[tuple[int, int]] = []  # from when to when

    def note_reading(self, now: int, reading: set[Key]) -> None:
        """From now on, these partitions have a reader."""
        if self.started is None and reading:
            self.started = now
        if self.started is not None:
            unread = self.wanted.last - reading
            for key in self._unread_since.keys() - unread:
                self._gaps.append((self._unread_since[key], now))
            self._unread_since = {key: self._unread_since.get(key, now) for key in unread}

    def count_unpolled(self, records: list[Send]) -> int:
        """How many acknowledged records of its partitions no poll has returned."""
        unpolled = (each.write for each in records if each not in self.polled and self._wants(each))
        return sum(write is not None and write.outcome == "acknowledged" for write in unpolled)

    def count_repeats(self) -> int:
        """How often a poll has returned a record that the group had already received."""
        return sum(len(read.offsets) for same in repeats_in(self.reads) for read in same[1:])

    def awaited(self, account: Account) -> Iterator[tuple[Send, str | None]]:
        """The records that a poll should have returned but has not, with their fates."""
        own = _own_producers(account)
        for send in account.writes.sends:
            if send.producer in own and send not in self.polled and self._wants(send):
                fate = fate_of(send, account.last)
                if fate != "aborted" and not self._precedes(send, account):
                    yield send, fate

    def _wants(self, send: Send) -> bool:
        if send.write is None:
            return any(topic == send.topic for topic, _ in self.wanted.last)
        partition = send.write.partition
        is_here = cluster_of(next(iter(partition.logs), self.server)) == cluster_of(self.server)
        return is_here and (partition.topic, partition.index) in self.wanted.last

    def _precedes(self, send: Send, account: Account) -> bool:
        """Whether a record is older than the group, and the group has begun to read after it."""
        if send.write is None or send.began_us > self.created:
            return False
        timelines = (send.write.partition.positions[host.name] for host in self.hosts)
        _, first = min(
            (each for timeline in timelines for each in islice(timeline, 1)), default=(0, 0)
        )
        return first > max(offsets_of(send, account.last), default=0)

    def longest_gap(self, first_send: int, now: int, last_lag: int) -> float:
        """The longest time that a partition has had no reader, or inf if one still has none.

        The time after the group's end does not count if it has read everything, or if it has
        closed with the story.
        """
        if self._unread_since:
            has_just_closed = now - min(self._unread_since.values()) < CLOSING_US
            has_just_closed &= bool(self.hosts[-1].node._closing)
            if any(host.alive for host in self.hosts) or (last_lag and not has_just_closed):
                return inf
        return max([0, *(until - max(since, first_send) for since, until in self._gaps)])

    def lags(self, history: History) -> list[int]:
        """The sum of the lags of its partitions, after each change."""
        changes = Counter[int]()
        for key in {key for _, keys in self.wanted for key in keys}:
            partition = history.find(key, self.server)
            if partition is None:
                continue
            before = 0
            for moment, lag in self._lags(partition, key):
                changes[history.time_of(moment)] += lag - before
                before = lag
        return [0, *accumulate(changes[time] for time in sorted(changes))]

    def _lags(self, partition: Partition, key: Key) -> Iterator[tuple[int, int]]:
        """A partition's high watermark minus the group's position, whenever either changes."""
        positions = dict(each for host in self.hosts for each in partition.positions[host.name])
        moments = {moment for log in partition.logs.values() for moment, _ in log.high_watermark}
        position = positions[min(positions)] if positions else 0  # where the group will begin
        for moment in sorted({*moments, *positions, *dict(partition.leader), *dict(self.wanted)}):
            position = max(0, positions.get(moment, position))
            lag = partition.log_at(moment).high_watermark.at(moment) - position
            yield moment, max(0, lag) if key in self.wanted.at(moment) else 0


class Readers:
    """Watches the engine's consumers. Call `add` for each one, and `read` after the story."""

    def __init__(self, sim: Simulator) -> None:
        assert sim.trace is not None
        self._sim, self._trace = sim, sim.trace
        self._groups: dict[object, Group] = {}
        self._by_member: dict[str, Group] = {}
        self._due: set[Group] = set()  # those for which a look is scheduled
        self._partition_counts: dict[str, dict[str, int]] = defaultdict(dict)  # by cluster
        sim.trace.listeners.append(self._on_event)

    def add(self, host: Any) -> None:
        config = host.node.config
        server = config.bootstrap_servers[0]
        name = cluster_of(server), config.group_id or (host.name,)
        group = self._groups.setdefault(name, Group(self._sim.now, server))
        group.hosts.append(host)
        self._by_member[host.name] = group
        assign = host.node.assign

        def assign_and_look(partitions: Any) -> None:
            assign(partitions)
            self._look_soon(group)

        host.node.assign = assign_and_look

    def read(self, account: Account) -> list[Group]:
        """The groups that had anything to read, with their polls."""
        groups = [group for group in self._groups.values() if [*group.wanted]]
        by_member = self._by_member
        if any(by_member[host.name] is not group for group in groups for host in group.hosts):
            return []  # the trace cannot tell two clients of one name apart
        own = _own_producers(account)
        for read in account.reads.all:
            if (group := by_member.get(read.consumer)) is None:
                continue
            group.reads.append(read)
            write = account.writes.by_batch.get(read.batch) if read.batch else None
            if read.batch and write and write.producer in own:
                for offset in read.offsets:
                    group.polled.setdefault(write.sends[offset - read.batch.base], read.time_us)
                if write.outcome == "acknowledged" and write.ended is not None:
                    group.had_backlog |= account.history.time_of(write.ended) <= group.created
        return groups

    def _on_event(self, _: int, event: Event) -> None:
        if event.kind in ("topic_created", "partitions_created"):
            counts = self._partition_counts[cluster_of(event.node)]
            counts[event.what["topic"]] = event.what["partitions"]
        elif event.kind == "topic_deleted":
            self._partition_counts[cluster_of(event.node)].pop(event.what["topic"], None)
        if event.kind in MEMBER_CHANGES and event.node in self._by_member:
            self._look_soon(self._by_member[event.node])
        elif event.kind in WORLD_CHANGES:
            for group in self._groups.values():
                self._look_soon(group)

    def _look_soon(self, group: Group) -> None:
        """A node reports a change before it has finished making it."""
        if group not in self._due:
            self._due.add(group)
            self._sim._push(self._sim.now, partial(self._look, group), None, NO_CAUSE)

    def _look(self, group: Group) -> None:
        self._due.remove(group)
        for host in group.hosts:
            if host.alive and not host.node._closing:
                group.wishes[host.name] = self._wishes_of(host.node)
        group.wanted.set(len(self._trace) - 1, set().union(*group.wishes.values()))
        brokers = self._sim.broker_hosts(cluster_of(group.server))
        readers = (host for host in group.hosts if self._can_read(host, brokers))
        group.note_reading(self._sim.now, {key for host in readers for key in host.node.partitions})

    def _wishes_of(self, node: Any) -> set[Key]:
        """The partitions that a consumer has asked for, even if it has not discovered them yet."""
        counts = self._partition_counts[cluster_of(node.config.bootstrap_servers[0])]
        topics = [*node.group.topics] if node.group else []
        if node.group and isinstance(pattern := node.group.pattern, re.Pattern):
            topics += [name for name in counts if name[:2] != "__" and pattern.fullmatch(name)]
        subscribed = {(topic, index) for topic in topics for index in range(counts.get(topic, 0))}
        return {*subscribed, *node.partitions}

    def _can_read(self, host: Any, brokers: list[Any]) -> bool:
        cuts = self._sim.network._held
        is_isolated = all((host._place, each.name) in cuts for each in brokers)
        is_removed = host.node.group is not None and host.node.group.state is State.LOST
        return host.alive and not (host.is_paused or is_isolated or is_removed)


def _own_producers(account: Account) -> set[str]:
    """Another library does not say when `send` was called, so its records cannot be timed."""
    return {call.node for call in account.starts}
