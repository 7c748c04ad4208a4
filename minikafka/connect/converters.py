"""Converters turn a value and its schema into a record's bytes, and back.

    {"schema":{"type":"string","optional":false},"payload":"one"}      JSON with schemas
    "one"                                                              JSON without them

A schema is often ten times as long as its payload, and rarely changes. `JsonConverter` therefore
builds one function for each schema, and recognizes a schema's text without parsing it again.

Differs: `JsonConverter` keeps a null in a field that has a default, unless
`replace.null.with.default` is set. Kafka's default is true.
Differs: With schemas enabled, plain JSON is read as a value without a schema. Kafka fails.
Differs: `JsonConverter` reads zero bytes as null. Kafka does so only with `schemas.enable=false`,
and fails otherwise.
Differs: Without schemas, decimals are written as numbers, because base64 needs the scale.
Differs: A null value is always written as a tombstone, even if it has a schema.
Differs: `StringConverter` writes a struct, a list, bytes or a time as JSON, not as Java prints it.
Differs: Without a schema, a number keeps all its digits, and a map the order of its keys.
Kafka sorts those by Java's hash, so a key with several fields can get another partition there. A
bare `NaN` is kept too.
Differs: A value that does not fit its schema or its encoding is a bad record. Kafka reads it as 0,
drops its high bits, or puts in a question mark.
"""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time, timedelta
from decimal import Context, Decimal, Inexact, InvalidOperation
from functools import lru_cache
from json.encoder import encode_basestring as quoted
from math import inf, isfinite
from struct import pack, unpack
from typing import Any, Protocol

from minikafka.connect import schema as names
from minikafka.connect.originals import USE_THE_ORIGINAL, meant, notes, require_known, unknown
from minikafka.connect.schema import DataError, Schema, per_schema
from minikafka.engine.config import Config, ConfigError, boolean, one_of, string, text_of

Function = Callable[[Any], Any]

MISTAKES = (ValueError, TypeError, LookupError, AttributeError, ArithmeticError, RecursionError)
"""What a value raises if it does not match its schema."""

EPOCH = datetime(1970, 1, 1)
MICROSECOND, MILLISECOND = timedelta(microseconds=1), timedelta(milliseconds=1)
EXACT = Context(prec=150_000, traps=[Inexact, InvalidOperation])
"""It has room for PostgreSQL's longest number, and raises instead of rounding."""

KEEPS_NULL = "keeps a null whose field has a default; replace.null.with.default chooses"


class Converter(Protocol):
    """Both methods raise DataError."""

    def to_bytes(self, value: Any, schema: Schema | None) -> bytes | None: ...

    def from_bytes(self, data: bytes | None) -> tuple[Any, Schema | None]: ...


def converter(name: str, settings: Mapping[str, str]) -> Converter:
    """Create a converter. `settings` are those under `value.converter.`, without that prefix."""
    return class_named(name, CONVERTERS, "converter")(settings)


def class_named[T](name: str, classes: Mapping[str, T], kind: str) -> T:
    """Find a class by its Java name, with or without the package and the word "Converter"."""
    for known, found in classes.items():
        short = known.rpartition(".")[2]
        if name.strip() in (known, short, short.removesuffix("Converter")):
            return found
    shorts, short = {each.rpartition(".")[2]: each for each in classes}, name.rpartition(".")[2]
    if f"{short}$Value" in shorts:
        raise ConfigError(f"{kind} {name} needs $Key or $Value at the end of its name")
    near = meant(short, shorts)
    raise unknown(kind, name, near and shorts[near], "there are " + ", ".join(shorts))


class StringConverter:
    """Text in `converter.encoding`. Other values are written as JSON.

    As in Kafka, other settings are ignored. Many connector files leave `schemas.enable` in place.
    """

    def __init__(self, settings: Mapping[str, str]) -> None:
        self._encoding = name = settings.get("converter.encoding", "UTF-8").strip()
        self._note = notes()
        try:
            has_mark = bool("".encode(name))
        except LookupError, ValueError:
            raise ConfigError(f"converter.encoding = {name}: there is no such encoding") from None
        if has_mark:  # Java and Python write different byte orders
            raise ConfigError(f"converter.encoding = {name}: name the byte order, as in UTF-16BE")

    def to_bytes(self, value: Any, schema: Schema | None) -> bytes | None:
        try:
            return None if value is None else as_text(value, self._note).encode(self._encoding)
        except MISTAKES as error:
            raise DataError(f"the value cannot be written as text: {error}") from None

    def from_bytes(self, data: bytes | None) -> tuple[Any, Schema | None]:
        try:
            return None if data is None else data.decode(self._encoding), STRING
        except UnicodeError as error:
            raise DataError(f"the record is not {self._encoding} text: {error}") from None


