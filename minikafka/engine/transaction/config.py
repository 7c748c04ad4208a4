"""The broker's configs for transactions, with Kafka's names and defaults."""

from __future__ import annotations

from minikafka.engine.config import Config, at_least, int_


class TransactionConfig(Config, kind="broker"):
    """BrokerConfig includes these."""

    transaction_max_timeout_ms: int = int_(
        900_000, "The longest transaction timeout that a producer may request.", at_least(1)
    )
    transaction_abort_timed_out_transaction_cleanup_interval_ms: int = int_(
        10_000, "How often the coordinator looks for transactions that have timed out.", at_least(1)
    )
    transactional_id_expiration_ms: int = int_(
        604_800_000, "How long the coordinator remembers an unused transactional id.", at_least(1)
    )
    transaction_remove_expired_transaction_cleanup_interval_ms: int = int_(
        3_600_000, "How often the coordinator looks for expired transactional ids.", at_least(1)
    )
