"""Change data capture where the log does not tell all, or where it could harm the source."""

import threading
import time
from contextlib import ExitStack

import pytest

from minikafka.connect import RetriableError
from minikafka.connect.connectors.databases import PostgresSource
from minikafka.connect.connectors.postgres_catalog import VERSION
from minikafka.connect.converters import converter, parse_json
from minikafka.engine.config import ConfigError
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
RENAME = "ALTER TABLE t RENAME {} TO {}".format
UNPUBLISHED = "ALTER PUBLICATION p DROP TABLE t; {}; ALTER PUBLICATION p ADD TABLE t".format
MOVE_KEY = """ALTER TABLE t ADD wide bigint; UPDATE t SET wide = {}; ALTER TABLE t DROP id, DROP n,
    ADD PRIMARY KEY (wide); ALTER TABLE t RENAME wide TO id""".format
EMPTY = "CREATE TABLE t2 PARTITION OF t DEFAULT"
ATTACH = """CREATE TABLE t3 (LIKE t INCLUDING ALL); INSERT INTO t3 VALUES ({}, 7);
    ALTER TABLE t ATTACH PARTITION t3 DEFAULT""".format
FULL = f"{PLAIN}; ALTER TABLE t REPLICA IDENTITY FULL"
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

    def key(self, record):
        """The key's only column, whatever its name is."""
        (value,) = record.key.values()
        return value

    def poll(self):
        records = [each for each in self.task.poll() if each.value]
        for each in (each for each in records if each.topic == "shop.public.t"):
            if each.value["op"] == "t":
                self.rows.clear()
            elif each.value["op"] == "d":
                self.rows.pop(self.key(each), None)
            else:
                self.rows.setdefault(self.key(each), {}).update(each.value["after"])
        self.task.call("commit")
        return records

    def ops(self):
        return [(each.value["op"], each.key and each.key["id"]) for each in self.poll()]

    def restart(self):
        self.task.call("stop")
        self.task = Driver(PostgresSource, self.settings, offsets=self.task.offsets).__enter__()

    def check(self):
        self.poll()
        rows = self.db("SELECT to_json(t), t.* FROM t ORDER BY 2")
        wanted = [row[0] for row in rows]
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
    assert db("SELECT id FROM t1") == [(6,)]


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
    assert db("UPDATE t SET n = 5 RETURNING n") == [(5,), (5,)]


def test_a_table_without_an_identity_is_taken_out_even_if_the_slot_is_lost(db, copy):
    made = copy(PLAIN, slot_name="lost")
    made.restart()
    db("SELECT pg_drop_replication_slot('lost'); ALTER TABLE t REPLICA IDENTITY NOTHING")
    fails(made, "slot lost was dropped")
    assert db("UPDATE t SET n = 5 RETURNING n") == [(5,), (5,)]


def test_a_partition_that_loses_its_identity_leaves_a_named_publication(db):
    db("CREATE PUBLICATION p WITH (publish_via_partition_root)")
    db(PARTITIONED.replace(" PRIMARY KEY", ""))
    db("ALTER TABLE t0 REPLICA IDENTITY FULL; ALTER TABLE t1 REPLICA IDENTITY FULL")
    with Driver(PostgresSource, db.capture | NAMED) as task:
        task.poll()
        db("ALTER TABLE t0 REPLICA IDENTITY NOTHING")
        with pytest.raises(ConfigError, match="t0 needs a primary key"):
            task.poll()
    assert db("UPDATE t SET n = 5 RETURNING n") == [(5,), (5,)]


@pytest.mark.parametrize("way", ["excluded", "renamed"])
def test_a_table_that_was_captured_once_leaves_a_named_publication(way, db, copy):
    tables = f"{PLAIN}; CREATE TABLE other (id int PRIMARY KEY); CREATE PUBLICATION p"
    made = copy(tables, publication_name="p")
    if way == "excluded":
        made.settings["table_exclude_list"] = "public.t"
        made.restart()
        made.poll()
    name = "t" if way == "excluded" else "u"
    db("ALTER TABLE t REPLICA IDENTITY NOTHING")
    if way == "renamed":
        db("ALTER TABLE t RENAME TO u")
    made.poll()
    assert db(f"UPDATE {name} SET n = 5 RETURNING n") == [(5,), (5,)]
    if way == "renamed":
        fails(made, r"public\.u needs a primary key")


