"""The trace: a list of all events, each with its cause.

      id  time      node        kind        cause  fields
      0   0         broker-1    topic_created      {topic: "t", partitions: 1}
      1   12000     producer-1  sent               producer-1→broker-1:9092 #1 ProduceRequest(…) v13
      2   12140     broker-1    delivered   1      (the same message)
      3   12140     broker-1    append      2      {topic: "t", partition: 0, base_offset: 0, …}

An event's id is its index in the list. Its cause is the id of the event that a node was handling at
that moment. For example, a message is delivered because it was sent, and a response is sent because
the request was delivered. The arrows of a space-time diagram, and the reasons for a state change,
follow from this one field.

A program's own calls, such as `send` and `poll`, are in a second list, `calls`
(call_entries.py). A third one, `reports`, has what a node knows beyond its events, such as
why a batch has to wait. Neither are events, because an act names a message by its event id, which
a new event would change.

Recording has to be fast, so an event is a tuple with the message or the fields themselves, and
becomes text only when it is read (`to_json`, `__str__`). The message and the fields must not be
modified afterwards.
"""

from __future__ import annotations

import json
import sys
import warnings
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from itertools import chain
from typing import Any, NamedTuple

from minikafka.node import Closed, Message, Request, Response
from minikafka.support.loggers import EVENTS
from minikafka.wire.schema import Struct, shown_value
from minikafka.wire.types import UuidKind, uuid_text

NO_CAUSE = -1

KINDS = (
    *EVENTS,
    *("sent", "delivered", "left", "closed", "dropped", "timer", "parked", "completed"),
    *("crashed", "killed", "paused", "resumed", "cut", "healed", "slowed", "quickened"),
    *("batch_opened", "batch_closed", "batch_split", "batch_retried", "batch_failed"),
    *("batch_acknowledged", "producer_id", "callback_failed"),
    *("transaction_begun", "transaction_ended"),
    *("process_started", "process_ended", "process_failed", "process_killed"),
    *("process_paused", "process_resumed", "process_stopping", "topic_widened"),
    *("work_overdue", "work_counted"),
    *("fetched", "position", "position_checked", "truncation_found", "read_replica"),
    *("member_state", "partitions_assigned", "partitions_revoked", "partitions_lost"),
    *("auto_commit_failed", "processed", "timeouts_moved", "targeted", "slowdown"),
    *("unsupported", "waiting", "cut_off"),  # only the tiny Kafka
)
"""The kinds of event that minikafka records. A custom node may record others."""


class Event(NamedTuple):
    """An event. `what` is the message that was sent or delivered, or a dict of fields."""

    time: int
    node: str
    kind: str
    cause: int
    what: Any


class Call(NamedTuple):
    """A program's call, or a node's report. `after` is the id of the last event before it."""

    time: int
    node: str
    kind: str
    after: int
    what: dict[str, Any]


# Calling tuple's constructor directly avoids the cost of Event(...).
_new_event: Callable[[type[Event], tuple[Any, ...]], Event] = tuple.__new__


