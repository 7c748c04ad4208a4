"""The data that batching.js draws: some batches of one producer, and totals for all its batches.

Times are in µs since the run began, and durations in µs. A *lane* is the row of one partition.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from itertools import groupby
from typing import NotRequired, TypedDict

from minikafka.node import MS
from minikafka.simulator.account.history import NOT_YET, Partition
from minikafka.simulator.account.sends import Attempt, Send, Write
from minikafka.simulator.account.texts import text_of
from minikafka.viz.kit.run import Run, Texts
from minikafka.viz.kit.timing import MOST_DOTS, Outage, Strip, outages, strip_of, unpadded_texts
from minikafka.viz.views.batching.senders import Block, Sender, end_of, is_in_trouble
from minikafka.wire.messages.produce import ProduceResponse

MOST_BATCHES = 12
MOST_LANES = 4
MOST_RECORDS = 20  # that are drawn in one batch
SLACK_US = 100
"""How long after linger.ms a batch still counts as on time. A busy machine handles timers late."""
LONG_US = 50 * MS  # a shorter wait is not unusual
OBSTACLES = {
    "leader": "down",
    "broker": "down",
    "connection": "connection",
    "producer id": "id",
    "quota": "quota",
    "requests in flight": "flight",
    "earlier batch": "order",
}
"""What can hold back a batch that is ready: the drawing's label for each `Write.waited_for`."""
USUAL_OBSTACLES = ("connection", "id")  # every new producer waits for these


class Try(TypedDict):
    """One attempt to send a batch to a broker. Times are in µs."""

    request: int  # the id of the event that sent it, which all batches of a request share
    broker: str
    left: int  # when the request was sent
    ended: int | None  # when it was answered or broke; None unless that was before the batch's end
    error: str  # the error's name, "no answer", or ""


class DrawnBatch(TypedDict):
    """A batch in the picture, from its first record to its outcome. Times are in µs."""

    reason: str  # why it left: a key of REASONS in batching.words.js, "unknown" or ""
    obstacle: str  # what held it back when it was ready: a value of OBSTACLES, "late" or ""
    closed: int | None  # when it stopped taking records, or None
    outcome: str  # see `_outcome`; "" if it has none yet
    ended: int | None  # when it got its outcome, or None
    lane: int  # an index into `Scene.lanes`
    count: int  # of all its records
    size: int  # bytes in its last request; 0 if it has not left
    times: list[int | None]  # when each drawn record joined it
    records: list[Texts]  # the key and value of each drawn record; empty in a workload
    colours: list[int]  # of each drawn record's key; 0 is neutral
    tries: list[Try]
    is_written_twice: NotRequired[bool]
    is_untimed: NotRequired[bool]  # its `times` are only its departure


class Omitted(TypedDict):
    """Consecutive batches of one partition that are inside the time axis, but are not drawn."""

    lane: int  # an index into `Scene.lanes`
    count: int  # of batches
    since: int  # when the first was opened, in µs
    until: int  # when the last stopped waiting in the producer, in µs


class Total(TypedDict):
    """The figures for the summary sentence, which count the producer's undrawn batches too."""

    records: int  # that have left the producer
    batches: int  # that have left the producer
    requests: int  # including retries
    reasons: dict[str, int]  # batches, by why they left; a full one that was held back counts twice
    longest: int | None  # the longest wait in the producer, in µs; None if a wait is unknown
    obstacle: str  # what held back the batch with that wait
    slowest: int  # the longest wait of a request for its acknowledgement, in µs
    opened: int  # all batches, including those that have not left
    retried: int  # batches that were sent more than once
    duplicates: int  # records that are written twice
    outcomes: dict[str, int]  # records, by the `_outcome` of their batch
    unsent: int  # records that have failed before they left
    errors: dict[str, int]  # batches, by the name of an error that they got
    blocked: int  # calls of `send` that have waited for buffer.memory
    raised: int  # calls of `send` that have raised an error


