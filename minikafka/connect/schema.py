"""Connect's data model. It lets any source feed any sink, whatever the format in the topic.

A value is a plain Python value. Its `Schema` is optional, and says what Python cannot: the width of
an integer, the scale of a decimal, and the type of a None.

    type                  value       name (a logical type)   value
    int8 … int64          int         DECIMAL,                Decimal
    float, double         float         VARIABLE_DECIMAL
    boolean               bool        DATE                    date
    string                str         TIME, MICRO_TIME        time
    bytes                 bytes       TIMESTAMP,              datetime in UTC, without a zone
    array                 list          MICRO_TIMESTAMP
    map, struct           dict        ZONED_TIMESTAMP         datetime with a zone

Kafka's own Time and Timestamp hold milliseconds, so microseconds use Debezium's names.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

DECIMAL = "org.apache.kafka.connect.data.Decimal"
DATE = "org.apache.kafka.connect.data.Date"
TIME = "org.apache.kafka.connect.data.Time"
TIMESTAMP = "org.apache.kafka.connect.data.Timestamp"
VARIABLE_DECIMAL = "io.debezium.data.VariableScaleDecimal"
DEBEZIUM_DATE = "io.debezium.time.Date"
DEBEZIUM_TIME = "io.debezium.time.Time"
DEBEZIUM_TIMESTAMP = "io.debezium.time.Timestamp"
MICRO_TIME = "io.debezium.time.MicroTime"
MICRO_TIMESTAMP = "io.debezium.time.MicroTimestamp"
ZONED_TIMESTAMP = "io.debezium.time.ZonedTimestamp"


class DataError(ValueError):
    """One record cannot be converted or stored. `errors.tolerance` decides what happens next."""


class Schema(NamedTuple):
    """The type of a value. `type` is the name that JsonConverter writes.

        order = Schema("struct", fields=(("id", Schema("int64", optional=False)),))

    A `Record` carries one for its key and one for its value. Both may be None.
    """

    type: str
    optional: bool = True
    name: str | None = None
    fields: tuple[tuple[str, Schema], ...] = ()
    """Of a struct."""
    items: Schema | None = None
    """Of an array, and the values of a map."""
    keys: Schema | None = None
    """Of a map."""
    parameters: tuple[tuple[str, str], ...] = ()
    """A decimal has its `scale` here."""
    version: int | None = None
    default: Any = None


def per_schema[T](function: Callable[[Schema], T]) -> Callable[[Schema], T]:
    """Cache a function by its argument's identity, because a hash would visit every field."""
    cache: dict[int, tuple[Schema, T]] = {}  # it holds the schema, so the id is not reused

    def cached(schema: Schema) -> T:
        if (found := cache.get(id(schema))) is None:
            if len(cache) >= 1_000:
                cache.clear()
            found = cache[id(schema)] = schema, function(schema)
        return found[1]

    return cached
