"""`minikafka cluster --class`: the activity, each participant's limits, and the next lesson."""

import errno
import re
import socket
import stat
from pathlib import Path

import pytest

import minikafka as mk
from minikafka.cli.connection_check import ask
from minikafka.engine.properties import read_properties
from tests.cli.conftest import call  # noqa: F401
from tests.waiting import wait_until

from .classroom import (
    BASE,
    FEED,
    HOST,
    JOIN,
    PAGE,
    TRESPASS,
    Terminal,
    do_the_activity,
    handed_out,
    lesson,
    log_in,
    logins,
    needs_linux,
    teacher,
)

ONE = "--brokers 1"


def passwords(folder):
    return read_properties((folder / "lesson/class/passwords.properties").read_bytes())


def denied(kind):
    return pytest.raises(mk.KafkaError, match=f"{kind}_AUTHORIZATION_FAILED")


def read(configs, topic):
    with mk.Consumer(configs, auto_offset_reset="earliest") as consumer:
        consumer.assign([(topic, 0)])
        return [record.value for record in wait_until(lambda: consumer.poll(1_000))]


@pytest.mark.release
@needs_linux
def test_a_small_class_does_the_activity(browser, tmp_path):
    pytest.importorskip("starlette", reason="needs the rest extra")
    cluster, _ = do_the_activity(tmp_path, 2, browser.new_page())
    assert not any(password in cluster.text for password in passwords(tmp_path).values())


@needs_linux
def test_the_commands_and_programs_of_the_manual(tmp_path):
    """The activity's first step, with one broker and without a browser."""
    pytest.importorskip("starlette", reason="needs the rest extra")
    with lesson(tmp_path, 2, options=ONE):
        (tmp_path / "feed.py").write_text(FEED)
        (tmp_path / "join.py").write_text(f"{handed_out(tmp_path, 'import minikafka')[0]}\n{JOIN}")
        (watch,) = re.findall(r"(?m)^ *(minikafka watch .*)", PAGE)
        with (
            Terminal(f"{watch} --listen 127.0.0.1:0", tmp_path) as page,
            Terminal("python feed.py", tmp_path),
            Terminal("python join.py", tmp_path) as member,
        ):
            page.wait_for("ready at")
            member.wait_for(r"order \d+\n", 2)


@needs_linux
def test_participants_keep_to_their_own_and_return_for_the_next_lesson(tmp_path, call):  # noqa: F811
    with lesson(tmp_path, 10, options=f"{ONE} --log-level INFO") as cluster:
        one, *_, seven, _, _, ten = logins(tmp_path)
        with denied("TOPIC"):
            exec(TRESPASS, {"mk": mk, "me": seven})
        assert read(seven, "student7-notes") == [b"only mine"]
        with mk.Producer(ten, transactional_id="student10-till") as producer:
            producer.init_transactions()
            producer.begin_transaction()
            producer.send("student10-notes", b"secret")
            producer.commit_transaction()
        keeps_out_of_student10(one)
        needs_a_password_at_every_port(cluster)
        (pid,) = cluster.wait_for(r"pid (\d+)")
        public = cluster.text + Path(f"/proc/{pid}/cmdline").read_text()
        before = passwords(tmp_path)
        assert len({*before.values()}) == 12
        assert not any(password in public for password in before.values())
        for path in [*tmp_path.glob("lesson/*"), *tmp_path.glob("lesson/*/*.*")]:
            assert stat.S_IMODE(path.stat().st_mode) == (0o700 if path.is_dir() else 0o600)
        with mk.Admin(teacher(tmp_path)) as admin:
            admin.alter_quotas({"user": "student1"}, {"producer_byte_rate": 5_000})
            admin.alter_user_scram_credentials({"20261234": "the teacher's own user"})

    again = "cluster", "--data", str(tmp_path / "lesson"), "--base-port", str(BASE), *ONE.split()
    opened = call(*again)
    assert opened.code == 1 and "start it with --class" in opened.errors

    with lesson(tmp_path, 11, "127.0.0.3", ONE), mk.Admin(teacher(tmp_path)) as admin:
        *_, ten, eleven = logins(tmp_path)
        assert "20261234" in admin.describe_user_scram_credentials()
        assert before.items() < passwords(tmp_path).items()
        assert ten["bootstrap.servers"] == f"127.0.0.3:{BASE}"
        assert read(ten, "student10-notes") == [b"secret"]
        with mk.Producer(eleven) as producer:
            producer.send("class", b"hello", partition=10).result()
        rates = {q.entity["user"]: q.quotas["producer_byte_rate"] for q in admin.describe_quotas()}
        assert rates == {f"student{n}": 5_000 if n == 1 else 100_000 for n in range(1, 12)}

    (tmp_path / "lesson/class/passwords.properties").unlink()
    assert call(*again).code == 1
    with lesson(tmp_path, 10, "127.0.0.3", ONE):
        for former in (ten, eleven):
            with mk.Admin(former) as admin, pytest.raises(mk.AuthenticationError):
                admin.list_topics()
        assert read(logins(tmp_path)[-1], "student10-notes") == [b"secret"]


