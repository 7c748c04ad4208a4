"""A simulated service reaches a real database server only if its test allows that."""

import socket

import psycopg
import pytest
from psycopg import connect

import minikafka as mk

from .test_script import run  # noqa: F401

# ruff: noqa: F811

pytestmark = pytest.mark.real_time


@pytest.fixture
def server():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setblocking(False)
        yield listener


def url_of(server):
    return f"postgresql://billing@127.0.0.1:{server.getsockname()[1]}/shop?connect_timeout=2"


def assert_refused(process, server):
    assert "cannot connect to a real database with psycopg" in str(process.error)
    with pytest.raises(BlockingIOError):
        server.accept()


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    "text",
    [
        "import psycopg; psycopg.connect(URL)",
        "from psycopg import connect\ntry: connect(URL)\nexcept Exception: pass",
        "import importlib; importlib.import_module('psycopg').Connection.connect(URL)",
        "import asyncio, psycopg; asyncio.run(psycopg.AsyncConnection.connect(URL))",
        "import sqlalchemy; sqlalchemy.create_engine(URL.replace(':', '+psycopg:', 1)).connect()",
    ],
)
def test_a_script_cannot_connect(run, server, text):
    assert_refused(run(f"URL = {url_of(server)!r}\n{text}", 1_000), server)
    assert psycopg.connect is connect


@pytest.mark.usefixtures("expected_failures")
def test_an_asyncio_program_cannot_connect(server):
    async def main(servers):
        connect(url_of(server))

    sim = mk.Simulator()
    sim.broker()
    process = sim.process(mk.asyncio_program(main))
    sim.run(1_000)
    assert_refused(process, server)


@pytest.mark.usefixtures("expected_failures")
def test_the_real_driver_in_modules_is_allowed(run, server):
    url = url_of(server).replace("127.0.0.1", "localhost")
    server.close()
    process = run(f"import psycopg; psycopg.connect({url!r})", 1_000, modules={"psycopg": psycopg})
    assert isinstance(process.error, psycopg.OperationalError)
