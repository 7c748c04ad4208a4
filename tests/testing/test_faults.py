"""The faults of the pytest plug-in, as unmodified clients see them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import closing
from logging import getLogger
from math import inf
from time import monotonic, sleep
from typing import Any

import aiokafka
import confluent_kafka as confluent
import kafka as kafka_python
import pytest

import minikafka as mk
from minikafka import testing
from minikafka.testing import RunningBroker, run_broker, run_cluster

TIMEOUT_S = 120
Send = Callable[[str, bytes], int | str]
"""Sends a record and waits. Returns the offset, or the name of the error."""


@pytest.fixture(scope="module")
def broker() -> Iterator[RunningBroker]:
    with run_broker() as running:
        yield running


@pytest.fixture(scope="module")
def cluster() -> Iterator[RunningBroker]:
    with run_cluster(
        group_consumer_heartbeat_interval_ms=50,
        group_consumer_min_heartbeat_interval_ms=50,
        group_consumer_assignment_interval_ms=0,
    ) as running:
        yield running


def with_confluent(servers: str) -> Iterator[Send]:
    producer = confluent.Producer({"bootstrap.servers": servers, "enable.idempotence": True})

    def send(topic: str, value: bytes) -> int | str:
        reports: list[Any] = []
        producer.list_topics(topic)  # or librdkafka may take a second to look for it
        producer.produce(topic, value, on_delivery=lambda _, message: reports.append(message))
        producer.flush(TIMEOUT_S)
        return reports[0].error().name() if reports[0].error() else reports[0].offset()

    yield send


def with_kafka_python(servers: str) -> Iterator[Send]:
    def send(topic: str, value: bytes) -> int | str:
        try:
            return producer.send(topic, value).get(TIMEOUT_S).offset
        except kafka_python.errors.BrokerResponseError as error:
            return error.message

    configs = {"bootstrap_servers": servers.split(","), "enable_idempotence": True}
    with closing(kafka_python.KafkaProducer(**configs)) as producer:
        yield send


def with_aiokafka(servers: str) -> Iterator[Send]:
    async def start() -> Any:
        producer = aiokafka.AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True)
        await producer.start()
        return producer

    def send(topic: str, value: bytes) -> int | str:
        try:
            return runner.run(producer.send_and_wait(topic, value)).offset
        except aiokafka.errors.BrokerResponseError as error:
            return error.message
        except aiokafka.errors.ProducerFenced:
            return "INVALID_PRODUCER_EPOCH"

    with asyncio.Runner() as runner:
        producer = runner.run(start())
        yield send
        runner.run(producer.stop())


@pytest.fixture(params=[with_confluent, with_kafka_python, with_aiokafka])
def send(request: pytest.FixtureRequest, cluster: RunningBroker) -> Iterator[Send]:
    yield from request.param(str(cluster))


def values(broker: RunningBroker, topic: str) -> list[bytes]:
    with mk.Consumer(str(broker), auto_offset_reset="earliest", fetch_max_wait_ms=10) as consumer:
        (end,) = consumer.end_offsets([(topic, 0)]).values()
        consumer.assign([(topic, 0)])
        return [record.value for _, record in zip(range(end), consumer, strict=False)]


def wait_until(is_done: Callable[[], object], step: Callable[[float], object] = sleep) -> None:
    deadline = monotonic() + TIMEOUT_S
    while not is_done():
        assert monotonic() < deadline
        step(0.01)


@pytest.mark.slow
def test_an_idempotent_producer_survives_all_faults_but_fencing(
    cluster: RunningBroker, send: Send
) -> None:
    topic = cluster.topic()
    assert send(topic, b"a") == 0
    faults = [
        cluster.fail_produce("NOT_ENOUGH_REPLICAS"),
        cluster.lose_request("Produce"),
        cluster.lose_response("Produce"),
        cluster.delay_response("Produce", 10),
    ]
    assert send(topic, b"b") == 1
    assert [fault.count for fault in faults] == [1, 1, 1, 1]
    cluster.move_leader(topic)
    assert send(topic, b"c") == 2
    cluster.fence_producer(topic)
    assert send(topic, b"fenced") == "INVALID_PRODUCER_EPOCH"
    with mk.Producer(str(cluster)) as successor:
        successor.send(topic, b"d").result()
    assert values(cluster, topic) == [b"a", b"b", b"c", b"d"]


def test_a_lost_response_makes_a_duplicate_and_a_lost_request_does_not(
    broker: RunningBroker,
) -> None:
    topic = broker.topic()
    with mk.Producer(str(broker), enable_idempotence=False) as producer:
        broker.lose_request("Produce")
        producer.send(topic, b"once").result()
        broker.lose_response("Produce")
        producer.send(topic, b"twice").result()
    assert values(broker, topic) == [b"once", b"twice", b"twice"]


def test_a_fault_affects_only_its_topic_and_client_and_only_so_often(broker: RunningBroker) -> None:
    topics = broker.topic(), broker.topic()
    other = broker.lose_request("Produce", client_id="other", times=None)
    fault = broker.fail_produce(29, topic=topics[0], client_id="shop", times=2)
    with mk.Producer(str(broker), client_id="shop", linger_ms=60_000) as producer:
        for value in (b"a", b"b", b"c"):
            refused, _ = [producer.send(topic, value) for topic in topics]  # in one request
            producer.flush()
            assert ("TOPIC_AUTHORIZATION_FAILED" in str(refused.error())) == (value != b"c")
    assert [values(broker, topic) for topic in topics] == [[b"c"], [b"a", b"b", b"c"]]
    assert (fault.count, other.count) == (2, 0)


def test_an_error_closes_the_connection_of_a_producer_without_acks(
    broker: RunningBroker, caplog: pytest.LogCaptureFixture
) -> None:
    """This reads librdkafka's log, because `error_cb` is called only if all brokers are down."""
    topic, fault = broker.topic(), broker.fail_produce("CORRUPT_MESSAGE")
    caplog.set_level("DEBUG", "shop")
    configs = {"bootstrap.servers": str(broker), "acks": 0, "debug": "broker"}
    producer = confluent.Producer(configs, logger=getLogger("shop"))
    producer.produce(topic, b"tea")
    wait_until(lambda: "Disconnected" in caplog.text, producer.poll)
    assert (fault.count, values(broker, topic)) == (1, [])


