"""The first view of a failover: choose `acks`, break the leader, and see which orders survive."""

from __future__ import annotations

from functools import partial
from typing import Any

import traitlets

from minikafka.viz.views.three_logs import Plan, ThreeLogs, shop

ACKS = {"1": 1, "all": -1}
DELAYS_MS = (100, 100)
TIMES_MS = (4_000, 4_080, 4_600, 12_000)
FAULT_MS = 4_160
"""By then, the followers have the second order, but their next fetch has not reached the leader."""
FAULTS = ("cut off", "kill")


class Failover(ThreeLogs, files="failover"):
    """The leader fails, and another broker takes over. With `acks=1`, orders can be lost.

        Failover(acks="all", fault="kill")

    `acks` is 1 or "all". `fault` is "cut off", "kill", or "" for the moment before. A broker that
    is silent for 3 s counts as dead. `kafka` is a package such as `minikafka.tiny`, whose brokers
    and producer make the run in place of the engine's.
    """

    shown = ("runs", "acks", "fault", "fault_ms")
    acks = traitlets.Enum((1, "all"), 1).tag(sync=True)
    fault = traitlets.Enum(("", *FAULTS), "").tag(sync=True)
    fault_ms = traitlets.Int(FAULT_MS, read_only=True).tag(sync=True)

    def __init__(
        self,
        *,
        kafka: Any = None,
        acks: int | str = 1,
        fault: str = "",
        title: str = "The leader fails. Which orders survive?",
    ) -> None:
        plans = {}
        for name, value in ACKS.items():
            story = partial(shop, kafka=kafka, acks=value, delays_ms=DELAYS_MS, times_ms=TIMES_MS)
            plans[f"{name}:"] = Plan(story)
            for each in FAULTS:
                act = f"{FAULT_MS} ms: {each} the leader of orders-0"
                plans[f"{name}:{each}"] = Plan(story, [act])
        super().__init__(plans, title=title)
        with self.hold_trait_notifications():
            self.acks = acks
            self.fault = fault
        self._on_choice()

    def __repr__(self) -> str:
        return f"Failover(acks={self.acks!r}, fault={self.fault!r})"

    @traitlets.observe("acks", "fault")
    def _on_choice(self, _: object = None) -> None:
        self._stage(f"{self.acks}:{self.fault}")
        self.at_ms = FAULT_MS
