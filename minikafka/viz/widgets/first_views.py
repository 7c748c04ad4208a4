"""The three pictures that a beginner meets first. Each shows one idea.

    Offsets()      one log and two readers: send, read and rewind
    Batching()     twelve records: when does a batch leave?
    Election()     three nodes: kill the leader, and follow the votes

Each is a view of a larger widget, which **more** opens on the same run (first.js).
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, ClassVar

import traitlets

from minikafka.engine.admin import NewTopic
from minikafka.engine.client.arguments import whole_number
from minikafka.node import MS
from minikafka.record.batch import HEADER_BYTES
from minikafka.simulator.simulator import Simulator
from minikafka.viz.engine import run
from minikafka.viz.microscope import Arrivals
from minikafka.viz.static import still_svg
from minikafka.viz.widgets.base import Widget
from minikafka.viz.widgets.log_strip import LogStrip
from minikafka.viz.widgets.microscope import Microscope
from minikafka.viz.widgets.theatre import Theatre

ORDERS = ["tea", "cake", "soup", "tea", "pie", "bun", "tea", "rice", "jam", "egg", "ham", "fig"]
LOG = ("orders", 0)

VALUE_BYTES, RECORD_BYTES = 91, 100
"""A batch adds 9 bytes to such a value."""
TIMES_MS = (1, 4, 9, 18, 20, 22, 24, 26, 33, 49, 53, 57)
LAST_MS = 59


class FirstView(Widget):
    """A simple picture in front of a larger widget. `shown` names the traits that it draws."""

    shown: ClassVar[tuple[str, ...]]

    def svg(self, width: int = 720) -> str:
        return still_svg(self.files, width=width, **self._shown)

    def text(self) -> str:
        return str(run(self.files, "sentenceOf", **self._shown))

    @property
    def _shown(self) -> dict[str, Any]:
        return {name: getattr(self, name) for name in self.shown}


class Offsets(FirstView, LogStrip, files="offsets"):
    """A shop writes orders to one log. Billing and audit read it, each at its own pace.

        view = Offsets()
        view.act("send")
        view

    `act` does what a button does: "send", "billing", "audit" or "rewind". `sim` is the run.
    """

    shown = ("log",)
    log: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The orders, each reader's position, and what the last act did."""
    request: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    asked = traitlets.Unicode().tag(sync=True)
    answered = traitlets.Unicode().tag(sync=True)

    def __init__(self, *, title: str = "Where is each reader?") -> None:
        self.sim = sim = Simulator(seed=7)
        sim.broker()
        sim.admin().create_topics([NewTopic("orders")])
        self._shop = sim.producer(client_id="shop")
        self._readers = {
            name: sim.consumer(client_id=name, auto_offset_reset="earliest", max_poll_records=1)
            for name in ("billing", "audit")
        }
        for reader in self._readers.values():
            reader.assign([LOG])
        assert sim.trace is not None
        self._trace = sim.trace
        *_, last = map(self._do, ["send"] * 6 + ["billing"] * 5 + ["audit"] * 2)
        super().__init__(self._trace, title=title)
        self._show(last)

    def act(self, what: str) -> None:
        """Send an order, let a reader read one, or rewind audit. Raises ValueError."""
        self._show(self._do(what))

    def __repr__(self) -> str:
        return f"Offsets({len(self.log['orders'])} records; positions {self.log['positions']})"

    def _do(self, what: str) -> list[Any]:
        """Returns the act, and the offset that it has written or read, if any."""
        if what == "send":
            if self._end == len(ORDERS):
                return [what, None]
            return [what, self._shop.send("orders", ORDERS[self._end].encode()).result().offset]
        if what == "rewind":
            self._readers["audit"].seek(LOG, 0)
            return [what, None]
        if what not in self._readers:
            raise ValueError(f"cannot do {what!r}; choose send, billing, audit or rewind")
        return [what, next((record.offset for record in self._readers[what].poll(1_000)), None)]

    @property
    def _end(self) -> int:
        appends = [each.what for each in self._trace.of("append") if each.what["topic"] == LOG[0]]
        return max((each["last_offset"] + 1 for each in appends), default=0)

    def _show(self, last: list[Any]) -> None:
        positions = {each.node: each.what["offset"] for each in self._trace.of("position")}
        with self.hold_sync():
            for name, value in self._read(self._trace).items():
                setattr(self, name, value)
            self.log = {"orders": ORDERS[: self._end], "positions": positions, "last": last}

    @traitlets.observe("request")
    def _on_request(self, _: object = None) -> None:
        self.act(self.request["act"])

    @traitlets.observe("asked")
    def _confirm_kernel(self, _: object = None) -> None:
        self.answered = self.asked


@dataclass(frozen=True, slots=True)
class _Chosen(Arrivals):
    """Records that arrive at the times that the reader has chosen."""

    at_ms: tuple[int, ...] = TIMES_MS

    def times(self, seed: int) -> list[int]:
        return [ms * MS for ms in sorted(self.at_ms)]


class Batching(FirstView, Microscope, files="batching"):
    """Twelve records of 100 bytes, how long each waits, and why each batch leaves.

        Batching()

    `knobs["a"]` follows the sliders, and `times_ms` the records that the reader drags. `producer`
    is a class such as `minikafka.tiny.Producer`, in place of the engine's producer.
    """

    shown = ("story",)
    times_ms: traitlets.List[int] = traitlets.List(list(TIMES_MS)).tag(sync=True)

    def __init__(self, *, producer: Any = None, title: str = "When does a batch leave?") -> None:
        self._producer = producer
        sizes = {count: HEADER_BYTES + count * RECORD_BYTES for count in (2, 3, 4, 5, 8)}
        arrivals = _Chosen(per_ms=0.2, record_bytes=VALUE_BYTES, window_ms=81)
        super().__init__({"linger_ms": 10, "batch_size": sizes[5]}, arrivals=arrivals, title=title)
        stops = {"linger_ms": [0, 2, 5, 10, 15, 20], "batch_size": [*sizes.values()]}
        self.stops = {name: stops[name] for name in self.stops if name in stops}

    def __repr__(self) -> str:
        return f"Batching({len(self.times_ms)} records in {self.result.a.requests} requests)"

    @traitlets.validate("times_ms")
    def _check_times(self, proposal: Any) -> list[int]:
        whole_number("the number of records", len(proposal.value), len(TIMES_MS), least=1)
        return [whole_number("a time", ms, LAST_MS) for ms in proposal.value]

    @traitlets.observe("times_ms")
    def _on_times(self, _: object = None) -> None:
        assert isinstance(self._arrivals, _Chosen)
        self._arrivals = replace(self._arrivals, at_ms=tuple(self.times_ms))
        with self.hold_sync():
            self.stored = {}  # those runs had the old times
            self._on_knobs()


class Election(FirstView, Theatre, files="election"):
    """Three nodes elect a leader, step by step. It has Apache Kafka's timing.

        Election()

    The first crash of the leader is stored, so the reader can follow it without a kernel.
    """

    shown = ("scenes", "fork", "at_ms")

    def __init__(self, *, at_ms: float = 2_900, title: str = "Who leads now?") -> None:
        super().__init__("election", seed=1, at_ms=at_ms, view="raft", title=title)
        assert self.sim is not None and self.sim.trace is not None
        roles = self.sim.trace.of("quorum_role")
        self.act(f"3 s: kill {next(each.node for each in roles if each.what['role'] == 'Leader')}")
