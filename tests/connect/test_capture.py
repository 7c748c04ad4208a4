"""Change data capture where the log does not tell all, or where it could harm the source."""

import threading
import time
from contextlib import ExitStack

import pytest

from minikafka.config import ConfigError
from minikafka.connect import RetriableError
from minikafka.connect.connectors.databases import PostgresSource
from minikafka.connect.converters import converter, parse_json
from tests.connect.capture_search import search
from tests.connect.databases import Driver, postgres_server

PLAIN = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (12, 2)"
PARTITIONED = """CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
    CREATE TABLE t0 PARTITION OF t FOR VALUES FROM (0) TO (10);
    CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (10) TO (20);
    INSERT INTO t VALUES (1, 1), (12, 2)"""
SWAP = """CREATE TABLE new (LIKE t INCLUDING ALL); INSERT INTO new VALUES (3, 3);
    ALTER TABLE t RENAME TO old; ALTER TABLE new RENAME TO t"""
LARGE = "(SELECT string_agg(md5(n || '{}'), '') FROM generate_series(1, 500) n)".format
NAMED = {"table_include_list": "public.t", "publication_name": "p"}
THEIRS = NAMED | {"publication_autocreate_mode": "disabled"}


@pytest.fixture(scope="module")
def server():
    with postgres_server() as running:
        yield running


@pytest.fixture
def db(server):
    return server.database()


class Copy:
    """A task, and the rows that its records for `public.t` add up to."""

    def __init__(self, db, settings):
        self.db, self.settings, self.rows = db, db.capture | settings, {}
        self.task = Driver(PostgresSource, self.settings).__enter__()

    def poll(self):
        records = [each for each in self.task.poll() if each.value]
        for each in (each for each in records if each.topic == "shop.public.t"):
            if each.value["op"] == "t":
                self.rows.clear()
            elif each.value["op"] == "d":
                self.rows.pop(each.key["id"], None)
            else:
                self.rows.setdefault(each.key["id"], {}).update(each.value["after"])
        self.task.call("commit")
        return records

    def ops(self):
        return [(each.value["op"], each.key and each.key["id"]) for each in self.poll()]

    def restart(self):
        self.task.call("stop")
        self.task = Driver(PostgresSource, self.settings, offsets=self.task.offsets).__enter__()

    def check(self):
        self.poll()
        wanted = [row for (row,) in self.db("SELECT to_json(t) FROM t ORDER BY id")]
        got = [self.rows[key] for key in sorted(self.rows)]
        assert [{name: row.get(name) for name in wanted[0]} for row in got] == wanted


@pytest.fixture
def copy(db):
    with ExitStack() as stack:

        def start(tables, **settings):
            db(tables)
            made = Copy(db, settings)
            stack.callback(lambda: made.task.call("stop"))
            made.poll()
            return made

        yield start


def fails(made, cause):
    """The task names the cause, and a restart does not hide it."""
    for _ in range(2):
        with pytest.raises(ConfigError, match=cause):
            made.poll()
        made.restart()


# --- the source comes to no harm ---
def test_an_open_transaction_is_decoded_once(db, copy):
    made = copy(f"{PLAIN}; CREATE TABLE bulk (n int, filler text)", **NAMED)
    decoders = []
    with db.connect(autocommit=False) as load:
        load.execute("INSERT INTO bulk SELECT n, repeat('x', 100) FROM generate_series(1, 20000) n")
        for number in range(2, 8):
            db("INSERT INTO t VALUES (%s)", number)
            assert made.ops() == [("c", number)]
            decoders += db("""SELECT slot_name, active_pid FROM pg_replication_slots JOIN
                pg_stat_replication ON pid = active_pid WHERE flush_lsn IS NULL""")
    assert len(decoders) == 6 and len(set(decoders[1:])) == 1  # one decoder, which is no standby


def test_a_quiet_task_does_not_delay_a_shutdown(db, copy):
    made = copy(PLAIN)
    db("DELETE FROM t")
    made.poll()
    assert db("SELECT pid FROM pg_stat_replication") == []


