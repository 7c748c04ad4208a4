"""Topic configs as Kafka 4.3 defines them, and where their defaults come from.

A topic's config is looked up in three layers; the first that sets it wins:

    topic      segment.ms = 60000                     (CreateTopics, IncrementalAlterConfigs)
    broker     log.roll.ms, else log.roll.hours       (server.properties)
    built in   604800000                              (LogConfig below)

The broker's names differ from the topic's for historical reasons, and some have different units.
`SYNONYMS` lists them in order of priority, each with its unit conversion factor.

See Kafka's TopicConfig, LogConfig and ServerTopicConfigSynonyms; KIP-1030 for
the bounds.

Not done: tiered storage (KIP-405). `remote.storage.enable` can only be false.
Not done: preallocation. `preallocate=true` is accepted but ignored.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from minikafka.engine.config import (
    Allowed,
    Config,
    ConfigError,
    ConfigKey,
    ConfigType,
    Importance,
    ListOf,
    Range,
    Value,
    at_least,
    between,
    boolean,
    double,
    int_,
    list_,
    long,
    one_of,
    string,
)

UNLIMITED = (1 << 63) - 1
"""Java's Long.MAX_VALUE, which Kafka uses for "never" in durations and message counts."""

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS


class ThrottledReplicas:
    """`0:1,1:2` (partition 0 on broker 1, …) or `*` (Kafka's ThrottledReplicaListValidator)."""

    def allows(self, value: Value) -> bool:
        pairs = value if isinstance(value, tuple) else ("?",)
        if pairs in ((), ("*",)):
            return True
        # One match for all pairs, because a topic may have thousands.
        return bool(re.fullmatch("[0-9]+:[0-9]+(,[0-9]+:[0-9]+)*", ",".join(pairs)))

    def __str__(self) -> str:
        return "a list of partition:broker pairs, or *"