def test_a_response_is_late_but_its_request_has_taken_effect(broker: RunningBroker) -> None:
    topic = broker.topic()
    with mk.Producer(str(broker)) as producer:
        fault = broker.delay_response("Produce", inf)
        first = producer.send(topic, b"a")
        wait_until(lambda: fault.count)
        second = producer.send(topic, b"b")
        assert values(broker, topic) == [b"a"] and not first.done()
        broker.heal()
        assert (first.result().offset, second.result().offset) == (0, 1)
        broker.delay_response("Produce", 100)
        began = monotonic()
        producer.send(topic, b"c").result()
        assert monotonic() - began >= 0.099


def test_faults_spare_replication_and_the_commands_of_the_test(cluster: RunningBroker) -> None:
    faults = [cluster.lose_request(api, times=None) for api in ("Fetch", "CreateTopics")]
    topic = cluster.topic()
    with mk.Producer(str(cluster)) as producer, mk.Admin(str(cluster)) as admin:
        producer.send(topic, b"tea").result()
        leaders = [cluster.move_leader(topic) for _ in range(3)]
        assert admin.describe_topics([topic])[topic].partitions[0].leader == leaders[-1]
    assert sorted(leaders) == [1, 2, 3]
    assert [fault.count for fault in faults] == [0, 0]


