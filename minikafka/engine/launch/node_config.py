"""Writes the config file for one node of a cluster that runs on this machine."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from minikafka.engine.properties import properties_text
from minikafka.engine.security.config import is_secret

HOST = "127.0.0.1"
DEFAULT_REPLICAS = 3
"""The default number of controllers, and of replicas per topic, if there are enough brokers."""


def properties(
    node: int,
    ports: Mapping[int, int],
    quorum: Mapping[int, int],
    data: Path,
    configs: Mapping[str, str],
    host: str = HOST,
    inside: Mapping[int, int] = {},
    security: Mapping[str, str] = {},
) -> str:
    """The server.properties for one node. `configs` override the defaults.

    `ports` maps brokers to their ports at `host`, and `quorum` maps controllers to theirs. A class
    has `security` configs, and its brokers use the ports `inside` for each other (classroom.py).
    Raises ValueError if `configs` names a config that secures the node or places it in its cluster.
    """
    roles, listeners = [], []
    if node in ports:
        roles.append("broker")
        listeners.append(f"{'SASL_' if security else ''}PLAINTEXT://{host}:{ports[node]}")
    if node in inside:
        listeners.append(f"INTERNAL://{HOST}:{inside[node]}")
    if node in quorum:
        roles.append("controller")
        listeners.append(f"CONTROLLER://{HOST}:{quorum[node]}")
    replicas = min(len(ports), DEFAULT_REPLICAS)
    given = {
        "process.roles": ",".join(roles),
        "node.id": node,
        "listeners": ",".join(listeners),
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": ",".join(f"{id}@{HOST}:{at}" for id, at in quorum.items()),
        "log.dirs": data.absolute(),
        "default.replication.factor": replicas,
        "offsets.topic.replication.factor": replicas,
        "transaction.state.log.replication.factor": replicas,
        "transaction.state.log.min.isr": max(1, replicas - 1),
        "min.insync.replicas": max(1, replicas - 1),
    }
    for name in configs:
        if name.replace("_", ".") in [*list(given)[:6], *security]:
            value = "…" if is_secret(name) else configs[name]
            raise ValueError(f"{name} = {value}: `minikafka cluster` sets this config itself")
    return properties_text({**given, **security, **configs})
