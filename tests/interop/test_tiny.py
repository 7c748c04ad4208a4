"""Unmodified clients use the tiny Kafka, and its own clients use the engine and Apache Kafka."""

import asyncio
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager

import pytest

import minikafka as mk
from bench.servers import Tiny, free_port
from minikafka import tiny

from .calls import needs
from .clients import Kcat
from .listening import Listening
from .test_files import complaints

TOOLS = "org.apache.kafka.tools"


def free_row(count):
    """The first of some free ports in a row."""
    while True:
        first = free_port()
        try:
            for port in range(first, first + count):
                socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            continue
        return first


@contextmanager
def tiny_cluster(folder, count):
    first = free_row(count)
    nodes = [Tiny(folder / str(n), n, count, first) for n in range(1, count + 1)]
    with ExitStack() as stack, ThreadPoolExecutor(count) as pool:
        for node in nodes:
            stack.callback(node.kill)
        list(pool.map(Tiny.start, nodes))
        yield nodes


@pytest.fixture(scope="module", params=[1, 3])
def nodes(request, tmp_path_factory):
    with tiny_cluster(tmp_path_factory.mktemp("tiny"), request.param) as running:
        yield running
        assert [
            line for node in running for line in node.output().split("\n") if " ERROR " in line
        ] == []


# Each client writes some values, and then reads as many in a group, which it leaves with a commit.
def with_kcat(address, topic, values, _):
    kcat = Kcat(address)
    kcat.run("-P", "-t", topic, stdin=b"\n".join([*values, b""]))
    return kcat.run("-G", topic, "-Xauto.offset.reset=earliest", f"-c{len(values)}", topic).split()


def with_confluent_kafka(address, topic, values, _):
    from confluent_kafka import Consumer, Producer

    at = {"bootstrap.servers": address}
    producer = Producer(at | {"enable.idempotence": True, "compression.type": "zstd"})
    for value in values:
        producer.produce(topic, value, key=value)
    assert producer.flush(60) == 0
    with closing(Consumer(at | {"group.id": topic, "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe([topic])
        return [each.value() for each in consumer.consume(len(values), 60)]


def with_kafka_python(address, topic, values, _):
    from kafka import KafkaConsumer, KafkaProducer

    with closing(KafkaProducer(bootstrap_servers=address, compression_type="gzip")) as producer:
        for future in [producer.send(topic, value, key=value) for value in values]:
            future.get(60)
    member = {"group_id": topic, "auto_offset_reset": "earliest", "consumer_timeout_ms": 60_000}
    with closing(KafkaConsumer(topic, bootstrap_servers=address, **member)) as consumer:
        return [next(consumer).value for _ in values]


def with_aiokafka(address, topic, values, _):
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    async def main():
        async with AIOKafkaProducer(bootstrap_servers=address, enable_idempotence=True) as producer:
            for value in values:
                await producer.send(topic, value, key=value)
        member = {"group_id": topic, "auto_offset_reset": "earliest"}
        async with AIOKafkaConsumer(topic, bootstrap_servers=address, **member) as consumer:
            return [(await consumer.getone()).value for _ in values]

    return asyncio.run(asyncio.wait_for(main(), 120))


def with_java(address, topic, values, request):
    tool, at = request.getfixturevalue("kafka_tool"), ("--bootstrap-server", address)
    tool(f"{TOOLS}.ConsoleProducer", *at, "--topic", topic, stdin=b"\n".join(values).decode())
    member = "--group", topic, "--from-beginning", "--max-messages", str(len(values))
    printed = tool(f"{TOOLS}.consumer.ConsoleConsumer", *at, "--topic", topic, *member)
    return [line.encode() for line in printed.splitlines() if line.startswith("value-")]


def with_the_engine(address, topic, values, _):
    with mk.Producer(address) as producer:
        for value in values:
            producer.send(topic, value, key=value)
    with mk.Consumer(address, group_id=topic, auto_offset_reset="earliest") as consumer:
        consumer.subscribe(topic)
        return [record.value for _, record in zip(values, consumer, strict=False)]


def with_tiny(address, topic, values, _, session_timeout_ms=6_000):
    with closing(tiny.Producer(mk.Sockets(), address, topic)) as producer:
        for value in values:
            producer.send(value, key=value)
    member = {"auto_offset_reset": "earliest", "session_timeout_ms": session_timeout_ms}
    with closing(tiny.Consumer(mk.Sockets(), address, topic, group_id=topic, **member)) as consumer:
        found = []
        while len(found) < len(values):
            polled = consumer.poll(60_000)
            assert polled
            found += [record.value for records in polled.values() for record in records]
        assert consumer.commit()
        return found


def resumes(client, address, topic, request):
    with mk.Admin(address) as admin:
        admin.create_topics([mk.NewTopic(topic, 3)])
    for first in 100, 200:
        values = [b"value-%d" % number for number in range(first, first + 50)]
        assert sorted(client(address, topic, values, request)) == values


CLIENTS = (
    with_kcat,
    with_confluent_kafka,
    with_kafka_python,
    with_aiokafka,
    with_java,
    with_the_engine,
)


@pytest.mark.sample(where=lambda nodes: nodes == 3)
@pytest.mark.parametrize("client", [*CLIENTS, with_tiny])
def test_a_client_writes_reads_and_resumes_its_group(nodes, client, request):
    resumes(client, nodes[0].address, client.__name__, request)


@pytest.mark.sample(where=lambda server_class: server_class is not Listening, every=2)
def test_tinys_clients_work_with_other_brokers(server, request):
    resumes(with_tiny, server.address, "tiny", request)


@pytest.mark.sample(where=lambda nodes: nodes == 3)
def test_kafkas_dump_tool_reads_the_files(nodes, kafka_tool):
    needs("java")
    with mk.Producer(nodes[0].address) as producer:
        for number in range(20):
            producer.send("dumped", b"%d" % number).result()
    for node in nodes:
        files = ",".join(map(str, node.data.glob("broker-*/dumped-0/*.log")))
        printed = kafka_tool(f"{TOOLS}.DumpLogSegments", "--deep-iteration", "--files", files)
        assert not complaints(printed) and printed.count("| offset: ") == 20


@pytest.mark.sample(where=lambda nodes: nodes == 3)
@pytest.mark.parametrize(
    "frame", [b"GET / HTTP/1.1\r\n\r\n", b"\0\0\0\3abc", b"\0\0\0\x0b\0\0\0\x09\0\0\0\1\0\0\xff"]
)
def test_a_malformed_frame_closes_its_connection(nodes, frame):
    with socket.create_connection(("127.0.0.1", nodes[0].port), timeout=60) as connection:
        connection.sendall(frame)
        assert connection.recv(1) == b""
    with mk.Admin(nodes[0].address) as admin:
        admin.list_topics()


def test_the_command_starts_a_cluster_that_ends_with_it(tmp_path):
    port = free_row(3)
    command = [sys.executable, "-m", "minikafka.tiny", f"--port={port}", f"--data={tmp_path}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as launcher:
        try:
            line = next(each for each in launcher.stdout if each.startswith("bootstrap.servers="))
            with mk.Producer(line.strip().partition("=")[2]) as producer:
                assert producer.send("t", b"tea").result().offset == 0
            second = subprocess.run(command, capture_output=True, text=True)
            assert second.returncode == 1 and "another broker is using" in second.stderr
        finally:
            launcher.terminate()
    assert len([*tmp_path.glob("broker-*/t-0/*.log")]) == 3
    other = subprocess.run([*command, "--brokers=1"], capture_output=True, text=True)
    assert other.returncode == 1 and "use --brokers 3" in other.stderr
