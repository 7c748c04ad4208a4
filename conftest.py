"""For every test and every notebook that is tested: which of them `make test` runs.

`make test` leaves out the *slow* tests, and `make test-all` includes them. A test is slow if it
takes longer than CONTRIBUTING.md allows, or needs a program that pip does not install. Give such a
test `@pytest.mark.slow`, unless one of the lists below covers it.
"""

import os
from fnmatch import fnmatch
from pathlib import Path

import pytest

os.environ["MINIKAFKA_PROGRESS"] = ""  # a reader's own progress is left alone
# Plotly 5 would add its whole script to a chart, which the stored notebooks lack.
os.environ["PLOTLY_RENDERER"] = "plotly_mimetype"

QUICK = "not slow and not soak"
"""The `-m` of `make test`."""

SLOW_FILES = (
    *(f"tests/{name}/*" for name in ("bench", "browser", "cli", "interop", "platforms")),
    "tests/engine/watch/*",
    "tests/lab/experiments/test_rehearsal.py",
    "tests/*_against_*.py",  # comparisons with Apache Kafka
    *(
        f"tests/connect/test_{name}.py"
        for name in ("capture", "databases", "polling", "sink_values")
    ),
    "notebooks/*.ipynb",
)
SLOW_FIXTURES = {"browser", "shared"}
QUICK_NOTEBOOKS = (
    "notebooks/00_the_whole_game.ipynb",
    "notebooks/04_the_producer.ipynb",
    "notebooks/07_who_leads.ipynb",
    "notebooks/from_scratch/1_segments.ipynb",
)


def is_slow_file(name: str) -> bool:
    return name not in QUICK_NOTEBOOKS and any(fnmatch(name, each) for each in SLOW_FILES)


def pytest_collectstart(collector: pytest.Collector) -> None:
    """tests/notebooks/test_second_run.py compares the charts, without what Plotly 5 adds."""
    if hasattr(collector, "skip_compare"):  # a notebook, for nbval
        collector.skip_compare += ("application/vnd.plotly.v1+json",)


def pytest_itemcollected(item: pytest.Item) -> None:
    fixtures = getattr(item, "fixturenames", ())
    if is_slow_file(item.nodeid.partition("::")[0]) or SLOW_FIXTURES.intersection(fixtures):
        item.add_marker("slow")
    if hasattr(item, "cell") and "real-time" in item.cell.metadata.get("tags", ()):  # of nbval
        item.add_marker("slow")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """`make test` does not even import the slow files, because each worker would have to."""
    if config.getoption("markexpr") != QUICK:
        return None
    return is_slow_file(collection_path.relative_to(config.rootpath).as_posix()) or None
