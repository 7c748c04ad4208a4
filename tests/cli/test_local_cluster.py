"""`minikafka cluster`, and the data directories of cluster nodes and stand-alone brokers."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import tarfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import Any

import pytest

from bench.cluster_servers import Cluster
from minikafka.cli.connection_check import ask
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.broker.settings.cluster_file import (
    SERVERS,
    fixed_voters,
    membership_of,
    with_listeners,
)
from minikafka.engine.config import ConfigError
from minikafka.engine.consumer.consumer import Consumer
from tests.compat.make_data import COUNT, values
from tests.interop import transactions
from tests.waiting import wait_until

from .conftest import Call
from .test_broker import Started

SECONDS = 60
BASE = Random().randrange(13_000, 13_900, 20)
"""Below the ports that `free_ports` gives to other tests, and the system to connections."""


def test_a_cluster_starts_tells_of_a_death_and_ends(tmp_path: Path, call: Call) -> None:
    data = str(tmp_path / "data")
    command = [sys.executable, "-m", "minikafka", "cluster", "--data", data]
    with subprocess.Popen(
        [*command, "--base-port", str(BASE)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as running:
        assert running.stdout and running.stderr
        lines = [running.stdout.readline().split() for _ in range(4)]
        at = [f"127.0.0.1:{BASE + number}" for number in range(6)]
        for node, line in enumerate(lines[:3], 1):
            assert line[:2] == ["broker", str(node)]
            assert line[4:] == [at[node - 1], "controller", at[node + 2]]
        assert lines[3] == ["cluster", "ready,", "data", "in", data]
        with Admin(at[1]) as admin:
            admin.create_topics([NewTopic("t")])
            (partition,) = admin.describe_topics(["t"])["t"].partitions
            assert sorted(partition.replicas) == [1, 2, 3]
            (configs,) = admin.describe_configs([("topic", "t")]).values()
            assert configs["min.insync.replicas"].value == "2"
        steer(call, at[1])
        transactions.check(transactions.minikafka, at[1], "transactions")
        taken = call("cluster", "--data", str(tmp_path / "other"), "--base-port", str(BASE))
        assert taken.code == 1 and f"cannot listen on 127.0.0.1:{BASE}: " in taken.errors
        assert not (tmp_path / "other").exists()
        pids = [int(line[3]) for line in lines[:3]]
        os.kill(pids[1], signal.SIGKILL)
        told = running.stderr.readline()
        while "SIGKILL" not in told:
            told = running.stderr.readline()
        again = f"minikafka broker --config {data}/2/server.properties"
        assert told == f"minikafka: broker 2 was killed by SIGKILL; start it again with `{again}`\n"
        running.send_signal(signal.SIGTERM)
        assert running.wait(SECONDS) == 0
    assert not any(map(is_running, pids))
    other = call("cluster", "--data", data, "--base-port", str(BASE + 6))
    assert other.code == 1 and f"{data} holds a cluster of 3 nodes" in other.errors
    (refusal,) = Started("--data", f"{data}/1/data", "--listen", "127.0.0.1:0").end()
    assert "this directory belongs to a cluster whose controllers are [1, 2, 3]" in refusal


def is_running(pid: int) -> bool:
    """Whether the process exists and is not a zombie."""
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
    except FileNotFoundError:
        return False
    return state not in "ZX"


@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="needs /proc")
def test_dedicated_controllers_end_with_the_process_that_started_them(tmp_path: Path) -> None:
    size = ("--brokers", "2", "--controllers", "1", "--dedicated", "--base-port", str(BASE + 6))
    command = [sys.executable, "-m", "minikafka", "cluster", "--data", str(tmp_path), *size]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as running:
        assert running.stdout
        lines = [running.stdout.readline().split() for _ in range(4)]
        assert [line[:2] for line in lines[:3]] == [
            ["broker", "1"],
            ["broker", "2"],
            ["controller", "3"],
        ]
        with Admin(lines[0][4]) as admin:
            admin.create_topics([NewTopic("t")])
            assert len(admin.describe_topics(["t"])["t"].partitions[0].replicas) == 2
        running.kill()
    pids = [int(line[3]) for line in lines[:3]]
    wait_until(lambda: not any(map(is_running, pids)))
    assert [each.name for each in (tmp_path / "3" / "data").glob("*-0")] == ["__cluster_metadata-0"]


@pytest.mark.release
def test_one_broker_can_be_the_only_controller_and_offline_partitions_are_shown(tmp_path, call):
    size = ("--brokers", "2", "--controllers", "1", "--base-port", str(BASE + 16))
    command = [sys.executable, "-m", "minikafka", "cluster", "--data", str(tmp_path), *size]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as running:
        try:
            first, second, _ = (running.stdout.readline().split() for _ in range(3))
            with Admin(first[4]) as admin:
                admin.create_topics([NewTopic("t", 2, 1)])
                os.kill(int(second[3]), signal.SIGKILL)
                wait_until(lambda: len(admin.describe_cluster().brokers) <= 1)
            rows = call("offsets", "t", "-b", first[4], "--json").output.splitlines()
            assert {json.loads(row)["end"] for row in rows} == {0, None}
        finally:
            running.terminate()


@pytest.mark.release
def test_a_broker_is_ready_after_a_kill_only_when_it_serves_clients(tmp_path):
    with Cluster(tmp_path) as cluster:
        node = cluster.nodes[2]
        node.kill()
        again = Started("--config", str(node.file))
        try:
            assert again.line.startswith("minikafka broker 2 ready at ")
            assert ask(node.address, timeout_s=3)
        finally:
            again.end()


@pytest.mark.release
@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="needs /proc")
@pytest.mark.parametrize("silent", ["SIGKILL", "SIGSTOP"])
def test_a_stopping_controller_waits_only_for_voters_that_may_answer(silent, tmp_path):
    size = ("--brokers", "1", "--controllers", "3", "--dedicated", "--base-port", str(BASE + 10))
    command = [sys.executable, "-m", "minikafka", "cluster", "--data", str(tmp_path), *size]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as running:
        broker, *voters, _ = (running.stdout.readline().split() for _ in range(5))
        pids = {int(line[1]): int(line[3]) for line in voters}
        try:
            with Admin(broker[4]) as admin:
                leader = pids.pop(admin.describe_quorum().leader)
            for pid in pids.values():
                os.kill(pid, getattr(signal, silent))
            began = time.monotonic()
            os.kill(leader, signal.SIGTERM)
            wait_until(lambda: not is_running(leader))
            assert (time.monotonic() - began >= 5) == (silent == "SIGSTOP")
        finally:
            for pid in pids.values() if silent == "SIGSTOP" else ():
                os.kill(pid, signal.SIGCONT)
            running.terminate()


@pytest.mark.release
def test_an_election_that_fails_in_part_shows_the_new_leaders(tmp_path, call):
    size = ("--brokers", "3", "--controllers", "1", "--base-port", str(BASE + 10))
    command = [sys.executable, "-m", "minikafka", "cluster", "--data", str(tmp_path), *size]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as running:
        try:
            first, _, third, _ = (running.stdout.readline().split() for _ in range(4))
            with Admin(first[4]) as admin:
                admin.create_topics([NewTopic("t", 2, 3)])
                os.kill(int(third[3]), signal.SIGKILL)
                wait_until(lambda: len(admin.describe_cluster().brokers) == 2)
                follower = 3 - admin.describe_topics(["t"])["t"].partitions[0].leader
                admin.reassign_partitions(
                    {("t", 0): [follower, 3 - follower, 3], ("t", 1): [3, 1, 2]}
                )
            done = call("elect", "t", "-b", first[4])
            assert (done.code, done.output) == (1, "topic t  partition 0\n")
            assert "PREFERRED_LEADER_NOT_AVAILABLE: t-1" in done.errors
        finally:
            running.terminate()


CONFIGS_OF_T = ["configs", "describe", "topic", "t"]


def steer(call: Call, server: str) -> None:
    """Inspect a cluster with topic t, and reassign the topic."""

    def rows(*arguments: str) -> list[dict[str, Any]]:
        done = call(*arguments, "-b", server, "--json")
        assert (done.code, done.errors) == (0, "")
        return [json.loads(line) for line in done.output.splitlines()]

    # The checks below wait, because the broker that responds may not have the newest metadata.
    def throttles(*command):
        return {each["value"] for each in rows(*command) if "throttled" in each["config"]}

    def placement():
        (row,) = rows("topics", "describe", "t")
        return row["leader"], row["replicas"]

    quorum = rows("quorum")
    assert [row["node"] for row in quorum] == [1, 2, 3]
    assert sorted(row["role"] for row in quorum) == ["follower", "follower", "leader"]
    (before,) = rows("topics", "describe", "t")
    _, second, third = before["replicas"]
    assert rows("topics", "describe", "t", "--under-replicated", "--offline") == []
    assert rows("elect", "t") == []
    move = ["reassign", "t", "--partition", "0", "--to", f"{second},{third}"]
    assert "throttled until" in call(*move, "--throttle", "1000000", "-b", server).errors
    of_broker = "configs", "describe", "broker", str(third)
    wait_until(lambda: throttles(*of_broker) == {"1000000"} and throttles(*CONFIGS_OF_T))
    wait_until(lambda: not rows("reassign", "--verify"))
    assert call(*move[:-1], "1,9", "--throttle", "5", "-b", server).code == 1
    wait_until(lambda: not throttles(*of_broker) | throttles(*CONFIGS_OF_T))
    wait_until(lambda: placement() == (second, [second, third]))
    assert rows("reassign", "t", "--partition", "0", "--to", f"{third},{second}") == []
    assert rows("elect") == [{"topic": "t", "partition": 0}]
    wait_until(lambda: placement() == (third, [third, second]))
    refused = call("reassign", "t", "--partition", "0", "--to", "7", "-b", server)
    assert refused.code == 1 and "INVALID_REPLICA_ASSIGNMENT: t-0: " in refused.errors
    wrong = call("reassign", "t", "--to", "1", "-b", server)
    assert wrong.code == 2 and "specify --partition" in wrong.errors
    idle = call("reassign", "--throttle", "5", "-b", server)
    assert idle.code == 2 and "--throttle needs --to" in idle.errors


def test_what_cannot_be_a_cluster_is_refused(tmp_path: Path, call: Call) -> None:
    start = ["cluster", "--data", str(tmp_path)]
    many = call(*start, "--controllers", "4")
    assert many.code == 2 and "3 brokers allow at most 3 controllers" in many.errors
    high = call(*start, "--base-port", "65533")
    assert high.code == 2 and "choose a lower --base-port" in high.errors
    own = call(*start, "--base-port", str(BASE), "--set", "node.id=7")
    assert own.code == 2 and "node.id = 7" in own.errors
    assert list(tmp_path.iterdir()) == []


def test_one_broker_is_a_cluster_of_one(address: str, call: Call) -> None:
    (node,) = json.loads(f"[{call('quorum', '-b', address, '--json').output}]")
    assert (node["node"], node["role"], node["lag"]) == (1, "leader", 0)
    for command in ("elect", "reassign"):
        done = call(command, "-b", address)
        assert (done.code, done.output, done.errors) == (0, "", "")


def test_a_broker_that_was_alone_cannot_join_a_cluster(tmp_path: Path) -> None:
    data = str(tmp_path / "data")
    first = Started("--data", data, "--listen", "127.0.0.1:0")
    with Admin(first.line.split()[5].rstrip(",")) as admin:
        admin.create_topics([NewTopic("t")])
    first.end()
    file = tmp_path / "server.properties"
    file.write_text(
        "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n"
        "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n"
        "controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2,3@127.0.0.1:3\n"
        f"log.dirs={data}\n"
    )
    second = Started("--config", str(file))
    (error,) = second.process.communicate(timeout=60)[1].splitlines()
    assert second.process.returncode and "a stand-alone broker has used this directory" in error
    third = Started("--data", data, "--listen", "127.0.0.1:0")
    with Admin(third.line.split()[5].rstrip(",")) as admin:
        assert [*admin.list_topics()] == ["t"]
    third.end()


COMMON = """
controller.quorum.bootstrap.servers=localhost:{controller}
controller.listener.names=CONTROLLER
num.io.threads=1
log.dirs={directory}
"""
MAP = """
inter.broker.listener.name=PLAINTEXT
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL
"""
CONTROLLER = """
process.roles=controller
node.id=1
listeners=CONTROLLER://localhost:{controller}
advertised.listeners=CONTROLLER://localhost:{controller}
"""
BROKER = """
process.roles=broker
node.id=2
listeners=PLAINTEXT://localhost:{broker}
advertised.listeners=PLAINTEXT://localhost:{broker}
"""
COMBINED = """
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://localhost:{broker},CONTROLLER://localhost:{controller}
advertised.listeners=PLAINTEXT://localhost:{broker},CONTROLLER://localhost:{controller}
"""


def write(directory: Path, name: str, text: str, port: int) -> str:
    """Write a file as shipped with Apache Kafka 4, but with the test's ports and directory."""
    places = {"broker": port, "controller": port + 1, "directory": directory / f"{name}-data"}
    file = directory / f"{name}.properties"
    file.write_text(text.format(**places))
    return str(file)


