"""The examples of docs/test-your-service.md run as they are written."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from minikafka.lab.experiments.search.program_faults import STRIKES, TURNS

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[4]
PAGE = (ROOT / "docs/test-your-service.md").read_text(encoding="utf-8")
NAMES = "consumer.py", "test_consumer.py", "test_more.py", "app.py", "test_app.py", "test_worker.py"
WORKER = """
import sys
from confluent_kafka import Consumer

servers, topic, group, bills = sys.argv[1:]
configs = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
consumer = Consumer({"bootstrap.servers": servers, "group.id": group, **configs})
consumer.subscribe([topic])

def work(record):
    with open(bills, "a") as file:
        print(record.value().decode(), file=file)

def commit(record):
    consumer.commit(record, asynchronous=False)

while True:
    if (record := consumer.poll(1)) is not None and not record.error():
        %s(record)
        %s(record)
"""


@pytest.fixture
def output_of(tmp_path):
    """Saves the page's files, and runs pytest on one of them."""
    for name, code in zip(NAMES, re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL), strict=True):
        assert f"`{name}`" in PAGE
        (tmp_path / name).write_text(code, encoding="utf-8")

    def run(name):
        command = [sys.executable, "-m", "pytest", "-p", "minikafka.pytest_plugin", "-vv", name]
        variables = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True)
        return done.stdout + done.stderr

    return run


@pytest.mark.release
def test_the_first_test_prints_what_the_page_shows(output_of):
    [shown] = re.findall(r"```text\n(.*?)```", PAGE, re.DOTALL)
    output = output_of("test_consumer.py")
    assert shown in re.sub(r"(?m)^E {7}", "", output), output


@pytest.mark.release
def test_the_two_gaps_show_a_loss_and_clear_the_mended_script(output_of, tmp_path):
    output = output_of("test_more.py")
    assert "2 failed" in output and "never done" in output and "[b'7'] == []" in output, output
    *head, commit, work = (tmp_path / "consumer.py").read_text().splitlines()
    (tmp_path / "consumer.py").write_text("\n".join([*head, work, commit]))
    test = tmp_path / "test_more.py"
    test.write_text(test.read_text().replace("seeds=20", "seeds=4"))
    assert "2 passed" in (output := output_of("test_more.py")), output


def test_each_kind_of_fault_gets_a_turn():
    assert {each.name for turn in TURNS.values() for each in turn} == {it.name for it in STRIKES}


def test_the_readme_quotes_the_result_of_the_first_test():
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    [shown] = re.findall(r"```text\n(AssertionError.*?)```", readme, re.DOTALL)
    assert shown in PAGE


@pytest.mark.release
def test_the_fastapi_app_repeats_an_order(output_of):
    pytest.importorskip("fastapi")
    output = output_of("test_app.py")
    assert "done more than once" in output and "`await consumer.commit()`" in output, output
    assert "never done" not in output and "does NOT repeat" not in output, output


@pytest.mark.real_time
@pytest.mark.parametrize(
    ("steps", "when", "bills"),
    [
        (("work", "commit"), "before", ["tea", "tea", "cake", "jam"]),
        (("commit", "work"), "after", ["cake", "jam"]),
    ],
)
def test_the_recipe_finds_the_harm_of_a_real_process(output_of, tmp_path, steps, when, bills):
    pytest.importorskip("confluent_kafka")
    (tmp_path / "worker.py").write_text(WORKER % steps)
    output = output_of("test_worker.py")
    assert "1 failed, 1 passed" in output and f"[{when}] FAILED" in output, output
    assert f"assert {bills} ==" in output, output