@pytest.mark.parametrize(
    "tables",
    [
        "CREATE TABLE t (id int) PARTITION BY RANGE (id)",
        "CREATE TABLE t (id int) PARTITION BY RANGE (id); ALTER TABLE t REPLICA IDENTITY FULL",
        "CREATE TABLE t (id int PRIMARY KEY DEFERRABLE) PARTITION BY RANGE (id)",
        """CREATE TABLE t (id int) PARTITION BY RANGE (id); CREATE TABLE t0 PARTITION OF t
            FOR VALUES FROM (0) TO (1); ALTER TABLE t0 REPLICA IDENTITY FULL""",
    ],
)
def test_a_future_partition_can_be_updated(tables, db, copy):
    copy(f"CREATE TABLE other (id int PRIMARY KEY); {tables}")
    db("CREATE TABLE t1 PARTITION OF t DEFAULT; INSERT INTO t VALUES (5); UPDATE t SET id = 6")


def test_partitions_with_full_identity_share_their_tables_topic(db, copy):
    keyless = PARTITIONED.replace(" PRIMARY KEY", "")
    full = "ALTER TABLE t0 REPLICA IDENTITY FULL; ALTER TABLE t1 REPLICA IDENTITY FULL"
    db(f"{keyless}; {full}")
    with Driver(PostgresSource, db.capture) as task:
        task.poll()
        db("UPDATE t SET n = 3; TRUNCATE t")
        records = task.poll()
    assert [(each.topic, each.value["op"]) for each in records] == [
        ("shop.public.t", op) for op in "uut"
    ]


@pytest.mark.parametrize(
    ("tables", "loss"),
    [
        (PLAIN, "ALTER TABLE t DROP CONSTRAINT t_pkey"),
        (PLAIN, "ALTER TABLE t REPLICA IDENTITY NOTHING"),
        (PARTITIONED, "ALTER TABLE t0 REPLICA IDENTITY NOTHING"),
    ],
)
def test_a_table_that_loses_its_identity_is_taken_out(tables, loss, db, copy):
    made = copy(tables)
    db(loss)
    fails(made, "needs a primary key")
    db("UPDATE t SET n = 5")


# --- values that the log lacks ---
@pytest.mark.parametrize(
    "change",
    [
        "UPDATE t SET id = id + 1",
        "UPDATE t SET id = 3 - id WHERE id < 3",
        "UPDATE t SET id = 2 WHERE id = 1; UPDATE t SET id = 9 WHERE n = 1",
        "INSERT INTO t VALUES (1, 7); DELETE FROM t WHERE n = 7",
    ],
)
def test_a_deferrable_key_loses_no_row(change, db, copy, caplog):
    made = copy("""CREATE TABLE t (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, n int);
        ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)""")
    assert "has a deferrable key" in caplog.text
    db(change)
    made.check()


