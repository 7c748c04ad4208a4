"""Reads from a program's messages when it gets records, writes and commits."""

from __future__ import annotations

from typing import NamedTuple

from minikafka.node import MS, Response
from minikafka.simulator.network import MESSAGE_OVERHEAD_BYTES, message_bytes
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.wire.messages.end_txn import EndTxnRequest
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.produce import ProduceRequest, ProduceResponse


def has_records(event: Event) -> bool:
    """Whether a client gets records."""
    is_response = event.kind == "delivered" and isinstance(event.what, Response)
    return is_response and message_bytes(event.what) > MESSAGE_OVERHEAD_BYTES


def is_arrival(event: Event) -> bool:
    """Whether a client gets records, or an acknowledgement."""
    body = getattr(event.what, "body", None)
    return has_records(event) or (event.kind == "delivered" and type(body) is ProduceResponse)


def is_commit(event: Event) -> bool:
    """Whether a client sends the commit of its offsets, or of its transaction."""
    body = getattr(event.what, "body", None) if event.kind == "sent" else None
    return type(body) is OffsetCommitRequest or (type(body) is EndTxnRequest and body.committed)


def is_write(event: Event) -> bool:
    """Whether an event is about a request to append records."""
    return type(getattr(event.what, "body", None)) is ProduceRequest


def events_of(sim: Simulator, program: str, *kinds: str) -> list[Event]:
    """The events of a program and of its clients."""
    assert sim.trace is not None
    return [each for each in sim.trace.of(*kinds) if sim.network._place(each.node) == program]


def can_be_withdrawn(sim: Simulator) -> bool:
    """Our clients send while the program's code runs. A kill at its next step takes that back."""
    return sim._running is not None


def last_arrivals_ms(sim: Simulator) -> dict[str, int]:
    """When each program got its last records, or its last acknowledgement."""
    assert sim.trace is not None
    arrivals = filter(is_arrival, sim.trace.of("delivered"))
    return {sim.network._place(each.node): each.time // MS for each in arrivals}


class Commit(NamedTuple):
    """A program's commit in a run without faults."""

    program: str
    sent_us: int
    arrival_ms: int
    """When the program last got records before it."""
    last_step: tuple[int, int]
    """The millisecond of the program's last step before it leaves, and that step's number."""
    response: tuple[int, int]
    """The millisecond in which those records left the broker, and the number of their message."""


def watch_commits(sim: Simulator, commits: list[Commit]) -> None:
    """Add the programs' commits to the list. One that follows no new step is left out."""
    assert sim.trace is not None
    events = sim.trace.events
    arrivals: dict[str, Event] = {}
    latest: dict[str, tuple[int, int]] = {}

    def on_event(_: int, event: Event) -> None:
        if has_records(event):
            arrivals[sim.network._place(event.node)] = event
        elif is_commit(event) and (name := sim.network._place(event.node)) in sim.processes:
            process = sim.processes[name]
            step = process._last_step
            if can_be_withdrawn(sim):
                step = sim.now // MS, process._steps_in_this_ms + 1
            if name in arrivals and latest.get(name) != step:
                latest[name] = step
                arrival = arrivals[name]
                response = events[arrival.cause].time // MS, arrival.cause
                commits.append(Commit(name, event.time, arrival.time // MS, step, response))

    sim.trace.listeners.append(on_event)
