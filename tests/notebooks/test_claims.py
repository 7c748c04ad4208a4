"""Apache Kafka judges what the sections "At work" say, but show in no cell."""

import os

import pytest

import minikafka as mk
from bench.servers import run_tool
from minikafka.lab import real_process
from tests.notebooks.at_work import apache_kafka, log_of, wait_for_topic
from tests.waiting import wait_until

client = pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
pytestmark = pytest.mark.real_time


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with apache_kafka(tmp_path_factory.mktemp("kafka"), 3, min_insync_replicas=2) as cluster:
        yield cluster


@pytest.fixture
def kafka(cluster):
    return {"bootstrap.servers": cluster.address, "log_level": 0}


def create(cluster, *topics):
    with mk.Admin(cluster.address) as admin:
        admin.create_topics(topics)
    for topic in topics:
        wait_for_topic(cluster, topic.name)


def test_00_one_address_is_enough_to_learn_all_brokers(cluster):
    with client.Producer({"bootstrap.servers": cluster.nodes[1].address}) as shop:
        brokers = shop.list_topics(timeout=30).brokers.values()
    assert {f"{it.host}:{it.port}" for it in brokers} == set(cluster.address.split(","))


def test_03_a_consumer_notices_damage_only_with_check_crcs(cluster, kafka):
    create(cluster, mk.NewTopic("damaged", replicas=[[1]]))
    with client.Producer(kafka) as shop:
        shop.produce("damaged", b"two teas")
    with (cluster.nodes[1].data / "damaged-0" / f"{0:020}.log").open("r+b") as segment:
        segment.seek(segment.read().index(b"two teas"))
        segment.write(b"six")

    def read(settings):
        with client.Consumer(kafka | {"group.id": "audit"} | settings) as audit:
            audit.assign([client.TopicPartition("damaged", 0, 0)])
            return audit.poll(60)

    assert read({}).value() == b"six teas"
    assert read({"check.crcs": True}).error().name() == "_BAD_MSG"


def test_04_a_large_message_must_pass_two_limits(cluster, kafka):
    wide = mk.NewTopic("wide", 1, 3, configs={"max.message.bytes": 3_000_000})
    create(cluster, mk.NewTopic("narrow", 1, 3), wide)
    large = bytes(2_000_000)
    with client.Producer(kafka) as shop, pytest.raises(client.KafkaException, match="TOO_LARGE"):
        shop.produce("wide", large)
    errors = []
    careful = {"acks": "all", "enable.idempotence": True, "message.max.bytes": 3_000_000}
    with client.Producer(kafka | careful) as shop:
        for topic in "wide", "narrow":
            shop.produce(topic, large, on_delivery=lambda error, _: errors.append(error))
            assert shop.flush(60) == 0
    assert [error and error.name() for error in errors] == [None, "MSG_SIZE_TOO_LARGE"]


@pytest.mark.release
def test_04_a_producer_does_not_survive_a_fork(cluster, kafka):
    def main():
        inherited = client.Producer(kafka)
        inherited.list_topics("forked", timeout=60)
        if os.fork() == 0:
            inherited.produce("forked", b"before")
            with client.Producer(kafka) as own:
                own.produce("forked", b"after")
            os._exit(inherited.flush(3))
        assert os.waitstatus_to_exitcode(os.wait()[1]) == 1, "one record still waits"

    create(cluster, mk.NewTopic("forked"))
    with real_process(main) as parent:
        assert parent.wait(90) == 0
    assert log_of(cluster.address, "forked") == [(0, "after")]


@pytest.mark.release
def test_05_only_a_committed_offset_wins_over_earliest(cluster, kafka):
    def read(reset, seconds):
        with client.Consumer(kafka | {"group.id": "first", "auto.offset.reset": reset}) as billing:
            billing.subscribe(["old"])
            record = billing.poll(seconds)
            assert billing.assignment()
            return record and record.value()

    with client.Producer(kafka) as shop:
        shop.produce("old", b"tea")
    assert [read("latest", 15), read("earliest", 60), read("earliest", 8)] == [None, b"tea", None]


@pytest.mark.release
def test_06_below_the_minimum_an_order_with_acks_1_is_acknowledged_but_invisible(cluster, kafka):
    def in_sync():
        return len(admin.describe_topics(["alone"])["alone"].partitions[0].in_sync_replicas)

    def high_watermark():
        return audit.get_watermark_offsets(client.TopicPartition("alone", 0), timeout=60)[1]

    create(cluster, mk.NewTopic("alone", replicas=[[1, 3]]))
    address = cluster.nodes[1].address
    with mk.Admin(address) as admin, client.Consumer(kafka | {"group.id": "audit"}) as audit:
        cluster.nodes[3].stop()
        wait_until(lambda: in_sync() == 1, within_s=90)
        with mk.Producer(address, acks=1) as shop:
            assert shop.send("alone", b"cake").result().offset == 0
        audit.assign([client.TopicPartition("alone", 0, 0)])
        assert audit.poll(5) is None and high_watermark() == 0
        cluster.nodes[3].start()
        assert audit.poll(90).value() == b"cake"
        assert in_sync() == 2 and high_watermark() == 1


@pytest.mark.release
def test_08_which_option_lists_a_partition_without_a_spare_copy(cluster):
    def listed(option):
        arguments = "--bootstrap-server", cluster.nodes[1].address, "--topic", "one|two|three"
        text = run_tool("org.apache.kafka.tools.TopicCommand", *arguments, "--describe", option)
        return [name for name in replicas if f"Topic: {name}" in text]

    replicas = {"one": [1], "two": [1, 2], "three": [1, 2, 3]}
    create(cluster, *(mk.NewTopic(name, replicas=[ids]) for name, ids in replicas.items()))
    assert listed("--under-replicated-partitions") == []
    assert listed("--at-min-isr-partitions") == ["two"]
    assert listed("--under-min-isr-partitions") == ["one"]
    cluster.nodes[3].stop()
    wait_until(lambda: listed("--under-replicated-partitions") == ["three"], within_s=90)
    cluster.nodes[3].start()
    wait_until(lambda: listed("--under-replicated-partitions") == [], within_s=90)