@needs_linux
def test_a_paused_terminal_does_not_stop_the_class(tmp_path):
    options = f"{ONE} --set group.initial.rebalance.delay.ms=0"
    with lesson(tmp_path, 2, options=options), mk.Producer(teacher(tmp_path)) as producer:
        lines = handed_out(tmp_path, "minikafka consume")
        first, second = (
            line.replace("=15000", "=2000 --set heartbeat.interval.ms=200") for line in lines
        )
        with Terminal(first, tmp_path) as paused:
            log_in(paused, tmp_path).wait_for("by the group: 0, 1")
            paused.type("\x13")  # Ctrl-S; on Windows, selecting text does the same
            producer.send("class", b"order 1").result()
            with Terminal(second, tmp_path) as other:
                log_in(other, tmp_path).wait_for("by the group: 0, 1")
                paused.type("\x11")
                paused.wait_for("by the group: [01]\n")
        public = "".join([*lines, paused.text, other.text])
        assert not any(password in public for password in passwords(tmp_path).values())


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("student1=my $ecret", "the password of student1 must consist of"),
        ("teacher=", "the password of teacher must consist of"),
        ("ann=ecret", "user 1 needs a name such as student7"),
    ],
)
def test_an_edited_password_file_is_checked(tmp_path, call, monkeypatch, line, message):  # noqa: F811
    (tmp_path / "class").mkdir()
    (tmp_path / "class/passwords.properties").write_text(line)
    monkeypatch.setattr("minikafka.cli.local_cluster.Node", None)
    done = call("cluster", "--data", str(tmp_path), "--class", "2", "--base-port", str(BASE))
    assert done.code == 2 and message in done.errors and "ecret" not in done.errors
    assert len(list(tmp_path.rglob("*.*"))) == 1


def keeps_out_of_student10(me):
    with denied("TOPIC"):
        read(me, "student10-notes")
    with mk.Producer(me) as producer, denied("TOPIC"):
        producer.send("student10-notes", b"x").result()
    with mk.Producer(me, transactional_id="student10-till") as producer, denied("TRANSACTIONAL_ID"):
        producer.init_transactions()
    with mk.Admin(me) as admin:
        assert list(admin.list_topics()) == ["class"]
        for topic in ("student10-notes", "class"):
            with denied("TOPIC"):
                admin.delete_topics([topic])
        with denied("GROUP"):
            admin.alter_consumer_group_offsets("student10-cooks", {("class", 0): 0})
        with denied("CLUSTER"):
            admin.create_acls([mk.Acl("User:student1", "all", "topic", "*")])
        admin.create_topics([mk.NewTopic("student1-notes")])
        admin.delete_topics(["student1-notes"])


def needs_a_password_at_every_port(cluster):
    describe_cluster = bytes.fromhex("0000000e 003c 0001 00000001 ffff 00 00 02 00")
    assert ask(f"127.0.0.1:{BASE + 1}", 60, describe_cluster) == b""
    cluster.wait_for("DescribeCluster before authentication")
    for host, port in (HOST, BASE), ("127.0.0.1", BASE + 2):
        with mk.Admin(f"{host}:{port}") as admin, pytest.raises(mk.AuthenticationError):
            admin.list_topics()
    for port in (BASE + 1, BASE + 2):
        socket.create_server((HOST, port)).close()  # the nodes' own ports are not at --host


