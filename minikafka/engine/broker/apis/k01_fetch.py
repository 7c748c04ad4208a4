"""Fetch: return committed batches from the given offsets as soon as there is enough data.

Versions: 4 to 18. KIPs: KIP-74 (an oversized batch is still returned), KIP-227
(sessions), KIP-320 (leader epochs), KIP-516 (topic ids, from 13), KIP-595 (diverging epochs),
KIP-951 (the current leader), KIP-392 (reading from the nearest replica), KIP-903 (follower broker
epochs).

delayed_fetch.py reads and waits for records, and sessions.py manages the sessions.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.delayed_fetch import DelayedFetch
from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.fetch import FetchResponse

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> FetchResponse | None:
    try:
        context = broker.sessions.begin(
            request.body, request.version, now, request.channel.principal
        )
    except KafkaError as error:
        return FetchResponse(error_code=error.code)
    fetch = DelayedFetch(broker, request, context, now)
    results = fetch.read(now)
    if fetch.is_ready():
        return fetch.build_response(results, now)
    fetch.park()
    return None
