"""What the consumers of other libraries have read. They record no polls, so their fetches must say.

      a response with 3, 4, 5 ─► the next fetch asks for 6      the program has got 3, 4 and 5

Not done: a program may get records after its last fetch. These are not counted.
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import NamedTuple

from minikafka.record.batch import batches
from minikafka.trace import Event
from minikafka.wire.messages.fetch import FetchRequest, FetchResponse
from minikafka.wire.topics import partitions_of


class Read(NamedTuple):
    offsets: range
    hides_aborted: bool


def inferred_reads(events: Iterable[tuple[int, Event]], clients: Container[str]) -> dict[int, Read]:
    """The reads of these clients, by the moment of the "position" event that shows each."""
    reads = {}
    positions: dict[tuple[str, str, int], int] = {}  # by client, topic and partition
    fetched: dict[tuple[str, str, int], int] = {}  # the end of the latest response
    hides_aborted: dict[str, bool] = {}
    for moment, (_, node, kind, _, what) in events:
        if node not in clients:
            continue
        body = getattr(what, "body", None)
        if isinstance(body, FetchRequest):
            hides_aborted[node] = bool(body.isolation_level)
        elif isinstance(body, FetchResponse) and kind == "delivered":
            for (topic, index), result in partitions_of(body).items():
                for _, header in batches(result.records or b""):
                    fetched[node, topic, index] = header.next_offset
        elif kind == "position":
            key, end = (node, what["topic"], what["partition"]), what["offset"]
            if positions.get(key, end) < end <= fetched.pop(key, 0):
                reads[moment] = Read(range(positions[key], end), hides_aborted[node])
            positions[key] = end
    return reads