def test_a_swapped_table_leaves_a_named_publication_that_the_task_has_created(db, copy):
    made = copy(PLAIN, **NAMED)
    db("""CREATE TABLE new (LIKE t INCLUDING ALL); INSERT INTO new SELECT * FROM t;
        ALTER TABLE t RENAME TO u; ALTER TABLE new RENAME TO t""")
    made.check()
    made.restart()
    db("ALTER TABLE u REPLICA IDENTITY NOTHING")
    made.poll()
    assert db("UPDATE u SET n = 5 RETURNING n") == [(5,), (5,)]


@pytest.mark.parametrize("terms", ["(id)", "WHERE (id > 5)"])
def test_a_table_with_a_filter_or_column_list_is_never_taken_out(terms, db, copy):
    made = copy(f"{PLAIN}; CREATE PUBLICATION p FOR TABLE t {terms}", **NAMED)
    before = db("SELECT * FROM pg_publication_tables")
    db("ALTER TABLE t REPLICA IDENTITY NOTHING")
    made.poll()
    assert db("SELECT * FROM pg_publication_tables") == before
    assert "refuses to update public.t while p has it" in str(made.task.context.warnings)


def test_a_table_that_somebody_else_has_published_stays_and_gets_a_warning(db, copy, caplog):
    copy(f"{PLAIN}; CREATE TABLE notes (n int); CREATE PUBLICATION p FOR TABLE notes", **NAMED)
    assert "refuses to update public.notes while p has it" in caplog.text
    assert ("notes",) in db("SELECT tablename FROM pg_publication_tables")


# --- a start that fails ---
def published(db):
    query = "SELECT pubname, tablename FROM pg_publication"
    return db(f"{query} LEFT JOIN pg_publication_tables USING (pubname) ORDER BY 1, 2")


@pytest.mark.parametrize(
    ("before", "settings", "after"),
    [
        ("", {}, []),
        ("", NAMED, []),
        ("CREATE PUBLICATION p", NAMED, [("p", None)]),
        ("CREATE PUBLICATION p FOR TABLE t", NAMED, [("p", "t")]),
    ],
)
def test_a_start_without_a_free_slot_undoes_what_it_has_published(
    db, copy, before, settings, after
):
    db("SELECT pg_create_physical_replication_slot('s' || n) FROM generate_series(1, 50) n")
    with pytest.raises(RetriableError, match="all replication slots are in use"):
        copy(f"{PLAIN}; {before}", **settings)
    assert published(db) == after


def test_a_start_that_cannot_read_a_table_leaves_no_slot(db, copy):
    db("CREATE ROLE blind LOGIN REPLICATION; GRANT USAGE ON SCHEMA public TO blind")
    with pytest.raises(ConfigError, match=r"may not read all rows of public\.t"):
        copy(f"{PLAIN}; CREATE PUBLICATION p FOR TABLE t", **THEIRS, **{"database.user": "blind"})
    assert db("SELECT * FROM pg_replication_slots") == [] and published(db) == [("p", "t")]


def test_a_failed_start_leaves_the_publication_of_a_running_connector(db, copy):
    running = copy(PLAIN, **NAMED)
    with pytest.raises(ConfigError, match="needs a primary key"):
        copy("CREATE TABLE notes (n int)", publication_name="p", slot_name="second")
    db("INSERT INTO t VALUES (3, 3)")
    assert running.ops() == [("c", 3)]


@pytest.mark.parametrize("excluded", ["secrets", "secr.*", "public.secr*", "%.SECRETS", "secr%"])
def test_an_exclusion_in_another_syntax_publishes_nothing(db, copy, excluded):
    with pytest.raises(ConfigError, match=r"does not exclude public\.secrets"):
        copy(f"{PLAIN}; CREATE TABLE secrets (id int PRIMARY KEY)", table_exclude_list=excluded)
    assert published(db) == []


def test_an_exclusion_of_schemas_takes_no_wildcards(copy):
    with pytest.raises(ConfigError, match=r"pub\* in schema\.exclude\.list does not exclude"):
        copy(PLAIN, schema_exclude_list="pub*")


