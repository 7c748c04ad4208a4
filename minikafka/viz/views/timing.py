"""What `Batching` and `Fetching` share: both draw a *scene* on a time axis, in µs.

Their built-in story is a run of the instrument `Microscope`. Each such run carries its scene, so
the runs that the microscope stores also answer a view's sliders without a kernel.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import Any, ClassVar, TypedDict

import traitlets

from minikafka.node import MS
from minikafka.record.records import Record
from minikafka.simulator.account import account_of
from minikafka.simulator.account.clients import short_names
from minikafka.simulator.account.sends import Send
from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.trace import Call
from minikafka.viz.instruments.microscope.timeline import Arrivals
from minikafka.viz.instruments.microscope.widget import Compared, Microscope
from minikafka.viz.instruments.space_time.widget import SpaceTime
from minikafka.viz.shared.trace_index import IN_TRANSIT
from minikafka.viz.views.run import Missing, Run, Texts, check_choice, id_of, left_out, texts_of
from minikafka.viz.views.view import StoryView

TIMES_MS = (1, 4, 9, 18, 20, 22, 24, 26, 33, 49, 53, 57)  # when the built-in story's records arrive
MOST_NAMES = 2  # of clients that are left out
MOST_PILES = 100
MOST_DOTS = 300
DEATHS = ("crashed", "killed", "stopped")
PADDING = re.compile(r"(?<=.)(\D)\1*…\1+$")


@dataclass(frozen=True, slots=True)
class ChosenArrivals(Arrivals):
    """The arrivals of a built-in story's records, at the times that the user has chosen."""

    at_ms: tuple[int, ...] = TIMES_MS

    def times(self, seed: int) -> list[int]:
        return [ms * MS for ms in sorted(self.at_ms)]


class _Story(Microscope):
    """The `Microscope` that runs a built-in story, and calls `read` for the scene of each run."""

    def __init__(self, read: Any, lesson: str, producer: Any, kafka: Any, **options: Any) -> None:
        self._read = read
        self._lesson = lesson
        self._producer = producer
        self._kafka = kafka
        super().__init__(**options)


class TimedView(StoryView):
    """The base class of `Batching` and `Fetching`, which draw a `scene` on a time axis.

    A subclass's built-in story calls `_play`.
    """

    shown = ("scene",)
    scene: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """What the JavaScript draws. The time axis goes from "since" to "until", in µs. Only the
    built-in story has an "origin", which is the time that the axis labels as 0."""
    _axis_ms: ClassVar[int]  # the least length of the built-in story's time axis

    @property
    def result(self) -> Compared:
        """The measurements of the built-in story, as in `Microscope.result`."""
        microscope: Microscope = self._open_instrument()
        return microscope.result

    def _play(self, producer: Any, kafka: Any, **options: Any) -> None:
        self._story = {"producer": producer, "kafka": kafka, **options}
        self._open_instrument().observe(self._show_story, "story")
        self._show_story()

    def _read_story(self, sim: Simulator, begun: int) -> dict[str, Any]:
        """The traits that show one run of the built-in story, which has `begun` at a time in µs."""
        try:
            traits = self._read(Run(sim, since_ms=begun / MS))
        except Missing as why:
            return {"missing": str(why)}
        scene = traits["scene"]
        until = max(scene["until"], begun + self._axis_ms * MS)
        scene.update(origin=begun, since=begun, until=until)
        return {"scene": scene, "note": traits["note"], "missing": ""}

    def _show_story(self, _: object = None) -> None:
        run = self._made.runs["a"]
        self.sim = run.sim
        for name, value in run.drawn.items():
            setattr(self, name, value)

    def _make_instrument(self) -> Microscope | SpaceTime:
        if self.is_built_in:
            return _Story(self._read_story, self.files, **self._story)
        return _messages_of(self._drawn, self.scene)

    def _store(self) -> None:
        self._made.store()


