"""The chapters' tables of defaults agree with the installed clients.

A cell is a value, "`another.name`: value", or a dash if the client has no such setting.
"""

import asyncio
import ctypes
import inspect
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from importlib.metadata import files
from pathlib import Path

import pytest

import minikafka as mk
from bench.servers import Unavailable, java
from minikafka.rules.batching import partition_of_key

HERE = Path(__file__).parent
CLIENTS = "Java", "confluent-kafka", "kafka-python 3", "aiokafka"
TABLE = re.compile(rf"(?m)^# \| setting \| {' . '.join(CLIENTS)} \|\n.*\n((?:# \|.*\n)+)")
ROWS = [
    [cell.strip(" *") for cell in line.split("|")[1:-1]]
    for path in sorted(HERE.parents[1].glob("notebooks/src/*.py"))
    for table in TABLE.findall(path.read_text(encoding="utf-8"))
    for line in table.splitlines()
]
UNITS = {"ms": 1, "s": 1_000, "min": 60_000, "KiB": 2**10, "MiB": 2**20, "MB": 10**6}
SPELLINGS = {"on": "true", "off": "false", "-1": "all", "largest": "latest"}
SPELLINGS |= {"no limit": "none", "1,000,000": "1000000"}


def plain(value):
    text = str(value)
    if assignor := re.search("range|roundrobin", text.lower()):  # the first of a list is used
        return assignor[0]
    number, _, unit = text.partition(" ")
    if unit in UNITS:
        return str(int(number) * UNITS[unit])
    return SPELLINGS.get(text, text.lower())


def java_defaults():
    try:
        command = java(str(HERE / "Defaults.java"), options=["-XX:TieredStopAtLevel=1"])
    except Unavailable as error:
        pytest.skip(str(error))
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    return dict(line.split("=", 1) for line in lines)


def librdkafka_defaults():
    """confluent-kafka has no call for these, so we ask the C library in its wheel."""
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    (path,) = (it for it in files("confluent-kafka") if re.match(r"librdkafka[-.]", it.name))
    library, found = ctypes.CDLL(str(path.locate())), {}
    for kind in "rd_kafka_conf", "rd_kafka_topic_conf":
        new, get = getattr(library, f"{kind}_new"), getattr(library, f"{kind}_get")
        new.restype = ctypes.c_void_p
        configs = ctypes.c_void_p(new())
        for name in re.findall(r"`([\w.]+)`", str(ROWS)):
            value, size = ctypes.create_string_buffer(100), ctypes.c_size_t(100)
            if get(configs, name.encode(), value, ctypes.byref(size)) == 0:
                found[name] = value.value.decode()
    return found


def kafka_python_defaults():
    kafka = pytest.importorskip("kafka", reason="needs kafka-python")
    return kafka.KafkaProducer.DEFAULT_CONFIG | kafka.KafkaConsumer.DEFAULT_CONFIG


def aiokafka_defaults():
    aiokafka = pytest.importorskip("aiokafka", reason="needs aiokafka")

    async def acks():  # its signature has only a placeholder
        producer = aiokafka.AIOKafkaProducer()
        await producer.stop()
        return producer._sender._acks

    kinds = aiokafka.AIOKafkaProducer, aiokafka.AIOKafkaConsumer
    parameters = (it for kind in kinds for it in inspect.signature(kind).parameters.values())
    with ThreadPoolExecutor() as pool:  # a browser's event loop may be running in this thread
        return {it.name: it.default for it in parameters} | {
            "acks": pool.submit(asyncio.run, acks()).result()
        }


DEFAULTS = java_defaults, librdkafka_defaults, kafka_python_defaults, aiokafka_defaults


@pytest.mark.real_time
@pytest.mark.parametrize("client", CLIENTS)
def test_a_column_has_the_defaults_of_its_client(client):
    column = CLIENTS.index(client)
    defaults = {name.replace("_", "."): value for name, value in DEFAULTS[column]().items()}
    assert ROWS
    for setting, *cells in ROWS:
        other_name, _, value = cells[column].rpartition(": ")
        name, other_name = (it.strip("`").replace("_", ".") for it in (setting, other_name))
        assert (name in defaults) == (value != "–" and not other_name), name
        if value not in ("–", "ignored"):
            assert plain(defaults[other_name or name]) == plain(value), name


@pytest.mark.real_time
def test_confluent_kafka_ignores_max_poll_records():
    client = pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    assert [row[0] for row in ROWS if "ignored" in row] == ["`max.poll.records`"]
    with mk.local_broker() as broker:
        with mk.Producer(broker.address) as shop:
            for _ in range(6):
                shop.send("orders", b"tea")
        settings = {"bootstrap.servers": broker.address, "group.id": "g", "max.poll.records": 2}
        with client.Consumer(settings) as billing:
            billing.assign([client.TopicPartition("orders", 0, 0)])
            assert len(billing.consume(6, timeout=60)) == 6


@pytest.mark.real_time
def test_the_other_python_clients_hash_a_key_as_java_does():
    """Chapter 01 says so."""
    kafka = pytest.importorskip("kafka", reason="needs kafka-python")
    aiokafkas = aiokafka_defaults()["partitioner"]
    with mk.local_broker(num_partitions=3) as broker:
        producer = kafka.KafkaProducer(bootstrap_servers=broker.address)
        for key in b"bob", b"carol", b"erin", b"frank":
            assert producer.send("orders", key=key).get(60).partition == partition_of_key(key, 3)
            assert aiokafkas(key, [0, 1, 2], [0, 1, 2]) == partition_of_key(key, 3)
        producer.close()
