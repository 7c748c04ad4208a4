"""Gets the files of an earlier release from git's history."""

import shutil
import subprocess
from io import BytesIO
from pathlib import Path
from zipfile import ZipFile

import pytest

ROOT = Path(__file__).parents[2]


def unpack(commit, folder, *paths):
    """Write a commit's files, or those under `paths`. Without the history, the test is skipped."""
    if shutil.which("git") is None or not (ROOT / ".git").exists():
        pytest.skip("needs git and a clone, because a source archive lacks the earlier releases")
    if subprocess.run(["git", "cat-file", "-e", commit], cwd=ROOT, capture_output=True).returncode:
        pytest.skip(f"needs the commit {commit[:8]}; in a shallow clone, run git fetch --unshallow")
    command = ["git", "archive", "--format=zip", "-0", commit, *paths]
    with ZipFile(BytesIO(subprocess.check_output(command, cwd=ROOT))) as packed:
        packed.extractall(folder)
    return folder
