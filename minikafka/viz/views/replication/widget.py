"""The `Replication` view: a record is copied to the followers, committed and acknowledged."""

from __future__ import annotations

from functools import partial
from typing import Any

import traitlets

from minikafka.simulator.account.history import NOT_YET
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.run import Missing
from minikafka.viz.views.replica_logs.partition import Replicas
from minikafka.viz.views.replica_logs.three_logs import Choice, Plan, ThreeLogs, shop
from minikafka.viz.views.view import Part

DELAYS_MS = (20, 50, 100, 200)
TIMES_MS = (4_000, 5_200, 6_400, 7_600, 8_800)


class Replication(ThreeLogs, files="replication"):
    """Shows followers fetching a record, the high watermark advancing, and the acknowledgement.

        Replication(delay_ms=200)

    `Replication(sim)` follows one batch from your own run. It prefers the first batch that was lost
    or rejected, then the batch at which the ISR changed or a reassignment began, and otherwise
    takes the last batch. Use `topic`, `partition`, `since_ms` and `until_ms` to choose for
    yourself. If the run continued after that batch, the diagram shows its final state.

    Without a simulator, the view runs a built-in scenario:

    - `delay_ms`: the one-way latency to and from the second follower: 20, 50, 100 or 200.
    - `kafka`: a package such as `minikafka.tiny`, to use its brokers and producer.

    Set the `offset` attribute, from 1 to 4, to choose which record of that scenario is shown.
    """

    shown = ("runs", "delay_ms", "offset")
    goals = ("write", "read", "move")
    delay_ms = traitlets.Enum(DELAYS_MS, DELAYS_MS[0]).tag(sync=True)
    offset = traitlets.Int(1, min=1, max=len(TIMES_MS) - 1).tag(sync=True)
    _which_append = -1

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        kafka: Any = None,
        delay_ms: int | None = None,
        title: str | None = None,
    ) -> None:
        if title is None:
            title = "When is an order safe?" if sim is None else "When is a record safe?"
        part = Part(topic, partition, since_ms, until_ms)
        super().__init__(sim, part, title, kafka=kafka, delay_ms=delay_ms)

    def _play_story(self, kafka: Any, delay_ms: int | None) -> None:
        self.delay_ms = DELAYS_MS[0] if delay_ms is None else delay_ms
        plans = {}
        for slow_ms in DELAYS_MS:
            delays_ms = (DELAYS_MS[0], slow_ms)
            story = partial(shop, kafka=kafka, acks=-1, times_ms=TIMES_MS, delays_ms=delays_ms)
            plans[str(slow_ms)] = Plan(story)
        self._play(plans, kafka)

    def __repr__(self) -> str:
        if not self.is_built_in:
            return f"Replication({self.settings})"
        return f"Replication(offset {self.offset}, delay_ms={self.delay_ms})"

    def _choose(self, partitions: list[Replicas]) -> Choice:
        """The write to draw: a lost or refused one, one at a change of the replicas, or the last.

        Raises `Missing` if nothing was sent in the span.
        """
        ranked = sorted(partitions, key=_size_of, reverse=True)
        for milestone in "lost", "refused":
            for replicas in ranked:
                for write in replicas.having(milestone):
                    return replicas, write
        for replicas in ranked:
            for moment in replicas.changes(replicas.partition.isr):
                return replicas, replicas.unanswered_at(moment)
        for replicas in ranked:
            for move in replicas.moves:
                if (move["ended"] or NOT_YET) > replicas.run.before:
                    return replicas, replicas.unanswered_at(move["began"])
        for replicas in ranked:
            write = replicas.writes[-1]
            if write.attempts[-1].left > replicas.run.before:
                return replicas, write
        raise Missing("No record was sent in this span. Choose an earlier since_ms.")

    @property
    def _position(self) -> str:
        return str(self.delay_ms)


def _size_of(replicas: Replicas) -> tuple[int, int]:
    return len(replicas.partition.logs), len(replicas.writes)
