"""Change data capture from PostgreSQL: a copy of each table, and then its changes.

    postgres_catalog.py   which tables, and their publication
    postgres_drift.py     what has happened to them outside the log
    postgres_sums.py      whether they still have the keys that were sent
    postgres_stream.py    the log's messages ─► pgoutput.py ─► records

A replication slot makes the server keep its log. The task moves the slot when the worker has stored
an offset. It does so even if only other tables have changed, because a slot that stands still fills
the disk.

A new slot comes with a snapshot of the database at exactly its position. The first copy reads that
snapshot, so each change is either in the copy or after it. A later copy reads a newer snapshot. The
changes until then are sent first, because they may have other columns than the table has now.

- A task that fails before its first copy begins drops the slot that it has created, and undoes its
  changes to the publication.
- If a copy is interrupted, the changes since then are sent, and the unfinished table is copied
  again.
- `snapshot.mode=no_data` skips the rows of the tables that existed at the connector's first start.
  The log lacks the first rows of a later table or partition, unless a publication had it from its
  creation, so the task copies it. A row that is written just after it was published can arrive
  twice.
- A table that is excluded and later included again is copied again. The task warns that its topic
  lacks the deletes in between.
- The log omits a large value that an update did not touch. The task reads it from the table, so it
  can be newer than the change. If the row is gone, the value is `__debezium_unavailable_value`,
  which the sink does not store. The task is RESTARTING while such a commit waits for a synchronous
  standby.
- Two rows can share a deferrable key within a transaction. After each delete in such a table, a row
  that still has the key is sent again.

Differs: Change data capture publishes only the chosen tables, and never one without a replica
identity, because PostgreSQL would then refuse the application's updates. Debezium publishes all
tables by default.
Differs: UUIDs, JSON, arrays, intervals and other such types are sent as PostgreSQL's text.
Differs: A new table is copied. Debezium sends only its changes. With `snapshot.mode=no_data`, it is
copied only if it was published after its creation.
Differs: All times have microseconds, unless `time.precision.mode` is set.
Differs: A decimal NaN, `infinity` and `24:00` are sent as text. Debezium sends null or a number.
Differs: A decimal without a scale stays `1.50`, and a zoned time `…:05Z`. Debezium sends `1.5` and
`…:05.000Z`.
Differs: Generated columns are left out, unless the publication has them. Debezium sends them in
its snapshot, but not in the changes that it reads through pgoutput.
Differs: A partitioned table has one topic. Debezium sends its changes to each partition's topic.
Differs: In a topic's name, `주` becomes `_uc8fc`. Debezium writes `_`.
Differs: Change records lack Debezium's `__debezium.context.*` headers.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from secrets import token_hex
from typing import Any
from zlib import crc32

import psycopg
from psycopg.errors import DataError, InsufficientPrivilege, UndefinedColumn, UndefinedTable
from psycopg.sql import SQL, Identifier, Literal

from minikafka.connect.connector import Context, Record, RetriableError
from minikafka.connect.connectors.columns import as_text, captured_column
from minikafka.connect.connectors.database_configs import SESSION
from minikafka.connect.connectors.pgoutput import YEAR_2000_MS, Message, Row, Table
from minikafka.connect.connectors.postgres_catalog import VERSION, Catalog, Relation, lost
from minikafka.connect.connectors.postgres_config import PostgresConfig, matches
from minikafka.connect.connectors.postgres_drift import (
    Drift,
    Note,
    filters,
    has_joined,
    has_same_key,
    limits,
    note_of,
    published_late,
)
from minikafka.connect.connectors.postgres_stream import Stream
from minikafka.connect.connectors.postgres_sums import MODULUS, Sums, sum_in_sql
from minikafka.engine.config import ConfigError

log = logging.getLogger("minikafka.connect")

FAR_BYTES = 1 << 20
"""So much of the log is too much to read again at each poll."""

DIFFERENCES = (
    "unlike Debezium's, its records have a shorter envelope, optional fields without defaults and "
    "no context headers, and TRUNCATE is sent unless skipped.operations has t"
)

OPTIONS = (
    "statement_timeout=0", "idle_in_transaction_session_timeout=0", "synchronous_commit=local",
    "default_transaction_read_only=off", "row_security=off", "jit=off",
)  # fmt: skip
"""They replace the server's settings. Without row security, a query fails rather than miss rows."""

