"""The log strip as a widget: `LogStrip(sim)`.

    strip = LogStrip(sim, title="Where does a record go?")
    strip                       # as a cell's last line: play, step, scrub
    strip.moment = 12           # moves the playhead
    strip.moment                # where the reader left it

The browser gets the story once and plays it without a kernel. Viewers without JavaScript show the
current moment as SVG, and terminals show it as text.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace, trace_of
from minikafka.viz.picture import story_picture
from minikafka.viz.render.static import still_svg
from minikafka.viz.render.theme import LIGHT
from minikafka.viz.scene.log_columns import LogColumns
from minikafka.viz.scene.log_events import tell
from minikafka.viz.shared.labels import span
from minikafka.viz.widgets.base import LookFor, Played

MAX_LOOK_FOR = 5


class LogStrip(Played, files="log_strip"):
    """An animation of partition logs, with their segments, offsets and consumer positions.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        LogStrip(sim)

    The diagram marks each log's start offset, high watermark and end offset. You can zoom from
    individual records out to whole segment files. If the partitions do not fit, all but one are
    collapsed. The playhead starts at the end of the run.

    `topics` selects the topics to show; the default is all except internal topics. `look_for`
    replaces the automatically generated "Look for" hints.
    """

    _names: dict[str, str] | None = None  # for clients, if a view in front of it has its own

    def __init__(
        self,
        trace: Simulator | Trace,
        *,
        topics: list[str] | None = None,
        title: str = "A partition is a log that only grows at one end",
        settings: str = "",
        look_for: Sequence[LookFor] | None = None,
        caption: str = "",
    ) -> None:
        trace = trace_of(trace)
        super().__init__(
            title=title, settings=settings, caption=caption, **self._read(trace, topics, look_for)
        )

    def _read(
        self,
        trace: Trace,
        topics: list[str] | None = None,
        look_for: Sequence[LookFor] | None = None,
    ) -> dict[str, Any]:
        """Read a trace. Returns the traits that show its end."""
        self._story = story = tell(trace, topics=topics, names=self._names)
        chosen = what_to_look_for(story) if look_for is None else look_for
        return {"story": story.to_json(), "moment": story.last, "look_for": [*map(list, chosen)]}

    @classmethod
    def _behind(cls, trace: Trace, topics: list[str], names: dict[str, str]) -> LogStrip:
        """A strip that calls the clients as its view does."""
        strip = cls.__new__(cls)
        strip._names = names
        cls.__init__(strip, trace, topics=topics)
        return strip

    def __repr__(self) -> str:
        lanes = ", ".join(f"{lane.name} to {lane.log_end.last}" for lane in self._story.lanes)
        return f"LogStrip({lanes or 'no partition'}; {self._story.last + 1} moments)"

    def svg(self, width: int = 720) -> str:
        """Return the diagram at the playhead as a static SVG, with call-outs if `more` is true."""
        numbered = [anchor for anchor, _, _ in self.look_for if self.more]
        return still_svg(
            "log_strip",
            width=width,
            story=self.story,
            moment=self.moment,
            numbered=numbered,
            isFramed=True,
            isBrief=not self.more,
        )

    def text(self) -> str:
        """Return the logs at the playhead as text, in the format of `picture`."""
        return story_picture(self._story, self.moment)


def what_to_look_for(story: LogColumns) -> list[LookFor]:
    """Sentences about this run, describing the first example of each feature."""
    kinds = (_files, _followers, _truncations, _appends, _lags, _log_starts, _index_entries)
    return [look for kind in kinds if (look := next(kind(story), None))][:MAX_LOOK_FOR]


def _files(story: LogColumns) -> Iterator[LookFor]:
    for lane in story.lanes:
        if bases := lane.segments.base:
            yield (
                f"{lane.name} open",
                f"{lane.name} gets {len(bases)} file{'s' * (len(bases) > 1)} in this run.",
                f"The open file starts at offset {bases[-1]} and has no right edge.",
            )


def _followers(story: LogColumns) -> Iterator[LookFor]:
    for lane in story.lanes:
        epochs = zip(lane.follows.moment, lane.follows.value, strict=True)
        if moments := [moment for moment, epoch in epochs if epoch >= 0]:
            yield (
                f"{lane.broker} in sync",
                f"{lane.broker} begins to follow {lane.name} in step {moments[0] + 1}.",
                "A record is committed when all in-sync replicas have it.",
            )


def _truncations(story: LogColumns) -> Iterator[LookFor]:
    for lane in story.lanes:
        for moment, old_end in lane.cut.items():
            if lane.is_replica and story.moments.kind[moment] == "truncate":
                yield (
                    f"{lane.broker} out of sync",
                    f"{lane.broker} truncates its log in step {moment + 1}.",
                    f"It drops {span(lane.log_end.at(moment) or 0, old_end)} to match the leader.",
                )


def _appends(story: LogColumns) -> Iterator[LookFor]:
    for lane in story.lanes:
        batches = lane.batches
        for base, end, moment in zip(batches.base, batches.end, batches.born, strict=True):
            if story.moments.kind[moment] == "append":
                yield (
                    f"{lane.name} written",
                    f"Batch {span(base, end)} of {lane.name} is hatched in step {moment + 1}.",
                    "It is written, but the high watermark (HW) has not passed it yet.",
                )


def _lags(story: LogColumns) -> Iterator[LookFor]:
    """Readers at the end of the run, largest lag first."""
    readers = [
        (max(0, lane.high_watermark.last - position.last), name, position.last, lane)
        for lane in story.lanes
        for name, position in lane.readers.items()
        if position.at(story.last) is not None
    ]
    for lag, name, offset, lane in sorted(readers, key=lambda reader: -reader[0]):
        kind = "committed" if name in lane.groups else "next"
        yield (
            f"{lane.name} lag of {name}",
            f"{name} ends with a lag of {lag}.",
            f"Its {kind} offset in {lane.name} is {offset}, and the high watermark is "
            f"{lane.high_watermark.last}.",
        )


def _log_starts(story: LogColumns) -> Iterator[LookFor]:
    for lane in story.lanes:
        if len(lane.log_start.value) > 1 and lane.log_start.last:
            yield (
                f"{lane.name} start",
                f"The log start of {lane.name} moves to {lane.log_start.last}.",
                "Records before the bracket can no longer be read.",
            )


def _index_entries(story: LogColumns) -> Iterator[LookFor]:
    for lane in story.lanes:
        if count := sum(lane.batches.indexed):
            yield (
                f"{lane.name} index",
                f"The index of {lane.name} points to {count} of {len(lane.batches.base)} batches.",
                "A search starts at the last pin before its offset.",
            )


def log_strip_svg(
    story: LogColumns,
    moment: int | None = None,
    *,
    width: int = 720,
    numbered: Sequence[str] = (),
    tokens: dict[str, str] = LIGHT,
) -> str:
    """The log strip at a moment (the last one by default). Output is reproducible.

    `numbered` names the anchors that carry the numbers of a look-for list, in order.
    """
    what = {
        "story": story.to_json(),
        "moment": story.last if moment is None else moment,
        "numbered": numbered,
    }
    return still_svg("log_strip", width=width, tokens=tokens, **what)
