"""500 seeds of the search for a copy by change data capture that differs from its source."""

from collections import Counter

import pytest

from tests.connect.capture_search import search
from tests.connect.databases import postgres_server

pytestmark = pytest.mark.simulated

SEEDS = range(500)


def test_each_copy_is_equal_or_a_task_says_why_not(tmp_path):
    with postgres_server() as server:
        causes = Counter(search(seed, server, tmp_path) for seed in SEEDS)
    failed_count = len(SEEDS) - causes.pop(None)
    print(f"\n{failed_count} of {len(SEEDS)} seeds end with a failed task", end=" ")
    print(f"({failed_count / len(SEEDS):.0%})")
    for cause, count in causes.most_common():
        print(f"{count:5}  {cause.partition(', so')[0]}")
