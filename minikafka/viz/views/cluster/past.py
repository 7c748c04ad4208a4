"""Reads the `Snapshot` of any moment from the account of a run, and says when it has changed."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import partial
from itertools import pairwise
from typing import Any

from minikafka.simulator.account.clients import short_names
from minikafka.simulator.account.history import (
    ABSENT,
    Log,
    Partition,
    Timeline,
    cluster_of,
    in_order,
)
from minikafka.simulator.account.members import Group
from minikafka.simulator.account.reads import Read
from minikafka.trace import Call, Event
from minikafka.viz.shared.trace_index import METADATA_TOPIC
from minikafka.viz.views.cluster.snapshot import (
    DEAD,
    FAULTS,
    SILENT,
    MinIsr,
    Reader,
    Replica,
    Row,
    Snapshot,
    nodes_of,
)
from minikafka.viz.views.run import Run, check_choice

Place = tuple[Partition, str]  # a partition on a broker
HOLDS = {"read": "assign", "dead": "silence", "": "revoke"}
REPAIRS = ("started", "resumed")
LOG_EVENTS = ("leads", "leads_again", "follows", "replica_removed", "truncate")


class Past:
    """The past of one cluster: the first one that has a chosen partition, or else the first."""

    def __init__(self, run: Run, group: str | None = None) -> None:
        groups = run.account.groups.by_name
        check_choice("group", group, groups)
        self.run = run
        self.groups = [groups[group]] if group is not None else [*groups.values()]
        self._shows_loners = group is None
        self._names = short_names(run.account)

        clusters = defaultdict(list)
        for host in dict.fromkeys(run.sim._hosts.values()):
            clusters[cluster_of(host.name)].append(host.name)
        holders = {broker for partition in run.partitions for broker in partition.logs}
        nodes = max(clusters.values(), key=lambda it: not holders.isdisjoint(it), default=[])
        self._has_other_clusters = len(clusters) > 1
        self.faults: dict[str, Timeline[str | None]] = {  # None until the node has started
            node: Timeline(None) for node in nodes
        }
        self.partitions = [it for it in run.partitions if self.faults.keys() & it.logs]
        chosen = set(self.partitions)
        self._losses = [it for it in run.account.writes.losses if it.write.partition in chosen]
        self.cuts: Timeline[frozenset[tuple[str, str]]] = Timeline(frozenset())
        self._outages: dict[str, Timeline[str]] = defaultdict(partial(Timeline, ""))
        self._acts_as_leader: dict[Place, Timeline[bool]] = defaultdict(partial(Timeline, False))
        self._min_isr = MinIsr()
        self._have_served: set[str] = set()
        self._truncated: dict[Place, Timeline[int]] = defaultdict(partial(Timeline, 0))
        self._producers: dict[Partition, Timeline[list[str]]] = defaultdict(partial(Timeline, []))
        self._targets: dict[Partition, Timeline[str]] = defaultdict(partial(Timeline, ""))
        self._assignments: dict[str, Timeline[Any]] = defaultdict(partial(Timeline, None))
        """The names of each consumer's partitions, or None if it does not report them."""
        self.written: dict[str, list[tuple[int, str, int]]] = defaultdict(list)
        """The moment, the producer and the number of records of each append, by partition name."""

        for moment, entry in in_order(run.account.events, run.account.reports):
            if entry.kind in (
                *FAULTS,
                *REPAIRS,
                "cut",
                "healed",
                "reading",
                "in_service",
                "stopping",
                *LOG_EVENTS,
            ):
                self._on_event(moment, entry)
            elif entry.node in self.faults and isinstance(entry.what, dict):
                self._min_isr.on_event(moment, entry.kind, entry.what)
        for partition in self.partitions:
            self._read_writes(partition)

    def _on_event(self, moment: int, event: Event | Call) -> None:
        _, node, kind, _, what = event
        if kind in ("cut", "healed"):
            link = {(node, what["to"])}
            self.cuts.set(moment, self.cuts.last | link if kind == "cut" else self.cuts.last - link)
        elif kind == "in_service":
            if node in self.faults:
                self._have_served.add(node)
                self.faults[node].set(moment, "")
        elif kind == "stopping":
            if node in self.faults:
                self.faults[node].set(moment, kind)
        elif kind == "reading":
            self._assignments[node].set(moment, {*map(str, what["partitions"])})
        elif kind in (*FAULTS, *REPAIRS):
            self._outages[node].set(moment, kind if kind in FAULTS else "")
            if node in self.faults:
                fault = "starting" if kind == "started" and node in self._have_served else ""
                self.faults[node].set(moment, kind if kind in FAULTS else fault)
            for (_, broker), role in self._acts_as_leader.items():
                if broker == node and kind in DEAD:
                    role.set(moment, False)
        elif partition := self.run.history.find((what["topic"], what["partition"]), node):
            if kind == "truncate":
                removed = partition.logs[node].end.at(moment - 1) - what["offset"]
                total = self._truncated[partition, node]
                total.set(moment, total.last + max(0, removed))
            else:
                self._acts_as_leader[partition, node].set(moment, kind.startswith("leads"))

    def _read_writes(self, partition: Partition) -> None:
        writes = self.run.account.writes.by_partition.get(partition, [])
        appends = [(batch.written, write) for write in writes for batch in write.appends]
        producers = self._producers[partition]
        for moment, write in sorted(appends, key=lambda append: append[0]):
            name = self._name_of(write.producer)
            if write.producer not in producers.last:
                producers.set(moment, [*producers.last, write.producer])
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
        brokers, controllers = nodes_of(started, rows, cuts)
        return Snapshot(
            time=self.run.history.time_of(moment),
            brokers=brokers,
            controllers=controllers,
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
        producers = self._producers[partition].at(moment)
        outages = {self._outages[producer].at(moment) for producer in producers}
        return Row(
            topic=partition.topic,
            name=partition.name,
            leader=leader,
            high_watermark=max(0, partition.log_at(moment).high_watermark.at(moment)),
            replicas=replicas,
            min_isr=self._min_isr.at(moment, partition.topic),
            moving_to=partition.moving_to.at(moment),
            adding=partition.adding.at(moment),
            producers=[*dict.fromkeys(map(self._name_of, producers))],
            has_silent_producers=bool(outages) and outages.issubset(SILENT),
            target=target if target in replicas and replicas[target].is_deposed else "",
            reader=self._reader(partition, moment),
            groups=sorted(
                group.name
                for group in self.run.account.groups.by_name.values()
                if partition.name in group.owners and group.owners[partition.name].at(moment).hold
            ),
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
                commit = partition.commits[group.name].at(moment)
                if offset == ABSENT or (who in self.run.account.outside and commit != ABSENT):
                    offset = commit
                is_active = hold == "read" and not group.is_paused[who].at(moment)
                return self._reader_named(who if hold else "", group.name, offset, is_active)
        for who, position in reversed(partition.positions.items() if self._shows_loners else ()):
            is_member = any(who in group.states for group in self.groups)
            own = self._assignments[who].at(moment)
            is_assigned = own is None or partition.name in own
            if is_assigned and not is_member and position.at(moment) != ABSENT:
                is_active = not self._outages[who].at(moment)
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
        others = [it for it in self.run.history.partitions.values() if it not in self.partitions]
        held = {it.topic for it in others if self.faults.keys() & it.assigned.at(self.run.last)}
        held.discard(METADATA_TOPIC)
        if any(not topic.startswith("__") for topic in held):
            yield "Only the chosen partitions are shown and counted."
        elif held:
            yield "Kafka’s internal topics are hidden."
        if self._has_other_clusters:
            yield f"Only the cluster of {next(iter(self.faults))} is shown."
        polls = [reads[0] for reads in self.run.account.reads.polls]
        polls = [read for read in polls if read.partition.name in names]
        if any(read.group and read.consumer in self.run.account.outside for read in polls):
            yield "A real consumer’s lag counts from its group’s committed offset."
        if any(map(self._is_from_follower, polls)):
            yield "Some records were read from a follower, which the arrows do not show."

    def _is_from_follower(self, read: Read) -> bool:
        if read.fetched is None or not read.partition.replicas:
            return False
        events = self.run.trace.events
        answered = events[read.fetched].cause
        return not self._acts_as_leader[read.partition, events[answered].node].at(answered)

    # --- what changes ---
    def reads_of(self, partitions: Collection[Partition]) -> list[tuple[int, str]]:
        """The moment and the consumer of each poll that has returned records of these."""
        groups = {group.name for group in self.groups}
        return [
            (read.moment, self._name_of(read.consumer))
            for read, *_ in self.run.account.reads.polls
            if read.partition in partitions and (self._shows_loners or read.group in groups)
        ]

    def changes_in(self, partition: Partition) -> Iterator[tuple[int, str]]:
        """The moment and the kind of each change in a partition's row, other than a flow."""
        for timeline in _leaders_of(partition), partition.assigned:
            yield from ((moment, "decision") for moment, _ in timeline)
        for (_, isr), (moment, new_isr) in pairwise(partition.decided_isr):
            yield moment, "in sync" if set(new_isr) > set(isr) else "decision"
        for broker in partition.logs:
            yield from ((moment, "truncation") for moment, _ in self._truncated[partition, broker])
        for group in self._groups_of(partition):
            for moment, owner in group.holders(partition.name):
                yield moment, HOLDS[owner.hold]
            for state in group.states.values():
                yield from ((moment, "assign") for moment, it in state if it == "member")

    def flowing(self, partition: Partition) -> Iterator[Timeline[int]]:
        """The values in a partition's row that change while records travel."""
        yield from (log.end for log in partition.logs.values())
        yield from partition.positions.values()
        for group in self._groups_of(partition):
            if group.states.keys() - (partition.positions.keys() - self.run.account.outside):
                yield partition.commits[group.name]

    def _groups_of(self, partition: Partition) -> list[Group]:
        return [group for group in self.groups if partition.name in group.owners]


def _leaders_of(partition: Partition) -> Timeline[str]:
    """The controller's choices, unless the brokers report none."""
    return partition.elected if any(partition.elected) else partition.leader


def _shared_end(log: Log, leader: Log, moment: int) -> int:
    """The offset up to which a log has the leader's batches. Logs never agree again after that."""
    start = max(0, log.start.at(moment), leader.start.at(moment))
    end = max(0, min(log.end.at(moment), leader.end.at(moment)))

    def differs(offset: int) -> bool:
        own, other = log.batch_with(offset, moment), leader.batch_with(offset, moment)
        return None not in (own, other) and own is not other

    return min(end, start + bisect_left(range(start, end), True, key=differs))
