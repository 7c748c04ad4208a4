"""The on-disk format matches Kafka's: Kafka's tool reads our files, and we read Kafka's."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from bench.servers import ApacheKafka, Server
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.recovery import open_log
from minikafka.record.batch import batches, verify
from minikafka.record.records import Record, decode

from .clients import RECORDS, Confluent, Sent
from .conftest import needs_process

pytestmark = needs_process

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
REPEATS = 20
NOW = 1_800_000_000_000_000  # µs; after every record
# What DumpLogSegments says when something does not fit (Kafka 4.3).
COMPLAINTS = (
    "Mismatches in",
    " is followed by ",
    "Found timestamp mismatch",
    "Found out of order timestamp",
    "not found in the log",
    "invalid bytes at the end",
    "isvalid: false",
    "Exception",
    "WARN",
)


def complaints(printed: str) -> list[str]:
    """The lines in which the tool reports a mismatch.

    4.3.1 also finds a gap before the first record of every file that does not begin at
    offset 0 ("-1 is followed by 1650"), in its own files as well. All tools share one JVM,
    where another tool may have left an admin client that warns about its broker.
    """
    lines = [line.strip() for line in printed.splitlines() if "[AdminClient " not in line]
    return [
        line
        for line in lines
        if any(text in f" {line}" for text in COMPLAINTS) and not line.startswith("-1 is followed")
    ]


@pytest.fixture(scope="module")
def partition(own_server: Server) -> Path:
    """A partition of several segments with every codec in it, cleanly closed."""
    configs = {"segment.bytes": "1048576", "index.interval.bytes": "1000"}
    admin = AdminClient({"bootstrap.servers": own_server.address})
    admin.create_topics([NewTopic("t", 1, 1, config=configs)])["t"].result(120)
    client = Confluent(own_server.address)
    client.records = RECORDS * REPEATS
    for codec in CODECS:
        client.produce("t", codec)
    own_server.stop()
    return own_server.data / "t-0"


def expected() -> list[Sent]:
    return list(RECORDS) * REPEATS * len(CODECS)


def as_sent(records: list[Record]) -> list[Sent]:
    return [Sent(r.key, r.value, tuple(r.headers), r.timestamp) for r in records]


def test_kafkas_dump_tool_has_nothing_to_complain_about(
    partition: Path, kafka_tool: Callable[..., str]
) -> None:
    assert len([*partition.glob("*.log")]) > 1
    files = [path for kind in ("log", "index", "timeindex") for path in partition.glob(f"*.{kind}")]
    # The snapshot that a clean stop leaves, which says what each producer sent last.
    files += partition.glob("*.snapshot")
    printed = kafka_tool(
        "org.apache.kafka.tools.DumpLogSegments",
        *("--deep-iteration", "--files", ",".join(map(str, files))),
    )
    assert not complaints(printed)
    assert printed.count("| offset: ") == len(expected())
    for codec in CODECS:
        assert f"compresscodec: {codec}" in printed
    assert printed.count("producerId: ") > 0


def test_segments_are_read_batch_by_batch(partition: Path) -> None:
    records: list[Record] = []
    for path in sorted(partition.glob("*.log")):
        segment = path.read_bytes()
        for position, header in batches(segment):
            verify(memoryview(segment), position, header)
            records += decode(segment, position, header)
    assert [record.offset for record in records] == list(range(len(expected())))
    assert as_sent(records) == expected()


def test_our_log_opens_the_directory(partition: Path, tmp_path: Path) -> None:
    """Twice: trusting the clean close, and checking every batch as after a crash."""
    for clean in (True, False):
        copy = tmp_path / f"copy-{clean}"
        shutil.copytree(partition, copy / "t-0")
        happened: list[str] = []
        log = open_log(
            RealFiles(str(copy)),
            "t-0",
            LogConfig.of({"segment.bytes": "1048576"}),
            now=NOW,
            emit=lambda kind, happened=happened, **_: happened.append(kind),
            clean=clean,
        )
        assert not {"truncate", "index_rebuilt"} & set(happened), happened
        assert log.log_end_offset == len(expected())
        records: list[Record] = []
        while len(records) < log.log_end_offset:
            fetched = log.read(len(records), 100_000)
            data = fetched.records if isinstance(fetched.records, bytes) else fetched.records.read()
            for position, header in batches(data):
                decoded = decode(data, position, header)
                records += [r for r in decoded if r.offset >= len(records)]
        assert as_sent(records) == expected()
        log.close(NOW)


@pytest.mark.sample(where=lambda server_class: server_class is ApacheKafka)
def test_the_segment_browser_finds_in_it_what_our_log_finds(
    own_server: Server, partition: Path, tmp_path: Path
) -> None:
    """With Kafka both stopped and running. While it runs, its index files are padded with zeros."""
    pytest.importorskip("quickjs", reason="needs the lab extra")
    from minikafka.engine.log.timestamps import offset_for_timestamp
    from minikafka.viz import SegmentBrowser

    recovered = f"cuts nothing off. The next record gets offset {len(expected())}."
    assert recovered in SegmentBrowser(partition, recovery=True).text()
    shutil.copytree(partition, tmp_path / "copy" / "t-0")
    config = LogConfig.of({"segment.bytes": "1048576"})
    log = open_log(RealFiles(str(tmp_path / "copy")), "t-0", config, NOW, None, clean=True)
    for offset in range(0, log.log_end_offset, log.log_end_offset // 12):
        found = SegmentBrowser(partition, offset=offset).answer["found"]
        assert found["base_offset"] == log.read(offset, 1).first_offset
    for segment in log.segments:
        newest_ms, _ = segment.largest
        if there := offset_for_timestamp(log, max(0, newest_ms)):
            found = SegmentBrowser(partition, timestamp_ms=max(0, newest_ms)).answer["found"]
            assert (found["offset"], found["timestamp"]) == (there.offset, there.timestamp)
    stopped = SegmentBrowser(partition, offset=log.log_end_offset - 1)
    own_server.start()
    running = SegmentBrowser(partition, offset=log.log_end_offset - 1)
    own_server.stop()
    assert running.log == stopped.log and running.svg()
