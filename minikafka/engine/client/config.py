"""The configs of all clients and of the admin client: Kafka 4.x's names, defaults and bounds."""

from __future__ import annotations

from collections.abc import Set
from typing import Any

from minikafka.engine.config import ConfigError, at_least, int_, list_, long, one_of, string
from minikafka.engine.security.config import SecurityConfig

REBOOTSTRAP = "rebootstrap"

TOOL_TIMEOUTS = {
    "request.timeout.ms": 5_000,
    "socket.connection.setup.timeout.ms": 3_000,
    "socket.connection.setup.timeout.max.ms": 5_000,
}
"""The defaults of minikafka's own tools, which must not stall on the broker that they diagnose."""


class ClientConfig(SecurityConfig, kind="client"):
    """The configs common to all clients."""

    bootstrap_servers: tuple[str, ...] = list_(
        (), "The host:port addresses that the client uses to discover the cluster."
    )
    client_id: str = string("", "This client's name in broker logs.")
    metadata_max_age_ms: int = long(
        300_000,
        "Refresh broker and topic metadata at least this often.",
        at_least(0),
    )
    metadata_recovery_strategy: str = string(
        REBOOTSTRAP,
        "What to do when none of the known brokers can be reached: rebootstrap starts over with "
        "bootstrap.servers; none keeps retrying the known brokers.",
        one_of(REBOOTSTRAP, "none"),
    )
    metadata_recovery_rebootstrap_trigger_ms: int = long(
        300_000,
        "Also rebootstrap when no broker has answered a metadata request for this long.",
        at_least(0),
    )
    reconnect_backoff_ms: int = long(
        50,
        "Wait this long before reconnecting to an address. Doubles with each failure.",
        at_least(0),
    )
    reconnect_backoff_max_ms: int = long(1_000, "The maximum reconnect backoff.", at_least(0))
    retry_backoff_ms: int = long(
        100,
        "Wait this long before retrying a failed request. Doubles with each failure.",
        at_least(0),
    )
    retry_backoff_max_ms: int = long(1_000, "The maximum retry backoff.", at_least(0))
    request_timeout_ms: int = int_(
        30_000, "Close a connection when a response takes longer than this.", at_least(0)
    )
    socket_connection_setup_timeout_ms: int = long(
        10_000,
        "How long opening a connection may take, including any login. Doubles with each failure.",
        at_least(0),
    )
    socket_connection_setup_timeout_max_ms: int = long(
        30_000, "The maximum connection timeout.", at_least(0)
    )

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        super().settle(values, explicit)
        if not values["bootstrap_servers"]:
            raise ConfigError("bootstrap.servers must name at least one host:port")
        for address in values["bootstrap_servers"]:
            host, _, port = address.rpartition(":")
            if not host or "/" in host or not port.isdecimal() or int(port) >= 1 << 16:
                example = "such as localhost:9092"
                raise ConfigError(f"bootstrap.servers = {address}: must be host:port, {example}")
        values["client_id"] = values["client_id"] or cls.TABLE.kind


class AdminConfig(ClientConfig, kind="admin"):
    """The admin client's own configs, in addition to the common client configs."""

    MAIN = (
        "default_api_timeout_ms",
        "request_timeout_ms",
        "client_id",
    )

    default_api_timeout_ms: int = int_(
        60_000, "How long a call may take in total, including retries.", at_least(0)
    )
