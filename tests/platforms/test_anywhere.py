"""What must work on every system. `make test-wine` runs this file with Windows's Python."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from random import Random

import pytest

import minikafka as mk
from minikafka.cli.connection_check import PROBE
from minikafka.engine.admin import NewTopic
from minikafka.engine.launch.serve import local_broker
from minikafka.engine.runtime.clock import Clock
from minikafka.engine.runtime.system import OWN_GROUP, raise_descriptor_limit
from tests.waiting import wait_until

MINIKAFKA = [sys.executable, "-m", "minikafka"]
AWKWARD = "user 민수, tom"
"""After a backslash, `u` and `t` would be escapes in a config file."""
PATIENCE_S = 120
PIPE = subprocess.PIPE
KILL = getattr(signal, "SIGKILL", signal.SIGTERM)


def run(*arguments: str, sent: bytes = b"", encoding: str = "cp1252") -> tuple[int, bytes, str]:
    env = os.environ | {"PYTHONIOENCODING": encoding}
    done = subprocess.run(
        [*MINIKAFKA, *arguments], input=sent, capture_output=True, env=env, timeout=PATIENCE_S
    )
    return done.returncode, done.stdout, done.stderr.decode(encoding)


until = partial(wait_until, within_s=PATIENCE_S)


def read_all(address: str, topic: str) -> list[mk.ConsumerRecord]:
    tp, records = mk.TopicPartition(topic, 0), []
    with mk.Consumer(address, auto_offset_reset="earliest") as consumer:
        consumer.assign([tp])
        end = consumer.end_offsets([tp])[tp]
        until(lambda: records.extend(consumer.poll(100)) or consumer.position(tp) >= end)
    return records


@contextmanager
def broker(data: Path) -> Iterator[tuple[str, subprocess.Popen[bytes]]]:
    """A broker process, which stops when the end of the block closes its input."""
    options = ["--listen", "127.0.0.1:0", "--data", str(data), "--attached", "--log-level", "WARN"]
    for name in ("retention.check.interval.ms", "cleaner.backoff.ms", "segment.delete.delay.ms"):
        options += ["--set", f"log.{name}=50"]
    env = os.environ | {"PYTHONIOENCODING": "cp1252"}  # which lacks the directory's letters
    command = [*MINIKAFKA, "broker", *options]
    with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, env=env) as process:
        yield process.stdout.readline().split(b" at ")[1].split(b",")[0].decode(), process


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    with local_broker() as running:
        yield running.address


# --- a broker's life ---------------------------------------------------------------
def value(number: int) -> bytes:
    """Bytes that a file in text mode would change, or end at."""
    return b"%d\n\r\n\x1a" % number + bytes(range(256)) * 20


@pytest.fixture(scope="module")
def data(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The files of a broker that has rolled, compacted, deleted, and was killed.

    With MINIKAFKA_TEST_DATA, one system leaves them there, and another reads them.
    """
    data = Path(os.environ.get("MINIKAFKA_TEST_DATA") or tmp_path_factory.mktemp("life"), AWKWARD)
    if data.exists():
        return data
    small = {"internal.segment.bytes": 50_000}
    compact = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.01}
    configs = {
        "kept": small,
        "compacted": small | compact,
        "expiring": small | {"retention.bytes": 100_000},
        "deleted": small,
    }
    with broker(data) as (address, process), mk.Admin(address) as admin:
        admin.create_topics([NewTopic(name, configs=each) for name, each in configs.items()])
        with mk.Producer(address) as producer:
            for number in range(100):
                for topic in configs:
                    producer.send(topic, value(number), key=b"%d" % (number % 5))
        assert len(read_all(address, "deleted")) == 100
        admin.delete_topics(["deleted"])
        until(lambda: len(read_all(address, "compacted")) < 30)
        until(lambda: not (data / "expiring-0" / f"{0:020}.log").exists())
        until(lambda: not [*data.glob("deleted-*"), *data.glob("*/*.deleted")])
        code, _, errors = run("broker", "--listen", "127.0.0.1:0", "--data", str(data))
        assert code == 1 and "another broker is using" in errors
        process.kill()
    return data


def test_a_broker_reads_what_a_killed_one_has_left(data: Path) -> None:
    assert len(list(data.glob("kept-0/*.log"))) > 5
    with broker(data) as (address, process), mk.Admin(address) as admin:
        assert sorted(admin.list_topics()) == ["compacted", "expiring", "kept"]
        assert [each.value for each in read_all(address, "kept")] == [*map(value, range(100))]
        for topic in ("compacted", "expiring"):
            records = read_all(address, topic)
            assert 5 <= len(records) < 50 and records[-1].offset == 99
            assert all(each.value == value(each.offset) for each in records)
    assert process.returncode == 0 and (data / ".kafka_cleanshutdown").exists()
    assert run("dump-log", "--no-records", *map(str, data.glob("kept-0/0*")))[0] == 0


def test_a_local_broker_leaves_no_files() -> None:
    with local_broker() as running, mk.Producer(running.address) as producer:
        producer.send("t", b"tea").result()
    assert running.node.files.lock_descriptor is None
    assert not os.path.exists(running.node.files.root)


