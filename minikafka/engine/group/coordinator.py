"""The group coordinator, whose shards are the partitions of `__consumer_offsets`.

While a shard is loading, heartbeats succeed, so that members stay in their group. A request that
only reads can be answered from the committed records (shard.py).

See Kafka's GroupCoordinatorService.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random
from typing import TYPE_CHECKING

from minikafka.engine.coordinator.context import Emit, Reply
from minikafka.engine.coordinator.coordinator import Coordinator, gather
from minikafka.engine.coordinator.coordinator import java_hash as java_hash
from minikafka.engine.group.commits import CommitQueue
from minikafka.engine.group.config import CoordinatorConfig
from minikafka.engine.replica.partition import Partition
from minikafka.engine.timers import Timers
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.group.shard import Shard
    from minikafka.engine.metadata.image import MetadataImage
    from minikafka.trace import Trace

TOPIC = "__consumer_offsets"


class GroupCoordinator(Coordinator[CoordinatorConfig, "Shard"]):
    """All groups that this broker coordinates."""

    def __init__(
        self,
        config: CoordinatorConfig,
        timers: Timers,
        random: Random,
        emit: Emit,
        changed: Callable[[Partition], None],
        image: MetadataImage,
        trace: Trace | None = None,
        rules: RuleSet = OUR_RULES,
    ) -> None:
        super().__init__(config, timers, random, emit, changed, image, rules)
        self.commits = CommitQueue(self, self.shard, trace)

    def _create_shard(self, partition: Partition, now: int) -> Shard:
        from minikafka.engine.coordinator.shard import ShardLog
        from minikafka.engine.group.records import build_batch
        from minikafka.engine.group.shard import Shard  # 10 ms that only groups need

        return Shard(self, ShardLog(partition, self.changed, build_batch))

    def on_topics_deleted(self, topics: list[str], now: int) -> None:
        """Delete the committed offsets of these topics."""
        for shard in list(self.shards.values()):
            shard.delete_topic_offsets(topics, now)

    def on_own_topic_deleted(self, now: int) -> None:
        for shard in self.shards.values():
            shard.report("offsets_loaded", offsets={})
        super().on_own_topic_deleted(now)

    def on_marker(self, index: int, producer_id: int, is_commit: bool) -> None:
        """Apply a marker that was appended to a partition. A loading shard will read it itself."""
        if (shard := self.shards.get(index)) is not None and shard.is_loaded:
            for key in shard.offsets.end_transaction(producer_id, is_commit):
                shard.report_offset(key)

    def execute_all[Key: str | int, T](
        self,
        now: int,
        keys: Sequence[Key],
        operation: Callable[[Shard, Key], T],
        reply: Callable[[int, list[T | KafkaError]], None],
        is_read: Callable[[Shard], bool] | None = None,
    ) -> None:
        """Execute one operation for each key. `reply` gets the results in the order of `keys`.

        `is_read` says whether the committed state is enough for the operation.
        """

        def execute_one(key: Key, collect: Reply[T]) -> None:
            try:
                shard = self.shard(key)
            except KafkaError as error:
                collect(now, error)
                return
            if is_read is not None and is_read(shard):
                shard.read(now, lambda shard: operation(shard, key), collect)
            else:
                self.execute(now, key, lambda shard: operation(shard, key), collect)

        for key, collect in zip(keys, gather(len(keys), now, reply), strict=True):
            execute_one(key, collect)
