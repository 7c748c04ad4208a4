"""Several brokers for tests, as threads in one process. Broker 1 is also the only controller.

Brokers reach each other through a separate listener, so faults can distinguish them from clients.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from minikafka.engine.broker.member import Member
from minikafka.engine.broker.settings.cluster_file import CONTROLLER, Membership, fixed_voters
from minikafka.engine.broker.settings.listeners import PLAINTEXT, Endpoint, Listener
from minikafka.engine.launch.serve import broker_driver, local_config
from minikafka.engine.raft.config import QuorumConfig
from minikafka.engine.runtime.tcp import Driver
from minikafka.node import Request
from minikafka.testing.faults import FaultyBroker
from minikafka.testing.security import INTERNAL
from minikafka.wire.types import uuid_text

FREE_PORT = "127.0.0.1:0"
LISTENERS = {
    "listeners": f"{PLAINTEXT}://{FREE_PORT},{INTERNAL}://{FREE_PORT}",
    "listener_security_protocol_map": f"{PLAINTEXT}:{PLAINTEXT},{INTERNAL}:{PLAINTEXT}",
}
REPLICATION_FACTORS = (
    "default_replication_factor",
    "offsets_topic_replication_factor",
    "transaction_state_log_replication_factor",
)


class FaultyMember(FaultyBroker, Member):
    """A cluster node that supports fault injection."""

    def is_from_client(self, request: Request) -> bool:
        for_clients = next(iter(self.listeners))
        return super().is_from_client(request) and request.channel.server == for_clients

    def is_ready(self, count: int) -> bool:
        """Whether this broker serves clients, and knows that all brokers are back in sync."""
        return (
            self.is_serving
            and len(self.image.live_brokers()) == count
            and all(
                each.leader >= 0 and {*each.replicas} <= {*each.isr, *each.adding_replicas}
                for _, _, each in self.image.partitions()
            )
        )


def cluster_drivers(
    count: int,
    configs: Mapping[str, object],
    data: str,
    listeners: Sequence[str] = (),
    secured: Mapping[str, object] = {},
) -> list[Driver]:
    """Create drivers for `count` brokers, listening but not started. Raises ValueError.

    `listeners` has each broker's config of that name. By default, they listen on free ports.
    `secured` has the configs for users and TLS, which include the listeners.
    """
    for name in configs:
        if name.replace(".", "_") in (*LISTENERS, "advertised_listeners", "node_id", "broker_id"):
            raise ValueError(f"{name} cannot be set for a cluster: each broker gets its own")
    shared = {**dict.fromkeys(REPLICATION_FACTORS, min(count, 3)), **configs}
    shared |= {**LISTENERS, **secured}
    quorum = {name: shared.pop(name) for name in configs if name in QuorumConfig.TABLE}
    endpoint = Endpoint.parse(FREE_PORT)
    membership = Membership(
        fixed_voters({1: FREE_PORT}),
        (Listener(CONTROLLER, endpoint, endpoint),),
        inter_broker_listener=INTERNAL,
        cluster_id=uuid_text(b"minikafka tests."),
        quorum=QuorumConfig.of(quorum),
    )

    def driver_of(node_id: int, membership: Membership) -> Driver:
        own = {"listeners": listeners[node_id - 1]} if listeners else {}
        config = local_config({**shared, **own, "node_id": node_id})
        return broker_driver(config, f"{data}/{node_id}", None, membership, FaultyMember)

    first = driver_of(1, membership)
    controller = first.node
    assert isinstance(controller, Member)
    # The controller's port is known only once it is listening.
    (address,) = (at for at, each in controller.listeners.items() if each.name == CONTROLLER)
    controller.membership = membership._replace(voters=fixed_voters({1: address}))
    as_broker = controller.membership._replace(listeners=())
    return [first, *(driver_of(node_id, as_broker) for node_id in range(2, count + 1))]
