"""The current broker reads all the data stored by earlier releases."""

from __future__ import annotations

import tarfile
from pathlib import Path

import pytest

import minikafka as mk
from bench.servers import Minikafka
from tests.interop import transactions

from .make_data import BEGAN_MS, CONFIGS, COUNT, QUOTA, TRIMMED, values

RELEASES = sorted(Path(__file__).parent.glob("data-*.tar.xz"))


@pytest.mark.real_time
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
# Where a log begins is written down once a minute and at the end, as in Kafka.
@pytest.mark.parametrize(("how", "first"), [("closed", TRIMMED), ("killed", 0)])
def test_what_a_release_stored_is_opened_whole(
    release: Path, how: str, first: int, tmp_path: Path
) -> None:
    with tarfile.open(release) as packed:
        packed.extraction_filter = lambda member, path: member  # the archive is our own
        packed.extractall(tmp_path)
    (tmp_path / how).rename(tmp_path / "data")
    with Minikafka(tmp_path) as server, mk.Admin(server.address) as admin:
        configs = admin.describe_configs([("topic", "orders")])["topic", "orders"]
        assert {name: configs[name].value for name in CONFIGS} == CONFIGS
        assert [quotas for _, quotas in admin.describe_quotas()] == [QUOTA]
        with mk.Consumer(server.address, auto_offset_reset="earliest") as consumer:
            consumer.assign([("orders", 0), ("orders", 1)])
            records = []
            while len(records) < COUNT - first:
                records += consumer.poll(60_000)
        assert [record.offset for record in records] == list(range(first, COUNT))
        assert [record.value for record in records] == values()[first:]
        for record in records:
            assert record.key == b"table %d" % (record.offset % 4)
            assert record.headers == (("number", b"%d" % record.offset),)
            assert record.timestamp_ms == BEGAN_MS + record.offset
        with mk.Producer(server.address) as producer:
            assert producer.send("orders", b"one more", partition=0).result().offset == COUNT
        with mk.Producer(server.address, transactional_id="new") as producer:
            producer.init_transactions()
            for end in producer.abort_transaction, producer.commit_transaction:
                producer.begin_transaction()
                producer.send("orders", end.__name__.encode(), partition=0).result()
                end()
        read = transactions.read(server.address, "orders", b"commit_transaction")
        assert read[-2:] == [b"one more", b"commit_transaction"]
