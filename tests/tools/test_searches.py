"""A search plays its listed seeds, except in a hunt, which says how to repeat what it finds."""

import re
import shlex
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

TESTS = """
    import time, pytest

    def play(name, seed):
        with open(name, "a") as file:
            print(seed, file=file)
        time.sleep(0.01)

    @pytest.mark.search("seed", range(3))
    def test_one(seed, tmp_path):
        (tmp_path / "empty for each seed").mkdir()
        play("one", seed)
        assert seed % 1_000_000 != 4

    @pytest.mark.search("seeds", [range(2)])
    def test_all(seeds):
        for seed in seeds:
            play("all", seed)

    def test_plain():
        play("plain", 0)
"""


@pytest.fixture
def run(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[2] / "tools"))
    pytester.makeini("[pytest]\naddopts = -p searches -p timeout\nmarkers = search\n release")
    pytester.makepyfile(test_it=TESTS)
    return pytester.runpytest_subprocess


def played(name):
    return [int(line) for line in Path(name).read_text().split()]


def test_the_listed_seeds_are_played(run):
    run().assert_outcomes(passed=5)
    assert (played("one"), played("all")) == ([0, 1, 2], [0, 1])


def test_a_hunt_plays_new_seeds_and_its_command_repeats_the_failure(run):
    hunt = run("--hunt", "0.04", "--timeout", "0.5")  # a share may outlast the usual timeout
    hunt.assert_outcomes(passed=1, failed=1)
    assert not Path("plain").exists()
    assert len(played("all")) > 2 and min(played("all") + played("one")) >= 1_000_000
    found = played("one")[-1]
    Path("one").unlink()
    command = re.search(r"To repeat: pytest (.*)", hunt.stdout.str())[1]
    run(*shlex.split(command)).assert_outcomes(failed=1)
    assert played("one") == [found]


def test_a_hunt_begins_no_search_after_its_time(run):
    assert sum(run("--hunt", "0.0001").parseoutcomes().values()) <= 1


@pytest.mark.parametrize("option", ["--hunt=0", "--hunt=nan", "--seeds=5:5"])
def test_a_wrong_option_is_refused(run, option):
    assert run(option).ret == pytest.ExitCode.USAGE_ERROR
