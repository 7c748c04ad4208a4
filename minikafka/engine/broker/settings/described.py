"""Builds DescribeConfigs entries: each config's value and source.

      retention.bytes of topic t     value 1000, source DYNAMIC_TOPIC_CONFIG
          synonyms, by precedence    retention.bytes     = 1000   topic
                                     log.retention.bytes = 4000   set for this broker
                                     log.retention.bytes = 3000   set for all brokers
                                     log.retention.bytes = 5000   this broker's file
                                     log.retention.bytes = -1     built in

The first synonym is the effective one. Kafka starts the list at the config's main name, so a
default given in a coarser unit (`log.retention.hours`) applies but is not listed. minikafka does
the same. See Kafka's ConfigHelper; KIP-226, KIP-569.

A broker also shows Kafka's configs for features that minikafka lacks (threads, groups, Kerberos,
…), with the value from its file or Kafka's default, because tools that compare brokers look for
them. See ignored.py.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import IntEnum
from typing import NamedTuple

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.dynamic import DYNAMIC, ONLY_DYNAMIC, Layers
from minikafka.engine.broker.settings.ignored import (
    changeable_keys,
    other_keys,
)
from minikafka.engine.broker.settings.security import PREFIXED
from minikafka.engine.config import ConfigError, ConfigKey, ConfigType, Value, text_of
from minikafka.engine.group.config import GroupConfig
from minikafka.engine.log.config import INTERNAL, SYNONYMS, LogConfig
from minikafka.wire.messages.create_topics import CreatableTopicConfigs


class Source(IntEnum):
    """Where a value was set, numbered as in DescribeConfigs."""

    TOPIC = 1
    DYNAMIC_BROKER = 2  # for this broker, at run time
    DYNAMIC_DEFAULT = 3  # for all brokers
    BROKER = 4  # in the broker's own file or command line
    DEFAULT = 5
    GROUP = 8


class Synonym(NamedTuple):
    name: str
    value: str | None
    source: Source


class ConfigEntry(NamedTuple):
    """A resource's config entry. `read_only` means that AlterConfigs cannot change it."""

    key: ConfigKey
    value: str | None
    synonyms: list[Synonym]
    read_only: bool = False

    @property
    def source(self) -> Source:
        return self.synonyms[0].source if self.synonyms else Source.DEFAULT

    @property
    def is_sensitive(self) -> bool:
        return self.key.type is ConfigType.PASSWORD


NOT_IN_KAFKA = ("fast.failover.enable", "super.users", "allow.everyone.if.no.acl.found")
"""Our own configs, and those of Kafka's authorizer. They are shown only if they are set."""

FAMILIES = {names[0][0]: [name for name, _ in names] for names in SYNONYMS.values()}
"""Maps a topic default's main broker name to its names in all units, in priority order."""


def topic_entries(layers: Layers, own: Mapping[str, str]) -> Iterator[ConfigEntry]:
    """All configs for a topic with the overrides `own`, by name."""
    effective = layers.effective.topic(own)
    overrides = LogConfig.TABLE.parse_known(own)
    for key in sorted(LogConfig.TABLE, key=lambda key: key.name):
        if key.name in INTERNAL and key.snake not in overrides:
            continue
        value = _text(getattr(effective, key.snake))
        synonyms = []
        if key.name in SYNONYMS:
            synonyms = _synonyms(layers, SYNONYMS[key.name][0][0])
        if key.snake in overrides:
            synonyms.insert(0, Synonym(key.name, value, Source.TOPIC))
        yield ConfigEntry(key, value, synonyms)


def broker_entries(layers: Layers) -> Iterator[ConfigEntry]:
    """All configs for this broker, by name."""
    entries = [
        ConfigEntry(
            key,
            _text(getattr(layers.effective, key.snake)),
            _synonyms(layers, key.name),
            read_only=key.name not in DYNAMIC,
        )
        for key in BrokerConfig.TABLE
        if key.name not in (*INTERNAL, *ONLY_DYNAMIC, *NOT_IN_KAFKA) or _is_set(layers, key.name)
    ]
    for key in other_keys():
        synonyms = _other_synonyms(layers, key)
        value = synonyms[0].value if synonyms else None
        entries.append(ConfigEntry(key, value, synonyms, key.name not in changeable_keys()))
    for name, text in layers.static.prefixed.items():
        key = BrokerConfig.TABLE[PREFIXED.sub(r"\3", name)]._replace(name=name)
        entries.append(ConfigEntry(key, text, [Synonym(name, text, Source.BROKER)], True))
    return iter(sorted(entries, key=lambda entry: entry.key.name))


