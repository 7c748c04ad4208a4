"""The `Batching` widget: how long a producer's records wait, and why each batch leaves."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from statistics import median
from typing import Any

import traitlets

from minikafka.engine.client.arguments import whole_number
from minikafka.record.batch import HEADER_BYTES
from minikafka.simulator.account.sends import Write
from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.viz.kit.labels import NEW_TIMESTAMP
from minikafka.viz.kit.run import Run, counted, duration, first_few, paragraph, settings_text
from minikafka.viz.kit.timing import TIMES_MS, Choice, TimedView
from minikafka.viz.views.batching.scene import (
    LONG_US,
    MOST_BATCHES,
    MOST_LANES,
    MOST_RECORDS,
    Scene,
    ended_us,
    is_timed,
    lanes_of,
    opened_us,
    scene_of,
)
from minikafka.viz.views.batching.senders import Sender, is_in_trouble, senders_of
from minikafka.viz.views.view import ONLY_BUILT_IN, Part, refuse
from minikafka.viz.workload.arrivals import ChosenArrivals
from minikafka.viz.workload.trial import Trial, run_trial

VALUE_BYTES = 91
RECORD_BYTES = 100
"""The size of a record in the built-in story: its value, and 9 bytes that a batch adds."""
LAST_MS = 59  # the latest time to which the reader can drag a record
USUAL = {"acks": -1, "compression_type": "none", "max_in_flight_requests_per_connection": 5}
"""The usual values of producer settings that the picture names only if they differ."""


class Batching(TimedView, files="batching"):
    """Shows how long records wait in a producer, why each batch is sent, and the broker's response.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer(linger_ms=20).send("orders", b"tea").result()
        Batching(sim)

    Pass a simulator to draw one producer from your own run. `client` selects the producer by name
    or client id. By default, the view picks a producer that had problems, or else the busiest one.
    `topic`, `partition`, `since_ms` and `until_ms` select part of the run.

    For a real client, waiting times are derived from the record timestamps, and the view cannot
    show why a batch was sent.

    Without a simulator, the view runs a built-in scenario with twelve records of 100 bytes.
    `knobs["a"]` holds the slider values, and `times_ms` holds the records' arrival times, which you
    can change by dragging. To use a different producer in this scenario, pass one of:

    - `producer`: a producer class, such as `minikafka.tiny.Producer`.
    - `kafka`: `minikafka.tiny` or the Kafka that you built in the course, to use its producer.
    """

    times_ms: traitlets.List[int] = traitlets.List(list(TIMES_MS)).tag(sync=True)
    """When each record of the built-in scenario arrives, in ms from the start of the axis."""
    drawn_ms: traitlets.List[int] = traitlets.List(list(TIMES_MS)).tag(sync=True)
    """The `times_ms` of the current diagram, which tell the browser that a drag was answered."""
    goals = ("write", "transaction")
    _axis_ms = 80

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        client: str | None = None,
        producer: Any = None,
        kafka: Any = None,
        title: str = "When does a batch leave?",
    ) -> None:
        part = Part(topic, partition, since_ms, until_ms, client=client)
        super().__init__(sim, part, title, producer=producer, kafka=kafka)

    def _play_story(self, producer: Any, kafka: Any) -> None:
        if producer is not None and kafka is not None:
            raise TypeError("pass either producer= or kafka=, not both")
        self._producer = producer if kafka is None else kafka.Producer
        sizes = {count: HEADER_BYTES + count * RECORD_BYTES for count in (2, 3, 4, 5, 8)}
        stops = {"linger_ms": [0, 2, 5, 10, 15, 20], "batch_size": [*sizes.values()]}
        self._start(stops, linger_ms=10, batch_size=sizes[5])

    def _run_trial(self, values: Mapping[str, int]) -> Trial:
        at_ms = tuple(self.times_ms)
        arrivals = ChosenArrivals(record_bytes=VALUE_BYTES, window_ms=81, at_ms=at_ms)
        return run_trial(values, arrivals, tiny_producer=self._producer)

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
        with self.hold_sync():
            self.stored = {}  # those runs had the old times
            self._play_again()
            self.drawn_ms = sorted(self.times_ms)

    @classmethod
    def _traits_of(cls, run: Run, part: Part, *, is_workload: bool) -> dict[str, Any]:
        producers = {send.producer for send in run.account.writes.made}
        choice = Choice(run, part.client, "linger_ms", producers)
        senders = senders_of(run, part.topic, choice.nodes)
        sender = max((each for each in senders if each.node in choice.nodes), key=Sender.interest)
        drawn = sender.writes if is_workload else _worth_drawing(run, sender)
        scene = scene_of(run, sender, drawn, is_workload=is_workload)
        others = choice.note("producer", sender.node, [each.node for each in senders])
        note = paragraph(*_notes(run, sender, drawn, scene), others)
        return {"scene": scene, "settings": _settings(sender), "note": note}


def _worth_drawing(run: Run, sender: Sender) -> list[Write]:
    """The batches to draw, which are from at most MOST_LANES partitions.

    If there are too many, it takes those around the first `send` that has blocked or failed, or
    else around the first batch with an error or a long wait, or else the first ones.
    """
    troubled = [write for write in sender.writes if is_in_trouble(write)]
    troubled = troubled or _unusually_slow(run, sender.writes)
    partitions = [write.partition for write in troubled] + lanes_of(sender.writes)
    lanes = first_few(partitions, MOST_LANES)
    writes = [write for write in sender.writes if write.partition in lanes]
    if len(writes) <= 1.5 * MOST_BATCHES:
        return writes

    first = 0
    if sender.troubles:
        blocked = sender.troubles[0]["since"]
        first = sum(opened_us(run, write) <= blocked for write in writes) - MOST_BATCHES
    elif troubled:
        first = writes.index(troubled[0]) - 2
    first = max(0, min(first, len(writes) - MOST_BATCHES))
    return writes[first : first + MOST_BATCHES]


def _unusually_slow(run: Run, writes: list[Write]) -> list[Write]:
    """The batches that took far longer than most, and more than half as long as the slowest."""
    later = [write for write in writes if write.waited_for != "producer id"]  # that wait is usual
    taken = {write: ended_us(run, write) - opened_us(run, write) for write in later}
    if not taken:
        return []
    limit = max(LONG_US, 5 * median(taken.values()), max(taken.values()) / 2)
    return [write for write in taken if taken[write] > limit]


def _settings(sender: Sender) -> str:
    """The line below the picture that names the producer and its relevant settings."""
    if sender.is_outside:
        return escaped(f"{sender.name}: its settings are not on the wire")
    given = sender.settings
    names = ["linger_ms", "batch_size"]
    for name, usual in USUAL.items():
        if given.get(name, usual) != usual:
            names.append(name)
    if any(block["reason"] == "memory" for block in sender.troubles):
        names += ["buffer_memory", "max_block_ms"]
    shown = {name: given[name] for name in names if name in given}
    return escaped(f"{sender.name}: {settings_text(shown)}")


def _notes(run: Run, sender: Sender, drawn: list[Write], scene: Scene) -> Iterator[str]:
    if sender.is_outside and any(map(is_timed, drawn)):
        yield "The times come from the records’ timestamps."
    if not all(map(is_timed, drawn)):
        yield "Waits are left out where the timestamps are not plausible."
    if any(write.outcome is None for write in sender.writes):
        yield NEW_TIMESTAMP
    attempts = [attempt for write in drawn for attempt in write.attempts]
    if sender.is_outside and len(set(attempts)) < len(attempts):
        yield "A retry has batched records again, so each part is drawn as a batch."
    if sender.first_wait_us is not None:
        yield f"First, send() waited {duration(sender.first_wait_us)} to find the topic."
    if len(drawn) < len(sender.writes):
        drawn_lanes = len(scene["lanes"])
        all_lanes = len(lanes_of(sender.writes))
        lanes = f", in {drawn_lanes} of {all_lanes} partitions" if drawn_lanes < all_lanes else ""
        yield f"Enlarged: {counted(len(drawn), 'batch')}{lanes}."
        if count := sum(each["count"] for each in scene.get("omitted", ())):
            yield f"Not drawn: {counted(count, 'other batch')} in the same time."
        yield "since_ms= and partition= choose others."
    if any(write.count > MOST_RECORDS for write in drawn):
        yield f"A batch shows at most {MOST_RECORDS} of its records."
    if any(len(write.attempts) > MOST_BATCHES + 1 for write in drawn):
        yield "Some retries are left out."
    if sender.is_compressed:
        yield "Sizes are after compression."
    if len(scene["blocks"]) < len(sender.troubles):
        yield f"Drawn: {len(scene['blocks'])} of {len(sender.troubles):,} sends in trouble."
    if scene["since"] < run.since:
        yield "A batch that began before that time is drawn whole."
