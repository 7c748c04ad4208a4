"""The broker configs that replication reads."""

from __future__ import annotations

from collections.abc import Mapping

from minikafka.engine.config import at_least, int_, long, string
from minikafka.engine.log.config import UNLIMITED, BrokerLogConfig, LogConfig


class ReplicaConfig(BrokerLogConfig, kind="broker"):
    """BrokerConfig includes these. The log configs provide the topic defaults."""

    node_id: int = int_(1, "The broker's id, unique in its cluster.", at_least(0))
    broker_rack: str | None = string(None, "The broker's rack, which clients see in metadata.")
    replica_lag_time_max_ms: int = long(
        30_000, "A follower that has not caught up for this long leaves the ISR."
    )
    replica_fetch_wait_max_ms: int = int_(
        500, "How long a follower's fetch waits at the leader for records."
    )
    replica_fetch_min_bytes: int = int_(1, "How many bytes a follower's fetch waits for.")
    replica_fetch_max_bytes: int = int_(
        1 << 20, "How many bytes per partition a follower fetches at a time.", at_least(0)
    )
    replica_fetch_response_max_bytes: int = int_(
        10 << 20, "How many bytes a follower fetches from one leader at a time.", at_least(0)
    )
    replica_fetch_backoff_ms: int = int_(
        1000, "How long a follower waits after a failed fetch.", at_least(0)
    )
    replica_socket_timeout_ms: int = int_(
        30_000, "How long a broker waits for another broker's response."
    )
    replica_high_watermark_checkpoint_interval_ms: int = long(
        5000, "How often the high watermarks are checkpointed."
    )
    leader_replication_throttled_rate: int = long(
        UNLIMITED,
        "How many bytes per second this broker sends for the replicas in "
        "leader.replication.throttled.replicas, to followers that are not in sync.",
        at_least(0),
    )
    follower_replication_throttled_rate: int = long(
        UNLIMITED,
        "How many bytes per second are fetched for follower.replication.throttled.replicas.",
        at_least(0),
    )
    replication_quota_window_num: int = int_(
        11, "How many windows a throttled replication rate is measured over.", at_least(1)
    )
    replication_quota_window_size_seconds: int = int_(1, "A rate window's length.", at_least(1))

    def topic(self, configs: Mapping[str, object]) -> LogConfig:
        """The config of a topic with the overrides `configs`."""
        return LogConfig.of_topic(configs, vars(self))
