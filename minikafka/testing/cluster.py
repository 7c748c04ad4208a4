"""Several brokers for tests, as threads in one process. Broker 1 is also the only controller.

Brokers reach each other through a separate listener, so faults can distinguish them from clients.
"""

from __future__ import annotations

from collections.abc import Mapping

from minikafka.broker.cluster_file import CONTROLLER, Membership, fixed_voters
from minikafka.broker.config import BrokerConfig
from minikafka.broker.listeners import PLAINTEXT, Endpoint, Listener
from minikafka.broker.member import Member
from minikafka.node import Request
from minikafka.runtime.serve import broker_driver
from minikafka.runtime.tcp import Driver
from minikafka.testing.faults import FaultyBroker
from minikafka.wire.types import uuid_text

INTERNAL = "INTERNAL"
FREE_PORT = "127.0.0.1:0"
LISTENERS = {
    "listeners": f"{PLAINTEXT}://{FREE_PORT},{INTERNAL}://{FREE_PORT}",
    "listener_security_protocol_map": f"{PLAINTEXT}:{PLAINTEXT},{INTERNAL}:{PLAINTEXT}",
}


class FaultyMember(FaultyBroker, Member):
    """A cluster node that supports fault injection."""

    def is_from_client(self, request: Request) -> bool:
        listener = self.listeners[request.channel.server]
        return listener.name == PLAINTEXT and super().is_from_client(request)

    def prepare_stop(self, now: int) -> None:
        """Do not hand over partitions: all brokers stop together."""


def cluster_drivers(count: int, configs: Mapping[str, object], data: str) -> list[Driver]:
    """Create drivers for `count` brokers, listening but not started. Raises ValueError."""
    for name in configs:
        if name.replace(".", "_") in (*LISTENERS, "advertised_listeners", "node_id"):
            raise ValueError(f"{name} cannot be set for a cluster: each broker gets its own")
    shared = {"default_replication_factor": min(count, 3), **configs, **LISTENERS}
    endpoint = Endpoint.parse(FREE_PORT)
    membership = Membership(
        fixed_voters({1: FREE_PORT}),
        (Listener(CONTROLLER, endpoint, endpoint),),
        inter_broker_listener=INTERNAL,
        cluster_id=uuid_text(b"minikafka tests."),
    )

    def driver_of(node_id: int, membership: Membership) -> Driver:
        config = BrokerConfig.of(shared, node_id=node_id)
        return broker_driver(config, f"{data}/{node_id}", None, membership, FaultyMember)

    first = driver_of(1, membership)
    controller = first.node
    assert isinstance(controller, Member)
    # The controller's port is known only once it is listening.
    (address,) = (at for at, each in controller.listeners.items() if each.name == CONTROLLER)
    controller.membership = membership._replace(voters=fixed_voters({1: address}))
    as_broker = controller.membership._replace(listeners=())
    return [first, *(driver_of(node_id, as_broker) for node_id in range(2, count + 1))]
