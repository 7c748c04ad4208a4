"""A seeded search: a copy by change data capture equals its source, or a task says why not.

The worker and the broker run in the simulator, and PostgreSQL is real. An even seed has only
ordinary writes, restarts and kills, and must end equal. An odd seed also has an administrator.
A task may fail after a risky step, and a copy may differ if the task warns of a narrow publication.
"""

from contextlib import closing
from random import Random

import psycopg

import minikafka as mk
from minikafka.connect import Worker
from tests.connect.databases import Sqlite

COLUMNS = "n int, name text, big text"
PARTITIONS = """PARTITION BY RANGE (id); CREATE TABLE t0 PARTITION OF t FOR VALUES FROM (0) TO (10);
    CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (10) TO (40);
    CREATE TABLE empty PARTITION OF t FOR VALUES FROM (90) TO (99)"""
SHAPES = {
    "plain": f"CREATE TABLE t (id int PRIMARY KEY, {COLUMNS})",
    "full": f"CREATE TABLE t (id int PRIMARY KEY, {COLUMNS}); ALTER TABLE t REPLICA IDENTITY FULL",
    "deferrable": f"""CREATE TABLE t (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, {COLUMNS});
        ALTER TABLE t REPLICA IDENTITY FULL""",
    "partitioned": f"CREATE TABLE t (id int PRIMARY KEY, {COLUMNS}) {PARTITIONS}",
}
LARGE = "(SELECT string_agg(md5(i || ' {v}'), '') FROM generate_series(1, 150) i)"
INSERT = f"INSERT INTO t (id, n, big) VALUES ({{a}}, {{v}}, {LARGE})"
WRITES = (
    *[INSERT] * 3,
    "INSERT INTO t (id, name) VALUES ({a}, '주문 {v}')",
    "UPDATE t SET n = {v} WHERE id <= {a}",
    f"UPDATE t SET big = {LARGE} WHERE id = {{a}}",
    "UPDATE t SET id = {b} WHERE id = (SELECT min(id) FROM t)",
    "UPDATE t SET id = id + 1 WHERE id < 30",
    "UPDATE t SET id = {a} + {b} - id WHERE id IN ({a}, {b})",
    "UPDATE t SET id = {b} WHERE id = {a}; UPDATE t SET id = {a} WHERE id = {b} AND n % 2 = 0",
    "DELETE FROM t WHERE id IN ({a}, {b})",
    "BEGIN; DELETE FROM t; ROLLBACK",
    f"BEGIN; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; {INSERT}; COMMIT",
    f"TRUNCATE t; {INSERT}",
)
RENAME = "ALTER TABLE t RENAME"
HARMLESS = (
    "ALTER TABLE t ADD c{v} int; UPDATE t SET c{v} = 1 WHERE id < {a}",
    "ALTER TABLE t ADD c{v} int DEFAULT {v}",
    "ALTER TABLE t ADD c{v} serial",
    "ALTER TABLE t DROP name",
    "ALTER TABLE t DROP name; ALTER TABLE t ADD name text",
    f"{RENAME} name TO title{{v}}",
    f"{RENAME} n TO m; UPDATE t SET m = {{v}}; {RENAME} m TO n",
    "ALTER TABLE t ALTER n TYPE bigint USING n + 1",
    *["ALTER TABLE t ALTER id TYPE bigint"] * 3,
    "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)",
    "ALTER PUBLICATION p SET (publish = 'insert, update, delete, truncate')",
    "ALTER TABLE t ALTER n SET DEFAULT 3",
    "ALTER TABLE t REPLICA IDENTITY FULL",
    "CREATE INDEX ON t (n)",
    "VACUUM FULL t",
    "ANALYZE t",
    f"{RENAME} TO away; UPDATE away SET n = {{v}}; ALTER TABLE away RENAME TO t",
    "CREATE SCHEMA IF NOT EXISTS s; CREATE TABLE s.t{v} (id int PRIMARY KEY)",
    "ALTER SYSTEM SET synchronous_commit = off",
    "ALTER SYSTEM SET logical_decoding_work_mem = '64kB'",
    "ALTER SYSTEM SET bytea_output = escape",
    "ALTER SYSTEM SET wal_sender_timeout = 1",
    "ALTER SYSTEM SET idle_in_transaction_session_timeout = '1s'",
    "ALTER SYSTEM SET default_transaction_isolation = serializable",
)
"""After these, too, the copy must end equal."""
HARMLESS_FOR_PARTITIONS = (
    "DROP TABLE empty",
    "ALTER TABLE t DETACH PARTITION empty",
    "CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (40) TO (50); INSERT INTO t (id) VALUES (41)",
    """CREATE TABLE t3 (LIKE t INCLUDING ALL); INSERT INTO t3 (id) VALUES (51);
        ALTER TABLE t ATTACH PARTITION t3 FOR VALUES FROM (50) TO (60)""",
)
TWIN = "CREATE TABLE twin (LIKE t INCLUDING ALL); INSERT INTO twin (id) VALUES ({a})"
RISKY = (
    "ALTER TABLE t DROP CONSTRAINT t_pkey",
    "UPDATE t SET n = 0; ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, n)",
    "ALTER TABLE t ALTER id TYPE bigint USING id + 1",
    "ALTER TABLE t REPLICA IDENTITY NOTHING",
    "ALTER TABLE t REPLICA IDENTITY DEFAULT",
    "CREATE UNIQUE INDEX u ON t (id); ALTER TABLE t REPLICA IDENTITY USING INDEX u",
    f"{TWIN}; {RENAME} TO old{{v}}; ALTER TABLE twin RENAME TO t",
    f"{TWIN}; DROP TABLE t; ALTER TABLE twin RENAME TO t",
    "CREATE SCHEMA IF NOT EXISTS s; ALTER TABLE t SET SCHEMA s; CREATE TABLE t (LIKE s.t)",
    "ALTER PUBLICATION p DROP TABLE t",
    "ALTER PUBLICATION p DROP TABLE t; UPDATE t SET n = {v}; ALTER PUBLICATION p ADD TABLE t",
    "ALTER PUBLICATION p DROP TABLE t; DELETE FROM t WHERE id < 9; ALTER PUBLICATION p ADD TABLE t",
    "ALTER PUBLICATION p SET TABLE t",
    "ALTER PUBLICATION p SET TABLE t WHERE (id > 9)",
    "ALTER PUBLICATION p SET TABLE t (id, n)",
    "ALTER PUBLICATION p SET (publish = 'insert')",
    "ALTER PUBLICATION p SET (publish_via_partition_root = false)",
    "DROP PUBLICATION p",
    "SELECT pg_drop_replication_slot('search')",
)
RISKY_FOR_PARTITIONS = (
    *("TRUNCATE t0", "DROP TABLE t0", "ALTER TABLE t DETACH PARTITION t1") * 2,
    "DELETE FROM t0; DROP TABLE t0",
    """ALTER TABLE t DETACH PARTITION t0; DELETE FROM t0;
        ALTER TABLE t ATTACH PARTITION t0 FOR VALUES FROM (0) TO (10)""",
)
PUBLICATIONS = (
    "FOR TABLE t",
    "FOR ALL TABLES",
    "FOR TABLES IN SCHEMA public WITH (publish_via_partition_root)",
)
END_SESSIONS = """SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE application_name = 'minikafka'"""
IS_NARROW = """SELECT FROM pg_publication JOIN pg_publication_rel ON prpubid = pg_publication.oid
    WHERE NOT pubdelete OR prqual IS NOT NULL OR prattrs IS NOT NULL
    UNION SELECT FROM pg_publication WHERE NOT pubdelete"""
