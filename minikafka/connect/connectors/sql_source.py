"""Finds new rows by polling.

    SELECT * FROM orders WHERE (changed, id) > (:last_changed, :last_id) ORDER BY changed, id

The offset holds the timestamp as the database printed it. No microsecond is cut, and no time zone
shifts it. It moves only with the last of several equal rows, so a restart among them loses none.

A row that commits after a later one has been read is never seen. `timestamp.delay.interval.ms`
makes that less likely, and change data capture (postgres.py) rules it out.
"""

from __future__ import annotations

import pickle
from collections.abc import Generator, Iterator
from datetime import UTC, datetime, timedelta
from itertools import chain, pairwise, takewhile
from tempfile import SpooledTemporaryFile
from typing import Any
from zlib import crc32

import sqlalchemy as sa

from minikafka.config import ConfigError, most_similar
from minikafka.connect.connector import Context, Record, RetriableError
from minikafka.connect.connectors.columns import Shape, as_text, column, instant, topic_of
from minikafka.connect.connectors.database_configs import SqlSourceConfig
from minikafka.connect.connectors.sql import Database, quoted


class Poller(Database):
    def __init__(self, config: SqlSourceConfig, context: Context) -> None:
        super().__init__(config, context)
        self.config = config
        self._offsets: dict[str, Any] = {}  # by table; the query has the name ""
        if not self.is_sqlite:
            sa.event.listen(self.connection, "before_cursor_execute", _read_text)

    def records(self, now_ms: float) -> Generator[Record, None, None]:
        """Read this task's tables once."""
        now = datetime.fromtimestamp(now_ms / 1000, UTC)
        if not self.is_sqlite:
            now = self.connection.execute(sa.select(sa.func.now())).scalar_one()
        # A column may hold whole seconds, and the current second can still get more rows.
        end = now - timedelta(milliseconds=self.config.timestamp_delay_interval_ms)
        for name in [""] if self.config.query else self._tables():
            if crc32(name.encode()) % self.context.task_count == self.context.task:
                yield from self._read(name, end.replace(microsecond=0))
        self.connection.rollback()

    def _tables(self) -> list[str]:
        config, inspector = self.config, sa.inspect(self.connection)
        for name in config.table_whitelist:
            if not self.declared_types(*self._split(name)):
                near = most_similar(name, inspector.get_table_names(config.schema_pattern))
                hint = f"; did you mean {near}?" if near else ""
                raise RetriableError(f"the table {name} does not exist{hint}")
        tables = config.table_whitelist or sorted(inspector.get_table_names(config.schema_pattern))
        return [name for name in tables if name not in config.table_blacklist]

    def _split(self, name: str) -> tuple[str | None, str]:
        """Separate the schema from the table, unless a table has the dot in its name."""
        if "." not in name or self.declared_types(self.config.schema_pattern, name):
            return self.config.schema_pattern, name
        schema, _, table = name.partition(".")
        return schema, table

    def _read(self, name: str, end: datetime) -> Iterator[Record]:
        schema, table = self._split(name)
        source, shape = self._describe(schema, table)
        order = self._order(source, schema, table)
        partition = {"table": name} if name else {"query": "query"}
        if name not in self._offsets:
            self._check_nulls(source, order)
            self._offsets[name] = self.context.offset(partition)
        query = sa.select(source, *(each.label(None) for each in order.values()))
        query = query.where(*(each.is_not(None) for each in order.values()))
        if order and (last := self._offsets[name]):
            if last.keys() != order.keys():
                raise ConfigError(f"the stored offset {last} belongs to another mode")
            bounds = [sa.bindparam(None, last[key], sa.types.NullType()) for key in order]
            query = query.where(sa.tuple_(*order.values()) > sa.tuple_(*bounds))
        rows, width = self._rows(query.order_by(*order.values())), len(shape.columns)
        if "timestamp" in order:
            rows = takewhile(lambda row: self._time_of(row[width]) < end, rows)
        topic = self.config.topic_prefix + topic_of(table)
        for row, following in pairwise(chain(rows, [()])):
            value, value_schema = shape.read(row)
            offset = None
            if order and row[width:] != following[width:]:
                offset = self._offsets[name] = dict(zip(order, row[width:], strict=True))
                if "incrementing" in offset:
                    offset["incrementing"] = int(str(offset["incrementing"]))
            yield Record(
                topic, value, None, value_schema, source_partition=partition, source_offset=offset
            )

    def _describe(self, schema: str | None, table: str) -> tuple[Any, Shape]:
        """What to select from, and its columns."""
        run, query = self.connection.execute, self.config.query.rstrip("; \n").replace(":", r"\:")
        if table:
            source: Any = sa.table(quoted(table), schema=schema and quoted(schema))
        else:
            source = sa.text(f"({query}\n) AS query")
        if not self.is_sqlite:
            with run(sa.select(sa.text("*")).select_from(source).where(sa.false())) as result:
                description: Any = result.cursor.description
                declared = {each.name: each.type_display for each in description}
        elif table:
            declared = self.declared_types(schema, table)
        else:  # SQLite reports a query's types only for a view
            run(sa.text(f"CREATE TEMP VIEW IF NOT EXISTS minikafka_query AS {query}"))
            declared = self.declared_types("temp", "minikafka_query")
        names: list[Any] = [sa.column(quoted(name)) for name in declared]
        mapping = self.config.numeric_mapping
        columns = {name: column(kind, self.zone, mapping) for name, kind in declared.items()}
        return sa.select(*names).select_from(source).subquery(), Shape(table or None, columns)

    def _order(self, source: Any, schema: str | None, table: str) -> dict[str, Any]:
        """The expressions that order the rows, by their names in the offset."""

        def find(name: str) -> Any:
            for each in (name, *source.c.keys()):
                if each in source.c and each.lower() == name.lower():
                    return source.c[each]
            known = ", ".join(source.c.keys())
            raise ConfigError(f"{table or 'the query'} has no column {name}, only {known}")

        order = {}
        if "timestamp" in self.config.mode:
            first, *others = map(find, self.config.timestamp_column_name)
            order["timestamp"] = sa.func.coalesce(first, *others) if others else first
        if "incrementing" in self.config.mode:
            names = [self.config.incrementing_column_name]
            if table and not names[0]:
                key = sa.inspect(self.connection).get_pk_constraint(table, schema)
                names = key["constrained_columns"]
            if len(names) != 1 or not names[0]:
                raise ConfigError(f"{table or 'the query'} needs an incrementing.column.name")
            order["incrementing"] = find(names[0])
        return order

    def _check_nulls(self, source: Any, order: dict[str, Any]) -> None:
        for kind, each in order.items() if self.config.validate_non_null else ():
            if self.connection.scalar(sa.select(sa.exists().where(each.is_(None)))):
                raise ConfigError(
                    f"a row has NULL in its {kind} column, so it would never be read; "
                    "validate.non.null=false skips such rows"
                )

    def _time_of(self, raw: Any) -> datetime:
        try:
            return instant(raw if isinstance(raw, str) else "", self.zone)
        except ValueError:
            raise ConfigError(f"the timestamp column holds {raw!r}, which is no time") from None

    def _rows(self, query: Any) -> Iterator[Any]:
        """Yield the rows without holding them in memory.

        An open query can block SQLite's writers, so its rows wait in a temporary file.
        """
        with (
            self.connection.execute(query.execution_options(yield_per=200)) as result,
            SpooledTemporaryFile(1 << 20) as file,
        ):
            if not self.is_sqlite:
                yield from result
                return
            for rows in result.partitions():
                pickle.dump([tuple(row) for row in rows], file)
            size = file.tell()
            file.seek(0)
            while file.tell() < size:
                yield from pickle.load(file)


def _read_text(connection: Any, cursor: Any, *_: Any) -> None:
    if hasattr(cursor, "scrollable"):  # a cursor on the server, which only `_rows` asks for
        as_text(cursor.adapters)
