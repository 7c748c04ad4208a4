"""Records what clients saw, and checks it against Kafka's promises.

      lost-write             a replica lacks a record that was acknowledged or read
      inconsistent-offsets   two different records were seen at one offset
      duplicate              one record was seen at two offsets
      nonmonotonic-send      the records of a key are not in the order in which they were sent
      nonmonotonic-poll      a consumer went back, although its assignment did not change
      poll-skip              a consumer skipped a record, although its assignment did not change
      unseen                 the group never read an acknowledged record
      lost-commit            the group's offset is below an acknowledged commit

All names but the last come from Jepsen's Kafka checker. A history holds only plain values, so it
can come from the simulator or from real clients and processes.

Kafka does not promise these, so they are not anomalies: a failed send may have been written; a
consumer that gets a partition may read its uncommitted records again; retention, DeleteRecords and
compaction remove records at different times on different replicas.

Producers must be idempotent and use acks=all. Each key belongs to one producer, which never sends
the same value with it twice. All consumers are in one group.

transactional_workload.py checks transactions.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import pairwise

Partition = tuple[str, int]
Record = tuple[bytes | None, bytes | None]
"""A key and a value."""


class ClientHistory:
    """Record sends, polls and commits as they happen, then fill in the end state."""

    def __init__(self) -> None:
        self.acknowledged: defaultdict[Partition, list[tuple[int, Record]]] = defaultdict(list)
        self.polled: defaultdict[Partition, list[tuple[int, Record]]] = defaultdict(list)
        self.commits: dict[Partition, int] = {}  # the highest acknowledged offsets
        self._sent: dict[tuple[str, Record], int] = {}  # the order of the sends
        self._runs: defaultdict[Partition, list[_Run]] = defaultdict(list)
        self._current: dict[tuple[str, Partition], _Run] = {}
        # The end state:
        self.replicas: defaultdict[Partition, dict[str, Mapping[int, Record]]] = defaultdict(dict)
        """The records of each replica, by its broker's name and then by offset."""
        self.stored_commits: dict[Partition, int] = {}  # -1 if the group has no offset
        self.subscribed: set[str] = set()  # the topics that the group has read to the end
        self.compacted: set[str] = set()
        self.deleted: dict[Partition, int] = {}  # records below these offsets may be gone
        self.unprotected: set[Partition] = set()
        """Partitions whose records the operator has given up. Their replicas must still agree."""
        self.given_up: defaultdict[Partition, set[int]] = defaultdict(set)
        """The offsets of a loss that Kafka allows (unclean.py). Other records may take them."""

    def send(self, topic: str, record: Record) -> None:
        self._sent[topic, record] = len(self._sent)

    def acknowledge(self, tp: Partition, offset: int, record: Record) -> None:
        self.acknowledged[tp].append((offset, record))

    def assign(self, consumer: str, partitions: Iterable[Partition]) -> None:
        for tp in partitions:
            run = self._current[consumer, tp] = _Run(consumer, self.commits.get(tp, 0))
            self._runs[tp].append(run)

    def poll(self, consumer: str, tp: Partition, offset: int, record: Record) -> None:
        self._current[consumer, tp].offsets.append(offset)
        self.polled[tp].append((offset, record))

    def commit(self, tp: Partition, offset: int) -> None:
        """Record a commit that the coordinator has acknowledged."""
        self.commits[tp] = max(self.commits.get(tp, 0), offset)

    def forget_commits(self) -> None:
        """Check no commits, because the group's offsets have been given up."""
        self.commits.clear()
        for run in (run for runs in self._runs.values() for run in runs):
            run.committed = 0

    def anomalies(self) -> Iterator[str]:
        """Describe each broken promise. The text begins with the anomaly's name."""
        places: defaultdict[tuple[str, bytes | None], list[tuple[int, int, int]]]
        places = defaultdict(list)
        for tp in sorted({*self.acknowledged, *self.polled, *self.replicas}):
            is_protected = tp not in self.unprotected
            seen = [*self.acknowledged[tp], *self.polled[tp]] if is_protected else []
            seen = [each for each in seen if each[0] not in self.given_up[tp]]
            seen += [each for log in self.replicas[tp].values() for each in log.items()]
            known = dict(reversed(seen))  # the first sighting counts
            kept = self._kept(tp, known)
            yield from self._check_replicas(tp, seen, known, kept)
            if is_protected:
                yield from self._check_consumers(tp, kept)
                for offset, record in known.items():
                    if (tp[0], record) not in self._sent:
                        yield f"inconsistent-offsets: nobody sent {_text(tp, offset, record)}"
                    elif record[1] is not None and offset >= self.deleted.get(tp, 0):
                        places[tp[0], record[0]].append((self._sent[tp[0], record], tp[1], offset))
        for (topic, key), found in places.items():
            for (number, index, offset), (next_number, *later) in pairwise(sorted(found)):
                where = f"{topic}-{index} offset {offset} and {topic}-{later[0]} offset {later[1]}"
                if number == next_number:
                    yield f"duplicate: a record of key {key!r} is at {where}"
                elif later[0] != index or later[1] < offset:
                    yield f"nonmonotonic-send: key {key!r} has consecutive records at {where}"

    def _kept(self, tp: Partition, known: Mapping[int, Record]) -> list[int]:
        """The offsets of the records that neither retention nor compaction may remove."""
        offsets = sorted(offset for offset in known if offset >= self.deleted.get(tp, 0))
        if tp[0] not in self.compacted:
            return offsets
        latest = {known[offset][0]: offset for offset in offsets}
        return sorted(offset for offset in latest.values() if known[offset][1] is not None)

    def _check_replicas(
        self,
        tp: Partition,
        seen: list[tuple[int, Record]],
        known: Mapping[int, Record],
        kept: list[int],
    ) -> Iterator[str]:
        for name, log in self.replicas[tp].items():
            for offset in kept:
                if log.get(offset) != known[offset]:
                    yield f"lost-write: {name} lacks {_text(tp, offset, known[offset])}"
        if kept and not self.replicas[tp]:
            yield f"lost-write: no replica has {_text(tp, kept[0], known[kept[0]])}"
        for offset, record in seen:
            if record != known[offset]:
                yield f"inconsistent-offsets: {_text(tp, offset, record)} was also {known[offset]}"

    def _check_consumers(self, tp: Partition, kept: list[int]) -> Iterator[str]:
        name, deleted = f"{tp[0]}-{tp[1]}", self.deleted.get(tp, 0)
        lost = self.given_up[tp]  # a consumer that has read one of these may go back
        kept = [offset for offset in kept if offset not in lost]
        for run in self._runs[tp]:
            who = f"{run.consumer} read {name}"
            is_binding = run.committed > deleted and run.committed - 1 not in lost
            if run.offsets and run.offsets[0] < run.committed and is_binding:
                yield f"lost-commit: {who} from {run.offsets[0]} after a commit of {run.committed}"
            for offset, next_offset in pairwise(run.offsets):
                after = bisect_right(kept, offset)
                if next_offset <= offset >= deleted and offset not in lost:
                    yield f"nonmonotonic-poll: {who} at {offset}, and then at {next_offset}"
                elif after < len(kept) and kept[after] < next_offset:
                    yield f"poll-skip: {who} at {offset}, and then at {next_offset}"
        stored, committed = self.stored_commits.get(tp), self.commits.get(tp, -1)
        if stored is not None and stored < committed and committed - 1 not in lost:
            yield f"lost-commit: the offset of {name} is {stored} after a commit of {committed}"
        if tp[0] in self.subscribed:
            unread = {*kept} - {offset for offset, _ in self.polled[tp]}
            for offset, record in self.acknowledged[tp]:
                if offset in unread:
                    yield f"unseen: no consumer read {_text(tp, offset, record)}"


class _Run:
    """The offsets that a consumer read from a partition during one assignment."""

    def __init__(self, consumer: str, committed: int) -> None:
        self.consumer = consumer
        self.committed = committed  # when the assignment began
        self.offsets: list[int] = []


def _text(tp: Partition, offset: int, record: Record) -> str:
    return f"{record} at offset {offset} of {tp[0]}-{tp[1]}"
