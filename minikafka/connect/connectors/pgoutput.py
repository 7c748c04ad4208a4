"""Turns PostgreSQL's logical replication messages (pgoutput, version 1) into Debezium's records.

    B ─ R ─ I ─ U ─ D ─ T ─ C    begin, a table's columns, insert, update, delete, truncate, commit

Only committed transactions arrive, each as a whole and in the order of their commits. The
positions of their rows can go backwards, so only a commit's position can serve as an offset.

An envelope's `source` has `connector`, `name`, `db`, `schema`, `table`, `snapshot`, `ts_ms`, `txId`
and `lsn`. A changed key gives a delete, a tombstone and a create, with the headers
`__debezium.newkey` and `__debezium.oldkey`.

Differs: Change data capture sends a TRUNCATE, with `op` "t". Debezium skips it by default.
Differs: A delete's `before` has null for an unknown column, where Debezium can have 0.
Differs: A change's envelope and its `source` have fewer fields than Debezium's. `ts_ms` and `lsn`
are those of the commit, and `snapshot` is "true" or "false". Schemas have no defaults, and all
their fields are optional.
Differs: A key's fields have the table's order. With REPLICA IDENTITY USING INDEX, that index is the
key. A unique index is no key otherwise.
Differs: A large value that an update did not touch is read from the table. Only if the row is gone
by then does the record have Debezium's placeholder.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from io import BytesIO
from struct import calcsize, unpack
from typing import Any

from minikafka.connect.connector import Record
from minikafka.connect.connectors.columns import INT64, Column, Shape, topic_of
from minikafka.connect.connectors.postgres_sums import Sums, hash_of
from minikafka.connect.converters import STRING, json_text
from minikafka.connect.schema import Schema
from minikafka.connect.transforms import UNAVAILABLE

Row = dict[str, Any]

YEAR_2000_MS = 946_684_800_000
SOURCE_NAME = "io.debezium.connector.postgresql.Source"
SOURCE = {
    **dict.fromkeys(("connector", "name", "db", "schema", "table", "snapshot"), STRING),
    **dict.fromkeys(("ts_ms", "txId", "lsn"), INT64),
}


class Message(BytesIO):
    def take(self, layout: str) -> tuple[Any, ...]:
        return unpack(layout, self.read(calcsize(layout)))

    def text(self) -> str:
        return b"".join(iter(lambda: self.read(1), b"\0")).decode()

    def row(self, names: Sequence[str]) -> Row:
        self.read(2)
        row: Row = {}
        for name in names:
            if (kind := self.read(1)) == b"t":
                row[name] = self.read(int.from_bytes(self.read(4))).decode()
            else:
                row[name] = None if kind == b"n" else UNAVAILABLE
        return row


class Table:
    """Builds one table's records. `keys` are the columns that identify a row."""

    def __init__(
        self, prefix: str, schema: str, name: str, columns: dict[str, Column], keys: Sequence[str]
    ) -> None:
        self.schema, self.name, self.columns = schema, name, list(columns)
        self.title = f"{schema}.{name}"
        self.keys = [each for each in columns if each in keys]
        self.topic = f"{prefix}.{topic_of(schema)}.{topic_of(name)}"
        self._row = Shape(f"{self.topic}.Value", columns)
        self._key = Shape(f"{self.topic}.Key", {each: columns[each] for each in self.keys})
        self._envelopes: dict[tuple[int, int], Schema] = {}
        self.found: Any = None
        """The table in the catalog, if it still exists."""

    def _header(self, name: str, row: Row) -> list[tuple[str, bytes]]:
        key = self._key.read(row[each] for each in self.keys)[0]
        return [(f"__debezium.{name}", json_text(key).encode())]

    def _hash(self, row: Row | None) -> int:
        return hash_of(row[each] for each in self.keys) if row else 0

    def record(self, op: str, before: Row | None, after: Row | None, source: Row) -> Record:
        absent = None, self._row.schema()
        old, old_schema = self._row.read(before.values()) if before else absent
        new, new_schema = self._row.read(after.values()) if after else absent
        key, key_schema = None, None
        if self.keys and (row := after or before):
            key, key_schema = self._key.read(row[each] for each in self.keys)
        source = {**source, "schema": self.schema, "table": self.name}
        value = {"before": old, "after": new, "source": source, "op": op, "ts_ms": source["ts_ms"]}
        if (schema := self._envelopes.get(ids := (id(old_schema), id(new_schema)))) is None:
            origin = Schema("struct", False, SOURCE_NAME, tuple(SOURCE.items()))
            types = old_schema, new_schema, origin, Schema("string", False), INT64
            fields = tuple(zip(value, types, strict=True))
            schema = self._envelopes[ids] = Schema(
                "struct", False, f"{self.topic}.Envelope", fields
            )
        return Record(self.topic, value, key, schema, key_schema)

    def changes(
        self, message: Message, source: Row, look_up: Callable[..., Row], sums: Sums
    ) -> Iterator[Record]:
        """The records for the rest of an I, U or D message. A new key is a delete and an insert."""
        rows = {}
        while part := message.read(1):
            rows[part] = message.row(self.columns)
        before, after = rows.get(b"O") or rows.get(b"K"), rows.get(b"N")
        if after and UNAVAILABLE in after.values():
            known = {k: v for k, v in (before or {}).items() if v is not None}
            after = {k: known.get(k, v) if v is UNAVAILABLE else v for k, v in after.items()}
            if names := [name for name, value in after.items() if value is UNAVAILABLE]:
                after |= look_up(self, after, names, source["txId"])
        is_insert = message.getbuffer()[0] == ord("I")
        if before or is_insert:  # an update without the old row has kept its key
            sums.add(self.title, source["lsn"], self._hash(after) - self._hash(before))
        is_moved = before and after and any(before[each] != after[each] for each in self.keys)
        if before and (is_moved or not after):
            headers = self._header("newkey", after) if after else []
            yield self.record("d", before, None, source)._replace(headers=headers)
            # Under a deferrable key, another row may have the key that was just deleted.
            is_shared = self.found and self.found.is_deferrable
            if other := is_shared and look_up(self, before, self.columns, source["txId"]):
                yield self.record("c", None, dict.fromkeys(self.columns) | other, source)
        if before and after and is_moved:
            headers = self._header("oldkey", before)
            yield self.record("c", None, after, source)._replace(headers=headers)
        elif after:
            yield self.record("c" if is_insert else "u", before, after, source)
