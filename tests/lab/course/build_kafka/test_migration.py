"""A progress file of format 1 is migrated once, and nothing in it is lost."""

import json
import os
from pathlib import Path

import pytest

from minikafka.lab import Progress, my_kafka
from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka.kafka import our_code

from .test_own_kafka import beginning_with

UNFIT = beginning_with("self.log.history_of(read_header(batch))", "Partition.write")
FORMAT_1 = {
    "exercises": ["00.1", "15.9"],
    "predictions": {"11.five": {"answer": "잃는다", "actual": "5", "within": 0}},
    "name": "민수",
    "functions": {"Partition.write": UNFIT},
}
"""It has an exercise and a card that the course no longer has, and a key of the reader's."""
MIGRATED = {name: FORMAT_1[name] for name in ("exercises", "predictions", "name")}
MIGRATED |= {"format": 2, "unfit": FORMAT_1["functions"]}


@pytest.fixture
def original(progress_file):
    progress_file.write_text(json.dumps(FORMAT_1, ensure_ascii=False), encoding="utf-16")
    return progress_file.read_bytes()


def files_beside(file):
    return {path.name: path.read_bytes() for path in file.parent.iterdir()}


def test_a_file_is_copied_and_migrated_once(progress_file, original):
    view = Progress()
    assert (view.accepted, view.predictions) == (FORMAT_1["exercises"], FORMAT_1["predictions"])
    files = files_beside(progress_file)
    assert files.keys() == {"progress.json", "progress.json.old1"}
    assert files["progress.json.old1"] == original
    assert json.loads(files["progress.json"]) == MIGRATED
    progress.done()
    assert files_beside(progress_file) == files


def test_a_copy_is_never_overwritten(progress_file, original):
    progress.done()
    progress_file.write_text('{"exercises": ["01.1"]}')
    assert progress.done().exercises == ["01.1"]
    assert files_beside(progress_file)["progress.json.old1"] == original


def test_a_later_format_is_not_migrated(progress_file):
    progress_file.write_text('{"format": 3, "new": 1}')
    progress.accept("00.1")
    (data,) = files_beside(progress_file).values()
    assert json.loads(data).items() >= {"format": 3, "new": 1}.items()


@pytest.mark.parametrize("interrupted", ["progress.json.old1", "progress.json"])
def test_an_interrupted_migration_runs_again(progress_file, original, monkeypatch, interrupted):
    def replace(source, target):
        if target.name == interrupted:
            raise KeyboardInterrupt
        os.replace(source, target)

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(Path, "replace", replace)
        progress.done()
    assert set(files_beside(progress_file).values()) == {original}
    progress.done()
    assert json.loads(progress_file.read_bytes()) == MIGRATED
    assert files_beside(progress_file)["progress.json.old1"] == original


def test_in_a_read_only_folder_it_is_migrated_in_memory(progress_file, original, monkeypatch):
    def open_to_read(path, mode="r", *arguments, **options):
        if "w" in mode:  # permissions do not stop root
            raise PermissionError(f"{path} is read-only")
        return open(path, mode, *arguments, **options)

    monkeypatch.setattr(Path, "open", open_to_read)
    with pytest.warns(UserWarning, match="progress cannot be saved"):
        progress.accept("00.2")
    done = progress.done()
    assert done.exercises == ["00.1", "00.2", "15.9"] and done.unfit == FORMAT_1["functions"]
    assert files_beside(progress_file) == {"progress.json": original}


def test_an_unfit_function_stays_stored_after_a_new_answer_and_a_repair(progress_file, original):
    assert "Your code for Partition.write stays stored, but does not fit" in my_kafka().warning
    progress.keep("Partition.write", code := our_code("Partition.write"))
    assert progress.done().unfit == FORMAT_1["functions"]
    progress_file.write_bytes(progress_file.read_bytes().rstrip()[:-1])
    with pytest.warns(UserWarning, match="damaged"):
        assert progress.done().functions == {"Partition.write": code}


@pytest.mark.parametrize(
    ("name", "line", "fits"),
    [
        ("Broker.handle_fetch", "await self.for_each_partition(request, print)", True),
        ("Broker.handle_fetch", "await self.describe('orders', True)", False),
        ("Failover.decide", "self.broker.appliers['brokers'](alive)", False),
        ("Failover.watch", "self.broker.is_ready = True", False),
        ("Failover.watch", "is_ready = self.broker.is_ready  # no appliers", True),
        ("Group.sync", "self.leader = next(iter(self.members))", False),
        ("Raft.enter", "self.leader = leader", True),
        ("Log.read", "from minikafka.record.batch import batches", True),
        ("Log.read", "from minikafka.lab.scratch.judging import batch", False),
    ],
)
def test_a_function_that_needs_what_is_gone_is_set_aside(progress_file, name, line, fits):
    stored = {name: beginning_with(line, name)}
    progress_file.write_text(json.dumps({"functions": stored}))
    done = progress.done()
    assert (done.functions, done.unfit) == ((stored, {}) if fits else ({}, stored))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "line"),
    [("Log.append", "suppress(KeyError)"), ("Partition.write", "check_topic_name('orders')")],
)
def test_a_function_gets_the_imports_that_its_file_has_lost(progress_file, name, line):
    progress_file.write_text(json.dumps({"functions": {name: beginning_with(line, name)}}))
    kafka = my_kafka()
    assert kafka.own == (name,) and not kafka.warning
