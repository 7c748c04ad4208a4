"""Turns the events of a trace into the columns of log_columns.py.

The logs come from the run's account. This file chooses the moments, and has the words for those
that the theatre marks on its time axis. Another library does not record its polls, so its reader is
at its group's committed offset.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection
from typing import Any

from minikafka.node import Request
from minikafka.simulator.account import Account, account_of
from minikafka.simulator.account.clients import is_library
from minikafka.simulator.account.history import Log, Partition
from minikafka.trace import Event, Trace
from minikafka.viz.kit.labels import broker_name, span
from minikafka.viz.kit.log_columns import ABSENT, NEVER_ENDED, Lane, LogColumns, Moments, Steps
from minikafka.viz.kit.reassignments import NEW, REMOVED, standing_of
from minikafka.viz.kit.trace_index import LIFE, Index
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest


def tell(
    trace: Trace, *, topics: list[str] | None = None, index: Index | None = None
) -> LogColumns:
    """The columns of these topics' logs. The default is all topics except internal ones (`__…`)."""
    return _Builder(trace, topics, index or Index(trace)).build()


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

    def __init__(self, trace: Trace, topics: list[str] | None, index: Index) -> None:
        self.account = account_of(trace)
        self.history = self.account.history
        self.trace = trace
        self.index = index
        self.topics = topics
        self.logs = LogColumns([], Moments())
        self.lanes: dict[tuple[str, str, int], Lane] = {}
        self.lanes_by_name: dict[str, list[Lane]] = defaultdict(list)  # a partition's replicas
        self.partition_counts: dict[str, int] = {}
        self.replicas = self.history.replicas
        self.idents = self.logs.moments.events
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
        for lane in self.logs.lanes:
            self._copy_log(lane)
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
        gone = {self._moment_of(it.appended): self._moment_of(it.removed) for it in log.copies}
        for row in lane.transactions:
            row[1] = gone[row[0]]

    def _make_lanes(self) -> None:
        """Create all lanes first, sorted by name, so that none appears during playback."""
        partitions = self.history.all_partitions()
        places = ((it.topic, it.index, broker) for it in partitions for broker in it.logs)
        for topic, number, broker in sorted(places):
            if _is_shown(topic, self.topics):
                self.lanes[broker, topic, number] = lane = Lane(broker, topic, number)
                self.logs.lanes.append(lane)
                self.lanes_by_name[lane.name].append(lane)

    def lane_of(self, event: Event) -> Lane | None:
        return self.lanes.get((event.node, event.what["topic"], event.what["partition"]))

    def lane_for(self, client: str, topic: str, partition: int) -> Lane | None:
        """The lane on the broker that the client last used for a partition, or else the first.

        Client events do not name a broker.
        """
        found = self.lanes_by_name[f"{topic}-{partition}"]
        broker = self.asked.get((client, topic, partition))
        return next((lane for lane in found if lane.broker == broker), next(iter(found), None))

    def _note_first_asked(self) -> None:
        """A client may report a position before its first request."""
        for event in reversed(self.trace.of("sent")):
            self._note_asked(event.what)

    def _note_asked(self, message: Any) -> None:
        if isinstance(message, Request) and isinstance(message.body, FetchRequest | ProduceRequest):
            client, broker = message.channel.client, self.index.servers.get(message.channel.server)
            for place in self.index.partitions(message.body) if broker else ():
                self.asked[client, *place] = broker or ""

    def moment(self, event: Event, text: str = "") -> int:
        moments = self.logs.moments
        moments.time_us.append(event.time)
        moments.kind.append(event.kind)
        moments.text.append(text)
        self.idents.append(self.ident)
        return len(moments) - 1

    # -- broker lifecycle ---------------------------------------------------------

    def on_started(self, ident: int, event: Event) -> None:
        self._set_state(ident, event)
        for lane in self.logs.lanes:
            if lane.broker == event.node and lane.is_replica and self._label(lane) != lane.name:
                # After a restart, show it as a follower in the latest epoch until it gets a role.
                epochs = [each.epoch.last for each in self.lanes_by_name[lane.name]]
                self._follow(lane, self.logs.last, max(epochs))

    def _set_state(self, _: int, event: Event) -> None:
        lanes = [lane for lane in self.logs.lanes if lane.broker == event.node]
        if lanes:
            moment = self.moment(event)
            for lane in lanes:
                lane.down.set(moment, LIFE[event.kind])

    on_paused = on_resumed = on_stopped = on_crashed = on_killed = _set_state

    # -- replicas -----------------------------------------------------------------

    def on_leads(self, _: int, event: Event) -> None:
        lane = self.lane_of(event)
        if lane is None:
            return
        epoch = event.what["leader_epoch"]
        moment = self.moment(event, f"{event.node} leads {lane.name} in epoch {epoch}")
        lane.epoch.set(moment, epoch)
        lane.follows.set(moment, ABSENT)
        self._set_isr(lane, moment, event.what["isr"])

    def on_follows(self, _: int, event: Event) -> None:
        lane = self.lane_of(event)
        if lane is None:
            return
        self._follow(lane, self.moment(event), event.what["leader_epoch"])

    def _follow(self, lane: Lane, moment: int, epoch: int) -> None:
        lane.follows.set(moment, epoch)
        lane.epoch.set(moment, ABSENT)

    def on_isr_changed(self, ident: int, event: Event) -> None:
        lane = self.lane_of(event)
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
        moment = self.moment(event, f"{lane.name}: {', '.join(changes)}")
        self._set_isr(lane, moment, isr)

    def _set_isr(self, leader: Lane, moment: int, isr: Collection[int]) -> None:
        brokers = set(map(broker_name, isr))
        for lane in self.lanes_by_name[leader.name]:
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
            moment = self.moment(event, f"topic {topic} {verb} {count} {noun}")
        for partition in range(count):
            lane = self.lanes.get((event.node, topic, partition))
            if lane is None or self._log(lane).end.at(self.ident - 1) != ABSENT:
                continue
            if (topic, partition) in self.replicas:
                self._follow(lane, moment, event.what["leader_epoch"])
            else:
                _lead(lane, moment, event)

    def on_topic_deleted(self, _: int, event: Event) -> None:
        topic = event.what["topic"]
        if any((each.broker, each.topic) == (event.node, topic) for each in self.logs.lanes):
            self.moment(event)

    def _mark(self, _: int, event: Event) -> None:
        """Give a change of a log its moment. `_copy_log` fills in the change."""
        if self.lane_of(event) is not None:
            self.moment(event)

    on_replica_removed = on_roll = on_segment_deleted = _mark
    on_log_start_offset = on_high_watermark = _mark

    def on_append(self, _: int, event: Event) -> None:
        lane = self.lane_of(event)
        if lane is None:
            return
        is_copy = lane.follows.at(self.logs.last) is not None
        moment = self.moment(event)
        if (producer_id := event.what.get("transaction")) is not None:
            base, end = event.what["base_offset"], event.what["last_offset"] + 1
            lane.transactions.append([moment, NEVER_ENDED, base, end, producer_id, ""])
        if not is_copy:
            _lead(lane, moment, event)

    def on_marker(self, _: int, event: Event) -> None:
        """The event follows the marker's own append."""
        if (lane := self.lane_of(event)) is not None and lane.transactions:
            lane.transactions[-1][-1] = event.what["result"]

    def on_truncate(self, ident: int, event: Event) -> None:
        lane = self.lane_of(event)
        offset = event.what["offset"]
        if lane is None or offset <= max(0, self._log(lane).end.at(ident - 1)):
            self._cut(ident, event, "is truncated to")
        else:  # its leader's log begins there
            self.moment(event, f"{self._label(lane)} restarts at {offset}")

    def on_recovered(self, ident: int, event: Event) -> None:
        self._cut(ident, event, "is recovered up to")

    def _cut(self, ident: int, event: Event, verb: str) -> None:
        lane = self.lane_of(event)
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
        self.moment(event, f"{self._label(lane)} {verb} {offset}{lost}{back}")

    # -- readers ------------------------------------------------------------------

    def on_sent(self, _: int, event: Event) -> None:
        self._note_asked(event.what)

    def on_position(self, _: int, event: Event) -> None:
        what = event.what
        lane = self.lane_for(event.node, what["topic"], what["partition"])
        if lane is not None and not is_library(event.node, self.account.outside):
            self._point(lane, event.node, self.moment(event), what["offset"])

    def _commit(self, event: Event, group: str, partition: Partition, offset: int) -> None:
        leader = partition.leader.at(self.ident)
        lane = self.lanes.get((leader, partition.topic, partition.index))
        if lane is None or offset == ABSENT:
            return
        name = f"group {group}"
        if name not in lane.groups:
            lane.groups.append(name)
        self._point(lane, name, self.moment(event._replace(kind="position")), offset)

    def _point(self, lane: Lane, reader: str, moment: int, offset: int) -> None:
        lane.readers.setdefault(reader, Steps()).set(moment, offset)
        for other in self.lanes_by_name[lane.name]:  # it may have read from another broker before
            if other is not lane and reader in other.readers:
                other.readers[reader].set(moment, ABSENT)


def _lead(lane: Lane, moment: int, event: Event) -> None:
    """Only a leader stamps an epoch on the batches that it appends."""
    epoch = event.what.get("leader_epoch")
    if epoch is not None:
        lane.epoch.set(moment, epoch)
