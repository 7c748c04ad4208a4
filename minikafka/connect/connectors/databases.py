"""The database connectors: a source that polls, a sink, and change data capture from PostgreSQL.

    SqlSource ─► sql_source.py ─┬─► sql.py ─► SQLAlchemy ─► SQLite, PostgreSQL
    SqlSink ───► sql_sink.py ───┘
    PostgresSource ─► postgres.py ─► psycopg

The classes here wait and keep time. The modules that they call block, and are imported only when a
task starts.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from itertools import islice
from threading import Lock
from typing import Any

from minikafka.connect.connector import Connector, Record, RetriableError, Sink, Source
from minikafka.connect.connectors.database_configs import SqlSinkConfig, SqlSourceConfig
from minikafka.connect.connectors.postgres_config import PostgresConfig
from minikafka.connect.connectors.truncates import objection
from minikafka.connect.schema import DataError
from minikafka.connect.transforms import is_change
from minikafka.support.extras import install_hint

SQL_IGNORED = (
    "dialect.name", "connection.attempts", "connection.backoff.ms", "quote.sql.identifiers",
    "table.poll.interval.ms", "max.retries", "retry.backoff.ms", "query.retry.attempts",
    "table.types=table", "numeric.precision.mapping=false",
    "transaction.isolation.mode=default", "transaction.isolation.mode=read_committed",
)  # fmt: skip

SQLITE_UNAVAILABLE = ("BUSY", "LOCKED", "IOERR", "FULL", "CANTOPEN")
POSTGRES_UNAVAILABLE = ("08", "25006", "40", "42710", "53", "55006", "55P03", "57", "58")
"""SQLSTATEs: no connection, read-only, a deadlock, a slot that is still being created, no
resources, in use, locked, shut down, and I/O errors."""


def is_unavailable(error: Any) -> bool:
    """Whether a driver's error can pass by itself."""
    if name := getattr(error, "sqlite_errorname", None):
        return name.split("_")[1] in SQLITE_UNAVAILABLE
    if state := getattr(error, "sqlstate", None):
        return bool(state.startswith(POSTGRES_UNAVAILABLE))
    return any(kind.__name__ == "OperationalError" for kind in type(error).__mro__)


class _Database(Connector):
    database: Any = None

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._turn = Lock()  # the thread of a cancelled call may still use the connection

    def open(self) -> Any:
        raise NotImplementedError

    async def call[T](self, work: Callable[..., T], *arguments: Any) -> T:
        def in_turn() -> T:
            with self._turn:
                return work(*arguments)

        try:
            return await self.app.blocking(in_turn)
        except ModuleNotFoundError as error:
            extra = "postgres" if error.name == "psycopg" else "connect"
            raise ImportError(f"{error.name} is missing: {install_hint(extra)}") from None
        except Exception as error:
            if is_unavailable(cause := getattr(error, "orig", error)):
                raise RetriableError(f"the database is unavailable: {cause}") from None
            raise

    async def start(self) -> None:
        self.database = await self.call(self.open)

    async def stop(self) -> None:
        if self.database is not None:
            await self.call(self.database.close)


class _Reader(_Database, Source):
    """Takes batches from `database.records`, and calls it again after a pause."""

    _reading: Generator[Record] | None = None
    _due_ms = 0.0

    async def take(self, count: int) -> list[Record]:
        if self._reading is None:
            if (left_ms := self._due_ms - self.app.now_ms) > 0:
                await self.app.sleep(min(left_ms, 1000))
                if left_ms > 1000:
                    return []
            self._reading = self.database.records(self.app.now_ms)
        records: list[Record] = await self.call(list, islice(self._reading, count))
        if len(records) < count:
            self._reading, self._due_ms = None, self.app.now_ms + self.config.poll_interval_ms
        return records

    async def stop(self) -> None:
        try:
            if self._reading is not None:
                await self.call(self._reading.close)
        finally:
            await super().stop()


class SqlSource(_Reader):
    """Polls tables or a query. It cannot see deletes, or a row that commits too late."""

    Config = SqlSourceConfig
    aliases = (
        "io.confluent.connect.jdbc.JdbcSourceConnector",
        "io.aiven.connect.jdbc.JdbcSourceConnector",
    )
    ignored = SQL_IGNORED
    max_tasks = 100

    def open(self) -> Any:
        from minikafka.connect.connectors.sql_source import Poller

        return Poller(self.config, self.context)

    async def poll(self) -> Sequence[Record]:
        return await self.take(self.config.batch_max_rows)


class PostgresSource(_Reader):
    """Copies PostgreSQL's tables, and then follows its write-ahead log."""

    Config = PostgresConfig
    aliases = ("io.debezium.connector.postgresql.PostgresConnector",)
    ignored = (
        "heartbeat.*", "max.queue.size*", "snapshot.fetch.size", "database.server.name",
        "schema.history.*", "include.schema.changes", "slot.max.retries", "slot.retry.delay.ms",
        "database.history*", "publication.autocreate.mode=all_tables", "slot.drop.on.stop=false",
        "provide.transaction.metadata=false",
    )  # fmt: skip
    _lsn: int | None = None  # of the last offset that `poll` has returned

    def open(self) -> Any:
        from minikafka.connect.connectors.postgres import Capture

        return Capture(self.config, self.context)

    async def poll(self) -> Sequence[Record]:
        records = await self.take(self.config.max_batch_size)
        for record in records:
            if record.source_offset is not None:
                self._lsn = record.source_offset["lsn"]
        return records

    async def commit(self) -> None:
        if self._lsn is not None:
            await self.call(self.database.confirm, self._lsn)


class SqlSink(_Database, Sink):
    """Writes each topic to a table. It takes rows, tombstones and Debezium's envelope."""

    Config = SqlSinkConfig
    aliases = (
        "io.confluent.connect.jdbc.JdbcSinkConnector",
        "io.aiven.connect.jdbc.JdbcSinkConnector",
    )
    ignored = (*SQL_IGNORED, "timestamp.granularity=connect_logical")

    def open(self) -> Any:
        from minikafka.connect.connectors.sql_sink import Writer

        return Writer(self.config, self.context)

    async def put(self, records: Sequence[Record]) -> None:
        accepted = [each for each in records if not _truncates(each) or await self._allows(each)]
        for start in range(0, len(accepted), self.config.batch_size):
            await self.call(self.database.write, accepted[start : start + self.config.batch_size])

    async def _allows(self, truncate: Record) -> bool:
        own = {"connection.url": self.config.connection_url}
        own["table.name.format"] = self.config.table_name_format
        if reason := await objection(truncate, self.app, own, self.context.all_configs()):
            self.context.reject(truncate, DataError(reason))
        return not reason


def _truncates(record: Record) -> bool:
    return is_change(record.value) and record.value["op"] == "t"
