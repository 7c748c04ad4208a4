"""Real producers experience a fault of a listening simulator as they do one of Apache Kafka.

Each cluster has three nodes, which are brokers and controllers, with Kafka's default timeouts. One
node is both the active controller and the leader of the partitions. confluent-kafka and Java each
send to a topic of their own, with acks=all, from before the fault until after its repair.

Times and counts vary between runs, so the tests compare only an `Experience`, and print the rest.
"""

import json
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass, field
from itertools import count, pairwise
from types import SimpleNamespace

import confluent_kafka
import pytest

import minikafka as mk
from bench.cluster_servers import ApacheNode, Cluster
from bench.servers import LIGHT, Unavailable, java, keep_classes
from minikafka.engine.properties import properties_text
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

DELIVERY_TIMEOUT_MS = 6_000
"""Longer than the handover of a clean stop, but shorter than a broker's session of 9 s."""
NODES = {1, 2, 3}
RECORDS_PER_S = 10
OUTAGE_S = 15
PATIENCE_S = 120


@dataclass(frozen=True)
class Experience:
    delivery_errors: set[str] = field(default_factory=set)
    connection_errors: set[str] = field(default_factory=set)
    """The names that `error_cb` hears, and "refused" if a connection was refused."""
    gap_exceeds_timeout: bool = False
    """Whether the longest gap between two acknowledgements exceeds the delivery timeout."""
    lost: set[int] = field(default_factory=set)
    """The acknowledged records that a consumer does not get."""


class Writer:
    """A producer that sends 0, 1, 2, … to the topic `name`. A thread notes what it reports."""

    name: str

    def __init__(self):
        self.acknowledged_at = {}
        self.delivery_errors = []
        self.connection_errors = set()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def last_acknowledged_at(self):
        return max(self.acknowledged_at.copy().values(), default=0)

    def longest_gap_s(self):
        times = sorted(self.acknowledged_at.values())
        return max(later - earlier for earlier, later in pairwise(times))

    def experience(self, consumed):
        return Experience(
            set(self.delivery_errors),
            self.connection_errors,
            gap_exceeds_timeout=1_000 * self.longest_gap_s() > DELIVERY_TIMEOUT_MS,
            lost=self.acknowledged_at.keys() - consumed,
        )


class Confluent(Writer):
    name = "confluent-kafka"

    def __init__(self, address):
        configs = {
            "bootstrap.servers": address,
            "client.id": self.name,
            "delivery.timeout.ms": DELIVERY_TIMEOUT_MS,
            "log_level": 0,
        }
        self.producer = confluent_kafka.Producer(configs | {"error_cb": self.on_error})
        self.closing = threading.Event()
        super().__init__()

    def run(self):
        numbers = count()
        with self.producer:
            while not self.closing.wait(1 / RECORDS_PER_S):
                self.producer.produce(self.name, str(next(numbers)), on_delivery=self.on_delivery)
                self.producer.poll(0)

    def on_delivery(self, error, record):
        if error:
            self.delivery_errors.append(error.name())
        else:
            self.acknowledged_at[int(record.value())] = time.monotonic()

    def on_error(self, error):
        self.connection_errors.add(error.name())
        if "Connection refused" in error.str():
            self.connection_errors.add("refused")

    def close(self):
        self.closing.set()
        self.thread.join()


class Java(Writer):
    """Kafka's VerifiableProducer. Java has no `error_cb`, so only its log shows a refusal."""

    name = "java"

    def __init__(self, address, directory):
        configs = {
            "client.id": self.name,
            "delivery.timeout.ms": str(DELIVERY_TIMEOUT_MS),
            "request.timeout.ms": "4000",  # Java requires less than the delivery timeout
            "retries": str(2**31 - 1),  # the client's default, which the tool replaces with 0
        }
        file = directory / "producer.properties"
        file.write_text(properties_text(configs), encoding="utf-8")
        command = java(
            "org.apache.kafka.tools.VerifiableProducer",
            f"--bootstrap-server={address}",
            f"--topic={self.name}",
            f"--throughput={RECORDS_PER_S}",
            f"--command-config={file}",
            options=LIGHT,
        )
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        super().__init__()

    def run(self):
        for line in self.process.stdout:
            if line.startswith("{"):
                self.on_event(json.loads(line))
            elif "could not be established" in line:
                self.connection_errors.add("refused")

    def on_event(self, event):
        if event["name"] == "producer_send_error":
            self.delivery_errors.append(event["exception"].rpartition(".")[2])
        elif event["name"] == "producer_send_success":
            self.acknowledged_at[int(event["value"])] = time.monotonic()

    def close(self):
        with self.process:
            self.process.kill()  # after SIGTERM, a last send can fail on the closed producer
            self.thread.join()


TOPICS = [Confluent.name, Java.name]


def wait_for_acknowledgements(writers):
    """Wait until the records of every writer are being acknowledged."""
    since = time.monotonic() + 2  # an earlier acknowledgement may have been sent before the fault
    wait_until(
        lambda: [each.name for each in writers if each.last_acknowledged_at() < since],
        lambda waiting: not waiting,
        PATIENCE_S,
    )


def kill(leader, followers, writers):
    leader.kill()
    wait_for_acknowledgements(writers)
    leader.launch()


def pause(leader, followers, writers):
    leader.pause()
    wait_for_acknowledgements(writers)
    leader.go_on()


def clean_stop(leader, followers, writers):
    leader.stop()
    wait_for_acknowledgements(writers)
    leader.launch()


def lost_quorum(leader, followers, writers):
    """The leader lives, but no controller can remove its dead followers from the ISR."""
    for node in followers:
        node.kill()
    time.sleep(OUTAGE_S)
    for node in followers:
        node.launch()


