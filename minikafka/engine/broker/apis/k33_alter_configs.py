"""AlterConfigs: set these configs for a resource, and reset all its other configs.

Versions: 0 to 2. KIPs: KIP-133; deprecated by KIP-339, whose IncrementalAlterConfigs does not
overwrite concurrent changes.

Not done: client metrics as a resource.

As in Kafka, this API cannot change loggers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.altered import Outcome, alter, own_configs
from minikafka.engine.controller.configs import Change, reset_changes
from minikafka.node import Request
from minikafka.wire.messages.alter_configs import (
    AlterConfigsRequest,
    AlterConfigsResource,
    AlterConfigsResourceResponse,
    AlterConfigsResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    body: AlterConfigsRequest = request.body
    wanted = [
        ((each.resource_type, each.resource_name), changes(broker, each)) for each in body.resources
    ]
    alter(broker, now, request, wanted, response)


def response(outcomes: list[Outcome]) -> AlterConfigsResponse:
    return AlterConfigsResponse(
        responses=[
            AlterConfigsResourceResponse(
                error.code if error else 0, error.message if error else None, *resource
            )
            for resource, error in outcomes
        ]
    )


def changes(broker: Broker, resource: AlterConfigsResource) -> list[Change]:
    own = own_configs(broker, (resource.resource_type, resource.resource_name))
    return reset_changes(own, [(each.name, each.value) for each in resource.configs])