class ByteArrayConverter:
    def __init__(self, settings: Mapping[str, str]) -> None:
        pass

    def to_bytes(self, value: Any, schema: Schema | None) -> bytes | None:
        if value is None or isinstance(value, bytes):
            return value
        raise DataError(f"ByteArrayConverter needs bytes, but got {type(value).__name__}")

    def from_bytes(self, data: bytes | None) -> tuple[Any, Schema | None]:
        return data, BYTES


class JsonConfig(Config, kind="JsonConverter"):
    schemas_enable: bool = boolean(True, "Whether each record includes its schema.")
    decimal_format: str | None = string(
        None,
        "How to write decimals. By default BASE64 with schemas, and NUMERIC without.",
        one_of("BASE64", "NUMERIC"),
    )
    replace_null_with_default: bool | None = boolean(
        None, "Whether a null field gets its schema's default. If not set, it stays null."
    )
    schemas_cache_size: str | None = string(None, "This config has no effect.")


class JsonConverter:
    def __init__(self, settings: Mapping[str, str]) -> None:
        upper = {name: text.upper() for name, text in settings.items() if name == "decimal.format"}
        require_known(JsonConfig.TABLE, settings)
        self.config = config = JsonConfig.of({**settings, **upper})
        self._note = notes()
        default = "BASE64" if config.schemas_enable else "NUMERIC"
        self._is_numeric = (config.decimal_format or default) == "NUMERIC"
        self._writer_of = per_schema(lambda each: (self._schema_text(each), self._writer(each)))
        self._reader_of = lru_cache(maxsize=256)(self._parse_schema)

    def to_bytes(self, value: Any, schema: Schema | None) -> bytes | None:
        if value is None:
            if schema is not None:
                self._note("JsonConverter writes a null that has a schema as a tombstone")
            return None
        try:
            head, write = ("null", json_text) if schema is None else self._writer_of(schema)
            text = write(value)
        except MISTAKES as error:
            raise DataError(f"the value cannot be written as JSON: {error}") from None
        if self.config.schemas_enable:
            text = f'{{"schema":{head},"payload":{text}}}'
        return text.encode(errors="backslashreplace")  # JSON's escape for half a surrogate pair

    def from_bytes(self, data: bytes | None) -> tuple[Any, Schema | None]:
        if not data:
            if data is not None and self.config.schemas_enable:
                self._note("JsonConverter reads an empty key or value as null, even with schemas")
            return None, None
        try:
            text = data.decode().removeprefix("\ufeff")
            if not self.config.schemas_enable:
                return parse_json(text), None
            head, _, payload = text.partition(',"payload":')
            try:
                schema, read = self._reader_of(head + "}")
                value = parse_json(payload[:-1] if payload.endswith("}") else "")
            except MISTAKES:  # it has another layout, or no schema
                value = parse_json(text)
                if not isinstance(value, dict) or value.keys() != {"schema", "payload"}:
                    self._note("JsonConverter reads plain JSON although schemas.enable is true")
                    return value, None
                schema, read = self._reader_of(json_text({"schema": value["schema"]}))
                value = value["payload"]
            return read(value), schema
        except MISTAKES as error:
            framed = f"it begins like Avro or Protobuf from a schema registry; {USE_THE_ORIGINAL}"
            reason = framed if data[0] == 0 else error
            raise DataError(f"the record cannot be read as JSON: {reason}") from None

    def _keep_null[T](self, null: T) -> T:
        if self.config.replace_null_with_default is None:
            self._note(f"JsonConverter {KEEPS_NULL}")
        return null

    def _writer(self, schema: Schema) -> Function:
        """A function from a value to its JSON text."""
        write: Function
        if schema.name in DECIMALS:
            needs_struct = schema.type == "struct" and self.config.schemas_enable
            write = json_text if self._is_numeric and not needs_struct else _decimal_writer(schema)
            if write is json_text and (schema.type == "struct" or not self.config.decimal_format):
                self._note("JsonConverter writes decimals as numbers if schemas.enable is false")
        elif schema.name in TIMES:
            write = TIMES[schema.name][0]
        elif schema.type == "struct":
            write = _struct_writer({name: self._writer(each) for name, each in schema.fields})
        elif schema.items is not None:
            write = _collection_writer(schema, self._writer)
        else:
            write = _checked(schema.type, WRITERS.get(schema.type, str))
        if schema.default is None:
            null = "null" if schema.optional else None
        elif schema.optional and not self.config.replace_null_with_default:
            return lambda value: self._keep_null("null") if value is None else write(value)
        else:
            null = write(schema.default)
        return lambda value: (null or _refuse_null()) if value is None else write(value)

    def _reader(self, schema: Schema) -> Function:
        """A function from parsed JSON to a value."""
        read: Function
        if schema.name in DECIMALS:
            read = _decimal_reader(schema)
        elif schema.name in TIMES:
            read = TIMES[schema.name][1]
        elif schema.type == "struct":
            read = _struct_reader({name: self._reader(each) for name, each in schema.fields})
        elif schema.items is not None:
            read = _collection_reader(schema, self._reader)
        else:
            read = READERS.get(schema.type) or _checked(schema.type, _same)
        default = schema.default
        if default is not None and schema.optional and not self.config.replace_null_with_default:
            return lambda value: self._keep_null(None) if value is None else read(value)
        may_replace = default is not None and self.config.replace_null_with_default is not False
        if schema.optional or may_replace:
            return lambda value: default if value is None else read(value)
        return lambda value: _refuse_null() if value is None else read(value)

    def _schema_text(self, schema: Schema, field: str | None = None) -> str:
        parts = {"type": quoted(schema.type)}
        if schema.type == "struct":
            fields = [self._schema_text(each, name) for name, each in schema.fields]
            parts["fields"] = f"[{','.join(fields)}]"
        if schema.keys is not None:
            parts["keys"] = self._schema_text(schema.keys)
        if schema.items is not None:
            parts["values" if schema.type == "map" else "items"] = self._schema_text(schema.items)
        plain = {"optional": schema.optional, "name": schema.name, "version": schema.version}
        for name, value in {**plain, "parameters": dict(schema.parameters) or None}.items():
            if value is not None:
                parts[name] = json_text(value)
        if schema.default is not None:
            parts["default"] = self._writer(schema)(schema.default)
        if field is not None:
            parts["field"] = quoted(field)
        return "{" + ",".join(f'"{name}":{text}' for name, text in parts.items()) + "}"

    def _parse_schema(self, text: str) -> tuple[Schema | None, Function]:
        """Parse `{"schema":…}`."""
        ((name, given),) = parse_json(text).items()
        if name != "schema":
            raise ValueError("it has no schema")
        schema = None if given is None else self._schema(given)
        return schema, _same if schema is None else self._reader(schema)

    def _schema(self, given: dict[str, Any]) -> Schema:
        if not isinstance(given, dict) or given.get("type") not in (*KINDS, *NESTED):
            raise ValueError(f"a schema needs one of the types {', '.join([*KINDS, *NESTED])}")
        kind = given["type"]
        if not given.keys() >= set(NESTED.get(kind, ())):
            raise ValueError(f"the schema of a {kind} needs {' and '.join(NESTED[kind])}")
        fields = given["fields"] if kind == "struct" else ()
        schema = Schema(
            kind,
            bool(given.get("optional")),
            given.get("name"),
            tuple((str(each["field"]), self._schema(each)) for each in fields),
            self._schema(given[NESTED[kind][-1]]) if kind in ("array", "map") else None,
            self._schema(given["keys"]) if kind == "map" else None,
            tuple(given.get("parameters", {}).items()),
            given.get("version"),
        )
        if given.get("default") is None:
            return schema
        return schema._replace(default=self._reader(schema)(given["default"]))


