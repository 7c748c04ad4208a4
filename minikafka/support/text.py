"""Turns the bytes of a file that a person has saved into text.

A file is UTF-8, unless a byte-order mark says that it is UTF-16, as PowerShell's output does. No
other encoding is guessed. Line endings are left as they are.
"""

from pathlib import Path

import webencodings


def read_text(path: Path) -> str:
    """The text of a file. Raises OSError, or a ValueError that names the file and the cause."""
    try:
        return decode(path.read_bytes())
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None


def decode(data: bytes, errors: str = "strict") -> str:
    """The text without its byte-order mark. Raises ValueError with the cause."""
    try:
        text: str = webencodings.decode(data, "utf-8", errors)[0]
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise ValueError(
            f"line {line} is not valid {error.encoding.upper()}; save the file as UTF-8"
        ) from None
    if "\0" in text:
        raise ValueError(
            "the text has NUL characters, like UTF-16 without a byte-order mark; save it as UTF-8"
        )
    return text
