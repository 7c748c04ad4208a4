"""The checks of chapter 13 judge settings by the copy that they produce."""

import gc
from pathlib import Path

import pytest

from minikafka.lab import check
from minikafka.lab.course.helpers.database import Database

pytestmark = pytest.mark.slow

TIMED = {"mode": "timestamp", "timestamp.column.name": "changed"}
BY_ITEM = {"insert.mode": "upsert", "pk.mode": "record_value", "pk.fields": "item"}


@pytest.mark.parametrize(
    ("exercise", "settings", "words"),
    [
        ("13.1", BY_ITEM, "even without a crash"),
        ("13.1", {**BY_ITEM, "pk.fields": "id", "insert.mode": "insert"}, "the sink has stopped"),
        ("13.1", {"insert.mod": "upsert"}, "insert.mode"),
        ("13.2", {"mode": "bulk"}, "only the changes"),
        ("13.2", TIMED, "after a late commit"),
        ("13.2", {**TIMED, "timestamp.delay.interval.ms": 3_000}, "the update and the late order"),
        ("13.2", {**TIMED, "timestamp.delay.interval.ms": 60_000}, "within 15 seconds"),
    ],
)
def test_settings(exercise, settings, words):
    verdict = check(exercise, settings)
    assert words in verdict.why and verdict.is_accepted == words.endswith("late order")


def test_the_event_must_not_be_committed_first():
    def cancel(db, id):
        for statement in "INSERT INTO outbox VALUES (?, NULL)", "DELETE FROM orders WHERE id = ?":
            db.execute(statement, [id])
            db.commit()

    assert "when the DELETE fails" in check("13.3", cancel).why


def test_a_database_runs_one_transaction_and_leaves_no_files():
    database = Database("CREATE TABLE t (n)")
    with pytest.raises(Exception, match="no such table"):
        database.run("INSERT INTO t VALUES (1); INSERT INTO u VALUES (1)")
    assert database.rows("t") == database.rows("u") == []
    folder = Path(database.folder)
    del database
    gc.collect()
    assert not folder.exists()
