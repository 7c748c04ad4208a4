"""Measures the simulator's speed in events per second, with one broker, producers and consumers.

An event is a delivered message or a fired timer, including the program's timers. Its cost depends
on the work that it causes, so two workloads cover the extremes:

    arrivals   records arrive at random times, 40 per ms for each producer, with
               Kafka's default configs. That fills a batch to batch.size before linger.ms is
               up; consumers fetch batches, and poll every 10 ms. Most events are records that
               arrive, each triggered by a program timer.
    requests   every record is a separate request, and its acknowledgement causes the next
               one. Every event is a message, and includes the work of handling it.

Each workload runs twice: with messages passed as objects, and with messages encoded and decoded.
The best of several rounds is reported.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from typing import Any

from minikafka.engine.admin import NewTopic
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.producer import Producer
from minikafka.simulator.hardware import FREE
from minikafka.simulator.simulator import Simulator

PAIRS = 2
"""The number of partitions, each with a producer and a consumer."""
ARRIVALS_PER_MS = 40
POLL_MS = 10
IN_FLIGHT = 5
VALUE = b"x" * 100
TOPIC = "load"


def arrivals(sim: Simulator, producer: Producer, partition: int) -> None:
    """Send each record when it arrives. Each producer has its own Poisson process."""

    def send() -> None:
        producer.send(TOPIC, VALUE, partition=partition)

    sim.arrivals(ARRIVALS_PER_MS, send, f"arrivals/{partition}")


def requests(sim: Simulator, producer: Producer, partition: int) -> None:
    """Keep `IN_FLIGHT` records in flight, each in its own batch and request."""

    def send(_: object = None) -> None:
        producer.send(TOPIC, VALUE, partition=partition).add_callback(send)

    for _ in range(IN_FLIGHT):
        send()


Load = Callable[[Simulator, Producer, int], None]
LOADS: dict[str, tuple[Load, dict[str, Any]]] = {
    "arrivals": (arrivals, {}),
    "requests": (requests, {"linger_ms": 0}),
}
"""The load function and the producer configs for each workload."""


def world(load: str, bytes_on_wire: bool) -> Simulator:
    """A simulator under a load that continues for as long as the simulator runs."""
    send, configs = LOADS[load]
    sim = Simulator(seed=1, trace=False, bytes_on_wire=bytes_on_wire, hardware=FREE)
    sim.broker()
    sim.admin().create_topics([NewTopic(TOPIC, partitions=PAIRS)])
    for partition in range(PAIRS):
        consumer = sim.consumer(auto_offset_reset="earliest")
        consumer.assign([(TOPIC, partition)])
        _read(sim, consumer)
        producer = sim.producer(**configs)
        producer.partitions_for(TOPIC)
        send(sim, producer, partition)
    return sim


def _read(sim: Simulator, consumer: Consumer) -> None:
    consumer.poll()
    sim.call_later(POLL_MS, partial(_read, sim, consumer))


def measure(seconds: float = 2.0, rounds: int = 3) -> list[dict[str, Any]]:
    """Events and messages per second, best of `rounds`, for each workload and message mode."""
    rows: list[dict[str, Any]] = []
    for load in LOADS:
        for name, bytes_on_wire in (("objects", False), ("bytes", True)):
            events, messages = max(_rates(load, bytes_on_wire, seconds, rounds))
            rates = {"events_per_second": events, "messages_per_second": messages}
            rows.append({"world": load, "messages_as": name, **rates})
    return rows


def _rates(load: str, bytes_on_wire: bool, seconds: float, rounds: int) -> list[tuple[int, int]]:
    sim = world(load, bytes_on_wire)
    sim.run(50)
    rates = []
    for _ in range(rounds):
        events, messages, start = sim.count, sim._delivered, time.perf_counter()
        while (took := time.perf_counter() - start) < seconds:
            sim.run(50)
        counts = sim.count - events, sim._delivered - messages
        rates.append((round(counts[0] / took), round(counts[1] / took)))
    return rates
