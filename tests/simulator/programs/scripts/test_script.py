"""What a script finds in the simulator, and what it leaves behind."""

import asyncio
import atexit
import gc
import logging
import os
import queue
import signal
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import urllib.request
import warnings
import weakref
from contextlib import suppress
from textwrap import dedent
from types import SimpleNamespace

import pytest

import minikafka as mk
from minikafka.simulator.programs.aio.state import NotSimulated
from minikafka.simulator.programs.process import closing_programs
from minikafka.simulator.programs.scripts import clients


@pytest.fixture
def run(tmp_path):
    """Plays a script, which can call `notes.add`. Returns its process, with the `notes`."""

    def started(text, ms=10_000, *arguments, **options):
        path, notes = tmp_path / "service.py", []
        path.write_text(f"import notes, sys, threading, time\n{dedent(text)}", encoding="utf-8")
        sim = mk.Simulator(seed=7)
        sim.broker(group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1)
        modules = {"notes": SimpleNamespace(add=notes.append), **options.pop("modules", {})}
        process = sim.process(mk.script(path, *arguments, modules=modules, **options))
        process.notes, process.sim = notes, sim
        sim.run(ms)
        return process

    with closing_programs():
        yield started


def notes_of(process):
    assert process.state == "ended", process.error
    return process.notes


def test_it_runs_as_main_with_arguments_and_variables(run):
    text = """
    import os
    if __name__ == "__main__":
        notes.add((sys.argv[1:], os.environ["TOPIC"], os.getenv("TOPIC"), __file__[-10:]))
    """
    process = run(text, 10, "a", "주문", env={"TOPIC": "orders"})
    assert notes_of(process) == [(["a", "주문"], "orders", "orders", "service.py")]


def test_the_environment_behaves_as_in_a_real_process(run, tmp_path):
    text = """
    import os
    from os import environ
    def outcome(code):
        try:
            return repr(eval(code))
        except Exception as error:
            return repr(error)
    results = [*map(outcome, sys.argv[1:])]
    """
    calls = [
        "environ.update(PORT=8080)",
        "environ.update({8080: 'a'})",
        "environ.get(1)",
        "environ.update({'A=B': 'a'})",
        "environ.update(A=chr(0))",
        "environ.pop('MISSING')",
        "environ.update(Mixed='a'), time.sleep(0.001), os.getenv('MIXED'), os.getenv('Mixed')",
        "os.getenvb(b'TOPIC'), os.environb.update({b'RAW': b'a'}), environ['RAW']",
        "type(environ), type(environ.copy()), (environ | {'A': 'a'})['TOPIC']",
    ]
    real = [sys.executable, "-c", f"import sys, time{dedent(text)}print(results)", *calls]
    expected = subprocess.check_output(real, env=os.environ | {"TOPIC": "orders"}, text=True)
    process = run(f"{text}notes.add(results)", 10, *calls, env={"TOPIC": "orders"})
    assert repr(*notes_of(process)) == expected.strip()


@pytest.mark.parametrize("is_a_dict", [False, True])
def test_a_scripts_variables_are_its_own_between_its_turns(run, monkeypatch, is_a_dict):
    monkeypatch.setenv("KEPT", "test")
    monkeypatch.setenv("CHANGED", "test")
    if is_a_dict:
        monkeypatch.setattr(os, "environ", {**os.environ})
    text = """
    import os
    del os.environ["KEPT"]
    os.environ.update(CHANGED="script", ADDED="script")
    time.sleep(1)
    notes.add([*map(os.getenv, ["KEPT", "CHANGED", "ADDED", "GIVEN"])])
    """
    before = {**os.environ}
    process = run(text, 500, env={"GIVEN": "story"})
    assert os.environ == before
    process.sim.run(1_000)
    assert os.environ == before
    assert notes_of(process) == [[None, "script", "script", "story"]]


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no time.tzset")
def test_a_scripts_time_zone_is_its_own(run):
    text = """
    import os
    os.environ["TZ"] = "ABC-7"
    time.tzset()
    time.sleep(1)
    notes.add(time.localtime(0).tm_hour)
    """
    before = time.tzname, time.localtime(0)
    assert notes_of(run(text)) == [7]
    assert notes_of(run("notes.add(time.localtime(0).tm_hour)", env={"TZ": "ABC-5"})) == [5]
    assert (time.tzname, time.localtime(0)) == before


