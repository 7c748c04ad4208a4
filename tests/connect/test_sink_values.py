"""The database sink stores each value as it is, or refuses the record."""

from datetime import UTC, date, datetime
from decimal import Decimal
from random import Random

import pytest

from minikafka.connect import Record
from minikafka.connect.connectors.databases import SqlSink
from minikafka.connect.connectors.sql_values import parameter
from minikafka.connect.schema import DataError
from minikafka.connect.transforms import is_change, transforms
from tests.connect.databases import Driver, Sqlite, postgres_server

REFUSED = None
IN_SQLITE = [
    ("DECIMAL(20,2)", "12345678901234567.89", REFUSED),
    ("DECIMAL(20,2)", Decimal("12345678901234567.89"), REFUSED),
    ("DECIMAL(20,2)", "12345678901234567.00", 12345678901234567),
    ("DECIMAL(20,2)", "12.30", 12.3),
    ("DECIMAL(20,2)", "none", "none"),
    ("INTEGER", "9223372036854775809", REFUSED),
    ("INTEGER", "007", REFUSED),
    ("INTEGER", "1e3", REFUSED),
    ("INTEGER", "42", 42),
    ("NUMERIC", "1e999", REFUSED),
    ("NUMERIC", "1e-999", REFUSED),
    ("REAL", 2**53 + 1, REFUSED),
    ("REAL", 2**53, 2.0**53),
    ("REAL", float("nan"), "NaN"),
    ("TEXT", 0.1 + 0.2, "0.30000000000000004"),
    ("TEXT", "007", "007"),
    ("STRING", "1e3", REFUSED),
    ("STRING", "+4930123", REFUSED),
    ("JSON", "1.50", REFUSED),
    ("", Decimal("1.50"), "1.50"),
    ("TIMESTAMPTZ", "2024-01-01T09:00:00", "2024-01-01 00:00:00+00:00"),
]
IN_POSTGRES = [
    ("numeric(9,2)", 1.239, REFUSED),
    ("numeric(9,2)", "1.239", REFUSED),
    ("numeric(9,2)", Decimal("1.2300"), "1.23"),
    ("numeric(9,2)", "0.000", "0.00"),
    ("numeric(9,2)", 0.1 + 0.2, "0.30"),
    ("numeric(9,2)", 1.1 * 3, "3.30"),
    ("numeric(9,2)", 26.0 - 25.71, "0.29"),
    ("numeric(9,2)", 0.1 + 0.2 - 0.3, "0.00"),
    ("numeric(9,2)", 9_000_000.1 - 9_000_000, "0.10"),
    ("numeric(9,2)", Decimal("19.989999999999998"), "19.99"),
    ("numeric(9,2)[]", [26.0 - 25.71], "{0.29}"),
    ("numeric(9,2)", 1 / 3, REFUSED),
    ("numeric(9,2)", 1e-9, REFUSED),
    ("numeric(9,2)", Decimal("0.2900000001"), REFUSED),
    ("numeric(9,2)", 0.30000000001, REFUSED),
    ("numeric(20,2)", 1234567890123.456, REFUSED),
    ("real", 0.1 + 0.2, "0.3"),
    ("money", "$1,000.239", REFUSED),
    ("numeric(9)", 1.5, REFUSED),
    ("numeric(5,-2)", 1234, REFUSED),
    ("numeric(5,-2)", 1200, "1200"),
    ("cents", 1.239, REFUSED),
    ("money", 1.239, REFUSED),
    ("int", "007", REFUSED),
    ("int", 2.0, "2"),
    ("real", 2**24 + 1, REFUSED),
    ("real", 1e300, REFUSED),
    ("real", 0.1, "0.1"),
    ("real", 0, "0"),
    ("float8", 2**53 + 1, REFUSED),
    ("float8", 0.1 + 0.2, "0.30000000000000004"),
    ("int[]", [1.5], REFUSED),
    ("int[]", [[1, None], [2, 3]], "{{1,NULL},{2,3}}"),
    ("text[]", ["a,b", "007"], '{"a,b",007}'),
    ("text[]", [], "{}"),
    ("bytea[]", [b"a"], '{"\\\\x61"}'),
    ("numeric(9,2)[]", "{1.2,1.239}", REFUSED),
    ("varchar(3)", "abc  ", REFUSED),
    ("char(3)", "a", "a"),
    ("name", "x" * 64, REFUSED),
    ("text", b"abc", REFUSED),
    ("date", "2024-01-02T03:04:00", REFUSED),
    ("date", datetime(2024, 1, 2, 3), REFUSED),
    ("date", "2024-01-02T00:00:00", "2024-01-02"),
    ("date", date(2024, 1, 2), "2024-01-02"),
    ("date", 20100, REFUSED),
    ("date", 20240102, "2024-01-02"),
    ("date", "20240102", "2024-01-02"),
    ("date", "2024-01-02T00:00:00+09:00", "2024-01-02"),
    ("date", "2024-01-02T03:00:00+09:00", REFUSED),
    ("date", "2024-01-02T0304", REFUSED),
    ("date", "Jan 2 2024 12:00:00 AM", "2024-01-02"),
    ("date", "Jan 2 2024 12:00:00 PM", REFUSED),
    ("time", "143000", "14:30:00"),
    ("time", 143000, REFUSED),
    ("time", "1/2/2024 03:04", REFUSED),
    ("time", "2024-01-02 03:04", REFUSED),
    ("time", "03:04:05+09", REFUSED),
    ("timestamp(3)", datetime(2024, 1, 2, microsecond=1000), "2024-01-02 09:00:00.001"),
    ("date", "2024-01-02T00:00:00.000000001", REFUSED),
    ("timestamp", "2024-01-02T03:04:05.123456000Z", "2024-01-02 12:04:05.123456"),
    ("timestamp", "2024-01-02 03:04:05 Europe/Paris", REFUSED),
    ("timestamp", "2024-01-02 03:04:05 UTC", REFUSED),
    ("timestamptz", "2024-01-01T09:00:00", "2024-01-01 00:00:00+00"),
    ("timestamptz", "Jan 1 2024 9:00", "2024-01-01 00:00:00+00"),
    ("timestamptz", "2024-01-01T09:00:00Z", "2024-01-01 09:00:00+00"),
    ("timestamptz", datetime(2024, 1, 1, tzinfo=UTC), "2024-01-01 00:00:00+00"),
    ("timestamptz[]", ["2024-01-01T09:00:00"], '{"2024-01-01 00:00:00+00"}'),
    ("real", 37.566535123, REFUSED),
    ("real", 37.566536, "37.566536"),
    ("real", 123456789.0, REFUSED),
    ("real[]", [126.9779692], REFUSED),
    ("float8", Decimal("0.12345678901234567890"), REFUSED),
    ("time(0)", "03:04:05.6", REFUSED),
    ("interval(0)", "00:00:01.5", REFUSED),
    ("timestamp(3)", datetime(2024, 1, 2, microsecond=1), REFUSED),
    ("timestamp", "2024-01-02T03:04:05.999999999+01:00", REFUSED),
    ("timestamptz", "2024-01-02T03:04:05.123456789Z", REFUSED),
]


