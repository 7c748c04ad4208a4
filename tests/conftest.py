"""Shared server fixtures, samples and the skip policy.

Of a large matrix, CI runs a sample, and the release suite the rest. `pytest` runs both.

    @pytest.mark.sample(where=lambda seed: seed < 10)
    @pytest.mark.parametrize("seed", range(200))

`sample(every=3)` takes the first case and every third one after it, among those that `where`
allows.

Some tests need programs that may not be installed (kcat, Chromium, Java), and skip with a clear
reason without them. On machines that should have them all, `MINIKAFKA_NO_SKIP=1` turns every skip
into a failure, so a missing program cannot be mistaken for a pass.
"""

from __future__ import annotations

import gc
import inspect
import logging
import os
import signal
import sys
import warnings
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import cache

import pytest
from hypothesis import HealthCheck, settings

from bench.chromium import chromium, executable
from bench.servers import ApacheKafka, Server, Unavailable, keep_classes
from minikafka import Simulator

# Every run tries the same examples. How long one takes depends on what else the machine does.
settings.register_profile(
    "seeded", derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("seeded")

pytest_plugins = ["pytester"]

# A shell starts what runs in its background with Ctrl-C ignored, and children inherit that. Tests
# interrupt theirs.
signal.signal(signal.SIGINT, signal.default_int_handler)
# `nohup` does the same with SIGHUP. Children do not inherit a handler, so this one lets pytest
# survive a hangup, while they get the default action.
if sys.platform != "win32" and signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
    signal.signal(signal.SIGHUP, lambda number, frame: None)

SLOW_TO_START = "tests/engine/broker/", "tests/interop/", "tests/engine/security/"
ONE_BY_ONE = (
    "tests/release/",
    "tests/browser/test_first_click.py::test_every_chapter",
    "tests/notebooks/test_second_run.py",
)

SHARED = {
    "connections_max_idle_ms": "86400000",  # other tests may run for long in between
    "log_retention_ms": "-1",  # or a retention check would delete the records that are dated 2023
    "log_cleaner_backoff_ms": "100",
    "group_initial_rebalance_delay_ms": "0",
}


@pytest.fixture(scope="session")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[[type[Server]], Server]]:
    """`shared(ApacheKafka)` is a running broker that all tests use, each with its own topics."""
    with ExitStack() as stack:

        @cache
        def running(kind: type[Server]) -> Server:
            server = kind(tmp_path_factory.mktemp("shared"), **SHARED)
            try:
                if kind is ApacheKafka:
                    keep_classes()
                server.start()
            except Unavailable as error:
                pytest.skip(str(error))
            stack.callback(server.kill)
            return server

        def stop() -> None:
            running.cache_clear()
            stack.close()

        running.stop = stop
        yield running


def a_browser() -> Iterator[object]:
    """Chromium. Playwright's event loop runs until it ends, and no other can start meanwhile."""
    pytest.importorskip("playwright", reason="needs playwright")
    if executable() is None:
        pytest.skip("needs Chromium (apt-get install chromium)")
    with chromium() as running:
        yield running


browser = pytest.fixture(a_browser, scope="module", name="browser")


cases_collected: Counter[str] = Counter()


def pytest_itemcollected(item: pytest.Item) -> None:
    """The cases outside a sample go to the release suite. A sample names the parameters it uses."""
    if item.get_closest_marker("release"):
        return
    given = item.callspec.params if hasattr(item, "callspec") else {}
    every = 1
    for mark in item.iter_markers("sample"):
        where = mark.kwargs.get("where", lambda: True)
        names = given.keys() & inspect.signature(where).parameters.keys()
        if not where(**{name: given[name] for name in names}):
            item.add_marker("release")
            return
        every *= mark.kwargs.get("every", 1)
    test = item.nodeid.partition("[")[0]
    if cases_collected[test] % every:
        item.add_marker("release")
    cases_collected[test] += 1


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> object:
    """With `--dist loadfile`, a folder whose servers are slow to start stays with one worker.

    Long tests that share nothing are handed out one by one.
    """
    from xdist.scheduler import LoadFileScheduling

    # A part of the release suite may consist mostly of one such folder.
    folders = () if config.getoption("part", None) else SLOW_TO_START

    class ByFolder(LoadFileScheduling):
        def _split_scope(self, nodeid: str) -> str:
            if nodeid.startswith(ONE_BY_ONE):
                return nodeid
            file = super()._split_scope(nodeid)
            return next((each for each in folders if file.startswith(each)), file)

    return ByFolder(config, log) if config.getoption("dist") == "loadfile" else None


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Pause the garbage collector, which would take a third of the time of a first collection."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()


@pytest.fixture(scope="module", autouse=True)
def freeze_what_stays() -> None:
    """Keep the garbage collector from walking through tests, modules and caches again and again.

    This runs before a file, because after it pytest still holds the last test's fixtures. They
    would never be collected, and a broker among them would keep hundreds of files open.
    """
    with warnings.catch_warnings():  # this file may make errors of them, but they are not its own
        warnings.simplefilter("ignore", ResourceWarning)
        gc.collect()
    gc.freeze()


NO_SKIP = os.environ.get("MINIKAFKA_NO_SKIP") == "1"


def _refuse_skip(report: pytest.TestReport | pytest.CollectReport) -> None:
    if NO_SKIP and report.skipped and not hasattr(report, "wasxfail"):
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr
        report.outcome = "failed"
        report.longrepr = f"{report.nodeid} may not skip (MINIKAFKA_NO_SKIP=1): {reason}"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Iterator[None]:
    report = yield
    _refuse_skip(report)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Iterator[None]:
    report = yield
    _refuse_skip(report)
    return report


def pytest_terminal_summary(terminalreporter):
    """Print each reason for skipping once. `-rs` would print it for every test."""
    reasons = Counter(
        report.longrepr[-1] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        for report in terminalreporter.stats.get("skipped", ())
    )
    for reason, count in reasons.most_common():
        terminalreporter.write_line(f"{count} skipped: {reason.removeprefix('Skipped: ')}")


@pytest.fixture
def expected_failures(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each simulator expects any exception, for a test that reads `process.error` itself."""
    start = Simulator.__init__

    def start_expecting(sim: Simulator, *arguments: object, **named: object) -> None:
        start(sim, *arguments, **named)
        sim.expect(BaseException)

    monkeypatch.setattr(Simulator, "__init__", start_expecting)


@pytest.fixture
def caplog(caplog: pytest.LogCaptureFixture) -> pytest.LogCaptureFixture:
    """A command or a chapter that has run in this process may have redirected the log."""
    logging.disable(logging.NOTSET)
    logger = logging.getLogger("minikafka")
    logger.setLevel(logging.NOTSET)
    logging.getLogger("minikafka.connect").setLevel(logging.NOTSET)  # `minikafka connect` sets it
    logger.propagate = True
    return caplog
