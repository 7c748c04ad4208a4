"""A directory with one compacted log, for the tests of the cleaner."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from minikafka.engine.log.config import BrokerLogConfig, LogConfig
from minikafka.engine.log.directory import LogDirectory
from minikafka.files import Files
from minikafka.record.batch import BatchHeader
from minikafka.record.builder import BatchBuilder
from minikafka.record.compression import Compression
from minikafka.record.control import ControlType, encode_end_txn_marker
from minikafka.simulator.disk import MemoryFiles

from .helpers import NOW, everything

TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAAg"
COMPACT = LogConfig(
    cleanup_policy=("compact",), min_cleanable_dirty_ratio=0.0, index_interval_bytes=100
)


class Table:
    """Records are written as text: "a=1 b=" is a value for `a` and a tombstone for `b`."""

    def __init__(self, files: Files | None = None, **configs: Any) -> None:
        self.files: Any = files or MemoryFiles()
        of_broker = {name: configs.pop(name) for name in [*configs] if name.startswith("log_")}
        self.broker = BrokerLogConfig.of({"log_cleaner_backoff_ms": 100, **of_broker})
        self.config = COMPACT.replace(**configs)
        self.now = NOW
        self.high_watermark = 1 << 62
        self.events: list[tuple[str, dict[str, Any]]] = []
        self.open()

    def open(self) -> None:
        self.logs = LogDirectory.open(self.files, lambda _: self.config, self.now, self.emit)
        self.logs.high_watermark = lambda log: min(self.high_watermark, log.log_end_offset)
        self.logs.cleaner.configure(self.broker)
        self.log = self.logs.create("t", 0, TOPIC_ID, self.config, self.now)

    def emit(self, kind: str, **fields: Any) -> None:
        self.events.append((kind, fields))

    def of(self, kind: str) -> list[dict[str, Any]]:
        return [fields for each, fields in self.events if each == kind]

    def write(
        self, text: str, codec: Compression = Compression.NONE, epoch: int = 0, **producer: Any
    ) -> None:
        """Append one batch. Its records are a millisecond apart, and have a header."""
        if producer:
            producer = {"producer_epoch": 0, "base_sequence": 0, **producer}
        builder = BatchBuilder(codec, **producer)
        for word in text.encode().split():
            key, _, value = word.partition(b"=")
            self.now += 1000
            builder.append(self.now // 1000, key or None, value or None, [("h", key)])
        self.log.append(builder.build(), self.now, epoch, from_client=False)

    def end(self, producer_id: int, kind: ControlType, producer_epoch: int = 0) -> None:
        marker = encode_end_txn_marker(
            kind,
            timestamp=self.now // 1000,
            producer_id=producer_id,
            producer_epoch=producer_epoch,
            coordinator_epoch=0,
        )
        self.log.append(marker, self.now, 0, from_client=False)

    def roll(self) -> None:
        if self.log.active.size_bytes:
            self.log.roll(self.now // 1000)

    def segments(self, *texts: str) -> None:
        """Append a closed segment for each text."""
        for text in texts:
            self.write(text)
            self.roll()

    def run(self, ms: int = 1000, until: Callable[[], object] = lambda: False) -> None:
        end = self.now + ms * 1000
        while self.now < end and not until():
            self.now = min(self.logs.poll(self.now), end)
            self.files.write_out()

    def text(self) -> str:
        """All records. Markers are "abort" and "commit"."""
        markers = {b"\0\0\0\0": b"abort", b"\0\0\0\1": b"commit"}
        return b" ".join(
            b"%d:%s" % (each.offset, markers.get(each.key) or each.key + b"=" + (each.value or b""))
            for each in everything(self.log)
        ).decode()

    def headers(self) -> list[BatchHeader]:
        return [header for segment in self.log.segments for _, header in segment.checked()]

    def copies(self) -> list[str]:
        return [name for name in self.files.list("t-0") if name.endswith((".cleaned", ".swap"))]
