"""Writes a learner's Kafka to a folder of plain files, and reads it again for its tests.

An exported folder is stored data. Its tests import only `minikafka.lab.build_kafka`. The tests in a
folder from 0.7.0 import `TASKS`, `REQUIRED`, `read`, `is_written`, `judge` and `shop` from this
package's files instead, so those names cannot move.
"""

from __future__ import annotations

import json
import sys
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from minikafka.lab.course.build_kafka import OPTIONAL, READING_ORDER, TASKS
from minikafka.lab.course.build_kafka.kafka import (
    OURS,
    Kafka,
    definitions,
    find,
    our_code,
    texts_with,
)
from minikafka.lab.course.build_kafka.lessons import leaves_it_to_a_rule, own_functions
from minikafka.lab.course.build_kafka.stories.failover import shop
from minikafka.lab.experiments.search.search import Finding, search

CHECKSUMS = ".exported.json"
NOT_WRITTEN = "# Not written yet: this is minikafka's function. Replace it, and delete this line."
TESTS = '''"""Run `pytest` on this folder. Each function of the course has a test."""

import sys
from pathlib import Path

import pytest

from minikafka.lab.build_kafka import TASKS, is_written, judge, read_export, search_faults

KAFKA = read_export(Path(__file__).parent)
sys.modules["__init__"] = KAFKA.package  # pytest imports this name in a folder such as "ada-2"


@pytest.mark.parametrize("name", TASKS.values())
def test_function(name):
    if not is_written(KAFKA, name):
        pytest.skip("not written yet")
    verdict = judge(KAFKA, name)
    assert verdict.is_accepted, verdict.why


def test_faults_do_no_harm():
    found = search_faults(KAFKA)
    assert not found, found
'''
SCORE = '''"""Ends the output of `pytest` with a score."""

from minikafka.lab.build_kafka import REQUIRED


def pytest_terminal_summary(terminalreporter):
    passed = " ".join(report.nodeid for report in terminalreporter.stats.get("passed", []))
    count = sum(f"test_function[{name}]" in passed for name in REQUIRED.values())
    terminalreporter.write_line(f"score: {count} of {len(REQUIRED)} required functions pass")
'''
README = """# My Kafka

This is minikafka's tiny Kafka, with my own functions from the course *Build Kafka*. In the code,
each of them has the comment "Written by me". Begin reading in `__init__.py`.

With minikafka installed, run these in the folder above this one:

    python -m pytest {folder}    # tests each function, and ends with a score
    python -m {folder}           # starts three brokers, which any Kafka client can use

| exercise | function | file | written by |
|---|---|---|---|
"""


def export_kafka(folder: str | Path = "my_kafka", *, overwrite: bool = False) -> None:
    """Write the Kafka that you built in the course to a folder, together with its tests.

        export_kafka("my_kafka")  # then run: pytest my_kafka

    If you have edited any of the exported files, nothing is written. Pass `overwrite=True` to
    discard those edits.
    """
    folder, own = Path(folder).expanduser(), own_functions()
    if not own:
        print("Nothing was written, because none of your functions has been accepted yet.")
        return
    marked, readme = {}, README.format(folder=folder.resolve().name)
    for lesson, exercises in READING_ORDER.items():
        for number, exercise in enumerate(exercises, 1):
            name, label = TASKS[exercise], f"{lesson}, task {number}"
            mark = f"# Written by me, for {label}." if name in own else NOT_WRITTEN
            marked[name] = f"{mark}\n{own.get(name) or our_code(name)}"
            label += " (optional)" * (exercise in OPTIONAL)
            author = "me" if name in own else "minikafka"
            readme += f"| {label} | `{name}` | {find(name)[0]}.py | {author} |\n"
    files = {f"{name}.py": text for name, text in texts_with(marked).items()}
    files |= {"test_kafka.py": TESTS, "conftest.py": SCORE, "README.md": readme}
    exported = {}
    with suppress(OSError, ValueError, TypeError):
        exported = dict(json.loads((folder / CHECKSUMS).read_bytes()))
    checksums = {name: _checksum(text.encode()) for name, text in files.items()}
    there = {it: _checksum((folder / it).read_bytes()) for it in files if (folder / it).exists()}
    edited = [it for it in there if there[it] not in (checksums[it], exported.get(it))]
    if edited and not overwrite:
        print(f"Nothing was written, because you have edited {', '.join(edited)} in {folder}.")
        print("To discard those edits, pass overwrite=True. To keep them, name another folder.")
        return
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in (files | {CHECKSUMS: json.dumps(checksums, indent=1)}).items():
        (folder / name).write_text(text, encoding="utf-8")
    print(f"{folder}/ has {len(files)} files, with {len(own)} of your functions.")
    if sys.platform == "emscripten":
        print("But that folder is only in this page's memory. The website cannot save it.")


def read(folder: Path) -> Kafka:
    """Load an exported Kafka. Raises ValueError for a file that is not in UTF-8."""
    texts = {}
    for name in OURS:
        path = folder / f"{name}.py"
        try:
            texts[name] = path.read_text(encoding="utf-8-sig")
        except UnicodeDecodeError:
            raise ValueError(f"{path} is not in UTF-8; save it again with that encoding") from None
        if "\0" in texts[name]:
            raise ValueError(f"{path} seems to be in UTF-16; save it again in UTF-8")
    return Kafka(texts, f"the Kafka in {folder.name}")


def is_written(kafka: Kafka, name: str) -> bool:
    """Whether a function of an exported Kafka is the learner's."""
    text = kafka.texts[find(name)[0]]
    node = definitions(text).get(name)
    if node is None or leaves_it_to_a_rule(name, node):
        return False
    line_above: str = text.split("\n")[node.lineno - 2]
    return line_above.strip() != NOT_WRITTEN


def search_faults(kafka: Kafka) -> Finding:
    """Run a shop on this Kafka with injected faults. The result is true if a run does harm."""
    return search(shop, {"kafka": kafka}, seeds=20, workers=1)


def _checksum(data: bytes) -> str:
    """Git and editors on Windows change the ends of lines, which is no edit."""
    return sha256(data.replace(b"\r\n", b"\n")).hexdigest()