PROTOCOLS = {"classic": {"heartbeat.interval.ms": 50}, "consumer": {}}


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_member_loses_its_partitions_with_its_session_and_not_with_its_connections(
    cluster: RunningBroker, protocol: str
) -> None:
    topic, group, events = cluster.topic(), cluster.group(), []
    configs = {"bootstrap.servers": str(cluster), "group.id": group, "client.id": "billing"}
    configs |= {"group.protocol": protocol, **PROTOCOLS[protocol]}
    with closing(confluent.Consumer(configs)) as consumer:
        consumer.subscribe(
            [topic],
            on_assign=lambda _, partitions: partitions and events.append("assigned"),
            on_lost=lambda *_: events.append("lost"),
        )
        wait_until(lambda: events, consumer.poll)
        assert cluster.break_connections(client_id="audit") == 0
        assert cluster.break_connections(client_id="billing") > 0
        with pytest.raises(ValueError, match=r"no member with client\.id 'audit'"):
            cluster.end_session(group, client_id="audit")
        cluster.move_leader("__consumer_offsets")
        cluster.end_session(group, client_id="billing")
        wait_until(lambda: len(events) == 3, consumer.poll)
        assert events == ["assigned", "lost", "assigned"]


MISTAKES: dict[str, Callable[[Any], object]] = {
    "did you mean 'NOT_ENOUGH_REPLICAS'": lambda broker: broker.fail_produce("NotEnoughReplicas"),
    "no error 0": lambda broker: broker.fail_produce(0),
    "did you mean 'OffsetCommit'": lambda broker: broker.lose_request("offset_commit"),
    "times must be between 1": lambda broker: broker.lose_response("Fetch", times=0),
    "client_id must be a str": lambda broker: broker.lose_response("Fetch", client_id=7),
    "ms must be at least 0": lambda broker: broker.delay_response("Fetch", -1),
    "ms must be a number": lambda broker: broker.delay_response("Fetch", "1s"),
    "no idempotent producer": lambda broker: broker.fence_producer(broker.topic()),
    "has no member": lambda broker: broker.end_session("a\ngroup"),
    "use the minikafka_cluster fixture": lambda broker: broker.move_leader(broker.topic()),
    "has no partition 1": lambda broker: broker.move_leader(broker.topic(), 1),
    "UNKNOWN_TOPIC": lambda broker: broker.move_leader("missing"),
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_is_explained(broker: RunningBroker, message: str) -> None:
    with pytest.raises((TypeError, ValueError), match=message):
        MISTAKES[message](broker)


@pytest.mark.slow
def test_the_result_of_an_interrupted_command_is_skipped(broker: RunningBroker) -> None:
    testing._write(broker._process, '[-1, "end_session", ["missing", null]]')
    assert broker.break_connections(client_id="missing") == 0


def test_a_stopped_cluster_does_not_wait_for_its_old_sessions_to_end():
    with run_cluster(broker_session_timeout_ms=10 * TIMEOUT_S * 1_000) as cluster:
        topic = cluster.topic()
        cluster.stop()
        cluster.restart()
        with mk.Producer(cluster.bootstrap_servers) as producer:
            assert producer.send(topic, b"tea").result().offset == 0


def test_a_restarted_cluster_has_all_replicas_in_sync():
    with run_cluster() as cluster:
        topic = cluster.topic(partitions=3)
        for _ in range(3):
            cluster.stop()
            cluster.restart()
            with mk.Admin(cluster.bootstrap_servers) as admin:
                partitions = admin.describe_topics([topic])[topic].partitions
            assert [len(each.in_sync_replicas) for each in partitions] == [3, 3, 3]
            cluster.move_leader(topic)


def test_a_cluster_of_two_brokers_has_transactions_and_groups():
    with run_cluster(2) as cluster:
        topic, servers = cluster.topic(), cluster.bootstrap_servers
        with mk.Producer(servers, transactional_id="shop") as producer:
            producer.init_transactions()
            producer.begin_transaction()
            producer.send(topic, b"tea")
            producer.commit_transaction()
        with mk.Consumer(servers, group_id="billing", auto_offset_reset="earliest") as consumer:
            consumer.subscribe(topic)
            assert [each.value for each in consumer.poll(TIMEOUT_S * 1_000)] == [b"tea"]
