"""IncrementalAlterConfigs: set, delete, append to or subtract from individual configs.

Versions: 0 to 1. KIPs: KIP-339, KIP-412 (loggers).

Not done: client metrics as a resource.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.altered import Outcome, alter
from minikafka.engine.controller.configs import Change
from minikafka.node import Request
from minikafka.wire.messages.incremental_alter_configs import (
    AlterConfigsResourceResponse,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    body: IncrementalAlterConfigsRequest = request.body
    wanted = [
        (
            (resource.resource_type, resource.resource_name),
            [Change(each.name, each.config_operation, each.value) for each in resource.configs],
        )
        for resource in body.resources
    ]
    alter(broker, now, request, wanted, response, with_loggers=True)


def response(outcomes: list[Outcome]) -> IncrementalAlterConfigsResponse:
    return IncrementalAlterConfigsResponse(
        responses=[
            AlterConfigsResourceResponse(
                error.code if error else 0, error.message if error else None, *resource
            )
            for resource, error in outcomes
        ]
    )
