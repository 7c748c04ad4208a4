"""DescribeCluster: list the brokers, without any topic metadata.

Versions: 0 to 2. KIPs: KIP-700, KIP-919 (controllers have addresses too), KIP-1073.

Kafka's tools connect to a controller with `--bootstrap-controller`, and ask it for the other
controllers.

Differs: Kafka lists the registered controllers; minikafka lists the voters.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import CLUSTER
from minikafka.engine.security.acls import CLUSTER_NAME
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.describe_cluster import (
    DescribeClusterBroker,
    DescribeClusterRequest,
    DescribeClusterResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

BROKERS, CONTROLLERS = 1, 2
"""The values of `endpoint_type`."""


def handle(broker: Broker, now: int, request: Request) -> DescribeClusterResponse:
    body: DescribeClusterRequest = request.body
    is_controller = request.channel.server in broker.controller_addresses
    kind, role = (CONTROLLERS, "controller") if is_controller else (BROKERS, "broker")
    if body.endpoint_type != kind:
        code = ErrorCode.UNSUPPORTED_ENDPOINT_TYPE
        if body.endpoint_type in (BROKERS, CONTROLLERS):
            code = ErrorCode.MISMATCHED_ENDPOINT_TYPE
        return DescribeClusterResponse(
            error_code=code if request.version else ErrorCode.INVALID_REQUEST,  # 0 has no types
            error_message=f"endpoint type {body.endpoint_type} was requested, but this is a {role}",
        )
    if is_controller:
        return describe_controllers(broker)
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
        response.cluster_authorized_operations = broker.access.operations(
            request, CLUSTER, CLUSTER_NAME
        )
    return response


def describe_controllers(broker: Broker) -> DescribeClusterResponse:
    """List the controllers, and say which one is active."""
    return DescribeClusterResponse(
        endpoint_type=CONTROLLERS,
        cluster_id=broker.cluster_id,
        controller_id=broker.quorum.leader_id,
        brokers=[
            DescribeClusterBroker(voter.node_id, voter.listeners[0].host, voter.listeners[0].port)
            for voter in broker.quorum.log.history.latest.voters
            if voter.listeners
        ],
    )
