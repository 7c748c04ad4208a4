"""Our change data capture beside Debezium's, for each setting and each column type.

Every topic, key, value, schema and header must be equal, apart from the documented differences.
Each of those is spelt out here, so that a new one fails.
"""

from base64 import b64decode
from datetime import datetime
from decimal import Decimal

import pytest

from minikafka.connect.connectors.postgres_config import PostgresConfig
from tests.connect.debezium import pair

VALUES = {
    "int2": "-2", "int4": "2", "int8": "3", "float4": "0.1", "float8": "0.1", "boolean": "t",
    "numeric(10,2)": "-12.30", "numeric(5)": "5", "numeric": "1.25", "date": "1969-12-31",
    "time": "01:02:03.456789", "time(3)": "01:02:03.456", "timestamp": "2024-01-02 03:04:05.678901",
    "timestamp(3)": "1960-01-02 03:04:05.678", "timestamp(0)": "2024-01-02 03:04:05",
    "timestamptz": "2024-01-02 03:04:05.6+09", "timestamptz(3)": "2024-01-02 03:04:05+09",
    "text": "둘", "varchar(5)": "v", "char(3)": "c", "bytea": r"\x00ff", "age": "5", "mood": "ok",
    "uuid": "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "json": '{"a": 1}', "jsonb": '{"a": 1}',
    "inet": "10.0.0.1", "xml": "<a/>", "int4range": "[1,3)",
}  # fmt: skip
COLUMNS = ", ".join(f"c{number} {kind}" for number, kind in enumerate(VALUES))
ROW = ", ".join(f"'{each}'" for each in VALUES.values())
TABLES = f"""CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN age AS int;
    CREATE TABLE t (id int PRIMARY KEY, {COLUMNS}); INSERT INTO t VALUES (1, {ROW});
    CREATE TABLE whole (id int PRIMARY KEY, n int); ALTER TABLE whole REPLICA IDENTITY FULL;
    CREATE TABLE keyless (n int); ALTER TABLE keyless REPLICA IDENTITY FULL;
    DROP SCHEMA IF EXISTS s CASCADE; CREATE SCHEMA s;
    CREATE TABLE s.t (a int, b text, PRIMARY KEY (a, b)); INSERT INTO s.t VALUES (1, 'x')"""
CHANGES = [
    f"INSERT INTO t VALUES (2, {ROW}); INSERT INTO t (id) VALUES (5)",
    "UPDATE t SET c1 = 3 WHERE id = 2; UPDATE t SET id = 3 WHERE id = 2",
    "DELETE FROM t WHERE id = 3",
    "INSERT INTO whole VALUES (1, 1); UPDATE whole SET n = 2; UPDATE whole SET id = 2",
    "DELETE FROM whole; TRUNCATE whole",
    "INSERT INTO keyless VALUES (1); UPDATE keyless SET n = 2; DELETE FROM keyless",
    "UPDATE s.t SET b = 'y'",
]
USUAL = {"time.precision.mode": "adaptive", "skipped.operations": "none"}
"""Without these two, the documented defaults would differ."""
SETTINGS = [
    {"database.sslmode": "disable", "poll.interval.ms": "50", "max.batch.size": "2"},
    {"time.precision.mode": "adaptive_time_microseconds"},
    {"time.precision.mode": "connect"},
    {"decimal.handling.mode": "double"},
    {"decimal.handling.mode": "string"},
    {"tombstones.on.delete": "false"},
    *({"skipped.operations": op} for op in ("c", "u", "d", "t")),
    {"snapshot.mode": "no_data"},
    {"table.include.list": r"PUBLIC\.(t|z),s\..*"},
    {"table.exclude.list": r".*\.t"},
    {"schema.include.list": "pub.*"},
    {"schema.exclude.list": "s"},
    {"publication.autocreate.mode": "disabled", "publication.name": "everything"},
]
ALWAYS_SET = """database.hostname database.port database.user database.dbname topic.prefix
    plugin.name slot.name publication.name"""
PLAIN_TEXT = {f"io.debezium.data.{each}" for each in ("Uuid", "Json", "Xml", "Enum")}
SOURCE = "connector", "name", "db", "schema", "table"


@pytest.fixture(scope="module")
def both(tmp_path_factory):
    with pair(tmp_path_factory.mktemp("pair")) as running:
        yield running


