"""A broker process compacts more keys than its offset map holds, in less than 256 MB.

MINIKAFKA_KEYS=10000000 pytest -s tests/engine/log/test_many_keys.py
"""

from __future__ import annotations

import os
import re
import sys
import time
from collections.abc import Iterator
from itertools import chain
from pathlib import Path

import pytest

from bench.servers import Minikafka
from minikafka import Admin, Consumer, NewTopic, Producer
from minikafka.engine.log.checkpoint import CLEANER_OFFSETS

pytestmark = pytest.mark.real_time

KEYS = int(os.environ.get("MINIKAFKA_KEYS", "40000"))
REPLACED = range(0, KEYS, 10)
END_OFFSET = KEYS + len(REPLACED)
CAP_BYTES = 256_000_000
MAP_BYTES = 128 << 20 if KEYS >= 5_000_000 else 1 << 20  # the default, or the minimum
PATIENCE_S = 400 + KEYS / 2_000


def written() -> Iterator[tuple[int, int]]:
    """The offset and the key of each record."""
    return enumerate(chain(range(KEYS), REPLACED))


def write_and_compact(server: Minikafka) -> None:
    configs = {"segment.ms": 1000, "min.cleanable.dirty.ratio": 0}
    now_ms = int(time.time() * 1000)
    with Admin(server.address) as admin:
        admin.create_topics([NewTopic("t", configs=configs)])
        with Producer(server.address, batch_size=100_000) as producer:
            for offset, key in written():
                producer.send("t", b"%d" % offset, b"key-%d" % key, timestamp_ms=now_ms)
            producer.flush()
            producer.send("t", b"", b"next segment", timestamp_ms=now_ms + 2000)
        admin.alter_configs({("topic", "t"): {"cleanup.policy": "compact"}})
        checkpoint, started = server.data / CLEANER_OFFSETS, time.monotonic()
        while not (checkpoint.exists() and f"t 0 {END_OFFSET}\n" in checkpoint.read_text()):
            assert time.monotonic() - started < PATIENCE_S, server.output()
            assert "t" in admin.list_topics()  # the broker serves meanwhile
            time.sleep(0.1)


@pytest.mark.timeout(2 * PATIENCE_S)
@pytest.mark.skipif(sys.platform != "linux", reason="reads the peak memory from /proc")
def test_many_keys_are_compacted_in_bounded_memory(tmp_path: Path) -> None:
    server = Minikafka(
        tmp_path, log_cleaner_backoff_ms="10", log_cleaner_dedupe_buffer_size=str(MAP_BYTES)
    )
    with server:
        write_and_compact(server)
        with Consumer(server.address, consumer_timeout_ms=60_000) as consumer:
            consumer.assign([("t", 0)])
            consumer.seek_to_beginning()
            records = iter(consumer)
            for offset, key in written():
                if offset not in REPLACED:
                    record = next(records)
                    assert record.offset == offset
                    assert (record.key, record.value) == (b"key-%d" % key, b"%d" % offset)
        status = Path(f"/proc/{server.pid}/status").read_text()
    peak_bytes = int(re.findall(r"VmHWM:\s+(\d+) kB", status)[0]) * 1024
    print(f"{KEYS:,} keys: the broker's peak memory was {peak_bytes / 1e6:.0f} MB")
    assert peak_bytes < CAP_BYTES