def group_entries(layers: Layers, own: Mapping[str, str]) -> Iterator[ConfigEntry]:
    """All configs for a group with the overrides `own`, by name."""
    others = {key.name: key for key in other_keys()}
    overrides = GroupConfig.TABLE.parse_known(own)
    for key in sorted(GroupConfig.TABLE, key=lambda key: key.name):
        synonyms = [Synonym(key.name, _text(key.default), Source.DEFAULT)]
        if f"group.{key.name}" in others:
            synonyms = _other_synonyms(layers, others[f"group.{key.name}"])
        if f"group.{key.name}" in BrokerConfig.TABLE:
            synonyms = _synonyms(layers, f"group.{key.name}")
        else:
            key = key._replace(documentation=f"{key.documentation} Has no effect here.")
        if key.snake in overrides:
            synonyms.insert(0, Synonym(key.name, _text(overrides[key.snake]), Source.GROUP))
        yield ConfigEntry(key, synonyms[0].value, synonyms)


def other_values(static: BrokerConfig) -> dict[str, Value]:
    """The values of the ignored broker configs. An invalid value counts as unset."""
    values = {}
    for key in other_keys():
        try:
            values[key.name] = key.parse(static.without_effect.get(key.name, key.default))
        except ConfigError:
            values[key.name] = key.parse(key.default)
    return values


def _other_synonyms(layers: Layers, key: ConfigKey) -> list[Synonym]:
    """The values of an ignored config in all layers, and its default."""
    given = {"broker.id": str(layers.static.node_id), **layers.static.without_effect}
    synonyms = [
        Synonym(key.name, layer[key.name], source)
        for layer, source in (*_dynamic(layers), (given, Source.BROKER))
        if key.name in layer
    ]
    if key.default is not None:
        synonyms.append(Synonym(key.name, _text(key.default), Source.DEFAULT))
    return synonyms


def all_brokers_entries(layers: Layers) -> Iterator[ConfigEntry]:
    """The dynamic configs that are set for all brokers."""
    for name, text in layers.all_brokers.items():
        key = BrokerConfig.TABLE[name] if name in DYNAMIC else changeable_keys()[name]
        yield ConfigEntry(key, text, [Synonym(name, text, Source.DYNAMIC_DEFAULT)])


def _dynamic(layers: Layers) -> list[tuple[Mapping[str, str], Source]]:
    return [(layers.own, Source.DYNAMIC_BROKER), (layers.all_brokers, Source.DYNAMIC_DEFAULT)]


def _is_set(layers: Layers, name: str) -> bool:
    return name in {*layers.static.given, *layers.own, *layers.all_brokers}


def _synonyms(layers: Layers, name: str) -> list[Synonym]:
    """The values of a broker config in all layers, and its default."""
    family = [BrokerConfig.TABLE[each] for each in FAMILIES.get(name, [name])]
    found = [
        Synonym(key.name, layer[key.name], source)
        for layer, source in _dynamic(layers)
        for key in family
        if key.name in layer
    ]
    found += [
        Synonym(key.name, _text(getattr(layers.static, key.snake)), Source.BROKER)
        for key in family
        if key.name in layers.static.given
    ]
    found += [
        Synonym(key.name, _text(key.default), Source.DEFAULT)
        for key in family
        if key.default is not None
    ]
    while found and found[0].name != name:
        del found[0]
    return found


def _text(value: Value) -> str | None:
    return None if value is None else text_of(value)


def described_configs(
    layers: Layers, *overrides: tuple[str, str | None]
) -> list[CreatableTopicConfigs]:
    """All configs of a topic with these overrides."""
    own = {name: value for name, value in overrides if value is not None}
    return [
        CreatableTopicConfigs(
            name=entry.key.name,
            value=entry.value,
            read_only=entry.read_only,
            config_source=entry.source,
            is_sensitive=entry.is_sensitive,
        )
        for entry in topic_entries(layers, own)
    ]
