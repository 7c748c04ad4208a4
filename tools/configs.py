"""CONFIGS.md: every config with its default, from the classes that parse them.

    python tools/configs.py            writes CONFIGS.md

The website has the same page, and its API reference links to it.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from pages.reference import escaped

from minikafka.connect import transforms
from minikafka.connect.connectors.database_configs import SqlSinkConfig, SqlSourceConfig
from minikafka.connect.connectors.files import FileConfig, FileSourceConfig
from minikafka.connect.connectors.mirror import CheckpointConfig, MirrorConfig
from minikafka.connect.connectors.postgres_config import PostgresConfig
from minikafka.connect.converters import JsonConfig
from minikafka.connect.settings import ConnectorConfig, WorkerConfig
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.client.config import AdminConfig, ClientConfig
from minikafka.engine.config import Config, ConfigKey, ConfigType, text_of
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.group.config import GroupConfig
from minikafka.engine.log.config import LogConfig
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.raft.config import QuorumConfig
from minikafka.streams.config import StreamsConfig

PAGE = Path(__file__).parent.parent / "docs/CONFIGS.md"
INTRODUCTION = """\
# Configs

This page lists each config with its default. Write a name with dots in a file or a command
(`linger.ms=20`), and with underscores in a Python call (`linger_ms=20`). `null` means that the
config is not set. `make configs` writes this page from the code.

