"""All folded answers together are a Kafka that passes the tests of the tiny Kafka."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from minikafka.lab import my_kafka
from minikafka.lab.course.build_kafka import TASKS

from .test_stories import run_cell, task_cells

ROOT = Path(__file__).parents[4]
SEARCH = """
from minikafka.lab import search
from tests.tiny import stories
found = search(stories.{}, seeds=15, workers=1)
assert not found, found
print(found)
"""


@pytest.fixture
def python(tmp_path):
    """Runs Python in a copy of the project whose `tiny/` has the folded answers."""
    for exercise in TASKS:
        cell, _, answer = task_cells(exercise)
        verdict = run_cell(answer + cell.splitlines()[-1])
        assert verdict and "But with your" not in verdict.why, verdict.why
    kafka = my_kafka()
    assert kafka.own == tuple(TASKS.values())
    for folder in "minikafka", "tests/tiny":
        shutil.copytree(ROOT / folder, tmp_path / folder, ignore=shutil.ignore_patterns("*.pyc"))
    (tmp_path / "tests/__init__.py").touch()
    for name, text in kafka.texts.items():
        (tmp_path / f"minikafka/tiny/{name}.py").write_text(text, encoding="utf-8")

    def run(*words):
        done = subprocess.run([sys.executable, *words], cwd=tmp_path, capture_output=True)
        assert done.returncode == 0, (done.stdout + done.stderr).decode()
        return done.stdout.decode()

    assert tmp_path.name in run("-c", "from minikafka import tiny; print(tiny.__file__)")
    return run


@pytest.mark.release
@pytest.mark.slow
def test_the_answers_pass_the_tests_of_the_tiny_kafka(python):
    """The answers call no rules, and need not have the style of `tiny/`."""
    chosen = "--ignore=tests/tiny/test_shape.py", "-k", "not a_wrong_rule"
    assert " passed" in python("-m", "pytest", "-q", "tests/tiny", *chosen)


@pytest.mark.release
@pytest.mark.parametrize("story", ["group", "own_clients", "roaming_reader", "damaged_disks"])
def test_faults_do_the_answers_no_harm(python, story):
    assert "Tried 15 seeds" in python("-c", SEARCH.format(story))