# --- a cluster -----------------------------------------------------------------------
def test_a_cluster_fails_over_and_its_nodes_stop_with_it(tmp_path: Path) -> None:
    data, port = tmp_path / AWKWARD, Random().randrange(12_000, 12_900, 10)
    command = [*MINIKAFKA, "cluster", "--data", str(data), "--base-port", str(port)]
    with subprocess.Popen(command, stdout=PIPE) as cluster:
        try:
            lines = [cluster.stdout.readline().split() for _ in range(4)]
            assert lines[3][:2] == [b"cluster", b"ready,"]
            servers = ",".join(line[4].decode() for line in lines[:3])
            with mk.Admin(servers) as admin, mk.Producer(servers) as producer:
                admin.create_topics([NewTopic("t")])
                producer.send("t", b"before").result()
                leader = admin.describe_topics(["t"])["t"].partitions[0].leader
                os.kill(int(lines[leader - 1][3]), KILL)
                producer.send("t", b"after").result()
            assert [each.value for each in read_all(servers, "t")] == [b"before", b"after"]
        finally:
            cluster.kill()
    until(lambda: list(data.glob("*/data/.kafka_cleanshutdown"))[1:])


# --- sockets -------------------------------------------------------------------------
def test_large_records_make_the_round_trip(address: str) -> None:
    values = [Random(seed).randbytes(900_000) for seed in range(12)]
    with mk.Producer(address) as producer:
        for each in values:
            producer.send("large", each)
    assert [each.value for each in read_all(address, "large")] == values


def test_a_broker_serves_more_connections_than_one_select_takes() -> None:
    raise_descriptor_limit()
    with local_broker() as running, ExitStack() as stack:
        at = "127.0.0.1", int(running.address.rpartition(":")[2])
        socks = [stack.enter_context(socket.create_connection(at, PATIENCE_S)) for _ in range(600)]
        for sock in socks:
            sock.sendall(PROBE)
        assert all(sock.recv(4096) for sock in socks)


def test_a_refused_connection_is_explained() -> None:
    with socket.create_server(("127.0.0.1", 0)) as closed:
        nobody = f"127.0.0.1:{closed.getsockname()[1]}"
    wait_ms = 5_000 if sys.platform == "win32" else 300  # Windows tries again before it gives up
    with (
        mk.Producer(nobody, max_block_ms=wait_ms) as producer,
        pytest.raises(mk.KafkaError, match="refused"),
    ):
        producer.partitions_for("t")


@pytest.mark.parametrize("option", ["--listen", "--metrics"])
def test_a_busy_port_is_not_shared(option: str, address: str, tmp_path: Path) -> None:
    options = {"--listen": "127.0.0.1:0", "--data": str(tmp_path), option: address}
    code, _, errors = run("broker", "--attached", *sum(options.items(), ()))
    assert code == 1 and f"cannot listen on {address}: " in errors and "in use" in errors


def test_the_clock_is_finer_than_a_millisecond() -> None:
    clock = Clock()
    times = sorted({clock.now() for _ in range(100_000)})
    assert min(map(int.__sub__, times[1:], times, strict=False)) < 1_000


# --- consoles and pipes --------------------------------------------------------------
def test_records_pass_through_a_pipe_unchanged(address: str) -> None:
    sent = "차 ☕\r\n".encode() + b"\x1a\xff\n"
    assert run("produce", "raw", "--binary", "-b", address, sent=sent, encoding="cp949")[0] == 0
    assert run("consume", "raw", "--until-end", "-b", address, encoding="cp949") == (0, sent, "")


def test_text_that_the_console_lacks_is_escaped_and_json_is_utf_8(tmp_path: Path) -> None:
    with broker(tmp_path) as (address, _), mk.Producer(address) as producer:
        producer.send("t", "차 🍵".encode()).result()
    log = str(tmp_path / "t-0" / f"{0:020}.log")
    code, output, _ = run("dump-log", log)
    assert code == 0 and rb"\ucc28 \U0001f375" in output
    rows = [json.loads(line) for line in run("dump-log", "--json", log)[1].splitlines()]
    assert "차 🍵" in str(rows)


def test_a_reader_may_leave_early(address: str) -> None:
    with mk.Producer(address) as producer:
        for _ in range(10):
            producer.send("head", bytes(100_000))
    command = [*MINIKAFKA, "consume", "head", "--until-end", "-b", address]
    with subprocess.Popen(command, stdout=PIPE, stderr=PIPE, **OWN_GROUP) as process:
        process.stdout.read(1)
        process.stdout.close()
        assert (process.stderr.read(), process.wait(PATIENCE_S)) == (b"", 0)


# --- the pytest plug-in ----------------------------------------------------------------
USERS_TEST = """
import minikafka as mk

def test_it(minikafka):
    topic = minikafka.topic()
    fault = minikafka.lose_response("Produce")
    with mk.Producer(str(minikafka)) as producer:
        assert producer.send(topic, b"tea").result().offset == 0
    assert fault.count == 1

def test_cluster(minikafka_cluster):
    topic = minikafka_cluster.topic()
    minikafka_cluster.move_leader(topic)
    with mk.Producer(str(minikafka_cluster)) as producer:
        assert producer.send(topic, b"tea").result().offset == 0
"""


def test_the_fixtures_work_and_leave_no_files(tmp_path: Path) -> None:
    (tmp_path / "test_user.py").write_text(USERS_TEST, encoding="utf-8")
    (temporary := tmp_path / AWKWARD).mkdir()
    env = os.environ | dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(temporary))
    env["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    command = [sys.executable, "-m", "pytest", "-p", "minikafka.pytest_plugin", "test_user.py"]
    done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, timeout=PATIENCE_S)
    assert (done.returncode, done.stderr) == (0, b""), done.stdout.decode(errors="replace")
    assert not list(temporary.iterdir())
