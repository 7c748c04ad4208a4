"""`GroupView`: the `Groups` view of one scenario under each rebalance protocol."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.support.escaping import escaped
from minikafka.trace import Trace
from minikafka.viz.comparisons.comparison import Comparison, panel_of
from minikafka.viz.kit.run import counted, listed, simulator_of
from minikafka.viz.views.groups.costs import GroupCost
from minikafka.viz.views.groups.scenario import PROTOCOLS, WARM_UP_MS, GroupAct, GroupRun
from minikafka.viz.views.groups.times import Times
from minikafka.viz.views.groups.widget import Groups

TOUR = ((2_500, "join", "C"), (8_000, "kill", "B"), (9_500, "join", "D"), (16_000, "slow", "A"))

ACTS = {
    "join": "{} joins.",
    "leave": "{} leaves.",
    "kill": "{} is killed.",
    "slow": "{} becomes slow.",
    "mend": "{} is fast again.",
}
REMOVALS = {
    "session timeout": "The session of {} times out, so the group removes it.",
    "slow": "{} does not poll in time, and leaves.",
}


class GroupView(Comparison):
    """Shows a consumer group under the eager, cooperative and KIP-848 rebalance protocols.

        GroupView([(3_000, "join", "C"), (9_000, "kill", "B")], seconds=18)

    Pass a list of acts as `source`. An act is a tuple `(ms, what, member)`, where `what` is "join",
    "leave", "kill", "slow" (the member processes records slowly) or "mend" (it returns to normal
    speed). `options` configure the scenario: `members`, `partitions`, `seconds`, `records_per_s`,
    `seed`, `configs` and `rules`.

    With several `protocols`, the widget shows the time chart of `Groups` for each. With only one,
    it shows the logs and the members too.

    To show your own run, pass a simulator or its trace as `source`, and select the consumer group
    with `group`.
    """

    costs: dict[str, GroupCost]
    """What the rebalances have cost, by protocol. For your own run, the key is the group's id."""

    def __init__(
        self,
        source: Sequence[GroupAct] | Simulator | Trace = TOUR,
        *,
        protocols: Sequence[str] = tuple(PROTOCOLS),
        group: str | None = None,
        title: str = "Who reads which partition?",
        **options: Any,
    ) -> None:
        super().__init__(title=title)
        if not isinstance(source, Simulator | Trace):
            chosen = [protocols] if isinstance(protocols, str) else [*protocols]
            self._compare(GroupRun(tuple(source), **options), chosen)
            return
        if options:
            raise ValueError(f"{', '.join(options)} cannot be set for a recorded run")
        view = Groups(simulator_of(source), group=group)
        if view.missing:
            raise ValueError(view.missing)
        self.costs = view.costs
        self.panels = [panel_of(view, f"group {view.film['group']}")]
        self.settings = view.settings
        self.note = view.note

    def __repr__(self) -> str:
        return f"GroupView({', '.join(map(escaped, self.costs))})"

    def _compare(self, scenario: GroupRun, protocols: list[str]) -> None:
        if not protocols:
            raise ValueError(f"protocols must name at least one of {', '.join(PROTOCOLS)}")
        self.costs = {}
        panels = []
        for protocol in protocols:
            view = Groups(scenario.play(protocol), since_ms=WARM_UP_MS)
            if view.missing:
                raise ValueError(f"{protocol}: {view.missing}")
            (self.costs[protocol],) = view.costs.values()
            panel = panel_of(view, protocol, origin=WARM_UP_MS * MS)
            panel["state"]["is_built_in"] = True
            if len(protocols) > 1:
                panel["state"]["chartCaptions"] = _captions_of(scenario, view.film["times"])
            panels.append(panel)
        self.panels = panels
        if len(protocols) > 1:
            self.summary = _summary_of(self.costs, scenario.partitions)
        configs = (f"{name.replace('_', '.')} = {it}" for name, it in scenario.configs.items())
        settings = ", ".join([f"{counted(scenario.records_per_s, 'record')} per second", *configs])
        self.settings = " · ".join(filter(None, (settings, scenario.timeouts(protocols))))


def _captions_of(scenario: GroupRun, times: Times) -> list[dict[str, Any]]:
    """The scenario's acts, and with a later rank the removals that follow from them."""
    acts = [((WARM_UP_MS + ms) * MS, 0, ACTS[what].format(who)) for ms, what, who in scenario.acts]
    removals = [
        (event["time"], 1, REMOVALS[event["kind"]].format(event["who"]))
        for event in times["events"]
        if event["kind"] in REMOVALS
    ]
    return [
        {"time": time, "rank": rank, "sentence": sentence}
        for time, rank, sentence in sorted(acts + removals)
        if times["since"] <= time <= times["until"]
    ]


def _summary_of(costs: Mapping[str, GroupCost], partitions: int) -> str:
    times = [f"{cost.unread_s:g} s with {protocol}" for protocol, cost in costs.items()]
    return (
        f"Summed over {counted(partitions, 'partition')}, "
        f"the time without a live owner was {listed(times, 'protocols')}."
    )
