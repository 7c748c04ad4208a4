"""What batching.js draws: some batches of one producer, and totals for all. Times are in µs."""

from __future__ import annotations

from collections import Counter
from typing import TypedDict

from minikafka.node import MS
from minikafka.simulator.account.sends import Attempt, Write
from minikafka.simulator.history import NOT_YET, Partition
from minikafka.viz.views.batching.senders import Block, Sender
from minikafka.viz.views.run import Run, Texts
from minikafka.viz.views.timing import Outage, outages, unpadded_texts

MOST_BATCHES = 12
MOST_LANES = 4
MOST_RECORDS = 20
SLACK_US = 100
"""A busy machine handles a timer a little late."""


class Try(TypedDict):
    request: int
    broker: str
    left: int
    ended: int | None
    error: str


class Batch(TypedDict):
    reason: str
    closed: int | None
    outcome: str
    ended: int | None
    lane: int
    count: int
    size: int
    times: list[int | None]
    records: list[Texts]
    tries: list[Try]


class Total(TypedDict):
    records: int
    batches: int
    requests: int
    reasons: dict[str, int]
    longest: int
    retried: int
    outcomes: dict[str, int]
    unsent: int
    errors: list[str]
    blocked: int
    raised: int


class Scene(TypedDict):
    has_sizes: bool
    since: int
    until: int
    linger: int
    lanes: list[str]
    brokers: list[str]
    batches: list[Batch]
    blocks: list[Block]
    outages: list[Outage]
    total: Total


def scene_of(run: Run, sender: Sender, drawn: list[Write], *, is_built_in: bool) -> Scene:
    """The values of the built-in story are only filling, so they are not named."""
    lanes = lanes_of(drawn)
    batches = [_batch(run, write, lanes, is_named=not is_built_in) for write in drawn]
    starts = [opened_us(write) for write in drawn]
    ends = [batch["ended"] for batch in batches]
    for block in sender.troubles[:1]:
        starts.append(block["since"])
        ends.append(block["until"])
    blocks = [block for block in sender.troubles if block["since"] <= max(starts)]
    brokers = _brokers(run, drawn, min(starts))
    has_filled = any(batch["reason"] in ("full", "split") for batch in batches)
    return Scene(
        has_sizes=(sender.is_compressed or has_filled) and not is_built_in,
        since=min(starts),
        until=max(run.until if end is None else end for end in ends),
        linger=sender.settings["linger_ms"] * MS,
        lanes=[lane.name for lane in lanes],
        brokers=sorted(brokers),
        batches=batches,
        blocks=blocks[:MOST_BATCHES],
        outages=outages(run, brokers),
        total=_total(run, sender),
    )


def lanes_of(writes: list[Write]) -> list[Partition]:
    partitions = {write.partition for write in writes}
    return sorted(partitions, key=lambda each: (each.topic, each.index))


def opened_us(write: Write) -> int:
    return write.sends[0].returned_us or 0


def _brokers(run: Run, drawn: list[Write], since: int) -> set[str]:
    moment = run.history.moment_at(since)
    brokers = set()
    for write in drawn:
        brokers.add(write.partition.leader.at(moment))
        brokers.update(attempt.broker for attempt in write.attempts)
    brokers.discard("")
    return brokers or {host.name for host in run.sim.broker_hosts()[:MOST_LANES]}


def _batch(run: Run, write: Write, lanes: list[Partition], *, is_named: bool) -> Batch:
    sends = write.sends
    if write.count > MOST_RECORDS:
        last = write.count - 1
        sends = [sends[step * last // (MOST_RECORDS - 1)] for step in range(MOST_RECORDS)]
    attempts = write.attempts[:-1][:MOST_BATCHES] + write.attempts[-1:]
    return Batch(
        reason=_reason(run, write),
        closed=_time(run, write.closed),
        outcome=_outcome(write) if write.ended else "",
        ended=_time(run, write.ended),
        lane=lanes.index(write.partition),
        count=write.count,
        size=attempts[-1].size_bytes if attempts else 0,
        times=[send.returned_us for send in sends],
        records=[unpadded_texts(send) for send in sends if is_named],
        tries=[_try(run, write, attempt) for attempt in attempts],
    )


def _try(run: Run, write: Write, attempt: Attempt) -> Try:
    ended = attempt.known or attempt.broken
    error = "no answer" if attempt.broken else attempt.error
    if ended is None or ended > (write.ended or NOT_YET):  # the producer has not learnt it in time
        ended = None
        error = ""
    return Try(
        request=attempt.left,
        broker=attempt.broker,
        left=run.history.time_of(attempt.left),
        ended=_time(run, ended),
        error=error,
    )


def _time(run: Run, moment: int | None) -> int | None:
    return None if moment is None else run.history.time_of(moment)


def _wait_us(run: Run, write: Write) -> int:
    return run.history.time_of(write.attempts[0].left) - opened_us(write)


def _reason(run: Run, write: Write) -> str:
    """The label for what the producer has said. batching.js has the words for each."""
    reason = write.reason or ""
    if not write.attempts or reason == "split":
        return reason
    linger_us = (write.sends[0].settings or {})["linger_ms"] * MS
    late_us = _wait_us(run, write) - linger_us
    is_setup = write.waited_for in ("connection", "producer id")
    has_mostly_lingered = is_setup and late_us < linger_us
    if late_us > SLACK_US and not has_mostly_lingered:
        if write.waited_for in ("leader", "broker"):
            return "down"
        if reason != "full":
            return "id" if write.waited_for == "producer id" else "late"
    if reason != "linger":
        return reason
    if late_us < 0:  # a learner's function has decided so
        return "early"
    return "linger" if linger_us else "once"


def _outcome(write: Write) -> str:
    if write.outcome == "acknowledged" and write.acks == 0:
        return "unconfirmed"
    if write.outcome == "waiting" and write.attempts:
        return "flying"
    return write.outcome or ""


def _total(run: Run, sender: Sender) -> Total:
    sent = []
    tries = []
    outcomes = Counter[str]()
    unsent = 0
    for write in sender.writes:
        outcomes[_outcome(write)] += write.count
        if write.attempts:
            sent.append(write)
            tries += [_try(run, write, attempt) for attempt in write.attempts]
        elif write.outcome == "failed":
            unsent += write.count
    return Total(
        records=sum(write.count for write in sent),
        batches=len(sent),
        requests=len({each["request"] for each in tries}),
        reasons=dict(Counter(_reason(run, write) for write in sent)),
        longest=max((_wait_us(run, write) for write in sent), default=0),
        retried=sum(len(write.attempts) > 1 for write in sent),
        outcomes=dict(outcomes),
        unsent=unsent,
        errors=sorted({each["error"] for each in tries} - {"", "no answer"}),
        blocked=sum(block["reason"] == "memory" for block in sender.troubles),
        raised=sum(bool(block["error"]) for block in sender.troubles),
    )
