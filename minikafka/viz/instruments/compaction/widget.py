"""A compacted log as a widget, with a row for each key and a column for each offset.

    Compaction(sim, "prices")                           # at the end of the run
    Compaction(sim, "prices", at="record_discarded")    # in the middle of the last cleaning

It plays the appends, and each step of the cleaner. Beside the log it shows the table that a new
consumer would build, and the tables of the first two consumers in the run.
"""

from __future__ import annotations

import traitlets

from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace, trace_of
from minikafka.viz.instruments.compaction.compaction import story_of
from minikafka.viz.notebook.base import Played
from minikafka.viz.render.javascript import run
from minikafka.viz.render.static import still_svg


class Compaction(Played, files="compaction"):
    """Shows which records the log cleaner keeps in a compacted partition, and which it removes.

        sim = mk.Simulator(seed=7)
        sim.broker(log_cleanup_policy="compact", log_roll_ms=1_000)
        producer = sim.producer()
        for price in b"3", b"4", b"5":
            producer.send("prices", price, key=b"tea")
            sim.run(20_000)
        Compaction(sim, "prices")

    The widget opens at the end of the run. To open it earlier, set `at` to a kind of trace event,
    such as "record_discarded"; it then opens at the last event of that kind, if any.

    The partition can have at most 48 records and 8 keys.
    """

    story = traitlets.Dict().tag(sync=True)

    def __init__(
        self,
        trace: Simulator | Trace,
        topic: str,
        partition: int = 0,
        *,
        at: str = "",
        title: str = "Which records does the cleaner keep?",
        settings: str = "",
        caption: str = "",
    ) -> None:
        story = story_of(trace_of(trace), topic, partition)
        last = {frame["kind"]: index for index, frame in enumerate(story["frames"])}
        moment = last.get(at, len(story["frames"]) - 1)
        super().__init__(
            story=story, moment=moment, title=title, settings=settings, caption=caption
        )

    def __repr__(self) -> str:
        return f"Compaction({self.story['name']}, {len(self.story['frames'])} steps)"

    def svg(self, width: int = 720) -> str:
        """Return the diagram at the playhead as a static SVG."""
        return still_svg("compaction", width=width, story=self.story, frame=self._frame)

    def text(self) -> str:
        """Return a text description of the current step."""
        return str(run("compaction", "describe", story=self.story, frame=self._frame))

    @property
    def _frame(self) -> object:
        frames = self.story["frames"]
        return frames[max(-1, min(self.moment, len(frames) - 1))]
