"""Writes a learner's Kafka to a folder of plain files, and reads it again for its tests."""

from __future__ import annotations

import json
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from minikafka.lab.course.scratch import FUNCTIONS
from minikafka.lab.course.scratch.kafka import OURS, Kafka, definitions, find, our_code, texts_with
from minikafka.lab.course.scratch.lessons import own_functions

CHECKSUMS = ".exported.json"
NOT_WRITTEN = "# Not written yet: this is minikafka's function. Replace it, and delete this line."
TESTS = '''"""Run `pytest` on this folder. Each function of the course has a test."""

import sys
from pathlib import Path

import pytest

from minikafka.lab import search
from minikafka.lab.course.scratch import FUNCTIONS
from minikafka.lab.course.scratch.folder import is_written, read
from minikafka.lab.course.scratch.lessons import judge
from minikafka.lab.course.scratch.stories.failover import shop

KAFKA = read(Path(__file__).parent)
sys.modules["__init__"] = KAFKA.package  # pytest imports this name in a folder such as "ada-2"


@pytest.mark.parametrize("name", FUNCTIONS.values())
def test_function(name):
    if not is_written(KAFKA, name):
        pytest.skip("not written yet")
    verdict = judge(KAFKA, name)
    assert verdict.is_accepted, verdict.why


def test_faults_do_no_harm():
    found = search(shop, {"kafka": KAFKA}, seeds=20, workers=1)
    assert not found, found
'''


def export_kafka(folder: str | Path = "my_kafka", *, overwrite: bool = False) -> None:
    """Write your Kafka to a folder, with its tests.

        export_kafka("my_kafka")  # then run: pytest my_kafka

    If you have edited a file there, this writes nothing, and asks you to pass `overwrite=True`.
    """
    folder, own = Path(folder).expanduser(), own_functions()
    if not own:
        print("Nothing was written, because none of your functions has been accepted yet.")
        return
    marked = {name: f"{NOT_WRITTEN}\n{our_code(name)}" for name in FUNCTIONS.values()}
    files = {f"{name}.py": text for name, text in texts_with(marked | own).items()}
    files["test_kafka.py"], exported = TESTS, {}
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
    print(f"{folder}/ has {len(files)} files, with {len(own)} of your {len(marked)} functions.")


def read(folder: Path) -> Kafka:
    texts = {name: (folder / f"{name}.py").read_text(encoding="utf-8-sig") for name in OURS}
    return Kafka(texts, f"the Kafka in {folder.name}")


def is_written(kafka: Kafka, name: str) -> bool:
    """Whether a function of an exported Kafka is the learner's."""
    text = kafka.texts[find(name)[0]]
    node = definitions(text).get(name)
    return node is not None and text.split("\n")[node.lineno - 2].strip() != NOT_WRITTEN


def _checksum(data: bytes) -> str:
    """Git and editors on Windows change the ends of lines, which is no edit."""
    return sha256(data.replace(b"\r\n", b"\n")).hexdigest()
