"""The logs at the end of a run, with their roles and their readers, as picture.py draws them.

The offsets, files and batches come from the run's account. Roles and the ISR show each broker's own
view: a deposed leader leads until it learns of its successor. Another library does not record its
polls, so its reader is at its group's committed offset.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field

from minikafka.node import Request
from minikafka.simulator.account import Account, account_of
from minikafka.simulator.account.clients import is_library
from minikafka.simulator.account.history import ABSENT, NOT_YET, Log, Partition
from minikafka.trace import Event, Trace
from minikafka.viz.kit.reassignments import standing_of
from minikafka.viz.kit.trace_index import LIFE, UP, Index
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest


@dataclass(slots=True)
class Lane:
    """One partition's log on one broker."""

    broker: str
    partition: Partition
    leads: int | None = None  # the epoch in which this broker leads, if it does
    follows: int | None = None  # the epoch in which it follows
    is_in_sync: bool | None = None  # None on a stand-alone broker
    life: int = UP  # of its broker
    readers: dict[str, int | None] = field(default_factory=dict)  # None once it reads elsewhere
    groups: set[str] = field(default_factory=set)  # the readers of which only commits are known

    @property
    def log(self) -> Log:
        return self.partition.logs[self.broker]

    @property
    def bases(self) -> list[int]:
        """The base offsets of its files."""
        return sorted(each.base for each in self.log.segments if each.removed == NOT_YET)

    @property
    def standing(self) -> int:
        return standing_of(self.partition, self.broker).last

    @property
    def has_transactions(self) -> bool:
        """Whether it has ever had a transactional batch."""
        return any(copy.batch.transaction is not None for copy in self.log.copies)

    def transactions(self) -> tuple[dict[int, str], int]:
        """The state of each transactional offset, and the last stable offset.

        A state is "open", "commit" or "abort", or "C" or "A" for a marker.
        """
        states = {}
        stable = high = max(0, self.log.high_watermark.last)
        markers: dict[int, tuple[int, str]] = {}  # the next one of each producer
        for batch in reversed([copy.batch for copy in self.log.copies if copy.removed == NOT_YET]):
            if batch.transaction is None:
                continue
            if batch.marker:
                markers[batch.transaction] = batch.base, batch.marker
                states[batch.base] = batch.marker[0].upper()
                continue
            offset, result = markers.get(batch.transaction, (high, "open"))
            states |= dict.fromkeys(range(batch.base, batch.end), result)
            if offset >= high:
                stable = min(stable, batch.base)
        return states, max(self.log.start.last, stable)

    def follow(self, epoch: int) -> None:
        self.leads, self.follows = None, epoch


def final_logs(trace: Trace, topics: list[str] | None = None) -> list[Lane]:
    """The existing logs of these topics, sorted. The default is all but the internal topics."""
    return [lane for lane in _Reader(trace, topics).lanes.values() if lane.log.end.last != ABSENT]


