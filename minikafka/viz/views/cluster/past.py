"""Reads the `Snapshot` of any moment from the account of a run, and says when it has changed."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import cache, partial
from itertools import pairwise
from typing import Any

from minikafka.simulator.account.clients import is_library, short_names
from minikafka.simulator.account.history import (
    ABSENT,
    Log,
    Partition,
    Timeline,
    cluster_of,
)
from minikafka.simulator.account.members import Group
from minikafka.trace import Call, Event
from minikafka.viz.kit.reassignments import NEW, standing_of
from minikafka.viz.kit.run import Run, check_choice
from minikafka.viz.kit.trace_index import METADATA_TOPIC
from minikafka.viz.views.cluster.routes import ROUTED, Routes
from minikafka.viz.views.cluster.snapshot import (
    DEAD,
    FAULTS,
    RECENT_US,
    SILENT,
    MinIsr,
    Reader,
    Replica,
    Row,
    Snapshot,
    nodes_of,
)

Place = tuple[Partition, str]  # a partition on a broker
HOLDS = {"read": "assign", "dead": "silence", "": "revoke"}
REPAIRS = ("started", "resumed")
LOG_EVENTS = ("leads", "leads_again", "follows", "replica_removed", "truncate")
CHANGES = (*FAULTS, *REPAIRS, *LOG_EVENTS, "cut", "healed", "reading", "in_service", "stopping")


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
        self._hosts = [*dict.fromkeys(run.sim._hosts.values())]
        for name in run.servers():
            clusters[cluster_of(name)].append(name)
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
        self._standing_of = cache(standing_of)
        self._have_served: set[str] = set()
        self._truncated: dict[Place, Timeline[int]] = defaultdict(partial(Timeline, 0))
        self._producers: dict[Partition, Timeline[list[str]]] = defaultdict(partial(Timeline, []))
        self.routes = Routes(self.faults)
        self._assignments: dict[str, Timeline[Any]] = defaultdict(partial(Timeline, None))
        """The names of each consumer's partitions, or None if it does not report them."""
        self.written: dict[str, list[tuple[int, str, int]]] = defaultdict(list)
        """The moment, the producer and the number of records of each append, by partition name."""

        account = run.account
        for moment, event in account.events_of(*ROUTED):
            self.routes.on_event(moment, event)
        for moment, event in account.events_of("topic_deleted", "config_changed"):
            if event.node in self.faults:
                self._min_isr.on_event(moment, event.kind, event.what)
        traffic = ("sent", "closed") if account.outside else ()
        for moment, entry in account.of(*CHANGES, *traffic):
            if entry.kind not in traffic:
                self._on_event(moment, entry)
            elif entry.node in account.outside:
                self._on_real_client(moment, entry)
        for partition in self.partitions:
            self._read_writes(partition)

    def _on_real_client(self, moment: int, event: Event | Call) -> None:
        if moment in self.run.account.hang_ups:
            self._outages[event.node].set(moment, "disconnected")
        elif event.kind == "sent":
            self._outages[event.node].set(moment, "")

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
            self.written[partition.name].append((moment, name, write.count))

    def _is_new(self, partition: Partition, broker: str, moment: int) -> bool:
        return self._standing_of(partition, broker).at(moment) == NEW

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
        nodes = nodes_of(self._hosts, started, rows, cuts)
        if not self._hosts:
            nodes |= self._quorum_of_trace(started, cuts)
        return Snapshot(
            time=self.run.history.time_of(moment),
            rows=rows,
            idle=[*self._idle_members(rows, moment)],
            cuts=sorted({(a, b) for ends in cuts for a, b in self._named_links(*ends)}),
            lost=sum(loss.records for loss in self._losses if loss.moment <= moment),
            **nodes,
        )

    def _quorum_of_trace(
        self, faults: dict[str, str], cuts: frozenset[tuple[str, str]]
    ) -> dict[str, int]:
        """A bare trace has no machines, so only their roles say which nodes are voters."""
        roles = self.run.events_so_far("quorum_role")
        voters = {it.node for _, it in roles if it.what["role"] != "Observer"} & faults.keys()
        running = [node for node in voters if faults[node] not in FAULTS]
        reached = (sum(cuts.isdisjoint({(a, b), (b, a)}) for b in running) for a in running)
        return {"voters": len(voters), "together": max(reached, default=0)}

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
        producers = self._producers[partition].at(moment)
        outages = {self._outages[producer].at(moment) for producer in producers}
        row = Row(
            topic=partition.topic,
            name=partition.name,
            leader=leader,
            high_watermark=max(0, partition.log_at(moment).high_watermark.at(moment)),
            replicas=replicas,
            min_isr=self._min_isr.at(moment, partition.topic),
            moving_to=partition.moving_to.at(moment),
            adding=[  # unless it has been in sync, and has fallen behind since
                name
                for name in partition.adding.at(moment)
                if name in partition.isr.at(moment) or self._is_new(partition, name, moment)
            ],
            producers=[*dict.fromkeys(map(self._name_of, producers))],
            has_silent_producers=bool(outages) and outages.issubset(SILENT),
            groups=sorted(
                group.name
                for group in self.run.account.groups.by_name.values()
                if partition.name in group.owners and group.owners[partition.name].at(moment).hold
            ),
        )
        running = [it for it in producers if self._outages[it].at(moment) in ("", "paused")]
        row.targets = self.routes.targets(row, running, moment)
        row.reader = self._reader(partition, moment)
        if row.reader and (node := row.reader.name):
            row.reader.source = self.routes.source(row, node, moment)
            row.reader.name = self._name_of(node)
        return row

    def _replica(self, partition: Partition, broker: str, leader: str, moment: int) -> Replica:
        log = partition.logs[broker]
        end = max(0, log.end.at(moment))
        truncated, history = self._truncated[partition, broker], self.run.history
        earlier = history.moment_at(history.time_of(moment) - RECENT_US)
        return Replica(
            start=max(0, log.start.at(moment)),
            end=end,
            shared=_shared_end(log, partition.logs[leader], moment) if leader else end,
            is_in_sync=broker in partition.decided_isr.at(moment),
            is_deposed=broker != leader and self._acts_as_leader[partition, broker].at(moment),
            truncated=truncated.at(moment),
            deleted=truncated.at(moment) - truncated.at(earlier),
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
                only_fetches = is_library(who, self.run.account.outside)  # its polls are unknown
                is_committed = commit != ABSENT and (offset == ABSENT or only_fetches)
                offset = commit if is_committed else offset
                return Reader(
                    name=who if hold else "",
                    group=group.name,
                    offset=None if offset == ABSENT else offset,
                    is_active=hold == "read" and not group.is_paused[who].at(moment),
                    colour=self.run.colours.of_reader(who if hold else ""),
                    is_committed=is_committed,
                    is_closed=hold == "dead" and self._outages[who].at(moment) == "stopped",
                )
        loners = self._loners(partition, moment) if self._shows_loners else ()
        return max(loners, key=lambda reader: reader.is_active, default=None)

    def _loners(self, partition: Partition, moment: int) -> Iterator[Reader]:
        """The consumers without a group, the latest first."""
        for who, position in reversed(partition.positions.items()):
            is_member = any(who in group.states for group in self.groups)
            own = self._assignments[who].at(moment)
            is_assigned = own is None or partition.name in own
            if is_assigned and not is_member and position.at(moment) != ABSENT:
                outages, colour = self._outages[who], self.run.colours.of_reader(who)
                has_died = outages.since(moment) in self.run.account.deaths.get(who, ())
                outage = outages.at(moment)
                is_closed = outage not in ("", "paused") and not has_died
                yield Reader(who, "", position.at(moment), not outage, colour, is_closed=is_closed)

    def _idle_members(self, rows: list[Row], moment: int) -> Iterator[Reader]:
        shown = {row.reader.group for row in rows if row.reader}
        for group in self.groups:
            busy = group.readers_at(moment).values() if group.name in shown else group.states
            for who, state in group.states.items():
                if state.at(moment) == "member" and who not in busy:
                    colour = self.run.colours.of_reader(who)
                    yield Reader(self._name_of(who), group.name, None, colour=colour)

    def notes(self) -> Iterator[str]:
        """The sentences about what the picture leaves out."""
        others = {*self.run.history.partitions.values()}.difference(self.partitions)
        held = {it.topic for it in others if self.faults.keys() & it.assigned.at(self.run.last)}
        held.discard(METADATA_TOPIC)
        if any(not topic.startswith("__") for topic in held):
            yield "Only the chosen partitions are shown and counted."
        elif held:
            yield "Kafka’s internal topics are hidden."
        if self._has_other_clusters:
            yield f"Only the cluster of {next(iter(self.faults))} is shown."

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
        for who in partition.positions:
            yield from ((moment, "revoke") for moment, _ in self._outages[who])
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
