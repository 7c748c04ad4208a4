"""A seeded search for a copy by polling that differs from its source while all tasks run.

    orders ─► JdbcSourceConnector ─► topic ─► JdbcSinkConnector ─► copy_orders

Each side is SQLite or PostgreSQL. An application writes, workers are killed and restarted, and in
two of three seeds an administrator changes the tables. At the end the copy has each of the
source's rows, or a task has failed with a cause that one of those changes explains.

Only changes that the mode can see are made. No mode sees a delete, so the copy may keep the rows
of a truncated table.

    python -m tests.connect.polling_search 0 500
"""

import re
import sys
import tempfile
from datetime import datetime, timedelta
from decimal import Decimal
from math import isclose
from pathlib import Path

import minikafka as mk
from tests.connect.databases import Postgres, Sqlite, postgres_server
from tests.connect.test_database_pipelines import SINK, SOURCE, start

MODES = "incrementing", "timestamp", "timestamp+incrementing", "bulk"
VALUES = {
    "int": [0, -7, 2**31 - 1],
    "bigint": [2**53 + 1, -(2**63)],
    "numeric(20,2)": ["0.10", "12345.67", "12345678901234567.89"],
    "numeric(30,6)": ["0.000001", "1.234567"],
    "float8": [0.1 + 0.2, 1e300],
    "text": ["둘 '; --", "", "007", "1e3", "12345678901234567.89"],
    "varchar(30)": ["12.50", "12345678901234567.89"],
    "timestamp": ["2024-01-02 03:04:05.678901", "1969-12-31 23:59:59"],
    "date": ["2024-02-29"],
}
WIDER = {"int": ["bigint", "text"], "numeric(20,2)": ["numeric(30,6)"], "date": ["timestamp"]}
NARROWER = {
    "numeric(30,6)": "numeric(20,1)",
    "float8": "real",
    "timestamp": "timestamp(0)",
    "text": "bigint",
    "varchar(30)": "numeric(20,2)",
}
CHANGED_VALUE = "would round|out of range|invalid input syntax"


class Impatient(Postgres):
    """Time stands still during a statement, so it must not wait for a connector's transaction."""

    def __call__(self, query, *values):
        if query.startswith(("ALTER TABLE", "DROP TABLE", "TRUNCATE")):
            super().__call__("""SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
                WHERE application_name = 'minikafka' AND state = 'idle in transaction'""")
        return super().__call__(query, *values)


