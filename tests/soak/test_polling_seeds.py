"""A copy by polling equals its source, or a task has failed with the cause."""

from tests.connect.databases import postgres_server
from tests.connect.polling_search import search


def test_500_seeds(capsys):
    with postgres_server() as server:
        summary = search(range(500), server)
    with capsys.disabled():
        print(f"\npolling: {summary}")
