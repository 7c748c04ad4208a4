"""The first view of the theatre: three nodes. Kill the leader, and follow the votes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.node import MS
from minikafka.simulator.acts import Act
from minikafka.simulator.simulator import Simulator
from minikafka.viz.instruments.theatre.widget import Theatre
from minikafka.viz.views.first import FirstView

CRASH_MS = 3_000


class Election(FirstView, Theatre, files="election"):
    """Three nodes elect a leader, step by step. It has Apache Kafka's timing.

        Election()

    The first crash of the leader is stored, so the reader can follow it without a kernel. `acts`
    are other faults in its place, as in a `Theatre`. The view opens at the last step before
    `at_ms`. `kafka` is `minikafka.tiny` or your own Kafka, whose nodes then hold the election.
    """

    shown = ("scenes", "fork", "at_ms")

    def __init__(
        self,
        *,
        at_ms: float = 2_900,
        acts: Sequence[str | Act] = (),
        seed: int = 1,
        kafka: Any = None,
        title: str = "Who leads now?",
    ) -> None:
        def tiny_election(sim: Simulator) -> None:
            kafka.cluster(sim, brokers=3)
            sim.run(25_000)

        tiny_election.__qualname__ = "tiny_election"  # the token shows this name
        story = "election" if kafka is None else tiny_election
        super().__init__(story, seed=seed, acts=acts, at_ms=at_ms, view="raft", title=title)
        if not acts and (leaders := self._leaders_before(CRASH_MS)):
            self.act(f"{CRASH_MS} ms: kill {leaders[-1]}")

    def _leaders_before(self, ms: int) -> list[str]:
        assert self.sim is not None and self.sim.trace is not None
        roles = [each for each in self.sim.trace.of("quorum_role") if each.time < ms * MS]
        return [each.node for each in roles if each.what["role"] == "Leader"]
