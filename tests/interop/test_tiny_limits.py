"""Real clients meet no trap in the tiny Kafka: what it lacks fails at once, and is named.

A test that takes `broker` also runs against Apache Kafka, which validates the test.
"""

import asyncio
import subprocess
import sys
import time
from contextlib import closing, contextmanager

import aiokafka
import confluent_kafka
import kafka
import pytest
from confluent_kafka.admin import AdminClient, NewTopic

import minikafka as mk
from bench.servers import ApacheKafka, Tiny

from .calls import needs

pytestmark = pytest.mark.slow

WAIT_S = 20


@pytest.fixture(scope="module")
def tiny(tmp_path_factory):
    with Tiny(tmp_path_factory.mktemp("tiny")) as server:
        with mk.Producer(server.address) as producer:
            producer.send("orders", b"tea").result()
        yield server


@pytest.fixture(scope="module", params=["tiny", "apache"])
def broker(request, shared):
    return request.getfixturevalue("tiny") if request.param == "tiny" else shared(ApacheKafka)


@contextmanager
def names(tiny, feature):
    """The broker's output must name the feature, because few responses have room for a text."""
    before = tiny.output().count(f"does not support {feature}")
    yield
    assert tiny.output().count(f"does not support {feature}") > before


def kcat(server, *options, stdin=b""):
    needs("kcat")
    command = ["kcat", "-b", server.address, *options]
    return subprocess.run(command, input=stdin, capture_output=True, timeout=WAIT_S)


def run(coroutine):
    return asyncio.run(asyncio.wait_for(coroutine, WAIT_S))


def confluent_consumer(server, configs):
    common = {"bootstrap.servers": server.address, "group.id": "limits"}
    return closing(confluent_kafka.Consumer(common | configs))


# --- as Apache Kafka does ---
def test_the_cluster_has_an_id(broker):
    """Without one, confluent-kafka crashes its process. So it gets a process of its own."""
    program = (
        "from confluent_kafka.admin import AdminClient\n"
        f"admin = AdminClient({{'bootstrap.servers': '{broker.address}'}})\n"
        "assert admin.describe_cluster().result().cluster_id"
    )
    subprocess.run([sys.executable, "-c", program], check=True, timeout=WAIT_S)


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_kcat_compresses(broker, codec):
    topic = f"limits-{codec}"
    assert kcat(broker, "-P", "-t", topic, "-z", codec, stdin=b"tea" * 9_000).returncode == 0
    (file,) = broker.data.glob(f"**/{topic}-0/*.log")
    assert 0 < file.stat().st_size < 9_000


@pytest.mark.parametrize(
    ("size_bytes", "acks", "error"),
    [
        (1_048_516, 1, None),  # with its headers, the batch has exactly message.max.bytes
        (1_048_517, 1, "MSG_SIZE_TOO_LARGE"),
        (2_000_000, -1, "MSG_SIZE_TOO_LARGE"),
        (3, 2, "INVALID_REQUIRED_ACKS"),
    ],
)
def test_a_large_batch_and_invalid_acks_are_refused(broker, size_bytes, acks, error):
    configs = {"bootstrap.servers": broker.address, "acks": acks, "message.max.bytes": 5_000_000}
    producer = confluent_kafka.Producer(configs)
    errors = []
    producer.produce("limits", bytes(size_bytes), on_delivery=lambda e, _: errors.append(e))
    assert producer.flush(WAIT_S) == 0
    assert [each and each.name() for each in errors] == [error]


@pytest.mark.parametrize("codec", ["none", "gzip"])
def test_a_search_by_time_finds_the_first_record_that_is_not_older(broker, codec):
    topic, now = f"limits-time-{codec}", int(time.time()) * 1_000
    with mk.Producer(broker.address, compression_type=codec, linger_ms=1_000) as producer:
        for batch in (10, 30, 20), (5,), (40, 50):
            for ms in batch:
                producer.send(topic, b"tea", partition=0, timestamp_ms=now + ms)
            producer.flush()

    async def with_aiokafka():
        async with aiokafka.AIOKafkaConsumer(bootstrap_servers=broker.address) as consumer:
            return await consumer.offsets_for_times({aiokafka.TopicPartition(topic, 0): now + 31})

    with closing(kafka.KafkaConsumer(bootstrap_servers=broker.address)) as consumer:
        for ms, wanted in {0: (0, 10), 20: (1, 30), 50: (5, 50), 51: None}.items():
            asked = {kafka.TopicPartition(topic, 0): now + ms}
            (found,) = consumer.offsets_for_times(asked, timeout_ms=WAIT_S * 1_000).values()
            assert (found and (found.offset, found.timestamp - now)) == wanted
    with confluent_consumer(broker, {}) as consumer:
        asked = [confluent_kafka.TopicPartition(topic, 0, now + 31)]
        assert consumer.offsets_for_times(asked, WAIT_S)[0].offset == 4
    assert [each.offset for each in run(with_aiokafka()).values()] == [4]
    assert b"offset 4" in kcat(broker, "-Q", "-t", f"{topic}:0:{now + 31}").stdout


