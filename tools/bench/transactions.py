"""Compares transactions on our broker and on Apache Kafka, in one run.

librdkafka commits one transaction after another, each with 1, 10 or 100 records of 100 bytes for
one partition. It uses the protocol from before KIP-890, so a transaction takes three requests:
AddPartitionsToTxn, Produce and EndTxn. The brokers take turns as in `broker.py`.

While Apache Kafka writes a producer's markers, it answers that producer's next AddPartitionsToTxn
with CONCURRENT_TRANSACTIONS, and the client backs off. That pause dominates with one producer. With
several that take turns, the markers are written before a producer begins again.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from itertools import product
from typing import Any

from bench import broker
from bench.broker import Figures
from bench.child_process import apart
from bench.servers import side_by_side, topic
from bench.stopwatch import Watch
from bench.turns import in_turn

SIZES = (1, 10, 100)
PRODUCERS = 8
MEASURES = {
    **{f"rate_1_{size}": f"1 producer, size {size}, per s" for size in SIZES},
    **{f"rate_{PRODUCERS}_{size}": f"{PRODUCERS} in turn, size {size}, per s" for size in SIZES},
    **{f"cpu_{PRODUCERS}_{size}_us": f"the same, size {size}, broker's CPU µs" for size in SIZES},
}


@dataclass(frozen=True, slots=True)
class Plan:
    """Each round measures each size for `seconds`. The first `warm_rounds` are discarded."""

    rounds: int = 5
    beside_apache: bool = True
    seconds: float = 1.5
    warm_rounds: int = 3

    @property
    def step_count(self) -> int:
        """How many times `advance` is called."""
        return (self.warm_rounds + self.rounds) * (1 + self.beside_apache)


def run(plan: Plan, advance: Callable[[], object]) -> dict[str, Any]:
    """Run the benchmark. Raises Unavailable if it needs Java or Maven and they are missing."""
    with side_by_side(plan.beside_apache) as servers:
        rounds: dict[str, list[Figures]] = {name: [] for name in servers}
        for number, name in in_turn(plan.warm_rounds + plan.rounds, servers):
            server = servers[name]
            with topic(server, f"round-{number}") as created:
                figures = apart(measure, server.address, created, server.pid, plan.seconds)
            if number >= plan.warm_rounds:
                rounds[name].append(figures)
            advance()
    return broker.summary(plan, rounds, {}, MEASURES)


def measure(address: str, name: str, pid: int, seconds: float) -> Figures:
    """Measure each size. `name` is the topic, and `pid` is the broker's process."""
    from confluent_kafka import Producer

    configs = {"bootstrap.servers": address, "log_level": 0}
    producers = [Producer({**configs, "transactional.id": f"id-{n}"}) for n in range(PRODUCERS)]
    figures, value = {}, bytes(100)

    def commit(producer: Producer, size: int) -> None:
        producer.begin_transaction()
        for _ in range(size):
            producer.produce(name, value)
        producer.commit_transaction()

    for producer in producers:
        producer.init_transactions()
        producer.list_topics(name)
        commit(producer, 1)
    for used, size in product((1, PRODUCERS), SIZES):
        count, end = 0, time.perf_counter() + seconds
        with Watch(pid) as watch:
            while time.perf_counter() < end:
                commit(producers[count % used], size)
                count += 1
        figures[f"rate_{used}_{size}"] = count / watch.wall_s
        figures[f"cpu_{used}_{size}_us"] = 1e6 * watch.cpu_s / count
    return figures


def report(results: dict[str, Any]) -> str:
    return broker.report(results, MEASURES)
