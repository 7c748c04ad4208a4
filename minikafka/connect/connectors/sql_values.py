"""A value as the sink hands it to the database, or the reason why the column would change it.

    value                    column                         the database alone would store
    "12345678901234567.89"   DECIMAL(20,2) in SQLite        12345678901234568
    1.239                    numeric(9,2) in PostgreSQL     1.24
    "2024-01-02 03:04"       date in PostgreSQL             2024-01-02

Neither database reports such a change, so the sink refuses these records itself. PostgreSQL gets
values as text, so it parses them for the column's type, and refuses 1.5 for an integer. SQLite
gets numbers as numbers, because it reads text through a float.

A fraction that is too long for a column of floats, or for the seconds of a time, is a bad record
too. So are the integer 16777217 for a `real`, and "007" for an integer.

The noise of binary arithmetic is rounded away, up to a ten-thousandth of the column's last place.
So `0.1 + 0.2` and `26.0 - 25.71` fit `numeric(9,2)`.

Differs: our JDBC sink refuses a value that its column cannot hold. Confluent's lets the database
round and cut any value. It stores dates and times in SQLite as the driver's numbers, where ours
stores ISO 8601 text. It also shifts a date or a time of day by `db.timezone`, which applies only to
timestamps here.
"""

from __future__ import annotations

import re
from array import array
from contextlib import suppress
from datetime import UTC, date, datetime, time, tzinfo
from decimal import Decimal
from functools import lru_cache
from math import isclose, isfinite
from typing import Any

from minikafka.connect.connectors.columns import instant
from minikafka.connect.converters import json_text
from minikafka.connect.schema import DataError

NUMBER = re.compile(r"\s*[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?\s*", re.ASCII | re.IGNORECASE)
PADDED = re.compile(r"\s*[+-]?0\d")
"""Such text is a code, like "007", and would lose its zeros as a number."""
ZONE = re.compile(r":[\d.]+\s*([+-]\d|(?!bc|ad|am|pm)[a-z])", re.IGNORECASE)
IN_UTC = re.compile(r"(:[\d.]+)\s*(Z|UTC|GMT|\+00(:?00)?)$")
NO_TIME = re.compile(r"[+-]\d\d:\d\d$|\b12(:00)+ ?AM", re.IGNORECASE)
"""In a date, an offset or the American way to write midnight is no time of day."""
INTEGERS = "smallint", "integer", "bigint"
NOISE = 1e-4
"""A float that is this share of a column's last place away from a round number counts as it."""


def parameter(value: Any, declared: str, zone: tzinfo, is_sqlite: bool) -> Any:
    """What to bind for a column of the type `declared`. Raises DataError if it would change."""
    kind, sizes = _parts(declared)
    if value is None or (isinstance(value, bytes) and (is_sqlite or kind == "bytea")):
        return value
    if isinstance(value, list) and kind.endswith("[]") and not is_sqlite:
        item = declared.removesuffix("[]")
        return [
            parameter(each, declared if type(each) is list else item, zone, False) for each in value
        ]
    try:
        value = _simple(value, kind, zone, is_sqlite)
        if is_sqlite:
            return _for_sqlite(value, declared)
        if isinstance(value, float) and value.is_integer() and kind in INTEGERS:
            value = int(value)
        text = value if isinstance(value, str) else json_text(value).strip('"')
        items = re.findall(r'[^{},"]+', text) if kind.endswith("[]") else [text]
        # Some writers of JSON print each float with 17 digits, which then arrives as a decimal.
        is_printed = isinstance(value, Decimal) and text == f"{float(value):.17g}"
        if (isinstance(value, float) or (is_printed and "." in text)) and isfinite(value):
            items = [_without_noise(float(value), _scale(kind, sizes)) or text]
        if isinstance(value, bytes) or not all(_fits(it, kind, sizes) for it in items):
            raise ArithmeticError
        return text
    except ArithmeticError:
        name = "SQLite" if is_sqlite else "PostgreSQL"
        why = f"{name} would round, cut or change a value in a column of type {declared}"
        raise DataError(f"{why}; use a wider type if there is one, TEXT, or a transform") from None


@lru_cache(maxsize=256)
def _parts(declared: str) -> tuple[str, list[int]]:
    """`time(3) with time zone` has the kind `time with time zone`, and the sizes [3]."""
    return re.sub(r"\(.*\)", "", declared), [int(n) for n in re.findall(r"-?\d+", declared)]


def _scale(word: str, sizes: list[int]) -> int | None:
    """The decimal places of an exact type, if they are limited."""
    if word == "numeric" and sizes:
        return [*sizes, 0][1]
    return 2 if word == "money" else None


def _without_noise(value: float, scale: int | None) -> str | None:
    """The number that a result of binary arithmetic stands for, if there is an obvious one.

    The noise of 0.1 + 0.2 is small beside the result. That of 26.0 - 25.71 comes from the larger
    operands, so it is small only beside the column's last place.
    """
    short = float(f"{value:.12g}")
    if scale is not None:
        error = abs(value - round(value, scale))
        # 0.30000000001 was written like that. A difference is off by at most its lowest bit.
        is_written = short == value and error > 1 / value.as_integer_ratio()[1]
        if error <= NOISE * 10.0**-scale and not is_written:
            return repr(round(value, scale))
    return repr(short) if isclose(short, value, rel_tol=1e-15) else None