def outline(schema):
    """A schema without what ours lack: required fields, precisions, and the names of texts."""
    if schema.get("name") in PLAIN_TEXT:
        return {"type": "string", "field": schema["field"]}
    kept = {k: v for k, v in schema.items() if k not in ("optional", "doc", "fields", "parameters")}
    kept["parameters"] = schema.get("parameters", {}).get("scale")
    kept["fields"] = [outline(each) for each in schema.get("fields", ())]
    return {name: value for name, value in kept.items() if value}


def meaning(value, schema):
    """Ours do not strip a decimal's trailing zeros, and do not pad a zoned time's fraction."""
    if value and schema.get("name") == "io.debezium.time.ZonedTimestamp":
        return datetime.fromisoformat(value)
    if value and schema.get("name") == "io.debezium.data.VariableScaleDecimal":
        digits = int.from_bytes(b64decode(value["value"]), signed=True)
        return Decimal(digits).scaleb(-value["scale"])
    return value


def shared(record):
    """The parts of a record in which no difference is documented."""
    key, value, headers = record
    parts = {"key": key and (list(key["payload"].items()), outline(key["schema"]))}
    parts["headers"] = {k: v for k, v in headers.items() if "__debezium.context." not in k}
    if value:
        payload, schemas = value["payload"], {f["field"]: f for f in value["schema"]["fields"]}
        parts |= {"name": value["schema"]["name"], "op": payload["op"]}
        parts["source"] = [payload["source"][each] for each in SOURCE]
        if payload["op"] != "r":
            parts["commit"] = payload["source"]["ts_ms"], payload["source"]["txId"]
        for side in ("before", "after"):
            row, fields = payload.get(side), schemas[side]["fields"]
            parts[side] = row and {f["field"]: meaning(row[f["field"]], f) for f in fields}
            parts[f"schema of {side}"] = outline(schemas[side])
    return parts


def test_each_setting_is_compared():
    compared = {*ALWAYS_SET.split(), *(name for each in SETTINGS for name in each)}
    assert {each.name for each in PostgresConfig.TABLE} - compared == {"database.password"}


@pytest.mark.release
@pytest.mark.real_time
@pytest.mark.parametrize("settings", SETTINGS, ids=lambda each: "=".join(min(each.items())))
def test_the_records_are_debeziums(settings, both):
    tables = f"{TABLES}; CREATE PUBLICATION everything FOR ALL TABLES"
    theirs, ours = both.run(tables, CHANGES, USUAL | settings)
    assert theirs.keys() == ours.keys() and theirs
    for topic in theirs:
        assert list(map(shared, ours[topic])) == list(map(shared, theirs[topic])), topic


@pytest.mark.real_time
@pytest.mark.release
def test_the_documented_differences(both):
    tables = """CREATE TABLE t (id int PRIMARY KEY, at timestamp(3), list int[], span interval,
            cost money, n numeric(5), must int NOT NULL, maybe int DEFAULT 7,
            twice int GENERATED ALWAYS AS (2 * id) STORED);
        INSERT INTO t VALUES (1, '1970-01-01 0:0:1', '{1}', '1 day', 1.5, 'NaN', 5, NULL);
        CREATE TABLE k (a int, b int, PRIMARY KEY (b, a)); INSERT INTO k VALUES (1, 2);
        CREATE TABLE u (n int NOT NULL UNIQUE); ALTER TABLE u REPLICA IDENTITY FULL;
        INSERT INTO u VALUES (1);
        CREATE TABLE "주" AS TABLE k; ALTER TABLE "주" ADD PRIMARY KEY (a)"""
    results = both.run(tables, ["DELETE FROM t; TRUNCATE t"], {})

    def facts(found):
        payloads = [value["payload"] for _, value, _ in found["shop.public.t"] if value]
        keys = [found[f"shop.public.{name}"][0][0] for name in "ku"]
        return {
            **payloads[0]["after"],
            "must": payloads[1]["before"]["must"],
            "ops": "".join(each["op"] for each in payloads),
            "keys": [each and list(each["payload"]) for each in keys],
            "topic": min(found),
        }

    theirs, ours = map(facts, results)
    assert {name: (value, ours.get(name)) for name, value in theirs.items()} == {
        "id": (1, 1),
        "at": (1_000, 1_000_000),
        "list": ([1], "{1}"),
        "span": (86_400_000_000, "1 day"),
        "cost": ("AJY=", "$1.50"),
        "n": (None, "NaN"),
        "must": (0, None),
        "maybe": (7, None),
        "twice": (2, None),
        "ops": ("rd", "rdt"),
        "keys": ([["b", "a"], ["n"]], [["a", "b"], None]),
        "topic": ("shop.public._", "shop.public._uc8fc"),
    }
