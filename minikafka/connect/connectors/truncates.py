"""Decides whether the sink may apply a TRUNCATE, which removes every row of its table.

    shop.public.eu ─┐
                    ├─► orders        a TRUNCATE of eu would remove the rows of us too
    shop.public.us ─┘

A row does not say where it came from, so the sink refuses a TRUNCATE unless it is the table's only
origin. It asks the configs of all connectors in its group which topics reach the table. A router
at the source can also merge tables in one topic. The sink therefore reads a topic once more if it
is not named after the truncated table.

Not done: before the JDBC sink applies a TRUNCATE, it checks that the table has only one origin.
That check misses the rows of another program or group of workers, and those of a connector that was
deleted or changed since.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from minikafka.connect.connector import Record
from minikafka.connect.connectors.columns import topic_of
from minikafka.connect.connectors.database_configs import address_of, table_of
from minikafka.connect.converters import converter
from minikafka.connect.schema import DataError
from minikafka.connect.transforms import is_change, transforms
from minikafka.engine.group.regex import Regex

if TYPE_CHECKING:
    from minikafka.engine.program import App

Settings = Mapping[str, str]


async def objection(truncate: Record, app: App, own: Settings, others: Iterable[Settings]) -> str:
    """Why this TRUNCATE could remove rows that must stay, or "" if it cannot."""
    topic = truncate.original_topic or truncate.topic or ""
    async with app.admin() as admin:
        (described,) = (await admin.describe_topics([topic])).values()
        existing = list(await admin.list_topics())
    if len(described.partitions) > 1:  # they have no common order
        return "a TRUNCATE can only be applied from a topic with one partition"
    table = _target(own, truncate.topic or "")
    rivals = {name for each in others for name, its in _feeds(each, existing) if its == table}
    if rivals := rivals - {topic} or await _merged_tables(truncate, topic, app):
        names = ", ".join(sorted(rivals))
        return f"a TRUNCATE from {topic} would also remove the rows of {names} in the same table"
    return ""


def _feeds(config: Settings, existing: list[str]) -> Iterator[tuple[str, object]]:
    """The topics that a database sink reads, each with its table."""
    with suppress(ValueError, KeyError):  # it is another kind of connector
        topics = _items(config.get("topics", ""))
        if pattern := config.get("topics.regex"):
            topics = list(filter(Regex(pattern, captures=True).groups, existing))
        names = _items(config.get("transforms", ""))
        routers = [each for each in names if "Router" in config[f"transforms.{each}.type"]]
        prefixes = tuple(f"transforms.{each}." for each in routers)
        kept = {name: text for name, text in config.items() if name.startswith(prefixes)}
        route: Any = transforms(kept | {"transforms": ",".join(routers)})
        for topic in topics:
            yield topic, _target(config, route(Record(topic, None)).topic)


def _items(text: str) -> list[str]:
    return text.replace(",", " ").split()


def _target(config: Settings, topic: str) -> object:
    """A value that is equal for two configs that name one table. In doubt, it is equal."""
    address = address_of(config["connection.url"])
    schema, table = table_of(config.get("table.name.format", "${topic}"), topic)
    if isinstance(address, str):
        return Path(address).resolve(), table.lower()
    host = "localhost" if address["host"] in ("127.0.0.1", "::1") else address["host"]
    schema = schema or address.get("options", "").partition("search_path=")[2] or "public"
    return host, address["port"] or 5432, address.get("dbname"), schema.lower(), table.lower()


async def _merged_tables(truncate: Record, topic: str, app: App) -> set[str]:
    """Another source table that has an earlier record in the topic, if there is one."""
    own, json = _origin(truncate.value), converter("JsonConverter", {})
    if topic.endswith(topic_of(own.partition(".")[2])):
        return set()
    async with app.consumer(auto_offset_reset="earliest") as consumer:
        consumer.assign([(topic, 0)])
        while await consumer.position((topic, 0)) < (end := truncate.offset or 0):
            for record in await consumer.poll(500):
                with suppress(DataError):
                    value, _ = json.from_bytes(record.value)
                    if record.offset < end and is_change(value) and _origin(value) != own:
                        return {_origin(value)}
    return set()


def _origin(change: Mapping[str, Any]) -> str:
    source = change["source"] or {}
    return ".".join(str(source.get(name) or "") for name in ("db", "schema", "table"))
