"""`LogStrip`: the views `Offsets` of each topic and `Segments` of each partition, on one clock."""

from __future__ import annotations

from collections.abc import Iterator

from minikafka.simulator.account.history import Partition
from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.trace import Trace
from minikafka.viz.comparisons.comparison import Comparison, panel_of
from minikafka.viz.kit.run import Run, counted, left_out, paragraph, simulator_of
from minikafka.viz.kit.waiting import empty_text
from minikafka.viz.notebook.base import unopened
from minikafka.viz.picture import trace_picture
from minikafka.viz.views.offsets.widget import Offsets
from minikafka.viz.views.segments.widget import Segments

MOST_TOPICS = 3
MOST_LOGS = 4
"""How many partitions have their files drawn. The longest logs are chosen."""


class LogStrip(Comparison):
    """Replays the logs of a run: their records and readers, and below them their segment files.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        LogStrip(sim)

    It draws `Offsets` for up to three topics, and `Segments` for the four longest logs of those
    topics. `topics` selects the topics; the default is all except internal topics.

    You can also pass `sim.trace`. A trace lacks the brokers' static configs, so a limit such as
    `retention.ms` is then drawn only if a topic config or a dynamic broker config sets it.
    """

    def __init__(
        self,
        trace: Simulator | Trace,
        *,
        topics: list[str] | None = None,
        title: str = "A partition is a log that only grows at one end",
        settings: str = "",
    ) -> None:
        if isinstance(topics, str):
            raise TypeError(f"topics must be a list, such as [{topics!r}]")
        run = Run(simulator_of(trace))
        super().__init__(title=title, settings=settings)
        partitions = run.partitions
        if topics is not None:
            chosen = (Run(run.sim, topic) for topic in dict.fromkeys(topics))
            partitions = [partition for each in chosen for partition in each.partitions]
        self._ends = {it.name: max(0, it.log_at(run.last).end.at(run.last)) for it in partitions}
        self._text = trace_picture(run.trace, topics)
        if not partitions:
            self.missing = empty_text(run, "logs", "This run has no log yet.")
            return

        all_topics = list(dict.fromkeys(partition.topic for partition in partitions))
        drawn_topics = all_topics[:MOST_TOPICS]
        filled = [it for it in partitions if it.topic in drawn_topics and run.reach(it) > 0]
        longest = sorted(filled, key=run.reach, reverse=True)[:MOST_LOGS]
        logs = [partition for partition in filled if partition in longest]
        with unopened():
            offsets = {topic: Offsets(run.sim, topic=topic) for topic in drawn_topics}
            files = {it.name: Segments(run.sim, topic=it.topic, partition=it.index) for it in logs}
        self.panels = [
            *(panel_of(view, f"Records of {topic}") for topic, view in offsets.items()),
            *(panel_of(view, f"Files of {name}") for name, view in files.items()),
        ]
        leads = (view.stalled.get("last", "") for view in offsets.values())
        self.summary = paragraph(
            *dict.fromkeys(leads),
            *(view.missing or view.film["steps"][-1]["sentence"] for view in offsets.values()),
        )
        self.note = paragraph(
            left_out(topic=len(all_topics) - len(drawn_topics)),
            *_notes_on_files(len(filled), logs, files),
            *dict.fromkeys(view.note for view in offsets.values()),
        )

    def __repr__(self) -> str:
        logs = ", ".join(f"{name} to {end}" for name, end in self._ends.items())
        return f"LogStrip({escaped(logs) or 'no partition'})"

    def text(self) -> str:
        """Return the logs at the end of the run as text, in the format of `picture`."""
        return self._text


def _notes_on_files(
    filled: int, logs: list[Partition], views: dict[str, Segments]
) -> Iterator[str]:
    if others := filled - len(logs):
        yield f"The files of {counted(others, 'other log')} are left out."
    if any(len(partition.logs) > 1 for partition in logs):
        yield "The followers’ files are left out."
    for name, view in views.items():
        if view.log and len(view.log["files"]) < (count := view.log["steps"][-1]["opened"]):
            yield f"{len(view.log['files'])} of the {count} files of {name} have a row."
