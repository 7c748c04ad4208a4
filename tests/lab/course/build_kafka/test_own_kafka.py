"""A learner's functions are kept, used, and exported."""

import ast
import json
import pickle
import re
import subprocess
import sys
from pathlib import Path

import pytest

from minikafka import tiny
from minikafka.lab import export_kafka, my_kafka
from minikafka.lab.build_kafka import is_written, read_export
from minikafka.lab.course import progress
from minikafka.lab.course.build_kafka.export import NOT_WRITTEN
from minikafka.lab.course.build_kafka.kafka import our_code
from minikafka.viz import Batching

from .test_stories import run_cell

HELPED = """
import itertools
from operator import ge as at_least
FIRST = 0
log = object()

def start_of(segment, offset):
    return max((at for first, at in segment.index if first <= offset), default=FIRST)

def find(self, offset):
	'''It has tabs, another name, and a helper.'''
	for at, header in itertools.chain(self.headers(start_of(self, offset))):
		if at_least(header.last_offset, offset):
			return at
	return self.size_bytes

check("B1.2", find)
"""


@pytest.mark.slow
def test_a_function_takes_along_what_it_needs_from_its_notebook():
    assert "None of your functions" in repr(my_kafka())
    assert run_cell(HELPED).is_accepted
    kafka = pickle.loads(pickle.dumps(my_kafka()))
    assert "uses your Segment.position_of, and ours for the other 26" in repr(kafka)
    assert "start_of" in kafka.segments.Segment.position_of.__code__.co_varnames
    assert "start_of" not in tiny.segments.Segment.position_of.__code__.co_varnames


@pytest.mark.parametrize(
    ("before", "annotation", "first"),
    [
        ("from typing import Optional", ": Optional[int]", "pass"),
        ("", "", "pass  # no asyncio.sleep(1), and no time.sleep(1)"),
        ("from math import inf", "", "assert offset < inf"),
        ("def read_header(): return 7", "", "assert read_header() == 7"),
        ("from dataclasses import dataclass", "", "@dataclass\n    class Place: at: int"),
    ],
)
def test_ordinary_python_is_accepted(before, annotation, first):
    body = our_code("Segment.position_of").partition("\n")[2]
    cell = f"{before}\ndef f(self, offset{annotation}):\n    {first}\n{body}\ncheck('B1.2', f)"
    verdict = run_cell(cell)
    assert verdict.is_accepted, verdict.why


def test_a_wrong_attempt_does_not_replace_an_accepted_function():
    run_cell(HELPED)
    verdict = run_cell(HELPED.replace("return self.size_bytes", "return log.size_bytes"))
    assert "Use `self`" in verdict.why
    assert "log." not in progress.done().functions["Segment.position_of"]


@pytest.mark.parametrize(
    ("cell", "words"),
    [
        ("def f(self, name): return 1\ncheck('B5.3', f)", "`async def watch(self, name):`"),
        ("def f(value): return 1\ncheck('B3.1', f)", "`def send(self, value, key=None):`"),
        ("import time\ndef f(self, now): time.sleep(9)\ncheck('B2.1', f)", "cannot use time.sleep"),
        ("def f(self, b): end_offset = 2\ncheck('B1.1', f)", "set `end_offset`, but nothing reads"),
        ("def f(self, b): self.ned = 2\ncheck('B1.1', f)", "set `self.ned`, but nothing reads"),
        (
            "class A:\n def g(self): pass\ndef f(self, b): A()\ncheck('B1.1', f)",
            "Define it inside your function",
        ),
        ("def f(self, b): segments.append(b)\ncheck('B1.1', f)", "Is `self.` missing?"),
        ("f = 3\ncheck('B1.1', f)", "pass the function itself"),
        ("f = lambda self, batch: 3\ncheck('B1.1', f)", "must begin with `def append("),
    ],
)
def test_a_slip_is_named(cell, words):
    assert words in run_cell(cell).why


@pytest.mark.slow
def test_an_earlier_function_that_no_longer_works_is_named():
    progress.keep("Log.append", our_code("Log.append").replace("remember", "renamed"))
    verdict = run_cell(HELPED)
    assert verdict.is_accepted and "But with your Log.append" in verdict.why