@pytest.mark.parametrize("is_compared", [True, False])
def test_an_exclusion_in_another_syntax_lets_no_later_table_through(is_compared, db, copy):
    tables = f"{PLAIN}; CREATE PUBLICATION p FOR ALL TABLES"
    made = copy(tables, publication_name="p", table_exclude_list="secret_.*")
    db("CREATE TABLE secret_keys (id int PRIMARY KEY); INSERT INTO secret_keys VALUES (1)")
    if not is_compared:  # as if the table was created just after the comparison
        capture = made.task.connector.database
        capture._compared = capture._one(VERSION)
    fails(made, r"does not exclude public\.secret_keys")


def test_an_excluded_table_or_schema_may_come_and_go(db, copy):
    tables = f"""{PLAIN}; CREATE TABLE audit_log (id int PRIMARY KEY);
        CREATE SCHEMA audit; CREATE TABLE audit.log (n int)"""
    made = copy(tables, table_exclude_list="audit.*,public.t2")
    assert made.task.context.warnings == ["public.t2 in table.exclude.list matches no table"]
    db("DROP SCHEMA audit CASCADE; CREATE TABLE t2 AS SELECT 1 n; INSERT INTO audit_log VALUES (4)")
    assert made.ops() == [("c", 4)]
    made.restart()
    made.check()


def test_the_first_start_does_not_skip_a_table_without_a_key(db, copy):
    with pytest.raises(ConfigError, match=r"public\.notes needs a primary key.*table\.exclude"):
        copy(f"{PLAIN}; CREATE TABLE notes (n int)")
    assert published(db) == []
    copy("SELECT", table_exclude_list="public.notes", slot_name="second").check()


# --- values that the log lacks ---
def test_rows_do_not_share_a_key_for_lack_of_a_generated_column(db, copy):
    table = "CREATE TABLE t (n int, g int GENERATED ALWAYS AS (n) STORED, PRIMARY KEY (n, g))"
    with pytest.raises(ConfigError, match=r"g, a generated part of the key|generated column g"):
        copy(table, **NAMED)
    assert db("SELECT * FROM pg_publication") == []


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
    tables = f"""CREATE TABLE t (id int PRIMARY KEY, n int, big text);
        CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES (1, 0, 'child');
        INSERT INTO t VALUES (1, 0, {LARGE("a")})"""
    made = copy(tables, table_exclude_list="public.child")
    db("UPDATE ONLY t SET n = 1; DELETE FROM ONLY t")
    assert made.poll()[0].value["after"]["big"] != "child"


@pytest.mark.parametrize("key", ["", "DEFERRABLE"])
@pytest.mark.parametrize("is_compared", [True, False])
def test_a_dropped_column_does_not_hide_the_other_values(key, is_compared, db, copy):
    made = copy(f"""CREATE TABLE t (id int PRIMARY KEY {key}, a text, b text);
        ALTER TABLE t REPLICA IDENTITY {"FULL" if key else "DEFAULT"};
        INSERT INTO t SELECT id, {LARGE("a")}, {LARGE("b")} FROM generate_series(1, 2) id""")
    db(f"UPDATE t SET id = id + {1 if key else 5}; ALTER TABLE t DROP a")
    if not is_compared:  # as if the column was dropped just after the comparison
        capture = made.task.connector.database
        capture._compared = capture._one(VERSION)
        with pytest.raises(RetriableError, match="has changed while it was read"):
            made.poll()
        made.restart()
    made.check()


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


@pytest.mark.parametrize(
    "change",
    [
        "ALTER TABLE t ADD m float DEFAULT random()",
        "ALTER TABLE t ADD m serial",
        "ALTER TABLE t ADD m int GENERATED ALWAYS AS (n) STORED; ALTER TABLE t RENAME m TO g",
        "CREATE DOMAIN positive int CHECK (VALUE > 0); ALTER TABLE t ADD m positive",
        "ALTER TABLE t0 SET TABLESPACE slow",
        "ALTER TABLE t ALTER id SET DEFAULT 0 & VACUUM FULL t",
        "CLUSTER t0 USING t0_pkey & REINDEX TABLE CONCURRENTLY t & VACUUM FULL",
    ],
)
def test_a_rewrite_is_no_truncate_and_no_new_key(change, db, copy):
    with db.connect() as admin:
        admin.execute("SET allow_in_place_tablespaces = on")
        admin.execute("DROP TABLESPACE IF EXISTS slow")
        admin.execute("CREATE TABLESPACE slow LOCATION ''")
    made = copy(f"{PARTITIONED}; CREATE TABLE empty PARTITION OF t DEFAULT")
    for each in change.split("&"):
        db(each)
    made.poll()
    db("ALTER TABLE t DROP IF EXISTS g; UPDATE t SET n = 7")
    made.check()


