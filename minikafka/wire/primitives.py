"""What the code that compiler.py generates calls: varints, lengths, and errors."""

from __future__ import annotations

import codecs
from struct import Struct as Layout
from typing import NoReturn

from minikafka.wire.errors import MalformedFrame, UnsupportedVersion

MAX_LENGTH = 0x7FFF_FFFF
MAX_STRING_BYTES = 0x7FFF
LARGE_BYTES = 4096
"""Larger records are sent without copying. For smaller ones, a single send is faster."""


def uvarint(b: bytes | bytearray, p: int) -> tuple[int, int]:
    """Read an unsigned varint at `p`, low bits first. Returns the value and the next `p`."""
    value, shift = b[p], 7
    p += 1
    if value < 0x80:
        return value, p
    value &= 0x7F
    while True:
        byte = b[p]
        p += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            break
        shift += 7
        if shift > 28:
            raise MalformedFrame("a varint is longer than 5 bytes")
    if value > MAX_LENGTH:
        raise MalformedFrame(f"varint {value} needs more than 31 bits")
    return value, p


def uvarint_within(
    b: bytes | bytearray, p: int, low: int, high: int, label: str
) -> tuple[int, int]:
    """A compact length (length + 1; 0 is null) that must lie in low..high.

    Returns the length and the position of its last byte.
    """
    value, p = uvarint(b, p)
    if not low <= value <= high:
        refuse_length(label, value - 1)
    return value, p - 1


def skip_tags(b: bytes | bytearray, p: int, end: int) -> int:
    """Skip tagged fields that are unknown in this version."""
    count, p = uvarint(b, p)
    for _ in range(count):
        _, p = uvarint(b, p)
        size, p = uvarint(b, p)
        p += size
        if p > end:
            raise MalformedFrame(f"a tagged field of {size} bytes overruns the frame")
    return p


def replace_not_utf_8(error: UnicodeError) -> tuple[str, int]:
    """Decode text. Invalid bytes become U+FFFD, as in Java.

    That character takes three bytes, so the string may become too long for other messages and for
    metadata records. Such a string is rejected.
    """
    assert isinstance(error, UnicodeDecodeError)
    rest = error.object[error.start :].decode("utf-8", "replace")
    size = error.start + len(rest.encode())
    if size > MAX_STRING_BYTES:
        raise MalformedFrame(
            f"a string is not UTF-8, and has {size} bytes with U+FFFD in place of invalid bytes; "
            f"at most {MAX_STRING_BYTES} are allowed"
        )
    return rest, len(error.object)


NOT_UTF_8 = "minikafka.replace"
codecs.register_error(NOT_UTF_8, replace_not_utf_8)


def refuse_length(label: str, length: int) -> NoReturn:
    raise MalformedFrame(
        f"{label} must not be null" if length == -1 else f"{label} has length {length}"
    )


def refuse_count(label: str, count: int, left: int) -> NoReturn:
    raise MalformedFrame(f"{label} claims {count} elements, but only {max(left, 0)} bytes are left")


def refuse_tag(label: str, size: int) -> NoReturn:
    raise MalformedFrame(f"{label}: a tagged field does not match its size of {size} bytes")


def refuse_value(label: str, value: object, version: int) -> NoReturn:
    raise UnsupportedVersion(f"{label} = {value!r} cannot be encoded in version {version}")


class _Uvarints(dict[int, bytes]):
    """`UVARINT[n]` is n as an unsigned varint. One- and two-byte values are cached."""

    def __missing__(self, n: int) -> bytes:
        out, rest = bytearray(), n
        while rest > 0x7F:
            out.append(rest & 0x7F | 0x80)
            rest >>= 7
        out.append(rest)
        if len(out) <= 2:
            self[n] = bytes(out)
        return bytes(out)


class _StringLengths(_Uvarints):
    """Like `_Uvarints`, but for a string's length + 1, which has a limit."""

    def __missing__(self, n: int) -> bytes:
        if n > MAX_STRING_BYTES + 1:
            raise ValueError(f"a string of {n - 1} bytes exceeds the limit of {MAX_STRING_BYTES}")
        return super().__missing__(n)


UVARINT = _Uvarints()
STRING_LENGTH = _StringLengths()
SHORT = [bytes([length + 1]) for length in range(127)]
"""The one-byte compact lengths. A list is faster than the tables above."""


class Layouts(dict[int, Layout]):
    """`layouts[n]`: the layout of n consecutive numbers of one type.

    Only small ones are cached, because n comes from the peer.
    """

    def __init__(self, code: str) -> None:
        self.code = code

    def __missing__(self, n: int) -> Layout:
        layout = Layout(f">{n}{self.code}")
        if n < 64:
            self[n] = layout
        return layout