Where a default differs from that of Apache Kafka 4.4, its line gives Kafka's too.
`PostgresConnector` and `ExtractNewRecordState` are compared with Debezium 3.8 instead. The two JDBC
connectors are not compared; [their known differences](../docs/FIDELITY.md#connect) are listed."""
TRANSFORMS = (
    *("Cast", "ExtractField", "ExtractNewRecordState", "HoistField", "InsertField"),
    *("RegexRouter", "ReplaceField", "TimestampConverter", "ValueToKey"),
)
SECTIONS: dict[str, dict[str, type[Config]]] = {
    "Clients": {
        "Producer": ProducerConfig,
        "Consumer": ConsumerConfig,
        "Admin": AdminConfig,
        "All clients": ClientConfig,
        "Streams": StreamsConfig,
    },
    "Cluster": {
        "Topic": LogConfig,
        "Group": GroupConfig,
        "Broker": BrokerConfig,
        "Quorum": QuorumConfig,
    },
    "Connect": {
        "Worker": WorkerConfig,
        "All connectors": ConnectorConfig,
        "FileStreamSource": FileSourceConfig,
        "FileStreamSink": FileConfig,
        "JdbcSourceConnector": SqlSourceConfig,
        "JdbcSinkConnector": SqlSinkConfig,
        "PostgresConnector": PostgresConfig,
        "MirrorSourceConnector": MirrorConfig,
        "MirrorCheckpointConnector": CheckpointConfig,
        "JsonConverter": JsonConfig,
        "StringConverter": Config,
    },
    "Transforms": {name: getattr(transforms, name) for name in TRANSFORMS},
}
NOTES = {
    "Producer": "With `acks=0`, `acks=1` or `retries=0`, idempotence is off by default, as in "
    "Kafka. Setting `enable.idempotence=true` with one of them is an error.",
    "Consumer": "By default, a broker accepts a `session.timeout.ms` from 6000 to 1800000.",
    "Streams": "It also takes the configs of producers and consumers, with these defaults: "
    "`auto.offset.reset=earliest`, `linger.ms=100`, `max.poll.records=1000` and "
    "`transaction.timeout.ms=10000`.",
    "Broker": "Without `listeners`, `minikafka broker` listens only on 127.0.0.1:9092. The broker "
    "of the pytest fixture has [a few other defaults](testing.md#limits).",
    "Worker": "The internal topics are `connect-configs`, `connect-offsets` and `connect-status`, "
    "unless you name others. Apache Kafka has no default names. `minikafka connect` makes "
    "`group.instance.id` from the host's name and `--listen`. [Workers](connect.md#workers) "
    "explains the configs of its clients.",
    **dict.fromkeys(
        ("MirrorSourceConnector", "MirrorCheckpointConnector"),
        "A security config that is not set has the default of [all clients](#all-clients). "
        "For the target cluster, the worker's own value comes first.",
    ),
}
WITHOUT_CLASS: dict[str, list[tuple[str, str | None, str]]] = {
    "Quorum": [
        ("process.roles", None, "What the node is in its cluster: broker, controller, or both."),
        ("controller.quorum.voters", None, "A fixed list of the controllers, as ID@HOST:PORT."),
        ("controller.quorum.bootstrap.servers", None, "Where to find controllers that can change."),
        ("controller.listener.names", "CONTROLLER", "The listeners that the controllers use."),
    ],
    "Broker": [("inter.broker.listener.name", None, "The listener that other brokers connect to.")],
    "Worker": [
        ("bootstrap.servers", "127.0.0.1:9092", "The cluster. The option `-b` overrides it."),
        ("key.converter", "JsonConverter", "The class that converts keys to and from bytes."),
        ("value.converter", "JsonConverter", "The class that converts values to and from bytes."),
    ],
    "StringConverter": [("converter.encoding", "UTF-8", "The encoding of the text.")],
}
"""The name, default and meaning of each config that the code reads directly."""
NULL_BECOMES_DEFAULT = {"replace.null.with.default": "true"}
MIRROR_ALIAS = {"source.cluster.alias": None}
THEIR_DEFAULTS: dict[str, Mapping[str, str | None]] = {
    "Streams": {"default.dsl.store": "rocksDB", "state.dir": "/tmp/kafka-streams"},
    "Broker": {
        "listener.security.protocol.map": "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,"
        "SASL_PLAINTEXT:SASL_PLAINTEXT",
        "node.id": None,
        "queued.max.request.bytes": "-1",
    },
    "Quorum": {"controller.listener.names": None},
    "Worker": {
        **dict.fromkeys(("bootstrap.servers", "group.id", "key.converter", "value.converter")),
        **{f"{kind}.storage.replication.factor": "3" for kind in ("config", "offset", "status")},
        "heartbeat.interval.ms": "3000",
        "offset.flush.interval.ms": "60000",
    },
    "All connectors": {
        "errors.deadletterqueue.topic.replication.factor": "3",
        "errors.retry.delay.max.ms": "60000",
    },
    "PostgresConnector": {
        "database.hostname": None,
        "plugin.name": "decoderbufs",
        "publication.autocreate.mode": "all_tables",
        "publication.name": "dbz_publication",
        "skipped.operations": "t",
        "slot.name": "debezium",
        "time.precision.mode": "adaptive",
    },
    "MirrorSourceConnector": {
        **MIRROR_ALIAS,
        "refresh.topics.interval.seconds": "600",
        "replication.factor": "2",
        "topics.exclude": r"mm2.*\.internal,.*\.replica,__.*",
    },
    "MirrorCheckpointConnector": {
        **MIRROR_ALIAS,
        "sync.group.offsets.enabled": "false",
        "sync.group.offsets.interval.seconds": "60",
    },
    "JsonConverter": {
        **NULL_BECOMES_DEFAULT,
        "decimal.format": "BASE64",
        "schemas.cache.size": "1000",
    },
    **dict.fromkeys(TRANSFORMS, NULL_BECOMES_DEFAULT),
}
"""Apache Kafka's or Debezium's default where ours differs. None means that they have no default.

tests/project/test_defaults_against_apache_kafka.py compares the page with their own config classes.
"""
DEBEZIUM = ("PostgresConnector", "ExtractNewRecordState")


def page() -> str:
    parts = [INTRODUCTION]
    for section, configs in SECTIONS.items():
        links = (f"[{title}](#{title.lower().replace(' ', '-')})" for title in configs)
        parts.append(f"**{section}:** {', '.join(links)}")
    for section, configs in SECTIONS.items():
        parts.append(f"## {section}")
        for title, config in configs.items():
            parts += described(title, config)
    return "\n\n".join(parts) + "\n"


def described(title: str, config: type[Config]) -> list[str]:
    """The heading and the paragraphs for one class of configs."""
    parts, keys = [f"### {title}"], list(config.TABLE)
    if ClientConfig in config.__bases__:
        parts.append("It also takes the configs of [all clients](#all-clients).")
        keys = [key for key in keys if key not in list(ClientConfig.TABLE)]
    if title in NOTES:
        parts.append(NOTES[title])
    for name, default, meaning in WITHOUT_CLASS.get(title, ()):
        keys.append(ConfigKey(name, ConfigType.STRING, default, meaning))
    items = (item(key) + their_default(title, key) for key in sorted(keys, key=lambda k: k.name))
    return [*parts, "\n".join(items)]


def their_default(title: str, key: ConfigKey) -> str:
    if key.name not in THEIR_DEFAULTS.get(title, {}):
        return ""
    who = "Debezium" if title in DEBEZIUM else "Apache Kafka"
    if (default := THEIR_DEFAULTS[title][key.name]) is None:
        return f" *{who} has no default.*"
    return f" *{who}'s default is `{default}`.*"


def item(key: ConfigKey) -> str:
    """An item of a list, because the long names would push a table's last column off the page."""
    default = text_of(key.default) or '""'
    allowed = "" if key.allowed is None else f" ({escaped(str(key.allowed))})"
    return f"- **`{key.name}`** = `{default}`{allowed}<br>{escaped(key.meaning)}"


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
