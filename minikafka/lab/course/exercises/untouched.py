"""Recognises an exercise that the reader has not begun, so that it can say "Your turn".

An attempt's *fingerprint* is a checksum of its cell and of its verdict. The verdict counts too,
because the answer may come from another cell, or from clicks in a widget. `make notebooks` writes
the fingerprints of the original notebooks to untouched.json. When an exercise changes, it moves
the old fingerprint to "earlier copies", for readers who have the latest release's notebook.
Empty that entry after each release.
"""

from __future__ import annotations

import json
import linecache
from pathlib import Path
from types import FrameType
from zlib import crc32

FILE = Path(__file__).with_suffix(".json")


def fingerprint_of(caller: FrameType, why: str) -> str:
    cell = "".join(linecache.getlines(caller.f_code.co_filename)).strip()
    return f"{crc32(ascii(cell + why).encode()):08x}"


def is_untouched(fingerprint: str) -> bool:
    return any(fingerprint in each.split() for each in json.loads(FILE.read_bytes()).values())
