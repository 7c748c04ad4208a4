"""The data that the theatre and `Election` draw: nodes, logs, messages and decisions over time.

      trace ─► scene(trace) ─► columns that change with time ─► the theatre draws any instant

      role of broker 1    0 Unattached   1.3 s Candidate, term 1   1.4 s Follower, term 1
      orders-0, broker 1  0 LEO 0        2.5 s LEO 1               3.3 s LEO 2
      messages            Vote 1→3 from 1.40 to 1.41 s, …

Each value is stored once, with the time (µs) from which it is valid, so a binary search finds the
state at any time. *Beats* are the events that the step buttons stop at, such as a fault, a vote or
a new leader. Records, reads and outages come from the run's account.

Not done: discovery requests (ApiVersions, Metadata, …), empty fetches and fetches of internal
topics are not shown.
"""

from __future__ import annotations

from bisect import insort
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from minikafka.node import Request, Response
from minikafka.record.batch import batches
from minikafka.simulator.account import account_of
from minikafka.simulator.account.clients import is_library
from minikafka.simulator.account.history import Timeline
from minikafka.simulator.account.members import Group
from minikafka.simulator.account.outages import Outages, seconds_in
from minikafka.simulator.account.totals import Tally, total
from minikafka.trace import Event, Trace
from minikafka.viz.instruments.space_time.message_labels import SETUP_APIS, idea_of, words_of
from minikafka.viz.kit.labels import records_text
from minikafka.viz.kit.link_changes import together
from minikafka.viz.kit.log_columns import LogColumns
from minikafka.viz.kit.log_events import library_groups, tell
from minikafka.viz.kit.trace_index import (
    FOLLOWER_FETCH,
    IN_TRANSIT,
    LIFE,
    LOST,
    PAUSED,
    QUORUM_FETCH,
    UP,
    Index,
    harm_of,
)
from minikafka.viz.scene.backlogs import Row as Row
from minikafka.viz.scene.backlogs import pending, unread
from minikafka.viz.scene.programs import Programs

LOG_BEATS = {"truncate": "lost", "leads": "rule", "isr_changed": "rule", "topic_created": "rule"}
"""The kinds of the logs' moments that count as beats, with their colours."""
NODE_BEATS = {
    "killed": "is killed", "crashed": "loses power", "paused": "is paused", "stopped": "stops",
    "erased": "loses its disk", "started": "restarts", "resumed": "resumes",
}  # fmt: skip
LINK_BEATS = {
    "cut": ("lost", "is cut off from"),
    "healed": ("rule", "is reconnected to"),
    "slowed": ("lost", "has a slow link to"),
    "quickened": ("rule", "regains a fast link to"),
}


@dataclass
class Replica:
    """One partition's log on one broker. A role is [time, "leads" or "follows", epoch]."""

    broker: str
    name: str
    log_start: list[Row] = field(default_factory=list)
    high_watermark: list[Row] = field(default_factory=list)
    log_end: list[Row] = field(default_factory=list)
    role: list[Row] = field(default_factory=list)
    in_sync: list[Row] = field(default_factory=list)
    standing: list[Row] = field(default_factory=list)  # as in a `Lane`
    appends: list[Row] = field(default_factory=list)  # [time, base, end, epoch]
    acknowledged: list[Row] = field(default_factory=list)  # [time, the end of the last such batch]
    transactions: list[Row] = field(default_factory=list)  # as in a `Lane`, but with times


class Price(NamedTuple):
    """The cost of a run's faults, in records and seconds."""

    acknowledged: int
    """The number of acknowledged records. With acks=0, a record counts as soon as it is sent."""
    lost: int
    """The acknowledged records missing at the end. A record that a later leader has is not lost."""
    leaderless_s: float
    """The time during which the leader of at least one partition was down, paused or isolated."""
    duplicates: int = 0
    """The number of records that were duplicated in a log because their batch arrived twice."""
    unread_s: float = 0.0
    """The longest time that a record was in the log before a consumer polled it.

    Polls by other client libraries are not recorded, so for them the time ends at the fetch.
    """


