"""How `Offsets` divides a run into the steps of its replay.

A *series* is what one actor does without interruption, such as six writes or two commits. In a
short run, each series is a step. A long run tells the first series of each kind, and plays all
between two of those as one step, so that nothing jumps.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby, pairwise
from typing import NamedTuple

from minikafka.simulator.account.history import ABSENT, Batch, Partition, Timeline
from minikafka.simulator.account.kills import KILLS, Kill
from minikafka.viz.kit.run import first_moment, moment_of
from minikafka.viz.views.offsets.cursors import RESTARTED, Cursor, Deed
from minikafka.viz.views.offsets.track import Track

STEP_COUNTS = (9, 7, 5)  # the most steps of each way to tell a run
MOST_KILLS = 3  # that are sure to have a step
LARGE = 240  # records that a run writes and reads
VISIBLE_PART = (
    20  # a series with fewer than one in this many of them changes the picture too little
)
MOST_PIECES = 16  # exact pictures within one step
LARGE_PIECES = 3  # the same in a large run, in which a piece changes little
REMARKS = ("equal", "rekey")  # the kinds of `Deed` that only say more about a write
USUAL = ("write", "read", "commit", "begin")


class Series(NamedTuple):
    """Consecutive `Deed`s of one kind and one actor, and the `remarks` on their records."""

    deeds: list[Deed]
    remarks: list[Deed]


class Piece(NamedTuple):
    """The series that lead to one picture of the replay."""

    series: list[Series]
    end: int  # how many series of the run have passed in that picture


Telling = dict[int, list[Series]]
"""The series of each step, by how many series of the run have passed at its end."""


def series_of(deeds: list[Deed], kills: list[Kill], tracks: dict[Partition, Track]) -> list[Series]:
    """All series of a run, in order. One that concerns none of the drawn `tracks` is left out."""
    remarks: dict[Batch | None, list[Deed]] = defaultdict(list)
    for deed in deeds:
        if deed.kind in REMARKS:
            remarks[deed.batch].append(deed)

    def remarks_on(deed: Deed) -> list[Deed]:
        found = remarks.get(deed.batch, []) if deed.kind == "write" else []
        return [remark for remark in found if remark.kind == found[0].kind]

    def subject_of(deed: Deed) -> tuple[str, str, set[str]]:
        return deed.kind, deed.who, {remark.kind for remark in remarks_on(deed)}

    acts = [deed for deed in deeds if deed.kind not in REMARKS]
    if len(deeds) > 1:
        acts += [*_starts(deeds, tracks), *_handovers(tracks)]
    acts += [Deed(kill.moment, kill.how, kill.victim, next(iter(tracks))) for kill in kills]
    series = []
    for _, neighbours in groupby(sorted(acts, key=moment_of), key=subject_of):
        own = list(neighbours)
        if any(deed.partition in tracks for deed in own):
            series.append(Series(own, [remark for deed in own for remark in remarks_on(deed)]))
    return series


def _starts(deeds: list[Deed], tracks: dict[Partition, Track]) -> Iterator[Deed]:
    """A "begin" `Deed` for each reader that starts at offset 0 between two writes.

    Such a start is usual, so it has a step only if the reader does nothing before the next write.
    """
    for partition, track in tracks.items():
        for who in track.readers:
            cursor = track.cursors[who]
            moment = first_moment(cursor)
            if cursor.at(moment).next != 0 or moment <= deeds[0].moment:
                continue
            if _is_write_next(deeds, who, moment):
                yield Deed(moment, "begin", who, partition, first=ABSENT, end=0)


def _is_write_next(deeds: list[Deed], reader: str, moment: int) -> bool:
    """Whether somebody writes after a moment, before this reader does anything."""
    for place in range(bisect_left(deeds, moment, key=moment_of), len(deeds)):
        deed = deeds[place]
        if deed.kind == "write":
            return True
        if deed.who == reader:
            return False
    return False


def _handovers(tracks: dict[Partition, Track]) -> Iterator[Deed]:
    """A `Deed` for each member that stops for good, if another one of its group takes over.

    Its kind is the `Cursor.ended` of that member. Kills have their own steps.
    """
    for partition, track in tracks.items():
        run = track.run
        for who in track.readers:
            cursor = track.cursors[who]
            moment = cursor.since(run.last)
            ended = cursor.at(run.last).ended
            if ended in ("", RESTARTED, *KILLS.values()) or moment <= run.before:
                continue
            if _has_successor(track, who, moment) and not _reads_after(track, who, moment):
                yield Deed(moment, ended, who, partition)


def _has_successor(track: Track, who: str, moment: int) -> bool:
    """Whether a member of a consumer's group reads this partition after a moment."""
    group = track.logs.group_of(who, moment, track.partition)
    if not group:
        return False
    for other in track.readers:
        is_member = track.logs.group_of(other, track.run.last, track.partition) == group
        if is_member and _moves_after(track.cursors[other], moment):
            return True
    return False