# --- what tiny lacks ---
@pytest.mark.parametrize(
    ("feature", "topic", "validate_only"),
    [
        ("topic configs", {"num_partitions": 1, "config": {"retention.ms": "1"}}, False),
        ("replica assignments", {"num_partitions": 1, "replica_assignment": [[1]]}, False),
        ("validate_only", {"num_partitions": 1}, True),
        ("more than 100 partitions", {"num_partitions": 101}, False),
    ],
)
def test_create_topics_names_what_it_lacks(tiny, feature, topic, validate_only):
    admin = AdminClient({"bootstrap.servers": tiny.address})
    futures = admin.create_topics([NewTopic("refused", **topic)], validate_only=validate_only)
    with pytest.raises(confluent_kafka.KafkaException, match=f"does not support {feature}"):
        futures["refused"].result(WAIT_S)
    assert "refused" not in admin.list_topics(timeout=WAIT_S).topics


def test_a_transaction_fails_at_once(tiny):
    configs = {"bootstrap_servers": tiny.address, "transactional_id": "till"}

    async def with_aiokafka():
        producer = aiokafka.AIOKafkaProducer(**configs)
        try:
            await producer.start()
        finally:
            await producer.stop()

    producer = confluent_kafka.Producer(
        {"bootstrap.servers": tiny.address, "transactional.id": "a"}
    )
    with pytest.raises(confluent_kafka.KafkaException, match="does not support transactions"):
        producer.init_transactions(WAIT_S)
    with closing(kafka.KafkaProducer(**configs)) as producer:
        error = kafka.errors.TransactionalIdAuthorizationFailedError
        with names(tiny, "transactions"), pytest.raises(error):
            producer.init_transactions()
    error = aiokafka.errors.TransactionalIdAuthorizationFailed
    with names(tiny, "transactions"), pytest.raises(error):
        run(with_aiokafka())
    done = kcat(tiny, "-P", "-t", "orders", "-Xtransactional.id=b", stdin=b"tea")
    assert b"does not support transactions" in done.stderr


def test_a_static_member_is_named_and_reads_like_any_other(tiny):
    configs = {"group.id": "static", "group.instance.id": "till", "auto.offset.reset": "earliest"}
    with names(tiny, "static members"), confluent_consumer(tiny, configs) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(WAIT_S).value() == b"tea"


def test_the_consumer_protocol_fails_at_once(tiny):
    configs = {"group.protocol": "consumer", "auto.offset.reset": "earliest"}
    with names(tiny, "group.protocol=consumer"), confluent_consumer(tiny, configs) as consumer:
        consumer.subscribe(["orders"])
        assert "API version not supported" in str(consumer.poll(WAIT_S).error())


def test_deleting_a_group_fails_at_once(tiny):
    admin = AdminClient({"bootstrap.servers": tiny.address})
    with names(tiny, "deleting groups"), pytest.raises(confluent_kafka.KafkaException):
        admin.delete_consumer_groups(["g"])["g"].result(WAIT_S)


def test_other_administration_fails_at_once(tiny):
    """ApiVersions does not list these requests, so the client refuses them itself."""
    with closing(kafka.KafkaAdminClient(bootstrap_servers=tiny.address)) as admin:
        with pytest.raises(kafka.errors.IncompatibleBrokerVersion, match="DeleteTopics"):
            admin.delete_topics(["orders"])
        with pytest.raises(kafka.errors.IncompatibleBrokerVersion, match="ListGroups"):
            admin.list_groups()
