"""Our broker and Apache Kafka compact the same records, then serve each other's files."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from importlib.util import find_spec
from itertools import islice
from pathlib import Path

import pytest

from bench.servers import ApacheKafka, Minikafka, Server
from minikafka import Admin, Consumer, NewTopic, Producer
from minikafka.record.batch import batches
from minikafka.record.control import ControlType
from minikafka.record.records import decode
from tests.engine.log.cleaning import Table

from .clients import Confluent, KafkaPython, Ours, Sent
from .test_files import CODECS, complaints
from .test_mixed_cluster import until

Shared = Callable[[type[Server]], Server]
TOPIC = "compacted-by-both"
CONFIGS = {"cleanup.policy": "compact", "index.interval.bytes": 100, "segment.ms": 60_000}
FIRST = f"{0:020}"
START_MS = 4_000_000_000_000  # in the future, so no producer expires
ANY_TIME = {"message.timestamp.after.max.ms": START_MS}

BATCHES = [
    ("gzip", [(b"often", b"this batch becomes empty")]),
    *(
        (codec, [(b"often", b"1"), (b"gone", b"1"), (codec.encode(), b"2"), (b"gone", None)])
        for codec in CODECS
    ),
]
WRITTEN = [pair for _, pairs in BATCHES for pair in pairs]
EXPECTED = [
    Sent(key, value, (("h", key),), START_MS + offset)
    for offset, (key, value) in enumerate(WRITTEN)
    if key not in dict(WRITTEN[offset + 1 :])
]


def compact(server: Server) -> Path:
    with Admin(server.address) as admin:
        admin.create_topics([NewTopic(TOPIC, configs=CONFIGS | ANY_TIME)])
    times = iter([*range(START_MS, START_MS + len(WRITTEN)), START_MS + 100_000])
    for codec, pairs in [*BATCHES, ("none", [(b"next segment", b"1")])]:
        with Producer(server.address, compression_type=codec, linger_ms=60_000) as producer:
            for key, value in pairs:
                producer.send(TOPIC, value, key, headers={"h": key}, timestamp_ms=next(times))
    checkpoint = server.data / "cleaner-offset-checkpoint"
    until(lambda: checkpoint.exists() and f"{TOPIC} 0 {len(WRITTEN)}" in checkpoint.read_text())
    return server.data / f"{TOPIC}-0"


@pytest.fixture(scope="module")
def compacted(shared: Shared) -> dict[type[Server], Path]:
    return {kind: compact(shared(kind)) for kind in (ApacheKafka, Minikafka)}


def test_both_keep_the_same_batches(compacted: dict[type[Server], Path]) -> None:
    kafka, ours = (
        [
            (h.base_offset, h.last_offset, h.record_count, h.attributes, h.max_timestamp)
            for _, h in batches((path / f"{FIRST}.log").read_bytes())
        ]
        for path in compacted.values()
    )
    assert ours == kafka and len(ours) == len(BATCHES)


@pytest.mark.parametrize(("writer", "reader"), [(Minikafka, ApacheKafka), (ApacheKafka, Minikafka)])
def test_each_serves_the_compacted_log_of_the_other(
    writer: type[Server], reader: type[Server], compacted: dict[type[Server], Path], shared: Shared
) -> None:
    """A broker opens the files that it finds in the directory of a new partition."""
    server, topic = shared(reader), "compacted-by-the-other"
    (directory := server.data / f"{topic}-0").mkdir()
    for suffix in (".log", ".index", ".timeindex"):
        shutil.copy(compacted[writer] / (FIRST + suffix), directory)
    with Admin(server.address) as admin:
        admin.create_topics([NewTopic(topic, configs=CONFIGS)])
    # Without the package lz4, kafka-python cannot read all of these batches.
    for client in (Ours, Confluent, KafkaPython) if find_spec("lz4") else (Ours, Confluent):
        assert client(server.address).consume(topic, len(EXPECTED)) == EXPECTED


def test_kafkas_dump_tool_finds_nothing_wrong(
    compacted: dict[type[Server], Path], kafka_tool: Callable[..., str]
) -> None:
    """The tool lists the gaps between offsets, in Kafka's files as in ours."""
    kafka, ours = (
        kafka_tool(
            *("org.apache.kafka.tools.DumpLogSegments", "--deep-iteration", "--files"),
            ",".join(f"{path / FIRST}.{kind}" for kind in ("log", "index", "timeindex")),
        )
        for path in compacted.values()
    )
    gaps = [line for line in complaints(kafka) if " is followed by " in line]
    assert complaints(ours) == gaps
    assert ours.count("| offset: ") == len(EXPECTED)
    assert ours.count("deleteHorizonMs: OptionalLong[") == 1


def transactions() -> Table:
    """Producer 1 commits twice, producer 2 aborts twice, and producer 3 is fenced."""
    table = Table()
    table.now = START_MS * 1000
    for sequence, committed, aborted in (0, "a=1 b=1", "a=2 c=2"), (2, "b= d=1", "a="):
        table.write(committed, producer_id=1, transactional=True, base_sequence=sequence)
        table.write(aborted, producer_id=2, transactional=True, base_sequence=sequence)
        table.end(1, ControlType.COMMIT)
        table.end(2, ControlType.ABORT)
    table.write("d=3", producer_id=3, transactional=True)
    table.end(3, ControlType.ABORT, producer_epoch=1)
    table.files.write_out()
    return table


@pytest.mark.parametrize(
    ("kind", "markers"), [(ApacheKafka, [4, 9, 10]), (Minikafka, [4, 5, 9, 10, 12])]
)
def test_both_keep_the_same_records_of_transactions(
    kind: type[Server], markers: list[int], shared: Shared
) -> None:
    """Three cleanings remove a transaction, set the horizon of its marker, and remove that."""
    server, topic, table = shared(kind), "compacted-transactions", transactions()
    (directory := server.data / f"{topic}-0").mkdir()
    (directory / f"{FIRST}.log").write_bytes(table.files.read(f"t-0/{FIRST}.log"))
    eager = {"delete.retention.ms": 0, "min.cleanable.dirty.ratio": 0}
    with Admin(server.address) as admin:
        admin.create_topics([NewTopic(topic, configs=CONFIGS | ANY_TIME | eager)])
    checkpoint = server.data / "cleaner-offset-checkpoint"
    with Producer(server.address) as producer:
        for number in 1, 2, 3:
            sent = producer.send(topic, b"1", b"x", timestamp_ms=START_MS + number * 100_000)
            line = f"{topic} 0 {sent.result().offset}"
            until(lambda line=line: checkpoint.exists() and line in checkpoint.read_text())
    data = (directory / f"{FIRST}.log").read_bytes()
    controls = [decode(data, at, header) for at, header in batches(data) if header.is_control]
    assert [marker.offset for batch in controls for marker in batch] == markers
    for level in "read_committed", "read_uncommitted":
        with Consumer(server.address, isolation_level=level, consumer_timeout_ms=60_000) as reader:
            reader.assign([(topic, 0)])
            reader.seek_to_beginning()
            assert [record.offset for record in islice(reader, 3)] == [0, 7, 14]
