"""`make soak` takes the tests that the others leave, keeps to its budget, and can continue."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from soak import fingerprint

ROOT = Path(__file__).parents[2]
FILES = {
    "pyproject.toml": f"""
        [tool.pytest.ini_options]
        testpaths = ["tests"]
        pythonpath = [{str(ROOT / "tools")!r}]
        norecursedirs = ["example", "soak"]
        addopts = "-p xdist -p timeout -p searches"
        markers = ["soak", "sample", "search", "simulated", "alone"]
    """,
    "tests/test_matrix.py": """
        import pytest

        @pytest.mark.sample(where=lambda seed: seed < 2)
        @pytest.mark.parametrize("seed", range(5))
        def test_seed(seed):
            open("runs.txt", "a").write(f"{seed} ")
    """,
    "tests/example/test_copied.py": "import missing",
    "tests/soak/test_long.py": """
        import os, pytest

        @pytest.mark.simulated
        def test_long():
            assert os.path.exists("mended"), "not mended yet"
    """,
}


pytestmark = [
    pytest.mark.real_time,
    pytest.mark.skipif(sys.platform == "win32", reason="needs nice"),
]


@pytest.fixture
def project(pytester, monkeypatch):
    """Writes the files of a small project."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTEST_XDIST_AUTO_NUM_WORKERS", "1")

    def write(files):
        for name, text in files.items():
            (path := pytester.path / name).parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text.replace("\n        ", "\n"), encoding="utf-8")

    write({"pyproject.toml": FILES["pyproject.toml"]})
    return write


def run_soak(*arguments):
    command = [sys.executable, ROOT / "tools/soak.py", *arguments]
    return subprocess.run(command, capture_output=True, text=True)


def results_of(done):
    rows = [line.split() for line in done.stdout.splitlines() if " min  " in line]
    return done.returncode, {row[0]: " ".join(row[4:]) for row in rows}


def soak(*arguments):
    return results_of(run_soak(*arguments))


def test_a_soak_runs_the_rest_and_repeats_only_what_has_not_passed(pytester, project):
    project(FILES)
    (pytester.path / "tests/conftest.py").write_bytes((ROOT / "tests/conftest.py").read_bytes())
    runs = pytester.path / "runs.txt"
    pytester.runpytest_subprocess("-m", "not soak").assert_outcomes(passed=2, deselected=3)
    parts = {"tests/soak/test_long.py": "1 failed", "tests/test_matrix.py": "3 passed"}
    assert soak("--full") == (1, parts | {"all": "1 failed, 3 passed"})
    (output,) = pytester.path.glob("build/soak/*/tests-soak-test_long.py.txt")
    assert "not mended yet" in output.read_text(encoding="utf-8")
    (pytester.path / "mended").touch()
    assert soak("--full") == (0, parts | {"tests/soak/test_long.py": "1 passed", "all": "4 passed"})
    assert runs.read_text() == "0 1 2 3 4 "
    (pytester.path / "tests/changed.py").touch()
    assert soak("--full")[0] == 0
    assert runs.read_text() == "0 1 2 3 4 2 3 4 "


def test_nothing_runs_beside_a_test_that_must_be_alone(project):
    tests = """
        import os, pytest, time

        def test_real():
            assert os.path.exists("ended")

        @pytest.mark.simulated
        def test_simulated():
            assert os.path.exists("ended")

        @pytest.mark.alone
        def test_timed():
            time.sleep(2)
            open("ended", "w").close()
    """
    project({"tests/soak/test_timed.py": tests})
    assert soak("--full") == (0, {"tests/soak/test_timed.py": "3 passed", "all": "3 passed"})


SEARCHES = """
        import os, pytest, time

        pytestmark = pytest.mark.simulated

        @pytest.mark.search("seed", range(3))
        def test_each(seed, tmp_path):
            assert not [*tmp_path.iterdir()]
            (tmp_path / "used").touch()
            open("each.txt", "a").write(f"{seed} ")
            time.sleep(0.01)
            assert not (os.path.exists("broken") and seed % 10 == 4)

        @pytest.mark.search("seeds", [range(2)])
        def test_all(seeds):
            for seed in seeds:
                open("all.txt", "a").write(f"{seed} ")
                time.sleep(0.01)
"""


def played(name):
    """The seeds that a test of SEARCHES has played since the last call."""
    path = Path(f"{name}.txt")
    seeds = [*map(int, path.read_text().split())]
    path.unlink()
    return seeds


@pytest.mark.soak
def test_a_search_plays_the_new_seeds_that_it_prints_and_full_plays_the_listed_ones(project):
    project({"tests/soak/test_search.py": SEARCHES})
    done = run_soak("--minutes=0.15")
    assert results_of(done)[1]["all"] == "2 passed"
    for name in "each", "all":
        first, end = re.search(rf"seeds (\d+):(\d+) .*test_{name}", done.stdout).groups()
        assert played(name) == [*range(int(first), int(end))] and int(first) >= 1_000_000
    assert soak("--full")[1]["all"] == "4 passed"
    assert (played("each"), played("all")) == ([0, 1, 2], [0, 1])


