"""The `Fetching` view: how long each fetch of a consumer waits, and why it returns."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.run import Run, counted, paragraph
from minikafka.viz.kit.shortened_timeouts import SHORTENED
from minikafka.viz.kit.timing import TIMES_MS, TimedView
from minikafka.viz.views.fetching.story import Story
from minikafka.viz.views.view import Part
from minikafka.viz.workload.arrivals import ChosenArrivals
from minikafka.viz.workload.trial import Trial, run_trial

VALUE_BYTES = 130
"""The size of a value in the built-in story, so that a batch of one record has 200 bytes."""
STOPS = {"fetch_min_bytes": [1, 400, 600, 800, 1_200], "fetch_max_wait_ms": [5, 10, 15, 20, 30]}


class Fetching(TimedView, files="fetching"):
    """Shows how long a consumer's fetches wait, why each returns, and when `poll` gets the records.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        consumer = sim.consumer(auto_offset_reset="earliest", fetch_min_bytes=200)
        consumer.assign([("orders", 0)])
        consumer.poll(1_000)
        Fetching(sim)

    Pass a simulator to draw one consumer from your own run. The view shows fetches from one broker
    at a time, and follows a partition to its new leader. It prefers fetches with an offset reset,
    then those with a leader change, and then those with the most records.

    `client` selects the consumer by name or client id. `topic`, `partition`, `since_ms` and
    `until_ms` select part of the run. A fetch is always drawn with all of its partitions, because
    they all count towards `fetch.min.bytes`.

    Without a simulator, the view runs a built-in scenario with twelve records of 200 bytes, and
    `knobs["a"]` holds the slider values. Pass a package such as `minikafka.tiny` as `kafka` to use
    its broker and clients in this scenario.
    """

    goals = ("read", "join")
    _axis_ms = 90

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        client: str | None = None,
        kafka: Any = None,
        title: str = "When does a fetch return?",
    ) -> None:
        part = Part(topic, partition, since_ms, until_ms, client=client)
        super().__init__(sim, part, title, kafka=kafka)

    def _play_story(self, kafka: Any) -> None:
        self._kafka = kafka
        self.settings = f"{SHORTENED} fetch.max.wait.ms (Kafka: 500 ms)."
        self._start(STOPS, fetch_min_bytes=800, fetch_max_wait_ms=20)

    def _run_trial(self, values: Mapping[str, int]) -> Trial:
        arrivals = ChosenArrivals(record_bytes=VALUE_BYTES, window_ms=60, at_ms=TIMES_MS)
        return run_trial({**values, "linger_ms": 0}, arrivals, kafka=self._kafka)

    def __repr__(self) -> str:
        total = self.scene.get("total", Counter())
        records = counted(total["records"], "record")
        return f"Fetching({records} in {counted(total['fetches'], 'fetch')})"

    @classmethod
    def _traits_of(cls, run: Run, part: Part, *, is_workload: bool) -> dict[str, Any]:
        story = Story(run, part.client, is_workload=is_workload)
        note = paragraph(*story.notes())
        return {"scene": story.scene(), "settings": story.settings(), "note": note}
