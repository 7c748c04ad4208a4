"""`python -m minikafka.tiny` spares other brokers' folders, and shows what its brokers say."""

import os
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager

import pytest

import minikafka as mk
from bench.servers import Minikafka

from .test_tiny import free_row

pytestmark = pytest.mark.slow

# A package like a learner's export: the same launcher, around a broker that someone has changed.
CHANGED = """
from minikafka import tiny
from minikafka.tiny import PARTS, Config

class Broker(tiny.Broker):
    def start(self, now):
        {at_start}
        super().start(now)

    def receive(self, now, message):
        if getattr(getattr(message, "body", None), "NAME", "") == "Produce":
            {at_produce}
        super().receive(now, message)
"""


def changed_package(folder, at_start="pass", at_produce="pass"):
    package = folder / "changed"
    package.mkdir()
    text = CHANGED.format(at_start=at_start, at_produce=at_produce)
    (package / "__init__.py").write_text(text, encoding="utf-8")
    launcher = os.path.join(os.path.dirname(mk.__file__), "tiny", "__main__.py")
    with open(launcher, encoding="utf-8") as file:
        text = file.read().replace("from minikafka.tiny import", "from . import")
    (package / "__main__.py").write_text(text, encoding="utf-8")
    return "changed"


@contextmanager
def launched(folder, *options, package="minikafka.tiny", encoding="utf-8"):
    """The launcher's process, and the address of its first broker."""
    port = free_row(3)
    command = [sys.executable, "-m", package, f"--port={port}", *options]
    environment = os.environ | {"PYTHONIOENCODING": encoding, "PYTHONUNBUFFERED": ""}
    with (
        open(folder / "errors", "wb") as errors,
        subprocess.Popen(
            command,
            cwd=folder,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=errors,
            encoding=encoding,
        ) as launcher,
    ):
        try:
            yield launcher, f"127.0.0.1:{port}"
        finally:
            launcher.terminate()


def read_until(launcher, text):
    lines = []
    for line in launcher.stdout:
        lines.append(line)
        if text in line:
            return "".join(lines)
    pytest.fail(f"the launcher has ended without printing {text!r}: {lines}")


def refusal(data, *options):
    """The launcher's error. It must leave the folder as it was."""

    def contents():
        return {path: path.is_file() and path.read_bytes() for path in data.rglob("*")}

    before = contents()
    command = [sys.executable, "-m", "minikafka.tiny", f"--port={free_row(3)}", f"--data={data}"]
    done = subprocess.run([*command, *options], capture_output=True, text=True, timeout=60)
    assert (done.returncode, done.stdout) == (1, "")
    assert contents() == before
    (sentence,) = done.stderr.splitlines()
    return sentence


@pytest.fixture(scope="module")
def engines_folder(tmp_path_factory):
    server = Minikafka(tmp_path_factory.mktemp("engine"))
    with server, mk.Producer(server.address) as producer:
        producer.send("orders", b"tea").result()
    (server.data / ".lock").unlink()
    return server.data


@pytest.mark.parametrize(
    ("place", "options"),
    [
        ("", []),
        ("", ["--node=2"]),
        ("broker-1", ["--brokers=1"]),
        ("broker-2", ["--node=2"]),
        ("broker-3", []),
        ("1/data", []),  # as `minikafka cluster --data` has it
    ],
)
def test_the_engines_folder_is_refused_and_stays_as_it_was(
    engines_folder, tmp_path, place, options
):
    shutil.copytree(engines_folder, tmp_path / place, dirs_exist_ok=True)
    assert f"{tmp_path / place} belongs to minikafka's engine" in refusal(tmp_path, *options)


@pytest.mark.parametrize(("stored", "advice"), [(b"3", "use --brokers 3"), (b"\xff", "is damaged")])
def test_every_folder_must_agree_on_the_number_of_brokers(tmp_path, stored, advice):
    (tmp_path / "broker-2").mkdir()
    (tmp_path / "broker-2" / "brokers").write_bytes(stored)
    sentence = refusal(tmp_path, "--brokers=1")
    assert advice in sentence and str(tmp_path / "broker-2" / "brokers") in sentence


