"""Transactions need no configuration in the pytest fixture, and survive its faults."""

import confluent_kafka
import pytest

import minikafka as mk
from minikafka.testing import run_broker, run_cluster
from tests.interop.transactions import read

APIS = ("InitProducerId", "AddPartitionsToTxn", "Produce", "EndTxn")


@pytest.fixture(scope="module", params=[run_broker, run_cluster])
def running(request):
    with request.param() as running:
        yield running


def ours(address, name):
    producer = mk.Producer(address, transactional_id=name, retry_backoff_ms=5)
    return producer, producer.send


def librdkafka(address, name):
    quick = {"retry.backoff.ms": 5, "reconnect.backoff.ms": 5, "log_level": 0}
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": address, "transactional.id": name, **quick}
    )
    producer.list_topics(name)  # or it may take a second to look for the topic
    return producer, producer.produce


@pytest.mark.real_time
@pytest.mark.parametrize("client", [ours, librdkafka])
def test_a_transaction_commits_once_despite_lost_messages(running, client):
    topic = running.topic()
    losses = running.lose_request, running.lose_response
    faults = [(api, lose(api)) for api in APIS for lose in losses]
    producer, send = client(running.bootstrap_servers, topic)
    producer.init_transactions()
    for value in (b"a", b"b"):
        producer.begin_transaction()
        send(topic, value)
        producer.commit_transaction()
    running.heal()
    assert read(running.bootstrap_servers, topic, b"b") == [b"a", b"b"]
    unused = {api for api, fault in faults if fault.count == 0}
    assert unused == ({"AddPartitionsToTxn"} if client is ours else set())


def test_faults_spare_the_requests_that_a_broker_sends_to_itself(running):
    topic = running.topic()
    faults = [
        running.lose_request("WriteTxnMarkers", times=None),
        running.lose_response("AddPartitionsToTxn", times=None),
    ]
    with mk.Producer(running.bootstrap_servers, transactional_id=topic, max_block_ms=20_000) as p:
        with p.transaction():
            p.send(topic, b"a")
        assert [fault.count for fault in faults] == [0, 0]
    running.heal()


def test_a_refused_batch_aborts_its_transaction(running):
    topic = running.topic()
    running.fail_produce("INVALID_RECORD")
    with mk.Producer(running.bootstrap_servers, transactional_id=topic) as producer:
        with pytest.raises(mk.TransactionError) as raised, producer.transaction():
            producer.send(topic, b"refused")
        assert raised.value.action == "abort"
        with producer.transaction():
            producer.send(topic, b"a")
    assert read(running.bootstrap_servers, topic, b"a") == [b"a"]
