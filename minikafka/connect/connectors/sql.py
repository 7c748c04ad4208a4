"""A connection through SQLAlchemy, for the source that polls and for the sink."""

from __future__ import annotations

import sqlite3
from functools import partial

import sqlalchemy as sa

from minikafka.connect.connector import Context, RetriableError
from minikafka.connect.connectors.database_configs import SESSION, SqlConfig, address_of, zone_of
from minikafka.connect.originals import log


def quoted(name: str) -> sa.quoted_name:
    return sa.quoted_name(name, quote=True)


class Database:
    def __init__(self, config: SqlConfig, context: Context, creates_file: bool = False) -> None:
        self.context, self.zone = context, zone_of(config.db_timezone)
        address = address_of(config.connection_url)
        self.is_sqlite = isinstance(address, str)
        create = partial(sa.create_engine, poolclass=sa.NullPool, hide_parameters=True)
        if isinstance(address, str):
            path = context.path(address)
            if not (needed := path.parent if creates_file else path).exists():
                raise RetriableError(f"{needed} does not exist")
            # A task's calls come one after another, but from any thread. Named parameters keep
            # SQLAlchemy from searching the statement, with its names, for placeholders.
            connect = partial(sqlite3.connect, path, check_same_thread=False)
            engine = create("sqlite://", creator=connect, paramstyle="named")
        else:
            login = {"user": config.connection_user, "password": config.connection_password}
            address |= {name: text for name, text in login.items() if text}
            if "sslrootcert" in address:
                address["sslrootcert"] = str(context.path(address["sslrootcert"]))
            engine = create("postgresql+psycopg://", connect_args=SESSION | address)
        self.connection = engine.connect()
        self._warnings: set[str] = set()

    def warn_once(self, message: str) -> None:
        if message not in self._warnings:
            self._warnings.add(message)
            log.warning("%s: %s", self.context.name, message)

    def declared_types(self, schema: str | None, table: str) -> dict[str, str]:
        """The columns of a table, or none if it does not exist. A domain has its base type."""
        if self.is_sqlite:
            query = "SELECT name, type FROM pragma_table_xinfo(:table, :schema) WHERE hidden != 1"
        else:
            query = """SELECT attname, format_type(coalesce(nullif(typbasetype, 0), atttypid),
                    nullif(greatest(atttypmod, typtypmod), -1))
                FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid
                WHERE attnum > 0 AND NOT attisdropped AND attrelid =
                    to_regclass(concat_ws('.', quote_ident(:schema), quote_ident(:table)))"""
        rows = self.connection.execute(sa.text(query), {"table": table, "schema": schema})
        return {name: declared.lower() for name, declared in rows}

    def close(self) -> None:
        self.connection.invalidate()  # a rollback could fail, and the server does it anyway
        self.connection.close()
