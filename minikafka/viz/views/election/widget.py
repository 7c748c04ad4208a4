"""The view of an election: the controllers' leader fails, and the others vote."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

import traitlets

from minikafka.node import MS
from minikafka.simulator.replay.fault_phrases import Act
from minikafka.simulator.simulator import Simulator
from minikafka.viz.instruments.theatre.widget import Auditorium, Theatre
from minikafka.viz.views.election.ballots import Quorum, Span
from minikafka.viz.views.run import Run, duration
from minikafka.viz.views.view import Part, StoryView, refuse

OPENING_MS = 2_900  # the built-in story opens just before the quorum's leader is killed
CRASH_MS = 3_000
SEED = 82
"""With this seed, the first election has a winner. With most seeds, the vote is split once."""
NO_PARTITION = (
    "has no meaning here, because the controllers elect one leader for the whole cluster; "
    "Failover(sim) shows the leaders of a partition"
)


class Election(StoryView, files="election"):
    """Shows how the KRaft controllers elect a leader, step by step.

        Election()

    `Election(sim)` draws the last election in your own run, or the last one between `since_ms` and
    `until_ms`.

    Without a simulator, the view runs a built-in scenario with three nodes and Apache Kafka's
    timing, in which the leader is killed. That first failure is precomputed, so you can step
    through it without a notebook kernel. These arguments change the scenario:

    - `acts`: timed faults to inject instead, in the same form as for `Theatre`.
    - `at_ms`: the view opens at the last step before this time.
    - `kafka`: `minikafka.tiny` or the Kafka that you built in the course, to use its nodes.
    """

    shown = ("quorum", "at_ms")
    quorum: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """What election.js draws: a theatre's scene, and the `Details` of ballots.py."""
    at_ms = traitlets.Int(0, min=0).tag(sync=True)
    """The time, in ms, up to which the built-in scenario is shown."""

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
        def tiny_election(sim: Simulator) -> None:
            kafka.cluster(sim, brokers=3)
            sim.run(25_000)

        tiny_election.__qualname__ = "tiny_election"  # the token shows this name
        self._theatre = partial(
            Theatre,
            "election" if kafka is None else tiny_election,
            seed=(SEED if kafka is None else 1) if seed is None else seed,
            acts=acts or (),
            at_ms=OPENING_MS if at_ms is None else at_ms,
        )
        theatre = self._open_instrument()
        if not acts:
            _kill_leader(theatre)
        self._first_acts = theatre.acts
        self._draw(Run(theatre.sim))
        theatre.observe(self._on_fork, ["fork", "forks"])

    @property
    def sim(self) -> Simulator:
        """The simulator of the displayed run."""
        return self._drawn.sim

    def act(self, act: str) -> None:
        """Add a fault or repair to the built-in story, such as "5 s: kill node-3"."""
        self._open_instrument().act(act)

    def __repr__(self) -> str:
        return f"Election({self._made.token if self.is_built_in else repr(self.sim)})"

    def _read(self, run: Run) -> dict[str, Any]:
        quorum = Quorum(run)
        span = Span(0, run.until) if self.is_built_in else quorum.last_election()
        scene, details = quorum.draw(span)
        traits: dict[str, Any] = {"quorum": scene.to_json() | details}
        if self.is_built_in:
            traits["quorum"]["first_acts"] = self._first_acts  # for "start again"
        else:
            timeout = duration(quorum.timeout_us)
            traits["settings"] = f"controller.quorum.fetch.timeout.ms = {timeout}"
            traits["note"] = " ".join(quorum.notes(span))
        return traits

    def _make_instrument(self) -> Theatre:
        if self.is_built_in:
            return self._theatre(view="raft")
        view = "auto" if self.missing else "raft"
        until_ms = -(-self.quorum.get("until", 0) // MS)  # rounded up
        return Auditorium(self.sim, view=view, at_ms=until_ms)

    def _on_fork(self, _: object) -> None:
        """Draw the theatre's new run, after the reader has changed the built-in story's faults."""
        theatre = self._made
        if theatre.fork < len(theatre.forks) and theatre.sim is not self.sim:
            self._draw(Run(theatre.sim))


def _kill_leader(theatre: Any) -> None:
    """Kill the controller quorum's leader at CRASH_MS, unless a learner's Kafka has none yet."""
    for event in reversed(theatre.sim.trace.of("quorum_role")):
        if event.time < CRASH_MS * MS and event.what["role"] == "Leader":
            theatre.act(f"{CRASH_MS} ms: kill {event.node}")
            return