def leaders(address):
    """The nodes that lead the quorum or a partition, or None unless all replicas are in sync."""
    with suppress(mk.KafkaError), mk.Admin(address) as admin:
        admin.describe_log_dirs(NODES)  # each must answer, because the ISR can list a dead broker
        partitions = [topic.partitions[0] for topic in admin.describe_topics(TOPICS).values()]
        if all(len(each.in_sync_replicas) == 3 for each in partitions):
            return {admin.describe_quorum().leader, *(each.leader for each in partitions)}
    return None


def create_topics(address):
    """Returns the ids of the replicas. The first is the active controller."""
    with mk.Admin(address) as admin:
        wait_until(lambda: len(admin.describe_cluster().brokers) == 3, within_s=PATIENCE_S)
        controller = admin.describe_quorum().leader
        replicas = [controller, *sorted(NODES - {controller})]
        configs = {"min.insync.replicas": 2}
        admin.create_topics(
            [mk.NewTopic(name, replicas=[replicas], configs=configs) for name in TOPICS]
        )
    wait_until(lambda: leaders(address), within_s=PATIENCE_S, pause_s=0.5)
    return replicas


def consume(address, topic):
    configs = {"bootstrap.servers": address, "group.id": "audit", "client.id": "audit"}
    configs |= {"enable.auto.commit": False, "enable.partition.eof": True}
    numbers = set()
    with confluent_kafka.Consumer(configs) as consumer:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
        while True:
            record = consumer.poll(PATIENCE_S)
            assert record is not None, f"the consumer has not reached the end of {topic}"
            if error := record.error():
                assert error.name() == "_PARTITION_EOF", error
                return numbers
            numbers.add(int(record.value()))


def play(fault, side):
    """Returns the experience of each client."""
    replicas = create_topics(side.address)
    leader, *followers = (side.nodes[node] for node in replicas)
    with (
        closing(Confluent(side.address)) as confluent_writer,
        closing(Java(side.address, side.directory)) as java_writer,
    ):
        writers = confluent_writer, java_writer
        wait_for_acknowledgements(writers)
        assert leaders(side.address) == {replicas[0]}, "a leader has changed before the fault"
        fault(leader, followers, writers)
        wait_for_acknowledgements(writers)
        wait_until(lambda: leaders(side.address), within_s=PATIENCE_S, pause_s=0.5)
        wait_for_acknowledgements(writers)
    for each in writers:
        print(
            f"{fault.__name__}, {side.name}, {each.name}: a gap of {each.longest_gap_s():.1f} s, "
            f"{len(each.acknowledged_at)} acknowledged, {len(each.delivery_errors)} failed"
        )
    return {each.name: each.experience(consume(side.address, each.name)) for each in writers}


@pytest.fixture
def apache(tmp_path_factory):
    try:
        keep_classes()
    except Unavailable as error:
        pytest.skip(str(error))
    directory = tmp_path_factory.mktemp("apache")
    with Cluster(directory, [ApacheNode] * 3) as cluster:
        yield SimpleNamespace(
            name="Apache Kafka", address=cluster.address, nodes=cluster.nodes, directory=directory
        )


@pytest.fixture
def listener(tmp_path):
    sim = mk.Simulator(seed=7)
    nodes = {
        each.node_id: SimpleNamespace(
            kill=each.kill,
            stop=each.close,
            launch=each.restart,
            pause=each.pause,
            go_on=each.resume,
        )
        for each in sim.cluster(brokers=3)
    }
    with sim.listen() as kafka:
        yield SimpleNamespace(
            name="listener", address=kafka.bootstrap_servers, nodes=nodes, directory=tmp_path
        )


REFUSED = {"_TRANSPORT", "refused"}
"""What `error_cb` hears of a closed port."""
DEAD_BROKER = {
    Confluent.name: Experience({"_MSG_TIMED_OUT"}, REFUSED, gap_exceeds_timeout=True),
    Java.name: Experience({"TimeoutException"}, {"refused"}, gap_exceeds_timeout=True),
}
SILENT_BROKER = {
    Confluent.name: Experience({"_MSG_TIMED_OUT"}, gap_exceeds_timeout=True),
    Java.name: Experience({"TimeoutException"}, gap_exceeds_timeout=True),
}
UNNOTICED = {Confluent.name: Experience(), Java.name: Experience()}


def play_on_both(fault, apache, listener):
    with ThreadPoolExecutor() as pool:
        on_apache = pool.submit(play, fault, apache)
        on_listener = play(fault, listener)
    return on_apache.result(), on_listener


@pytest.mark.parametrize(
    ("fault", "expected"),
    [(kill, DEAD_BROKER), (pause, SILENT_BROKER), (lost_quorum, DEAD_BROKER)],
    ids=["kill", "pause", "lost_quorum"],
)
def test_clients_experience_a_fault_as_on_apache_kafka(fault, expected, apache, listener):
    on_apache, on_listener = play_on_both(fault, apache, listener)
    assert on_apache == expected
    assert on_listener == on_apache


def test_a_clean_stop_differs_only_in_a_refused_connection(apache, listener):
    """A broker may stop once the others' heartbeats show that they know the new leaders.

    That takes Apache Kafka about two seconds, in which its clients move. Our brokers send those
    heartbeats at once, so confluent-kafka sometimes still tries the old leader's closed port.
    """
    on_apache, on_listener = play_on_both(clean_stop, apache, listener)
    assert on_apache == UNNOTICED
    with_refusal = on_apache | {Confluent.name: Experience(connection_errors=REFUSED)}
    assert on_listener in (on_apache, with_refusal)
