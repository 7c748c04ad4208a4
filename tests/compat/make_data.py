"""Two small data directories written by this release: one closed cleanly, one after a kill.

    PYTHONPATH=RELEASE:RELEASE/tools python RELEASE/tests/compat/make_data.py data-VERSION.tar.xz

RELEASE is the absolute path of the folder in which the release is unpacked (CONTRIBUTING.md).
test_data.py opens them with the current broker and checks the data that `fill` wrote.
"""

from __future__ import annotations

import os
import sys
import tarfile
import tempfile
from pathlib import Path

import minikafka as mk
from bench.servers import Minikafka

BEGAN_MS = 1_700_000_000_000
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
COUNT = 60
TRIMMED = 7
QUOTA = {"producer_byte_rate": 123456.0}
CONFIGS = {"retention.ms": "-1", "segment.ms": "20"}


def values() -> list[bytes]:
    """The values of the records in partition 0 of "orders", in order."""
    return [b"order %d of a long day at the counter" % number for number in range(COUNT)]


def fill(address: str) -> None:
    """Write records in every codec across segments, a config and a quota; advance the log start."""
    with mk.Admin(address) as admin:
        admin.create_topics([mk.NewTopic("orders", 2, configs=CONFIGS)])
        for number, value in enumerate(values()):
            codec = CODECS[number * len(CODECS) // COUNT]
            with mk.Producer(address, compression_type=codec, linger_ms=0) as producer:
                producer.send(
                    "orders",
                    value,
                    key=b"table %d" % (number % 4),
                    headers=[("number", b"%d" % number)],
                    timestamp_ms=BEGAN_MS + number,
                    partition=0,
                ).result()
        admin.delete_records({("orders", 0): TRIMMED})
        admin.alter_quotas({"client-id": "till"}, QUOTA)


def main(archive: str) -> None:
    # Otherwise `python -m minikafka` would start the broker of the working directory.
    os.environ["PYTHONSAFEPATH"] = "1"
    with tempfile.TemporaryDirectory() as folder, tarfile.open(archive, "w:xz") as packed:
        for name in ("closed", "killed"):
            server = Minikafka(Path(folder, name))
            server.start()
            try:
                fill(server.address)
                if name == "closed":
                    server.stop()
            finally:
                server.kill()
            packed.add(server.data, name)


if __name__ == "__main__":
    main(sys.argv[1])
