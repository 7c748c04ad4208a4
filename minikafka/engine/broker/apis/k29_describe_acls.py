"""DescribeAcls: list the ACLs that match a filter.

Versions: 1 to 3. KIPs: KIP-140, KIP-290 (patterns).

Differs: a filter with the value UNKNOWN gets INVALID_REQUEST. Kafka closes the connection.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.security.authorizer import matching
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_acls import (
    AclDescription,
    DescribeAclsResource,
    DescribeAclsResponse,
)

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> DescribeAclsResponse:
    try:
        check_enabled(broker)
        acls = matching(broker.image, request.body)
    except KafkaError as error:
        return DescribeAclsResponse(error_code=error.code, error_message=error.message)
    by_resource: dict[tuple[int, str, int], list[AclDescription]] = {}
    for acl in acls:
        entry = AclDescription(acl.principal, acl.host, acl.operation, acl.permission_type)
        resource = acl.resource_type, acl.resource_name, acl.pattern_type
        by_resource.setdefault(resource, []).append(entry)
    resources = [DescribeAclsResource(*key, entries) for key, entries in by_resource.items()]
    return DescribeAclsResponse(resources=resources)


def check_enabled(broker: Broker) -> None:
    if not broker.has_authorizer:
        why = "No Authorizer is configured: set authorizer.class.name on every node."
        raise KafkaError(ErrorCode.SECURITY_DISABLED, why)
