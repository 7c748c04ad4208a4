"""`minikafka connect` as a process, with kafka-connect-py as its client."""

import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import SimpleNamespace

import pytest
import requests
from kafka_connect import KafkaConnect

import minikafka as mk
from minikafka.cli.main import commands, run
from minikafka.connect import Worker
from tests.waiting import wait_until

PLUGIN = """
from minikafka.engine.config import Config, password, string
from minikafka.connect import Source

class LeakyConfig(Config, kind="leaky"):
    url: str = string("", "")
    pin: str = password("", "")

class Leaky(Source):
    Config = LeakyConfig
    ignored = ("dialect.*",)

    async def start(self):
        url, pin = self.config.url, self.config.pin
        raise OSError(f"{url} refuses {pin} of length {len(pin)}")
"""
SINK = {"connector.class": "FileStreamSink", "topics": "lines", "file": "other.txt"}


@contextmanager
def command(address, folder, *arguments):
    line = [sys.executable, "-m", "minikafka", "connect", "--listen", "127.0.0.1:0"]
    line += ["-b", address] if address else []
    with (
        (folder / "log").open("ab") as log,
        subprocess.Popen(
            [*line, *arguments], cwd=folder, stdout=subprocess.PIPE, stderr=log, encoding="utf-8"
        ) as process,
    ):
        try:
            yield process.stdout.readline().split()[4]
        finally:
            process.terminate()
            code = process.wait(60)
    assert code == 0 or sys.platform == "win32"


@pytest.fixture(scope="module")
def worker(tmp_path_factory):
    folder = tmp_path_factory.mktemp("connect")
    sink = {"name": "out", "config": SINK | {"file": "out.txt", "tasks.max": 1}}
    files = {
        "in.txt": "one\n둘\n",
        "in.properties": "\ufeffconnector.class=FileStreamSource\r\nfile=in.txt\r\ntopic=lines\r\n",
        "out.json": "\ufeff" + json.dumps(sink),
        "worker.properties": "plugin.path=/usr/share/java\n",
        "leaky.py": PLUGIN,
    }
    for name, text in files.items():
        (folder / name).write_bytes(text.encode())
    options = "--config", "worker.properties", "--plugin", "leaky:Leaky"
    with (
        mk.local_broker(group_initial_rebalance_delay_ms=0) as broker,
        command(broker.address, folder, *options, "in.properties", "out.json") as url,
        requests.Session() as session,
    ):
        session.trust_env = False

        def ask(method, path, body=None, url=url, **more):
            return session.request(method, url + path, json=body, timeout=60, **more)

        yield SimpleNamespace(url=url, ask=ask, folder=folder, address=broker.address)


@pytest.mark.real_time
def test_the_connector_files_copy_a_file(worker):
    out = worker.folder / "out.txt"
    wait_until(lambda: out.exists() and out.read_text(encoding="utf-8") == "one\n둘\n")
    wait_until(lambda: worker.ask("GET", "/connectors/in/offsets").json()["offsets"])
    (stored,) = worker.ask("GET", "/connectors/in/offsets").json()["offsets"]
    assert (stored["partition"], stored["offset"]["position"]) == ({"filename": "in.txt"}, 8)
    assert "no effect: plugin.path" in (worker.folder / "log").read_text(encoding="utf-8")


