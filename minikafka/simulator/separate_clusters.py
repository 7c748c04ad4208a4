"""Warns once if clients with the default `bootstrap.servers` have reached different clusters.

      sim.broker(1)     a cluster of its own  ◄── the producer
      sim.broker(2)     another one           ◄── the consumer, which reads nothing

The default lists both brokers, and each client picks one. Starting two stand-alone brokers is no
mistake in itself, because their clients may be given addresses, or one may replace the other.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from typing import Any

from minikafka.trace import NO_CAUSE, warn_caller

WARNING = (
    "{} has connected to {}, and {} to {}, but these brokers are separate clusters that share no "
    "topics. Each sim.broker() is a cluster of its own. Start one cluster with "
    "sim.cluster(brokers=3) and grow it with sim.add_broker(), or give each client its "
    "bootstrap_servers"
)


class SeparateClusters:
    def __init__(self, sim: Any) -> None:
        self._sim = sim
        self.warns = True
        self.cluster_ids: dict[Any, str] = {}  # by machine; those of `sim.server` have none
        self._defaults: set[tuple[str, str]] = set()  # a client.id, and the servers that it got
        self._reached: dict[str, dict[Any, str]] = defaultdict(dict)
        """By the name for `cluster=`: each broker that such a client has reached, and the first."""

    def note_default(self, client_id: str, servers: str) -> None:
        self._defaults.add((client_id, servers))

    def on_connected(self, client: Any, broker: Any) -> None:
        if not (self.warns and broker in self.cluster_ids and self._has_default(client)):
            return
        if (client.place, broker.place) in self._sim.network.held:
            return
        reached = self._reached[broker.cluster]
        reached.setdefault(broker, client.name)
        running = {name for host, name in self.cluster_ids.items() if host.alive}
        for other, its_client in reached.items():
            if self.cluster_ids[other] in running - {self.cluster_ids[broker]}:
                text = WARNING.format(its_client, other.name, client.name, broker.name)
                # A warning can raise an exception, so it waits until this turn is complete.
                self._sim.push(self._sim.now, partial(self._warn, text), None, NO_CAUSE)

    def _has_default(self, client: Any) -> bool:
        config = getattr(client.node, "config", None)
        servers = getattr(config, "bootstrap_servers", None)
        client_id = getattr(config, "client_id", None)
        return isinstance(servers, tuple) and (client_id, ",".join(servers)) in self._defaults

    def _warn(self, text: str) -> None:
        if self.warns:
            self.warns = False
            warn_caller(text)
