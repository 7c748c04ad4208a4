"""Unmodified confluent-kafka clients use a cluster that is killed and administered at random.

The verdict comes from the same checker as in `make chaos`.
"""

import time
from collections import Counter
from concurrent.futures import Future
from contextlib import suppress
from random import Random
from threading import Event, Lock, Thread

import confluent_kafka as ck
import pytest

import minikafka as mk
from bench.cluster_servers import Cluster
from minikafka.record.batch import batches
from minikafka.record.records import decode
from minikafka.wire.errors import KafkaError
from tests.chaos.history import ClientHistory

pytestmark = pytest.mark.real_time

TOPIC = "orders"
PARTITIONS = [(TOPIC, index) for index in range(3)]
PATIENCE_S = 180


class Clients:
    """One producer and the members of one group, each in its own thread."""

    def __init__(self, address):
        self.configs = {"bootstrap.servers": address, "log_level": 2}
        self.history, self.lock = ClientHistory(), Lock()
        self.stop_writing, self.stop_reading = Event(), Event()
        self.failures = []
        self.without_offset = []
        """librdkafka takes the response to a later batch as the acknowledgement of earlier ones."""

    def write(self):
        # The records of a long outage would otherwise make a batch that no segment can hold.
        producer = ck.Producer(self.configs | {"enable.idempotence": True, "batch.size": 16_000})

        def delivered(error, message):
            if error is not None:
                self.failures.append(error)
                return
            with self.lock:
                tp, record = (TOPIC, message.partition()), (message.key(), message.value())
                if message.offset() is None:
                    self.without_offset.append((tp, record))
                else:
                    self.history.acknowledge(tp, message.offset(), record)

        number = 0
        while not self.stop_writing.wait(0.005):
            number += 1
            key, value = b"%d" % (number % 12), b"%d" % number
            with self.lock:
                self.history.send(TOPIC, (key, value))
            producer.produce(TOPIC, value, key, on_delivery=delivered)
            producer.poll(0)
        assert producer.flush(PATIENCE_S) == 0

    def read(self, name):
        settings = {"group.id": "readers", "auto.offset.reset": "earliest"}
        consumer = ck.Consumer(self.configs | settings | {"enable.auto.commit": False})

        def assigned(_, partitions):
            with self.lock:
                self.history.assign(name, [(each.topic, each.partition) for each in partitions])

        consumer.subscribe([TOPIC], on_assign=assigned)
        while not self.stop_reading.is_set():
            message = consumer.poll(0.1)
            if message is not None and message.error() is None:
                with self.lock:
                    tp, record = (TOPIC, message.partition()), (message.key(), message.value())
                    self.history.poll(name, tp, message.offset(), record)
            if message is None or message.offset() % 20 == 0:
                self.commit(consumer)
        consumer.close()

    def commit(self, consumer):
        with suppress(ck.KafkaException):  # nothing to commit, or a rebalance
            for each in consumer.commit(asynchronous=False):
                if each.error is None and each.offset >= 0:
                    with self.lock:
                        self.history.commit((TOPIC, each.partition), each.offset)

    def check(self):
        """Call this when the history has the replicas' logs."""
        assert list(self.history.anomalies())[:10] == []
        assert self.failures == []
        for tp, record in self.without_offset:
            assert all(record in log.values() for log in self.history.replicas[tp].values())


def operate(admin, random):
    """One action of an operator. It may fail during an outage. Returns its name if it did not."""
    tp = random.choice(PARTITIONS)
    actions = {
        "min ISR": lambda: admin.alter_configs(
            {("topic", TOPIC): {"min.insync.replicas": random.choice((1, 2, 3))}}
        ),
        "move": lambda: admin.reassign_partitions(
            {tp: random.sample((1, 2, 3), random.choice((2, 3)))}
        ),
        "cancel": lambda: admin.reassign_partitions(dict.fromkeys(admin.list_reassignments())),
        "elect": admin.elect_leaders,
        "recreate": lambda: [admin.delete_topics("other"), admin.create_topics(OTHER)],
        "upgrade": lambda: admin.update_features({"kraft.version": 1}),
    }
    name = random.choice(list(actions))
    with suppress(KafkaError):
        actions[name]()
        return name
    return "failed"


OTHER = mk.NewTopic("other", 2, 3)


def wait_until(condition, what):
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        with suppress(KafkaError):
            if condition():
                return
        time.sleep(0.1)  # real processes
    raise AssertionError(f"after {PATIENCE_S} s: {what}")


def in_thread(function, *arguments):
    """Uses a daemon thread, because librdkafka 2.16 can deadlock while brokers are killed.

    The test then fails with a TimeoutError. A pool would wait for the thread forever.
    """
    future = Future()

    def run():
        try:
            future.set_result(function(*arguments))
        except Exception as error:
            future.set_exception(error)

    Thread(target=run, daemon=True).start()
    return future


@pytest.mark.search("seeds", [range(8)])
def test_nothing_is_lost(seeds, tmp_path):
    """Each seed is a round of kills."""
    done = Counter()
    with Cluster(tmp_path, offsets_topic_num_partitions="3") as cluster:
        admin = mk.Admin(cluster.address, default_api_timeout_ms=3_000, request_timeout_ms=2_000)
        orders = mk.NewTopic(TOPIC, 3, 3, configs={"internal.segment.bytes": "20000"})
        with mk.Admin(cluster.address) as patient:
            patient.create_topics([orders, OTHER])

        def described():
            return admin.describe_topics([TOPIC])[TOPIC].partitions

        def is_in_sync():
            return all({*each.in_sync_replicas} == {*each.replicas} for each in described())

        clients = Clients(cluster.address)
        history = clients.history

        def count():
            with clients.lock:
                return sum(map(len, history.acknowledged.values()))

        def ends():
            with clients.lock:
                return {tp: each[-1][0] + 1 for tp, each in history.acknowledged.items()}

        writer = in_thread(clients.write)
        readers = [in_thread(clients.read, f"consumer-{number}") for number in (1, 2)]
        try:
            for number in seeds:
                random, before = Random(number), count()
                done[operate(admin, random)] += 1
                victims = random.sample((1, 2, 3), random.choice((1, 1, 1, 2, 3)))
                for victim in victims:
                    time.sleep(random.random() / 4)  # at a random moment
                    cluster.nodes[victim].kill()
                done[operate(admin, random)] += 1
                cluster.start(victims)
                wait_until(is_in_sync, f"round {number}: the ISR is not full")
                wait_until(lambda: count() > before + 50, f"round {number}: no writes")  # noqa: B023
            clients.stop_writing.set()
            writer.result(2 * PATIENCE_S)
            wait_until(lambda: history.commits == ends(), "the group has not caught up")
        finally:
            clients.stop_writing.set()
            clients.stop_reading.set()
        for reader in readers:
            reader.result(PATIENCE_S)
        wait_until(is_in_sync, "the ISR is not full")
        stored = admin.list_consumer_group_offsets("readers")
        history.stored_commits = {tp: stored[tp].offset for tp in PARTITIONS}
        history.subscribed = {TOPIC}
        for tp, partition in zip(PARTITIONS, described(), strict=True):
            for node in partition.replicas:
                files = sorted((cluster.nodes[node].data / f"{TOPIC}-{tp[1]}").glob("*.log"))
                data = b"".join(each.read_bytes() for each in files)
                history.replicas[tp][f"broker-{node}"] = {
                    record.offset: (record.key, record.value)
                    for batch in batches(data)
                    for record in decode(data, *batch)
                }
        admin.close()
    print(f"{count()} records acknowledged, operator actions: {dict(done)}")
    clients.check()