@pytest.mark.real_time
def test_kafka_connect_py(worker):
    client = KafkaConnect(worker.url)

    def wait_for(state):
        wait_until(lambda: client.get_connector_status("py")["connector"]["state"] == state)

    assert client.get_cluster_info()["kafka_cluster_id"]
    assert client.create_connector({"name": "py", "config": SINK})["type"] == "sink"
    wait_for("RUNNING")
    assert client.list_connectors(pattern="py", state="running") == ["py"]
    assert client.list_connectors(expand="info")["py"]["info"] == client.get_connector("py")
    assert client.get_connector_config("py") == SINK | {"name": "py"}
    assert client.list_connector_tasks("py")[0]["id"] == {"connector": "py", "task": 0}
    assert client.get_connector_task_status("py", 0)["worker_id"] in worker.url
    wait_until(lambda: client.list_connector_topics("py") == {"py": {"topics": ["lines"]}})
    client.update_connector("py", SINK | {"file": "third.txt"})
    assert client.restart_connector("py", include_tasks=True)["tasks"][0]["state"] == "RESTARTING"
    client.restart_connector_task("py", 0)
    for change, state in (("pause", "PAUSED"), ("resume", "RUNNING"), ("stop", "STOPPED")):
        getattr(client, f"{change}_connector")("py")
        wait_for(state)
    client.reset_connector_topics("py")
    assert client.list_connector_topics("py") == {"py": {"topics": []}}
    for wrong in (1, [{}], [{"partition": {"kafka_topic": 1}, "offset": {}}]):
        assert worker.ask("PATCH", "/connectors/py/offsets", {"offsets": wrong}).status_code == 400
    assert worker.ask("DELETE", "/connectors/py/offsets").status_code == 200
    assert worker.ask("GET", "/connectors/py/offsets").json() == {"offsets": []}
    client.delete_connector("py")
    assert "py" not in client.list_connectors()
    assert {"type": "source", "class": "leaky.Leaky"}.items() <= client.list_connector_plugins()[
        0
    ].items()
    assert client.validate_connector_config("FileStreamSink", SINK)["error_count"] == 0
    assert (
        client.validate_connector_config("FileStreamSink", SINK | {"fil": "x"})["error_count"] == 1
    )


@pytest.mark.parametrize(
    ("method", "path", "body", "status"),
    [
        ("GET", "/health", None, 200),
        ("GET", "/connectors/", None, 200),
        ("GET", "/connector-plugins/Leaky/config", None, 200),
        ("GET", "/connectors/none/status", None, 404),
        ("GET", "/connectors/in/tasks/1/status", None, 404),
        ("PATCH", "/connectors/none/config", {}, 404),
        ("DELETE", "/connectors", None, 405),
        ("POST", "/connectors", {"name": "in", "config": SINK}, 409),
        ("POST", "/connectors", {"name": "flat", **SINK}, 400),
        ("POST", "/connectors", {"name": ["x"], "config": SINK}, 400),
        ("POST", "/connectors", {"name": "a/b", "config": SINK}, 400),
        ("POST", "/connectors", {"name": "x", "config": SINK, "initial_state": "ASLEEP"}, 400),
        ("POST", "/connectors", [], 400),
        ("PUT", "/connectors/x/config", SINK | {"topcs": "t"}, 400),
        ("PUT", "/connectors/x/config", {"connector.class": "os:system"}, 400),
        ("PUT", "/connector-plugins/Leaky/config/validate", SINK, 400),
        ("DELETE", "/connectors/in/offsets", None, 400),
        ("POST", "/connectors/in/restart", None, 204),
    ],
)
def test_statuses(worker, method, path, body, status):
    response = worker.ask(method, path, body)
    assert response.status_code == status
    assert status < 400 or response.json()["error_code"] == status


def test_bad_json_is_the_clients_fault(worker):
    headers = {"Content-Type": "application/json"}
    assert worker.ask("POST", "/connectors", data="{", headers=headers).status_code == 400
    assert worker.ask("POST", "/connectors", data="{}").status_code == 415


@pytest.mark.real_time
def test_passwords_are_neither_returned_nor_logged(worker):
    config = {"connector.class": "Leaky", "url": "x://ann:s3cret@db", "pin": "s3cret-pin"}
    path, validate = "/connectors/leaky", "/connector-plugins/Leaky/config/validate"

    def fails_with(text):
        wait_until(lambda: text in worker.ask("GET", f"{path}/status").text)

    responses = [worker.ask("PUT", f"{path}/config", config | {"dialect.name": "x"})]
    fails_with("x://ann:[hidden]@db refuses [hidden] of length 10")
    returned = worker.ask("GET", f"{path}/config").json()
    responses += [worker.ask("PUT", f"{path}/config", returned | {"url": "new"})]
    fails_with("new refuses [hidden] of length 10")
    responses += [worker.ask("PATCH", f"{path}/config", {"url": None})]
    responses += [worker.ask("PUT", validate, config | {"pn": "s3cret-2", "tasks.max": "many"})]
    responses += [worker.ask("GET", "/connectors?expand=info&expand=status")]
    responses += [worker.ask("GET", f"{path}/tasks")]
    assert [each.status_code for each in responses] == [201, 200, 200, 200, 200, 200]
    log = (worker.folder / "log").read_text(encoding="utf-8")
    assert "no effect: dialect.name" in log
    assert "s3cret" not in log + "".join(each.text for each in responses)


