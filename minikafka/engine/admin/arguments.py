"""Checks the arguments of `Admin`, so that a mistake raises an error before a request is sent."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from minikafka.engine.admin.answers import (
    ConfigResource,
)
from minikafka.engine.admin.machine import ANY_BROKER
from minikafka.engine.client.arguments import (
    INT32_MAX,
    mapping,
    several,
    topic_name,
    utf8,
    whole_number,
)
from minikafka.support.numeric import plain
from minikafka.wire.messages.add_raft_voter import Listener
from minikafka.wire.messages.create_topics import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
)
from minikafka.wire.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from minikafka.wire.primitives import MAX_STRING_BYTES
from minikafka.wire.types import is_uuid, uuid_from_text

INT16_MAX = (1 << 15) - 1
DEFAULT = -1  # the broker uses its default
RESOURCE_TYPES = {"topic": 2, "broker": 4, "logger": 8, "group": 32}


@dataclass(frozen=True, slots=True, init=False)
class NewTopic:
    """A topic to create with `Admin.create_topics`.

        mk.NewTopic("orders", partitions=3, configs={"retention.ms": 60_000})

    - `name`: the name of the topic.
    - `partitions`: the number of partitions. Defaults to the controller's `num.partitions`.
    - `replication_factor`: the number of replicas of each partition. Defaults to the controller's
      `default.replication.factor`.
    - `configs`: topic configs. Use Kafka's dotted names, because they are sent to the broker
      unchanged.
    - `replicas`: the broker ids for each partition, such as `[[1, 2], [2, 3]]`. Use this instead of
      `partitions` and `replication_factor`.

    For compatibility with other clients, `num_partitions` is an alias for `partitions`, and
    `topic_configs` and `config` are aliases for `configs`.

    All topic configs: help("minikafka.engine.log.config.LogConfig.TABLE")
    """

    name: str
    partitions: int = DEFAULT
    replication_factor: int = DEFAULT
    configs: Mapping[str, str | float | bool] = field(default_factory=dict)
    replicas: tuple[tuple[int, ...], ...] = field(default=(), repr=False)

    def __init__(
        self,
        name: str,
        partitions: int | None = None,
        replication_factor: int | None = None,
        configs: Mapping[str, object] | None = None,
        *,
        replicas: Iterable[Iterable[int]] = (),
        num_partitions: int | None = None,
        topic_configs: Mapping[str, object] | None = None,
        config: Mapping[str, object] | None = None,
    ) -> None:
        count = _only_one(partitions=partitions, num_partitions=num_partitions)
        given = _only_one(configs=configs, topic_configs=topic_configs, config=config)
        given = {} if given is None else mapping("configs", given, "{'retention.ms': 60000}")
        for key, value in given.items():
            config_text(key, value)
        for attribute, value in (
            ("name", topic_name(name)),
            ("partitions", _count("partitions", count, INT32_MAX)),
            ("replication_factor", _count("replication_factor", replication_factor, INT16_MAX)),
            ("configs", plain(given)),
            (
                "replicas",
                tuple(
                    tuple(whole_number("a replica", id, INT32_MAX) for id in ids)
                    for ids in replicas
                ),
            ),
        ):
            object.__setattr__(self, attribute, value)


def _only_one(**given: Any) -> Any:
    """The value of an argument that has several names."""
    values = {name: value for name, value in given.items() if value is not None}
    if len(values) > 1:
        raise TypeError(f"{' and '.join(values)} are aliases: pass only one of them")
    return next(iter(values.values()), None)


def _count(what: str, given: int | None, largest: int) -> int:
    if given in (None, DEFAULT):
        return DEFAULT
    return whole_number(what, given, largest, least=1)


def creatable(topic: NewTopic | str) -> CreatableTopic:
    if isinstance(topic, str):
        topic = NewTopic(topic)
    if not isinstance(topic, NewTopic):
        raise TypeError(f"each topic must be a NewTopic, not {topic!r}")
    return CreatableTopic(
        name=topic.name,
        num_partitions=topic.partitions,
        replication_factor=topic.replication_factor,
        assignments=[CreatableReplicaAssignment(n, [*ids]) for n, ids in enumerate(topic.replicas)],
        configs=[
            CreatableTopicConfig(name=name, value=config_text(name, value))
            for name, value in topic.configs.items()
        ],
    )


def config_text(name: str, value: object) -> str:
    """Format a config value for a request. Booleans are lowercase."""
    if not isinstance(name, str):
        raise TypeError(f"a config name must be a str, not {name!r}")
    value = plain(value)
    if isinstance(value, bool):
        return str(value).lower()
    if not isinstance(value, (str, int, float)):
        raise TypeError(f"{name} must be a str or a number, not {type(value).__name__}")
    size = len(utf8(name, name + str(value)))
    if size > MAX_STRING_BYTES:
        raise ValueError(f"{name} and its value take {size} bytes; the limit is {MAX_STRING_BYTES}")
    return str(value)


def strings(argument: str, one: str, given: object) -> list[str]:
    """One or more ids or names. The broker checks whether they are valid."""
    found = several(argument, given, str)
    for each in found:
        if not isinstance(each, str):
            raise TypeError(f"{one} must be a str, not {each!r}")
        if len(utf8(one, each)) > MAX_STRING_BYTES:
            raise ValueError(f"{one} must be at most {MAX_STRING_BYTES} bytes")
    return list(dict.fromkeys(found))


def checked_group_ids(given: object) -> list[str]:
    return strings("group_ids", "a group id", given)


def checked_group_id(given: object) -> str:
    if not isinstance(given, str):
        raise TypeError(f"group_id must be a single group id, not {given!r}")
    return checked_group_ids(given)[0]


def quota_value(key: str, value: object) -> float:
    try:
        return float(value)  # type: ignore[arg-type]
    except TypeError, ValueError:
        raise TypeError(f"{key} must be a number, not {value!r}") from None


def quota_entity(kind: object, name: object) -> tuple[str, str | None]:
    """One part of a quota entity. The broker checks whether its type exists."""
    if not isinstance(kind, str) or not isinstance(name, str | None):
        raise TypeError(f"a quota entity's type and name must be strings, not {kind!r}, {name!r}")
    utf8(f"{kind} {name}", kind + (name or ""))
    return kind, name


def config_resource(given: object) -> ConfigResource:
    if not isinstance(given, (tuple, list)) or len(given) != 2:
        raise TypeError(f"a config resource must be a pair (kind, name), not {given!r}")
    kind, name = given[0], str(given[1])
    if kind not in RESOURCE_TYPES:
        raise ValueError(f"{kind} has no configs; topic, group, broker and logger do")
    if kind == "topic":
        topic_name(given[1])
    elif kind == "group":
        checked_group_id(given[1])
    elif kind == "logger" and not name:
        raise ValueError("loggers are per broker: specify a broker id")
    elif name and (not name.isdecimal() or int(name) > INT32_MAX):
        raise ValueError(f"a broker id must be a number, not {name!r}")
    return ConfigResource(kind, name)


def directory_uuid(given: object) -> bytes:
    if not isinstance(given, str) or not is_uuid(given):
        raise ValueError(f"directory_id must be the directory.id in meta.properties, not {given!r}")
    return uuid_from_text(given)


def voter_listeners(given: object) -> list[Listener]:
    listeners = []
    for text in several("listeners", given, str):
        found = isinstance(text, str) and re.fullmatch(r"(\w+)://\[?(.+?)]?:(\d{1,5})", text)
        if not found or int(found[3]) >= 1 << 16:
            raise ValueError(f"a listener must look like 'CONTROLLER://host:9093', not {text!r}")
        listeners.append(Listener(found[1].upper(), found[2], int(found[3])))
    return listeners


def describe_request(resource: ConfigResource) -> DescribeConfigsRequest:
    wanted = DescribeConfigsResource(
        resource_type=RESOURCE_TYPES[resource.kind],
        resource_name=resource.name,
        configuration_keys=None,
    )
    return DescribeConfigsRequest(resources=[wanted], include_documentation=True)


def topics_of(resource: ConfigResource) -> list[str]:
    return [resource.name] if resource.kind == "topic" else []


def broker_for(resource: ConfigResource) -> int:
    """The broker to ask. Only the broker itself knows its configs and loggers."""
    is_local = resource.kind in ("broker", "logger") and resource.name
    return int(resource.name) if is_local else ANY_BROKER
