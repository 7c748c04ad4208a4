"""Runs the same cases through our classes and through the originals (Judge.java).

    bytes ─► converter ─► transforms ─► converter, or the file sink ─► bytes

A case ends as "same", as "refused" (ours raises an error), as "logged" (the result differs, and
ours has said so), or as "wrong". One JVM runs all cases.
"""

import json
import logging
import re
import subprocess
from collections import defaultdict
from decimal import Decimal
from pathlib import Path
from struct import pack, unpack

from bench import servers
from minikafka.connect import DataError, Record
from minikafka.connect.connectors.files import FileSink, FileSource
from minikafka.connect.converters import converter
from minikafka.connect.transforms import transforms
from minikafka.engine.config import ConfigError
from tests.connect import apache
from tests.connect.databases import Driver

HERE = Path(__file__).parent
JSON = "org.apache.kafka.connect.json.JsonConverter"
STRING = "org.apache.kafka.connect.storage.StringConverter"
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"
EXACT = {"type": JSON, "replace.null.with.default": "false"}
"""It passes each value and its schema on unchanged."""
FLOAT = re.compile(r"\d+(\.\d+)?[eE][+-]?\d+|\d+\.\d+")

REASONS = (
    "name the byte order", "codec can't", "Extra data", "does not fit into the type",
    "two fields the same name", "no such group", "is not UTF-8", "is UTF-16", "is before 1583",
    "date value out of range", "month must be in", "999 milliseconds", "YYYY is not supported",
    "does not match the format EEE",
)  # fmt: skip
"""Why ours may refuse what the original accepts."""
HARMLESS = "Unknown field", "id is not a valid field name"
"""The original fails on a null, or on a rename, with a field that the schema does not have. Ours
passes the record on unchanged."""
LONG_NUMBERS = "1e400", "12345678901234567890123", "0.12345678901234567890123"
"""Without a schema, Kafka rounds these or drops their high bits. Ours keeps them."""


def latin(data):
    return None if data is None else data.decode("latin-1")


def case(value, *steps, key=None, read=EXACT, write=EXACT, topic="t", is_sink=True):
    """A key or a value is bytes, None, or JSON as Python values. Without `write`, a file sink."""
    key, value = (
        each if isinstance(each, bytes | None) else json.dumps(each).encode()
        for each in (key, value)
    )
    record = {"key": latin(key), "value": latin(value), "topic": topic, "is_sink": is_sink}
    return record | {"read": read, "write": write, "transforms": list(steps)}


def originals(cases, folder, is_older=False):
    """The result of each case. `is_older` takes Debezium 3.1."""
    debezium = (
        apache.fetched(HERE / "older-debezium-pom.xml", "debezium-core-3.1.3.Final")
        if is_older
        else apache.debezium_jars()
    )
    files = folder / "cases.json", folder / "results.json"
    files[0].write_text(json.dumps(cases), encoding="utf-8")
    jars = [apache.connector_jars(), debezium]
    line = servers.java(
        str(HERE / "Judge.java"), *map(str, files), options=servers.LIGHT, jars=jars
    )
    done = subprocess.run(line, capture_output=True, text=True, timeout=3_000)
    assert done.returncode == 0, done.stderr[-4000:]
    return json.loads(files[1].read_bytes())


