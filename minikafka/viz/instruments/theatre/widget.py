"""The theatre: an animated cluster that the reader can break.

    theatre = Theatre(failover)              # a function that takes a simulator (viz/replay.py)
    theatre                                  # as a cell's last line: play, step, click and break
    theatre.token                            # "failover.7.5200.5000k3" reopens this moment
    theatre.sim                              # the simulator of the selected run
    theatre.price.lost                       # the acknowledged records that this run has lost

    Theatre(sim)                             # your own simulation, which you can break too

When the reader kills a broker, cuts a link or drops a message, the run *forks*: it is played again
with one more act (forks.py). The runs form a tree, which is stored with the notebook.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import traitlets

from minikafka.ruleset import Rules
from minikafka.simulator.hardware import Link, links_of
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import Story
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Trace, trace_of
from minikafka.viz.instruments.theatre.details import add_details
from minikafka.viz.instruments.theatre.forks import CannotFork, Forks
from minikafka.viz.instruments.theatre.stage import Fork, Stage, detailed_scene, scope_of
from minikafka.viz.kit.shortened_timeouts import shortened, timeouts_of
from minikafka.viz.replay import Take, find, is_token, name_of
from minikafka.viz.scene.scene import Price, scene

HAS_LISTENED = (
    "This run cannot fork, because it has listened to real clients, and no seed repeats what they "
    "do."
)
"""It gives no advice, because a story cannot listen either."""


class Theatre(Stage, files="theatre"):
    """An animated cluster into which you can inject faults.

        Theatre("failover", acts=["5 s: kill broker-3"])

    The widget shows the brokers and their logs, the controllers and their votes, the clients, and
    the messages in flight. When you inject a fault, the run forks: the simulator repeats it with
    that fault added.

    - `story`: the scenario to show. Pass a story (a function that takes a simulator and runs a
      scenario), the name of a story, a token, or a simulator that has already run.
    - `acts`: timed faults and repairs, such as `["5 s: kill broker-3"]`.
    - `at_ms`: where the playhead starts; by default, just before the first fault. The static image
      also shows this time. Without `at_ms`, it summarizes the first fault in four small panels, or
      shows the end of the run if the run has no faults or has programs (see `sim.process`).
    - `partitions`: one or two partitions to show, such as `["orders-2"]`.
    - `view`: "plain" (no technical terms), "brokers" (each broker with its logs), "replicas" (one
      partition's logs, aligned by offset), "raft" (the controllers' logs), or "auto" to choose one
      that suits the run.
    - `rules`: replacements for functions in `minikafka.rules`, used in every run of the story.
    - `network`: "one rack", "one region", "two regions" or a `Link`. The default is the same as
      for `Simulator`.

    A token is a string that identifies a story, a seed, a time and the faults. On its own, it can
    open only a built-in story, or a function that this process has already shown in a theatre. For
    any other story, use `Theatre(story=function, token=…)`. A token does not include `rules`, so
    pass the same rules when you open it.

    Forking has these limits:

    - The widget keeps 12 runs. Beyond that, it discards the oldest side branches that are not
      needed for undo.
    - You cannot inject faults into an individual client or its links.
    - A fork of `Theatre(sim)` ends at most 15 s after the original run. It calls your serializers
      and partitioners again, so they must not have side effects.
    - `Theatre(sim)` cannot fork if your code made more than 20,000 calls, passed more than 32 MiB
      of values, changed a node directly, or sent a record from a delivery callback. The "Why"
      panel, which shows the rule behind a decision, is then unavailable too.

    Keyboard shortcuts:

    - Space, `b` or `.` plays or pauses. `+` and `-` change the speed, and `0` makes it automatic.
    - ← and → follow a record. With Shift, they jump between cluster events.
    - `1` to `9` select a node. Then `k` kills it, `p` pauses it, `i` isolates it, `o` powers it
      off, `w` slows it down and `r` restores it. `e` expires its election timer, and `x` cuts off
      its rack.
    - `l` selects a link. Then `c` cuts it, `o` and `i` cut one direction, `w` slows it down, and
      `r` repairs it.
    - `m` selects a message. Then `k` drops it, `p` delays it and `u` duplicates it.
    - `d` sends a record, and `n` followed by a digit sets `min.insync.replicas`.
    - `a` aligns the election timers, and `s` spreads them out.
    - `z` undoes a fault, ↑ and ↓ select another fork, and `t` copies a token.
    - `v` switches to the next view, `g` shows the next partitions, and `f` enters full screen.
    """

    partitions: traitlets.List[str] = traitlets.List().tag(sync=True)

    def __init__(
        self,
        story: Story | Simulator | Trace | str,
        *,
        token: str | None = None,
        seed: int = 7,
        acts: Sequence[str | Act] = (),
        at_ms: float | None = None,
        rules: Rules = None,
        network: Link | str | None = None,
        partitions: Sequence[str] = (),
        view: str = "auto",
        title: str = "A cluster. Break it.",
        settings: str = "",
        caption: str = "",
    ) -> None:
        if token is not None:
            if not callable(story):
                raise TypeError(f"with token=, the story must be a function, not {story!r}")
            take, scope = Take.parse(token), "nowhere"
            story = find(take.story, story)
        elif isinstance(story, str):
            take = Take.parse(story) if is_token(story) else Take(story, seed)
            story, scope = find(take.story), scope_of(find(take.story.partition("~")[0]))
        elif isinstance(story, Simulator | Trace):
            take = Take("run", story.seed if isinstance(story, Simulator) else seed)
            scope = "nowhere"
        elif callable(story):
            take, scope = Take(name_of(story), seed), scope_of(story)
        else:
            raise TypeError(f"a theatre needs a function, a token or a simulator, not {story!r}")
        if network is not None:
            if not callable(story):
                raise TypeError("a finished run keeps its network; pass network= to Simulator")
            links_of(network)
            take = take._replace(network=network)
        sides, first, problem = _open(story, take.seed, rules, take.network)
        known = list(dict.fromkeys(replica.name for replica in first.scenes[0].replicas))
        if len(partitions) > 2 or any(name not in known for name in partitions):
            raise ValueError(f"partitions must be one or two of {known}, not {partitions!r}")
        super().__init__(
            take._replace(acts=(*take.acts, *parse_acts(acts))),
            sides,
            first,
            title=title,
            settings=" · ".join(filter(None, (settings, shortened(timeouts_of(story))))),
            caption=caption or ("" if isinstance(story, Trace) else f"seed {take.seed}"),
            partitions=[*partitions],
            view=view,
            scope=scope,
            problem=problem,
            at_ms=take.at(at_ms).at_ms or 0,
        )

    @property
    def sim(self) -> Simulator | None:
        """The simulator at the end of the selected run."""
        return next(iter(self._run.sims), None)

    @property
    def price(self) -> Price:
        """The cost of the faults in the selected run, such as lost records and leaderless time."""
        return self._run.scenes[0].price

    @property
    def stories(self) -> list[dict[str, Any]]:
        """The data used to draw each run (see viz/scene/scene.py)."""
        return [each.scenes[0].to_json() for each in self._runs.values()]

    def __repr__(self) -> str:
        count = len(self._runs)
        return f"Theatre({self.token}; {count} run{'s' * (count != 1)}{self._rules_note})"

    @property
    def _still(self) -> dict[str, Any]:
        story = self.stories[self.fork]
        time = min(self.at_ms * 1_000, story["end"])
        return {"story": story, "time": time, "partitions": self.partitions, "view": self.view}


def _has_listened(source: Simulator | Trace) -> bool:
    """Only a listener sets the date, and it does so when it opens."""
    return any(report.kind == "date_set" for report in trace_of(source).reports)


def _open(
    source: Story | Simulator | Trace, seed: int, rules: Rules, network: Link | str | None
) -> tuple[list[Forks], Fork, str]:
    """The forks of a source, its first run, and the reason if it cannot fork."""
    if isinstance(source, Trace):
        if rules is not None:
            raise TypeError("a trace is a finished run, so its rules cannot be replaced")
        problem = "A trace cannot fork, because it has no program; use Theatre(sim) to break it."
        if _has_listened(source):
            problem = HAS_LISTENED
        return [], Fork.of((), [add_details(scene(source), source)]), problem
    if isinstance(source, Simulator):
        try:
            forks = Forks(source, seed, rules)
        except CannotFork as error:
            problem = HAS_LISTENED if _has_listened(source) else str(error)
            return [], Fork.of([source], [detailed_scene(source)]), problem
        return [forks], Fork.of([source], [detailed_scene(source, forks.decisions[()])]), ""
    forks = Forks(source, seed, rules, network)
    return [forks], Fork.played([forks], ()), ""
