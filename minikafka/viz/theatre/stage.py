"""The base class of `Theatre` and `TwoTheatres`: one or two runs with the same acts.

The browser gets all three views of each run, so it can replay and switch without a kernel. Only a
new list of acts needs Python.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from math import ceil
from numbers import Real
from typing import Any

import traitlets

from minikafka.node import MS
from minikafka.simulator.replay.fault_phrases import FOR_MESSAGES, Act, parse_acts
from minikafka.simulator.replay.stories import check_acts
from minikafka.support.escaping import escaped
from minikafka.trace import trace_of
from minikafka.viz.kit.run import Run, duration, paragraph, sentence_of
from minikafka.viz.render import javascript
from minikafka.viz.theatre.performance import Performance, Script
from minikafka.viz.theatre.targets import targets_of
from minikafka.viz.views.cluster.widget import Cluster
from minikafka.viz.views.election.widget import Election
from minikafka.viz.views.failover.widget import Failover
from minikafka.viz.views.view import StoryView, View

VIEWS = "auto", "plain", "brokers", "replicas", "raft"
DRAWN_BY: dict[str, type[StoryView]] = {"brokers": Cluster, "raft": Election, "replicas": Failover}
"""The other names in VIEWS mean "brokers"."""
HAS_LISTENED = "This run cannot be broken, because no seed repeats what its real clients have done."
NEEDS_STORY = (
    "This run has finished. To break it, put its code into a function that takes the simulator, "
    "and pass that story to Theatre."
)


class Stage(View, files="theatre"):
    """A view with a menu of faults."""

    shown = ("runs", "names", "view", "at_ms", "problem")
    runs: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The acts, and for each side the state of each view, its targets and its note."""
    names: traitlets.List[str] = traitlets.List().tag(sync=True)
    """The name of each side, if there are two."""
    view = traitlets.Enum(VIEWS, "auto").tag(sync=True)
    """The view that draws the run. See `Theatre` for the choices."""
    at_ms = traitlets.Int(None, allow_none=True, min=0).tag(sync=True)
    """The moment at which the replay opens, and which the static image shows."""
    problem = traitlets.Unicode().tag(sync=True)
    """The reason why no faults can be added to this run, or "" if they can."""
    call = traitlets.Unicode().tag(sync=True)
    """The start of the line that the reader can copy, such as `Theatre(shop, seed=7`."""
    request: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The reader's latest wish: all "acts" of a run, and a random "id"."""
    response: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The "id" of that request, and an "error" that is empty on success."""
    _views: Sequence[str] = (*DRAWN_BY,)
    _partitions: Sequence[str] = ()
    _shortened = ""  # names the timeouts that a built-in story has shortened

    def __init__(
        self,
        scripts: Sequence[Script],
        acts: Sequence[str | Act],
        *,
        view: str,
        at_ms: float | None,
        finished: Performance | None = None,
        **traits: Any,
    ) -> None:
        if view not in VIEWS:
            raise ValueError(f"view must be one of {', '.join(VIEWS)}, not {view!r}")
        if at_ms is not None and not (isinstance(at_ms, Real) and 0 <= at_ms < 1e12):
            raise ValueError(f"at_ms must be a number of milliseconds, at least 0, not {at_ms!r}")
        super().__init__(view=view, at_ms=None if at_ms is None else ceil(at_ms), **traits)
        self._scripts = scripts
        if finished:
            reports = trace_of(finished.sim).reports  # only a listener sets the date
            has_listened = any(report.kind == "date_set" for report in reports)
            self.problem = HAS_LISTENED if has_listened else NEEDS_STORY
        if finished and not acts:
            self._show([finished], ())
        else:
            self.play(acts)

    @property
    def acts(self) -> list[str]:
        """The faults and repairs of the displayed run, such as `["5 s: kill broker-3"]`."""
        return [*self.runs["acts"]]

    def act(self, act: str | Act) -> None:
        """Play the story again with one more fault or repair, such as "5 s: kill broker-3".

        It replaces all later acts. Raises ValueError if it cannot happen.
        """
        (new,) = parse_acts([act])
        self.play([*(each for each in parse_acts(self.acts) if each.at_ms <= new.at_ms), new])

    def play(self, acts: Sequence[str | Act]) -> None:
        """Play the story again with exactly these acts. After an error, the old run stays."""
        if self.problem:
            raise ValueError(self.problem)
        chosen = parse_acts(acts)
        for act in chosen if len(self._scripts) > 1 else ():
            if act.what in FOR_MESSAGES:
                raise ValueError(f"cannot {act.words}: a message exists in only one of the runs")
        performances = [script.perform(chosen) for script in self._scripts]
        ends_ms = [each.sim.now // MS for each in performances]
        if chosen and min(ends_ms) < chosen[-1].at_ms <= max(ends_ms):  # one side is shorter
            performances = [script.perform(chosen, max(ends_ms)) for script in self._scripts]
        self._show(performances, chosen)

    def text(self) -> str:
        """Return the caption at `at_ms`, or else the closing one."""
        return str(javascript.run(self.files, "textOf", **self._shown))

    def _show(self, performances: Sequence[Performance], acts: Sequence[Act]) -> None:
        misses = [_misses(each, acts) for each in performances]
        for act in acts:
            if all(act in each for each in misses):
                raise ValueError(misses[0][act])
        sides = [
            self._side(each, [*missed.values()])
            for each, missed in zip(performances, misses, strict=True)
        ]
        self._sims = [each.sim for each in performances]
        self.runs = {
            "acts": [act.spelled for act in acts],
            "acts_ms": [act.at_ms for act in acts],
            "focus_us": self._focus_ms(acts) * MS,
            "is_concluded": any(acts == script.concluded for script in self._scripts),
            "sides": sides,
        }

    def _focus_ms(self, acts: Sequence[Act]) -> int:
        """The time of the act whose consequences a long replay tells first."""
        times = [act.at_ms for act in acts] or [0]
        if self.runs:  # the reader has changed them
            return times[-1]
        return max((time for time in times if time <= (self.at_ms or 0)), default=times[0])

    def _side(self, performance: Performance, missed: list[str]) -> dict[str, Any]:
        run = Run(performance.sim, is_whole=True)
        if self._partitions:
            known = {each.name: each for each in run.partitions}
            run.partitions = [known[name] for name in self._partitions if name in known]
        views = {name: DRAWN_BY[name]._state_of(run) for name in self._views}
        for name in views.keys() - {"replicas"}:  # Failover names them itself
            views[name]["settings"] = " · ".join(
                filter(None, [views[name]["settings"], self._shortened])
            )
        notes = [*performance.notes, *_failures(run), *map(sentence_of, missed)]
        return {
            "views": views,
            "targets": targets_of(run),
            "end_us": run.until,
            "note": escaped(paragraph(*notes)),
        }

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        error = ""
        with self.hold_sync():
            try:
                self.play(self.request["acts"])
            except Exception as raised:  # the reader's own rule can raise anything
                error = f"{type(raised).__name__}: {raised}"
            self.response = {"id": self.request["id"], "error": error}


def _misses(performance: Performance, acts: Sequence[Act]) -> dict[Act, str]:
    """Why each act that has not happened in a run was impossible there."""
    misses = {}
    for act in acts:
        try:
            check_acts([act], performance.sim, end_us=performance.sim.now)
        except ValueError as error:
            misses[act] = str(error)
    return misses


def _failures(run: Run) -> Iterator[str]:
    """The latest failure of each program, which no view draws."""
    latest = {event.node: event for _, event in run.events("process_failed")}
    for time, name, _, _, what in latest.values():
        yield f"At {duration(time)}, {name} failed with {what['error']}."
