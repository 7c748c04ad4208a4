"""The search finds what a kafka-python script does wrong, and nothing in a right one."""

import sqlite3
import tempfile
from contextlib import closing
from itertools import batched
from pathlib import Path
from types import SimpleNamespace

import pytest

import minikafka as mk
from minikafka.lab import feed, search, verify

from .services import ORDERS, billing, written

pytestmark = pytest.mark.slow


@pytest.mark.release
@pytest.mark.parametrize(
    ("name", "kind", "words"),
    [
        ("commit_first", "lost work", "killed after its commit, at line 13: `consumer.commit()`"),
        ("work_first", "repeated work", "with CommitFailedError"),
        ("commit_in_batch", "lost work", "never done"),
        ("no_flush", "lost work", "never done"),
        ("no_flush_no_linger", "lost work", "was dropped. Check that it flushes"),
        ("no_flush_auto", "lost work", "was dropped. Check that it flushes"),
        ("batch_auto", "lost work", "never done"),
        ("timer_auto", "lost work", "delay message"),
    ],
)
def test_twenty_seeds_find_the_harm_and_a_new_process_repeats_it(tmp_path, name, kind, words):
    settings = {"path": written(tmp_path, name)}
    found = search(billing, settings, seeds=20, workers=1)
    assert found and found.harm.kind == kind and words in repr(found) and not found.doubt, found
    with pytest.raises(AssertionError, match=found.harm.words):
        verify(billing, settings, seed=found.seed, acts=found.acts)


@pytest.mark.release
@pytest.mark.parametrize("brokers", [1, 3])
def test_a_few_seeds_clear_the_idempotent_script(tmp_path, brokers):
    settings = {"path": written(tmp_path, "idempotent"), "brokers": brokers}
    found = search(billing, settings, seeds=4, workers=1)
    assert not found and not found.doubt, found


@pytest.mark.release
@pytest.mark.parametrize("name", ["flush", "plain_auto"])
def test_kills_after_a_commit_clear_a_script_that_finishes_its_work_first(tmp_path, name):
    found = search(billing, {"path": written(tmp_path, name)}, seeds=[2, 14], workers=1)
    assert not found and "2 kill just after a commit" in found.tried, found
    assert "not found" not in found.tried and "not be found" not in found.tried


@pytest.mark.release
def test_a_kill_strikes_after_an_automatic_commit_on_a_fast_network(tmp_path):
    settings = {"path": written(tmp_path, "no_flush_auto")}
    found = search(billing, settings, seeds=[2, 6], workers=1, network="one rack")
    assert found and found.harm.kind == "lost work", found


@pytest.mark.release
def test_a_commit_interval_that_outlasts_the_records_is_named(tmp_path):
    path = Path(written(tmp_path, "batch_auto"))
    path.write_text(path.read_text().replace("=True", "=True, auto_commit_interval_ms=60_000"))
    found = search(billing, {"path": str(path)}, seeds=[2], workers=1)
    assert "batch_auto-1 does not commit before its last records arrive" in found.tried, found


def test_a_finding_names_the_failure_that_has_restarted_the_script(tmp_path):
    path = Path(written(tmp_path, "work_first"))
    failure = """
    if len(ledger.add.__self__) == 3:
        from kafka.errors import CommitFailedError
        raise CommitFailedError("too late")
    consumer.commit()"""
    path.write_text(path.read_text().replace("    consumer.commit()", failure))
    found = search(billing, {"path": str(path)}, seeds=1, workers=1)
    assert found.harm.kind == "repeated work" and "s with CommitFailedError(" in repr(found), found


@pytest.mark.release
def test_a_kill_strikes_between_two_transactions(tmp_path):
    path = written(tmp_path, "two_transactions")

    def story(sim):
        ledger = SimpleNamespace(path=f"{tempfile.mkdtemp(dir=tmp_path)}/db")
        with closing(sqlite3.connect(ledger.path)) as db:
            db.execute("CREATE TABLE bills (id)")

            def billed():
                return [name for (name,) in db.execute("SELECT id FROM bills")]

            feed(sim, mk.script(path, modules={"ledger": ledger}), "orders", ORDERS, billed)

    found = search(story, seeds=20, workers=1)
    assert found and found.harm.kind == "lost work" and "`db.commit()`" in repr(found), found


@pytest.mark.release
@pytest.mark.search("seeds", [range(20)])
@pytest.mark.parametrize("brokers", [1, 3])
def test_many_seeds_clear_the_idempotent_script(tmp_path, brokers, seeds):
    settings = {"path": written(tmp_path, "idempotent"), "brokers": brokers}
    for batch in batched(seeds, 30, strict=False):
        found = search(billing, settings, seeds=batch, workers=1)
        assert not found and not found.doubt, found


def fed(sim, program):
    feed(sim, program, "orders", [b"tea"], done=[])


@pytest.mark.release
def test_a_script_among_the_settings_is_refused_by_the_written_test(tmp_path):
    (path := tmp_path / "idle.py").write_text("import time; time.sleep(9999)")
    found = search(fed, {"program": mk.script(path)}, seeds=1, workers=1)
    words = r"cannot recreate mk.script\('idle.py'\); create it inside the story"
    with pytest.raises(ValueError, match=words):
        found.pytest()
    idle = mk.script(path)  # the name of its file, as if a decorator had made it
    with pytest.raises(ValueError, match=words):
        search(lambda sim: fed(sim, idle), seeds=1, workers=1).pytest()


def test_a_file_with_the_work_of_an_earlier_run_is_refused(tmp_path):
    bills = tmp_path / "bills"

    async def bill(app):
        orders = app.consumer(group_id="billing", auto_offset_reset="earliest")
        orders.subscribe("orders")
        while True:
            for order in await orders.poll(500):
                bills.write_bytes(order.value)

    def story(sim):
        return feed(sim, bill, "orders", [b"tea"], done=lambda: [bills.read_bytes()])

    assert not story(mk.Simulator()).lost
    with pytest.raises(ValueError, match="b'tea' is in `done` before it is sent"):
        story(mk.Simulator())
    bills.unlink()
    assert "before it is sent" in repr(search(story, seeds=1, workers=1))


PRODUCER = """
import time
from kafka import KafkaProducer

producer = KafkaProducer(acks=1, enable_idempotence=False)
for number in range(100):
    producer.send("orders", b"%d" % number)
    time.sleep(0.1)
producer.flush()
"""


def test_a_producer_with_acks_1_loses_acknowledged_records(tmp_path):
    (path := tmp_path / "producer.py").write_text(PRODUCER)

    def story(sim):
        sim.cluster(brokers=3, default_replication_factor=3, min_insync_replicas=2)
        sim.process(mk.script(path))
        sim.run(25_000)

    with pytest.raises(AssertionError, match="acknowledged records are lost"):
        verify(story, acts=["5 s: isolate the leader of orders-0"])


NO_FLUSH = """
import time
from kafka import KafkaProducer

producer = KafkaProducer()
for number in range(20):
    producer.send("orders", b"%d" % number)
    time.sleep(0.1)
"""


@pytest.mark.release
def test_a_producer_without_flush_is_found(tmp_path):
    (path := tmp_path / "producer.py").write_text(NO_FLUSH)

    def story(sim):
        sim.broker(log_flush_interval_messages=1)
        sim.process(mk.script(path))
        sim.run(12_000)

    found = search(story, seeds=20, workers=1)
    assert found and "Flush it before the exit" in str(found), found