@pytest.mark.timeout(SECONDS * 3)
def test_the_files_of_a_controller_and_a_broker_start_a_cluster(tmp_path: Path) -> None:
    port = BASE + 9
    broker = write(tmp_path, "broker", BROKER + COMMON + MAP, port)
    controller = write(tmp_path, "controller", CONTROLLER + COMMON, port)
    with ThreadPoolExecutor() as pool:
        waits = pool.submit(Started, "--config", broker)  # for the controller, which starts later
        first = Started("--config", controller)
        second = waits.result(SECONDS)
    assert first.line.startswith("minikafka controller 1 ready at ")
    assert second.line.startswith(f"minikafka broker 2 ready at localhost:{port}, data in ")
    with Admin(f"localhost:{port}") as admin:
        admin.create_topics([NewTopic("t")])
        assert [each.node_id for each in admin.describe_quorum().replicas if each.is_voter] == [1]
    (_, settings), (_, others) = (
        next(line for line in node.end() if "without_effect" in line).split("settings=")
        for node in (second, first)
    )
    assert settings == others == "num.io.threads"


def storage(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Run `minikafka storage` in a subprocess, so that it releases the directory."""
    command = [sys.executable, "-m", "minikafka", "storage", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=SECONDS)


@pytest.mark.timeout(SECONDS * 3)  # a broker waits for its controllers as long as it has to
def test_a_formatted_directory_makes_one_node_a_cluster_that_others_can_join(
    tmp_path: Path,
) -> None:
    port = BASE + 11
    combined = write(tmp_path, "server", COMBINED + COMMON + MAP, port)
    cluster_id = storage("random-uuid").stdout.strip()
    form = ("format", "--cluster-id", cluster_id, "--config", combined)
    assert "choose one of --standalone, " in storage(*form).stderr
    done = storage(*form, "--standalone")
    assert done.stdout == f"formatted {tmp_path}/server-data for node 1 of cluster {cluster_id}\n"
    assert "already formatted" in storage(*form, "--standalone").stderr
    assert "already formatted" in storage(*form, "--standalone", "-g").stdout
    one = Started("--config", combined)
    assert one.line.startswith("minikafka broker 1 ready at ")
    text = (BROKER + COMMON + MAP).replace("{broker}", str(port + 2))
    two = Started("--config", write(tmp_path, "broker", text, port))
    with Admin(f"localhost:{port}") as admin:
        wait_until(lambda: len(admin.describe_cluster().brokers) >= 2)
        assert admin.describe_cluster().cluster_id == cluster_id
    two.end()
    one.end()


@pytest.mark.timeout(SECONDS * 3)
def test_a_stand_alone_broker_becomes_the_first_node_of_a_cluster(tmp_path: Path) -> None:
    """Uses data stored by an earlier release. Its topic then moves to another broker."""
    port = BASE + 16
    (release,) = Path(__file__).parent.parent.glob("compat/data-0.1.0.tar.xz")
    with tarfile.open(release) as packed:
        packed.extraction_filter = lambda member, path: member  # the archive is our own
        packed.extractall(tmp_path)
    (tmp_path / "killed").rename(tmp_path / "server-data")
    combined = write(tmp_path, "server", COMBINED + COMMON + MAP, port)
    text = (BROKER + COMMON + MAP).replace("{broker}", str(port + 2))
    broker = write(tmp_path, "broker", text, port)
    assert "must describe a broker and controller" in storage("convert", "-c", broker).stderr
    done = storage("convert", "--config", combined)
    assert done.stdout.startswith(f"{tmp_path}/server-data now belongs to a cluster; start it ")
    assert done.stdout.endswith(f"and others with {SERVERS}=localhost:{port + 1}\n")
    assert "not belong to a stand-alone broker" in storage("convert", "-c", combined).stderr
    nodes = [Started("--config", file) for file in (combined, broker)]
    with Admin(f"localhost:{port}") as admin:
        wait_until(lambda: len(admin.describe_cluster().brokers) >= 2)
        admin.reassign_partitions({("orders", 0): [2], ("orders", 1): [2]})
        wait_until(lambda: not admin.list_reassignments())
        assert {each.leader for each in admin.describe_topics(["orders"])["orders"].partitions} == {
            2
        }
    with Consumer(f"localhost:{port}", auto_offset_reset="earliest") as consumer:
        consumer.assign([("orders", 0)])
        read: list[bytes | None] = []
        while len(read) < COUNT:
            read += [record.value for record in consumer.poll(60_000)]
    assert read == values()
    for node in reversed(nodes):
        (told,) = (line for line in node.end() if " WARN " in line)
        assert told.endswith("settings=num.io.threads")


def test_a_converted_cluster_takes_a_higher_min_isr_from_its_file(tmp_path: Path) -> None:
    port = BASE + 16
    Started("--config", write(tmp_path, "server", COMBINED + COMMON + MAP, port)).end()
    file = write(tmp_path, "server", COMBINED + COMMON + MAP + "min.insync.replicas=2\n", port)
    assert storage("convert", "--config", file).returncode == 0
    node = Started("--config", file)
    with Admin(f"localhost:{port}") as admin:
        (configs,) = admin.describe_configs([("broker", "1")]).values()
    node.end()
    assert configs["min.insync.replicas"].value == "2"


def test_a_port_in_use_is_named_with_its_setting(tmp_path: Path) -> None:
    port = BASE + 14
    file = write(tmp_path, "controller", CONTROLLER + COMMON, port)
    with socket.create_server(("127.0.0.1", port + 1)):
        *_, told = Started("--config", file).end()
    assert f"cannot listen on localhost:{port + 1}: Address already in use" in told
    assert f"choose another address with listeners in {file}" in told


VOTERS = {
    "controller.quorum.voters": "1@a:9093,2@b:9093",
    "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
}


def test_the_settings_of_a_cluster_reach_its_quorum() -> None:
    found = membership_of({**VOTERS, "controller.quorum.fetch.timeout.ms": "700"}, 1)
    assert found is not None and found.quorum.controller_quorum_fetch_timeout_ms == 700
    assert found.voters == fixed_voters({1: "a:9093", 2: "b:9093"})
    (listener,) = found.listeners
    assert (listener.name, listener.endpoint) == ("CONTROLLER", ("", 9093))


@pytest.mark.parametrize(("node", "roles"), [(1, "broker"), (3, "broker,controller")])
def test_roles_must_agree_with_the_voters(node: int, roles: str) -> None:
    with pytest.raises(ConfigError, match=f"process.roles = {roles}: .* node {node}"):
        membership_of({**VOTERS, "process.roles": roles}, node)


BOTH = "PLAINTEXT://:9092,CONTROLLER://:9093"


@pytest.mark.parametrize(
    ("roles", "listeners", "more", "message"),
    [
        ("admin", BOTH, {}, "process.roles = admin: must be broker, controller, or both"),
        ("broker", "PLAINTEXT://:9092", {SERVERS: ""}, f"set {SERVERS} to the addresses"),
        ("broker", BOTH, {}, "remove CONTROLLER from listeners"),
        ("controller", BOTH, {}, "remove PLAINTEXT from listeners; a controller has only"),
        ("controller", "PLAINTEXT://:9092", {}, r"one of controller.listener.names \(CONTROLLER\)"),
        ("broker", "PLAINTEXT://:9092", {SERVERS: "a"}, f"{SERVERS} = a: must be HOST:PORT"),
        (
            "broker",
            "PLAINTEXT://:9092",
            {"controller.quorum.voters": "a:1"},
            "must be ID@HOST:PORT",
        ),
    ],
)
def test_roles_that_contradict_the_rest_are_refused(
    roles: str, listeners: str, more: dict[str, str], message: str
) -> None:
    written = {"process.roles": roles, "listeners": listeners, SERVERS: "a:9093,b:9093", **more}
    with pytest.raises(ConfigError, match=message):
        membership_of(written, 1)


def test_an_address_on_the_command_line_replaces_that_of_the_role() -> None:
    written = {"process.roles": "controller", "listeners": "CONTROLLER://:9093", SERVERS: "a:1"}
    assert with_listeners(written, "PLAINTEXT://b:2")["listeners"] == "CONTROLLER://b:2"
    written |= {"process.roles": "broker,controller", "listeners": BOTH}
    assert (
        with_listeners(written, "PLAINTEXT://b:2")["listeners"]
        == "PLAINTEXT://b:2,CONTROLLER://:9093"
    )
