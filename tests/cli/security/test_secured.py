"""Each tool and program logs in over SASL_SSL, and stops at once if it cannot."""

import asyncio
import json
import os
import subprocess
import sys
import time
from contextlib import contextmanager
from itertools import count

import pytest
import requests
import trustme

import minikafka as mk
from minikafka.connect import Worker
from minikafka.engine.launch.credentials import VARIABLE
from minikafka.engine.properties import properties_text
from minikafka.engine.watch.watcher import Watcher
from minikafka.streams import StreamsBuilder
from minikafka.viz import ClusterWatch
from minikafka.viz.render.page import page
from tests.cli.conftest import call  # noqa: F401
from tests.cli.security.test_users_and_acls import BROKER, PLAIN, soon

PROMPTLY_S = 10  # a client that retries gives up after 30 or 60 s
USERS = ("admin", "ann", "viewer")


class Secured:
    """A broker with its own authority and passwords. Only admin is a super user."""

    def __init__(self, folder, name):
        self.folder, self.name, self._numbers = folder, name, count()
        authority = trustme.CA()
        authority.cert_pem.write_to_path(folder / "ca.pem")
        authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(
            folder / "broker.pem"
        )
        users = " ".join(f'user_{user}="s3cret-{name}-{user}"' for user in USERS)
        own = f'username="admin" password="s3cret-{name}-admin"'
        self.broker_configs = BROKER | {
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_SSL",
            "listener.name.plaintext.plain.sasl.jaas.config": f"{PLAIN} {own} {users};",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(folder / "broker.pem"),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": str(folder / "ca.pem"),
        }
        self.address = ""

    def login(self, user="admin", password=None):
        return {
            "security.protocol": "SASL_SSL",
            "ssl.truststore.location": str(self.folder / "ca.pem"),
            "sasl.mechanism": "PLAIN",
            "sasl.username": user,
            "sasl.password": password or f"s3cret-{self.name}-{user}",
        }

    def configs(self, *arguments):
        return {"bootstrap.servers": self.address, **self.login(*arguments)}

    def file(self, configs=None):
        path = self.folder / f"{next(self._numbers)}.properties"
        path.write_text(properties_text(configs or self.configs()))
        return str(path)

    def allow(self, *acls):
        with mk.Admin(self.configs()) as admin:
            admin.create_acls(acls)
            soon(lambda: set(acls) <= set(admin.describe_acls()), True)

    def write(self, topic, value):
        with mk.Producer(self.configs()) as producer:
            producer.send(topic, value, key=b"k").result()

    def read(self, topic):
        with mk.Consumer(self.configs(), auto_offset_reset="earliest") as consumer:
            consumer.assign([(topic, 0)])
            return [record.value for record in consumer.poll(20_000)]


@contextmanager
def secured(folder, name):
    found = Secured(folder, name)
    with mk.local_broker(**found.broker_configs) as broker:
        found.address = broker.address
        yield found


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    with secured(tmp_path_factory.mktemp("a"), "a") as found:
        found.write("orders", b"tea")
        yield found


@pytest.fixture(scope="module")
def other(tmp_path_factory):
    with secured(tmp_path_factory.mktemp("b"), "b") as found:
        yield found


@contextmanager
def refused(words="cannot log in as admin"):
    started = time.monotonic()
    with pytest.raises(mk.AuthenticationError, match=words):
        yield
    assert time.monotonic() - started < PROMPTLY_S


@contextmanager
def serving(*arguments, folder=None):
    """Run a command with HTTP credentials, and yield the first URL that it prints."""
    line, env = [sys.executable, "-m", "minikafka", *arguments], {**os.environ, VARIABLE: "web:pw"}
    with subprocess.Popen(line, cwd=folder, env=env, stdout=subprocess.PIPE, text=True) as process:
        try:
            words = (word for text in process.stdout for word in text.split())
            url = next(word for word in words if "http://" in word)
            assert requests.get(url).status_code == 401
            with requests.Session() as session:
                session.auth = "web", "pw"
                yield url, session
        finally:
            process.terminate()


