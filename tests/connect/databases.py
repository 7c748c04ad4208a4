"""Databases for the tests, and a way to call a connector without a worker."""

import os
import shutil
import sqlite3
import subprocess
import tempfile
import time
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from bench.servers import free_port
from minikafka.connect.connector import Context
from minikafka.connect.converters import converter

EMPTY = """SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
    WHERE application_name = 'minikafka';
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots;
DROP SCHEMA public CASCADE; CREATE SCHEMA public;
DO $$ DECLARE name text; BEGIN FOR name IN SELECT pubname FROM pg_publication LOOP
    EXECUTE format('DROP PUBLICATION %I', name); END LOOP; END $$"""


class Sqlite:
    def __init__(self, path):
        self.path, self.url = path, f"jdbc:sqlite:{path}"
        self("PRAGMA journal_mode = WAL")

    def __call__(self, query, *values):
        with closing(sqlite3.connect(self.path, isolation_level=None)) as connection:
            connection.execute("PRAGMA synchronous = OFF")
            return connection.execute(query, values).fetchall()


class Postgres:
    """One database of a server."""

    def __init__(self, server, name):
        self.server, self.name = server, name
        self.url = f"jdbc:postgresql://127.0.0.1:{server.port}/{name}?user=postgres"
        self.capture = {
            "database.hostname": "127.0.0.1",
            "database.port": str(server.port),
            "database.user": "postgres",
            "database.dbname": name,
            "topic.prefix": "shop",
        }

    def connect(self, autocommit=True):
        import psycopg

        address = {"host": "127.0.0.1", "port": self.server.port, "dbname": self.name}
        return psycopg.connect(**address, user="postgres", autocommit=autocommit)

    def __call__(self, query, *values):
        with self.connect() as connection:
            cursor = connection.execute(query, values or None)
            return cursor.fetchall() if cursor.description else None


class PostgresServer:
    """PostgreSQL on loopback. It refuses to run as root, so root starts it as nobody."""

    def __init__(self, directory, binaries):
        self.directory, self.binaries, self.port = directory, binaries, free_port()

    def run(self, program, *arguments):
        user = {"user": "nobody", "extra_groups": []} if os.geteuid() == 0 else {}
        command = [self.binaries / program, "-D", self.directory / "data", *arguments]
        subprocess.run(
            command, cwd=self.directory, check=True, stdout=subprocess.DEVNULL, timeout=120, **user
        )

    def start(self):
        options = f"-h 127.0.0.1 -p {self.port} -k '' -c wal_level=logical -c fsync=off"
        options += " -c max_replication_slots=50 -c timezone=Asia/Seoul -c datestyle=German"
        options += " -c max_prepared_transactions=1"
        self.run("pg_ctl", "start", "-w", "-l", "log", "-o", options)

    def stop(self, mode="immediate"):
        self.run("pg_ctl", "stop", "-w", "-m", mode)

    def database(self):
        """The server's one database, emptied. A new one would cost hundreds of files."""
        database = Postgres(self, "postgres")
        with database.connect() as connection:
            connection.execute(EMPTY)
        return database


def binaries(version, directory):
    """The folder with `initdb`. A given version is installed from conda-forge into `directory`."""
    if version is None:
        found = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
        if not found:
            pytest.skip("this test needs PostgreSQL (Debian's package postgresql)")
        return found[-1].parent
    if not shutil.which("micromamba"):
        pytest.skip(f"this test needs micromamba, to install PostgreSQL {version}")
    command = ["micromamba", "create", "--yes", "--quiet", "--prefix", directory]
    command += ["--override-channels", "--channel", "conda-forge", f"postgresql={version}"]
    subprocess.run(command, check=True)
    return directory / "bin"


@contextmanager
def postgres_server(version=None):
    """A server of this version, of the one in MINIKAFKA_POSTGRES, or else of the installed one."""
    pytest.importorskip("psycopg")
    version = version or os.environ.get("MINIKAFKA_POSTGRES")
    with tempfile.TemporaryDirectory() as name:  # others cannot enter pytest's directories
        if os.geteuid() == 0:
            shutil.chown(name, "nobody")
        server = PostgresServer(Path(name), binaries(version, Path(name, "programs")))
        server.run("initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "-N")
        server.start()
        try:
            yield server
        finally:
            server.stop()


class Driver:
    """Plays the worker and the app for one task. Records pass through JsonConverter."""

    def __init__(self, kind, settings, directory=None, offsets=()):
        self.offsets = list(offsets)
        self.context = Context("test", 0, 1, list(offsets), [directory] if directory else [])
        self.connector = kind(kind.Config.of(settings), self.context, self)
        self.json, self.now_ms = converter("JsonConverter", {}), time.time() * 1000

    async def blocking(self, work, *arguments):
        return work(*arguments)

    async def sleep(self, ms):
        self.now_ms += ms

    def call(self, name, *arguments):
        try:
            getattr(self.connector, name)(*arguments).send(None)
        except StopIteration as end:
            return end.value

    def __enter__(self):
        self.call("start")
        return self

    def __exit__(self, *exception):
        self.call("stop")

    def poll(self):
        """One batch, without the records that only move an offset."""
        self.now_ms += self.connector.config.poll_interval_ms
        records = self.call("poll")
        for each in records:
            if each.source_offset is not None:
                self.offsets.insert(0, (each.source_partition, each.source_offset))
        return [self._through_json(each) for each in records if each.topic]

    def _through_json(self, record):
        key = self.json.from_bytes(self.json.to_bytes(record.key, record.key_schema))
        value = self.json.from_bytes(self.json.to_bytes(record.value, record.value_schema))
        return record._replace(key=key[0], key_schema=key[1], value=value[0], value_schema=value[1])

    def put(self, records):
        """Returns the messages about the rejected records."""
        self.context.rejected.clear()
        self.call("put", records)
        return [str(error) for _, error in self.context.rejected]
