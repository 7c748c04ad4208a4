"""A trace as a space-time story: nodes, the messages between them, waits, and events.

      producer   ━━▶ batch 0 filling ▶▶ in flight ━━━━━━━━━━━━━━━━━▶
                        ╲ Produce 3 records · 240 B        ╱ ack: offset 0
      broker-1            ▣ LEO 3  ⚑ HW 3                ╱   ⏸ Fetch waits: 0 of 1 bytes ━━━
                            ╲ …

A message consists of two events: the send, and the delivery that it causes. A
message without a delivery is lost, or still in flight when the trace ends. Waits are pairs of
events too: a parked fetch and its completion, a batch from its opening to its acknowledgement.

Each item lists its events, and `causes` holds the cause of each event. This is enough to find the
causes and effects of a message. Only a retried batch differs from the trace: its cause is its own
failure, not the metadata response that came before the retry.

A story may be a window of a longer run. Messages and waits that began before the window have
negative times. Node roles come from the whole run.

It reads the trace itself and not the account, because it also draws one side of a real connection.

Not done: disk operations, and how long a machine was busy.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field, fields
from operator import attrgetter
from typing import Any

from minikafka.node import Request, Response
from minikafka.simulator.account.clients import is_library
from minikafka.simulator.account.entries import outside_clients
from minikafka.trace import NO_CAUSE, Event, Trace, message_to_json
from minikafka.viz.instruments.space_time.frames import MAX_BYTES, Frame, Frames
from minikafka.viz.instruments.space_time.message_labels import SETUP_APIS, idea_of, words_of
from minikafka.viz.kit.trace_index import (
    FOLLOWER_FETCH,
    IN_TRANSIT,
    LOST,
    QUORUM_FETCH,
    Index,
    api_of,
)

IDLE_FETCH = "idle Fetch by followers"
"""A follower's fetch that times out without new records."""
PERIODIC = (IDLE_FETCH, QUORUM_FETCH, "BrokerHeartbeat")
"""Periodic messages within a cluster. They are hidden by default."""
MAX_MESSAGES = 40_000
"""A message takes about 1 kB in the browser."""
ROLES = {"Produce": "producer", "Fetch": "consumer"}
"""The role of a node that sends these requests. A node that sends both is a client."""
TIME = attrgetter("time")


@dataclass(slots=True)
class Lane:
    """A node. `role` is broker, producer, consumer or client."""

    name: str
    role: str
    is_wanted: bool  # requested by name, so it is shown even without events


@dataclass(slots=True)
class Message:
    """An arrow. Times in µs since the beginning; `arrived` may be LOST or IN_TRANSIT.

    A message without a `frame` (its bytes, frames.py) has a `body`: its fields as plain values.
    """

    source: int
    target: int
    sent: int
    arrived: int
    title: str
    more: str
    api: str
    idea: str
    size_bytes: int
    is_answer: bool
    exchange: int  # the same number for a request and its response
    events: list[int]
    head: str  # API name, version and correlation id
    frame: Frame | None
    body: Any


@dataclass(slots=True)
class Wait:
    """A bar that shows a wait on a node. It lasts until an event ends it, or the trace ends."""

    lane: int
    row: str
    since: int
    until: int
    title: str
    idea: str
    events: list[int]
    api: str = ""  # hidden with messages of this kind


@dataclass(slots=True)
class Mark:
    """Something that happened on a node at an instant."""

    lane: int
    row: str
    at: int
    title: str
    kind: str
    idea: str
    events: list[int]


@dataclass(slots=True)
class Journeys:
    """The whole story, as it is sent to the browser once."""

    lanes: list[Lane] = field(default_factory=list)
    messages: list[Message] = field(default_factory=list)
    waits: list[Wait] = field(default_factory=list)
    marks: list[Mark] = field(default_factory=list)
    end: int = 0
    causes: list[int] = field(default_factory=list)
    layouts: list[list[tuple[str, int, str]]] = field(default_factory=list)
    most_bytes: int = MAX_BYTES
    chatter: list[str] = field(default_factory=lambda: sorted(SETUP_APIS))
    pulse: list[str] = field(default_factory=list)  # the kinds in PERIODIC that occur

    @property
    def hidden(self) -> list[str]:
        """Kinds of messages that are hidden by default."""
        return [*self.chatter, *self.pulse]

    def to_json(self) -> dict[str, Any]:
        """Each list of objects becomes a column for each field, because those compress better."""
        story = {each.name: getattr(self, each.name) for each in fields(self)}
        for name, kind in ("lanes", Lane), ("messages", Message), ("waits", Wait), ("marks", Mark):
            story[name] = {
                it.name: [getattr(row, it.name) for row in story[name]] for it in fields(kind)
            }
        return story


