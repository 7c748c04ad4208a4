"""Finds new rows by polling.

    SELECT * FROM orders WHERE (changed, id) > (:last_changed, :last_id) ORDER BY changed, id

The offset holds the timestamp as the database printed it. No microsecond is cut, and no time zone
shifts it. It moves only with the last of several equal rows, so a restart among them loses none.

A row that commits after a later one has been read is never seen. `timestamp.delay.interval.ms`
makes that less likely, and change data capture (postgres.py) rules it out.

`table.whitelist` and `table.blacklist` take `orders`, `public.orders`, `shop.public.orders` and
quoted names. A name is matched as it is written, or else as the database would read it, so `ORDERS`
finds `orders`. The topic is spelt as in the whitelist, without the schema. Two tables that would
share a topic fail the task: give each its own connector and `topic.prefix`.

    timestamp.granularity           a timestamp is
    not set                         microseconds since 1970, or ISO 8601 text if it has a zone
    connect_logical                 Kafka's `Timestamp`, cut to milliseconds
    micros_long, nanos_long         that unit since 1970, as a number
    micros_string, nanos_string     the same as text
    micros_iso_datetime_string,     text such as 2024-01-01T09:00:00.123456, in `db.timezone`
    nanos_iso_datetime_string

With any of these values, a time of day is Kafka's `Time`, in milliseconds.

A NULL in the mode's columns fails the task, unless `validate.non.null=false` skips such rows. A row
is read only after the second of its timestamp has ended. Local times repeat when daylight saving
time ends, so prefer UTC. SQLite compares timestamps as text, so a column needs one format and one
zone. A sequence that starts again goes unnoticed if it passes the offset before the next poll.
sql_marks.py handles the ids that SQLite reuses.

Differs: The JDBC source's times have microseconds and Debezium's types, unless
`timestamp.granularity` is set.
Differs: Every field is optional, a `real` is a double, and a type that Confluent's connector leaves
out or sends as bits is text. A decimal without a size keeps its own scale, and `best_fit` never
rounds one.
Differs: `numeric.mapping=best_fit` makes doubles only of decimals with at most 15 digits.
Confluent's limit is 18.
Differs: Without `schema.pattern`, a table outside the search path needs its full name in
`table.whitelist`, and fails a task that has no whitelist. The default incrementing column is the
primary key, and the first reading includes negative ids and times.
Differs: A table whose sequence has started again is read from its beginning.
"""

from __future__ import annotations

import pickle
import re
from collections.abc import Generator, Iterator
from datetime import UTC, datetime, timedelta, tzinfo
from itertools import chain, pairwise, takewhile
from tempfile import SpooledTemporaryFile
from typing import Any, NamedTuple
from zlib import crc32

import sqlalchemy as sa

from minikafka.connect import schema as types
from minikafka.connect.connector import Context, Record, RetriableError
from minikafka.connect.connectors.columns import (
    INT64,
    Column,
    Shape,
    as_text,
    column,
    instant,
    topic_of,
)
from minikafka.connect.connectors.database_configs import SqlSourceConfig
from minikafka.connect.connectors.sql import Database, quoted
from minikafka.connect.connectors.sql_marks import Marks, checksum, marked_columns, with_mark
from minikafka.connect.converters import EPOCH, MICROSECOND, STRING
from minikafka.connect.exclusions import NAMES, check_exclusions
from minikafka.connect.originals import log
from minikafka.connect.schema import Schema
from minikafka.engine.config import ConfigError, most_similar

POSTGRES_CATALOG = """SELECT current_database(), nspname, relname,
        relkind IN ('r', 'p') AND nspname NOT IN ('pg_catalog', 'information_schema'),
        coalesce(nspname = :pattern OR nspname LIKE :pattern, pg_table_is_visible(pg_class.oid))
    FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
    WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND relpersistence <> 't' ORDER BY 3, 2"""
SQLITE_CATALOG = """SELECT '', 'main', name, type = 'table' AND name NOT GLOB 'sqlite_*', 1
    FROM sqlite_master WHERE type IN ('table', 'view') ORDER BY 3"""

POSTGRES_COUNTER = """SELECT pg_sequence_last_value(name)
    FROM pg_get_serial_sequence(quote_ident(:schema) || '.' || quote_ident(:table), :column) name
    WHERE has_sequence_privilege(name, 'SELECT, USAGE')"""
SQLITE_COUNTER = "SELECT seq FROM sqlite_sequence WHERE name = :table"
SQLITE_COUNTS = """SELECT 1 FROM sqlite_master it, pragma_table_info(:table) key
    WHERE it.name = :table AND sql LIKE '%autoincrement%' AND pk AND key.name = :column"""

Place = tuple[str, str | None, str]
"""A topic without its prefix, and the schema and the table that feed it."""


