"""A key or a value as the short text that pictures and printed tables show."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from decimal import Decimal
from unicodedata import category, normalize

from minikafka.support.escaping import escaped

MOST_CHARACTERS = 20
"""A longer key or value is shortened in the middle, because its end often tells it from others."""
LONGEST_QUOTE = 100

JSON_ESCAPES = re.compile(r"\\\\|((?:\\u(?!00[0-7])[0-9a-fA-F]{4})+)")
"""An escaped backslash, or letters outside ASCII as `json.dumps` writes them by default."""


def text_of(data: bytes | None) -> str | None:
    """A key or a value as short text. Bytes that are not text look like `0x00ff`."""
    if data is None:
        return None
    try:
        text = normalize("NFC", bytes(data).decode())
    except UnicodeDecodeError:
        text = "\0"
    ends = text[:MOST_CHARACTERS] + text[-MOST_CHARACTERS:]
    if any(category(each) == "Cc" and each not in "\t\r\n" for each in ends):
        text = f"0x{data.hex()}"
    return shortened(text)


def shortened(text: str) -> str:
    text = without_json_escapes(text)
    if len(text) > MOST_CHARACTERS and text.startswith("{"):
        text = _without_names(text)
    if len(text) > MOST_CHARACTERS:
        text = f"{text[: MOST_CHARACTERS - 7]}…{text[-6:]}"
    return escaped(text)


def clipped(text: str) -> str:
    """A client's own words, as a sentence can quote them."""
    return escaped(text if len(text) <= LONGEST_QUOTE else f"{text[: LONGEST_QUOTE - 1]}…")


def without_json_escapes(text: str) -> str:
    return JSON_ESCAPES.sub(_letters_of, text) if text.startswith(("{", "[", '"')) else text


def _letters_of(escapes: re.Match[str]) -> str:
    return str(json.loads(f'"{escapes[1]}"')) if escapes[1] else escapes[0]


def _without_names(text: str) -> str:
    """`{"who": "kim", "day": 2}` becomes `{kim, 2}`, because records usually share their names.

    An object without any text keeps its names, because they may be its data: `{"tea": 2}`.
    """
    try:
        fields = json.loads(text, parse_float=Decimal)
        values = list(_values_in(fields))
    except (ValueError, ArithmeticError, RecursionError):
        return text
    if not any(isinstance(each, str) for each in values):
        return text
    words = (str(each) if isinstance(each, str | Decimal) else json.dumps(each) for each in values)
    return f"{{{', '.join(words)}}}"


def _values_in(value: object) -> Iterator[object]:
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list):
        for each in value:
            yield from _values_in(each)
    else:
        yield value
