"""Every chapter runs as a plain program. `make test-wine` runs this with Windows's Python."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.real_time

CHAPTERS = sorted((Path(__file__).parents[2] / "notebooks" / "src").glob("[0-9]*.py"))


@pytest.mark.parametrize("chapter", CHAPTERS, ids=lambda path: path.stem)
def test_a_chapter_runs(chapter: Path, tmp_path: Path) -> None:
    env = os.environ | {"PYTHONIOENCODING": "utf-8"}  # as in a notebook
    done = subprocess.run([sys.executable, chapter], cwd=tmp_path, env=env, capture_output=True)
    assert done.returncode == 0, done.stderr.decode(errors="replace")
