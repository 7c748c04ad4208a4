"""The pytest plug-in as other projects use it: pytest runs in a process and a folder of its own."""

from __future__ import annotations

import os
import re
import socket
import subprocess
import sys
from itertools import islice
from pathlib import Path
from shutil import copy
from time import monotonic, sleep

import pytest

import minikafka as mk
from minikafka.engine.properties import read_properties
from minikafka.testing import run_broker, run_cluster

pytestmark = pytest.mark.slow

PAGE = (Path(__file__).parents[2] / "docs" / "testing.md").read_text(encoding="utf-8")
TIMEOUT_S = 120


class Project:
    """A folder with tests. Its temporary files have a folder of their own."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.temporary = folder / "temporary"
        self.temporary.mkdir()

    def files_of_brokers(self) -> list[Path]:
        return list(self.temporary.glob("minikafka-*"))

    def run(self, *options: str) -> subprocess.CompletedProcess[str]:
        # Only the plug-ins that are named: those of our own tests take seconds to load.
        command = [sys.executable, "-m", "pytest", "-p", "minikafka.pytest_plugin", *options]
        alone = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "TMPDIR": str(self.temporary)}
        return subprocess.run(
            command,
            cwd=self.folder,
            env=os.environ | alone,
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            start_new_session=True,
        )


@pytest.fixture
def project(tmp_path: Path) -> Project:
    return Project(tmp_path)


CONFTEST = """
import gc, warnings
import pytest
from pathlib import Path

@pytest.fixture(autouse=True)
def address(minikafka, worker_id):
    Path(worker_id).write_text(str(minikafka))

@pytest.fixture(autouse=True)
def sockets_of_kafka_python(request):
    # Its close() forgets a connection that it is still opening. In the other clients' examples,
    # an unclosed socket remains an error.
    if hasattr(request.module, "KafkaProducer"):
        warnings.filterwarnings("ignore", "unclosed <socket", ResourceWarning)
    yield
    gc.collect()
"""


def test_examples_and_sample_project_run_in_parallel(project: Project) -> None:
    """Runs the examples in docs/testing.md. Each worker has its own broker."""
    examples = re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)
    for number, example in enumerate(examples):
        (project.folder / f"test_{number}.py").write_text(example, encoding="utf-8")
    (project.folder / "conftest.py").write_text(CONFTEST)
    copy(Path(__file__).parent / "sample_project.py", project.folder / "test_sample.py")
    loop = ("-o", "asyncio_default_fixture_loop_scope=function")  # pytest-asyncio wants it said
    done = project.run("-p", "xdist", "-n", "2", "-p", "asyncio", *loop, "-W", "error")
    assert f"{len(examples) + 3} passed" in done.stdout, done.stdout
    assert "warning" not in done.stdout
    assert len({path.read_text() for path in project.folder.glob("gw*")}) == 2
    assert project.files_of_brokers() == []


ENDINGS = {
    "a failure": ("assert False", 1),
    "Ctrl-C": ("os.killpg(0, signal.SIGINT)", 2),
    "a kill while it is stopped": ("minikafka.kill(); os.kill(os.getpid(), signal.SIGKILL)", -9),
    "a kill": ("os.kill(os.getpid(), signal.SIGKILL)", -9),
}


@pytest.mark.parametrize(("end", "code"), ENDINGS.values(), ids=ENDINGS)
def test_nothing_is_left_after(end: str, code: int, project: Project) -> None:
    test = f"""
        import os, signal
        def test_it(minikafka):
            open("address", "w").write(str(minikafka))
            {end}
    """
    (project.folder / "test_it.py").write_text("if True:" + test)
    done = project.run("-x")
    assert done.returncode == code, done.stdout
    host, port = (project.folder / "address").read_text().split(":")
    deadline = monotonic() + TIMEOUT_S
    while project.files_of_brokers() and monotonic() < deadline:
        sleep(0.01)  # after a kill the broker ends by itself
    assert project.files_of_brokers() == []
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((host, int(port)))


FORKING = """
import os
from threading import active_count

def test_fork(minikafka):
    child = os.fork()
    if child == 0:
        raise SystemExit  # pytest goes on in the child, up to the end of its fixtures
    os.waitpid(child, 0)

def test_after_it(minikafka):
    assert minikafka.topic() == "minikafka-topic-1"
    assert active_count() == 1
