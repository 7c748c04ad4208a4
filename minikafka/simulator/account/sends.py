"""The data classes for a producer's record (`Send`), batch (`Write`) and request (`Attempt`).

      Send … Send ─► Write ─► an Attempt for each request ─► a history's Batch for each append

A field that ends in `_us` is in µs. Any other "when" is a moment, which is an index into the trace.
Both are None if the thing has not happened, or if another library does not reveal it.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from minikafka.call_entries import LaterSend
from minikafka.simulator.account.history import Batch, Partition


@dataclass(slots=True, eq=False)
class Attempt:
    """One try to send a producer's batch: the moments of its produce request, and the result."""

    broker: str
    size_bytes: int
    left: int  # when the producer sent the request
    arrived: int | None = None  # when the broker got it
    written: int | None = None  # when the broker appended the batch
    answered: int | None = None  # when the broker sent the response
    known: int | None = None  # when the response arrived; with acks=0, when the request left
    broken: int | None = None  # when the producer lost the connection instead
    error: str = ""  # the name of the error in the response
    offset: int | None = None  # the base offset in a successful response


@dataclass(slots=True, eq=False)
class Write:
    """A producer's batch, from its first record to its outcome.

    A real client may regroup its records when it retries. A write then has only the records that
    were together in all their requests.
    """

    producer: str
    partition: Partition
    opened: int  # when it got its first record; for another library, when it first left
    made: list[Send] = field(default_factory=list)  # the records that `sends` has made so far
    later: list[LaterSend] = field(default_factory=list)  # the calls for its other records
    is_foreign: bool = False  # it is from another library, so only its requests are known
    closed: int | None = None  # when it stopped taking records
    reason: str | None = None  # why it was ready to leave; see engine/producer/accumulator.py
    waited_for: str | None = None
    """What has kept a batch from leaving after it was ready, or "" if nothing has.

    One of "leader" (none is known), "broker" (it cannot be reached), "connection" (a new one),
    "producer id", "quota", "requests in flight" and "earlier batch". Of several, it is the longest,
    or the latest if the batch has never left. A batch that is not ready yet has "linger". None if
    its producer does not report this.
    """
    acks: int | None = None
    data: Any = None  # its bytes in the latest request
    attempts: list[Attempt] = field(default_factory=list)
    appends: list[Batch] = field(default_factory=list)  # each time that a leader has written it
    positions: dict[Batch, int] = field(default_factory=dict)
    """How many other records precede these in each stored batch, if a retry has regrouped them."""
    outcome: str | None = "waiting"
    """The batch's result as its producer knows it, or None if the trace does not show that.

    One of "waiting", "acknowledged", "failed", and "dropped" if the producer has died. It is None
    after a request of another library has failed, because the library may retry or give up.
    """
    ended: int | None = None  # when it got that outcome
    error: str = ""  # the name of its error; for a real client, a broker's latest answer
    offset: int | None = None  # the base offset in the acknowledgement
    abandoned: int | None = None  # when its program ended normally, although it was still buffered

    # fates.py fills in the rest.
    kept: list[Batch] = field(default_factory=list)
    """The batch's copies that the leader's log has in the end, or has deleted on purpose."""
    transaction: str = ""  # "open", "committed", "aborted", or "" if no log has it in a transaction
    first_lost: int | None = None  # when a leader first lacked it, after its acknowledgement
    lost: int | None = None  # since when it is lost, if it is lost in the end
    is_left_behind: bool = False  # it is lost without an acknowledgement, because it was abandoned
    repeats: list[Batch] = field(default_factory=list)
    """The duplicates of this batch that a leader has appended. A later leader may lack them."""

    def add(self, send: Send) -> None:
        send.write = self
        send.index = self.count
        self.sends.append(send)

    @property
    def sends(self) -> list[Send]:
        """Its records. They are made on first use, so prefer `count`, `first` and `keys`."""
        for index, call in enumerate(self.later, len(self.made)):
            first = self.first
            send = Send(first.producer, first.topic, call.key, call.value, call.after, call)
            send.settings = first.settings
            send.sent_us = send.returned_us = call.time
            send.is_sticky = call.is_sticky
            send.write = self
            send.index = index
            self.made.append(send)
        self.later.clear()
        return self.made

    @property
    def first(self) -> Send:
        return self.made[0]

    @property
    def keys(self) -> list[bytes | None]:
        return [send.key for send in self.made] + [call.key for call in self.later]

    @property
    def values(self) -> list[bytes | None]:
        return [send.value for send in self.made] + [call.value for call in self.later]

    def offsets_in(self, batch: Batch) -> range:
        """The offsets that this batch's records have in one of its stored copies (`appends`)."""
        if batch not in self.positions:
            return range(batch.base, batch.end)
        first = batch.base + self.positions[batch]
        return range(first, first + self.count)

    @property
    def count(self) -> int:
        return len(self.made) + len(self.later)

    @property
    def is_binding(self) -> bool:
        """Whether this batch is in no open or aborted transaction, so it can count as lost."""
        return self.transaction in ("", "committed")

    @property
    def is_outdated(self) -> bool:
        """Whether this batch was last appended to a topic that had already been deleted."""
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
    moment: int = 0  # when the trace first shows it
    call: object = None  # its first entry in the trace's calls, if its producer records them
    settings: dict[str, Any] | None = None  # its producer's configs; one object for each start
    sent_us: int | None = None  # when `send` was called; for a real client, see timestamps.py
    queued_us: int | None = None  # how long its user of `sim.arrivals` had waited before that
    blocked_us: int | None = None  # when `send` began to wait for `blocked_by`
    blocked_by: str = ""  # "metadata" or "memory"
    returned_us: int | None = None  # when it joined its batch, `send` failed, or its producer died
    error: str = ""  # the name of the error that `send` has raised
    is_sticky: bool = False  # the sticky partitioner is known to have chosen its partition
    write: Write | None = None  # None if it has not joined a batch
    index: int = 0  # its place in `write.sends`
    headers: object = None  # known only for a real client

    @property
    def began_us(self) -> int:
        """The time in µs from which this record's latency counts.

        It is `sent_us`, or earlier if its user has waited in a queue. Ask only if `sent_us` is
        known.
        """
        assert self.sent_us is not None
        return self.sent_us - (self.queued_us or 0)
