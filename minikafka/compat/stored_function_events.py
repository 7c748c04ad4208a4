"""Keeps the pictures true when a stored function emits a wrong event.

Three exercises report what they do in an event, and the pictures believe it. `check` refuses a
function whose event is wrong, but earlier versions have accepted some. Such a function still runs
in `my_kafka()`. After each call, its event gets the right fields, or is added if it is missing.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import wraps
from typing import Any

from minikafka.node import Node
from minikafka.record.batch import read_header
from minikafka.tiny.tasks import NOBODY

Report = tuple[Node, str, dict[str, Any]]
"""The node, the kind and the fields of an event."""


def _append(log: Any, batch: bytes) -> Report:
    header = read_header(batch)
    fields = {
        "topic": log.topic,
        "partition": log.index,
        "base_offset": header.base_offset,
        "last_offset": header.last_offset,
        "size_bytes": len(batch),
        "leader_epoch": header.partition_leader_epoch,
    }
    return log.node, "append", fields


def _seal(producer: Any, batch: Any) -> Report | None:
    if batch.is_closed:
        return None
    fields = {
        "topic": producer.topic,
        "partition": batch.index,
        "records": batch.count,
        "size_bytes": batch.estimated_size_bytes,
        "reason": "linger",
    }
    return producer.node, "batch_closed", fields


def _enter(raft: Any, role: str, epoch: int, leader: int = NOBODY, vote: object = None) -> Report:
    return raft.broker, "quorum_role", {"role": role, "epoch": epoch, "leader": leader}


REPORTS: dict[str, Callable[..., Report | None]] = {
    "Log.append": _append,
    "Producer.seal": _seal,
    "Raft.enter": _enter,
}
"""For each of these functions, the event that a call with the same arguments must emit."""


@contextmanager
def _correcting(node: Node, kind: str, fields: dict[str, Any]) -> Iterator[None]:
    if node.trace is None:
        yield
        return
    first = len(node.trace)
    yield
    emitted = [event for event in node.trace.events[first:] if event.kind == kind]
    for event in emitted:
        event.what.update(fields)
    if not emitted:
        node.emit(kind, **fields)


def correct_event(owner: type, name: str) -> None:
    """Wrap a method of `owner`, such as "Log.append", so that its event is right."""
    method = name.partition(".")[2]
    function = getattr(owner, method)

    @wraps(function)
    def call(*values: Any, **named: Any) -> Any:
        report = REPORTS[name](*values, **named)
        with _correcting(*report) if report else nullcontext():
            return function(*values, **named)

    setattr(owner, method, call)
