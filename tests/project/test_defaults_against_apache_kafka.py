"""CONFIGS.md marks each default that differs from Apache Kafka's or Debezium's."""

import re
import subprocess
from pathlib import Path

import pytest

pytest.importorskip("anywidget", reason="needs the lab extra")

import configs

from bench import servers
from tests.connect.apache import POSTGRES, connector_jars, debezium_jars, fetched
from tests.interop.calls import needs

pytestmark = pytest.mark.slow

HERE = Path(__file__).parent
KAFKA = "org.apache.kafka"
CLASSES = {
    "Producer": f"{KAFKA}.clients.producer.ProducerConfig",
    "Consumer": f"{KAFKA}.clients.consumer.ConsumerConfig",
    "Admin": f"{KAFKA}.clients.admin.AdminClientConfig",
    "All clients": f"{KAFKA}.clients.producer.ProducerConfig",
    "Streams": f"{KAFKA}.streams.StreamsConfig",
    "Topic": f"{KAFKA}.storage.internals.log.LogConfig",
    "Group": f"{KAFKA}.coordinator.group.GroupConfig",
    "Broker": "kafka.server.KafkaConfig",
    "Quorum": "kafka.server.KafkaConfig",
    "Worker": f"{KAFKA}.connect.runtime.distributed.DistributedConfig",
    "All connectors": f"{KAFKA}.connect.runtime.SinkConnectorConfig",
    "FileStreamSource": f"{KAFKA}.connect.file.FileStreamSourceConnector",
    "FileStreamSink": f"{KAFKA}.connect.file.FileStreamSinkConnector",
    "MirrorSourceConnector": f"{KAFKA}.connect.mirror.MirrorSourceConnector",
    "MirrorCheckpointConnector": f"{KAFKA}.connect.mirror.MirrorCheckpointConnector",
    "JsonConverter": f"{KAFKA}.connect.json.JsonConverterConfig",
    "StringConverter": f"{KAFKA}.connect.storage.StringConverterConfig",
    **{name: f"{KAFKA}.connect.transforms.{name}" for name in configs.TRANSFORMS},
    "ExtractNewRecordState": "io.debezium.transforms.ExtractNewRecordState",
    "PostgresConnector": POSTGRES,
}
"""The class that defines the configs of each section. Confluent's JDBC connectors are not here."""
SAME_EFFECT = {
    "partition.assignment.strategy": "Kafka names the same two assignors by their classes",
    "log.dirs": "Kafka uses log.dir instead, which has our default",
    "delete.tombstone.handling.mode": "if it is not set, ours is tombstone too",
}
ITEM = re.compile(r"^- \*\*`(.+?)`\*\* = `(.*?)`(.*)", re.MULTILINE)
MARK = re.compile(r" \*[\w ]+(?:'s default is `(.*)`| has no default)\.\*$")


def plain(default):
    """None for a config without a default, however that is written."""
    return None if default in ("", '""', "null") else default


@pytest.fixture(scope="module")
def their_defaults():
    needs("java", "javac")
    streams = fetched(
        HERE.parent / "streams/pom.xml", f"kafka-streams-test-utils-{servers.KAFKA_VERSION}"
    )
    jars = [connector_jars(), debezium_jars(), streams]
    source = str(HERE / "ConfigDefaults.java")
    command = servers.java(source, *set(CLASSES.values()), options=servers.LIGHT, jars=jars)
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    lines = re.findall(r"^([\w.]+) ([\w.-]+)=(.*)", done.stdout, re.MULTILINE)
    return {(owner, name): plain(default) for owner, name, default in lines}


def test_each_section_is_compared():
    sections = {title for section in configs.SECTIONS.values() for title in section}
    assert sections - CLASSES.keys() == {"JdbcSourceConnector", "JdbcSinkConnector"}


@pytest.mark.parametrize("title", CLASSES)
def test_exactly_the_defaults_that_differ_are_marked(title, their_defaults):
    section = configs.page().split(f"### {title}\n")[1].split("\n#")[0]
    items = [each for each in ITEM.findall(section) if (CLASSES[title], each[0]) in their_defaults]
    assert items, f"{CLASSES[title]} defines none of these configs"
    different, marked = {}, {}
    for name, ours, text in items:
        theirs = their_defaults[CLASSES[title], name]
        if plain(ours) != theirs and name not in SAME_EFFECT:
            different[name] = theirs
        if mark := MARK.search(text):
            marked[name] = mark[1]
    assert marked == different, "correct THEIR_DEFAULTS in tools/configs.py, and run `make configs`"
