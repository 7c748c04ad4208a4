"""Refuses the connections of database drivers that open their sockets in C.

No audit hook sees those sockets, so a search would write to the real database in each of its runs.
Drivers that use Python's sockets, such as PyMySQL and asyncpg, need no entry here. Importing a
driver is allowed, because libraries such as Django REST framework import one that they never use.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from contextlib import suppress
from functools import cache
from pkgutil import resolve_name
from typing import Any

CONNECTS = {
    "psycopg": "connect Connection.connect AsyncConnection.connect",
    "psycopg2": "connect",
    "MySQLdb": "connections.Connection.__init__",
    "mysql.connector": "connection_cext.CMySQLConnection.connect",
    "mariadb": "connections.Connection.__init__",
    "pymssql": "connect",
    "pyodbc": "connect",
    "oracledb": "init_oracle_client",
    "cx_Oracle": "connect",
}
"""By driver, the functions that lead to a server."""

ADVICE = "give mk.script a fake module, or allow the real one with modules={{{0!r}: {0}}}"


@cache
def connects() -> list[tuple[str, Any, str]]:
    """For each such function that is installed: its driver, its owner and its name.

    This imports the drivers, because one that a turn imports would run that turn unchanged.
    """
    found = []
    for driver, paths in CONNECTS.items():
        for path in paths.split():
            place, _, name = f"{driver}.{path}".rpartition(".")
            with suppress(ImportError, AttributeError):  # mysql.connector may lack its C part
                owner = resolve_name(place)
                getattr(owner, name)
                found.append((driver, owner, name))
    return found


def real_among(modules: Mapping[str, Any]) -> set[str]:
    """The drivers that a test allows, by passing them to `mk.script` instead of a fake."""
    return {name for name in CONNECTS.keys() & modules if modules[name] is sys.modules.get(name)}
