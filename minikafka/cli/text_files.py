"""Reads the lines of a text file saved by an editor or spreadsheet on any platform.

                                    bytes                  lines
    Unix, Windows, old Mac          a\\n  a\\r\\n  a\\r        a
    no newline at the end           a\\nb                   a, b
    an empty line                   a\\n\\nb                 a, (empty), b
    UTF-8 with a byte-order mark    ef bb bf 61            a
    UTF-16 with a byte-order mark   ff fe 61 00            a

Kafka's console producer handles the first three cases in the same way. But it stores a byte-order
mark as part of the first record, and turns UTF-16 into unreadable UTF-8.

Lines are returned in UTF-8. Invalid UTF-8 is returned unchanged, because the file does not say
which other encoding it uses.
"""

from __future__ import annotations

import io
import re
from collections.abc import Iterator
from typing import Any

import webencodings

QUOTED_FIELDS = re.compile(rb'"((?:[^"\\]|""|\\.)*+)"'), re.compile(rb'"((?:[^"]|"")*+)"')
"""A quotation mark inside one is doubled, as in CSV, or follows a backslash, as in JSON.

The second form is plain CSV, where a field may end in a backslash.
"""


def text_lines(file: Any, longest: int) -> Iterator[bytes]:
    """Yield lines without their line endings. A line over `longest` characters is truncated.

    `file` is a buffered binary file. Raises UnicodeDecodeError if the text is not in the encoding
    that its byte-order mark declares.
    """
    begin = file.peek(4)[:4]
    first, encoding = webencodings.decode(begin, "utf-8")
    if encoding is not webencodings.UTF8 and first == "\0":
        raise UnicodeDecodeError(encoding.name, begin, 2, 4, "UTF-32 is not supported")
    text = io.TextIOWrapper(file, encoding.name, "surrogateescape")
    mark = "\ufeff"  # only the first line can have one
    try:
        while line := text.readline(longest + 1 + len(mark)).removeprefix(mark):
            yield line.removesuffix("\n")[: longest + 1].encode(errors="surrogateescape")
            mark = ""
    finally:
        if not file.closed:
            text.detach()  # otherwise it closes the file


def binary_lines(file: Any, longest: int) -> Iterator[bytes]:
    """Yield the bytes between newlines unchanged. A line over `longest` bytes is truncated."""
    while line := file.readline(longest + 1):
        yield line.removesuffix(b"\n")


def is_text(line: bytes) -> bool:
    """Whether a line is UTF-8 text. Zero bytes suggest UTF-16 without a byte-order mark."""
    try:
        line.decode()
    except UnicodeDecodeError:
        return False
    return b"\0" not in line


def split_quoted_key(line: bytes, separator: bytes) -> tuple[bytes, bytes] | None:
    """The key and the value, if the key is in quotes because it contains the separator."""
    for form in QUOTED_FIELDS:
        found = form.match(line)
        if found and separator in found[1] and line.startswith(separator, found.end()):
            return found[1].replace(b'""', b'"'), line[found.end() + len(separator) :]
    return None


def has_quoted_field(line: bytes, separator: bytes) -> bool:
    """Whether the key or the value looks like a quoted CSV field from a spreadsheet.

    A value such as "tea" is more likely JSON. CSV quotes a value only if it has to: when the value
    contains the separator or a quote, which is then doubled, or continues on the next line.
    """
    key, value = split_quoted_key(line, separator) or line.partition(separator)[::2]
    return (key.startswith(b'"') and separator not in key) or (
        value.startswith(b'"')
        and (separator in value or b'""' in value[1:-1] or value.count(b'"') == 1)
    )
