"""A source and a sink on two workers, under many sequences of faults."""

import pytest

from tests.connect.test_worker import run_with_faults


@pytest.mark.parametrize("seed", range(1, 301))
def test_faults_lose_no_record(seed):
    run_with_faults(seed)
