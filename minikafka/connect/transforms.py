"""Transforms change one record at a time, between a connector and its converters.

    transforms=key,id
    transforms.key.type=ValueToKey                   {"id": 7, "name": "x"} gets the key {"id": 7}
    transforms.key.fields=id
    transforms.id.type=ExtractField$Key              the key becomes 7
    transforms.id.field=id

Each transform is its own `Config`, with a method that builds the function.

Not done: predicates, nested field paths, and transforms other than the six in `TRANSFORMS`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import timedelta
from functools import lru_cache
from typing import Any

from minikafka.config import Config, ConfigError, boolean, list_, most_similar, one_of, string
from minikafka.connect.connector import Record
from minikafka.connect.converters import EPOCH, class_named
from minikafka.connect.schema import TIMESTAMP, DataError, Schema, per_schema
from minikafka.group.regex import Regex
from minikafka.wire.errors import KafkaError

Step = Callable[[Record], Record | None]
Fields = dict[str, Schema]

UNAVAILABLE = "__debezium_unavailable_value"
"""In Debezium's envelope, it stands for a large value that an update did not change."""


def transforms(config: Mapping[str, str]) -> Step:
    """Build the chain from a connector's settings. It returns None for a record that it drops."""
    aliases = [each.strip() for each in config.get("transforms", "").split(",") if each.strip()]
    steps = []
    for alias in aliases:
        prefix = f"transforms.{alias}."
        own = {k.removeprefix(prefix): v for k, v in config.items() if k.startswith(prefix)}
        if "type" not in own:
            raise ConfigError(f"{prefix}type must have a value")
        kind, side = class_named(own.pop("type"), TRANSFORMS, "transform")
        try:
            steps.append(kind.of(own).build(side))
        except ConfigError as error:
            raise ConfigError(f"transforms.{alias}: {error}") from None
    for name in config:
        if name.startswith("transforms.") and not any(
            name.startswith(f"transforms.{alias}.") for alias in aliases
        ):
            near = most_similar(name.split(".")[1], aliases)
            hint = f"; did you mean {near}?" if near else ""
            raise ConfigError(f"{name} belongs to no name in transforms{hint}")

    def apply(record: Record) -> Record | None:
        for step in steps:
            if (changed := step(record)) is None:
                return None
            record = changed
        return record

    return apply


class Transform(Config, kind="transform"):
    def build(self, side: str) -> Step:
        """`side` is "key" or "value"."""
        raise NotImplementedError

    def require(self, *names: str) -> None:
        for name in names:
            if not getattr(self, name):
                raise ConfigError(f"{name.replace('_', '.')} must have a value")


def _step(
    side: str,
    change: Callable[[dict[str, Any], Record], Any],
    change_schema: Callable[[Schema], Schema | None],
    target: str | None = None,
) -> Step:
    """A step that reads the fields of one side and writes `target`. A null passes unchanged."""
    cached, target = per_schema(change_schema), target or side

    def step(record: Record) -> Record:
        value, schema = getattr(record, side), getattr(record, side + "_schema")
        if value is None:
            return record
        if not isinstance(value, dict):
            raise DataError(f"a transform needs fields, but the {side} is a {type(value).__name__}")
        is_struct = schema is not None and schema.type == "struct"
        try:
            value, schema = change(value, record), cached(schema) if is_struct else None
        except KeyError as error:
            raise DataError(f"the {side} has no field {error}") from None
        return record._replace(**{target: value, target + "_schema": schema})

    return step


def _extended(schema: Schema, more: Fields) -> Schema:
    return schema._replace(fields=tuple({**dict(schema.fields), **more}.items()))


class ExtractField(Transform, kind="ExtractField"):
    field: str = string("", "The field that replaces the whole key or value.")

    def build(self, side: str) -> Step:
        self.require("field")
        name = self.field
        return _step(side, lambda value, _: value[name], lambda schema: dict(schema.fields)[name])


