"""The search for a copy by change data capture that differs from its source."""

from collections import Counter

import pytest

from tests.connect.capture_search import search
from tests.connect.databases import postgres_server

pytestmark = pytest.mark.real_time


@pytest.mark.search("seeds", [range(16)], weight=3)
def test_each_copy_is_equal_or_a_task_says_why_not(seeds, tmp_path):
    with postgres_server() as server:
        causes = Counter(search(seed, server, tmp_path) for seed in seeds)
    count = causes.total()
    failed_count = count - causes.pop(None, 0)
    print(f"\n{failed_count} of {count} seeds end with a failure or a warning", end=" ")
    print(f"({failed_count / count:.0%})")
    for cause, times in causes.most_common():
        print(f"{times:5}  {cause.partition(', so')[0]}")
