"""The built-in story of the `Cluster` view: a small cluster that its reader changes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from minikafka.engine.admin import NewTopic
from minikafka.engine.consumer.consumer import Consumer
from minikafka.simulator.leaders import newest_metadata
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.simulator import Simulator
from minikafka.trace import trace_of
from minikafka.viz.views.cluster.selection import MOST_BROKERS
from minikafka.viz.views.cluster.words import partitions

REPLICAS = [[1, 2], [2, 3], [3, 1]]
FIRST_ORDERS = (0, 2, 1, 0, 2, 2)  # the partition of each
MOST_CONSUMERS = len(REPLICAS) + 1
MOST_ACTS = 40  # the story must end, because each click reads the whole run
POLL_MS = 100
ENDING = "The story ends here, but you can start again."
OPENING = (
    "The topic orders has three partitions, each on two brokers. Clients talk only to the leaders."
)


class Button(NamedTuple):
    words: str
    act: Callable[[], str] | None
    doing: str = ""  # the sentence until the outcome is there


START_AGAIN = Button("start again", None)


class Toy:
    """A shop that writes to three partitions, and a group that reads them.

    Each act runs until the cluster is at rest, and returns a sentence about its outcome.
    """

    def __init__(self) -> None:
        self.sim = Simulator(seed=7)
        self.sim.cluster(3, offsets_topic_num_partitions=1)
        self.acts = 0
        self._admin = self.sim.admin()
        self._admin.create_topics([NewTopic("orders", replicas=REPLICAS)])
        self._shop = self.sim.producer(client_id="shop")
        self._consumers: list[Consumer] = []
        self._dead: SimulatedBroker | None = None
        self._unread = 0
        self._add_consumer()
        self._send(FIRST_ORDERS)

    def buttons(self) -> dict[str, Button]:
        """What each of the four buttons says and does now."""
        dying = "A broker is killed. The cluster needs about ten seconds to notice that."
        buttons = {
            "send": Button("send orders", self._send, "The shop sends an order to each partition."),
            "kill": Button("kill a broker", self._kill, dying),
            "broker": Button("add a broker", self._add_broker, "A new broker joins the cluster."),
            "consumer": Button("add a consumer", self._add_consumer, "A consumer joins the group."),
        }
        if self._dead:
            words = f"restart broker {self._dead.node_id}"
            buttons["kill"] = Button(words, self._restart, "The dead broker starts again.")
        if self._empty_brokers():
            doing = "The empty broker gets replicas, and copies their records from the leaders."
            buttons["broker"] = Button("move partitions", self._move, doing)
        elif len(self.sim.broker_hosts()) == MOST_BROKERS:
            buttons["broker"] = START_AGAIN
        if len(self._consumers) == MOST_CONSUMERS:
            buttons["consumer"] = START_AGAIN
        return buttons if self.acts < MOST_ACTS else dict.fromkeys(buttons, START_AGAIN)

    # --- acts ---
    def _send(self, indices: Iterable[int] = range(len(REPLICAS))) -> str:
        for index in indices:
            self._shop.send("orders", b"tea", partition=index).result()
            self._unread += 1
            self._settle()
        if self._dead and self._load()[self._dead.node_id]:
            return "The leaders take the orders. The dead broker copies none, and falls behind."
        return "Each order goes to a leader. The follower copies it, and then a consumer reads it."

    def _kill(self) -> str:
        dead = self._dead = self.sim.leader_of("orders", 1)
        led = [f"orders-{i}" for i, it in self._states().items() if it.leader == dead.node_id]
        dead.kill()
        self._settle()
        heirs = "Followers now lead" if led[1:] else "A follower now leads"
        return f"Broker {dead.node_id} is dead. {heirs} {partitions(led)}, with all the orders."

    def _restart(self) -> str:
        assert self._dead is not None
        broker, self._dead = self._dead, None
        reports = trace_of(self.sim).reports
        earlier = len(reports)
        broker.restart()
        self._settle(lambda: any(report.kind == "in_service" for report in reports[earlier:]))
        if broker in self._empty_brokers():
            return f"Broker {broker.node_id} is back, but its partitions have moved to others."
        return f"Broker {broker.node_id} has caught up. It is in sync again, as a follower."

    def _add_broker(self) -> str:
        node_id = self.sim.add_broker().node_id
        return (
            f"Broker {node_id} has joined, but it stays empty: Kafka moves no partition by itself."
        )

    def _move(self) -> str:
        """Give an empty broker its share of the replicas, from a dead broker or the fullest."""
        target = self._empty_brokers()[0].node_id
        load = self._load()
        states = dict(self._states())
        moves: dict[tuple[str, int], list[int]] = {}

        def suits(place: tuple[int, int]) -> tuple[int, ...]:
            """Only the first move takes a leader, or the new broker would become the busiest."""
            index, broker = place
            is_leader = states[index].leader == broker
            return self._is_dead(broker), load[broker], is_leader != bool(moves)

        for _ in range(round(load.total() / len(self.sim.broker_hosts()))):
            places = [(index, broker) for index, it in states.items() for broker in it.replicas]
            index, source = max(places, key=suits)
            others = [it for it in states.pop(index).replicas if it != source]
            moves["orders", index] = [target, *others]
            load[source] -= 1
        self._admin.reassign_partitions(moves)
        self._settle(lambda: all(set(self._states()[i].isr) >= {target} for _, i in moves))
        moved = partitions(f"orders-{index}" for _, index in sorted(moves))
        old = "the old replicas" if len(moves) > 1 else "the old replica"
        return f"Broker {target} now has {moved}, in place of {old}."

    def _add_consumer(self) -> str:
        name = f"consumer-{len(self._consumers) + 1}"
        consumers = self._consumers
        consumers.append(self.sim.consumer(client_id=name, group_id="billing"))
        consumers[-1].subscribe("orders")
        self._settle(lambda: len({it.group_metadata().generation_id for it in consumers}) == 1)
        if len(consumers) > len(REPLICAS):
            return "A partition has only one reader in a group, so the fourth consumer stays idle."
        own = partitions(f"orders-{it.partition}" for it in consumers[-1].assignment())
        return f"The group has shared out the partitions again, and {name} reads {own}."

    # --- the cluster's state ---
    def _states(self) -> Mapping[int, Any]:
        """The replicas, the ISR and the leader of each partition."""
        return newest_metadata(self.sim.cluster_hosts()).topics["orders"]

    def _load(self) -> Counter[int]:
        return Counter(broker for state in self._states().values() for broker in state.replicas)

    def _is_dead(self, node_id: int) -> bool:
        return self._dead is not None and self._dead.node_id == node_id

    def _empty_brokers(self) -> list[SimulatedBroker]:
        load = self._load()
        return [it for it in self.sim.broker_hosts() if it.alive and not load[it.node_id]]

    def _is_at_rest(self) -> bool:
        """Whether all orders are read, and exactly the living replicas are in sync."""
        states = self._states().values()
        is_in_sync = all(
            (broker in state.isr) != self._is_dead(broker)
            for state in states
            for broker in state.replicas
        )
        owned = sum(len(consumer.positions()) for consumer in self._consumers)
        return is_in_sync and owned == len(states) and not self._unread

    def _settle(self, is_done: Callable[[], bool] = lambda: True) -> None:
        """Let time pass, while the consumers poll, until an act is done."""
        while True:
            self._unread -= sum(len(consumer.poll(0)) for consumer in self._consumers)
            has_settled = is_done() and self._is_at_rest()
            self.sim.run(POLL_MS)  # the last round lets all brokers hear of the last decision
            if has_settled:
                return