@dataclass
class Scene:
    """Everything that a drawing can show of one run."""

    brokers: list[str] = field(default_factory=list)
    controllers: list[str] = field(default_factory=list)  # without the broker role
    added: list[str] = field(default_factory=list)  # the brokers that have come later
    producers: list[str] = field(default_factory=list)
    libraries: list[str] = field(default_factory=list)  # producers known only by their requests
    consumers: list[str] = field(default_factory=list)
    programs: dict[str, list[Row]] = field(default_factory=dict)  # [time, state, error]
    replicas: list[Replica] = field(default_factory=list)
    life: dict[str, list[Row]] = field(default_factory=dict)
    harms: dict[str, list[Row]] = field(default_factory=dict)  # [time, "killed", "crashed", …]
    cuts: list[Row] = field(default_factory=list)  # [since, until, from, to]
    slow: list[Row] = field(default_factory=list)  # same format as `cuts`
    quorum: dict[str, list[Row]] = field(default_factory=dict)  # [time, role, term, leader]
    heard: dict[str, list[int]] = field(default_factory=dict)  # when a voter heard from its leader
    messages: list[Row] = field(default_factory=list)
    # [sent, arrived, from, to, idea, is a response, title, more, kind, its event's number]
    waiting: dict[str, dict[str, list[Row]]] = field(default_factory=dict)
    # by producer and partition: [time, the record count of each closed batch, is one open?]
    filling: dict[str, list[Row]] = field(default_factory=dict)
    # by "producer partition": [time, the records in its open batch]
    targets: dict[str, dict[str, list[Row]]] = field(default_factory=dict)
    # by client and partition: [time, the broker that gets its requests]
    positions: dict[str, dict[str, list[Row]]] = field(default_factory=dict)
    commits: dict[str, dict[str, list[Row]]] = field(default_factory=dict)
    # by consumer of another library, whose positions are only those of its fetches
    groups: dict[str, list[Row]] = field(default_factory=dict)
    # by consumer: [time, generation, partitions, group]
    acknowledged: list[Row] = field(default_factory=list)
    lost: list[Row] = field(default_factory=list)
    lost_records: list[Row] = field(default_factory=list)  # [time, partition, offset, epoch]
    counted: str = "acknowledged"  # or "sent", if some of these records had acks=0
    leaderless: list[Row] = field(default_factory=list)  # [since, until], without overlap
    duplicates: list[Row] = field(default_factory=list)
    unread: list[Row] = field(default_factory=list)  # [since, until, partition], by length
    timeouts: dict[str, list[Row]] = field(default_factory=dict)  # [time, every_us, offset_us]
    beats: list[Row] = field(default_factory=list)  # [time, idea, text]
    end: int = 0
    # These come from the configs, which are not in the trace:
    fetch_timeout_us: int = 2_000_000  # the quorum's timeout
    session_timeout_us: int = 9_000_000
    racks: dict[str, str] = field(default_factory=dict)  # by broker
    # These come from viz/instruments/theatre/details.py:
    raft: list[Replica] = field(default_factory=list)  # each voter's metadata log
    alarms: list[Row] = field(default_factory=list)  # [time, values by name]
    forms: list[list[str]] = field(default_factory=list)  # a message type and its field names
    fields: list[list[Any]] = field(default_factory=list)  # for each message: its form, its values
    rules: dict[str, list[str]] = field(default_factory=dict)  # a purpose, and the parameters
    reasons: list[Row] = field(default_factory=list)
    # [the time of its effect, node, rule, the name of its replacement, result, *arguments]

    @property
    def price(self) -> Price:
        acknowledged, lost, duplicates = map(total, (self.acknowledged, self.lost, self.duplicates))
        longest = [row[:2] for row in self.unread[-1:]]
        return Price(
            acknowledged, lost, seconds_in(self.leaderless), duplicates, seconds_in(longest)
        )

    def to_json(self) -> dict[str, Any]:
        return {
            **vars(self),
            "replicas": [*map(vars, self.replicas)],
            "raft": [*map(vars, self.raft)],
        }


def scene(trace: Trace) -> Scene:
    """Build the scene of a trace."""
    return _SceneBuilder(trace).build()


