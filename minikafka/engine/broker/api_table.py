"""Every API that a node serves: its versions, and its handler on each kind of listener.

      :9092  PLAINTEXT    Produce, Fetch, Metadata, …           clients, and brokers that replicate
             both         CreateTopics, DescribeQuorum, …       tools; a broker forwards them
      :9093  CONTROLLER   Vote, BrokerHeartbeat, Envelope, …    cluster nodes

A request that is not served on its listener closes the connection, as in Kafka. `Broker.receive`
checks that for every request.

A handler is named here, and imported when its first request arrives, so that a broker starts
quickly. The name is a file in apis/, or `Raft.handle` or `Controller.handle`, which
apis/raft.py and apis/controller.py call. A handler that uses only one or two parts of the broker
`gets` just those, so its signature shows what it can touch.

With an authorizer, a client must have the permissions that a row `needs` (needs.py, access.py).

Differs: an inactive controller forwards admin requests to the active one, whereas Kafka rejects
them.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from minikafka.engine.broker.needs import (
    CLUSTER,
    CONFIGURED,
    GROUP,
    TOPIC,
    TRANSACTION,
    USER,
    Need,
    cluster,
    each,
    inside,
    shown,
    whole,
)  # fmt: skip


class Api(NamedTuple):
    """One row of the table. A handler is None on a listener that does not serve the API."""

    name: str
    versions: tuple[int, int]
    """The lowest and the highest."""
    on_broker: str | None
    on_controller: str | None = None
    is_forwarded: bool = False
    """Whether only the active controller can handle it (forwarding.py)."""
    is_listed: bool = True
    """Whether ApiVersions lists it. Like Kafka without a plug-in, a broker hides telemetry."""
    needs: Sequence[Need] | None = None
    """The permissions that a request requires. Every row must say this."""
    controller_needs: Sequence[Need] = ()
    """These replace `needs` on a controller listener."""
    gets: Callable[[Any], tuple[object, ...]] | None = None
    """The parts of the broker that the handler takes. Without this, it takes the whole broker."""


RAFT = "Raft.handle"
CONTROLLER = "Controller.handle"
TOKENS = "k38_delegation_tokens"
SAME = "same"
"""A controller treats the request as a broker does: it waits for the metadata, and may forward the
request. All other handlers of a controller run at once, because the quorum cannot start without
them."""
FORWARDED = True

ANYBODY: list[Need] = []
NODES = [cluster("CLUSTER_ACTION")]
ADMINS = [cluster("ALTER")]
VIEWERS = [cluster("DESCRIBE")]
MEMBERS = [whole("READ", GROUP, "group_id")]
OWNER = whole("WRITE", TRANSACTION, "transactional_id")
READ_TOPICS = each("READ", TOPIC, "topics")
ALTER_CONFIGS = each("ALTER_CONFIGS", CONFIGURED, "resources")


def for_groups(broker: Any) -> tuple[object, ...]:
    return broker.groups, broker.respond


APIS = {
    0: Api("Produce", (3, 13), "k00_produce", needs=[OWNER, each("WRITE", TOPIC, "topic_data")]),
    1: Api("Fetch", (4, 18), "k01_fetch", RAFT,
           needs=[inside("READ", TOPIC), inside("CLUSTER_ACTION", CLUSTER)],
           controller_needs=NODES),
    2: Api("ListOffsets", (1, 11), "k02_list_offsets", needs=[each("DESCRIBE", TOPIC, "topics")],
           gets=lambda b: (b.replicas,)),
    3: Api("Metadata", (0, 13), "k03_metadata",
           needs=[inside("DESCRIBE", TOPIC), inside("CREATE", TOPIC, or_cluster="CREATE")]),
    8: Api("OffsetCommit", (2, 10), "k08_offset_commit", needs=[*MEMBERS, READ_TOPICS]),
    9: Api("OffsetFetch", (1, 10), "k09_offset_fetch",
           needs=[inside("DESCRIBE", GROUP), inside("DESCRIBE", TOPIC)]),
    10: Api("FindCoordinator", (0, 6), "k10_find_coordinator",
            needs=[inside("DESCRIBE", GROUP), inside("DESCRIBE", TRANSACTION)]),
    11: Api("JoinGroup", (0, 9), "k11_join_group", needs=MEMBERS, gets=for_groups),
    12: Api("Heartbeat", (0, 4), "k12_heartbeat", needs=MEMBERS, gets=for_groups),
    13: Api("LeaveGroup", (0, 5), "k13_leave_group", needs=MEMBERS, gets=for_groups),
    14: Api("SyncGroup", (0, 5), "k14_sync_group", needs=MEMBERS, gets=for_groups),
    15: Api("DescribeGroups", (0, 6), "k15_describe_groups",
            needs=[each("DESCRIBE", GROUP, "groups")]),
    16: Api("ListGroups", (0, 5), "k16_list_groups",
            needs=[shown("DESCRIBE", GROUP, "groups", or_cluster="DESCRIBE")], gets=for_groups),
    17: Api("SaslHandshake", (0, 1), "k17_sasl_handshake", "k17_sasl_handshake", needs=ANYBODY,
            gets=lambda b: (b.authenticator,)),
    18: Api("ApiVersions", (0, 4), "k18_api_versions", "k18_api_versions", needs=ANYBODY),
    19: Api("CreateTopics", (2, 7), "k19_create_topics", SAME, FORWARDED,
            needs=[each("CREATE", TOPIC, "topics", or_cluster="CREATE")]),
    20: Api("DeleteTopics", (1, 6), "k20_delete_topics", SAME, FORWARDED,
            needs=[inside("DELETE", TOPIC, or_cluster="DELETE")]),
    21: Api("DeleteRecords", (0, 2), "k21_delete_records", needs=[each("DELETE", TOPIC, "topics")]),
    22: Api("InitProducerId", (0, 5), "k22_init_producer_id",
            needs=[OWNER, inside("WRITE", TOPIC, or_cluster="IDEMPOTENT_WRITE")]),
    23: Api("OffsetForLeaderEpoch", (2, 4), "k23_offset_for_leader_epoch",
            needs=[each("DESCRIBE", TOPIC, "topics", or_cluster="CLUSTER_ACTION")],
            gets=lambda b: (b.replicas,)),
    24: Api("AddPartitionsToTxn", (0, 5), "k24_add_partitions_to_txn",
            needs=[whole("WRITE", TRANSACTION, "v3_and_below_transactional_id", versions=range(4)),
                   inside("WRITE", TOPIC, versions=range(4)),
                   cluster("CLUSTER_ACTION", versions=range(4, 1 << 15))]),
    25: Api("AddOffsetsToTxn", (0, 4), "k25_add_offsets_to_txn", needs=[OWNER, *MEMBERS]),
    26: Api("EndTxn", (0, 5), "k26_end_txn", needs=[OWNER],
            gets=lambda b: (b.transactions, b.respond)),
    27: Api("WriteTxnMarkers", (1, 2), "k27_write_txn_markers",
            needs=[cluster("CLUSTER_ACTION", or_cluster="ALTER")]),
    28: Api("TxnOffsetCommit", (0, 5), "k28_txn_offset_commit",
            needs=[OWNER, *MEMBERS, READ_TOPICS]),
    29: Api("DescribeAcls", (1, 3), "k29_describe_acls", SAME, needs=VIEWERS),
    30: Api("CreateAcls", (1, 3), "k30_create_acls", SAME, FORWARDED, needs=ADMINS),
    31: Api("DeleteAcls", (1, 3), "k31_delete_acls", SAME, FORWARDED, needs=ADMINS),
    32: Api("DescribeConfigs", (1, 4), "k32_describe_configs", SAME,
            needs=[each("DESCRIBE_CONFIGS", CONFIGURED, "resources")]),
    33: Api("AlterConfigs", (0, 2), "k33_alter_configs", SAME, FORWARDED, needs=[ALTER_CONFIGS]),
    34: Api("AlterReplicaLogDirs", (1, 2), "k34_alter_replica_log_dirs", needs=ADMINS,
            gets=lambda b: (b.files, b.replicas)),
    35: Api("DescribeLogDirs", (1, 5), "k35_describe_log_dirs", needs=VIEWERS,
            gets=lambda b: (b.files, b.replicas)),
    36: Api("SaslAuthenticate", (0, 2), "k36_sasl_authenticate", "k36_sasl_authenticate",
            needs=ANYBODY, gets=lambda b: (b.authenticator,)),
    37: Api("CreatePartitions", (0, 3), "k37_create_partitions", SAME, FORWARDED,
            needs=[each("ALTER", TOPIC, "topics")]),
    38: Api("CreateDelegationToken", (1, 3), TOKENS, TOKENS, needs=[inside("CREATE_TOKENS", USER)]),
    39: Api("RenewDelegationToken", (1, 2), TOKENS, TOKENS, needs=ANYBODY),
    40: Api("ExpireDelegationToken", (1, 2), TOKENS, TOKENS, needs=ANYBODY),
    41: Api("DescribeDelegationToken", (1, 3), TOKENS, TOKENS, needs=ANYBODY),
    42: Api("DeleteGroups", (0, 2), "k42_delete_groups",
            needs=[each("DELETE", GROUP, "groups_names")], gets=for_groups),
    43: Api("ElectLeaders", (0, 2), CONTROLLER, SAME, FORWARDED, needs=ADMINS),
    44: Api("IncrementalAlterConfigs", (0, 1), "k44_incremental_alter_configs", SAME, FORWARDED,
            needs=[ALTER_CONFIGS]),
    45: Api("AlterPartitionReassignments", (0, 1), CONTROLLER, SAME, FORWARDED, needs=ADMINS),
    46: Api("ListPartitionReassignments", (0, 0), CONTROLLER, SAME, FORWARDED, needs=VIEWERS),
    47: Api("OffsetDelete", (0, 0), "k47_offset_delete",
            needs=[whole("DELETE", GROUP, "group_id"), READ_TOPICS]),
    48: Api("DescribeClientQuotas", (0, 1), "k48_describe_client_quotas",
            needs=[cluster("DESCRIBE_CONFIGS")], gets=lambda b: (b.image,)),
    49: Api("AlterClientQuotas", (0, 1), "k49_alter_client_quotas", SAME, FORWARDED,
            needs=[cluster("ALTER_CONFIGS")], gets=lambda b: (b.controller, b.decide)),
    50: Api("DescribeUserScramCredentials", (0, 0), "k50_describe_user_scram_credentials",
            needs=VIEWERS, gets=lambda b: (b.image,)),
    51: Api("AlterUserScramCredentials", (0, 0), "k51_alter_user_scram_credentials",
            SAME, FORWARDED, needs=ADMINS, gets=lambda b: (b.controller, b.decide)),
    52: Api("Vote", (0, 2), None, RAFT, needs=NODES),
    53: Api("BeginQuorumEpoch", (0, 1), None, RAFT, needs=NODES),
    54: Api("EndQuorumEpoch", (0, 1), None, RAFT, needs=NODES),
    55: Api("DescribeQuorum", (0, 2), RAFT, RAFT, FORWARDED, needs=VIEWERS),
    56: Api("AlterPartition", (2, 3), None, CONTROLLER, needs=NODES),
    57: Api("UpdateFeatures", (0, 2), CONTROLLER, SAME, FORWARDED, needs=ADMINS),
    58: Api("Envelope", (0, 0), None, "k58_envelope", needs=NODES),
    59: Api("FetchSnapshot", (0, 1), None, RAFT, needs=NODES),
    60: Api("DescribeCluster", (0, 2), "k60_describe_cluster", "k60_describe_cluster",
            needs=ANYBODY, controller_needs=ADMINS),
    61: Api("DescribeProducers", (0, 0), "k61_describe_producers", needs=[READ_TOPICS],
            gets=lambda b: (b.replicas,)),
    62: Api("BrokerRegistration", (0, 4), None, CONTROLLER, needs=NODES),
    63: Api("BrokerHeartbeat", (0, 2), None, CONTROLLER, needs=NODES),
    64: Api("UnregisterBroker", (0, 0), CONTROLLER, SAME, FORWARDED, needs=ADMINS),
    65: Api("DescribeTransactions", (0, 0), "k65_describe_transactions",
            needs=[each("DESCRIBE", TRANSACTION, "transactional_ids")]),
    66: Api("ListTransactions", (0, 2), "k66_list_transactions",
            needs=[shown("DESCRIBE", TRANSACTION, "transaction_states")],
            gets=lambda b: (b.transactions, b.respond)),
    67: Api("AllocateProducerIds", (0, 0), None, CONTROLLER, needs=NODES),
    68: Api("ConsumerGroupHeartbeat", (0, 1), "k68_consumer_group_heartbeat",
            needs=[*MEMBERS, whole("DESCRIBE", TOPIC, "subscribed_topic_names")]),
    69: Api("ConsumerGroupDescribe", (0, 1), "k69_consumer_group_describe",
            needs=[inside("DESCRIBE", TOPIC), each("DESCRIBE", GROUP, "group_ids")]),
    70: Api("ControllerRegistration", (0, 0), None, CONTROLLER, needs=NODES),
    71: Api("GetTelemetrySubscriptions", (0, 0), "k71_get_telemetry_subscriptions", is_listed=False,
            needs=ANYBODY, gets=lambda b: (b.random,)),
    72: Api("PushTelemetry", (0, 0), "k72_push_telemetry", is_listed=False, needs=ANYBODY,
            gets=lambda b: ()),
    73: Api("AssignReplicasToDirs", (0, 0), None, CONTROLLER, needs=NODES),
    74: Api("ListConfigResources", (0, 1), "k74_list_config_resources",
            needs=[cluster("DESCRIBE_CONFIGS")], gets=lambda b: (b.image, b.config)),
    75: Api("DescribeTopicPartitions", (0, 0), "k75_describe_topic_partitions",
            needs=[inside("DESCRIBE", TOPIC)], gets=lambda b: (b.image, b.access)),
    76: Api("ShareGroupHeartbeat", (1, 1), "k76_share_group_heartbeat", needs=ANYBODY,
            gets=lambda b: ()),
    80: Api("AddRaftVoter", (0, 1), RAFT, RAFT, FORWARDED, needs=ADMINS),
    81: Api("RemoveRaftVoter", (0, 0), RAFT, RAFT, FORWARDED, needs=ADMINS),
    82: Api("UpdateRaftVoter", (0, 0), None, RAFT, needs=NODES),
}  # fmt: skip
"""The rows by API key."""


def served_versions(as_broker: bool, as_controller: bool) -> dict[int, tuple[int, int]]:
    """The versions by API key for a node with these roles. Its driver decodes only those."""
    return {
        key: api.versions
        for key, api in APIS.items()
        if (as_broker and api.on_broker) or (as_controller and api.on_controller)
    }
