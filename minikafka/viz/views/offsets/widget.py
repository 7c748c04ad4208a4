"""The `Offsets` widget, which shows logs and each reader's position, and its built-in story."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import traitlets

from minikafka.engine.admin import NewTopic
from minikafka.node import MS
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.run import Run
from minikafka.viz.views.offsets.logs import MOST_NAMED
from minikafka.viz.views.offsets.story import Film, Story
from minikafka.viz.views.view import ClickedView, Part

ORDERS = ["tea", "cake", "soup", "tea", "pie", "bun", "tea", "rice", "jam", "egg", "ham", "fig"]
FIRST_ORDERS = 6
MOST_ORDERS = 40
ENDING = "The shop has no more orders, but you can start again."
LOG = ("orders", 0)
READERS = ("billing", "audit")
READING: dict[str, Any] = {"auto_offset_reset": "earliest", "max_poll_records": 1}
NOTHING_DONE = {
    "send": ("The story starts again.", f"The story has started again with {FIRST_ORDERS} orders."),
    "rewind": ("audit will move.", "audit is already at offset 0. Let it read an order first."),
    **{
        name: (f"{name} polls.", f"{name} has read every record. It waits for the next order.")
        for name in READERS
    },
}
"""For each button, the sentences before and after a click that writes, reads and moves nothing."""


class _Clients:
    """The built-in story's broker, producer and two consumers, which are those of the engine."""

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
    """The built-in story's broker, producer and two consumers, which are those of a tiny Kafka."""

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
        with reader.host.entered():  # a tiny consumer has no `seek`
            reader.fetched.clear()
            reader.move(0, 0)


class Offsets(ClickedView, files="offsets"):
    """Shows the records in each log, with consumer positions and committed offsets.

        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.producer().send("orders", b"tea").result()
        Offsets(sim)

    All logs are drawn to the same scale. `topic`, `partition`, `since_ms` and `until_ms` select
    part of the run. `group` and `client` select the consumers. If `client` is a producer, it
    selects the logs that the producer wrote to.

    Without a simulator, the view runs a built-in scenario in which a shop writes orders, and the
    consumers "billing" and "audit" read them. Call `act` to press its buttons from code. Pass
    `minikafka.tiny` or the Kafka that you built in the course as `kafka` to use its broker and
    clients in this scenario.
    """

    shown = ("film",)
    goals = ("write", "read", "join", "commit", "offsets", "coordinator", "transaction")
    film: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The logs and the steps that offsets.js draws: a `Film` of story.py."""
    log: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The state of the built-in scenario.

    "orders" holds the records in the log, "positions" each consumer's next offset, "last" the
    latest action and its offset, and "count" the number of actions so far.
    """

    def __init__(
        self,
        sim: Simulator | None = None,
        *,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        client: str | None = None,
        since_ms: float | None = None,
        until_ms: float | None = None,
        kafka: Any = None,
        title: str = "Where is each reader?",
    ) -> None:
        part = Part(topic, partition, since_ms, until_ms, group, client)
        super().__init__(sim, part, title, kafka=kafka)

    def _play_story(self, kafka: Any) -> None:
        self._kafka = kafka
        self._begin(audit_reads=1)
        self.act("audit")

    def _begin(self, audit_reads: int) -> None:
        sim = Simulator(seed=7)
        self.sim = sim
        self._actors = _Clients(sim) if self._kafka is None else _TinyClients(sim, self._kafka)
        self._sent = 0
        for what in ["send"] * FIRST_ORDERS + ["billing"] * 5 + ["audit"] * audit_reads:
            self._do(what)

    def act(self, what: str) -> None:
        """Press a button in the built-in scenario.

        - "send" sends an order. Once the log has 40 orders, it restarts the scenario instead.
        - "billing" or "audit" makes that consumer read one order.
        - "rewind" moves audit back to offset 0.

        Raises ValueError for any other name, or if the view shows your own run.
        """
        if not self.is_built_in:
            raise ValueError("a view never changes your run; use its clients, and draw it again")
        if what not in NOTHING_DONE:
            raise ValueError(f"cannot do {what!r}; choose send, billing, audit or rewind")
        starts_again = what == "send" and self._sent == MOST_ORDERS
        if starts_again:
            self._begin(audit_reads=2)
        self.sim.run(1)  # so that a span of time has only this act
        since_ms = self.sim.now / MS
        offset = None if starts_again else self._do(what)
        self._last: list[Any] = [what, offset]
        self._draw(Run(self.sim, since_ms=since_ms))

    def __repr__(self) -> str:
        if "orders" in self.log:
            return f"Offsets({len(self.log['orders'])} records; positions {self.log['positions']})"
        names = (f"{lane['topic']}-{lane['index']}" for lane in self.film.get("lanes", ()))
        return f"Offsets({', '.join(names)})"

    def _do(self, what: str) -> int | None:
        """Do what a button does. Returns the offset written, read or rewound from, if any."""
        if what == "send":
            self._actors.send(ORDERS[self._sent % len(ORDERS)].encode())
            self._sent += 1
            return self._sent - 1
        if what == "rewind":
            self._actors.rewind("audit")
            return int(self.log["positions"]["audit"])
        for record in self._actors.poll(what):
            return int(record.offset)
        return None

    def _read(self, run: Run) -> dict[str, Any]:
        most_named = MOST_ORDERS if self.is_built_in else MOST_NAMED
        story = Story(run, self._part.group, self._part.client, most_named)
        traits = {"film": story.film, "note": story.note}
        if self.is_built_in:
            traits["log"] = self._note_act(story.film)
        return traits

    def _note_act(self, film: Film) -> dict[str, object]:
        """Adapt the replay to the last click on a button. Returns the new value of `log`."""
        what, offset = self._last
        step = film["steps"][-1]
        if offset is None or (what == "rewind" and offset == 0):
            opening, step["sentence"] = NOTHING_DONE[what]
            step.update({"kind": "empty poll" if what in READERS else "nothing", "who": what})
            film["steps"] = [step | {"sentence": opening}, step]
        elif what == "send" and self._sent == MOST_ORDERS:
            step["sentence"] = f"The last order gets offset {offset}. {ENDING}"
        film["is_over"] = self._sent == MOST_ORDERS
        film["key"] = self.log.get("count", 0) + 1
        (row,) = step["rows"]
        return {
            "orders": [value for _, value in row["records"]],
            "positions": {name: position for name, position, *_ in row["readers"]},
            "last": self._last,
            "count": film["key"],
        }
