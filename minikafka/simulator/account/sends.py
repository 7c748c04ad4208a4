"""What the account knows about a producer's records.

      Send … Send ─► Write ─► an Attempt for each request ─► a history's Batch for each append

A field that ends in `_us` is a time. Any other "when" is a moment, or None if it has not come.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from minikafka.simulator.account.history import Batch, Partition


@dataclass(slots=True, eq=False)
class Attempt:
    """A write in one request."""

    broker: str
    size_bytes: int
    left: int
    arrived: int | None = None
    written: int | None = None
    answered: int | None = None
    known: int | None = None  # the response has reached the producer
    broken: int | None = None  # the producer has lost the connection before that
    error: str = ""  # in the response
    offset: int | None = None


@dataclass(slots=True, eq=False)
class Write:
    """A producer's batch, or those of its records that a real client's retries keep together."""

    producer: str
    partition: Partition
    opened: int
    sends: list[Send] = field(default_factory=list)
    is_foreign: bool = False  # it is from another library, so only its requests are known
    closed: int | None = None
    reason: str | None = None  # why it was ready to leave; see engine/producer/accumulator.py
    waited_for: str | None = None  # what has held it back after that; "" if nothing has
    """One of "leader" (none is known), "broker" (it cannot be reached), "connection" (a new one),
    "producer id", "quota", "requests in flight" and "earlier batch". A batch that is not ready
    yet has "linger". None if its producer does not say it."""
    acks: int | None = None
    data: Any = None  # its bytes in the latest request
    attempts: list[Attempt] = field(default_factory=list)
    appends: list[Batch] = field(default_factory=list)
    positions: dict[Batch, int] = field(default_factory=dict)
    """How many other records come before it in an append. See retries.py."""
    outcome: str | None = "waiting"
    """What its producer knows: "acknowledged", "failed", "waiting", or "dropped" if it has died.
    None if a request of another library has failed, because it may retry or give up."""
    ended: int | None = None  # when it got that outcome
    error: str = ""  # that it has failed with; for a real client, a broker's latest answer
    offset: int | None = None  # in the acknowledgement

    # fates.py fills in the rest.
    kept: list[Batch] = field(default_factory=list)
    """The appends that the leader has in the end, or had until they were deleted on purpose."""
    transaction: str = ""  # "open", "committed" or "aborted"
    first_lost: int | None = None  # when a leader first lacked it, after its acknowledgement
    lost: int | None = None  # since when it is lost, if it is lost in the end
    repeats: list[Batch] = field(default_factory=list)
    """The appends to a log that had it already. A later leader may lack them."""

    def add(self, send: Send) -> None:
        send.write = self
        send.index = len(self.sends)
        self.sends.append(send)

    def offsets_in(self, batch: Batch) -> range:
        """Where one of its appends has its records."""
        if batch not in self.positions:
            return range(batch.base, batch.end)
        first = batch.base + self.positions[batch]
        return range(first, first + self.count)

    @property
    def count(self) -> int:
        return len(self.sends)

    @property
    def is_binding(self) -> bool:
        """Nothing is promised about the records of a transaction that has not committed."""
        return self.transaction in ("", "committed")

    @property
    def is_outdated(self) -> bool:
        """Whether it has reached a topic that was already deleted."""
        return bool(self.appends) and self.appends[-1].is_outdated

    @property
    def is_written_twice(self) -> bool:
        return self.is_binding and len(self.kept) > 1


@dataclass(slots=True, eq=False)
class Send:
    """A record that a program has given to a producer."""

    producer: str
    topic: str
    key: bytes | None = None
    value: bytes | None = None
    number: int = 0  # its place among all sends of the run
    settings: dict[str, Any] | None = None  # one object for each start of one of our producers
    sent_us: int | None = None  # when `send` was called; for a real client, see timestamps.py
    queued_us: int | None = None  # how long its user of `sim.arrivals` had waited before that
    blocked_us: int | None = None  # when `send` began to wait for `blocked_by`
    blocked_by: str = ""  # "metadata" or "memory"
    returned_us: int | None = None  # when it joined its batch, or `send` failed
    error: str = ""  # that `send` has raised
    is_sticky: bool = False  # the sticky partitioner is known to have chosen its partition
    write: Write | None = None
    index: int = 0  # in its write
    headers: object = None  # known only for a real client

    @property
    def began_us(self) -> int:
        """When its latency begins. Ask only if `sent_us` is known."""
        assert self.sent_us is not None
        return self.sent_us - (self.queued_us or 0)