class Scene(TypedDict):
    """Everything that batching.js draws. Times are in µs since the run began."""

    has_sizes: bool  # whether batches are labelled with their bytes
    since: int  # the start of the time axis
    until: int  # its end
    linger: int  # linger.ms, in µs
    most_in_flight: int  # max.in.flight.requests.per.connection
    keys: dict[str, str | None]  # the legend: the key for each colour's number
    dots: list[list[int | None]]  # the time and the colour of each record, or of a sample of many
    strip: Strip | None  # an overview of all batches; None if all are drawn
    lanes: list[str]  # the names of the partitions
    brokers: list[str]
    batches: list[DrawnBatch]
    omitted: NotRequired[list[Omitted]]
    blocks: list[Block]  # the first calls of `send` that have blocked or failed
    outages: list[Outage]
    total: Total
    is_outside: NotRequired[bool]  # a real client's waits count from its records' timestamps


def scene_of(run: Run, sender: Sender, drawn: list[Write], *, is_workload: bool) -> Scene:
    """The scene that shows the batches `drawn` of one producer.

    The values of a workload only fill the batches, so they are not shown.
    """
    lanes = lanes_of(drawn)
    batches = [_batch(run, write, lanes, is_named=not is_workload) for write in drawn]

    # The time axis covers these batches, and the first `send` that has blocked or failed.
    starts = [opened_us(run, write) for write in drawn]
    ends = [batch["ended"] for batch in batches]
    for block in sender.troubles[:1]:
        starts.append(block["since"])
        ends.append(block["until"])
    since = min(starts)
    until = max(run.until if end is None else end for end in ends)

    blocks = [block for block in sender.troubles if block["since"] <= max(starts)]
    brokers = _brokers(run, drawn, since)
    has_filled = any(batch["reason"] in ("full", "split") for batch in batches)
    omitted = list(_omitted(run, sender.writes, drawn, since, until))
    undrawn = [write for writes in omitted for write in writes]
    scene = Scene(
        has_sizes=(sender.is_compressed or has_filled) and not is_workload,
        since=since,
        until=until,
        linger=sender.settings.get("linger_ms", 0) * MS,
        most_in_flight=sender.settings.get("max_in_flight_requests_per_connection", 1),
        keys=_keys(run, drawn + undrawn),
        dots=_dots(run, drawn, undrawn, since, until),
        strip=_strip(run, sender.writes, since, until) if len(drawn) < len(sender.writes) else None,
        lanes=[lane.name for lane in lanes],
        brokers=sorted(brokers, key=lambda name: (len(name), name)),
        batches=batches,
        blocks=blocks[:MOST_BATCHES],
        outages=outages(run, brokers),
        total=_total(run, sender),
    )
    if sender.is_outside:
        scene["is_outside"] = True
    for writes in omitted:
        first = max(since, min(opened_us(run, write) for write in writes))
        last = min(until, max(_left_us(run, write) for write in writes))
        lane = lanes.index(writes[0].partition)
        group = Omitted(lane=lane, count=len(writes), since=first, until=last)
        scene.setdefault("omitted", []).append(group)
    return scene


def _dots(
    run: Run, drawn: list[Write], undrawn: list[Write], since: int, until: int
) -> list[list[int | None]]:
    """The time and the colour of each record on the time axis. Of many, it takes every n-th."""
    undrawn_sends = [send for write in undrawn if is_timed(write) for send in write.sends]
    undrawn_sends = [send for send in undrawn_sends if since <= _entered_us(send) <= until]
    stride = (sum(write.count for write in drawn) + len(undrawn_sends)) // MOST_DOTS + 1
    sends = [send for write in drawn if is_timed(write) for send in write.sends[::stride]]
    sends += undrawn_sends[::stride]
    return [[_entered_us(send), run.colours.of_key(send.key)] for send in sends]


def _omitted(
    run: Run, writes: list[Write], drawn: list[Write], since: int, until: int
) -> Iterator[list[Write]]:
    """The undrawn batches that wait in the producer in this time, in lists of consecutive ones.

    Only the drawn partitions count. One slow batch makes the time axis long, so there can be many.
    """
    for lane in lanes_of(drawn):
        waiting = [
            write
            for write in writes
            if write.partition is lane
            if opened_us(run, write) <= until and _left_us(run, write) >= since
        ]
        for is_drawn, neighbours in groupby(waiting, drawn.__contains__):
            if not is_drawn:
                yield list(neighbours)


def _left_us(run: Run, write: Write) -> int:
    """When a batch has stopped waiting in the producer."""
    return run.history.time_of(write.attempts[0].left) if write.attempts else ended_us(run, write)


def lanes_of(writes: list[Write]) -> list[Partition]:
    partitions = {write.partition for write in writes}
    return sorted(partitions, key=lambda each: (each.topic, each.index))


