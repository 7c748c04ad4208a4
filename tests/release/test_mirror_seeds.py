"""Mirroring in the simulator, under many sequences of faults."""

import pytest

from tests.connect.test_mirror import play


@pytest.mark.search("seed", range(10))
def test_faults_lose_nothing_and_no_group_skips(seed):
    play(seed)
