"""The coordinator's assignors."""

from __future__ import annotations

from random import Random

import pytest

from minikafka.engine.group.assignors import (
    ASSIGNORS,
    Partition,
    Subscriber,
    assign_range,
    assign_uniform,
)
from tests.engine.group.world import SEEDS

SEEN_IN_KAFKA = {
    "uniform": ["01234", "012 34", "01 34 2", "01 234"],
    "range": ["01234", "012 34", "01 23 4", "012 34"],
}


@pytest.mark.parametrize("name", ASSIGNORS)
def test_the_targets_are_those_of_apache_kafka(name: str) -> None:
    last: dict[str, list[Partition]] = {}
    for members, expected in zip(["a", "ab", "abc", "ac"], SEEN_IN_KAFKA[name], strict=True):
        targets = ASSIGNORS[name]({b"t": 5}, [Subscriber([b"t"], last.get(m, ())) for m in members])
        assert " ".join("".join(str(i) for _, i in sorted(each)) for each in targets) == expected
        last = dict(zip(members, targets, strict=True))


def test_range_keeps_equal_partition_numbers_together() -> None:
    for target in assign_range({b"t": 7, b"u": 7}, [Subscriber([b"t", b"u"])] * 3):
        assert target and {(b"u", index) for _, index in target} <= set(target)


def random_group(seed: int, is_alike: bool) -> tuple[dict[bytes, int], list[Subscriber]]:
    random = Random(seed)
    counts = {bytes([number]): random.randint(1, 12) for number in range(random.randint(1, 5))}
    size = random.randint(1, 8)
    owners = {(t, i): random.randint(0, size) for t in counts for i in range(counts[t])}
    return counts, [
        Subscriber(
            [topic for topic in counts if is_alike or random.random() < 0.6],
            [partition for partition, owner in owners.items() if owner == place],
        )
        for place in range(size)
    ]


@pytest.mark.parametrize("name", ASSIGNORS)
def test_each_partition_goes_to_one_subscriber(name: str) -> None:
    for seed in range(5 * len(SEEDS)):
        counts, members = random_group(seed, is_alike=False)
        pairs = list(zip(members, ASSIGNORS[name](counts, members), strict=True))
        wanted = {(t, index) for each in members for t in each.topics for index in range(counts[t])}
        assert sorted(each for _, target in pairs for each in target) == sorted(wanted)
        for member, target in pairs:
            for topic, _ in target:
                assert topic in member.topics
                least = min(len(share) for other, share in pairs if topic in other.topics)
                assert name == "range" or len(target) <= least + 1


def test_uniform_moves_as_few_partitions_as_possible() -> None:
    for seed in range(5 * len(SEEDS)):
        counts, members = random_group(seed, is_alike=True)
        targets = assign_uniform(counts, members)
        share, extra = divmod(sum(counts.values()), len(members))
        assert {len(each) for each in targets} <= {share, share + 1}
        before = sorted((len(list(each.target)) for each in members), reverse=True)
        most = sum(min(count, share + (place < extra)) for place, count in enumerate(before))
        assert sum(len({*m.target} & {*t}) for m, t in zip(members, targets, strict=True)) == most
