"""Ctrl-C and SIGTERM lose no accepted record and skip no unread record: the long version."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

import minikafka as mk
from tests.engine.client import signals

pytestmark = pytest.mark.real_time


@pytest.fixture
def address() -> Iterator[str]:
    with mk.local_broker(group_initial_rebalance_delay_ms=0) as broker:
        yield broker.address or ""


@pytest.mark.search("seeds", [range(30)])
def test_signals_at_random_moments_lose_no_accepted_record(address: str, seeds) -> None:
    accepted = [signals.random_round(address, seed) for seed in seeds]
    print(f"{sum(accepted):,} records in {len(accepted)} rounds")


@pytest.mark.parametrize("handler", signals.PRODUCER_HANDLERS)
def test_a_signal_at_every_step_of_a_producer(address: str, handler: str) -> None:
    print(signals.interrupt_producers(address, handler, stride=1), "steps")


@pytest.mark.parametrize("iterates", [False, True], ids=["poll", "iterator"])
@pytest.mark.parametrize("handler", signals.CONSUMER_HANDLERS)
def test_a_signal_at_every_step_of_a_consumer(address: str, handler: str, iterates: bool) -> None:
    print(signals.interrupt_consumers(address, handler, iterates, stride=1), "steps")
