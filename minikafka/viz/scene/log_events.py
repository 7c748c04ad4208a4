"""Turns the events of a trace into the columns of log_columns.py.

The logs and the requests come from the run's account. This file chooses the moments and the words.
Another library does not record its polls, so the pointer is at its group's committed offset.

Not done: time index entries. Most are written along with offset index entries, the others when a
file is closed, and no event reports them.
Not done: records appended without a produce request in the trace show their offset only.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection
from functools import cached_property
from typing import Any

from minikafka.engine.producer.partitioner import murmur2, partition_of_key
from minikafka.node import Channel, Request
from minikafka.record.records import Record
from minikafka.simulator.account import Account, account_of
from minikafka.simulator.account.clients import is_library
from minikafka.simulator.account.history import Log, Partition
from minikafka.simulator.account.kills import strikes_in
from minikafka.simulator.account.sends import Attempt, Send
from minikafka.trace import Event, Trace
from minikafka.viz.scene.log_columns import (
    ABSENT,
    ENDINGS,
    NEVER_ENDED,
    Flights,
    HashedKey,
    Lane,
    LogColumns,
    Moments,
    Steps,
)
from minikafka.viz.shared.kills import STOPPED
from minikafka.viz.shared.labels import (
    broker_name,
    file_name,
    records_text,
    request_labels,
    size_text,
    span,
)
from minikafka.viz.shared.reassignments import NEW, REMOVED, standing_of
from minikafka.viz.shared.trace_index import LIFE, Index
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest

LIFE_WORDS = {
    "started": "starts",
    "stopped": "stops cleanly",
    "crashed": "crashes: only flushed data is guaranteed to survive",
    "killed": "is killed: all written data stays on its disk",
    "paused": "is paused: it stops working without warning",
    "resumed": "resumes",
}

MAX_HASHED_KEYS = 4
"""The table of keys is shown only if each key can have its own shape."""

MAX_BYTES_PER_CHARACTER = 4
"""The maximum size of a UTF-8 character."""

PREVIEW_CHARACTERS = 24
"""Keys and values are shortened to this length."""


def tell(
    trace: Trace,
    *,
    topics: list[str] | None = None,
    index: Index | None = None,
    names: dict[str, str] | None = None,
) -> LogColumns:
    """The columns of these topics' logs. The default is all topics except internal ones (`__…`).

    `names` has other names for some clients.
    """
    return _Builder(trace, topics, index or Index(trace), names or {}).build()


def library_groups(account: Account) -> list[tuple[str, str, Partition]]:
    """Each consumer of another library, with a group and a partition for which it has fetched."""
    partitions = account.history.partitions.values()
    readers = (name for partition in partitions for name in partition.positions)
    if not any(is_library(name, account.outside) for name in readers):
        return []  # this saves the time that finding the reads takes
    reads = (read for read in account.reads.all if not read.is_polled)
    found = [(read.consumer, read.group, read.partition) for read in reads if read.group]
    for group in account.groups.by_name.values():  # a script's fetches may not show their group
        for partition in partitions:
            for who in partition.positions if partition.name in group.owners else ():
                if who in group.states and is_library(who, account.outside):
                    found.append((who, group.name, partition))
    return list(dict.fromkeys(found))


def _is_shown(topic: str, topics: list[str] | None) -> bool:
    return topic in topics if topics is not None else not topic.startswith("__")


class _Builder:
    """Reads a trace once. The method `on_<kind>` handles each kind of event."""

    def __init__(
        self, trace: Trace, topics: list[str] | None, index: Index, names: dict[str, str]
    ) -> None:
        self.names = names
        self.account = account_of(trace)
        self.history = self.account.history
        self.trace = trace
        self.index = index
        self.topics = topics
        self.logs = LogColumns([], Moments(), Flights(), [])
        self.lanes: dict[tuple[str, str, int], int] = {}
        self.partition_counts: dict[str, int] = {}
        self.key_partitions: dict[bytes, set[int]] = {}
        self.flying: dict[Channel, dict[Attempt, int]] = {}  # the flights that append nothing
        self.appending: dict[int, int] = {}  # an append's event -> its flight
        self.written: dict[tuple[int, int], int] = {}  # a lane and an offset -> the flight
        self.replicas = self.history.replicas
        self.idents = self.logs.moments.events
        self.strikes = strikes_in(self.account)
        self.ident = 0  # of the event that is being read
        # (client, topic, partition) -> the broker that it last asked about that partition
        self.asked: dict[tuple[str, str, int], str] = {}

    def build(self) -> LogColumns:
        self._make_lanes()
        self._note_first_asked()
        commits: dict[int, dict[tuple[str, Partition], int]] = defaultdict(dict)
        for _, group, partition in library_groups(self.account):
            for ident, offset in partition.commits[group]:
                commits[ident][group, partition] = offset
        for ident, event in enumerate(self.trace):
            self.ident = ident
            for each in event, *self.history.implied.get(ident, ()):
                if handler := getattr(self, f"on_{each.kind}", None):
                    handler(ident, each)
            for (group, partition), offset in commits.get(ident, {}).items():
                self._commit(event, group, partition, offset)
        self.logs.keys = self._hashed_keys()
        for lane in self.logs.lanes:
            self._copy_log(lane)
            gone = dict(zip(lane.batches.born, lane.batches.gone, strict=True))
            for row in lane.transactions:
                row[1] = gone[row[0]]
        return self.logs

    def _partition(self, lane: Lane) -> Partition:
        return self.history.partition_at((lane.topic, lane.partition), lane.broker)

    def _log(self, lane: Lane) -> Log:
        return self._partition(lane).logs[lane.broker]

    def _moment_of(self, ident: int) -> int:
        """The first moment that shows an event's effect."""
        moment = bisect_left(self.idents, ident)
        return moment if moment < len(self.idents) else NEVER_ENDED

    def _copy_log(self, lane: Lane) -> None:
        log = self._log(lane)
        for steps, timeline in (
            (lane.log_start, log.start),
            (lane.high_watermark, log.high_watermark),
            (lane.log_end, log.end),
            (lane.standing, standing_of(self._partition(lane), lane.broker)),
        ):
            for ident, value in timeline:
                if (moment := self._moment_of(ident)) != NEVER_ENDED:
                    steps.set(moment, value)
        for segment in log.segments:
            lane.segments.base.append(segment.base)
            lane.segments.born.append(self._moment_of(segment.opened))
            lane.segments.gone.append(self._moment_of(segment.removed))
        column = lane.batches
        for copy in log.copies:
            column.base.append(copy.batch.base)
            column.end.append(copy.batch.end)
            column.size_bytes.append(copy.batch.size_bytes)
            column.born.append(self._moment_of(copy.appended))
            column.gone.append(self._moment_of(copy.removed))
            column.records.append(_pairs(copy.batch.records))
            column.indexed.append(bool(self.trace.events[copy.appended].what.get("indexed")))

    def _hashed_keys(self) -> list[HashedKey]:
        """Empty if a key was not placed by hash, as with explicit or added partitions."""
        if len({lane.topic for lane in self.logs.lanes}) != 1:
            return []
        count = self.partition_counts.get(self.logs.lanes[0].topic, 0)
        if count < 2 or len(self.key_partitions) > MAX_HASHED_KEYS:
            return []
        found = []
        for key, partitions in self.key_partitions.items():
            place = partition_of_key(key, count)
            if partitions != {place}:
                return []
            found.append(HashedKey(_text(key) or "", f"{murmur2(key):08x}", place))
        return found

    def _make_lanes(self) -> None:
        """Create all lanes first, sorted by name, so that none appears during playback."""
        partitions = self.history.all_partitions()
        places = ((it.topic, it.index, broker) for it in partitions for broker in it.logs)
        for topic, number, broker in sorted(places):
            if _is_shown(topic, self.topics):
                self.lanes[broker, topic, number] = len(self.logs.lanes)
                self.logs.lanes.append(Lane(broker, topic, number))

    def lane_of(self, event: Event) -> tuple[int, Lane] | tuple[int, None]:
        what = event.what
        index = self.lanes.get((event.node, what["topic"], what["partition"]), -1)
        return (index, self.logs.lanes[index]) if index >= 0 else (-1, None)

    def lane_for(self, client: str, topic: str, partition: int) -> tuple[int, Lane] | None:
        """The lane on the broker that the client last used for a partition, or else the first.

        Client events do not name a broker.
        """
        found = [
            (index, lane)
            for index, lane in enumerate(self.logs.lanes)
            if (lane.topic, lane.partition) == (topic, partition)
        ]
        broker = self.asked.get((client, topic, partition))
        return next((pair for pair in found if pair[1].broker == broker), next(iter(found), None))

    def _note_first_asked(self) -> None:
        """A client may report a position before its first request."""
        for event in reversed(self.trace.of("sent")):
            self._note_asked(event.what)

    def _note_asked(self, message: Any) -> None:
        if isinstance(message, Request) and isinstance(message.body, FetchRequest | ProduceRequest):
            client, broker = message.channel.client, self.index.servers.get(message.channel.server)
            for place in self.index.partitions(message.body) if broker else ():
                self.asked[client, *place] = broker or ""

    def name(self, event: Event) -> str:
        return self.names.get(event.node, event.node)

    def moment(self, event: Event, lane: int, text: str) -> int:
        moments = self.logs.moments
        moments.time_us.append(event.time)
        moments.kind.append(event.kind)
        moments.lane.append(lane)
        moments.text.append(text)
        self.idents.append(self.ident)
        return len(moments) - 1

    # -- broker lifecycle ---------------------------------------------------------

    def on_started(self, ident: int, event: Event) -> None:
        self._set_state(ident, event)
        for lane in self.logs.lanes:
            if lane.broker == event.node and lane.is_replica and self._label(lane) != lane.name:
                # After a restart, show it as a follower in the latest epoch until it gets a role.
                epochs = [each.epoch.last for each in self.logs.lanes if each.name == lane.name]
                self._follow(lane, self.logs.last, max(epochs))

    def _set_state(self, _: int, event: Event) -> None:
        lanes = [lane for lane in self.logs.lanes if lane.broker == event.node]
        if lanes:
            moment = self.moment(event, -1, f"{event.node} {LIFE_WORDS[event.kind]}")
            for lane in lanes:
                lane.down.set(moment, LIFE[event.kind])

    def _on_exit(self, ident: int, event: Event) -> None:
        self._set_state(ident, event)
        self._end_reading(event, self.logs.lanes, self.strikes.get(ident, STOPPED))

    on_paused = on_resumed = _set_state
    on_stopped = on_crashed = on_killed = _on_exit

    def on_cut(self, _: int, event: Event) -> None:
        self._linked(event, "{} cannot reach {}", "{} and {} cannot reach each other")

    def on_healed(self, _: int, event: Event) -> None:
        self._linked(event, "{} can reach {} again", "{} and {} can reach each other again")

    def _linked(self, event: Event, one_way: str, both_ways: str) -> None:
        """If both directions of a link change at once, they share one moment."""
        moments, ends = self.logs.moments, (event.node, event.what["to"])
        if not self.logs.lanes:
            return
        before = one_way.format(*ends[::-1])
        if moments.text and (moments.time_us[-1], moments.text[-1]) == (event.time, before):
            moments.text[-1] = both_ways.format(*ends[::-1])
        else:
            self.moment(event, -1, one_way.format(*ends))

    # -- replicas -----------------------------------------------------------------

    def on_leads(self, _: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        if lane is None:
            return
        epoch = event.what["leader_epoch"]
        moment = self.moment(event, index, f"{event.node} leads {lane.name} in epoch {epoch}")
        lane.epoch.set(moment, epoch)
        lane.follows.set(moment, ABSENT)
        self._set_isr(lane, moment, event.what["isr"])

    def on_follows(self, _: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        if lane is None:
            return
        leader, epoch = event.what["leader"], event.what["leader_epoch"]
        words = f"follows {broker_name(leader)}" if leader >= 0 else "has no leader"
        text = f"{event.node} {words} for {lane.name} in epoch {epoch}"
        self._follow(lane, self.moment(event, index, text), epoch)

    def _follow(self, lane: Lane, moment: int, epoch: int) -> None:
        lane.follows.set(moment, epoch)
        lane.epoch.set(moment, ABSENT)

    def on_isr_changed(self, ident: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        if lane is None:
            return
        isr, before = event.what["isr"], event.what["before"]
        changes = []
        for each in (*before, *isr):
            broker = broker_name(each)
            standing = standing_of(self._partition(lane), broker).at(ident - 1)
            if each not in isr:
                words = "gives up its replica" if standing == REMOVED else "is out of sync"
                changes.append(f"{broker} {words}")
            elif each not in before:
                words = "has caught up" if standing == NEW else "is in sync again"
                changes.append(f"{broker} {words}")
        moment = self.moment(event, index, f"{lane.name}: {', '.join(changes)}")
        self._set_isr(lane, moment, isr)

    def _set_isr(self, leader: Lane, moment: int, isr: Collection[int]) -> None:
        brokers = set(map(broker_name, isr))
        for lane in self.logs.lanes:
            if lane.name == leader.name:
                lane.in_sync.set(moment, int(lane.broker in brokers))

    def _label(self, lane: Lane) -> str:
        """A partition that has several logs needs its broker's name, too."""
        several = len(self.replicas.get((lane.topic, lane.partition), ())) > 1
        return f"{lane.name} on {lane.broker}" if several else lane.name

    # -- logs ---------------------------------------------------------------------

    def on_topic_created(self, _: int, event: Event) -> None:
        self._created(event, "is created with")

    def on_partitions_created(self, _: int, event: Event) -> None:
        self._created(event, "now has")

    def _created(self, event: Event, verb: str) -> None:
        topic, count = event.what["topic"], event.what["partitions"]
        if not _is_shown(topic, self.topics):
            return
        is_known = self.partition_counts.get(topic) == count and (topic, 0) in self.replicas
        self.partition_counts[topic] = count
        noun = "partition" if count == 1 else "partitions"
        if is_known:  # every broker of a cluster reports the creation
            moment = self.logs.last
            self.idents[-1] = self.ident
        else:
            moment = self.moment(event, -1, f"topic {topic} {verb} {count} {noun}")
        for partition in range(count):
            index = self.lanes.get((event.node, topic, partition))
            lane = None if index is None else self.logs.lanes[index]
            if lane is None or self._log(lane).end.at(self.ident - 1) != ABSENT:
                continue
            if (topic, partition) in self.replicas:
                self._follow(lane, moment, event.what["leader_epoch"])
            else:
                _lead(lane, moment, event)

    def on_topic_deleted(self, _: int, event: Event) -> None:
        topic = event.what["topic"]
        if any((each.broker, each.topic) == (event.node, topic) for each in self.logs.lanes):
            self.moment(event, -1, f"topic {topic} is deleted")

    def on_replica_removed(self, _: int, event: Event) -> None:
        _, lane = self.lane_of(event)
        if lane is not None:
            self.moment(event, -1, f"{lane.name} moves off {event.node}")

    def on_append(self, ident: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        if lane is None:
            return
        base, last, size = (event.what[k] for k in ("base_offset", "last_offset", "size_bytes"))
        is_copy = lane.follows.at(self.logs.last) is not None
        count, where = records_text(last + 1 - base), span(base, last + 1)
        text = f"{self._label(lane)}: {count} at {where}, {size_text(size)}"
        if is_copy:
            text = f"{event.node} has copied {where} of {lane.name}"
        moment = self.moment(event, index, text)
        if (producer_id := event.what.get("transaction")) is not None:
            lane.transactions.append([moment, NEVER_ENDED, base, last + 1, producer_id, ""])
        if is_copy:
            return
        _lead(lane, moment, event)
        if (flight := self.appending.get(ident)) is not None:
            self.written[index, base] = flight
            self.logs.flights.end[flight] = moment
            self.logs.flights.base[flight] = base

    def on_marker(self, _: int, event: Event) -> None:
        """The event follows the marker's own append."""
        if (lane := self.lane_of(event)[1]) is not None and lane.transactions:
            row, result = lane.transactions[-1], event.what["result"]
            row[-1] = result
            self.logs.moments.text[row[0]] = f"{self._label(lane)}: {result} marker at {row[2]}"

    def on_roll(self, ident: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        if lane is None:
            return
        base = event.what["base_offset"]
        alive = [it.base for it in self._log(lane).segments if it.opened < ident < it.removed]
        if base not in alive:
            text = f"{self._label(lane)}: the open file is closed and {file_name(base)} begins"
            self.moment(event, index, text if alive else f"{file_name(base)} begins")

    def on_segment_deleted(self, _: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        if lane is not None:
            name = file_name(event.what["base_offset"])
            self.moment(event, index, f"{self._label(lane)}: {name} is deleted{_why(event)}")

    def on_log_start_offset(self, ident: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        offset = event.what["offset"]
        if lane is not None and offset != max(0, self._log(lane).start.at(ident - 1)):
            text = f"{self._label(lane)}: the log now starts at {offset}{_why(event)}"
            self.moment(event, index, text)

    def on_high_watermark(self, ident: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        offset = event.what["offset"]
        before = max(0, self.history.log_of(event).high_watermark.at(ident - 1))
        if lane is None or offset == before:
            return
        text = f"{lane.name}: high watermark {offset}"
        text += f", {span(before, offset)} committed" if offset > before else ""
        if lane.follows.at(self.logs.last) is not None:
            text = f"{event.node} learns the high watermark of {lane.name}: {offset}"
        self.moment(event, index, text)

    def on_truncate(self, ident: int, event: Event) -> None:
        index, lane = self.lane_of(event)
        offset = event.what["offset"]
        if lane is None or offset <= max(0, self._log(lane).end.at(ident - 1)):
            self._cut(ident, event, "is truncated to")
        else:  # its leader's log begins there
            self.moment(event, index, f"{self._label(lane)} restarts at {offset}")

    def on_recovered(self, ident: int, event: Event) -> None:
        self._cut(ident, event, "is recovered up to")

    def _cut(self, ident: int, event: Event, verb: str) -> None:
        index, lane = self.lane_of(event)
        if lane is None:
            return
        log = self._log(lane)
        offset, before = event.what["offset"], log.end.at(ident - 1)
        is_loss = event.kind == "recovered" or offset < log.high_watermark.at(ident - 1)
        how = "lost" if is_loss or not lane.is_replica else "had not been committed"
        lost = f"; {span(offset, before)} {how}" if offset < before else ""
        old_start = log.start.at(ident - 1)
        start = event.what.get("log_start_offset", old_start)
        back = f"; it starts at {start} again" if start < old_start else ""
        moment = self.moment(event, index, f"{self._label(lane)} {verb} {offset}{lost}{back}")
        if offset < before:
            lane.cut[moment] = before

    # -- clients ------------------------------------------------------------------

    @cached_property
    def carried(self) -> dict[tuple[int, str], tuple[Attempt, list[Send]]]:
        """What each request has for each partition. The halves of a split batch left together."""
        found: dict[tuple[int, str], tuple[Attempt, list[Send]]] = {}
        for write in self.account.writes.all:
            for attempt in write.attempts:
                _, sends = found.setdefault((attempt.left, write.partition.name), (attempt, []))
                sends += write.sends
        return found

    def on_sent(self, ident: int, event: Event) -> None:
        message = event.what
        self._note_asked(message)
        if not isinstance(message, Request) or not isinstance(message.body, ProduceRequest):
            return
        for place in self.index.partitions(message.body):
            found = self.lane_for(event.node, *place)
            if found and (ident, found[1].name) in self.carried:
                self._send(ident, event, *found)

    def _send(self, ident: int, event: Event, index: int, lane: Lane) -> None:
        attempt, sends = self.carried[ident, lane.name]
        self._note_keys(sends, lane.partition)
        records = _pairs(sends)
        text = f"{self.name(event)} sends {records_text(len(records))} to {self._label(lane)}"
        flights = self.logs.flights
        flights.lane.append(index)
        flights.label.append(request_labels(self.name(event), records))
        flights.sent.append(self.moment(event._replace(kind="produce"), index, text))
        flights.end.append(NEVER_ENDED)
        flights.lost.append(False)
        flights.base.append(-1)
        flights.acknowledged.append(NEVER_ENDED)
        if attempt.written is None:
            self.flying.setdefault(event.what.channel, {})[attempt] = len(flights.lane) - 1
        else:
            self.appending[attempt.written] = len(flights.lane) - 1

    def _note_keys(self, records: list[Send], partition: int) -> None:
        for record in records:
            if record.key is not None and len(self.key_partitions) <= MAX_HASHED_KEYS:
                self.key_partitions.setdefault(bytes(record.key), set()).add(partition)

    def _end_flights(self, _: int, event: Event) -> None:
        """A request that never arrives is lost when it is dropped, or when its connection ends."""
        flights, flying = self.logs.flights, self.flying.get(event.what.channel, {})
        for attempt, flight in list(flying.items()):
            is_lost = attempt.arrived is None
            if is_lost if event.kind == "closed" else event.cause == attempt.left:
                name = self.logs.lanes[flights.lane[flight]].name
                text = f"{name}: nothing is appended"
                if is_lost:
                    text = f"the records for {name} are lost in transit"
                flights.end[flight] = self.moment(event, flights.lane[flight], text)
                flights.lost[flight] = is_lost
                del flying[attempt]

    on_delivered = on_dropped = on_closed = _end_flights

    def on_batch_acknowledged(self, _: int, event: Event) -> None:
        what = event.what
        end = what["base_offset"] + what["records"]
        found = self.lane_for(event.node, what["topic"], what["partition"])
        if found is None:
            return
        index, lane = found
        who = self.name(event)
        text = f"{who} learns that {lane.name} holds {span(what['base_offset'], end)}"
        if what["base_offset"] < 0:
            text = f"{who} counts {records_text(what['records'])} for {lane.name} as sent"
        moment = self.moment(event, index, text)
        if (flight := self.written.get((index, what["base_offset"]))) is not None:
            self.logs.flights.acknowledged[flight] = moment

    def on_position(self, _: int, event: Event) -> None:
        what = event.what
        found = self.lane_for(event.node, what["topic"], what["partition"])
        if found is None:
            return
        index, lane = found
        offset = what["offset"]
        who = self.name(event)
        if is_library(event.node, self.account.outside):
            self.moment(event, index, f"{who} fetches {lane.name} from offset {offset}")
            return
        steps = lane.readers.setdefault(who, Steps())
        before = steps.last
        is_reading = self._is_reading(lane, who)
        if is_reading and offset == before:
            return
        if is_reading and offset > before:
            text = f"{who} moves on from offset {before} to offset {offset} of {lane.name}"
        else:
            text = f"{who} will read offset {offset} of {lane.name} next"
        self._point(lane, who, self.moment(event, index, text), offset)

    def on_partitions_revoked(self, _: int, event: Event) -> None:
        lanes = [lane for lane in self.logs.lanes if lane.name in event.what["partitions"]]
        self._end_reading(event, lanes, STOPPED)

    on_partitions_lost = on_partitions_revoked

    def _is_reading(self, lane: Lane, reader: str) -> bool:
        last = self.logs.last
        has_position = lane.readers.get(reader, Steps()).at(last) is not None
        return has_position and lane.endings.get(reader, Steps()).at(last) is None

    def _end_reading(self, event: Event, lanes: list[Lane], how: str) -> None:
        who = self.name(event)
        lanes = [lane for lane in lanes if self._is_reading(lane, who)]
        if not lanes:
            return
        kind, text = "reader_killed", f"{who} {how}"
        if how == STOPPED:
            kind, text = "position", f"{who} stops reading"
            text += f" {lanes[0].name}" if len(lanes) == 1 else f" {len(lanes)} partitions"
        moment = self.moment(event._replace(kind=kind), -1, text)
        for lane in lanes:
            lane.endings.setdefault(who, Steps()).set(moment, ENDINGS.index(how))

    def _commit(self, event: Event, group: str, partition: Partition, offset: int) -> None:
        leader = partition.leader.at(self.ident)
        index = self.lanes.get((leader, partition.topic, partition.index))
        if index is None or offset == ABSENT:
            return
        lane = self.logs.lanes[index]
        name = f"group {group}"
        if name not in lane.groups:
            lane.groups.append(name)
        text = f"{name} commits offset {offset} of {lane.name}"
        self._point(lane, name, self.moment(event._replace(kind="position"), index, text), offset)

    def _point(self, lane: Lane, reader: str, moment: int, offset: int) -> None:
        lane.readers.setdefault(reader, Steps()).set(moment, offset)
        if reader in lane.endings:
            lane.endings[reader].set(moment, ABSENT)
        for other in self.logs.lanes:  # previously it may have read from another broker
            if other is not lane and other.name == lane.name and reader in other.readers:
                other.readers[reader].set(moment, ABSENT)


# -- columns ------------------------------------------------------------------------


def _lead(lane: Lane, moment: int, event: Event) -> None:
    """Only a leader stamps an epoch on the batches that it appends."""
    epoch = event.what.get("leader_epoch")
    if epoch is not None:
        lane.epoch.set(moment, epoch)


def _why(event: Event) -> str:
    return f" ({event.what['reason']})" if event.what.get("reason") else ""


def _pairs(records: list[Record] | list[Send]) -> list[list[str | None]]:
    return [[_text(record.key), _text(record.value)] for record in records]


def _text(data: bytes | None) -> str | None:
    if data is None:
        return None
    head = bytes(data[: MAX_BYTES_PER_CHARACTER * (PREVIEW_CHARACTERS + 1)])
    text = head.decode("utf-8", errors="replace")
    if not text.isprintable() or "\ufffd" in text[: PREVIEW_CHARACTERS + 1]:
        text = head[: PREVIEW_CHARACTERS + 1].hex(" ", 1)
    return text if len(text) <= PREVIEW_CHARACTERS else text[: PREVIEW_CHARACTERS - 1] + "…"
