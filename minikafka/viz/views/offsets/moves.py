"""What moves between two steps of `Offsets`, in the order of the trace. offsets.moves.js plays it.

    shop writes a, b, c to two partitions  ─►  write 0: 0→1,  write 1: 0→1,  write 0: 1→2

A few records move one at a time. Many move a batch or a poll at a time, and even more in a few
slices, in each of which all logs and positions advance together.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property
from typing import NamedTuple

from minikafka.simulator.account.history import ABSENT, Partition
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


class Moves:
    """Turns the `Deed`s of a step into the moves of the things that the picture draws."""

    def __init__(self, logs: Logs, tracks: dict[Partition, Track]) -> None:
        self._logs = logs
        self._tracks = tracks
        self._lanes = {partition: lane for lane, partition in enumerate(tracks)}
        self._has_cells = max(map(logs.run.reach, tracks)) <= MOST_EXACT

    def of(self, deeds: list[Deed]) -> list[list[Move]]:
        """The moves for these `Deed`s, in order. Those in one inner list play together."""
        drawn = [deed for deed in deeds if self._is_drawn(deed)]
        is_few = self._has_cells and sum(deed.records for deed in drawn) <= MOST_MOVES
        turns: list[list[Move]] = []
        for deed in drawn:
            for move in self._moves(deed, is_few):
                if turns and _plays_with(move, turns[-1]):
                    turns[-1].append(move)
                else:
                    turns.append([move])
        return turns if len(turns) <= MOST_MOVES else _sliced(turns)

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
        if deed.kind in ("commit", "mark"):  # a marker's `who` is its result
            who = deed.who if deed.kind == "commit" else "coordinator"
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
        return {(read.moment, read.partition, read.offset) for read in reads}


def _plays_with(move: Move, turn: list[Move]) -> bool:
    """Whether a move continues a seek, a commit or the like in another partition."""
    is_alike = (move.kind, move.who) == (turn[0].kind, turn[0].who)
    return is_alike and move.kind not in CARRYING and all(it.lane != move.lane for it in turn)


def _sliced(turns: list[list[Move]]) -> list[list[Move]]:
    """Many moves as SLICES lists, in each of which a thing moves only once."""
    slices = []
    for number in range(SLICES):
        merged: dict[tuple[str, int, str], Move] = {}
        for turn in turns[number * len(turns) // SLICES : (number + 1) * len(turns) // SLICES]:
            for move in turn:
                thing = move.kind, move.lane, "" if move.kind == "write" else move.who
                merged[thing] = move._replace(first=merged.pop(thing, move).first)
        slices.append(list(merged.values()))
    return slices