class ValueToKey(Transform, kind="ValueToKey"):
    fields: tuple[str, ...] = list_((), "The value's fields that form the new key.")

    def build(self, side: str) -> Step:
        self.require("fields")

        def pick(fields: Mapping[str, Any], _: object = None) -> dict[str, Any]:
            return {name: fields[name] for name in self.fields}

        def key_schema(schema: Schema) -> Schema:
            return _extended(Schema("struct", False), pick(dict(schema.fields)))

        return _step(side, pick, key_schema, "key")


class InsertField(Transform, kind="InsertField"):
    """A name that ends with ! makes the field required, and one that ends with ? optional."""

    topic_field: str = string("", "The field for the record's topic.")
    partition_field: str = string("", "The field for its partition.")
    offset_field: str = string("", "The field for its offset. Only a sink's records have one.")
    timestamp_field: str = string("", "The field for its timestamp.")
    static_field: str = string("", "The field for static.value.")
    static_value: str | None = string(None, "A fixed text.")

    def build(self, side: str) -> Step:
        def moment(record: Record) -> Any:
            if record.timestamp_ms is None or getattr(record, side + "_schema") is None:
                return record.timestamp_ms
            return EPOCH + timedelta(milliseconds=record.timestamp_ms)

        choices: list[tuple[str, Schema, Callable[[Record], Any]]] = [
            (self.topic_field, Schema("string"), lambda record: record.topic),
            (self.partition_field, Schema("int32"), lambda record: record.partition),
            (self.offset_field, Schema("int64"), lambda record: record.offset),
            (self.timestamp_field, Schema("int64", name=TIMESTAMP, version=1), moment),
            (self.static_field, Schema("string"), lambda _: self.static_value),
        ]
        getters = {name.rstrip("!?"): get for name, _, get in choices if name}
        more = {n.rstrip("!?"): s._replace(optional=n[-1] != "!") for n, s, _ in choices if n}
        if not more or bool(self.static_field) != (self.static_value is not None):
            raise ConfigError("it needs a field, and static.field needs static.value")
        return _step(
            side,
            lambda value, record: value | {name: get(record) for name, get in getters.items()},
            lambda schema: _extended(schema, more),
        )


class ReplaceField(Transform, kind="ReplaceField"):
    include: tuple[str, ...] = list_((), "The fields to keep. By default, all.")
    exclude: tuple[str, ...] = list_((), "The fields to remove.")
    renames: tuple[str, ...] = list_((), "New names, as old:new.")
    whitelist: tuple[str, ...] = list_((), "The old name of include.")
    blacklist: tuple[str, ...] = list_((), "The old name of exclude.")

    def build(self, side: str) -> Step:
        if not all(re.fullmatch("[^:]+:[^:]+", each) for each in self.renames):
            raise ConfigError("renames must be a list of old:new")
        renames = dict(each.split(":") for each in self.renames)
        include, exclude = self.include or self.whitelist, self.exclude or self.blacklist

        def change(fields: Mapping[str, Any], _: object = None) -> dict[str, Any]:
            kept = [name for name in fields if name in (include or fields) and name not in exclude]
            changed = {renames.get(name, name): fields[name] for name in kept}
            if len(changed) < len(kept):
                raise DataError("renames gives two fields the same name")
            return changed

        return _step(side, change, lambda s: s._replace(fields=(*change(dict(s.fields)).items(),)))


class RegexRouter(Transform, kind="RegexRouter"):
    """Differs: The expression has RE2's syntax, so that it cannot stall the worker."""

    regex: str = string("", "An expression that must match the whole topic name.")
    replacement: str = string("", "The new name. $1 or ${name} stands for a group.")

    def build(self, side: str) -> Step:
        self.require("regex", "replacement")
        try:
            regex = Regex(self.regex, captures=True)
        except KafkaError as error:
            raise ConfigError(f"regex: {error}") from None
        numbers = {f"${{{name}}}": number for number, name in enumerate(regex.group_names) if name}
        numbers |= {f"${number}": number for number in range(len(regex.group_names))}
        references = sorted(map(re.escape, numbers), key=len, reverse=True)
        token = re.compile("|".join([r"\\.", *references]))
        if "$" in token.sub("", self.replacement):
            raise ConfigError(f"replacement = {self.replacement}: regex has no such group")

        @lru_cache(maxsize=1_000)
        def route(topic: str | None) -> str | None:
            if topic is None or (groups := regex.groups(topic)) is None:
                return topic
            texts = {reference: groups[number] for reference, number in numbers.items()}
            return token.sub(lambda found: texts.get(found[0], found[0][1:]), self.replacement)

        return lambda record: record._replace(
            topic=route(record.topic), original_topic=record.original_topic or record.topic
        )


