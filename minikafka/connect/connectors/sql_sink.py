"""Writes records to tables.

A batch is one transaction, and neighbours that need the same statement share one call. If the
database refuses the batch, each half is tried on its own, until the bad record is found.

Names are always quoted, and values are always parameters (sql_values.py). With
`quote.sql.identifiers=never`, a name in PostgreSQL is in lower case, unless the exact name exists.
A row that merely has columns named `before`, `after`, `source` and `op` is not an envelope.

Differs: Unlike our JDBC sink, Confluent's takes a dot in a topic's name for the end of a schema's
name, and stores a routed topic's new name with `pk.mode=kafka`. Its upsert in SQLite resets the
columns that a record lacks. Its new tables have defaults, NOT NULL and PostgreSQL's arrays.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, date, time
from decimal import Decimal
from itertools import groupby
from typing import Any, NamedTuple

import sqlalchemy as sa
from sqlalchemy.dialects import postgresql, sqlite

from minikafka.connect import schema as names
from minikafka.connect.connector import Context, Record, RetriableError
from minikafka.connect.connectors.database_configs import SqlSinkConfig, table_of
from minikafka.connect.connectors.sql import Database, quoted
from minikafka.connect.connectors.sql_values import parameter
from minikafka.connect.originals import log
from minikafka.connect.schema import DataError, Schema, per_schema
from minikafka.connect.transforms import UNAVAILABLE, is_change

COORDINATES = "__connect_topic", "__connect_partition", "__connect_offset"
MISSING = UNAVAILABLE, UNAVAILABLE.encode()

TYPES: dict[Any, tuple[str, str]] = {
    **dict.fromkeys(("int8", "int16"), ("SMALLINT", "BIGINT")),
    "int32": ("INTEGER", "BIGINT"),
    "int64": ("BIGINT", "BIGINT"),
    **dict.fromkeys(("float", "double"), ("DOUBLE PRECISION", "DOUBLE")),
    **dict.fromkeys(("boolean", bool), ("BOOLEAN", "BOOLEAN")),
    **dict.fromkeys(("string", str), ("TEXT", "TEXT")),
    **dict.fromkeys(("bytes", bytes), ("BYTEA", "BLOB")),
    **dict.fromkeys(("struct", "map", "array", dict, list), ("JSONB", "TEXT")),
    **dict.fromkeys((int, float, Decimal), ("NUMERIC", "")),
    **dict.fromkeys((names.DECIMAL, names.VARIABLE_DECIMAL), ("NUMERIC", "DECIMAL TEXT")),
    **dict.fromkeys((names.DATE, names.DEBEZIUM_DATE), ("DATE", "DATE")),
    **dict.fromkeys((names.TIME, names.DEBEZIUM_TIME, names.MICRO_TIME), ("TIME", "TIME")),
    **dict.fromkeys((names.TIMESTAMP, names.MICRO_TIMESTAMP), ("TIMESTAMP", "TIMESTAMP")),
    names.DEBEZIUM_TIMESTAMP: ("TIMESTAMP", "TIMESTAMP"),
    names.ZONED_TIMESTAMP: ("TIMESTAMPTZ", "TIMESTAMPTZ"),
}
"""A new column's type in PostgreSQL and SQLite, by its schema's name or type, or else its value.

