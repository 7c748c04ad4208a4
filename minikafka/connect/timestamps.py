"""Times as text, in the patterns of Java's `SimpleDateFormat`, for `TimestampConverter`.

    >>> Pattern("yyyy-MM-dd'T'HH:mmXXX").parse("2024-01-02T09:00+09:00")
    datetime.datetime(2024, 1, 2, 0, 0)

A *moment* is a datetime in UTC, without a zone, in whole milliseconds.

Differs: Kafka's `TimestampConverter` reads month 13 as January of the next year, and the fraction
.123456 as 123 seconds. Such a text is a bad record here, and so is a year before 1583, where Java
changes the calendar.
Not done: in `TimestampConverter`'s patterns, letters other than `yMdHhmsSEaXZz`, names in languages
other than English, and reading years with two digits or the names of zones other than UTC and GMT.
"""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, time, timedelta

from minikafka.connect.converters import EPOCH
from minikafka.connect.schema import DataError
from minikafka.engine.config import ConfigError

LETTERS = "yMdHhmsSEaXZz"
FIRST_YEAR = 1583
NAMES = {
    "M": (
        "January", "February", "March", "April", "May", "June", "July", "August", "September",
        "October", "November", "December",
    ),
    "E": ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"),
    "a": ("AM", "PM"),
}  # fmt: skip
ZONES = {
    "X": ("Z", r"Z|[+-]\d\d"),
    "XX": ("Z", r"Z|[+-]\d{4}"),
    "XXX": ("Z", r"Z|[+-]\d\d:\d\d"),
    "Z": ("+0000", r"(?:UTC|GMT)(?![+-])|[+-]\d{4}"),
    "z": ("UTC", r"(?:UTC|GMT)(?![+-])|[+-]\d{4}"),
}
"""How UTC is written, and what can be read."""


def moment_of(value: date | time) -> datetime:
    """A time of day lies in the first day of 1970, as in Kafka."""
    if isinstance(value, time):
        value = datetime.combine(EPOCH, value)
    elif not isinstance(value, datetime):
        value = datetime.combine(value, time())
    value = value.astimezone(UTC) if value.tzinfo else value
    return value.replace(tzinfo=None, microsecond=value.microsecond // 1000 * 1000)


class Pattern:
    """A pattern is a list of parts. Each is a field, such as `yyyy`, or a literal text."""

    def __init__(self, pattern: str) -> None:
        self._pattern = pattern
        self._parts: list[tuple[str, str]] = []  # (field, "") or ("", literal)
        for found in re.finditer(r"(?s)''|'((?:[^']|'')+)'|([a-zA-Z])\2*|.", pattern):
            part = "Z" if set(found[0]) == {"Z"} else "z" if found[0] in ("zz", "zzz") else found[0]
            if part == "'" or (found[2] and part not in ZONES and part[0] not in LETTERS[:-3]):
                raise ConfigError(f"format: {part} is not supported, only the letters {LETTERS}")
            literal = (found[1] or part).replace("''", "'")
            self._parts.append((part, "") if found[2] else ("", literal))
        following = [field for field, _ in self._parts[1:]] + [""]
        self._expression = re.compile(
            "".join(map(_expression, self._parts, following, strict=False)), flags=re.ASCII
        )

    def format(self, moment: datetime) -> str:
        _require_gregorian(moment)
        numbers = dict(zip("yMdHms", moment.timetuple(), strict=False))
        numbers |= {"S": moment.microsecond // 1000, "h": moment.hour % 12 or 12}
        numbers |= {"E": moment.isoweekday(), "a": moment.hour // 12 + 1}

        def text(field: str) -> str:
            if field in ZONES:
                return ZONES[field][0]
            number = numbers[field[0]]
            if _is_number(field):
                return str(number % 100 if field == "yy" else number).zfill(len(field))
            return NAMES[field[0]][number - 1][: 3 if len(field) < 4 else None]

        return "".join(literal or text(field) for field, literal in self._parts)

    def parse(self, text: str) -> datetime:
        """As in Java, text after the last part is ignored."""
        if not (found := self._expression.match(text)):
            raise DataError(f"the time does not match the format {self._pattern}")
        numbers, east = {"y": 1970, "M": 1, "d": 1, "m": 0, "s": 0, "S": 0, "a": 1}, timedelta()
        fields = [field for field, _ in self._parts if field]
        for field, part in zip(fields, found.groups(), strict=True):
            if field in ZONES and part[0] in "+-":
                east = datetime.strptime(part.ljust(5, "0"), "%z").utcoffset() or timedelta()
            elif field not in ZONES:
                starts = [each[:3].lower() for each in NAMES.get(field[0], ())]
                is_number = _is_number(field)
                numbers[field[0]] = int(part) if is_number else starts.index(part[:3].lower()) + 1
        if numbers["S"] > 999 or numbers.get("h", 0) > 12:
            raise DataError("the time has more than 999 milliseconds (S) or 12 hours (h)")
        hour = numbers.get("H", numbers.get("h", 0) % 12 + 12 * (numbers["a"] - 1))
        day = date(numbers["y"], numbers["M"], numbers["d"])
        if numbers.get("E", day.isoweekday()) != day.isoweekday():
            raise DataError("the day of the week does not agree with the date")
        moment = datetime.combine(day, time(hour, numbers["m"], numbers["s"], numbers["S"] * 1000))
        _require_gregorian(moment)
        return moment - east


def _is_number(field: str) -> bool:
    return field in ("M", "MM") or field[:1] in set("ydHhmsS")


def _expression(part: tuple[str, str], following: str) -> str:
    field, literal = part
    if literal:
        return re.escape(literal)
    if field in ZONES:
        return f"({ZONES[field][1]})"
    if _is_number(field):  # the width counts only if another number follows at once
        return rf"(\d{{{len(field)}}})" if _is_number(following) else r"(\d++)"
    return "((?i:" + "|".join(f"{each}|{each[:3]}" for each in NAMES[field[0]]) + "))"


def _require_gregorian(moment: datetime) -> None:
    if moment.year < FIRST_YEAR:
        raise DataError(f"the year {moment.year} is before {FIRST_YEAR}")
