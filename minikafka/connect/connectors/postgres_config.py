"""The settings of change data capture, with Debezium's names."""

from __future__ import annotations

from collections.abc import Set
from typing import Any

from minikafka.engine.config import (
    Config,
    ConfigError,
    ListOf,
    at_least,
    between,
    boolean,
    int_,
    list_,
    one_of,
    password,
    string,
)
from minikafka.engine.group.regex import Regex
from minikafka.wire.errors import KafkaError


def matches(patterns: tuple[str, ...], name: str) -> bool:
    """Whether an expression matches the whole name, in any case."""
    try:
        regexes = [Regex("(?i)" + each, frozenset(name + name.swapcase())) for each in patterns]
    except KafkaError as error:
        raise ConfigError(f"{','.join(patterns)}: {error}") from None
    return any(each.groups(name) for each in regexes)


class PostgresConfig(Config, kind="PostgresConnector"):
    database_hostname: str = string("localhost", "The server's host.")
    database_port: int = int_(5432, "The server's port.", between(1, 65535))
    database_user: str | None = string(None, "A user with the REPLICATION attribute.")
    database_password: str | None = password(None, "The user's password.")
    database_dbname: str = string("", "The database.")
    database_sslmode: str = string("prefer", "Whether to use TLS; the values are libpq's.")
    topic_prefix: str = string("", "A table's topic is prefix.schema.table.")
    table_include_list: tuple[str, ...] = list_(
        (), "Patterns for the tables to capture, as schema.table. By default, all."
    )
    table_exclude_list: tuple[str, ...] = list_((), "Patterns for the tables to leave out.")
    schema_include_list: tuple[str, ...] = list_((), "Patterns for the schemas. By default, all.")
    schema_exclude_list: tuple[str, ...] = list_((), "Patterns for the schemas to leave out.")
    plugin_name: str = string("pgoutput", "PostgreSQL's decoding plug-in.", one_of("pgoutput"))
    slot_name: str = string("", "The replication slot. By default, each connector has its own.")
    publication_name: str = string("", "The publication. By default, it has the slot's name.")
    publication_autocreate_mode: str = string(
        "filtered", "Whether to publish the tables.", one_of("filtered", "disabled")
    )
    snapshot_mode: str = string(
        "initial", "Whether to copy the existing rows.", one_of("initial", "no_data", "never")
    )
    decimal_handling_mode: str = string(
        "precise", "The type of decimals.", one_of("precise", "double", "string")
    )
    time_precision_mode: str | None = string(
        None,
        "The units of times, as in Debezium. By default, all have microseconds.",
        one_of("adaptive", "adaptive_time_microseconds", "connect"),
    )
    tombstones_on_delete: bool = boolean(True, "Whether a tombstone follows each delete.")
    skipped_operations: tuple[str, ...] = list_(
        (), "The operations to leave out.", ListOf(("c", "u", "d", "t", "none"))
    )
    poll_interval_ms: int = int_(500, "The pause when there are no changes.", at_least(1))
    max_batch_size: int = int_(2048, "The most changes in one batch.", at_least(1))

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        for name in ("database_dbname", "topic_prefix"):
            if not values[name]:
                raise ConfigError(f"{name.replace('_', '.')} must have a value")
        for name in values:
            if name.endswith("_list"):
                matches(values[name], "")
        if values["slot_name"] and not matches(("[a-z0-9_]{1,63}",), values["slot_name"]):
            raise ConfigError("slot.name must have at most 63 letters, digits and underscores")
