"""Converters and transforms. Apache's JsonConverter is the judge of the format."""

import json
import subprocess
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from bench.servers import Unavailable, java
from minikafka.connect import DataError, Record, Schema
from minikafka.connect import schema as names
from minikafka.connect.connectors.columns import column
from minikafka.connect.converters import converter
from minikafka.connect.transforms import transforms
from minikafka.engine.config import ConfigError
from tests.interop.calls import needs

JSON, PLAIN = converter("JsonConverter", {}), converter("Json", {"schemas.enable": "false"})
INT, TEXT = Schema("int32"), Schema("string")


def struct(**fields):
    return Schema("struct", False, fields=tuple(fields.items()))


EXAMPLES = [
    ('둘 "x"\n', Schema("string", False), '"둘 \\"x\\"\\n"'),
    (-(1 << 63), Schema("int64"), "-9223372036854775808"),
    (True, Schema("boolean"), "true"),
    (0.1, Schema("double"), "0.1"),
    (b"\0\xff", Schema("bytes"), '"AP8="'),
    (Decimal("12.34"), column("numeric(9,2)")[0], '"BNI="'),
    (Decimal("-1.28"), column("numeric(9,2)")[0], '"gA=="'),
    (Decimal("1.280"), column("numeric")[0], '{"scale":3,"value":"BQA="}'),
    (date(2024, 1, 2), column("date")[0], "19724"),
    (time(1, 2, 3, 456000), Schema("int32", name=names.TIME, version=1), "3723456"),
    (time(1, 2, 3, 456789), column("time")[0], "3723456789"),
    (datetime(1970, 1, 1, 0, 0, 1), Schema("int64", name=names.TIMESTAMP, version=1), "1000"),
    (datetime(1969, 12, 31, 23, 59, 59, 999999), column("timestamp")[0], "-1"),
    (datetime(2024, 1, 2, tzinfo=UTC), column("timestamptz")[0], '"2024-01-02T00:00:00Z"'),
    ([1, None], Schema("array", items=INT), "[1,null]"),
    ({"a": 1}, Schema("map", keys=TEXT, items=INT), '{"a":1}'),
    ({1: "a"}, Schema("map", keys=INT, items=TEXT), '[[1,"a"]]'),
    ({"n": None}, struct(n=INT._replace(default=5)), '{"n":null}'),
    ({"payload": {"x": [1, 2.5]}}, None, '{"payload":{"x":[1,2.5]}}'),
]


@pytest.mark.parametrize(("value", "schema", "payload"), EXAMPLES)
def test_json_in_both_directions(value, schema, payload):
    data = JSON.to_bytes(value, schema)
    assert data.decode().endswith(f',"payload":{payload}}}')
    assert JSON.from_bytes(data) == (value, schema)
    assert JSON.from_bytes(json.dumps(json.loads(data), sort_keys=True).encode()) == (value, schema)


@pytest.mark.real_time
def test_apache_reads_our_records_and_we_read_its_records():
    needs("java", "javac")
    try:
        command = java(
            str(Path(__file__).with_name("Convert.java")), options=["-XX:TieredStopAtLevel=1"]
        )
    except Unavailable as error:
        pytest.skip(str(error))
    ours = [JSON.to_bytes(value, schema) for value, schema, _ in EXAMPLES]
    run = subprocess.run(command, input=b"\n".join(ours), capture_output=True, timeout=300)
    theirs = [line for line in run.stdout.splitlines() if line.startswith(b"{")]
    assert theirs == ours, run.stderr.decode()
    assert [JSON.from_bytes(line) for line in theirs] == [each[:2] for each in EXAMPLES]


def test_a_null_becomes_the_default_only_on_request():
    data = JSON.to_bytes({"n": None}, struct(n=INT._replace(default=5)))
    assert converter("Json", {"replace.null.with.default": "true"}).from_bytes(data)[0] == {"n": 5}


def test_plain_json_is_read_although_schemas_are_enabled():
    assert JSON.from_bytes(b'{"id":1,"payload":2}') == ({"id": 1, "payload": 2}, None)
    assert JSON.from_bytes(None) == (None, None) and JSON.to_bytes(None, TEXT) is None


def test_without_schemas_a_decimal_is_a_number_with_all_its_digits():
    number = Decimal("12345678901234567890.123456789")
    assert PLAIN.to_bytes(number, column("numeric(40,9)")[0]) == str(number).encode()
    assert PLAIN.from_bytes(str(number).encode()) == (number, None)


@pytest.mark.parametrize(
    ("value", "schema", "message"),
    [
        ({"n": 1 << 31}, struct(n=INT), "field n: this int does not fit into the type int32"),
        ({"n": None}, struct(n=Schema("int8", False)), "field n: a required value is null"),
        ({"m": 1}, struct(n=INT), "the schema has no field m"),
        (Decimal("1.234"), column("numeric(9,2)")[0], "more than 2 places"),
        ({1}, None, "JSON has no set"),
    ],
)
def test_a_value_that_does_not_fit_is_refused(value, schema, message):
    with pytest.raises(DataError, match=message):
        JSON.to_bytes(value, schema)


