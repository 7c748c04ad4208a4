"""Notices that SQLite has given the id of a sent row to another row.

Without AUTOINCREMENT, a new row gets the largest id in its table plus one. An id therefore comes
back after the newest rows are deleted, but never while a row with a larger id exists. The offset
has *marks*, the ids and checksums of some sent rows, and a reading begins after the newest marked
row that is unchanged:

    sent     1 tea    2 jam    3 cake    4 milk
    now      1 tea    2 jam    3 soup               4 is gone and 3 differs, so read after 2

The distance between marks doubles with their age, so a million rows need about 20 of them. An
update cannot be told from a new row, so it can send rows again.

Differs: If SQLite may reuse ids, `mode=incrementing` goes back when the last row that it has sent
is deleted or changed. Confluent's connector only reads larger ids.
Not done: A reused id goes unnoticed if the last row that was sent is replaced by an identical one
between two polls. The rows before it are then taken to be unchanged too.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from zlib import crc32

import sqlalchemy as sa

Marks = list[tuple[int, int]]
"""The id and the checksum of each marked row, newest first."""

REUSING_TABLES = """SELECT it.name, min(key.name) AS id
    FROM sqlite_master it, pragma_table_info(it.name) key
    WHERE it.type = 'table' AND key.pk AND sql NOT LIKE '%autoincrement%' AND rootpage
    GROUP BY it.name HAVING group_concat(lower(key.type)) = 'integer'"""
"""The tables whose ids SQLite chooses without AUTOINCREMENT, and their keys."""
VIEWS = "SELECT name, sql FROM sqlite_master WHERE type = 'view'"
VOLATILE = re.compile(r"\b(now|current_(date|time|timestamp)|random(blob)?)\b|\(\s*\)|'%s'", re.I)
"""What lets a query's result change although its tables do not."""


def marked_columns(
    connection: sa.Connection, table: str, query: str, key: str, types: Sequence[str]
) -> list[int]:
    """The positions of the columns for a row's checksum, or none if SQLite cannot reuse `key`.

    A query or a view may reuse ids if it mentions a table that does.
    """
    keys = {row.name: row.id for row in connection.execute(sa.text(REUSING_TABLES))}
    views = {row.name: row.sql for row in connection.execute(sa.text(VIEWS))}
    if table and table not in views:
        return list(range(len(types))) if keys.get(table) == key else []
    texts = [views.pop(table, query)]
    for text in texts:
        texts += [views.pop(name) for name in list(views) if _mentions(text, name)]
    if not any(_mentions(text, name) for text in texts for name in keys):
        return []
    is_stable = not any(map(VOLATILE.search, texts))
    return [at for at, kind in enumerate(types) if kind or is_stable]  # an expression has no type


def _mentions(text: str, name: str) -> bool:
    return bool(re.search(rf"(?<!\w){re.escape(name)}(?!\w)", text, re.I))


def checksum(row: Sequence[object], columns: Sequence[int]) -> int:
    """NULLs do not count, so that a new column changes no row."""
    return crc32(ascii([(at, row[at]) for at in columns if row[at] is not None]).encode())


def with_mark(marks: Marks, id: int, row_checksum: int) -> Marks:
    """Add the newest mark, and keep only the oldest one within each doubling of the distance."""
    kept = {(id - mark[0]).bit_length(): mark for mark in marks}
    return list(({0: (id, row_checksum)} | kept).values())