def _simple(value: Any, kind: str, zone: tzinfo, is_sqlite: bool) -> Any:
    """Times and nested values become text."""
    has_zone = kind in ("timestamptz", "timestamp with time zone")
    # PostgreSQL would ignore an offset for a column without a zone. SQLite's session has no zone.
    needs_zone = has_zone and zone is not UTC if is_sqlite else kind.startswith("timestamp witho")
    if isinstance(value, str) and needs_zone and _has_more_places(value, 6):
        return value  # Python would cut the fraction
    if isinstance(value, str) and needs_zone:
        with suppress(ValueError):
            moment = datetime.fromisoformat(value)
            if is_sqlite or moment.tzinfo:
                value = instant(moment, zone)
    match value:
        case str() if kind.startswith("time ") and re.fullmatch(r"\d{6}", value):
            return f"{value[:2]}:{value[2:4]}:{value[4:]}"  # as a number, it might count seconds
        case str() if zone is UTC and kind.endswith("without time zone") and not is_sqlite:
            return IN_UTC.sub(r"\1", value)
        case datetime():
            is_local = "timestamp" in kind or kind == "date"
            if has_zone or (value.tzinfo and (is_sqlite or not is_local)):
                return str(instant(value, UTC))
            return str(instant(value, UTC).astimezone(zone).replace(tzinfo=None))
        case date() | time():
            return str(value)
        case dict() | list():
            return json_text(value)
    return value


def _has_more_places(text: str, places: int) -> bool:
    """Whether a time's seconds have more decimal places than this."""
    return re.search(rf"\d\d[.,]\d{{{places}}}0*[1-9]", text) is not None


def _fits(text: str, kind: str, sizes: list[int]) -> bool:
    """Whether PostgreSQL stores this text as it is, or raises."""
    word = kind.removesuffix("[]").partition(" ")[0]
    text = re.sub("[$,]", "", text) if word == "money" else text
    if word in (*INTEGERS, "numeric", "money", "real", "double") and NUMBER.fullmatch(text):
        number = Decimal(text)
        digits = "".join(map(str, number.as_tuple().digits)).rstrip("0")
        if word in ("real", "double"):
            nearest = array("f" if word == "real" else "d", [float(text)])[0]
            is_kept = _is_printed(nearest, number) or text == repr(nearest)
        else:
            scale = _scale(word, sizes)
            is_kept = scale is None or not digits or len(digits) - 1 - number.adjusted() <= scale
        return is_kept and not PADDED.match(text)
    if word in ("date", "time", "timestamp", "interval"):
        clock = NO_TIME.sub("", text)
        if word != "date" and _has_more_places(text, [*sizes, 6][0]):
            return False
        is_cut = word == "date" and bool(re.search(r"[1-9]\d?:|[:T][\d.]*[1-9]", clock))
        is_cut |= word == "time" and bool(re.search(r"\d[-/]\d+[-/]\d", text))
        is_cut |= "without time zone" in kind and bool(ZONE.search(text))
        # It would read 20100, which counts days since 1970, as the 100th day of 2020. A date
        # such as 20240102 is too large for that.
        is_count = NUMBER.fullmatch(text) and (word == "time" or not re.fullmatch(r"\d{8}", text))
        return not is_cut and (word == "interval" or not is_count)
    if word == "character" and sizes:  # it cuts spaces, which only `character varying` counts
        return len(text) <= sizes[0] or "varying" not in kind
    return word != "name" or len(text.encode()) <= 63


def _is_printed(stored: float, number: Decimal) -> bool:
    """Whether the float gives this number back, if it is printed with as many digits."""
    digits = "".join(map(str, number.as_tuple().digits)).rstrip("0")
    return Decimal(f"{stored:.{len(digits)}g}") == number


def _for_sqlite(value: Any, declared: str) -> Any:
    """Follows "Determination Of Column Affinity" in SQLite's "Datatypes In SQLite"."""
    is_text = "int" not in declared and re.search("char|clob|text", declared)
    is_untyped = "int" not in declared and (not declared or "blob" in declared)
    is_real = "int" not in declared and re.search("real|floa|doub", declared)
    if isinstance(value, float):  # SQLite would store NaN as NULL, and print only 15 digits
        return json_text(value).strip('"') if is_text or value != value else value
    if isinstance(value, int) and -(1 << 63) <= value < 1 << 63 and not is_real:
        return value
    text = str(int(value) if isinstance(value, bool) else value)
    if is_text or is_untyped or not NUMBER.fullmatch(text):
        return text
    number = Decimal(text)
    is_whole = not is_real and -(1 << 63) <= number < 1 << 63 and number == int(number)
    stored = int(number) if is_whole else float(text)
    if isinstance(value, str) and not re.search("dec|num|real|floa|doub|money", declared):
        if str(stored) != text:  # a column of type INTEGER or STRING turns "1e3" into 1000
            raise ArithmeticError
        return text
    if PADDED.match(text):
        raise ArithmeticError
    is_printed = is_real and "." in text and _is_printed(stored, number)
    if number not in (stored, Decimal(str(stored))) and not is_printed:
        raise ArithmeticError
    return stored
