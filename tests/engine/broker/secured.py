"""ACLs for tests, written as short sentences."""

from minikafka.engine.broker.apis.k30_create_acls import terms_of_new
from minikafka.engine.broker.settings.config import AUTHORIZER
from minikafka.engine.security.acls import (
    CLUSTER_NAME,
    Operation,
    PatternType,
    Permission,
    ResourceType,
)
from minikafka.wire.messages.create_acls import AclCreation
from minikafka.wire.messages.metadata_records import AccessControlEntryRecord
from minikafka.wire.types import random_uuid

__all__ = ["AUTHORIZER", "acl", "grant"]


def acl(user, sentence, host="*"):
    """`acl("bob", "READ TOPIC t")`, `"DENY ALL GROUP shop-…"` (a prefix), `"ALTER CLUSTER"`."""
    operation, kind, name, *_ = *sentence.removeprefix("DENY ").split(), CLUSTER_NAME
    pattern = PatternType.PREFIXED if name.endswith("…") else PatternType.LITERAL
    permission = Permission.DENY if sentence.startswith("DENY") else Permission.ALLOW
    resource = ResourceType[kind], name.removesuffix("…"), pattern
    return AclCreation(*resource, f"User:{user}", host, Operation[operation], permission)


def grant(host, *acls):
    """Write ACLs to the metadata log of a simulated controller, whatever the ACLs allow."""
    node = host.node
    records = [AccessControlEntryRecord(random_uuid(node.random), *terms_of_new(e)) for e in acls]
    with host.entered() as now:
        node.decisions.propose(records, now, lambda now, error: None)
