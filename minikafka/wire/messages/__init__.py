"""Protocol messages: one file per API, with its request and its response.

Classes and fields have Kafka's names, with fields in snake case. `REQUESTS` finds a request by the
API key in its header, and its response is `REQUESTS[key].RESPONSE`. Only the APIs that the engine
serves have a file.
"""

from __future__ import annotations

from importlib import import_module
from types import ModuleType
from typing import TYPE_CHECKING

from minikafka.wire.schema import Message

_FILES = {
    0: "produce",
    1: "fetch",
    2: "list_offsets",
    3: "metadata",
    8: "offset_commit",
    9: "offset_fetch",
    10: "find_coordinator",
    11: "join_group",
    12: "heartbeat",
    13: "leave_group",
    14: "sync_group",
    15: "describe_groups",
    16: "list_groups",
    17: "sasl_handshake",
    18: "api_versions",
    19: "create_topics",
    20: "delete_topics",
    21: "delete_records",
    22: "init_producer_id",
    23: "offset_for_leader_epoch",
    24: "add_partitions_to_txn",
    25: "add_offsets_to_txn",
    26: "end_txn",
    27: "write_txn_markers",
    28: "txn_offset_commit",
    29: "describe_acls",
    30: "create_acls",
    31: "delete_acls",
    32: "describe_configs",
    33: "alter_configs",
    34: "alter_replica_log_dirs",
    35: "describe_log_dirs",
    36: "sasl_authenticate",
    37: "create_partitions",
    38: "create_delegation_token",
    39: "renew_delegation_token",
    40: "expire_delegation_token",
    41: "describe_delegation_token",
    42: "delete_groups",
    43: "elect_leaders",
    44: "incremental_alter_configs",
    45: "alter_partition_reassignments",
    46: "list_partition_reassignments",
    47: "offset_delete",
    48: "describe_client_quotas",
    49: "alter_client_quotas",
    50: "describe_user_scram_credentials",
    51: "alter_user_scram_credentials",
    55: "describe_quorum",
    57: "update_features",
    60: "describe_cluster",
    61: "describe_producers",
    64: "unregister_broker",
    65: "describe_transactions",
    66: "list_transactions",
    68: "consumer_group_heartbeat",
    69: "consumer_group_describe",
    71: "get_telemetry_subscriptions",
    72: "push_telemetry",
    74: "list_config_resources",
    75: "describe_topic_partitions",
    76: "share_group_heartbeat",
    80: "add_raft_voter",
    81: "remove_raft_voter",
}

_FILES_OF_NODES = {
    56: "alter_partition",
    62: "broker_registration",
    63: "broker_heartbeat",
    67: "allocate_producer_ids",
    70: "controller_registration",
    73: "assign_replicas_to_dirs",
    52: "vote",
    53: "begin_quorum_epoch",
    54: "end_quorum_epoch",
    58: "envelope",
    59: "fetch_snapshot",
    82: "update_raft_voter",
}


class _Requests(dict[int, type[Message]]):
    """Imports each API's module on first use, because no program needs all of them."""

    def __missing__(self, key: int) -> type[Message]:
        file = _FILES.get(key) or _FILES_OF_NODES[key]
        name = "".join(word.capitalize() for word in file.split("_"))
        request: type[Message] = getattr(import_module(f"{__name__}.{file}"), f"{name}Request")
        self[key] = request
        return request


REQUESTS: dict[int, type[Message]] = _Requests()
"""Request classes by API key. Raises KeyError for an unknown API."""

API_KEYS = tuple(_FILES)
"""The APIs that clients and tools send to a broker."""

NODE_API_KEYS = tuple(_FILES_OF_NODES)
"""The APIs that only cluster nodes use."""


if TYPE_CHECKING:  # the submodules that the engine loads on first access
    from minikafka.wire.messages import (  # noqa: F401
        add_raft_voter,
        allocate_producer_ids,
        alter_partition,
        alter_partition_reassignments,
        alter_user_scram_credentials,
        api_versions,
        assign_replicas_to_dirs,
        begin_quorum_epoch,
        broker_heartbeat,
        broker_registration,
        controller_registration,
        create_acls,
        create_partitions,
        create_topics,
        delete_acls,
        delete_topics,
        describe_acls,
        describe_cluster,
        describe_producers,
        describe_quorum,
        describe_transactions,
        describe_user_scram_credentials,
        elect_leaders,
        end_quorum_epoch,
        fetch_snapshot,
        init_producer_id,
        list_partition_reassignments,
        list_transactions,
        remove_raft_voter,
        unregister_broker,
        update_features,
        update_raft_voter,
        vote,
        write_txn_markers,
    )  # fmt: skip
else:

    def __getattr__(name: str) -> ModuleType:
        """Import a submodule, such as `messages.vote`, on first access."""
        if name not in _FILES.values() and name not in _FILES_OF_NODES.values():
            raise AttributeError(name)
        return import_module(f"{__name__}.{name}")
