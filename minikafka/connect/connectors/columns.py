"""A database's rows as Connect's values, for polling and for change data capture alike.

Values arrive as PostgreSQL's text, or as SQLite stored them. The column's declared type selects a
schema and a parser. Any other type, such as a UUID, JSON or an array, stays text.

Some values do not fit their schema: the decimal NaN, the date `infinity`, or text in one of
SQLite's integer columns. Such a value is sent as it is, and its record gets a schema that says so.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from datetime import UTC, date, datetime, time, tzinfo
from decimal import Decimal
from functools import lru_cache
from typing import Any

from minikafka.connect import schema as names
from minikafka.connect.converters import BYTES, EXACT, MISTAKES, STRING
from minikafka.connect.schema import Schema

Column = tuple[Schema, Callable[[Any], Any]]

INT64, DOUBLE = Schema("int64"), Schema("double")
PLAIN: dict[type, Schema] = {int: INT64, float: DOUBLE, str: STRING, bytes: BYTES}
BOOLEANS = {"t": True, "f": False, 1: True, 0: False}
PARTS = ("scale", Schema("int32", False)), ("value", Schema("bytes", False))


def topic_of(name: str) -> str:
    """Escape what a topic's name cannot hold, so that two Hangul tables keep two topics."""
    return re.sub(r"[^\w.-]", lambda found: f"_u{ord(found[0]):04x}", name, flags=re.ASCII)


def instant(value: str | datetime, zone: tzinfo) -> datetime:
    """The time in UTC. `zone` applies if the value has none."""
    moment = datetime.fromisoformat(value) if isinstance(value, str) else value
    return moment.replace(tzinfo=moment.tzinfo or zone).astimezone(UTC)


def _time_of_day(text: str) -> time:
    if text[:2] == "24":  # Python would turn the day's end into its beginning
        raise ValueError(f"{text} is the end of a day")
    return time.fromisoformat(text)


def column(declared: str, zone: tzinfo = UTC, decimals: str = "precise") -> Column:
    """The schema and the parser for a type such as `numeric(10,2)`."""
    word, *sizes = re.findall(r"-?\w+|\[", declared.lower()) or [""]
    match "text" if "[" in sizes else word:
        case "int2" | "int4":
            return Schema(f"int{int(word[3]) * 8}"), lambda raw: int(str(raw))
        case "int8" | "int" | "integer" | "bigint" | "smallint" | "tinyint":
            return INT64, lambda raw: int(str(raw))
        case "float4" | "float8" | "float" | "double" | "real":
            return DOUBLE, float
        case "bool" | "boolean":
            return Schema("boolean"), BOOLEANS.__getitem__
        case "bytea":
            return BYTES, lambda raw: bytes.fromhex(raw[2:]) if isinstance(raw, str) else raw + b""
        case "blob":
            return BYTES, lambda raw: raw + b""
        case "numeric" | "decimal":
            return _decimal([int(each) for each in sizes if each.lstrip("-").isdigit()], decimals)
        case "date":
            return Schema("int32", name=names.DATE, version=1), date.fromisoformat
        case "time":
            return Schema("int64", name=names.MICRO_TIME, version=1), _time_of_day
        case "timestamp" | "datetime":
            schema = Schema("int64", name=names.MICRO_TIMESTAMP, version=1)
            return schema, lambda raw: instant(raw, zone).replace(tzinfo=None)
        case "timestamptz":
            schema = Schema("string", name=names.ZONED_TIMESTAMP, version=1)
            return schema, lambda raw: instant(raw, zone)
    return STRING, lambda raw: raw + ""


def captured_column(declared: str, decimals: str, times: str | None) -> Column:
    """A column for change data capture. `times` is Debezium's time.precision.mode."""
    schema, parse = column(declared, decimals=decimals)
    if declared == "float4":
        return Schema("float"), parse
    digits = re.search(r"\((\d)\)", declared)
    is_short = digits and int(digits[1]) <= 3
    kind, name = schema.type, schema.name
    if times and name == names.DATE:
        name = names.DATE if times == "connect" else names.DEBEZIUM_DATE
    elif name == names.MICRO_TIME and (times == "connect" or (times == "adaptive" and is_short)):
        kind, name = "int32", names.TIME if times == "connect" else names.DEBEZIUM_TIME
    elif name == names.MICRO_TIMESTAMP and (times == "connect" or (times and is_short)):
        name = names.TIMESTAMP if times == "connect" else names.DEBEZIUM_TIMESTAMP
    return schema._replace(type=kind, name=name), parse


def _decimal(sizes: list[int], mode: str) -> Column:
    precision, scale = [*sizes, 0, 0][:2]
    if mode == "string":
        return STRING, str
    if mode == "best_fit" and 0 < precision <= 18 and not scale:
        return column("int8")
    if mode == "double" or (mode == "best_fit" and 0 < scale <= precision <= 15):
        return DOUBLE, float
    unit = Decimal(1).scaleb(-scale)

    def parse(raw: Any) -> Decimal:
        if not (value := Decimal(str(raw))).is_finite():
            raise ValueError(raw)
        return value.quantize(unit, context=EXACT) if sizes else value

    if not sizes:
        return Schema("struct", True, names.VARIABLE_DECIMAL, PARTS, version=1), parse
    parameters = (("scale", str(scale)),)
    return Schema("bytes", name=names.DECIMAL, parameters=parameters, version=1), parse


class Shape:
    """The columns of a table or a query. Rows of the same types share one schema object."""

    def __init__(self, name: str | None, columns: Mapping[str, Column]) -> None:
        self.name, self.columns = name, columns
        self.schema = lru_cache(maxsize=64)(self._schema)

    def read(self, values: Iterable[Any]) -> tuple[dict[str, Any], Schema]:
        row, misfits = {}, []
        for (name, (_, parse)), raw in zip(self.columns.items(), values, strict=False):
            try:
                row[name] = None if raw is None else parse(raw)
            except MISTAKES:
                row[name] = raw
                misfits.append((name, PLAIN[type(raw)]))
        return row, self.schema(*misfits)

    def _schema(self, *misfits: tuple[str, Schema]) -> Schema:
        fields = {name: schema for name, (schema, _) in self.columns.items()} | dict(misfits)
        return Schema("struct", name=self.name, fields=tuple(fields.items()))


def as_text(adapters: Any) -> None:
    """Make a connection or a cursor of psycopg return every value as text."""
    from psycopg.types.string import TextLoader

    for info in adapters.types:
        adapters.register_loader(info.oid, TextLoader)
        adapters.register_loader(info.array_oid, TextLoader)
