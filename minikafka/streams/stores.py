"""A task's state, and the changelog that can rebuild it.

    operator ─► Store ─► rows in memory or in SQLite
                  └────► at each commit, the changed rows go to the changelog topic

Tables, windows, sessions and joins all use this one kind of store. A row's id is a key and two
numbers, such as a window's start. A row may be *due* at some stream time, when the store hands it
back to its operator and forgets it. That keeps the state of windows and joins bounded.

A store's stream time is committed with the input offsets. The tombstone of a due row is written
only after that commit, so that input which is read again still finds the row.

Differs: Kafka Streams writes no tombstones for expired windows, and forgets the stream time of an
operator when it restarts. Its stores use RocksDB, which it wipes after a crash with exactly-once.
"""

from __future__ import annotations

import sqlite3
from bisect import bisect_left, insort
from collections.abc import Iterator
from heapq import heappop, heappush
from math import inf
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

from minikafka.engine.consumer.records import ConsumerRecord
from minikafka.streams.serdes import SCALARS, Codec
from minikafka.streams.topology import StoreSpec, StreamsError

Id = tuple[str, int, int]
"""The key as text, and two numbers."""
Row = tuple[Any, int, int | None]
"""The value, its timestamp, and the time when it is due. A value that could be changed in place is
held as bytes, so an operator always works on a copy."""
Found = tuple[Id, Any, int]
"""A row's id, value and timestamp."""

LAST = (1 << 63) - 1


class Checkpoint(NamedTuple):
    """The rows match the changelog with this topic id up to `offset`."""

    topic_id: str = ""
    offset: int = 0
    saved_ms: float = 0


class MemoryRows:
    """Rows in a dict. After a failure they are restored from the start."""

    checkpoint = Checkpoint()

    def __init__(self, spec: StoreSpec) -> None:
        self._rows: dict[Id, Row] = {}
        self._by_key: dict[str, list[Id]] | None = {} if spec.has_ranges else None
        self._due: list[tuple[int, int, str, int]] = []  # a heap; it keeps outdated items
        self.get = self._rows.get

    def put(self, id: Id, row: Row) -> None:
        old = self._rows.get(id)
        self._rows[id] = row
        if row[2] is not None and (old is None or old[2] != row[2]):
            heappush(self._due, (row[2], id[2], id[0], id[1]))
        if old is None and self._by_key is not None:
            insort(self._by_key.setdefault(id[0], []), id)

    def delete(self, id: Id) -> None:
        if self._rows.pop(id, None) is not None and self._by_key is not None:
            ids = self._by_key[id[0]]
            del ids[bisect_left(ids, id)]
            if not ids:
                del self._by_key[id[0]]

    def between(self, low: Id, high: Id) -> list[tuple[Id, Row]]:
        ids = (self._by_key or {}).get(low[0], [])
        return [(id, self._rows[id]) for id in ids[bisect_left(ids, low) : bisect_left(ids, high)]]

    def first_due(self) -> tuple[Id, Row] | None:
        while self._due:
            due, second, key, first = self._due[0]
            row = self._rows.get((key, first, second))
            if row is not None and row[2] == due:
                return (key, first, second), row
            heappop(self._due)
        return None

    def items(self) -> Iterator[tuple[Id, Row]]:
        return iter(sorted(self._rows.copy().items(), key=lambda item: item[0]))

    def save(self, checkpoint: Checkpoint) -> None:
        self.checkpoint = checkpoint
        self.first_due()  # or restoring would keep an item for each window that the changelog had

    def clear(self) -> None:
        """Nothing is left from an earlier run."""

    def close(self) -> None:
        self._rows.clear()


