"""What became of the transactional records in a trace."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.record.batch import batches
from minikafka.simulator.losses import not_committed as not_committed  # its earlier place
from minikafka.trace import Trace
from minikafka.viz.index import Index
from minikafka.wire.messages.produce import ProduceRequest


def states_at(rows: Sequence[Sequence[Any]], now: int, high: int) -> tuple[dict[int, str], int]:
    """The state of each transactional offset in one log, and the log's last stable offset.

    `rows` are `Lane.transactions`, and `high` is the high watermark. A state is "open", "commit" or
    "abort", or "C" or "A" for a marker. widgets/transactions.js has the same function.
    """
    states, stable = {}, high
    markers: dict[int, tuple[int, str]] = {}  # the next one of each producer
    for born, gone, base, end, producer_id, marker in reversed(rows):
        if born > now or 0 <= gone <= now:
            continue
        if marker:
            markers[producer_id] = base, marker
            states[base] = marker[0].upper()
            continue
        offset, result = markers.get(producer_id, (high, "open"))
        states |= dict.fromkeys(range(base, end), result)
        if offset >= high:
            stable = min(stable, base)
    return states, stable


def deliveries(trace: Trace, index: Index) -> dict[int, int]:
    """For each transactional append, the event that delivered its produce request.

    That event is not always its cause, because a leader first asks the transaction's coordinator.
    """
    found, waiting = {}, {}
    markers = {ident for ident, event in enumerate(trace) if event.kind == "marker"}
    for ident, (_, node, kind, _, what) in enumerate(trace):
        body = getattr(what, "body", None) if kind == "delivered" else None
        if isinstance(body, ProduceRequest) and body.transactional_id:
            parts: Any = (part for topic in body.topic_data for part in topic.partition_data)
            for place, part in zip(index.partitions(body), parts, strict=True):
                for _, header in batches(part.records or b""):
                    waiting[node, *place, header.producer_id] = ident
        elif kind == "append" and "transaction" in what and ident + 1 not in markers:
            key = node, what["topic"], what["partition"], what["transaction"]
            if key in waiting:
                found[ident] = waiting.pop(key)
    return found
