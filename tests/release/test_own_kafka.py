"""A learner's exported Kafka passes its own tests, and serves kcat through a kill."""

import os
import re
import signal
import subprocess
import sys

import pytest

from minikafka.engine.launch.child import start_child
from minikafka.lab import export_kafka
from minikafka.lab.course import progress
from tests.interop.calls import needs
from tests.interop.clients import Kcat
from tests.interop.test_tiny import free_row
from tests.lab.course.build_kafka.test_stories import answers_in

pytestmark = pytest.mark.real_time


def test_it_passes_and_survives_its_leader(tmp_path, monkeypatch):
    needs("kcat")
    monkeypatch.setenv("MINIKAFKA_PROGRESS", str(tmp_path / "progress.json"))
    for name, code in answers_in("other_answers.py").items():
        progress.keep(name, code)
    export_kafka(tmp_path / "mine")
    graded = subprocess.check_output([sys.executable, "-m", "pytest", "-q", "mine"], cwd=tmp_path)
    assert b"25 passed" in graded
    with start_child("-m", "mine", f"--port={free_row(3)}", cwd=tmp_path, text=True) as cluster:
        try:
            lines = [cluster.stdout.readline() for _ in range(5)]
            kcat = Kcat(lines[-1].strip().removeprefix("bootstrap.servers="))
            kcat.run("-P", "-t", "orders", stdin=b"tea\n")
            os.kill(int(re.search(r"process (\d+)", lines[0])[1]), signal.SIGKILL)  # the leader
            kcat.run("-P", "-t", "orders", stdin=b"cake\n")
            assert kcat.run("-C", "-t", "orders", "-e").split() == [b"tea", b"cake"]
        finally:
            cluster.terminate()
