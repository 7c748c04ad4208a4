"""Transforms change one record at a time, between a connector and its converters.

    transforms=key,id
    transforms.key.type=ValueToKey                   {"id": 7, "name": "x"} gets the key {"id": 7}
    transforms.key.fields=id
    transforms.id.type=ExtractField$Key              the key becomes 7
    transforms.id.field=id

Each transform is its own `Config`, with a method that builds the function.

Differs: A transform keeps a null in a field that has a default, unless `replace.null.with.default`
is set. Kafka's default is true.
Differs: `ValueToKey` passes a tombstone whose key already has the fields, or that has no key. Kafka
fails. `ReplaceField` still obeys `whitelist` and `blacklist`, which Kafka 4 ignores.
Differs: `TimestampConverter` knows the unit of Debezium's times. Kafka takes it from
`unix.precision`.
Differs: `InsertField` replaces a field of the same name, and a map loses its schema. Kafka fails.
Differs: `Cast` of a whole time or decimal drops the name of its type. Kafka keeps it, or fails.
Differs: A transform accepts a null or a rename although the schema lacks the named field. Kafka
fails. Two fields that are renamed to one name make a bad record.
Differs: `ExtractNewRecordState` passes a TRUNCATE, unless it drops deletes, and also unwraps an
envelope without a schema. Debezium drops the first, and passes the second unchanged.
Not done: predicates, nested field paths, and transforms other than the nine in CONFIGS.md.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import date, datetime, time, timedelta
from functools import cache, lru_cache, partial
from typing import Any

from minikafka.connect import casts
from minikafka.connect import schema as names
from minikafka.connect.connector import Record
from minikafka.connect.converters import (
    DECIMALS,
    EPOCH,
    KEEPS_NULL,
    MILLISECOND,
    MISTAKES,
    TIMES,
    class_named,
)
from minikafka.connect.exclusions import NAMES, check_exclusions
from minikafka.connect.originals import USE_THE_ORIGINAL, log, notes, require_known
from minikafka.connect.schema import DataError, Schema, per_schema
from minikafka.connect.timestamps import Pattern, moment_of
from minikafka.engine.config import (
    Config,
    ConfigError,
    boolean,
    list_,
    most_similar,
    one_of,
    string,
)
from minikafka.engine.group.regex import Regex
from minikafka.wire.errors import KafkaError

Step = Callable[[Record], Record | None]
Fields = dict[str, Schema]

UNAVAILABLE = "__debezium_unavailable_value"
"""In Debezium's envelope, it stands for a large value that an update did not change."""

TIME_TYPES = {
    "string": Schema("string"),
    "unix": Schema("int64"),
    "Date": Schema("int32", name=names.DATE, version=1),
    "Time": Schema("int32", name=names.TIME, version=1),
    "Timestamp": Schema("int64", name=names.TIMESTAMP, version=1),
}
NANOSECONDS = {"seconds": 10**9, "milliseconds": 10**6, "microseconds": 10**3, "nanoseconds": 1}


def transforms(config: Mapping[str, str], warn: Callable[[str], None] = log.warning) -> Step:
    """Build the chain from a connector's settings. It returns None for a record that it drops.

    `warn` is told of settings that lose data in a way that their names do not suggest.
    """
    aliases = [each.strip() for each in config.get("transforms", "").split(",") if each.strip()]
    steps = []
    for alias in aliases:
        prefix = f"transforms.{alias}."
        own = {k.removeprefix(prefix): v for k, v in config.items() if k.startswith(prefix)}
        if "type" not in own:
            raise ConfigError(f"{prefix}type must have a value")
        kind, side = class_named(own.pop("type"), TRANSFORMS, "transform")
        try:
            require_known(kind.TABLE, own)
            transform = kind.of(own)
            steps.append((alias, transform.build(side)))
            if text := transform.warning():
                warn(f"transforms.{alias}: {text}")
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
        for alias, step in steps:
            try:
                if (changed := step(record)) is None:
                    return None
            except MISTAKES as error:
                reason = f"there is no field {error}" if isinstance(error, KeyError) else error
                raise DataError(f"transforms.{alias}: {reason}") from None
            record = changed
        return record

    return apply