def _reads_after(track: Track, who: str, moment: int) -> bool:
    """Whether a consumer keeps or gets any partition after a moment."""
    for cursors in track.logs.cursors.values():
        cursor = cursors.get(who)
        if cursor and (cursor.last.is_reading or _moves_after(cursor, moment)):
            return True
    return False


def _moves_after(cursor: Timeline[Cursor], moment: int) -> bool:
    return any(at > moment and each.is_reading for at, each in cursor)


def tellings_of(series: list[Series]) -> list[Telling]:
    """The ways to tell a run, the fullest first. Each joins some steps of the one before it."""
    tellings = []
    cuts = set(range(len(series) + 1))
    for most in STEP_COUNTS:
        cuts = _cuts_among(cuts, series, most)
        tellings.append({end: series[first:end] for first, end in pairwise(sorted(cuts))})
    return tellings


def _cuts_among(allowed: set[int], series: list[Series], most: int) -> set[int]:
    """The edges of at most `most` steps, unless the first kills need more steps."""
    if len(allowed) - 1 <= most:
        return allowed
    kills = [number for number, each in enumerate(series) if each.deeds[0].kind in KILLS.values()]
    cuts = {0, len(series)}
    for number in kills[:MOST_KILLS]:
        cuts |= {number, number + 1}
    for number in _firsts(series):
        wanted = cuts | {number, number + 1}
        if len(wanted) - 1 <= most and wanted <= allowed:
            cuts = wanted
    return cuts


def pieces_of(telling: Telling) -> Iterator[Piece]:
    """The pieces of all steps. As far as possible, each series gets an exact picture."""
    deeds = (deed for step in telling.values() for each in step for deed in each.deeds)
    most = LARGE_PIECES if sum(deed.records for deed in deeds) > LARGE else MOST_PIECES
    for step_end, step in telling.items():
        count = min(len(step), most)
        cuts = [number * len(step) // count for number in range(count + 1)]
        for first, end in pairwise(cuts):
            yield Piece(step[first:end], step_end - len(step) + end)


def _firsts(series: list[Series]) -> list[int]:
    """The index of each actor's first series of each kind. The surprising kinds come first.

    In a large run, a usual series must have enough records to be seen.
    """
    counts = [sum(deed.records for deed in each.deeds) for each in series]
    least = sum(counts) // VISIBLE_PART if sum(counts) > LARGE else 0
    firsts: dict[tuple[bool, str, str], int] = {}
    for number, (deeds, remarks) in enumerate(series):
        kind = (remarks or deeds)[0].kind
        if kind not in USUAL or counts[number] >= least:
            firsts.setdefault((kind in USUAL, kind, deeds[0].who), number)
    ranked = sorted((is_usual, number) for (is_usual, *_), number in firsts.items())
    return [number for _, number in ranked]
