"""What has become of each batch that a producer has sent.

    Write ─► its tries: one for each request ─► its batches: one for each append by a leader

Two records may have the same value, so the object with a batch's bytes identifies it, as in
losses.py. A retry carries the same object, unless the producer has had to number it again.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from minikafka.record.batch import HEADER_BYTES, read_header
from minikafka.simulator.history import Batch
from minikafka.simulator.losses import Tally, partition_of, sending_of
from minikafka.trace import Event
from minikafka.viz.index import exchange_of
from minikafka.viz.views.run import Run
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.produce import ProduceRequest, ProduceResponse
from minikafka.wire.types import uuid_text


@dataclass(eq=False)
class Write:
    """A producer's batch. Its times come from `instant`."""

    producer: str
    acks: int
    data: Any
    count: int
    tries: list[dict[str, Any]] = field(default_factory=list)
    """Each has "to" and "left". It may have "arrived", "written", "answered", "error", "known"."""
    batches: list[Batch] = field(default_factory=list)
    fate: dict[str, float] = field(default_factory=dict)
    """When it was first "refused", "acknowledged", "abandoned", "lost", written "twice",
    "recognised" as a retry of what the leader already had, or "redirected" with success."""


def instant(run: Run, moment: int) -> float:
    """A moment's time in µs. A fraction below 0.5 keeps the order of simultaneous events."""
    time = run.history.time_of(moment)
    return time + min(moment - run.history.moment_at(time - 1), 499) / 1_000


class Writes:
    """Reads a run up to the end of its span. The method `_on_<kind>` reads each kind of event."""

    def __init__(self, run: Run) -> None:
        self.by_partition: dict[str, list[Write]] = defaultdict(list)
        self._run = run
        self._tally = Tally(run.trace, run.history)
        self._repeats = {(time, name) for time, name, _ in self._tally.repeats}
        self._lost: dict[tuple[Any, ...], list[int]] = defaultdict(list)  # the times, by place
        self._open: dict[tuple[str, str], list[Write]] = defaultdict(list)  # by producer, partition
        self._requests: dict[object, dict[str, tuple[Write, dict[str, Any]]]] = defaultdict(dict)
        for time, *place in self._tally.lost_records:
            self._lost[tuple(place)].append(time)
        for moment, event in enumerate(run.trace.events[: run.last + 1]):
            if event.kind in ("append", "batch_acknowledged", "batch_failed") or (
                event.kind in ("sent", "delivered")
                and isinstance(getattr(event.what, "body", None), ProduceRequest | ProduceResponse)
            ):
                self._now = instant(run, moment)
                getattr(self, f"_on_{event.kind}")(moment, event)

    def _on_sent(self, moment: int, event: Event) -> None:
        body = event.what.body
        carried = self._requests[exchange_of(event.what)]
        if isinstance(body, ProduceResponse):
            for topic in body.responses:
                name = topic.name or self._run.history.topics.get(uuid_text(topic.topic_id))
                for part in topic.partition_responses:
                    error = ErrorCode.of(part.error_code).name if part.error_code else ""
                    carried[f"{name}-{part.index}"][1].update(answered=self._now, error=error)
            return
        for (topic_name, index), data in self._run.history.produced(body).items():
            name = f"{topic_name}-{index}"
            waiting = self._open[event.node, name]
            write = next((each for each in waiting if _is_retry(data, each.data)), None)
            if write is None:
                write = Write(event.node, body.acks, data, read_header(data).record_count)
                waiting.append(write)
                self.by_partition[name].append(write)
            write.data = data
            write.tries.append({"to": event.what.channel.server.split(":")[0], "left": self._now})
            carried[name] = write, write.tries[-1]
            self._lose(write, self._tally.lost_requests.get((name, moment)))

    def _on_delivered(self, moment: int, event: Event) -> None:
        stage = "arrived" if isinstance(event.what.body, ProduceRequest) else "known"
        for write, attempt in self._requests[exchange_of(event.what)].values():
            attempt.setdefault(stage, self._now)
            if attempt.get("error") == "NOT_ENOUGH_REPLICAS":
                write.fate.setdefault("refused", self._now)

    def _on_append(self, moment: int, event: Event) -> None:
        batch = self._run.history.appended[moment]
        if batch.written != moment or batch.data is None:
            return
        name = partition_of(event.what)
        write, attempt = self._requests[exchange_of(self._run.trace.events[batch.sent].what)][name]
        if write.batches and (event.time, name) in self._repeats:
            write.fate.setdefault("twice", self._now)
        write.batches.append(batch)
        attempt["written"] = self._now
        if write.acks == 0:
            self._check_loss(write, name, batch)

    def _on_batch_acknowledged(self, moment: int, event: Event) -> None:
        name = partition_of(event.what)
        write, attempt = self._requests[exchange_of(sending_of(self._run.trace, event).what)][name]
        self._finish(write, name, "acknowledged")
        if attempt["to"] != write.tries[0]["to"]:
            write.fate["redirected"] = self._now
        for batch in [it for it in write.batches if it.base == event.what["base_offset"]][-1:]:
            self._check_loss(write, name, batch)
            if "written" not in attempt and "twice" not in write.fate:
                write.fate["recognised"] = self._now

    def _on_batch_failed(self, moment: int, event: Event) -> None:
        """The event names no batch. It is the one that was just refused, or else the oldest."""
        name = partition_of(event.what)
        waiting = [it for it in self._open[event.node, name] if it.count == event.what["records"]]
        refused = [it for it in waiting if it.tries[-1].get("known", 0) > event.time]
        for write in (refused or waiting)[:1]:
            self._finish(write, name, "abandoned")

    def _finish(self, write: Write, name: str, how: str) -> None:
        write.fate[how] = self._now
        if write in (waiting := self._open[write.producer, name]):
            waiting.remove(write)

    def _check_loss(self, write: Write, name: str, batch: Batch) -> None:
        """A stand-alone broker can use the place of a lost record again."""
        times = self._lost.get((name, batch.base, batch.epoch), ())
        self._lose(write, next((time for time in times if time >= int(self._now)), None))

    def _lose(self, write: Write, time: int | None) -> None:
        if time is not None and time <= self._run.until:
            write.fate["lost"] = time + 0.5


def _is_retry(data: Any, earlier: Any) -> bool:
    if data[HEADER_BYTES:] != earlier[HEADER_BYTES:]:
        return False
    new, old = read_header(data), read_header(earlier)
    is_renumbered = (new.producer_id, new.producer_epoch) != (old.producer_id, old.producer_epoch)
    return data is earlier or (is_renumbered and new.max_timestamp == old.max_timestamp)
