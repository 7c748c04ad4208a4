"""The topics in which Kafka keeps its own state, and the configs that they are created with.

      __consumer_offsets     how far groups have read                   compacted
      __transaction_state    the state of transactions                  compacted
      __share_group_state    which records share groups have settled    nothing is ever deleted

Only automatic creation follows these rules. A client that sends CreateTopics gets what it asks for,
as in Kafka, and a topic that already exists is unchanged. The exception is that the first two are
always compacted (metadata_follower.py), or their state would be lost.

Such a topic is created only when enough brokers are registered for its replication factor. Until
then, groups or transactions have no coordinator.

Differs: if `offsets.topic.replication.factor` or a similar config is not set, a single broker that
is its own controller uses 1. Kafka's default is always 3, but its sample configuration sets 1.
"""

from __future__ import annotations

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.controller.controller import NewTopic

FACTORS = {
    "__consumer_offsets": "offsets.topic.replication.factor",
    "__transaction_state": "transaction.state.log.replication.factor",
    "__share_group_state": "share.coordinator.state.topic.replication.factor",
}
"""The config for each topic's number of replicas."""


def automatic_topic(config: BrokerConfig, name: str, is_alone: bool) -> NewTopic:
    """The topic to create when a client asks for a name that does not exist yet.

    `is_alone` says that this broker is the whole cluster. Even then, an explicit replication
    factor is not lowered, because other brokers may be about to register.
    """
    match name:
        case "__consumer_offsets":
            partitions = config.offsets_topic_num_partitions
            configs = {
                "cleanup.policy": "compact",
                "compression.type": "producer",
                "segment.bytes": str(config.offsets_topic_segment_bytes),
            }
        case "__transaction_state":
            partitions = config.transaction_state_log_num_partitions
            configs = {
                "cleanup.policy": "compact",
                "compression.type": "uncompressed",
                "min.insync.replicas": str(config.transaction_state_log_min_isr),
                "segment.bytes": str(config.transaction_state_log_segment_bytes),
                "unclean.leader.election.enable": "false",
            }
        case "__share_group_state":
            partitions = config.share_coordinator_state_topic_num_partitions
            configs = {
                "cleanup.policy": "delete",
                "compression.type": "producer",
                "min.insync.replicas": str(config.share_coordinator_state_topic_min_isr),
                "retention.ms": "-1",
                "segment.bytes": str(config.share_coordinator_state_topic_segment_bytes),
            }
        case _:
            return NewTopic(name)
    factor = getattr(config, FACTORS[name].replace(".", "_"))
    if is_alone and FACTORS[name] not in config.given:
        factor = 1
    return NewTopic(name, partitions, factor, configs=configs)


def shortage(topic: NewTopic, broker_count: int) -> str | None:
    """Why there are too few brokers to create an internal topic, or None if there are enough."""
    if topic.name not in FACTORS or topic.replication_factor <= broker_count:
        return None
    return (
        f"{topic.name} cannot be created, because {FACTORS[topic.name]} is"
        f" {topic.replication_factor} and the number of registered brokers is {broker_count}"
    )
