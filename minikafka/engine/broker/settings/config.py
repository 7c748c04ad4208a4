"""The broker's configs, with Kafka's names and defaults.

      >>> BrokerConfig.of({"node.id": 2, "log.retention.hours": 1}).topic({}).retention_ms
      3600000
      >>> BrokerConfig.of({"log.segment.byte": 1})
      ConfigError: unknown broker config log.segment.byte; did you mean log.segment.bytes?

Most of them are topic defaults: a topic that does not set `segment.bytes` uses the broker's
`log.segment.bytes`. `SYNONYMS` in log/config.py maps topic configs to broker configs, and
DescribeConfigs shows them as synonyms.

Only configs that have an effect are defined here. An unknown name is rejected, not ignored.

Not done: changing listeners at run time; several log directories.
Not done: host names in `max.connections.per.ip.overrides`, which Kafka resolves.
"""

from __future__ import annotations

from collections.abc import Mapping, Set
from typing import Any, Self

from minikafka.engine.broker.settings.listeners import (
    PLAINTEXT,
    Endpoint,
    Listener,
    listeners_of,
    protocols_of,
)
from minikafka.engine.broker.settings.security import (
    ListenerConfig,
    is_for_listener,
    listener_config,
)
from minikafka.engine.config import (
    LARGEST,
    ConfigError,
    ConfigType,
    Value,
    at_least,
    boolean,
    int_,
    list_,
    long,
    one_of,
    short,
    string,
    text_of,
    whole,
)
from minikafka.engine.group.config import CoordinatorConfig
from minikafka.engine.metadata.controller_config import ControllerConfig
from minikafka.engine.replica.config import ReplicaConfig
from minikafka.engine.security.config import PROTOCOLS
from minikafka.engine.transaction.config import TransactionConfig
from minikafka.support.numeric import plain

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

RACK_SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
"""Kafka's class that lets consumers read from the nearest replica."""


def _text(value: object) -> str:
    return ",".join(value) if isinstance(value, list | tuple) else str(plain(value)).strip()


class Overrides:
    """`10.0.0.1:5, ::1:2`: connection limits for individual addresses."""

    def allows(self, value: Value) -> bool:
        try:
            return self.read(str(value)) is not None
        except ValueError:
            return False

    def __str__(self) -> str:
        return "IP address:number, separated by commas"

    @staticmethod
    def read(text: str) -> dict[str, int]:
        """Parse the per-address limits. Raises ValueError."""
        text = text.rstrip(", ")
        if not text:
            return {}
        from ipaddress import ip_address  # the import takes 5 ms

        found = {}
        for each in text.split(","):
            address, _, number = each.rpartition(":")
            count = whole(number.strip())
            if count is None or not 0 <= count <= LARGEST[ConfigType.INT]:
                raise ValueError(number)
            found[str(ip_address(address.strip().strip("[]")))] = count
        return found


