"""Combines a broker's static configs with those that are changed at run time.

      highest     set for this broker       broker 1     log.retention.ms = 1000
                  set for all brokers       broker ""    log.retention.ms = 2000
      lowest      its file or command line               log.retention.hours = 24

A change is validated like the configs at startup: all layers together must give a valid
`BrokerConfig`. The configs in the metadata log may have been checked by another version, so a
broker applies them one by one and ignores invalid ones with a warning. A stored config must never
stop a broker.

A connection limit can lock out all clients, and it survives a restart. The broker therefore always
accepts a few connections from its own machine (`OPERATOR_CONNECTIONS` in runtime/accepting.py).

Differs: a running Kafka accepts a negative `log.flush.interval.ms`, and a minimum compaction lag
above the maximum. It does not start with either, and the second blocks all topic config changes.
Both are rejected here.

See Kafka's DynamicBrokerConfig; KIP-226.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.ignored import changeable_keys, update_modes
from minikafka.engine.config import ConfigError, at_least
from minikafka.engine.log.config import SYNONYMS, LogConfig
from minikafka.engine.metadata.image import BROKER_RESOURCE, TOPIC_RESOURCE
from minikafka.support.loggers import hidden

Configs = Mapping[tuple[int, str], Mapping[str, str]]
"""The stored configs by resource type and name: `MetadataImage.configs`."""

ONLY_DYNAMIC = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
"""Kafka ignores these in a broker's file (minikafka does not), and shows them only if set."""

DYNAMIC = {
    name: BrokerConfig.TABLE[name]
    for name in [
        *(names[0][0] for names in SYNONYMS.values()),
        "log.cleaner.backoff.ms",
        "log.cleaner.dedupe.buffer.size",
        "log.cleaner.io.buffer.load.factor",
        "log.cleaner.io.buffer.size",
        "log.cleaner.io.max.bytes.per.second",
        "log.cleaner.threads",
        "group.consumer.assignment.interval.ms",
        "max.connections",
        "max.connections.per.ip",
        "max.connections.per.ip.overrides",
        "producer.id.expiration.ms",
        *ONLY_DYNAMIC,
    ]
}
"""The configs that can change while a broker runs, with their allowed values."""

DYNAMIC["max.connections"] = DYNAMIC["max.connections"]._replace(allowed=at_least(1))


class Layers(NamedTuple):
    """A broker's configs by source. The dynamic layers hold the valid values, as text."""

    effective: BrokerConfig
    own: Mapping[str, str]
    all_brokers: Mapping[str, str]
    static: BrokerConfig


class LeftOut(NamedTuple):
    """A stored topic or broker config that is ignored because it is invalid."""

    resource: str
    config: str
    value: str
    reason: str


def layered(
    static: BrokerConfig, all_brokers: Mapping[str, str], own: Mapping[str, str]
) -> tuple[Layers, list[LeftOut]]:
    """The layers of a broker that was started with `static`, and the configs that it ignores.

    Configs are applied one by one. Some depend on others (`max.connections.per.ip` = 0 needs
    overrides), so rejected configs are retried until no more are accepted.
    """
    broker_name = str(static.node_id)
    waiting = [("", *item) for item in all_brokers.items()]
    waiting += [(broker_name, *item) for item in own.items()]
    layers = Layers(static, {}, {}, static)
    while True:
        refused, left = [], []
        for resource, name, text in waiting:
            try:
                layers = _with(layers, resource == broker_name, name, text)
            except ConfigError as error:
                refused.append(LeftOut(resource, name, hidden(name, text) or "", str(error)))
                left.append((resource, name, text))
        if len(left) == len(waiting):
            return layers, refused
        waiting = left


def _with(layers: Layers, is_per_broker: bool, name: str, text: str) -> Layers:
    """The layers with one more config. Raises ConfigError if the result is invalid."""
    key = DYNAMIC.get(name) or changeable_keys().get(name)
    if key is None:
        raise ConfigError(f"{name} cannot be changed while a broker runs")
    if name not in DYNAMIC and not is_per_broker and update_modes()[name] == "per-broker":
        raise ConfigError(f"{name} can be set only for one broker, not as a default")
    key.parse(text)  # check it even if a higher layer overrides it
    own, all_brokers = dict(layers.own), dict(layers.all_brokers)
    (own if is_per_broker else all_brokers)[name] = text
    merged = {each: value for each, value in (all_brokers | own).items() if each in DYNAMIC}
    effective = layers.static.over(merged)
    if any(each.startswith("log.local.retention.") for each in merged):
        _check_local_retention(effective.topic({}), merged)
    return Layers(effective, own, all_brokers, layers.static)


def _check_local_retention(topic: LogConfig, dynamic: Mapping[str, str]) -> None:
    """Local retention must not exceed total retention. Kafka checks only dynamic changes."""
    for unit, local, total in (
        ("ms", topic.local_retention_ms, topic.retention_ms),
        ("bytes", topic.local_retention_bytes, topic.retention_bytes),
    ):
        name = f"log.local.retention.{unit}"
        if name in dynamic and local != -2 and total != -1 and not 0 <= local <= total:
            raise ConfigError(f"{name} = {local}: must be at most log.retention.{unit} ({total})")


def stored(configs: Configs, static: BrokerConfig) -> tuple[Layers, list[LeftOut]]:
    """Like `layered`, but takes the configs for all resources in the metadata log."""
    defaults, own = (configs.get((BROKER_RESOURCE, name), {}) for name in ("", str(static.node_id)))
    return layered(static, defaults, own)


def left_out_of_topics(configs: Configs) -> Iterator[LeftOut]:
    """The stored topic configs that are invalid."""
    for (kind, topic), own in configs.items():
        if kind != TOPIC_RESOURCE:
            continue
        for name, text in own.items():
            try:
                LogConfig.TABLE[name].parse(text)
            except ConfigError as error:
                yield LeftOut(topic, name, text, str(error))
