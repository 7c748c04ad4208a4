"""The producers that `Batching` can draw, each with its batches and its blocked or failed sends."""

from __future__ import annotations

from typing import TypedDict

from minikafka.simulator.account.history import NOT_YET
from minikafka.simulator.account.sends import Send, Write
from minikafka.viz.kit.run import Missing, Run
from minikafka.viz.kit.timing import starts_of
from minikafka.viz.kit.waiting import empty_text


class Block(TypedDict):
    """A call of `send` that has blocked or failed. Times are in µs since the run began."""

    since: int
    until: int | None  # None if it has not returned
    reason: str  # what it has waited for: "metadata" or "memory"
    error: str  # what it has raised, or ""


class Sender:
    """What one producer has done in the chosen part of a run."""

    def __init__(self, first: Send) -> None:
        self.is_outside = first.settings is None  # a real client, whose settings are unknown
        self.settings = first.settings or {}
        self.node = first.producer
        self.name = self.settings.get("client_id") or first.producer
        self.is_compressed = self.settings.get("compression_type", "none") != "none"
        self.writes: list[Write] = []
        self.troubles: list[Block] = []
        self.first_wait_us: int | None = None  # the usual wait for metadata, which is no trouble

    def interest(self) -> tuple[bool, int]:
        """A key for choosing the producer to draw: trouble counts first, then the record count."""
        has_trouble = bool(self.troubles) or any(map(is_in_trouble, self.writes))
        return has_trouble, sum(write.count for write in self.writes)

    def add_wait(self, send: Send) -> None:
        """Note how a call of `send` has waited: as a trouble, or as the first wait for metadata."""
        since = send.blocked_us or send.sent_us or 0
        if send.error or send.blocked_by == "memory" or send.returned_us is None:
            block = Block(
                since=since,
                until=send.returned_us,
                reason=send.blocked_by or "metadata",
                error=send.error,
            )
            self.troubles.append(block)
        elif send.returned_us > since and not self.troubles and self.first_wait_us is None:
            self.first_wait_us = send.returned_us - since


def end_of(write: Write) -> int | None:
    """The moment at which a batch got its outcome, or None if it has none yet.

    A real client does not say when it gives up, so its batch ends with its last request.
    """
    if write.outcome is None:
        return write.attempts[-1].known or write.attempts[-1].broken
    return write.ended


def is_in_trouble(write: Write) -> bool:
    if write.outcome in ("failed", "dropped"):
        return True
    return any(each.broken or (each.error and each.known) for each in write.attempts)


def senders_of(run: Run, topic: str | None, wanted: set[str]) -> list[Sender]:
    """The producers that have sent something in the chosen part of a run.

    Raises Missing if none of them is `wanted`.
    """
    starts_of(run, "linger_ms")  # raises Missing if two producers have one name at once
    partitions = set(run.partitions)
    outside = run.account.writes.outside
    senders = []
    current: dict[str, Sender] = {}  # a producer may start again with the same name and settings
    for send in run.account.writes.made:
        if send.settings is None and send.producer not in outside:
            continue
        sender = current.get(send.producer)
        if sender is None or sender.settings != (send.settings or {}):
            sender = Sender(send)
            current[send.producer] = sender
            senders.append(sender)
        is_chosen = topic in (None, send.topic) and (send.returned_us or run.until) >= run.since
        if is_chosen and not sender.is_outside:
            sender.add_wait(send)
        write = send.write
        if write is None or send.index > 0:
            continue
        if write.partition in partitions and (end_of(write) or NOT_YET) > run.before:
            sender.writes.append(write)

    active = [each for each in senders if each.writes or each.troubles]
    if not any(each.node in wanted for each in active):
        raise Missing(_why_nothing_to_draw(run, senders, wanted))
    return active


def _why_nothing_to_draw(run: Run, senders: list[Sender], wanted: set[str]) -> str:
    writes = run.account.writes
    unrecorded = {send.producer for send in writes.made if send.settings is None}
    unrecorded -= writes.outside
    recorded = wanted - unrecorded
    has_sent = any(each.is_outside and each.node in wanted for each in senders)
    if has_sent or any(call.node in recorded for call in run.history.index.calls("send")):
        return "No record was sent in this part of the run. Choose another part."
    if wanted & unrecorded:
        return "This producer does not record its sends or settings. Use sim.producer()."
    if writes.count:
        return "This producer has not sent a record."
    return empty_text(run, "sends", "No record has left a producer yet.")
