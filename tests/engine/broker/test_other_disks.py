"""A broker on stand-ins for the disks of macOS and Windows."""

import os
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from minikafka.engine.disk import system
from minikafka.engine.disk.files import RealFiles
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.create_topics import CreatableTopic, CreateTopicsRequest
from minikafka.wire.messages.delete_topics import DeleteTopicsRequest

from .talk import Conversation, fetch_request, values_of
from .test_alter_configs import TOPIC, alter


def ignore_case(monkeypatch):
    """Make every path find the existing file whose name differs only in case."""

    def full(files, path):
        found = Path(files.root)
        for name in filter(None, path.split("/")):
            names = os.listdir(found) if found.is_dir() else []
            found /= next((each for each in names if each.lower() == name.lower()), name)
        return str(found)

    monkeypatch.setattr(RealFiles, "full", full)


def create(broker, *names):
    request = CreateTopicsRequest([CreatableTopic(name, 1, 1) for name in names])
    return [ErrorCode(each.error_code).name for each in broker.ask(request, 7).topics]


def delete(broker, name):
    assert broker.ask(DeleteTopicsRequest(topic_names=[name]), 5).responses[0].error_code == 0


def read(broker):
    return values_of(broker.ask(fetch_request((0, 0)), 12).responses[0].partitions[0])


def test_names_that_differ_only_in_case_are_refused(tmp_path, monkeypatch):
    ignore_case(monkeypatch)
    broker = Conversation(tmp_path)
    assert create(broker, "t") == ["NONE"]
    for name in "T", "__Cluster_Metadata", "__Consumer_Offsets":
        assert create(broker, name) == ["INVALID_TOPIC_EXCEPTION"]
    assert create(broker, "both", "Both") == ["INVALID_REQUEST"] * 2
    delete(broker, "t")
    assert create(broker, "T") == ["NONE"]
    broker.start()
    assert list(broker.broker.replicas.logs.logs) == [("T", 0)]


def test_a_broker_starts_although_such_names_are_stored(tmp_path, monkeypatch):
    broker = Conversation(tmp_path)
    if broker.files.exists("META.properties"):
        pytest.skip("this disk cannot store both names")
    assert create(broker, "t", "T") == ["NONE", "NONE"]  # as in Kafka on Linux
    broker.produce(b"tea")
    broker.stop()
    broker.files.remove("T-0")
    ignore_case(monkeypatch)
    broker.start()
    assert [each["directory"] for each in broker.happened("log_not_created")] == ["T-0"]
    delete(broker, "T")
    broker.pass_time(120_000)
    assert read(broker) == [b"tea"]


def test_windows_refuses_the_names_of_devices(broker, monkeypatch):
    monkeypatch.setattr(system, "IS_WINDOWS", True)
    assert create(broker, "aux.x", "COM1.log") == ["INVALID_TOPIC_EXCEPTION"] * 2
    assert create(broker, "con", "auxiliary.x") == ["NONE"] * 2  # the directory is con-0


@pytest.mark.skipif(sys.platform != "linux", reason="the stand-in reads /proc")
def test_no_open_file_is_renamed_or_removed_on_windows(tmp_path, monkeypatch):
    changed = []

    def refusing(change):
        def checked(*paths):
            for number in os.listdir("/proc/self/fd"):
                with suppress(FileNotFoundError):
                    opened = Path(os.readlink(f"/proc/self/fd/{number}"))
                    if any(map(opened.is_relative_to, paths)):
                        raise PermissionError(f"{opened} is open")
            changed.append(paths[-1].rpartition(".")[2][-6:])
            change(*paths)

        return checked

    monkeypatch.setattr(system, "IS_WINDOWS", True)
    monkeypatch.setattr("minikafka.engine.disk.files.read_at", system.seek_and_read)
    monkeypatch.setattr("minikafka.engine.disk.files.write_at", system.seek_and_write)
    monkeypatch.setattr(os, "replace", refusing(os.replace))
    monkeypatch.setattr(os, "unlink", refusing(os.unlink))
    broker = Conversation(tmp_path)
    broker.create(segment_ms=1_000)
    for value in b"a\n", b"b\r\n", b"\x1a":
        broker.produce(value)
        broker.pass_time(2_000)
    unsent = broker.broker.replicas.logs["t", 0].segments[0].slice(0, 50)
    assert read(broker)[0] == b"a\n"
    alter(broker, TOPIC, "t", retention_ms=1)
    broker.pass_time(400_000)
    delete(broker, "t")
    broker.pass_time(120_000)
    broker.files.in_background(lambda: None).result()
    assert {"eleted", "delete"} <= set(changed)
    assert len(unsent) == 50 and not list(tmp_path.glob("t-*"))
