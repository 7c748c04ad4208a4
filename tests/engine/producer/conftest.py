"""One simulated broker, for the tests of calls that block."""

from __future__ import annotations

import pytest

import minikafka as mk


@pytest.fixture
def sim() -> mk.Simulator:
    sim = mk.Simulator(seed=1)
    sim.broker(
        offsets_topic_num_partitions=1,
        transaction_state_log_num_partitions=1,
        group_initial_rebalance_delay_ms=0,
    )
    return sim
