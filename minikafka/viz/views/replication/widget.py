"""The first view of replication: send an order, and see when it is acknowledged."""

from __future__ import annotations

from functools import partial
from typing import Any

import traitlets

from minikafka.viz.views.three_logs import Plan, ThreeLogs, shop

DELAYS_MS = (20, 50, 100, 200)
TIMES_MS = (4_000, 5_200, 6_400, 7_600, 8_800)


class Replication(ThreeLogs, files="replication"):
    """Two followers fetch each order. Then the high watermark moves, and the leader acknowledges.

        Replication(delay_ms=200)

    `delay_ms` is how long a message to or from the second follower takes: 20, 50, 100 or 200.
    `offset` is that of the order in the picture, from 1 to 4. `kafka` is a package such as
    `minikafka.tiny`, whose brokers and producer make the run in place of the engine's.
    """

    shown = ("runs", "delay_ms", "offset")
    delay_ms = traitlets.Enum(DELAYS_MS, DELAYS_MS[0]).tag(sync=True)
    offset = traitlets.Int(1, min=1, max=len(TIMES_MS) - 1).tag(sync=True)

    def __init__(
        self, *, kafka: Any = None, delay_ms: int = 20, title: str = "When is an order safe?"
    ) -> None:
        story = partial(shop, kafka=kafka, acks=-1, times_ms=TIMES_MS)
        plans = {str(ms): Plan(partial(story, delays_ms=(DELAYS_MS[0], ms))) for ms in DELAYS_MS}
        super().__init__(plans, title=title)
        self.delay_ms = delay_ms
        self._on_choice()

    def __repr__(self) -> str:
        return f"Replication(offset {self.offset}, delay_ms={self.delay_ms})"

    @traitlets.observe("delay_ms", "offset")
    def _on_choice(self, _: object = None) -> None:
        self._stage(str(self.delay_ms))
        self.at_ms = TIMES_MS[self.offset - 1]