CAUSES = ("a copy would differ", "replication slot", "publication", "needs a primary key")
SINK = {
    "connector.class": "JdbcSinkConnector",
    "topics": "shop.public.t",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    **dict.fromkeys(("auto.create", "auto.evolve", "delete.enabled"), "true"),
}


class Search:
    def __init__(self, seed, server, folder):
        self.seed, self.server, self.random = seed, server, Random(seed)
        self.db, self.story, self.is_risky = server.database(), [], False
        self.db("DROP SCHEMA IF EXISTS s, copies CASCADE; CREATE SCHEMA copies")
        self.connection = self.connect()
        self.shape = self.random.choice(list(SHAPES))
        self.do(SHAPES[self.shape])
        self.do("INSERT INTO t (id, n) SELECT i, i FROM generate_series(1, 19, 2) i")
        source = self.db.capture | {"connector.class": "PostgresConnector", "slot.name": "search"}
        source |= {"publication.name": "p", "table.include.list": "public.t"}
        source["max.batch.size"] = self.random.choice(["3", "2048"])
        if self.random.random() < 0.3:
            self.do(f"CREATE PUBLICATION p {self.random.choice(PUBLICATIONS)}")
            source["publication.autocreate.mode"] = "disabled"
        is_sqlite = self.random.random() < 0.5
        self.copy = Sqlite(folder / f"{seed}.db") if is_sqlite else self.db
        self.target = "copy" if is_sqlite else "copies.copy"
        sink = SINK | {"connection.url": self.copy.url, "table.name.format": self.target}
        self.sim = mk.Simulator(seed=seed)
        self.broker = self.sim.broker(group_initial_rebalance_delay_ms=0)
        small = {"offset_storage_partitions": 2, "status_storage_partitions": 1}
        self.worker = Worker({"in": source, "out": sink}, allowed_paths=str(folder), **small)
        self.process = self.sim.process(self.worker)

    def connect(self):
        connection = self.db.connect()
        connection.execute("SET lock_timeout = 200")  # a copy that holds a lock cannot run now
        return connection

    def do(self, statement):
        """Run a statement, which PostgreSQL may refuse. Returns whether it has run."""
        a, b = self.random.sample(range(20), 2)
        text = statement.format(a=a, b=b, v=len(self.story))
        try:
            self.connection.execute(text)
        except (psycopg.IntegrityError, psycopg.ProgrammingError, psycopg.OperationalError,
                psycopg.NotSupportedError, psycopg.InternalError, psycopg.DataError):  # fmt: skip
            self.connection.rollback()
            self.story.append(f"-- refused: {text}")
            return False
        self.story.append(text)
        return True

    def administer(self):
        is_partitioned = self.shape == "partitioned"
        if self.random.random() < 0.25:
            choices = RISKY + RISKY_FOR_PARTITIONS * 2 * is_partitioned
            self.is_risky |= self.do(self.random.choice(choices))
        else:
            self.do(self.random.choice(HARMLESS + HARMLESS_FOR_PARTITIONS * 4 * is_partitioned))
            self.connection.execute("SELECT pg_reload_conf()")

    def disturb(self):
        fault = self.random.choice(["worker"] * 3 + ["task", "broker", "sessions"] * 2 + ["server"])
        self.story.append(f"-- restart: {fault}")
        if fault == "task":
            if self.worker.is_ready:
                self.worker.soon(self.worker.connectors.restart("in"))
        elif fault == "sessions":
            self.db(END_SESSIONS)
        elif fault == "server":
            self.connection.close()
            self.server.stop()
            self.server.start()
            self.connection = self.connect()
        else:
            process = self.process if fault == "worker" else self.broker
            process.kill()
            if fault == "worker":  # the system would close a real process's connections
                self.db(END_SESSIONS)
            self.do(self.random.choice(WRITES))
            process.restart()

    def rows(self):
        """The source's rows and the copy's. A copy keeps dropped columns, and adds others late."""
        cursor = self.connection.execute("SELECT * FROM t")
        names = [each.name for each in cursor.description]
        wanted = sorted(map(repr, cursor))
        if self.copy is self.db:
            exists = self.connection.execute("SELECT to_regclass('copies.copy')").fetchone()[0]
            query = "SELECT to_json(c) FROM copies.copy c"
            found = [row for (row,) in self.connection.execute(query)] if exists else []
        else:
            known = [name for (name,) in self.copy("SELECT name FROM pragma_table_info('copy')")]
            rows = self.copy("SELECT * FROM copy") if known else []
            found = [dict(zip(known, each, strict=True)) for each in rows]
        return wanted, sorted(repr(tuple(map(row.get, names))) for row in found)

    def tasks(self):
        api = self.worker.connectors
        return [task for name in api.names() for task in api.status(name)["tasks"]]

    def failure(self):
        failed = [each["trace"] for each in self.tasks() if each["state"] == "FAILED"]
        return failed[0].splitlines()[0] if failed else None

    def warning(self):
        """The status's first word of a narrow publication, if the publication is narrow."""
        lines = [line for each in self.tasks() for line in each.get("trace", "").splitlines()]
        warned = [line for line in lines if "so a copy can differ" in line]
        return warned[0] if warned and self.connection.execute(IS_NARROW).rowcount else None

    def run(self):
        has_administrator = self.seed % 2
        assert self.sim.run_until(lambda: self.worker.is_ready, 60_000)
        # An administrator waits for the first offsets, since nothing can be compared without them.
        self.sim.run(2_000 if has_administrator else self.random.choice([0, 50, 1_000]))
        for _ in range(16):
            if (chance := self.random.random()) < 0.12:
                self.disturb()
            elif chance < 0.32 and has_administrator:
                self.administer()
            else:
                self.do(self.random.choice(WRITES))
            self.sim.run(self.random.choice([0, 0, 10, 600]))
        cause = self.settle()
        if has_administrator and not self.is_risky and self.random.random() < 0.5:
            self.rename_key()
            cause = self.settle()
        return cause

    def rename_key(self):
        """The sink adds no key to a table, so the administrator renames the copy's too."""
        self.sim.run(5_000)  # no record with the old name is left
        self.copy(f"ALTER TABLE {self.target} RENAME id TO number")
        self.do(f"{RENAME} id TO number")
        self.sim.run(self.random.choice([0, 600]))
        self.do("DELETE FROM t WHERE number < {a}; INSERT INTO t (number) VALUES (0)")
        self.disturb()

    def settle(self):
        """Wait for the verdict, and check it. Returns what a task has said against the copy."""
        flush = f"SET synchronous_commit = on; CREATE TABLE copies.flush{len(self.story)} ()"
        self.connection.execute(flush)
        equal_count = 0
        for _ in range(90):
            self.sim.run(1_000)
            wanted, got = self.rows()
            is_running = [each["state"] for each in self.tasks()] == ["RUNNING"] * 2
            equal_count = equal_count + 1 if wanted == got and is_running else 0
            if self.failure() or self.warning() or equal_count == 2:
                break
        story = "\n".join([f"seed {self.seed}", *self.story, str(self.tasks())[:1500]])
        if cause := self.failure():
            assert self.is_risky and any(each in cause for each in CAUSES), story
        elif not (cause := self.warning()):
            assert [each[:60] for each in got] == [each[:60] for each in wanted], story
            assert got == wanted and is_running, story
        return cause

    def close(self):
        self.process.kill()
        with self.connection:
            for each in (END_SESSIONS, "ALTER SYSTEM RESET ALL", "SELECT pg_reload_conf()"):
                self.connection.execute(each)


def search(seed, server, folder):
    """Returns the cause if a task has failed or warned, and None if the copy is equal."""
    with closing(Search(seed, server, folder)) as one:
        return one.run()