class Transform(Config, kind="transform"):
    def build(self, side: str) -> Step:
        """`side` is "key" or "value"."""
        raise NotImplementedError

    def warning(self) -> str | None:
        return None

    def require(self, *names: str) -> None:
        for name in names:
            if not getattr(self, name):
                raise ConfigError(f"{name.replace('_', '.')} must have a value")


class FieldTransform(Transform, kind="transform"):
    """A transform that reads the fields of a struct, or of a map without a schema."""

    replace_null_with_default: bool | None = boolean(
        None, "Whether a null field gets its schema's default. If not set, it stays null."
    )

    def step(
        self,
        side: str,
        change: Callable[[dict[str, Any], Record], Any],
        change_schema: Callable[[Schema], Schema | None],
        target: str | None = None,
    ) -> Step:
        """A step that reads the fields of one side and writes `target`. A null passes unchanged."""
        cached, target, fill = per_schema(change_schema), target or side, self.filler()
        note = notes()

        def step(record: Record) -> Record:
            value, schema = getattr(record, side), getattr(record, side + "_schema")
            if value is None:
                return record
            if not isinstance(value, dict):
                kind = type(value).__name__ if schema is None else schema.type
                raise DataError(f"it needs fields, but the {side} is a {kind}")
            if schema is not None and schema.type != "struct":
                note(f"{type(self).__name__} takes a map with a schema, and drops the schema")
                record, schema = _with_side(record, side, value, None), None
            try:
                changed = schema and cached(schema)
                value = change(fill(value, schema), record)
            except KeyError as error:
                raise DataError(f"the {side} has no field {error}") from None
            return _with_side(record, target, value, changed)

        return step

    def filler(self) -> Callable[[dict[str, Any], Schema | None], dict[str, Any]]:
        """A function that applies `replace.null.with.default` to a struct."""
        note = notes()
        defaults = per_schema(lambda s: [(n, f) for n, f in s.fields if f.default is not None])

        def fill(value: dict[str, Any], schema: Schema | None) -> dict[str, Any]:
            for name, field in defaults(schema) if schema else ():
                if value.get(name) is None and self.replace_null_with_default:
                    value = value | {name: field.default}
                elif value.get(name) is None and self.replace_null_with_default is None:
                    note(f"{type(self).__name__} {KEEPS_NULL}")
            return value

        return fill


def _with_side(record: Record, side: str, value: Any, schema: Schema | None) -> Record:
    if side == "key":
        return record._replace(key=value, key_schema=schema)
    return record._replace(value=value, value_schema=schema)


def _with_fields(schema: Schema, fields: Fields) -> Schema:
    """As in Kafka, a struct with other fields is required, and has no default."""
    return schema._replace(fields=tuple(fields.items()), optional=False, default=None)


def _extended(schema: Schema, more: Fields) -> Schema:
    if both := more.keys() & dict(schema.fields).keys():
        raise DataError(f"the field {min(both)} exists already")
    return _with_fields(schema, dict(schema.fields) | more)


class ExtractField(FieldTransform, kind="ExtractField"):
    field: str = string("", "The field that replaces the whole key or value.")

    def build(self, side: str) -> Step:
        self.require("field")
        name = self.field
        return self.step(side, lambda value, _: value.get(name), lambda s: dict(s.fields)[name])


class HoistField(Transform, kind="HoistField"):
    """As in Kafka, it also wraps a null, which is then no tombstone."""

    field: str = string("", "The only field of the new key or value. It holds the old one.")

    def build(self, side: str) -> Step:
        self.require("field")
        wrap = per_schema(lambda schema: Schema("struct", False, fields=((self.field, schema),)))

        def step(record: Record) -> Record:
            value, schema = getattr(record, side), getattr(record, side + "_schema")
            return _with_side(record, side, {self.field: value}, schema and wrap(schema))

        return step


