"""Borrowed names: the originals are the judges. tests/release has all of their cases."""

import json
import re
import subprocess
from datetime import datetime
from pathlib import Path

import pytest

import minikafka as mk
from bench.servers import Minikafka, free_port
from minikafka.connect import DataError, Record, Schema, Worker
from minikafka.connect.converters import JsonConfig, converter
from minikafka.connect.schema import MICRO_TIMESTAMP
from minikafka.connect.transforms import TRANSFORMS
from minikafka.engine.config import ConfigError
from tests.connect import apache, cases, judge
from tests.connect.databases import postgres_server
from tests.connect.test_converters import chain
from tests.connect.test_settings import CAPTURE, JDBC, SOURCE
from tests.waiting import wait_until

HINT = "Apache Kafka's worker with the original connector, which works on a minikafka broker"


@pytest.mark.real_time
def test_a_sample_of_the_cases(tmp_path):
    sample = [each for kind in cases.KINDS[:-1] for each in list(kind())[::7]]
    counts = judge.check([*sample, *cases.files()], tmp_path)
    assert counts["same"] > 0.7 * len(sample)


@pytest.mark.release
def test_a_sample_for_the_older_settings_of_deletes(tmp_path):
    sample = [each for each in cases.older_unwraps() if len(each["transforms"][0]) <= 3][::2]
    counts = judge.check(sample, tmp_path, is_older=True)
    assert counts["same"] > 0.7 * len(sample)


@pytest.mark.slow
def test_the_cases_cover_every_setting():
    every = [each for kind in (*cases.KINDS[:-1], cases.older_unwraps) for each in kind()]
    steps = [step for each in every for step in (*each["transforms"], each["write"] or {})]
    used = {(step["type"].partition("$")[0], name) for step in steps for name in step}
    tables = {name.partition("$")[0]: kind.TABLE for name, (kind, _) in TRANSFORMS.items()}
    for name, table in {**tables, judge.JSON: JsonConfig.TABLE}.items():
        assert {(name, key.name) for key in table} <= used


def refusal(config):
    try:
        Worker({"c": config})
    except ConfigError as error:
        return str(error)
    return ""


@pytest.mark.real_time
def test_no_setting_of_an_original_is_taken_for_a_misspelling(tmp_path):
    classes = [apache.POSTGRES, *TRANSFORMS]
    found = judge.originals([{"settings_of": each} for each in classes], tmp_path)
    assert len(found[0]) > 100
    configs = [CAPTURE | {name: "1"} for name in found[0]]
    for kind, names in zip(classes[1:], found[1:], strict=True):
        chosen = SOURCE | {"transforms": "t", "transforms.t.type": kind}
        configs += [chosen | {f"transforms.t.{name}": "1"} for name in names]
    unknown = [text for text in map(refusal, configs) if "unknown" in text]
    assert len(unknown) > 50
    assert [text for text in unknown if HINT not in text] == []


def with_transform(kind, **more):
    return {"transforms": "t", "transforms.t.type": kind, **more}


