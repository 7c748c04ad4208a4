"""A network for tests that need messages to stay in flight."""

import minikafka as mk

DISTANT = mk.Link(latency_us=15_000, jitter_us=8_000)