SLOT = """SELECT (confirmed_flush_lsn - '0/0')::bigint, (restart_lsn - '0/0')::bigint
FROM pg_replication_slots WHERE slot_name = %s"""
SLOT_IS_HERE = """SELECT true FROM pg_replication_slots
WHERE slot_name = %s AND database = current_database()"""
LOCK_PUBLICATION = "SELECT {}(hashtext('publication'), hashtext(%s))"
"""Each running task holds a shared lock, because several connectors may use one publication."""
FLUSHED = """SELECT (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
    ELSE pg_current_wal_flush_lsn() END - '0/0')::bigint"""
AWAIT_FLUSH = """SELECT pg_sleep(0.01) FROM pg_settings, generate_series(0, setting::int * 3 / 10)
WHERE name = 'wal_writer_delay' AND NOT pg_is_in_recovery()
    AND pg_current_wal_flush_lsn() < (SELECT pg_current_wal_insert_lsn())"""
"""An asynchronous commit is visible at once, but takes up to three such delays to be flushed."""
OLDEST = """SELECT transactionid::text FROM pg_locks WHERE locktype = 'transactionid'
ORDER BY age(transactionid) DESC LIMIT 1"""
"""Unlike pg_stat_activity, the locks also show a prepared transaction."""
MODIFIER = """WITH RECURSIVE line AS (SELECT * FROM pg_type WHERE oid = %s
    UNION ALL SELECT base.* FROM pg_type base JOIN line ON base.oid = line.typbasetype)
SELECT coalesce(max(typtypmod), -1) FROM line"""
"""The log lacks a domain's scale or precision, which decide the schema of its columns."""
IS_VISIBLE = """SELECT txid_visible_in_snapshot(
    next + (%s::bigint - next << 32 >> 32), txid_current_snapshot())
FROM txid_snapshot_xmax(txid_current_snapshot()) next"""
"""The log has only the lower 32 bits of a transaction's id."""
OLDEST_XID = "SELECT txid_snapshot_xmin(txid_current_snapshot())"
NEXT_XID = "SELECT txid_snapshot_xmax(txid_current_snapshot())"
FILES = """SELECT relid, pg_relation_filenode(relid) FROM unnest(%s::oid[]) top,
    LATERAL (SELECT top UNION SELECT relid FROM pg_partition_tree(top)) tree(relid)"""