class ValueToKey(FieldTransform, kind="ValueToKey"):
    fields: tuple[str, ...] = list_((), "The value's fields that form the new key.")

    def build(self, side: str) -> Step:
        self.require("fields")
        note = notes()

        def key_schema(schema: Schema) -> Schema:
            known = dict(schema.fields)
            return _extended(Schema("struct", False), {name: known[name] for name in self.fields})

        pick = self.step(side, lambda v, _: {n: v.get(n) for n in self.fields}, key_schema, "key")

        def step(record: Record) -> Record | None:
            if record.value is None:
                is_keyed = isinstance(record.key, dict) and record.key.keys() == set(self.fields)
                if record.key is not None and not is_keyed:  # it would delete another row, or none
                    raise DataError("a tombstone has no fields for the new key")
                note("ValueToKey passes a tombstone with its key")
            return pick(record)

        return step


class InsertField(FieldTransform, kind="InsertField"):
    """A name that ends with ! makes the field required, and one that ends with ? optional."""

    topic_field: str = string("", "The field for the record's topic.")
    partition_field: str = string("", "The field for the record's partition.")
    offset_field: str = string("", "The field for the record's offset, in a sink only.")
    timestamp_field: str = string("", "The field for the record's timestamp.")
    static_field: str = string("", "The field for static.value.")
    static_value: str | None = string(None, "The fixed text for static.field.")

    def build(self, side: str) -> Step:
        def moment(record: Record) -> Any:
            if record.timestamp_ms is None or getattr(record, side + "_schema") is None:
                return record.timestamp_ms
            return EPOCH + timedelta(milliseconds=record.timestamp_ms)

        choices: list[tuple[str, Schema, Callable[[Record], Any]]] = [
            (self.topic_field, Schema("string"), lambda record: record.topic),
            (self.partition_field, Schema("int32"), lambda record: record.partition),
            (self.offset_field, Schema("int64"), lambda record: record.offset),
            (self.timestamp_field, TIME_TYPES["Timestamp"], moment),
            (self.static_field, Schema("string"), lambda _: self.static_value),
        ]
        getters = {name.rstrip("!?"): get for name, _, get in choices if name}
        more = {n.rstrip("!?"): s._replace(optional=n[-1] != "!") for n, s, _ in choices if n}
        if not more or bool(self.static_field) != (self.static_value is not None):
            raise ConfigError("it needs a field, and static.field needs static.value")

        def change(value: dict[str, Any], record: Record) -> dict[str, Any]:
            if self.offset_field and record.offset is None:
                raise DataError("offset.field works only in a sink")
            found = {name: get(record) for name, get in getters.items()}
            if getattr(record, side + "_schema") is None:
                found = {name: each for name, each in found.items() if each is not None}
            return value | found

        def change_schema(schema: Schema) -> Schema:
            if more.keys() & dict(schema.fields).keys():
                note("InsertField replaces a field that the schema already has")
            return _with_fields(schema, dict(schema.fields) | more)

        note = notes()
        return self.step(side, change, change_schema)


class ReplaceField(FieldTransform, kind="ReplaceField"):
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
        note = notes()

        def change(fields: Mapping[str, Any], _: object = None) -> dict[str, Any]:
            if self.whitelist or self.blacklist:
                note("ReplaceField obeys whitelist and blacklist, as Kafka did before release 4")
            kept = [name for name in fields if name in (include or fields) and name not in exclude]
            if unused := [each for each in exclude if each not in fields]:
                for name in kept:
                    check_exclusions("exclude", NAMES, unused, name)
            changed = {renames.get(name, name): fields[name] for name in kept}
            if len(changed) < len(kept):
                raise DataError("renames gives two fields the same name")
            return changed

        return self.step(side, change, lambda s: _with_fields(s, change(dict(s.fields))))


