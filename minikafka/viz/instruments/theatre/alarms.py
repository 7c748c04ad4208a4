"""The alarms of a simulated cluster over time, for the theatre.

The active controller sends the metadata log to the other nodes, so the trace contains it. This file
applies the committed records to an image, as a broker does. Internal topics are left out, as
everywhere in the theatre. A trace without such messages has no alarms.
"""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from typing import Any

from minikafka.engine import alarms
from minikafka.engine.metadata.cluster import MIN_ISR
from minikafka.engine.metadata.image import (
    BROKER_RESOURCE,
    TOPIC_RESOURCE,
    MetadataImage,
    TopicImage,
    is_unclean_election,
)
from minikafka.record.batch import batches
from minikafka.record.records import decode
from minikafka.wire.messages.metadata_records import (
    ConfigRecord,
    PartitionChangeRecord,
    decode_record,
)

SHOWN = (*alarms.OF_PARTITIONS, *alarms.COUNTERS)


class AlarmHistory:
    """`rows` has [time, values by name] for each change."""

    def __init__(self) -> None:
        self.rows: list[list[Any]] = []
        self._image = MetadataImage()
        self._sent: dict[int, tuple[int, list[Any]]] = {}  # a batch's epoch and records, by offset
        self._next_offset = 0
        self._changes: Counter[alarms.Alarm] = Counter()
        self._raised: dict[bytes, Counter[alarms.Alarm]] = {}  # by topic id

    def on_fetched(self, time: int, data: Any, high_watermark: int) -> None:
        """Read a fetch response in the quorum."""
        for position, header in batches(data or b""):
            offset, epoch = header.base_offset, header.partition_leader_epoch
            if offset >= self._next_offset and epoch > self._sent.get(offset, (-1,))[0]:
                records = decode(data, position, header, check_crc=False)
                values = [None if header.is_control else each.value for each in records]
                self._sent[offset] = epoch, values
        while self._next_offset < high_watermark and self._next_offset in self._sent:
            for value in self._sent.pop(self._next_offset)[1]:
                if value is not None:
                    # With a wrong Raft rule, the records may contradict each other.
                    with suppress(KeyError, ValueError):
                        self._apply(decode_record(value))
                self._next_offset += 1
            self._count(time)

    def _apply(self, record: Any) -> None:
        image = self._image
        if type(record) is PartitionChangeRecord and record.isr is not None:
            topic = image.topics_by_id[record.topic_id]
            if not topic.name.startswith("__"):
                old = topic.partitions[record.partition_id]
                self._changes.update(alarms.isr_changes(old.isr, record.isr, record.leader))
                self._changes[alarms.UNCLEAN_ELECTIONS] += is_unclean_election(record)
        elif type(record) is ConfigRecord and record.name == MIN_ISR:
            for topic in image.topics.values():
                if record.resource_name in ("", topic.name):
                    image.changed_topics[topic.topic_id] = None
        image.apply(record, self._next_offset)

    def _count(self, time: int) -> None:
        topics, changed = self._image.topics_by_id, self._image.changed_topics
        self._raised |= {each: self._raised_in(topics[each]) for each in changed if each in topics}
        changed.clear()
        total = self._changes.copy()
        for topic_id in topics:
            total.update(self._raised.get(topic_id, ()))
        values = {alarm.name: total[alarm] for alarm in SHOWN}
        if not self.rows or self.rows[-1][1] != values:
            self.rows.append([time, values])

    def _raised_in(self, topic: TopicImage) -> Counter[alarms.Alarm]:
        configs = self._image.configs
        given = configs.get((BROKER_RESOURCE, ""), {}) | configs.get(
            (TOPIC_RESOURCE, topic.name), {}
        )
        min_isr = int(given.get(MIN_ISR, 1))
        return Counter(
            alarm
            for each in topic.partitions.values()
            if not topic.name.startswith("__")
            for alarm in alarms.raised_by(
                each.leader >= 0,
                len(each.replicas),
                len(each.isr),
                min_isr,
                len(each.adding_replicas),
            )
        )
