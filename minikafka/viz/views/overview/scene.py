"""What overview.js draws: a bar for each partition, and a curve for each reader."""

from __future__ import annotations

from collections import defaultdict
from itertools import groupby
from operator import attrgetter
from typing import TypedDict

from minikafka.simulator.account.history import ABSENT, Log, Partition
from minikafka.simulator.account.reads import repeats_in
from minikafka.viz.shared.colour_assignment import Colours
from minikafka.viz.views.overview.faults import Fault, faults_of, spoken
from minikafka.viz.views.overview.findings import Findings, partitions_of
from minikafka.viz.views.overview.readers import Reader, batches_with_records
from minikafka.viz.views.run import Run, first_few, left_out, listed

MOST_TOPICS = 5
MOST_PARTITIONS = 60
MOST_READERS = 3
SAMPLES = 240
LATE = 0.1  # of the run


class Strip(TypedDict):
    """What one reader has read of a partition."""

    position: int  # ABSENT while nobody reads
    colour: int
    lag: int
    repeats: int
    spans: list[tuple[int, int, int]]  # two offsets, and the colour of their consumer


class Bar(TypedDict):
    index: int
    leader: str  # empty if it has no working one
    start: int
    end: int
    records: int
    lost: int
    twice: int
    aborted: list[tuple[int, int]]  # ranges of offsets
    strips: list[Strip]


class Topic(TypedDict):
    name: str
    verb: str
    readers: list[tuple[str, int]]  # with their colours
    bars: list[Bar]


class Curve(TypedDict):
    name: str
    colour: int
    points: list[tuple[int, int]]  # a time and a value


class Scene(TypedDict):
    since: int
    until: int
    topics: list[Topic]
    measure: str
    curves: list[Curve]
    prelude: list[Curve]  # how the logs have grown, if the first reader has come late
    faults: list[Fault]
    rebalances: list[int]


def scene_of(findings: Findings) -> tuple[Scene, str]:
    """Also returns the note about what is left out."""
    run = findings.run
    readers = findings.readers[:MOST_READERS]
    existing = [each for each in run.partitions if _end_of(each, run.last) >= 0]
    by_size = sorted(existing, key=lambda each: -_end_of(each, run.last))
    names = first_few((each.topic for each in by_size), MOST_TOPICS)
    chosen = [each for each in by_size if each.topic in names][:MOST_PARTITIONS]
    in_order = [each for each in existing if each in chosen]
    topics = [list(alike) for _, alike in groupby(in_order, attrgetter("topic"))]
    faults = faults_of(run)
    rebalances: list[int] = []
    for reader in readers:
        if group := run.account.groups.by_name.get(reader.group or ""):
            rebalances += map(run.history.time_of, group.rebalances())
    measured = [reader for reader in readers if reader.began <= run.last]
    began = min((run.history.time_of(reader.began) for reader in measured), default=0)
    first_sent = min([began, *(it.sent_us for it in findings.sends if it.sent_us is not None)])
    is_late = began - first_sent > (run.until - first_sent) * LATE
    since = min([first_sent if is_late else began, *rebalances, *(it.since for it in faults)])
    times = [since + (run.until - since) * step // SAMPLES for step in range(SAMPLES + 1)]
    samples = [(time, run.history.moment_at(time)) for time in times]
    scene = Scene(
        since=since,
        until=run.until,
        topics=[_topic(findings, partitions, readers) for partitions in topics],
        measure="lag" if measured else "log end",
        curves=[_lag(run, reader, samples) for reader in measured] or [_growth(run, samples)],
        prelude=[_growth(run, [it for it in samples if it[0] <= began])] if is_late else [],
        faults=faults,
        rebalances=sorted(rebalances),
    )
    hidden = len(findings.readers) - len(readers)
    return scene, left_out(partition=len(existing) - len(chosen), reader=hidden)


def _end_of(partition: Partition, moment: int) -> int:
    return partition.log_at(moment).end.at(moment)


def _topic(findings: Findings, partitions: list[Partition], readers: list[Reader]) -> Topic:
    """Consumers that have the same colour share an entry in the legend."""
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
    batches = list(batches_with_records(log, range(log.start.last, log.end.last)))
    aborted = (each for each in dict.fromkeys(batches) if log.marker_of(each, last) == "abort")
    return Bar(
        index=partition.index,
        leader=spoken(partition.leader.last) if has_leader else "",
        start=log.start.last,
        end=log.end.last,
        records=len(batches),
        lost=partitions_of(findings.fates["lost"])[partition],
        twice=partitions_of(findings.fates["written twice"])[partition],
        aborted=[(max(each.base, log.start.last), each.end) for each in aborted],
        strips=[_strip(it, partition, last, colours) for it in readers if partition in it.cursors],
    )


def _strip(reader: Reader, partition: Partition, last: int, colours: Colours) -> Strip:
    log = partition.log_at(last)
    spans: list[tuple[int, int, int]] = []
    for read in reader.reads[partition]:
        if log.batch_with(read.offset, last) is not read.batch:
            continue  # it is lost, or its topic has been deleted
        colour = colours.of_reader(read.consumer)
        begin = read.offset
        if spans and spans[-1][2] == colour and _continues(log, spans[-1][1], begin):
            begin = spans.pop()[0]
        elif not spans and _continues(log, log.start.last, begin):
            begin = log.start.last
        spans.append((begin, read.offset + 1, colour))
    node, cursor = reader.cursors[partition].last
    if spans and _continues(log, spans[-1][1], cursor.next):
        begin, _, colour = spans.pop()
        spans.append((begin, cursor.next, colour))
    return Strip(
        position=cursor.next if cursor.is_reading else ABSENT,
        colour=colours.of_reader(node),
        lag=reader.lag_in(partition, last),
        repeats=len(repeats_in(reader.reads[partition])),
        spans=spans,
    )


def _continues(log: Log, end: int, begin: int) -> bool:
    """Offsets without a record, such as markers, do not interrupt a span."""
    return end <= begin and not any(batches_with_records(log, range(end, begin)))


def _lag(run: Run, reader: Reader, samples: list[tuple[int, int]]) -> Curve:
    """A sample is a time with its moment. They could miss the peak, so it is added."""
    peak, _ = reader.peak
    samples = sorted([*samples, (run.history.time_of(peak), peak)])
    points = [(time, reader.lag.at(moment)) for time, moment in samples if moment >= reader.began]
    nodes = reader.consumers_of(run.partitions)
    colour = run.colours.of_reader(nodes[0]) if len(nodes) == 1 else 0
    return Curve(name=reader.name, colour=colour, points=points)


def _growth(run: Run, samples: list[tuple[int, int]]) -> Curve:
    points = []
    for time, moment in samples:
        ends = [max(0, _end_of(partition, moment)) for partition in run.partitions]
        points.append((time, sum(ends)))
    return Curve(name="all partitions", colour=0, points=points)