@pytest.fixture(scope="module")
def server():
    with postgres_server() as running:
        yield running


def store(db, records, folder=None, **more):
    """Returns the messages about the refused records."""
    settings = {"connection_url": db.url, "db_timezone": "Asia/Seoul", **more}
    with Driver(SqlSink, settings, folder) as writer:
        return writer.put(records)


def texts(db):
    with db.connect() as connection:
        connection.execute("SET TimeZone = UTC; SET DateStyle = ISO")
        return connection.execute("SELECT v::text FROM t").fetchall()


@pytest.mark.parametrize(("declared", "value", "stored"), IN_SQLITE)
def test_sqlite_keeps_a_value_or_the_sink_refuses_it(declared, value, stored, tmp_path):
    db = Sqlite(tmp_path / "a.db")
    db(f"CREATE TABLE t (v {declared})")
    messages = store(db, [Record("t", {"v": value})], tmp_path)
    assert db("SELECT v FROM t") == ([] if stored is REFUSED else [(stored,)])
    assert ("field v: SQLite would round" in str(messages)) == (stored is REFUSED)


@pytest.mark.slow
@pytest.mark.parametrize(("declared", "value", "stored"), IN_POSTGRES)
def test_postgres_keeps_a_value_or_the_sink_refuses_it(declared, value, stored, server):
    db = server.database()
    db(f"CREATE DOMAIN cents AS numeric(9,2); CREATE TABLE t (v {declared})")
    messages = store(db, [Record("t", {"v": value})])
    assert texts(db) == ([] if stored is REFUSED else [(stored,)]), messages
    assert len(messages) == (stored is REFUSED)


def test_a_column_of_floats_in_sqlite_takes_only_what_a_float_can_hold(tmp_path):
    db = Sqlite(tmp_path / "a.db")
    db("CREATE TABLE t (v REAL)")
    values = Decimal("0.12345678901234567890"), Decimal("0.10000000000000001")
    (message,) = store(db, [Record("t", {"v": each}) for each in values], tmp_path)
    assert "would round" in message and db("SELECT v FROM t") == [(0.1,)]


