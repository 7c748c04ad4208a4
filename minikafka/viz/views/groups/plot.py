"""What `Groups` tells about a group: its latest rebalances, its pauses, and its repeated reads."""

from __future__ import annotations

from typing import NamedTuple

from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.node import MS
from minikafka.simulator.account.members import Change, Group
from minikafka.simulator.account.reads import Read
from minikafka.simulator.history import Batch, Partition
from minikafka.viz.views.offsets.logs import Logs
from minikafka.viz.views.run import Run, moment_of

POLL_LIMIT = "max_poll_interval_ms"
WORTH_TELLING = ("assign", "killed", "slow", "removed", "drop")
"""Members that only leave at the end of a program are not worth the last sentence."""


class Move(NamedTuple):
    """A partition's owners. A new partition has no old one."""

    old: str
    new: str


class Pause(NamedTuple):
    length_us: int = 0
    lacks: str = ""  # "reader" or "owner"


class Plot:
    """The last sentence is about the episodes in `told`, and `focus` is the latest of them."""

    def __init__(self, run: Run, group: Group) -> None:
        self.run = run
        self.group = group
        self.logs = Logs(run)
        self.partitions = {each.name: each for each in run.partitions if each.name in group.owners}
        self.episodes = [each for each in group.episodes() if each[-1].moment > run.before]
        self.told = self._choose_episodes()
        self.focus: list[Change] = []
        self.before = run.last  # the moment before the focus
        self.since = run.last  # the first moment that is told
        if self.told:
            self.focus = self.told[-1]
            self.before = self.focus[0].moment - 1
            self.since = self.told[0][0].moment
        self.moves = self.moves_between(self.before, run.last)
        self.reads: dict[tuple[Batch | None, int], list[Read]] = {}  # of each record
        self.repeats = self._find_repeats()

    def _choose_episodes(self) -> list[list[Change]]:
        """The latest two that have changed a working group."""
        end = None
        for number, episode in enumerate(self.episodes, start=1):
            if any(change.kind in WORTH_TELLING for change in episode):
                end = number
        told = self.episodes[:end][-2:]
        if told and self.group.readers_at(told[0][0].moment - 1):
            return told
        return told[-1:]

    def _find_repeats(self) -> list[Read]:
        """The last read of each record that the group has read again."""
        for read in self.run.account.reads.all:
            is_own = read.group == self.group.name and read.consumer in self.group.states
            if is_own and read.batch and read.partition.name in self.partitions:
                record = (read.batch, read.offset)
                self.reads.setdefault(record, []).append(read)
        repeats = []
        for *earlier, last in self.reads.values():
            if earlier and last.moment > self.run.before:
                repeats.append(last)
        return sorted(repeats, key=moment_of)

    def committed(self, partition: Partition, moment: int) -> int:
        return partition.commits[self.group.name].at(moment)

    def moves_between(self, before: int, after: int) -> dict[str, Move]:
        moves = {}
        for name in self.partitions:
            owner = self.group.owners[name]
            old = owner.at(before).name
            new = owner.at(after).name
            if old != new:
                moves[name] = Move(old, new)
        return moves

    def longest_pause(self, partition: str, until: int) -> Pause:
        """Only a pause that has ended counts.

        A member that the group has removed may have stopped reading earlier, or not at all. Then
        it is only certain that the partition has lacked an owner.
        """
        longest = Pause()
        began = 0
        lacks = ""
        for moment, (who, hold) in self.group.owners[partition]:
            now = self.run.history.time_of(moment)
            if hold == "read":
                if lacks and self.since <= moment <= until:
                    longest = max(longest, Pause(now - began, lacks))
                lacks = ""
            elif not lacks:
                began = now
                lacks = "reader"
                state = self.group.states[who].at(moment)
                if state in ("removed", "cut") and not hold:
                    lacks = "owner"
                elif state == "slow":  # its last poll was that long ago
                    limit_ms = self.logs.setting(who, POLL_LIMIT)
                    began -= (limit_ms or ConsumerConfig.DEFAULTS[POLL_LIMIT]) * MS
        return longest