class Retyping(FieldTransform, kind="transform"):
    """A transform that gives some fields, or the whole key or value, another type."""

    def convert(
        self,
        side: str,
        changes: Mapping[str, Callable[[Any, Schema | None], Any]],
        retype: Callable[[str, Schema], Schema],
    ) -> Step:
        """`changes` has a function for each field. The name "" stands for the whole."""
        fields_of, retyped = per_schema(lambda s: dict(s.fields)), per_schema(partial(retype, ""))

        def whole(record: Record) -> Record:
            value, schema = getattr(record, side), getattr(record, side + "_schema")
            return _with_side(record, side, changes[""](value, schema), schema and retyped(schema))

        def change(value: dict[str, Any], record: Record) -> dict[str, Any]:
            schema = getattr(record, side + "_schema")
            known: Mapping[str, Any] = fields_of(schema) if schema else dict.fromkeys(changes)
            chosen = [name for name in changes if name in known]
            return value | {name: changes[name](value.get(name), known[name]) for name in chosen}

        def change_schema(schema: Schema) -> Schema:
            fields = [(n, retype(n, each) if n in changes else each) for n, each in schema.fields]
            return schema._replace(fields=tuple(fields), default=None)

        return whole if "" in changes else self.step(side, change, change_schema)


class Cast(Retyping, kind="Cast"):
    spec: tuple[str, ...] = list_((), "A list of field:type, or one type for everything.")

    def build(self, side: str) -> Step:
        self.require("spec")
        targets, note = {}, notes()
        for each in self.spec:
            name, _, kind = (part.strip() for part in each.rpartition(":"))
            if kind.lower() not in casts.TYPES or ":" in name or (not name and self.spec[1:]):
                types = ", ".join(casts.TYPES)
                raise ConfigError(f"spec must be a list of field:type, or one type, out of {types}")
            targets[name] = casts.TYPES[kind.lower()]

        def retype(name: str, old: Schema) -> Schema:
            default = casts.cast(old.default, old, targets[name])
            if not name and old.name not in (*TIMES, *DECIMALS):
                return old._replace(type=targets[name], default=default)
            if not name:
                note(f"Cast drops the name {old.name}, which no longer describes the {side}")
            return Schema(targets[name], old.optional, default=default)

        changes = {name: partial(casts.cast, target=kind) for name, kind in targets.items()}
        return self.convert(side, changes, retype)


