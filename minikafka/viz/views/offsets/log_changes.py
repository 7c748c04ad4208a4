"""What has happened to the logs of a run. cursors.py adds what their readers have done."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from minikafka.simulator.account.history import ABSENT, ADMINISTRATOR, Batch, Partition
from minikafka.simulator.account.sends import Write
from minikafka.simulator.account.texts import text_of
from minikafka.viz.kit.run import Run, first_moment, moment_of
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.duplicates import Sent
from minikafka.viz.views.offsets.logs import Logs


def deeds_of(logs: Logs, partitions: list[Partition], equals: Iterable[Sent]) -> Iterator[Deed]:
    """A `Deed` for everything that has happened to the partitions, except for reads and seeks.

    They are unsorted, and cover writes, duplicates, lost and removed records, groups' offset
    commits, added partitions, keys that have changed their partition, and deleted topics.
    """
    run = logs.run
    writes = [*_writes(run), *_writes_of_brokers(run)]
    writes.sort(key=moment_of)
    yield from writes
    for record in equals:
        deed = _append("equal", "", record.write.partition, record.batch, record.write)
        yield deed._replace(first=record.offset, records=1)
    yield from _moved_keys(run, writes)
    yield from _growth(run)
    for partition in partitions:
        yield from _commits(partition)
        yield from _drops(logs, partition)
        yield from _losses(run, partition)
        yield from _removals(run, partition)


def _append(kind: str, who: str, partition: Partition, batch: Batch, write: Write | None) -> Deed:
    """The `Deed` for a batch that a log has got. With `write`, only that write's records count."""
    offsets = write.offsets_in(batch) if write else range(batch.base, batch.end)
    count = 0 if batch.marker else len(offsets)
    return Deed(batch.written, kind, who, partition, offsets.start, offsets.stop, count, batch)


def _writes(run: Run) -> Iterator[Deed]:
    """A "write" `Deed` for each batch that the log keeps, or that was lost after it seemed written.

    A batch that never reaches the log also gets a "miss", and one that is there twice a "repeat".
    """
    for write in run.account.writes.all:
        who = write.producer
        partition = write.partition
        if write.kept:
            yield _append("write", who, partition, write.kept[0], write)
        elif write.lost and write.appends:
            yield _append("write", who, partition, write.appends[-1], write)
        elif write.lost:  # with acks=0
            left = write.attempts[-1].left
            yield Deed(left, "write", who, partition, records=write.count)
            yield Deed(write.lost, "miss", who, partition, records=write.count)
        if write.is_written_twice:
            yield _append("repeat", who, partition, write.kept[1], write)


def _writes_of_brokers(run: Run) -> Iterator[Deed]:
    """A `Deed` for each batch that a broker writes: a transaction marker, or an internal record."""
    for moment, batch in run.history.appended.items():
        if (
            batch in run.account.writes.by_batch
            or batch.written != moment
            or moment not in run.span
        ):
            continue
        event = run.trace.events[moment]
        partition = run.history.partition_of(event.what)
        if event.node == partition.leader.at(moment):
            kind = "mark" if batch.marker else "write"
            yield _append(kind, batch.marker or event.node, partition, batch, None)


def _losses(run: Run, partition: Partition) -> Iterator[Deed]:
    by_moment = defaultdict(list)
    for write in run.account.writes.by_partition.get(partition, ()):
        if write.lost and write.appends:
            by_moment[write.lost].append(write)
    for moment, writes in by_moment.items():
        first = min(write.offsets_in(write.appends[-1]).start for write in writes)
        count = sum(write.count for write in writes)
        yield Deed(moment, "lose", "", partition, first, records=count)


def _moved_keys(run: Run, writes: list[Deed]) -> Iterator[Deed]:
    """A "rekey" `Deed` for each key that goes to another partition after its topic has grown.

    Its `who` is the key, and its `end` is the number of the old partition.
    """
    grown: dict[str, int] = {}
    for moment, event in run.events("partitions_created"):
        grown.setdefault(event.what["topic"], moment)
    homes: dict[tuple[str, bytes], int] = {}
    for deed in writes:
        topic = deed.partition.topic
        index = deed.partition.index
        if topic not in grown or deed.batch is None:
            continue
        for record in deed.batch.records:
            if record.key is None:
                continue
            key = bytes(record.key)
            if deed.moment < grown[topic]:
                homes[topic, key] = index
                continue
            home = homes.pop((topic, key), index)
            if home != index:
                text = text_of(key) or ""
                yield deed._replace(
                    kind="rekey", who=text, first=record.offset, end=home, records=0
                )


def _growth(run: Run) -> Iterator[Deed]:
    """A "grow" `Deed` for each partition that is added to a topic. `end` is the new count.

    Each broker reports new partitions, so only the first report counts.
    """
    counts: dict[str, int] = defaultdict(int)
    for _, event in run.history.index.events("topic_created", "partitions_created"):
        topic = event.what["topic"]
        count = event.what["partitions"]
        if event.kind == "partitions_created":
            for index in range(counts[topic], count):
                partition = run.history.partitions[topic, index]
                yield Deed(first_moment(partition.leader), "grow", "", partition, end=count)
        counts[topic] = max(counts[topic], count)


def _commits(partition: Partition) -> Iterator[Deed]:
    for group, commits in partition.commits.items():
        for moment, offset in commits:
            if offset != ABSENT or partition.leader.at(moment):  # ABSENT: lost, deleted or too old
                is_altered = partition.committers.get((group, moment)) == ADMINISTRATOR
                yield Deed(
                    moment, "alter" if is_altered else "commit", group, partition, end=offset
                )


def _drops(logs: Logs, partition: Partition) -> Iterator[Deed]:
    """A "drop" `Deed` for each deletion of a partition's topic, with the number of its records."""
    for moment in partition.deletions:
        before = moment - 1
        if not partition.leader.at(before):  # an earlier topic had more partitions
            continue
        stored = logs.stored(partition, before)
        count = sum(len(each.offsets) for each in stored if each.state in ("", "open", "aborted"))
        yield Deed(moment, "drop", partition.topic, partition, records=count)


def _removals(run: Run, partition: Partition) -> Iterator[Deed]:
    """A `Deed` for each removal of records by retention, an administrator or compaction."""
    moments = {moment for moment, _ in partition.leader}
    for log in partition.logs.values():
        moments.update(moment for moment, _ in log.start)
    for moment in moments:
        before = moment - 1
        old = partition.log_at(before).start.at(before)
        new = partition.log_at(moment).start.at(moment)
        if ABSENT < old < new:
            what = run.trace.events[moment].what
            reason = what.get("reason", "") if isinstance(what, dict) else ""
            who = "Retention" if reason.startswith("retention") else "The broker"
            yield Deed(moment, "delete", who, partition, old, new)
    log = partition.log_at(run.last)
    for offset, moment in log.compacted.items():
        batch = log.batch_with(offset, moment)
        yield Deed(moment, "compact", "", partition, offset, offset + 1, records=1, batch=batch)
