"""The same ordinary calls in six clients. Each produces the same transcript (test_calls.py).

The clients in Python are functions here; `Calls.java`, `go/` and `node/` are programs that take the
broker's address and a topic's name. Their packages are pinned there and installed into a cache.
With `--transactions` as a third argument, they play the story of transactions.py.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
import shutil
import subprocess
import time
from collections.abc import Awaitable, Callable, Iterator
from functools import cache
from pathlib import Path

import pytest

from bench.servers import Unavailable, kafka_libraries

HERE = Path(__file__).parent
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "minikafka"
NOON = 1_700_000_000_000
TIMEOUT_S = 120
VALUES = ("a", "b", "c")


def until[T](wanted: T, ask: Callable[[], T]) -> T:
    """Retry until the result is the expected one, because changes take time to propagate."""
    deadline = time.monotonic() + 120
    while (answer := ask()) != wanted and time.monotonic() < deadline:
        time.sleep(0.02)
    return answer


async def async_until[T](wanted: T, ask: Callable[[], Awaitable[T]]) -> T:
    deadline = time.monotonic() + 120
    while (answer := await ask()) != wanted and time.monotonic() < deadline:
        await asyncio.sleep(0.02)
    return answer


def confluent_kafka(address: str, topic: str) -> Iterator[str]:
    from confluent_kafka import Consumer, Producer, TopicPartition
    from confluent_kafka.admin import (
        AdminClient,
        AlterConfigOpType,
        ConfigEntry,
        ConfigResource,
        NewPartitions,
        NewTopic,
    )

    server = {"bootstrap.servers": address}
    admin = AdminClient(server)
    news = NewTopic(topic, 2, 1, config={"retention.ms": "100000"})
    admin.create_topics([news])[topic].result(TIMEOUT_S)

    def topics() -> dict:
        return admin.list_topics(timeout=TIMEOUT_S).topics

    def partitions() -> int:
        found = topics().get(topic)
        return len(found.partitions) if found else 0

    yield f"topic: {until(2, partitions)} partitions"
    (broker,) = admin.describe_cluster().result(TIMEOUT_S).nodes
    yield f"cluster: broker {broker.id} at {broker.host}:{broker.port}"

    offsets: list[int] = []
    producer = Producer(server)
    for index, value in enumerate(VALUES):
        producer.produce(
            topic,
            value,
            partition=0,
            timestamp=NOON + 1_000 * index,
            on_delivery=lambda error, message: offsets.append(error or message.offset()),
        )
    producer.flush(TIMEOUT_S)
    yield " ".join(["produced:", *map(str, offsets)])

    # A group's name is demanded even from those who assign partitions themselves.
    consumer = Consumer({**server, "group.id": "nobody", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    read = consumer.consume(len(VALUES), TIMEOUT_S)
    yield " ".join(["fetched:", *(message.value().decode() for message in read)])
    earliest, latest = consumer.get_watermark_offsets(TopicPartition(topic, 0), TIMEOUT_S)
    (found,) = consumer.offsets_for_times([TopicPartition(topic, 0, NOON + 500)], TIMEOUT_S)
    consumer.close()
    yield f"offsets: {earliest} to {latest}, by time {found.offset}"

    resource = ConfigResource(ConfigResource.Type.TOPIC, topic)

    def config() -> str:
        return admin.describe_configs([resource])[resource].result(TIMEOUT_S)["retention.ms"].value

    yield f"config: {config()}"
    change = ConfigEntry("retention.ms", "200000", incremental_operation=AlterConfigOpType.SET)
    changed = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[change])
    admin.incremental_alter_configs([changed])[changed].result(TIMEOUT_S)
    yield f"altered config: {until('200000', config)}"

    admin.create_partitions([NewPartitions(topic, 3)])[topic].result(TIMEOUT_S)
    yield f"added a partition: {until(3, partitions)}"
    admin.delete_topics([topic])[topic].result(TIMEOUT_S)
    yield f"topic exists: {until(False, lambda: topic in topics())}"


def kafka_python(address: str, topic: str) -> Iterator[str]:
    from kafka import KafkaConsumer, KafkaProducer, TopicPartition
    from kafka.admin import (
        ConfigResource,
        ConfigResourceType,
        KafkaAdminClient,
        NewPartitions,
        NewTopic,
    )

    admin = KafkaAdminClient(bootstrap_servers=address)
    admin.create_topics([NewTopic(topic, 2, 1, topic_configs={"retention.ms": "100000"})])

    def partitions() -> int:
        return len(admin.describe_topics([topic])[0]["partitions"])

    yield f"topic: {until(2, partitions)} partitions"
    (broker,) = admin.describe_cluster()["brokers"]
    yield f"cluster: broker {broker['broker_id']} at {broker['host']}:{broker['port']}"

    producer = KafkaProducer(bootstrap_servers=address)
    sent = [
        producer.send(topic, value.encode(), partition=0, timestamp_ms=NOON + 1_000 * index)
        for index, value in enumerate(VALUES)
    ]
    yield " ".join(["produced:", *(str(each.get(TIMEOUT_S).offset) for each in sent)])
    producer.close()

    consumer = KafkaConsumer(bootstrap_servers=address, consumer_timeout_ms=1_000 * TIMEOUT_S)
    first = TopicPartition(topic, 0)
    consumer.assign([first])
    consumer.seek_to_beginning()
    yield " ".join(["fetched:", *(next(consumer).value.decode() for _ in VALUES)])
    earliest, latest = consumer.beginning_offsets([first]), consumer.end_offsets([first])
    found = consumer.offsets_for_times({first: NOON + 500})
    consumer.close()
    yield f"offsets: {earliest[first]} to {latest[first]}, by time {found[first].offset}"

    def config() -> str:
        resource = ConfigResource(ConfigResourceType.TOPIC, topic, configs=["retention.ms"])
        return admin.describe_configs([resource])["topic"][topic]["retention.ms"]["value"]

    yield f"config: {config()}"
    change = {"retention.ms": "200000"}
    admin.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic, configs=change)])
    yield f"altered config: {until('200000', config)}"

    admin.create_partitions({topic: NewPartitions(3)})
    yield f"added a partition: {until(3, partitions)}"
    admin.delete_topics([topic])
    yield f"topic exists: {until(False, lambda: topic in admin.list_topics())}"
    admin.close()


def aiokafka(address: str, topic: str) -> list[str]:
    return asyncio.run(asyncio.wait_for(_aiokafka(address, topic), 2 * TIMEOUT_S))


async def _aiokafka(address: str, topic: str) -> list[str]:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
    from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic
    from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType

    lines = []
    admin = AIOKafkaAdminClient(bootstrap_servers=address)
    await admin.start()
    configs = {"retention.ms": "100000"}
    await admin.create_topics([NewTopic(topic, 2, 1, topic_configs=configs)])

    async def partitions() -> int:
        return len((await admin.describe_topics([topic]))[0]["partitions"])

    lines.append(f"topic: {await async_until(2, partitions)} partitions")
    (broker,) = (await admin.describe_cluster())["brokers"]
    lines.append(f"cluster: broker {broker['node_id']} at {broker['host']}:{broker['port']}")

    producer = AIOKafkaProducer(bootstrap_servers=address)
    await producer.start()
    offsets = []
    for index, value in enumerate(VALUES):
        at = NOON + 1_000 * index
        sent = await producer.send_and_wait(topic, value.encode(), partition=0, timestamp_ms=at)
        offsets.append(str(sent.offset))
    await producer.stop()
    lines.append(" ".join(["produced:", *offsets]))

    consumer = AIOKafkaConsumer(bootstrap_servers=address)
    await consumer.start()
    first = TopicPartition(topic, 0)
    consumer.assign([first])
    await consumer.seek_to_beginning()
    read = [(await consumer.getone()).value.decode() for _ in VALUES]
    lines.append(" ".join(["fetched:", *read]))
    earliest = await consumer.beginning_offsets([first])
    latest = await consumer.end_offsets([first])
    found = await consumer.offsets_for_times({first: NOON + 500})
    await consumer.stop()
    lines.append(f"offsets: {earliest[first]} to {latest[first]}, by time {found[first].offset}")

    async def config() -> str:
        wanted = ConfigResource(ConfigResourceType.TOPIC, topic, {"retention.ms": None})
        (answer,) = await admin.describe_configs([wanted])
        entries = answer.resources[0][-1]
        return entries[0][1]  # name, value, …

    lines.append(f"config: {await config()}")
    change = {"retention.ms": "200000"}
    await admin.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic, change)])
    lines.append(f"altered config: {await async_until('200000', config)}")

    async def exists() -> bool:
        return topic in await admin.list_topics()

    await admin.create_partitions({topic: NewPartitions(3)})
    lines.append(f"added a partition: {await async_until(3, partitions)}")
    await admin.delete_topics([topic])
    lines.append(f"topic exists: {await async_until(False, exists)}")
    await admin.close()
    return lines


def java(*arguments: str) -> list[str]:
    """Apache Kafka's clients. Java compiles the file when it is run."""
    try:
        libraries = kafka_libraries()
    except Unavailable as error:
        pytest.skip(str(error))
    needs("javac")
    options = ["-XX:TieredStopAtLevel=1", "-Dorg.apache.logging.log4j.level=OFF"]
    command = ["java", *options, "-cp", f"{libraries}/*", str(HERE / "Calls.java")]
    return lines_of([*command, *arguments])