def test_a_partition_may_be_altered_after_its_table_was_truncated(db, copy):
    made = copy(PARTITIONED)
    db("TRUNCATE t")
    db("GRANT SELECT ON t1 TO public")
    assert made.ops() == [("t", None)]


def test_a_key_may_get_a_longer_limit(db, copy):
    made = copy("CREATE TABLE t (id varchar(5) PRIMARY KEY); ALTER TABLE t REPLICA IDENTITY FULL")
    db("ALTER TABLE t ALTER id TYPE varchar(9); INSERT INTO t VALUES ('123456789')")
    assert made.ops() == [("c", "123456789")]


@pytest.mark.parametrize("terms", ["", "CREATE PUBLICATION p FOR ALL TABLES"])
def test_a_published_table_may_become_a_partition(terms, db, copy):
    tables = f"{PARTITIONED}; CREATE TABLE t2 (LIKE t INCLUDING ALL); {terms}"
    made = copy(tables, **(THEIRS if terms else {}))
    db("INSERT INTO t2 VALUES (21, 0), (1, 0); DELETE FROM t2 WHERE id = 1")
    db("ALTER TABLE t ATTACH PARTITION t2 DEFAULT")
    made.check()
    db("UPDATE t SET n = 4")
    made.check()


def test_an_interrupted_copy_of_a_partition_misses_no_delete(db, copy):
    made = copy(f"{PARTITIONED}; CREATE PUBLICATION p FOR TABLE t", max_batch_size="1", **THEIRS)
    while len(made.rows) < 2:
        made.poll()
    db("""CREATE TABLE t2 (LIKE t INCLUDING ALL); INSERT INTO t2 VALUES (21, 0), (22, 0);
        ALTER TABLE t ATTACH PARTITION t2 DEFAULT""")
    while 21 not in made.rows:
        made.poll()
    db("DELETE FROM t WHERE id = 21")
    made.settings["max_batch_size"] = "100"
    made.restart()
    made.check()


@pytest.mark.parametrize("terms", [None, "FOR ALL TABLES WITH (publish_via_partition_root)"])
def test_the_partitions_of_an_excluded_table_are_excluded(terms, db):
    db(f"{PARTITIONED}; CREATE TABLE other (id int PRIMARY KEY); INSERT INTO other VALUES (1)")
    if terms:
        db(f"CREATE PUBLICATION p {terms}")
    settings = {"table.exclude.list": "public.t", "publication.name": "p"}
    with Driver(PostgresSource, db.capture | settings) as task:
        assert [each.topic for each in task.poll()] == ["shop.public.other"]


def test_a_table_that_is_chosen_again_gets_a_warning(db, copy, caplog):
    made = copy(f"{PLAIN}; CREATE TABLE other (id int PRIMARY KEY)")
    for excluded in ("public.t", ""):
        assert "captured before" not in caplog.text
        made.settings["table.exclude.list"] = excluded
        made.restart()
        db("DELETE FROM t")
        made.poll()
    assert "public.t was captured before" in caplog.text


