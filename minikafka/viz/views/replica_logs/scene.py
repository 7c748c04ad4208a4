"""Builds the `Scene` that three_logs.js draws: one partition on each of its replicas.

A short run has all its records here. A long one has its amounts, and a few records for the replay.
Each "when" is a *moment*, the number of an event, because only moments say what came first. The
scene's `times` give the time of each. `Rows` list a value's changes, each as a moment and a value.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property
from itertools import accumulate, groupby, islice, permutations
from operator import itemgetter
from typing import TYPE_CHECKING, Literal, NotRequired, TypedDict, cast, get_args

from minikafka.record.batch import batches, read_header
from minikafka.simulator.account.history import Copy, Log, Timeline
from minikafka.simulator.account.reads import results_of
from minikafka.simulator.account.sends import Attempt, Send, Write
from minikafka.viz.kit.link_changes import together
from minikafka.viz.kit.run import Texts, first_few, texts_of
from minikafka.viz.kit.trace_index import LIFE, harm_of
from minikafka.viz.views.replica_logs import amounts as amounts
from minikafka.viz.views.replica_logs.moves import Move, decided_isrs, leaders_with
from minikafka.wire.messages.fetch import FetchRequest, FetchResponse

if TYPE_CHECKING:
    from minikafka.viz.views.replica_logs.partition import Replicas

MOST_OFFSETS = 8
"""The most offsets or records that are drawn one by one. With more, each log becomes a bar."""
FOLLOWED_OFFSETS = 3  # of a long run
SAMPLES = 24  # in which its logs grow during the replay
MOST_REPLICAS = 5
MOST_NAMED = 3
CUTTING = ("truncate", "recovered", "leads", "follows", "append", "high_watermark")
"""The events at which a log can lose its last batches. A tiny broker reports no "recovered"."""

type Rows[T] = list[tuple[int, T]]
Fault = tuple[int, str, str] | tuple[int, str, str, str]  # when, what, and a node or a link's two
Fetch = tuple[int, int | None, str, str, int]  # left, arrived, follower, leader, offset
Stranded = tuple[int, str, str, int, int]  # left, leader, follower, first offset, end offset
Milestone = Literal["refused", "abandoned", "redirected", "recognised", "twice", "lost", "regained"]


class Milestones(TypedDict, total=False):
    """The moments at which a producer's batch was refused, acknowledged, lost and so on."""

    refused: int  # too few replicas were in sync
    abandoned: int  # the producer has given up
    acknowledged: int
    redirected: int  # acknowledged, but not by the broker that got it first
    recognised: int  # acknowledged as a retry of what the leader already had
    twice: int  # a retry has written it a second time
    lost: int
    regained: int  # a leader lacked it then, but the last one has it


class Group(TypedDict):
    """The records that a sentence is about: their number, and the first few keys and values."""

    count: int
    records: list[Texts]


class Try(TypedDict, total=False):
    """One attempt to send a batch. Each stage that the request has reached has its moment."""

    to: str  # a broker
    error: str  # the name of the response's error, or ""
    left: int
    arrived: int
    written: int
    answered: int
    known: int  # the response has reached the producer
    broken: int  # the producer has lost the connection instead


class DrawnWrite(Group, Milestones):
    acks: int | None  # 0, 1, or -1 for "all"
    opened: int  # when it got its first record
    tries: list[Try]  # empty if it has never left
    status: Rows[str]  # keys of STATUSES in three_logs.producer.js


class Deletion(Group):
    """Records that have gone from the end of a log."""

    moment: int
    broker: str
    offset: int  # of the first of these records
    is_truncation: bool  # otherwise the broker's disk has lost them
    is_old_copy: bool  # a retry has written them again


class Cell(TypedDict):
    """One record in one replica's log."""

    offset: int
    record: Texts
    write: int | None  # its index in the scene's `writes`, if it is there
    since: int  # when it was appended
    until: int | None  # when it was removed; None if it is still there
    left: NotRequired[int]  # when a follower's copy has left the leader
    source: NotRequired[str]  # that leader
    sequence: NotRequired[int]  # its sequence number, only if a leader has recognised a retry


