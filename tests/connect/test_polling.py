"""Which tables the polling source reads, and how its records compare with Confluent's."""

import json
from random import Random

import pytest

from minikafka.connect import RetriableError
from minikafka.connect.connectors.databases import SqlSource
from minikafka.connect.converters import converter
from minikafka.engine.config import ConfigError
from tests.connect.databases import Driver, Sqlite, postgres_server
from tests.connect.polling_search import search

PLAIN = converter("JsonConverter", {"schemas.enable": "false"})


@pytest.fixture(scope="module")
def server():
    with postgres_server() as running:
        yield running


@pytest.fixture
def postgres(server):
    database = server.database()
    database("DROP SCHEMA IF EXISTS eu, us CASCADE; CREATE SCHEMA eu; CREATE SCHEMA us")
    return database


@pytest.fixture
def sqlite(tmp_path):
    return Sqlite(tmp_path / "a.db")


@pytest.fixture(params=["sqlite", "postgres"])
def db(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def source(tmp_path):
    def create(db, mode="incrementing", offsets=(), **more):
        settings = {"connection.url": db.url, "mode": mode, **more}
        return Driver(SqlSource, settings, tmp_path, offsets)

    return create


@pytest.fixture
def read(source):
    def once(*arguments, **more):
        with source(*arguments, **more) as reader:
            return [(each.topic, each.value["id"]) for each in reader.poll()]

    return once


def fill(db, *tables):
    for number, table in enumerate(tables, 1):
        db(f"CREATE TABLE {table} (id int PRIMARY KEY)")
        db(f"INSERT INTO {table} VALUES ({number})")


def plain(reader):
    """The first record's value, as it is written without a schema."""
    (record,) = reader.poll()
    return json.loads(PLAIN.to_bytes(record.value, record.value_schema))


# --- names ---
@pytest.mark.parametrize(
    "name",
    ["secrets", "SECRETS", "public.secrets", '"public"."secrets"', "postgres.public.secrets"],
)
def test_a_blacklist_takes_every_spelling(name, postgres, read):
    fill(postgres, "orders", "secrets")
    assert read(postgres, table_blacklist=name) == [("orders", 1)]
    assert read(postgres, table_blacklist=name, table_whitelist="public.secrets") == []


def test_a_blacklist_errs_on_the_safe_side(db, read):
    fill(db, "orders", '"Secrets"', '"a+b"')
    assert read(db, table_blacklist="secrets,a+b") == [("orders", 1)]


@pytest.mark.parametrize(
    "pattern", ["secret_.*", "secret*", "SECRET%", "*_keys", r"\w+\.secret.+", "a|secret_keys"]
)
def test_a_pattern_in_a_blacklist_never_lets_its_table_through(pattern, db, source):
    fill(db, "orders")
    with source(db, table_blacklist=pattern) as reader:
        assert len(reader.poll()) == 1
        fill(db, "secret_keys")
        with pytest.raises(ConfigError, match=r"does not exclude secret_keys, .* takes names"):
            reader.poll()


def test_an_excluded_table_may_come_and_go(db, source, read):
    fill(db, "orders")
    with source(db, "bulk", table_blacklist="orders_tmp") as reader:
        for change in "SELECT 1", "CREATE TABLE orders_tmp AS SELECT 1 id", "DROP TABLE orders_tmp":
            db(change)
            assert [each.topic for each in reader.poll()] == ["orders"]
    assert reader.context.warnings == ["orders_tmp in table.blacklist matches no table"]
    assert read(db, "bulk", table_blacklist="orders_tmp") == [("orders", 1)]


def test_two_tables_never_share_a_topic(postgres, read):
    fill(postgres, "eu.orders", "us.orders")
    for settings in (
        {"table_whitelist": "eu.orders,us.orders"},
        {"table_whitelist": "orders", "schema_pattern": "%"},
        {"schema_pattern": "%"},
    ):
        with pytest.raises(ConfigError, match=r"eu\.orders and us\.orders would share a topic"):
            read(postgres, **settings)
    assert read(postgres, schema_pattern="%", table_blacklist="eu.orders") == [("orders", 2)]
    assert read(postgres, schema_pattern="e%", table_whitelist="orders") == [("orders", 1)]
    assert read(postgres, table_whitelist='us.orders,"us"."orders"') == [("orders", 2)]


def test_other_schemas_are_read_only_on_request_and_never_skipped_by_default(postgres, read):
    fill(postgres, "orders", "eu.orders", "us.users")
    with pytest.raises(ConfigError, match="the tables in eu, us are outside the search path"):
        read(postgres)
    assert read(postgres, schema_pattern="public") == [("orders", 1)]
    assert read(postgres, table_blacklist="eu.orders,us.users") == [("orders", 1)]
    assert read(postgres, table_whitelist="orders,us.users") == [("orders", 1), ("users", 3)]
    with pytest.raises(RetriableError, match=r"users does not exist; did you mean us\.users"):
        read(postgres, table_whitelist="users")


def test_a_table_is_matched_as_the_database_does(db, read):
    fill(db, "orders")
    assert read(db, table_whitelist="ORDERS") == [("ORDERS", 1)]
    assert read(db, table_whitelist='"orders"') == [("orders", 1)]


def test_the_exact_name_wins(postgres, read):
    fill(postgres, "orders", '"ORDERS"')
    assert read(postgres, table_whitelist="ORDERS,orders") == [("ORDERS", 2), ("orders", 1)]


@pytest.mark.parametrize("mode", ["timestamp", "timestamp+incrementing"])
def test_a_column_is_matched_in_any_case(db, mode, source):
    db('CREATE TABLE t ("ID" int PRIMARY KEY, "Timestamp" timestamp)')
    db("INSERT INTO t VALUES (1, '2020-01-01 00:00:00')")
    with source(db, mode, timestamp_column_name="timestamp", incrementing_column_name="id") as it:
        assert [each.value["ID"] for each in it.poll()] == [1]
        db("INSERT INTO t VALUES (2, '2020-01-02 00:00:00')")
        assert [each.value["ID"] for each in it.poll()] == [2]


# --- rows that would never be read ---
SOURCES = [
    {},
    {"table_whitelist": "v", "incrementing_column_name": "id"},
    *(
        {"query": query, "topic_prefix": "q", "incrementing_column_name": "id"}
        for query in (
            "SELECT id, lower(item) AS item FROM v",
            "SELECT *, random() AS noise FROM t",
        )
    ),
]


def shop(sqlite, *items, key=""):
    sqlite(f"CREATE TABLE t (id INTEGER PRIMARY KEY {key}, item TEXT)")
    sqlite("CREATE VIEW v AS SELECT * FROM t")
    order(sqlite, *items)


def order(sqlite, *items):
    sqlite("INSERT INTO t (item) SELECT value FROM json_each(?)", json.dumps(items))


def items(reader):
    return [each.value["item"] for each in reader.poll()]


@pytest.mark.parametrize("settings", SOURCES, ids=["table", "view", "query", "volatile"])
def test_a_row_with_a_reused_id_is_sent(settings, sqlite, source):
    shop(sqlite, "tea", "cake")
    with source(sqlite, **settings) as first:
        assert (items(first), items(first)) == (["tea", "cake"], [])
        sqlite("DELETE FROM t WHERE id = 2")
        order(sqlite, "soup")
        assert (items(first), items(first)) == (["soup"], [])
    sqlite("DELETE FROM t")
    order(sqlite, "jam", "milk", "rice")
    with source(sqlite, offsets=first.offsets, **settings) as second:
        assert (items(second), items(second)) == (["jam", "milk", "rice"], [])


@pytest.mark.parametrize("seed", range(3))
def test_no_deletes_and_restarts_hide_a_row(seed, sqlite, source):
    random, offsets, sent = Random(seed), [], set()
    shop(sqlite)
    for turn in range(12):
        with source(sqlite, offsets=offsets, batch_max_rows=1_000) as reader:
            for poll in range(2):
                sqlite("DELETE FROM t WHERE id > (SELECT max(id) FROM t) - ?", random.randrange(9))
                order(sqlite, *(f"{turn} {poll} {n}" for n in range(random.randrange(12))))
                sent.update(items(reader))
                assert {item for (item,) in sqlite("SELECT item FROM t")} <= sent
        offsets = json.loads(json.dumps(reader.offsets))


def test_few_rows_are_sent_again_and_the_offset_stays_small(sqlite, source):
    shop(sqlite, *map(str, range(900)))
    with source(sqlite, batch_max_rows=1_000) as reader:
        assert len(reader.poll()) == 900 and len(reader.offsets[0][1]["marks"]) <= 11
        sqlite("ALTER TABLE t ADD note TEXT")
        sqlite("UPDATE t SET note = 'old' WHERE id < 100")
        sqlite("DELETE FROM t WHERE id < 50 OR id = 900")
        assert reader.poll() == []
        sqlite("DELETE FROM t WHERE id > 890")
        assert len(reader.poll()) < 30


@pytest.mark.parametrize("settings", SOURCES[:3], ids=["table", "view", "query"])
def test_no_row_is_sent_again_with_autoincrement(settings, sqlite, source):
    shop(sqlite, "tea", "cake", key="AUTOINCREMENT")
    sqlite("CREATE TABLE other (id INTEGER PRIMARY KEY)")
    with source(sqlite, **settings) as reader:
        reader.poll()
        sqlite("UPDATE t SET item = 'soup'")
        assert reader.poll() == []


def test_an_offset_without_marks_gets_them(sqlite, source):
    shop(sqlite, "tea", "cake")
    with source(sqlite, offsets=[({"table": "t"}, {"incrementing": 2})]) as first:
        assert first.poll() == []
    sqlite("REPLACE INTO t VALUES (2, 'soup')")
    with source(sqlite, offsets=first.offsets) as second:
        assert items(second) == ["soup"]


def test_ids_that_start_again_are_read_anew_but_not_after_a_delete(db, source, caplog):
    key = "INTEGER PRIMARY KEY AUTOINCREMENT" if isinstance(db, Sqlite) else "serial PRIMARY KEY"
    db(f"CREATE TABLE t (id {key}, n int)")
    db("INSERT INTO t (n) VALUES (1), (2), (3)")
    with source(db) as first:
        assert len(first.poll()) == 3
        db("DELETE FROM t WHERE id > 1")
        assert first.poll() == [] and not caplog.text
    db("DROP TABLE t")
    db(f"CREATE TABLE t (id {key}, n int)")
    db("INSERT INTO t (n) VALUES (4)")
    with source(db, offsets=first.offsets) as second:
        assert [each.value for each in second.poll() + second.poll()] == [{"id": 1, "n": 4}]
    assert "the ids of t have started again below 3" in caplog.text


def test_lower_ids_from_the_application_are_reported(db, source):
    db("CREATE TABLE t (id int PRIMARY KEY)")
    db("INSERT INTO t VALUES (9)")
    with source(db) as reader:
        reader.poll()
        db("UPDATE t SET id = 1")
        assert reader.poll() == []
    assert "ids up to 9, the stored offset, are never read" in str(reader.context.warnings)


def test_a_null_that_comes_later_fails_the_task(db, source):
    db("CREATE TABLE t (id int, at timestamp)")
    with source(db, "timestamp", timestamp_column_name="at") as reader:
        reader.poll()
        db("INSERT INTO t VALUES (1, NULL)")
        with pytest.raises(ConfigError, match="would never be read"):
            reader.poll()


def test_ids_that_sort_as_text_are_refused(sqlite, read):
    sqlite("CREATE TABLE t (id text PRIMARY KEY)")
    sqlite("INSERT INTO t VALUES ('9')")  # '10' would sort before it
    with pytest.raises(ConfigError, match="holds '9', which is no integer"):
        read(sqlite)


# --- values ---
@pytest.mark.parametrize(
    ("granularity", "wanted"),
    [
        ("connect_logical", 1_704_067_200_123),
        ("micros_long", 1_704_067_200_123_456),
        ("micros_string", "1704067200123456"),
        ("micros_iso_datetime_string", "2024-01-01T09:00:00.123456"),
        ("nanos_long", 1_704_067_200_123_456_000),
        ("nanos_string", "1704067200123456000"),
        ("nanos_iso_datetime_string", "2024-01-01T09:00:00.123456000"),
    ],
)
def test_each_granularity_has_confluents_form(granularity, wanted, db, source, caplog):
    db("CREATE TABLE t (at timestamp, zoned timestamptz, clock time)")
    db("""INSERT INTO t VALUES
        ('2024-01-01 09:00:00.123456', '2024-01-01 00:00:00.123456Z', '00:01')""")
    with source(db, "bulk", timestamp_granularity=granularity, db_timezone="Asia/Seoul") as reader:
        assert plain(reader) == {"at": wanted, "zoned": wanted, "clock": 60_000}
    assert "microseconds" not in caplog.text


def test_microseconds_stay_the_default_and_are_logged_once(db, source, caplog):
    db("CREATE TABLE t (at timestamp)")
    db("INSERT INTO t VALUES ('2024-01-01 00:00:00.123456')")
    with source(db, "bulk") as reader:
        assert plain(reader) == plain(reader) == {"at": 1_704_067_200_123_456}
    assert caplog.text.count("t.at is sent in microseconds") == 1


def test_best_fit_has_confluents_types_or_logs_the_difference(postgres, source, caplog):
    sizes = "2", "4", "9", "18", "15,2", "18,2"
    columns = ", ".join(f"c{i} numeric({size})" for i, size in enumerate(sizes))
    postgres(f"CREATE TABLE t ({columns}, list int[], name varchar(9), code uuid)")
    postgres("INSERT INTO t (c0) VALUES (99)")
    with source(postgres, "bulk", numeric_mapping="best_fit") as reader:
        types = [schema.type for _, schema in reader.poll()[0].value_schema.fields]
    assert types[:6] == ["int8", "int16", "int32", "int64", "double", "bytes"]
    assert [line.split()[1] for line in caplog.messages] == ["t.c5", "t.list"]


@pytest.mark.parametrize("mode", ["incrementing", "timestamp"])
def test_the_other_differences_are_logged_when_they_apply(mode, postgres, read, caplog):
    caplog.set_level("INFO", "minikafka.connect")
    postgres("CREATE TABLE t (id int PRIMARY KEY, at timestamp, size real)")
    postgres("INSERT INTO t VALUES (1, '2020-01-01', 1)")
    read(postgres, mode, timestamp_column_name="at")
    assert "is optional" in caplog.text and "t.size is sent as a double" in caplog.text
    assert ("is the primary key" in caplog.text) == (mode == "incrementing")
    assert "negative id" not in caplog.text
    postgres("INSERT INTO t VALUES (-1, '1969-01-01', 1)")
    assert read(postgres, mode, timestamp_column_name="at") == [("t", -1), ("t", 1)]
    assert "negative id or a time before 1970" in caplog.text


def test_a_sample_of_the_search(server):
    """tests/release/test_polling_seeds.py has more seeds."""
    print(search(range(4), server))
