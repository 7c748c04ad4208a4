"""The conversions of the transform `Cast`. They follow Java's rules, which can lose digits.

    300 → int8 is 44           1.9 → int32 is 1           0.5 → boolean is false
    "300" → int8 is an error   1e7 → string is "1.0E7"    "yes" → boolean is false

A time is cast as the number that its schema stores. See Kafka's `Cast`.
"""

from __future__ import annotations

from base64 import b64encode
from datetime import timedelta
from decimal import Decimal
from math import isnan
from typing import Any

from minikafka.connect import schema as names
from minikafka.connect.converters import EPOCH, TIMES, float32, parse_json, shortest_float32
from minikafka.connect.schema import DataError, Schema
from minikafka.connect.timestamps import moment_of
from minikafka.engine.config import BLANKS, JAVA_DOUBLE, text_of, whole

TYPES = {
    **{name: name for name in ("int8", "int16", "int32", "int64", "boolean", "string")},
    "float32": "float",
    "float64": "double",
}
"""The types in `spec`, and their names in a `Schema`."""


def cast(value: Any, schema: Schema | None, target: str) -> Any:
    """`target` is the type of a `Schema`. Raises DataError."""
    if value is None:
        return None
    if isinstance(value, dict | list) or (schema is not None and schema.type == "struct"):
        raise DataError("a struct, a map or an array cannot be cast")
    if schema is None:
        value = float(value) if isinstance(value, Decimal) else value  # JSON's numbers are doubles
    elif target == "string" and schema.name in (names.DATE, names.TIME, names.TIMESTAMP):
        return _time_as_text(value)
    elif schema.name in TIMES:
        value = parse_json(TIMES[schema.name][0](value))
    elif schema.type in ("float", "double"):
        value = float32(value) if schema.type == "float" and target != "string" else float(value)
    if target == "string":
        return b64encode(value).decode() if isinstance(value, bytes) else text_of(value)
    if isinstance(value, bytes):
        raise DataError("bytes can only be cast to a string")
    if target == "boolean":
        return value.lower() == "true" if isinstance(value, str) else _integer(value, 64) != 0
    if target.startswith("int"):
        return _integer(value, int(target[3:]))
    if isinstance(value, str):
        if not JAVA_DOUBLE.fullmatch(value := value.strip(BLANKS)):
            raise DataError("the text is not a number")
        value = value.rstrip("dDfF")
    return float(value) if target == "double" else shortest_float32(float(value))


def _integer(value: str | float | Decimal, bits: int) -> int:
    end = 1 << bits - 1
    if isinstance(value, str):
        if (number := whole(value)) is None or not -end <= number < end:
            raise DataError(f"the text is not a whole number that fits into int{bits}")
        return number
    if isinstance(value, float):  # Java limits it to an int or a long, and then drops the high bits
        limit = 1 << max(bits, 32) - 1
        value = 0 if isnan(value) else max(-limit, min(value, limit - 1))
    return (int(value) + end) % (2 * end) - end


def _time_as_text(value: Any) -> str:
    """Kafka chooses the layout by the value, not by its type (`Values.dateFormatFor`)."""
    moment = moment_of(value)
    day, clock = moment.isoformat(timespec="milliseconds").split("T")
    if moment < EPOCH + timedelta(days=1):
        return f"{clock}Z"
    return day if clock == "00:00:00.000" else f"{day}T{clock}Z"
