"""The pytest plug-in: a Kafka broker as a fixture. docs/testing.md is the user guide.

pytest imports this file in every run, so it imports nothing that only a broker needs.

PYTEST_DONT_REWRITE: with this word, pytest does not warn if the file was imported before it.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from minikafka.testing import RunningBroker

stderr_fd = 2


def pytest_configure() -> None:
    """Keep the terminal for aio/watchdog.py. A test that hangs shows no captured text."""
    global stderr_fd
    with suppress(OSError):
        stderr_fd = os.dup(2) if stderr_fd == 2 else stderr_fd


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Keep pytest from rewriting our assertions, which doubles the time to import our modules.

    pytest marks the whole package of every plug-in, and has no public way to undo that.
    """
    hook = getattr(pluginmanager, "rewrite_hook", None)
    getattr(hook, "_must_rewrite", set()).discard("minikafka")


@pytest.fixture(scope="session")
def minikafka() -> Iterator[RunningBroker]:
    """A Kafka broker shared by all tests in a run.

    minikafka.bootstrap_servers is its address, minikafka.topic() creates a topic with a unique
    name, and minikafka.group() returns a unique consumer group name. Faults such as
    minikafka.fail_produce("NOT_ENOUGH_REPLICAS") end with the test.
    """
    from minikafka.testing import run_broker

    with run_broker() as broker:
        yield broker


@pytest.fixture(scope="session")
def minikafka_cluster() -> Iterator[RunningBroker]:
    """Like the minikafka fixture, but with three brokers, so that move_leader() works."""
    from minikafka.testing import run_cluster

    with run_cluster() as cluster:
        yield cluster


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown() -> Iterator[None]:
    """Clear faults before fixture teardown, so that clients can close, and again afterwards. This
    is a hook because the broker fixtures outlive a test."""
    _heal()
    yield
    _heal()


def _heal() -> None:
    if testing := sys.modules.get("minikafka.testing"):
        testing.heal_all()
