"""A call of a fake module is a step, however the fake module is written."""

import sqlite3
import threading
from contextlib import closing, contextmanager, suppress
from functools import partial
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from .test_script import notes_of, run  # noqa: F401

# ruff: noqa: F811


class Client:
    def add(self, item):
        pass

    def __getitem__(self, name):
        return Client()


def killed(run, ledger, text, step):
    process = run(f"import ledger; time.sleep(1)\n{text}", 500, modules={"ledger": ledger})
    process.kill_at_step(1 + step)  # the first is the end of the sleep
    with suppress(ValueError):  # the script may have fewer steps
        process.sim.run(1_000)
    return process


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("ledger", "text", "steps"),
    [
        (SimpleNamespace(add=[].append), "from ledger import add; add(len('a'))", 1),
        (SimpleNamespace(add=partial(max, 1)), "ledger.add(2)", 1),
        (SimpleNamespace(seen={}), "ledger.seen[1] = {}.get(2)", 1),
        (SimpleNamespace(Client=Client), "ledger.Client()['bills'].add(1)", 2),
        (Client(), "ledger.add(1)", 1),
        (MagicMock(), "ledger.connect().cursor().execute('')", 3),
        (Client(), "class Own:\n def add(self): super().__init__()\nOwn().add()", 0),
    ],
)
def test_each_call_is_one_step(run, ledger, text, steps):
    states = [killed(run, ledger, text, step).state for step in range(1, 7)]
    exit_steps = [killed(run, ledger, "", step).state for step in range(1, 4)].count("killed")
    assert states.count("killed") - exit_steps == steps


def test_the_script_sees_the_stand_in_itself(run):
    ledger = SimpleNamespace(Client=Client, Error=KeyError)
    text = "try: {}[1]\nexcept ledger.Error: notes.add((ledger, type(ledger.Client())))"
    [(seen, kind)] = notes_of(killed(run, ledger, text, 99))
    assert seen is ledger and kind is Client


@pytest.mark.slow
def test_a_kill_ends_the_transaction_and_the_lock_of_a_stand_in(run):
    rows = []

    @contextmanager
    def transaction():
        try:
            yield
        except Exception:
            rows.append("rollback")

    ledger = SimpleNamespace(add=rows.append, transaction=transaction, lock=threading.Lock())
    text = "with ledger.lock, ledger.transaction():\n ledger.add(1)\n ledger.add(2)"
    assert killed(run, ledger, text, 3)._killed_at == [(5, "ledger.add(2)")]
    assert rows == [1, "rollback"] and not ledger.lock.locked()
    assert killed(run, ledger, text, 1).state == "killed" and not ledger.lock.locked()
    text = """ledger.lock.acquire()
def unit():
    with ledger.transaction(): yield
for _ in unit(): ledger.add(3); ledger.add(4)"""
    killed(run, ledger, text, 4)
    assert rows[2:] == [3, "rollback"] and not ledger.lock.locked()


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_the_hooks_keep_no_result_and_change_no_line(run, tmp_path):
    text = """ledger.path.open("w").write("tea"); notes.add(ledger.path.read_text())
sys.modules[__name__].line = lambda: notes.add(sys._getframe(1).f_lineno)
(sys.modules[__name__]
    .line())"""
    assert notes_of(killed(run, SimpleNamespace(path=tmp_path / "a"), text, 99)) == ["tea", 6]


@pytest.mark.parametrize("step", [1, 2, 3])
def test_no_kill_leaves_a_transaction_of_the_storys_connection_open(run, step):
    with closing(sqlite3.connect(":memory:")) as db:
        db.execute("CREATE TABLE t (id)")
        ledger = SimpleNamespace(run=lambda sql: db.execute(sql))
        killed(run, ledger, "ledger.run('INSERT INTO t VALUES (1)'); ledger.run('COMMIT')", step)
        assert not db.in_transaction


def test_a_thread_begins_with_empty_context_variables(run):
    text = """
    import decimal
    decimal.getcontext().prec = 3
    threading.Thread(target=lambda: notes.add(decimal.getcontext().prec)).start()
    """
    assert notes_of(run(text)) == [28]


@pytest.mark.slow
def test_two_busy_executors_finish(run):
    text = """
    from concurrent.futures import ThreadPoolExecutor
    def count():
        with ThreadPoolExecutor(2) as pool:
            notes.add(len([*pool.map(str, range(12_000))]))
    for _ in range(2):
        threading.Thread(target=count).start()
    time.sleep(50)
    """
    assert notes_of(run(text, 60_000)) == [12_000] * 2