class Search:
    def __init__(self, seed, folder, server):
        self.sim = mk.Simulator(seed=seed, trace=False)
        self.random = random = self.sim.random_for("search")
        self.seed, self.folder, self.mode = seed, folder, random.choice(MODES)
        self.postgres = Impatient(server, server.database().name)
        self.postgres("DROP SCHEMA IF EXISTS other CASCADE; ALTER ROLE postgres RESET ALL")
        self.source = random.choice([self.postgres, Sqlite(folder / "a.db")])
        self.copy = random.choice([self.postgres, Sqlite(folder / "b.db")])
        self.is_sqlite = self.source is not self.postgres
        self.columns = {f"c{i}": kind for i, kind in enumerate(random.sample([*VALUES], 4))}
        self.clock = datetime(1969, 1, 1)  # in the past of both the simulator and the server
        self.story, self.causes, self.removed = [], [], set()
        self.narrow = {}  # the copy's narrow columns
        self.create("orders")
        self.insert()

    # --- the application ---
    def create(self, name):
        key = "INTEGER PRIMARY KEY AUTOINCREMENT" if self.is_sqlite else "serial PRIMARY KEY"
        columns = "".join(f", {name} {kind}" for name, kind in self.columns.items())
        self.source(f"CREATE TABLE {name} (id {key}, changed timestamp{columns})")

    def now(self):
        self.clock += timedelta(microseconds=self.random.choice([1, 1_000, 10**6]))
        return f"'{self.clock.isoformat(' ', 'microseconds')}'"

    def value(self, kind):
        value = self.random.choice([*VALUES[kind], None])
        return "NULL" if value is None else "'" + str(value).replace("'", "''") + "'"

    def insert(self, count=None):
        """The rows of one statement share their timestamp."""
        now, count = self.now(), count or self.random.randint(1, 12)
        rows = [", ".join([now, *map(self.value, self.columns.values())]) for _ in range(count)]
        names = ", ".join(["changed", *self.columns])
        self.source(f"INSERT INTO orders ({names}) VALUES ({'), ('.join(rows)})")

    def update(self):
        if self.mode != "incrementing":
            name, rest = self.random.choice([*self.columns]), self.random.randrange(3)
            change = f"{name} = {self.value(self.columns[name])}, changed = {self.now()}"
            self.source(f"UPDATE orders SET {change} WHERE id - id / 3 * 3 = {rest}")

    # --- faults ---
    def kill_worker(self):
        self.process.kill()
        self.insert()
        self.process.restart()

    def kill_broker(self):
        self.broker.kill()
        self.insert()
        self.sim.run(self.random.choice([100, 3_000]))
        self.broker.restart()

    def end_sessions(self):
        self.postgres("""SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
            WHERE application_name = 'minikafka'""")

    # --- the administrator ---
    def touch(self):
        self.source(f"UPDATE orders SET changed = {self.now()}")

    def add_column(self):
        name, kind = f"n{len(self.story)}", self.random.choice([*VALUES])
        self.source(f"ALTER TABLE orders ADD COLUMN {name} {kind}")
        self.columns[name] = kind

    def drop_column(self):
        if len(self.columns) > 1:
            self.source(f"ALTER TABLE orders DROP COLUMN {self.columns.popitem()[0]}")

    def rename_column(self):
        if self.mode != "incrementing":
            (old, kind), new = self.columns.popitem(), f"n{len(self.story)}"
            self.source(f"ALTER TABLE orders RENAME COLUMN {old} TO {new}")
            self.columns[new] = kind
            self.touch()

    def widen_column(self):
        for name in [name for name, kind in self.columns.items() if kind in WIDER][:1]:
            self.columns[name] = self.random.choice(WIDER[self.columns[name]])
            self.causes.append(CHANGED_VALUE)
            self.swap_table()

    def narrow_the_copy(self):
        """The copy's table was made by hand, with types that are too narrow."""
        name, kind = f"n{len(self.story)}", self.random.choice([*NARROWER])
        if self.rows(self.copy, "copy_orders"):
            self.copy(f"ALTER TABLE copy_orders ADD COLUMN {name} {NARROWER[kind]}")
            self.source(f"ALTER TABLE orders ADD COLUMN {name} {kind}")
            self.columns[name], self.narrow[name] = kind, NARROWER[kind]
            self.causes.append(CHANGED_VALUE)

    def swap_table(self):
        """A migration fills a new table, and gives it the old one's name."""
        self.create("next")
        names = ", ".join(["id", "changed", *self.columns])
        self.source(f"INSERT INTO next ({names}) SELECT {names} FROM orders")
        self.source("DROP TABLE orders")
        self.source("ALTER TABLE next RENAME TO orders")
        if not self.is_sqlite:
            sequence = "pg_get_serial_sequence('orders', 'id')"
            self.source(f"SELECT setval({sequence}, max(id)) FROM orders")

    def hide_table(self):
        self.source("ALTER TABLE orders RENAME TO hidden")
        self.sim.run(2_000)
        self.source("ALTER TABLE hidden RENAME TO orders")

    def truncate(self):
        self.removed |= self.rows(self.source, "orders").keys()
        self.source("DELETE FROM orders" if self.is_sqlite else "TRUNCATE orders")
        self.insert()

    def restart_ids(self):
        """`incrementing` can notice this only while the new ids are below its offset."""
        self.insert(3)
        self.settle()
        self.removed |= self.rows(self.source, "orders").keys()
        self.source("DROP TABLE orders")
        self.create("orders")
        self.insert(1)
        self.settle()

    def forget_timestamp(self):
        self.source("INSERT INTO orders (changed) VALUES (NULL)")
        self.causes += ["would never be read"] * ("timestamp" in self.mode)

    def change_key(self):
        if not self.is_sqlite:
            query = "SELECT conname FROM pg_constraint WHERE conrelid = 'orders'::regclass"
            for (name,) in self.source(query):
                self.source(f"ALTER TABLE orders DROP CONSTRAINT {name}")
            self.causes.append("needs an incrementing.column.name")

    def add_namesake(self):
        self.postgres("""CREATE SCHEMA IF NOT EXISTS other; CREATE TABLE IF NOT EXISTS other.orders
            AS SELECT 9999 AS id, timestamp '2020-01-01' AS changed""")

    def change_settings(self):
        self.postgres("""ALTER ROLE postgres SET timezone = 'America/Lima';
            ALTER ROLE postgres SET extra_float_digits = -3""")
        self.end_sessions()

    # --- the verdict ---
    def rows(self, db, table):
        if isinstance(db, Sqlite):
            names = [name for (name,) in db("SELECT name FROM pragma_table_info(?)", table)]
            rows = db(f"SELECT * FROM {table}") if names else []
        else:
            with db.connect() as connection:
                connection.execute("SET extra_float_digits = 3; SET DateStyle = ISO")
                if not connection.execute("SELECT to_regclass(%s)", [table]).fetchone()[0]:
                    return {}
                cursor = connection.execute(f"SELECT * FROM {table}")
                names, rows = [each.name for each in cursor.description], cursor.fetchall()
        return {row["id"]: row for row in (dict(zip(names, it, strict=True)) for it in rows)}

    def difference(self):
        source, copy = self.rows(self.source, "orders"), self.rows(self.copy, "copy_orders")
        for key, row in source.items():
            for name, value in row.items():
                kind = {"id": "int", "changed": "timestamp", **self.columns}[name]
                found = copy.get(key, {}).get(name)
                if self.is_rounded(name, value, found):
                    continue
                if comparable(value, kind) != comparable(found, kind):
                    return f"row {key} has {value!r} in {name} ({kind}), and its copy {found!r}"
        return sorted(copy.keys() - source.keys() - self.removed)

    def is_rounded(self, name, value, found):
        """Whether a `real` has dropped the noise of a sum such as 0.1 + 0.2."""
        if self.copy is not self.postgres or None in (value, found):
            return False
        return self.narrow.get(name) == "real" and isclose(value, found, rel_tol=1e-15)

    def failures(self):
        api = self.worker.connectors if self.worker.is_ready else None
        tasks = [task for name in api.names() for task in api.status(name)["tasks"]] if api else []
        return [task["trace"] for task in tasks if task["state"] == "FAILED"]

    def settle(self):
        """Wait until the rows are equal and the offsets are stored, or a task has failed."""
        for _ in range(45):
            self.sim.run(2_000)
            if self.failures() or not self.difference():
                break
        self.sim.run(3_000)

    def run(self):
        """Returns whether a task has failed."""
        random, self.broker = self.random, self.sim.broker()
        with self.sim.admin() as admin:
            admin.create_topics([mk.NewTopic("orders", random.choice([1, 3]), 1)])
        zone = {"db.timezone": random.choice(["UTC", "Asia/Seoul"])}
        source = {"connection.url": self.source.url, "mode": self.mode, "table.whitelist": "orders"}
        source["poll.interval.ms"] = "2000" if self.mode == "bulk" else "500"
        sink = {"connection.url": self.copy.url, "table.name.format": "copy_${topic}"}
        sink |= {"auto.evolve": "true", "tasks.max": random.choice("12")}
        connectors = {"in": SOURCE | source | zone, "out": SINK | sink | zone}
        self.worker, self.process = start(self.sim, self.folder, connectors)
        steps = [self.insert, self.update] * 3
        steps += [self.kill_worker, self.kill_worker, self.kill_broker, self.end_sessions]
        changes = [
            *(self.add_column, self.drop_column, self.rename_column, self.widen_column),
            *(self.narrow_the_copy, self.swap_table, self.hide_table, self.truncate),
            *(self.restart_ids, self.forget_timestamp, self.change_key, self.add_namesake),
            self.change_settings,
        ]
        plan = random.choices(steps, k=8) + random.choices(changes, k=3 if self.seed % 3 else 0)
        for step in [*random.sample(plan, len(plan)), self.insert]:
            self.sim.run(random.choice([0, 30, 700, 4_000]))
            self.story.append(step.__name__)
            step()
        self.settle()
        story = f"seed {self.seed}, {self.mode}, {self.source.url} to {self.copy.url}: {self.story}"
        for trace in (failures := self.failures()):
            assert any(re.search(cause, trace) for cause in self.causes), f"{story}\n{trace}"
        assert failures or not (difference := self.difference()), f"{story}\n{difference}"
        self.process.kill()
        return bool(failures)


def comparable(value, kind):
    """SQLite has numbers and times as text."""
    if value is None or kind == "text":
        return value if value is None else str(value)
    return (
        datetime.fromisoformat(str(value)) if kind in ("timestamp", "date") else Decimal(str(value))
    )


def search(seeds, server):
    """Raises AssertionError for a wrong copy. Returns a line about the seeds with a failed task."""
    failed = count = 0
    for seed in seeds:
        count += 1
        with tempfile.TemporaryDirectory() as folder:
            failed += Search(seed, Path(folder), server).run()
    return f"{failed} of {count} seeds ({failed / count:.0%}) end with a failed task"


if __name__ == "__main__":
    with postgres_server() as running:
        print(search(range(int(sys.argv[1]), int(sys.argv[2])), running))
