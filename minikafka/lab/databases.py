"""For chapter 13: a temporary SQLite database, and minikafka's HTTP servers as processes."""

from __future__ import annotations

import json
import re
import shutil
import sqlite3
import subprocess
import sys
import weakref
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from tempfile import TemporaryFile, mkdtemp
from typing import Any


class Database:
    """A SQLite file in its own folder, which is deleted with this object.

    >>> Database("CREATE TABLE t (n); INSERT INTO t VALUES (7)").rows("t")
    [(7,)]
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


@contextmanager
def http_server(*arguments: str) -> Iterator[Callable[..., Any]]:
    """Run `minikafka ARGUMENTS` on a free port of this machine during a `with` block.

    Yields `request(method, path, body=None)`, which sends and returns JSON.
    """
    from http.client import HTTPConnection

    command = [sys.executable, "-m", "minikafka", *arguments, "--listen", "127.0.0.1:0"]

    def request(method: str, path: str, body: object = None) -> Any:
        with closing(HTTPConnection(address, timeout=90)) as connection:
            headers = {"Content-Type": "application/json"}
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        if response.status >= 400:
            raise RuntimeError(f"{method} {path} gave {response.status}: {text}")
        return json.loads(text or "null")

    with (
        TemporaryFile() as log,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log) as process,
    ):
        try:
            assert process.stdout is not None
            if not (ready := re.search(rb"http://(\S+)", process.stdout.readline())):
                log.seek(0)
                raise RuntimeError(log.read().decode(errors="replace"))
            address = ready[1].decode()
            yield request
        finally:
            process.terminate()