ANY_PORT = "--listen=127.0.0.1:0"
COMMANDS = [
    "topics list", "offsets", "log-dirs", "configs describe topic orders", "quotas describe",
    "groups list", "transactions list", "quorum", "elect", "reassign", "acls list", "users list",
    "consume orders --until-end",
]  # fmt: skip


@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_logs_in(line, kafka, call):  # noqa: F811
    done = call(*line.split(), "--command-config", kafka.file())
    assert (done.code, done.errors) == (0, "")


def test_rehearse_logs_in_and_saves_no_password(kafka, call, tmp_path):  # noqa: F811
    saved = tmp_path / "snapshot.json"
    assert call("rehearse", "--save", str(saved), "--command-config", kafka.file()).code == 0
    assert "orders" in saved.read_text() and "s3cret" not in saved.read_text()


def test_set_also_reaches_the_checks_before_a_consumer_starts(kafka, call):  # noqa: F811
    options = [f"--set={key}={value}" for key, value in kafka.login().items()]
    assert call("consume", "orders", "--until-end", "-b", kafka.address, *options).output == "tea\n"


@pytest.mark.parametrize(
    "line",
    ["topics list", "produce t", "consume t", "rehearse", f"watch {ANY_PORT}", f"rest {ANY_PORT}",
     f"connect {ANY_PORT}", "mirror {0} {0} --from-config {1}"],
)  # fmt: skip
@pytest.mark.parametrize("mistake", ["password", "no TLS", "no SASL", "authority"])
def test_a_mistake_ends_a_command_with_one_line(line, mistake, kafka, other, call):  # noqa: F811
    change, words = {
        "password": ({"sasl.password": "s3cret-wrong"}, "cannot log in as admin"),
        "no TLS": ({"security.protocol": "SASL_PLAINTEXT"}, "TLS"),
        "no SASL": ({"security.protocol": "SSL"}, "requires SASL_SSL"),
        "authority": ({"ssl.truststore.location": other.folder / "ca.pem"}, "certificate"),
    }[mistake]
    file, started = kafka.file(kafka.configs() | change), time.monotonic()
    done = call(*(it.format(kafka.address, file) for it in line.split()), "--command-config", file)
    assert (done.code, done.output, done.errors.count("\n")) == (1, "", 1), done
    assert words in done.errors and "s3cret" not in done.errors
    assert time.monotonic() - started < PROMPTLY_S


def test_the_rest_proxy_has_the_rights_of_its_user(kafka):
    kafka.allow(mk.Acl("User:ann", "all", "topic", "ann-", "prefixed"))
    file = kafka.file(kafka.configs("ann"))
    with serving("rest", ANY_PORT, "--command-config", file) as (url, web):
        records = {"records": [{"value": "tea"}]}
        assert web.post(f"{url}/topics/ann-rest", json=records).status_code == 200
        assert web.get(f"{url}/topics/ann-rest/records?partition=0").status_code == 200
        assert web.get(f"{url}/topics/orders").json()["error_code"] == 40301
        assert web.post(f"{url}/topics/orders", json=records).json()["error_code"] == 40301
    assert kafka.read("ann-rest") == [b'"tea"']


def test_the_page_of_watch_needs_a_password_and_shows_none(kafka):
    with serving("watch", ANY_PORT, "--command-config", kafka.file()) as (url, web):
        soon(lambda: "orders" in web.get(f"{url}/view").text, True)
        assert "s3cret" not in web.get(url).text + web.get(f"{url}/view").text


def test_metrics_ask_for_the_password(tmp_path):
    line = "broker", ANY_PORT, f"--data={tmp_path}", "--metrics=127.0.0.1:0"
    with serving(*line) as (url, web):
        soon(lambda: "kafka_server_connections" in web.get(url).text, True)