def test_a_schema_with_a_dot_is_copied_once(db, copy):
    db('DROP SCHEMA IF EXISTS "a.b" CASCADE; CREATE SCHEMA "a.b"')
    try:
        tables = PLAIN.replace(" t ", ' "a.b".t ')
        made = copy(tables, schema_include_list="a.b")
        made.restart()
        assert made.ops() == []
    finally:
        db('DROP SCHEMA "a.b" CASCADE')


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
        (PARTITIONED, "TRUNCATE t0; ALTER TABLE t ALTER n SET DEFAULT 1", "t0 was truncated"),
        (PARTITIONED, "DROP TABLE t0", "detached or dropped"),
        (PARTITIONED, "ALTER TABLE t DETACH PARTITION t0", "detached or dropped"),
        (PLAIN, SWAP, "public.t was replaced"),
        (PLAIN, "ALTER TABLE t RENAME TO old", "public.t was renamed"),
        (PLAIN, "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n)", "the key of"),
        (PLAIN, "ALTER PUBLICATION p DROP TABLE t", "p does not have public.t"),
        (PLAIN, "DROP PUBLICATION p", "p does not have public.t"),
        (PLAIN, UNPUBLISHED("DELETE FROM t WHERE id = 1"), "p has changed"),
        (PLAIN, "ALTER TABLE t ALTER id TYPE bigint USING id + 1", "the key of"),
        (PLAIN, f"{RENAME('id', 'x')}; {RENAME('n', 'id')}; {RENAME('x', 'n')}", "the key of"),
        (PLAIN, MOVE_KEY("id + 1"), "the key of"),
        (f"{PARTITIONED}; {EMPTY}", "INSERT INTO t VALUES (21); DROP TABLE t2", "or dropped"),
        (PARTITIONED, f"DROP TABLE t0; {ATTACH(21)}", "or dropped"),
    ],
    ids=lambda text: text[-30:],
)
def test_a_loss_that_no_copy_can_mend_fails_the_task(tables, change, cause, db, copy):
    made = copy(tables, **NAMED)
    db(change)
    fails(made, cause)


@pytest.mark.sample(where=lambda is_running: is_running)
@pytest.mark.parametrize("is_running", [True, False], ids=["running", "stopped"])
@pytest.mark.parametrize(
    ("tables", "change"),
    [
        (PLAIN, "ALTER TABLE t ALTER id TYPE bigint"),
        (FULL, "ALTER TABLE t ALTER id TYPE bigint USING 13 - id"),
        (FULL, "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id)"),
        (PLAIN, RENAME("id", "number")),
        (FULL, RENAME("id", "number")),
        (PARTITIONED, RENAME("id", "number")),
        (PLAIN, MOVE_KEY("id")),
        (f"{PARTITIONED}; {EMPTY}", "DROP TABLE t2"),
        (f"{PARTITIONED}; {EMPTY}", "TRUNCATE t2"),
        (f"{PARTITIONED}; {EMPTY}", f"DROP TABLE t2; {ATTACH(21)}"),
        (PARTITIONED, "DELETE FROM t0; ALTER TABLE t DETACH PARTITION t0"),
        (PARTITIONED, f"DROP TABLE t0; {ATTACH(1)}"),
        (PLAIN, SWAP.replace("VALUES (3, 3)", "SELECT id, 9 FROM t")),
        (PLAIN, UNPUBLISHED("UPDATE t SET n = 9")),
        (PLAIN, "ALTER PUBLICATION p SET (publish_via_partition_root)"),
    ],
    ids=lambda text: text[-30:],
)
def test_a_table_that_has_kept_its_keys_is_still_copied(tables, change, is_running, db, copy):
    made = copy(tables, **NAMED)
    db("INSERT INTO t VALUES (14), (15); UPDATE t SET id = 16 WHERE id = 15")
    db("DELETE FROM t WHERE id IN (14, 16)")
    db(change)
    if "new RENAME" not in change:  # the new table is not published yet
        db("INSERT INTO t VALUES (13)")
    if not is_running:
        made.restart()
    made.check()
    db("INSERT INTO t VALUES (17); DELETE FROM t WHERE t::text LIKE '(12%'")
    made.restart()
    made.check()


@pytest.mark.parametrize(
    "key", ["'주 문'::text", "'a'::char(3)", "true", "1.50", "now()", "'\\x00'::bytea", "0.1::real"]
)
def test_the_sum_of_keys_is_the_same_in_the_log_and_in_the_table(key, db):
    db(f"CREATE TABLE t AS SELECT {key} k, 1 id; ALTER TABLE t ADD PRIMARY KEY (id, k)")
    with Driver(PostgresSource, db.capture) as task:
        task.poll()
        db("INSERT INTO t SELECT k, 2 FROM t; UPDATE t SET id = 3 WHERE id = 1")
        db("ALTER TABLE t ALTER id TYPE bigint")
        assert [it.value["op"] for it in task.poll() if it.value] == [*"cdcrr"]


