"""What became of the transactional records in a trace."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any


def states_at(rows: Sequence[Sequence[Any]], now: int, high: int) -> tuple[dict[int, str], int]:
    """The state of each transactional offset in one log, and the log's last stable offset.

    `rows` are `Lane.transactions`, and `high` is the high watermark. A state is "open", "commit" or
    "abort", or "C" or "A" for a marker. kit/transactions.js has the same function.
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