class BrokerConfig(
    ControllerConfig,
    ReplicaConfig,
    CoordinatorConfig,
    TransactionConfig,
    kind="broker",
    more=[
        *ReplicaConfig.TABLE,
        *CoordinatorConfig.TABLE,
        *TransactionConfig.TABLE,
        *ListenerConfig.TABLE,
    ],
):
    """One broker's configs. Created by `BrokerConfig.of`."""

    MAIN = (
        "num_partitions",
        "auto_create_topics_enable",
        "min_insync_replicas",
        "message_max_bytes",
        "log_segment_bytes",
        "log_retention_hours",
        "log_retention_ms",
        "log_retention_bytes",
        "log_retention_check_interval_ms",
        "log_cleanup_policy",
        "log_flush_interval_messages",
        "group_initial_rebalance_delay_ms",
    )

    listeners: tuple[str, ...] = list_(
        ("PLAINTEXT://:9092",),
        "Where to listen: name://host:port, separated by commas. An empty host means all "
        "addresses; port 0 means any free port.",
    )
    advertised_listeners: tuple[str, ...] | None = list_(
        None,
        "The address that clients use for each listener, if different. An empty host means this "
        "machine's name.",
    )
    listener_security_protocol_map: str = string(
        f"{PLAINTEXT}:{PLAINTEXT}",
        "Listeners' protocols, as name:protocol. A listener named after its protocol needs none.",
    )
    broker_heartbeat_interval_ms: int = int_(
        2000, "How often a broker sends a heartbeat to the controller."
    )
    log_dirs: tuple[str, ...] = list_(
        ("/tmp/kafka-logs",), "The broker's data directory. Only one is supported."
    )
    auto_create_topics_enable: bool = boolean(
        True, "Create an unknown topic when a client asks for its metadata and allows it."
    )
    delete_topic_enable: bool = boolean(True, "Whether topics may be deleted.")
    num_partitions: int = int_(1, "The default number of partitions for a new topic.", at_least(1))
    default_replication_factor: int = int_(1, "The default replication factor for a new topic.")
    fetch_max_bytes: int = int_(
        55 << 20,
        "The maximum size of a fetch response's records; a single larger batch is still sent.",
        at_least(1024),
    )
    replica_selector_class: str | None = string(
        None,
        "With org.apache.kafka.common.replica.RackAwareReplicaSelector consumers read from a "
        "replica in their own rack (KIP-392); with any other class, from the leader.",
    )
    max_incremental_fetch_session_cache_slots: int = int_(
        1000, "How many fetch sessions are kept (KIP-227).", at_least(0)
    )
    socket_request_max_bytes: int = int_(
        100 << 20, "The maximum request size; a larger request closes the connection.", at_least(1)
    )
    queued_max_request_bytes: int = long(
        256 << 20,
        "The memory for large requests that are half received or wait for their turn. A request "
        "that does not fit is read later. 0 or less means no limit.",
    )
    connections_max_idle_ms: int = long(
        600_000, "Close connections that are idle for this long. Negative means never."
    )
    max_connections: int = int_(
        LARGEST[ConfigType.INT], "The maximum number of open connections.", at_least(0)
    )

    max_connections_per_ip: int = int_(
        LARGEST[ConfigType.INT],
        "The maximum number of connections per address; extra ones are closed immediately.",
        at_least(0),
    )
    max_connections_per_ip_overrides: str = string(
        "",
        "Connection limits for individual addresses: address:number, separated by commas.",
        Overrides(),
    )
    quota_window_num: int = int_(
        11, "How many windows a client's rate is measured over, for quotas.", at_least(1)
    )
    quota_window_size_seconds: int = int_(1, "The length of a client quota's window.", at_least(1))
    controller_quota_window_num: int = int_(
        11, "How many windows of controller mutation quota a client may use at once.", at_least(1)
    )
    controller_quota_window_size_seconds: int = int_(1, "A quota window's length.", at_least(1))

    authorizer_class_name: str = string(
        "",
        f"With {AUTHORIZER}, requests need the permission of an ACL.",
        one_of("", AUTHORIZER),
    )
    super_users: str = string("", "The principals that need no ACLs, separated by semicolons.")
    allow_everyone_if_no_acl_found: bool = boolean(
        False, "Whether everybody may use a resource that no ACL names."
    )

    offset_metadata_max_bytes: int = int_(
        4096, "The maximum size of a committed offset's metadata."
    )

    # For internal topics that the broker creates itself; see internal_topics.py.
    offsets_topic_num_partitions: int = int_(
        50, "Partition count of __consumer_offsets, which must not change later.", at_least(1)
    )
    offsets_topic_replication_factor: int = short(
        3, "Replication factor of __consumer_offsets. If unset, a lone broker uses 1.", at_least(1)
    )
    offsets_topic_segment_bytes: int = int_(
        100 << 20, "Segment size of __consumer_offsets, in bytes.", at_least(1)
    )
    transaction_state_log_num_partitions: int = int_(
        50, "Partition count of __transaction_state, which must not change later.", at_least(1)
    )
    transaction_state_log_replication_factor: int = short(
        3, "Replication factor of __transaction_state. If unset, a lone broker uses 1.", at_least(1)
    )
    transaction_state_log_segment_bytes: int = int_(
        100 << 20, "Segment size of __transaction_state, in bytes.", at_least(1)
    )
    transaction_state_log_min_isr: int = int_(
        2, "min.insync.replicas of __transaction_state.", at_least(1)
    )
    share_coordinator_state_topic_num_partitions: int = int_(
        50, "Partition count of __share_group_state, which must not change later.", at_least(1)
    )
    share_coordinator_state_topic_replication_factor: int = short(
        3, "Replication factor of __share_group_state. If unset, a lone broker uses 1.", at_least(1)
    )
    share_coordinator_state_topic_segment_bytes: int = int_(
        100 << 20, "Segment size of __share_group_state, in bytes.", at_least(1)
    )
    share_coordinator_state_topic_min_isr: int = short(
        2, "min.insync.replicas of __share_group_state.", at_least(1)
    )

    given: frozenset[str] = frozenset()
    """The dotted names of the keys that were set. DescribeConfigs reports them as non-default."""

    without_effect: Mapping[str, str] = {}
    """The settings in the broker's file that have no effect here, for DescribeConfigs."""

    prefixed: Mapping[str, str] = {}
    """The security configs of single listeners: `listener.name.NAME.…` (security.py)."""

    HIDDEN = ("prefixed", "without_effect")

    @classmethod
    def of(cls, given: Mapping[str, object] | None = None, /, **more: object) -> Self:
        """See `Config.of`. A name with a listener's prefix has to be written with dots."""
        values = {**(given or {}), **more}
        own = {name: _text(values.pop(name)) for name in list(values) if is_for_listener(name)}
        config = super().of(values)
        return config.replace(prefixed=own) if own else config

    def of_listener(self, name: str) -> ListenerConfig:
        """The security of this node's listener, or of a controller's. Raises ConfigError."""
        protocol = protocols_of(self.listener_security_protocol_map).get(name, name)
        protocol = protocol if protocol in PROTOCOLS else PLAINTEXT
        return listener_config(name, protocol, vars(self), self.prefixed)

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        listeners_of(
            values["listeners"],
            values["advertised_listeners"],
            values["listener_security_protocol_map"],
        )
        if len(values["log_dirs"]) != 1:
            given = text_of(values["log_dirs"])
            raise ConfigError(f"log.dirs = {given}: must be exactly one directory")
        cls.check_together(values)
        values["given"] = frozenset(cls.TABLE[name].name for name in explicit)

    @classmethod
    def check_together(cls, values: Mapping[str, Any]) -> None:
        """Raises ConfigError if values conflict. The keys of `values` are in snake case."""
        super().check_together(values)
        cls.check_group_times(values)
        wait_ms = values["replica_fetch_wait_max_ms"]
        for name in ("replica_lag_time_max_ms", "replica_socket_timeout_ms"):
            if wait_ms > values[name]:
                raise ConfigError(
                    f"replica.fetch.wait.max.ms = {wait_ms}: must be at most"
                    f" {cls.TABLE[name].name}, which is {values[name]}"
                )
        idle_ms = values["connections_max_idle_ms"]
        delay_ms = values["connection_failed_authentication_delay_ms"]
        if 0 <= idle_ms <= delay_ms:
            raise ConfigError(
                f"connections.max.idle.ms = {idle_ms}: must be more than"
                f" {delay_ms}, or negative (see connection.failed.authentication.delay.ms)"
            )
        if values["max_connections_per_ip"] == 0 and not values["max_connections_per_ip_overrides"]:
            raise ConfigError(
                "max.connections.per.ip = 0: must be at least 1 unless"
                " max.connections.per.ip.overrides allows an address to connect"
            )

    def over(self, changed: Mapping[str, str]) -> BrokerConfig:
        """A copy with some values changed. Raises ConfigError if the result is invalid."""
        values = {**vars(self), **self.TABLE.parse_given(changed)}
        self.check_together(values)
        return type(self)(**values)

    @property
    def every_listener(self) -> tuple[Listener, ...]:
        """All configured listeners."""
        return listeners_of(
            self.listeners, self.advertised_listeners, self.listener_security_protocol_map
        )

    @property
    def listener(self) -> Endpoint:
        """The endpoint of the first listener."""
        return self.every_listener[0].endpoint

    @property
    def advertised(self) -> Endpoint:
        """The advertised endpoint of the first listener."""
        return self.every_listener[0].advertised

    @property
    def connections_by_address(self) -> dict[str, int]:
        """The parsed `max.connections.per.ip.overrides`."""
        return Overrides.read(self.max_connections_per_ip_overrides)

    def connections_from(self, address: str) -> int:
        """How many connections an IP address may have, if it is not the broker's own."""
        limit = self.max_connections_per_ip
        if self.max_connections_per_ip_overrides:
            limit = self.connections_by_address.get(address, limit)
        return limit