def franz_go(*arguments: str) -> list[str]:
    needs("go")
    return lines_of([str(built_in_go()), *arguments])


def kafkajs(*arguments: str) -> list[str]:
    needs("node", "npm")
    modules = installed_for_node()
    program = ["node", str(HERE / "node/calls.js"), *arguments]
    return lines_of(program, NODE_PATH=str(modules))


def needs(*tools: str) -> None:
    """Skip the test when this machine lacks one of the tools."""
    for tool in tools:
        if shutil.which(tool) is None:
            pytest.skip(f"this client needs `{tool}`, which is not installed")


def lines_of(command: list[str], **environment: str) -> list[str]:
    """A program's output. If it fails, the reason is on standard error."""
    done = subprocess.run(
        command,
        env={**os.environ, **environment},
        capture_output=True,
        text=True,
        timeout=4 * TIMEOUT_S,
    )
    assert done.returncode == 0, f"{done.stdout}\n{done.stderr}"
    return done.stdout.splitlines()


@cache
def built_in_go() -> Path:
    """Build the program in `go/` in the cache, so that Go can reuse unchanged packages."""
    CACHE.mkdir(parents=True, exist_ok=True)
    program = CACHE / "interop-go"
    # Not optimized, and without C: it is run for a second, and building it takes long enough.
    options = ["-gcflags=all=-N -l", "-o", str(program)]
    installed("go", ["build", *options, "."], HERE / "go", CGO_ENABLED="0")
    return program


@cache
def installed_for_node(folder: Path = HERE / "node") -> Path:
    """The packages that a folder lists, in a cache directory named after its lock file."""
    lock = (folder / "package-lock.json").read_bytes()
    place = CACHE / f"interop-node-{hashlib.sha256(lock).hexdigest()[:12]}"
    if not (place / "node_modules/.package-lock.json").exists():  # which npm writes last
        place.mkdir(parents=True, exist_ok=True)
        for name in ("package.json", "package-lock.json"):
            shutil.copy(folder / name, place)
        installed("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], place)
    return place / "node_modules"


def installed(tool: str, arguments: list[str], place: Path, **environment: str) -> None:
    """Run a package installer. Skips the test if the packages are unavailable."""
    done = subprocess.run(
        [tool, *arguments],
        cwd=place,
        env={**os.environ, **environment},
        capture_output=True,
        text=True,
    )
    if done.returncode != 0:
        pytest.skip(f"`{tool}` could not get or build this client:\n{done.stderr[-2000:]}")
