"""Whether one partition has got far more records than the other partitions of its topic."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator

from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.sends import Write
from minikafka.viz.kit.run import Run


def kept_writes(run: Run) -> Iterator[Write]:
    """The producers' batches that a log has kept, except those whose topic was deleted later."""
    for write in run.account.writes.all:
        deletions = write.partition.deletions
        if write.kept and not any(write.kept[0].written < each <= run.last for each in deletions):
            yield write


def record_counts(run: Run) -> Counter[Partition]:
    """How many records each partition has got.

    A log's end offset would be too large, because markers and repeated batches have offsets too.
    """
    counts: Counter[Partition] = Counter()
    for write in kept_writes(run):
        counts[write.partition] += write.count
    return counts


def keyless_text(run: Run, partitions: Collection[Partition]) -> str:
    """The sentence that all of a topic's records without a key went to one partition, or ""."""
    keyless: dict[str, list[Write]] = defaultdict(list)
    counts: Counter[str] = Counter()
    for write in kept_writes(run):
        writes = keyless[write.partition.topic]
        if count := write.keys.count(None):
            writes.append(write)
            counts[write.partition.topic] += count
    for topic, writes in keyless.items():
        if counts[topic] < 2:
            continue
        last = writes[-1]
        home = last.partition
        second = run.history.partitions.get((topic, 1))
        had_choice = second and second.leader.at(last.kept[0].written)
        if not had_choice or home not in partitions:
            continue
        if all(write.partition is home for write in writes):
            fact = f"All records without a key went to {home.name}"
            if all(send.is_sticky for it in writes for send in it.sends if send.key is None):
                return f"{fact}, because the producer sticks to a partition for batch.size bytes."
            return f"{fact}."
    return ""


def is_skewed(counts: list[int]) -> bool:
    """Whether the largest count is more than three times the average of the other counts."""
    *others, largest = sorted(counts)
    return largest * len(others) > 3 * sum(others)