def ours(given, folder):
    path = folder / "lines.txt"
    if "file" in given:
        path.write_bytes(given["file"].encode("latin-1"))
        with Driver(FileSource, {"file": str(path), "topic": "t"}, folder) as source:
            records = [each for _ in range(3) for each in source.call("poll")]
            for _, error in source.context.rejected:
                raise error
        return [each.value for each in records if each.topic]
    reader = _converter(given["read"])
    (key, key_schema), (value, schema) = (
        reader.from_bytes(None if given[side] is None else given[side].encode("latin-1"))
        for side in ("key", "value")
    )
    record = Record(given["topic"], value, key, schema, key_schema)
    if given["is_sink"]:
        record = record._replace(partition=2, timestamp_ms=1_700_000_000_123, offset=7)
    config = {"transforms": ",".join(f"t{n}" for n in range(len(given["transforms"])))}
    for n, step in enumerate(given["transforms"]):
        config |= {f"transforms.t{n}.{name}": text for name, text in step.items()}
    if (record := transforms(config)(record)) is None:
        return []
    if given["write"] is None:
        path.unlink(missing_ok=True)
        with Driver(FileSink, {"file": str(path)}, folder) as sink:
            sink.put([record])
        return [record.topic, "", latin(path.read_bytes())]
    writer = _converter(given["write"])
    pairs = (record.key, record.key_schema), (record.value, record.value_schema)
    return [record.topic, *(None if v is None else latin(writer.to_bytes(v, s)) for v, s in pairs)]


def _converter(settings):
    return converter(settings["type"], {k: v for k, v in settings.items() if k != "type"})


def _comparable(given, result):
    """In JSON, 1.0E7 is 10000000.0, and keys have no order. But 1.0 is not 1, and 1 is not true."""
    if isinstance(result, dict):
        return result
    if re.search(r'float32|"float\\"', json.dumps(given)):
        result = [each and FLOAT.sub(_as_32_bits, each) for each in result]
    if (given.get("write") or {}).get("type") != JSON:
        return result
    numbers = {"parse_float": _fraction, "parse_int": lambda n: ("int", n)}
    return [*result[:1], *(t and json.loads(t.encode("latin-1"), **numbers) for t in result[1:])]


def _fraction(text):
    """A number with an exponent is a double, and Java before 19 may print a digit too many."""
    return "float", Decimal(repr(float(text)) if "e" in text.lower() else text)


def _as_32_bits(found):
    """Java before 19 prints some floats with a digit too many, such as 3.0000001E10 for 3.0E10."""
    number = float(found[0])
    return repr(unpack("f", pack("f", number))[0]) if abs(number) < 3e38 else found[0]


def compare(cases, folder, is_older=False):
    """The cases by verdict, each with what ours said, our result, and the original's."""
    verdicts, said = defaultdict(list), []
    handler, logger = logging.Handler(), logging.getLogger("minikafka.connect")
    handler.emit = lambda record: said.append(record.getMessage())
    logger.addHandler(handler)
    try:
        for given, theirs in zip(cases, originals(cases, folder, is_older), strict=True):
            said.clear()
            try:
                result = ours(given, folder)
            except (ConfigError, DataError) as error:
                verdict = "both refuse" if isinstance(theirs, dict) else "refused"
                verdicts[verdict].append((given, str(error), None, theirs))
                continue
            is_same = _comparable(given, result) == _comparable(given, theirs)
            verdict = "same" if is_same else "logged" if "unlike" in str(said) else "wrong"
            verdicts[verdict].append((given, " ".join(said), result, theirs))
    finally:
        logger.removeHandler(handler)
    return verdicts


def check(cases, folder, is_older=False):
    """Fails for a difference that is silent, or for a refusal without a known reason."""
    verdicts = compare(list(cases), folder, is_older)
    wrong = [each for each in verdicts["wrong"] if not _is_harmless(*each)]
    refused = [each for each in verdicts["refused"] if not any(r in each[1] for r in REASONS)]
    assert not wrong, f"{len(wrong)} silent differences, such as {wrong[0]}"
    assert not refused, f"{len(refused)} new refusals, such as {refused[0]}"
    return {verdict: len(found) for verdict, found in verdicts.items()}


def _is_harmless(given, said, result, theirs):
    if given.get("value") == "NaN":  # Python's own json writes it, and Kafka cannot read it
        return result[2].endswith(':"NaN"}')
    if given.get("value") in LONG_NUMBERS:
        return Decimal(result[2].rpartition(":")[2].rstrip("}")) == Decimal(given["value"])
    return isinstance(theirs, dict) and any(each in theirs["error"] for each in HARMLESS)
