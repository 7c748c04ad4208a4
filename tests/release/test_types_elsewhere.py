"""The code uses only names that Python has on Windows and macOS. Benchmarks may need Linux."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("platform", ["win32", "darwin"])
def test_mypy_finds_nothing_outside_the_benchmarks(platform: str) -> None:
    options = ["--platform", platform, "--cache-dir", f".mypy_cache/{platform}"]
    done = subprocess.run(
        [sys.executable, "-m", "mypy", *options], capture_output=True, text=True, cwd=ROOT
    )
    *problems, summary = done.stdout.splitlines()
    assert "source files" in summary, done.stdout + done.stderr
    assert not [line for line in problems if not line.startswith(("tools/bench/", "tools/"))]
