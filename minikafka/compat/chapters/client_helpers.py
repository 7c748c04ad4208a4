"""Measurements that readers' copies of earlier chapters import."""

from __future__ import annotations

from typing import Any

import minikafka as mk
from minikafka.compat.chapters.librdkafka import has_librdkafka
from minikafka.viz.instruments.microscope.timeline import Arrivals, look, settings_of
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest


def librdkafka_partitions(keys: list[bytes], count: int, **configs: str) -> list[int] | None:
    """Where librdkafka sends these keys in a topic with `count` partitions. None without it."""
    if not has_librdkafka(otherwise="It uses the result of an earlier run."):
        return None
    import confluent_kafka

    sent: list[Any] = []
    with mk.local_broker() as broker, mk.Admin(str(broker.address)) as admin:
        admin.create_topics([mk.NewTopic("orders", count)])
        shop = confluent_kafka.Producer(
            {"bootstrap.servers": broker.address, **configs}, log_level=0
        )
        for key in keys:
            shop.produce("orders", b"tea", key, on_delivery=lambda _, each: sent.append(each))
        shop.flush(10)
    found = {each.key(): each.partition() for each in sent}
    return [found[key] for key in keys]


def measure(per_ms: float, record_bytes: int = 100, **configs: Any) -> dict[str, dict[str, float]]:
    """What the producer and the consumer do with 100 ms of records. `configs` are a Microscope's.

    Latencies are from a record's arrival to its acknowledgement, and to the poll that returns it.
    """
    run = look(settings_of(configs), Arrivals(per_ms, record_bytes), seed=7).measured()
    sent, read = ({"p50 ms": round(each.p50, 1), "p99 ms": round(each.p99, 1)}
                  for each in (run.acknowledged, run.polled))  # fmt: skip
    producer = {"records": run.records, "requests": run.requests, "bytes": run.sent_bytes}
    return {"producer": producer | sent, "consumer": {"fetches": run.fetches} | read}


def count_fetches(sim: mk.Simulator) -> int:
    """How many fetches have been sent in this simulation."""
    return _count_sent(sim, FetchRequest)


def count_requests(sim: mk.Simulator) -> int:
    """How many requests with records the producers of this simulation have sent."""
    return _count_sent(sim, ProduceRequest)


def _count_sent(sim: mk.Simulator, kind: type) -> int:
    if sim.trace is None:
        raise ValueError(f"{sim!r} has no trace; create it with trace=True")
    return sum(isinstance(event.what.body, kind) for event in sim.trace.of("sent"))
