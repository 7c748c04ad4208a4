"""The settings of the polling source and of the sink, with the names of the JDBC connectors."""

from __future__ import annotations

import re
from collections.abc import Set
from datetime import UTC, tzinfo
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit
from zoneinfo import ZoneInfo

from minikafka.engine.config import (
    Config,
    ConfigError,
    at_least,
    boolean,
    int_,
    list_,
    one_of,
    password,
    string,
)

URL_OPTIONS = ("user", "password", "sslmode", "sslrootcert", "ssl", "currentSchema")
"""Other options are refused, because some of libpq's read files on the worker's machine."""
URL_IGNORED = ("stringtype", "ApplicationName", "reWriteBatchedInserts", "tcpKeepAlive")

GRANULARITIES = (
    "connect_logical", "micros_long", "micros_string", "micros_iso_datetime_string",
    "nanos_long", "nanos_string", "nanos_iso_datetime_string",
)  # fmt: skip

SESSION: dict[str, Any] = {
    "options": "-c TimeZone=UTC -c DateStyle=ISO -c bytea_output=hex -c extra_float_digits=3",
    "client_encoding": "utf8",
    "application_name": "minikafka",
    "connect_timeout": 10,
    "keepalives_idle": 30,
    "tcp_user_timeout": 60_000,
}
"""With these, PostgreSQL prints every value in one format, and a dead server is noticed."""


def address_of(url: str) -> str | dict[str, Any]:
    """The path of a SQLite file, or psycopg's arguments. Errors omit the URL and its password."""
    for prefix in ("jdbc:sqlite:", "sqlite:///"):
        if url.startswith(prefix) and (path := url.removeprefix(prefix)):
            if path.startswith((":memory:", "file:")) or "?" in path:
                raise ConfigError("connection.url must name a SQLite file, without options")
            return path
    try:
        parts = urlsplit(url.removeprefix("jdbc:"))
        port, options = parts.port, dict(parse_qsl(parts.query))
    except ValueError:
        raise ConfigError("connection.url has an invalid host or port") from None
    if parts.scheme not in ("postgresql", "postgres", "postgresql+psycopg"):
        raise ConfigError("connection.url must be jdbc:sqlite:FILE or jdbc:postgresql://HOST/NAME")
    options = {name: text for name, text in options.items() if name not in URL_IGNORED}
    if not options.keys() <= set(URL_OPTIONS):
        raise ConfigError(f"connection.url can only have the options {', '.join(URL_OPTIONS)}")
    if schemas := options.pop("currentSchema", None):
        escaped = re.sub(r"[\s\\]", r"\\\g<0>", schemas)  # a space would begin another option
        options["options"] = f"{SESSION['options']} -c search_path={escaped}"
    if options.pop("ssl", None) == "true":
        options.setdefault("sslmode", "verify-full")
    given = {"dbname": parts.path.lstrip("/"), "user": parts.username, "password": parts.password}
    named = {name: unquote(text) for name, text in given.items() if text}
    return {"host": parts.hostname or "localhost", "port": port, **named, **options}


def zone_of(name: str) -> tzinfo:
    try:
        return UTC if name == "UTC" else ZoneInfo(name)
    except KeyError, ValueError, OSError:
        raise ConfigError(f"db.timezone = {name}: must be a name such as Asia/Seoul") from None


def table_of(name_format: str, topic: str) -> tuple[str | None, str]:
    """A sink's schema and table. Only a dot in the format separates them, none in the topic."""
    schema, _, table = name_format.rpartition(".")
    return schema.replace("${topic}", topic) or None, table.replace("${topic}", topic)


def _require(values: dict[str, Any], name: str, when: str = "") -> None:
    if not values[name]:
        raise ConfigError(f"{name.replace('_', '.')} must have a value {when}".strip())


class SqlConfig(Config, kind="database"):
    connection_url: str = string("", "jdbc:sqlite:FILE or jdbc:postgresql://HOST:PORT/NAME.")
    connection_user: str | None = string(None, "The user's name.")
    connection_password: str | None = password(None, "The user's password.")
    db_timezone: str = string("UTC", "The time zone of the timestamps that have none.")

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        address_of(values["connection_url"])
        zone_of(values["db_timezone"])


class SqlSourceConfig(SqlConfig, kind="JdbcSourceConnector"):
    mode: str = string(
        "",
        "How to find new rows. bulk reads all rows each time.",
        one_of("bulk", "incrementing", "timestamp", "timestamp+incrementing"),
    )
    incrementing_column_name: str = string("", "An integer column. The default is the primary key.")
    timestamp_column_name: tuple[str, ...] = list_((), "Time columns; the first non-NULL counts.")
    timestamp_delay_interval_ms: int = int_(0, "The time a row may take to commit.", at_least(0))
    validate_non_null: bool = boolean(True, "Whether a NULL id or timestamp stops the task.")
    table_whitelist: tuple[str, ...] = list_((), "The tables to read. By default, all.")
    table_blacklist: tuple[str, ...] = list_((), "The tables to leave out.")
    schema_pattern: str | None = string(None, "The schemas to read, as a pattern for LIKE.")
    query: str = string("", "A SELECT to read instead of tables.")
    topic_prefix: str = string("", "A topic is this prefix and the table's name, if any.")
    poll_interval_ms: int = int_(5000, "The pause between two readings.", at_least(1))
    batch_max_rows: int = int_(100, "The most rows in one batch.", at_least(1))
    numeric_mapping: str = string(
        "none", "best_fit sends short decimals as plain numbers.", one_of("none", "best_fit")
    )
    timestamp_granularity: str | None = string(
        None, "How to send timestamps. By default, as Debezium's types.", one_of(*GRANULARITIES)
    )

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        super().settle(values, explicit)
        _require(values, "mode")
        if "timestamp" in values["mode"]:
            _require(values, "timestamp_column_name", "in this mode")
        if values["query"]:
            _require(values, "topic_prefix", "for a query")
            if values["table_whitelist"] or values["table_blacklist"]:
                raise ConfigError("query cannot be combined with a list of tables")


class SqlSinkConfig(SqlConfig, kind="JdbcSinkConnector"):
    insert_mode: str = string(
        "insert", "The statement for a record.", one_of("insert", "multi", "upsert", "update")
    )
    pk_mode: str = string(
        "none", "The primary key's origin.", one_of("none", "kafka", "record_key", "record_value")
    )
    pk_fields: tuple[str, ...] = list_((), "The primary key's columns.")
    fields_whitelist: tuple[str, ...] = list_((), "The value's fields to store. By default, all.")
    delete_enabled: bool = boolean(False, "Whether tombstones, deletes and TRUNCATE remove rows.")
    auto_create: bool = boolean(False, "Whether to create a missing table.")
    auto_evolve: bool = boolean(False, "Whether to add a missing column.")
    table_name_format: str = string("${topic}", "The table. A dot here ends the schema's name.")
    quote_sql_identifiers: str = string(
        "always", "With never, names in PostgreSQL are in lower case.", one_of("always", "never")
    )
    batch_size: int = int_(3000, "The most records in one transaction.", at_least(1))

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        super().settle(values, explicit)
        if values["insert_mode"] in ("upsert", "update") and values["pk_mode"] == "none":
            raise ConfigError(f"insert.mode = {values['insert_mode']} needs a pk.mode")
        if values["delete_enabled"] and values["pk_mode"] != "record_key":
            raise ConfigError("delete.enabled needs pk.mode = record_key")
        if values["pk_mode"] == "kafka" and len(values["pk_fields"]) not in (0, 3):
            raise ConfigError("pk.mode = kafka needs three pk.fields: topic, partition and offset")