def as_text(value: Any, note: Callable[[str], None]) -> str:
    """A string, a number or a boolean as Java prints it, and other values as JSON."""
    if value is None or isinstance(value, str | int | float):
        return text_of(value)
    if not isinstance(value, Decimal):
        note("a struct, a list, bytes or a time becomes JSON, not Java's text such as Struct{id=1}")
    return json_text(value)


def float32(number: float) -> float:
    """The nearest number that has 32 bits."""
    try:
        return float(unpack("<f", pack("<f", number))[0])
    except OverflowError:
        return number * inf


def shortest_float32(number: float) -> float:
    """The same, with the fewest digits that identify it: 0.1, not 0.10000000149011612."""
    exact = float32(number)
    candidates = (float(f"{exact:.{digits}g}") for digits in range(2, 10))
    return next((each for each in candidates if float32(each) == exact), exact)


def json_text(value: Any) -> str:
    """JSON for a value without a schema. Decimals keep all digits, and times become ISO 8601."""
    match value:
        case str():
            return quoted(value)
        case None | bool():
            return text_of(value)
        case int():
            return str(value)
        case float():
            return repr(value) if isfinite(value) else quoted(text_of(value))
        case Decimal():
            return str(value) if value.is_finite() else quoted(str(value))
        case dict():
            pairs = [f"{quoted(str(key))}:{json_text(each)}" for key, each in value.items()]
            return f"{{{','.join(pairs)}}}"
        case list() | tuple():
            return f"[{','.join(map(json_text, value))}]"
        case bytes():
            return f'"{b64encode(value).decode()}"'
        case date() | time():
            return quoted(value.isoformat())
    raise TypeError(f"JSON has no {type(value).__name__}")