"""


def test_a_forked_process_leaves_the_broker_to_its_parent(project: Project) -> None:
    (project.folder / "test_it.py").write_text(FORKING)
    done = project.run("-x", "-W", "error")
    assert done.returncode == 0 and "2 passed" in done.stdout, done.stdout


LEAKING = """
import pytest
from minikafka import Producer

def send(broker):
    with Producer(str(broker)) as producer:
        producer.send(broker.topic(), b"tea").result()

@pytest.fixture
def untidy(minikafka):
    yield
    send(minikafka)
    minikafka.fail_produce("INVALID_RECORD", times=None)

def test_fails(minikafka, untidy):
    minikafka.fail_produce("POLICY_VIOLATION", times=None)
    send(minikafka)

def test_leaves_it_stopped(minikafka):
    minikafka.stop()

def test_after_it(minikafka):
    send(minikafka)
"""


def test_faults_end_with_their_test(project: Project) -> None:
    (project.folder / "test_it.py").write_text(LEAKING)
    done = project.run("--tb=line")
    assert "1 failed, 2 passed in" in done.stdout and "POLICY_VIOLATION" in done.stdout, done.stdout


def test_what_the_broker_refuses_is_raised() -> None:
    with pytest.raises(ValueError, match=r"num\.partitons; did you mean num\.partitions"):  # noqa: SIM117
        with run_broker(num_partitons=3):
            pass
    with run_broker() as broker:
        with pytest.raises(ValueError, match="partitions must be between 1"):
            broker.topic(partitions=0)
        with pytest.raises(ValueError, match="POLICY_VIOLATION"):
            broker.topic(partitions=1_000_000)
        with pytest.raises(TypeError, match=r"not 'orders'; the topic gets a new name"):
            broker.topic("orders")  # type: ignore[arg-type]
        assert broker.topic() == "minikafka-topic-3"


def test_a_broker_that_has_crashed_is_told_and_hides_no_error_of_the_test() -> None:
    with pytest.raises(RuntimeError, match="the broker has stopped"), run_broker() as broker:
        broker._process.terminate()
        broker._process.wait()
        broker.topic()


def test_a_run_without_kafka_pays_for_four_small_files() -> None:
    code = (
        "import sys, pytest; before = set(sys.modules); import minikafka.pytest_plugin; "
        "print(*sorted(set(sys.modules) - before))"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    small = ["lazy_loader", "minikafka", "minikafka.pytest_plugin", "minikafka.version"]
    assert done.stdout.split() == small, done.stderr


@pytest.mark.sample(every=2)
@pytest.mark.parametrize("brokers", [1, 3])
def test_a_broker_comes_back_with_its_address_and_records(brokers: int) -> None:
    keeps_metadata = {"metadata_recovery_strategy": "none"}  # or `send` blocks without a broker
    with run_cluster(brokers) as kafka, mk.Producer(str(kafka), **keeps_metadata) as producer:
        topic, group, addresses = kafka.topic(), kafka.group(), str(kafka).split(",")
        fault = kafka.lose_response("Produce")
        producer.send(topic, b"0").result()
        with mk.Admin(str(kafka)) as admin:
            admin.alter_consumer_group_offsets(group, {(topic, 0): 1})
        for number, end in enumerate((kafka.stop, kafka.kill), 1):
            end()
            end()
            for address in addresses:
                with pytest.raises(ConnectionRefusedError):
                    socket.create_connection(tuple(address.split(":")))
            with pytest.raises(RuntimeError, match="call restart"):
                kafka.topic()
            assert fault.count == 1
            sent = producer.send(topic, b"%d" % number)
            kafka.restart()
            assert kafka.topic() != topic and sent.result().offset == number
        with mk.Consumer(addresses[-1], group_id=group) as consumer:
            consumer.assign([(topic, 0)])
            assert [record.value for record in islice(consumer, 2)] == [b"1", b"2"]
        assert kafka.lose_request("Fetch").count == 0 and fault.count == 1


def test_only_a_stop_is_clean_and_a_given_directory_is_kept(tmp_path: Path) -> None:
    data = tmp_path / "my data, 둘"
    with run_broker(log_dirs=data) as kafka:
        topic = kafka.topic()
        kafka.restart()
        kafka.kill()
        assert not (data / ".kafka_cleanshutdown").exists()
        with socket.create_server(("127.0.0.1", int(str(kafka).split(":")[1]))):  # noqa: SIM117
            with pytest.raises(OSError, match="cannot listen"):
                kafka.restart()
        kafka.heal()
        kafka.stop()
        assert (data / ".kafka_cleanshutdown").exists()
    for name in "log_dirs", "log_dir":
        with mk.local_broker(**{name: data}) as broker, mk.Admin(broker.address) as admin:
            assert topic in admin.list_topics()


FILE = """
broker.id=7
process.roles=broker,controller
listeners=INSIDE://127.0.0.1:0,CONTROLLER://127.0.0.1:0
listener.security.protocol.map=INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=INSIDE
controller.listener.names=CONTROLLER
num.io.threads=8
log.retention.hours=1
ssl.client.auth=none
"""


@pytest.mark.parametrize("start", [run_broker, mk.local_broker])
def test_arguments_are_read_like_a_file(start) -> None:
    configs = {name.replace(".", "_"): value for name, value in read_properties(FILE).items()}
    configs |= {"broker_id": 7, "confluent.support.metrics.enable": False}
    with start(**configs) as broker, mk.Admin(getattr(broker, "address", str(broker))) as admin:
        (found,) = admin.describe_configs([("broker", "7")]).values()
        assert found["log.retention.hours"].value == "1"


@pytest.mark.parametrize(
    ("configs", "text"),
    [
        ({"data_dir": "here"}, "unknown broker config data.dir"),
        ({"broker_id": 1, "node_id": 2}, "must be the same"),
        ({"sasl_kerberos_service_name": "kafka"}, "not supported"),
        ({"log_dirs": "one,two"}, "exactly one directory"),
        ({"num_partitions": 1.0}, "integer"),
    ],
)
def test_arguments_that_a_file_would_not_have_are_refused(configs, text) -> None:
    with pytest.raises(ValueError, match=text), mk.local_broker(**configs):
        pass


def test_a_cluster_takes_the_settings_of_a_file(tmp_path: Path) -> None:
    configs = {"controller_quorum_fetch_timeout_ms": 9000, "inter_broker_listener_name": "INTERNAL"}
    with run_cluster(2, log_dirs=str(tmp_path), **configs):
        assert sorted(path.parent.name for path in tmp_path.glob("*/meta.properties")) == ["1", "2"]


HIDING = """
import sys
import pytest
import minikafka