def test_watch_works_with_describe_and_names_the_missing_rights(kafka, caplog):
    kafka.allow(mk.Acl("User:viewer", "describe", "topic", "orders"))
    with Watcher(kafka.configs("viewer")) as watcher:
        soon(lambda: '"orders"' in json.dumps(watcher.view()), True)
        assert watcher.view()["alarms"]["UnderReplicatedPartitions"] == 0
        soon(lambda: len(caplog.messages), 2)
    assert "describe on the cluster" in caplog.text and "describe_configs on topics" in caplog.text


def test_the_widget_logs_in_and_shows_no_password(kafka):
    widget = ClusterWatch(kafka.address, **kafka.login())
    try:
        assert "orders" in widget.text()
        assert "s3cret" not in repr(widget) + json.dumps(widget.get_state(), default=str)
    finally:
        widget.close()
    with refused():
        ClusterWatch(kafka.configs("admin", "wrong"))


def run_until(program, servers, condition):
    """Run a program until the blocking function `condition` returns."""

    async def main():
        task = asyncio.create_task(mk.run_async(program, servers))
        try:
            return await asyncio.to_thread(condition)
        finally:
            task.cancel()
            await asyncio.wait([task])
            assert task.cancelled(), task.exception()

    return asyncio.run(main())


@pytest.mark.parametrize("way", ["program", "run"])
def test_streams_logs_in(way, kafka):
    def counting(login):
        builder = StreamsBuilder()
        counts = builder.stream("orders").group_by_key().count().to_stream()
        counts.to(f"counts-{way}", value_serde="json")
        own, shared = (login, {}) if way == "program" else ({}, login)
        program = builder.program(way, processing_guarantee="exactly_once_v2", **own)
        assert "s3cret" not in repr(program) + repr(vars(program))
        return program, {"bootstrap.servers": kafka.address, **shared}

    with mk.Admin(kafka.configs()) as admin:
        admin.create_topics(f"counts-{way}")
    assert run_until(*counting(kafka.login()), lambda: kafka.read(f"counts-{way}")) == [b"1"]
    with refused():
        mk.run(*counting(kafka.login("admin", "wrong")))


def test_a_client_of_another_cluster_inherits_no_password(kafka, other):
    async def program(app):
        theirs = app.admin(bootstrap_servers=other.address)
        assert app.admin(**{"bootstrap.servers": other.address}).config.sasl_password is None
        as_ann = app.admin(sasl_jaas_config=f'{PLAIN} username="ann" password="s3cret-a-ann";')
        return theirs.config.sasl_password, "orders" in await as_ann.list_topics()

    assert mk.run(program, kafka.configs()) == (None, False)


def test_a_worker_logs_in_and_its_tasks_can_be_other_users(kafka, tmp_path):
    kafka.allow(mk.Acl("User:ann", "all", "topic", "ann-", "prefixed"))
    (tmp_path / "in.txt").write_text("tea\n")
    settings = kafka.configs() | {"offset.storage.partitions": 1, "status.storage.partitions": 1}
    settings["producer.sasl.jaas.config"] = f'{PLAIN} username="ann" password="s3cret-a-ann";'
    source = {"connector.class": "FileStreamSource", "file": "in.txt", "topic": "ann-lines"}
    source["value.converter"] = "StringConverter"
    sink = {"connector.class": "FileStreamSink", "file": "out.txt", "topics": "ann-lines"}
    sink["value.converter"] = "StringConverter"
    wrong = f'{PLAIN} username="ann" password="s3cret-wrong";'
    failing = {
        "TOPIC_AUTHORIZATION_FAILED": source | {"topic": "orders"},
        "cannot log in as ann": source | {"producer.override.sasl.jaas.config": wrong},
        "as ann with": sink | {"consumer.override.sasl.jaas.config": wrong},
        "allowed.paths": source | {"producer.override.ssl.keystore.location": "../broker.pem"},
    }
    line = "connect", ANY_PORT, "--config", kafka.file(settings)
    with serving(*line, folder=tmp_path) as (url, web):
        for name, config in {
            "in": source,
            "out": sink,
            **dict(enumerate(failing.values())),
        }.items():
            assert web.put(f"{url}/connectors/{name}/config", json=config).status_code == 201

        def tasks(name):
            return web.get(f"{url}/connectors/{name}/status").json()["tasks"]

        for name, words in enumerate(failing):
            soon(lambda: [task["state"] for task in tasks(name)], ["FAILED"])  # noqa: B023
            assert words in tasks(name)[0]["trace"]
        soon(lambda: [it.read_text() for it in tmp_path.glob("out.txt")], ["tea\n"])
        assert "s3cret" not in web.get(f"{url}/connectors?expand=info&expand=status").text
    with refused():
        mk.run(Worker(**kafka.login("admin", "wrong")), kafka.address)