class Reader(TypedDict):
    """The consumer that has read the partition last."""

    name: str
    first: int  # the first offset that it has read
    positions: Rows[int]
    stopped: int | None  # when the high watermark first kept it from the rest of the log


class Scene(TypedDict):
    """What three_logs.js draws. A *write* is a producer's batch, named by its index in `writes`."""

    name: str  # of the partition
    producer: str  # of the `focus`
    place: str  # the name under which its links are cut: its own, or that of its process
    producers: int  # how many have written to the partition
    has_outside: NotRequired[bool]  # one of them is a real client
    since_us: int  # the span's beginning, counted from the start of the run
    until_us: int
    before: int  # the moment before the span
    end: int  # the moment after it
    is_long: bool  # the logs are drawn as bars; see MOST_OFFSETS
    has_keys: bool  # the drawn records have different keys
    reach: int  # the largest end offset that any log has had
    focus: int  # the write that the picture follows
    has_moved_on: bool  # a fault, a write or a new leader has come after the focus
    writes: list[DrawnWrite]
    listed: list[tuple[int, Texts]]  # the records in the producer's box, each with its write
    called_us: list[int]  # when `send` was called for each of those records
    totals: dict[str, Group]  # the partition's records with each `Milestone`, "kept" and "waiting"
    losses: Rows[Group]  # the records that were lost at each moment
    states: dict[str, Rows[str]]  # "there", "removed" or "unknown"; by broker, like the next six
    logs: dict[str, list[Cell]]
    racks: dict[str, str]
    stretches: dict[str, list[amounts.Stretch]]
    starts: dict[str, Rows[int]]  # log start offsets
    ends: dict[str, Rows[int]]  # log end offsets
    high: dict[str, Rows[int]]  # high watermarks
    counts: dict[str, Rows[int]]  # how many records have each status
    longest_wait: Rows[int]  # for an acknowledgement so far, in µs
    deletions: list[Deletion]
    leaders: Rows[str]
    vacant: int | None  # since when the last leader has not led; None if it still leads
    unclean: list[int]  # when a leader has taken over without all committed records
    isr: Rows[list[str]]
    moves: NotRequired[list[Move]]  # its reassignments; without one, the next two are missing too
    assigned: NotRequired[Rows[list[str]]]  # the brokers that should have a replica
    added: NotRequired[Rows[str]]  # when each drawn broker was added to the running cluster
    minimum: NotRequired[int]  # min.insync.replicas in the end
    faults: list[Fault]
    voters: list[str]  # the nodes of the controller quorum
    timeouts_us: NotRequired[dict[str, int]]  # the brokers' "session" and the followers' "lag"
    latencies_us: dict[str, int]  # of each link as it is now, under a key like "shop>broker-1"
    fetches: list[Fetch]
    stranded: list[Stranded]  # the copies that have left the leader, but were not appended
    reader: Reader | None
    times: Rows[int]  # the time of each moment, in µs since the run began


