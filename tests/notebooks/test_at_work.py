"""The cells that use a real client: without that client, and on Apache Kafka."""

import json
import linecache
import subprocess
import sys
import time
from contextlib import contextmanager
from itertools import count
from pathlib import Path

import pytest

import minikafka as mk
from minikafka import lab
from minikafka.bench.cluster_servers import ApacheNode, Cluster
from minikafka.bench.servers import ApacheKafka, Unavailable, kafka_libraries
from minikafka.lab.course.chapters import CHAPTERS
from tests.engine.broker.judge import wait_until

NOTEBOOKS = Path(__file__).parents[2] / "notebooks"
FILES = [chapter.file for chapter in CHAPTERS[:10] if chapter.number not in ("03", "07")]
NOTICE = "This cell needs confluent-kafka, which is not installed. With it, you would see:\n"


def cells_at_work(file):
    """The code and the stored output of each cell after the heading, except the simulator's."""
    cells = json.loads((NOTEBOOKS / file).read_bytes())["cells"]
    (start,) = (i for i, cell in enumerate(cells) if "## At work" in "".join(cell["source"]))
    found = [
        (code, "".join(line for output in cell["outputs"] for line in output["text"]))
        for cell in cells[start:]
        if cell["cell_type"] == "code" and "sim." not in (code := "".join(cell["source"]))
    ]
    assert any("with real_brokers(" in code and output for code, output in found)
    return found


def run(code, names, monkeypatch):
    """Run a cell as a kernel does, which keeps its source for tracebacks."""
    monkeypatch.setitem(linecache.cache, "<cell>", (0, None, code.splitlines(True), "<cell>"))
    exec(compile(code, "<cell>", "exec"), names)


@pytest.fixture
def without_client(monkeypatch):
    for name in [it for it in sys.modules if it.startswith("confluent_kafka.")]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "confluent_kafka", None)


@pytest.mark.slow
@pytest.mark.parametrize("file", FILES)
def test_a_laptop_without_the_client_shows_the_recorded_output(
    file, without_client, monkeypatch, capsys
):
    names = {}
    for code, stored in cells_at_work(file):
        run(code, names, monkeypatch)
        assert capsys.readouterr().out == (stored and NOTICE + stored)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [("tea", "pie"), ("confluent_kafka", "misspelt"), ('value()}")', 'value()}")\n    print(1)')],
    ids=["a value", "the import", "a further line"],
)
def test_a_changed_cell_gets_its_error_and_no_recorded_output(
    old, new, without_client, monkeypatch, capsys
):
    ((code, _),) = cells_at_work(FILES[0])
    with pytest.raises(ModuleNotFoundError):
        run(code.replace(old, new), {}, monkeypatch)
    assert capsys.readouterr().out == ""


@pytest.mark.slow
def test_a_cell_that_fails_leaves_no_process(monkeypatch):
    started, start = [], subprocess.Popen.__init__
    monkeypatch.setattr(
        subprocess.Popen, "__init__", lambda it, *a, **k: started.append(it) or start(it, *a, **k)
    )
    with pytest.raises(KeyboardInterrupt), lab.real_brokers(3):
        raise KeyboardInterrupt
    assert [process.returncode for process in started] == [0]


@pytest.mark.slow
def test_the_loop_of_chapter_09_outlasts_a_missing_topic_and_a_slow_bill(monkeypatch):
    client = pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    (code,) = (code for code, _ in cells_at_work(FILES[-1]) if "def serve(" in code)
    run(code, names := {}, monkeypatch)
    billed = []

    def write_bill(order):
        billed.append(order)
        if order == b"cake":
            raise ConnectionError
        if len(billed) == 1:
            time.sleep(4)

    def after_the_first_error(*words):
        errors.append(words[-1])
        if len(errors) == 1:
            with mk.Producer(broker.address) as shop:
                shop.send("orders", b"tea")
                shop.send("orders", b"cake")

    errors, names["print"] = [], after_the_first_error
    short = {"session.timeout.ms": 2_000, "heartbeat.interval.ms": 200}
    short |= {"max.poll.interval.ms": 2_000, "topic.metadata.refresh.interval.ms": 200}
    quick = {"group_min_session_timeout_ms": 1, "group_initial_rebalance_delay_ms": 0}
    with mk.local_broker(**quick) as broker:
        settings = {"bootstrap.servers": broker.address} | short | names["SAFE"]
        with client.Consumer(settings) as billing, pytest.raises(ConnectionError):
            names["serve"](billing, write_bill)
    assert {it.name() for it in errors if not isinstance(it, str)} == set(names["HARMLESS"])
    assert billed[0] == b"tea" and billed[-1] == b"cake"


@pytest.mark.sample(where=lambda file: file.startswith(("00", "04", "09")))
@pytest.mark.slow
@pytest.mark.parametrize("file", FILES)
def test_apache_kafka_gives_the_same_output(file, tmp_path, monkeypatch, capsys):
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    try:
        kafka_libraries()
    except Unavailable as error:
        pytest.skip(str(error))
    folders = (tmp_path / str(number) for number in count())

    @contextmanager
    def apache_kafka(brokers=1):
        folder = next(folders)
        servers = ApacheKafka(folder)
        if brokers > 1:
            kafkas_defaults = {"default_replication_factor": "1", "min_insync_replicas": "1"}
            servers = Cluster(folder, [ApacheNode] * brokers, **kafkas_defaults)
        try:
            servers.start()
            wait_for_brokers(servers.address, brokers)
            yield servers.address
        finally:
            servers.kill()

    monkeypatch.setitem(vars(lab), "real_brokers", apache_kafka)
    names = {}
    for code, stored in cells_at_work(file):
        run(code, names, monkeypatch)
        assert capsys.readouterr().out == stored


def wait_for_brokers(address, brokers):
    """A node answers before the others have joined."""
    with mk.Admin(address) as admin:
        wait_until(lambda: len(admin.describe_cluster().brokers) == brokers)
