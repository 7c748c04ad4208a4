"""The configs of a Streams program.

Any other name goes to each client that knows it, so `session_timeout_ms` reaches the consumer and
`compression_type` the producer.

Differs: stores are in memory by default, and `default.dsl.store` offers SQLite instead of RocksDB.
`state.dir` has no default.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import PurePath
from typing import Any, Self

from minikafka.engine.client.config import AdminConfig
from minikafka.engine.config import (
    Config,
    ConfigError,
    ConfigTable,
    at_least,
    int_,
    long,
    one_of,
    short,
    string,
)
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.producer.config import ProducerConfig
from minikafka.streams.topology import Topic

CLIENTS: dict[str, type[Config]] = {
    "consumer": ConsumerConfig,
    "producer": ProducerConfig,
    "admin": AdminConfig,
}

RESERVED = {
    *("bootstrap_servers", "client_id", "group_id", "group_protocol", "enable_auto_commit"),
    *("partition_assignment_strategy", "transactional_id", "allow_auto_create_topics"),
}


def checked_name(what: str, given: object) -> str:
    """Require a name that can be part of a topic's name and of a file's."""
    if not isinstance(given, str) or not re.fullmatch(r"(?!\.\.?$)[\w.-]{1,249}", given, re.ASCII):
        raise ValueError(f"{what} must be 1 to 249 letters, digits, '.', '_' or '-', not {given!r}")
    return given


class StreamsConfig(Config, kind="streams"):
    application_id: str = string(None, "The group's id, and the prefix of its internal topics.")
    processing_guarantee: str = string(
        "at_least_once",
        "With exactly_once_v2, a transaction commits the output, the state and the offsets.",
        one_of("at_least_once", "exactly_once_v2"),
    )
    commit_interval_ms: int = long(
        30_000, "The time between commits. With exactly-once the default is 100.", at_least(0)
    )
    default_dsl_store: str = string(
        "in_memory", "Where stores keep their rows.", one_of("in_memory", "sqlite")
    )
    state_dir: str | None = string(
        None,
        "The folder for SQLite's files, in which {name} stands for the name of the process. "
        "Without it, the files are temporary.",
    )
    replication_factor: int = short(
        -1,
        "The replication factor of internal topics; -1 means the broker's default.",
        at_least(-1),
    )
    errors_dead_letter_queue_topic_name: str | None = string(
        None, "The topic for bad records. Without it, a bad record stops the program."
    )
    buffered_records_per_partition: int = int_(
        1_000, "An input is paused while it has more queued records.", at_least(1)
    )
    client_configs: Mapping[str, Mapping[str, Any]] = {}
    max_request_size: int = 0  # the producer's
    HIDDEN = ("client_configs",)

    @classmethod
    def with_clients(cls, given: Mapping[str, object]) -> Self:
        """Like `of`, but also takes the configs of the clients."""
        tables = [cls.TABLE, *(config.TABLE for config in CLIENTS.values())]
        known = ConfigTable("streams", [key for table in tables for key in table])
        values = {known[name].snake: value for name, value in given.items()}
        if isinstance(values.get("state_dir"), PurePath):
            values["state_dir"] = str(values["state_dir"])
        if reserved := sorted(RESERVED & values.keys()):
            raise ConfigError(
                f"{reserved[0].replace('_', '.')} cannot be set for a Streams program"
            )
        own = cls.of({name: value for name, value in values.items() if name in cls.TABLE})
        checked_name("application_id", own.application_id)
        if own.errors_dead_letter_queue_topic_name is not None:
            checked_name("the dead letter topic", own.errors_dead_letter_queue_topic_name)
        defaults = {"auto_offset_reset": "earliest", "max_poll_records": 1_000, "linger_ms": 100}
        values = defaults | {"transaction_timeout_ms": 10_000} | values
        if own.is_exactly_once:
            values["isolation_level"] = "read_committed"
        clients = {
            word: {name: value for name, value in values.items() if name in config.TABLE}
            for word, config in CLIENTS.items()
        }
        address = {"bootstrap_servers": "localhost:9092"}  # only to check the others
        ConsumerConfig.of(address | clients["consumer"], group_id=own.application_id)
        producer = ProducerConfig.of(address | clients["producer"])
        if own.is_exactly_once and own.commit_interval_ms >= producer.transaction_timeout_ms:
            raise ConfigError("commit.interval.ms must be less than transaction.timeout.ms")
        return own.replace(client_configs=clients, max_request_size=producer.max_request_size)

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Any) -> None:
        if (
            values["processing_guarantee"] != "at_least_once"
            and "commit_interval_ms" not in explicit
        ):
            values["commit_interval_ms"] = 100
        if values["state_dir"] is not None and values["default_dsl_store"] != "sqlite":
            raise ConfigError("state.dir needs default.dsl.store = sqlite")

    @property
    def is_exactly_once(self) -> bool:
        return self.processing_guarantee == "exactly_once_v2"

    def reader_configs(self, **more: object) -> dict[str, object]:
        """The configs for a consumer outside the application's group."""
        own = {"auto_offset_reset": "earliest", "allow_auto_create_topics": False}
        return {**self.client_configs["consumer"], **own, "group_instance_id": None, **more}

    def topic_name(self, topic: Topic) -> str:
        return f"{self.application_id}-{topic.name}" if topic.is_internal else topic.name

    def changelog(self, store: str) -> str:
        return f"{self.application_id}-{store}-changelog"
