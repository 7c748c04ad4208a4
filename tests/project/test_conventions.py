"""Project-wide checks: linting, types, import rules, import time, the no-skip option, and that
the stored notebooks match their scripts.
"""

from __future__ import annotations

import ast
import fnmatch
import json
import re
import runpy
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from parts import PARTS

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "minikafka"
SOURCES = sorted(PACKAGE.rglob("*.py"))
NOTEBOOKS = sorted(path for path in ROOT.glob("notebooks/*.ipynb") if "." not in path.stem)

# Modules that reach the world (clock, chance, disk, network, other processes).
WORLD = {"asyncio", "os", "random", "selectors", "socket", "subprocess", "threading", "time"}
# ... and where they may be used. Everything else is a machine that is told what happens.
MAY_USE_WORLD = (
    "pytest_plugin.py",
    *(
        "engine/runtime/",
        "engine/launch/",
        "engine/disk/",
        "cli/",
        "viz/",
        "lab/course/progress.py",
    ),
    "tiny/__main__.py",
    "testing/",  # starts a broker process
    "lab/course/grading.py",  # starts kernels
    "lab/course/helpers/real_cluster.py",  # starts servers for the chapters
    "lab/course/helpers/real_process.py",  # and clients
    "simulator/programs/aio/",  # replaces them for a user's program
    "simulator/programs/scripts/",  # likewise
    "simulator/programs/real_sleep.py",  # likewise
    "simulator/listening/",  # lets real clients join
    "lab/experiments/search/determinism_check.py",  # starts a process
    "connect/connectors/",  # files and databases
)

TEXT_CALLS = {"open", "read_text", "write_text", "File"}


def imports(path: Path) -> Iterator[tuple[str, list[str]]]:
    """(module, names) of every import that runs; those for type checkers only are left out."""

    def walk(nodes: list[ast.stmt]) -> Iterator[tuple[str, list[str]]]:
        for node in nodes:
            if isinstance(node, ast.Import):
                yield from ((alias.name, []) for alias in node.names)
            elif isinstance(node, ast.ImportFrom):
                yield node.module or "", [alias.name for alias in node.names]
            elif isinstance(node, ast.If) and "TYPE_CHECKING" in ast.dump(node.test):
                yield from walk(node.orelse)
            else:
                for field in ("body", "orelse", "finalbody", "handlers", "cases"):
                    yield from walk(getattr(node, field, []))

    return walk(ast.parse(path.read_text(encoding="utf-8")).body)


@pytest.mark.parametrize("command", ["ruff check", "mypy"])
def test_checker_finds_nothing(command: str) -> None:
    done = subprocess.run(
        [sys.executable, "-m", *command.split()], capture_output=True, text=True, cwd=ROOT
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_only_the_drivers_touch_the_world() -> None:
    may_import = re.compile(rf"\b(import|from) .*\b({'|'.join(WORLD)})\b")  # parsing is slower
    worldly = [
        f"{path.relative_to(ROOT)} imports {module}"
        for path in SOURCES
        if not path.relative_to(PACKAGE).as_posix().startswith(MAY_USE_WORLD)
        and may_import.search(path.read_text(encoding="utf-8"))
        for module, names in imports(path)
        if module.partition(".")[0] in WORLD and (module, names) != ("random", ["Random"])
    ]
    assert not worldly


@pytest.mark.slow
def test_text_files_name_their_encoding() -> None:
    """The default is cp949 or cp1252 on many Windows machines."""
    opens_text = re.compile(r"""(open|.*\.(read|write)_text)\(|(.*\.open|click\.File)\('[rwa]'""")
    is_explicit = re.compile(r"encoding|'(utf|ascii|latin)|'[rwa]b'|read_text\('")
    calls = [
        f"{path.relative_to(ROOT)}:{node.lineno}"
        for path in [*SOURCES, *ROOT.glob("notebooks/src/*.py")]
        if re.search(r"open\(|_text\(|File\(", source := path.read_text(encoding="utf-8"))
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call)
        and getattr(node.func, "attr", getattr(node.func, "id", "")) in TEXT_CALLS
        and opens_text.match(text := ast.unparse(node))
        and not is_explicit.search(text)
    ]
    assert not calls