class Entry(NamedTuple):
    """A table or a view. It is wanted if schema.pattern, or else the search path, has it."""

    database: str
    schema: str
    name: str
    is_table: bool
    is_wanted: bool

    def spellings(self) -> list[str]:
        return [self.name, (full := f"{self.schema}.{self.name}"), f"{self.database}.{full}"]


class Poller(Database):
    def __init__(self, config: SqlSourceConfig, context: Context) -> None:
        super().__init__(config, context)
        self.config = config
        self._offsets: dict[str, Any] = {}  # by table; the query has the name ""
        unlike = "%s: unlike in Confluent's connector, %s"
        log.info(unlike, context.name, "a field is optional even if its column is NOT NULL")
        if "incrementing" in config.mode and not config.incrementing_column_name:
            log.info(unlike, context.name, "the incrementing column is the primary key")
        if not self.is_sqlite:
            sa.event.listen(self.connection, "before_cursor_execute", _read_text)

    def records(self, now_ms: float) -> Generator[Record]:
        """Read this task's tables once."""
        now = datetime.fromtimestamp(now_ms / 1000, UTC)
        if not self.is_sqlite:
            now = self.connection.execute(sa.select(sa.func.now())).scalar_one()
        # A column may hold whole seconds, and the current second can still get more rows.
        end = now - timedelta(milliseconds=self.config.timestamp_delay_interval_ms)
        for name, place in ({"": ("", None, "")} if self.config.query else self._tables()).items():
            if crc32(name.encode()) % self.context.task_count == self.context.task:
                yield from self._read(name, place, end.replace(microsecond=0))
        self.connection.rollback()

    def _tables(self) -> dict[str, Place]:
        """The tables to read, by the names that their offsets have."""
        config, pattern = self.config, {"pattern": self.config.schema_pattern or None}
        query = SQLITE_CATALOG if self.is_sqlite else POSTGRES_CATALOG
        catalog = [Entry(*row) for row in self.connection.execute(sa.text(query), pattern)]
        banned, unused = set(), []
        for name in config.table_blacklist:
            banned |= (found := self._find(name, catalog) or self._find(name, catalog, True))
            if not found:
                unused.append(name)
                self.context.warn(f"{name} in table.blacklist matches no table")
        chosen = [(name, it) for name in config.table_whitelist for it in self._need(name, catalog)]
        if not config.table_whitelist:
            chosen = [(it.name, it) for it in catalog if it.is_table and it.is_wanted]
            unwanted = [it for it in catalog if it.is_table and not it.is_wanted]
            others = {it.schema for it in unwanted if it not in banned}
            if (
                others
                and not config.schema_pattern
                and "currentSchema=" not in config.connection_url
            ):
                raise ConfigError(
                    f"the tables in {', '.join(sorted(others))} are outside the search path; "
                    "choose what to read with schema.pattern (% means all) or table.whitelist"
                )
            if not chosen:
                self.warn_once("there is no table to read")
        by_topic: dict[str, tuple[str, Entry]] = {}
        for name, entry in [pair for pair in chosen if pair[1] not in banned]:
            check_exclusions("table.blacklist", NAMES, unused, *entry.spellings(), any_case=True)
            # A topic is spelt as in table.whitelist, because sinks name it so.
            spelt = name[-len(entry.name) :]
            table = spelt if spelt.lower() == entry.name.lower() else entry.name
            first = by_topic.setdefault(topic_of(table), (name, entry))[1]
            if first != entry:
                raise ConfigError(
                    f"{first.schema}.{first.name} and {entry.schema}.{entry.name} would share a "
                    "topic; read them with two connectors, each with its own topic.prefix"
                )
        return {name: (topic, it.schema, it.name) for topic, (name, it) in by_topic.items()}

    def _find(self, name: str, catalog: list[Entry], any_case: bool = False) -> set[Entry]:
        """The tables that a name can mean: as it is written, or else as SQL would read it."""
        fold = str.lower if any_case or self.is_sqlite else str
        for spelling in (name, re.sub(r'"((?:[^"]|"")*)"|[^"]+', _as_sql_reads, name)):
            near = [it for it in catalog if spelling.lower().endswith(it.name.lower())]
            if found := {it for it in near if fold(spelling) in map(fold, it.spellings())}:
                return found
        return set()

    def _need(self, name: str, catalog: list[Entry]) -> list[Entry]:
        """Like `_find`, but a name without a schema means only the wanted schemas.

        Otherwise a namesake would take a table's place while a migration renames it.
        """
        found = sorted(self._find(name, catalog))
        if wanted := [it for it in found if it.is_wanted or "." in name]:
            return wanted
        names = {it.name.lower().replace("_", "."): it.name for it in catalog if it.is_wanted}
        near = found[0].spellings()[1] if found else names.get(most_similar(name, names) or "")
        hint = f"; did you mean {near}?" if near else ""
        raise RetriableError(f"the table {name} does not exist{hint}")

    def _read(self, name: str, place: Place, end: datetime) -> Iterator[Record]:
        topic, schema, table = place
        source, shape, declared = self._describe(schema, table)
        order = self._order(source, schema, table)
        partition = {"table": name} if name else {"query": "query"}
        self._check_nulls(source, order)
        if name not in self._offsets:
            self._offsets[name] = self.context.offset(partition)
        query = sa.select(source, *(each.label(None) for each in order.values()))
        query = query.where(*(each.is_not(None) for each in order.values()))
        query, width = query.order_by(*order.values()), len(shape.columns)
        if order and (last := self._offsets[name]) and last.keys() - {"marks"} != order.keys():
            raise ConfigError(f"the stored offset {last} belongs to another mode")
        marked: list[int] = []
        if self.config.mode == "incrementing":
            ids = order["incrementing"]
            if self.is_sqlite:
                text = self.config.query
                marked = marked_columns(self.connection, table, text, ids.name, declared)
            if not marked and self._has_restarted(place, ids, self._offsets[name]):
                self._offsets[name] = None
        last = self._offsets[name] or {}
        if marked:
            marks, rows = self._after_marks(query, ids, last, marked)
            start = {"incrementing": marks[0][0], "marks": marks} if marks else {}
            if start != last:
                self._offsets[name] = start
                yield Record(None, None, source_partition=partition, source_offset=start)
        else:
            if order and last:
                bounds = [sa.bindparam(None, last[key], sa.types.NullType()) for key in order]
                query = query.where(sa.tuple_(*order.values()) > sa.tuple_(*bounds))
            rows = self._rows(query)
        if "timestamp" in order:
            rows = takewhile(lambda row: self._time_of(row[width]) < end, rows)
        topic = self.config.topic_prefix + topic
        for row, following in pairwise(chain(rows, [()])):
            value, value_schema = shape.read(row)
            offset = None
            if order and row[width:] != following[width:]:
                if not self._offsets[name] and self._is_negative(row[width]):
                    early = "rows with a negative id or a time before 1970"
                    self.warn_once(f"the first reading includes {early}, unlike Confluent's")
                offset = self._offsets[name] = dict(zip(order, row[width:], strict=True))
                if "incrementing" in offset:
                    offset["incrementing"] = self._id_of(offset["incrementing"])
                if marked:
                    marks = with_mark(marks, offset["incrementing"], checksum(row, marked))
                    offset["marks"] = marks
            yield Record(
                topic, value, None, value_schema, source_partition=partition, source_offset=offset
            )

    def _after_marks(
        self,
        query: sa.Select[*tuple[object, ...]],
        ids: sa.ColumnElement[int],
        last: dict[str, Any],
        marked: list[int],
    ) -> tuple[Marks, Iterator[Any]]:
        """The marks from the newest unchanged row on, and the rows after that one.

        One statement reads both, so the marked row cannot be replaced in between.
        """
        marks: Marks = [(id, total) for id, total in last.get("marks", ())]
        if last and (not marks or marks[0][0] != last["incrementing"]):
            marks = []  # an operator or an earlier release has written the offset
            for row in self._rows(query.where(ids <= last["incrementing"])):
                marks = with_mark(marks, self._id_of(row[-1]), checksum(row, marked))
        for at, (id, total) in enumerate(marks):
            rows = self._rows(query.where(ids >= id))
            for row in rows:  # in a query, several rows can have this id
                if row[-1] != id:
                    break
                if checksum(row, marked) == total:
                    return marks[at:], (each for each in rows if each[-1] != id)
        return [], self._rows(query)

    def _describe(self, schema: str | None, table: str) -> tuple[Any, Shape, list[str]]:
        """What to select from, its columns, and their declared types."""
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
        columns = {name: self._column(kind) for name, kind in declared.items()}
        for name, (its, _) in columns.items():
            if difference := self._difference(its, declared[name]):
                self.warn_once(f"{table or 'the query'}.{name} is sent {difference}")
        selected = sa.select(*names).select_from(source).subquery()
        return selected, Shape(table or None, columns), list(declared.values())

    def _column(self, declared: str) -> Column:
        """A column's schema and parser, as numeric.mapping and timestamp.granularity ask."""
        mapping, granularity = self.config.numeric_mapping, self.config.timestamp_granularity
        schema, parse = column(declared, self.zone, mapping)
        size = not self.is_sqlite and re.match(r"numeric\((\d+)", declared)  # SQLite ignores it
        if schema == INT64 and size:
            bits = next(
                n for most, n in ((2, 8), (4, 16), (9, 32), (18, 64)) if int(size[1]) <= most
            )
            return Schema(f"int{bits}"), parse
        if granularity and schema.name == types.MICRO_TIME:
            return Schema("int32", name=types.TIME, version=1), parse
        if granularity and schema.name in (types.MICRO_TIMESTAMP, types.ZONED_TIMESTAMP):
            return _timestamp(granularity, self.zone)
        return schema, parse

    def _difference(self, schema: Schema, declared: str) -> str | None:
        """How a column's values differ from those of Confluent's connector."""
        if schema.name in (types.MICRO_TIME, types.MICRO_TIMESTAMP, types.ZONED_TIMESTAMP):
            unit = "as ISO 8601 text" if schema.type == "string" else "in microseconds"
            return f"{unit}; timestamp.granularity=connect_logical gives Confluent's milliseconds"
        if schema.name == types.TIME and self.zone is not UTC:
            return "as the local time of day; Confluent's connector shifts it by db.timezone"
        if declared == "float4" and not self.is_sqlite:
            return "as a double; Confluent's connector sends a float"
        if schema.name == types.VARIABLE_DECIMAL:
            return "with each value's own scale; Confluent's connector uses one scale for all"
        if schema.name == types.DECIMAL and self.config.numeric_mapping == "best_fit":
            return "as a decimal; best_fit takes only 15 digits, or 18 without decimal places"
        is_text = re.fullmatch(r"(text|\w*char|name|uuid|jsonb?|xml)(\(\d+\))?", declared)
        if schema == STRING and not (self.is_sqlite or is_text or "timestamp" in declared):
            return f"as text; Confluent's connector leaves the type {declared} out, or converts it"
        return None

    def _order(self, source: Any, schema: str | None, table: str) -> dict[str, Any]:
        """The expressions that order the rows, by their names in the offset."""

        def find(name: str) -> Any:
            for each in (name, *source.c.keys()):
                # The method of SQLAlchemy's quoted names would keep their case.
                if each in source.c and str.lower(each) == name.lower():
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

    def _has_restarted(self, place: Place, ids: Any, offset: Any) -> bool:
        """Whether the table's counter has started again. Warns if ids may be reused otherwise.

        A reused id is below the offset, so its row would never be read. To fail would not help: a
        restart after the new ids have passed the offset would hide the gap.
        """
        scalar, table = self.connection.scalar, place[2]
        values = {"schema": place[1], "table": place[2], "column": ids.name}
        last = (offset or {}).get("incrementing")
        if last is None or not table:  # a query may well leave out the rows that it has sent
            return False
        query = SQLITE_COUNTER if self.is_sqlite else POSTGRES_COUNTER
        counts = not self.is_sqlite or scalar(sa.text(SQLITE_COUNTS), values)
        counter = scalar(sa.text(query), values) if counts else None
        if (counter or 0) >= last or (raw := scalar(sa.select(sa.func.max(ids)))) is None:
            return False
        if counter is not None and self._id_of(raw) <= counter:
            self.warn_once(f"the ids of {table} have started again below {last}; it is read anew")
            return True
        if counter is not None or self._id_of(raw) < last:
            why = f"Rows with ids up to {last}, the stored offset, are never read"
            self.context.warn(f"the next id of {table} may be below those that were read. {why}")
        return False

    def _is_negative(self, raw: Any) -> bool:
        is_id = self.config.mode == "incrementing"
        return self._id_of(raw) < 0 if is_id else self._time_of(raw).year < EPOCH.year

    def _id_of(self, raw: Any) -> int:
        if type(raw) is int or (not self.is_sqlite and re.fullmatch(r"-?\d+", str(raw))):
            return int(raw)
        raise ConfigError(f"the incrementing column holds {raw!r:.50}, which is no integer")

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


def _as_sql_reads(part: re.Match[str]) -> str:
    """A name keeps its case only between quotes."""
    return part[0].lower() if part[1] is None else part[1].replace('""', '"')


def _timestamp(granularity: str, zone: tzinfo) -> Column:
    """A timestamp's schema and parser. The text formats are in `zone`, and do not name it."""
    unit, _, form = granularity.partition("_")
    zeros = "000" if unit == "nanos" else ""

    def parse(raw: Any) -> Any:
        moment = instant(raw, zone)
        if form == "iso_datetime_string":
            local = moment.astimezone(zone).replace(tzinfo=None)
            return local.isoformat(timespec="microseconds") + zeros
        count = (moment.replace(tzinfo=None) - EPOCH) // MICROSECOND * int("1" + zeros)
        return {"long": count, "string": str(count)}.get(form, moment.replace(tzinfo=None))

    logical = Schema("int64", name=types.TIMESTAMP, version=1)
    return {"logical": logical, "long": INT64}.get(form, STRING), parse


def _read_text(connection: Any, cursor: Any, *_: Any) -> None:
    if hasattr(cursor, "scrollable"):  # a cursor on the server, which only `_rows` asks for
        as_text(cursor.adapters)
