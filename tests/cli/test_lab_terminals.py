"""What the chapters tell a reader to type works in the terminal of `minikafka lab`.

The lab comes from the wheel with only its `lab` extra, and nothing is activated. The commands are
read from the chapters, and only their ports are changed.
"""

import json
import os
import re
import secrets
import signal
import subprocess
import sys
import time
import urllib.request
import venv
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
import websocket

import minikafka as mk
from bench.lab import _wait_for
from minikafka.engine.launch.ports import free_ports
from tests.compat.test_upgrade import build_wheel

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs bash")

ROOT = Path(__file__).parents[2]
SCRIPTS = ROOT / "notebooks/src"
CLUSTER_PORT = 18_700
TINY_PORT = 18_720
PATIENCE_S = 300
PROFILE = f'export PATH="$HOME/other:{os.defpath}"\n'
"""It replaces PATH, as Debian's does, and puts another Python first, as conda's does."""


def text_of(chapter):
    return re.sub(r"(?m)^# ?", "", (SCRIPTS / f"{chapter}.py").read_text(encoding="utf-8"))


def blocks_of(chapter, language):
    return "".join(re.findall(rf"(?s)```{language}\n(.*?)```", text_of(chapter)))


def commands_of(chapter):
    return blocks_of(chapter, "sh").splitlines()


def mentioned_in(chapter, start):
    """The command that stands inside a sentence."""
    return re.search(rf"`({start}[^`]*)`", text_of(chapter))[1].replace("\n", " ")


class Terminal:
    def __init__(self, socket):
        self.socket = socket

    def type(self, keys, until):
        """Returns the output up to the pattern `until`. Fails if a command fails first."""
        self.socket.send(json.dumps(["stdin", keys]))
        text = ""
        deadline = time.monotonic() + PATIENCE_S
        while not re.search(until, text):
            assert not re.search(r"exit code \d", text), text
            assert time.monotonic() < deadline, text
            # The server's pings would keep a plain `recv` from ever timing out.
            opcode, data = self.socket.recv_data(control_frame=True)
            if opcode == websocket.ABNF.OPCODE_TEXT:
                kind, said, *_ = json.loads(data)
                text += said if kind == "stdout" else ""
        return text

    def run(self, command, until="exit code 0"):
        return self.type(f"{command}; echo exit code $?\r", until)

    def stop(self):
        self.type("\x03", "exit code 0")


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    """A reader's home folder, with an environment whose path needs quotes."""
    home = tmp_path_factory.mktemp("home")
    venv.create(home / "my env", symlinks=True)
    install = [sys.executable, "-m", "uv", "pip", "install", "--python", home / "my env/bin/python"]
    install += ["--constraint", "requirements-lab.lock", f"{build_wheel(ROOT, home)}[lab]"]
    subprocess.run(install, cwd=ROOT, check=True)
    (home / ".profile").write_text(PROFILE)
    (home / "other").mkdir()
    (home / "other/python").write_text("#!/bin/sh\nexit 9\n")
    (home / "other/python").chmod(0o755)
    return home


@pytest.fixture(scope="module")
def lab(home):
    """The lab's address, with placeholders for the scheme and the path."""
    (port,) = free_ports(1)
    token = secrets.token_hex(16)
    address = f"{{}}://127.0.0.1:{port}/{{}}?token={token}"
    command = [home / "my env/bin/minikafka", "lab", "--no-browser", "--ip=127.0.0.1"]
    command += [f"--port={port}", f"--IdentityProvider.token={token}"]
    environment = {"HOME": str(home), "PATH": os.defpath, "SHELL": "/bin/bash"}
    with (
        (home / "lab.log").open("wb") as log,
        subprocess.Popen(command, cwd=home, env=environment, stdout=log, stderr=log) as server,
    ):
        try:
            _wait_for(address.format("http", "api/status"), server, home / "lab.log")
            yield address
        finally:
            server.terminate()


@pytest.fixture
def new_terminal(lab):
    """Opens a terminal in a folder of the course, as File ▸ New ▸ Terminal does."""

    def new_terminal(folder=""):
        body = json.dumps({"cwd": folder}).encode()
        with urllib.request.urlopen(lab.format("http", "api/terminals"), body) as response:
            path = f"terminals/websocket/{json.load(response)['name']}"
        socket = websocket.create_connection(lab.format("ws", path), timeout=PATIENCE_S)
        return Terminal(stack.enter_context(closing(socket)))

    with ExitStack() as stack:
        yield new_terminal


