"""Streams under kills, pauses, cuts and rebalances, also while it restores."""

import pytest

from tests.streams.story import check, check_at_least_once


@pytest.mark.search("seeds", [range(50)], weight=4)
def test_exactly_once_gives_the_serial_results(seeds, tmp_path):
    struck = [check(seed, tmp_path).struck_while_restoring for seed in seeds]
    assert sum(struck) >= len(struck) // 50 * 50  # a few seeds may miss by chance


@pytest.mark.search("seed", range(8))
def test_at_least_once_loses_nothing(seed, tmp_path):
    check_at_least_once(seed, tmp_path)
