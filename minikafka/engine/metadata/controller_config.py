"""The controller's configs."""

from __future__ import annotations

from minikafka.engine.config import Importance, at_least, boolean, int_, long
from minikafka.engine.log.config import BrokerLogConfig


class ControllerConfig(BrokerLogConfig, kind="broker"):
    """The controller's configs. These include the log configs, which provide topic defaults."""

    broker_session_timeout_ms: int = int_(
        9000,
        "A broker that sends no heartbeat for this long is fenced, and stops leading partitions.",
    )
    fast_failover_enable: bool = boolean(
        False,
        "Whether a node whose process is known to have exited is replaced at once, which makes "
        "tests quick. Give all nodes the same value. Kafka has no such config, and always waits.",
    )
    auto_leader_rebalance_enable: bool = boolean(
        True,
        "Whether the controller periodically returns leadership to the preferred replicas.",
        importance=Importance.HIGH,
    )
    leader_imbalance_check_interval_seconds: int = long(
        300,
        "How often the controller restores preferred leaders, and checks leaderless partitions "
        "for a possible unclean election.",
        at_least(1),
        importance=Importance.HIGH,
    )