def test_atexit_takes_any_keyword_and_unregisters_what_it_has_got(run):
    text = """
    import atexit, functools
    removed, kept = (functools.partial(notes.add, each) for each in ("removed", "kept"))
    for each in removed, kept, removed:
        atexit.register(each)
    atexit.register(lambda **named: notes.add(named), call=1, self=2)
    atexit.unregister(removed)
    atexit.unregister(notes.add)
    """
    assert notes_of(run(text)) == [{"call": 1, "self": 2}, "kept"]


def test_threads_queues_locks_and_timers_use_virtual_time(run):
    text = """
    import queue
    from time import sleep
    began, work, lock, local = time.time(), queue.Queue(1), threading.Lock(), threading.local()
    now = lambda: round(time.time() - began, 1)

    def worker():
        local.name = threading.current_thread().name
        while (item := work.get()) is not None:
            with lock:
                sleep(1)
                notes.add((item, now(), local.name))

    workers = [threading.Thread(target=worker, name=name) for name in "ab"]
    for each in workers:
        each.start()
    for item in 1, 2, None, None:
        work.put(item)
    for each in workers:
        each.join()
    assert not threading.Event().wait(2) and not threading.Semaphore(0).acquire(timeout=1)
    try:
        queue.SimpleQueue().get(timeout=1)
    except queue.Empty:
        threading.Timer(1, lambda: notes.add(now())).start()
    """
    assert notes_of(run(text)) == [(1, 1.0, "a"), (2, 2.0, "b"), 7.0]


def test_a_thread_that_takes_a_lock_again_lets_a_waiting_one_go_first(run):
    """The heartbeats of kafka-python 2 depend on this."""
    text = """
    lock = threading.Lock()

    def work(name):
        for _ in range(2):
            with lock:
                notes.add(name)
                time.sleep(1)

    threading.Thread(target=work, args="b").start()
    work("a")
    """
    assert notes_of(run(text)) == ["a", "b", "a", "b"]


def test_the_exit_waits_for_threads_and_executors_but_not_for_daemons(run):
    text = """
    import atexit
    from concurrent.futures import ThreadPoolExecutor
    atexit.register(notes.add, "exit")
    threading.Thread(target=lambda: time.sleep(9) or notes.add("daemon"), daemon=True).start()
    pool = ThreadPoolExecutor(2)
    pool.submit(lambda: time.sleep(2) or notes.add("pool"))
    sys.exit(0)
    """
    assert notes_of(run(text)) == ["pool", "exit"]


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    ("last", "kind"), [("sys.exit(3)", SystemExit), ("1 / 0", ArithmeticError)]
)
def test_an_error_ends_the_process(run, last, kind):
    process = run(last)
    assert process.state == "failed" and isinstance(process.error, kind)


@pytest.mark.slow
@pytest.mark.parametrize(
    "last",
    [
        "asyncio.run(main())",
        "asyncio.get_event_loop().run_until_complete(main())",
        "loop = asyncio.new_event_loop(); asyncio.set_event_loop(loop)\n"
        "    asyncio.ensure_future(main()).add_done_callback(lambda _: loop.stop())\n"
        "    loop.run_forever()",
    ],
)
def test_asyncio_with_aiokafka_and_blocking_work(run, last):
    text = f"""
    import asyncio
    from aiokafka import AIOKafkaProducer

    async def main():
        began = time.monotonic()
        tick = asyncio.create_task(asyncio.sleep(0.5))
        tick.add_done_callback(lambda _: notes.add("tick"))
        time.sleep(1)  # it blocks the other task too
        notes.add("blocked")
        await asyncio.gather(*(asyncio.to_thread(time.sleep, 2) for _ in range(3)))
        notes.add(round(time.monotonic() - began))
        async with AIOKafkaProducer(bootstrap_servers="localhost:9092") as producer:
            notes.add((await producer.send_and_wait("orders", b"tea")).offset)

    {last}
    """
    assert notes_of(run(text)) == ["blocked", "tick", 3, 0]