@pytest.mark.release
@needs_linux
def test_the_terminal_kills_and_starts_nodes_after_a_time_in_the_background(tmp_path):
    start = f"minikafka cluster --data . --host {HOST} --base-port {BASE} {ONE}"
    with Terminal(f"set -m; {start} & read; jobs; fg", tmp_path) as terminal:
        terminal.wait_for("Ctrl-C stops all")
        with mk.Admin(f"{HOST}:{BASE}") as admin:
            admin.create_topics([mk.NewTopic("t")])
        terminal.type("\n")
        terminal.wait_for("Running")
        terminal.type("start 1\nkill 7\n\nkill 1\nkill 1\nstart 1\n")
        terminal.wait_for(r"pid \d+", 2)
        assert re.findall("minikafka: (.*)", terminal.text) == [
            "node 1 is already running",
            "type `kill N` or `start N`, with N from 1 to 1, or Ctrl-C",
            "broker 1 was killed by SIGKILL; start it again with `start 1`",
            "node 1 is not running",
        ]
        with mk.Admin(f"{HOST}:{BASE}") as admin:
            assert list(admin.list_topics()) == ["t"]
        assert terminal.interrupt() == 0


@needs_linux
@pytest.mark.parametrize("start", ["{} <&-", "echo kill 1 | {}"])
def test_only_a_terminal_gives_commands(tmp_path, start):
    line = start.format(f"minikafka cluster --data . --base-port {BASE} {ONE}")
    with Terminal(line, tmp_path) as terminal:
        terminal.wait_for("cluster ready")
        with mk.Admin(f"127.0.0.1:{BASE}") as admin:
            admin.create_topics([mk.NewTopic("t")])
        terminal.interrupt()
        assert "kill" not in terminal.text and "Traceback" not in terminal.text


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--host 192.0.2.7", "add --class SIZE"),
        ("--host 192.0.2.7 --class 2", "this machine does not have that address"),
        ("--host 0.0.0.0 --class 2", "clients cannot connect to 0.0.0.0"),
        ("--host= --class 2", "clients cannot connect to 0.0.0.0"),
        ("--host 224.0.0.1 --class 2", "clients cannot connect to 224.0.0.1"),
        ("--host ::1 --class 2", "IPv6 and ports are not supported"),
        ("--host 127.0.0.1:9092 --class 2", "IPv6 and ports are not supported"),
        ("--host nowhere --class 2", "this name is unknown"),
        ("--class 0", "0 is not in the range"),
        ("--class 2 --base-port 65530", "needs ports 65530 to 65538"),
        ("--class 2 --set authorizer.class.name=", "sets this config itself"),
        ("--class 2 --set authorizer_class_name=", "sets this config itself"),
        ("--class 2 --set listener.name.internal.plain.sasl.jaas.config=x", "config = …:"),
    ],
)
def test_bad_input_is_refused(tmp_path, call, monkeypatch, options, message):  # noqa: F811
    """No address is looked up or bound: both calls are replaced."""

    def look_up(host):
        if host[:1].isalpha():
            raise socket.gaierror
        return host or "0.0.0.0"

    def listen(address):
        if address[0] != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "")
        return socket.socket()

    monkeypatch.setattr(socket, "gethostbyname", look_up)
    monkeypatch.setattr(socket, "create_server", listen)
    monkeypatch.setattr("minikafka.cli.local_cluster.Node", None)
    done = call("cluster", "--data", str(tmp_path), *options.split())
    assert done.code == 2 and message in done.errors
    assert list(tmp_path.iterdir()) == []


@needs_linux
@pytest.mark.parametrize("address", [(HOST, BASE + 1), ("127.0.0.1", BASE + 8)])
def test_a_busy_port_is_named(tmp_path, call, address):  # noqa: F811
    options = f"--host {HOST} --class 2 --base-port {BASE}"
    with socket.create_server(address):
        done = call("cluster", "--data", str(tmp_path), *options.split())
    assert done.code == 1 and "cannot listen on {}:{}: ".format(*address) in done.errors
    assert list(tmp_path.iterdir()) == []
