"""For chapter 13: a temporary SQLite database."""

from __future__ import annotations

import shutil
import sqlite3
import weakref
from contextlib import closing
from pathlib import Path
from tempfile import mkdtemp
from typing import Any


class Database:
    """A temporary SQLite database, which is deleted when this object is garbage-collected.

        Database("CREATE TABLE t (n); INSERT INTO t VALUES (7)").rows("t")  # [(7,)]

    The database is a file in its own folder. Pass `url` as a connector's `connection.url`.
    """

    def __init__(self, statements: str = "") -> None:
        self.folder = mkdtemp(prefix="minikafka-")
        self.path = Path(self.folder, "data.db")
        self.url = f"jdbc:sqlite:{self.path}"
        weakref.finalize(self, shutil.rmtree, self.folder, ignore_errors=True)
        self.run(statements)

    def run(self, statements: str) -> None:
        """Run SQL statements in a single transaction."""
        with closing(sqlite3.connect(self.path)) as connection:
            connection.executescript(f"BEGIN; {statements}\n; COMMIT")

    def rows(self, table: str, columns: str = "*") -> list[Any]:
        """Return all rows of a table, or an empty list if the table does not exist yet.

        `columns` is the column list of the SELECT statement, such as "id, name".
        """
        with closing(sqlite3.connect(self.path)) as connection:
            if not connection.execute("SELECT 1 FROM pragma_table_info(?)", [table]).fetchall():
                return []
            quoted = table.replace('"', '""')
            return connection.execute(f'SELECT {columns} FROM "{quoted}"').fetchall()