class LogConfig(Config, kind="topic"):
    """A topic's configs."""

    cleanup_policy: tuple[str, ...] = list_(
        ("delete",),
        "What happens to old segments: delete removes whole segments by age and size, compact"
        " keeps the last record of each key.",
        ListOf(("compact", "delete")),
    )
    compression_gzip_level: int = int_(
        -1,
        "The gzip level when compression.type is gzip; -1 lets the codec choose.",
        Range(1, 9, also=(-1,)),
    )
    compression_lz4_level: int = int_(
        9, "The lz4 level when compression.type is lz4.", between(1, 17)
    )
    compression_type: str = string(
        "producer",
        "The codec for stored batches. producer keeps the producer's codec; with any other value, "
        "the broker recompresses batches as needed.",
        one_of("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
    )
    compression_zstd_level: int = int_(
        3, "The zstd level when compression.type is zstd.", between(-131072, 22)
    )
    delete_retention_ms: int = long(
        DAY_MS,
        "How long a compacted topic keeps a tombstone, so that slow readers still see it.",
        at_least(0),
    )
    file_delete_delay_ms: int = long(
        60_000,
        "How long the files of a deleted segment or partition stay on disk.",
        at_least(0),
    )
    flush_messages: int = long(
        UNLIMITED,
        "Flush when this many records are unflushed, before the last one is acknowledged. With 1, "
        "a power failure loses no acknowledged record, and each append waits for the disk. By "
        "default, a log is flushed when a segment is full and on a clean shutdown.",
        at_least(1),
    )
    flush_ms: int = long(
        UNLIMITED,
        "Flush to disk when the oldest unflushed record is this old. The broker looks for such "
        "logs every log.flush.scheduler.interval.ms (by default, never). If both are set, a power "
        "failure loses at most the records written within the sum of the two intervals.",
        at_least(0),
    )
    follower_replication_throttled_replicas: tuple[str, ...] = list_(
        (),
        "Followers whose replication is throttled, as partition:broker pairs, or *.",
        ThrottledReplicas(),
    )
    index_interval_bytes: int = int_(
        4096,
        "The number of log bytes between index entries. A lower value makes lookups faster and "
        "indexes larger.",
        at_least(0),
    )
    internal_segment_bytes: int | None = int_(
        None, "Overrides segment.bytes and may be below its minimum. For tests."
    )
    leader_replication_throttled_replicas: tuple[str, ...] = list_(
        (),
        "Leaders whose replication is throttled, as partition:broker pairs, or *.",
        ThrottledReplicas(),
    )
    local_retention_bytes: int = long(
        -2,
        "With tiered storage, retention.bytes for the local part; -2 means the same value.",
        at_least(-2),
    )
    local_retention_ms: int = long(
        -2,
        "With tiered storage, retention.ms for the local part; -2 means the same value.",
        at_least(-2),
    )
    max_compaction_lag_ms: int = long(
        UNLIMITED, "The longest time a record may stay uncompacted.", at_least(1)
    )
    max_message_bytes: int = int_(
        1_048_588,
        "The largest allowed batch, in bytes after compression.",
        at_least(0),
    )
    message_timestamp_after_max_ms: int = long(
        HOUR_MS, "How far a producer's timestamp may be ahead of the broker's clock.", at_least(0)
    )
    message_timestamp_before_max_ms: int = long(
        UNLIMITED, "How far a producer's timestamp may be behind the broker's clock.", at_least(0)
    )
    message_timestamp_type: str = string(
        "CreateTime",
        "Which timestamp a record has: the producer's (CreateTime) or the broker's "
        "(LogAppendTime).",
        one_of("CreateTime", "LogAppendTime"),
    )
    min_cleanable_dirty_ratio: float = double(
        0.5, "The uncompacted fraction of a log at which compaction starts.", between(0, 1)
    )
    min_compaction_lag_ms: int = long(
        0, "The shortest time a record stays uncompacted.", at_least(0)
    )
    min_insync_replicas: int = int_(
        1, "How many replicas must be in sync to accept a write with acks=all.", at_least(1)
    )
    preallocate: bool = boolean(False, "Whether to preallocate disk space for new segments.")
    remote_log_copy_disable: bool = boolean(
        False, "With tiered storage, stop copying segments to the remote tier."
    )
    remote_log_delete_on_disable: bool = boolean(
        False, "With tiered storage, delete the remote part when it is disabled."
    )
    remote_storage_enable: bool = boolean(
        False, "Tiered storage, which this broker does not support.", one_of(False)
    )
    retention_bytes: int = long(
        -1,
        "Delete the oldest segment if the others have at least this many bytes, so a partition "
        "can stay larger than this. -1 means no limit.",
    )
    retention_ms: int = long(
        7 * DAY_MS,
        "Delete segments whose newest record is older than this; -1 for no limit.",
        at_least(-1),
    )
    segment_bytes: int = int_(
        1 << 30, "The size of a segment file. Deletion works on whole segments.", at_least(1 << 20)
    )
    segment_index_bytes: int = int_(
        10 << 20,
        "The maximum size of an index file; a segment whose index is full is closed.",
        at_least(4),
    )
    segment_jitter_ms: int = long(
        0,
        "The maximum jitter subtracted from segment.ms for each segment, so that partitions do "
        "not all roll at once.",
        at_least(0),
    )
    segment_ms: int = long(
        7 * DAY_MS, "Close a segment when its first record is this old, full or not.", at_least(1)
    )
    unclean_leader_election_enable: bool = boolean(
        False,
        "Whether an out-of-sync replica may become leader as a last resort, risking data loss.",
    )

    producer_id_expiration_ms: int = DAY_MS
    """A broker config, shared by all logs."""

    @classmethod
    def of_topic(cls, topic: Mapping[str, object], broker: Mapping[str, Value]) -> LogConfig:
        """A topic's config, from its overrides `topic` and the parsed broker configs `broker`.

        Invalid values are ignored. Another version may have accepted and stored them.
        """
        values: dict[str, Any] = {**broker_defaults(broker), **cls.TABLE.parse_known(topic)}
        return cls(**values)

    @classmethod
    def check_together(
        cls, topic: Mapping[str, object], broker: Mapping[str, Value] | None = None
    ) -> None:
        """Raises ConfigError when a topic's configs contradict each other or its broker's."""
        config = cls.of_topic(topic, broker or {})
        min_lag_ms, max_lag_ms = config.min_compaction_lag_ms, config.max_compaction_lag_ms
        if min_lag_ms > max_lag_ms:
            raise ConfigError(
                f"min.compaction.lag.ms ({min_lag_ms}) > max.compaction.lag.ms ({max_lag_ms})"
            )

    @property
    def compact(self) -> bool:
        """Whether the last record for each key must be kept; then every record needs a key."""
        return "compact" in self.cleanup_policy

    @property
    def compaction(self) -> tuple[bool, int]:
        """The configs that decide which records the cleaner may remove."""
        return self.compact, self.min_compaction_lag_ms

    @property
    def roll_bytes(self) -> int:
        """The size at which a segment is full. The internal override may be small, for tests."""
        return self.internal_segment_bytes or self.segment_bytes

    @property
    def roll_ms(self) -> int:
        """The age at which a segment rolls; segments must close in time for compaction."""
        return min(self.segment_ms, self.max_compaction_lag_ms) if self.compact else self.segment_ms


INTERNAL = frozenset({"internal.segment.bytes", "producer.id.expiration.check.interval.ms"})
"""Keys that DescribeConfigs shows only if they are set."""

SYNONYMS: dict[str, tuple[tuple[str, int], ...]] = {
    "cleanup.policy": (("log.cleanup.policy", 1),),
    "compression.gzip.level": (("compression.gzip.level", 1),),
    "compression.lz4.level": (("compression.lz4.level", 1),),
    "compression.type": (("compression.type", 1),),
    "compression.zstd.level": (("compression.zstd.level", 1),),
    "delete.retention.ms": (("log.cleaner.delete.retention.ms", 1),),
    "file.delete.delay.ms": (("log.segment.delete.delay.ms", 1),),
    "flush.messages": (("log.flush.interval.messages", 1),),
    "flush.ms": (("log.flush.interval.ms", 1), ("log.flush.scheduler.interval.ms", 1)),
    "index.interval.bytes": (("log.index.interval.bytes", 1),),
    "local.retention.bytes": (("log.local.retention.bytes", 1),),
    "local.retention.ms": (("log.local.retention.ms", 1),),
    "max.compaction.lag.ms": (("log.cleaner.max.compaction.lag.ms", 1),),
    "max.message.bytes": (("message.max.bytes", 1),),
    "message.timestamp.after.max.ms": (("log.message.timestamp.after.max.ms", 1),),
    "message.timestamp.before.max.ms": (("log.message.timestamp.before.max.ms", 1),),
    "message.timestamp.type": (("log.message.timestamp.type", 1),),
    "min.cleanable.dirty.ratio": (("log.cleaner.min.cleanable.ratio", 1),),
    "min.compaction.lag.ms": (("log.cleaner.min.compaction.lag.ms", 1),),
    "min.insync.replicas": (("min.insync.replicas", 1),),
    "preallocate": (("log.preallocate", 1),),
    "retention.bytes": (("log.retention.bytes", 1),),
    "retention.ms": (
        ("log.retention.ms", 1),
        ("log.retention.minutes", 60_000),
        ("log.retention.hours", HOUR_MS),
    ),
    "segment.bytes": (("log.segment.bytes", 1),),
    "segment.index.bytes": (("log.index.size.max.bytes", 1),),
    "segment.jitter.ms": (("log.roll.jitter.ms", 1), ("log.roll.jitter.hours", HOUR_MS)),
    "segment.ms": (("log.roll.ms", 1), ("log.roll.hours", HOUR_MS)),
    "unclean.leader.election.enable": (("unclean.leader.election.enable", 1),),
}
"""The broker's names for each topic config, by priority, with their unit conversion factors."""


def _broker_keys() -> list[ConfigKey]:
    """The broker configs in SYNONYMS. Only the last name in each list has a default."""
    keys = []
    for name, synonyms in SYNONYMS.items():
        topic_key = LogConfig.TABLE[name]
        for position, (synonym, unit_ms) in enumerate(synonyms):
            if synonym == "log.flush.scheduler.interval.ms":
                continue  # defined separately below
            is_last = position == len(synonyms) - 1
            keys.append(
                topic_key._replace(
                    name=synonym,
                    type=topic_key.type if unit_ms == 1 else ConfigType.INT,
                    default=_in_units(topic_key.default, unit_ms) if is_last else None,
                    allowed=_allowed(name, is_main=position == 0),
                    importance=Importance.HIGH,
                )
            )
    return keys


def _allowed(name: str, is_main: bool) -> Allowed | None:
    """A broker config has the same bounds as its topic config, except that retention may be
    negative. `check_together` checks the coarser retention units only if they are used.
    """
    if name == "retention.ms":
        return NotZero() if is_main else None
    return LogConfig.TABLE[name].allowed


class NotZero:
    """Any number but 0."""

    def allows(self, value: Value) -> bool:
        return value != 0

    def __str__(self) -> str:
        return "any number but 0; a negative number means no limit"


def _in_units(value: Value, unit_ms: int) -> Value:
    return value // unit_ms if isinstance(value, int) and unit_ms > 1 else value


class BrokerLogConfig(Config, kind="broker", more=_broker_keys()):
    """The broker's log configs, including topic defaults."""

    if TYPE_CHECKING:  # Tab offers only fields, so these main topic defaults are declared too
        log_cleanup_policy: tuple[str, ...] = ("delete",)
        log_flush_interval_messages: int = UNLIMITED
        log_retention_bytes: int = -1
        log_retention_hours: int = 168
        log_retention_ms: int | None = None
        log_segment_bytes: int = 1 << 30
        message_max_bytes: int = 1_048_588
        min_insync_replicas: int = 1
        unclean_leader_election_enable: bool = False

    log_cleaner_backoff_ms: int = long(
        15_000, "How long the cleaner waits when no log needs cleaning.", at_least(0)
    )
    log_cleaner_dedupe_buffer_size: int = long(
        128 << 20,
        "The total memory for the cleaner's offset maps, in bytes. Each key takes 24 bytes. If a "
        "log's dirty keys do not fit, cleaning takes several runs.",
    )
    log_cleaner_enable: bool = boolean(True, "Whether compacted topics are cleaned.")
    log_cleaner_io_buffer_load_factor: float = double(
        0.9, "The fraction of log.cleaner.dedupe.buffer.size that keys may fill.", between(0, 1)
    )
    log_cleaner_io_buffer_size: int = int_(
        512 << 10, "The cleaner pauses when it has read and written this many bytes.", at_least(0)
    )
    log_cleaner_io_max_bytes_per_second: float = double(
        sys.float_info.max, "How many bytes the cleaner may read and write per second.", at_least(1)
    )
    log_cleaner_threads: int = int_(1, "How many logs are cleaned at the same time.", at_least(1))
    log_flush_offset_checkpoint_interval_ms: int = int_(
        60_000,
        "How often the recovery points, where crash recovery starts, are written. This does not "
        "flush the logs.",
        at_least(0),
        importance=Importance.HIGH,
    )
    log_flush_scheduler_interval_ms: int = long(
        UNLIMITED,
        "How often the broker flushes logs whose flush.ms has elapsed (by default, never). Also "
        "the default for flush.ms if log.flush.interval.ms is not set.",
        importance=Importance.HIGH,
    )
    log_flush_start_offset_checkpoint_interval_ms: int = int_(
        60_000,
        "How often the log start offsets are written. A crash before that brings deleted "
        "records back, if their files still exist.",
        at_least(0),
        importance=Importance.HIGH,
    )
    log_retention_check_interval_ms: int = long(
        300_000, "How often the broker looks for segments to delete.", at_least(1)
    )
    producer_id_expiration_check_interval_ms: int = int_(
        600_000,
        "How often the broker looks for expired producer ids.",
        at_least(1),
        importance=Importance.LOW,
    )
    producer_id_expiration_ms: int = int_(
        DAY_MS,
        "A producer id expires after this long without a write. Its retries are then no longer "
        "recognised as duplicates.",
        at_least(1),
        importance=Importance.LOW,
    )

    @classmethod
    def check_together(cls, values: Mapping[str, Any]) -> None:
        """Raises ConfigError for conflicting values. The keys of `values` are in snake case.

        The first synonym that is set applies. It must be within the bounds of the main name:
        log.retention.hours may only be 0 if a finer unit is set.
        """
        for synonyms in SYNONYMS.values():
            main, *others = (cls.TABLE[synonym] for synonym, _ in synonyms)
            if others and values[main.snake] is None:
                key = next(key for key in others if values[key.snake] is not None)
                key._replace(allowed=main.allowed).parse(values[key.snake])
        size, threads = values["log_cleaner_dedupe_buffer_size"], values["log_cleaner_threads"]
        if size // threads < 1 << 20:
            raise ConfigError(
                f"log.cleaner.dedupe.buffer.size = {size}: must be at least 1 MiB per thread,"
                f" and log.cleaner.threads is {threads}"
            )
        min_name, max_name = (f"log.cleaner.{end}.compaction.lag.ms" for end in ("min", "max"))
        min_lag_ms, max_lag_ms = (values[cls.TABLE[name].snake] for name in (min_name, max_name))
        if min_lag_ms > max_lag_ms:
            raise ConfigError(f"{min_name} ({min_lag_ms}) > {max_name} ({max_lag_ms})")


def broker_defaults(broker: Mapping[str, Value]) -> dict[str, Value]:
    """The topic defaults derived from a broker's parsed configs (keys in snake case)."""
    defaults: dict[str, Value] = {}
    for name, synonyms in SYNONYMS.items():
        for synonym, unit_ms in synonyms:
            value = broker.get(synonym.replace(".", "_"))
            if value is not None:
                if isinstance(value, int) and (unit_ms > 1 or name == "retention.ms"):
                    value = max(-1, value * unit_ms)  # -1 hours means unlimited
                defaults[name.replace(".", "_")] = value
                break
    if "producer_id_expiration_ms" in broker:
        defaults["producer_id_expiration_ms"] = broker["producer_id_expiration_ms"]
    return defaults
