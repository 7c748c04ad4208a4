"""Unmodified clients against our broker and Apache Kafka: with every codec, each client reads
back the records that any other sent, unchanged and in order.
"""

from __future__ import annotations

import pytest

from bench.servers import Server

from .clients import CLIENTS, Client, Sent
from .conftest import ours_first
from .listening import first_segment

pytestmark = ours_first

CODECS = {"none": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}

by_name = pytest.mark.parametrize("kind", CLIENTS, ids=lambda kind: kind.name)


def codecs_in(batches: bytes) -> set[int]:
    """The codec of each batch: bits 0..2 of the attributes."""
    position, found = 0, set()
    while position < len(batches):
        found.add(batches[position + 22] & 7)
        position += 12 + int.from_bytes(batches[position + 8 : position + 12], "big")
    return found


@pytest.mark.sample(where=lambda codec: codec in ("none", "zstd"))
@pytest.mark.parametrize("codec", CODECS)
def test_everybody_reads_what_everybody_has_sent(server: Server, codec: str) -> None:
    if codec == "lz4":
        pytest.importorskip("lz4")  # for kafka-python
    topic = f"codec-{codec}"
    clients = [kind(server.address) for kind in CLIENTS if kind.is_here()]
    clients[-1].create_topic(topic)
    sent: list[Sent] = []
    for client in clients:
        before = len(first_segment(server, f"{topic}-0"))
        client.produce(topic, codec)
        appended = first_segment(server, f"{topic}-0")[before:]
        # A batch that compression would not make smaller may stay as it is.
        assert CODECS[codec] in codecs_in(appended) <= {0, CODECS[codec]}
        sent += client.records
    first, *others = [client.consume(topic, len(sent)) for client in clients]
    expected = [
        record if record.timestamp_ms else record._replace(timestamp_ms=found.timestamp_ms)
        for record, found in zip(sent, first, strict=True)
    ]
    for client, read in zip(clients, [first, *others], strict=True):
        assert read == expected, client.name


@by_name
def test_offsets_are_found_by_time(server: Server, kind: type[Client]) -> None:
    topic = f"times-{kind.name}"
    client = kind(server.address)
    client.create_topic(topic)
    client.produce(topic, "none")
    times = [record.timestamp_ms or 0 for record in client.consume(topic, len(client.records))]
    for wanted in (min(times) - 1, times[2], times[3] + 1, max(times), max(times) + 1):
        first = next((offset for offset, time in enumerate(times) if time >= wanted), None)
        assert client.offset_for_time(topic, wanted) == first, f"first at or after {wanted}"