class Trace:
    """The event log of a simulation, available as `sim.trace`.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        sim.trace.of("append")

    Each event has a time, a node, a kind and a cause. Its id is its index in `events`.

    A new event takes its time and cause from `now` and `cause`. The driver (such as the simulator)
    sets those before it calls a node, so the node only has to call `add`.
    """

    __slots__ = (
        "_by_kind",
        "_calls",
        "account",
        "arrival",
        "call_entries",
        "cause",
        "events",
        "expected",
        "listeners",
        "now",
        "reports",
    )

    def __init__(self) -> None:
        self.events: list[Event] = []
        self._by_kind: tuple[int, dict[str, list[int]]] | None = None
        """How many events `ids_of` has read, and their ids."""
        self.call_entries: list[Call] = []
        """`calls` in a compact form (call_entries.py), which minikafka's own code reads."""
        self._calls: list[Call] = []
        self.reports: list[Call] = []
        self.account: Any = None  # the latest result of `account_of`
        self.arrival: tuple[float, int] | None = None
        """During a call from `sim.arrivals`: the user's arrival time and the call's delay in µs."""
        self.now = 0
        self.cause = NO_CAUSE
        self.expected: tuple[str, str] | None = None
        """The node and kind of a timer event, which is recorded only if it causes other events."""
        self.listeners: list[Callable[[int, Event], None]] = []

    def add(self, node: str, kind: str, what: Any) -> int:
        """Record an event with the current time and cause, and return its id."""
        if self.expected is not None:
            (first_node, first_kind), self.expected = self.expected, None
            self.cause = self.add(first_node, first_kind, {})
        ident = len(self.events)
        event = _new_event(Event, (self.now, node, kind, self.cause, what))
        self.events.append(event)
        if self.listeners:
            for listener in self.listeners:
                listener(ident, event)
        return ident

    @property
    def next_id(self) -> int:
        """The id that `add` will return next."""
        return len(self.events) + (self.expected is not None)

    @property
    def calls(self) -> list[Call]:
        """The programs' calls, such as `send` and `poll`, in order."""
        count = len(self._calls)
        self._calls[count:] = (
            Call(time, node, kind, after, {name: _listed(it) for name, it in what.items()})
            for time, node, kind, after, what in self.call_entries[count:]
        )
        return self._calls

    def add_call(
        self, node: str, kind: str, what: dict[str, Any], after: int | None = None
    ) -> None:
        """Record an application's call, such as `send` or `poll`, in `calls` at the current time.

        `after` is the id of the event that precedes the call, by default the latest event.
        """
        after = len(self.events) - 1 if after is None else after
        self.call_entries.append(tuple.__new__(Call, (self.now, node, kind, after, what)))

    def add_report(self, node: str, kind: str, what: dict[str, Any]) -> None:
        """Record extra information from a node in `reports`, after the latest event."""
        after = len(self.events) - 1
        self.reports.append(tuple.__new__(Call, (self.now, node, kind, after, what)))

    def __len__(self) -> int:
        return len(self.events)

    def __iter__(self) -> Iterator[Event]:
        return iter(self.events)

    def of(self, *kinds: str) -> list[Event]:
        """Return the events of the given kinds, in order.

        An unknown kind raises ValueError, unless the run has a node of your own, which may not have
        emitted that kind yet.
        """
        for kind in kinds:
            if kind not in KINDS:
                known = {*KINDS, *(event.kind for event in self.events)}
                has_own_nodes = any(report.kind == "own_node" for report in self.reports)
                if not isinstance(kind, str) or not (kind in known or has_own_nodes):
                    raise ValueError(unknown("event kind", kind, known))
        return [self.events[ident] for ident in self.ids_of(*kinds)]

    def ids_of(self, *kinds: str) -> list[int]:
        """Return the ids of the events of these kinds, in order. Each event is read only once."""
        known, self._by_kind = self._by_kind, None  # another thread meanwhile makes its own
        count, ids = known or (0, defaultdict(list))
        new = self.events[count:]
        for ident, event in enumerate(new, count):
            ids[event.kind].append(ident)
        self._by_kind = count + len(new), ids
        return sorted(chain.from_iterable(ids.get(kind, ()) for kind in {*kinds}))

    def causes(self, ident: int) -> list[int]:
        """Return the chain of event ids that led to event `ident`, ending with `ident` itself."""
        chain = []
        while ident != NO_CAUSE:
            chain.append(ident)
            ident = self.events[ident].cause
        return chain[::-1]

    def lines(self) -> Iterator[str]:
        """Yield the trace as NDJSON, one line per event. Identical runs give identical output."""
        for ident, event in enumerate(self.events):
            yield json.dumps(to_json(ident, event), ensure_ascii=False, separators=(",", ":"))


def _listed(value: object) -> object:
    return list(value) if type(value) is range else value


def unknown(what: str, name: object, known: Collection[str]) -> str:
    """The message for a name that is not known, with the nearest names that are."""
    from difflib import get_close_matches  # needed only for mistakes

    similar = get_close_matches(str(name), sorted(known), cutoff=0.5)
    nearest = similar or get_close_matches(str(name), sorted(known), cutoff=0)
    hint = f"; the nearest names are {', '.join(nearest)}" if nearest else ""
    return f"there is no {what} {name!r}{hint}"


def trace_of(run: object) -> Trace:
    """The trace that a picture draws, if it is given a simulator or the trace itself."""
    trace = getattr(run, "trace", run)
    if trace is None:
        raise ValueError("a picture draws a trace, so create the Simulator without trace=False")
    if not isinstance(trace, Trace):
        raise TypeError(f"expected a Simulator, or a Trace such as sim.trace, not {run!r}")
    return trace


def warn_caller(text: str) -> None:
    """Issue a warning at the line of the program that has called minikafka."""
    frame, level = sys._getframe(), 1
    while frame.f_back and frame.f_globals.get("__name__", "").startswith("minikafka."):
        frame, level = frame.f_back, level + 1
    warnings.warn(text, stacklevel=level)


def to_json(ident: int, event: Event) -> dict[str, Any]:
    """An event as plain values, for NDJSON, widgets and transcripts."""
    row: dict[str, Any] = {"id": ident, "t": event.time, "node": event.node, "kind": event.kind}
    if event.cause != NO_CAUSE:
        row["cause"] = event.cause
    what = event.what
    if isinstance(what, (Request, Response, Closed)):
        row.update(message_to_json(what))
    else:
        row.update(what)
    return row


def message_to_json(message: Message) -> dict[str, Any]:
    """A message as plain values; record payloads appear as their size, not their content."""
    channel = message.channel
    row: dict[str, Any] = {"client": channel.client, "server": channel.server}
    if isinstance(message, Closed):
        return {**row, "message": "Closed", "reason": message.reason}
    body = message.body
    row["message"] = "NoAnswer" if body is None else type(body).__name__
    row["version"] = message.version
    row["correlation_id"] = message.correlation_id
    row["body"] = plain(body)
    return row


def plain(value: Any) -> Any:
    """A wire message (or a part of one) as JSON-ready values."""
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    if isinstance(value, dict):
        return {str(key): plain(item) for key, item in value.items()}
    if isinstance(value, Struct):
        return {
            field.name: uuid_text(part) if isinstance(field.kind, UuidKind) else plain(part)
            for field, part in ((field, shown_value(value, field.name)) for field in value.FIELDS)
        }
    if hasattr(value, "__len__"):
        return f"<{len(value)} bytes>"
    return str(value)