def _number(text: str) -> float | Decimal:
    """A float, unless it would lose digits."""
    shortest = repr(number := float(text))
    return number if shortest == text or Decimal(shortest) == Decimal(text) else Decimal(text)


parse_json = json.JSONDecoder(parse_float=_number).decode


def _same(value: Any) -> Any:
    return value


def _refuse_null() -> Any:
    raise ValueError("a required value is null")


def _checked(kind: str, then: Function) -> Function:
    """Check a value's type and range, and pass it on."""
    if kind not in KINDS:
        raise ValueError(f"the schema of type {kind} is not valid")
    types, end = KINDS[kind], 1 << int(kind[3:]) - 1 if kind.startswith("int") else 0

    def check(value: Any) -> Any:
        if type(value) not in types or (end and not -end <= value < end):
            raise ValueError(f"this {type(value).__name__} does not fit into the type {kind}")
        return then(value)

    return check


def _struct_writer(writers: dict[str, Function]) -> Function:
    fields = [(name, quoted(name) + ":", write) for name, write in writers.items()]

    def write_struct(value: dict[str, Any]) -> str:
        if not value.keys() <= writers.keys():
            raise ValueError(f"the schema has no field {min(value.keys() - writers.keys())}")
        parts = []
        try:
            for name, label, write in fields:
                parts.append(label + write(value.get(name)))
        except MISTAKES as error:
            raise ValueError(f"field {name}: {error}") from None
        return f"{{{','.join(parts)}}}"

    return write_struct


def _struct_reader(readers: dict[str, Function]) -> Function:
    def read_struct(given: dict[str, Any]) -> dict[str, Any]:
        value = {}
        try:
            for name, read in readers.items():
                value[name] = read(given.get(name))
        except MISTAKES as error:
            raise ValueError(f"field {name}: {error}") from None
        return value

    return read_struct


def _collection_writer(schema: Schema, writer: Callable[[Any], Function]) -> Function:
    """A map is an object if its keys are strings, and otherwise a list of pairs."""
    item = writer(schema.items)
    if schema.keys is None:
        return _checked("array", lambda value: f"[{','.join(map(item, value))}]")
    key = writer(schema.keys)
    whole, pair = ("{%s}", "%s:%s") if schema.keys.type == "string" else ("[%s]", "[%s,%s]")
    return lambda value: whole % ",".join(pair % (key(k), item(v)) for k, v in value.items())


def _collection_reader(schema: Schema, reader: Callable[[Any], Function]) -> Function:
    item = reader(schema.items)
    if schema.keys is None:
        return _checked("array", lambda given: [item(each) for each in given])
    key = reader(schema.keys)
    return lambda given: {key(k): item(v) for k, v in dict(given).items()}


