"""What earlier chapters read from a broker's disk and from a run's trace."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Any

from minikafka.record.batch import HEADER_BYTES
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.simulator import Simulator
from minikafka.wire.messages.metadata_records import decode_record


def folder(broker: SimulatedBroker, partition: str) -> dict[str, int]:
    """The files of a partition such as "orders-0", with their sizes in bytes."""
    files = broker.files
    return {name: len(files.read(f"{partition}/{name}")) for name in files.list(partition)}


def offsets(broker: SimulatedBroker, topic: str) -> dict[str, int]:
    """The "start", "end" and "high watermark" of this broker's log of a topic's only partition."""
    (log,) = [each for each in broker.statistics().partitions if each.topic == topic]
    ends = {"start": log.log_start_offset, "end": log.log_end_offset}
    return ends | {"high watermark": log.high_watermark}


def bytes_to_find(broker: SimulatedBroker, partition: str, offset: int) -> int:
    """The bytes of index entries and batch headers that a search for an offset reads at most.

    `SegmentBrowser` counts them too, but needs JavaScript for that.
    """
    bases = [int(name[:-4]) for name in folder(broker, partition) if name.endswith(".log")]
    base = max(each for each in bases if each <= offset)
    log, index = (broker.files.read(f"{partition}/{base:020}.{end}") for end in ("log", "index"))
    entries = [*struct.iter_unpack(">ii", index)]
    position = max((at for last, at in entries if base + last <= offset), default=0)
    read, end = 8 * len(entries).bit_length(), base
    while end <= offset:
        first, length, last_delta = struct.unpack_from(">qi11xi", log, position)
        read, position, end = read + HEADER_BYTES, position + 12 + length, first + last_delta + 1
    return read


def _events(sim: Simulator, kind: str) -> list[Any]:
    if sim.trace is None:
        raise ValueError(f"{sim!r} has no trace; create it with trace=True")
    return sim.trace.of(kind)


def sent(sim: Simulator, node: str) -> dict[str, Any]:
    """A node's first message of each type, by names such as "ProduceRequest", in order."""
    first: dict[str, Any] = {}
    for event in _events(sim, "sent"):
        if event.node == node:
            first.setdefault(type(event.what.body).__name__, event.what)
    return first


def reads(sim: Simulator, from_ms: int, to_ms: int) -> int:
    """How often a consumer's position has moved between two moments."""
    return sum(from_ms < event.time / 1_000 < to_ms for event in _events(sim, "position"))


def terms(sim: Simulator) -> dict[int, str]:
    """The winner of each term, such as "node 1", or "nobody"."""
    roles = _events(sim, "quorum_role")
    won = {e.what["epoch"]: _node(e.node) for e in roles if e.what["role"] == "Leader"}
    return {term: won.get(term, "nobody") for e in roles if (term := e.what["epoch"])}


def leaders_at(sim: Simulator, at_ms: int) -> list[str]:
    """The controllers whose last role before this moment is that of the leader."""
    roles = {e.node: e.what["role"] for e in _events(sim, "quorum_role") if e.time < at_ms * 1_000}
    return [_node(name) for name, role in roles.items() if role == "Leader"]


def _node(name: str) -> str:
    return f"node {name.rpartition('-')[2]}"


def metadata_log(broker: SimulatedBroker) -> Iterator[str]:
    """A line for each committed record in a node's metadata log, with its main fields."""
    quorum = broker.node.quorum
    names = "name", "broker_id", "replicas", "isr", "eligible_leader_replicas", "leader", "fenced"
    for record in quorum.log.read_committed(0, quorum.high_watermark)[0]:
        entry = decode_record(record.value or b"")
        fields = {name: getattr(entry, name) for name in names if getattr(entry, name, None)}
        if fields == {"leader": -2}:  # the change has only emptied a list
            fields |= {name: [] for name in names if getattr(entry, name, None) == []}
        if fields.get("leader") == -2:  # unchanged
            del fields["leader"]
        yield f"{record.offset} {type(entry).__name__.removesuffix('Record')} {fields}"
