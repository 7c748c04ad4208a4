"""The database connectors without a worker, on SQLite and on a real PostgreSQL."""

import subprocess
import sys
import tracemalloc
from datetime import datetime
from decimal import Decimal
from functools import partial

import pytest

from minikafka.connect import Record, RetriableError
from minikafka.connect.connectors.databases import PostgresSource, SqlSink, SqlSource
from minikafka.connect.transforms import UNAVAILABLE, transforms
from minikafka.engine.config import ConfigError
from tests.connect.databases import Driver, Sqlite, postgres_server

UPSERT = {"insert_mode": "upsert", "pk_mode": "record_key", "delete_enabled": True}
LARGE = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 500) n)"

TYPES = """CREATE TABLE t (id int PRIMARY KEY, price numeric(30,10), free numeric, at timestamp,
    zoned timestamptz, day date, clock time, name text DEFAULT 'x', raw bytea, yes boolean,
    ratio float8, small int2, code uuid, doc jsonb, list int[], round numeric(5,-2))"""
VALUES = """INSERT INTO t VALUES (1, 12345678901234567890.0123456789, 1.50,
    '2024-01-02 03:04:05.678901', '2024-01-02 03:04:05.678901+09', '1969-12-31', '01:02:03.456789',
    '둘 ''%s', '\\x00ff', true, 0.1, -5, gen_random_uuid(), '{"a": [1]}', '{1,NULL}', 1200),
    (2, 'NaN', 'Infinity', 'infinity', '-infinity', '0044-03-15 BC', '24:00', '', '', false, 'NaN',
    0, NULL, 'null', '{}', 0); INSERT INTO t (id, name) VALUES (3, NULL)"""


def types(postgres):
    """PostgreSQL 14 has no negative scales."""
    is_old = postgres("SHOW server_version_num")[0][0].startswith("14")
    return TYPES.replace("(5,-2)", "(5,0)") if is_old else TYPES


@pytest.fixture(scope="module")
def server():
    with postgres_server() as running:
        yield running


@pytest.fixture
def postgres(server):
    return server.database()


@pytest.fixture
def sqlite(tmp_path):
    return Sqlite(tmp_path / "a.db")


