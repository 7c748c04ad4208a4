"""Access: whether a user may do something with a topic, a group or the cluster.

      ALLOW  User:alice  WRITE  topics that begin with "alice-"
      ALLOW  User:*      READ   the topic "news"
      DENY   User:bob    ALL    every topic

Authentication has established who the client is: its *principal*. Each request then needs an
*operation* on a *resource*, and the access control lists (ACLs) decide. Their order does not count.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple

IMPLIED_BY = {
    "DESCRIBE": ("READ", "WRITE", "DELETE", "ALTER"),
    "DESCRIBE_CONFIGS": ("ALTER_CONFIGS",),
}
"""A user who may use or change a resource may also look at it. A DENY implies nothing."""


class Acl(NamedTuple):
    """One entry. "User:*" is every user, and "*" is every host or, if LITERAL, every name."""

    permission: str  # "ALLOW" or "DENY"
    principal: str
    operation: str  # "READ", "WRITE", …, or "ALL"
    name: str
    pattern: str = "LITERAL"  # or "PREFIXED"
    host: str = "*"


def is_allowed(
    principal: str,
    host: str,
    operation: str,
    name: str,
    acls: Sequence[Acl],
    super_users: Collection[str],
    allow_if_no_acl: bool,
) -> bool:
    """Whether a principal on this host may apply an operation to the resource with this name.

    `acls` are for resources of the same type. The broker leaves out those whose name is neither
    "*" nor a prefix of `name`. It remembers each answer until an ACL changes.

    >>> acls = [Acl("ALLOW", "User:*", "READ", "shop-", "PREFIXED")]
    >>> is_allowed("User:bob", "10.0.0.7", "DESCRIBE", "shop-orders", acls, [], False)
    True
    >>> acls.append(Acl("DENY", "User:bob", "ALL", "shop-orders"))
    >>> is_allowed("User:bob", "10.0.0.7", "READ", "shop-orders", acls, [], False)
    False

    Without it: everybody who can connect reads every record, and can delete every topic.
    In Kafka: `StandardAuthorizerData.authorize`, and `findResult` for one ACL.
    """
    if principal in super_users:
        return True
    covering = [
        acl
        for acl in acls
        if (name.startswith(acl.name) if acl.pattern == "PREFIXED" else acl.name in (name, "*"))
    ]
    if not covering:
        return allow_if_no_acl  # one ACL for anybody closes the resource to all others
    own = [
        acl
        for acl in covering
        if acl.principal in (principal, "User:*") and acl.host in (host, "*")
    ]
    if any(acl.permission == "DENY" and acl.operation in (operation, "ALL") for acl in own):
        return False
    sufficient = (operation, "ALL", *IMPLIED_BY.get(operation, ()))
    return any(acl.permission == "ALLOW" and acl.operation in sufficient for acl in own)
