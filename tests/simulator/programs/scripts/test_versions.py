"""What a script needs from this version of Python and of its libraries, and what they check."""

import platform
import re
import sys
from importlib.metadata import version
from textwrap import dedent
from types import SimpleNamespace

import kafka
import pytest

import minikafka as mk
from minikafka.simulator.programs.scripts import clients, private_names

from . import test_script
from .test_script import notes_of

run = test_script.run


@pytest.fixture
def load(monkeypatch):
    """Loads a script as if it were the first."""
    monkeypatch.setattr(clients, "load", clients.load.__wrapped__)
    return lambda: mk.script(__file__)


@pytest.mark.parametrize(
    ("name", "release"),
    [
        ("concurrent.futures.thread._global_shutdown_lock", f"Python {platform.python_version()}"),
        ("kafka.producer.kafka.AtomicInteger", f"kafka-python {kafka.__version__}"),
    ],
)
def test_a_missing_private_name_is_named_with_the_version(load, monkeypatch, name, release):
    monkeypatch.delattr(name)
    with pytest.raises(ImportError, match=re.escape(f"{name}, which {release} does not have")):
        load()


def test_a_missing_attribute_of_an_instance_is_named(load, monkeypatch):
    monkeypatch.delattr("kafka.KafkaProducer.__init__")
    with pytest.raises(ImportError, match=f"_closed, which kafka-python {version('kafka-python')}"):
        load()


def test_the_check_skips_no_module_of_python(load):
    load()
    skipped = private_names.PRIVATE_NAMES.keys() - sys.modules.keys()
    assert all(name.startswith("kafka.net.") for name in skipped)


@pytest.mark.parametrize(("number", "count"), [("2.3.3", 0), ("3.0.9", 0), ("3.1.0.dev", 1)])
def test_only_a_newer_client_gets_a_warning(load, monkeypatch, recwarn, number, count):
    monkeypatch.setattr(kafka, "__version__", number)
    load()
    files = [it.filename for it in recwarn if f"kafka-python {number} is newer" in str(it.message)]
    assert files == [__file__] * count


def test_network_code_that_kafka_python_imports_late_is_loaded(tmp_path, monkeypatch):
    pytest.importorskip("kafka.net", reason="needs kafka-python 3")
    (tmp_path / "late.py").touch()
    monkeypatch.setattr("kafka.net.sasl.__path__", [str(tmp_path)])
    assert clients.load.__wrapped__()["kafka.net.sasl.late"] is sys.modules.pop(
        "kafka.net.sasl.late"
    )


@pytest.mark.slow
@pytest.mark.parametrize("option", ["", "check_same_thread=False"])
def test_another_thread_gets_the_errors_of_a_real_one(run, option):
    text = f"""
    import signal, sqlite3
    from concurrent.futures import ThreadPoolExecutor

    db = sqlite3.connect(":memory:", {option})
    cursor, rows = db.cursor(), db.execute("VALUES (1), (2), (3), (4)")
    calls = [
        lambda: db.execute("SELECT 1"), lambda: cursor.execute("SELECT 1"), db.cursor, db.commit,
        db.rollback, lambda: db.executescript(""), lambda: next(rows), rows.fetchone,
        rows.fetchmany, rows.fetchall, rows.close, db.interrupt, db.close,
        lambda: signal.signal(signal.SIGTERM, print),
    ]
    with ThreadPoolExecutor(1) as pool:
        for call in calls:
            notes.add(repr(pool.submit(call).exception())[:100])
    db.close()
    """
    real = []
    exec(dedent(text), {"notes": SimpleNamespace(add=real.append)})
    assert notes_of(run(text)) == real


def test_a_handler_may_set_a_handler_whichever_thread_has_sent_the_signal(run):
    text = """
    import os, signal

    def stop(number, frame):
        signal.signal(number, signal.SIG_DFL)
        notes.add("stopped")

    signal.signal(signal.SIGTERM, stop)
    threading.Thread(target=os.kill, args=(os.getpid(), signal.SIGTERM)).start()
    time.sleep(1)
    """
    assert notes_of(run(text)) == ["stopped"]
