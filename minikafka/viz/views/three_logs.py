"""What `Replication` and `Failover` share: a shop that writes a few orders to three replicas.

    story ─► trace ─► history: each log, message and acknowledgement, with the names of the orders

A reader has only a few choices, so every run is played at once and stored. Both views therefore
work without a kernel. three_logs.js draws a history.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple

import traitlets

from minikafka.node import MS, Request, Response
from minikafka.record.records import records_in
from minikafka.simulator.hardware import Link
from minikafka.simulator.losses import Tally, sending_of
from minikafka.simulator.simulator import Simulator
from minikafka.simulator.stories import Story
from minikafka.trace import Event, Trace
from minikafka.viz.index import FOLLOWER_FETCH, Index, exchange_of
from minikafka.viz.instruments.theatre.forks import Forks
from minikafka.viz.instruments.theatre.stage import Run
from minikafka.viz.instruments.theatre.widget import Theatre
from minikafka.viz.views.first import FirstView
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import partitions_of

ORDERS = ("tea", "cake", "pie", "soup", "bun")
TIMEOUT_MS = 3_000
"""The shop waits this long for a response, and the controller for a heartbeat."""


def shop(
    sim: Simulator, kafka: Any, acks: int, delays_ms: Sequence[int], times_ms: Sequence[int]
) -> None:
    """The first order finds the leader. The others leave at `times_ms`, except the last time,
    which ends the run. A message to or from each follower takes its time in `delays_ms`."""
    configs: Any = {"default_replication_factor": 3, "broker_session_timeout_ms": TIMEOUT_MS}
    own: Any = {"client_id": "shop", "acks": acks, "linger_ms": 0, "request_timeout_ms": TIMEOUT_MS}
    if kafka is None:
        sim.cluster(3, fast_failover_enable=False, broker_heartbeat_interval_ms=500, **configs)
        producer = sim.producer(**own)
        send = partial(producer.send, "orders")
    else:
        kafka.cluster(sim, 3, **configs)
        producer = kafka.Producer(sim, sim.address(), "orders", **own)
        send = producer.send
    send(ORDERS[0].encode())
    producer.flush()

    assert sim.trace is not None
    *_, leader = Tally(sim.trace).leaders[-1]
    followers = [host.name for host in sim.broker_hosts() if host.name != leader]
    for follower, delay_ms in zip(followers, delays_ms, strict=True):
        sim.network.set_link(leader, follower, Link(latency_us=delay_ms * MS))
        sim.network.set_link(follower, leader, Link(latency_us=delay_ms * MS))
    *sending_ms, end_ms = times_ms
    for order, at_ms in zip(ORDERS[1:], sending_ms, strict=False):
        sim.run(max(0, at_ms - sim.now / MS))
        send(order.encode())
    sim.run(max(0, end_ms - sim.now / MS))


class History:
    """What has happened to each order. Times are in µs, and a row begins with its time."""

    def __init__(self, trace: Trace) -> None:
        self._trace = trace
        self._index = Index(trace)
        self._orders: dict[tuple[int, int], str] = {}  # by offset and leader epoch
        self._fetches: dict[tuple[int, int], dict[str, Any]] = {}  # by exchange
        self.logs: dict[str, list[Any]] = {f"broker-{n}": [(0, [])] for n in (1, 2, 3)}
        self.high: list[tuple[int, int]] = []  # the leader's high watermark
        self.trips: list[dict[str, Any]] = []  # the messages that have arrived
        self.sent: dict[str, int] = {}
        self.acknowledged: dict[str, int] = {}
        tally = Tally(trace)
        self.leaders = [(time, node) for time, _, node in tally.leaders]
        kinds = "append", "truncate", "high_watermark", "batch_acknowledged"
        for event in trace.of("delivered", *kinds):
            if event.kind == "delivered" or event.what["topic"] == "orders":
                getattr(self, f"_on_{event.kind}")(event, event.what)
        self.lost = {self._orders[offset, epoch]: at for at, _, offset, epoch in tally.lost_records}
        self.faults = [(it.time, it.kind) for it in trace.of("killed", "cut")][:1]

    def to_json(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if not name.startswith("_")}

    def _on_append(self, event: Event, what: dict[str, Any]) -> None:
        offsets = range(what["base_offset"], what["last_offset"] + 1)
        places = [(offset, what["leader_epoch"]) for offset in offsets]
        sent = sending_of(self._trace, event)
        is_copy = places[0] in self._orders
        if not is_copy:  # the leader appends first, while it handles the request
            self._orders.update(zip(places, _orders_in(sent.what.body), strict=True))
        orders = [self._orders[place] for place in places]
        self.logs[event.node].append((event.time, self._log(event.node)[: offsets.start] + orders))
        if is_copy:
            self._add_trip("copy", sent, event, orders=orders)

    def _on_truncate(self, event: Event, what: dict[str, Any]) -> None:
        self.logs[event.node].append((event.time, self._log(event.node)[: what["offset"]]))

    def _on_high_watermark(self, event: Event, what: dict[str, Any]) -> None:
        if event.node == self.leaders[0][1]:
            self.high.append((event.time, what["offset"]))

    def _on_batch_acknowledged(self, event: Event, what: dict[str, Any]) -> None:
        response = sending_of(self._trace, event)
        orders = self._log(response.node)[what["base_offset"] :][: what["records"]]
        self.acknowledged |= dict.fromkeys(orders, event.time)
        self._add_trip("acknowledgement", response, event, orders=orders)

    def _on_delivered(self, event: Event, message: Request | Response) -> None:
        sent = self._trace.events[event.cause]
        key = exchange_of(message)
        if isinstance(message.body, ProduceRequest):
            orders = _orders_in(message.body)
            for order in orders:
                self.sent.setdefault(order, sent.time)
            self._add_trip("order", sent, event, orders=orders)
        elif isinstance(message, Request) and self._index.kind_of(message) == FOLLOWER_FETCH:
            self._fetches[key] = self._add_trip("fetch", sent, event)
        elif key in self._fetches:
            self._fetches[key]["answered"] = sent.time

    def _add_trip(self, kind: str, sent: Event, arrival: Event, **more: Any) -> dict[str, Any]:
        ends = {"from": sent.node, "to": arrival.node, "left": sent.time, "arrived": arrival.time}
        self.trips.append({"kind": kind, **ends, **more})
        return self.trips[-1]

    def _log(self, broker: str) -> list[str]:
        return list(self.logs[broker][-1][1])


def _orders_in(request: ProduceRequest) -> list[str]:
    batch = partitions_of(request)["orders", 0].records
    return [bytes(record.value or b"").decode() for record in records_in(batch)]


class Plan(NamedTuple):
    """The run for one of the reader's choices."""

    story: Story
    acts: Sequence[str] = ()


class ThreeLogs(FirstView, Theatre):
    """A first view with a stored run for each choice. The theatre follows the choice."""

    runs: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """For each choice, its history and the traits of its theatre."""

    def __init__(self, plans: Mapping[str, Plan], *, title: str) -> None:
        story = next(iter(plans.values())).story
        super().__init__(story, view="replicas", title=title)
        self._plans = plans
        self._roots = {story: (self._sides, self._run)}
        self.runs = {choice: self._store(choice) for choice in plans}

    def _store(self, choice: str) -> dict[str, Any]:
        self._stage(choice)
        assert self.sim is not None and self.sim.trace is not None
        theatre = {"scenes": self.scenes, "forks": self.forks, "fork": self.fork}
        return {**History(self.sim.trace).to_json(), "theatre": theatre}

    def _stage(self, choice: str) -> None:
        """Put this run into the theatre, in place of the runs that are there."""
        story, acts = self._plans[choice]
        if story not in self._roots:
            sides = [Forks(story, self._take.seed)]
            self._roots[story] = sides, Run.played(sides, ())
        self._sides, root = self._roots[story]
        self._runs = {(): root}
        self.play(acts)
