"""Turns a record's key or value into the short text that pictures and printed tables show."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from decimal import Decimal
from unicodedata import category, normalize

from minikafka.support.escaping import escaped

MOST_CHARACTERS = 20
"""The length above which a key or a value is shortened."""
LONGEST_QUOTE = 100  # characters

JSON_ESCAPES = re.compile(r"\\\\|((?:\\u(?!00[0-7])[0-9a-fA-F]{4})+)")
"""Matches an escaped backslash, or the escapes that `json.dumps` writes for non-ASCII letters."""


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
    """A text made printable, with its middle cut out if it is longer than MOST_CHARACTERS.

    The end stays, because values often differ there. A long JSON object may first lose its field
    names.
    """
    text = without_json_escapes(text)
    if len(text) > MOST_CHARACTERS and text.startswith("{"):
        text = _without_names(text)
    if len(text) > MOST_CHARACTERS:
        text = f"{text[: MOST_CHARACTERS - 7]}…{text[-6:]}"
    return escaped(text)


def clipped(text: str) -> str:
    """A text from a client, made printable and cut at LONGEST_QUOTE, for use in a sentence."""
    return escaped(text if len(text) <= LONGEST_QUOTE else f"{text[: LONGEST_QUOTE - 1]}…")


def without_json_escapes(text: str) -> str:
    return JSON_ESCAPES.sub(_letters_of, text) if text.startswith(("{", "[", '"')) else text


def _letters_of(escapes: re.Match[str]) -> str:
    return str(json.loads(f'"{escapes[1]}"')) if escapes[1] else escapes[0]


def _without_names(text: str) -> str:
    """A JSON object without its field names: `{"who": "kim", "day": 2}` becomes `{kim, 2}`.

    Records usually share their names. But an object without any string value keeps them, because
    they may be its data: `{"tea": 2}`.
    """
    try:
        fields = json.loads(text, parse_float=Decimal)
        values = list(_values_in(fields))
    except ValueError, ArithmeticError, RecursionError:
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
