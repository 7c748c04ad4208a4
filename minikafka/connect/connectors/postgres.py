"""Change data capture from PostgreSQL: a copy of each table, and then its changes.

    write-ahead log  ───────┬──────────────────┬──────────────►
                       the slot            its temporary copy
                  Kafka has all before     read up to here

A replication slot makes the server keep its log. Reading moves a slot, so the task reads from a
temporary copy, and moves the real slot when the worker has stored an offset. It does so even if
only other tables have changed, because a slot that stands still fills the disk.

A new slot comes with a snapshot of the database at exactly its position. The first copy reads that
snapshot, so each change is either in the copy or after it. If the copy is interrupted, the slot
stays and the copy starts again from a newer snapshot. The changes since the slot's position follow
it, including the deletes of rows that only the first attempt has sent.

Differs: Only the chosen tables are published, and never one without a replica identity, because
PostgreSQL would then refuse the application's updates. Debezium publishes all tables by default.
Differs: UUIDs, JSON, arrays, intervals and other such types are sent as PostgreSQL's text.
"""

from __future__ import annotations

import logging
from collections.abc import Generator, Iterator
from contextlib import ExitStack, suppress
from secrets import token_hex
from typing import Any
from zlib import crc32

import psycopg
from psycopg.rows import namedtuple_row
from psycopg.sql import SQL, Identifier, Literal

from minikafka.config import ConfigError
from minikafka.connect.connector import Context, Record, RetriableError
from minikafka.connect.connectors.columns import as_text, column
from minikafka.connect.connectors.database_configs import SESSION
from minikafka.connect.connectors.pgoutput import YEAR_2000_MS, Message, Row, Table
from minikafka.connect.connectors.postgres_config import PostgresConfig, matches
from minikafka.connect.transforms import UNAVAILABLE

log = logging.getLogger("minikafka.connect")

CHANGES_PER_QUERY = 20_000

TABLES = """
SELECT c.oid, nspname AS schema, relname AS name, relkind = 'p' AS is_partitioned,
    array(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0
        AND NOT attisdropped AND attgenerated = '' ORDER BY attnum) AS columns,
    array(SELECT attname FROM pg_index, pg_attribute WHERE indrelid = c.oid AND attrelid = c.oid
        AND attnum = ANY(indkey[0:indnkeyatts - 1])
        AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END) AS keys,
    NOT EXISTS(SELECT FROM pg_class part WHERE relkind = 'r' AND relreplident <> 'f'
        AND oid IN (SELECT c.oid UNION SELECT relid FROM pg_partition_tree(c.oid))
        AND NOT EXISTS(SELECT FROM pg_index WHERE indrelid = part.oid AND indimmediate
            AND (indisreplident OR indisprimary AND part.relreplident = 'd'))) AS has_identity,
    (nspname, relname) IN (SELECT schemaname, tablename FROM pg_publication_tables
        WHERE pubname = %s) AS is_published
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND relpersistence = 'p' AND NOT relispartition
    AND nspname NOT IN ('pg_catalog', 'information_schema')
ORDER BY 2, 3"""
POSITION = """SELECT (confirmed_flush_lsn - '0/0')::bigint FROM pg_replication_slots
WHERE slot_name = %s"""
CHANGES = """SELECT data FROM pg_logical_slot_get_binary_changes(
    %s, NULL, %s, 'proto_version', '1', 'publication_names', quote_ident(%s))"""


