"""Streams under kills, pauses, cuts and rebalances, also while it restores."""

import pytest

from tests.streams.story import check, check_at_least_once

pytestmark = pytest.mark.simulated


@pytest.mark.parametrize("first", range(0, 500, 50))
def test_exactly_once_gives_the_serial_results(first, tmp_path):
    struck = [check(seed, tmp_path).struck_while_restoring for seed in range(first, first + 50)]
    assert sum(struck) >= 50


def test_at_least_once_loses_nothing(tmp_path):
    for seed in range(100):
        check_at_least_once(seed, tmp_path)