def test_a_table_may_be_truncated_just_after_it_has_lost_a_partition(db, copy):
    made = copy(f"{PARTITIONED}; CREATE PUBLICATION p FOR ALL TABLES", **THEIRS)
    db("DROP TABLE t0; TRUNCATE t; INSERT INTO t VALUES (13)")
    made.check()


def test_an_interrupted_copy_after_a_wider_key_goes_on(db, copy):
    made = copy(PLAIN)
    made.settings["max_batch_size"] = "1"
    made.restart()
    db("ALTER TABLE t ALTER id TYPE bigint, ALTER n TYPE bigint USING n + 5")
    while not made.poll():
        pass
    made.settings["max_batch_size"] = "100"
    made.restart()
    made.check()


@pytest.mark.parametrize("has_notes", [True, False])
def test_the_offsets_of_an_earlier_release_get_their_sums(has_notes, db, copy):
    made = copy(f"{PARTITIONED}; {EMPTY}")
    made.task.offsets = [
        (partition, {k: v for k, v in offset.items() if k not in ("sums", "sum_lsn")})
        for partition, offset in made.task.offsets
        if has_notes or "table" not in partition
    ]
    made.restart()
    assert made.ops() == []
    db("DROP TABLE t2")
    assert made.ops() == []
    db("DROP TABLE t0")
    fails(made, "detached or dropped")


@pytest.mark.parametrize("terms", ["", "CREATE PUBLICATION p FOR ALL TABLES"])
@pytest.mark.parametrize("is_running", [True, False], ids=["running", "stopped"])
def test_no_data_sends_each_first_row_of_a_new_table_once(terms, is_running, db, copy):
    tables = f"{PARTITIONED.replace(' PRIMARY KEY', '')}; {terms}"
    full = "ALTER TABLE {} REPLICA IDENTITY FULL".format
    db(f"CREATE TABLE old (id int PRIMARY KEY); INSERT INTO old VALUES (5); {tables}")
    db(f"{full('t0')}; {full('t1')}")
    settings = {"snapshot_mode": "no_data", "publication_name": "p", "table_exclude_list": ".*old"}
    with Driver(PostgresSource, db.capture | settings) as task:
        assert task.poll() == []
        db(f"{EMPTY}; {full('t2')}; INSERT INTO t VALUES (21)")
        db("CREATE TABLE users (id int PRIMARY KEY); INSERT INTO users VALUES (101)")
        sent = task.poll() if is_running else []
    settings["table_exclude_list"] = ""
    with Driver(PostgresSource, db.capture | settings, offsets=task.offsets) as task:
        db("INSERT INTO users VALUES (102)")
        sent += task.poll() + task.poll()
    assert sorted(each.value["after"]["id"] for each in sent) == [21, 101, 102]


def test_no_data_warns_of_a_new_table_that_it_cannot_read(ada, db, copy):
    made = copy(
        f"{PLAIN}; CREATE PUBLICATION p FOR TABLE t",
        snapshot_mode="no_data",
        **ada | THEIRS | {"table_include_list": ""},
    )
    db("CREATE TABLE u AS SELECT 1 id; ALTER PUBLICATION p ADD TABLE u")
    assert made.ops() == [] and "first rows of public.u" in str(made.task.context.warnings)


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


@pytest.mark.parametrize("settings", [{}, {"table_include_list": "public.*"}])
def test_a_new_table_without_a_key_fails_the_task_at_its_first_row(settings, db, copy):
    made = copy("CREATE TABLE other (id int PRIMARY KEY)", **settings)
    db("CREATE TABLE t (id int)")
    assert made.ops() == made.ops() == []
    db("INSERT INTO t VALUES (1); INSERT INTO other VALUES (8); UPDATE t SET id = 2")
    fails(made, r"public\.t needs a primary key")
    db("ALTER TABLE t ADD PRIMARY KEY (id)")
    assert sorted(made.ops()) == [("c", 8), ("r", 2)]


def test_a_migration_may_add_the_key_after_the_table(db, copy):
    made = copy("CREATE TABLE other (id int PRIMARY KEY)")
    db("CREATE TABLE t (id int)")
    made.poll()
    db("ALTER TABLE t ADD PRIMARY KEY (id); INSERT INTO t VALUES (1)")
    made.check()


