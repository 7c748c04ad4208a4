"""tools/setup.sh: what it makes of an environment, and who installs. pip and uv only take notes."""

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs bash")

ROOT = Path(__file__).parents[2]
FAKE = """#!/bin/sh
case "{name} $*" in
    "uv --version") [ -n "$HAS_UV" ] ;;
    *purelib*) echo ~/packages ;;
    *"config list") echo "$SETTINGS" ;;
    ${{FAILS:-nothing}}) exit 1 ;;
    *--require-hashes*.lock*) echo {name} $(echo "$*" | grep -o '[a-z-]*[.]lock') >> ~/notes ;;
esac
"""
INDEX = "global.index-url='https://packages.example/simple'"
PROXY = "global.proxy='http://proxy.example'"


def write_command(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture
def set_up(tmp_path):
    """Runs the script, and returns who has installed which lock file."""
    (tmp_path / "bin").mkdir()
    for file, name in ("python", "pip"), ("uv", "uv"):
        write_command(tmp_path / "bin" / file, FAKE.format(name=name))

    (tmp_path / "packages/plotly-6.0.dist-info").mkdir(parents=True)

    def set_up(*mode, **variables):
        (tmp_path / "notes").write_text("")
        variables |= {"HOME": str(tmp_path), "PATH": f"{tmp_path}/bin:{os.environ['PATH']}"}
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
        ({"FAILS": "pip -m *", "HAS_UV": "yes"}, "uv"),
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


def test_only_a_removed_package_makes_it_install_again(set_up, tmp_path):
    set_up("lab")
    (tmp_path / "packages/mine-1.0.dist-info").mkdir()
    newer = tmp_path / "packages/plotly-7.0.dist-info"
    (tmp_path / "packages/plotly-6.0.dist-info").rename(newer)
    assert set_up("lab") == ""
    newer.rmdir()
    assert set_up("lab") == "uv requirements-lab.lock"


def test_a_failed_installation_is_tried_again(set_up):
    with pytest.raises(subprocess.CalledProcessError):
        set_up("lab", FAILS="*.lock*")
    assert set_up("lab") == "uv requirements-lab.lock"


def set_up_offline(venv, **variables):
    """Runs the script with real Pythons, and returns its output. It ends at the first package."""
    offline = {"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": "", "UV_OFFLINE": "1", "UV_NO_CACHE": "1"}
    variables = os.environ | offline | variables
    done = subprocess.run(["tools/setup.sh", venv], cwd=ROOT, env=variables, capture_output=True)
    return (done.stdout + done.stderr).decode()


@pytest.mark.release
@pytest.mark.slow
def test_an_environment_without_pip_gets_it_and_its_commands_survive_two_moves(tmp_path):
    venv = tmp_path / "Downloads/.venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)
    write_command(venv / "bin/mine", f"#!{venv}/bin/python\nimport sys\nprint(sys.prefix)\n")
    for name in "김's Documents", "Desktop":
        venv = venv.parent.rename(tmp_path / name) / ".venv"
        assert "installing minikafka" in set_up_offline(venv)
        commands = f"source {shlex.quote(str(venv))}/bin/activate; pip --version; mine"
        pip, mine = subprocess.check_output(["bash", "-c", commands], text=True).splitlines()
        assert str(venv) in pip and mine == str(venv)


@pytest.mark.slow
def test_a_broken_environment_is_kept_and_the_first_python_that_can_makes_a_new_one(tmp_path):
    venv, first, second = tmp_path / ".venv", tmp_path / "python3.14", tmp_path / "python3.15"
    python = shlex.quote(sys.executable)  # as without a pyvenv.cfg, its packages are elsewhere
    write_command(venv / "bin/mine", "")
    write_command(venv / "bin/python", f'#!/bin/sh\n[ "$1" != -c ] || exec {python} "$@"\n')
    write_command(first, '#!/bin/sh\n[ "$2" != venv ]\n')
    write_command(second, f'#!/bin/sh\nexec {python} "$@"\n')
    assert "install python3-venv" in set_up_offline(venv, PYTHON=str(first))
    assert (venv / "bin/mine").exists(), "a failure changes nothing"
    said = set_up_offline(venv, PYTHON="", PATH=f"{tmp_path}:{os.environ['PATH']}")
    (kept,) = tmp_path.glob(".venv-*")
    assert (kept / "bin/mine").exists() and f"kept as {kept}" in said
    assert (venv / "bin/pip").exists()