Without a schema, 1 may be followed by 1.5, so such a column takes any number. The word TEXT keeps
SQLite from rounding a decimal to a float.
"""


class Change(NamedTuple):
    """`action` is an insert.mode, "delete", "truncate", or "patch" for an incomplete row."""

    action: str
    row: dict[str, Any]
    keys: tuple[str, ...]
    schemas: tuple[Schema | None, ...]
    record: Record

    def kind(self) -> tuple[Any, ...]:
        """Changes of one kind need the same statement."""
        return self.record.topic, self.action, tuple(self.row), self.keys


@per_schema
def _fields(schema: Schema) -> dict[str, Schema]:
    return dict(schema.fields)


def _pick(value: Any, wanted: Sequence[str], side: str) -> dict[str, Any]:
    for name in wanted or value:
        if value.get(name) is None:
            raise DataError(f"the {side} has no {name}, which is part of the primary key")
    return {name: value[name] for name in wanted or value}


class Writer(Database):
    def __init__(self, config: SqlSinkConfig, context: Context) -> None:
        super().__init__(config, context, creates_file=True)
        self.config = config
        self._folds = config.quote_sql_identifiers == "never" and not self.is_sqlite
        if not self.is_sqlite:  # for text without a zone, in a column that has one
            self.connection.scalar(sa.select(sa.func.set_config("TimeZone", str(self.zone), False)))
            self.connection.commit()

    def write(self, records: Sequence[Record]) -> None:
        try:
            with self.connection.begin():
                if self.is_sqlite:
                    self.connection.exec_driver_sql("BEGIN IMMEDIATE")
                self._apply([self._change(each) for each in records])
                self.context.require_lease()
        except (ValueError, ArithmeticError, sa.exc.StatementError) as error:
            if not _is_refusal(cause := getattr(error, "orig", error)):
                raise
            if len(records) == 1:
                self.context.reject(records[0], DataError(str(cause)))
            else:
                self.write(records[: len(records) // 2])
                self.write(records[len(records) // 2 :])

    def _change(self, record: Record) -> Change:
        config, row, schema = self.config, record.value, record.value_schema
        action = "delete" if row is None else config.insert_mode
        if is_change(row):
            action = {"d": "delete", "t": "truncate"}.get(str(row["op"]), action)
            row, schema = row["after"], schema and _fields(schema).get("after")
        if action in ("delete", "truncate"):
            if not config.delete_enabled:
                raise DataError(f"the record is a {action}, which needs delete.enabled=true")
            key = self._key(record, {})[0] if action == "delete" else {}
            return Change(action, key, tuple(key), (), record)
        if not isinstance(row, dict):
            raise DataError(f"the value must have fields, but is a {type(row).__name__}")
        key, key_schema = self._key(record, row)
        wanted = config.fields_whitelist
        kept = {k: v for k, v in row.items() if v not in MISSING and (not wanted or k in wanted)}
        if action == "upsert" and len(kept) < len(row) and any(v in MISSING for v in row.values()):
            action = "patch"
        if not kept and not key:
            raise DataError("the value has no fields to store")
        return Change(action, kept | key, tuple(key), (schema, key_schema), record)

    def _key(self, record: Record, row: dict[str, Any]) -> tuple[dict[str, Any], Schema | None]:
        key, schema, wanted = record.key, record.key_schema, self.config.pk_fields
        match self.config.pk_mode:
            case "none":
                return {}, None
            case "kafka":
                if record.original_topic not in (None, record.topic):
                    self.warn_once("the key has a topic's name before routing, unlike Confluent's")
                place = record.original_topic or record.topic, record.partition, record.offset
                return dict(zip(wanted or COORDINATES, place, strict=True)), None
            case "record_value":
                return _pick(row, wanted, "value"), None
        if key is None or key == {}:
            raise DataError("the record has no key, but pk.mode is record_key")
        if isinstance(key, dict):
            return _pick(key, wanted, "key"), schema
        if len(wanted) != 1:
            raise DataError("the key has no fields, so pk.fields must name one column for it")
        return {wanted[0]: key}, schema and Schema("struct", fields=((wanted[0], schema),))

    def _apply(self, changes: list[Change]) -> None:
        plans: dict[tuple[Any, ...], tuple[dict[str, str], list[Any]]] = {}
        for kind, group in groupby(changes, Change.kind):
            run = list(group)
            types, statements = plans.get(kind) or self._plan(run)
            if len(types) == len(run[0].row):  # otherwise a later row may need a new column
                plans[kind] = types, statements
            rows = [self._parameters(each, types) for each in run]
            if len(statements) == 1:
                self.connection.execute(statements[0], rows)
            elif statements:
                update, insert = statements
                for row in rows:
                    if not self.connection.execute(update, row).rowcount:
                        self.connection.execute(insert, row)

    def _parameters(self, change: Change, types: dict[str, str]) -> dict[str, Any]:
        found, row = {}, change.row
        for number, (name, declared) in enumerate(types.items()):
            if self.is_sqlite and isinstance(row[name], date | time):
                self.warn_once("times are stored as ISO 8601 text; Confluent's sink stores numbers")
            if self.zone is not UTC and type(row[name]) in (date, time):
                self.warn_once("db.timezone shifts no date or time of day, unlike in Confluent's")
            try:
                value = parameter(row[name], declared, self.zone, self.is_sqlite)
            except DataError as error:
                raise DataError(f"field {name}: {error}") from None
            found[f"p{number}"] = value
        return found

    def _plan(self, run: list[Change]) -> tuple[dict[str, str], list[Any]]:
        """Each field's column type, and the statements. A second one runs if no row matched."""
        first = run[0]
        schema, name = table_of(self.config.table_name_format, first.record.topic or "")
        if "." in name:
            self.warn_once(f"the table is named {name}; Confluent's sink would split it at a dot")
        for each in (name, *first.row):
            if not isinstance(each, str) or not each or "\0" in each:
                raise DataError(f"{each!r} cannot be the name of a table or a column")
            if not self.is_sqlite and len(each.encode()) > 63:
                raise DataError(f"the name {each} is longer than PostgreSQL's 63 bytes")
        if self._folds and not self.declared_types(schema, name):
            schema, name = schema and schema.lower(), name.lower()
        if (found := self._columns(schema, name, run)) is None:
            return {}, []
        types = {field: declared for field, (_, declared) in found.items()}
        columns: dict[str, Any]
        columns = {k: sa.Column(quoted(found[k][0]), key=f"c{i}") for i, k in enumerate(found)}
        table = sa.Table(name, sa.MetaData(), *columns.values(), schema=schema, quote=True)
        values: dict[Any, Any] = {
            columns[each]: sa.bindparam(f"p{i}") for i, each in enumerate(types)
        }
        keys = [columns[each] for each in first.keys]
        where = [each == values[each] for each in keys]
        if first.action in ("delete", "truncate"):
            return types, [table.delete().where(*where)]
        insert = (sqlite if self.is_sqlite else postgresql).insert(table).values(values)
        changed = {columns[k]: values[columns[k]] for k in types if k not in first.keys} or values
        update = table.update().where(*where).values(changed)
        if first.action == "upsert":
            return types, [insert.on_conflict_do_update(index_elements=keys, set_=changed)]
        return types, {"update": [update], "patch": [update, insert]}.get(first.action, [insert])

    def _columns(
        self, schema: str | None, table: str, run: list[Change]
    ) -> dict[str, tuple[str, str]] | None:
        """Each field's column and its type, after creating what is missing if that is allowed.

        Returns None if there is nothing to do.
        """
        first, config, known = run[0], self.config, self.declared_types(schema, table)
        by_lower = {name.lower(): name for name in known}

        def fold(name: str) -> str:
            if self.is_sqlite:  # it ignores the case of names
                return by_lower.get(name.lower(), name)
            return name.lower() if self._folds and name not in known else name

        if len(set(map(str.lower if self.is_sqlite else fold, first.row))) < len(first.row):
            raise DataError("two fields differ only in case, so the table has one column for them")
        if self.is_sqlite and first.action == "upsert" and known.keys() - map(fold, first.row):
            self.warn_once("an upsert keeps the columns that a record lacks, unlike Confluent's")
        if not known and not config.auto_create:
            raise RetriableError(f"the table {table} does not exist, and auto.create is false")
        if not known and not first.schemas:
            return None
        new = {name: self._type(name, run) for name in first.row if fold(name) not in known}
        typed: dict[str, Any] = {name: kind for name, kind in new.items() if kind is not None}
        if config.auto_evolve and (known or typed):
            new = typed  # a column that has only had nulls can wait for its type
        if new and known and not (config.auto_evolve and new.keys().isdisjoint(first.keys)):
            reason = "a key cannot be added" if config.auto_evolve else "auto.evolve is false"
            raise DataError(f"the table {table} has no column {', '.join(new)}, and {reason}")
        if new:
            keys = None if known else [*map(fold, first.keys)]
            self._define(schema, table, {fold(name): new[name] for name in new}, keys)
            known = self.declared_types(schema, table)
        return {name: (it, known[it]) for name in first.row if (it := fold(name)) in known}

    def _define(
        self, schema: str | None, table: str, new: dict[str, Any], keys: Sequence[str] | None
    ) -> None:
        """Create a table with these keys, or add columns if `keys` is None."""
        unlike = "they have no defaults or NOT NULL, and hold arrays as JSON"
        log.info("%s gets new columns; unlike in Confluent's sink, %s", table, unlike)
        run = self.connection.execute
        quote = self.connection.dialect.identifier_preparer.quote_identifier
        name = ".".join(quote(each) for each in (schema, table) if each)
        parts = [f"{quote(k)} {'TEXT' if kind is None else kind}" for k, kind in new.items()]
        if not self.is_sqlite:  # another task may be doing the same
            run(sa.select(sa.func.pg_advisory_xact_lock(sa.func.hashtext(table))))
        if keys is None:
            add = "ADD COLUMN" if self.is_sqlite else "ADD COLUMN IF NOT EXISTS"
            statements = [f"ALTER TABLE {name} {add} {each}" for each in parts]
        else:
            parts += [f"PRIMARY KEY ({', '.join(map(quote, keys))})"] if keys else []
            statements = [f"CREATE TABLE IF NOT EXISTS {name} ({', '.join(parts)})"]
        for each in statements:
            self.connection.exec_driver_sql(each)

    def _type(self, name: str, run: list[Change]) -> str | None:
        """A new column's type, or None if nothing tells it yet."""
        change = next((each for each in run if each.row[name] is not None), run[0])
        value = change.row[name]
        kinds: list[Any] = [type(value)]
        if type(value) is int and name in change.keys:
            kinds = ["int64"]
        for schema in change.schemas:
            if schema and (field := _fields(schema).get(name)):
                kinds = [field.name, field.type]
        return next((TYPES[each][self.is_sqlite] for each in kinds if each in TYPES), None)


def _is_refusal(error: Any) -> bool:
    """Whether the error is about a record, rather than about the database or the settings."""
    if name := getattr(error, "sqlite_errorname", None):
        return name.split("_")[1] in ("CONSTRAINT", "MISMATCH", "TOOBIG")
    if state := getattr(error, "sqlstate", None):
        return bool(state.startswith(("22", "23", "42804", "54", "P0")))
    return isinstance(error, (ValueError, ArithmeticError)) or type(error).__name__ == "DataError"