@pytest.mark.slow
def test_aiosqlite_works(run):
    text = """
    import asyncio, aiosqlite

    async def main():
        async with aiosqlite.connect(":memory:") as db:
            notes.add(await (await db.execute("SELECT 6 * 7")).fetchone())

    asyncio.run(main())
    """
    assert notes_of(run(text)) == [(42,)]


@pytest.mark.slow
def test_the_three_clients_of_kafka_python_work(run):
    text = """
    from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
    from kafka.admin import NewTopic
    admin = KafkaAdminClient(bootstrap_servers="kafka:29092")
    admin.create_topics([NewTopic("orders", 2, 1)])
    producer = KafkaProducer(bootstrap_servers="kafka:29092")
    notes.add(producer.send("orders", b"tea", partition=1).get(5).partition)
    consumer = KafkaConsumer(
        "orders", bootstrap_servers=["kafka:29092"], group_id="g", auto_offset_reset="earliest"
    )
    notes.add(next(consumer).value)
    consumer.close()
    """
    assert notes_of(run(text, address="kafka:29092")) == [1, b"tea"]


@pytest.mark.slow
def test_a_restart_begins_afresh_and_keeps_the_stand_ins(run, tmp_path, monkeypatch):
    (tmp_path / "shelf").mkdir()
    (tmp_path / "shelf/state.py").write_text("seen = []")
    monkeypatch.syspath_prepend(tmp_path)
    from shelf import state

    state.seen.append("the test's")
    text = """
    from shelf.state import seen
    seen.append("mine")
    notes.add([*seen])
    try:
        time.sleep(60)
    finally:
        notes.add("finally")
    """
    process = run(text)
    process.kill()
    process.restart()
    process.sim.run(10)
    assert process.notes == [["mine"], ["mine"]] and state.seen == ["the test's"]
    assert process._killed_at == [(7, "time.sleep(60)")]
    assert sys.modules.pop("shelf.state") is state and sys.modules.pop("shelf")


@pytest.mark.slow
def test_a_kill_ends_a_transaction_and_drops_a_files_buffer(run, tmp_path):
    text = """
    import sqlite3
    db, file = sqlite3.connect(sys.argv[1] + "/db"), open(sys.argv[1] + "/text", "a")
    db.execute("CREATE TABLE IF NOT EXISTS bills (id)")
    db.execute("INSERT INTO bills VALUES (1)")
    file.write("tea")
    time.sleep(60)
    """
    run(text, 10, str(tmp_path)).kill()
    db = sqlite3.connect(tmp_path / "db", timeout=0)
    assert db.execute("DELETE FROM bills").rowcount == 0 and not (tmp_path / "text").read_text()
    db.close()


OPENS = {
    "text": "file = open(path, 'a'); file.write('tea')",
    "bytes": "file = pathlib.Path(path).open('ab'); file.write(b'tea')",
    "descriptor": "file = open(os.open(path, os.O_WRONLY | os.O_CREAT), 'w'); file.write('tea')",
}


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.slow
@pytest.mark.parametrize("opens", OPENS)
@pytest.mark.parametrize(
    ("last", "text"),
    [("pass", "tea"), ("1 / 0", "tea"), ("os._exit(0)", ""), ("with file: time.sleep(60)", "")],
)
def test_an_exit_flushes_a_file_and_a_kill_never_does(run, tmp_path, opens, last, text):
    source = f"import os, pathlib; path = sys.argv[1]\n{OPENS[opens]}\nnotes.add(file)\n{last}"
    with closing_programs():
        process = run(source, 10, str(tmp_path / "out"))
        if process.alive:
            process.kill()
        assert process.notes.pop().closed and (tmp_path / "out").read_text() == text
    gc.collect()
    assert (tmp_path / "out").read_text() == text


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no flock")
@pytest.mark.parametrize("file", ["open(sys.argv[1], 'w')", "os.open(sys.argv[1], os.O_CREAT)"])
def test_a_kill_ends_a_files_lock(run, tmp_path, file):
    text = f"""
    import fcntl, os
    fcntl.flock(lock := {file}, fcntl.LOCK_EX | fcntl.LOCK_NB)
    notes.add("locked")
    time.sleep(60)
    """
    process = run(text, 10, str(tmp_path / "lock"))
    process.kill()
    process.restart()
    process.sim.run(10)
    assert process.notes == ["locked", "locked"]


