"""A copy by polling equals its source, or a task has failed with the cause."""

import pytest

from tests.connect.databases import postgres_server
from tests.connect.polling_search import search

pytestmark = pytest.mark.real_time


@pytest.mark.search("seeds", [range(20)], weight=3)
def test_each_copy_is_equal_or_a_task_says_why_not(seeds):
    with postgres_server() as server:
        summary = search(seeds, server)
    print(f"\npolling: {summary}")
