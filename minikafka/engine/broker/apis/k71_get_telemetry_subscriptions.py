"""GetTelemetrySubscriptions: tell a client which metrics to push. The list is always empty.

Versions: 0. KIPs: KIP-714.

Kafka asks clients for metrics if there is a subscription and a plug-in that receives them. Without
a plug-in, it advertises neither this API nor PushTelemetry, but still serves both.

Not done: rejecting a client that asks or pushes again before its interval has passed.
"""

from __future__ import annotations

from random import Random
from zlib import crc32

from minikafka.node import Request
from minikafka.record.compression import Compression
from minikafka.wire.messages.get_telemetry_subscriptions import (
    GetTelemetrySubscriptionsRequest,
    GetTelemetrySubscriptionsResponse,
)
from minikafka.wire.types import ZERO_UUID, random_uuid

PUSH_INTERVAL_MS = 300_000
MAX_BYTES = 1_048_576
"""Kafka's `telemetry.max.bytes`."""
ACCEPTED = [Compression.ZSTD, Compression.LZ4, Compression.GZIP, Compression.SNAPPY]


def handle(random: Random, now: int, request: Request) -> GetTelemetrySubscriptionsResponse:
    body: GetTelemetrySubscriptionsRequest = request.body
    client = body.client_instance_id
    if client == ZERO_UUID:
        client = random_uuid(random)
    return GetTelemetrySubscriptionsResponse(
        client_instance_id=client,
        subscription_id=subscription_id(client),
        accepted_compression_types=list(map(int, ACCEPTED)),
        push_interval_ms=PUSH_INTERVAL_MS,
        telemetry_max_bytes=MAX_BYTES,
        delta_temporality=True,
    )


def subscription_id(client: bytes) -> int:
    """The id of a client's subscription. It never changes, because the subscription is empty."""
    return crc32(client) - (1 << 31)
