"""A librdkafka workload that sends equal-sized batches to many partitions.

      one round of batches       p0 ████  p1 ████  p2 ████  …      64 records each, repeatedly

The benchmark tests whether the cost of a batch depends on the number of partitions, so the batch
size must stay constant. librdkafka builds batches from each partition's queue. The workload
enqueues whole batches, `batch.num.messages` sets their size, and a long `linger.ms` prevents early
sends, so every batch is full.

`apart` runs these functions. `pid` identifies the broker, whose CPU time is measured.
"""

from __future__ import annotations

from bench.load import CONSUMER, LARGE_FETCHES, PRODUCER, Client, copies
from bench.stopwatch import Watch

BATCH_RECORDS = 64
VALUE = b"x" * 1024
BATCH_BYTES = BATCH_RECORDS * len(VALUE)
EQUAL_BATCHES = {
    "acks": "all",
    "batch.num.messages": str(BATCH_RECORDS),
    "batch.size": "1000000",
    "linger.ms": "60000",
    "queue.buffering.max.messages": "200000",
}
EQUAL_FETCHES = {**LARGE_FETCHES, "fetch.message.max.bytes": LARGE_FETCHES["fetch.max.bytes"]}
"""Lets one partition fill a response as much as many partitions can. librdkafka has one fetch in
flight, and a larger response delays its next fetch more.
"""
Figures = dict[str, float]


def produce(address: str, topic: str, partition_count: int, batch_count: int, pid: int) -> Figures:
    """Payload MB/s and the broker's CPU ms per MB, from the first batch to the last ack.

    One warm-up batch per partition finds the leaders and opens the connections. Raises RuntimeError
    unless all records reach the log.
    """
    client, batch = Client(PRODUCER, address, topic, EQUAL_BATCHES), copies(VALUE, BATCH_RECORDS)
    partitions = range(partition_count)
    before = sum(client.end_offset(partition) for partition in partitions)
    for partition in partitions:
        client.enqueue(batch, BATCH_RECORDS, partition)
    client.flush()
    with Watch(pid) as watch:
        for number in range(batch_count):
            client.enqueue(batch, BATCH_RECORDS, number % partition_count)
        client.flush()
    added = sum(client.end_offset(partition) for partition in partitions) - before
    client.close()
    if added != (batch_count + partition_count) * BATCH_RECORDS:
        raise RuntimeError(
            f"sent {batch_count} + {partition_count} batches; {added} records arrived"
        )
    return rates(batch_count * BATCH_BYTES, watch)


def consume(
    address: str, topic: str, configs: dict[str, str], starts: list[int], count: int, pid: int
) -> Figures:
    """MB/s and CPU ms per MB when `count` records are read starting at these offsets."""
    client = Client(CONSUMER, address, topic, configs)
    client.end_offset()
    with Watch(pid) as watch:
        got = client.consume_all(starts, count)
    client.close()
    return rates(got * len(VALUE), watch)


def rates(size_bytes: int, watch: Watch) -> Figures:
    megabytes = size_bytes / 1e6
    return {"mb_s": megabytes / watch.wall_s, "cpu_ms_mb": 1000 * watch.cpu_s / megabytes}