class Excerpt:
    """Chooses the offsets, writes and brokers that fit into a picture, and builds their scene."""

    def __init__(self, replicas: Replicas, focus: Write, offset: int) -> None:
        self.replicas = replicas
        self.focus = focus
        self.run = replicas.run
        self.history = self.run.history
        self.partition = replicas.partition
        self.events = self.run.trace.events
        self.writes_in = self.run.account.writes.writes_in
        self.life = replicas.life
        self.times: dict[int, int] = {}

        self.reach = self.run.reach(self.partition, since=replicas.created)
        sent = sum(write.count for write in replicas.writes + replicas.unsent)
        self.is_long = max(self.reach, sent) > MOST_OFFSETS
        self.most = FOLLOWED_OFFSETS if self.is_long else MOST_OFFSETS

        first = self._first_shown(offset, self.reach)
        self.offsets = range(first, first + self.most + 1)  # a follower asks for the last one
        self.listed = self._listed()
        writes = [write for write, _ in self.listed]
        for write in replicas.writes:
            if any(self._shown(write.offsets_in(batch)) for batch in write.appends):
                writes.append(write)
        self.numbers = {write: number for number, write in enumerate(dict.fromkeys(writes))}

    def scene(self) -> Scene:
        """Build the scene. Each part adds the moments that it mentions to `times`."""
        moves = self.replicas.moves
        leaders = self._rows(leaders_with(self.partition, moves), since=self.life.start)
        brokers = [name for _, name in leaders]
        brokers += self.partition.assigned.at(self.run.last) if moves else []
        brokers = first_few([*brokers, *self.partition.logs], MOST_REPLICAS)
        logs = {name: self.partition.logs[name] for name in sorted(brokers)}
        nodes = set(self.replicas.servers)

        deletions: list[Deletion] = []
        for log in logs.values():
            deletions += self._deletions(log)
            self._time_commits(log)
        keys = {key for write in self.numbers for key in write.keys}
        counts = amounts.counts_of(self.replicas)
        network = self.run.sim.network
        place = self.run.account.programs.get(self.focus.producer) or self.focus.producer
        links = permutations([place, *logs], 2)
        assigned = self._rows(self.partition.assigned if moves else [])
        added = self._rows((at, name) for name, at in self.history.added.items() if name in logs)
        for move in moves:
            self._timed(move["began"])
            self._timed(move["ended"] or move["began"])

        scene = Scene(
            name=self.partition.name,
            producer=self.focus.producer,
            place=place,
            producers=len({write.producer for write in self.replicas.writes}),
            since_us=self.run.since,
            until_us=self.run.until,
            before=self.run.before,
            end=self.life.stop,
            is_long=self.is_long,
            has_keys=len(keys) > 1,
            reach=self.reach,
            focus=self.numbers[self.focus],
            has_moved_on=self.replicas.has_moved_on(self.focus),
            writes=list(map(self._write, self.numbers)),
            listed=[(self.numbers[write], texts_of(send)) for write, send in self.listed],
            called_us=[self._called_us(write, send) for write, send in self.listed],
            totals=self._totals(),
            losses=list(self._losses()),
            states=self._states(logs),
            logs={name: list(self._cells(logs[name])) for name in logs},
            racks=dict(self._racks()),
            stretches={name: list(amounts.stretches_of(self.replicas, name)) for name in logs},
            deletions=deletions,
            leaders=leaders,
            vacant=self._vacant_since(leaders[-1][1]),
            unclean=[moment for moment, _ in leaders if self._is_unclean(moment)],
            isr=self._rows(
                sorted([*self._isr(), *decided_isrs(self.partition, moves)], key=itemgetter(0))
            ),
            faults=list(self._faults(nodes)),
            voters=sorted(nodes.intersection(self._voters())),
            latencies_us={">".join(link): network._latency_us(*link) for link in links},
            fetches=self._fetches(nodes),
            stranded=list(self._stranded(logs)),
            # These come last, because they need the moments of all others.
            reader=self._reader(),
            starts={name: self._sampled(logs[name].start) for name in logs},
            ends={name: self._sampled(logs[name].end) for name in logs},
            high={name: self._sampled(logs[name].high_watermark) for name in logs},
            counts={status: self._sampled(counts[status]) for status in counts},
            longest_wait=self._sampled(amounts.longest_wait(self.replicas)),
            times=sorted(self.times.items()),
        )
        if any(write.producer in self.run.account.outside for write in self.replicas.writes):
            scene["has_outside"] = True
        if moves:
            scene.update({"moves": moves, "assigned": assigned, "added": added})
        return scene

    def _first_shown(self, place: int, count: int) -> int:
        """The first of `count` records to draw, if the followed write begins at `place`.

        Up to two earlier records are shown too, if that write leaves room for them.
        """
        room = max(0, self.most - self.focus.count)
        first = place - min(2, room)
        return max(0, min(first, count - self.most))

    def _timed(self, moment: int) -> int:
        """Add a moment to the scene's `times`, and return the moment."""
        self.times[moment] = self.history.time_of(moment)
        return moment

    def _rows[T](self, changes: Iterable[tuple[int, T]], since: int = -1) -> Rows[T]:
        return [
            (self._timed(moment), value)
            for moment, value in changes
            if since <= moment <= self.run.last
        ]

    def _sampled(self, timeline: Timeline[int]) -> Rows[int]:
        """A timeline's changes, reduced to the moments that the replay can show."""
        sampled = Timeline(0)
        for moment in self._shown_moments:
            sampled.set(moment, max(0, timeline.at(moment)))
        return list(sampled)

    @cached_property
    def _shown_moments(self) -> list[int]:
        span = self.run.span
        before = [moment - 1 for moment in self.times]
        if self.is_long:
            for moment in span[:: len(span) // SAMPLES + 1]:
                self._timed(moment)
        return sorted({self.run.before, *before, *self.times, self.run.last})

    # --- the writes ---
    def _listed(self) -> list[tuple[Write, Send]]:
        """The records that the picture lists in the producer's box, each with its write."""
        writes = self.replicas.writes + self.replicas.unsent
        own = [write for write in writes if write.producer == self.focus.producer]
        places = [0, *accumulate(write.count for write in own)]
        first = self._first_shown(places[own.index(self.focus)], places[-1])
        number = bisect_right(places, first) - 1
        records = ((write, send) for write in own[number:] for send in write.sends)
        skipped = first - places[number]
        return list(islice(records, skipped, skipped + self.most))

    def _called_us(self, write: Write, send: Send) -> int:
        if write.is_foreign or send.sent_us is None:
            return self.history.time_of(write.opened)
        return send.sent_us

    def _write(self, write: Write) -> DrawnWrite:
        """A write as it is drawn. Consecutive tries with the same broker and error become one."""
        milestones = self.replicas.milestones_of(write)
        if write.lost:
            milestones["lost"] = self.replicas.settled(write.lost)
        for moment in milestones.values():
            self._timed(cast(int, moment))
        alike = groupby(write.attempts, lambda each: (each.broker, each.error or each.left))
        tries = [self._try(next(attempts)) for _, attempts in alike]
        status = self._rows(amounts.status_of(self.replicas, write))
        return DrawnWrite(
            **_group_of([write]),
            **milestones,
            acks=write.acks,
            opened=self._timed(write.opened),
            tries=tries,
            status=status,
        )

    def _try(self, attempt: Attempt) -> Try:
        drawn = Try(to=attempt.broker, error=attempt.error)
        for stage in "left", "arrived", "written", "answered", "known", "broken":
            moment = getattr(attempt, stage)
            if moment is not None:
                drawn[stage] = self._timed(moment)
        if attempt.answered is None:  # with acks=0, the producer only knows that it has left
            drawn.pop("known", None)
        return drawn

    def _totals(self) -> dict[str, Group]:
        replicas = self.replicas
        writes = {name: replicas.having(name) for name in get_args(Milestone)}
        writes["kept"] = [write for write in writes["abandoned"] if write.kept]
        answered = ("acknowledged", "failed")
        writes["waiting"] = [write for write in replicas.writes if write.outcome not in answered]
        return {name: _group_of(writes[name]) for name in writes}

    def _losses(self) -> Iterator[tuple[int, Group]]:
        """Each moment at which a drawn write was lost, with all the records that were lost then."""
        lost = defaultdict(list)
        for write in self.replicas.writes:
            if write.lost:
                lost[self.replicas.settled(write.lost)].append(write)
        for moment, writes in lost.items():
            if self.numbers.keys() & writes:
                yield moment, _group_of(writes)

    # --- the logs ---
    def _shown(self, offsets: range) -> range:
        first = max(offsets.start, self.offsets.start)
        end = min(offsets.stop, self.offsets.stop)
        return range(first, end)

    def _cells(self, log: Log) -> Iterator[Cell]:
        for copy in log.copies:
            if copy.appended <= self.run.last:
                for offset in self._shown(range(copy.batch.base, copy.batch.end)):
                    yield self._cell(log, copy, offset)

    def _cell(self, log: Log, copy: Copy, offset: int) -> Cell:
        batch = copy.batch
        send = self.run.account.writes.send_at(batch, offset)
        write = send.write if send else None
        unknown = "(marker)" if batch.marker else "?"
        gone = min(copy.removed, log.compacted.get(offset, copy.removed))
        cell = Cell(
            offset=offset,
            record=texts_of(send) if send else [None, unknown],
            write=self.numbers.get(write) if write else None,
            since=self._timed(copy.appended),
            until=self._timed(gone) if gone <= self.run.last else None,
        )
        if copy.appended != batch.written:
            delivered = self.events[copy.appended].cause
            sent = self.events[delivered].cause
            cell["left"] = self._timed(sent)
            cell["source"] = self.events[sent].node
        if write and not self.is_long and self.replicas.having("recognised"):
            first = read_header(batch.data or write.data).base_sequence
            if first >= 0:
                cell["sequence"] = first + offset - batch.base
        return cell

    def _states(self, logs: dict[str, Log]) -> dict[str, Rows[str]]:
        """The states of each broker's log over time: "there", "removed" or "unknown".

        A log is unknown from a power failure until the broker has read it again.
        """
        states = {broker: Timeline("") for broker in logs}
        kinds = *CUTTING, "crashed", "replica_removed", "stray"
        for moment, event in self.run.events_so_far(*kinds):
            state = states.get(event.node)
            if state is None or (event.kind in CUTTING and state.last == "there"):
                continue
            if event.kind == "stray":  # its replica has moved away while it was down
                if logs[event.node].end.since(moment) == moment:
                    state.set(moment, "removed")
            elif event.kind == "crashed":
                if state.last == "there":
                    state.set(moment, "unknown")
            elif self.history.partition_of(event.what) is self.partition:
                is_removed = event.kind == "replica_removed"
                state.set(moment, "removed" if is_removed else "there")
        return {broker: self._rows(state) for broker, state in states.items()}

    def _time_commits(self, log: Log) -> None:
        """Add to `times` the moments at which a log's high watermark passes the drawn offsets."""
        near = Timeline(-2)  # not even an absent log has this offset
        for moment, offset in log.high_watermark:
            offset = max(offset, self.offsets.start - 1)
            near.set(moment, min(offset, self.offsets.stop))
        self._rows(near)

    def _deletions(self, log: Log) -> Iterator[Deletion]:
        removed = defaultdict(list)
        for copy in log.copies:
            if copy.removed in self.life and self.writes_in(copy.batch):
                removed[copy.removed].append(copy.batch)
        for moment, gone in removed.items():
            event = self.events[moment]
            first = gone[0].base
            if event.kind not in CUTTING or event.what.get("offset", 0) > first:
                continue  # they have gone from the start
            writes = [write for batch in gone for write in self.writes_in(batch)]
            newest = {write.appends[-1] for write in writes}
            yield Deletion(
                **_group_of(writes),
                moment=self._timed(moment),
                broker=event.node,
                offset=first,
                is_truncation=event.kind == "truncate",
                is_old_copy=newest.isdisjoint(gone),
            )

    # --- the cluster ---
    def _vacant_since(self, drawn_leader: str) -> int | None:
        """As in the history, but a successor that is drawn before it serves leaves no vacancy."""
        partition, last = self.partition, self.run.last
        if partition.leader.at(last) != drawn_leader == partition.elected.at(last):
            return None
        return partition.vacant_since(last)

    def _is_unclean(self, moment: int) -> bool:
        """Whether the new leader at a moment was out of sync, and lacks committed records."""
        partition = self.partition
        old = partition.leader.at(moment - 1)
        new = partition.leader.at(moment)
        if new == old or new in partition.isr.at(moment - 1):
            return False
        committed = partition.logs[old].high_watermark.at(moment)
        return partition.logs[new].end.at(moment) < committed

    def _isr(self) -> Iterator[tuple[int, list[str]]]:
        """The changes of the ISR, each with the moment at which the picture shows it.

        A smaller ISR may raise the high watermark, but the leader reports the high watermark first.
        So a change gets the moment of its cause, if both have the same time.
        """
        takeovers = set(self.partition.takeovers)
        for moment, isr in self.partition.isr:
            event = self.events[moment]
            is_prompt = self.history.time_of(max(0, event.cause)) == event.time
            if is_prompt and moment not in takeovers:
                moment = event.cause
            if self.replicas.moves:  # a leader may hear late that a replica is gone
                isr = [name for name in isr if name in self.partition.assigned.at(moment)]
            yield moment, isr

    def _faults(self, nodes: set[str]) -> Iterator[Fault]:
        """The faults and repairs of nodes and links. A node's first start is left out."""
        lives: dict[str, int] = {}
        events = self.run.events_so_far("cut", "healed", *LIFE)
        for moment, event in together(self.run.trace, events):
            node = event.node
            kind = event.kind
            if kind not in LIFE:
                yield self._timed(moment), kind, node, event.what["to"]
            elif node in nodes:
                if node in lives and (lives[node] != LIFE[kind] or harm_of(event) == "erased"):
                    yield self._timed(moment), harm_of(event), node
                lives[node] = LIFE[kind]

    def _racks(self) -> Iterator[tuple[str, str]]:
        for name, config in self.replicas.configs.items():
            if rack := getattr(config, "broker_rack", None):
                yield name, rack

    def _voters(self) -> Iterator[str]:
        for _, event in self.run.events_so_far("quorum_role"):
            if event.what["role"] != "Observer":
                yield event.node

    # --- the followers' messages, and a consumer ---
    def _fetches(self, nodes: set[str]) -> list[Fetch]:
        """Each follower's fetch from each offset in the picture: the first that has arrived.

        If none has arrived, it is the last that has left.
        """
        arrivals = {event.cause: moment for moment, event in self.run.events_so_far("delivered")}
        departures: dict[tuple[str, str, int], int] = {}
        for moment, event in self.run.events_so_far("sent"):
            if (
                event.node in nodes
                and moment in self.life
                and not self._is_past(event.node, moment)
            ):
                offset = self._fetch_offset(event.what.body)
                key = (event.node, event.what.channel.server.partition(":")[0], offset)
                if offset in self.offsets and departures.get(key) not in arrivals:
                    departures[key] = moment
        fetches: list[Fetch] = []
        for key, left in departures.items():
            arrived = arrivals.get(left)
            fetches.append((self._timed(left), arrived and self._timed(arrived), *key))
        return fetches

    def _is_past(self, broker: str, moment: int) -> bool:
        """Whether a broker's log ends after the picture, so that it fetches nothing in it."""
        log = self.partition.logs.get(broker)
        return log is not None and log.end.at(moment) > self.offsets.stop

    def _stranded(self, logs: dict[str, Log]) -> Iterator[Stranded]:
        """The fetch responses with drawn records that their follower has not appended."""
        deliveries = [
            self.events[copy.appended].cause
            for log in logs.values()
            for copy in log.copies
            if copy.appended <= self.run.last
        ]
        stored = {self.events[moment].cause for moment in deliveries}
        for moment, event in self.run.events("sent"):
            message = event.what
            if moment in stored or not isinstance(message.body, FetchResponse):
                continue
            follower = message.channel.client
            if event.node not in logs or follower not in logs:
                continue
            for key, result in results_of(self.history, message.body):
                if result.records and key == (self.partition.topic, self.partition.index):
                    for _, header in batches(result.records):
                        if shown := self._shown(range(header.base_offset, header.next_offset)):
                            yield self._timed(moment), event.node, follower, shown.start, shown.stop

    def _reader(self) -> Reader | None:
        reads = [
            read
            for read in self.run.account.reads.all
            if read.partition is self.partition and read.moment in self.life
        ]
        if not reads:
            return None
        reads = [read for read in reads if read.consumer == reads[-1].consumer]
        positions = Timeline(0)
        stopped = None
        for read in reads:
            positions.set(read.moment, read.offsets.stop)
            log = self.partition.log_at(read.moment)
            readable = log.high_watermark.at(read.moment)
            if readable - 1 in read.offsets and readable < log.end.at(read.moment):
                stopped = stopped or self._timed(read.moment)
        self._timed(reads[0].moment)
        return Reader(
            name=reads[0].consumer,
            first=reads[0].offsets.start,
            positions=self._sampled(positions),
            stopped=stopped,
        )

    def _fetch_offset(self, body: object) -> int:
        if not isinstance(body, FetchRequest):
            return -1
        for topic in body.topics:
            name = self.history.name_of(topic)
            for entry in topic.partitions:
                if name == self.partition.topic and entry.partition == self.partition.index:
                    return entry.fetch_offset
        return -1


def _group_of(writes: list[Write]) -> Group:
    sends = (send for write in writes for send in write.sends)
    named = [texts_of(send) for send in islice(sends, MOST_NAMED)]
    return Group(count=sum(write.count for write in writes), records=named)
