"""Proves that a table has exactly the keys that its records add up to.

The catalog shows that a partition was dropped, but not whether it was empty. It shows that a key
was rewritten, but not whether its values have stayed. So the task keeps one number for each table,
the sum of the hashes of its keys:

    a copy reads 1 and 2      insert 3       delete 1       in doubt, ask the table
    h(1) + h(2)               + h(3)         - h(1)         is its sum h(2) + h(3) too?

If the two agree, no row has left the table unseen, and a new copy can mend anything else. All rows
of a table without a key have the same hash, so its sum only counts them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from hashlib import sha256
from typing import Any

from psycopg.sql import SQL, Identifier

MODULUS = 1 << 48
"""A sum is part of an offset, and any reader of JSON keeps a number of this size."""
SUM = """coalesce(sum(('x' || left(encode(sha256(convert_to(concat_ws(chr(31), {}), 'utf8')),
    'hex'), 12))::bit(48)::bigint), 0)"""


def hash_of(key: Iterable[str | None]) -> int:
    """The hash of a key's columns, which are PostgreSQL's text."""
    text = "\x1f".join(["", *(each for each in key if each is not None)])
    return int.from_bytes(sha256(text.encode()).digest()[:6])


def sum_in_sql(keys: Sequence[str]) -> Any:
    """The expression that adds up `hash_of` for all rows."""
    return SQL(SUM).format(SQL(", ").join([SQL("''"), *map(Identifier, keys)]))


class Sums:
    """Sums by `schema.table`. Each begins with a snapshot, and follows the commits after it."""

    def __init__(self, stored: Mapping[str, Sequence[int]]) -> None:
        self.sent = {title: (lsn, total) for title, (lsn, total) in stored.items()}
        """The position of the snapshot, and the sum of the keys that the topic has."""
        self.found: dict[str, tuple[int, int]] = {}
        """The same from a newer snapshot, for a table in doubt."""

    def start(self, title: str) -> int:
        """The position at which a table's sum began, or 0 if it has none."""
        return self.sent[title][0] if title in self.sent else 0

    def add(self, title: str, lsn: int, change: int | None) -> None:
        """Apply a change of the commit at `lsn`. None is a TRUNCATE."""
        for sums in self.sent, self.found:
            if title in sums and lsn >= sums[title][0]:
                start, total = sums[title]
                sums[title] = start, 0 if change is None else (total + change) % MODULUS

    def surplus(self, title: str) -> int:
        """The table's sum minus the topic's, once the log was read up to the newer snapshot."""
        return (self.found.pop(title)[1] - self.sent[title][1]) % MODULUS