def test_sums_and_differences_of_amounts_fit_their_column():
    random = Random(7)
    for _ in range(2_000):
        cents = random.randrange(10 ** random.randint(2, 9))
        paid, change = (cents + random.randrange(500)) / 100, cents / 100
        for amount in paid - change, paid + change, (paid - change) * 3:
            stored = Decimal(parameter(amount, "numeric(12,2)", UTC, False))
            assert abs(stored - round(stored, 2)) < Decimal("1e-6")
        with pytest.raises(DataError):
            parameter(paid + 0.001, "numeric(12,2)", UTC, False)


def test_text_may_name_the_zone_utc_if_that_is_the_databases(server):
    db = server.database()
    db("CREATE TABLE t (at timestamp, clock time)")
    times = "2024-01-02 03:04:05 UTC", "Tue, 02 Jan 2024 03:04:05 GMT"
    records = [Record("t", {"at": text, "clock": "03:04:05Z"}) for text in times]
    assert store(db, records, db_timezone="UTC") == []
    moment = datetime(2024, 1, 2, 3, 4, 5)
    assert db("SELECT * FROM t") == [(moment, moment.time())] * 2


def test_differences_from_confluents_sink_are_logged_when_they_apply(tmp_path, caplog):
    db, settings = Sqlite(tmp_path / "a.db"), {"insert_mode": "upsert", "pk_mode": "record_key"}
    db("CREATE TABLE t (id int PRIMARY KEY, day date)")
    caplog.set_level("INFO", "minikafka.connect")
    for topic, row, words in [
        ("t", {"day": "x"}, []),
        ("t", {"day": date(2024, 1, 2)}, ["as ISO 8601 text", "shifts no date"]),
        ("t", {}, ["keeps the columns"]),
        ("new", {}, ["no defaults or NOT NULL"]),
    ]:
        caplog.clear()
        store(db, [Record(topic, row, {"id": 1})] * 2, tmp_path, auto_create=True, **settings)
        assert all(each in line for each, line in zip(words, caplog.messages, strict=True))


def test_names_without_quotes_are_lower_case_in_postgres(server):
    db = server.database()
    db('CREATE TABLE orders (id int, "Kept" int)')
    records = [Record("ORDERS", {"ID": 1, "Kept": 2, "New": 3}), Record("Users", {"ID": 4})]
    assert (
        store(db, records, quote_sql_identifiers="never", auto_create=True, auto_evolve=True) == []
    )
    assert db('SELECT id, "Kept", new FROM orders') == [(1, 2, 3)]
    assert db("SELECT id FROM users") == [(4,)]


def test_a_topic_can_name_the_schema_and_a_dot_in_it_is_logged(server, caplog):
    db = server.database()
    assert (
        store(db, [Record("public", {"n": 1})], table_name_format="${topic}.t", auto_create=True)
        == []
    )
    assert store(db, [Record("public.t", {"n": 2})], auto_create=True) == []
    assert db('SELECT * FROM t, "public.t"') == [(1, 2)]
    assert "Confluent's sink would split it" in caplog.text


@pytest.mark.parametrize(
    "row",
    [
        {"id": 1, "op": "d", "source": "web", "before": "old", "after": None},
        {"id": 1, "op": "t", "source": None, "before": None, "after": None},
        {"id": 1, "op": "u", "source": {"app": "web"}, "before": {"n": 1}, "after": {"n": 2}},
        {"op": "d", "source": "web", "before": None, "after": None},
        {"op": "rename", "source": {}, "before": {"n": 1}, "after": {"n": 2}},
    ],
)
def test_a_row_with_an_envelopes_names_is_a_row(row, tmp_path):
    db, record = Sqlite(tmp_path / "a.db"), Record("audit", row, {"id": 1})
    unwrap = transforms({"transforms": "a", "transforms.a.type": "ExtractNewRecordState"})
    assert unwrap(record) == record
    settings = {"auto_create": True, "pk_mode": "record_key", "delete_enabled": True}
    assert store(db, [record], tmp_path, **settings) == []
    assert db("SELECT id, op FROM audit") == [(1, row["op"])]


def test_an_envelope_with_an_added_field_is_still_one():
    source = {"connector": "postgresql", "db": "shop"}
    assert is_change({"op": "d", "source": source, "before": {}, "after": None, "site": "eu"})
