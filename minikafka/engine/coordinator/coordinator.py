"""A coordinator finds the shard of a group or a transactional id, and runs requests on it.

      group "orders"  ─► |hash| % 50 = 7 ─► __consumer_offsets-7 ─► its leader is the coordinator

A broker has a shard (shard.py) for each partition of the topic that it leads. A new leader loads
the log first, one slice per turn. Until it is done, requests get COORDINATOR_LOAD_IN_PROGRESS.

See Kafka's CoordinatorRuntime.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from random import Random
from typing import TYPE_CHECKING, Any

from minikafka.engine.coordinator.context import CoordinatorContext, Emit, Reply, attempt
from minikafka.engine.replica.partition import Partition
from minikafka.engine.timers import Timers
from minikafka.node import MS
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.coordinator.shard import ShardBase
    from minikafka.engine.metadata.image import MetadataImage

GAP_CHECK_MS = 500


@lru_cache(maxsize=10_000)
def java_hash(text: str) -> int:
    """Java's String.hashCode: calculated from the UTF-16 units, as a signed 32-bit number."""
    units = text.encode("utf-16-be", "surrogatepass")
    number = 0
    for high, low in zip(units[::2], units[1::2], strict=True):
        number = (31 * number + (high << 8 | low)) & 0xFFFFFFFF
    return number - (1 << 32) if number >> 31 else number


class Coordinator[C, S: ShardBase[Any, Any]](CoordinatorContext[C]):
    """The shards that this broker leads."""

    def __init__(
        self,
        config: C,
        timers: Timers,
        random: Random,
        emit: Emit,
        changed: Callable[[Partition], None],
        image: MetadataImage,
        rules: RuleSet = OUR_RULES,
    ) -> None:
        """`changed` is called with each partition to which records were appended."""
        super().__init__(config, rules, timers, random, emit, image)
        self.changed = changed
        self.partition_count = 0  # of the topic
        self.shards: dict[int, S] = {}
        self._loading: deque[S] = deque()
        self._is_waiting = False  # for a log with missing records (log/gaps.py)

    def _create_shard(self, partition: Partition, now: int) -> S:
        raise NotImplementedError

    def partition_of(self, key: str) -> int:
        """The partition that holds this group or transactional id."""
        return abs(java_hash(key)) % self.partition_count

    def lead(self, partitions: Sequence[Partition], partition_count: int, now: int) -> None:
        """Become the coordinator for these partitions.

        If the topic gets more partitions, keys stay where they are until the next restart, as in
        Kafka. After that, most keys map to a different partition and are lost.
        """
        if not self.partition_count:
            self.partition_count = partition_count
        for partition in partitions:
            if partition.index not in self.shards:
                shard = self.shards[partition.index] = self._create_shard(partition, now)
                self._loading.append(shard)
        self._load(now)

    def resign(self, index: int, now: int) -> None:
        """Drop the shard of a partition that this broker no longer leads."""
        shard = self.shards.pop(index)
        if shard in self._loading:
            self._loading.remove(shard)
        shard.close(now, KafkaError(ErrorCode.NOT_COORDINATOR))

    def _load(self, now: int) -> None:
        """Load a slice of one log in each turn, so that other requests are served in between.

        A log with missing records would give an outdated state, so its shard waits.
        """
        for shard in [*self._loading]:
            if shard.log.partition.log.missing:
                continue
            is_empty = shard.log.log_end_offset == shard.log.partition.log.log_start_offset
            shard.load(now)
            if shard.is_loaded:
                self._loading.remove(shard)
            if not is_empty:
                self.timers.at(now + 1, self._load)
                return
        if self._loading and not self._is_waiting:
            self._is_waiting = True
            self.timers.at(now + GAP_CHECK_MS * MS, self._check_gaps)

    def _check_gaps(self, now: int) -> None:
        self._is_waiting = False
        self._load(now)

    def advance(self, partition: Partition, now: int) -> None:
        """Complete the operations that this partition's high watermark now covers."""
        if partition.index in self.shards:
            self.shards[partition.index].advance(now)

    def on_own_topic_deleted(self, now: int) -> None:
        """Drop all shards."""
        self.partition_count = 0
        for index in list(self.shards):
            self.resign(index, now)

    def shard(self, key: str | int) -> S:
        """The shard for a key or a partition number. Raises KafkaError if it is not ready."""
        shard = None
        if self.partition_count:
            shard = self.shards.get(self.partition_of(key) if isinstance(key, str) else key)
        if shard is None:
            raise KafkaError(ErrorCode.NOT_COORDINATOR)
        if not shard.is_loaded:
            raise KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        return shard

    def execute[T](
        self, now: int, key: str | int, operation: Callable[[S], T | None], reply: Reply[T]
    ) -> None:
        """Call `operation` with a shard, and `reply` with its result or its KafkaError.

        An operation that returns None calls `reply` itself later.
        """
        try:
            shard = self.shard(key)
        except KafkaError as error:
            reply(now, error)
            return
        if (result := attempt(operation, shard)) is not None:
            shard.respond(now, reply, result)


def gather[T](
    count: int, now: int, reply: Callable[[int, list[T]], None]
) -> list[Callable[[int, T], None]]:
    """Return `count` replies. Once all have been called, `reply` gets their results in order."""
    results: dict[int, T] = {}

    def collect(index: int, now: int, result: T) -> None:
        results[index] = result
        if len(results) == count:
            reply(now, [results[index] for index in range(count)])

    if count == 0:
        reply(now, [])
    return [partial(collect, index) for index in range(count)]