def test_no_other_chapter_has_a_block_of_commands():
    scripts = [path for path in SCRIPTS.rglob("*.py") if b"```sh" in path.read_bytes()]
    tested = {"00_the_whole_game", "02_segments_and_indexes", "16_on_call", "8_failover", "handout"}
    tested |= {"playground"}
    tested |= {"22_scaling_out"}  # tests/release/test_scaling_out.py runs Apache Kafka's tools
    tested |= {"questions"}  # and tests/release/test_questions.py runs these
    assert {path.stem for path in scripts} == tested, "add the new commands to this file"


def test_an_order_reaches_the_simulator(new_terminal):
    (produce,) = commands_of("00_the_whole_game")
    sim = mk.Simulator()
    sim.broker()
    with sim.listen() as listener:
        new_terminal().run(produce.replace("127.0.0.1:19092", listener.bootstrap_servers))
    assert [(row["value"], row["fate"]) for row in sim.records()] == [(b"cake", "stored")]


def test_the_playground_without_a_program(new_terminal):
    (produce,) = commands_of("playground")
    consume = mentioned_in("playground", "minikafka consume")
    sim = mk.Simulator()
    sim.broker()
    with sim.listen() as listener:
        address = "127.0.0.1:19094", listener.bootstrap_servers
        new_terminal().run(produce.replace(*address).replace("9999", "3"))
        printed = new_terminal().run(f"{consume.replace(*address)} --count 3")
    assert re.findall(r"tea-\d", printed) == ["tea-1", "tea-2", "tea-3"]
    assert [row["key"] for row in sim.records()] == [b"1", b"2", b"3"]


def test_a_broker_and_its_files(new_terminal):
    broker = mentioned_in("02_segments_and_indexes", "minikafka broker")
    produce = mentioned_in("02_segments_and_indexes", "echo tea")
    (dump_log,) = commands_of("02_segments_and_indexes")
    address = f"127.0.0.1:{free_ports(1)[0]}"
    first, second = new_terminal(), new_terminal()
    first.run(f"{broker} --listen {address}", until="ready")
    second.run(f"{produce} -b {address}")
    assert "tea" in second.run(f"minikafka consume orders --until-end -b {address}")
    assert "baseOffset: 0" in second.run(dump_log)
    first.stop()


@pytest.mark.release
def test_a_cluster_and_its_programs(new_terminal, home):
    _, cluster, create, orders = commands_of("handout")  # the first one installs the wheel
    address = f"127.0.0.1:{CLUSTER_PORT}"
    program = blocks_of("handout", "python").replace("127.0.0.1:9092", address)
    (home / "minikafka-course/orders.py").write_text(program, encoding="utf-8")
    first, second = new_terminal(), new_terminal()
    first.run(f"{cluster} --base-port {CLUSTER_PORT}", until="ready")
    second.run(f"{create} -b {address}")
    assert second.run(orders).count("b'soup'") == 2
    assert "orders" in second.run(f"{mentioned_in('06_replication', 'minikafka ')} -b {address}")
    second.run(f"{mentioned_in('08_failover', 'minikafka elect')} -b {address}")
    watch = mentioned_in("20_looking_after_a_broker", "minikafka watch").replace("ADDRESS", address)
    second.run(f"{watch} --listen 127.0.0.1:0", until="http://")
    second.stop()

    third = new_terminal("order_service")
    service = mentioned_in("15_a_service_that_survives", "python order_service")
    third.run(service.replace("localhost:9092", address), until="bills.db")
    second.run(f"until minikafka groups list --json -b {address} | grep Stable; do sleep 1; done")
    third.stop()
    for command in commands_of("16_on_call")[:3]:  # tests/interop runs Kafka's own tools
        second.run(command.replace("localhost:9092", address))
    first.stop()


@pytest.mark.release
def test_the_tests_of_the_order_service(new_terminal):
    command = mentioned_in("15_a_service_that_survives", "pytest")
    assert "4 passed" in new_terminal("order_service").run(f"SEEDS=1 {command}")


EXPORT = """
from minikafka.lab import export_kafka
from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka.kafka import our_code

progress.keep("Log.append", our_code("Log.append"))
export_kafka("my_kafka")
"""


@pytest.mark.release
def test_the_readers_own_kafka(new_terminal, home):
    tests, cluster, produce, consume = (
        each.replace(":9092", f":{TINY_PORT}").replace(":9093", f":{TINY_PORT + 1}")
        for each in commands_of("from_scratch/8_failover")
    )
    (home / "export.py").write_text(EXPORT)
    first, second = new_terminal("from_scratch"), new_terminal()
    first.run("python ~/export.py")
    assert "score: 1 of" in first.run(tests)
    started = first.run(f"{cluster} --port {TINY_PORT}", until="bootstrap.servers")
    second.run(produce)
    os.kill(int(re.search(r"broker 1 is process (\d+)", started)[1]), signal.SIGKILL)
    assert "tea" in second.run(consume)
    first.stop()
