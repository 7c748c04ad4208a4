"""Clients that number their records, so that they can detect any loss.

      t-0, by offset   a0 b0 a1 b1 a2 b2 a3 …      each key counts up by one

      a2 is missing                a record was lost
      a2 appears twice             it was written twice
      a3 comes before a2           a key's records were reordered
      the group restarts at        a committed offset was lost
      a1 after it committed a3

The producer and the consumers use confluent-kafka (librdkafka), with the defaults for all relevant
settings. The producer is idempotent and retries for 5 minutes, so every record must eventually be
acknowledged, whatever happens to the brokers.

If the coordinator moves just as a consumer requests its committed offsets, librdkafka reports the
error and does not retry. This happens with any broker. The program has to retry: see `Member`.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from functools import partial
from threading import Event, Lock, Thread
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from minikafka.engine.admin import Admin
from minikafka.wire import errors

TOPIC, GROUP = "t", "readers"
PARTITIONS = 3
KEYS = 6
PAUSE_S = 0.005
"""The pause between rounds. Each round writes one record per key."""
PATIENCE_S = 300.0
CLOSE_S = 20.0
"""The time limit for `close`.

If a rebalance begins just as a librdkafka consumer closes, the consumer leaves its group, but the
call may never return.
"""
QUIET = {"log_level": 0, "reconnect.backoff.max.ms": 200}  # a killed broker is back in a second


class Ledger:
    """Tracks the records read and the offsets committed.

    `wrong` lists the violations. Several threads write to a ledger.
    """

    def __init__(self) -> None:
        self.wrong: list[str] = []
        self.ends: dict[int, int] = {}  # the next offset to read, by partition
        self.counts: dict[bytes, int] = {}  # the number of records, by key
        self.committed: dict[int, int] = {}  # offsets that the cluster has confirmed
        self._lock = Lock()

    def take(self, message: Any) -> None:
        """Check a consumed record. Records may be read again after a rebalance."""
        partition, offset, key = message.partition(), message.offset(), message.key()
        with self._lock:
            end, count = self.ends.get(partition, 0), self.counts.get(key, 0)
            if offset < end:
                return
            place = f"{TOPIC}-{partition} at offset {offset}"
            if offset > end:
                self.wrong.append(f"{place}: nothing was read from {end} on")
            if int(message.value()) != count:
                name, number = key.decode(), int(message.value())
                self.wrong.append(f"{place}: key {name} has record {number} instead of {count}")
            self.ends[partition], self.counts[key] = offset + 1, int(message.value()) + 1

    def confirm(self, partition: int, offset: int) -> None:
        """Record an offset that the group has committed."""
        with self._lock:
            self.committed[partition] = max(offset, self.committed.get(partition, 0))

    def check_begin(self, partition: int, offset: int, committed: int) -> None:
        """Check that a member does not start a newly assigned partition before `committed`."""
        if offset < committed:
            where = f"{TOPIC}-{partition}"
            self.wrong.append(
                f"{where}: the group had committed {committed}, but resumed at {offset}"
            )


class Since:
    """Measures how long each partition takes to complete an operation begun after `restart`."""

    def __init__(self) -> None:
        self.start_s = 0.0
        self._after_s: dict[int, float] = {}

    def restart(self) -> None:
        """Start a new measurement now."""
        self.start_s = time.perf_counter()
        self._after_s = {}

    def note(self, partition: int, begun_s: float) -> None:
        if begun_s >= self.start_s:
            self._after_s.setdefault(partition, time.perf_counter() - self.start_s)

    @property
    def is_over(self) -> bool:
        """Whether every partition has completed an operation."""
        return len(self._after_s) == PARTITIONS

    @property
    def longest_s(self) -> float:
        return max(self._after_s.values())


class Writer(Thread):
    """Writes numbered records for each key until `end` is called."""

    def __init__(self, servers: str, wrong: list[str]) -> None:
        super().__init__(daemon=True)
        configs = {"bootstrap.servers": servers, "enable.idempotence": True, "acks": "all"}
        self._producer = Producer({**configs, **QUIET})
        self._ended = Event()
        self._abandoned = Event()
        self.count = 0  # records written per key
        self.acknowledged = 0
        self.wrong = wrong
        self.again = Since()

    def run(self) -> None:
        while not self._ended.wait(PAUSE_S):
            callback = partial(self._on_delivery, time.perf_counter())
            for key in range(KEYS):
                self._write(b"%d" % key, key % PARTITIONS, callback)
            self.count += 1
            self._producer.poll(0)

    def _write(self, key: bytes, partition: int, callback: Callable[[Any, Any], None]) -> None:
        value = b"%d" % self.count
        while not self._abandoned.is_set():
            try:
                self._producer.produce(TOPIC, value, key, partition, on_delivery=callback)
                return
            except BufferError:  # the cluster has accepted nothing for a while
                self._producer.poll(0.1)

    def _on_delivery(self, begun_s: float, error: Any, message: Any) -> None:
        if error is not None:
            self.wrong.append(f"a record was not acknowledged: {error}")
        else:
            self.acknowledged += 1
            self.again.note(message.partition(), begun_s)

    def end(self) -> None:
        """Stop writing, and wait until all records are acknowledged."""
        self._ended.set()
        self.join()
        if left := self._producer.flush(PATIENCE_S):
            self.wrong.append(f"{left} records were not acknowledged")

    def abandon(self) -> None:
        """Stop at once. The producer is destroyed, because it would go on reconnecting."""
        self._abandoned.set()
        self._ended.set()
        self.join()
        del self._producer


class Member(Thread):
    """A group member that commits its offsets after each read."""

    def __init__(self, servers: str, ledger: Ledger, again: Since) -> None:
        super().__init__(daemon=True)
        self._consumer = Consumer(configs_of_group(servers))
        self._consumer.subscribe([TOPIC], on_assign=self._assigned)
        self._ledger = ledger
        self._again = again
        self._begins: dict[int, int] = {}  # the committed offsets of partitions not yet read
        self._ended = Event()

    def _assigned(self, _: Any, partitions: list[TopicPartition]) -> None:
        committed = self._ledger.committed
        self._begins = {each.partition: committed.get(each.partition, 0) for each in partitions}

    def run(self) -> None:
        while not self._ended.is_set():
            for message in self._consumer.consume(500, 0.05):
                if message.error() is not None:
                    if message.error().code() == KafkaError.NOT_COORDINATOR:
                        self._consumer.assign(self._consumer.assignment())  # refetches the offsets
                else:
                    partition = message.partition()
                    if partition in self._begins:
                        begin = message.offset(), self._begins.pop(partition)
                        self._ledger.check_begin(partition, *begin)
                    self._ledger.take(message)
            begun_s = time.perf_counter()
            try:
                done = self._consumer.commit(asynchronous=False)
            except KafkaException:  # nothing to commit, or the coordinator is down or has moved
                continue
            for each in done:
                if each.error is None and each.offset >= 0:
                    self._ledger.confirm(each.partition, each.offset)
                    self._again.note(each.partition, begun_s)
        self._consumer.close()

    def end(self) -> None:
        """Leave the group."""
        self._ended.set()
        self.join(CLOSE_S)


def create_group(servers: str) -> None:
    """Commit offset 0 before the first member joins, so that none has to look up the beginning.

    If a rebalance interrupts such a lookup, librdkafka repeats it 500 ms later, with any broker.
    The member then reads from the beginning, even if the group has committed an offset by now, so
    the ledger would report that offset as lost.
    """
    beginnings = {(TOPIC, partition): 0 for partition in range(PARTITIONS)}
    deadline = time.monotonic() + PATIENCE_S
    with Admin(servers) as admin:
        while True:
            try:
                admin.alter_consumer_group_offsets(GROUP, beginnings)
                return
            except errors.KafkaError as error:  # the coordinator may not know the new topic yet
                if not error.retriable or time.monotonic() > deadline:
                    raise
            time.sleep(0.05)


def configs_of_group(servers: str) -> Mapping[str, Any]:
    return {
        "bootstrap.servers": servers,
        "group.id": GROUP,
        "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        "heartbeat.interval.ms": 100,  # so that members notice a rebalance quickly
        **QUIET,
    }


def read_all(servers: str) -> Ledger:
    """Read all partitions from their first record to their last, with a new consumer."""
    ledger = Ledger()
    consumer = Consumer(configs_of_group(servers))
    every = [TopicPartition(TOPIC, partition, 0) for partition in range(PARTITIONS)]
    ends = {each.partition: consumer.get_watermark_offsets(each, PATIENCE_S)[1] for each in every}
    consumer.assign(every)
    deadline = time.monotonic() + PATIENCE_S
    while ledger.ends != ends:
        for message in consumer.consume(10_000, 0.5):
            if message.error() is None:
                ledger.take(message)
        if time.monotonic() > deadline:
            ledger.wrong.append(f"read only up to {ledger.ends}, but the end offsets are {ends}")
            break
    consumer.close()
    return ledger