def test_the_status_lists_the_tables_that_are_not_replicated(db, copy):
    tables = f"{PLAIN}; CREATE UNLOGGED TABLE cache AS SELECT 1 n; CREATE TABLE notes AS SELECT 1 n"
    theirs = THEIRS | {"table_include_list": ""}
    made = copy(f"{tables}; CREATE PUBLICATION p FOR TABLE t", **theirs)
    made.check()
    assert [each.split()[0] for each in made.task.context.warnings] == [
        "public.cache",
        "public.notes",
    ]


def test_an_open_transaction_delays_only_the_copy_of_a_new_table(db, copy):
    made = copy("CREATE TABLE other (id int PRIMARY KEY)")
    with db.connect(autocommit=False) as slow:
        slow.execute("INSERT INTO other VALUES (7)")
        db(f"{PLAIN}; INSERT INTO other VALUES (8)")
        assert made.ops() == [("c", 8)]
    made.check()


def test_a_prepared_transaction_delays_only_the_copy_of_a_new_table(db, copy):
    made = copy("CREATE TABLE other (id int PRIMARY KEY)")
    db("BEGIN; INSERT INTO other VALUES (7); PREPARE TRANSACTION 'slow'")
    end = threading.Timer(5, db, ["ROLLBACK PREPARED 'slow'"])
    end.start()
    db(f"{PLAIN}; INSERT INTO other VALUES (8)")
    ops = made.ops()
    end.join()
    assert ops == [("c", 8)]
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
    ("tables", "terms", "cause", "rows"),
    [
        (PLAIN, "t WHERE (id % 2 = 0)", "has a row filter for public.t", [[4, 4], [12, 2]]),
        (PARTITIONED, "t0 WHERE (id > 3), t1", "row filter for public.t0", [[4, 4], [12, 2]]),
        (PLAIN, "t (id)", "has a column list for public.t", [[1], [3], [4], [12]]),
        (
            PLAIN,
            "t WITH (publish = 'insert')",
            "not publish update",
            [[1, 1], [3, 3], [4, 4], [12, 2]],
        ),
    ],
    ids=["rows", "partitions", "columns", "inserts"],
)
def test_a_narrow_publication_gets_a_warning(tables, terms, cause, rows, db, copy, caplog):
    made = copy(f"{tables}; CREATE PUBLICATION p FOR TABLE {terms}", **THEIRS)
    db("INSERT INTO t VALUES (3, 3), (4, 4)")
    made.poll()
    assert [[*made.rows[key].values()] for key in sorted(made.rows)] == rows
    assert cause in caplog.text and cause in str(made.task.context.warnings)


def test_a_publication_may_be_narrowed_later(db, copy):
    made = copy(f"{PLAIN}; CREATE PUBLICATION p FOR TABLE t", **THEIRS)
    db("ALTER PUBLICATION p SET TABLE t WHERE (id > 5); INSERT INTO t VALUES (3), (13)")
    made.poll()
    assert sorted(made.rows) == [1, 12, 13] and "row filter" in str(made.task.context.warnings)
    db("DELETE FROM t WHERE id = 1; ALTER PUBLICATION p SET TABLE t")
    fails(made, "p has changed")


def test_a_publication_without_deletes_outlives_rows_that_have_gone(db, copy):
    terms = "FOR TABLE t WITH (publish = 'insert', publish_via_partition_root)"
    made = copy(f"{PARTITIONED}; CREATE PUBLICATION p {terms}", **THEIRS)
    db("DELETE FROM t0; DROP TABLE t0; INSERT INTO t VALUES (13)")
    assert made.ops() == [("c", 13)]


def test_a_publication_must_have_a_named_table(copy):
    with pytest.raises(ConfigError, match=r"does not have public\.t"):
        copy(f"{PLAIN}; CREATE PUBLICATION p", **THEIRS)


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


def test_a_partition_that_is_published_as_its_parent_is_refused(copy):
    terms = "FOR TABLE t WITH (publish_via_partition_root)"
    with pytest.raises(ConfigError, match=r"changes of public\.t0 as those of public\.t$"):
        copy(
            f"{PARTITIONED}; CREATE PUBLICATION p {terms}",
            **NAMED | {"table_include_list": "public.t0"},
        )


