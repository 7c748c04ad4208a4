"""Measures how long the broker takes to find and read a random offset in a log.

librdkafka prefetches, so it cannot time a single fetch. This benchmark sends one request at a time
on one socket. It requests a single batch and checks that the right one arrives.
"""

from __future__ import annotations

import time
from random import Random

from bench.bare_connection import Line
from minikafka.record.batch import read_header
from minikafka.wire.messages.fetch import FetchPartition, FetchRequest, FetchTopic

VERSION = 12  # the last version that identifies topics by name


def reads(address: str, topic: str, count: int, seed: int) -> list[float]:
    """How long each of `count` fetches took, in ms, sorted. Run it with `apart`."""
    random, taken_ms = Random(seed), []
    with Line(address) as line:
        end = line.end_offset(topic)
        for _ in range(count):
            offset = random.randrange(end)
            request = one_batch(topic, offset)
            started = time.perf_counter()
            response, _ = line.ask(request, VERSION)
            taken_ms.append(1000 * (time.perf_counter() - started))
            header = read_header(bytes(response.body.responses[0].partitions[0].records))
            if not header.base_offset <= offset <= header.last_offset:
                raise RuntimeError(f"requested offset {offset}, but received {header}")
    return sorted(taken_ms)


def one_batch(topic: str, offset: int) -> FetchRequest:
    """A request for the batch at this offset. The first batch is sent despite the size limit."""
    partition = FetchPartition(partition=0, fetch_offset=offset, partition_max_bytes=1)
    wanted = FetchTopic(topic=topic, partitions=[partition])
    return FetchRequest(max_wait_ms=0, min_bytes=0, topics=[wanted])