def test_a_stand_ins_file_survives_a_kill(run, tmp_path):
    files = []
    ledger = SimpleNamespace(connect=lambda: files.append((tmp_path / "out").open("w")))
    run("import ledger; ledger.connect(); time.sleep(60)", 10, modules={"ledger": ledger}).kill()
    with files[0] as file:
        assert file.write("tea") == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    "store",
    [
        "db.execute(INSERT); db.commit()",
        "with db: db.cursor().execute(INSERT)",
        "db.isolation_level = None; db.cursor().execute(INSERT)",
        "db.executescript(INSERT)",
    ],
)
def test_a_kill_strikes_before_and_after_sqlite_stores_a_row(run, tmp_path, store):
    text = f"""
    import sqlite3
    db, INSERT = sqlite3.connect(sys.argv[1]), "INSERT INTO bills VALUES (1)"
    db.executescript("PRAGMA synchronous = OFF; CREATE TABLE bills (id)")
    time.sleep(1)
    notes.add("before")
    {store}
    notes.add("after")
    """
    outcomes = set()
    for step in range(3, 6):  # step 2 is the first note
        process = run(text, 500, path := str(tmp_path / f"{step}.db"))
        process.kill_at_step(step)
        process.sim.run(1_000)
        db = sqlite3.connect(path, timeout=0)
        outcomes.add((process.notes[-1], db.execute("DELETE FROM bills").rowcount))
        db.close()
    assert {("before", 0), ("before", 1)} <= outcomes


def test_a_kill_strikes_between_two_files(run, tmp_path):
    text = """
    time.sleep(1)
    for name in "ab":
        with open(f"{sys.argv[1]}/{name}", "w") as file:
            file.write("tea")
    """
    process = run(text, 500, str(tmp_path))
    process.kill_at_step(3)
    process.sim.run(1_000)
    assert [(tmp_path / name).read_text() for name in "ab"] == ["tea", ""]


@pytest.mark.slow
def test_a_kill_strikes_at_each_blocking_call_of_any_thread(run):
    text = """
    def work():
        notes.add("a")
        time.sleep(1)
        notes.add("b")
        time.sleep(1)
        notes.add("c")

    time.sleep(1)
    threading.Thread(target=work).start()
    """
    outcomes = []
    for step in range(2, 8):
        process = run(text, 500)
        process.kill_at_step(step)
        process.sim.run(5_000)
        outcomes.append(("".join(process.notes), process._killed_at[0].number))
    assert outcomes == [("", 4), ("a", 5), ("a", 5), ("a", 6), ("ab", 7), ("ab", 7)]


@pytest.mark.slow
def test_a_loop_that_only_takes_locks_sees_the_clock_move(run):
    """kafka-python 3.0 spins like this if it wakes exactly at the time for a retry."""
    text = """
    lock, began = threading.RLock(), time.monotonic()
    while time.monotonic() <= began:
        with lock:
            pass
    notes.add("later")
    """
    assert notes_of(run(text)) == ["later"]


def test_a_reentrant_lock_has_the_methods_of_a_real_one(run):
    """A module that a script imports first keeps such a lock, also after the run."""
    text = """
    import _thread
    lock = threading.RLock()
    notes.add([name for name in dir(_thread.RLock) if not hasattr(lock, name)])
    with lock, lock:
        notes.add(lock._recursion_count())
    notes.add(lock._recursion_count())
    """
    assert notes_of(run(text)) == [[], 2, 0]


