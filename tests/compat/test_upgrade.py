"""`pip install --upgrade` replaces the latest release with today's wheel.

pip keeps an installed package if the new wheel has the same version. So this test fails until the
version in minikafka/version.py is higher than that of the latest release.
"""

from __future__ import annotations

import os
import re
import site
import subprocess
import sys
import sysconfig
import venv
import zipfile
from pathlib import Path

import pytest

import minikafka as mk

from .git_history import unpack

ROOT = Path(__file__).parents[2]
LATEST_RELEASE = "8e1d7ee746d1b7cf57ff31776e5e72dad5f37736"
"""The commit of 0.8.0. The repository has no tags."""


def run(*command: str | Path, cwd: Path) -> str:
    """A command's output. The caller's settings for Python and pip do not apply."""
    kept = {
        name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PIP_"))
    }
    kept["PIP_CONFIG_FILE"] = os.devnull
    done = subprocess.run(command, cwd=cwd, env=kept, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


def build_wheel(source: Path, folder: Path) -> Path:
    run(sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", folder, cwd=source)
    (wheel,) = folder.glob("*.whl")
    return wheel


def in_wheel(wheel: Path) -> dict[str, bytes]:
    """The files of the package, without its metadata."""
    with zipfile.ZipFile(wheel) as packed:
        return {name: packed.read(name) for name in packed.namelist() if ".dist-info/" not in name}


class Environment:
    """A new virtual environment. It borrows pip and the dependencies, so it needs no network."""

    def __init__(self, folder: Path) -> None:
        venv.create(folder, symlinks=sys.platform != "win32")
        paths = sysconfig.get_paths("venv", {"base": str(folder), "platbase": str(folder)})
        self.folder = folder
        self.scripts = Path(paths["scripts"])
        self.packages = Path(paths["purelib"])
        # The borrowed folder also has our own minikafka, which pip must not see.
        borrowed = folder / "borrowed"
        borrowed.mkdir()
        for packages in {Path(each).resolve() for each in site.getsitepackages()}:
            for path in packages.glob("*"):
                if "minikafka" not in path.name:
                    (borrowed / path.name).symlink_to(path)
        (self.packages / "borrowed.pth").write_text(str(borrowed), encoding="utf-8")

    def run(self, program: str, *arguments: str | Path) -> str:
        return run(self.scripts / program, *arguments, cwd=self.folder)

    def install(self, *arguments: str | Path) -> None:
        # Compiling every file would take most of this test's time.
        self.run("python", "-m", "pip", "install", "--no-index", "--no-compile", *arguments)

    def files(self) -> dict[str, bytes]:
        """The installed files, without metadata and bytecode."""
        paths = {
            path.relative_to(self.packages).as_posix(): path
            for path in self.packages.rglob("*")
            if path.is_file() and path.suffix != ".pyc" and path.name != "borrowed.pth"
        }
        return {name: path.read_bytes() for name, path in paths.items() if ".dist-info" not in name}


@pytest.mark.real_time
@pytest.mark.skipif(sys.platform == "win32", reason="needs symbolic links")
def test_pip_replaces_the_latest_release_completely(tmp_path: Path) -> None:
    release = unpack(LATEST_RELEASE, tmp_path / "release")
    # Today's wheel may have all files of the release. This one stands for a module that is gone.
    (release / "minikafka/removed_since.py").touch()
    old, new = build_wheel(release, tmp_path / "old"), build_wheel(ROOT, tmp_path / "new")
    environment = Environment(tmp_path / "environment")

    environment.install(old)
    assert environment.files().keys() == in_wheel(old).keys()
    before = environment.run("minikafka", "--version")
    environment.run("python", "-c", "import minikafka.removed_since")  # writes its bytecode

    environment.install("--upgrade", new)
    after = environment.run("minikafka", "--version")
    assert after != before, "raise the version in minikafka/version.py"
    assert after == f"minikafka, version {mk.__version__}"
    assert numbers(after) > numbers(before)
    script = "import minikafka as mk; mk.Simulator().broker(); print(mk.__version__, mk.__file__)"
    found = environment.run("python", "-c", script)
    assert found == f"{mk.__version__} {environment.packages / 'minikafka/__init__.py'}"

    installed, expected = environment.files(), in_wheel(new)
    assert installed.keys() == expected.keys()
    assert not [name for name in expected if installed[name] != expected[name]]
    assert not list(environment.packages.rglob("removed_since*"))
    metadata = [path.name for path in environment.packages.glob("*.dist-info")]
    assert metadata == [f"minikafka-{mk.__version__}.dist-info"]


def numbers(text: str) -> list[int]:
    return [int(each) for each in re.findall(r"\d+", text)]