class TimestampConverter(Retyping, kind="TimestampConverter"):
    field: str = string("", "The field with the time. By default, the whole key or value.")
    target_type: str = string("", "What the time becomes.", one_of(*TIME_TYPES))
    format: str = string("", "The pattern of a time as text, as in Java's SimpleDateFormat.")
    unix_precision: str = string("milliseconds", "The unit of a number.", one_of(*NANOSECONDS))

    def build(self, side: str) -> Step:
        self.require("target_type", *["format"] * (self.target_type == "string"))
        pattern, unit_ns, note = Pattern(self.format), NANOSECONDS[self.unix_precision], notes()

        def read(value: Any, schema: Schema | None) -> datetime:
            name = (schema and schema.name) or ""
            if isinstance(value, date | time):
                if name.startswith("io.debezium") and not ("Micro" in name and unit_ns == 1_000):
                    note(f"TimestampConverter reads {name} by its type, not by its settings")
                return moment_of(value)
            if isinstance(value, str) and self.format:
                return pattern.parse(value)
            if type(value) is not int or (schema is not None and schema.type != "int64"):
                raise DataError("it needs a time, a 64-bit integer, or a text and a format")
            return EPOCH + MILLISECOND * _toward_zero(value * unit_ns, 1_000_000)

        writers: dict[str, Callable[[datetime], Any]] = {
            "string": pattern.format,
            "unix": lambda at: _toward_zero((at - EPOCH) // MILLISECOND * 1_000_000, unit_ns),
            "Date": datetime.date,
            "Time": datetime.time,
            "Timestamp": lambda at: at,
        }
        write, target = writers[self.target_type], TIME_TYPES[self.target_type]
        changes = {self.field: lambda v, schema: None if v is None else write(read(v, schema))}
        return self.convert(side, changes, lambda _, old: target._replace(optional=old.optional))


def _toward_zero(dividend: int, divisor: int) -> int:
    """Divide as Java does."""
    return abs(dividend) // divisor * (-1 if dividend < 0 else 1)


class RegexRouter(Transform, kind="RegexRouter"):
    """Differs: The expression has RE2's syntax, so that it cannot stall the worker."""

    regex: str = string("", "An expression that must match the whole topic name.")
    replacement: str = string("", "The new name. $1 or ${name} stands for a group.")

    def build(self, side: str) -> Step:
        self.require("regex", "replacement")
        try:
            regex = Regex(self.regex, captures=True)
            # Kafka replaces the first match, which is shorter than the name if it can end early.
            first = Regex(f"(?:{self.regex})(.*)", captures=True)
        except KafkaError as error:
            raise ConfigError(f"regex: {error.message}; {USE_THE_ORIGINAL}") from None
        numbers = {f"${{{name}}}": number for number, name in enumerate(regex.group_names) if name}
        numbers |= {f"${number}": number for number in range(len(regex.group_names))}
        references = sorted(map(re.escape, numbers), key=len, reverse=True)
        token = re.compile("|".join([r"\\.", *references]))
        if "$" in token.sub("", self.replacement):
            raise ConfigError(f"replacement = {self.replacement}: regex has no such group")

        @lru_cache(maxsize=1_000)
        def route(topic: str | None) -> str | None:
            if topic is None or not (matched := regex.groups(topic) and first.groups(topic)):
                return topic
            _, *inner, rest = matched
            groups = [topic.removesuffix(rest), *inner]
            texts = {reference: groups[number] for reference, number in numbers.items()}
            start = token.sub(lambda found: texts.get(found[0], found[0][1:]), self.replacement)
            return start + rest

        return lambda record: record._replace(
            topic=route(record.topic), original_topic=record.original_topic or record.topic
        )


DELETES = {
    "drop": ("drop", False),
    "tombstone": ("none", False),
    "rewrite": ("rewrite", False),
    "rewrite-with-tombstone": ("rewrite", True),
}
"""What a delete's envelope becomes, and whether its tombstone stays.

The envelope is dropped, becomes a tombstone (none), or becomes the old row with `__deleted`.
"""
PARTS = {
    **dict.fromkeys(("op", "ts_ms", "ts_us", "ts_ns"), ""),
    **dict.fromkeys(("id", "total_order", "data_collection_order"), "transaction"),
}
"""Where `add.fields` looks for a bare name. Any other one is in `source`."""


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


class ExtractNewRecordState(FieldTransform, kind="ExtractNewRecordState"):
    """Replaces Debezium's envelope with the new row.

    A delete is two records: an envelope with the old row, and a tombstone. `DELETES` says what each
    becomes. Debezium had two settings for this until 3.1. If one of them is set, so is the other,
    with the default that it had then.

    Differs: A TRUNCATE keeps its envelope, so that a sink can apply it. Debezium drops it.
    Differs: An envelope without a schema is unwrapped too. Debezium passes it unchanged.
    """

    delete_tombstone_handling_mode: str | None = string(
        None, "What a delete becomes. The default is tombstone.", one_of(*DELETES)
    )
    delete_handling_mode: str | None = string(
        None, "The older setting for a delete's envelope.", one_of("drop", "none", "rewrite")
    )
    drop_tombstones: bool | None = boolean(None, "The older setting for a delete's tombstone.")
    add_fields: tuple[str, ...] = list_((), "Fields to copy, such as op:kind or source.ts_ms.")
    add_fields_prefix: str = string("__", "The prefix for the names of the added fields.")

    def _deletes(self) -> tuple[str, bool]:
        is_older = (self.delete_handling_mode, self.drop_tombstones) != (None, None)
        if is_older and not self.delete_tombstone_handling_mode:
            return self.delete_handling_mode or "drop", self.drop_tombstones is False
        return DELETES[self.delete_tombstone_handling_mode or "tombstone"]

    def warning(self) -> str | None:
        """One of the older settings alone gives the other a default that drops deletes."""
        if self.delete_tombstone_handling_mode:
            return None
        effect = "so a copy keeps the deleted rows; to pass deletes on"
        match self.delete_handling_mode, self.drop_tombstones:
            case None, True:
                cause = "drop.tombstones=true alone drops deletes"
                return f"{cause}, {effect}, add delete.handling.mode=none"
            case None, False:
                cause = "drop.tombstones=false alone drops each delete that has no tombstone"
                return f"{cause}, {effect}, add delete.handling.mode=none"
            case "drop", None:
                cause = "delete.handling.mode=drop alone also drops tombstones"
                return f"{cause}, {effect}, add drop.tombstones=false"
        return None

    def _paths(self) -> dict[str, tuple[str, str]]:
        """For each added field, the part of the envelope ("" for the whole) and the field there."""
        paths = {}
        for each in self.add_fields:
            if not (found := re.fullmatch(r"((?:([^.:]+)\.)?([^.:]+))(?::([^:]+))?", each)):
                raise ConfigError(f"add.fields: {each} must look like op, source.lsn or op:kind")
            name = self.add_fields_prefix + (found[4] or found[1].replace(".", "_"))
            paths[name] = found[2] or PARTS.get(found[3], "source"), found[3]
        return paths

    def build(self, side: str) -> Step:
        (mode, keeps_tombstones), paths = self._deletes(), self._paths()
        note, fill = notes(), self.filler()
        drops_truncate = self.delete_handling_mode == "drop" or (
            mode == "drop" and not keeps_tombstones
        )

        def added(envelope: Mapping[str, Any], fields_of: Callable[[Any], Any]) -> dict[str, Any]:
            found = {}
            for name, (part, field) in paths.items():
                if field in (known := {**envelope, **fields_of(envelope.get(part))}):
                    found[name] = known[field]
                elif part in envelope and envelope[part] is None:
                    found[name] = None
            return found

        def row(value: dict[str, Any], record: Record) -> dict[str, Any]:
            found, more = value["after"] or value["before"], added(value, lambda part: part or {})
            if record.value_schema is not None:
                old, new = schemas(record.value_schema)
                found = fill(found, old) if mode == "rewrite" else found
                more = {name: more.get(name) for name, _ in new.fields if name in paths}
            for name in paths.keys() - more.keys():
                logged(name)
            if mode == "rewrite":
                found = found | {"__deleted": str(value["after"] is None).lower()}
            return dict(found | more)

        @per_schema
        def schemas(envelope: Schema) -> tuple[Schema, Schema]:
            fields = dict(envelope.fields)
            more = added(fields, lambda part: dict(part.fields) if part else {})
            more = {name: each._replace(optional=True, default=None) for name, each in more.items()}
            mark = {"__deleted": Schema("string")} if mode == "rewrite" else {}
            return fields["after"], _extended(fields["after"], mark | more)

        logged = cache(partial(log.warning, "add.fields leaves out %s: the envelope lacks it"))
        unwrap = self.step(side, row, lambda envelope: schemas(envelope)[1])

        def step(record: Record) -> Record | None:
            value, name = record.value, record.value_schema and record.value_schema.name
            if value is None:
                return record if keeps_tombstones else None
            if not (name.endswith(".Envelope") if name else is_change(value)):
                return record
            if not name:
                note("ExtractNewRecordState also unwraps an envelope without a named schema")
            if value["after"] is None and value["before"] is None:
                if value["op"] != "t" or drops_truncate:
                    return None
                note("ExtractNewRecordState passes a TRUNCATE, so that a sink can apply it")
                return record
            if value["after"] is None and mode != "rewrite":
                return None if mode == "drop" else record._replace(value=None, value_schema=None)
            return unwrap(record)

        return step


TRANSFORMS: dict[str, tuple[type[Transform], str]] = {
    **{
        f"org.apache.kafka.connect.transforms.{kind.__name__}${side.title()}": (kind, side)
        for kind in (Cast, ExtractField, HoistField, InsertField, ReplaceField, TimestampConverter)
        for side in ("key", "value")
    },
    "org.apache.kafka.connect.transforms.ValueToKey": (ValueToKey, "value"),
    "org.apache.kafka.connect.transforms.RegexRouter": (RegexRouter, "value"),
    "io.debezium.transforms.ExtractNewRecordState": (ExtractNewRecordState, "value"),
}