def _entered_us(send: Send) -> int:
    """When a record has joined its batch, or else when a real client was given it."""
    return send.returned_us or send.sent_us or 0


def is_timed(write: Write) -> bool:
    """Whether the time of each `send` in a batch is known. For a real client, it may not be."""
    return not write.is_foreign or all(send.sent_us is not None for send in write.sends)


def opened_us(run: Run, write: Write) -> int:
    """When a batch got its first record, or else when the run first shows the batch."""
    if not is_timed(write):
        return run.history.time_of(write.opened)
    return min(map(_entered_us, write.sends)) if write.is_foreign else _entered_us(write.first)


def ended_us(run: Run, write: Write) -> int:
    return _time(run, end_of(write)) or run.until


def _strip(run: Run, writes: list[Write], since: int, until: int) -> Strip:
    """The overview of all batches of a large run, each marked as sent, unsent or in trouble.

    A mark has the time of the first request, because a burst opens all its batches in the same µs.
    """
    marks = []
    for write in writes:
        left = run.history.time_of(write.attempts[0].left) if write.attempts else None
        kind = "busy" if left else "idle"
        if is_in_trouble(write):
            kind = "failed"
        marks.append((left or ended_us(run, write), kind))
        until = max(until, ended_us(run, write))
    return strip_of(marks, min(since, opened_us(run, writes[0])), until)


def _keys(run: Run, drawn: list[Write]) -> dict[str, str | None]:
    """The legend, which maps each colour to its key. It is empty unless there are several keys."""
    keys = {key for write in drawn for key in write.keys}
    names = {str(colour): text_of(key) for key, colour in run.colours.keys.items() if key in keys}
    return dict(sorted(names.items())) if len(keys) > 1 else {}


def _brokers(run: Run, drawn: list[Write], since: int) -> set[str]:
    """The brokers to draw: the batches' leaders, and absent replicas that may have delayed them."""
    moment = run.history.moment_at(since)
    down = outages(run, {name for write in drawn for name in write.partition.replicas})
    brokers = set()
    for write in drawn:
        brokers.add(write.partition.leader.at(moment))
        brokers.update(attempt.broker for attempt in write.attempts)
        if write.acks == -1 and write.attempts:
            brokers.update(_absent_replicas(run, write, down))
    brokers.discard("")
    return brokers or {host.name for host in run.sim.broker_hosts()[:MOST_LANES]}


def _absent_replicas(run: Run, write: Write, down: list[Outage]) -> Iterator[str]:
    """The replicas that were down or paused while a batch had a long wait for its answer."""
    left = run.history.time_of(write.attempts[0].left)
    ended = ended_us(run, write)
    for outage in down:
        overlap_us = min(ended, outage["until"] or ended) - max(left, outage["since"])
        if overlap_us > LONG_US and outage["broker"] in write.partition.replicas:
            yield outage["broker"]


