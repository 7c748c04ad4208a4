"""A position in a partition, for `consume --from` and `groups reset --to`.

    beginning               the first record in the log
    end                     after the last one
    1200                    an offset
    @1766145600000          the first record at that time (milliseconds since 1970) or later
    @2025-12-19T12:00       the same time; UTC unless it names another zone, as in @…T13:00+01:00
    +10, -10                ten records after or before the committed offset (`reset` only)

Kafka's terms for the first two, `earliest` and `latest`, also work.

A number after @ that looks like a time in another unit is rejected. As milliseconds, it would mean
1970 or the distant future, so a group would read everything again or skip everything.
"""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, NamedTuple

import click

if TYPE_CHECKING:
    from minikafka.engine.client.arguments import TopicPartition
    from minikafka.engine.consumer.consumer import Consumer

WORDS = {"beginning": "beginning", "earliest": "beginning", "end": "end", "latest": "end"}

LIKELY_MS = range(3 * 10**11, 10**13)
"""The years 1979 to 2286. Times in other units, and dates such as 202612312359, are outside."""
UNITS_NS = {"seconds": 10**9, "microseconds": 10**3, "nanoseconds": 1}


class Position(NamedTuple):
    """`kind` is "beginning", "end", "offset", "time" (in ms) or "distance"."""

    kind: str
    number: int = 0

    def of(self, consumer: Consumer, partitions: list[TopicPartition]) -> dict[TopicPartition, int]:
        """Resolve this position to an offset in each partition. Distances need a group instead."""
        match self.kind:
            case "beginning":
                return consumer.beginning_offsets(partitions)
            case "end":
                return consumer.end_offsets(partitions)
            case "time":
                found = consumer.offsets_for_times(dict.fromkeys(partitions, self.number))
                later = {tp: record.offset for tp, record in found.items() if record is not None}
                return consumer.end_offsets([tp for tp in partitions if tp not in later]) | later
        assert self.kind == "offset", self
        return dict.fromkeys(partitions, self.number)


BEGINNING = Position("beginning")


class PositionType(click.ParamType[Position]):
    """Parses a position. With `has_distance`, it also accepts relative positions."""

    name = "position"

    def __init__(self, has_distance: bool = False) -> None:
        self.has_distance = has_distance

    def convert(self, value: Any, param: Any, ctx: Any) -> Position:
        if isinstance(value, Position):
            return value
        if value in WORDS:
            return Position(WORDS[value])
        if value.isdecimal():
            return Position("offset", int(value))
        if value.startswith("@"):
            return Position("time", self.milliseconds(value[1:], param, ctx))
        if not (self.has_distance and value[:1] in ("+", "-") and value[1:].isdecimal()):
            distance = ", a distance such as -10" if self.has_distance else ""
            self.fail(f"{value!r} is not beginning, end, an offset{distance} or @ and a time")
        return Position("distance", int(value))

    def milliseconds(self, text: str, param: Any, ctx: Any) -> int:
        if text.isdecimal():
            number = int(text)
            if number in LIKELY_MS or number <= 1000:  # @0 is the beginning of time
                return number
            hint = "write other times as dates, such as @1970-01-01T00:00:05"
            for unit, unit_ns in UNITS_NS.items():
                if (ms := number * unit_ns // 10**6) in LIKELY_MS:
                    hint = f"if it is in {unit}, use @{ms}"
            self.fail(f"@{text} is not a likely time in milliseconds since 1970; {hint}")
        try:
            time = datetime.fromisoformat(text)
        except ValueError:
            example = "2026-12-31T23:59 or milliseconds since 1970"
            self.fail(f"{text!r} is not a valid time; use {example}", param, ctx)
        if time.tzinfo is None:
            time = time.replace(tzinfo=UTC)
        return round(time.timestamp() * 1000)
