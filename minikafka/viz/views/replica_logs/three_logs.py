"""What `Replication` and `Failover` share: a producer that writes to the replicas of a partition.

    Run ─► partition.py: one partition ─► scene.py: its scene ─► three_logs.js

In the built-in story, a shop writes a few orders to three replicas. A reader has only a few
choices, so every run is played at once and stored. Both views therefore work without a kernel.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import chain
from typing import Any, ClassVar, NamedTuple

import traitlets

from minikafka.node import MS
from minikafka.simulator.account.history import History, cluster_of
from minikafka.simulator.account.sends import Write
from minikafka.simulator.hardware import Link
from minikafka.simulator.replay.fault_phrases import parse_acts
from minikafka.simulator.replay.stories import Story, check_acts, play
from minikafka.simulator.simulator import Simulator
from minikafka.trace import trace_of
from minikafka.viz.kit.labels import records_text
from minikafka.viz.kit.price import Price, price_of
from minikafka.viz.kit.run import Missing, Run, paragraph
from minikafka.viz.kit.waiting import empty_text
from minikafka.viz.views.replica_logs.notes import SmallPrint
from minikafka.viz.views.replica_logs.partition import Replicas
from minikafka.viz.views.replica_logs.scene import Excerpt
from minikafka.viz.views.view import StoryView

ORDERS = ("tea", "cake", "pie", "soup", "bun")
SEED = 3
"""The built-in story's seed. With it, broker 2 leads, so it is drawn between its followers."""
TINY_SEED = 7

Choice = tuple[Replicas, Write]


def shop(
    sim: Simulator, kafka: Any, acks: int, delays_ms: Sequence[int], times_ms: Sequence[float]
) -> None:
    """Play the built-in story, in which a producer writes a few orders to three replicas.

    The first order finds the leader. The later orders leave at `times_ms`, whose last time ends the
    run. `delays_ms` has the latency between the leader and each follower, or is empty.
    """
    producer_configs: Any = {"client_id": "shop", "acks": acks, "linger_ms": 0}
    if kafka is None:
        sim.cluster(3, default_replication_factor=3)
        producer = sim.producer(**producer_configs)
        send = partial(producer.send, "orders")
    else:
        kafka.cluster(sim, 3, default_replication_factor=3)
        producer = kafka.Producer(sim, sim.address(), "orders", **producer_configs)
        send = producer.send
    send(ORDERS[0].encode())
    producer.flush()

    assert sim.trace is not None
    leader = History(sim.trace).partitions["orders", 0].leader.last
    followers = [host.name for host in sim.broker_hosts() if host.name != leader]
    for follower, delay_ms in zip(followers, delays_ms, strict=False):
        link = Link(latency_us=delay_ms * MS)
        sim.network.set_link(leader, follower, link)
        sim.network.set_link(follower, leader, link)

    *sending_ms, end_ms = times_ms
    for order, at_ms in zip(ORDERS[1:], sending_ms, strict=False):
        sim.run(max(0, at_ms - sim.now / MS))
        send(order.encode())
    sim.run(max(0, end_ms - sim.now / MS))


class Plan(NamedTuple):
    """The program and the faults of the built-in story, for one position of the controls."""

    story: Story
    acts: Sequence[str] = ()


class ThreeLogs(StoryView):
    """A view of one partition's replicas. A subclass chooses the partition and the records."""

    runs: traitlets.Dict[str, Any] = traitlets.Dict().tag(sync=True)
    """The `Scene` for each position of the built-in story's controls, or under "" for your run."""
    _which_append: ClassVar[int]  # is drawn, if a write has several

    @property
    def sim(self) -> Simulator:
        """The simulator of the displayed run."""
        return self._sims[self._position] if self.is_built_in else self._drawn.sim

    @property
    def price(self) -> Price:
        """The cost of the faults in the displayed run, as in `Theatre.price`."""
        return price_of(trace_of(self.sim))

    @property
    def _position(self) -> str:
        """The key in `runs` for the present position of the built-in story's controls."""
        raise NotImplementedError

    def _choose(self, partitions: list[Replicas]) -> Choice:
        """The partition and the write to draw. Raises `Missing` if none suits this view."""
        raise NotImplementedError

    def _read(self, run: Run) -> dict[str, Any]:
        partitions = [Replicas(run, partition) for partition in run.partitions]
        written = [each for each in partitions if each.writes]
        if not written:
            raise Missing(empty_text(run, "sends", "No record has left a producer yet."))
        led = [each for each in written if each.partition.leader.at(each.run.last)]
        if not led:
            raise Missing(f"No broker has led {written[0].partition.name} yet. Call sim.run(…).")

        chosen, focus = self._choose(led)
        clusters = set(map(cluster_of, chosen.partition.logs))
        if len(clusters) > 1:
            raise Missing("Two clusters have a topic of this name. Give each topic its own name.")

        offset = chosen.offset_of(focus, self._which_append)
        scene = Excerpt(chosen, focus, offset).scene()
        small_print = SmallPrint(chosen, focus, scene)
        scene["minimum"] = int(small_print.of_topic("min.insync.replicas") or 1)
        scene["timeouts_us"] = small_print.timeouts_us()

        notes = list(small_print.notes())
        written.remove(chosen)
        lost = 0
        for other in written:
            for write in other.having("lost"):
                lost += write.count
        if lost:
            notes.append(f"The other partitions have lost {records_text(lost)}.")
        return {"runs": {"": scene}, "settings": small_print.settings(), "note": paragraph(*notes)}

    def _play(self, plans: Mapping[str, Plan], kafka: Any) -> None:
        """Play each plan of the built-in story, and put its scene into `runs`."""
        self._sims: dict[str, Simulator] = {}
        runs = {}
        for position, (story, acts) in plans.items():
            sim = self._sims[position] = play(story, SEED if kafka is None else TINY_SEED, acts)
            check_acts(parse_acts(acts), sim)
            scene = self._read(Run(sim))["runs"][""]
            for cell in chain(*scene["logs"].values()):
                cell.pop("sequence", None)  # a first picture needs no idempotence
            runs[position] = scene | {"is_built_in": True}
        self.runs = runs