class Capture:
    def __init__(self, config: PostgresConfig, context: Context) -> None:
        self.config, self.context = config, context
        self.partition = {"server": config.topic_prefix}
        self.slot = config.slot_name.lower() or f"minikafka_{crc32(context.name.encode()):08x}"
        self.offset = dict(context.offset(self.partition) or {"lsn": None, "copied": []})
        self.is_copy = config.snapshot_mode == "initial"
        self.sums = Sums(self.offset.pop("sums", {}))
        self.notes: dict[str, Note] = {}
        """By `schema.table`, for each table whose copy has begun."""
        self.source: Row = {"connector": "postgresql", "name": config.topic_prefix}
        self.source["db"] = config.database_dbname
        self.warn = cache(lambda text: log.warning("connector %s: %s", context.name, text))
        self._compared: str | None = None  # the catalog's version at the last comparison
        self._stream: Stream | None = None
        self._pinned_by: int | None = None  # the oldest open transaction, when the slot was moved
        self._visible: int | None = None  # a transaction that `_await` has seen
        self._tables: dict[int, Table | None] = {}  # of the open stream
        self._domains: dict[int, str] = {}
        self._has_created_slot = False
        self._options = [*OPTIONS, f"wal_sender_timeout={60_000 + 2 * config.poll_interval_ms}"]
        with ExitStack() as stack:
            self.control = stack.enter_context(self._connect())
            if self.control.info.server_version < 14_00_00:
                version = self._one("SHOW server_version")
                raise ConfigError(
                    f"change data capture needs PostgreSQL 14 or newer, not {version}"
                )
            if self._one("SHOW IntervalStyle") == "sql_standard":  # others misread its signs
                self._options.append("IntervalStyle=postgres")
                self.control.execute("SET IntervalStyle = postgres")
            if self._one("SHOW wal_level") != "logical":
                raise ConfigError("PostgreSQL needs wal_level = logical, and then a restart")
            stack.pop_all()
        self.catalog = Catalog(
            self.control, config, config.publication_name or self.slot, self.warn
        )

    def _connect(self, **more: Any) -> Any:
        names = {"host": "hostname", **{each: each for each in ("port", "user", "password")}}
        names |= {"dbname": "dbname", "sslmode": "sslmode"}
        login = {key: getattr(self.config, f"database_{name}") for key, name in names.items()}
        session: Any = SESSION | {"options": " -c ".join([SESSION["options"], *self._options])}
        return psycopg.connect(autocommit=True, **session, **login, **more)

    def close(self) -> None:
        with suppress(psycopg.Error):  # the server would release it only a moment after `close`
            self.control.execute("SELECT pg_advisory_unlock_all()")
        if self._stream:
            self._stream.connection.close()
        self.control.close()

    def _finish_stream(self) -> None:
        if self._stream:
            self._stream.finish()
            self._stream, self._tables = None, {}

    def confirm(self, lsn: int) -> None:
        """Let the server discard its log up to here.

        The server reads the log from the slot's restart for this. That is of no use while the same
        open transaction holds the restart back.
        """
        position, restart = self._slot()
        oldest = self._one(OLDEST_XID)
        is_open = oldest < self._one(NEXT_XID)
        is_pinned = is_open and oldest == self._pinned_by and position - restart > FAR_BYTES
        if lsn > position and not is_pinned:
            self._one("SELECT pg_replication_slot_advance(%s, '0/0'::pg_lsn + %s)", self.slot, lsn)
            self._pinned_by = oldest

    def _one(self, query: str, *values: Any) -> Any:
        return (self.control.execute(query, values).fetchone() or [None])[0]

    def _slot(self) -> tuple[int, int]:
        """The slot's position, and where decoding must restart for it."""
        position, restart = self.control.execute(SLOT, (self.slot,)).fetchone() or (0, 0)
        if not restart or position > (self.offset["lsn"] or position):
            raise ConfigError(
                f"the replication slot {self.slot} was dropped or moved, or has lost its log, so "
                "changes are missing; empty the targets, drop the slot and delete the connector's "
                "offsets to copy again"
            )
        return position, restart

    def records(self, now_ms: float) -> Generator[Record]:
        """Yield what has happened since the last call. The first call includes the copy."""
        if self._compared is None:
            yield from self._start()
        try:
            if (version := self._one(VERSION)) != self._compared:
                is_done = yield from self._compare(now_ms)
                # If an entry was added meanwhile, its removal would bring this version back.
                self._compared = version if is_done and version == self._one(VERSION) else ""
            # A table may have got its key and its rows since the comparison.
            if (reason := self.catalog.overdue()) and version == self._one(VERSION):
                raise self.catalog.refusal(reason)
            yield from self._follow()
        except (UndefinedTable, UndefinedColumn) as error:
            raise RetriableError(f"a table has changed while it was read: {error}") from None
        finally:
            if self.offset["lsn"] is None:  # the first comparison has failed
                with suppress(psycopg.Error):  # it must not hide the reason
                    self._undo_start()

    def _undo_start(self) -> None:
        """Without offsets nothing needs them, but a slot and a publication burden the server."""
        if self._has_created_slot:
            self._one("SELECT pg_drop_replication_slot(%s)", self.slot)
        is_alone = self._one(LOCK_PUBLICATION.format("pg_try_advisory_lock"), self.catalog.name)
        if is_alone and not self._one(SLOT_IS_HERE, self.slot):
            self.catalog.undo()

    def _moved(self, **changes: Any) -> Record:
        self.offset = self.offset | changes
        offset = self.offset | {"sums": dict(self.sums.sent)}
        return Record(None, None, source_partition=self.partition, source_offset=offset)

    def _noted(self, title: str, note: Note) -> Record:
        """Each note has a source partition of its own, so it is written only when it changes."""
        self.notes[title], partition = note, self.partition | {"table": title}
        offset = note | {"lsn": self.offset["lsn"], "sum_lsn": self.sums.start(title)}
        return Record(None, None, source_partition=partition, source_offset=offset)

    def _start(self) -> Iterator[Record]:
        if not self._one("SELECT pg_try_advisory_lock(hashtext('slot'), hashtext(%s))", self.slot):
            raise RetriableError(f"another task is using the replication slot {self.slot}")
        self._one(LOCK_PUBLICATION.format("pg_advisory_lock_shared"), self.catalog.name)
        log.info("connector %s: %s", self.context.name, DIFFERENCES)
        labels = {
            kind: [each for each in self.offset.get(kind, ()) if self._is_wanted(each)]
            for kind in ("copied", "begun")
        }
        lsn = self.offset["lsn"]
        for label in labels["copied"] + labels["begun"]:
            oid, _, title = label.partition(" ")
            note = dict(self.context.offset(self.partition | {"table": title}) or {})
            # A crash may have stored only the note, and not the offset and the sum before it.
            lsn = max(lsn, note.pop("lsn", 0))
            if note.pop("sum_lsn", 0) > self.sums.start(title):
                self.sums.sent.pop(title, None)
            self.notes[title] = note if note.get("oid") in (0, int(oid)) else {"oid": int(oid)}
        self.catalog.read()
        self.catalog.withdraw(self._was_captured)  # even if the slot is lost, as after pg_upgrade
        are_valid = self.is_copy and lsn == self.offset["lsn"]
        self.sums.sent = {k: v for k, v in self.sums.sent.items() if are_valid and k in self.notes}
        if not self.is_copy:  # a table is new if this transaction or a later one has created it
            self.offset.setdefault("first_xid", self._one(OLDEST_XID))
        if lsn is not None:
            self.offset["lsn"] = lsn
            self.confirm(lsn)
        if lsn := lsn or self._one(SLOT, self.slot):
            yield self._moved(lsn=lsn, **labels)

    def _is_wanted(self, label: str) -> bool:
        title = _title(label)  # a dot can also be part of either name
        dots = [at for at, each in enumerate(title) if each == "."]
        return any(self.catalog.wants(title[:at], title[at + 1 :]) for at in dots)

    def _is_known(self, table: Relation) -> bool:
        return bool(self.notes.get(table.title, {}).get("oid") == table.oid)

    def _was_captured(self, table: Relation) -> bool:
        """Whether the offsets still have the table. They forget it soon after a rename."""
        stored = self.context.offset(self.partition | {"table": table.title}) or {}
        oids = [note.get("oid") for note in (stored, *self.notes.values())]
        labels = [*self.offset["copied"], *self.offset.get("begun", ())]
        return table.oid in oids or table.label in labels

    def _refuse(self, reason: str | None, is_removal: bool = False) -> None:
        """Fail, unless the settings say that the topic is not a copy in this respect."""
        if reason and self.is_copy and not (is_removal and "t" in self.config.skipped_operations):
            hint = ConfigError(f"{lost(reason)}; to keep the old rows, set skipped.operations=t")
            raise hint if is_removal else lost(reason)
        if reason:
            self.context.warn(reason)

    def _compare(self, now_ms: float) -> Generator[Record, None, bool]:
        """Publish and copy what is new, or fail if a copy would differ. False if it must wait."""
        catalog = self.catalog
        catalog.read()
        for warning in catalog.withdraw(self._was_captured):
            self.context.warn(warning)
        published = {oid for oid, each in catalog.tables.items() if catalog.is_published(each)}
        tables = catalog.publish(self._is_known, is_first=not self.offset["lsn"])
        for table in tables:
            for reason in filters(table, catalog, self.config.skipped_operations):
                self.context.warn(f"{reason}, so a copy can differ from its source")
        for entry in catalog.unused_exclusions:
            self.context.warn(f"{entry} in table.exclude.list matches no table")
        for reason in catalog.left_out:
            self.context.warn(reason)
        changed, intact = self._changed(tables), set()
        published |= {each.oid for each in tables if each.title in self.notes}
        if self.offset["lsn"] and published & changed.keys():
            self._one(AWAIT_FLUSH)
            yield from self._follow()
            present = [catalog.tables[oid] for oid in changed if oid in catalog.tables]
            if doubted := [each for each in present if self._is_in_doubt(each)]:
                if self._compared is not None and self._is_held_up():
                    return False
                intact = yield from self._intact(doubted)
            catalog.read()  # a table that has changed once more waits for the next comparison
            again = self._changed([catalog.tables[oid] for oid in changed if oid in catalog.tables])
            changed = {oid: note for oid, note in again.items() if note == changed[oid]}
        yield from self._notice_missing()
        if not tables and not self.notes:
            raise RetriableError("no table matches the settings, or none can be published")
        if self._compared is None:
            for pattern in self.config.table_include_list:
                if not any(matches((pattern,), each.title) for each in catalog.tables.values()):
                    self.context.warn(f"{pattern} in table.include.list matches no table")
        tables = [catalog.tables[oid] for oid in changed]
        plans = [(it, changed[it.oid], self._stale(it, it.oid in intact)) for it in tables]
        if not self.is_copy:
            plans = [(table, note, self._missed(table)) for table, note, _ in plans]
        for table, note, stale in plans:  # from here on, a new partition's changes are the table's
            old = self.notes.get(table.title, {})
            if stale and "parts" in old and (arrivals := note["parts"].keys() - old["parts"]):
                yield self._noted(table.title, old | {"arrivals": sorted(arrivals)})
        has_rows = any(stale for _, _, stale in plans)
        may_wait = has_rows and self._compared is None  # a start waits for a copy, not for a sum
        if (has_rows or any(map(self._lacks_sum, tables))) and not may_wait and self._is_held_up():
            return False
        if plans:
            yield from self._copy(plans, now_ms)
        return True

    def _is_held_up(self) -> bool:
        """Whether a snapshot would wait for a long transaction, and delay all other changes."""
        if oldest := self._one(OLDEST):
            time.sleep(0.2)
        if is_held_up := bool(oldest and oldest == self._one(OLDEST)):
            self.warn("a copy waits for an open transaction to end, or for a restart of the task")
        return is_held_up

    def _lacks_sum(self, table: Relation) -> bool:
        return self.is_copy and table.is_readable and table.title not in self.sums.sent

    def _is_in_doubt(self, table: Relation) -> bool:
        """Whether the task must fail unless the table has the keys that were sent."""
        old = self.notes.get(table.title, {})
        can_compare = table.title in self.sums.sent and table.is_readable and "parts" in old
        if not can_compare or not has_same_key(old, table.keys):
            return False
        drift = Drift(old, table, self.catalog)
        if drift.gap() or not self._is_known(table):
            return bool(table.keys)  # otherwise a new copy would double the rows
        return bool(drift.removal()) and "t" not in self.config.skipped_operations

    def _intact(self, tables: list[Relation]) -> Generator[Record, None, set[int]]:
        """The oids of the tables that have the keys that were sent, apart from new partitions."""
        allowed = {}
        with self._snapshot(tables) as (reader, lsn):
            for table in tables:
                self.sums.found[table.title] = lsn, _sum(reader, table, table.parts)
                new = Drift(self.notes[table.title], table, self.catalog).unlogged()
                surplus = _sum(reader, table, new) if new else 0
                # A new partition may also have taken the rows of an old one.
                allowed[table.oid] = (surplus, 0) if table.keys else (surplus,)
        yield from self._follow()
        return {each.oid for each in tables if self.sums.surplus(each.title) in allowed[each.oid]}

    def _changed(self, tables: list[Relation]) -> dict[int, Note]:
        """The new notes of the tables that need one."""
        changed, copied = {}, set(self.offset["copied"])
        for table in tables:
            for each in limits(table, self.catalog):
                self.warn(each)
            old = self.notes.get(table.title, {})
            new = note_of(table, self.catalog, old)
            if new != old or table.label not in copied or self._lacks_sum(table):
                changed[table.oid] = new
        return changed

    def _notice_missing(self) -> Iterator[Record]:
        """A table that is gone keeps an empty note, so that a successor is noticed."""
        titles = {each.title for each in self.catalog.tables.values()}
        for title, note in list(self.notes.items()):
            if title not in titles and note["oid"]:
                now = self.catalog.relations.get(note["oid"])
                if now and not any(up.oid in self.catalog.tables for up in self.catalog.line(now)):
                    reason = f"{title} was renamed or attached, and {now.title} is not captured"
                    self._refuse(reason, is_removal=True)
                self.warn(f"{title} was dropped or renamed, so its topic gets no more changes")
                yield from self._follow()
                yield self._noted(title, {"oid": 0})

    def _stale(self, table: Relation, is_intact: bool) -> list[Relation]:
        """What to copy: the table, some of its partitions, or nothing."""
        old, stale = self.notes.get(table.title, {}), []
        if old and not self._is_known(table):
            reason = f"{table.title} was replaced, or was missing for a while"
            self._refuse(None if is_intact else reason, is_removal=True)
            return [table]
        if not old and self.context.offset(self.partition | {"table": table.title}):
            self.context.warn(f"{table.title} was captured before; its topic may lack deletes")
        if "parts" in old:  # the offsets of earlier releases have no notes
            drift = Drift(old, table, self.catalog)
            if not is_intact:
                is_rewrite = has_same_key(old, table.keys) and not drift.is_republished()
                self._refuse(drift.gap(), is_removal=is_rewrite)
                self._refuse(drift.removal(), is_removal=True)
            if old["publication"] != drift.new["publication"] or drift.is_republished():
                self.warn("the publication was altered; changes that it held back are not sent")
            if drift.is_rekeyed():
                self.warn(f"the key of {table.title} was altered; rows may get other partitions")
            if (stale := drift.stale()) and self.is_copy:
                self.warn(f"rows of {table.title} have changed outside the log, and are sent again")
        return stale if table.label in self.offset["copied"] else [table]

    def _missed(self, table: Relation) -> list[Relation]:
        """What even no_data copies: new tables and partitions, whose first rows the log lacks."""
        if not self.offset["copied"] or "c" in self.config.skipped_operations:
            return []  # at the first start, all rows are old
        note = self.notes.get(table.title, {}) if table.label in self.offset["copied"] else {}
        first, late = self.offset["first_xid"], published_late(table, self.catalog, note)
        span = self._one(NEXT_XID) - first if late else 0  # `creator` has only the lower 32 bits
        missed = [each for each in late if (each.creator - first) % (1 << 32) < span]
        missed = [table] if missed and missed == table.parts else missed
        for each in missed:
            if not each.is_readable:
                self.context.warn(f"the first rows of {each.title} are unreadable, and not sent")
        return [each for each in missed if each.is_readable]

    def _copy(self, plans: list[tuple[Any, Note, list[Any]]], now_ms: float) -> Iterator[Record]:
        """Send the rows of each plan's relations, and then store its table's note."""
        with ExitStack() as stack:
            summed = [table for table, _, stale in plans if stale or self._lacks_sum(table)]
            summed = [each for each in summed if self.is_copy and each.is_readable]
            relations = summed + [each for _, _, stale in plans for each in stale]
            if relations or not self.offset["lsn"]:
                reader, lsn = stack.enter_context(self._snapshot(relations))
                self.sums.sent |= {it.title: (lsn, _sum(reader, it, it.parts)) for it in summed}
            first = {
                t.title: (t, note) for t, note, _ in plans if t.label not in self.offset["copied"]
            }
            self.offset = self.offset | {"lsn": self.offset["lsn"] or self._slot()[0]}
            for title, (_, note) in first.items():
                yield self._noted(title, note)
            begun = [each for each in self.offset.get("begun", ()) if _title(each) not in first]
            yield self._moved(
                copied=[each for each in self.offset["copied"] if _title(each) not in first],
                begun=begun + [table.label for table, _ in first.values()],
            )
            source = self.source | {"snapshot": "true", "ts_ms": int(now_ms), "txId": None}
            source["lsn"] = self.offset["lsn"]
            for table, note, stale in plans:
                for each in stale:
                    yield from self._rows(reader, table, each, source)
                if table.title in first:
                    begun = [each for each in self.offset["begun"] if each != table.label]
                    yield self._moved(copied=[*self.offset["copied"], table.label], begun=begun)
                else:
                    yield self._noted(table.title, note)

    @contextmanager
    def _snapshot(self, relations: list[Relation]) -> Iterator[tuple[Any, int]]:
        """A connection that sees exactly the commits before a position, and that position."""
        self._finish_stream()
        with self._connect() as reader, reader.transaction():
            yield reader, self._take_snapshot(reader, relations)

    def _take_snapshot(self, reader: Any, relations: list[Relation]) -> int:
        # A slot also waits for running transactions, which may not know of the publication yet.
        slot = f"minikafka_{token_hex(8)} TEMPORARY" if self.offset["lsn"] else self.slot
        command = f"CREATE_REPLICATION_SLOT {slot} LOGICAL pgoutput EXPORT_SNAPSHOT"
        with self._connect(replication="database") as connection:
            _, position, snapshot, _ = connection.execute(command).fetchone()
            self._has_created_slot |= slot == self.slot
            reader.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            reader.execute(SQL("SET TRANSACTION SNAPSHOT {}").format(Literal(snapshot)))
            if slot != self.slot:  # the server would drop it only a moment after `close`
                connection.execute(f"DROP_REPLICATION_SLOT {slot.split()[0]}")
        if relations:
            # A table that ALTER TABLE has rewritten would look empty in the snapshot.
            names = SQL(", ").join(Identifier(each.schema, each.name) for each in relations)
            reader.execute(SQL("LOCK {} IN ACCESS SHARE MODE").format(names))
            files = {part.oid: part.file for each in relations for part in each.parts}
            if not files.items() <= {*reader.execute(FILES, ([each.oid for each in relations],))}:
                raise RetriableError("a table was rewritten just before its copy")
        return int(self._one("SELECT %s::pg_lsn - '0/0'", position))

    def _table(self, schema: str, name: str, types: dict[str, str], keys: list[str]) -> Table:
        modes = self.config.decimal_handling_mode, self.config.time_precision_mode
        columns = {each: captured_column(declared, *modes) for each, declared in types.items()}
        return Table(self.config.topic_prefix, schema, name, columns, keys)

    def _rows(self, reader: Any, found: Relation, part: Relation, source: Row) -> Iterator[Record]:
        with reader.cursor("copy") as cursor:
            as_text(cursor.adapters)
            lists = [(it.terms or {}).get("attnames") for it in (found, *part.parts)]
            names = [name for name in found.columns if all(name in it for it in lists if it)]
            cursor.execute(_select(map(Identifier, names), part) + _row_filter(found, part.parts))
            types = {each.name: each.type_display for each in cursor.description}
            table = self._table(found.schema, found.name, types, found.keys)
            for values in cursor:
                yield table.record("r", None, dict(zip(types, values, strict=True)), source)

    def _follow(self) -> Iterator[Record]:
        """Yield the changes up to the end of the flushed log."""
        restart, end = self._slot()[1], self._one(FLUSHED)
        if self._stream and self._stream.restart != restart:  # its copy would hold back the log
            self._finish_stream()
        if not self._stream:
            if end <= self.offset["lsn"]:
                return
            self._stream = Stream(self._connect(replication="database"), self.control, restart)
            self._stream.start(self.slot, self.catalog.name, self.offset["lsn"])
        yield from self._decode(self._stream.messages(end))
        if self._stream.position > self.offset["lsn"]:
            yield self._moved(lsn=self._stream.position)
        if end - restart < FAR_BYTES:
            self._finish_stream()

    def _decode(self, messages: Iterator[Message]) -> Iterator[Record]:
        tables = self._tables
        for message in messages:
            records: list[Record] = []
            match message.read(1):
                case b"U" if "u" in self.config.skipped_operations:
                    pass  # even if it changes the key
                case b"B":
                    lsn, time_us, xid = message.take(">QqI")
                    source = self.source | {"snapshot": "false", "txId": xid, "lsn": lsn}
                    source["ts_ms"] = YEAR_2000_MS + time_us // 1000
                case b"Y":  # a type that is not built in; a domain has its base type's name
                    (oid,), namespace, name = message.take(">I"), message.text(), message.text()
                    base = None if namespace else psycopg.postgres.types.get(name)
                    modifier = self._one(MODIFIER, oid)
                    self._domains[oid] = base.get_type_display(fmod=modifier) if base else "text"
                case b"R":
                    yield from self._relation(message)
                case b"I" | b"U" | b"D" if table := tables[message.take(">I")[0]]:
                    records += table.changes(message, source, self._look_up, self.sums)
                case b"T":
                    oids = set(message.take(f">{message.take('>IB')[0]}I"))
                    yield from self._truncate(oids, source)
                case b"C":
                    yield self._moved(lsn=message.take(">BQQ")[2])
            for record in records:
                if (op := record.value["op"]) not in self.config.skipped_operations:
                    yield record
                    if op == "d" and self.config.tombstones_on_delete:
                        yield record._replace(value=None, value_schema=None)

    def _truncate(self, oids: set[int], source: Row) -> Iterator[Record]:
        """A message may name a table's partitions instead of the table. It must then name all."""
        tables = {each.topic: each for oid in sorted(oids) if (each := self._tables[oid])}
        for table in tables.values():
            title = table.title
            if table.found and table.found.is_partitioned and (note := self.notes.get(title)):
                parts = {int(each.split()[0]) for each in note.get("parts", ())}
                parts &= {each.oid for each in table.found.parts}  # `_compare` judges the others
                if table.found.oid not in oids and not parts <= oids:
                    self._refuse(f"a partition of {title} was truncated", is_removal=True)
                    continue
                self._await(source["txId"])
                yield self._noted(title, note | {"truncated": 1})
            self.sums.add(title, source["lsn"], None)
            if "t" not in self.config.skipped_operations:
                yield table.record("t", None, None, source)

    def _relation(self, message: Message) -> Iterator[Record]:
        """Learn the columns that a table had at this point of the log."""
        (oid,), schema, name = message.take(">I"), message.text(), message.text()
        (identity, count), types, keys = message.take(">cH"), {}, []
        for _ in range(count):
            flags, each, (kind, modifier) = message.read(1), message.text(), message.take(">Ii")
            info = psycopg.postgres.types.get(kind)
            declared = info and info.get_type_display(kind, modifier)
            types[each] = declared or self._domains.get(kind, "")
            keys += [each] if flags[0] & 1 else []
        catalog = self.catalog
        if oid not in catalog.relations and identity == b"f":
            catalog.read()
        found: Relation = catalog.relations.get(oid)
        line = catalog.line(found) if found else []
        found = next((each for each in line if each.oid in catalog.tables), found)
        note = self.notes.get(found.title, {}) if found and self._is_known(found) else {}
        if self.is_copy and note and has_joined(line[0], found, catalog, note):
            found, note = line[0], {}  # the change may be older, and the copy will have its rows
        if note:  # it may have had another name for a while
            schema, name = found.schema, found.name
        if identity == b"f" or (note and not keys) or (note and oid != found.oid):
            keys = note.get("keys") or (found.keys if found else [])  # the log does not have them
            if not {*keys} <= {*types}:  # one of them was renamed
                catalog.read()
                keys = (catalog.relations.get(found.oid) or found).keys
        self._tables[oid] = None
        if catalog.wants(schema, name):
            # The table may be newer than the last comparison.
            catalog.check_exclusions(schema, name, is_known=f"{schema}.{name}" in self.notes)
            self._tables[oid] = table = self._table(schema, name, types, keys)
            table.found = found
        if note.get("keys") and {*keys} != {*note["keys"]} and not line[0].is_partitioned:
            if not has_same_key(note, keys):
                self._refuse(f"the key of {found.title} has changed")
            note = note | {"rekeyed": True}
            yield self._noted(found.title, note)
        if "columns" in note and not {*types} <= {*note["columns"], *found.columns}:
            yield self._noted(found.title, note | {"stale": True})  # a column had another name

    def _await(self, xid: int) -> None:
        """A commit that waits for a synchronous standby is in the log, but not visible yet."""
        for _ in range(50):
            if xid == self._visible or self._one(IS_VISIBLE, xid):
                self._visible = xid
                return
            time.sleep(0.01)
        raise RetriableError(f"transaction {xid} is still waiting for a synchronous standby")

    def _look_up(self, table: Table, row: Row, names: list[str], xid: int) -> Row:
        """These columns of the row with this key, as they are now. A newer change will follow."""
        names = [each for each in names if table.found and each in table.found.columns]
        if not names or not table.keys or not {*table.keys} <= {*table.found.columns}:
            return {}
        self._await(xid)
        where = [SQL("{} = {}").format(Identifier(each), row[each]) for each in table.keys]
        query = _select(map(Identifier, names), table.found)
        query += SQL(" WHERE ") + SQL(" AND ").join(where)
        try:
            with self.control.cursor() as cursor:
                as_text(cursor.adapters)
                values = cursor.execute(query, prepare=False).fetchone()
                return dict(zip(names, values or (), strict=False))
        except InsufficientPrivilege as error:
            self._refuse(f"a value that the log lacks cannot be read: {error}")
        except DataError:
            pass  # the key has another type now, so the next comparison copies again or fails
        return {}


def _title(label: str) -> str:
    """The offset lists the tables whose copy is `begun` or `copied` as `oid schema.table`."""
    return label.partition(" ")[2]


def _sum(reader: Any, table: Relation, parts: list[Relation]) -> int:
    """The sum of the keys in these parts of the table."""
    query = _select([sum_in_sql(table.keys)], table) + _row_filter(table, parts)
    query += SQL(" AND tableoid = ANY({}::oid[])").format([each.oid for each in parts])
    return int(reader.execute(query).fetchone()[0]) % MODULUS


def _row_filter(table: Relation, parts: list[Relation]) -> Any:
    """A copy leaves out the rows that the publication does, because no change would follow them."""
    conditions = ["true"]
    for each in [table] if table.terms else parts:
        if text := (each.terms or {}).get("rowfilter"):
            elsewhere = "false" if each is table else f"tableoid <> {each.oid}"
            conditions.append(f"({elsewhere} OR {text})")
    return SQL(" WHERE " + " AND ".join(conditions))


def _select(columns: Any, relation: Relation) -> Any:
    return SQL("SELECT {} FROM {} {}").format(
        SQL(", ").join(columns),
        SQL("" if relation.is_partitioned else "ONLY"),
        Identifier(relation.schema, relation.name),
    )