@pytest.mark.parametrize(
    "config",
    [
        CAPTURE | {"value.converter": "io.confluent.connect.avro.AvroConverter"},
        CAPTURE | {"value.converter": "io.confluent.connect.json.JsonSchemaConverter"},
        CAPTURE | {"key.converter": "org.apache.kafka.connect.converters.LongConverter"},
        CAPTURE | {"value.converter.schema.registry.url": "registry"},
        CAPTURE | {"predicates": "p", "predicates.p.type": "RecordIsTombstone"},
        CAPTURE | with_transform("ValueToKey", **{"transforms.t.predicate": "p"}),
        CAPTURE | with_transform("io.debezium.transforms.outbox.EventRouter"),
        CAPTURE | with_transform("org.apache.kafka.connect.transforms.TimestampRouter"),
        CAPTURE | with_transform("org.apache.kafka.connect.transforms.MaskField$Value"),
        CAPTURE | {"column.exclude.list": "public.users.password"},
        CAPTURE | {"snapshot.mode": "custom"},
        CAPTURE | {"connector.class": "io.debezium.connector.mysql.MySqlConnector"},
        JDBC | {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector"},
        JDBC | {"primary.key.mode": "record_key"},
        JDBC | {"connection.password": "${env:PASSWORD}"},
        JDBC | {"date.timezone": "UTC"},
    ],
)
def test_a_refusal_points_to_the_original(config):
    text = refusal(config)
    assert text.count(HINT) == 1 and "did you mean" not in text


def test_a_record_from_a_schema_registry_is_recognized():
    with pytest.raises(DataError, match=f"Avro.*{HINT}"):
        converter("JsonConverter", {}).from_bytes(b"\0\0\0\0\1\x02a")


def test_the_string_converter_obeys_its_encoding():
    latin = converter("StringConverter", {"converter.encoding": "ISO-8859-1"})
    assert (latin.to_bytes("ü", None), latin.from_bytes(b"\xfc")[0]) == (b"\xfc", "ü")


def test_a_difference_is_logged_once_and_only_when_it_applies(caplog):
    reader = converter("JsonConverter", {})
    reader.from_bytes(b'{"schema":null,"payload":1}')
    assert not caplog.messages
    for _ in range(2):
        reader.from_bytes(b"1")
    assert len(caplog.messages) == 1 and "plain JSON" in caplog.text


DELETED = {"id": 1, "__deleted": "true"}


@pytest.mark.parametrize(
    ("settings", "values"),
    [
        ({}, [None]),
        ({"delete_handling_mode": "rewrite"}, [DELETED]),
        ({"delete_handling_mode": "rewrite", "drop_tombstones": "false"}, [DELETED, None]),
        ({"delete_handling_mode": "drop"}, []),
        ({"delete_handling_mode": "none"}, [None]),
        ({"drop_tombstones": "true"}, []),
        ({"drop_tombstones": "false"}, [None]),
        ({"delete_handling_mode": "rewrite", "add_fields": "op:kind"}, [DELETED | {"__kind": "d"}]),
    ],
)
def test_what_a_delete_and_its_tombstone_become(settings, values):
    delete = {"before": {"id": 1}, "after": None, "source": {}, "op": "d"}
    results = map(
        chain("ExtractNewRecordState", **settings), [Record("t", delete), Record("t", None)]
    )
    assert [each.value for each in results if each] == values


def test_hoist_field_cast_and_timestamp_converter():
    record = chain("HoistField$Value", field="at")(Record("t", "1700000000"))
    record = chain("Cast$Value", spec="at:int64")(record)
    settings = {"field": "at", "target_type": "string", "format": "yyyy-MM-dd HH:mm"}
    as_text = chain("TimestampConverter$Value", **settings, unix_precision="seconds")
    assert as_text(record).value == {"at": "2023-11-14 22:13"}
    schema = Schema("struct", fields=(("at", Schema("int64", name=MICRO_TIMESTAMP)),))
    polled = Record("t", {"at": datetime(2024, 1, 2, 3, 4)}, value_schema=schema)
    assert chain("TimestampConverter$Value", **settings)(polled).value == {"at": "2024-01-02 03:04"}


def test_what_earlier_releases_transformed_still_passes_and_is_logged(caplog):
    row = Schema("struct", fields=(("site", Schema("int32")),))
    insert = chain("InsertField$Value", static_field="site", static_value="eu")
    record = insert(Record("t", {"site": None}, value_schema=row))
    assert (record.value, record.value_schema.fields[0][1].type) == ({"site": "eu"}, "string")
    texts = Schema("map", keys=Schema("string"), items=Schema("string"))
    record = Record("t", {"id": "1"}, value_schema=texts)
    assert chain("ExtractField$Value", field="id")(record) == Record("t", "1")
    assert chain("Cast$Value", spec="id:int8")(record) == Record("t", {"id": 1})
    assert "replaces a field" in caplog.text and "drops the schema" in caplog.text


def test_a_tombstone_with_another_key_does_not_pass_value_to_key():
    step = chain("ValueToKey", fields="id")
    assert step(Record("t", None, {"id": 1})).key == {"id": 1}
    with pytest.raises(DataError, match="tombstone"):
        step(Record("t", None, {"name": "x"}))


@pytest.mark.real_time
def test_the_recipe_for_apaches_worker_with_debezium(tmp_path):
    """The page's files and its command. Only the addresses change, and Maven has the jars."""
    page = (Path(__file__).parents[2] / "docs" / "connect.md").read_text(encoding="utf-8")
    recipe = page.partition("## Apache's worker with Debezium")[2].partition("\n## ")[0]
    files = dict(re.findall(r"```properties\n# (\S+)\n(.*?)```", recipe, re.DOTALL))
    arguments = re.search(r"connect-standalone\.sh (.*)", recipe)[1].split()
    assert arguments == list(files) and apache.DEBEZIUM_VERSION in recipe
    (tmp_path / "plugins").mkdir()
    (tmp_path / "plugins" / "debezium").symlink_to(apache.debezium_jars())
    main = "org.apache.kafka.connect.cli.ConnectStandalone"
    command = apache.servers.java(main, *arguments, options=apache.servers.LIGHT)
    with postgres_server() as server, Minikafka(tmp_path / "broker") as broker:
        database = server.database()
        database("CREATE TABLE users (id int PRIMARY KEY, name text, secret text)")
        database("INSERT INTO users VALUES (1, 'Ada', 's3cret')")
        ports = {":9092": f":{broker.port}", ":8083": f":{free_port()}", "=5432": f"={server.port}"}
        for name, text in files.items():
            text = re.sub("|".join(ports), lambda found: ports[found[0]], text)
            (tmp_path / name).write_text(text, encoding="utf-8")
        changes = []

        def has_arrived(count):
            assert worker.poll() is None, (tmp_path / "log").read_text(encoding="utf-8")
            changes.extend(json.loads(each.value) for each in consumer.poll(100))
            return len(changes) >= count

        with (
            (tmp_path / "log").open("wb") as log,
            subprocess.Popen(command, cwd=tmp_path, stdout=log, stderr=log) as worker,
            mk.Consumer(broker.address, auto_offset_reset="earliest") as consumer,
        ):
            try:
                consumer.assign([("shop.public.users", 0)])
                wait_until(lambda: has_arrived(1))
                database("UPDATE users SET name = 'Bo'")
                wait_until(lambda: has_arrived(2))
            finally:
                worker.kill()
    assert [(each["op"], each["after"]) for each in changes] == [
        ("r", {"id": 1, "name": "Ada"}),
        ("u", {"id": 1, "name": "Bo"}),
    ]