def test_brokers_start_with_an_empty_folder_and_with_none(tmp_path):
    (tmp_path / "broker-1").mkdir()
    (tmp_path / "broker-2").mkdir()
    (tmp_path / "broker-2" / "brokers").write_bytes(b"3")
    with launched(tmp_path, f"--data={tmp_path}") as (launcher, _):
        *brokers, hint, _ = read_until(launcher, "bootstrap.servers=").splitlines()
        assert [line.partition(" is process ")[0] for line in brokers] == [
            "broker 1",
            "broker 2",
            "broker 3",
        ]
        assert hint.startswith("To restart one: ")


def test_the_restart_command_quotes_its_folder(tmp_path):
    option = f"--data={tmp_path / 'my data'}"
    with launched(tmp_path, option, "--brokers=1") as (launcher, _):
        *_, hint, _ = read_until(launcher, "bootstrap.servers=").splitlines()
    assert option in shlex.split(hint)


@pytest.mark.parametrize(("encoding", "tea"), [("utf-8", "é 차"), ("cp1252", r"é \ucc28")])
def test_what_a_broker_prints_is_passed_on(tmp_path, encoding, tea):
    """Windows gives a pipe an encoding such as cp1252. Each print here is larger than a pipe."""
    at_start = "print('early\\n' * 20_000, end='no end of line')"
    package = changed_package(tmp_path, at_start, at_produce="print('-' * 100_000); print('é 차')")
    with launched(tmp_path, "--brokers=1", package=package, encoding=encoding) as (launcher, at):
        printed = read_until(launcher, "bootstrap.servers=")
        assert printed.startswith("early\n" * 20_000 + "no end of line")
        with mk.Producer(at) as producer:
            producer.send("orders", b"tea").result()
            assert read_until(launcher, "é") == "-" * 100_000 + f"\n{tea}\n"


def test_a_broker_goes_on_when_nobody_reads_the_launchers_output(tmp_path):
    package = changed_package(tmp_path, at_produce="print('-' * 100_000)")
    with launched(tmp_path, "--brokers=1", package=package) as (launcher, address):
        read_until(launcher, "bootstrap.servers=")
        launcher.stdout.close()
        with mk.Producer(address) as producer:
            assert [producer.send("orders", b"tea").result().offset for _ in range(3)] == [0, 1, 2]


@pytest.mark.parametrize("options", [[], ["--node=1"]])
@pytest.mark.parametrize("when", ["at_start", "at_produce"])
def test_a_disk_error_is_one_sentence(tmp_path, when, options):
    package = changed_package(tmp_path, **{when: "raise OSError('the log is damaged')"})
    options = ["--brokers=1", f"--data={tmp_path}", *options]
    with launched(tmp_path, *options, package=package) as (launcher, address):
        if when == "at_produce":
            read_until(launcher, " at 127.0.0.1:")
            with mk.Producer(address, acks=0, enable_idempotence=False) as producer:
                producer.send("orders", b"tea")
        assert launcher.wait(60) == 1
    errors = (tmp_path / "errors").read_text()
    assert errors.endswith("Error: the log is damaged\n") and "Traceback" not in errors


SIGNAL_IN_POLL = """
import signal, subprocess
from minikafka.tiny.__main__ import main

def poll(child):
    child._waitpid_lock.acquire()  # as in Popen.poll, whose `try` begins only afterwards
    signal.raise_signal(signal.SIGTERM)
    child._waitpid_lock.release()

subprocess.Popen.poll = poll
main()
"""


def test_a_signal_ends_the_launcher_even_while_it_polls_a_broker():
    command = [sys.executable, "-c", SIGNAL_IN_POLL, "--brokers=1", f"--port={free_row(1)}"]
    subprocess.run(command, check=True, timeout=60)
