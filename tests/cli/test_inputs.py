"""Cluster ids and times as people write them, and commands that meet a leaderless partition."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

import minikafka as mk
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.log.checkpoint import read_meta_properties
from minikafka.testing.cluster import cluster_drivers
from minikafka.testing.faults import Rules
from tests.waiting import wait_until

from .conftest import Call

BROKER = """
process.roles=broker
node.id=2
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:1
log.dirs={data}
"""
IDS = [
    "MkU3OEVBNTcwNTJENDM2Qk",  # its last character has bits that no UUID uses
    "MkU3OEVBNTcwNTJENDM2Qg==",
    "-kU3OEVBNTcwNTJENDM2Qg",
    "AAAAAAAAAAAAAAAAAAAAAA",
    "550e8400-e29b-41d4-a716-446655440000",
    "my cluster: 1",
]
"""Apache Kafka 4.3 stores cluster ids such as these unchanged."""


@pytest.mark.parametrize("cluster_id", [*IDS, "", " a", "a\r", "a\nnode.id=3", "a\\b"])
def test_a_cluster_id_is_stored_unchanged(cluster_id: str, call: Call, tmp_path: Path) -> None:
    file, data = tmp_path / "server.properties", tmp_path / "data"
    file.write_text(BROKER.format(data=data.as_posix()))
    done = call("storage", "format", "-t", cluster_id, "-c", str(file))
    if cluster_id in IDS:
        assert read_meta_properties(RealFiles(str(data)))["cluster.id"] == cluster_id
    else:
        assert done.code == 2 and "random-uuid" in done.errors and not data.exists()


def test_a_cluster_id_that_java_has_escaped_is_read(tmp_path: Path) -> None:
    (tmp_path / "meta.properties").write_text("cluster.id=MkU3OEVBNTcwNTJENDM2Qg\\=\\=\n")
    assert read_meta_properties(RealFiles(str(tmp_path))) == {"cluster.id": IDS[1]}


@pytest.mark.parametrize("command", [("groups", "reset", "g", "--to"), ("consume", "t", "--from")])
@pytest.mark.parametrize(
    ("time", "hint"),
    [
        ("1798070400", "in seconds, use @1798070400000"),
        ("1798070400123456", "in microseconds, use @1798070400123"),
        ("1798070400123456789", "in nanoseconds, use @1798070400123"),
        ("1798070400.5", "use 2026-12-31T23:59"),
        *[(date, "as dates") for date in ("2026", "20261231", "202612312359", "20261231235959")],
    ],
)
def test_a_time_in_another_unit_is_refused(command, time, hint, call, address):
    done = call(*command, f"@{time}", "-b", address)
    assert done.code == 2 and "milliseconds since 1970" in done.errors and hint in done.errors


@pytest.fixture(scope="module")
def halved(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """A cluster whose broker 2 has stopped. It had t-1, lost-0, and the group "a", but not "b"."""
    drivers = cluster_drivers(2, {}, str(tmp_path_factory.mktemp("halved")))
    with ExitStack() as stack:
        for driver in drivers:
            driver.node.faults = Rules()
            driver.start()
            driver.run_in_thread()
            stack.callback(driver.close)
        first = drivers[0]
        assert first.wait(lambda: len(first.node.image.live_brokers()) == 2, 120_000)
        admin = stack.enter_context(mk.Admin(first.address))
        places = {"t": [[1], [2]], "lost": [[2]], "__consumer_offsets": [[1], [2]]}
        admin.create_topics([mk.NewTopic(name, len(at), 1) for name, at in places.items()])
        admin.reassign_partitions(
            {(name, index): each for name, at in places.items() for index, each in enumerate(at)}
        )
        wait_until(lambda: not admin.list_reassignments(), within_s=120)
        admin.alter_consumer_group_offsets("b", {("t", 0): 0, ("t", 1): 0})
        drivers[1].close()
        wait_until(lambda: admin.describe_topics(["t"])["t"].partitions[1].leader < 0, within_s=120)
        yield first.address


@pytest.mark.parametrize(
    ("command", "code", "partition"),
    [
        ("consume t", 1, "t-1"),
        ("consume t --partition 1 --from 0", 1, "t-1"),
        ("consume t --group b --until-end", 1, "t-1"),
        ("consume t --partition 0 --until-end", 0, None),
        ("produce t FILE --partition 1", 1, "t-1"),
        ("produce lost FILE", 1, "lost-0"),
        ("produce t FILE --key-separator :", 1, "t-1"),
        ("produce t FILE --key-separator : --partition 0", 0, None),
        ("produce t FILE", 0, None),
        ("consume t --group b --count 1 --set group.protocol=consumer", 0, "t-1"),
        ("topics trim t --partition 1 --before -1", 1, "t-1"),
        ("offsets t", 0, "t-1"),
        ("groups describe b", 0, "t-1"),
        ("groups reset b --to 0", 1, "t-1"),
        ("groups reset b --to 0 --partition 0 --dry-run", 0, None),
        ("groups describe a", 1, "__consumer_offsets-1"),
        ("groups reset a t --to 0", 1, "__consumer_offsets-1"),
        ("groups delete a", 1, "__consumer_offsets-1"),
        ("consume t --group a", 1, "__consumer_offsets-1"),
    ],
)
def test_a_missing_leader_is_named(command, code, partition, halved, call, tmp_path):
    file = tmp_path / "keyed.txt"
    file.write_text("".join(f"{key}:tea\n" for key in range(10)))
    if "--count" in command:
        call("produce", "t", str(file), "-b", halved)
    done = call(*[str(file) if word == "FILE" else word for word in command.split()], "-b", halved)
    assert done.code == code, done
    assert f"{partition} has no leader" in done.errors if partition else not done.errors
    assert "records sent" not in done.errors or done.errors.endswith("records sent: 0\n")
