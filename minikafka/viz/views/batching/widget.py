"""A producer's records, how long each waits, and why each batch leaves."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Any

import traitlets

from minikafka.engine.client.arguments import whole_number
from minikafka.node import MS
from minikafka.record.batch import HEADER_BYTES
from minikafka.simulator.simulator import Simulator
from minikafka.viz.views.batching.batches import Batch, Sender, senders_of
from minikafka.viz.views.run import Missing, Run, counted, left_out
from minikafka.viz.views.timing import (
    TIMES_MS,
    ChosenArrivals,
    TimedView,
    outages,
    record_text,
    settings_text,
)
from minikafka.viz.views.view import ONLY_BUILT_IN, ONLY_OWN, refuse

VALUE_BYTES, RECORD_BYTES = 91, 100
"""A batch adds 9 bytes to such a value."""
LAST_MS = 59
MOST_BATCHES, MOST_LANES, MOST_RECORDS = 12, 4, 20
USUAL = {"acks": -1, "compression_type": "none", "max_in_flight_requests_per_connection": 5}
"""These settings are named only if they have another value."""


class Batching(TimedView, files="batching"):
    """How long a producer's records wait, why each batch leaves, and what the broker answers.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer(linger_ms=20).send("orders", b"tea").result()
        Batching(sim)

    It draws one producer: one that had trouble, or else the busiest. `topic`, `partition`,
    `since_ms` and `until_ms` choose a part of the run.

    `Batching()` plays twelve records of 100 bytes. `knobs["a"]` follows its sliders, and `times_ms`
    the records that the reader drags. `producer` is a class such as `minikafka.tiny.Producer`, in
    place of the engine's producer. With `kafka=minikafka.tiny` or your own Kafka, it is that
    package's producer.
    """

    times_ms: traitlets.List[int] = traitlets.List(list(TIMES_MS)).tag(sync=True)
    _axis_ms = 80

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        producer: Any = None,
        kafka: Any = None,
        title: str = "When does a batch leave?",
    ) -> None:
        super().__init__(title=title, is_built_in=sim is None)
        self._topic = topic
        if sim is not None:
            refuse(ONLY_BUILT_IN, producer=producer, kafka=kafka)
            self.sim = sim
            self._draw(Run(sim, topic, partition, since_ms, until_ms))
            return
        refuse(ONLY_OWN, topic=topic, partition=partition, since_ms=since_ms, until_ms=until_ms)
        if producer is not None and kafka is not None:
            raise TypeError("pass either producer= or kafka=, not both")
        sizes = {count: HEADER_BYTES + count * RECORD_BYTES for count in (2, 3, 4, 5, 8)}
        arrivals = ChosenArrivals(per_ms=0.2, record_bytes=VALUE_BYTES, window_ms=81)
        knobs = {"linger_ms": 10, "batch_size": sizes[5]}
        self._play(producer if kafka is None else kafka.Producer, None, a=knobs, arrivals=arrivals)
        self.stops = {"linger_ms": [0, 2, 5, 10, 15, 20], "batch_size": [*sizes.values()]}

    def __repr__(self) -> str:
        total = self.scene.get("total", Counter())
        records = counted(total["records"], "record")
        return f"Batching({records} in {counted(total['requests'], 'request')})"

    @traitlets.validate("times_ms")
    def _check_times(self, proposal: Any) -> list[int]:
        if not self.is_built_in:
            refuse(ONLY_BUILT_IN, times_ms=proposal.value)
        whole_number("the number of records", len(proposal.value), len(TIMES_MS), least=1)
        return [whole_number("a time", ms, LAST_MS) for ms in proposal.value]

    @traitlets.observe("times_ms")
    def _on_times(self, _: object = None) -> None:
        made = self._made
        made._arrivals = replace(made._arrivals, at_ms=tuple(self.times_ms))
        with self.hold_sync():
            made.stored = {}  # those runs had the old times
            made._on_knobs()

    def _read(self, run: Run) -> dict[str, Any]:
        senders = _active_senders(run, self._topic)
        sender = max(senders, key=_interest)
        blocks = _troubles(sender)
        batches = _worth_drawing(sender.batches, blocks)
        lanes = sorted({batch.key for batch in batches})
        starts = [batch.sends[0].time for batch in batches] + [it["since"] for it in blocks[:1]]
        ends = [batch.ended for batch in batches] + [block["until"] for block in blocks[:1]]
        since = min(starts)
        until = run.until if None in ends else max(end or 0 for end in ends)
        brokers = {attempt.broker for batch in batches for attempt in batch.tries}
        moment = run.history.moment_at(since)
        brokers |= {run.history.partitions[key].leader.at(moment) for key in lanes} - {""}
        brokers = brokers or {host.name for host in run.sim.broker_hosts()[:MOST_LANES]}
        given = sender.settings
        is_compressed = given.get("compression_type", "none") != "none"
        has_sizes = is_compressed or any(batch.reason in ("full", "split") for batch in batches)
        scene: dict[str, Any] = {
            "has_sizes": has_sizes and not self.is_built_in,
            "since": since,
            "until": until,
            "linger": sender.settings["linger_ms"] * MS,
            "lanes": [run.history.partitions[key].name for key in lanes],
            "brokers": sorted(brokers),
            "batches": [self._plain(batch, lanes.index(batch.key)) for batch in batches],
            "blocks": [block for block in blocks if block["since"] <= max(starts)][:MOST_BATCHES],
            "outages": outages(run, brokers),
            "total": _total(sender.batches, blocks),
        }
        names = ["linger_ms", "batch_size"]
        names += [each for each, usual in USUAL.items() if given.get(each, usual) != usual]
        if any(block["reason"] == "memory" for block in blocks):
            names += ["buffer_memory", "max_block_ms"]
        settings = settings_text(
            sender.name, {each: given[each] for each in names if each in given}
        )
        notes = _notes(sender, batches) + ["Sizes are after compression."] * is_compressed
        if len(scene["blocks"]) < len(blocks):
            notes.append(f"Drawn: {len(scene['blocks'])} of {len(blocks):,} sends in trouble.")
        if since < run.since:
            notes.append("A batch that began before that time is drawn whole.")
        notes.append(left_out(producer=len(senders) - 1))
        return {"scene": scene, "settings": settings, "note": " ".join(notes).strip()}

    def _plain(self, batch: Batch, lane: int) -> dict[str, Any]:
        sends, count = batch.sends, len(batch.sends)
        if count > MOST_RECORDS:
            sends = [sends[i * (count - 1) // (MOST_RECORDS - 1)] for i in range(MOST_RECORDS)]
        named = [] if self.is_built_in else sends  # the story's values are only filling
        return {
            **{name: getattr(batch, name) for name in ("reason", "closed", "outcome", "ended")},
            "lane": lane,
            "count": count,
            "size": batch.size_bytes,
            "times": [send.time for send in sends],
            "records": [record_text(send.what["key"], send.what["value"]) for send in named],
            "tries": [vars(each) for each in batch.tries[:-1][:MOST_BATCHES] + batch.tries[-1:]],
        }


def _active_senders(run: Run, topic: str | None) -> list[Sender]:
    """The producers of the chosen part, each with only that part. Raises Missing."""
    keys = {(each.topic, each.index) for each in run.partitions}
    senders = senders_of(run)
    for sender in senders:
        sender.batches = [
            batch
            for batch in sender.batches
            if batch.key in keys and (batch.ended is None or batch.ended >= run.since)
        ]
        sender.blocks = [
            block
            for block in sender.blocks
            if topic in (None, block["topic"]) and (block["until"] or run.until) >= run.since
        ]
    if active := [each for each in senders if each.batches or _troubles(each)]:
        return active
    if any(call.kind == "send" for call in run.trace.calls):
        raise Missing("No record was sent in this part of the run. Choose another part.")
    if any(batch.data for batch in run.history.appended.values()):
        raise Missing("This run's producer does not record its sends. Use sim.producer().")
    raise Missing("No record was sent in this run. Call a producer's send() first.")


def _troubles(sender: Sender) -> list[dict[str, Any]]:
    """The sends that have failed or waited, except for the usual wait for metadata."""
    return [
        block
        for block in sender.blocks
        if block["error"] or block["reason"] == "memory" or block["until"] is None
    ]


def _interest(sender: Sender) -> tuple[bool, int]:
    has_trouble = bool(_troubles(sender)) or any(each.is_in_trouble for each in sender.batches)
    return has_trouble, sum(len(batch.sends) for batch in sender.batches)


def _worth_drawing(batches: list[Batch], blocks: list[dict[str, Any]]) -> list[Batch]:
    """The batches around the first trouble, or else the first ones, in a few partitions."""
    troubled = [batch for batch in batches if batch.is_in_trouble]
    keys = [batch.key for batch in troubled] + sorted(batch.key for batch in batches)
    lanes = [*dict.fromkeys(keys)][:MOST_LANES]
    batches = [batch for batch in batches if batch.key in lanes]
    first = batches.index(troubled[0]) - 2 if troubled else 0
    if blocks:
        first = sum(batch.sends[0].time <= blocks[0]["since"] for batch in batches) - MOST_BATCHES
    first = max(0, min(first, len(batches) - MOST_BATCHES))
    return batches[first : first + MOST_BATCHES]


def _total(batches: list[Batch], blocks: list[dict[str, Any]]) -> dict[str, Any]:
    sent = [batch for batch in batches if batch.tries]
    return {
        "records": sum(len(batch.sends) for batch in sent),
        "batches": len(sent),
        "requests": len({each.request for batch in sent for each in batch.tries}),
        "reasons": dict(Counter(batch.reason for batch in sent)),
        "longest": max((batch.tries[0].left - batch.sends[0].time for batch in sent), default=0),
        "retried": sum(len(batch.tries) > 1 for batch in sent),
        "outcomes": dict(
            Counter(
                batch.outcome or ("flying" if batch.tries else "waiting")
                for batch in batches
                for _ in batch.sends
            )
        ),
        "unsent": sum(len(it.sends) for it in batches if it.outcome == "failed" and not it.tries),
        "errors": sorted({each.error for it in sent for each in it.tries} - {"", "no answer"}),
        "blocked": sum(block["reason"] == "memory" for block in blocks),
        "raised": sum(bool(block["error"]) for block in blocks),
    }


def _notes(sender: Sender, drawn: list[Batch]) -> list[str]:
    notes = []
    for block in sender.blocks[:1]:
        if block not in _troubles(sender):
            ms = (block["until"] - block["since"]) / MS
            notes.append(f"First, send() waited {ms:,.1f} ms to find the topic.")
    if len(drawn) < len(sender.batches):
        some, every = (len({batch.key for batch in each}) for each in (drawn, sender.batches))
        lanes = f", in {some} of {every} partitions" if some < every else ""
        notes.append(f"Drawn: {len(drawn)} of {len(sender.batches):,} batches{lanes}.")
    if any(len(batch.sends) > MOST_RECORDS for batch in drawn):
        notes.append(f"A batch shows at most {MOST_RECORDS} of its records.")
    if any(len(batch.tries) > MOST_BATCHES + 1 for batch in drawn):
        notes.append("Some retries are left out.")
    return notes
