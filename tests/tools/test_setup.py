"""tools/setup.sh: which installer it chooses, and what it installs. pip and uv only take notes."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs bash")

ROOT = Path(__file__).parents[2]
FAKE = """#!/bin/sh
case "{name} $*" in
    *"config list") echo "$SETTINGS" ;;
    ${{FAILS:-nothing}}) exit 1 ;;
    *--require-hashes*.lock*) echo {name} $(echo "$*" | grep -o '[a-z-]*[.]lock') >> ~/notes ;;
esac
"""
INDEX = "global.index-url='https://packages.example/simple'"
PROXY = "global.proxy='http://proxy.example'"


@pytest.fixture
def set_up(tmp_path):
    """Runs the script, and returns who has installed which lock file."""
    (tmp_path / "bin").mkdir()
    for file, name in ("python", "pip"), ("uv", "uv"):
        (tmp_path / "bin" / file).write_text(FAKE.format(name=name))
        (tmp_path / "bin" / file).chmod(0o755)

    def set_up(*mode, **variables):
        (tmp_path / "notes").write_text("")
        variables |= {"HOME": str(tmp_path), "PATH": os.environ["PATH"]}
        subprocess.run(["tools/setup.sh", tmp_path, *mode], cwd=ROOT, env=variables, check=True)
        return (tmp_path / "notes").read_text().strip()

    return set_up


def test_the_lab_gets_its_part_and_the_tests_add_the_rest(set_up):
    assert set_up("lab") == "uv requirements-lab.lock"
    assert set_up("lab") == ""
    assert set_up() == "uv requirements.lock"
    assert set_up("lab") == set_up() == ""


@pytest.mark.parametrize(
    ("variables", "installer"),
    [
        ({"FAILS": "uv *"}, "pip"),
        ({"FAILS": "*uv.txt"}, "pip"),
        ({"SETTINGS": INDEX}, "pip"),
        ({"SETTINGS": PROXY}, "pip"),
        ({"SETTINGS": INDEX, "UV_DEFAULT_INDEX": "https://packages.example/simple"}, "uv"),
        ({"SETTINGS": PROXY, "https_proxy": "http://proxy.example"}, "uv"),
        ({"SETTINGS": "global.timeout='60'"}, "uv"),
    ],
)
@pytest.mark.skipif(Path("/etc/uv/uv.toml").exists(), reason="this machine configures uv")
def test_pip_installs_only_if_uv_cannot(set_up, variables, installer):
    assert set_up("lab", **variables) == f"{installer} requirements-lab.lock"


def test_a_failed_installation_is_tried_again(set_up):
    with pytest.raises(subprocess.CalledProcessError):
        set_up("lab", FAILS="*.lock*")
    assert set_up("lab") == "uv requirements-lab.lock"
