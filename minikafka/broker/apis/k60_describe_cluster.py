"""DescribeCluster: list the brokers, without any topic metadata.

Versions: 0 to 2. KIPs: KIP-700, KIP-919 (controllers have addresses too), KIP-1073.

Not done: access control. Every operation is reported as allowed.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.broker.apis.k03_metadata import CLUSTER_OPERATIONS
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.describe_cluster import (
    DescribeClusterBroker,
    DescribeClusterRequest,
    DescribeClusterResponse,
)

if TYPE_CHECKING:
    from minikafka.broker.broker import Broker

BROKERS, CONTROLLERS = 1, 2
"""The values of `endpoint_type`."""


def handle(broker: Broker, now: int, request: Request) -> DescribeClusterResponse:
    body: DescribeClusterRequest = request.body
    if body.endpoint_type != BROKERS:
        is_known = body.endpoint_type == CONTROLLERS
        return DescribeClusterResponse(
            error_code=ErrorCode.MISMATCHED_ENDPOINT_TYPE
            if is_known
            else ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
            error_message=f"endpoint type {body.endpoint_type} was requested, but this is a broker",
        )
    live = broker.endpoints(request.channel)
    listed = broker.endpoints(request.channel, body.include_fenced_brokers)
    response = DescribeClusterResponse(
        cluster_id=broker.identity.cluster_id,
        controller_id=broker.config.node_id,
        brokers=[
            DescribeClusterBroker(node_id, each.host, each.port, each.rack, node_id not in live)
            for node_id, each in listed.items()
        ],
    )
    if body.include_cluster_authorized_operations:
        response.cluster_authorized_operations = CLUSTER_OPERATIONS
    return response