@pytest.mark.parametrize("terms", ["ALL TABLES", "TABLES IN SCHEMA public", "TABLE t, other"])
@pytest.mark.parametrize(("names", "topic"), [("", "t0"), ("public.t", "t")])
def test_a_published_table_may_get_its_first_partition_later(terms, names, topic, db, copy):
    root, first = PARTITIONED.split(";")[:2]
    tables = f"{root}; CREATE TABLE other (id int PRIMARY KEY); CREATE PUBLICATION p FOR {terms}"
    made = copy(tables, publication_name="p", table_include_list=names)
    db(f"{first}; INSERT INTO t VALUES (1)")
    assert {each.topic for each in made.poll()} == {f"shop.public.{topic}"}


@pytest.mark.parametrize("change", ["OWNER TO ada", "SET (publish = 'insert, truncate')"])
def test_a_publication_may_get_another_owner_or_truncate(change, ada, db, copy):
    insert_only = "CREATE PUBLICATION p FOR TABLE t WITH (publish = 'insert')"
    made = copy(f"{PLAIN}; {insert_only}", skipped_operations="u,d", **THEIRS)
    db(f"ALTER PUBLICATION p {change}; INSERT INTO t VALUES (3)")
    made.check()


# --- a user with few rights ---
@pytest.fixture
def ada(db):
    if not db("SELECT 1 FROM pg_roles WHERE rolname = 'ada'"):
        db("CREATE USER ada REPLICATION; GRANT CREATE ON DATABASE postgres TO ada")
    db("GRANT USAGE ON SCHEMA public TO ada")
    return {"database.user": "ada", "publication_name": "p"}


@pytest.mark.parametrize(
    ("setup", "cause", "grant"),
    [
        ("CREATE PUBLICATION p FOR ALL TABLES", "may not read", "GRANT SELECT ON t TO ada"),
        ("", "must be owner", "ALTER TABLE t OWNER TO ada"),
    ],
)
def test_a_new_table_waits_for_the_users_rights_until_it_has_rows(
    setup, cause, grant, ada, db, copy
):
    other = "CREATE TABLE other (id int PRIMARY KEY); ALTER TABLE other OWNER TO ada"
    made = copy(f"{other}; {setup}", **ada)
    db("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO other VALUES (8)")
    assert made.ops() == [("c", 8)]
    db("INSERT INTO t VALUES (1)")
    fails(made, cause)
    db(grant)
    made.check()


def test_the_right_to_read_a_table_is_enough_for_its_partitions(ada, db, copy):
    terms = "FOR TABLE t WITH (publish_via_partition_root)"
    made = copy(f"{PARTITIONED}; GRANT SELECT ON t TO ada; CREATE PUBLICATION p {terms}", **ada)
    db("""CREATE TABLE t2 (LIKE t INCLUDING ALL); INSERT INTO t2 VALUES (21, 0);
        ALTER TABLE t ATTACH PARTITION t2 DEFAULT""")
    made.check()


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


def test_a_domain_has_one_schema_in_the_copy_and_in_the_log(db):
    db("""CREATE DOMAIN moment timestamp(3); CREATE DOMAIN price numeric(9, 2);
        CREATE DOMAIN fee price; CREATE TABLE t (a moment PRIMARY KEY, b price, c fee);
        INSERT INTO t VALUES ('2024-01-01', 1, 2)""")
    with Driver(PostgresSource, db.capture | {"time.precision.mode": "adaptive"}) as task:
        (copied,) = task.poll()
        db("UPDATE t SET b = b")
        (changed,) = task.poll()
    assert changed.value_schema == copied.value_schema


def test_a_changed_key_has_debeziums_headers(db, copy):
    made = copy(PLAIN)
    db("UPDATE t SET id = 2 WHERE id = 1")
    new, old = [("__debezium.newkey", b'{"id":2}')], [("__debezium.oldkey", b'{"id":1}')]
    assert [each.headers for each in made.task.poll()] == [new, new, old]


@pytest.mark.sample(where=lambda seed: seed in (1, 2))
@pytest.mark.parametrize("seed", range(4))
def test_a_copy_is_equal_or_a_task_says_why_not(seed, server, tmp_path):
    search(seed, server, tmp_path)
