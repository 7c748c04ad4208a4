"""The examples of docs/listening.md that need kcat. tests/project/ runs the first one."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

import minikafka as mk

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("kcat"), reason="kcat is not installed"),
]

PAGE = (Path(__file__).parents[3] / "docs/listening.md").read_text(encoding="utf-8")
_, WITH_A_TERMINAL, IN_PYTEST = re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL)


def test_with_a_terminal():
    cells = {"mk": mk}
    exec(WITH_A_TERMINAL.replace("19092", "0"), cells)
    with cells["kafka"] as kafka:
        command = re.search(r"`(echo .*?)`", PAGE)[1]
        command = command.replace("127.0.0.1:19092", kafka.bootstrap_servers)
        subprocess.run(command, shell=True, check=True, timeout=100)
        assert kafka.clients == ["shop"]
        for cell in re.findall(r"`((?:sim|brokers)[.\[][^`]*)`", PAGE.partition("| to | run |")[2]):
            exec(cell, cells)
    assert [row["value"] for row in cells["sim"].records()] == [b"tea"]
    assert cells["sim"].trace.of("cut") and cells["sim"].trace.of("killed")


def test_in_pytest(tmp_path):
    names = {}
    exec(IN_PYTEST, names)
    names["test_billing_continues_after_a_network_partition"](tmp_path)
