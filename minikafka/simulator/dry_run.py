"""Shows how a broker would respond to some bytes, without affecting that broker.

      disk ──copy──► a broker that has just started on it ◄── frame
                       └──► Answer: response, reason for closing, log ends

    broker = sim.broker()
    broker.ask(frame)                    # the real broker is not affected

Each call starts a new broker, so no response depends on earlier calls.

Not done: the copy lacks state that exists only in memory (fetch sessions, parked requests), like a
restarted broker.
"""

from __future__ import annotations

from random import Random
from typing import NamedTuple

from minikafka.engine.broker.broker import Broker
from minikafka.engine.runtime.loop import Loop
from minikafka.node import MS, Channel, Closed, Message, Response
from minikafka.ruleset import RuleError
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.connection import ServerConnection, encode_response
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.types import joined

WAIT_US = 60_000 * MS
"""How long to wait for a response, in virtual time."""


class LogEnd(NamedTuple):
    """A partition's log end offset before and after a request."""

    partition: str
    before: int
    after: int


class Answer(NamedTuple):
    """The outcome of a request, as returned by `SimulatedBroker.ask`.

    - `frame`: the broker's first response, or None if it did not respond.
    - `closed`: why the connection was closed, or "" if it is still open.
    - `missing_bytes`: how many more bytes the broker expects, if the request frame is incomplete.
    - `log_ends`: each partition's log end offset before and after the request.
    """

    frame: bytes | None
    closed: str
    missing_bytes: int
    log_ends: tuple[LogEnd, ...]

    @property
    def wrote(self) -> bool:
        return any(end.before != end.after for end in self.log_ends)


def ask(broker: Broker, files: MemoryFiles, now: int, frame: bytes) -> Answer:
    """Start a new `broker` on these files, which it may change, and give it a frame."""
    broker.files = files
    broker.random = Random("asked")
    broker.start(now)
    before = _log_ends(broker)
    connection = ServerConnection(
        Channel("asker", broker.name), broker.served, broker.max_request_bytes
    )
    connection.feed(frame)
    arrived: list[tuple[Message, int]] = []
    malformed = ""
    try:
        while request := connection.next_request():
            arrived.append((request, -1))
    except MalformedFrame as error:
        malformed = f"malformed frame: {error}"
    response, closed = _run(broker, now, arrived)
    after = _log_ends(broker)
    ends = tuple(LogEnd(name, before.get(name, 0), after.get(name, 0)) for name in before | after)
    if malformed or closed:  # the connection closes before any response is sent
        return Answer(None, malformed or closed, 0, ends)
    return Answer(response, "", connection.missing_bytes, ends)


def _run(broker: Broker, now: int, arrived: list[tuple[Message, int]]) -> tuple[bytes | None, str]:
    """Run the broker until it responds, closes the connection, or runs out of time.

    Returns its first response and the reason for closing.
    """
    failures: list[str] = []

    def failed(message: Message, error: Exception) -> None:
        if isinstance(error, RuleError):
            raise error
        failures.append(f"internal error: {error}")

    loop = Loop(broker, None, failed)
    wake = loop.turn(now, arrived)
    while not failures:
        for message, _ in loop.leaving:
            if isinstance(message, Response):
                return joined(encode_response(message)) or None, ""
            if isinstance(message, Closed):
                return None, message.reason
        if not len(broker.purgatory) or wake > now + WAIT_US:
            return None, ""
        wake = loop.turn(wake, [])
    return None, failures[0]


def _log_ends(broker: Broker) -> dict[str, int]:
    now = broker.statistics()
    found = {f"{p.topic}-{p.partition}": p.log_end_offset for p in now.partitions}
    return {**found, "the metadata log": now.metadata_offset}
