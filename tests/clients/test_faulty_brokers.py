"""Clients of a broker that responds slowly, or returns a batch with a damaged offset."""

import minikafka as mk
from minikafka.client.connections import SILENCE_US, Connections
from minikafka.client.metadata import Backoff
from minikafka.client.trouble import Trouble
from minikafka.consumer.records import Fetched
from minikafka.node import Node, Response
from minikafka.wire.messages.api_versions import ApiVersionsResponse
from minikafka.wire.messages.metadata import MetadataRequest, MetadataResponse
from tests.log.helpers import batch


def test_a_damaged_base_offset_does_not_move_the_position_back():
    data = b"".join(offset.to_bytes(8, "big") + batch()[8:] for offset in (10, 3))
    fetched = Fetched(mk.TopicPartition("t", 0), 10, data, check_crcs=True)
    assert [record.offset for record in fetched.take(5)] == [10]
    assert fetched.position == 11


def test_several_overdue_responses_cause_one_warning():
    node, warnings = Node("client"), []
    node.random = mk.Simulator(1).random_for("client")
    trouble = Trouble(node)
    trouble.warn = warnings.append
    trouble.waiting.add("a call")
    backoff = Backoff(first_ms=1_000, largest_ms=1_000)
    connections = Connections(node, 30_000, backoff, backoff, lambda: None, trouble)

    def respond(now, body):
        request = node.outbox.pop(0)
        response = Response(request.channel, body, request.version, request.correlation_id)
        connections.receive(now, response)

    connections.ready(0, "broker:9092")
    respond(0, ApiVersionsResponse())
    connection = connections.ready(0, "broker:9092")
    connection.versions = {MetadataRequest.API_KEY: MetadataRequest.VERSIONS}
    for _ in range(3):
        connections.send(0, connection, MetadataRequest(), lambda now, response: None)
    for now in SILENCE_US, 2 * SILENCE_US, 3 * SILENCE_US:
        connections.poll(now)
        respond(now, MetadataResponse())
    for call in node.calls:
        call()
    assert warnings == [
        "no response from broker:9092 yet; still waiting",
        "broker:9092 is responding again after 12.0 s",
    ]
