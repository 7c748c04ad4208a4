"""A real worker copies a file through a real broker, and is killed several times."""

import json
import subprocess
import sys
import time

import pytest

from bench.servers import ApacheKafka, Minikafka, free_port
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

LINES_PER_ROUND = 20_000


@pytest.mark.parametrize("kind", [Minikafka, ApacheKafka])
def test_every_line_arrives_in_order(shared, kind, tmp_path):
    source, target = tmp_path / "in.txt", tmp_path / "out.txt"
    configs = {
        "in.json": {"connector.class": "FileStreamSource", "file": "in.txt", "topic": "kills"},
        "out.json": {"connector.class": "FileStreamSink", "file": "out.txt", "topics": "kills"},
    }
    for name, config in configs.items():
        (tmp_path / name).write_text(json.dumps(config), encoding="utf-8")
    target.touch()
    command = [sys.executable, "-m", "minikafka", "connect", "-b", shared(kind).address, *configs]
    command += ["--listen", f"127.0.0.1:{free_port()}", "--set", "group.id=kills"]
    lines = []
    for round in range(4):
        new = [f"<{round} 둘 {number}>".encode() for number in range(LINES_PER_ROUND)]
        lines += new
        with source.open("ab") as file:
            file.write(b"\n".join([*new, b""]))
        began, awaited = time.monotonic(), new[-1 if round == 3 else 0]
        with subprocess.Popen(command, cwd=tmp_path) as worker:
            try:
                wait_until(lambda: awaited in target.read_bytes())  # noqa: B023
            finally:
                worker.kill()
        print(f"{kind.name}, round {round}: {time.monotonic() - began:.1f} s")
    whole = [line for line in target.read_bytes().splitlines() if line.endswith(b">")]
    assert list(dict.fromkeys(whole)) == lines