def _decimal_writer(schema: Schema) -> Function:
    """The digits as one integer, in the shortest two's complement."""
    fixed = int(dict(schema.parameters)["scale"]) if schema.name == names.DECIMAL else None

    def write(value: Decimal) -> str:
        scale = -int(value.as_tuple().exponent) if fixed is None else fixed
        digits = value.scaleb(scale, EXACT)
        if (number := int(digits)) != digits:
            raise ValueError(f"the decimal has more than {scale} places")
        text = json_text(number.to_bytes(max(number, ~number).bit_length() // 8 + 1, signed=True))
        return f'{{"scale":{scale},"value":{text}}}' if fixed is None else text

    return write


def _decimal_reader(schema: Schema) -> Function:
    fixed = int(dict(schema.parameters).get("scale", 0))

    def read(given: Any) -> Decimal:
        scale, given = (given["scale"], given["value"]) if type(given) is dict else (fixed, given)
        if not isinstance(given, str):
            return Decimal(str(given))
        if len(given) > EXACT.prec // 2:
            raise ValueError("the decimal is too long")
        return Decimal(int.from_bytes(READERS["bytes"](given), signed=True)).scaleb(-scale, EXACT)

    return read


def _since_epoch(unit: timedelta) -> tuple[Function, Function]:
    def write(value: datetime) -> str:
        return str((value - (EPOCH.replace(tzinfo=UTC) if value.tzinfo else EPOCH)) // unit)

    return write, lambda count: EPOCH + count * unit


def _since_midnight(unit: timedelta) -> tuple[Function, Function]:
    def read(count: int) -> time:
        if (moment := EPOCH + count * unit).date() != EPOCH.date():
            raise ValueError("the time is not within a day")
        return moment.time()

    return lambda value: str((datetime.combine(EPOCH, value) - EPOCH) // unit), read


STRING, BYTES = Schema("string"), Schema("bytes")
DECIMALS = names.DECIMAL, names.VARIABLE_DECIMAL
NESTED = {"struct": ("fields",), "array": ("items",), "map": ("keys", "values")}
KINDS: dict[str, tuple[type, ...]] = {
    **dict.fromkeys(("int8", "int16", "int32", "int64"), (int,)),
    **dict.fromkeys(("float", "double"), (float, int)),
    "boolean": (bool,),
    "string": (str,),
    "bytes": (bytes,),
    "array": (list, tuple),
}
WRITERS: dict[str, Function] = {
    **dict.fromkeys(("float", "double", "boolean", "bytes"), json_text),
    "string": quoted,
}
READERS: dict[str, Function] = {
    "float": lambda given: shortest_float32(float(given)),
    "double": float,
    "bytes": lambda text: b64decode(text, validate=True),
}
TIMES: dict[str | None, tuple[Function, Function]] = {
    names.DATE: (
        lambda value: str(value.toordinal() - EPOCH.toordinal()),
        lambda days: date.fromordinal(days + EPOCH.toordinal()),
    ),
    names.TIME: _since_midnight(MILLISECOND),
    names.MICRO_TIME: _since_midnight(MICROSECOND),
    names.TIMESTAMP: _since_epoch(MILLISECOND),
    names.MICRO_TIMESTAMP: _since_epoch(MICROSECOND),
    names.ZONED_TIMESTAMP: (
        lambda value: quoted(value.isoformat().replace("+00:00", "Z")),
        datetime.fromisoformat,
    ),
}
"""For each logical type: a function that writes it, and one that reads it."""
TIMES[names.DEBEZIUM_DATE] = TIMES[names.DATE]
TIMES[names.DEBEZIUM_TIME] = TIMES[names.TIME]
TIMES[names.DEBEZIUM_TIMESTAMP] = TIMES[names.TIMESTAMP]

CONVERTERS: dict[str, Callable[[Mapping[str, str]], Converter]] = {
    "org.apache.kafka.connect.json.JsonConverter": JsonConverter,
    "org.apache.kafka.connect.storage.StringConverter": StringConverter,
    "org.apache.kafka.connect.converters.ByteArrayConverter": ByteArrayConverter,
}
