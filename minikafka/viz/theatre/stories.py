"""The built-in stories, which `Theatre` and `search` know by name."""

from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.simulator.replay.stories import Story
from minikafka.simulator.simulator import Simulator
from minikafka.viz.kit.shortened_timeouts import shortens

SHOP: dict[str, Any] = {"client_id": "shop", "metadata_recovery_strategy": "none"}
"""If a reader kills all brokers, the orders wait in the producer, and `send` does not raise."""


@shortens({"request_timeout_ms": 3_000})
def failover(sim: Simulator) -> None:
    """A shop writes orders to three brokers, and billing reads them. Break something."""
    sim.cluster(brokers=3, group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
    sim.admin().create_topics([NewTopic("orders", replicas=[[3, 1, 2], [1, 2, 3]])])
    shop = sim.producer(request_timeout_ms=3_000, **SHOP)
    billing = sim.consumer(
        client_id="billing",
        group_id="billing",
        auto_offset_reset="earliest",
        request_timeout_ms=3_000,
    )
    billing.subscribe("orders")
    sold = iter(range(1 << 30))
    sim.arrivals(0.006, lambda: shop.send("orders", b"tea", key=b"%d" % (next(sold) % 5)))

    def read() -> None:
        billing.poll()
        sim.call_later(50, read)

    read()
    sim.run(12_000)


def kafka_failover(sim: Simulator) -> None:
    """The shop with one partition, and with no timeout shortened."""
    sim.cluster(brokers=3)
    sim.admin().create_topics([NewTopic("orders", replicas=[[3, 1, 2]])])
    shop = sim.producer(**SHOP)
    billing = sim.consumer(client_id="billing", auto_offset_reset="earliest")
    billing.assign([("orders", 0)])
    sim.arrivals(0.004, lambda: shop.send("orders", b"tea"))
    sim.arrivals(0.02, billing.poll)
    sim.run(20_000)


def election(sim: Simulator) -> None:
    """Three nodes without clients."""
    sim.cluster(brokers=3)
    sim.run(25_000)


STORIES: dict[str, Story] = {each.__name__: each for each in (failover, kafka_failover, election)}


def find(name: str) -> Story:
    """The built-in story with this name. Raises ValueError."""
    if name not in STORIES:
        raise ValueError(f"no story {name!r}; pass a function, or one of {', '.join(STORIES)}")
    return STORIES[name]
