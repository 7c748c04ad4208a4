"""The pytest plug-in of `make soak`. Five pytest processes, the *lanes*, share the tests:

    alone      the tests marked `alone`. The other lanes begin when this one has ended
    long       tests/soak's real brokers and clients, one test at a time
    samples    the rest of the matrices of which `make test-all` runs a sample
    simulated  the tests marked `simulated`
    searches   the seeded searches (searches.py) that need no real time

Each lane has the whole budget. It first runs every search for its share, and one case of every
other test, so a budget that is too small is exceeded. The parts then get equal shares of the
remaining time for their other cases. Each run begins those at another place.
"""

from __future__ import annotations

import json
import re
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from random import Random
from typing import Any

import pytest
from searches import DEADLINE, REPLAY, seed_range
from soak_results import LEFT_OUT, Result, lines_of, output_of, part_of, row, stored_results

USED_SHARE = 0.97
"""The last cases begin within this share of the budget."""
KILL_ROUNDS_SHARE = 1 / 40
"""The share of each search with real processes. The other tests of that lane need the rest."""
SEARCH_ID = re.compile(r"[\[-]search[\]-]")
"""The case that a search has only with `--seeds`."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--soak", type=Path, help="the lane's files, without their endings")
    parser.addoption("--soak-began", type=float, help="when the run began, as from time.time()")
    parser.addoption("--soak-budget", type=float, help="the run's budget in seconds")
    parser.addoption("--soak-left-out", action="store_true", help="run only what was left out")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Lane(config))


def is_search(item: pytest.Item) -> bool:
    return item.get_closest_marker("search") is not None


def lane_of(item: pytest.Item) -> str:
    if item.get_closest_marker("alone"):
        return "alone"
    is_simulated = item.get_closest_marker("simulated") is not None
    if item.nodeid.startswith("tests/soak/") and not is_simulated:
        return "long"
    if is_search(item):
        return "searches"
    return "simulated" if is_simulated else "samples"


def grouped(items: Iterable[pytest.Item], key: Callable[[str], str]) -> list[list[pytest.Item]]:
    groups = defaultdict(list)
    for item in items:
        groups[key(item.nodeid)].append(item)
    return list(groups.values())


def function_of(test: str) -> str:
    return test.partition("[")[0]


def weight_of(search: pytest.Item) -> int:
    weight: int = next(search.iter_markers("search")).kwargs.get("weight", 1)
    return weight


class Shares:
    """Orders a lane's tests, and gives each its time."""

    def __init__(self, config: pytest.Config) -> None:
        self._budget_s: float = config.getoption("soak_budget")
        self._end: float = config.getoption("soak_began") + USED_SHARE * self._budget_s
        self._random = Random(config.getoption("seeds").start)
        self._is_repeat: bool = config.getoption("soak_left_out")
        self._searches: list[pytest.Item] = []
        self._optional: set[pytest.Item] = set()
        self._parts: list[str] = []  # those that have optional cases, in their order
        self._part_ends: dict[str, float] = {}

    def order(self, items: list[pytest.Item], failed: set[str]) -> list[pytest.Item]:
        """The tests that must run come first. Those that have failed before are among them."""
        self._searches = [item for item in items if is_search(item)]
        required = {*self._searches, *(item for item in items if item.nodeid in failed)}
        if not self._is_repeat:
            required |= {self._random.choice(cases) for cases in grouped(items, function_of)}
        ordered = [item for item in items if item in required]
        self._optional = set(items) - required
        for cases in grouped((item for item in items if item in self._optional), part_of):
            first = self._random.randrange(len(cases))
            ordered += cases[first:] + cases[:first]
            self._parts.append(part_of(cases[0].nodeid))
        return ordered

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        now = time.time()
        if is_search(item):
            item.stash[DEADLINE] = now + self._share_s(item, self._end - now)
        elif item in self._optional:
            part = part_of(item.nodeid)
            remaining_count = len(self._parts) - self._parts.index(part)
            if now > self._part_ends.setdefault(part, now + (self._end - now) / remaining_count):
                item.user_properties.append((LEFT_OUT, True))
                pytest.skip("its part has used its share of the time")

    def _share_s(self, search: pytest.Item, remaining_s: float) -> float:
        if lane_of(search) == "long":
            return KILL_ROUNDS_SHARE * self._budget_s
        remaining = self._searches[self._searches.index(search) :]
        return remaining_s * weight_of(search) / sum(map(weight_of, remaining))


