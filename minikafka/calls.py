"""What a program has asked of its clients: the entries of `Trace.calls`.

      kind          when                                  fields
      configure     a producer or a consumer starts       its settings, such as `linger_ms`
      send          a record is added to a batch          topic, partition, key, value, began
      send_blocked  the engine's `send` begins to wait    the same, and reason: metadata or memory
      send_failed   `send` raises a KafkaError            the same, and error: the code's name
      flush         a producer begins to flush
      poll          the program gets a partition's        topic, partition, first_offset,
                    records                               last_offset, records

`began` is the time of the call, which is earlier than the entry's if the call has blocked. A record
that is in no batch has the partition None. A loop over a consumer makes one "poll" for each record.

A producer's batches take a partition's records in order. The counts in its "batch_closed" events
therefore say which batch a record is in. The requests have the whole records, so an entry keeps
only both ends of a long key or value.

Only minikafka's own clients record calls. A client without a "configure" entry has none.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import fields
from functools import wraps
from inspect import getattr_static, signature
from typing import Any

from minikafka.node import Node
from minikafka.wire.errors import KafkaError

END_BYTES = 64


def ends_of(data: bytes | None) -> bytes | None:
    """Short data itself, or both ends of long data. It is not cut inside a UTF-8 character."""
    if data is None:
        return None
    if len(data) <= 3 * END_BYTES:
        return bytes(data)
    head_end = _character_start(data, END_BYTES)
    tail_start = _character_start(data, len(data) - END_BYTES)
    return b"".join((data[:head_end], "…".encode(), data[tail_start:]))


def _character_start(data: bytes, at: int) -> int:
    for start in range(at, at - 4, -1):
        if data[start] & 0xC0 != 0x80:
            return start
    return at


def send_fields(
    topic: str, partition: int | None, key: bytes | None, value: bytes | None, began: int
) -> dict[str, Any]:
    key, value = ends_of(key), ends_of(value)
    return {"topic": topic, "partition": partition, "key": key, "value": value, "began": began}


def record_poll(node: Node, topic: str, partition: int, records: Sequence[Any]) -> None:
    if node.trace is not None:
        place = {"topic": topic, "partition": partition}
        offsets = {"first_offset": records[0].offset, "last_offset": records[-1].offset}
        node.trace.add_call(node.name, "poll", {**place, **offsets, "records": len(records)})


def record_calls(client: Any) -> None:
    """Record the settings of a tiny client, and each `send` or `poll`, if its node has a trace.

    Learners write these two methods themselves, so they are wrapped instead of changed.
    """
    node = client.node
    if node.trace is None:
        return
    values = {field.name: getattr(client, field.name, None) for field in fields(client)}
    settings = {
        name: value
        for name, value in values.items()  # other text may be a password that a learner has added
        if isinstance(value, int | float) or name in ("client_id", "group_id", "auto_offset_reset")
    }
    node.trace.add_call(node.name, "configure", settings)
    if hasattr(client, "partition_for") and len(signature(client.send).parameters) == 2:
        _record_sends(client)
    if hasattr(client, "poll"):
        _record_polls(client)


def _method(client: Any, name: str) -> Any:
    """The method that the client's class has now. It may be a static method or a class method."""
    found = getattr_static(type(client), name)
    return found.__get__(client, type(client)) if hasattr(found, "__get__") else found


def _as_bytes(given: object) -> bytes | None:
    """A subclass's `send` may take any object, and serialize it. The entry then has its text."""
    if isinstance(given, bytes | bytearray | memoryview):
        return bytes(given)
    return None if given is None else str(given).encode(errors="replace")


def _record_sends(client: Any) -> None:
    trace, name = client.node.trace, client.node.name
    parameters = [*signature(client.send).parameters]
    value_name, key_name = sorted(parameters, key=lambda name: name == "key")
    chosen: dict[str, int] = {}

    @wraps(client.partition_for)
    def partition_for(*arguments: Any, **named: Any) -> int:
        chosen["after"] = len(trace) - 1  # the batch may leave before `send` returns
        chosen["index"] = _method(client, "partition_for")(*arguments, **named)
        return chosen["index"]

    @wraps(client.send)
    def send(*arguments: Any, **named: Any) -> Any:
        given = dict(zip(parameters, arguments, strict=False), **named)
        key = _as_bytes(given.get(key_name, named.get("key")))
        value = _as_bytes(given.get(value_name, named.get("value")))
        what = send_fields(client.topic, None, key, value, trace.now)
        try:
            result = _method(client, "send")(*arguments, **named)
        except (KafkaError, TimeoutError) as error:
            code = error.code.name if isinstance(error, KafkaError) else "REQUEST_TIMED_OUT"
            trace.add_call(name, "send_failed", {**what, "error": code})
            raise
        if chosen:
            what["partition"] = chosen.pop("index")
            trace.add_call(name, "send", what, chosen.pop("after"))
        return result

    @wraps(client.flush)
    def flush(*arguments: Any, **named: Any) -> Any:
        trace.add_call(name, "flush", {})
        return _method(client, "flush")(*arguments, **named)

    client.flush = flush
    client.partition_for = partition_for
    client.send = send


def _record_polls(client: Any) -> None:
    @wraps(client.poll)
    def poll(*arguments: Any, **named: Any) -> Any:
        polled = _method(client, "poll")(*arguments, **named)
        for index, records in polled.items() if isinstance(polled, dict) else ():
            # A wrong `poll` must fail in its own check, and not here.
            if isinstance(records, list) and records and hasattr(records[0], "offset"):
                record_poll(client.node, client.topic, index, records)
        return polled

    client.poll = poll