def test_the_command_of_a_failure_repeats_its_seed(project):
    project({"tests/soak/test_search.py": SEARCHES, "broken": ""})
    done = run_soak("-k", "test_each")
    assert results_of(done) == (1, {"tests/soak/test_search.py": "1 failed", "all": "1 failed"})
    *passed, failed = played("each")
    command = re.search("Repeat a failure with: (.*)", done.stdout)[1]
    assert subprocess.run(shlex.split(command), capture_output=True).returncode == 1
    assert len(passed) == 4 and played("each") == [failed]


@pytest.mark.soak
def test_the_next_soak_repeats_the_seeds_of_a_failure_until_they_pass(project):
    fails_once = """
        import os, pytest

        @pytest.mark.search("seeds", [range(2)])
        def test_all(seeds):
            for seed in seeds:
                open("all.txt", "a").write(f"{seed} ")
                if seed % 10 == 2 and not os.path.exists("bad"):
                    open("bad", "w").write(str(seed))
                assert not os.path.exists("bad") or open("bad").read() != str(seed)
    """
    project({"tests/soak/test_search.py": fails_once})
    assert soak()[0] == 1
    seeds = played("all")
    assert (soak("--minutes=0")[0], played("all")) == (1, seeds)
    project({"bad": "none"})
    assert (soak("--minutes=0")[0], played("all")) == (0, seeds)


def test_a_search_whose_worker_has_died_has_a_command_and_a_skipped_one_has_no_seeds(project):
    searches = """
        import os, pytest

        pytestmark = pytest.mark.simulated

        @pytest.mark.search("seed", range(2))
        def test_skips(seed):
            pytest.skip("a tool is missing")

        @pytest.mark.search("seed", range(2))
        def test_dies(seed):
            if seed % 10 == 4:
                os._exit(7)
    """
    project({"tests/soak/test_search.py": searches})
    done = run_soak()
    command = re.search("Repeat a failure with: (.*)", done.stdout)[1]
    assert subprocess.run(shlex.split(command), capture_output=True).returncode == 7
    assert "test_skips" not in done.stdout


def test_a_lane_that_fails_without_a_result_is_no_success(project):
    dies = """
        import os

        def pytest_sessionstart(session):
            if session.config.getoption("soak").name == "searches":
                os._exit(1)
    """
    project({"conftest.py": dies, "tests/soak/test_long.py": "def test_long(): pass"})
    done = run_soak()
    assert done.returncode == 1 and "The lane 'searches' ended early" in done.stdout


@pytest.mark.soak
def test_without_time_each_test_runs_once_and_the_next_soak_takes_what_was_left_out(project):
    cases = """
        import pytest

        @pytest.mark.parametrize("number", range(4))
        def test_first(number):
            open("each.txt", "a").write(f"{number} ")

        def test_second():
            pass
    """
    project({"tests/soak/test_cases.py": cases, "tests/soak/test_search.py": SEARCHES})
    code, rows = soak("--minutes=0")
    assert (code, rows["tests/soak/test_cases.py"]) == (0, "3 left out, 2 passed")
    assert rows["tests/soak/test_search.py"] == "2 passed" and len(played("all")) == 1
    assert soak("-k", "test_cases")[1]["all"] == "5 passed"
    assert sorted(each for each in played("each") if each < 4) == [0, 1, 2, 3]


def test_a_soak_goes_on_after_a_worker_has_died(project):
    dies = """
        import os, pytest

        @pytest.mark.simulated
        @pytest.mark.parametrize("number", range(6))
        def test_long(number):
            if number == 2:
                os._exit(1)
    """
    project({"tests/soak/test_long.py": dies})
    code, rows = soak()
    assert (code, rows["all"]) == (1, "1 failed, 5 passed")


def test_a_file_that_is_skipped_whole_has_a_row_and_is_no_success(project):
    project({"tests/soak/test_long.py": "import pytest; pytest.importorskip('missing')"})
    assert soak() == (1, {"tests/soak/test_long.py": "1 skipped", "all": "1 skipped"})


def test_one_skipped_test_among_passed_ones_is_no_success(project):
    tests = "import pytest\ndef test_a(): pass\ndef test_b(): pytest.skip('a tool is missing')"
    project({"tests/soak/test_long.py": tests})
    code, rows = soak()
    assert (code, rows["all"]) == (1, "1 passed, 1 skipped")


def test_results_do_not_count_for_other_packages_or_settings(pytester, project, monkeypatch):
    monkeypatch.syspath_prepend(pytester.path)
    names = [fingerprint()]
    for version in 1, 2:
        project({"client.dist-info/METADATA": f"Name: client\nVersion: {version}\n"})
        names.append(fingerprint())
    monkeypatch.setenv("MINIKAFKA_SEEDS", "1")
    names.append(fingerprint())
    project({"requirements.lock": "client==3; python_version >= '3.15'"})
    names.append(fingerprint())
    project({"conftest.py": "import os"})
    assert len({*names, fingerprint(), fingerprint()}) == 6
