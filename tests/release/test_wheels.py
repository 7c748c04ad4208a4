"""The extras install from wheels on the four kinds of laptop, and the lock file on Linux."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.project.test_package import PYTHONS

pytestmark = pytest.mark.real_time

ROOT = Path(__file__).parent.parent.parent

LAPTOPS = [
    f"{processor}-{system}"
    for system in ("pc-windows-msvc", "apple-darwin")
    for processor in ("x86_64", "aarch64")
]


@pytest.mark.parametrize("version", PYTHONS)
@pytest.mark.parametrize("platform", LAPTOPS)
def test_the_extras_resolve_to_wheels(platform, version):
    command = [sys.executable, "-m", "uv", "pip", "compile", "pyproject.toml", "--quiet"]
    command += ["--extra", "lab", "--extra", "metrics", "--only-binary", ":all:"]
    command += ["--python-platform", platform]
    command += ["--python-version", version]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "fastcrc==" in done.stdout and "jupyterlab==" in done.stdout


def test_the_lock_file_has_wheels_for_every_python(tmp_path):
    for version in PYTHONS:
        command = [sys.executable, "-m", "uv", "pip", "install", "--dry-run", "--no-deps"]
        command += ["--requirement", "requirements.lock", "--only-binary", ":all:"]
        command += ["--python-version", version, "--python-platform", "x86_64-manylinux_2_28"]
        done = subprocess.run(
            [*command, "--target", tmp_path], cwd=ROOT, capture_output=True, text=True
        )
        assert done.returncode == 0 and "aiokafka==" in done.stderr, done.stderr
