"""No config makes a client spin: requests are counted per second of virtual time.

Each numeric config that allows 0 or 1 is set to that value, first alone and then with all the
others. The client then runs where it has to loop: with nothing to read, a missing topic or a
missing broker.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

import pytest

from minikafka.engine.admin import NewTopic
from minikafka.engine.admin.machine import CONTROLLER
from minikafka.engine.client.config import AdminConfig, ClientConfig
from minikafka.engine.config import ConfigError, ConfigType
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.producer.config import ProducerConfig
from minikafka.node import Request
from minikafka.simulator.simulator import Simulator
from minikafka.trace import Event
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_cluster import DescribeClusterRequest

SECONDS = 5
MOST_PER_SECOND = 220
"""Of one kind: every 10 ms on each of two connections, and some to begin with."""

NUMBERS = (ConfigType.INT, ConfigType.LONG)


def least(config: type[ClientConfig]) -> list[dict[str, int]]:
    """Each numeric client config set to 0 and to 1, where allowed."""
    found = []
    for key in config.TABLE:
        for value in (0, 1) if key.type in NUMBERS else ():
            try:
                config.of({"bootstrap.servers": "b:1", key.name: value})
            except ConfigError:
                continue
            found.append({key.snake: value})
    return found


def all_at_once(config: type[ClientConfig], value: int) -> dict[str, int]:
    """All of these values together, except those that would stop a client from working at all."""
    needed = ("timeout", "max_block", "buffer_memory", "max_request_size", "retries", "num_samples")
    return {
        name: given
        for configs in least(config)
        for name, given in configs.items()
        if given == value and not any(word in name for word in needed)
    }


def nothing_happens(sim: Simulator) -> None:
    pass


def the_topic_goes(sim: Simulator) -> None:
    sim.admin().delete_topics(["t"])


def the_broker_goes(sim: Simulator) -> None:
    sim.broker_hosts()[0].crash()


def watch(sim: Simulator, client: str, happens: Callable[[Simulator], None]) -> None:
    """Count a client's requests while it loops. Fails long before a run would hang."""
    assert sim.trace is not None
    sent = Counter[str]()

    def count(number: int, event: Event) -> None:
        if event.node == client and event.kind == "sent" and isinstance(event.what, Request):
            name = event.what.body.NAME
            sent[name] += 1
            assert sent[name] <= MOST_PER_SECOND * SECONDS, f"{name}: too many in {SECONDS} s"

    happens(sim)
    sim.trace.listeners.append(count)
    fired = sim._fired
    sim.run(SECONDS * 1_000)
    assert sim._fired - fired <= 3 * MOST_PER_SECOND * SECONDS, "a timer spins"
    sim.trace.listeners.clear()


EVENTS = pytest.mark.parametrize("happens", [nothing_happens, the_topic_goes, the_broker_goes])


def world() -> Simulator:
    sim = Simulator(seed=3)
    sim.broker(auto_create_topics_enable=False)
    sim.admin().create_topics([NewTopic("t")])
    return sim


@pytest.mark.slow
@EVENTS
@pytest.mark.parametrize(
    "configs",
    [*least(ConsumerConfig), all_at_once(ConsumerConfig, 0), all_at_once(ConsumerConfig, 1)],
    ids=str,
)
def test_a_consumer_does_not_spin(
    configs: dict[str, int], happens: Callable[[Simulator], None]
) -> None:
    sim = world()
    for reset in ("latest", "by_duration:PT1M"):
        consumer = sim.consumer(client_id=reset, auto_offset_reset=reset, **configs)
        consumer.assign([("t", 0)])
        consumer.poll()
    sim.run(100)
    watch(sim, "latest", happens)
    watch(sim, "by_duration:PT1M", nothing_happens)


@EVENTS
@pytest.mark.parametrize(
    "configs",
    [*least(ProducerConfig), all_at_once(ProducerConfig, 0), all_at_once(ProducerConfig, 1)],
    ids=str,
)
def test_a_producer_does_not_spin(
    configs: dict[str, int], happens: Callable[[Simulator], None]
) -> None:
    sim = world()
    producer = sim.producer(client_id="p", **configs)
    producer._node.metadata.want("t")
    sim.run(1_000)

    def send_and(sim: Simulator) -> None:
        happens(sim)
        if producer._node.knows("t", None) and configs.get("max_request_size", 9) > 1:
            producer.send("t", b"x" * 10)

    watch(sim, "p", send_and)


def never_ready(answer: object) -> None:
    raise KafkaError(ErrorCode.NOT_CONTROLLER)


@EVENTS
@pytest.mark.parametrize(
    "configs",
    [*least(AdminConfig), all_at_once(AdminConfig, 0), all_at_once(AdminConfig, 1)],
    ids=str,
)
def test_an_admin_does_not_spin(
    configs: dict[str, int], happens: Callable[[Simulator], None]
) -> None:
    sim = world()
    admin = sim.admin(client_id="a", **configs)

    def ask_and(sim: Simulator) -> None:
        happens(sim)
        with admin._entered() as now:
            admin._node.add(CONTROLLER, DescribeClusterRequest(), never_ready, now + 60_000_000)

    watch(sim, "a", ask_and)
