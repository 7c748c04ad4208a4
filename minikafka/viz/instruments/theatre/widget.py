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
from minikafka.viz.instruments.theatre.scene import Price, scene
from minikafka.viz.instruments.theatre.stage import Fork, Stage, detailed_scene, scope_of
from minikafka.viz.render.javascript import run, still
from minikafka.viz.render.static import MARGIN, svg, with_small_print
from minikafka.viz.replay import Take, find, name_of
from minikafka.viz.shared.shortened_timeouts import shortened, shortened_in, timeouts_of

HAS_LISTENED = (
    "This run cannot fork, because it has listened to real clients, and no seed repeats what they "
    "do."
)
"""It gives no advice, because a story cannot listen either."""


class Theatre(Stage, files="theatre"):
    """Brokers with their logs, controllers with their votes, clients, and messages in flight.

        Theatre("failover", acts=["5 s: kill broker-3"])

    `story` is a function that takes a simulator, its name, a token, or a finished simulation.
    `acts` are faults, such as `["5 s: kill broker-3"]`. The playhead starts at `at_ms`, or just
    before the first fault. `partitions` names one or two to show, such as `["orders-2"]`.

    `view` is "plain" (no technical terms), "brokers" (each with its logs), "replicas" (the logs of
    one partition, lined up by offset) or "raft" (the controllers' logs). "auto" suits the run.

    A token opens only built-in stories and your own. `Theatre(story=function, token=…)` opens it
    with any other. `rules` replaces functions of `minikafka.rules` in every run of a story. A token
    names no rule, so pass the same `rules` to open it. `network` is "one rack", "one region",
    "two regions" or a `Link`; by default, messages are slow enough to see.

    The still picture shows `at_ms`. Without it, four small pictures summarise the first fault.

    Forks have these limits:

    - A theatre keeps 12 runs, and then removes the oldest side branches that undo does not need.
    - Single clients and their links cannot be broken.
    - A fork of `Theatre(sim)` ends at most 15 s after the original. It calls your serializers and
      partitioners again, so they must have no side effects. A simulator cannot fork after 20,000
      calls or 32 MiB of values, or if your code changes a node directly or sends from a delivery
      callback. It then has no *Why* either.

    The theatre has these keys:

    - Space, `b` or `.` plays or pauses. `+` and `-` set the speed, and `0` makes it automatic.
    - ← and → follow a record. With Shift, they jump between the cluster's events.
    - `1` to `9` select a node. Then `k` kills, `p` pauses, `i` isolates, `o` powers off, `w` slows
      down and `r` restores it. `e` expires its election timer, and `x` cuts off its rack.
    - `l` selects a link. Then `c` cuts it, `o` and `i` cut one direction, `w` slows it down, and
      `r` repairs it.
    - `m` selects a message. Then `k` drops, `p` delays and `u` duplicates it.
    - `d` sends a record, and `n` with a digit sets `min.insync.replicas`.
    - `a` aligns the election timers, and `s` spreads them.
    - `z` undoes a fault, ↑ and ↓ select another fork, and `t` copies a token.
    - `v` shows the next picture, `g` the next partitions, and `f` the full screen.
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
            is_token = "." in story.rpartition(":")[2]
            take = Take.parse(story) if is_token else Take(story, seed)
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
        sides, first, problem = self._open(story, take, rules)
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
        """The cost of the faults in the selected run."""
        return self._run.scenes[0].price

    @property
    def stories(self) -> list[dict[str, Any]]:
        """The drawing data for each run (viz/instruments/theatre/scene.py)."""
        return [each.scenes[0].to_json() for each in self._runs.values()]

    def __repr__(self) -> str:
        count = len(self._runs)
        return f"Theatre({self.token}; {count} run{'s' * (count != 1)}{self._rules_note})"

    def svg(self, width: int = 720) -> str:
        """The instant at the playhead, or four instants, as a static SVG."""
        picture = still("theatre", width=width - 2 * MARGIN, **self._view)
        return svg(with_small_print(picture, shortened_in(self.settings)))

    def text(self) -> str:
        """The same picture in text form."""
        return str(run("theatre", "inWords", **self._view))

    @property
    def _view(self) -> dict[str, Any]:
        story = self.stories[self.fork]
        time = min(self.at_ms * 1_000, story["end"])
        return {"story": story, "time": time, "partitions": self.partitions, "view": self.view}

    def _open(self, source: Any, take: Take, rules: Rules) -> tuple[list[Forks], Fork, str]:
        return _open(source, take.seed, rules, take.network)


class Auditorium(Theatre):
    """Shows a finished simulation. It cannot fork, so it never runs the reader's program again."""

    def _open(self, source: Any, take: Take, rules: Rules) -> tuple[list[Forks], Fork, str]:
        problem = "A view only shows your run; use Theatre(sim) to break it."
        if _has_listened(source):
            problem = HAS_LISTENED
        elif source.recording.problem:
            problem = str(CannotFork(source.recording.problem))
        return [], Fork.of([source], [detailed_scene(source)]), problem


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