def journeys(
    trace: Trace,
    *,
    since_us: int | None = None,
    until_us: int | None = None,
    nodes: Collection[str] | None = None,
) -> Journeys:
    """The story of a trace, or of a part of it. Times are trace times in µs; `nodes` by name.

    Raises ValueError if that part has more than MAX_MESSAGES messages.
    """
    return _StoryBuilder(trace, since_us, until_us, nodes).story


def _is_new_message(event: Event) -> bool:
    """Whether this is the first event of a request or a response."""
    is_first = event.kind == "sent" or (event.kind == "delivered" and event.cause == NO_CAUSE)
    return is_first and isinstance(event.what, (Request, Response))


class _StoryBuilder:
    """Walks the trace once."""

    def __init__(
        self,
        trace: Trace,
        since_us: int | None,
        until_us: int | None,
        nodes: Collection[str] | None,
    ) -> None:
        self.story = story = Journeys(causes=[event.cause for event in trace])
        first = trace.events[0].time if trace.events else 0
        last = trace.events[-1].time if trace.events else 0
        self._start = first if since_us is None else since_us
        self._stop = last if until_us is None else until_us
        self._nodes = nodes
        self._frames = Frames()
        self._open: dict[tuple[Any, ...], list[Wait]] = {}
        self.failed: dict[int | None, int] = {}  # a batch's name -> its latest failure
        leaving = (each.what for each in trace.reports if each.kind == "batch_sent")
        self._batch_names = {id(what["data"]): what["batch"] for what in leaving}
        self._events, self._index = trace.events, Index(trace)
        self._names = self._index.servers
        self.outside = outside_clients(trace)
        self._check_size(trace)
        self._traced = {event.node for event in trace}
        self._power: dict[str, list[Event]] = defaultdict(list)  # by node
        for event in trace.of("crashed", "started"):
            self._power[event.node].append(event)
        self._exchanges: dict[tuple[int, int], int] = {}
        self._idle: set[int] = set()  # exchanges in which a follower got no records
        places = {(e.what["topic"], e.what["partition"]) for e in trace.of("append", "position")}
        self.has_partitions = sum(not topic.startswith("__") for topic, _ in places) > 1
        story.lanes = _lanes(trace, self._names, nodes or ())
        self._lanes = {lane.name: i for i, lane in enumerate(story.lanes)}
        for ident, event in enumerate(trace):
            if event.time > self._stop:
                break
            self._take(ident, event)
        story.end = self._stop - self._start
        for open_batches in self._open.values():
            for wait in open_batches:
                wait.until = story.end
        story.waits = [wait for wait in story.waits if wait.until >= 0]
        story.layouts = self._frames.layouts
        for message in story.messages:
            if message.exchange in self._idle:
                message.api = IDLE_FETCH
        used = {message.api for message in story.messages}
        story.pulse = [api for api in PERIODIC if api in used]
        _arrange(story)

    def _check_size(self, trace: Trace) -> None:
        times = [
            event.time
            for event in trace
            if _is_new_message(event)
            and self._start <= event.time <= self._stop
            and self._is_wanted(event.what.channel.client)
            and self._is_wanted(self._names.get(event.what.channel.server, ""))
        ]
        if len(times) > MAX_MESSAGES:
            part = times[0], times[MAX_MESSAGES // 20]
            since, until = ((time - trace.events[0].time) / 1_000 for time in part)
            raise ValueError(
                f"cannot draw {len(times):,} messages; the limit is {MAX_MESSAGES:,}. Choose some "
                f"nodes=[…], or a part of the run, such as since_ms={since}, until_ms={until}"
            )

    def _take(self, ident: int, event: Event) -> None:
        if _is_new_message(event):
            self._message(ident, event)
        elif isinstance(event.what, dict) and self._is_wanted(event.node):
            take = _HANDLERS.get(event.kind)
            if take is not None:
                take(self, ident, event, event.what)

    def is_broker(self, node: str) -> bool:
        return node in self._names.values()

    def _is_wanted(self, node: str) -> bool:
        return self._nodes is None or node in self._nodes

    # --- messages ---
    def _message(self, ident: int, event: Event) -> None:
        message = event.what
        api = self._index.kind_of(message)
        client, server = message.channel.client, self._names.get(message.channel.server)
        if not api or server is None:
            return
        if not (self._is_wanted(client) and self._is_wanted(server)):
            return
        is_answer = isinstance(message, Response)
        if api == "Produce" and not is_answer:
            self._sent_again(ident, message)
        ends = self._lanes[client], self._lanes[server]
        source, target = ends[::-1] if is_answer else ends
        arrived, over_at, events = self._arrival(ident, event, client if is_answer else server)
        if over_at < self._start:
            return
        key = id(message.channel), message.correlation_id
        exchange = self._exchanges.setdefault(key, len(self._exchanges))
        if api == FOLLOWER_FETCH and is_answer and not message.body.responses:
            self._idle.add(exchange)
        size, frame = self._frames.of(message)
        name, (title, more) = type(message.body).__name__, words_of(message)
        self.story.messages.append(
            Message(
                source=source,
                target=target,
                sent=event.time - self._start,
                arrived=arrived,
                title=title,
                more=more,
                api=api,
                idea=idea_of(api),
                size_bytes=size,
                is_answer=is_answer,
                exchange=exchange,
                events=events,
                head=f"{name} v{message.version} · #{message.correlation_id}",
                frame=frame,
                body=None if frame else message_to_json(message)["body"],
            )
        )

    def _arrival(self, ident: int, event: Event, target: str) -> tuple[int, int, list[int]]:
        """Return a message's arrival, its end in trace time, and its events."""
        if number := self._index.arrivals.get(ident):
            end = self._events[number]
            arrived = IN_TRANSIT if end.time > self._stop else end.time - self._start
            return LOST if end.kind == "dropped" else arrived, end.time, [ident, number]
        if event.kind == "delivered" or target not in self._traced:  # the trace has only one side
            return event.time - self._start, event.time, [ident]
        ends = [self._next_crash(node, event.time) for node in (event.node, target)]
        power = self._power[target]
        place = bisect_right(power, event.time, key=TIME)
        if place and power[place - 1].kind == "crashed":  # no reset will tell the sender
            ends.append(event.time)
        ends += self._index.closings.get(id(event.what.channel), [])
        over_at = min(time for time in ends if time >= event.time)
        if over_at <= self._stop:
            return LOST, over_at, [ident]
        return IN_TRANSIT, self._stop, [ident]

    def _next_crash(self, node: str, time: int) -> int:
        """When a node next loses power. If it does not, a time after the story's end."""
        power = self._power[node]
        later = (power[i] for i in range(bisect_left(power, time, key=TIME), len(power)))
        return next((event.time for event in later if event.kind == "crashed"), self._stop + 1)

    def _sent_again(self, ident: int, message: Request) -> None:
        """Record the failure of a batch as the cause of its retry."""
        for topic in message.body.topic_data:
            for data in topic.partition_data:
                name = self._batch_names.get(id(data.records))
                if name in self.failed:
                    self.story.causes[ident] = self.failed.pop(name)

    # --- waits and marks ---
    def begin(
        self, key: tuple[Any, ...], event: Event, ident: int, row: str, title: str, idea: str
    ) -> None:
        since = event.time - self._start
        wait = Wait(self._lanes[event.node], row, since, since, title, idea, [ident])
        self.story.waits.append(wait)
        self._open.setdefault(key, []).append(wait)

    def finish(
        self, key: tuple[Any, ...], event: Event, ident: int, more: str = "", api: str = ""
    ) -> None:
        """End the oldest wait of this kind."""
        open_batches = self._open.get(key)
        if open_batches:
            wait = open_batches.pop(0)
            wait.until = event.time - self._start
            wait.events.append(ident)
            wait.title += more
            wait.api = api
            if not open_batches:
                del self._open[key]

    def end_all(self, event: Event) -> None:
        """End all waits on a node that has crashed."""
        for key, open_batches in self._open.items():
            if key[0] == event.node:
                for wait in open_batches:
                    wait.until = event.time - self._start
                open_batches.clear()

    def mark(self, ident: int, event: Event, row: str, title: str, kind: str, idea: str) -> None:
        at = event.time - self._start
        if at >= 0:
            mark = Mark(self._lanes[event.node], row, at, title, kind, idea, [ident])
            self.story.marks.append(mark)


# --- nodes ---
def _lanes(trace: Trace, names: dict[str, str], wanted: Collection[str]) -> list[Lane]:
    """All nodes in a trace, with their roles."""
    apis: dict[str, set[str]] = {}
    for event in trace:
        if isinstance(event.what, Request):
            apis.setdefault(event.what.channel.client, set()).add(api_of(event.what))
        else:
            apis.setdefault(event.node, set())
    for server in names.values():
        apis.setdefault(server, set())
    lanes = []
    for node, used in apis.items():
        roles = [role for api, role in ROLES.items() if api in used]
        role = "broker" if node in names.values() else roles[0] if len(roles) == 1 else "client"
        lanes.append(Lane(node, role, node in wanted))
    return lanes


def _arrange(story: Journeys) -> None:
    """Drop empty lanes and order the others (`arranged`)."""
    used = {end for message in story.messages for end in (message.source, message.target)}
    inside: list[Wait | Mark] = [*story.waits, *story.marks]
    used |= {each.lane for each in inside}
    kept = [i for i, lane in enumerate(story.lanes) if i in used or lane.is_wanted]
    ranks = {"producer": 0, "client": 1, "broker": 2, "consumer": 3}
    kept.sort(key=lambda i: (ranks[story.lanes[i].role], i))
    traffic = Counter((m.source, m.target) for m in story.messages)
    order = arranged(kept, traffic)
    place = {old: new for new, old in enumerate(order)}
    story.lanes = [story.lanes[old] for old in order]
    for message in story.messages:
        message.source, message.target = place[message.source], place[message.target]
    for each in inside:
        each.lane = place[each.lane]


def arranged(lanes: list[int], traffic: Mapping[tuple[int, int], int]) -> list[int]:
    """An order in which arrows cross few lanes.

    `lanes` is in the order of the data flow: producers, brokers, consumers. Each round moves the
    lane that saves the most crossings, until no move helps. A message against the flow counts as
    two extra crossings.
    """
    between = Counter[tuple[int, int]]()  # the messages of two lanes, in both directions
    for (a, b), count in traffic.items():
        if a != b:
            between.update({(a, b): count, (b, a): count})
    flow = {lane: i for i, lane in enumerate(lanes)}
    order = list(lanes)
    for _ in lanes:
        change, old, new = min(_moves(order, between, flow), default=(0, 0, 0))
        if change >= 0:
            break
        order.insert(new, order.pop(old))
    return order


def _moves(
    order: list[int], between: Counter[tuple[int, int]], flow: dict[int, int]
) -> Iterator[tuple[int, int, int]]:
    """For each move of a lane: the change in crossings, and the lane's old and new place.

    A move is a series of swaps with a neighbour. If a lane goes down by one place, its arrows to
    the lanes above it get longer, and the others get shorter. Their difference is the lane's pull.
    """
    pulls = [
        sum(between[lane, other] * (1 if j < i else -1) for j, other in enumerate(order))
        for i, lane in enumerate(order)
    ]
    for old, lane in enumerate(order):
        for step, end in (1, len(order)), (-1, -1):
            change, pull = 0, pulls[old]
            for new in range(old + step, end, step):
                count = between[lane, order[new]]
                pull += 2 * step * count  # the neighbour is on the lane's other side from here on
                change += step * (pull - pulls[new])
                change += 2 * step * count * (1 if flow[lane] < flow[order[new]] else -1)
                yield change, old, new


# --- labels ---
Fields = dict[str, Any]


def _batch_key(event: Event, row: str) -> tuple[Any, ...]:
    """If a producer does not name its batches, they end in the order in which they began."""
    what = event.what
    return event.node, row, what["topic"], what["partition"], what.get("batch")


def _batch_opened(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    place = f"{what['topic']}-{what['partition']}"
    self.begin(_batch_key(event, "filling"), event, ident, "filling", f"{place} fills", "write")


def _batch_closed(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    if what["reason"] != "split":  # a part of a split batch has no filling phase
        self.finish(_batch_key(event, "filling"), event, ident, f": {what['reason']}")
    title = f"{what['records']} record{'s' * (what['records'] != 1)} in flight"
    self.begin(_batch_key(event, "in flight"), event, ident, "in flight", title, "write")


def _batch_retried(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    self.failed[what.get("batch")] = ident
    self.mark(ident, event, "life", f"failed: {what['error']}", "retried", "lost")


def _batch_finished(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    self.finish(_batch_key(event, "in flight"), event, ident)
    if "batch" in what:  # it may fail while it is still open
        self.finish(_batch_key(event, "filling"), event, ident)


def _parked(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    title = f"{what['api']} waits: {what['reason']}"
    self.begin((event.node, what["channel"]), event, ident, "waiting", title, "read")


def _completed(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    why = what.get("error", what["reason"])
    is_idle = why == "timeout" and self.is_broker(what["channel"].partition("→")[0])
    api = IDLE_FETCH if is_idle and what["api"] == "Fetch" else ""
    self.finish((event.node, what["channel"]), event, ident, f" · {why}", api)


def _log_event_handler(
    row: str, title: str, kind: str, idea: str
) -> Callable[[_StoryBuilder, int, Event, Fields], None]:
    """Make a handler that marks a log event. It ignores internal topics."""

    def take(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
        if what["topic"].startswith("__"):
            return
        end = what.get("last_offset", -1) + 1
        words = title.format(end=end, **what)
        where = f"{what['topic']}-{what['partition']}: " if self.has_partitions else ""
        self.mark(ident, event, row, where + words, kind, idea)

    return take


def _position(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    """Of another library, only the fetches are known, and their arrows have the offset."""
    if not is_library(event.node, self.outside):
        _log_event_handler("position", "next {offset}", "position", "read")(
            self, ident, event, what
        )


def _crashed(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    self.end_all(event)
    title = "is killed" if event.kind == "killed" else "crashes"
    self.mark(ident, event, "life", title, "crashed", "lost")


def _isr_changed(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    title = f"ISR {' '.join(map(str, sorted(what['isr'])))}"
    _log_event_handler("life", title, "isr_changed", "rule")(self, ident, event, what)


def _quorum_role(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
    if what["role"] in ("Candidate", "Leader"):
        words = "leads the quorum" if what["role"] == "Leader" else "runs for quorum leader"
        self.mark(ident, event, "life", f"{words}, term {what['epoch']}", "quorum_role", "rule")


def _named(kind: str, title: str, idea: str) -> Callable[[_StoryBuilder, int, Event, Fields], None]:
    def take(self: _StoryBuilder, ident: int, event: Event, what: Fields) -> None:
        self.mark(ident, event, "life", title.format(**what), kind, idea)

    return take


_HANDLERS: dict[str, Callable[[_StoryBuilder, int, Event, Fields], None]] = {
    "batch_opened": _batch_opened,
    "batch_closed": _batch_closed,
    "batch_retried": _batch_retried,
    "batch_split": _batch_finished,
    "batch_acknowledged": _batch_finished,
    "batch_failed": _batch_finished,
    "parked": _parked,
    "completed": _completed,
    "append": _log_event_handler("log", "LEO {end}", "append", "write"),
    "high_watermark": _log_event_handler("log", "HW {offset}", "high_watermark", "commit"),
    "position": _position,
    "crashed": _crashed,
    "killed": _crashed,
    "paused": _named("paused", "is paused", "lost"),
    "resumed": _named("resumed", "resumes", "rule"),
    "cut": _named("cut", "cut off from {to}", "lost"),
    "healed": _named("healed", "can reach {to} again", "rule"),
    "leads": _log_event_handler("life", "leads, epoch {leader_epoch}", "leads", "rule"),
    "isr_changed": _isr_changed,
    "quorum_role": _quorum_role,
    "recovered": _log_event_handler("life", "recovers to {offset}", "recovered", "lost"),
    "throttled": _named("throttled", "throttled: {throttle_time_ms} ms", "rule"),
    "truncate": _log_event_handler("life", "cut to {offset}", "truncate", "lost"),
}