def is_change(value: Any) -> bool:
    """Whether a value is Debezium's envelope, and not a row with the same field names.

    An envelope has fields of its own only if a transform has added them, and its `source` then
    still names a connector and a database. An audit table's row has an id or the like instead.
    """
    if not isinstance(value, dict) or not value.keys() >= {"before", "after", "source", "op"}:
        return False
    parts = [value[name] for name in ("before", "after", "source") if value[name] is not None]
    if not parts or not all(isinstance(each, dict) for each in parts):
        return False
    others = value.keys() - {"before", "after", "source", "op", "transaction"}
    is_bare = others <= {"ts_ms", "ts_us", "ts_ns"}
    is_signed = (value["source"] or {}).keys() >= {"connector", "db"}
    return value["op"] in ("r", "c", "u", "d", "t", "m") and (is_bare or is_signed)


class ExtractNewRecordState(Transform, kind="ExtractNewRecordState"):
    """Replaces Debezium's envelope with the new row.

    Differs: A TRUNCATE keeps its envelope, so that a sink can apply it. Debezium drops it.
    """

    delete_tombstone_handling_mode: str | None = string(
        None,
        "What a delete becomes. The default is tombstone. rewrite adds the field __deleted.",
        one_of("drop", "tombstone", "rewrite", "rewrite-with-tombstone"),
    )
    delete_handling_mode: str | None = string(
        None, "An older setting for the same.", one_of("drop", "none", "rewrite")
    )
    drop_tombstones: bool = boolean(False, "An older setting that drops tombstones.")
    add_fields: tuple[str, ...] = list_((), "Fields to copy, such as op, table or source.ts_ms.")
    add_fields_prefix: str = string("__", "The start of their new names.")

    def build(self, side: str) -> Step:
        mode = self.delete_tombstone_handling_mode or self.delete_handling_mode or "tombstone"
        rewrites = mode.startswith("rewrite")
        drops = self.drop_tombstones or self.delete_tombstone_handling_mode in ("drop", "rewrite")

        def added(envelope: Mapping[str, Any], source: Mapping[str, Any]) -> dict[str, Any]:
            known = {**source, **{f"source.{k}": v for k, v in source.items()}, **envelope}
            prefix = self.add_fields_prefix
            return {prefix + name.replace(".", "_"): known[name] for name in self.add_fields}

        def row(value: dict[str, Any], _: Record) -> dict[str, Any]:
            found = dict(value["after"] or value["before"] or {})
            if self.add_fields:
                found |= added(value, value["source"] or {})
            return found | {"__deleted": str(value["op"] == "d").lower()} if rewrites else found

        def row_schema(schema: Schema) -> Schema:
            fields = dict(schema.fields)
            more = added(fields, dict(fields["source"].fields))
            return _extended(
                fields["after"], more | {"__deleted": Schema("string")} if rewrites else more
            )

        unwrap = _step(side, row, row_schema)

        def step(record: Record) -> Record | None:
            if not is_change(record.value):
                return None if record.value is None and drops else record
            if record.value["op"] in ("d", "t") and mode == "drop":
                return None
            if record.value["op"] == "d" and not rewrites:
                return record._replace(value=None, value_schema=None)
            return record if record.value["op"] == "t" else unwrap(record)

        return step


TRANSFORMS: dict[str, tuple[type[Transform], str]] = {
    **{
        f"org.apache.kafka.connect.transforms.{kind.__name__}${side.title()}": (kind, side)
        for kind in (ExtractField, InsertField, ReplaceField)
        for side in ("key", "value")
    },
    "org.apache.kafka.connect.transforms.ValueToKey": (ValueToKey, "value"),
    "org.apache.kafka.connect.transforms.RegexRouter": (RegexRouter, "value"),
    "io.debezium.transforms.ExtractNewRecordState": (ExtractNewRecordState, "value"),
}