def test_a_sink_logs_in_only_to_the_cluster_that_it_reads(kafka, other, tmp_path):
    other.write("theirs", b"tea")
    sink = {f"consumer.override.{name}": value for name, value in other.configs().items()}
    sink |= {"connector.class": "FileStreamSink", "file": tmp_path / "out", "topics": "theirs"}
    sink |= dict.fromkeys(("key.converter", "value.converter"), "StringConverter")
    worker = Worker({"a": sink}, group_id="far", allowed_paths=[tmp_path, other.folder])

    def written():
        return [each.read_text() for each in tmp_path.glob("out")]

    run_until(worker, kafka.configs(), lambda: soon(written, ["tea\n"]))


def test_a_mirror_logs_in_to_each_side(kafka, other, call):  # noqa: F811
    sides = kafka.address, other.address, "--from-config", kafka.file(), "--to-config", other.file()
    done = call("mirror", *sides, "--topics=orders", "--until-end")
    assert (done.code, "caught up" in done.output) == (0, True), done
    assert other.read("orders") == [b"tea"]
    with mk.Admin(other.configs()) as admin:
        (topic,) = [name for name in admin.list_topics() if name.startswith("mm2-mirror-config")]
    stored = b"".join(filter(None, other.read(topic)))
    assert b"source.cluster.alias" in stored and b"s3cret" not in stored


def test_a_mirror_connector_takes_the_logins_of_both_clusters(kafka, other):
    def config(source, target):
        sides = {"source": source, "target": target}
        found = {f"{side}.cluster.{k}": v for side in sides for k, v in sides[side].items()}
        return {"connector.class": "MirrorSource", "topics": "orders", **found}

    connectors = {
        "right": config(kafka.configs(), other.configs()),
        "source": config(kafka.configs("ann", "s3cret-wrong"), {}),
        "target": config(kafka.configs(), other.configs("ann", "s3cret-wrong")),
    }
    worker = Worker(connectors, allowed_paths=[kafka.folder, other.folder], **other.login())

    def traces():
        names = ("source", "target") if worker.is_ready else ()
        tasks = [task for name in names for task in worker.connectors.status(name)["tasks"]]
        return ["cannot log in as ann" in task.get("trace", "") for task in tasks]

    def copied():
        soon(traces, [True, True])
        with mk.Admin(other.configs()) as admin:
            soon(lambda: "source.orders" in admin.list_topics(), True)
        return other.read("source.orders")

    assert run_until(worker, other.address, copied) == [b"tea"]


def test_a_theatre_of_a_secured_simulation_shows_no_password():
    from minikafka.viz import Theatre

    sim = mk.Simulator(seed=1, trace=True)
    sim.broker(**{name: value for name, value in BROKER.items() if "inter.broker" not in name})
    login = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN"}
    admin = sim.admin(**login, sasl_username="admin", sasl_password="admin-secret")
    admin.alter_user_scram_credentials({"ann": "ann-secret"})
    login["sasl_mechanism"] = "SCRAM-SHA-256"
    admin.create_acls(mk.Acl("User:ann", "all", "topic", "t"))
    sim.producer(**login, sasl_username="ann", sasl_password="ann-secret").send("t", b"x").result()
    assert "-secret" not in page(Theatre(sim))