@pytest.mark.slow
def test_a_busy_loop_and_a_bare_except_do_not_hang(run):
    text = """
    while True:
        try:
            time.sleep(0)
        except:
            pass
    """
    assert run(text, 2_000).state == "running"


@pytest.mark.slow
@pytest.mark.parametrize("handler", ["except:", "except BaseException:", "except Exception:"])
def test_a_thread_that_retries_does_nothing_after_the_exit(run, capsys, handler):
    text = f"""
    from kafka import KafkaConsumer

    def read():
        consumer = KafkaConsumer("orders", group_id="billing")
        while True:
            try:
                try:
                    while True:
                        consumer.poll(1_000)
                finally:
                    consumer.close()
            {handler}
                notes.add("error")
                assert len(notes.add.__self__) < 1_000

    threading.Thread(target=read, daemon=True).start()
    time.sleep(2)
    """
    assert notes_of(run(text)) == [] and "Traceback" not in capsys.readouterr().err


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.real_time
@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("socket.create_connection(('127.0.0.1', port))", "use the real network"),
        ("KafkaProducer(bootstrap_servers=f'127.0.0.1:{port}')", "give mk.script address='127"),
        ("socket.create_server(('127.0.0.1', 0))", "start a server"),
        ("import http.server as h; h.HTTPServer(('127.0.0.1', 0), None)", "start a server"),
        ("import multiprocessing as m; m.get_context('spawn').Process().start()", "a subprocess"),
        ("KafkaProducer(security_protocol='SSL')", "cannot use TLS"),
        ("from confluent_kafka import Consumer; Consumer({})", "docs/test-your-service.md"),
    ],
)
def test_nothing_reaches_a_real_socket(run, line, words):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        head = "import socket\nfrom kafka import KafkaProducer\nport = int(sys.argv[1])\n"
        process = run(head + line, 5_000, str(server.getsockname()[1]))
        assert isinstance(process.error, NotSimulated) and words in str(process.error)
        with pytest.raises(BlockingIOError):
            server.accept()


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(("status", "state"), [(0, "ended"), (3, "failed")])
def test_os_exit_ends_only_the_script_and_runs_no_more_of_it(run, status, state):
    text = f"""
    import atexit, os
    atexit.register(notes.add, "atexit")
    threading.Timer(1, os._exit, [{status}]).start()
    try:
        time.sleep(2)
        notes.add("later")
    finally:
        notes.add("finally")
    """
    process = run(text)
    assert (process.state, process.notes) == (state, [])


@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no signal.pause")
def test_other_threads_run_during_signal_pause(run):
    process = run("import signal; threading.Timer(1, notes.add, 'a').start(); signal.pause()")
    assert (process.state, process.notes) == ("running", ["a"])


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "from multiprocessing.pool import ThreadPool; ThreadPool(processes=2)",
        "import multiprocessing; multiprocessing.Event().wait(0.01)",
        "import _thread; _thread.start_new_thread(int, ())",
        "import _thread; _thread.interrupt_main()",
    ],
)
def test_what_needs_a_real_thread_is_refused(run, line):
    error = run(line, 10).error
    assert isinstance(error, NotSimulated) and "threading" in str(error)


@pytest.mark.skipif(sys.platform == "win32", reason="its select needs a socket")
def test_select_waits_in_virtual_time(run):
    text = "import select; notes.add([select.select([], [], [], 5), round(time.monotonic())])"
    assert notes_of(run(text)) == [[([], [], []), 5]]


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    ("handler", "state"), [("signal.SIG_DFL", "failed"), ("lambda *_: sys.exit(0)", "ended")]
)
def test_a_signal_from_a_thread_ends_the_whole_script(run, handler, state):
    text = f"""
    import os, signal
    signal.signal(signal.SIGTERM, {handler})
    threading.Timer(1, os.kill, [os.getpid(), signal.SIGTERM]).start()
    time.sleep(2)
    notes.add("later")
    """
    process = run(text)
    assert (process.state, process.notes) == (state, [])