def loaded(code: str) -> set[str]:
    """The modules that a fresh interpreter loads to run this, beyond those it starts with."""
    code = f"import sys; before = set(sys.modules); {code}; print(*set(sys.modules) - before)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, cwd=ROOT)
    assert done.returncode == 0, done.stderr
    return set(done.stdout.split())


# How long a start takes is measured by `make bench ARGS=start`; what makes it short is this.
def test_import_loads_nothing_that_is_not_used_yet() -> None:
    modules = loaded("import minikafka")
    ours = {name for name in modules if name.startswith("minikafka")}
    assert ours == {"minikafka", "minikafka.version"}
    others = {name.partition(".")[0] for name in modules} - sys.stdlib_module_names
    assert others == {"minikafka", "lazy_loader"}
    assert not modules & {"asyncio", "socket", "threading", "dataclasses", "inspect"}


def test_a_broker_loads_only_what_it_needs() -> None:
    modules = loaded("import minikafka.cli, minikafka.engine.launch.serve")
    others = {name.partition(".")[0] for name in modules} - sys.stdlib_module_names
    assert others <= {"minikafka", "click", "fastcrc", "lazy_loader", "webencodings"}
    assert not modules & {"asyncio", "ssl", "dataclasses", "concurrent.futures", "logging"}
    clients = (
        "engine.admin",
        "engine.producer",
        "engine.consumer",
        "lab",
        "viz",
        "simulator",
    )
    unused = tuple(f"minikafka.{name}" for name in (*clients, "testing"))
    assert not [name for name in modules if name.startswith(unused)]


def test_a_search_loads_no_picture_and_no_course() -> None:
    modules = loaded("from minikafka.lab import search")
    unused = "minikafka.viz", "minikafka.lab.course"
    assert not [name for name in modules if name.startswith(unused)]