class _Reader:
    """Reads a trace once. The method `on_<kind>` handles each kind of event."""

    def __init__(self, trace: Trace, topics: list[str] | None) -> None:
        self._account = account_of(trace)
        self._history = history = self._account.history
        self._index = Index(trace)
        self.lanes: dict[tuple[str, int, str], Lane] = {}  # by topic, partition and broker
        self._replicas: dict[tuple[str, int], list[Lane]] = defaultdict(list)
        self._asked: dict[tuple[str, str, int], str] = {}
        """The broker that each client has asked last about each partition."""

        places = {(it.topic, it.index, name) for it in history.all_partitions() for name in it.logs}
        for topic, number, broker in sorted(places):
            if not topic.startswith("__") if topics is None else topic in topics:
                lane = Lane(broker, history.partition_at((topic, number), broker))
                self.lanes[topic, number, broker] = lane
                self._replicas[topic, number].append(lane)

        for event in reversed(trace.of("sent")):  # a client may have a position before it asks
            self.on_sent(0, event)
        commits: dict[int, dict[tuple[str, Partition], int]] = defaultdict(dict)
        for group, partition in _library_groups(self._account):
            for moment, offset in partition.commits[group]:
                commits[moment][group, partition] = offset
        for moment, event in enumerate(trace):
            for each in event, *history.implied.get(moment, ()):
                if handler := getattr(self, f"on_{each.kind}", None):
                    handler(moment, each)
            for (group, partition), offset in commits.get(moment, {}).items():
                self._commit(moment, group, partition, offset)

    def _lane_of(self, event: Event) -> Lane | None:
        return self.lanes.get((event.what["topic"], event.what["partition"], event.node))

    def _replicas_of(self, lane: Lane) -> list[Lane]:
        return self._replicas[lane.partition.topic, lane.partition.index]

    # --- brokers and roles ---
    def _set_life(self, _: int, event: Event) -> None:
        for lane in self.lanes.values():
            if lane.broker == event.node:
                lane.life = LIFE[event.kind]

    on_paused = on_resumed = on_stopped = on_crashed = on_killed = _set_life

    def on_started(self, moment: int, event: Event) -> None:
        """After a restart, a replica is a follower in the latest epoch until it gets a role."""
        self._set_life(moment, event)
        for (topic, number, broker), lane in self.lanes.items():
            is_own = broker == event.node and lane.is_in_sync is not None
            if is_own and len(self._history.replicas.get((topic, number), ())) > 1:
                lane.follow(max(each.leads or 0 for each in self._replicas_of(lane)))

    def on_leads(self, moment: int, event: Event) -> None:
        if lane := self._lane_of(event):
            lane.leads, lane.follows = event.what["leader_epoch"], None
            self.on_isr_changed(moment, event)

    def on_follows(self, _: int, event: Event) -> None:
        if lane := self._lane_of(event):
            lane.follow(event.what["leader_epoch"])

    def on_isr_changed(self, _: int, event: Event) -> None:
        if leader := self._lane_of(event):
            brokers = {f"broker-{node_id}" for node_id in event.what["isr"]}
            for lane in self._replicas_of(leader):
                lane.is_in_sync = lane.broker in brokers

    def on_topic_created(self, moment: int, event: Event) -> None:
        topic = event.what["topic"]
        for number in range(event.what["partitions"]):
            lane = self.lanes.get((topic, number, event.node))
            if lane is None or lane.log.end.at(moment - 1) != ABSENT:
                continue
            if (topic, number) in self._history.replicas:
                lane.follow(event.what["leader_epoch"])
            else:
                lane.leads = event.what.get("leader_epoch", lane.leads)

    on_partitions_created = on_topic_created

    def on_append(self, _: int, event: Event) -> None:
        """Only a leader stamps an epoch on the batches that it appends."""
        if (lane := self._lane_of(event)) and lane.follows is None:
            lane.leads = event.what.get("leader_epoch", lane.leads)

    # --- readers ---
    def on_sent(self, _: int, event: Event) -> None:
        request = event.what
        if isinstance(request, Request) and isinstance(request.body, FetchRequest | ProduceRequest):
            broker = self._index.servers.get(request.channel.server, "")
            for place in self._index.partitions(request.body) if broker else ():
                self._asked[request.channel.client, *place] = broker

    def on_position(self, _: int, event: Event) -> None:
        """The event names no broker, so the reader stands at the one that it has asked last."""
        key = event.what["topic"], event.what["partition"]
        if (lanes := self._replicas[key]) and not is_library(event.node, self._account.outside):
            broker = self._asked.get((event.node, *key))
            lane = next((each for each in lanes if each.broker == broker), lanes[0])
            self._point(lane, event.node, event.what["offset"])

    def _commit(self, moment: int, group: str, partition: Partition, offset: int) -> None:
        lane = self.lanes.get((partition.topic, partition.index, partition.leader.at(moment)))
        if lane and offset != ABSENT:
            lane.groups.add(f"group {group}")
            self._point(lane, f"group {group}", offset)

    def _point(self, lane: Lane, reader: str, offset: int) -> None:
        for other in self._replicas_of(lane):
            if reader in other.readers:
                other.readers[reader] = None
        lane.readers[reader] = None if offset == ABSENT else offset


def _library_groups(account: Account) -> list[tuple[str, Partition]]:
    """Each group of another library's consumers, with a partition for which one has fetched."""
    partitions = account.history.partitions.values()
    readers = (name for partition in partitions for name in partition.positions)
    if not any(is_library(name, account.outside) for name in readers):
        return []  # this saves the time that finding the reads takes
    reads = (read for read in account.reads.all if not read.is_polled)
    found = [(read.group, read.partition) for read in reads if read.group]
    for group in account.groups.by_name.values():  # a script's fetches may not show their group
        for partition in partitions:
            for who in partition.positions if partition.name in group.owners else ():
                if who in group.states and is_library(who, account.outside):
                    found.append((group.name, partition))
    return list(dict.fromkeys(found))
