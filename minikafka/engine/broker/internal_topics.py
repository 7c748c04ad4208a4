"""The topics in which Kafka keeps its own state, and the configs that they are created with.

      __consumer_offsets     how far groups have read                   compacted
      __transaction_state    the state of transactions                  compacted
      __share_group_state    which records share groups have settled    nothing is ever deleted

Only automatic creation follows these rules. A client that sends CreateTopics gets what it asks for,
as in Kafka, and a topic that already exists is unchanged. The exception is that the first two are
always compacted (metadata_follower.py), or their state would be lost.

A cluster creates such a topic only when enough brokers are registered for its replication factor.

Differs: a stand-alone broker creates Kafka's internal topics with one replica, regardless of
`offsets.topic.replication.factor` and similar configs.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.controller.controller import NewTopic

if TYPE_CHECKING:
    from minikafka.engine.broker.settings.config import BrokerConfig


def automatic_topic(name: str, config: BrokerConfig, *, is_alone: bool) -> NewTopic:
    """The topic to create when a client asks for a name that does not exist yet."""
    match name:
        case "__consumer_offsets":
            partitions = config.offsets_topic_num_partitions
            replicas = config.offsets_topic_replication_factor
            configs = {
                "cleanup.policy": "compact",
                "compression.type": "producer",
                "segment.bytes": str(config.offsets_topic_segment_bytes),
            }
        case "__transaction_state":
            partitions = config.transaction_state_log_num_partitions
            replicas = config.transaction_state_log_replication_factor
            configs = {
                "cleanup.policy": "compact",
                "compression.type": "uncompressed",
                "min.insync.replicas": str(config.transaction_state_log_min_isr),
                "segment.bytes": str(config.transaction_state_log_segment_bytes),
                "unclean.leader.election.enable": "false",
            }
        case "__share_group_state":
            partitions = config.share_coordinator_state_topic_num_partitions
            replicas = config.share_coordinator_state_topic_replication_factor
            configs = {
                "cleanup.policy": "delete",
                "compression.type": "producer",
                "min.insync.replicas": str(config.share_coordinator_state_topic_min_isr),
                "retention.ms": "-1",
                "segment.bytes": str(config.share_coordinator_state_topic_segment_bytes),
            }
        case _:
            return NewTopic(name)
    return NewTopic(
        name, partitions, replication_factor=1 if is_alone else replicas, configs=configs
    )