@pytest.mark.real_time
def test_two_workers_create_a_name_once(worker):
    body = {"name": "둘 ?", "config": SINK, "initial_state": "STOPPED"}
    with command(worker.address, worker.folder) as second, ThreadPoolExecutor(6) as pool:

        def post(url):
            return requests.post(f"{url}/connectors", json=body, timeout=60)

        responses = sorted(pool.map(post, [worker.url, second] * 3), key=lambda r: r.status_code)
        assert [each.status_code for each in responses] == [201] + [409] * 5
        assert worker.ask("GET", "", url=responses[0].headers["Location"]).json()["name"] == "둘 ?"


STANDALONE = """bootstrap.servers={}
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
key.converter.schemas.enable=true
value.converter.schemas.enable=true
offset.storage.file.filename=connect.offsets
offset.flush.interval.ms=10000
plugin.path=libs/connect-file.jar
"""


@pytest.mark.real_time
def test_kafkas_quickstart_starts_only_its_connectors(worker, tmp_path):
    common = "name=local-file-{0}\nconnector.class=FileStream{1}\ntasks.max=1\n"
    files = {
        "standalone.properties": STANDALONE.format(worker.address),
        "source.properties": common.format("source", "Source") + "file=test.txt\ntopic=quick",
        "sink.properties": common.format("sink", "Sink") + "file=test.sink.txt\ntopics=quick",
        "test.txt": "foo\nbar\n",
        "test.sink.txt": "",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    arguments, copy = list(files)[:3], tmp_path / "test.sink.txt"

    def names(url):
        return worker.ask("GET", "/connectors", url=url).json()

    with command(None, tmp_path, *arguments) as url:
        wait_until(lambda: copy.read_text(encoding="utf-8") == "foo\nbar\n")
        assert names(url) == ["local-file-sink", "local-file-source"]
        assert worker.ask("PUT", "/connectors/added/config", SINK, url=url).status_code == 201
    (tmp_path / "test.txt").write_text("foo\nbar\nmore\n", encoding="utf-8")
    with command(None, tmp_path, "--config", *arguments) as url:
        wait_until(lambda: copy.read_text(encoding="utf-8") == "foo\nbar\nmore\n")
        assert names(url) == ["local-file-sink", "local-file-source"]
    with command(None, tmp_path, *arguments[:2]) as url:
        assert names(url) == ["local-file-source"]
    assert {"in", "out"} <= set(names(worker.url))


def test_a_mirror_connector_may_have_clusters(tmp_path):
    config = {"connector.class": "MirrorSourceConnector", "clusters": "A,B"}
    (tmp_path / "m.json").write_text(json.dumps(config), encoding="utf-8")
    with pytest.raises(ValueError, match=r"^connector m: source.cluster.bootstrap.servers is"):
        run(commands, "minikafka", ["connect", "-b", "127.0.0.1:1", str(tmp_path / "m.json")])
    Worker({"m": config | {"source.cluster.bootstrap.servers": "127.0.0.1:1"}})


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("group.id=", "group.id must not be empty"),
        ("group.id= ", "group.id must not be empty"),
        ("session.timeout.ms=900", "must be less than session.timeout.ms"),
    ],
)
def test_a_wrong_group_is_refused_before_any_connection(setting, message):
    with pytest.raises(ValueError, match=message):
        run(commands, "minikafka", ["connect", "-b", "127.0.0.1:1", "--set", setting])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("c.json", "{", "c.json: Expecting"),
        ("c.json", "[]", "must be an object"),
        ("c.json", json.dumps(SINK | {"topic": "t"}), "connector c: .* did you mean topics"),
        ("c.properties", "clusters = A, B", "use `minikafka mirror"),
        ("c.properties", "=s3cret", "line 1 has no key$"),
    ],
)
def test_a_wrong_file_is_refused_before_any_connection(tmp_path, name, text, message):
    (tmp_path / name).write_text(text, encoding="utf-8")
    with pytest.raises(ValueError, match=message):
        run(commands, "minikafka", ["connect", "-b", "127.0.0.1:1", str(tmp_path / name)])
