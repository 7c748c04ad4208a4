"""Whether one partition has got most of its topic's records."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator

from minikafka.simulator.account.history import Partition
from minikafka.simulator.account.sends import Send, Write
from minikafka.viz.views.run import Run


def kept_writes(run: Run) -> Iterator[Write]:
    """Those to a deleted topic do not count for a new one with the same name."""
    for write in run.account.writes.all:
        deletions = write.partition.deletions
        if write.kept and not any(write.kept[0].written < each <= run.last for each in deletions):
            yield write


def record_counts(run: Run) -> Counter[Partition]:
    """A log's end would not do, because markers and repeated batches have offsets too."""
    counts: Counter[Partition] = Counter()
    for write in kept_writes(run):
        counts[write.partition] += write.count
    return counts


def keyless_text(run: Run, partitions: Collection[Partition]) -> str:
    """Says so if a topic has several partitions, and one has got all its records without a key."""
    keyless: dict[str, list[tuple[Write, Send]]] = defaultdict(list)
    for write in kept_writes(run):
        keyless[write.partition.topic] += ((write, it) for it in write.sends if it.key is None)
    for topic, records in keyless.items():
        if len(records) < 2:
            continue
        last, _ = records[-1]
        home = last.partition
        second = run.history.partitions.get((topic, 1))
        had_choice = second and second.leader.at(last.kept[0].written)
        if had_choice and home in partitions and all(it.partition is home for it, _ in records):
            fact = f"All records without a key went to {home.name}"
            if all(send.is_sticky for _, send in records):
                return f"{fact}, because the producer sticks to a partition for batch.size bytes."
            return f"{fact}."
    return ""


def is_skewed(counts: list[int]) -> bool:
    """Whether the largest is more than three times the average of the others."""
    *others, largest = sorted(counts)
    return largest * len(others) > 3 * sum(others)
