"""For every test and every notebook that is tested: the lane in which it runs.

    quick          `make test`: every test that is not slow
    deterministic  the slow tests that only compute, in this process or in its children
    real-time      the slow tests with sockets, servers, browsers or other real timeouts

In CI, the deterministic lane runs beside the real-time one, at a lower priority so that it does not
starve the tests that have timeouts. The release suite runs its own slow tests in the same way:
those in tests/release, and those that are marked `release` (tools/parts.py).

A test is slow if it takes longer than CONTRIBUTING.md allows, or needs a program that pip does not
install. Give such a test `@pytest.mark.slow`, or else `@pytest.mark.real_time`, which implies it,
unless one of the lists below covers it. The deterministic lane fails a test that opens a socket,
but it cannot see those of a child process.
"""

import os
import sys
from collections.abc import Generator, Iterator
from fnmatch import fnmatch
from pathlib import Path

import pytest
from kernels import NbvalManager
from parts import PARTS, part_of

os.environ["MINIKAFKA_PROGRESS"] = ""  # a reader's own progress is left alone
# Plotly 5 would add its whole script to a chart, which the stored notebooks lack.
os.environ["PLOTLY_RENDERER"] = "plotly_mimetype"

QUICK = "not slow"
DETERMINISTIC = "slow and not real_time"
"""How the `-m` of the first two lanes begins in the Makefile."""

RELEASE_FILES = ("tests/release/test_*.py", "tests/bench/test_*.py")
REAL_TIME_FILES = (
    *(f"tests/{name}/*" for name in ("bench", "browser", "cli", "interop", "platforms")),
    "tests/*_against_*.py",  # comparisons with Apache Kafka
    *(
        f"tests/connect/test_{name}.py"
        for name in ("capture", "databases", "polling", "sink_values")
    ),
    "notebooks/*.ipynb",
)
SLOW_FILES = (*REAL_TIME_FILES, "tests/engine/watch/*", "tests/lab/experiments/test_rehearsal.py")
REAL_TIME_IF_SLOW = (
    *(f"tests/engine/{name}/*" for name in ("launch", "runtime", "security")),
    "tests/simulator/listening/*",
    "tests/testing/*",
)
REAL_TIME_FIXTURES = {"browser", "shared"}
QUICK_NOTEBOOKS = (
    "notebooks/00_the_whole_game.ipynb",
    "notebooks/04_the_producer.ipynb",
    "notebooks/07_who_leads.ipynb",
    "notebooks/from_scratch/1_segments.ipynb",
)


def is_among(patterns: tuple[str, ...], file: str) -> bool:
    return file not in QUICK_NOTEBOOKS and any(fnmatch(file, each) for each in patterns)


def runs_in_real_time(item: pytest.Item, file: str) -> bool:
    if hasattr(item, "cell") and "real-time" in item.cell.metadata.get("tags", ()):  # of nbval
        return True
    if item.get_closest_marker("slow") and is_among(REAL_TIME_IF_SLOW, file):
        return True
    fixtures = getattr(item, "fixturenames", ())
    return is_among(REAL_TIME_FILES, file) or not REAL_TIME_FIXTURES.isdisjoint(fixtures)


def pytest_collectstart(collector: pytest.Collector) -> None:
    """tests/notebooks/test_second_run.py compares the charts, without what Plotly 5 adds."""
    if hasattr(collector, "skip_compare"):  # a notebook, for nbval
        collector.skip_compare += ("application/vnd.plotly.v1+json",)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part", choices=PARTS, help="only the files of this part (tools/parts.py)")


@pytest.hookimpl(trylast=True)  # after tests/conftest.py has marked what is outside a sample
def pytest_itemcollected(item: pytest.Item) -> None:
    file = item.nodeid.partition("::")[0]
    if is_among(RELEASE_FILES, file):
        item.add_marker("release")
    if item.get_closest_marker("release") or is_among(SLOW_FILES, file):
        item.add_marker("slow")
    if runs_in_real_time(item, file):
        item.add_marker("real_time")
    if item.get_closest_marker("real_time"):
        item.add_marker("slow")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not even import a file that has none of the chosen tests, because each worker would."""
    if collection_path.is_dir() or not collection_path.is_relative_to(config.rootpath):
        return None
    file = collection_path.relative_to(config.rootpath).as_posix()
    marks, part = config.getoption("markexpr"), config.getoption("part")
    if part is not None:
        return part_of(file) != part or None
    if marks == QUICK:
        return is_among((*SLOW_FILES, *RELEASE_FILES), file) or None
    return (marks.endswith("not release") and is_among(RELEASE_FILES, file)) or None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None]:
    """Start nbval's kernels with our manager, for which nbval has no option.

    The patch must not outlast the set-up, because `search` and `sweep` use no workers while a
    library is patched.
    """
    with pytest.MonkeyPatch.context() as patch:
        if hasattr(item, "cell"):
            patch.setattr("nbval.kernel.KernelManager", NbvalManager)
        return (yield)


@pytest.fixture(scope="session")
def ports_used(pytestconfig: pytest.Config) -> list[object]:
    """The addresses that this process binds or connects to, noted in the deterministic lane."""
    addresses: list[object] = []

    def note(event: str, arguments: tuple[object, ...]) -> None:
        if event in ("socket.bind", "socket.connect") and isinstance(arguments[1], tuple):
            addresses.append(arguments[1])

    if pytestconfig.getoption("markexpr").startswith(DETERMINISTIC):
        sys.addaudithook(note)
    return addresses


@pytest.fixture(autouse=True)
def keep_sockets_out_of_the_deterministic_lane(ports_used: list[object]) -> Iterator[None]:
    yield
    if ports_used:
        address = ports_used[0]
        ports_used.clear()
        pytest.fail(f"it has used {address}, so mark it `real_time`", pytrace=False)
