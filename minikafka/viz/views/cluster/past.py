"""Reads the `Snapshot` of any moment from the account of a run, and says when it has changed."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import Any

from minikafka.simulator.account.clients import short_names
from minikafka.simulator.account.history import ABSENT, Log, Partition, Timeline, cluster_of
from minikafka.simulator.account.members import Group
from minikafka.simulator.account.reads import Read
from minikafka.trace import Event
from minikafka.viz.shared.trace_index import METADATA_TOPIC
from minikafka.viz.views.cluster.snapshot import (
    FAULTS,
    Reader,
    Replica,
    Row,
    Snapshot,
    brokers_of,
)
from minikafka.viz.views.run import Run, check_choice, listed

Place = tuple[Partition, str]  # a partition on a broker
Changing = tuple[str, Timeline[Any]]  # a value, and the kind of its changes
REPAIRS = ("started", "resumed")


class Past:
    """The past of one cluster: that of the run's first partition, or else the first cluster."""

    def __init__(self, run: Run, group: str | None = None) -> None:
        groups = run.account.groups.by_name
        check_choice("group", group, groups)
        self.run = run
        self.groups = [groups[group]] if group is not None else [*groups.values()]
        self._shows_loners = group is None
        self._names = short_names(run.account)

        holders = [broker for partition in run.partitions for broker in partition.logs]
        self.hosts = run.sim.cluster_hosts(cluster_of(holders[0]) if holders else None)
        self.faults: dict[str, Timeline[str | None]] = {  # None until the node has started
            host.name: Timeline(None) for host in self.hosts
        }
        self.partitions = [it for it in run.partitions if self.faults.keys() & it.logs]
        chosen = set(self.partitions)
        self._losses = [it for it in run.account.writes.losses if it.write.partition in chosen]
        self.cuts: Timeline[frozenset[tuple[str, str]]] = Timeline(frozenset())
        self._is_down: dict[str, Timeline[bool]] = defaultdict(partial(Timeline, False))
        self._acts_as_leader: dict[Place, Timeline[bool]] = defaultdict(partial(Timeline, False))
        self._truncated: dict[Place, Timeline[int]] = defaultdict(partial(Timeline, 0))
        self._producers: dict[Partition, Timeline[list[str]]] = defaultdict(partial(Timeline, []))
        self._targets: dict[Partition, Timeline[str]] = defaultdict(partial(Timeline, ""))
        self.written: dict[str, list[tuple[int, str, int]]] = defaultdict(list)
        """The moment, the producer and the number of records of each append, by partition name."""

        kinds = (*FAULTS, *REPAIRS, "cut", "healed", "leads", "follows", "truncate")
        for moment, event in run.events_so_far(*kinds):
            self._on_event(moment, event)
        for partition in self.partitions:
            self._read_writes(partition)

    def _on_event(self, moment: int, event: Event) -> None:
        _, node, kind, _, what = event
        if kind in ("cut", "healed"):
            link = {(node, what["to"])}
            self.cuts.set(moment, self.cuts.last | link if kind == "cut" else self.cuts.last - link)
        elif kind in (*FAULTS, *REPAIRS):
            self._is_down[node].set(moment, kind in FAULTS)
            if node in self.faults:
                self.faults[node].set(moment, kind if kind in FAULTS else "")
            if kind not in ("paused", "resumed"):
                for (_, broker), role in self._acts_as_leader.items():
                    if broker == node:
                        role.set(moment, False)
        elif partition := self.run.history.find((what["topic"], what["partition"]), node):
            if kind == "truncate":
                removed = partition.logs[node].end.at(moment - 1) - what["offset"]
                total = self._truncated[partition, node]
                total.set(moment, total.last + max(0, removed))
            else:
                self._acts_as_leader[partition, node].set(moment, kind == "leads")

    def _read_writes(self, partition: Partition) -> None:
        writes = self.run.account.writes.by_partition.get(partition, [])
        appends = [(batch.written, write) for write in writes for batch in write.appends]
        producers = self._producers[partition]
        for moment, write in sorted(appends, key=lambda append: append[0]):
            name = self._name_of(write.producer)
            if name not in producers.last:
                producers.set(moment, [*producers.last, name])
            self._targets[partition].set(moment, self.run.trace.events[moment].node)
            self.written[partition.name].append((moment, name, write.count))

    def _name_of(self, client: str) -> str:
        return self._names.get(client, client)

    # --- one moment ---
    def snapshot(self, moment: int) -> Snapshot:
        """The cluster with all its partitions, just after the event with this id."""
        existing = [it for it in self.partitions if it.assigned.at(moment)]
        rows = [self._row(partition, moment) for partition in existing]
        faults = {node: fault.at(moment) for node, fault in self.faults.items()}
        started = {node: fault for node, fault in faults.items() if fault is not None}
        cuts = self.cuts.at(moment)
        return Snapshot(
            time=self.run.history.time_of(moment),
            brokers=brokers_of(started, rows, cuts),
            rows=rows,
            idle=[*self._idle_members(rows, moment)],
            cuts=sorted({(a, b) for ends in cuts for a, b in self._named_links(*ends)}),
            lost=sum(loss.records for loss in self._losses if loss.moment <= moment),
        )

    def _named_links(self, source: str, target: str) -> Iterator[tuple[str, str]]:
        """A cut direction between the names in the picture. A process stands for its clients."""
        programs = self.run.account.programs
        sources, targets = (
            [self._name_of(node) for node, program in programs.items() if end in (node, program)]
            for end in (source, target)
        )
        return ((a, b) for a in sources for b in targets)

    def _row(self, partition: Partition, moment: int) -> Row:
        leader = _leaders_of(partition).at(moment)
        replicas = {
            broker: self._replica(partition, broker, leader, moment)
            for broker in partition.assigned.at(moment)
        }
        target = self._targets[partition].at(moment)
        return Row(
            topic=partition.topic,
            name=partition.name,
            leader=leader,
            high_watermark=max(0, partition.log_at(moment).high_watermark.at(moment)),
            replicas=replicas,
            moving_to=partition.moving_to.at(moment),
            producers=self._producers[partition].at(moment),
            target=target if target in replicas and replicas[target].is_deposed else "",
            reader=self._reader(partition, moment),
        )

    def _replica(self, partition: Partition, broker: str, leader: str, moment: int) -> Replica:
        log = partition.logs[broker]
        end = max(0, log.end.at(moment))
        return Replica(
            start=max(0, log.start.at(moment)),
            end=end,
            shared=_shared_end(log, partition.logs[leader], moment) if leader else end,
            is_in_sync=broker in partition.decided_isr.at(moment),
            is_deposed=broker != leader and self._acts_as_leader[partition, broker].at(moment),
            truncated=self._truncated[partition, broker].at(moment),
        )

    def _reader(self, partition: Partition, moment: int) -> Reader | None:
        """The owner in a group that has one now, or else had one, or else a consumer without it."""
        owners = [
            (group, group.owners[partition.name].at(moment))
            for group in self.groups
            if partition.name in group.owners
        ]
        for group, (who, hold) in sorted(owners, key=lambda pair: not pair[1].hold):
            if who:
                offset = partition.positions[who].at(moment) if hold else ABSENT
                if offset == ABSENT:
                    offset = partition.commits[group.name].at(moment)
                is_active = hold == "read" and not group.is_paused[who].at(moment)
                return self._reader_named(who if hold else "", group.name, offset, is_active)
        for who, position in reversed(partition.positions.items() if self._shows_loners else ()):
            is_member = any(who in group.states for group in self.groups)
            if not is_member and position.at(moment) != ABSENT:
                is_active = not self._is_down[who].at(moment)
                return self._reader_named(who, "", position.at(moment), is_active)
        return None

    def _reader_named(self, node: str, group: str, offset: int, is_active: bool) -> Reader:
        known = None if offset == ABSENT else offset
        colour = self.run.colours.of_reader(node)
        return Reader(self._name_of(node), group, known, is_active, colour)

    def _idle_members(self, rows: list[Row], moment: int) -> Iterator[Reader]:
        shown = {row.reader.group for row in rows if row.reader}
        for group in self.groups:
            busy = group.readers_at(moment).values() if group.name in shown else group.states
            for who, state in group.states.items():
                if state.at(moment) == "member" and who not in busy:
                    yield self._reader_named(who, group.name, ABSENT, is_active=True)

    def notes(self, shown: Snapshot) -> Iterator[str]:
        """The sentences about what the picture of this snapshot leaves out or simplifies."""
        names = {row.name for row in shown.rows}
        readers = [row.reader for row in shown.rows if row.reader]
        others = [it for it in self.run.history.partitions.values() if it not in self.partitions]
        held = {it.topic for it in others if self.faults.keys() & it.assigned.at(self.run.last)}
        held.discard(METADATA_TOPIC)
        if any(not topic.startswith("__") for topic in held):
            yield "Only the chosen partitions are shown and counted."
        elif held:
            yield "Kafka’s internal topics are hidden."
        if len(self.hosts) < len({*self.hosts, *self.run.sim._hosts.values()}):
            yield "Only one cluster is shown."
        groups = self.run.account.groups.by_name.values()
        reading = {it.name for it in groups if names & it.readers_at(self.run.last).keys()}
        if hidden := sorted(reading - {reader.group for reader in readers}):
            yield f"Other groups: {listed(hidden, 'more')}."
        polls = [reads[0] for reads in self.run.account.reads.polls]
        polls = [read for read in polls if read.partition.name in names]
        if readers and not all(read.is_polled for read in polls):
            yield "For another library’s consumer, the lag counts from the committed offset."
        if any(map(self._is_from_follower, polls)):
            yield "Some records were read from a follower, which the arrows do not show."

    def _is_from_follower(self, read: Read) -> bool:
        if read.fetched is None or not read.partition.replicas:
            return False
        events = self.run.trace.events
        answered = events[read.fetched].cause
        return not self._acts_as_leader[read.partition, events[answered].node].at(answered)

    # --- what changes ---
    def changing(self, partition: Partition) -> Iterator[Changing]:
        """The values in a partition's row whose change is an event of its own."""
        yield "decision", _leaders_of(partition)
        yield "decision", partition.assigned
        for broker in partition.logs:
            yield "truncation", self._truncated[partition, broker]
        for group in self._groups_of(partition):
            yield "group", group.holders(partition.name)
            yield from (("group", state) for state in group.states.values())

    def flowing(self, partition: Partition) -> Iterator[Timeline[int]]:
        """The values in a partition's row that change while records travel."""
        yield from (log.end for log in partition.logs.values())
        yield from partition.positions.values()
        for group in self._groups_of(partition):
            if not group.states.keys() <= partition.positions.keys():
                yield partition.commits[group.name]

    def _groups_of(self, partition: Partition) -> list[Group]:
        return [group for group in self.groups if partition.name in group.owners]


def _leaders_of(partition: Partition) -> Timeline[str]:
    """A stand-alone broker holds no election."""
    return partition.elected if partition.replicas else partition.leader


def _shared_end(log: Log, leader: Log, moment: int) -> int:
    """The offset up to which a log has the leader's batches. Logs never agree again after that."""
    start = max(0, log.start.at(moment), leader.start.at(moment))
    end = max(0, min(log.end.at(moment), leader.end.at(moment)))

    def differs(offset: int) -> bool:
        own, other = log.batch_with(offset, moment), leader.batch_with(offset, moment)
        return None not in (own, other) and own is not other

    return min(end, start + bisect_left(range(start, end), True, key=differs))