def test_a_thread_has_an_ident_and_can_outlive_the_main_thread(run):
    text = """
    def work():
        threading.main_thread().join()
        notes.add([threading.main_thread().is_alive(), thread.ident == threading.get_ident()])

    thread = threading.Thread(target=work)
    thread.start()
    """
    assert notes_of(run(text)) == [[False, True]]


@pytest.mark.slow
def test_it_keeps_its_own_logging_streams_and_defaults(run, tmp_path):
    text = """
    import io, logging.config, socket, warnings
    logging.config.dictConfig({"version": 1})
    kafka = logging.getLogger("kafka")
    kafka.setLevel(49)
    kafka.addHandler(logging.NullHandler())
    logging.disable()
    socket.setdefaulttimeout(3)
    warnings.filterwarnings("ignore", "mine")
    sys.stdout = io.StringIO()
    time.sleep(1)
    print("tea")
    notes.add([kafka.level, socket.getdefaulttimeout(), sys.stdout.getvalue()])
    """
    mine, kafka = logging.getLogger(__name__), logging.getLogger("kafka")
    handler = logging.FileHandler(tmp_path / "log")

    def state():
        found = [mine.isEnabledFor(logging.ERROR), kafka.level, [*kafka.handlers], handler.stream]
        return [*found, socket.getdefaulttimeout(), [*warnings.filters], sys.stdout]

    run("", 10)  # it imports the libraries
    before = state()
    process = run(text, 500)
    assert state() == before
    process.sim.run(1_000)
    assert notes_of(process) == [[49, 3, "tea\n"]] and state() == before
    handler.close()


def test_it_keeps_its_own_working_directory(run, tmp_path):
    text = "import os; os.chdir(sys.argv[1]); time.sleep(1); notes.add(os.getcwd())"
    assert notes_of(run(text, 2_000, str(tmp_path))) == [str(tmp_path)] != [os.getcwd()]


@pytest.mark.slow
def test_it_may_check_kafkas_port_and_call_localhost_by_its_number(run):
    text = """
    import socket
    from kafka import KafkaProducer
    with socket.create_connection(("localhost", 9092), timeout=5):
        producer = KafkaProducer(bootstrap_servers="127.0.0.1:9092")
    notes.add(producer.send("orders", b"tea").get(5).offset)
    """
    assert notes_of(run(text)) == [0]


@pytest.mark.parametrize("name", ["urllib.request", "absent.cloud.storage", "shop.database"])
def test_a_stand_in_may_be_part_of_a_package(run, tmp_path, name):
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop/__init__.py").touch()
    real, stand_in = urllib.request, SimpleNamespace()
    package, _, part = name.rpartition(".")
    text = f"import {name}; from {package} import {part}; notes.add([{name}, {part}])"
    assert notes_of(run(text, 10, modules={name: stand_in})) == [[stand_in, stand_in]]
    assert urllib.request is real and not {"absent", "absent.cloud", "shop"} & sys.modules.keys()


@pytest.mark.slow
def test_a_producer_in_a_function_is_freed_without_an_error(run, monkeypatch):
    errors = []
    monkeypatch.setattr(sys, "unraisablehook", errors.append)
    text = """
    from kafka import KafkaProducer

    def main():
        producer = KafkaProducer()
        time.sleep(60)

    main()
    """
    with closing_programs():
        assert run(text, 2_000).state == "running"
    gc.collect()
    assert [each.exc_value for each in errors] == []


BUSY = """
import atexit, logging, os, signal, threading
from kafka import KafkaConsumer, KafkaProducer
logging.basicConfig(level=logging.CRITICAL, force=True)
logging.getLogger("billing").addHandler(logging.NullHandler())
signal.signal(signal.SIGTERM, print)
atexit.register(print)
threading.excepthook = print
os.chdir(os.path.dirname(__file__))
os.environ["MINE"] = "1"
sys.path.append("mine")
producer = KafkaProducer()
for record in KafkaConsumer("orders", group_id="g"):
    pass
"""


