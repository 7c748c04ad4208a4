"""Chapter 15's services as real processes, on our broker and on Apache Kafka."""

import json
import signal
import sqlite3
import subprocess
import sys
import time
from contextlib import closing, contextmanager

import pytest

import minikafka as mk
from bench.servers import ApacheKafka
from minikafka.lab.course.helpers.billing import NAMES
from minikafka.lab.course.helpers.billing import run_service as run
from tests.lab.course.exercises.chapter_15 import SCRIPT, SERVICE, definitions

from .conftest import needs_process, started

IMPORTS = "import asyncio, json, os, signal, sqlite3, sys\nfrom aiokafka import AIOKafkaConsumer"
KILL_AT_COMMIT = """
servers, path, last_name = sys.argv[1:]
db, commit = sqlite3.connect(path), AIOKafkaConsumer.commit


async def commit_or_die(consumer):
    if db.execute("SELECT 1 FROM bills WHERE id = ?", [last_name]).fetchone():
        os.kill(os.getpid(), signal.SIGKILL)
    await commit(consumer)


AIOKafkaConsumer.commit = commit_or_die
asyncio.run(version_1(db, servers))
"""


@pytest.fixture
def address(server_class, tmp_path):
    """A fresh broker, because the services have fixed names for their topics and their group."""
    with started(server_class(tmp_path / "broker", group_initial_rebalance_delay_ms="0")) as server:
        with mk.Admin(server.address) as admin:
            admin.create_topics([mk.NewTopic(it) for it in ("orders", "receipts", "dead-letters")])
        yield server.address


@contextmanager
def python(*arguments):
    with subprocess.Popen([sys.executable, *arguments], stderr=subprocess.PIPE, text=True) as child:
        try:
            yield child
        finally:
            child.kill()


def send(address, names, bad_values=()):
    with mk.Producer(address) as till:
        for value in bad_values:
            till.send("orders", value)
        for name in names:
            till.send("orders", json.dumps({"id": name, "cents": 300}).encode(), name[:3].encode())


def wait_for_commit(address, offset, service):
    deadline = time.monotonic() + 120
    with mk.Consumer(address, group_id="billing", enable_auto_commit=False) as observer:
        while getattr(observer.committed([("orders", 0)])["orders", 0], "offset", 0) != offset:
            assert service.poll() is None, service.stderr.read()
            assert time.monotonic() < deadline
            time.sleep(0.1)


def bills(path):
    with closing(sqlite3.connect(path)) as db:
        return [name for (name,) in db.execute("SELECT id FROM bills ORDER BY rowid")]


def read(address, topic):
    with mk.Consumer(address, auto_offset_reset="earliest") as reader:
        reader.assign([(topic, 0)])
        return reader.poll(10_000)


@pytest.mark.sample(where=lambda server_class: server_class is ApacheKafka)
def test_the_final_service_runs_unchanged_and_stops_on_sigterm(address, tmp_path):
    path = tmp_path / "bills.db"
    send(address, [*NAMES, NAMES[0]], bad_values=[b"{oops", None, b"x" * 1_048_400])
    with python(SERVICE, address, path) as service:
        wait_for_commit(address, len(NAMES) + 4, service)
        service.terminate()
        _, log = service.communicate(timeout=30)
    assert service.returncode == 0 and "Traceback" not in log and "Unclosed" not in log, log
    with mk.Admin(address) as admin:  # it has left, so nobody waits for its session
        assert not admin.describe_consumer_groups(["billing"])["billing"].members
    assert bills(path) == NAMES
    assert [each.value.decode() for each in read(address, "receipts")] == [*NAMES, NAMES[0]]
    origins = [dict(each.headers)["origin"] for each in read(address, "dead-letters")]
    assert origins == [b"orders-0@0", b"orders-0@1", b"orders-0@2"]


@needs_process
@pytest.mark.release  # the group waits 10 s for the killed member
def test_a_kill_at_the_commit_repeats_the_same_order_as_in_the_simulator(address, tmp_path):
    script, chapter = tmp_path / "version_1.py", definitions(SCRIPT)
    code = "\n\n".join([IMPORTS, *(chapter[name] for name in ("GROUP", "KILL", "version_1"))])
    script.write_text(code + KILL_AT_COMMIT, encoding="utf-8")
    world = {}
    exec(code, world)
    harm = run(world["version_1"], world["KILL"], unique=False).harm
    assert harm.words.endswith(" was done more than once") and ";" not in harm.words
    name = harm.words.split("'")[1]
    before, after = NAMES[: NAMES.index(name) + 1], NAMES[NAMES.index(name) :]

    path = tmp_path / "bills.db"
    with closing(sqlite3.connect(path)) as db:
        db.execute("CREATE TABLE bills (id TEXT, cents INTEGER)")
    send(address, NAMES)
    with python(script, address, path, name) as service:
        assert service.wait(120) == -signal.SIGKILL
    assert bills(path) == before
    with python(script, address, path, "no order") as service:
        wait_for_commit(address, len(NAMES), service)
    assert bills(path) == before + after