def test_a_large_value_is_not_read_before_its_commit_is_visible(db, copy):
    made = copy(f"{PLAIN}; ALTER TABLE t ADD big text; UPDATE t SET big = {LARGE('old')}")

    def set_standby(name):
        db(f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
        db("SELECT pg_reload_conf()")
        time.sleep(0.3)

    change = f"UPDATE t SET big = {LARGE('new')}; UPDATE t SET n = 5"
    writer = threading.Thread(target=db, args=[change])
    set_standby("slow")
    try:
        writer.start()
        while not db("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"):
            assert writer.is_alive()
        with pytest.raises(RetriableError, match="synchronous standby"):
            made.poll()
    finally:
        set_standby("")
        writer.join()
    made.restart()
    made.check()


def test_a_large_value_is_not_read_from_a_child_table(db, copy):
    made = copy(f"""CREATE TABLE t (id int PRIMARY KEY, n int, big text);
        CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES (1, 0, 'child');
        INSERT INTO t VALUES (1, 0, {LARGE("a")})""")
    db("UPDATE ONLY t SET n = 1; DELETE FROM ONLY t")
    assert made.poll()[0].value["after"]["big"] != "child"


# --- what the log does not show ---
@pytest.mark.parametrize("tables", [PLAIN, PARTITIONED], ids=["plain", "partitioned"])
def test_rows_that_change_outside_the_log_are_sent_again(tables, db, copy):
    made = copy(tables)
    for change in (
        "DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (1, 5); ALTER TABLE t ADD a serial",
        "ALTER TABLE t ADD c int DEFAULT 7",
        "UPDATE t SET n = 8; ALTER TABLE t ALTER n TYPE bigint USING n * 2",
        "ALTER TABLE t RENAME a TO b",
        "ALTER TABLE t DROP b; ALTER TABLE t ADD b int",
        "ALTER TABLE t RENAME n TO m; UPDATE t SET m = 9; ALTER TABLE t RENAME m TO n",
        "CREATE TYPE mood AS ENUM ('ok'); ALTER TABLE t ADD m mood DEFAULT 'ok'",
        "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'",
    ):
        db(change)
        made.check()


def test_routine_work_sends_no_row_again(db, copy):
    made = copy(PARTITIONED)
    for change in (
        "VACUUM FULL t",
        "ALTER TABLE t ADD m int, ALTER n SET NOT NULL",
        "CREATE INDEX ON t (n); ANALYZE t",
        "ALTER TABLE t DROP m",
    ):
        db(change)
        assert made.ops() == []
    db("CREATE TABLE t2 PARTITION OF t DEFAULT; INSERT INTO t VALUES (25, 0)")
    assert made.ops() == [("c", 25)]
    db("SET synchronous_commit = off; TRUNCATE t")
    assert made.ops() == [("t", None)]
    db("VACUUM FULL t")
    assert made.ops() == []


def test_an_attached_partition_is_copied(db, copy, caplog):
    made = copy(PARTITIONED)
    assert "public.t is partitioned" in caplog.text
    db("""CREATE TABLE t2 (LIKE t INCLUDING ALL); INSERT INTO t2 VALUES (21, 0);
        ALTER TABLE t ATTACH PARTITION t2 DEFAULT""")
    assert made.ops() == [("r", 21)]


@pytest.mark.parametrize(
    ("tables", "change", "cause"),
    [
        (PARTITIONED, "TRUNCATE t0", "public.t0 was truncated"),
        (PARTITIONED, "TRUNCATE t0; INSERT INTO t VALUES (2); ANALYZE t", "t0 was truncated"),
        (PARTITIONED, "DROP TABLE t0", "detached or dropped"),
        (PARTITIONED, "ALTER TABLE t DETACH PARTITION t0", "detached or dropped"),
        (PLAIN, SWAP, "public.t was replaced"),
        (PLAIN, "ALTER TABLE t RENAME TO old", "public.t was renamed"),
        (PLAIN, "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)", "the key of"),
        (PLAIN, "ALTER PUBLICATION p DROP TABLE t", "p does not have public.t"),
        (PLAIN, "DROP PUBLICATION p", "p does not have public.t"),
        (PLAIN, "ALTER PUBLICATION p DROP TABLE t; ALTER PUBLICATION p ADD TABLE t", "has changed"),
    ],
    ids=lambda text: text[-30:],
)
def test_a_loss_that_no_copy_can_mend_fails_the_task(tables, change, cause, db, copy):
    made = copy(tables, **NAMED)
    db(change)
    fails(made, cause)


def test_a_task_that_skips_truncates_keeps_the_old_rows(db, copy, caplog):
    made = copy(PARTITIONED, skipped_operations="t", **NAMED)
    db("DROP TABLE t0")
    assert made.ops() == [] and "detached or dropped" in caplog.text
    db(SWAP)
    assert made.ops() == [("r", 3)]


def test_a_new_table_is_captured_without_a_restart(db, copy):
    made = copy("CREATE TABLE other (id int PRIMARY KEY)")
    db(PLAIN)
    made.check()


def test_an_open_transaction_delays_only_the_copy_of_a_new_table(db, copy):
    made = copy("CREATE TABLE other (id int PRIMARY KEY)")
    with db.connect(autocommit=False) as slow:
        slow.execute("INSERT INTO other VALUES (7)")
        db(f"{PLAIN}; INSERT INTO other VALUES (8)")
        assert made.ops() == [("c", 8)]
    made.check()


def test_the_offsets_of_an_earlier_release_copy_nothing_again(db, copy):
    made = copy(PLAIN)
    partition, offset = next(each for each in made.task.offsets if "table" not in each[0])
    made.task.offsets = [(partition, {"lsn": offset["lsn"], "copied": offset["copied"]})]
    db("INSERT INTO t VALUES (3)")
    made.restart()
    assert made.ops() == [("c", 3)]


# --- an administrator's publication ---
@pytest.mark.parametrize(
    ("terms", "cause"),
    [
        ("FOR TABLE t WHERE (id > 5)", "has a row filter for public.t"),
        ("FOR TABLE t (id)", "has a column list for public.t"),
        ("FOR TABLE t WITH (publish = 'insert, delete')", "does not publish update"),
        ("", "does not have public.t"),
    ],
)
def test_a_publication_that_holds_back_changes_is_refused(terms, cause, copy):
    with pytest.raises(ConfigError, match=cause):
        copy(f"{PLAIN}; CREATE PUBLICATION p {terms}", **THEIRS)


def test_a_publication_may_lack_what_the_settings_skip(db, copy):
    insert_only = "CREATE PUBLICATION p FOR TABLE t WITH (publish = 'insert')"
    made = copy(f"{PLAIN}; {insert_only}", skipped_operations="u,d", **THEIRS)
    db("INSERT INTO t VALUES (3)")
    made.check()
    db("TRUNCATE t")
    fails(made, "was truncated")


@pytest.mark.parametrize("via_root", [False, True])
def test_a_named_table_gets_the_changes_of_its_partitions(via_root, db, copy):
    terms = f"FOR TABLE t WITH (publish_via_partition_root = {via_root})"
    made = copy(f"{PARTITIONED}; CREATE PUBLICATION p {terms}", **THEIRS)
    db("CREATE TABLE t2 PARTITION OF t DEFAULT; UPDATE t SET id = id + 10")
    made.check()


def test_partitions_have_their_own_topics_if_the_publication_says_so(db, caplog):
    db(f"{PARTITIONED}; CREATE PUBLICATION p FOR ALL TABLES")
    with Driver(PostgresSource, db.capture | {"publication.name": "p"}) as task:
        assert [each.topic for each in task.poll()] == ["shop.public.t0", "shop.public.t1"]
    assert "lacks publish_via_partition_root" in caplog.text


# --- Debezium's records ---
@pytest.mark.parametrize(
    ("mode", "wanted"),
    [
        (None, [1_500_000, 1_500_000, 1_500_000, 1_500_000]),
        ("adaptive", [1_500, 1_500_000, 1_500, 1_500_000]),
        ("adaptive_time_microseconds", [1_500_000, 1_500_000, 1_500, 1_500_000]),
        ("connect", [1_500, 1_500, 1_500, 1_500]),
    ],
)
def test_the_unit_of_times(mode, wanted, db, caplog):
    db("""CREATE TABLE t (a time(3) PRIMARY KEY, b time, c timestamp(3), d timestamp);
        INSERT INTO t SELECT x::time, x::time, x, x
        FROM CAST('1970-01-01 0:0:1.5' AS timestamp) x""")
    with Driver(
        PostgresSource, db.capture | ({"time.precision.mode": mode} if mode else {})
    ) as task:
        (record,) = task.poll()
    plain = converter("JsonConverter", {"schemas.enable": "false"})
    value = parse_json(plain.to_bytes(record.value, record.value_schema).decode())
    assert list(value["after"].values()) == wanted
    assert ("sent in microseconds" in caplog.text) == (mode is None)


def test_a_changed_key_has_debeziums_headers(db, copy):
    made = copy(PLAIN)
    db("UPDATE t SET id = 2 WHERE id = 1")
    new, old = [("__debezium.newkey", b'{"id":2}')], [("__debezium.oldkey", b'{"id":1}')]
    assert [each.headers for each in made.task.poll()] == [new, new, old]


@pytest.mark.parametrize("seed", range(4))
def test_a_copy_is_equal_or_a_task_says_why_not(seed, server, tmp_path):
    search(seed, server, tmp_path)
