"""The terms in which a row of api_table.py says what its API requires. access.py enforces them.

whole("READ", GROUP, "group_id")    without it, the whole request is refused
each("READ", TOPIC, "topics")       the handler gets only the permitted entries of this list
shown("DESCRIBE", GROUP, "groups")  the response keeps only the permitted entries of this list
inside("READ", TOPIC)               the handler asks, because the resources are not in a list
cluster("ALTER")                    as `whole`, for the cluster
"""

from __future__ import annotations

from functools import partial
from typing import Literal, NamedTuple

from minikafka.engine.security.acls import Operation, ResourceType

TOPIC, GROUP, CLUSTER = ResourceType.TOPIC, ResourceType.GROUP, ResourceType.CLUSTER
TRANSACTION, USER = ResourceType.TRANSACTIONAL_ID, ResourceType.USER
CONFIGURED = ResourceType.ANY
"""Each entry of the list says whether it is a topic, a group or a broker."""

Scope = Literal["whole", "each", "shown", "inside"]


class Need(NamedTuple):
    """An operation on the resources that a field names."""

    scope: Scope
    operation: Operation
    kind: ResourceType
    field: str
    or_cluster: Operation | None
    """An operation on the cluster that is sufficient, too."""
    versions: range


def need(
    scope: Scope,
    operation: str,
    kind: ResourceType,
    field: str = "",
    or_cluster: str = "",
    versions: range = range(1 << 15),
) -> Need:
    other = Operation[or_cluster] if or_cluster else None
    return Need(scope, Operation[operation], kind, field, other, versions)


whole, each = partial(need, "whole"), partial(need, "each")
shown, inside = partial(need, "shown"), partial(need, "inside")
cluster = partial(whole, kind=CLUSTER)