@pytest.fixture(params=["sqlite", "postgres"])
def db(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def source(tmp_path):
    def create(db, mode, offsets=(), **more):
        return Driver(
            SqlSource, {"connection.url": db.url, "mode": mode, **more}, tmp_path, offsets
        )

    return create


@pytest.fixture
def sink(tmp_path):
    def create(db, **more):
        settings = {"connection_url": db.url, "auto_create": True, "table_name_format": "copy"}
        return Driver(SqlSink, settings | more, tmp_path)

    return create


@pytest.fixture
def capture(postgres):
    def create(offsets=(), **more):
        settings = {**postgres.capture, **more}
        return Driver(PostgresSource, settings, offsets=offsets)

    return create


def ids(records):
    return [each.value["id"] for each in records]


def ops(records):
    return [(each.value and each.value["op"], each.key and each.key["id"]) for each in records]


def rows(*values):
    return [Record("t", each, {"id": each["id"]}) for each in values]


# --- values ---
@pytest.mark.parametrize("way", ["poll", "copy", "log"])
def test_every_value_survives(way, postgres, source, sink, capture):
    postgres(types(postgres) + ("" if way == "log" else ";" + VALUES))
    with source(postgres, "bulk") if way == "poll" else capture() as reader:
        if way == "log":
            assert reader.poll() == []
            postgres(VALUES)
        records = reader.poll()
    postgres("CREATE TABLE same (LIKE t)")
    for table in ("same", "copy"):
        with sink(postgres, table_name_format="public." + table) as writer:
            assert writer.put(records) == []
        query = "SELECT x::text FROM {} x ORDER BY id".format
        assert postgres(query(table)) == postgres(query("t"))


def test_values_survive_a_stay_in_sqlite(postgres, sqlite, source, sink):
    postgres(f"{types(postgres)}; {VALUES}; CREATE TABLE back (LIKE t)")
    with source(postgres, "bulk", table_whitelist="t") as reader, sink(sqlite) as writer:
        assert writer.put(reader.poll()) == []
    assert sqlite("SELECT price, at, zoned FROM copy")[0] == (
        "12345678901234567890.0123456789",
        "2024-01-02 03:04:05.678901",
        "2024-01-01 18:04:05.678901+00:00",
    )
    with source(sqlite, "bulk") as reader, sink(postgres, table_name_format="back") as writer:
        assert writer.put(reader.poll()) == []
    assert postgres("SELECT x::text FROM back x") == postgres("SELECT x::text FROM t x")


def test_names_and_values_never_become_sql(db, source, sink):
    table, names = (
        'a"; DROP TABLE x; --%s:b.주문',
        ['"', "%(id)s", ":p0", "p0", "c1", "a b", "select"],
    )
    row = {"id": 1, **dict.fromkeys(names, "'); DROP TABLE x; -- %s :id ?")}
    with sink(db, table_name_format="${topic}", auto_evolve=True, **UPSERT) as writer:
        values = [{"id": 1}, row, row, {**row, "p0": UNAVAILABLE}]
        assert writer.put([Record(table, each, {"id": 1}) for each in values]) == []
    with source(db, "incrementing") as reader:
        (record,) = reader.poll()
    assert record.value == row and record.topic.endswith("b._uc8fc_ubb38")


# --- polling ---
def test_a_restart_among_equal_timestamps_loses_no_row(db, source):
    db("CREATE TABLE t (id int, at timestamp)")
    db("INSERT INTO t VALUES (0, '2020-01-01'), (1, '2020-01-02'), (2, '2020-01-02')")
    polling = partial(source, db, "timestamp", timestamp_column_name="at", batch_max_rows=2)
    with polling() as first:
        assert ids(first.poll()) == [0, 1]
    with polling(first.offsets) as second:
        assert ids(second.poll() + second.poll() + second.poll()) == [1, 2]


@pytest.mark.parametrize("mode", ["timestamp", "timestamp+incrementing"])
def test_microseconds_and_the_zone_neither_repeat_nor_hide_a_row(db, source, mode):
    db("CREATE TABLE t (id int PRIMARY KEY, at timestamp)")
    db("INSERT INTO t VALUES (5, '2020-01-01 09:00:00.000001'), (9, '2999-01-01')")
    polling = partial(source, db, mode, timestamp_column_name="at", db_timezone="Asia/Seoul")
    with polling() as first:
        assert [str(each.value["at"]) for each in first.poll()] == ["2020-01-01 00:00:00.000001"]
        assert first.poll() == []
    db("INSERT INTO t VALUES (1, '2020-01-01 09:00:00.000002')")
    with polling(first.offsets) as second:
        assert ids(second.poll()) == [1]


def test_polling_misses_a_late_commit_unless_it_waits(postgres, source, capture):
    postgres("CREATE TABLE t (id serial PRIMARY KEY, at timestamptz DEFAULT now() - interval '5s')")
    waiting = {"timestamp_column_name": "at", "timestamp_delay_interval_ms": 3_600_000}
    with (
        source(postgres, "incrementing") as hasty,
        source(postgres, "timestamp", **waiting) as patient,
        capture() as log,
    ):
        assert log.poll() == []
        with postgres.connect(autocommit=False) as late:
            late.execute("INSERT INTO t DEFAULT VALUES")
            postgres("INSERT INTO t DEFAULT VALUES")
            assert (ids(hasty.poll()), patient.poll(), ops(log.poll())) == ([2], [], [("c", 2)])
        assert (hasty.poll(), ops(log.poll())) == ([], [("c", 1)])
    with source(postgres, "timestamp", patient.offsets, timestamp_column_name="at") as later:
        assert ids(later.poll()) == [1, 2]


def test_a_query_keeps_its_types(db, source):
    db("CREATE TABLE t (id int, price numeric(9,2), name text)")
    db("INSERT INTO t VALUES (1, 12.3, 'a:b%'), (2, 1, 'c')")
    query = {"query": "SELECT id, price FROM t WHERE name LIKE 'a:b%';", "topic_prefix": "q"}
    with source(db, "incrementing", incrementing_column_name="id", **query) as reader:
        assert [(r.topic, r.value) for r in reader.poll()] == [
            ("q", {"id": 1, "price": Decimal("12.30")})
        ]
        assert reader.poll() == []
    with source(db, "bulk", numeric_mapping="best_fit", **query) as reader:
        assert reader.poll()[0].value["price"] == 12.3


def test_polling_names_what_is_wrong(db, source):
    db("CREATE TABLE orders (id int)")
    db("INSERT INTO orders VALUES (NULL)")
    for settings, error, message in [
        ({"table_whitelist": "order"}, RetriableError, "did you mean orders"),
        ({"incrementing_column_name": "di"}, ConfigError, "orders has no column di"),
        ({"incrementing_column_name": "id"}, ConfigError, "would never be read"),
    ]:
        with source(db, "incrementing", **settings) as reader, pytest.raises(error, match=message):
            reader.poll()


@pytest.mark.parametrize("way", ["sqlite", "postgres", "copy", "log"])
def test_memory_is_flat_at_ten_times_the_rows(way, request, source):
    db = request.getfixturevalue("sqlite" if way == "sqlite" else "postgres")
    db("CREATE TABLE t (id int PRIMARY KEY, name text)")
    fill = """WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {})
        INSERT INTO t SELECT i, '{}' FROM n""".format
    peaks = []
    for size in (300, 3_000):
        db("DELETE FROM t")
        if way in ("copy", "log"):
            reader = request.getfixturevalue("capture")(
                max_batch_size=100, slot_name=f"{way}{size}"
            )
        else:
            reader = source(db, "bulk")
        with reader:
            if way == "log":
                reader.poll()
            db(fill(size, "x" * 1900))
            reader.now_ms += 10_000
            tracemalloc.start()
            seen = sum(bool(r.topic) for _ in range(size // 100 + 1) for r in reader.call("poll"))
            peaks.append(tracemalloc.get_traced_memory()[1])
            tracemalloc.stop()
        assert seen == size
    assert peaks[1] < peaks[0] + 2_000_000  # the rows have 5.7 MB


# --- the sink ---
def test_json_without_a_schema_creates_and_evolves_a_table(db, sink):
    long = Decimal("12345678901234567890.123456789")
    with sink(db, auto_evolve=True, **UPSERT) as writer:
        assert writer.put(rows({"id": 1, "n": 1, "m": None}, {"id": 2, "n": 2, "m": None})) == []
        records = rows({"id": 1, "n": 1.5, "m": 7}, {"id": 3, "n": long, "tags": ["둘"]})
        assert writer.put([*records, Record("t", None, {"id": 2})]) == []
    found = db("SELECT id, CAST(n AS text), m, CAST(tags AS text) FROM copy ORDER BY id")
    assert found == [(1, "1.5", 7, None), (3, str(long), None, '["둘"]')]


def test_bad_records_are_rejected_and_the_others_stored_once(db, sink):
    db("CREATE TABLE copy (id int PRIMARY KEY, n int NOT NULL)")
    bad = rows({"id": 7, "n": None}, {"id": 8, "x": 1}, {"id": 9, "n": "\ud800"}, {"id": 1, "n": 0})
    bad += [Record("t", "text"), Record("t", None), Record("t", {"": 1}), Record("t", {})]
    bad += rows({"id": 6, "n": Decimal("1.00000000000000000001")})
    with sink(db) as writer:
        assert len(writer.put([*rows({"id": 1, "n": 1}), *bad, *rows({"id": 2, "n": 2.0})])) == 9
        assert [record for record, _ in writer.context.rejected] == bad
    assert db("SELECT * FROM copy ORDER BY id") == [(1, 1), (2, 2)]


def test_a_sink_commits_nothing_after_its_lease(db, sink):
    db("CREATE TABLE copy (id int PRIMARY KEY)")
    with sink(db) as writer, pytest.raises(RetriableError, match="taken over"):
        writer.context.has_lease = lambda: False
        writer.put(rows({"id": 1}))
    assert db("SELECT * FROM copy") == []


def test_a_url_chooses_the_schema_and_capture_can_leave_it_out(postgres, sink, capture):
    postgres("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (2)")
    postgres('CREATE SCHEMA "a b"')
    try:
        with sink(postgres, connection_url=f'{postgres.url}&currentSchema="a b"') as writer:
            writer.put(rows({"id": 1}))
        postgres('ALTER TABLE "a b".copy REPLICA IDENTITY FULL')
        with capture(schema_exclude_list="a.*") as reader:
            assert ops(reader.poll()) == [("r", 2)]
    finally:
        postgres('DROP SCHEMA "a b" CASCADE')


def test_the_other_modes_of_keys_and_inserts(db, sink):
    with sink(db, pk_mode="kafka", insert_mode="upsert") as writer:
        assert writer.put([Record("t", {"id": 1, "n": 1}, partition=0, offset=4)] * 2) == []
    with sink(db, pk_mode="record_value", pk_fields="id", insert_mode="update") as writer:
        assert writer.put(rows({"id": 1, "n": 5}, {"id": 2, "n": 6})) == []
    assert db("SELECT * FROM copy") == [(1, 5, "t", 0, 4)]


def test_the_sink_converts_times_to_the_zone_of_the_database(postgres, sink):
    postgres("CREATE TABLE copy (id int, at timestamp)")
    times = datetime(2024, 1, 2), "2024-01-02T01:00:00+01:00", "2024-01-02 09:00"
    with sink(postgres, db_timezone="Asia/Seoul") as writer:
        assert writer.put(rows(*({"id": 1, "at": each} for each in times))) == []
    assert postgres("SELECT at FROM copy") == [(datetime(2024, 1, 2, 9),)] * 3


def test_a_sqlite_file_must_be_allowed(sqlite, tmp_path):
    with pytest.raises(PermissionError):
        Driver(SqlSink, {"connection.url": sqlite.url}, tmp_path / "other").call("start")
    for url in ("jdbc:sqlite:file:a.db", "jdbc:mysql://h/d", "postgresql://u:pw@h/d?passfile=x"):
        with pytest.raises(ConfigError, match=r"^connection.url (must|can only)"):
            SqlSink.Config.of(connection_url=url)


def test_the_drivers_are_imported_only_when_a_task_starts():
    code = "import sys, minikafka.connect.connectors.databases as d\n"
    code += "sys.exit('sqlalchemy' in sys.modules or 'psycopg' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True, timeout=120)


# --- change data capture ---
def test_changes_have_debeziums_envelope(postgres, capture):
    postgres("CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL); INSERT INTO t VALUES (1, 5)")
    with capture() as reader:
        assert ops(reader.poll()) == [("r", 1)]
        postgres("BEGIN; INSERT INTO t VALUES (9, 9); ROLLBACK")
        postgres("UPDATE t SET id = 2; ALTER TABLE t ADD m text; UPDATE t SET m = '둘'; TRUNCATE t")
        records = reader.poll()
    assert ops(records) == [("d", 1), (None, 1), ("c", 2), ("u", 2), ("t", None)]
    assert records[0].topic == "shop.public.t"
    assert records[0].value["before"] == {"id": 1, "n": None}
    assert records[3].value["after"] == {"id": 2, "n": 5, "m": "둘"}


@pytest.mark.parametrize("identity", ["DEFAULT", "FULL"])
@pytest.mark.parametrize("steps", ["", "unwrap"])
def test_an_unchanged_large_value_survives(identity, steps, postgres, sqlite, capture, sink):
    config = {"transforms": steps, "transforms.unwrap.type": "ExtractNewRecordState"}
    transform = transforms(config if steps else {})
    postgres("CREATE TABLE t (id int PRIMARY KEY, n int, big text)")
    postgres(f"ALTER TABLE t REPLICA IDENTITY {identity}; INSERT INTO t VALUES (1, 0, {LARGE})")
    with capture() as reader, sink(sqlite, **UPSERT) as writer:
        for change in ("SELECT", "UPDATE t SET n = 1; UPDATE t SET id = 2; UPDATE t SET id = 3"):
            postgres(change)
            kept = [each for each in map(transform, reader.poll()) if each is not None]
            assert writer.put(kept) == []
        assert writer.put(rows({"id": 3, "n": 1, "big": UNAVAILABLE})) == []
    assert sqlite("SELECT * FROM copy") == postgres("SELECT * FROM t")


def test_an_interrupted_copy_misses_no_delete(postgres, sqlite, capture, sink):
    postgres("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 9)")
    with sink(sqlite, **UPSERT) as writer:
        with capture(max_batch_size=4) as first:
            writer.put(first.poll())
            first.call("commit")
        postgres("DELETE FROM t WHERE id IN (1, 9)")
        with capture(first.offsets) as second:
            writer.put(second.poll())
    assert sqlite("SELECT * FROM copy ORDER BY id") == postgres("SELECT * FROM t ORDER BY id")


def test_a_change_is_either_in_the_copy_or_after_it(postgres, capture):
    postgres("CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (LIKE a INCLUDING ALL)")
    postgres("INSERT INTO a VALUES (1)")
    with capture(max_batch_size=2) as reader:
        records = reader.poll()
        postgres("INSERT INTO b VALUES (2)")
        with pytest.raises(Exception, match="lock timeout"):  # it would empty b's snapshot
            postgres("SET lock_timeout = 1; ALTER TABLE b ALTER id TYPE bigint")
        records += [each for _ in range(4) for each in reader.poll()]
    assert ops(records) == [("r", 1), ("c", 2)]


def test_only_what_kafka_lacks_is_sent_again(postgres, capture):
    postgres("CREATE TABLE t (id int PRIMARY KEY)")
    with capture() as first:
        first.poll()
        postgres("INSERT INTO t VALUES (1)")
        assert ops(first.poll()) == [("c", 1)]
        stored = list(first.offsets)
        postgres("INSERT INTO t VALUES (2)")
        assert ops(first.poll()) == [("c", 2)]
        with capture() as rival, pytest.raises(RetriableError, match="another task is using"):
            rival.poll()
    postgres("CREATE TABLE new (id int PRIMARY KEY); INSERT INTO new VALUES (7)")
    with capture(stored) as second:
        assert ops(second.poll()) == [("r", 7), ("c", 2)]
        second.call("commit")
    with capture(stored) as third, pytest.raises(ConfigError, match="was dropped or moved"):
        third.poll()


def test_a_table_without_a_key_is_never_published(postgres, capture):
    postgres("CREATE TABLE t (id int PRIMARY KEY)")
    with capture() as reader:
        reader.poll()
        postgres("CREATE TABLE log (n int)")
        reader.poll()
    both = capture(table_include_list=r"public\.(t|log)")
    with both, pytest.raises(ConfigError, match="log needs a primary key"):
        both.poll()
    postgres("INSERT INTO log VALUES (1); UPDATE log SET n = 2")


def test_a_quiet_slot_moves_on(postgres, capture):
    postgres("CREATE TABLE t (id int PRIMARY KEY)")
    with capture(slot_name="quiet", table_exclude_list="public.other") as reader:
        reader.poll()
        postgres("CREATE TABLE other AS SELECT generate_series(1, 1000)")
        [(end,)] = postgres("SELECT pg_current_wal_flush_lsn()")
        assert reader.poll() == []
        reader.call("commit")
    query = "SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots WHERE slot_name = 'quiet'"
    assert postgres(query, end) == [(True,)]


def test_partitions_domains_and_generated_columns(postgres, capture):
    postgres("""CREATE DOMAIN age AS int; CREATE TABLE "T %s" (id int PRIMARY KEY, n age,
        twice int GENERATED ALWAYS AS (2 * id) STORED) PARTITION BY HASH (id);
        CREATE TABLE p PARTITION OF "T %s" FOR VALUES WITH (MODULUS 1, REMAINDER 0);
        INSERT INTO p VALUES (1, 5)""")
    with capture(publication_name="A, b") as reader:
        records = reader.poll()
        postgres("UPDATE p SET n = 5")
        records += reader.poll()
    assert [(r.topic, r.value["after"]) for r in records] == [
        ("shop.public.T_u0020_u0025s", {"id": 1, "n": 5})
    ] * 2


def test_a_database_that_is_down_is_retriable(server, postgres, source, sink, capture):
    postgres("CREATE TABLE t (id int PRIMARY KEY)")
    with source(postgres, "bulk") as polling, sink(postgres) as writer, capture() as log:
        log.poll()
        server.stop()
        try:
            calls = [polling.poll, log.poll, partial(writer.put, rows({"id": 1}))]
            for call in [*calls, sink(postgres).__enter__, capture().__enter__]:
                with pytest.raises(RetriableError, match="the database is unavailable"):
                    call()
        finally:
            server.start()
