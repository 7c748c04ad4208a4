"""Reads PostgreSQL's write-ahead log over a replication connection.

    write-ahead log  ──────┬───────────────┬──────────────────┬──────────────►
                        restart         the slot        `Stream.position`
                     decoding begins   Kafka has all     read up to here

The server must begin to decode before the oldest transaction that was open at the slot's position.
If that is far back, the stream stays open between polls, so that the server decodes each
transaction once. Otherwise it is closed, because an open stream delays the server's shutdown.

The stream reads a temporary copy of the slot, and never reports a position as flushed. The server
therefore cannot take it for a synchronous standby, whose answer each commit would wait for.
"""

from __future__ import annotations

from collections.abc import Iterator
from secrets import token_hex
from selectors import EVENT_READ, DefaultSelector
from struct import pack
from typing import Any

from psycopg.errors import OperationalError, error_from_result
from psycopg.pq import ExecStatus
from psycopg.sql import SQL, Identifier

from minikafka.connect.connectors.pgoutput import Message

PATIENCE_S = 0.02
IS_IDLE = """SELECT FROM pg_stat_activity
WHERE pid = %s AND lower(wait_event) = 'walsenderwaitforwal'
    AND %s %% current_setting('wal_block_size')::bigint = 0"""
"""A log that is flushed to the end of a page can end within a record, which cannot be read yet."""


class Stream:
    """A replication connection, which can be started once."""

    def __init__(self, connection: Any, control: Any, restart: int) -> None:
        self.connection, self.control, self.wire = connection, control, connection.pgconn
        self.copy = f"minikafka_{token_hex(8)}"
        self.restart = self.position = restart

    def start(self, slot: str, publication: str, position: int) -> None:
        """Begin with the first transaction that commits at or after `position`."""
        copy = SQL("SELECT pg_copy_logical_replication_slot({}, {}, true)")
        self.connection.execute(copy.format(slot, self.copy))
        names = Identifier(publication).as_string(self.connection).replace("'", "''")
        place = f"{position >> 32:X}/{position % (1 << 32):X}"
        options = f"proto_version '1', publication_names '{names}'"
        command = f"START_REPLICATION SLOT {self.copy} LOGICAL {place} ({options})"
        self._check(self.wire.exec_(command.encode()))
        self.position = position

    def finish(self) -> None:
        """Free the copy at once, because the server may have no other slot to spare."""
        with self.connection:
            self.wire.put_copy_end()
            self.wire.flush()
            while self._receive() is not None:
                pass
            self.connection.execute(f"DROP_REPLICATION_SLOT {self.copy}")

    def messages(self, end: int) -> Iterator[Message]:
        """Yield whole transactions, until the position has reached `end`."""
        is_within = False  # a transaction
        while is_within or self.position < end:
            if (data := self._receive()) is None:
                raise OperationalError("the server has ended the replication")
            if data[:1] == b"w":
                is_within = data[25:26] != b"C"
                if not is_within:
                    self.position = int.from_bytes(data[35:43])
                yield Message(data[25:])
            elif data:  # a keepalive, which may ask for a reply
                if not is_within:
                    self.position = max(self.position, int.from_bytes(data[1:9]))
                if data[17]:
                    self._report(asks=False)
            elif not is_within and self._is_idle(end):
                return
            else:
                self._report(asks=True)
        self._report(asks=False)

    def _is_idle(self, end: int) -> bool:
        return bool(self.control.execute(IS_IDLE, (self.wire.backend_pid, end)).rowcount)

    def _report(self, asks: bool) -> None:
        """Show that we are alive. If we ask, the server answers with its position."""
        self.wire.put_copy_data(pack(">cQQQq?", b"r", self.position, 0, 0, 0, asks))
        self.wire.flush()

    def _receive(self) -> bytes | None:
        """The next message, no bytes after a silence, or None at the end of the stream."""
        while not (received := self.wire.get_copy_data(1))[0]:
            with DefaultSelector() as selector:
                selector.register(self.wire.socket, EVENT_READ)
                if not selector.select(PATIENCE_S):
                    return b""
            self.wire.consume_input()
        if received[0] > 0:
            return bytes(received[1])
        for result in list(iter(self.wire.get_result, None)):
            self._check(result)
        return None

    def _check(self, result: Any) -> None:
        if result.status == ExecStatus.FATAL_ERROR:
            error = error_from_result(result)
            raise error if error.sqlstate else OperationalError(str(error))