@pytest.mark.slow
def test_a_skip_can_be_forbidden(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytester.makeconftest((ROOT / "tests/conftest.py").read_text(encoding="utf-8"))
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tools"))
    pytester.makepyfile(
        test_one="import pytest\ndef test_it(): pytest.skip('no kcat here')",
        test_two="import pytest\npytest.importorskip('no_such_package')",
    )
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")  # nbval's alone take seconds
    monkeypatch.delenv("MINIKAFKA_NO_SKIP", raising=False)
    pytester.runpytest_subprocess().assert_outcomes(skipped=2)
    monkeypatch.setenv("MINIKAFKA_NO_SKIP", "1")
    result = pytester.runpytest_subprocess("--continue-on-collection-errors")
    result.assert_outcomes(failed=1, errors=1)
    result.stdout.fnmatch_lines(["*may not skip (MINIKAFKA_NO_SKIP=1): *no kcat here*"])


@pytest.mark.slow
def test_a_files_fixtures_are_freed_without_failing_the_next_file(pytester, monkeypatch):
    pytester.makeconftest((ROOT / "tests/conftest.py").read_text(encoding="utf-8"))
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tools"))
    first = """
        import pytest, weakref
        ALIVE = weakref.WeakSet()
        class Broker: pass
        @pytest.fixture
        def broker(): return Broker()
        def test_it(broker):
            broker.cycle, broker.file = broker, open(__file__)
            ALIVE.add(broker)
    """
    second = """
        import pytest, test_a
        @pytest.mark.filterwarnings("error")
        def test_it(): assert not test_a.ALIVE
    """
    pytester.makepyfile(test_a=first, test_b=second)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.runpytest_subprocess().assert_outcomes(passed=2)


def test_each_folder_of_tests_is_a_package() -> None:
    """Or pytest imports tests/notebooks as `notebooks`, which hides tools/notebooks.py."""
    folders = {folder for test in ROOT.glob("tests/**/test_*.py") for folder in test.parents}
    inside = [folder for folder in folders if folder.is_relative_to(ROOT / "tests")]
    assert [folder for folder in inside if not (folder / "__init__.py").exists()] == []


def test_the_lists_of_slow_files_name_files_that_exist() -> None:
    lists = runpy.run_path(str(ROOT / "conftest.py"))
    files = [path for folder in ("tests", "notebooks") for path in (ROOT / folder).rglob("*")]
    names = [path.relative_to(ROOT).as_posix() for path in files]
    patterns = [f"tests/{each}" for part in PARTS.values() for each in part.split()]
    for name in "SLOW_FILES", "RELEASE_FILES", "REAL_TIME_IF_SLOW", "QUICK_NOTEBOOKS":
        patterns += lists[name]
    for pattern in patterns:
        assert fnmatch.filter(names, pattern), pattern


@pytest.mark.slow
def test_each_test_runs_in_one_lane_and_the_deterministic_one_refuses_sockets(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Uses the selections of the Makefile on a small project."""
    lanes = re.findall(r"-m '(.*?)'", (ROOT / "Makefile").read_text("utf-8"))
    in_ci = [lane.replace("$(SUITE)", "not release") for lane in lanes]
    for_release = [lane.replace("$(SUITE)", "release") for lane in lanes[1:]]
    pytester.makeconftest((ROOT / "conftest.py").read_text(encoding="utf-8"))
    pytester.makeini("[pytest]\nmarkers = slow\n release\n real_time")
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tools"))
    tests = """
        import pytest, socket
        def test_plain(): pass
        def test_page(browser): pass
        @pytest.mark.slow
        def test_unmarked_server(): socket.create_server(("127.0.0.1", 0)).close()
        @pytest.mark.slow
        def test_slow(): pass
        @pytest.mark.real_time
        def test_server(): pass
        @pytest.mark.release
        def test_long(): pass
    """
    files = {"tests/rules/test_a": tests, "tests/interop/test_b": "def test_client(): pass"}
    files["tests/release/test_new"] = "def test_longer(): pass"
    files["tests/bench/test_c"] = "def test_benchmark(): pass"
    pytester.makepyfile(**files)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")

    def selected(*options: str) -> set[str]:
        output = pytester.runpytest_subprocess("--collect-only", "-q", *options).stdout.str()
        return set(re.findall(r"::test_(\w+)", output))

    expected = [{"plain"}, {"unmarked_server", "slow"}, {"page", "server", "client"}]
    assert [selected("-m", lane) for lane in in_ci] == expected
    assert [selected("-m", lane) for lane in for_release] == [{"long", "longer"}, {"benchmark"}]
    assert selected("-m", "release", "--part", "engine") == {"long"}
    assert selected("-m", "release", "--part", [*PARTS][-1]) == {"longer", "benchmark"}
    result = pytester.runpytest_subprocess("-m", in_ci[1])
    result.assert_outcomes(passed=2, errors=1)
    result.stdout.fnmatch_lines(["*teardown of test_unmarked_server*", "*mark it `real_time`"])


@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)
def test_stored_notebook_is_executed_small_and_equal_to_its_script(path: Path) -> None:
    import jupytext

    notebook = json.loads(path.read_text(encoding="utf-8"))
    sources = ["".join(cell["source"]) for cell in notebook["cells"]]
    script = jupytext.read(path.parent / "src" / f"{path.stem}.py")
    assert sources == [cell.source for cell in script.cells], "run `make notebooks`"
    assert all(
        cell["execution_count"] for cell in notebook["cells"] if cell["cell_type"] == "code"
    ), "a cell that never ran is never compared"
    assert "widgets" not in notebook["metadata"]
    assert path.stat().st_size < 900_000
