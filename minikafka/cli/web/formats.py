"""How the REST proxy turns the JSON of a request into records, and records into JSON.

    format   media type                             key      value    header values
    binary   application/vnd.kafka.binary.v2+json   base64   base64   base64
    json     application/vnd.kafka.json.v2+json     JSON     JSON     base64
    text     application/vnd.kafka.text.v2+json     text     text     base64
    plain    application/json                       text     JSON     text

In all formats, null stands for no bytes at all, so a null value is a tombstone. `json` stores the
key "k" with its quotes, as Confluent's proxy does. `plain` stores it as other clients would.

openapi.json describes the API, and `read_body` checks each request against that description.
"""

from __future__ import annotations

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Sequence
from importlib.resources import files
from math import inf
from typing import Any

from starlette.requests import Request
from starlette.responses import Response

from minikafka.cli.web.server import MAX_BODY_BYTES, HttpError, content_type, parse_json, read_json
from minikafka.engine.consumer.records import ConsumerRecord

OPENAPI = json.loads(files("minikafka.cli.web").joinpath("openapi.json").read_bytes())
MAX_RECORD_BYTES = 1_000_000

FORMATS = {
    "binary": ("base64", "base64", "base64"),
    "json": ("json", "json", "base64"),
    "text": ("text", "text", "base64"),
    "plain": ("text", "json or text", "text"),
}
"""The encodings of a key, a value and a header's value."""

_MEDIA_TYPE = re.compile(r"application/vnd\.kafka\.(\w+)\.v2\+json")
_TYPES = {dict: "object", list: "array", str: "string", int: "integer", bool: "boolean"}
_dumps = json.JSONEncoder(ensure_ascii=False).encode


class _Json(str):
    """Text that is already JSON. A number that is kept in this way loses no digits."""


def _to_json(value: Any) -> str:
    if isinstance(value, dict):
        fields = [f"{_dumps(name)}:{_to_json(each)}" for name, each in value.items()]
        return "{" + ",".join(fields) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(_to_json, value)) + "]"
    return value if isinstance(value, _Json) else _dumps(value)


async def read_body(request: Request, schema: str) -> dict[str, Any]:
    """Read a body, and check it against this schema of openapi.json. No body counts as {}."""
    body = await read_json(request, _Json)
    body = {} if body is None else body
    check(body, OPENAPI["components"]["schemas"][schema], "body")
    return {name: each for name, each in body.items() if each is not None}


def check(value: Any, schema: dict[str, Any], where: str) -> None:
    """Apply the few keywords of JSON Schema that openapi.json uses."""
    kind = "null" if value is None else _TYPES.get(type(value), "number")
    if kind not in schema.get("type", kind):
        raise HttpError(422, f"{where} must have the type {schema['type']}, not {kind}")
    if "enum" in schema and (value.lower() if kind == "string" else value) not in schema["enum"]:
        raise HttpError(422, f"{where} must be one of {_dumps(schema['enum'])}")
    least, most = schema.get("minimum", -inf), schema.get("maximum", inf)
    if kind == "integer" and not least <= value <= most:
        raise HttpError(422, f"{where} must be between {least} and {most}")
    if kind == "array" and "items" in schema:
        if len(value) > schema["maxItems"]:
            raise HttpError(413, f"{where} has more than {schema['maxItems']} items")
        for index, item in enumerate(value):
            check(item, schema["items"], f"{where}[{index}]")
    if kind == "object" and (fields := schema.get("properties")):
        for name, each in value.items():
            if name.endswith(("_schema", "_schema_id")) and each is not None:
                raise HttpError(
                    422, f"{where}.{name:.50} must be null: there is no schema registry"
                )
            is_known = name in fields or each is None  # many clients write a null for each field
            if not is_known and not schema.get("additionalProperties", True):
                raise HttpError(422, f"{where} has no field {name:.50}, only {', '.join(fields)}")
            check(each, fields.get(name, {}), f"{where}.{name}")
        if missing := [name for name in schema.get("required", ()) if name not in value]:
            raise HttpError(422, f"{where} needs the field {missing[0]}")


