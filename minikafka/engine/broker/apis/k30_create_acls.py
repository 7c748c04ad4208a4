"""CreateAcls: add ACLs. Adding one that exists succeeds, and changes nothing.

Versions: 1 to 3. KIPs: KIP-140, KIP-290 (patterns), KIP-801 (ACLs in the metadata log).

The response means that the ACLs are committed. Each broker applies them a moment later.
"""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter
from typing import TYPE_CHECKING

from minikafka.engine.broker.apis.k29_describe_acls import check_enabled
from minikafka.engine.controller.controller import MAX_RECORDS, refuse
from minikafka.engine.security.acls import (
    CLUSTER_NAME,
    Operation,
    PatternType,
    Permission,
    ResourceType,
)
from minikafka.engine.security.authorizer import acls_of
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.create_acls import (
    AclCreation,
    AclCreationResult,
    CreateAclsRequest,
    CreateAclsResponse,
)
from minikafka.wire.messages.metadata_records import AccessControlEntryRecord
from minikafka.wire.schema import Message
from minikafka.wire.types import random_uuid

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.wire.messages.delete_acls import DeleteAclsResponse

terms_of = attrgetter(*(field.name for field in AccessControlEntryRecord.FIELDS[1:]))
"""A record's values without its id."""
terms_of_new = attrgetter(*(field.name for field in AclCreation.FIELDS))


def handle(broker: Broker, now: int, request: Request) -> None:
    body: CreateAclsRequest = request.body
    known = set(map(terms_of, acls_of(broker.controller.image)))
    response, records = CreateAclsResponse(), []
    for acl in body.creations:
        try:
            check_enabled(broker)
            check(acl)
        except KafkaError as error:
            response.results.append(AclCreationResult(error.code, error.message))
            continue
        response.results.append(AclCreationResult())
        if (terms := terms_of_new(acl)) not in known:
            known.add(terms)
            records.append(AccessControlEntryRecord(random_uuid(broker.random), *terms))
    commit(broker, now, request, records, response)


def commit(
    broker: Broker,
    now: int,
    request: Request,
    records: Sequence[Message],
    response: CreateAclsResponse | DeleteAclsResponse,
) -> None:
    """Commit the records and respond. If that fails, so do all results."""

    def build_response(error: KafkaError | None) -> Message:
        if error is not None:
            refuse(response, error, request.version)
        return response

    if len(records) > MAX_RECORDS:
        why = f"a request may change at most {MAX_RECORDS} ACLs"
        broker.respond(now, request, build_response(KafkaError(ErrorCode.POLICY_VIOLATION, why)))
    else:
        broker.decide(now, request, records, build_response)


def check(acl: AclCreation) -> None:
    """Raise KafkaError for an invalid ACL. UNKNOWN, ANY and MATCH are only for filters."""
    if not ResourceType.ANY < acl.resource_type <= max(ResourceType):
        why = f"invalid resource type {acl.resource_type}"
    elif acl.resource_pattern_type not in (PatternType.LITERAL, PatternType.PREFIXED):
        why = "the pattern type must be LITERAL or PREFIXED"
    elif not Operation.ANY < acl.operation <= max(Operation):
        why = f"invalid operation {acl.operation}"
    elif acl.permission_type not in (Permission.ALLOW, Permission.DENY):
        why = "the permission must be ALLOW or DENY"
    elif not acl.resource_name:
        why = "the resource name must not be empty"
    elif acl.resource_type == ResourceType.CLUSTER and acl.resource_name != CLUSTER_NAME:
        why = f"the only valid name for the cluster is {CLUSTER_NAME}"
    elif ":" not in acl.principal:
        why = f"the principal {acl.principal!r} needs a type, as in User:alice"
    else:
        return
    raise KafkaError(ErrorCode.INVALID_REQUEST, why)