def test_with_the_fixture(minikafka):
    with pytest.raises(AttributeError, match="import minikafka as mk. and .mk.Producer"):
        minikafka.Producer
    with pytest.raises(AttributeError, match="'topics'$"):
        minikafka.topics
    for name in "minikafka.testing", "minikafka.engine.producer.producer":
        assert "@pytest_ar" not in vars(sys.modules[name])

def test_without_it():
    with pytest.raises(AttributeError, match="an argument named minikafka"):
        minikafka.bootstrap_servers
"""


@pytest.mark.parametrize("first", ["sys", "minikafka"])
def test_the_package_can_be_imported_beside_its_plug_in(first: str, project: Project) -> None:
    (project.folder / "test_it.py").write_text(HIDING)
    # pytest sees only one distribution, which has the files of an installed minikafka.
    info = project.folder / "minikafka-0.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Name: minikafka\nVersion: 0\n")
    (info / "RECORD").write_text("minikafka/__init__.py,,\n")
    (info / "entry_points.txt").write_text("[pytest11]\nminikafka = minikafka.pytest_plugin\n")
    root = str(Path(mk.__file__).parents[1])
    code = f"""if True:
        import {first}, importlib.metadata as found, pytest
        ours = found.Distribution.at({info.name!r})
        ours.locate_file = lambda path: found.pathlib.Path({root!r}, path)
        found.distributions = lambda: [ours]
        raise SystemExit(pytest.main(["-W", "error"]))
    """
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=project.folder, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_directory_is_locked_only_while_a_broker_uses_it(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as busy:
        listeners = f"PLAINTEXT://127.0.0.1:{busy.getsockname()[1]}"
        with (
            pytest.raises(OSError) as kept,
            mk.local_broker(log_dirs=tmp_path, listeners=listeners),
        ):
            pass
    with mk.local_broker(log_dirs=tmp_path):  # noqa: SIM117
        with pytest.raises(OSError, match="another broker"), run_broker(log_dirs=tmp_path):
            pass
    assert "cannot listen" in str(kept.value)