@pytest.mark.slow
def test_the_users_process_stays_as_it_was(run):
    def state():
        spaces = threading, threading.Thread, time, socket, queue, asyncio, atexit, os
        found = [{**vars(each)} for each in (*spaces, sys.modules["kafka.net.inet"])]
        found += [{**sys.modules}, [*sys.path], [*sys.argv], {**os.environ}, threading.enumerate()]
        found += [logging.root.level, [*logging.root.handlers], signal.getsignal(signal.SIGTERM)]
        return [*found, os.getcwd(), "billing" in logging.root.manager.loggerDict]

    directory = os.getcwd()
    run(BUSY, 2_000)  # it imports the libraries
    assert os.getcwd() == directory and threading.excepthook is not print
    before = state()
    process = run(BUSY, 2_000)
    assert process.state == "running" and state() == before


@pytest.mark.slow
def test_a_run_frees_its_memory(tmp_path):
    (tmp_path / "busy.py").write_text(
        "import notes, sqlite3, sys; db = sqlite3.connect(':memory:')"
        + BUSY.replace("for ", "notes.add(producer)\nfor ")
    )
    kept = []
    with closing_programs():
        sim = mk.Simulator(seed=7)
        sim.broker()
        notes = SimpleNamespace(add=lambda producer: kept.append(weakref.ref(producer)))
        process = sim.process(mk.script(tmp_path / "busy.py", modules={"notes": notes}))
        for _ in range(2):
            sim.run(5_000)
            process.kill()
            process.restart()
    del sim, process
    gc.collect()
    assert [each() for each in kept] == [None, None]


def test_it_works_inside_a_running_loop(run):
    async def cell():
        return run("import asyncio; notes.add(asyncio.run(asyncio.sleep(1, 'done')))")

    assert notes_of(asyncio.run(cell())) == ["done"]


def test_bad_input_is_refused_at_once(tmp_path):
    with pytest.raises(FileNotFoundError):
        mk.script(tmp_path / "none.py")
    (path := tmp_path / "bad.py").write_text("def (")
    with pytest.raises(SyntaxError):
        mk.script(path)
    path.write_bytes("\ufeffprint('차')\r\n".encode())
    with pytest.raises(TypeError, match="are text, not 9092"):
        mk.script(path, env={"PORT": 9092})
    with mk.local_broker() as broker, pytest.raises(TypeError, match="needs the simulator"):
        mk.run(mk.script(path), broker.address)


def test_an_old_kafka_python_is_refused_with_the_reason(tmp_path, monkeypatch):
    (tmp_path / "kafka/vendor").mkdir(parents=True)
    (tmp_path / "kafka/__init__.py").touch()
    (tmp_path / "kafka/vendor/six.py").write_text("def find_module(name): pass")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "kafka", raising=False)
    with pytest.raises(ImportError, match=r"2\.0\.2 or older, whose import hook fails"):
        clients.load.__wrapped__()


def test_a_client_outside_of_site_packages_is_not_imported_afresh(run, tmp_path, monkeypatch):
    import kafka

    monkeypatch.setattr(kafka, "__file__", str(tmp_path / "kafka/__init__.py"))
    assert notes_of(run("import kafka; notes.add(kafka)")) == [kafka]


@pytest.mark.slow
def test_a_run_that_has_failed_frees_its_simulator(tmp_path):
    (tmp_path / "fails.py").write_text(
        "try:\n    1 / 0\nexcept Exception as e:\n    kept = e\n    raise"
    )
    with closing_programs():
        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.process(mk.script(tmp_path / "fails.py"))
        with suppress(ZeroDivisionError):
            sim.run(10)
    freed = weakref.ref(sim)
    del sim
    gc.collect()
    assert freed() is None


def test_to_thread_uses_the_default_executor(run):
    text = """
    import asyncio
    from concurrent.futures import ThreadPoolExecutor
    def bill(number):
        time.sleep(0.3 - 0.1 * number)
        notes.add(number)
    async def main():
        asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
        await asyncio.gather(*(asyncio.to_thread(bill, number) for number in range(3)))
    asyncio.run(main())
    """
    assert notes_of(run(text)) == [0, 1, 2]
