"""DeleteAcls: remove the ACLs that match each filter, and list them.

Versions: 1 to 3. KIPs: KIP-140, KIP-290 (patterns), KIP-801 (ACLs in the metadata log).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.apis.k29_describe_acls import check_enabled
from minikafka.engine.broker.apis.k30_create_acls import commit, terms_of
from minikafka.engine.security.authorizer import AclIndex, matching
from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.delete_acls import (
    DeleteAclsFilterResult,
    DeleteAclsMatchingAcl,
    DeleteAclsRequest,
    DeleteAclsResponse,
)
from minikafka.wire.messages.metadata_records import RemoveAccessControlEntryRecord

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    body: DeleteAclsRequest = request.body
    response = DeleteAclsResponse()
    removals: dict[bytes, RemoveAccessControlEntryRecord] = {}  # two filters may match one ACL
    index = AclIndex(broker.controller.image)
    for wanted in body.filters:
        try:
            check_enabled(broker)
            acls = matching(broker.controller.image, wanted, index)
        except KafkaError as error:
            response.filter_results.append(DeleteAclsFilterResult(error.code, error.message))
            continue
        removals |= {acl.id: RemoveAccessControlEntryRecord(acl.id) for acl in acls}
        listed = [DeleteAclsMatchingAcl(0, None, *terms_of(acl)) for acl in acls]
        response.filter_results.append(DeleteAclsFilterResult(0, None, listed))
    commit(broker, now, request, list(removals.values()), response)
