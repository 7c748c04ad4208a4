"""A script never hangs in silence, and never leaves the simulator."""

import asyncio
import os
import socket
import sys
import time
from _thread import allocate_lock
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

import minikafka as mk
from minikafka.simulator.programs.aio import watchdog
from minikafka.simulator.programs.aio.state import NotSimulated

from . import test_script
from .test_script import notes_of

run = test_script.run


@pytest.fixture
def impatient(monkeypatch):
    """The watchdog is ten times as fast, and writes where `capfd` reads."""
    monkeypatch.setattr(watchdog, "TICK_S", 0.1)
    monkeypatch.setattr(watchdog, "BLOCKED_TICKS", 3)
    monkeypatch.setattr("minikafka.pytest_plugin.stderr_fd", 2, raising=False)


def really_sleep(seconds):
    lock = allocate_lock()
    lock.acquire()
    lock.acquire(timeout=seconds)


WAITS = {
    "pipe": ("pipe = os.pipe()", "os.read(pipe[0], 1)", ";"),
    "input": ("sys.stdin = open(os.pipe()[0])", "input()", ";"),
    "lock": ("lock = _thread.allocate_lock(); lock.acquire()", "lock.acquire()", ";"),
    "queue": ("", "multiprocessing.SimpleQueue().get()", " (in multiprocessing)"),
    "selector": ("", "selectors.DefaultSelector().select()", " (in selectors)"),
    "polling": ("it = selectors.DefaultSelector()", "while True: it.select(0.07)", " (in sel"),
    "flock": (
        "fcntl.flock(held := open(__file__), fcntl.LOCK_EX)",
        "fcntl.flock(open(__file__), fcntl.LOCK_EX)",
        ";",
    ),
    "sqlite": (
        "held = sqlite3.connect(__file__ + '.db').execute('BEGIN IMMEDIATE')",
        "sqlite3.connect(__file__ + '.db', timeout=60).execute('BEGIN IMMEDIATE')",
        ";",
    ),
}


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.real_time
@pytest.mark.parametrize("catch", ["except KeyError", "except Exception", "except"])
@pytest.mark.parametrize("name", WAITS)
def test_a_real_wait_ends_in_an_error_with_its_line(run, impatient, tmp_path, name, catch):
    before, wait, library = WAITS[name]
    process = run(f"""
    import _thread, fcntl, multiprocessing, os, selectors, sqlite3
    {before}
    while True:
        try:
            {wait}
        {catch}:
            pass
    """)
    assert isinstance(process.error, NotSimulated)
    assert f"line 7 of {tmp_path / 'service.py'}{library}" in str(process.error)


def error_of(main):
    sim = mk.Simulator(seed=7)
    sim.broker()
    process = sim.process(mk.asyncio_program(main))
    sim.run(100)
    assert isinstance(process.error, NotSimulated)
    return str(process.error)


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.real_time
def test_an_asyncio_program_cannot_wait_either(impatient):
    async def main(servers):
        while True:
            try:
                really_sleep(60)
            except Exception:
                continue

    assert __file__ in error_of(main)


@pytest.mark.real_time
def test_computing_gets_one_message_and_no_error(run, impatient, monkeypatch, capfd):
    monkeypatch.setattr(watchdog, "LONG_TICKS", 4)
    notes_of(run("end = time.process_time() + 2\nwhile time.process_time() < end: pass"))
    (message,) = capfd.readouterr().err.splitlines()
    assert "has stopped the simulator's clock for 0.4 s, at line 3 of" in message


@pytest.mark.real_time
def test_a_script_may_wait_for_a_real_thread_that_computes(run, impatient):
    def compute():
        end = time.process_time() + 2
        while time.process_time() < end:
            pass
        lock.release()

    lock = allocate_lock()
    lock.acquire()
    with ThreadPoolExecutor() as pool:
        pool.submit(compute)
        notes_of(run("import lock; lock.acquire()", modules={"lock": lock}))


@pytest.mark.real_time
def test_a_library_may_wait_while_it_is_imported(run, impatient, tmp_path, monkeypatch):
    (folder := tmp_path / "site-packages").mkdir()
    (folder / "sluggish.py").write_text("import select; select.poll().poll(1500)")
    monkeypatch.syspath_prepend(folder)
    notes_of(run("import sluggish"))


@pytest.mark.real_time
def test_a_debugger_may_wait(run, impatient):
    reader, writer = os.pipe()
    text = "import pdb, keys; pdb.Pdb(stdin=keys, stdout=sys.stdout).set_trace()\nnotes.add(1)"
    with ThreadPoolExecutor() as pool, open(reader) as keys, open(writer, "wb", 0) as keyboard:
        pool.submit(lambda: really_sleep(2) or keyboard.write(b"continue\n"))
        assert notes_of(run(text, modules={"keys": SimpleNamespace(readline=keys.readline)})) == [1]


@pytest.mark.real_time
def test_a_wait_outside_of_the_main_thread_gets_a_message(run, impatient, capfd):
    with ThreadPoolExecutor() as pool:
        notes_of(pool.submit(run, "import select; select.poll().poll(3000)").result())
    assert "operating system, as it does at line 2 of" in capfd.readouterr().err


@pytest.mark.real_time
@pytest.mark.parametrize(
    "start",
    [
        "uvloop.run(main())",
        "uvloop.install(); asyncio.run(main())",
        "asyncio.set_event_loop_policy(uvloop.EventLoopPolicy()); asyncio.run(main())",
        "uvloop.EventLoopPolicy().new_event_loop().run_until_complete(main())",
        "uvloop.new_event_loop().run_until_complete(main())",
        "uvloop.Loop().run_until_complete(main())",
        "asyncio.Runner(loop_factory=uvloop.new_event_loop).run(main())",
    ],
)
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_uvloop_is_simulated(run, start):
    text = f"""
    import aiokafka, asyncio, uvloop

    async def main():
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=sys.argv[1]) as producer:
            notes.add((await producer.send_and_wait("orders", b"tea")).offset)

    {start}
    """
    policy = asyncio.get_event_loop_policy()
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
        assert notes_of(run(text, 2_000, address, address=address)) == [0]
        server.setblocking(False)
        with pytest.raises(BlockingIOError):  # nobody has connected to the real port
            server.accept()
    assert asyncio.get_event_loop_policy() is policy


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.real_time
def test_a_real_uvloop_is_refused_and_works_afterwards(run, monkeypatch):
    import uvloop

    async def main(servers):
        uvloop.new_event_loop()

    assert "uvloop" in error_of(main)
    kept = SimpleNamespace(Loop=uvloop.Loop)
    assert "uvloop" in str(run("import kept; kept.Loop()", modules={"kept": kept}).error)
    assert uvloop.run(asyncio.sleep(0, "tea")) == "tea"
    monkeypatch.delitem(sys.modules, "uvloop")
    monkeypatch.delitem(sys.modules, "uvloop.loop")
    assert "real loop of uvloop" in str(run("import uvloop").error)


@pytest.mark.real_time
def test_many_short_waits_get_a_message(run, impatient, capfd):
    run("import select\nwhile True: select.poll().poll(150); time.sleep(1)", 40_000)
    assert "keeps waiting in real time" in capfd.readouterr().err
