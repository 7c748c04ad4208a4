"""What a program has asked of its clients: the entries of `Trace.calls`.

      kind          when                                  fields
      configure     a producer or a consumer starts       its settings, such as `linger_ms`
      send          a record is added to a batch          topic, partition, key, value, began
      send_blocked  the engine's `send` begins to wait    the same, and reason: metadata or memory
      send_failed   `send` raises a KafkaError            the same, and error: the code's name
      flush         a producer begins to flush
      poll          the program gets a partition's        topic, partition, first_offset,
                    records                               last_offset, records, offsets, group

`began` is the time of the call, which is earlier than the entry's if the call has blocked. A record
that is in no batch has the partition None. A loop over a consumer makes one "poll" for each record.

A "send" names its `batch`, as the producer's events do: by the id of the batch's first event. All
entries of a send that has blocked have the same `ticket`. For `arrival`, see `Trace.arrival`.

Only minikafka's own clients record calls. A client without a "configure" entry has none.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.node import Node
from minikafka.trace import Trace


def send_fields(trace: Trace, topic: str, key: bytes | None, value: bytes | None) -> dict[str, Any]:
    """The fields of a `send` that begins now."""
    return {
        "topic": topic,
        "partition": None,
        "key": key if key is None else bytes(key),
        "value": value if value is None else bytes(value),
        "began": trace.now,
        "arrival": trace.arrival,
    }


def record_poll(
    node: Node, topic: str, partition: int, records: Sequence[Any], **known: object
) -> None:
    """A consumer knows its `group`, and perhaps the event in which the records were `fetched`."""
    if node.trace is not None:
        offsets = [record.offset for record in records]
        what = {"topic": topic, "partition": partition, "offsets": offsets, **known}
        what.update(first_offset=offsets[0], last_offset=offsets[-1], records=len(offsets))
        node.trace.add_call(node.name, "poll", what)
