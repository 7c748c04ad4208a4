"""Measure what `sim.listen()` costs, with confluent-kafka and three simulated brokers.

    python tools/listening_speed.py
    python tools/listening_speed.py frames    the frames of a live `Cluster`; it takes ten minutes

Each record has 100 bytes and three replicas, and the producer waits for all of them.
"""

from __future__ import annotations

import sys
import time
from statistics import median

from confluent_kafka import Consumer, Producer

import minikafka as mk
from minikafka.viz import Cluster

VALUE = bytes(100)
ROUND_TRIPS = 500
RECORDS = 80_000
IDLE_S = 10
RECORDS_PER_S = 100
MINUTES = 1, 10
FRAMES = 40


def added_delay_ms(sim: mk.Simulator, producer: Producer) -> float:
    """The time of a write, without what the simulated network and brokers take."""
    took_ms = []
    for _ in range(ROUND_TRIPS):
        began = time.perf_counter()
        producer.produce("orders", VALUE)
        producer.flush()
        took_ms.append(1_000 * (time.perf_counter() - began))
    simulated_ms = [row["acknowledged_ms"] - row["left_ms"] for row in sim.records()]
    return float(median(took_ms) - median(simulated_ms))


def records_per_second(producer: Producer, consumer: Consumer, chunk: int) -> float:
    """Write records in batches of up to `chunk`, until the consumer has read them all."""
    began = time.perf_counter()
    for _ in range(RECORDS // chunk):
        for _ in range(chunk):
            producer.produce("orders", VALUE)
        producer.flush()
    read(consumer, RECORDS)
    return RECORDS / (time.perf_counter() - began)


def read(consumer: Consumer, count: int) -> None:
    while count:
        count -= len(consumer.consume(min(count, 10_000)))


class TimedCluster(Cluster):
    """Notes the CPU time of each frame, from the snapshot to the message for the browser."""

    def __init__(self, sim: mk.Simulator) -> None:
        self.took_ms: list[float] = []
        super().__init__(sim)

    def _show_present(self) -> bool:
        began = time.thread_time()
        is_live = super()._show_present()
        self.took_ms.append(1_000 * (time.thread_time() - began))
        return is_live


def print_frame_costs(sim: mk.Simulator, producer: Producer, consumer: Consumer) -> None:
    view = TimedCluster(sim)
    consumer.subscribe(["orders"])
    began = time.perf_counter()
    sent = 0
    for minute in MINUTES:
        while sent < minute * 60 * RECORDS_PER_S:
            producer.produce("orders", VALUE, key=str(sent))
            sent += 1
            consumer.consume(RECORDS_PER_S, timeout=0)
            time.sleep(max(0, began + sent / RECORDS_PER_S - time.perf_counter()))
        latest = view.took_ms[-FRAMES:]
        events = f"{len(sim.trace or ()):,} events"
        print(f"minute {minute}, {events}: {median(latest):.1f} ms, at most {max(latest):.1f} ms")


def main() -> None:
    has_view = sys.argv[1:] == ["frames"]
    sim = mk.Simulator(seed=7)
    sim.cluster(brokers=3, default_replication_factor=3, num_partitions=3 if has_view else 1)
    with sim.listen() as kafka:
        configs = {"bootstrap.servers": kafka.bootstrap_servers}
        reading = {"group.id": "billing", "auto.offset.reset": "earliest"}
        with Producer(configs) as producer, Consumer(configs | reading) as consumer:
            if has_view:
                producer.list_topics("orders")  # this creates it
                print_frame_costs(sim, producer, consumer)
                return
            print(f"added delay: {added_delay_ms(sim, producer):.1f} ms")
            consumer.subscribe(["orders"])
            read(consumer, ROUND_TRIPS)
            began = time.process_time()
            time.sleep(IDLE_S)
            print(f"idle: {100 * (time.process_time() - began) / IDLE_S:.1f} % of a core")
            for chunk in 100, 10_000:
                speed = records_per_second(producer, consumer, chunk)
                print(f"batches of {chunk:,}: {speed:,.0f} records a second")


if __name__ == "__main__":
    main()
