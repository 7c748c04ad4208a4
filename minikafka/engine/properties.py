r"""Reads and writes Java `.properties` files, the format of Kafka's config files.

      # Comments are never continued, even if they end in a backslash: D:\kafka\
      num.partitions=3                          num.partitions: 3      num.partitions 3
      listeners=PLAINTEXT\://localhost\:9092    as Java itself writes a colon
      log.dirs=/data/gr\u00fcn                  /data/grün, in any file encoding
      listeners=PLAINTEXT://:9092,\
                EXTERNAL://:9094                one setting on two lines

See `java.util.Properties.load`. tests/engine/test_properties.py compares the two.

**Encodings.** A file is UTF-8, or UTF-16 with a byte-order mark. As in Kafka, its comments may be
in any encoding that includes ASCII.

The `javaproperties` package is not used, because it would make every broker import `ssl` and
`urllib.request` at startup.

Differs: a `.properties` file is read as UTF-8 or UTF-16. Kafka reads Latin-1, so a `grün` that was
saved as UTF-8 becomes `grÃ¼n` there. Both read `gr\u00fcn` correctly.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from minikafka.engine.config import ConfigError
from minikafka.support.text import decode

BLANKS = " \t\f"
END_OF_LINE = re.compile(r"\r\n|\r|\n")  # str.splitlines() also splits at form feeds, etc.
SETTING = re.compile(r"((?:[^\\=: \t\f]|\\.)*)[ \t\f]*[=:]?[ \t\f]*(.*)", re.DOTALL)
ESCAPE = re.compile(r"\\(?:u([0-9a-fA-F]{4})|(.))", re.DOTALL)
CONTROL = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}
SPECIAL_IN_KEY = re.compile(r"[^!-~]|[\\=:#!]")
SPECIAL_IN_VALUE = re.compile(r"[^ -~]|\\|^ ")
UNDECODED = re.compile(r"[\udc80-\udcff]")  # what "surrogateescape" makes of an invalid byte


def read_properties(source: str | bytes) -> dict[str, str]:
    """Parse a `.properties` file. If a key is repeated, the last value wins.

    Raises ConfigError with the line number.
    """
    try:
        text = decode(source, "surrogateescape") if isinstance(source, bytes) else source
    except ValueError as error:
        raise ConfigError(error) from None
    found: dict[str, str] = {}
    for number, line in _logical_lines(text.removeprefix("\ufeff")):
        if UNDECODED.search(line):
            raise ConfigError(
                f"line {number} is not UTF-8: save the file as UTF-8, or write characters outside "
                "ASCII as \\uXXXX"
            )
        match = SETTING.fullmatch(line)
        assert match is not None, line
        key, value = (_unescape(part, number) for part in match.groups())
        if not key:
            raise ConfigError(f"line {number} has no key")  # the line itself may hold a password
        found[key] = value
    return found


def properties_text(settings: Mapping[str, object]) -> str:
    """The text of a `.properties` file. It is ASCII, so that Kafka reads the same values."""
    return "".join(
        f"{SPECIAL_IN_KEY.sub(_escape, key)}={SPECIAL_IN_VALUE.sub(_escape, str(value))}\n"
        for key, value in settings.items()
    )


def _escape(character: re.Match[str]) -> str:
    if character[0] == "\\":
        return "\\\\"
    units = character[0].encode("utf-16-be", "surrogatepass").hex(" ", 2).split()
    return "".join(f"\\u{unit}" for unit in units)


def _logical_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield each setting as a single line, with its starting line number."""
    line, first = "", 0
    for number, part in enumerate(END_OF_LINE.split(text), 1):
        part = part.lstrip(BLANKS)
        if not line:
            if not part or part[0] in "#!":
                continue
            first = number
        backslashes = len(part) - len(part.rstrip("\\"))
        is_continued = backslashes % 2 == 1  # each pair is an escaped backslash
        line += part[:-1] if is_continued else part
        if line and not is_continued:
            yield first, line
            line = ""
    if line:
        yield first, line


def _unescape(text: str, number: int) -> str:
    if "\\" not in text:
        return text

    def meant(escape: re.Match[str]) -> str:
        code, character = escape.groups()
        if code is not None:
            return chr(int(code, 16))
        if character == "u":
            raise ConfigError(f"line {number}: \\u must be followed by four hexadecimal digits")
        return CONTROL.get(character, character)

    text = ESCAPE.sub(meant, text)
    try:  # Java writes a character beyond U+FFFF as a surrogate pair
        return text.encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise ConfigError(f"line {number}: a \\u escape is an unpaired surrogate") from None
