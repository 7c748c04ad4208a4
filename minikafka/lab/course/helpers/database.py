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
    """A SQLite file in its own folder, which is deleted with this object.

        Database("CREATE TABLE t (n); INSERT INTO t VALUES (7)").rows("t")  # [(7,)]

    Its `url` is the value for a connector's `connection.url`.
    """

    def __init__(self, statements: str = "") -> None:
        self.folder = mkdtemp(prefix="minikafka-")
        self.path = Path(self.folder, "data.db")
        self.url = f"jdbc:sqlite:{self.path}"
        weakref.finalize(self, shutil.rmtree, self.folder, ignore_errors=True)
        self.run(statements)

    def run(self, statements: str) -> None:
        """Run SQL statements as one transaction."""
        with closing(sqlite3.connect(self.path)) as connection:
            connection.executescript(f"BEGIN; {statements}\n; COMMIT")

    def rows(self, table: str, columns: str = "*") -> list[Any]:
        """All rows of a table, or none if it does not exist yet. `columns` is SQL."""
        with closing(sqlite3.connect(self.path)) as connection:
            if not connection.execute("SELECT 1 FROM pragma_table_info(?)", [table]).fetchall():
                return []
            quoted = table.replace('"', '""')
            return connection.execute(f'SELECT {columns} FROM "{quoted}"').fetchall()
