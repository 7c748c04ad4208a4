"""DescribeConfigs: the configs for a topic, a group or this broker, and where they were set.

Versions: 1 to 4. KIPs: KIP-133, KIP-226 (sources and synonyms), KIP-569 (types, docs), KIP-412
(loggers).

Not done: client metrics as a resource.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.levels import check_broker
from minikafka.engine.broker.settings.described import (
    ConfigEntry,
    all_brokers_entries,
    broker_entries,
    group_entries,
    topic_entries,
)
from minikafka.engine.metadata.image import (
    BROKER_RESOURCE,
    GROUP_RESOURCE,
    LOGGER_RESOURCE,
    TOPIC_RESOURCE,
)
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResourceResult,
    DescribeConfigsResponse,
    DescribeConfigsResult,
    DescribeConfigsSynonym,
)
from minikafka.wire.topics import check_topic_name

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


LOGGER_SOURCE = 6  # DYNAMIC_BROKER_LOGGER_CONFIG


def handle(broker: Broker, now: int, request: Request) -> DescribeConfigsResponse:
    body: DescribeConfigsRequest = request.body
    return DescribeConfigsResponse(
        results=[described(broker, resource, body) for resource in body.resources]
    )


def described(
    broker: Broker, resource: DescribeConfigsResource, body: DescribeConfigsRequest
) -> DescribeConfigsResult:
    result = DescribeConfigsResult(
        error_message=None,
        resource_type=resource.resource_type,
        resource_name=resource.resource_name,
    )
    try:
        if resource.resource_type == LOGGER_RESOURCE:
            configs = levels(broker, resource.resource_name)
        else:
            configs = [config_result(entry, body) for entry in find(broker, resource)]
    except KafkaError as error:
        result.error_code, result.error_message = error.code, error.message
        return result
    wanted = resource.configuration_keys
    result.configs = [config for config in configs if not wanted or config.name in wanted]
    return result


def levels(broker: Broker, name: str) -> list[DescribeConfigsResourceResult]:
    """The loggers of broker `name`, with their levels. Raises KafkaError."""
    check_broker(broker.config.node_id, name)
    return [
        DescribeConfigsResourceResult(name=logger, value=level.name, config_source=LOGGER_SOURCE)
        for logger, level in broker.loggers
    ]


def find(broker: Broker, resource: DescribeConfigsResource) -> list[ConfigEntry]:
    """All configs for this resource. Raises KafkaError when there is no such resource here."""
    name = resource.resource_name
    if resource.resource_type == TOPIC_RESOURCE:
        check_topic_name(name)
        if name not in broker.image.topics:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        return list(topic_entries(broker.layers, broker.image.topic_configs(name)))
    if resource.resource_type == BROKER_RESOURCE:
        if name not in ("", str(broker.config.node_id)):
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                f"broker {name!r}: this is broker {broker.config.node_id}",
            )
        return list(broker_entries(broker.layers) if name else all_brokers_entries(broker.layers))
    if resource.resource_type == GROUP_RESOURCE:
        if not name:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Group name must not be empty")
        own = broker.image.configs.get((GROUP_RESOURCE, name), {})
        return list(group_entries(broker.layers, own))
    raise KafkaError(ErrorCode.INVALID_REQUEST, f"resource type {resource.resource_type}")


def config_result(
    entry: ConfigEntry, body: DescribeConfigsRequest
) -> DescribeConfigsResourceResult:
    synonyms = entry.synonyms if body.include_synonyms else []
    hidden = entry.is_sensitive
    return DescribeConfigsResourceResult(
        name=entry.key.name,
        value=None if hidden else entry.value,
        read_only=entry.read_only,
        config_source=entry.source,
        is_sensitive=hidden,
        synonyms=[
            DescribeConfigsSynonym(each.name, None if hidden else each.value, each.source)
            for each in synonyms
        ],
        config_type=entry.key.type,
        documentation=entry.key.documentation if body.include_documentation else None,
    )
