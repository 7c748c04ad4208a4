"""The servers of a simulation: how each kind starts, and which of them form a cluster.

      sim.broker()      a stand-alone broker, which is a whole cluster
      sim.cluster()     brokers and controllers, from a blueprint (clusters.py)
      sim.server(make)  a node of the user's own, such as a tiny broker

A machine outlives its node. It gets a function that creates the node, and calls that function again
at each restart, so only the disk survives.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from minikafka.engine.broker.settings.cluster_file import Membership
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.listeners import Endpoint
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.config import ConfigError
from minikafka.node import Node
from minikafka.simulator.clusters import Blueprint, NodeLayout, broker_config
from minikafka.simulator.disk import MemoryFiles
from minikafka.simulator.machine import SimulatedBroker, SimulatedHost
from minikafka.support.numeric import plain

if TYPE_CHECKING:
    from minikafka.simulator.simulator import Simulator


class ServerMachines:
    """Starts the servers of one simulator, and finds them again."""

    def __init__(self, sim: Simulator) -> None:
        self._sim = sim
        self._by_address = sim._hosts  # the transport's, which connects channels to them
        self._built_in: set[SimulatedHost] = set()  # those that do not run the user's own node
        self.blueprints: dict[str, Blueprint] = {}  # by the cluster's name, for `add_broker`

    # --- starting ---
    def start_own(self, make: Callable[[], Node], node_id: int) -> SimulatedBroker:
        def named() -> Node:
            if not isinstance(node := make(), Node):
                raise TypeError(f"make must return a Node, not {node!r}")
            node.name = f"broker-{node_id}"
            return node

        address = f"broker-{node_id}:9092"
        return self._start(named, address, [address])

    def start_stand_alone(self, node_id: int, configs: dict[str, Any]) -> SimulatedBroker:
        from minikafka.engine.broker.broker import Broker

        address = f"broker-{plain(node_id)}:9092"
        self.require_free(address)
        self._require_no_cluster("")
        config = broker_config(node_id, configs)

        def make() -> Broker:
            broker = Broker(config, self._sim.rules)
            broker.secure(config.every_listener[0].name, address)
            return broker

        host = self._start(make, address, [address])
        self._built_in.add(host)
        return host

    def start_cluster(
        self, nodes: Sequence[NodeLayout], name: str, configs: dict[str, Any]
    ) -> list[SimulatedBroker]:
        """Start the machines. They elect a controller once time advances."""
        if not isinstance(name, str) or not (name == "" or name.isalnum()):
            raise ValueError(f"name must have only letters and digits, not {name!r}")
        self._require_no_cluster(name)
        prefix = f"{name}-" if name else ""
        blueprint = Blueprint(nodes, prefix, configs, self._sim.random_for(f"{prefix}cluster"))
        hosts = []
        for node in nodes:
            host = self.start_member(*blueprint.member(node))
            host.cluster = name
            hosts.append(host)
        self.blueprints[name] = blueprint
        return hosts

    def start_member(
        self, name: str, config: BrokerConfig, membership: Membership
    ) -> SimulatedBroker:
        """Start one node of a cluster."""
        from minikafka.engine.broker.member import Member

        for_clients = config.every_listener if membership.is_broker else ()
        listeners = (*for_clients, *membership.listeners)
        addresses = {f"{name}:{each.endpoint.port}": each for each in listeners}

        def make() -> Member:
            member = Member(config, membership, self._sim.rules, self._sim._trusts_killed_logs)
            member.name = name
            for address, listener in addresses.items():
                host, port = listener.advertised
                member.listen(listener.name, address, Endpoint(host or name, port))
                member.secure(listener.name, address)
            return member

        first = next(iter(addresses)) if for_clients else None
        host = self._start(make, first, [*addresses])
        self._built_in.add(host)
        return host

    def _start(
        self, make: Callable[[], Node], for_clients: str | None, addresses: list[str]
    ) -> SimulatedBroker:
        """Start a machine with an empty disk. A dedicated controller has no address for clients."""
        for address in addresses:
            self.require_free(address)
        host = SimulatedBroker(self._sim, make, for_clients, MemoryFiles(self._sim.hardware))
        self._by_address |= dict.fromkeys(addresses, host)
        return host

    def require_free(self, address: str | None) -> None:
        if address in self._by_address:
            raise ValueError(f"{address} is already in use by {self._by_address[address]!r}")

    def _require_no_cluster(self, name: str) -> None:
        """Clients that pick from one list of addresses must all reach the same cluster."""
        if hosts := self._sim.cluster_hosts(name):
            raise ValueError(
                f"this would start a separate cluster beside {hosts[0].name}. For brokers that "
                "share their topics, call sim.cluster(brokers=3) once, and then sim.add_broker(). "
                'A second cluster needs its own name, as in sim.cluster(brokers=1, name="west")'
            )

    # --- finding ---
    def of(self, cluster: str | None) -> list[SimulatedHost]:
        """The servers of a cluster, in the order they started. None means the first cluster."""
        hosts = list(dict.fromkeys(self._by_address.values()))
        name = hosts[0].cluster if cluster is None and hosts else cluster
        return [host for host in hosts if host.cluster == name]

    def bootstrap_servers(self, cluster: str | None) -> str:
        """The user's own servers count only if there are no others, as they may not be Kafka."""
        if hosts := self.of(cluster):
            built_in = [each for each in hosts if each in self._built_in]
            return ",".join(each.address for each in built_in or hosts if each.address)
        if cluster is None:
            raise ValueError("no broker yet: call sim.broker() first")
        raise ValueError(f"there is no such cluster: call sim.cluster(name={cluster!r}) first")

    def check_reachable(self, servers: object) -> None:
        """Raise ConfigError if these `bootstrap.servers` reach no broker."""
        addresses: Any = AdminConfig.TABLE["bootstrap.servers"].parse(servers)
        if addresses and not any(address in self._by_address for address in addresses):
            raise ConfigError(
                f"bootstrap.servers = {','.join(addresses)}: this simulator has no such broker, "
                "and reaches no real one. Leave it out, and the client connects to "
                f"{self.bootstrap_servers(None)}"
            )