class SqliteRows:
    """Rows in SQLite, in a transaction that is committed after each commit in Kafka.

    After a failure, only the changelog's records since the checkpoint are restored. Without a path,
    the database is a temporary file.
    """

    _open: ClassVar[dict[tuple[Path, str], sqlite3.Connection]] = {}
    """By path and process. A process whose simulator was dropped leaves its database open."""

    def __init__(self, codec: Codec, path: Path | None, process: str) -> None:
        self._codec, self._owner = codec, (path or Path(), process)
        if path is not None:
            path.parent.mkdir(parents=True, exist_ok=True)
            if self._owner in self._open:
                self._open.pop(self._owner).close()
        self._db = sqlite3.connect(path or "", timeout=0, check_same_thread=False)
        try:
            self._db.executescript("""
                PRAGMA locking_mode = EXCLUSIVE;
                PRAGMA journal_mode = WAL;
                PRAGMA synchronous = NORMAL;
                CREATE TABLE IF NOT EXISTS checkpoint (topic_id, next_offset, saved_ms);
                CREATE TABLE IF NOT EXISTS state (key, a, b, value, timestamp, due,
                                                  PRIMARY KEY (key, a, b)) WITHOUT ROWID;
                CREATE INDEX IF NOT EXISTS by_due ON state (due, b, key, a) WHERE due IS NOT NULL;
            """)
        except sqlite3.DatabaseError as error:
            self._db.close()
            how = "give each instance its own state_dir, and delete the file if it is damaged"
            raise StreamsError(f"cannot open {path} ({error}); {how}") from None
        if path is not None:
            self._open[self._owner] = self._db
        self.checkpoint = Checkpoint(*self._db.execute("SELECT * FROM checkpoint").fetchone() or ())

    def _select(self, condition: str, *values: object) -> list[tuple[Id, Row]]:
        found = self._db.execute(f"SELECT * FROM state WHERE {condition}", values)
        return [((text_of(row[0]), row[1], row[2]), row[3:]) for row in found]

    def get(self, id: Id) -> Row | None:
        found = self._select("key = ? AND a = ? AND b = ?", bytes_of(id[0]), id[1], id[2])
        return found[0][1] if found else None

    def put(self, id: Id, row: Row) -> None:
        value = row[0] if type(row[0]) is bytes else self._codec.dumps(row[0])
        values = (bytes_of(id[0]), id[1], id[2], value, row[1], row[2])
        self._db.execute("INSERT OR REPLACE INTO state VALUES (?, ?, ?, ?, ?, ?)", values)

    def delete(self, id: Id) -> None:
        values = (bytes_of(id[0]), id[1], id[2])
        self._db.execute("DELETE FROM state WHERE key = ? AND a = ? AND b = ?", values)

    def between(self, low: Id, high: Id) -> list[tuple[Id, Row]]:
        condition = "key = ? AND (a, b) >= (?, ?) AND (a, b) < (?, ?) ORDER BY a, b"
        return self._select(condition, bytes_of(low[0]), *low[1:], *high[1:])

    def first_due(self) -> tuple[Id, Row] | None:
        return next(iter(self._select("due IS NOT NULL ORDER BY due, b, key, a LIMIT 1")), None)

    def items(self) -> Iterator[tuple[Id, Row]]:
        after: Id = ("", -1, -1)
        condition = "(key, a, b) > (?, ?, ?) ORDER BY key, a, b LIMIT 1000"
        while page := self._select(condition, bytes_of(after[0]), *after[1:]):
            yield from page
            after = page[-1][0]

    def save(self, checkpoint: Checkpoint) -> None:
        self._db.execute("DELETE FROM checkpoint")
        self._db.execute("INSERT INTO checkpoint VALUES (?, ?, ?)", checkpoint)
        self._db.commit()
        self.checkpoint = checkpoint

    def clear(self) -> None:
        self._db.execute("DELETE FROM state")

    def close(self) -> None:
        """Changes since the last checkpoint are dropped."""
        self._db.close()
        self._open.pop(self._owner, None)


def bytes_of(text: str) -> bytes:
    return text.encode("utf-8", "surrogatepass")


def text_of(data: bytes) -> str:
    return data.decode("utf-8", "surrogatepass")


