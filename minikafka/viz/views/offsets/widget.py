"""The first view of the log strip: one log and two readers. Send, read and rewind."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import traitlets

from minikafka.engine.admin import NewTopic
from minikafka.simulator.simulator import Simulator
from minikafka.viz.instruments.log_strip.widget import LogStrip
from minikafka.viz.views.first import ClickedView

ORDERS = ["tea", "cake", "soup", "tea", "pie", "bun", "tea", "rice", "jam", "egg", "ham", "fig"]
LOG = ("orders", 0)
READERS = ("billing", "audit")
READING: dict[str, Any] = {"auto_offset_reset": "earliest", "max_poll_records": 1}


class _Clients:
    """The engine's broker, with the shop and the readers."""

    def __init__(self, sim: Simulator) -> None:
        sim.broker()
        sim.admin().create_topics([NewTopic("orders")])
        self._shop = sim.producer(client_id="shop")
        self._readers = {name: sim.consumer(client_id=name, **READING) for name in READERS}
        for reader in self._readers.values():
            reader.assign([LOG])

    def send(self, order: bytes) -> None:
        self._shop.send("orders", order).result()

    def poll(self, name: str) -> Iterable[Any]:
        return self._readers[name].poll(1_000)

    def rewind(self, name: str) -> None:
        self._readers[name].seek(LOG, 0)


class _TinyClients:
    """The same with a tiny Kafka. Its consumer has no `seek`."""

    def __init__(self, sim: Simulator, kafka: Any) -> None:
        kafka.cluster(sim, brokers=1)
        place = sim, sim.address(), "orders"
        self._shop = kafka.Producer(*place, client_id="shop")
        self._readers = {name: kafka.Consumer(*place, name, **READING) for name in READERS}

    def send(self, order: bytes) -> None:
        self._shop.send(order)
        self._shop.flush()

    def poll(self, name: str) -> Iterable[Any]:
        return [*self._readers[name].poll(1_000).get(0, [])]

    def rewind(self, name: str) -> None:
        reader = self._readers[name]
        with reader.host.entered():
            reader.fetched.clear()
            reader.move(0, 0)


class Offsets(ClickedView, LogStrip, files="offsets"):
    """A shop writes orders to one log. Billing and audit read it, each at its own pace.

        view = Offsets()
        view.act("send")
        view

    `act` does what a button does: "send", "billing", "audit" or "rewind". `sim` is the run.
    `kafka` is `minikafka.tiny` or your own Kafka, whose broker and clients then make the run.
    """

    shown = ("log",)
    log: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The orders, each reader's position, what the last act did, and the count of acts."""

    def __init__(self, *, kafka: Any = None, title: str = "Where is each reader?") -> None:
        self.sim = sim = Simulator(seed=7)
        self._clients = _Clients(sim) if kafka is None else _TinyClients(sim, kafka)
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
        """Returns the act, and the offset that it has written, read or left, if any."""
        if what == "send":
            if self._end == len(ORDERS):
                return [what, None]
            self._clients.send(ORDERS[self._end].encode())
            return [what, self._end - 1]
        if what == "rewind":
            before = self._positions["audit"]
            self._clients.rewind("audit")
            return [what, before]
        if what not in READERS:
            raise ValueError(f"cannot do {what!r}; choose send, billing, audit or rewind")
        return [what, next((record.offset for record in self._clients.poll(what)), None)]

    @property
    def _end(self) -> int:
        appends = [each.what for each in self._trace.of("append") if each.what["topic"] == LOG[0]]
        return max((each["last_offset"] + 1 for each in appends), default=0)

    @property
    def _positions(self) -> dict[str, int]:
        return {each.node: each.what["offset"] for each in self._trace.of("position")}

    def _show(self, last: list[Any]) -> None:
        with self.hold_sync():
            for name, value in self._read(self._trace).items():
                setattr(self, name, value)
            batches = self.story["lanes"][0]["batches"]["records"]
            self.log = {
                "orders": [value for records in batches for _, value in records],
                "positions": self._positions,
                "last": last,
                "count": self.log.get("count", 0) + 1,
            }
