"""The group view: who reads which partition, under each rebalance protocol.

    view = GroupView([(3_000, "join", "C"), (9_000, "kill", "B")])
    view                            # as a cell's last line: play it, add members, kill them
    view.costs["eager"].unread_s    # how long partitions had no live owner
    view.run.acts                   # including the reader's clicks

    GroupView(sim)                  # a group from your own run, view only

After each click the kernel plays the run again from its seed, once for each protocol.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

import traitlets

from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.trace import Trace
from minikafka.viz.instruments.group_view.group_history import GroupHistory
from minikafka.viz.instruments.group_view.group_run import (
    NAMES,
    PROTOCOLS,
    VERBS,
    WARM_UP_MS,
    GroupAct,
    GroupRun,
)
from minikafka.viz.render import javascript
from minikafka.viz.render.static import MARGIN, svg, with_small_print
from minikafka.viz.shared.shortened_timeouts import shortened_in
from minikafka.viz.widgets.base import Played

TOUR = ((2_500, "join", "C"), (8_000, "kill", "B"), (9_500, "join", "D"), (16_000, "slow", "A"))


class GroupView(Played, files="group_view"):
    """A timeline of a consumer group: partition owners, lag, members, heartbeats and generations.

        GroupView([(3_000, "join", "C"), (9_000, "kill", "B")], protocols=["eager"])

    To simulate a scenario, pass a list of acts as `source`. An act is a tuple `(ms, what, member)`,
    where `what` is "join", "leave", "kill", "slow" (the member processes records slowly) or "mend"
    (it returns to normal speed). `options` configure the scenario: `members`, `partitions`,
    `seconds`, `records_per_s`, `seed`, `configs` and `rules`.

    To show your own run, pass a simulator or its trace as `source`, and select the consumer group
    with `group`.

    The playhead starts at `at_ms`, or by default in the longest period during which a partition was
    not consumed.
    """

    at_ms = traitlets.Int(None, allow_none=True).tag(sync=True)
    request: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """From the browser: an act, "undo", or "hello" to find out whether there is a kernel."""
    response: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)

    def __init__(
        self,
        source: Sequence[GroupAct] | Simulator | Trace = TOUR,
        *,
        protocols: Sequence[str] = tuple(PROTOCOLS),
        group: str | None = None,
        at_ms: int | None = None,
        title: str = "Who reads which partition?",
        **options: Any,
    ) -> None:
        super().__init__(title=title, at_ms=at_ms)
        self._runs: list[GroupRun] = []  # the last one is shown; the others are for `undo`
        self._protocols = [protocols] if isinstance(protocols, str) else [*protocols]
        if isinstance(source, Simulator | Trace):
            if options:
                raise ValueError(f"{', '.join(options)} cannot be set for a recorded run")
            history = GroupHistory(_trace_of(source), group)
            self._show({history.group: history}, (), history.end_ms)
            return
        if not self._protocols:
            raise ValueError(f"protocols must name at least one of {', '.join(PROTOCOLS)}")
        run = GroupRun(tuple(source), **options)
        self._play([run])
        self.caption = f"seed {run.seed}"
        configs = (f"`{name.replace('_', '.')}` = {value}" for name, value in run.configs.items())
        settings = ", ".join([f"{run.records_per_s} records per second", *configs])
        self.settings = " · ".join(filter(None, (settings, run.timeouts(self._protocols))))

    @property
    def run(self) -> GroupRun:
        """The displayed scenario. Raises ValueError if the widget shows your own run."""
        if not self._runs:
            raise ValueError("a recorded run cannot be changed")
        return self._runs[-1]

    def act(self, at_ms: int, what: str, member: str = "") -> None:
        """Add an act to the scenario, and run the scenario again.

        For "join", omit `member` to use the next unused name.
        """
        run, acts = self.run, self.run.acts
        if what == "join" and not member:
            used = {name for _, _, name in acts}
            member = next((name for name in NAMES[run.members :] if name not in used), "")
            if not member:
                raise ValueError(f"a run can have at most {len(NAMES)} members")
        if what in ("kill", "leave"):  # its later acts are no longer possible
            acts = [act for act in acts if act[2] != member or act[0] <= at_ms]
        self._play([*self._runs, replace(run, acts=(*acts, (at_ms, what, member)))])

    def undo(self) -> None:
        """Undo the last `act`, if there is one."""
        if len(self._runs) > 1:
            self._play(self._runs[:-1])

    def _play(self, runs: list[GroupRun]) -> list[Simulator]:
        run = runs[-1]
        sims = {protocol: run.play(protocol) for protocol in self._protocols}
        histories = {
            protocol: GroupHistory(_trace_of(sim), begin_ms=WARM_UP_MS)
            for protocol, sim in sims.items()
        }
        self._runs = runs
        self._show(histories, run.acts, run.seconds * 1_000)
        return [*sims.values()]

    def _show(
        self, histories: Mapping[str, GroupHistory], acts: Sequence[GroupAct], end_ms: int
    ) -> None:
        self.costs = {name: history.cost for name, history in histories.items()}
        self.story = {
            "end": end_ms,
            "acts": sorted([at, what, f"{member} {VERBS[what]}"] for at, what, member in acts),
            "lanes": [{"name": name, **history.to_json()} for name, history in histories.items()],
            "isRecorded": not self._runs,
            "canUndo": len(self._runs) > 1,
        }

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        request, error = self.request, ""
        try:
            if request["what"] == "undo":
                self.undo()
            elif request["what"] != "hello":
                self.act(request["at_ms"], request["what"], request["member"])
        except Exception as failure:  # the browser always needs a response
            error = str(failure)
        self.response = {"id": request.get("id"), "error": error}

    def __repr__(self) -> str:
        names = (escaped(lane["name"]) for lane in self.story.get("lanes", ()))
        return f"GroupView({', '.join(names)})"

    def svg(self, width: int = 720) -> str:
        """Return the whole run, with the playhead, as a static SVG."""
        width -= 2 * MARGIN
        picture = javascript.still("group_view", width=width, story=self.story, time=self.at_ms)
        return svg(with_small_print(picture, shortened_in(self.settings)))

    def text(self) -> str:
        """Return a text description of the diagram."""
        return str(javascript.run("group_view", "inWords", story=self.story, time=self.at_ms))


def _trace_of(source: Simulator | Trace) -> Trace:
    trace = source.trace if isinstance(source, Simulator) else source
    if trace is None:
        raise ValueError(f"{source!r} keeps no trace, so there is nothing to show")
    return trace