class Lane:
    """Selects the lane's tests that have not passed yet, and stores their results."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._path: Path = config.getoption("soak")
        self._is_worker = hasattr(config, "workerinput")
        self._results = stored_results(self._path.parent)
        if self._is_worker:  # one that replaces a dead worker must collect the same tests
            earlier = config.workerinput["earlier"]  # type: ignore[attr-defined]
            self._results = {each[0]: Result(*each) for each in earlier}
        self._earlier = dict(self._results)
        self._uncollected: list[pytest.CollectReport] = []
        self._reports: dict[str, list[pytest.TestReport]] = defaultdict(list)
        self._pending: Counter[str] = Counter()  # for each part, the tests that have yet to end

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput["earlier"] = [list(each) for each in self._earlier.values()]

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        """A file that is skipped or broken as a whole counts as one test, in one of the lanes."""
        if not report.passed and self._path.name == "long":
            self._uncollected.append(report)

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        if item.nodeid.startswith("tests/soak/"):
            item.add_marker("soak")

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if lane_of(item) == self._path.name]
        tests = [item.nodeid for item in items] + [each.nodeid for each in self._uncollected]
        selected = "".join(f"{test}\n" for test in tests)
        self._path.with_suffix(".selected").write_text(selected, encoding="utf-8")
        for report in self._uncollected:
            self._store(report.nodeid, [report])
        items[:] = [item for item in items if self._is_due(item)]
        self._pending = Counter(part_of(item.nodeid) for item in items)
        if self._config.getoption("soak_budget") is not None:
            shares = Shares(self._config)
            self._config.pluginmanager.register(shares)
            failed = {test for test, each in self._earlier.items() if each.outcome == "failed"}
            items[:] = shares.order(items, failed)
            for item in items:  # new seeds would pass, and hide the failure
                if item.nodeid in failed and self._earlier[item.nodeid].seeds:
                    item.stash[REPLAY] = seed_range(self._earlier[item.nodeid].replay)

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: Sequence[str]) -> None:
        self._pending = self._pending or Counter(map(part_of, ids))

    def _is_due(self, item: pytest.Item) -> bool:
        outcome = self._earlier[item.nodeid].outcome if item.nodeid in self._earlier else None
        if self._config.getoption("soak_left_out"):
            return outcome == LEFT_OUT
        has_new_seeds = is_search(item) and self._config.getoption("seeds") is not None
        return outcome != "passed" or has_new_seeds

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if self._is_worker:
            return
        test, part = report.nodeid, part_of(report.nodeid)
        self._reports[test].append(report)
        if report.when in ("teardown", "???"):  # the second is a worker that has died
            self._store(test, self._reports.pop(test))
            self._pending[part] -= 1
            if not self._pending[part]:
                selected = lines_of(self._path.with_suffix(".selected"))
                tests = [each for each in selected if part_of(each) == part]
                print(row(part, tests, self._results), file=sys.stderr)

    def _store(
        self, test: str, reports: Sequence[pytest.TestReport | pytest.CollectReport]
    ) -> None:
        notes = dict(getattr(reports[-1], "user_properties", ()))
        outcomes = {each.outcome for each in reports if not hasattr(each, "wasxfail")}
        outcome: str = next(each for each in ("failed", "skipped", "passed") if each in outcomes)
        if LEFT_OUT in notes and reports[-1].passed:  # a module's fixture may fail at its end
            outcome = LEFT_OUT
        if (seeds := self._config.getoption("seeds")) and SEARCH_ID.search(test):
            notes.setdefault("replay", f"{seeds.start}:{seeds.stop}")  # a dead worker leaves none
        seconds = sum(getattr(each, "duration", 0) for each in reports)
        result = Result(test, outcome, seconds, notes.get("seeds", ""), notes.get("replay", ""))
        self._results[test] = result
        append(self._path.with_suffix(".results"), [json.dumps(result)])
        if outcome == LEFT_OUT:
            return
        output = output_of(self._path.parent, test)
        texts = [reports[-1].capstdout, *(each.longreprtext for each in reports if not each.passed)]
        append(output, [f"== {test}: {outcome}", *filter(None, texts)])
        if outcome == "failed":
            print(f"{test} failed: see {output}\n  {result.command}", file=sys.stderr)


def append(path: Path, lines: Iterable[str]) -> None:
    with path.open("a", encoding="utf-8") as file:
        file.write("".join(f"{line}\n" for line in lines))
