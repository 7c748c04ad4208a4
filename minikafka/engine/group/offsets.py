"""The committed offsets for all groups: how far each group has read.

      offset  record                            of group "g", partition t-0    open transactions
      10      g, t-0: 42                        42
      11      g, t-0: 50, transaction of 7      42                             7: {t-0: 50}
      12      marker: producer 7 committed      50
      13      g, t-0: null                      none

A committed offset is the offset of the next record to read. An offset that was committed in a
transaction takes effect when the transaction commits. Until then, a client that asks for stable
offsets gets an error and tries again (KIP-447).

An unused offset is deleted after `offsets.retention.minutes`. The start of that period
depends on the group: see ClassicGroup.unused_since_ms. See Kafka's OffsetMetadataManager.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from minikafka.engine.group.records import GroupRecord, OffsetCommitKey, OffsetCommitValue

TopicPartition = tuple[str, int]
"""A topic name and a partition index."""


@dataclass(slots=True)
class Committed:
    """A committed offset. `record_offset` is its record's log offset; the latest record wins."""

    value: OffsetCommitValue
    record_offset: int


class Offsets:
    """The committed offsets that one partition of `__consumer_offsets` holds.

    Invariant: every group and every transaction stored here has at least one offset.
    """

    def __init__(self) -> None:
        self._committed: dict[str, dict[TopicPartition, Committed]] = {}
        # The offsets in open transactions, by producer id and then by group.
        self._open: dict[int, dict[str, dict[TopicPartition, Committed]]] = {}

    def of(self, group_id: str) -> dict[TopicPartition, Committed]:
        """A group's committed offsets."""
        return self._committed.get(group_id, {})

    def pending(self, group_id: str) -> set[TopicPartition]:
        """The partitions whose offset an open transaction will change."""
        return {tp for groups in self._open.values() for tp in groups.get(group_id, ())}

    def apply(self, record: GroupRecord, record_offset: int) -> None:
        """Apply a log record that stores or deletes an offset."""
        key, value, producer_id = record
        tp = key.topic, key.partition
        if value is None:
            for groups in (self._committed, *self._open.values()):
                groups.get(key.group, {}).pop(tp, None)
                if not groups.get(key.group, True):
                    del groups[key.group]
            self._open = {producer: groups for producer, groups in self._open.items() if groups}
            return
        groups = self._committed
        if producer_id >= 0:
            groups = self._open.setdefault(producer_id, {})
        groups.setdefault(key.group, {})[tp] = Committed(value, record_offset)

    def end_transaction(self, producer_id: int, is_committed: bool) -> list[OffsetCommitKey]:
        """Apply or discard a transaction's offsets. Returns the keys of those that it applies."""
        applied = []
        groups = self._open.pop(producer_id, {})
        for group_id, offsets in groups.items() if is_committed else ():
            committed = self._committed.setdefault(group_id, {})
            for tp, offset in offsets.items():
                if tp not in committed or committed[tp].record_offset < offset.record_offset:
                    committed[tp] = offset
                    applied.append(OffsetCommitKey(group_id, *tp))
        return applied

    def plan_removal(
        self, group_id: str, condition: Callable[[TopicPartition], bool] = lambda tp: True
    ) -> Iterator[GroupRecord]:
        """The records that delete a group's offsets for partitions matching `condition`."""
        for topic, partition in dict.fromkeys(
            (*self.of(group_id), *sorted(self.pending(group_id)))
        ):
            if condition((topic, partition)):
                yield GroupRecord(OffsetCommitKey(group_id, topic, partition), None)

    def __iter__(self) -> Iterator[str]:
        """The ids of all groups that have offsets, including offsets in open transactions."""
        return iter(
            dict.fromkeys((*self._committed, *(g for each in self._open.values() for g in each)))
        )
