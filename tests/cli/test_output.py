"""Closed pipes, full disks, broker restarts, and Ctrl-C."""

from __future__ import annotations

import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import minikafka as mk
from bench.servers import Minikafka

COMMAND = [sys.executable, "-m", "minikafka"]
TIMEOUT_S = 60


def start(*arguments: str) -> subprocess.Popen[bytes]:
    pipe = subprocess.PIPE
    return subprocess.Popen([*COMMAND, *arguments], stdin=pipe, stdout=pipe, stderr=pipe)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Minikafka]:
    """A broker with 100,000 records in the topic `big`."""
    server = Minikafka(tmp_path_factory.mktemp("output"))
    with server, mk.Producer(server.address) as producer:
        for number in range(100_000):
            producer.send("big", str(number).encode())
        producer.flush()
        yield server


@pytest.mark.parametrize("more", [[], ["--json"], ["--until-end"]], ids=" ".join)
def test_a_reader_may_leave_early(server: Minikafka, more: list[str]) -> None:
    """As `minikafka consume big | head -1` does."""
    process = start("consume", "big", *more, "-b", server.address)
    assert process.stdout is not None and process.stderr is not None
    assert process.stdout.readline()
    process.stdout.close()
    assert process.wait(TIMEOUT_S) == 0
    assert process.stderr.read() == b""


def test_a_reader_may_leave_though_no_record_follows(server: Minikafka) -> None:
    with mk.Producer(server.address) as producer:
        producer.send("lonely", b"one")
    process = start("consume", "lonely", "-b", server.address)
    assert process.stdout is not None and process.stderr is not None
    assert process.stdout.readline() == b"one\n"
    process.stdout.close()
    assert process.wait(TIMEOUT_S) == 0
    assert process.stderr.read() == b""


@pytest.mark.parametrize(
    "arguments", ["--help", "topics list -b ADDRESS", "consume big --count 5 -b ADDRESS"]
)
def test_a_full_disk_is_an_error(server: Minikafka, arguments: str) -> None:
    words = arguments.replace("ADDRESS", server.address).split()
    with open("/dev/full", "w") as full:
        done = subprocess.run([*COMMAND, *words], stdout=full, stderr=subprocess.PIPE, text=True)
    assert (done.returncode, done.stderr) == (1, "minikafka: No space left on device\n")


def test_no_output_at_all_is_fine(server: Minikafka) -> None:
    line = f"{sys.executable} -m minikafka consume big --count 5 -b {server.address} <&- >&-"
    done = subprocess.run(line, shell=True, stderr=subprocess.PIPE, text=True)
    assert (done.returncode, done.stderr) == (0, "")


def test_both_directions_outlive_a_broker_and_end_with_ctrl_c(tmp_path: Path) -> None:
    with Minikafka(tmp_path) as server:
        with mk.Admin(server.address) as admin:
            admin.create_topics([mk.NewTopic("lines")])
        writer = start("produce", "lines", "-b", server.address)
        assert writer.stdin is not None and writer.stderr is not None

        def write(line: bytes) -> None:
            assert writer.stdin is not None
            writer.stdin.write(line)
            writer.stdin.flush()

        write(b"one\n")
        with mk.Consumer(server.address) as consumer:
            while not consumer.end_offsets([("lines", 0)])["lines", 0]:
                pass
        reader = start("consume", "lines", "-b", server.address)
        assert reader.stdout is not None and reader.stderr is not None
        assert reader.stdout.readline() == b"one\n"
        server.kill()
        write(b"two\n")
        for process in (reader, writer):
            assert process.stderr is not None
            assert f"cannot reach {server.address}".encode() in process.stderr.readline()
        server.start()
        assert reader.stdout.readline() == b"two\n"
        for process in (reader, writer):
            process.send_signal(signal.SIGINT)
            assert process.wait(TIMEOUT_S) == 130
        assert b"Traceback" not in reader.stderr.read()
        assert b"interrupted; records sent: 2\n" in writer.stderr.read()
