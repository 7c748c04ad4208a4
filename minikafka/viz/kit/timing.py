"""What `Batching` and `Fetching` share: both draw a *scene* on a time axis, in µs.

Their built-in story is a run of the workload (viz/workload/) with the sliders' values.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Mapping
from itertools import product
from typing import Any, ClassVar, TypedDict

import traitlets

from minikafka.engine.config import ConfigError
from minikafka.node import MS
from minikafka.record.records import Record
from minikafka.simulator.account import account_of
from minikafka.simulator.account.clients import short_names
from minikafka.simulator.account.sends import Send
from minikafka.support.escaping import escaped
from minikafka.trace import Call
from minikafka.viz.kit.run import Missing, Run, Texts, check_choice, id_of, left_out, texts_of
from minikafka.viz.views.view import ONLY_BUILT_IN, Part, StoryView, refuse
from minikafka.viz.workload.measurements import Compared, measure
from minikafka.viz.workload.trial import Trial
from minikafka.wire.errors import KafkaError

TIMES_MS = (1, 4, 9, 18, 20, 22, 24, 26, 33, 49, 53, 57)  # when the built-in story's records arrive
WHOLE_RUN = Part(None, None, None, None)
MOST_NAMES = 2  # of clients that are left out
MOST_PILES = 100
MOST_DOTS = 300
FAILURES = (ConfigError, KafkaError, ValueError)  # of a run with a learner's own clients
DEATHS = ("crashed", "killed", "stopped")
PADDING = re.compile(r"(?<=.)(\D)\1*…\1+$")


class TimedView(StoryView):
    """The base class of `Batching` and `Fetching`, which draw a `scene` on a time axis.

    A subclass has `_traits_of`. For its built-in story, it has `_run_trial` and calls `_start`.
    """

    shown = ("scene",)
    scene: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """What the JavaScript draws. The time axis goes from "since" to "until", in µs. Only the scene
    of a workload has an "origin", which is the time that the axis labels as 0."""
    stops: traitlets.Dict[str, list[int]] = traitlets.Dict().tag(sync=True)
    """The values that each slider of the built-in scenario offers."""
    knobs: traitlets.Dict[str, dict[str, int]] = traitlets.Dict().tag(sync=True)
    """`knobs["a"]` holds the current value of each slider."""
    stored: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """What answers the sliders without a kernel: the traits of all distinct "runs", and their
    "places" by the sliders' values, such as "10/561"."""
    _axis_ms: ClassVar[int]  # the least length of the built-in story's time axis

    @property
    def result(self) -> Compared:
        """The measurements of the built-in scenario, as in `Microscope.result`."""
        if not self.is_built_in:
            raise AttributeError("only the built-in scenario has a result; use sim.records()")
        return Compared(measure(self._run_trial(self.knobs["a"])))

    @classmethod
    def _traits_of(cls, run: Run, part: Part, *, is_workload: bool) -> dict[str, Any]:
        """The traits that show a run. A workload is drawn whole, and without its values."""
        raise NotImplementedError

    def _read(self, run: Run) -> dict[str, Any]:
        return self._traits_of(run, self._part, is_workload=False)

    @classmethod
    def _read_trial(
        cls, trial: Trial, least_ms: float = 0, until_ms: float | None = None
    ) -> dict[str, Any]:
        """The traits that show a workload after its warm-up, on an axis of at least `least_ms`."""
        run = Run(trial.sim, since_ms=trial.begun / MS, until_ms=until_ms)
        try:
            traits = cls._traits_of(run, WHOLE_RUN, is_workload=True)
        except Missing as why:
            return {"missing": str(why)}
        scene = traits["scene"]
        until = max(scene["until"], trial.begun + least_ms * MS)
        scene.update(origin=trial.begun, since=trial.begun, until=until)
        return {"scene": scene, "note": traits["note"], "missing": ""}

    # --- the built-in story ---
    def _run_trial(self, values: Mapping[str, int]) -> Trial:
        raise NotImplementedError

    def _start(self, stops: dict[str, list[int]], **values: int) -> None:
        self.stops = stops
        self.knobs = {"a": values}
        self._show_trial(self._run_trial(values))
        self.observe(self._play_again, "knobs")

    @traitlets.validate("knobs")
    def _check_knobs(self, proposal: Any) -> Any:
        if not self.is_built_in:
            refuse(ONLY_BUILT_IN, knobs=proposal.value)
        if proposal.value.get("a", {}).keys() != self.stops.keys():
            raise ValueError(f'knobs["a"] must have the keys {" and ".join(self.stops)}')
        return proposal.value

    def _play_again(self, _: object = None) -> None:
        try:
            self._show_trial(self._run_trial(self.knobs["a"]))
        except FAILURES as error:
            self.missing = str(error)

    def _show_trial(self, trial: Trial) -> None:
        self.sim = trial.sim
        with self.hold_sync():
            for name, value in self._read_trial(trial, self._axis_ms).items():
                setattr(self, name, value)

    def _store(self) -> None:
        if self.stored:
            return
        runs: list[dict[str, Any]] = []
        places = {}
        for values in product(*self.stops.values()):
            try:
                trial = self._run_trial(dict(zip(self.stops, values, strict=True)))
                traits = self._read_trial(trial, self._axis_ms)
            except FAILURES as error:
                traits = {"missing": str(error)}
            if traits not in runs:
                runs.append(traits)
            places["/".join(map(str, values))] = runs.index(traits)
        self.stored = {"runs": runs, "places": places}


def starts_of(run: Run, setting: str, names: Container[str] | None = None) -> dict[str, list[Call]]:
    """The "configure" calls of the clients that have this setting, by node.

    Raises Missing if two unlike clients have one name at once: a trace cannot tell them apart.
    With `names`, other clients are ignored.
    """
    starts: dict[str, list[Call]] = {}
    for call in run.account.starts:
        if setting not in call.what:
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
        for call in run.history.index.calls("configure"):
            if setting in call.what:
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
