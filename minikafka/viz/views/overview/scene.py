"""What overview.js draws: a bar for each partition, and a curve for each reader.

A *reader* is a group, or a consumer without one. Times are in µs since the run began. A colour is a
consumer's number in `Colours`, or 0 for none.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import groupby
from operator import attrgetter
from typing import TypedDict

from minikafka.simulator.account.history import ABSENT, Log, Partition
from minikafka.simulator.account.reads import repeats_in
from minikafka.viz.kit.colour_assignment import Colours
from minikafka.viz.kit.run import Run, first_few, left_out, listed
from minikafka.viz.kit.stall_words import spoken
from minikafka.viz.views.overview.faults import Fault, faults_of
from minikafka.viz.views.overview.findings import Findings, partitions_of
from minikafka.viz.views.overview.readers import Reader, batches_with_records

MOST_TOPICS = 5
MOST_PARTITIONS = 60
MOST_READERS = 3
SAMPLES = 240
LATE = 0.1  # the first reader is late if it begins after this fraction of the run


class Strip(TypedDict):
    """What one group, or one consumer without a group, has read of a partition."""

    position: int  # the next offset to read; ABSENT while nobody reads
    colour: int  # of the latest consumer
    lag: int  # in offsets
    repeats: int  # how many records it has read more than once
    spans: list[tuple[int, int, int]]  # a first offset, an end, and the colour of their consumer


class Bar(TypedDict):
    index: int  # the partition's number
    leader: str  # empty if it has no working one
    start: int  # the log start offset
    end: int  # the log end offset
    records: int  # how many the log has, without markers and compacted ones
    lost: int  # how many records were lost
    twice: int  # how many records a retry has written again
    aborted: list[tuple[int, int]]  # the first offset and the end of each aborted batch
    strips: list[Strip]


class Topic(TypedDict):
    name: str
    verb: str  # "read", or "fetched" if a consumer does not record its polls
    readers: list[tuple[str, int]]  # the legend: names of consumers, with their colours
    bars: list[Bar]


class Curve(TypedDict):
    name: str
    colour: int
    points: list[tuple[int, int]]  # a time, and a number of offsets


class Scene(TypedDict):
    since: int
    until: int
    topics: list[Topic]
    measure: str  # what the curves show: "lag", or "log end" if no lag is known
    curves: list[Curve]
    prelude: list[Curve]  # how the logs have grown, if the first reader has come late
    faults: list[Fault]
    rebalances: list[int]  # their times


def scene_of(findings: Findings) -> tuple[Scene, str]:
    """The overview's scene, and the note on how many partitions and readers it leaves out."""
    run = findings.run
    readers = findings.readers[:MOST_READERS]
    existing = [each for each in run.partitions if _end_of(each, run.last) >= 0]
    chosen = _choose_partitions(existing, run.last)
    topics = [list(alike) for _, alike in groupby(chosen, attrgetter("topic"))]
    faults = faults_of(run)
    rebalances = _rebalances_of(run, readers)

    measured = [reader for reader in readers if reader.began <= run.last]
    began = min((run.history.time_of(reader.began) for reader in measured), default=0)
    sent = [send.sent_us for send in findings.sends if send.sent_us is not None]
    first_sent = min([began, *sent])
    is_late = began - first_sent > (run.until - first_sent) * LATE

    since = min([first_sent if is_late else began, *rebalances, *(each.since for each in faults)])
    times = [since + (run.until - since) * step // SAMPLES for step in range(SAMPLES + 1)]
    samples = [(time, run.history.moment_at(time)) for time in times]
    early_samples = [(time, moment) for time, moment in samples if time <= began]

    scene = Scene(
        since=since,
        until=run.until,
        topics=[_topic(findings, partitions, readers) for partitions in topics],
        measure="lag" if measured else "log end",
        curves=[_lag(run, reader, samples) for reader in measured] or [_growth(run, samples)],
        prelude=[_growth(run, early_samples)] if is_late else [],
        faults=faults,
        rebalances=rebalances,
    )
    hidden = len(findings.readers) - len(readers)
    return scene, left_out(partition=len(existing) - len(chosen), reader=hidden)


def _choose_partitions(partitions: list[Partition], last: int) -> list[Partition]:
    """The longest partitions that fit into the picture, in their original order."""
    by_size = sorted(partitions, key=lambda each: -_end_of(each, last))
    topics = first_few((each.topic for each in by_size), MOST_TOPICS)
    chosen = [each for each in by_size if each.topic in topics][:MOST_PARTITIONS]
    return [each for each in partitions if each in chosen]


def _rebalances_of(run: Run, readers: list[Reader]) -> list[int]:
    times: list[int] = []
    for reader in readers:
        if group := run.account.groups.by_name.get(reader.group or ""):
            times += map(run.history.time_of, group.rebalances())
    return sorted(times)


def _end_of(partition: Partition, moment: int) -> int:
    return partition.log_at(moment).end.at(moment)


def _topic(findings: Findings, partitions: list[Partition], readers: list[Reader]) -> Topic:
    """A topic's bars and legend. Consumers with the same colour share an entry in the legend."""
    names: dict[int, list[str]] = defaultdict(list)
    for reader in readers:
        for node in reader.consumers_of(partitions):
            name = findings.name(node)
            if len(readers) > 1 and reader.name not in name:
                name += f" ({reader.name})"
            names[findings.run.colours.of_reader(node)].append(name)
    legend = [(listed(alike, "consumers"), colour) for colour, alike in names.items()]
    bars = [_bar(findings, partition, readers) for partition in partitions]
    is_polled = all(reader.verb == "read" for reader in readers if reader.consumers_of(partitions))
    verb = "read" if is_polled else "fetched"
    return Topic(name=partitions[0].topic, verb=verb, readers=legend, bars=bars)


def _bar(findings: Findings, partition: Partition, readers: list[Reader]) -> Bar:
    colours = findings.run.colours
    last = findings.run.last
    log = partition.log_at(last)
    has_leader = not findings.outages.lacks_leader(partition, last)
    batches = dict(batches_with_records(log, log.start.last, log.end.last))
    aborted = (each for each in batches if log.marker_of(each, last) == "abort")
    return Bar(
        index=partition.index,
        leader=spoken(partition.leader.last) if has_leader else "",
        start=log.start.last,
        end=log.end.last,
        records=sum(batches.values()),
        lost=partitions_of(findings.fates["lost"])[partition],
        twice=partitions_of(findings.fates["written twice"])[partition],
        aborted=[(max(each.base, log.start.last), each.end) for each in aborted],
        strips=[
            _strip(reader, partition, last, colours)
            for reader in readers
            if partition in reader.cursors
        ],
    )


def _strip(reader: Reader, partition: Partition, last: int, colours: Colours) -> Strip:
    log = partition.log_at(last)
    spans: list[tuple[int, int, int]] = []
    for read in reader.reads[partition]:
        begin = read.offsets.start
        if log.batch_with(begin, last) is not read.batch:
            continue  # it is lost, or its topic has been deleted
        colour = colours.of_reader(read.consumer)
        if spans and spans[-1][2] == colour and _continues(log, spans[-1][1], begin):
            begin = spans.pop()[0]
        elif not spans and _continues(log, log.start.last, begin):
            begin = log.start.last
        spans.append((begin, read.offsets.stop, colour))
    node, cursor = reader.cursors[partition].last
    if spans and _continues(log, spans[-1][1], cursor.next):
        begin, _, colour = spans.pop()
        spans.append((begin, cursor.next, colour))
    return Strip(
        position=cursor.next if cursor.is_reading else ABSENT,
        colour=colours.of_reader(node),
        lag=reader.lag_in(partition, last),
        repeats=sum(len(same[0].offsets) for same in repeats_in(reader.reads[partition])),
        spans=spans,
    )


def _continues(log: Log, end: int, begin: int) -> bool:
    """Whether the offset `begin` follows `end` with no record between. Markers do not count."""
    return end <= begin and not any(batches_with_records(log, end, begin))


def _lag(run: Run, reader: Reader, samples: list[tuple[int, int]]) -> Curve:
    """The curve of a reader's lag at these pairs of a time and a moment, and at its peak."""
    peak, _ = reader.peak
    samples = sorted([*samples, (run.history.time_of(peak), peak)])
    points = [(time, reader.lag.at(moment)) for time, moment in samples if moment >= reader.began]
    nodes = reader.consumers_of(run.partitions)
    colour = run.colours.of_reader(nodes[0]) if len(nodes) == 1 else 0
    return Curve(name=reader.name, colour=colour, points=points)


def _growth(run: Run, samples: list[tuple[int, int]]) -> Curve:
    """The curve of the sum of all partitions' end offsets."""
    points = []
    for time, moment in samples:
        ends = [max(0, _end_of(partition, moment)) for partition in run.partitions]
        points.append((time, sum(ends)))
    return Curve(name="all partitions", colour=0, points=points)