def _messages_of(run: Run, scene: dict[str, Any]) -> SpaceTime:
    """The space-time diagram of the messages during a scene, on the clock of the whole run.

    A consumer sends its next fetch as soon as it has an answer. `Fetching` ends with that answer,
    so its diagram ends there too, and leaves out a fetch that has not reached the broker.
    """
    first = run.trace.events[0].time if run.trace else 0
    since = scene.get("since", run.since) - first
    until = scene.get("until", run.until) - first
    since_ms = max(0, since // MS - 1)
    has_fetches = "fetches" in scene
    until += 1 if has_fetches else MS
    made = SpaceTime(run.trace, since_ms=since_ms, until_ms=until / MS)
    story = made._story
    if has_fetches:
        story.messages = [
            message
            for message in story.messages
            if message.api != "Fetch" or message.is_answer or message.arrived != IN_TRANSIT
        ]
    made.story = {**story.to_json(), "origin": first + since_ms * MS}
    return made


def starts_of(run: Run, setting: str, names: Container[str] | None = None) -> dict[str, list[Call]]:
    """The "configure" calls of the clients that have this setting, by node.

    Raises Missing if two unlike clients have one name at once: a trace cannot tell them apart.
    With `names`, other clients are ignored.
    """
    starts: dict[str, list[Call]] = {}
    for call in run.trace.calls:
        if call.kind != "configure" or setting not in call.what or call.time > run.until:
            continue
        if names is not None and call.node not in names:
            continue
        earlier = starts.setdefault(call.node, [])
        if earlier and earlier[-1].what != call.what:
            between = run.trace.events[earlier[-1].after + 1 : call.after + 1]
            if not any(each.node == call.node and each.kind in DEATHS for each in between):
                raise Missing(f"Two clients are named {call.node!r}. Give each its own client_id.")
        earlier.append(call)
    return starts


class Choice:
    """The clients that a view's argument `client=` selects.

    The candidates are the `nodes`, and all clients that have the `setting`. Raises ValueError if
    the run has no such client.
    """

    def __init__(self, run: Run, client: str | None, setting: str, nodes: Iterable[str]) -> None:
        ids = {node: node for node in nodes}
        for call in run.trace.calls:
            if call.kind == "configure" and setting in call.what:
                ids[call.node] = id_of(call.node, call.what)
        short = short_names(account_of(run.trace))
        self.names = {node: short.get(node, node) for node in ids}
        self.nodes = {node for node in ids if client in (None, node, ids[node], self.names[node])}
        if not self.nodes:
            check_choice("client", client, self.names.values())

    def note(self, noun: str, drawn: str, nodes: list[str]) -> str:
        """The note that names or counts the clients among `nodes` that are not `drawn`.

        Several clients may have one node's name in turn.
        """
        others = sorted({self.names[node] for node in nodes if node != drawn})
        if not others:
            return left_out(**{noun: len(nodes) - 1})
        calls = ", ".join(f'client="{escaped(name)}"' for name in others[:MOST_NAMES])
        more = f" and {len(others) - MOST_NAMES} more" if len(others) > MOST_NAMES else ""
        return f"Left out: {calls}{more}."


class Strip(TypedDict):
    """The overview of all batches or fetches of a large run, above the enlarged ones.

    Times are in µs since the run began.
    """

    since: int
    until: int
    piles: list[dict[str, int]]  # a "time", and how many are "idle", "busy" or "failed"


def strip_of(marks: list[tuple[int, str]], since: int, until: int) -> Strip:
    """The overview of a large run, from the time and the kind of each batch or fetch.

    Marks that would touch each other are piled up.
    """
    piles: list[dict[str, int]] = []
    for time, kind in sorted(marks):
        if not piles or time - piles[-1]["time"] > (until - since) / MOST_PILES:
            piles.append({"time": time})
        piles[-1][kind] = piles[-1].get(kind, 0) + 1
    return Strip(since=since, until=until, piles=piles)


def unpadded_texts(record: Send | Record) -> Texts:
    """A key and a value as short texts, without the padding of a long one."""
    return [text and PADDING.sub("…", text) for text in texts_of(record)]


class Outage(TypedDict):
    """A time in which a broker was down or paused, in µs since the run began."""

    broker: str
    state: str  # "down" or "paused"
    since: int
    until: int | None  # None if it still lasts


def outages(run: Run, brokers: set[str]) -> list[Outage]:
    """An `Outage` for each time that one of these brokers went down or was paused.

    Events after the chosen span are ignored, so the last outage may have no end.
    """
    found = []
    current: dict[str, Outage] = {}
    for _, event in run.events_so_far(*DEATHS, "paused", "started", "resumed"):
        broker = event.node
        if broker in current:
            current.pop(broker)["until"] = event.time
        if broker in brokers and event.kind not in ("started", "resumed"):
            state = "paused" if event.kind == "paused" else "down"
            outage = Outage(broker=broker, state=state, since=event.time, until=None)
            current[broker] = outage
            found.append(outage)
    return found
