"""Common calls in six clients give the same transcript on our broker and on Apache Kafka.

                  cluster  topics  produce  fetch  offsets  configs
confluent_kafka      ✓        ✓       ✓       ✓       ✓        ✓      librdkafka
kafka_python         ✓        ✓       ✓       ✓       ✓        ✓
aiokafka             ✓        ✓       ✓       ✓       ✓        ✓
java                 ✓        ✓       ✓       ✓       ✓        ✓      Apache Kafka's own
franz_go             ✓        ✓       ✓       ✓       ✓        ✓      Go
kafkajs              ✓        ✓       ✓       ✓       ✓        ✓      Node.js
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

import pytest

from bench.servers import Server

from . import calls
from .conftest import ours_first
from .listening import unaddressed

pytestmark = ours_first

TRANSCRIPT = """\
topic: 2 partitions
cluster: broker 1 at ADDRESS
produced: 0 1 2
fetched: a b c
offsets: 0 to 3, by time 1
config: 100000
altered config: 200000
added a partition: 3
topic exists: false
"""
CLIENTS = [
    calls.confluent_kafka,
    calls.kafka_python,
    calls.aiokafka,
    calls.java,
    calls.franz_go,
    calls.kafkajs,
]


@pytest.mark.timeout(900)  # the first time, Go builds its client
@pytest.mark.parametrize("client", CLIENTS, ids=lambda client: client.__name__)
def test_ordinary_calls(server: Server, client: Callable[[str, str], Iterable[str]]) -> None:
    seen = []
    for line in client(server.address, f"calls-{client.__name__}"):
        seen.append(unaddressed(server, line.lower()))  # some languages write False
    assert seen == TRANSCRIPT.splitlines()
