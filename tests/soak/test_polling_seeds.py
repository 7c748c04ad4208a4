"""A copy by polling equals its source, or a task has failed with the cause."""

import pytest

from tests.connect.databases import postgres_server
from tests.connect.polling_search import search

pytestmark = pytest.mark.simulated


def test_500_seeds():
    with postgres_server() as server:
        summary = search(range(500), server)
    print(f"\npolling: {summary}")