class Capture:
    def __init__(self, config: PostgresConfig, context: Context) -> None:
        self.config, self.partition = config, {"server": config.topic_prefix}
        self.slot = config.slot_name.lower() or f"minikafka_{crc32(context.name.encode()):08x}"
        self.publication = config.publication_name or self.slot
        self.offset = dict(context.offset(self.partition) or {"lsn": None, "copied": []})
        self.source: Row = {"connector": "postgresql", "name": config.topic_prefix}
        self.source["db"] = config.database_dbname
        self._copy_of_slot: str | None = None
        self._keys: dict[int, list[str]] = {}
        with ExitStack() as stack:
            # Any error drops a session's temporary slot, so reading has a connection of its own.
            self.control = stack.enter_context(self._connect())
            self.reader = stack.enter_context(self._connect())
            stack.pop_all()

    def _connect(self, **more: Any) -> Any:
        names = {"host": "hostname", **{each: each for each in ("port", "user", "password")}}
        names |= {"dbname": "dbname", "sslmode": "sslmode"}
        login = {key: getattr(self.config, f"database_{name}") for key, name in names.items()}
        return psycopg.connect(autocommit=True, **SESSION, **login, **more)

    def close(self) -> None:
        with suppress(psycopg.Error):  # the server would release it only a moment after `close`
            self.control.execute("SELECT pg_advisory_unlock_all()")
        self.reader.close()
        self.control.close()

    def confirm(self, lsn: int) -> None:
        """Let the server discard its log up to here."""
        if lsn > self._one(POSITION, self.slot):
            self._one("SELECT pg_replication_slot_advance(%s, '0/0'::pg_lsn + %s)", self.slot, lsn)

    def _one(self, query: str, *values: Any) -> Any:
        return (self.control.execute(query, values).fetchone() or [None])[0]

    def records(self, now_ms: float) -> Generator[Record, None, None]:
        """Yield what has happened since the last call. The first call includes the copy."""
        if self._copy_of_slot is None:
            yield from self._start(now_ms)
            self._copy_of_slot = f"minikafka_{token_hex(8)}"
            query = "SELECT pg_copy_logical_replication_slot(%s, %s, true)"
            self.reader.execute(query, (self.slot, self._copy_of_slot))
        count = CHANGES_PER_QUERY
        while count >= CHANGES_PER_QUERY:
            with self.reader.transaction(), self.reader.cursor("changes", binary=True) as cursor:
                cursor.execute(CHANGES, (self._copy_of_slot, CHANGES_PER_QUERY, self.publication))
                yield from self._decode(Message(data) for (data,) in cursor)
                count = cursor.rownumber
            if (lsn := self._one(POSITION, self._copy_of_slot)) and lsn > self.offset["lsn"]:
                yield self._moved(lsn=lsn)

    def _moved(self, **changes: Any) -> Record:
        self.offset = self.offset | changes
        return Record(None, None, source_partition=self.partition, source_offset=self.offset)

    def _start(self, now_ms: float) -> Iterator[Record]:
        if self._one("SHOW wal_level") != "logical":
            raise ConfigError("PostgreSQL needs wal_level = logical, and then a restart")
        if not self._one("SELECT pg_try_advisory_lock(hashtext('slot'), hashtext(%s))", self.slot):
            raise RetriableError(f"another task is using the replication slot {self.slot}")
        position, stored = self._one(POSITION, self.slot), self.offset["lsn"]
        if stored is not None:
            if position is None or position > stored:
                raise ConfigError(
                    f"the replication slot {self.slot} was dropped or moved, so changes are "
                    "missing; empty the targets and delete the connector's offsets to copy again"
                )
            self.confirm(stored)
        tables = {f"{each.oid} {each.schema}.{each.name}": each for each in self._publish()}
        copied = [label for label in self.offset["copied"] if label in tables]
        if position is not None and len(copied) == len(tables):
            yield self._moved(lsn=stored or position, copied=copied)
            return
        # A slot also waits for running transactions, which may not know of the publication yet.
        slot = self.slot if position is None else f"minikafka_{token_hex(8)} TEMPORARY"
        with self.reader.transaction():
            with self._connect(replication="database") as connection:
                command = f"CREATE_REPLICATION_SLOT {slot} LOGICAL pgoutput EXPORT_SNAPSHOT"
                snapshot = Literal(connection.execute(command).fetchone()[2])
                self.reader.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
                self.reader.execute(SQL("SET TRANSACTION SNAPSHOT {}").format(snapshot))
            self.reader.execute("SET LOCAL row_security = off")  # fail rather than miss rows
            # A table that ALTER TABLE has rewritten would look empty in the snapshot.
            names = SQL(", ").join(Identifier(each.schema, each.name) for each in tables.values())
            self.reader.execute(SQL("LOCK {} IN ACCESS SHARE MODE").format(names))
            yield self._moved(lsn=self._one(POSITION, self.slot), copied=copied)
            source = {"snapshot": "true", "ts_ms": int(now_ms), "txId": None}
            for label, table in tables.items():
                if label not in copied:
                    if self.config.snapshot_mode == "initial":
                        yield from self._copy(table, {**source, "lsn": self.offset["lsn"]})
                    yield self._moved(copied=[*self.offset["copied"], label])

    def _wants(self, schema: str, table: str) -> bool:
        config, name = self.config, f"{schema}.{table}"
        return (
            matches(config.schema_include_list or (".*",), schema)
            and not matches(config.schema_exclude_list, schema)
            and matches(config.table_include_list or (".*",), name)
            and not matches(config.table_exclude_list, name)
        )

    def _catalog(self) -> list[Any]:
        cursor = self.control.cursor(row_factory=namedtuple_row)
        tables: list[Any] = cursor.execute(TABLES, (self.publication,)).fetchall()
        self._keys |= {each.oid: each.keys for each in tables}
        return tables

    def _publish(self) -> list[Any]:
        """Add the chosen tables to the publication, and return them."""
        tables, adds = [], self.config.publication_autocreate_mode == "filtered"
        for each in self._catalog():
            if self._wants(each.schema, each.name) and (adds or each.is_published):
                if each.is_published or each.has_identity:
                    tables.append(each)
                    continue
                need = f"{each.schema}.{each.name} needs a primary key or REPLICA IDENTITY FULL"
                if self.config.table_include_list:
                    raise ConfigError(need)
                log.warning("%s, so it is left out", need)
        if not tables:
            raise RetriableError("no table matches the settings, or none can be published")
        name = Identifier(self.publication)
        if not self._one("SELECT 1 FROM pg_publication WHERE pubname = %s", self.publication):
            create = SQL("CREATE PUBLICATION {} WITH (publish_via_partition_root)")
            self.control.execute(create.format(name))
        for each in tables:
            if not each.is_published:
                add = SQL("ALTER PUBLICATION {} ADD TABLE ONLY {}")
                self.control.execute(add.format(name, Identifier(each.schema, each.name)))
        return tables

    def _table(self, schema: str, name: str, types: dict[str, str], keys: list[str]) -> Table:
        mode = self.config.decimal_handling_mode
        columns = {each: column(declared, decimals=mode) for each, declared in types.items()}
        return Table(self.config.topic_prefix, schema, name, columns, keys)

    def _copy(self, found: Any, source: Row) -> Iterator[Record]:
        query = SQL("SELECT {} FROM {} {}").format(
            SQL(", ").join(map(Identifier, found.columns)),
            SQL("" if found.is_partitioned else "ONLY"),
            Identifier(found.schema, found.name),
        )
        with self.reader.cursor("copy") as cursor:
            as_text(cursor.adapters)
            types = {each.name: each.type_display for each in cursor.execute(query).description}
            table = self._table(found.schema, found.name, types, found.keys)
            for values in cursor:
                row = dict(zip(types, values, strict=True))
                yield table.record("r", None, row, self.source | source)

    def _decode(self, messages: Iterator[Message]) -> Iterator[Record]:
        tables: dict[int, Table | None] = {}
        domains: dict[int, str] = {}
        for message in messages:
            records: list[Record] = []
            match message.read(1):
                case b"B":
                    lsn, time_us, xid = message.take(">QqI")
                    source = self.source | {"snapshot": "false", "txId": xid, "lsn": lsn}
                    source["ts_ms"] = YEAR_2000_MS + time_us // 1000
                case b"Y":  # a type that is not built in; a domain has its base type's name
                    (oid,), namespace, name = message.take(">I"), message.text(), message.text()
                    domains[oid] = "text" if namespace else name
                case b"R":
                    (oid,) = message.take(">I")
                    tables[oid] = self._relation(oid, message, domains)
                case b"I" | b"U" | b"D" if table := tables[message.take(">I")[0]]:
                    records += table.changes(message, source, self._look_up)
                case b"T":
                    emptied = [tables[oid] for oid in message.take(f">{message.take('>IB')[0]}I")]
                    records += [each.record("t", None, None, source) for each in emptied if each]
                case b"C":
                    yield self._moved(lsn=message.take(">BQQ")[2])
            for record in records:
                if (op := record.value["op"]) not in self.config.skipped_operations:
                    yield record
                    if op == "d" and record.key and self.config.tombstones_on_delete:
                        yield record._replace(value=None, value_schema=None)

    def _relation(self, oid: int, message: Message, domains: dict[int, str]) -> Table | None:
        schema, name, (identity, count) = message.text(), message.text(), message.take(">cH")
        types, keys = {}, []
        for _ in range(count):
            flags, each, (kind, modifier) = message.read(1), message.text(), message.take(">Ii")
            info = psycopg.postgres.types.get(kind)
            types[each] = info.get_type_display(kind, modifier) if info else domains.get(kind, "")
            keys += [each] if flags[0] & 1 else []
        if identity == b"f":  # all columns are marked, so only the catalog knows the key
            if oid not in self._keys:
                self._catalog()
            keys = self._keys.get(oid, [])
        return self._table(schema, name, types, keys) if self._wants(schema, name) else None

    def _look_up(self, table: Table, row: Row) -> Row:
        """The current values of the columns that the log left out. A newer change will follow."""
        names = [name for name, value in row.items() if value is UNAVAILABLE]
        where = [SQL("{} = {}").format(Identifier(each), row[each]) for each in table.keys]
        query = SQL("SELECT {} FROM {} WHERE {}").format(
            SQL(", ").join(map(Identifier, names)),
            Identifier(table.schema, table.name),
            SQL(" AND ").join(where),
        )
        if names and where:  # the table or a column may be gone by now
            with suppress(psycopg.ProgrammingError), self.control.cursor() as cursor:
                as_text(cursor.adapters)
                return dict(zip(names, cursor.execute(query).fetchone() or (), strict=False))
        return {}
