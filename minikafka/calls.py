"""Makes the tiny clients record their calls in the trace (call_entries.py)."""

from __future__ import annotations

from collections import defaultdict, deque
from dataclasses import fields
from functools import wraps
from inspect import getattr_static, signature
from typing import Any

from minikafka.call_entries import record_poll, send_fields
from minikafka.node import MS, NEVER
from minikafka.wire.errors import KafkaError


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


def _name_batches(client: Any) -> dict[int, int]:
    """Let a tiny producer name its batches, and say why they leave. Returns the newest ones.

    It fills a partition's newest batch, and sends only the oldest one.
    """
    node = client.node
    newest: dict[int, int] = {}
    queues: dict[int, deque[int]] = defaultdict(deque)
    first_request_at = NEVER

    def emit(kind: str, index: int, **fields: object) -> None:
        if kind == "batch_opened":
            newest[index] = node.trace.next_id
            queues[index].append(newest[index])
        if kind.startswith("batch_") and queues[index]:
            is_oldest = kind == "batch_acknowledged"
            fields["batch"] = queues[index].popleft() if is_oldest else newest[index]
        _method(client, "emit")(kind, index, **fields)

    @wraps(client.seal)
    def seal(batch: Any) -> Any:
        nonlocal first_request_at
        first_request_at = min(first_request_at, node.now)
        has_waited = client.producer_id >= 0 and node.now == first_request_at  # it asks only then
        if batch.is_closed:
            reason = None  # its event has said why
        elif node.now >= batch.opened_at + client.linger_ms * MS:
            reason = "linger"
        else:
            reason = "flush" if client.is_flushing else "request"
        data = _method(client, "seal")(batch)
        if queues[batch.index]:
            why = {"reason": reason, "waited_for": "producer id" if has_waited else None}
            node.add_report("batch_sent", batch=queues[batch.index][0], data=data, **why)
        return data

    client.emit = emit
    client.seal = seal
    return newest


def _record_sends(client: Any) -> None:
    trace, name = client.node.trace, client.node.name
    parameters = [*signature(client.send).parameters]
    value_name, key_name = sorted(parameters, key=lambda name: name == "key")
    chosen: dict[str, int] = {}
    newest = _name_batches(client)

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
        what = send_fields(trace, client.topic, key, value)
        try:
            result = _method(client, "send")(*arguments, **named)
        except (KafkaError, TimeoutError) as error:
            code = error.code.name if isinstance(error, KafkaError) else "REQUEST_TIMED_OUT"
            trace.add_call(name, "send_failed", {**what, "error": code})
            raise
        if chosen:
            what["partition"] = chosen.pop("index")
            what["batch"] = newest.get(what["partition"])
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
            if not isinstance(records, list):
                continue
            if records and all(hasattr(record, "offset") for record in records):
                group = getattr(client, "group_id", None) or None
                record_poll(client.node, client.topic, index, records, group=group)
        return polled

    client.poll = poll
