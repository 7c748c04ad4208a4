"""Random faults do no harm that a client of the tiny Kafka can see."""

from itertools import batched

import pytest

from minikafka.lab import search
from tests.tiny import stories


def play_whole(story, seeds):
    for batch in batched(seeds, 10, strict=False):
        found = search(story, seeds=batch, workers=1)
        assert not found


@pytest.mark.search("seeds", [range(30)], weight=4)
def test_a_group_of_the_engines_clients(seeds):
    play_whole(stories.group, seeds)


@pytest.mark.search("seeds", [range(20)])
def test_a_group_of_its_own_clients(seeds):
    play_whole(stories.own_clients, seeds)


@pytest.mark.search("seeds", [range(30)], weight=2)
def test_damaged_and_emptied_disks(seeds):
    play_whole(stories.damaged_disks, seeds)
