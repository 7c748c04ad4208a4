"""Random cases, their results here, and their results in Kafka Streams (Judge.java)."""

import json
import subprocess
from pathlib import Path
from random import Random

import pytest

from bench.servers import CACHE, KAFKA_VERSION, LIGHT, Unavailable, fetch_jars
from minikafka.streams import (
    JoinWindows,
    SessionWindows,
    StreamsBuilder,
    TimeWindows,
    TopologyTestDriver,
)
from tests.interop.calls import needs

HERE = Path(__file__).parent
TEXT = {"key_serde": "string", "value_serde": "string"}
FAR_MS = 10_000

TOPOLOGIES = [
    *({"topology": name} for name in ("count", "reduce", "suppress-time-limit", "table")),
    *({"topology": f"table-group-{name}"} for name in ("count", "aggregate")),
    *({"topology": "table-filter", "materialized": flag} for flag in (False, True)),
    *({"topology": "stream-table", "join": join} for join in ("inner", "left")),
    *(
        {"topology": name, "join": join}
        for name in ("table-table", "stream-stream")
        for join in ("inner", "left", "outer")
    ),
    *(
        {"topology": name, "emit": emit}
        for name in ("tumbling", "hopping", "session")
        for emit in ("update", "close", "suppress")
    ),
]


def name_of(topology):
    return "-".join(map(str, topology.values()))


def has_unmatched(options):
    return options["topology"] == "stream-stream" and options["join"] != "inner"


def case(topology, seed):
    """Options, and records that are out of order, late, and without keys or values."""
    random = Random(f"{name_of(topology)} {seed}")
    size = random.choice([3, 10, 10, 17])
    options = topology | {"size": size, "advance": random.randint(1, size), "retention": 1_000_000}
    options |= {
        "grace": random.choice([0, 0, 5, 20]),
        "aggregate": random.choice(["concat", "count"]),
    }
    options |= {"before": random.choice([size, 2]), "after": random.choice([size, 1])}
    disorder = options["grace"] if has_unmatched(options) else 30
    records, now = [], 0
    for _ in range(random.randint(5, 40)):
        now += random.choice([0, 1, 1, 2, 5, size, size + 1, 25])
        record = {
            "topic": random.choice("ab") if "join" in options else "a",
            "key": random.choice([*"kkkkkllllmm", None]),
            "value": random.choice([*"xxxyyzzuvw", None]),
            "ts": max(0, now - random.choice([0, 0, random.randint(0, disorder)])),
        }
        records.append(record)
    if has_unmatched(options):
        records.append({"topic": "a", "key": "end", "value": "end", "ts": FAR_MS})
    return options, records


def pair(left, right):
    return "|".join("null" if side is None else side for side in (left, right))


def build(builder, options):
    name = options["topology"]
    join = {"inner": "join", "left": "left_join", "outer": "outer_join"}.get(options.get("join"))
    if name.startswith("table"):
        a = builder.table("a", **TEXT, name="rows" if options.get("materialized") else None)
        if name == "table-filter":
            a = a.filter(lambda key, value: value != "x")
        elif name == "table-table":
            a = getattr(a, join)(builder.table("b", **TEXT), pair)
        elif name == "table-group-count":
            a = a.group_by(lambda key, value: (value, key)).count()
        elif name == "table-group-aggregate":
            groups = a.group_by(lambda key, value: (value, key))
            a = groups.aggregate(str, lambda g, k, s: f"{s}+{k}", lambda g, k, s: f"{s}-{k}")
        return a.to_stream()
    a = builder.stream("a", **TEXT)
    if name == "stream-table":
        return getattr(a, join)(builder.table("b", **TEXT), pair)
    size, grace = options["size"], options["grace"]
    if name == "stream-stream":
        windows = JoinWindows(options["before"], options["after"], grace)
        return getattr(a, join)(builder.stream("b", **TEXT), pair, windows)
    groups = a.group_by_key()
    if "emit" in options:
        windows = TimeWindows(size, options["advance"] if name == "hopping" else None, grace)
        if name == "session":
            windows = SessionWindows(size, grace, options["retention"])
        groups = groups.windowed_by(windows, emit=options["emit"].replace("suppress", "update"))
    counts = name == "count" or ("emit" in options and options["aggregate"] == "count")
    table = groups.count() if counts else groups.reduce(lambda old, new: old + (new or "null"))
    if name == "suppress-time-limit":
        table = table.suppress(size)
    return (table.suppress() if options.get("emit") == "suppress" else table).to_stream()


def ours(options, records, **configs):
    builder = StreamsBuilder()
    build(builder, options).to("out", key_serde="json", value_serde="json")
    driver, lines = TopologyTestDriver(builder, **configs), []
    for after, record in enumerate(records):
        driver.pipe(record["topic"], record["value"], record["key"], timestamp_ms=record["ts"])
        for key, value, timestamp_ms, _ in driver.read("out"):
            keys = {"key": key[0], "window": key[1:]} if "emit" in options else {"key": key}
            lines.append({"after": after, **keys, "value": value, "ts": timestamp_ms})
    statistics = driver.statistics()
    return [*lines, {"end": True, "dropped": statistics.dropped + statistics.late}]


def theirs(cases, folder, source=HERE / "Judge.java"):
    needs("java", "javac")
    jars = CACHE / f"kafka-streams-test-utils-{KAFKA_VERSION}"
    try:
        if not jars.exists():
            fetch_jars(HERE / "pom.xml", jars)
    except Unavailable as error:
        pytest.skip(str(error))
    text = "".join(json.dumps(line) + "\n" for first, rest in cases for line in (first, *rest))
    command = ["java", *LIGHT, "-cp", f"{jars}/*", source, folder]
    done = subprocess.run(command, input=text, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    results = [[]]
    for line in map(json.loads, done.stdout.splitlines()):
        if "topology" not in line:
            results[-1].append(line)
        if "end" in line:
            results.append([])
    assert len(results) == len(cases) + 1
    return results[:-1]


def comparable(options, lines):
    """A stream join counts late records in its own way, and emits unmatched ones at other times."""
    if options["topology"] == "stream-stream":
        lines = lines[:-1]
    if has_unmatched(options):
        return sorted(repr([line["key"], line["value"], line["ts"]]) for line in lines)
    return lines
