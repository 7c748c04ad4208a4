"""Packaging: the wheel's files and dependencies."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tomllib
import zipfile
from importlib.metadata import metadata, packages_distributions
from itertools import chain
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
CHAPTERS = sorted((ROOT / "notebooks" / "src").glob("[0-9]*.py"))
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
EXTRAS = PROJECT["optional-dependencies"]
PYTHONS = [each.rpartition(" ")[2] for each in PROJECT["classifiers"] if ":: Python :: 3." in each]


def test_every_file_states_the_same_pythons() -> None:
    oldest, *_, newest = PYTHONS
    assert PROJECT["requires-python"] == f">={oldest}"
    for name in "README.md", "CONTRIBUTING.md", "Makefile", "docs/teaching.md", "tools/setup.sh":
        text = (ROOT / name).read_text(encoding="utf-8")
        assert {*re.findall(r"Python (3\.\d+) (?:or newer|to)", text)} == {oldest}, name
        assert {*re.findall(r" to (3\.1\d)\b", text)} == {newest}, name
    setup = (ROOT / "tools/setup.sh").read_text(encoding="utf-8")
    assert " ".join(f"python{each}" for each in PYTHONS) in setup
    assert f"minor > {newest.removeprefix('3.')}" in setup


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The files of the wheel, as pip lays them out."""
    folder = tmp_path_factory.mktemp("installed")
    build = [sys.executable, "-m", "hatchling", "build", "--target", "wheel", "--directory", folder]
    subprocess.run(build, cwd=ROOT, check=True, capture_output=True)
    (wheel,) = folder.glob("*.whl")
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(folder)
    return folder


def test_the_wheel_has_every_file_of_the_package_and_no_tool(installed: Path) -> None:
    tracked = subprocess.check_output(["git", "ls-files", "minikafka"], cwd=ROOT, text=True)
    assert [name for name in tracked.splitlines() if not (installed / name).exists()] == []
    assert [each.name for each in installed.glob("[!.]*/") if "-" not in each.name] == ["minikafka"]


RUN_THE_COURSE = """
import json
import linecache
from pathlib import Path
from minikafka.lab.course.notebook_copies import copy_chapters

assert copy_chapters(Path("course")) == []
assert Path("course/from_scratch/8_failover.ipynb").exists()
assert Path("course/index.ko.ipynb").exists()  # translations have the same code
chapters = sorted(each for each in Path("course").glob("*.ipynb") if len(each.suffixes) == 1)
for chapter in (each for each in chapters if each.name.startswith("00")):
    cells = {"__name__": "__main__"}
    for cell in json.loads(chapter.read_text(encoding="utf-8"))["cells"]:
        if cell["cell_type"] == "code":
            name, text = f"<{chapter.name} {cell['id']}>", "".join(cell["source"])
            linecache.cache[name] = len(text), None, text.splitlines(True), name  # as Jupyter does
            exec(compile(text, name, "exec"), cells)
print(*[chapter.name for chapter in chapters])
"""


@pytest.mark.real_time
def test_the_course_comes_along_and_runs_without_the_checkout(
    installed: Path, tmp_path: Path
) -> None:
    done = subprocess.run(
        [sys.executable, "-c", RUN_THE_COURSE],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(installed), "JUPYTER_DATA_DIR": str(tmp_path)},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stderr
    notebooks = [f"{path.stem}.ipynb" for path in CHAPTERS]
    pages = "experiments", "glossary", "handout", "index", "playground", "questions", "workshop"
    others = [f"{name}.ipynb" for name in pages]
    assert done.stdout.splitlines()[-1].split() == [*notebooks, *others]


@pytest.mark.real_time
def test_pytest_finds_the_plug_in(installed: Path, tmp_path: Path) -> None:
    """The plug-in is found by name in the wheel's metadata."""
    (tmp_path / "test_it.py").write_text(
        "def test_it(minikafka):\n"
        "    import minikafka.testing as used\n"
        "    print(used.__file__, minikafka.topic())\n"
    )
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "minikafka", "-s"],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(installed), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"{installed / 'minikafka/testing/__init__.py'} minikafka-topic-1" in done.stdout


def declared_by(*extras: str) -> set[str]:
    """The packages that pyproject.toml itself names for the core and for these extras."""
    lines = chain(PROJECT["dependencies"], *map(EXTRAS.get, extras))
    found = {"minikafka"}
    for each in map(Requirement, lines):
        if each.name == "minikafka":
            found |= declared_by(*each.extras)
        else:
            assert ">=" in str(each.specifier), f"{each.name} has no lower bound"
            found.add(canonicalize_name(each.name))
    return found


@pytest.mark.parametrize(
    ("folders", "extras"),
    [
        (["notebooks", "minikafka/lab", "minikafka/simulator", "minikafka/viz"], ["lab"]),
        (["minikafka", "tests", "tools"], EXTRAS),
    ],
)
def test_every_imported_package_is_declared(folders: list[str], extras: list[str]) -> None:
    """A package that only comes with another one may be too old for us."""
    files = [path for folder in folders for path in ROOT.glob(f"{folder}/**/*.py")]
    code = "\n".join(path.read_text(encoding="utf-8") for path in files)
    modules = set(re.findall(r"(?m)^ *(?:import|from(?= \S+ import)) (\w+)", code))
    here = packages_distributions()
    needed = {canonicalize_name(name) for module in modules for name in here.get(module, [])}
    assert {"ipython", "plotly", "traitlets"} <= needed <= declared_by(*extras)


def test_the_labs_lock_file_is_the_part_that_the_course_needs() -> None:
    """Run `make lock` after changing pyproject.toml."""

    def pins_in(name: str) -> set[tuple[str, str, str]]:
        lock = (ROOT / name).read_text(encoding="utf-8")
        return set(re.findall(r"(?m)^([\w.-]+)==(\S+).*((?:\n +--hash.*)+)", lock))

    pins = pins_in("requirements-lab.lock")
    assert pins < pins_in("requirements.lock")
    names = {"minikafka", *(name for name, _, _ in pins)}
    assert declared_by("lab") <= names and not names & {"mypy", "playwright"}


def test_the_lock_file_has_what_pyproject_asks_for() -> None:
    """Run `make lock` after changing pyproject.toml."""
    lock = (ROOT / "requirements.lock").read_text(encoding="utf-8")
    assert "://" not in lock, "it names an address, and others have their own"
    locked = dict(re.findall(r"^([\w.-]+)==(\S+)", lock, re.MULTILINE))
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    asked = [
        *project["build-system"]["requires"],
        *project["project"]["dependencies"],
        *chain(*project["project"]["optional-dependencies"].values()),
        *chain(*project["dependency-groups"].values()),
    ]
    for wanted in map(Requirement, asked):
        if wanted.name != "minikafka":  # one extra includes another
            assert locked[canonicalize_name(wanted.name)] in wanted.specifier, str(wanted)


def test_every_install_hint_names_an_extra_that_there_is() -> None:
    code = "\n".join(path.read_text(encoding="utf-8") for path in ROOT.glob("minikafka/**/*.py"))
    hints = set(re.findall(r"""(?:install_hint\(|with needs\(.*, )["'](\w+)""", code))
    assert not re.search(r"install .?minikafka\[\S*\](?! @)", code), "the project is on no index"
    assert hints and hints <= {*metadata("minikafka").get_all("Provides-Extra", [])}