def _batch(run: Run, write: Write, lanes: list[Partition], *, is_named: bool) -> DrawnBatch:
    sends = sorted(write.sends, key=_entered_us) if write.is_foreign else write.sends
    if write.count > MOST_RECORDS:  # take evenly spaced ones, from the first to the last
        last = write.count - 1
        sends = [sends[step * last // (MOST_RECORDS - 1)] for step in range(MOST_RECORDS)]
    attempts = write.attempts[:-1][:MOST_BATCHES] + write.attempts[-1:]
    batch = DrawnBatch(
        reason=_reason(run, write),
        obstacle=_obstacle(run, write),
        closed=_time(run, write.closed),
        outcome=_outcome(write) if write.ended else "",
        ended=_time(run, end_of(write)),
        lane=lanes.index(write.partition),
        count=write.count,
        size=attempts[-1].size_bytes if attempts else 0,
        times=[_entered_us(send) for send in sends],
        records=[unpadded_texts(send) for send in sends if is_named],
        colours=[run.colours.of_key(send.key) for send in sends],
        tries=[_try(run, write, attempt) for attempt in attempts],
    )
    if write.is_written_twice:
        batch["is_written_twice"] = True
    if not is_timed(write):
        batch["times"] = [opened_us(run, write)] * len(sends)
        batch["is_untimed"] = True
    return batch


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
    """How long a batch has waited in the producer, from its first record to its first request."""
    return run.history.time_of(write.attempts[0].left) - opened_us(run, write)


def _linger_us(write: Write) -> int:
    return int((write.first.settings or {})["linger_ms"] * MS)


def _has_fixed_settings(write: Write) -> bool:
    """Whether a batch is from the engine's producer, whose settings cannot change.

    A program may change the settings of a tiny producer at any time.
    """
    return "bootstrap_servers" in (write.first.settings or {})


def _obstacle(run: Run, write: Write) -> str:
    """The label for what has held back a batch that was ready to leave, or "" if nothing has."""
    if write.is_foreign:
        return ""
    obstacle = OBSTACLES.get(write.waited_for or "", "")
    if not write.attempts or (write.reason == "full" and obstacle not in USUAL_OBSTACLES):
        return obstacle

    late_us = _wait_us(run, write) - _linger_us(write)
    has_mostly_lingered = obstacle in USUAL_OBSTACLES and late_us < _linger_us(write)
    if late_us <= SLACK_US or has_mostly_lingered:
        return ""
    if obstacle or _has_fixed_settings(write):
        return obstacle or "late"

    events = run.trace.events  # a tiny producer does not report its wait for a response
    cause = events[events[write.attempts[0].left].cause]
    is_response = cause.kind == "delivered" and type(cause.what.body) is ProduceResponse
    return "flight" if is_response else ""


def _reason(run: Run, write: Write) -> str:
    """The label for why a batch has left, such as "full". batching.words.js has the words."""
    if write.is_foreign:
        return ""
    reason = write.reason or ("unknown" if write.attempts else "")
    if not write.attempts or reason == "split":
        return reason
    obstacle = _obstacle(run, write)
    if obstacle and reason != "full":
        return obstacle
    if reason != "linger":
        return reason

    late_us = _wait_us(run, write) - _linger_us(write)
    if late_us < 0:  # a learner's function has decided so
        return "early" if _has_fixed_settings(write) else "unknown"
    if late_us > SLACK_US and not write.waited_for:
        return "unknown"
    return "linger" if _linger_us(write) else "once"


def _outcome(write: Write) -> str:
    """The label for what has become of a batch, as far as its producer knows.

    It is "acknowledged", "unconfirmed" (acks=0), "failed", "dropped" (the producer has died),
    "waiting" (not sent yet), "flying" (sent, but not acknowledged yet) or "unknown".
    """
    if write.outcome == "acknowledged" and write.acks == 0:
        return "unconfirmed"
    if write.outcome == "waiting" and write.attempts:
        return "flying"
    return write.outcome or "unknown"


def _total(run: Run, sender: Sender) -> Total:
    sent = []
    tries = []
    outcomes = Counter[str]()
    reasons = Counter[str]()
    refusals = set()  # the parts of a split batch share its request, so they count once
    unsent = 0
    for write in sender.writes:
        outcomes[_outcome(write)] += write.count
        if write.attempts:
            sent.append(write)
            reason = _reason(run, write)
            reasons.update(sorted({reason, _obstacle(run, write) or reason}))
            batch_tries = [_try(run, write, attempt) for attempt in write.attempts]
            tries += batch_tries
            first_request = {each["error"]: each["request"] for each in reversed(batch_tries)}
            refusals |= {(error, first_request[error], write.partition) for error in first_request}
        elif write.outcome == "failed":
            unsent += write.count

    longest = max(sent, key=lambda write: _wait_us(run, write), default=None)
    longest_us = _wait_us(run, longest) if longest else 0
    errors = sorted(error for error, *_ in refusals if error not in ("", "no answer"))
    ack_waits_us = [
        each["ended"] - each["left"] for each in tries if each["ended"] and not each["error"]
    ]
    return Total(
        records=sum(write.count for write in sent),
        batches=len(sent),
        requests=len({each["request"] for each in tries}),
        reasons={} if sender.is_outside else dict(reasons),
        longest=longest_us if all(map(is_timed, sent)) else None,
        obstacle=_obstacle(run, longest) if longest else "",
        slowest=max(ack_waits_us, default=0),
        opened=len(sender.writes),
        retried=sum(len(write.attempts) > 1 for write in sent),
        duplicates=sum(write.count for write in sent if write.is_written_twice),
        outcomes=dict(outcomes),
        unsent=unsent,
        errors=dict(Counter(errors)),
        blocked=sum(block["reason"] == "memory" for block in sender.troubles),
        raised=sum(bool(block["error"]) for block in sender.troubles),
    )
