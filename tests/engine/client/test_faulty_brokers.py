"""Clients of a broker that responds slowly, or returns a batch with a damaged offset."""

from pathlib import Path

import pytest

import minikafka as mk
from minikafka.engine.client.connections import SILENCE_US, Connections
from minikafka.engine.client.metadata import Backoff
from minikafka.engine.client.trouble import Trouble
from minikafka.engine.consumer.records import Fetched
from minikafka.node import Node, Response
from minikafka.wire.messages.api_versions import ApiVersionsResponse
from minikafka.wire.messages.metadata import MetadataRequest, MetadataResponse
from tests.engine.log.helpers import batch


@pytest.mark.parametrize(
    ("offsets", "good"),
    [
        ((10, 3), [10]),
        ((10, 11, 3, 13), [10, 11]),
        ((10, 11, 11, 13), [10, 11]),
        ((10, 15, 12, 13), [10]),
        ((15, 11), []),
        ((10, 11, 1 << 40), [10, 11]),  # the next fetch would be out of range, and start over
        ((1 << 40,), []),
    ],
)
def test_a_damaged_base_offset_is_an_error_and_does_not_move_the_position(offsets, good):
    data = b"".join(offset.to_bytes(8, "big") + batch()[8:] for offset in offsets)
    fetched = Fetched(mk.TopicPartition("t", 0), 10, data, check_crcs=True, high_watermark=20)
    if good:
        assert [record.offset for record in fetched.take(5)] == good
    with pytest.raises(mk.KafkaError, match="base offset is damaged"):
        fetched.take(5)
    assert fetched.position == 10 + len(good)


@pytest.mark.parametrize(("damaged", "offset"), [(0, 1 << 40), (1, 0), (3, 0), (3, 1 << 40)])
def test_a_consumer_does_not_reread_a_log_with_a_damaged_base_offset(damaged, offset):
    with mk.local_broker() as broker:
        with mk.Producer(broker.address) as producer:
            for number in range(4):
                producer.send("t", b"%d" % number).result()
        (segment,) = Path(broker.node.files.root).glob("t-0/*.log")
        with segment.open("r+b") as file:
            file.seek(segment.stat().st_size // 4 * damaged)
            file.write(offset.to_bytes(8, "big"))
        values = []
        with mk.Consumer(broker.address, auto_offset_reset="earliest") as consumer:
            consumer.assign(("t", 0))
            with pytest.raises(mk.KafkaError, match="CORRUPT_MESSAGE"):
                for _ in range(5):
                    values += [int(record.value) for record in consumer.poll(5_000)]
        assert values == list(range(damaged))


@pytest.mark.parametrize("lanes", [("", "", ""), ("", "fetch", "group")])
def test_several_overdue_responses_cause_one_warning(lanes):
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

    for lane in dict.fromkeys(lanes):
        connections.ready(0, "broker:9092", lane)
        respond(0, ApiVersionsResponse())
    for lane in lanes:
        connection = connections.ready(0, "broker:9092", lane)
        connection.versions = {MetadataRequest.API_KEY: MetadataRequest.VERSIONS}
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