def parameter(request: Request, name: str, default: int) -> int:
    """A number from the path or the query, within the bounds that openapi.json states."""
    text = request.path_params.get(name, request.query_params.get(name))
    if text is None:
        return default
    value = int(text) if re.fullmatch(r"-?[0-9]{1,19}", text) else text
    check(value, OPENAPI["components"]["parameters"][name]["schema"], name)
    return int(value)


def accepted_formats(request: Request) -> list[str]:
    return _MEDIA_TYPE.findall(request.headers.get("accept", "").lower())


def written_format(request: Request) -> str:
    media_type = content_type(request).replace("kafka.v2", "kafka.binary.v2")
    found = _MEDIA_TYPE.fullmatch(media_type)
    form = found[1] if found else "plain" if media_type == "application/json" else None
    if form not in FORMATS:
        others = "or Kafka's binary, json or text format (v2)"
        raise HttpError(415, f"send the header Content-Type: application/json, {others}")
    return form


def to_record(given: dict[str, Any], form: str, where: str) -> dict[str, Any]:
    """Convert a record of a request into arguments for `Producer.send`."""
    of_key, of_value, of_header = FORMATS[form]
    key = _to_bytes(given.get("key"), of_key, f"{where}.key")
    value = _to_bytes(given.get("value"), of_value, f"{where}.value")
    headers = [
        (each["key"], _to_bytes(each.get("value"), of_header, f"a header of {where}"))
        for each in given.get("headers") or ()
    ]
    parts = [key, value, *(name.encode() + (data or b"") for name, data in headers)]
    if sum(len(part or b"") for part in parts) > MAX_RECORD_BYTES:
        raise HttpError(413, f"{where} is larger than the limit of {MAX_RECORD_BYTES} bytes")
    return {"key": key, "value": value, "headers": headers, "timestamp_ms": given.get("timestamp")}


def _to_bytes(value: Any, encoding: str, where: str) -> bytes | None:
    if value is None:
        return None
    if encoding != "base64":
        return (
            value if encoding == "text" and isinstance(value, str) else _to_json(value)
        ).encode()
    try:
        return b64decode(value if type(value) is str else "?", validate=True)
    except ValueError:
        raise HttpError(422, f"{where} is not a string in base64") from None


def _from_bytes(data: bytes | None, encoding: str) -> str | None:
    if data is None:
        return None
    text = (b64encode(data) if encoding == "base64" else data).decode()
    if encoding.startswith("json"):
        try:
            parse_json(text, _Json)
            return _Json(text)
        except ValueError:
            if encoding == "json":
                raise
    return text


def page(records: Sequence[ConsumerRecord], form: str, max_bytes: int) -> tuple[Response, int]:
    """A response with as many of these records as possible, and their number.

    It ends before a record that does not have this format. If that is the first one, the error says
    so. As in a fetch, the first record may be larger than `max_bytes`.
    """
    of_key, of_value, of_header = FORMATS[form]
    rows: list[bytes] = []
    size_bytes = 1
    for record in records:
        place = {"topic": record.topic, "partition": record.partition, "offset": record.offset}
        try:
            row = place | {
                "key": _from_bytes(record.key, of_key),
                "value": _from_bytes(record.value, of_value),
                "timestamp": record.timestamp_ms,
                "headers": [
                    {"key": name, "value": _from_bytes(data, of_header)}
                    for name, data in record.headers
                ],
            }
        except ValueError as error:
            if rows:
                break
            raise HttpError(
                406,
                f"{record.topic}-{record.partition} at offset {record.offset} does not have the "
                f"format {form} ({error}); read it as binary, or continue from the next offset",
            ) from None
        encoded = _to_json(row).encode(errors="backslashreplace")
        size_bytes += len(encoded) + 1
        if rows and size_bytes > min(max_bytes, MAX_BODY_BYTES):
            break
        rows.append(encoded)
    media_type = "application/json" if form == "plain" else f"application/vnd.kafka.{form}.v2+json"
    if form == "text":  # Python's requests assumes Latin-1 for a type with this word
        media_type += "; charset=utf-8"
    return Response(b"[%b]" % b",".join(rows), media_type=media_type), len(rows)
