"""The view of an election: the controllers' leader fails, and the others vote."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from math import ceil
from numbers import Real
from typing import Any

import traitlets

from minikafka.node import MS
from minikafka.simulator.replay.fault_phrases import Act, parse_acts
from minikafka.simulator.replay.stories import check_acts, play
from minikafka.simulator.simulator import Simulator
from minikafka.trace import trace_of
from minikafka.viz.kit.run import Run, duration
from minikafka.viz.kit.stall_words import GOALS
from minikafka.viz.views.election.ballots import Quorum, Span
from minikafka.viz.views.view import ClickedView, Part, refuse

OPENING_MS = 2_900  # the built-in story opens just before the quorum's leader is killed
CRASH_MS = 3_000
SHORTEST_MS = 25_000  # after the cluster has started
AFTERMATH_MS = 16_000  # the story goes on for this long after a fault
LONGEST_MS = 90_000  # it must end, because each click plays it again
START_AGAIN = "start again"
SEED = 82
"""With this seed, the first election has a winner. With most seeds, the vote is split once."""
TINY_SEED = 1
NO_PARTITION = (
    "has no meaning here, because the controllers elect one leader for the whole cluster; "
    "Failover(sim) shows the leaders of a partition"
)


class Election(ClickedView, files="election"):
    """Shows how the KRaft controllers elect a leader, step by step.

        Election()

    `Election(sim)` draws the last election in your own run, or the last one between `since_ms` and
    `until_ms`.

    Without a simulator, the view runs a built-in scenario with three nodes and Apache Kafka's
    timing, in which the leader is killed. That first failure is precomputed, so you can step
    through it without a notebook kernel. These arguments change the scenario:

    - `acts`: timed faults to inject instead, in the same form as for `Theatre`.
    - `at_ms`: the view opens at the last step before this time.
    - `seed`: the seed of the run.
    - `kafka`: `minikafka.tiny` or the Kafka that you built in the course, to use its nodes.
    """

    shown = ("quorum", "at_ms")
    goals = tuple(GOALS)
    quorum: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """What election.js draws: the `Scene` of ballots.py."""
    at_ms = traitlets.Int(0, min=0).tag(sync=True)
    """The time, in ms, up to which the built-in scenario is shown."""
    response: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The "id" of the last request, and an "error" that is empty on success."""

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: None = None,
        partition: None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        at_ms: float | None = None,
        acts: Sequence[str | Act] | None = None,
        seed: int | None = None,
        kafka: Any = None,
        title: str = "Who leads now?",
    ) -> None:
        refuse(NO_PARTITION, topic=topic, partition=partition)
        part = Part(topic, partition, since_ms, until_ms)
        super().__init__(sim, part, title, at_ms=at_ms, acts=acts, seed=seed, kafka=kafka)

    def _play_story(
        self, at_ms: float | None, acts: Sequence[str | Act] | None, seed: int | None, kafka: Any
    ) -> None:
        if at_ms is not None and not (isinstance(at_ms, Real) and 0 <= at_ms < 1e12):
            raise ValueError(f"at_ms must be a number of milliseconds, at least 0, not {at_ms!r}")
        self.at_ms = OPENING_MS if at_ms is None else ceil(at_ms)
        self._kafka = kafka
        self._seed = (SEED if kafka is None else TINY_SEED) if seed is None else seed
        self._first_acts = parse_acts(acts or self._killing_the_leader())
        self._play(self._first_acts)

    def _killing_the_leader(self) -> list[str]:
        """The act that kills the quorum's leader at CRASH_MS. A learner's Kafka may have none."""
        sim = play(partial(three_nodes, kafka=self._kafka, acts=()), self._seed, at_ms=CRASH_MS)
        roles = trace_of(sim).of("quorum_role")
        leaders = [event.node for event in roles if event.what["role"] == "Leader"]
        return [f"{CRASH_MS} ms: kill {leader}" for leader in leaders[-1:]]

    def _play(self, acts: tuple[Act, ...]) -> None:
        """Play the built-in story with exactly these acts. After an error, the old run stays."""
        sim = play(partial(three_nodes, kafka=self._kafka, acts=acts), self._seed, acts)
        check_acts(acts, sim)
        self._acts = acts
        self._draw(Run(sim))

    @property
    def sim(self) -> Simulator:
        """The simulator of the displayed run."""
        return self._drawn.sim

    @property
    def acts(self) -> list[str]:
        """The faults and repairs in the built-in scenario."""
        return [str(act) for act in self._acts] if self.is_built_in else []

    def act(self, act: str | Act) -> None:
        """Add a fault or repair to the built-in scenario, such as "5 s: kill node-3".

        It replaces all later acts. "start again" restores the first ones. Raises ValueError if the
        act is invalid, or if the view shows your own run.
        """
        if not self.is_built_in:
            raise ValueError(
                "a view never changes your run; to break it, pass its story to Theatre"
            )
        if act == START_AGAIN:
            self._play(self._first_acts)
            return
        (new,) = parse_acts([act])
        self._play((*(each for each in self._acts if each.at_ms <= new.at_ms), new))

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        error = ""
        with self.hold_sync():
            try:
                self.act(self.request["act"])
            except Exception as raised:  # a fault can make a learner's Kafka raise anything
                error = f"{type(raised).__name__}: {raised}"
            self.response = {"id": self.request["id"], "error": error}

    def __repr__(self) -> str:
        if not self.is_built_in:
            return f"Election({self.sim!r})"
        return f"Election(seed={self._seed}, acts={self.acts}, at_ms={self.at_ms})"

    def _read(self, run: Run) -> dict[str, Any]:
        quorum = Quorum(run)
        span = Span(0, run.until) if self.is_built_in or run.is_whole else quorum.last_election()
        scene = quorum.draw(span)
        if run.is_whole:
            scene["last_since"] = quorum.last_election().since
        traits: dict[str, Any] = {"quorum": scene}
        if not self.is_built_in:
            if quorum.timeout_us is not None:
                timeout = duration(quorum.timeout_us)
                traits["settings"] = f"controller.quorum.fetch.timeout.ms = {timeout}"
            traits["note"] = " ".join(quorum.notes(span))
        return traits


def three_nodes(sim: Simulator, kafka: Any, acts: Sequence[Act]) -> None:
    """The built-in story: three nodes without clients. It lasts until its `acts` have an effect."""
    if kafka is None:
        sim.cluster(brokers=3)
    else:
        kafka.cluster(sim, brokers=3)
    needed_ms = max((act.at_ms + AFTERMATH_MS for act in acts if act.what != "mend"), default=0)
    sim.run(max(SHORTEST_MS, min(needed_ms, LONGEST_MS) - sim.now // MS))
