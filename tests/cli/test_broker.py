"""`minikafka broker` with a Kafka properties file: log output and option precedence."""

from __future__ import annotations

import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import click
import pytest

from minikafka.cli.broker import broker as command
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.launch import serve

FILE = """
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=INSIDE://127.0.0.1:0,OUTSIDE://127.0.0.2:0,CONTROLLER://:9093
advertised.listeners=INSIDE://:0,OUTSIDE://127.0.0.2:0,CONTROLLER://localhost:9093
inter.broker.listener.name=INSIDE
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT
log.dirs=/nowhere/a,/nowhere/b
"""


class Started:
    """A broker started with these options, its first line of output, and its log after it exits."""

    def __init__(self, *options: str) -> None:
        self.process = subprocess.Popen(
            [sys.executable, "-m", "minikafka", "broker", *options],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        assert self.process.stdout is not None
        self.line = self.process.stdout.readline()

    def end(self) -> list[str]:
        self.process.send_signal(signal.SIGTERM)
        return self.process.communicate(timeout=60)[1].splitlines()


def test_every_listener_of_a_file_is_served(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text(FILE)
    broker = Started("--config", str(file), "--data", str(tmp_path / "data"))
    places = broker.line.partition(" ready at ")[2].partition(", data in ")[0].split(", ")
    assert [place.partition(":")[0] for place in places] == ["127.0.0.1", "127.0.0.2"]
    with Admin(places[1]) as admin:
        admin.create_topics([NewTopic("t")])
        assert [*admin.list_topics()] == ["t"]
    (told,) = (line for line in broker.end() if "without_effect" in line)
    assert told.endswith(
        'settings="process.roles, controller.quorum.voters, inter.broker.listener.name, '
        'controller.listener.names"'
    )


def test_set_adds_a_listener_that_advertises_its_own_address(tmp_path: Path) -> None:
    settings = [
        "listeners=PLAINTEXT://127.0.0.1:0,CONTAINERS://127.0.0.1:0",
        "advertised.listeners=PLAINTEXT://127.0.0.1:0,CONTAINERS://localhost:0",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTAINERS:PLAINTEXT",
    ]
    broker = Started("--data", str(tmp_path), *(f"--set={each}" for each in settings))
    try:
        places = broker.line.partition(" ready at ")[2].partition(", data in ")[0].split(", ")
        for place, host in zip(places, ["127.0.0.1", "localhost"], strict=True):
            with Admin(place) as admin:
                (address,) = admin.describe_cluster().brokers.values()
                assert address == place.replace("127.0.0.1", host)
                admin.create_topics([NewTopic(host)])  # at the advertised address
    finally:
        broker.end()


def test_set_listeners_warns_that_the_files_advertised_address_stays(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text("advertised.listeners=PLAINTEXT://127.0.0.1:1")
    options = ["--set", "listeners=PLAINTEXT://127.0.0.1:0", "--data", str(tmp_path / "data")]
    (warning,) = Started("--config", str(file), *options, "--log-level", "ERROR").end()
    assert "keeps advertised.listeners = PLAINTEXT://127.0.0.1:1" in warning


def test_a_repeated_listen_opens_every_address(tmp_path: Path) -> None:
    options = ["--listen", "localhost:0", "--listen", "127.0.0.1:0", "--data", str(tmp_path)]
    broker = Started(*options, "--log-level", "ERROR")
    try:
        places = broker.line.partition(" ready at ")[2].partition(", data in ")[0].split(", ")
        assert len(set(places)) == 2
        for place in places:
            with Admin(place) as admin:
                (address,) = admin.describe_cluster().brokers.values()
                assert address.rpartition(":")[2] == place.rpartition(":")[2]
    finally:
        assert broker.end() == []


def test_an_option_is_stronger_than_the_file(tmp_path: Path) -> None:
    file = tmp_path / "server.properties"
    file.write_text(FILE)
    options = ["--listen", "127.0.0.1:0", "--data", str(tmp_path / "data"), "--node-id", "5"]
    broker = Started("--config", str(file), *options, "--log-level", "ERROR")
    assert broker.line.startswith("minikafka broker 5 ready at 127.0.0.1:")
    with Admin(broker.line.split()[5].rstrip(",")) as admin:  # goes on at the advertised address
        admin.create_topics([NewTopic("t")])
    assert broker.end() == []


def test_without_a_directory_a_file_means_kafkas_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    started: list[Any] = []
    monkeypatch.setattr(serve, "run_broker", lambda config, *rest: started.append(config))
    file = tmp_path / "server.properties"
    file.write_text("num.partitions=3")
    monkeypatch.setattr("minikafka.engine.runtime.journal.show_on_stderr", lambda form: None)
    command.main(["--config", str(file)], standalone_mode=False)
    assert started[0].log_dirs == ("/tmp/kafka-logs",)
    with pytest.raises(click.UsageError, match="--data DIR"):
        command.main([], standalone_mode=False)
