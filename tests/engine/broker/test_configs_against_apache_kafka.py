"""This broker and Apache Kafka accept and reject the same unusual values for every config.

Verdicts.java checks startup configs in a single process. A running broker checks dynamic configs
through validate-only requests.
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

from bench.servers import Unavailable, java
from minikafka.engine.broker.settings import described
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.described import NOT_IN_KAFKA as OUR_OWN
from minikafka.engine.broker.settings.dynamic import DYNAMIC, ONLY_DYNAMIC
from minikafka.engine.broker.settings.security import ListenerConfig
from minikafka.engine.config import ConfigError
from minikafka.engine.log.config import LogConfig
from minikafka.wire.messages.create_topics import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from minikafka.wire.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from minikafka.wire.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)

from .judge import Judge, make_topic
from .test_alter_configs import BROKER, TOPIC
from .test_odd_configs import ODD

OURS = {
    ("listener.security.protocol.map", ""): "a listener may be named after its protocol",
    ("listener.security.protocol.map", " "): "a listener may be named after its protocol",
    ("log.dirs", "compact\u00a0,delete"): "several directories are not done",
    ("log.cleaner.min.cleanable.ratio", "NaN"): "no number is within no bounds",
    ("min.cleanable.dirty.ratio", "NaN"): "no number is within no bounds",
    ("log.flush.interval.ms", "-1"): "Kafka does not start with it; see broker/settings/dynamic.py",
    ("log.flush.interval.ms", "-2"): "Kafka does not start with it; see broker/settings/dynamic.py",
    **{
        ("log.cleaner.io.buffer.load.factor", odd): "Kafka accepts shares outside of 0 to 1"
        for odd in ODD
        if odd not in ("0", "0.5", "1", "x")
    },
    **{
        ("log.cleaner.io.max.bytes.per.second", odd): "a cleaning would never end"
        for odd in ("-1", "-2", "0", "0.5", ".5d", "NaN")
    },
    **{
        ("log.cleaner.threads", odd): "a running Kafka can at most double its threads"
        for odd in (" 5 ", "+5", "\uff11\uff12")
    },
    **{
        ("queued.max.request.bytes", odd): "a request that exceeds the budget is read alone"
        for odd in (" 5 ", "+5", "1", "\uff11\uff12", "3000000")
    },
    **{("authorizer.class.name", odd): "Kafka fails later, when it loads it" for odd in ODD},
    **{("sasl.server.max.receive.size", odd): "nobody could log in" for odd in ("-1", "-2", "0")},
    ("ssl.enabled.protocols", "compact,,delete"): "checked only if a listener uses TLS",
    ("sasl.enabled.mechanisms", "compact,,delete"): "checked only if a listener uses SASL",
}
"""Where the two differ, and why."""


OVERRIDES = [
    "10.0.0.1: 5 , ::1:2,",
    "10.0.0.1:+5",
    "10.0.0.1:2147483648",
    "10.0.0.1:",
    "10.0.0.1:5:6",
]
TOGETHER = [
    *(("max.connections.per.ip.overrides", value) for value in OVERRIDES),
    ("log.retention.hours", "0", "log.retention.ms", "5"),
    ("log.retention.hours", "5", "log.retention.minutes", "0"),
    ("log.retention.hours", "0", "log.retention.minutes", "5"),
    ("log.roll.hours", "0", "log.roll.ms", "5"),
    ("log.roll.jitter.hours", "-1", "log.roll.jitter.ms", "5"),
    ("log.flush.scheduler.interval.ms", "-1", "log.flush.interval.ms", "5"),
    ("log.cleaner.min.compaction.lag.ms", "2", "log.cleaner.max.compaction.lag.ms", "1"),
    ("log.cleaner.min.compaction.lag.ms", "2", "log.cleaner.max.compaction.lag.ms", "2"),
    ("max.connections.per.ip", "0", "max.connections.per.ip.overrides", "10.0.0.1:5"),
    ("max.connections.per.ip", "0", "max.connections.per.ip.overrides", " "),
]
"""Configs that depend on each other. (All pairs were tried once: there are no more.)"""

EMPTY = '""'
"""An empty default in kafka_configs.txt."""


class Key(NamedTuple):
    """A broker config as Kafka defines it."""

    name: str
    type: str
    default: str
    changes: str
    bounds: str


class Told(NamedTuple):
    """The output of Verdicts.java."""

    verdicts: dict[tuple[str, ...], str]
    keys: list[Key]


@pytest.fixture(scope="module")
def told() -> Told:
    names = [name for name in BrokerConfig.TABLE.keys if name not in (*ONLY_DYNAMIC, *OUR_OWN)]
    asked: list[tuple[str, ...]] = [(name, odd) for name in names for odd in ODD]
    asked += TOGETHER
    options = ["-XX:TieredStopAtLevel=1", "-Dfile.encoding=UTF-8", "-Dlog4j2.level=OFF"]
    try:
        command = java(str(Path(__file__).with_name("Verdicts.java")), options=options)
    except Unavailable as error:
        pytest.skip(str(error))
    lines = "".join("\t".join(configs) + "\n" for configs in asked)
    done = subprocess.run(command, input=lines, capture_output=True, encoding="utf-8")
    assert done.returncode == 0, done.stderr
    answers = done.stdout.removesuffix("\n").split("\n")
    verdicts = dict(zip(asked, answers, strict=False))
    return Told(verdicts, [Key(*row.split("\t")) for row in answers[len(asked) :]])


@pytest.mark.release
def test_a_broker_starts_with_what_apache_kafka_starts_with(told: Told) -> None:
    wrong = []
    for configs, verdict in told.verdicts.items():
        try:
            BrokerConfig.of(dict(zip(configs[::2], configs[1::2], strict=True)))
            ours = "yes"
        except ConfigError as error:
            ours = f"no: {error}"
        if ours[:2] != verdict[:2] and configs not in OURS:
            wrong.append(f"{configs}: ours {ours}; Kafka {verdict}")
    assert not wrong, "\n".join(wrong)
    assert len(told.verdicts) > 1_000
    assert {verdict[:2] for verdict in told.verdicts.values()} == {"ye", "no"}


def asked(kind: int, resource: str, name: str, value: str) -> IncrementalAlterConfigsRequest:
    change = AlterConfigsResource(kind, resource, [AlterableConfig(name, 0, value)])
    return IncrementalAlterConfigsRequest([change], validate_only=True)


@pytest.fixture(scope="module")
def topic(judge: Judge) -> str:
    return make_topic(judge, "odd")


@pytest.mark.parametrize("name", LogConfig.TABLE.keys)
def test_a_topic_takes_what_it_takes_in_apache_kafka(judge: Judge, topic: str, name: str) -> None:
    values = [odd for odd in ODD if (name, odd) not in OURS]
    for odd in values:
        judge.agree(lambda peer, odd=odd: asked(TOPIC, topic, name, odd), 1)  # type: ignore[misc]
    wishes = [
        CreatableTopic(
            name=f"odd-{number}",
            num_partitions=1,
            replication_factor=1,
            configs=[CreatableTopicConfig(name=name, value=odd)],
        )
        for number, odd in enumerate(values)
    ]
    judge.agree(lambda peer: CreateTopicsRequest(wishes, validate_only=True), 4)


@pytest.mark.sample(where=lambda resource: resource == "1")
@pytest.mark.parametrize("resource", ["", "1"])
@pytest.mark.parametrize("name", [name for name in BrokerConfig.TABLE.keys if name not in OUR_OWN])
def test_a_running_broker_takes_what_apache_kafka_takes(
    judge: Judge, name: str, resource: str
) -> None:
    if (name, resource) == ("min.insync.replicas", "1"):
        pytest.xfail("Kafka refuses it while leaders are elected from eligible replicas")
    if resource and name in ListenerConfig.TABLE:
        assert name not in DYNAMIC  # Kafka can change some of them; see broker/settings/ignored.py
        return
    for odd in ODD if name in DYNAMIC else ODD[:3]:
        if (name, odd) not in OURS:
            judge.agree(lambda peer, odd=odd: asked(BROKER, resource, name, odd), 1)  # type: ignore[misc]


def test_what_never_changes_in_apache_kafka_does_not_here(judge: Judge, told: Told) -> None:
    fixed = [key.name for key in told.keys if key.changes == "read-only"]
    assert len(fixed) > 200
    for name in fixed:
        judge.agree(lambda peer, name=name: asked(BROKER, "1", name, "1"), 1)  # type: ignore[misc]


# --- what is shown ---
def test_the_list_of_kafkas_configs_is_kafkas(told: Told) -> None:
    rows = [f"{key.name} {key.type} {key.default or EMPTY} {key.changes}\n" for key in told.keys]
    text = "# Apache Kafka 4.4's broker configs: name, type, default, update mode.\n" + "".join(
        rows
    )
    path = Path(described.__file__).with_name("kafka_configs.txt")
    if os.environ.get("MINIKAFKA_REWRITE") == "1":
        path.write_text(text)
    assert path.read_text() == text, "run this test with MINIKAFKA_REWRITE=1"


def test_a_broker_shows_all_that_apache_kafka_shows(judge: Judge) -> None:
    """The exceptions are the startup configs and those that are read-only here."""
    resource = DescribeConfigsResource(BROKER, "1", None)
    request = DescribeConfigsRequest([resource], include_synonyms=True)
    kafka, ours = (
        {entry.name: entry for entry in peer.ask(request, 4).results[0].configs}
        for peer in judge.peers.values()
    )
    assert ours.keys() == kafka.keys()
    for name, entry in ours.items():
        its = kafka[name]
        assert (entry.config_type, entry.is_sensitive) == (its.config_type, its.is_sensitive), name
        assert entry.read_only or not its.read_only, name
        if name == "queued.max.request.bytes":  # Kafka has no limit by default
            assert (entry.value, its.value) == (str(256 << 20), "-1")
        elif entry.config_source == its.config_source == described.Source.DEFAULT:
            assert (entry.value, entry.synonyms) == (its.value, its.synonyms), name


def test_a_hidden_config_is_shown_where_it_is_set(judge: Judge) -> None:
    topic = make_topic(judge, "hidden", internal_segment_bytes=200_000)
    keys = [key for key in LogConfig.TABLE.keys if key != "min.insync.replicas"]
    for names in (keys, ["internal.segment.bytes"]):
        resource = DescribeConfigsResource(TOPIC, topic, names)
        judge.agree(lambda peer, it=resource: DescribeConfigsRequest([it]), 4)  # type: ignore[misc]
