"""What moves between two steps of `Offsets`, in the order of the trace. offsets.moves.js plays it.

    shop writes a, b, c to two partitions  ─►  write 0: 0→1,  write 1: 0→1,  write 0: 1→2

A few records move one at a time. Many move a batch or a poll at a time, and even more in a few
slices, in each of which all logs and positions advance together.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Iterator
from functools import cached_property
from itertools import groupby, pairwise
from operator import itemgetter
from typing import NamedTuple

from minikafka.simulator.account.history import ABSENT, Partition
from minikafka.viz.kit.run import first_moment
from minikafka.viz.views.offsets.cursors import Deed
from minikafka.viz.views.offsets.logs import MOST_EXACT, Logs
from minikafka.viz.views.offsets.track import Track

MOST_MOVES = 48  # that play one after the other in a step
SLICES = 12
KINDS = {
    "write": "write",
    "repeat": "write",
    "mark": "write",
    "read": "read",
    "begin": "begin",
    "seek": "seek",
    "reset": "seek",
    "commit": "commit",
    "alter": "commit",
    "delete": "delete",
}
"""The kind of move for each kind of `Deed` that has one."""
CARRYING = ("write", "read")  # the moves that carry records


class Move(NamedTuple):
    """A log's end, a log's start, a position or a committed offset goes from `first` to `end`."""

    kind: str  # a value of KINDS
    lane: int  # an index into `Film.lanes`
    who: str  # the producer, the consumer or the group
    first: int
    end: int


class State(NamedTuple):
    """A reader stops reading, has a new reason for that, or reads again. It takes no time.

    Two kinds have only a time: "clock" where a stall or a reader begins, and "go" after a stall.
    """

    kind: str  # otherwise "state"
    lane: int
    who: str
    time: int  # in µs
    next: int = ABSENT
    ended: str = ""  # as in `Cursor`


Turn = list[Move] | list[State]


class Moves:
    """Turns the `Deed`s of a step into the moves of the things that the picture draws."""

    def __init__(self, logs: Logs, tracks: dict[Partition, Track]) -> None:
        self._logs = logs
        self._tracks = tracks
        self._lanes = {partition: lane for lane, partition in enumerate(tracks)}
        self._has_cells = max(logs.ends[each] for each in tracks) <= MOST_EXACT
        self._states = sorted(self._find_states(), key=lambda it: (it[0], it[1].time))

    def _find_states(self) -> Iterator[tuple[int, State]]:
        run = self._logs.run
        for stall in run.account.stalls.between(run.since, run.until):
            for kind, time in ("clock", stall.since), ("go", stall.until):
                yield min(run.last, run.history.moment_at(time - 1) + 1), State(kind, 0, "", time)
        firsts: dict[str, int] = {}
        for partition, track in self._tracks.items():
            lane = self._lanes[partition]
            for who in track.readers:
                firsts[who] = min(firsts.get(who, run.last), first_moment(track.cursors[who]))
                for (_, old), (moment, new) in pairwise(track.cursors[who]):
                    if new.ended != old.ended:
                        time = run.history.time_of(moment)
                        yield moment, State("state", lane, self._logs.name(who), time, *new)
        for moment in firsts.values():
            yield moment, State("clock", 0, "", run.history.time_of(moment))

    def of(self, deeds: list[Deed], before: int, last: int) -> list[Turn]:
        """The moves for these `Deed`s, and the readers' new states between two moments, in order.

        Those in one turn play together.
        """
        drawn = [deed for deed in deeds if self._is_drawn(deed)]
        is_few = self._has_cells and sum(deed.records for deed in drawn) <= MOST_MOVES
        first, end = (bisect_right(self._states, at, key=itemgetter(0)) for at in (before, last))
        together = groupby(self._states[first:end], lambda it: (it[0], it[1].time))
        states = {when: [state for _, state in same] for when, same in together}
        moments = [moment for moment, _ in states]
        stretches: list[list[list[Move]]] = [[] for _ in range(len(states) + 1)]
        for deed in drawn:
            turns = stretches[bisect_right(moments, deed.moment)]
            for move in self._moves(deed, is_few):
                if turns and _plays_with(move, turns[-1]):
                    turns[-1].append(move)
                else:
                    turns.append([move])
        count = sum(map(len, stretches))
        all_turns: list[Turn] = []
        for turns, after in zip(stretches, [*states.values(), []], strict=True):
            all_turns += turns if count <= MOST_MOVES else _sliced(turns, count)
            all_turns += [after] if after else []
        return all_turns

    def _is_drawn(self, deed: Deed) -> bool:
        track = self._tracks.get(deed.partition)
        if track is None or deed.kind not in KINDS:
            return False
        match KINDS[deed.kind]:
            case "write":
                return deed.batch is not None  # otherwise it never reaches the log
            case "commit":
                return deed.who in track.groups and deed.end != ABSENT
        return deed.kind == "delete" or deed.who in track.readers

    def _moves(self, deed: Deed, is_few: bool) -> Iterator[Move]:
        kind = KINDS[deed.kind]
        who = self._logs.name(deed.who)
        if kind == "commit" or deed.kind == "mark":  # a marker's `who` is its result
            who = deed.who if kind == "commit" else "coordinator"
        move = Move(kind, self._lanes[deed.partition], who, deed.first, deed.end)
        if kind not in CARRYING or not is_few:
            yield move
            return
        for offset in range(deed.first, deed.end):
            if kind == "write" or (deed.moment, deed.partition, offset) in self._read:
                yield move._replace(first=offset, end=offset + 1)

    @cached_property
    def _read(self) -> set[tuple[int, Partition, int]]:
        """Each read's moment, partition and offset. A poll may pass offsets without a record."""
        reads = self._logs.run.account.reads.all
        return {
            (it.moment, it.partition, offset)
            for it in reads
            if it.partition in self._tracks
            for offset in it.offsets
        }


def _plays_with(move: Move, turn: list[Move]) -> bool:
    """Whether a move continues a seek, a commit or the like in another partition."""
    is_alike = (move.kind, move.who) == (turn[0].kind, turn[0].who)
    return is_alike and move.kind not in CARRYING and all(it.lane != move.lane for it in turn)


def _sliced(turns: list[list[Move]], total: int) -> list[list[Move]]:
    """Some of `total` turns as their share of SLICES, in each of which a thing moves only once."""
    count = math.ceil(SLICES * len(turns) / total)
    slices = []
    for number in range(count):
        merged: dict[tuple[str, int, str], Move] = {}
        for turn in turns[number * len(turns) // count : (number + 1) * len(turns) // count]:
            for move in turn:
                thing = move.kind, move.lane, "" if move.kind == "write" else move.who
                merged[thing] = move._replace(first=merged.pop(thing, move).first)
        slices.append(list(merged.values()))
    return slices
