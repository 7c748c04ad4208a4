"""The space-time diagram as a widget: `SpaceTime(sim)`.

    diagram = SpaceTime(sim, since_ms=10, until_ms=40, title="Who waits for whom?")
    diagram                     # as a cell's last line: play, step, scrub; point at a message
    diagram.selected            # which message the reader chose, -1 for none

The browser gets the story once, compressed, with the bytes of its messages. It can play, filter and
dissect them without a kernel. Viewers without JavaScript show the end of the story as SVG, and
terminals list its messages.
"""

from __future__ import annotations

import json
import zlib
from base64 import b64encode
from collections.abc import Collection, Sequence

import traitlets

from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.trace import Trace, trace_of
from minikafka.viz.instruments.space_time.messages import Journeys, Message, journeys
from minikafka.viz.kit.trace_index import LOST
from minikafka.viz.notebook.base import Played
from minikafka.viz.render.static import still_svg
from minikafka.viz.render.theme import LIGHT

MS = 1_000
MAX_LINES = 24


class SpaceTime(Played, files="space_time"):
    """A space-time diagram of a run's messages and waits, with their causes and effects.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        SpaceTime(sim)

    - `since_ms`, `until_ms`: the time range to show, measured from the first event in the trace.
    - `nodes`: the names of the nodes to show.
    - `with_chatter`: if true, also show client setup (such as ApiVersions and Metadata) and the
      cluster's heartbeats and metadata fetches.
    - `look_for`: replacements for the "Look for" hints, each a pair of its opening words and the
      remaining text.

    The attributes `hidden_kinds`, `hidden_nodes` and `only_linked` hold the filters chosen in the
    widget. You can also set them from code.

    Raises ValueError if there are more than 40,000 messages.
    """

    story = traitlets.Unicode().tag(sync=True)
    """The run's messages, waits and marks, as JSON that is compressed with zlib, in base64."""
    selected = traitlets.Int(-1).tag(sync=True)
    hidden_kinds: traitlets.List[str] = traitlets.List().tag(sync=True)
    hidden_nodes: traitlets.List[str] = traitlets.List().tag(sync=True)
    only_linked = traitlets.Bool(False).tag(sync=True)

    def __init__(
        self,
        trace: Simulator | Trace,
        *,
        since_ms: float | None = None,
        until_ms: float | None = None,
        nodes: Collection[str] | None = None,
        with_chatter: bool = False,
        title: str = "Which messages do the nodes exchange?",
        settings: str = "",
        look_for: Sequence[tuple[str, str]] = (),
        caption: str = "",
    ) -> None:
        trace = trace_of(trace)
        first = trace.events[0].time if trace.events else 0

        def absolute(ms: float | None) -> int | None:
            return None if ms is None else first + int(ms * MS)

        self._story = journeys(
            trace,
            since_us=absolute(since_ms),
            until_us=absolute(until_ms),
            nodes=nodes,
        )
        text = json.dumps(self._story.to_json(), separators=(",", ":"))
        super().__init__(
            story=b64encode(zlib.compress(text.encode())).decode(),
            hidden_kinds=[] if with_chatter else self._story.hidden,
            title=title,
            settings=settings,
            look_for=[list(item) for item in look_for],
            caption=caption,
        )

    def __repr__(self) -> str:
        shown = self._shown()
        ends = {end for message in shown for end in (message.source, message.target)}
        names = [lane.name for i, lane in enumerate(self._story.lanes) if i in ends]
        return escaped(f"SpaceTime({len(shown)} messages between {', '.join(names) or 'nobody'})")

    def _shown(self) -> list[Message]:
        names, hidden = [lane.name for lane in self._story.lanes], set(self.hidden_nodes)
        return [
            message
            for message in self._story.messages
            if message.api not in self.hidden_kinds
            and not {names[message.source], names[message.target]} & hidden
        ]

    def svg(self, width: int = 720) -> str:
        """Return the diagram at the end of the run as a static SVG, including the selection."""
        return space_time_svg(
            self._story,
            width=width,
            selected=self.selected,
            hidden_kinds=self.hidden_kinds,
            hidden_nodes=self.hidden_nodes,
            only_linked=self.only_linked,
        )

    def text(self) -> str:
        """Return the messages as text, one per line."""
        names = [escaped(lane.name) for lane in self._story.lanes]
        return "\n".join(map(escaped, lines(names, self._shown())))


def lines(names: list[str], messages: Sequence[Message]) -> list[str]:
    """The messages, one per line, in the order in which they were sent."""
    width = max((len(name) for name in names), default=0)
    found = []
    for message in messages[:MAX_LINES]:
        source, target = names[message.source], names[message.target]
        end = "lost" if message.arrived == LOST else ""
        words = f"{message.title} {message.more} {end}".rstrip()
        found.append(
            f"{message.sent / MS:10.3f} ms  {source:>{width}} → {target:<{width}}  {words}"
        )
    more = len(messages) - MAX_LINES
    return [*found, f"… and {more} more"] if more > 0 else found


def space_time_svg(
    story: Journeys,
    *,
    width: int = 720,
    selected: int = -1,
    hidden_kinds: Collection[str] | None = None,
    hidden_nodes: Collection[str] = (),
    only_linked: bool = False,
    tokens: dict[str, str] = LIGHT,
) -> str:
    """The space-time diagram at the end of its story, with the causes of the selected message.

    By default, client setup and a cluster's periodic messages are hidden.
    """
    kinds = story.hidden if hidden_kinds is None else hidden_kinds
    columns = story.to_json()
    del columns["messages"]["frame"], columns["messages"]["body"]  # only the live widget shows them
    what = {
        "story": columns,
        "selected": selected,
        "hidden": {"kinds": list(kinds), "nodes": list(hidden_nodes)},
        "onlyLinked": only_linked,
    }
    return still_svg("space_time", width=width, tokens=tokens, **what)
