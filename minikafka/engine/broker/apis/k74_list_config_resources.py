"""ListConfigResources: list the resources that have configs.

Versions: 0 to 1. KIPs: KIP-714 (version 0, client metrics only), KIP-1142.

Not done: client metrics. Their list is always empty.
"""

from __future__ import annotations

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.metadata.image import (
    BROKER_RESOURCE,
    GROUP_RESOURCE,
    LOGGER_RESOURCE,
    TOPIC_RESOURCE,
    MetadataImage,
)
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.list_config_resources import (
    ConfigResource,
    ListConfigResourcesRequest,
    ListConfigResourcesResponse,
)

CLIENT_METRICS = 16
KNOWN = {TOPIC_RESOURCE, BROKER_RESOURCE, LOGGER_RESOURCE, CLIENT_METRICS, GROUP_RESOURCE}


def handle(
    image: MetadataImage, config: BrokerConfig, now: int, request: Request
) -> ListConfigResourcesResponse:
    body: ListConfigResourcesRequest = request.body
    if request.version == 0:
        return ListConfigResourcesResponse()
    wanted = set(body.resource_types) or KNOWN
    if not wanted <= KNOWN:
        return ListConfigResourcesResponse(error_code=ErrorCode.UNSUPPORTED_VERSION)
    found = []
    for kind in (LOGGER_RESOURCE, BROKER_RESOURCE):
        if kind in wanted:
            found.append(ConfigResource(str(config.node_id), kind))
    if TOPIC_RESOURCE in wanted:
        found += [ConfigResource(name, TOPIC_RESOURCE) for name in image.topics]
    if GROUP_RESOURCE in wanted:  # only groups with overrides
        found += [
            ConfigResource(name, kind)
            for (kind, name), configs in image.configs.items()
            if kind == GROUP_RESOURCE and configs
        ]
    return ListConfigResourcesResponse(config_resources=found)
