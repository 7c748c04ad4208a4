"""A source and a sink on two workers, under many sequences of faults."""

from random import Random

import pytest

from tests.connect.test_worker import change_tasks_max, run_with_faults


@pytest.mark.search("seed", range(1, 13))
def test_faults_lose_no_record(seed):
    run_with_faults(seed)


@pytest.mark.search("seed", range(1, 13))
def test_a_change_of_tasks_max_leaves_no_stale_row(seed):
    random = Random(seed)
    counts = random.choices(range(1, 5), k=random.randint(2, 4))
    change_tasks_max(seed, counts, random.uniform(200, 16_000), recreates=random.random() < 0.3)