def test_functions_of_other_versions_are_kept(progress_file):
    stored = {"Log.gone": "def gone(self): pass", "Log.read": "def read(:", "Log.append": "x = 1"}
    stored["Tasks.poll"] = "def poll(self): pass"
    progress_file.write_text(json.dumps({"functions": stored}))
    run_cell(HELPED)
    assert "Log.gone, Log.read, Log.append, Tasks.poll stays" in " ".join(repr(my_kafka()).split())
    assert json.loads(progress_file.read_text())["functions"].items() > stored.items()


def beginning_with(line, name):
    """Our function with another first line."""
    head, _, body = our_code(name).partition("\n")
    return f"{head}\n    {line}\n{body}"


def test_functions_are_saved_from_a_damaged_file(progress_file):
    run_cell(HELPED)
    before = progress.done()
    progress_file.write_text(progress_file.read_text().rstrip()[:-1])
    with pytest.warns(UserWarning, match="damaged"):
        after = progress.done()
    assert (after.functions, after.exercises) == (before.functions, before.exercises)


@pytest.mark.slow
def test_the_batching_picture_runs_the_learners_producer():
    progress.keep("Producer.send", our_code("Producer.send").replace("self.batch_size", "0"))
    assert Batching(producer=my_kafka().Producer).result.a.requests == 12
    assert Batching(producer=tiny.Producer).text() == Batching().text()


@pytest.mark.slow
def test_an_export_keeps_edits(tmp_path, capsys):
    folder = tmp_path / "mine"
    export_kafka(folder)
    assert not folder.exists()
    progress.keep("Log.append", our_code("Log.append"))
    export_kafka(folder)
    raft, segments = folder / "raft.py", folder / "segments.py"
    segments.write_bytes(segments.read_bytes().replace(b"\n", b"\r\n"))  # that is no edit
    raft.write_text("# mine\n")
    run_cell(HELPED)
    export_kafka(folder)
    assert "you have edited raft.py in" in capsys.readouterr().out
    assert raft.read_text() == "# mine\n" and b"start_of" not in segments.read_bytes()
    export_kafka(folder, overwrite=True)
    assert raft.stat().st_size > 99 and b"start_of" in segments.read_bytes()


@pytest.mark.sample(every=2)
@pytest.mark.slow
@pytest.mark.parametrize("folder", ["alice", "alice-smith v1.2"])
def test_an_instructor_grades_a_folder(tmp_path, folder):
    progress.keep("Log.read", our_code("Log.read"))
    progress.keep("Log.append", our_code("Log.append").replace(".flush()", ""))
    export_kafka(tmp_path / folder)
    command = [sys.executable, "-m", "pytest", "-q", "-k", "test_function", folder]
    output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    assert "1 failed, 1 passed, 29 skipped" in output and "Is each one flushed?" in output


def test_our_decision_is_not_the_learners_even_without_its_mark(tmp_path):
    """An export of 0.1.0 has no mark there, because the decisions were no tasks yet."""
    progress.keep("Log.read", our_code("Log.read"))
    export_kafka(tmp_path / "mine")
    file = tmp_path / "mine/partitions.py"
    file.write_text(file.read_text("utf-8").replace(NOT_WRITTEN, ""), "utf-8")
    kafka = read_export(tmp_path / "mine")
    assert is_written(kafka, "Replica.copy") and not is_written(kafka, "Replica.advance")


def test_an_export_imports_only_what_the_manual_names(tmp_path):
    progress.keep("Log.read", our_code("Log.read"))
    export_kafka(tmp_path / "mine")
    pages = (Path(__file__).parents[4] / f"docs/{name}.md" for name in ("nodes", "teaching"))
    manual = "".join(page.read_text(encoding="utf-8") for page in pages)
    for file in tmp_path.glob("mine/*.py"):
        for node in ast.walk(ast.parse(file.read_bytes())):
            if not isinstance(node, ast.ImportFrom) or not (node.module or "").startswith(
                "minikafka"
            ):
                continue
            if file.name in ("test_kafka.py", "conftest.py"):
                assert node.module == "minikafka.lab.build_kafka"
            if not node.module.startswith("minikafka.wire.messages"):  # described as a whole
                assert f"`{node.module}`" in manual
                for alias in node.names:
                    assert re.search(rf"\b{alias.name}\b", manual), f"{file.name}: {alias.name}"
