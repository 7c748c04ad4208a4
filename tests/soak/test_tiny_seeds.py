"""2,000 seeds of faults do no harm that a client of the tiny Kafka can see."""

import pytest

from minikafka.lab import search
from tests.tiny import stories

pytestmark = pytest.mark.simulated


@pytest.mark.parametrize("first", range(0, 2_000, 200))
def test_a_group_of_the_engines_clients(first):
    assert not search(stories.group, seeds=range(first, first + 200), workers=1)


@pytest.mark.parametrize("first", range(0, 400, 200))
def test_a_group_of_its_own_clients(first):
    assert not search(stories.own_clients, seeds=range(first, first + 200), workers=1)