@pytest.mark.slow
@given(st.sampled_from(EXAMPLES), st.integers(0, 300), st.binary(max_size=3))
def test_a_damaged_record_raises_only_data_errors(example, place, noise):
    data = JSON.to_bytes(*example[:2])
    try:
        JSON.from_bytes(data[:place] + noise + data[place + 2 :])
    except DataError as error:
        assert "cannot be read as JSON" in str(error)


def test_strings_and_bytes():
    text = converter("org.apache.kafka.connect.storage.StringConverter", {})
    assert text.from_bytes(text.to_bytes("둘", None)) == ("둘", TEXT)
    for call in (lambda: text.from_bytes(b"\xff"), lambda: JSON.from_bytes(b"[" * 100_000)):
        with pytest.raises(DataError):
            call()
    with pytest.raises(DataError):
        converter("ByteArrayConverter", {}).to_bytes("x", None)


def chain(kind, **settings):
    own = {"transforms.t." + k.replace("_", "."): v for k, v in settings.items()}
    return transforms({"transforms": "t", "transforms.t.type": kind, **own})


@pytest.mark.parametrize(
    ("create", "message"),
    [
        (lambda: converter("JsonConvertor", {}), "did you mean org.apache.kafka.connect.json"),
        (lambda: converter("Json", {"schema.enable": "false"}), "did you mean schemas.enable"),
        (lambda: chain("ValueToKy"), "did you mean .*ValueToKey"),
        (lambda: chain("ValueToKey", feilds="a"), "did you mean fields"),
        (lambda: chain("ValueToKey"), "transforms.t: fields must have a value"),
        (lambda: chain("RegexRouter", regex="(a)", replacement="$2"), "no such group"),
        (lambda: transforms({"transforms.t.type": "ValueToKey"}), "belongs to no name"),
    ],
)
def test_wrong_settings(create, message):
    with pytest.raises(ConfigError, match=message):
        create()


@pytest.mark.parametrize("schema", [None, struct(id=INT, name=TEXT)])
def test_transforms_change_the_value_and_its_schema_alike(schema):
    record = Record("t", {"id": 7, "name": "x"}, value_schema=schema, partition=2)
    keyed = chain("ValueToKey", fields="id")(record)
    assert (keyed.key, keyed.key_schema) == ({"id": 7}, schema and struct(id=INT))
    keyed = chain("ExtractField$Key", field="id")(keyed)
    assert (keyed.key, keyed.key_schema) == (7, schema and INT)
    out = chain("ReplaceField$Value", exclude="id", renames="name:n")(record)
    out = chain("InsertField$Value", partition_field="p?")(out)
    assert (out.value, out.value_schema) == ({"n": "x", "p": 2}, schema and struct(n=TEXT, p=INT))
    assert chain("ValueToKey", fields="id")(Record("t", None)) == Record("t", None)


def test_a_missing_field_is_null_without_a_schema_and_an_error_with_one():
    record = Record("t", {"n": 1})
    assert chain("ValueToKey", fields="id")(record).key == {"id": None}
    assert chain("ExtractField$Value", field="id")(record).value is None
    for step in chain("ValueToKey", fields="id"), chain("ExtractField$Value", field="id"):
        with pytest.raises(DataError, match=r"transforms\.t: the value has no field 'id'"):
            step(record._replace(value_schema=struct(n=INT)))


@pytest.mark.parametrize(
    ("regex", "replacement", "topic", "routed"),
    [
        (r"(.*)\.(.*)", "$2-$1", "a.b.c", "c-a.b"),
        (r"(.*?)\.(?<rest>.*)", "${rest}$10", "a.b.c", "b.ca0"),
        (r"([^.]+)(x)?", r"$0\_$2", "ab", "ab_"),
        ("(a*)*b", "never", "a" * 240, "a" * 240),
    ],
)
def test_regex_router(regex, replacement, topic, routed):
    route = chain("RegexRouter", regex=regex, replacement=replacement)
    assert route(Record(topic, 1)).topic == routed


def test_extract_new_record_state():
    def change(op, before, after):
        return Record("t", {"before": before, "after": after, "source": {"table": "a"}, "op": op})

    delete, unwrap = change("d", {"id": 1}, None), chain("ExtractNewRecordState")
    assert unwrap(change("c", None, {"id": 1})).value == {"id": 1}
    assert unwrap(delete).value is None
    assert unwrap(change("t", None, None)).value["op"] == "t"
    settings = {"delete_tombstone_handling_mode": "rewrite", "add_fields": "op,table"}
    rewrite = chain("io.debezium.transforms.ExtractNewRecordState", **settings)
    assert rewrite(delete).value == {"id": 1, "__op": "d", "__table": "a", "__deleted": "true"}
    assert rewrite(Record("t", None)) is None


@pytest.mark.parametrize("pattern", ["secret_.*", "secret*", "secret%"])
def test_a_pattern_among_the_excluded_fields_lets_no_field_through(pattern):
    transform = chain("ReplaceField$Value", exclude=f"{pattern},absent,rise%")
    assert transform(Record("t", {"id": 1, "rise%": 2, "rise": 3})).value == {"id": 1, "rise": 3}
    with pytest.raises(DataError, match=r"does not exclude secret_key, .* takes names"):
        transform(Record("t", {"id": 1, "secret_key": 2}))