class _SceneBuilder:
    """Reads a trace once. The method `on_<kind>` handles each kind of event."""

    def __init__(self, trace: Trace) -> None:
        self.scene = Scene(end=trace.now)
        self._account = account_of(trace)
        self._history = self._account.history
        self._partitions = [it for it in self._history.all_partitions() if it.name[:2] != "__"]
        self._replicas = {
            (broker, partition.name): Replica(broker, partition.name)
            for partition in self._partitions
            for broker in partition.logs
        }
        self._trace = trace
        self._min_isr: dict[str, str] = {}  # by topic
        self._open: dict[tuple[str, str, str], list[Row]] = defaultdict(list)
        """The rows of `cuts` and `slow` that have not ended, by ending event and link."""

    def build(self) -> Scene:
        scene, trace = self.scene, self._trace
        self._index = Index(trace)
        self._shown = {
            name
            for name in (*self._index.topics.values(), *self._index.names)
            if not name.startswith("__")
        }
        programs = Programs(trace)
        self._node, scene.programs, scene.beats = programs.node, programs.states, programs.beats
        outages = Outages(self._history)
        scene.leaderless = outages.intervals
        for name in sorted(outages.servers, key=lambda name: (len(name), name)):
            (scene.controllers if name.startswith("controller-") else scene.brokers).append(name)
        scene.added = list(self._history.added)
        for name, moment in self._history.added.items():
            self._beat(self._history.time_of(moment), "rule", f"{name} is added")
        self._read_logs(tell(trace, index=self._index))
        self._add_link_beats(trace)
        for ident, event in enumerate(trace):
            if isinstance(event.what, (Request, Response)):
                if event.kind == "sent":
                    self._message(ident, event)
            elif handler := getattr(self, f"on_{event.kind}", None):
                if event.node not in programs.owners:
                    handler(event, event.what)
                elif event.kind not in LIFE:
                    handler(event._replace(node=self._node(event.node)), event.what)
        self._read_writes()
        self._read_consumers()
        scene.cuts = programs.with_shared_links(scene.cuts)
        scene.slow = programs.with_shared_links(scene.slow)
        self._read_tally(Tally(trace))
        scene.beats.sort(key=lambda beat: beat[0])
        return scene

    def _read_tally(self, tally: Tally) -> None:
        self.scene.acknowledged = tally.acknowledged
        self.scene.lost = tally.lost
        self.scene.lost_records = [list(row) for row in tally.lost_records]
        self.scene.counted = counted = "sent" if tally.has_acks_0 else "acknowledged"
        self.scene.duplicates = tally.duplicates
        for time, name, count in tally.repeats:
            self._beat(time, "write", f"{records_text(count)} of {name} {_is(count)} written again")
        totals = {row[0]: row[1] for row in tally.lost}  # one beat for each instant
        before = 0
        for time, count in totals.items():
            if count < before:
                back = f"{records_text(before - count, 'lost ')} {_is(before - count)} back"
                self._beat(time, "rule", f"{back} in the leader's log")
            elif count > before:
                words = f"{records_text(count, f'{counted} ')} {_is(count)} lost"
                if time < tally.lost[-1][0]:
                    words += " for now" if count > total(tally.lost) else " so far"
                self._beat(time, "lost", words)
            before = count

    # --- logs ---
    def _read_logs(self, story: LogColumns) -> None:
        """Take the logs' columns, indexed by time instead of by moment."""
        times = story.moments.time_us

        def rows(steps: Any, *more: Any) -> list[Row]:
            pairs = zip(steps.moment, steps.value, strict=True)
            return [[times[moment], value, *more] for moment, value in pairs]

        for lane in story.lanes:
            replica = self._replicas[lane.broker, lane.name]
            replica.log_start = rows(lane.log_start)
            replica.high_watermark = rows(lane.high_watermark)
            replica.log_end = rows(lane.log_end)
            replica.in_sync = rows(lane.in_sync)
            replica.standing = rows(lane.standing)
            roles = [[time, "leads", epoch] for time, epoch in rows(lane.epoch) if epoch >= 0]
            roles += [[time, "follows", epoch] for time, epoch in rows(lane.follows) if epoch >= 0]
            replica.role = sorted(roles, key=lambda row: (row[0], row[2]))  # by time, then epoch
            for born, gone, *batch in lane.transactions:
                replica.transactions.append(
                    [times[born], gone if gone < 0 else times[gone], *batch]
                )
            partition = self._history.partition_at((lane.topic, lane.partition), lane.broker)
            for copy in partition.logs[lane.broker].copies:
                time = self._history.time_of(copy.appended)
                replica.appends.append([time, copy.batch.base, copy.batch.end, copy.batch.epoch])
            self.scene.replicas.append(replica)
        for time, kind, text in zip(times, story.moments.kind, story.moments.text, strict=True):
            if kind in LOG_BEATS:
                self._beat(time, LOG_BEATS[kind], text)

    def _read_positions(self) -> None:
        def rows(offsets: Timeline[int]) -> list[Row]:
            return [[self._history.time_of(at), offset] for at, offset in offsets if offset >= 0]

        for partition in self._partitions:
            name = partition.name
            for reader, offsets in partition.positions.items():
                node = self._node(reader)
                places = self.scene.positions.setdefault(node, {})
                places[name] = sorted([*places.get(name, []), *rows(offsets)])
                if is_library(reader, self._account.outside):
                    self.scene.commits[node] = {}
        for reader, group, partition in library_groups(self._account):
            commits = self.scene.commits.setdefault(self._node(reader), {})
            commits[partition.name] = rows(partition.commits[group])

    def _beat(self, time: int, idea: str, text: str) -> None:
        self.scene.beats.append([time, idea, text])

    # --- nodes and links ---
    def on_process_started(self, event: Event, _: Any) -> None:
        """A program's new clients have none of the partitions of its earlier ones."""
        if groups := self.scene.groups.get(event.node):
            groups.append([event.time, -1, [], groups[-1][3]])

    def on_started(self, event: Event, _: Any) -> None:
        """A voter that restarts keeps its term, but has no role until it takes one."""
        self._set_life(event)
        if rows := self.scene.quorum.get(event.node):
            rows.append([event.time, "Unattached", rows[-1][2], -1])

    def on_resumed(self, event: Event, _: Any) -> None:
        if self.scene.life[event.node][-1][1] == PAUSED:
            self._set_life(event)

    def _set_life(self, event: Event, _: Any = None) -> None:
        life = LIFE[event.kind]
        is_client = event.node not in (*self.scene.brokers, *self.scene.controllers)
        if event.node in self.scene.life and not (is_client and event.kind == "stopped"):
            words = f"{event.node} {NODE_BEATS[harm_of(event)]}"
            self._beat(event.time, "rule" if life == UP else "lost", words)
        self.scene.life.setdefault(event.node, []).append([event.time, life])
        if life != UP and not is_client:
            self.scene.harms.setdefault(event.node, []).append([event.time, harm_of(event)])

    on_paused = on_killed = on_crashed = on_stopped = _set_life

    def on_slowdown(self, event: Event, what: dict[str, Any]) -> None:
        idea, verb = ("lost", "has a slow") if what["factor"] > 1 else ("rule", "regains a fast")
        self._beat(event.time, idea, f"{event.node} {verb} {what['part']}")

    def _add_link_beats(self, trace: Trace) -> None:
        """One beat covers both directions of all links of a node that change together."""
        changes: dict[tuple[int, str, str], list[str]] = {}
        for _, event in together(trace, enumerate(trace.of(*LINK_BEATS))):
            if event.node not in changes.get((event.time, event.kind, event.what["to"]), ()):
                changes.setdefault((event.time, event.kind, event.node), []).append(
                    event.what["to"]
                )
        for (time, kind, node), others in changes.items():
            idea, verb = LINK_BEATS[kind]
            self._beat(time, idea, f"{node} {verb} {', '.join(others)}")

    def on_cut(self, event: Event, what: dict[str, Any]) -> None:
        is_cut = event.kind == "cut"
        rows, ending = (self.scene.cuts, "healed") if is_cut else (self.scene.slow, "quickened")
        rows.append([event.time, self.scene.end + 1, event.node, what["to"]])
        self._open[ending, event.node, what["to"]].append(rows[-1])

    def on_healed(self, event: Event, what: dict[str, Any]) -> None:
        for row in self._open.pop((event.kind, event.node, what["to"]), ()):
            row[1] = event.time

    on_slowed, on_quickened = on_cut, on_healed

    # --- decisions ---
    def on_quorum_role(self, event: Event, what: dict[str, Any]) -> None:
        role, term = what["role"], what["epoch"]
        if role == "Observer" and event.node not in self.scene.quorum:
            return  # not a voter
        rows = self.scene.quorum.setdefault(event.node, [])
        if rows and rows[-1][1:] == [role, term, what["leader"]]:
            return
        rows.append([event.time, role, term, what["leader"]])
        self.scene.heard.setdefault(event.node, []).append(event.time)
        words = {
            "Prospective": "asks for pre-votes",
            "Candidate": f"asks for votes in term {term}",
            "Leader": f"leads the quorum in term {term}",
            "Resigned": "resigns as quorum leader",
        }.get(role)
        if words:
            self._beat(event.time, "rule", f"{event.node} {words}")

    def on_config_changed(self, event: Event, what: dict[str, Any]) -> None:
        """Each broker reports a change. The first report is the beat."""
        topic, value = what["resource"], what["value"]
        is_shown = what["config"] == "min.insync.replicas" and topic in self._shown
        if is_shown and self._min_isr.get(topic) != value:
            self._min_isr[topic] = value
            self._beat(event.time, "rule", f"min.insync.replicas of {topic} is {value}")

    def on_timeouts_moved(self, event: Event, what: dict[str, Any]) -> None:
        row = [event.time, what["every_us"], what["offset_us"]]
        self.scene.timeouts.setdefault(event.node, []).append(row)
        words = f"the election timers now expire {what['how']}"
        if [event.time, "rule", words] not in self.scene.beats:  # one event for each controller
            self._beat(event.time, "rule", words)

    # --- clients ---
    def _read_writes(self) -> None:
        scene = self.scene
        queues = defaultdict(list)
        for write in self._account.writes.all:
            name = write.partition.name
            queues[self._node(write.producer), name].append(write)
            if write.outcome != "acknowledged" or write.offset is None:  # acks=0 gives no offset
                continue
            if replica := self._replicas.get((write.attempts[-1].broker, name)):
                time = self._history.time_of(write.ended or 0)
                insort(replica.acknowledged, [time, write.offset + write.count])
        starts = self._trace.of("process_started")
        for (producer, name), writes in queues.items():
            restarts = [event.time for event in starts if event.node == producer]
            waiting, filling = pending(self._history, writes, restarts)
            scene.waiting.setdefault(producer, {})[name] = waiting
            scene.filling[f"{producer} {name}"] = filling
        scene.producers = list(scene.waiting)
        foreign = {name for (name, _), writes in queues.items() if writes[-1].is_foreign}
        scene.libraries = sorted(foreign)

    def _read_consumers(self) -> None:
        scene = self.scene
        reporting = set(scene.groups)
        members = {row[2] for row in scene.messages if row[8] == "SyncGroup" and not row[5]}
        if members - reporting:  # otherwise, save the time that reading the groups takes
            for group in self._account.groups.by_name.values():
                self._read_members(group, reporting)
        readers = {self._node(event.node) for event in self._trace.of("position")}
        self._read_positions()
        scene.consumers = sorted({*readers, *scene.groups})
        scene.unread = unread(self._account) if readers else []

    def _read_members(self, group: Group, reporting: set[str]) -> None:
        """Our own consumer reports what it believes that it owns. For others, ask the group."""
        for moment, kind, who, *_ in group.changes:
            has_begun = kind == "assign" or self._node(who) in self.scene.groups
            is_noticed = kind not in ("join", "grow", "drop", "paused", "cut")
            if self._node(who) in reporting or not (has_begun and is_noticed):
                continue
            time = self._history.time_of(moment)
            generation = group.generation.at(moment) if kind in ("assign", "revoke") else -1
            row = [time, generation, sorted(group.owned_by(who, moment)), group.name]
            self._add_assignment(self._node(who), row, is_new=kind == "assign")

    def on_partitions_assigned(self, event: Event, what: dict[str, Any]) -> None:
        rows = self.scene.groups.setdefault(event.node, [])
        owned = [name for name in (rows[-1][2] if rows else []) if name not in what["partitions"]]
        if is_new := event.kind == "partitions_assigned":
            owned = sorted([*owned, *what["partitions"]])
        row = [event.time, what["generation"], owned, what["group"]]
        self._add_assignment(event.node, row, is_new=is_new)

    on_partitions_revoked = on_partitions_lost = on_partitions_assigned

    def _add_assignment(self, consumer: str, row: Row, *, is_new: bool) -> None:
        time, _, owned, group = row
        insort(self.scene.groups.setdefault(consumer, []), row, key=lambda each: each[0])
        if is_new:
            words = f"{consumer} owns {len(owned)} partition{'s' * (len(owned) != 1)}"
            self._beat(time, "read", f"{words} in the group {group}")

    # --- messages ---
    def _server(self, message: Request | Response) -> str:
        server = message.channel.server
        return self._index.servers.get(server, server.partition(":")[0])

    def _message(self, ident: int, event: Event) -> None:
        message = event.what
        api, is_response = self._index.kind_of(message), isinstance(message, Response)
        client = self._node(message.channel.client)
        ends = [client, self._server(message)][:: -1 if is_response else 1]
        closed = self._index.closings.get(id(message.channel), [self.scene.end + 1])[0]
        if is_response and closed < event.time:
            return
        number = self._index.arrivals.get(ident)
        arrival = None if number is None else self._trace.events[number]
        if api == QUORUM_FETCH:
            if arrival is not None and arrival.kind == "delivered":
                self._record_contact(arrival, is_response)
            return
        if api in SETUP_APIS or not api:
            return
        if api in ("Produce", "Fetch") and not is_response:
            self._set_targets(event.time, message)
        is_fetch = api in ("Fetch", FOLLOWER_FETCH)
        title, more = self._fetch_label(message, api) if is_fetch else words_of(message)
        if not title:
            return
        if arrival is None:
            arrived = LOST if closed <= self.scene.end else IN_TRANSIT
        else:
            arrived = LOST if arrival.kind == "dropped" else arrival.time
        if arrival is not None and arrival.kind == "dropped":
            self._beat(arrival.time, "lost", f"dropped: {title} from {ends[0]} to {ends[1]}")
        self.scene.messages.append(
            [event.time, arrived, *ends, idea_of(api), is_response, title, more, api, ident]
        )

    def _set_targets(self, time: int, request: Request) -> None:
        """A client does not always use the leader: it may use a former one, or a nearby replica."""
        broker = self._server(request)
        targets = self.scene.targets.setdefault(self._node(request.channel.client), {})
        for topic, number in self._index.partitions(request.body):
            rows = targets.setdefault(f"{topic}-{number}", [])
            if not rows or rows[-1][1] != broker:
                rows.append([time, broker])

    def _fetch_label(self, message: Request | Response, api: str) -> tuple[str, str]:
        """The records in a response, or a follower's new offset. Other fetches get no label."""
        topics = message.body.topics if isinstance(message, Request) else message.body.responses
        shown = [
            topic
            for topic in topics
            if (topic.topic or self._index.topic(topic.topic_id)) in self._shown
        ]
        parts = [part for topic in shown for part in topic.partitions]
        if isinstance(message, Request):
            offset = f"from {parts[0].fetch_offset}" if len(parts) == 1 else ""
            return "Fetch" if parts and api == FOLLOWER_FETCH else "", offset
        heads = [head for part in parts for _, head in batches(part.records or b"")]
        count = sum(head.record_count for head in heads if not head.is_control)
        marker = "marker" if any(head.is_control for head in heads) else ""
        return records_text(count) if count else marker, ""

    def _record_contact(self, event: Event, is_response: bool) -> None:
        """Record contact between the quorum leader and a follower. A refusal is none."""
        topics = event.what.body.responses if is_response else ()
        if any(each.error_code for topic in topics for each in topic.partitions):
            return
        name = event.node if is_response else f"{event.node}<{event.what.channel.client}"
        self.scene.heard.setdefault(name, []).append(event.time)


def _is(count: int) -> str:
    return "is" if count == 1 else "are"
