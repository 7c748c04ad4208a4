"""Finding a real client's process is cheap, and works with whatever psutil can tell."""

import socket
import subprocess
import sys
from unittest.mock import Mock

import psutil
import pytest

import minikafka as mk
from minikafka.simulator.listening.names import _process_at

from .test_listener import Wire

CLIENT = "import socket, sys; s = socket.create_connection(('127.0.0.1', {})); sys.stdin.read()"
ERRORS = [psutil.AccessDenied(), RuntimeError("a system call failed"), OSError(), ValueError()]


@pytest.fixture(scope="module")
def client():
    """The accepted socket of another process's connection, and that process's possible ids."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        command = [sys.executable, "-c", CLIENT.format(server.getsockname()[1])]
        with subprocess.Popen(command, stdin=subprocess.PIPE) as child, server.accept()[0] as sock:
            launched = psutil.Process(child.pid).children()  # on Windows, a venv has a launcher
            yield sock, {child.pid, *(each.pid for each in launched)}


@pytest.mark.skipif(sys.platform == "darwin", reason="only root can list all connections")
@pytest.mark.parametrize("is_hidden", [False, True])
def test_the_number_of_lookups_does_not_grow_with_the_processes(client, monkeypatch, is_hidden):
    sock, pids = client
    table = psutil.net_connections("tcp")
    if is_hidden:
        table = [each._replace(pid=None) for each in table]
    of_all = Mock(return_value=table)
    of_one = Mock(return_value=[])
    monkeypatch.setattr(psutil, "net_connections", of_all)
    monkeypatch.setattr(psutil.Process, "net_connections", of_one)
    process = _process_at(sock, psutil.pids())
    assert process is None if is_hidden else process.pid in pids
    assert of_all.call_count == 1 and of_one.call_count <= 2


@pytest.mark.parametrize("error", ERRORS, ids=repr)
def test_each_process_is_asked_if_the_system_refuses_to_list_all(client, monkeypatch, error):
    sock, pids = client
    real = psutil.Process.net_connections

    def as_on_macos(process, kind):
        if process.pid not in pids:
            raise error
        return real(process, kind)

    monkeypatch.setattr(psutil, "net_connections", Mock(side_effect=error))
    monkeypatch.setattr(psutil.Process, "net_connections", as_on_macos)
    assert _process_at(sock, []).pid in pids


@pytest.mark.parametrize(
    "broken",
    [
        "Process",
        "Process.is_running",
        "Process.status",
        "Process.net_connections net_connections",
        "Process.net_connections net_connections pids",
    ],
)
def test_no_error_of_psutil_ends_the_listener(monkeypatch, broken):
    sim = mk.Simulator(seed=7)
    sim.broker()
    with sim.listen() as kafka, Wire(kafka.bootstrap_servers, "shop") as first:
        assert first.works()
        with monkeypatch.context() as patch:
            for name in broken.split():
                patch.setattr(f"psutil.{name}", Mock(side_effect=RuntimeError))
            with Wire(kafka.bootstrap_servers, "shop") as second:
                assert second.works()
            assert sim._clients.outside["shop"].program.is_running
    assert kafka.clients == ["shop"]