class Store:
    """One task's part of a store."""

    def __init__(self, spec: StoreSpec, codec: Codec, rows: MemoryRows | SqliteRows) -> None:
        self.spec, self.codec, self.rows = spec, codec, rows
        self.time_ms = -1
        """The stream time of the store's operator: the largest timestamp that it has seen."""
        self.next_due_ms: float = -inf  # no row is due before this
        self._changed: dict[Id, Row | None] = {}  # not yet in the changelog
        self._expired: list[Id] = []  # since the last commit
        self._forgotten: list[Id] = []  # expired before the last commit, so they get tombstones

    def get(self, id: Id) -> tuple[Any, int] | None:
        """A row's value and timestamp."""
        row = self.rows.get(id)
        if row is None:
            return None
        return self.codec.loads(row[0]) if type(row[0]) is bytes else row[0], row[1]

    def put(self, id: Id, value: Any, timestamp_ms: int, due_ms: int | None = None) -> None:
        """The value None deletes the row."""
        if value is None:
            self.delete(id)
            return
        if due_ms is not None:
            due_ms = min(due_ms, LAST)
            if due_ms < self.next_due_ms:
                self.next_due_ms = due_ms
        row = (value if type(value) in SCALARS else self.codec.dumps(value), timestamp_ms, due_ms)
        self.rows.put(id, row)
        self._changed[id] = row

    def delete(self, id: Id) -> None:
        self.rows.delete(id)
        self._changed[id] = None

    def between(self, key: str, low: int, high: int = LAST) -> list[Found]:
        """The rows of a key whose first number is from `low` to `high`, in order."""
        rows = self.rows.between((key, max(low, 0), 0), (key, min(high, LAST), LAST))
        return [self._found(*pair) for pair in rows]

    def append(self, key: str, value: Any, timestamp_ms: int, due_ms: int) -> None:
        """Add a row, even if the key already has one with this timestamp."""
        low, high = -1, 0  # the first free number is above `low`, and at most `high`
        while self.rows.get((key, timestamp_ms, high)) is not None:
            low, high = high, 2 * high + 1
        while high - low > 1:
            middle = (low + high) // 2
            is_free = self.rows.get((key, timestamp_ms, middle)) is None
            low, high = (low, middle) if is_free else (middle, high)
        self.put((key, timestamp_ms, high), value, timestamp_ms, due_ms)

    def items(self) -> Iterator[Found]:
        return (self._found(*pair) for pair in self.rows.items())

    def expire(self) -> Iterator[Found]:
        """Remove the rows that are due at `time_ms`, and yield them, the earliest first."""
        while self.next_due_ms <= self.time_ms:
            first = self.rows.first_due()
            due_ms = None if first is None else first[1][2]
            self.next_due_ms = inf if due_ms is None else due_ms
            if first is not None and self.next_due_ms <= self.time_ms:
                self.rows.delete(first[0])
                self._changed.pop(first[0], None)
                self._expired.append(first[0])
                yield self._found(*first)

    def postpone(self) -> None:
        """Make the rows that an exception has left behind due when stream time next advances.

        After a restart, a row that is due counts as handled.
        """
        for id, value, timestamp_ms in list(self.expire()):
            self.put(id, value, timestamp_ms, self.time_ms + 1)

    def _found(self, id: Id, row: Row) -> Found:
        return id, self.codec.loads(row[0]) if type(row[0]) is bytes else row[0], row[1]

    # --- the changelog ---
    @property
    def change_count(self) -> int:
        return len(self._changed) + len(self._expired)

    @property
    def has_changes(self) -> bool:
        return bool(self._changed or self._forgotten)

    def take_changes(self) -> Iterator[tuple[bytes, bytes | None, int | None, Any]]:
        """The key, value, timestamp and headers of each record for the changelog."""
        forgotten = dict.fromkeys(id for id in self._forgotten if self.rows.get(id) is None)
        changes = forgotten | self._changed
        self._changed, self._forgotten = {}, []
        # Rows go before tombstones, so a crash between them cannot lose a merged session.
        for id, row in sorted(changes.items(), key=lambda change: change[1] is None):
            key = bytes_of(f"{id[0]}@{id[1]},{id[2]}" if self.spec.has_times else id[0])
            if row is None:
                yield key, None, None, ()
            else:
                value = row[0] if type(row[0]) is bytes else self.codec.dumps(row[0])
                yield key, value, row[1], () if row[2] is None else [("due", b"%d" % row[2])]

    def on_commit(self, checkpoint: Checkpoint) -> None:
        if self._expired or checkpoint != self.rows.checkpoint:
            self.rows.save(checkpoint)
        self._forgotten += self._expired
        self._expired = []

    def restore(self, record: ConsumerRecord) -> None:
        """Apply a record of the changelog."""
        id = (text_of(record.key or b""), 0, 0)
        if self.spec.has_times:
            key, _, numbers = id[0].rpartition("@")
            first, second = map(int, numbers.split(","))
            id = (key, first, second)
        if record.value is None:
            self.rows.delete(id)
        else:
            due_ms = int(record.headers[0][1] or b"") if record.headers else None
            self.rows.put(id, (record.value, record.timestamp_ms, due_ms))
