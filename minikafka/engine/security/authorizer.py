"""Finds the ACLs that may cover a resource, asks the rule, and remembers its answer.

      topic "shop-orders"  ─►  the ACLs named "*", "shop-", "shop-orders"  ─►  rules/access.py

The ACLs are records in the metadata image, so every node has all of them. They are indexed by name,
and a decision looks up each prefix of the resource's name that is as long as some ACL's name. Its
cost therefore does not grow with the ACLs of other resources. See Kafka's StandardAuthorizer.

Differs: Kafka compares an ACL's host with the client's address as text. minikafka compares the
addresses, so `::1` and `0:0:0:0:0:0:0:1` are the same host.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property, lru_cache
from itertools import compress
from typing import TYPE_CHECKING

from minikafka.engine.metadata.image import MetadataImage
from minikafka.engine.security.acls import Operation, PatternType, Permission, ResourceType
from minikafka.rules.access import Acl
from minikafka.ruleset import RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import AccessControlEntryRecord

if TYPE_CHECKING:
    from minikafka.wire.messages.delete_acls import DeleteAclsFilter
    from minikafka.wire.messages.describe_acls import DescribeAclsRequest

MAX_ANSWERS = 50_000
LONGEST_NAME = 255
"""Clients choose the names, so the number and the size of the remembered answers are limited."""


class Authorizer:
    """The decisions for one node. They follow the changes of its image."""

    def __init__(
        self, image: MetadataImage, rules: RuleSet, super_users: str, allow_if_no_acl: bool
    ) -> None:
        self.image = image
        self.rules = rules
        self.super_users = tuple(filter(None, map(str.strip, super_users.split(";"))))
        self.allow_if_no_acl = allow_if_no_acl
        self._indexed = -1  # the image's `acl_changes` when the following were built
        self._by_name: dict[tuple[int, str], list[Acl]] = {}
        self._lengths: list[int] = []
        self._answers: dict[tuple[object, ...], bool] = {}

    def allows(
        self, principal: str, host: str, operation: Operation, kind: ResourceType, name: str | None
    ) -> bool:
        """Whether the operation is allowed on this resource or, if `name` is None, on any."""
        if self._indexed != self.image.acl_changes:
            self._index()
        key = principal, host, operation, kind, name
        answer = self._answers.get(key)
        if answer is None:
            answer = any(
                self.rules.is_allowed(
                    principal, canonical(host), operation.name, resource,
                    self._candidates(kind, resource), self.super_users, self.allow_if_no_acl,
                )
                for resource in (self._examples(kind) if name is None else [name])
            )  # fmt: skip
            if len(self._answers) >= MAX_ANSWERS:
                self._answers.clear()
            if len(name or "") <= LONGEST_NAME:
                self._answers[key] = answer
        return answer

    def _index(self) -> None:
        self._by_name, self._answers, self._indexed = {}, {}, self.image.acl_changes
        for record in acls_of(self.image):
            acl = Acl(
                Permission(record.permission_type).name,
                record.principal,
                Operation(record.operation).name,
                record.resource_name,
                PatternType(record.pattern_type).name,
                canonical(record.host),
            )
            self._by_name.setdefault((record.resource_type, acl.name), []).append(acl)
        self._lengths = sorted({len(name) for _, name in self._by_name})

    def _candidates(self, kind: ResourceType, name: str) -> list[Acl]:
        prefixes = [name[:length] for length in self._lengths if length <= len(name)]
        names = dict.fromkeys(["*", *prefixes])
        return [acl for candidate in names for acl in self._by_name.get((kind, candidate), ())]

    def _examples(self, kind: ResourceType) -> Iterator[str]:
        """Names that stand for all others: one that only "*" covers, and one for each pattern."""
        yield ""
        for (each_kind, name), acls in self._by_name.items():
            if each_kind == kind:
                yield from (name + "\0" * (acl.pattern == "PREFIXED") for acl in acls)


@lru_cache(maxsize=1024)
def canonical(host: str) -> str:
    """One spelling for each IP address. Other texts, such as "*", stay as they are."""
    from ipaddress import IPv6Address  # a broker without an authorizer starts faster

    try:
        address = IPv6Address(host)
    except ValueError:
        return host
    return str(address.ipv4_mapped or address)


def acls_of(image: MetadataImage) -> list[AccessControlEntryRecord]:
    return [
        record for record in image.security.values() if type(record) is AccessControlEntryRecord
    ]


class AclIndex:
    """Narrows the ACLs down for each of many filters, so that none has to look at all of them."""

    def __init__(self, image: MetadataImage) -> None:
        self.acls = acls_of(image)
        self._groups: dict[
            tuple[bool, ...], dict[tuple[object, ...], list[AccessControlEntryRecord]]
        ] = {}

    def candidates(
        self, wanted: DescribeAclsRequest | DeleteAclsFilter
    ) -> list[AccessControlEntryRecord]:
        """The ACLs with the filter's principal and host, and with a name that it may select."""
        name = wanted.resource_name_filter
        names = [name]
        if name is not None and wanted.pattern_type_filter == PatternType.MATCH:
            names = [*dict.fromkeys(["*", *(name[:length] for length in self._lengths)])]
        rest = wanted.principal_filter, wanted.host_filter
        given = tuple(term is not None for term in (name, *rest))
        if given not in self._groups:
            groups = self._groups[given] = {}
            for acl in self.acls:
                terms = acl.resource_name, acl.principal, acl.host
                groups.setdefault(tuple(compress(terms, given)), []).append(acl)
        keys = (tuple(compress((candidate, *rest), given)) for candidate in names)
        return [acl for key in keys for acl in self._groups[given].get(key, ())]

    @cached_property
    def _lengths(self) -> list[int]:
        return sorted({len(acl.resource_name) for acl in self.acls})


def matching(
    image: MetadataImage,
    wanted: DescribeAclsRequest | DeleteAclsFilter,
    index: AclIndex | None = None,
) -> list[AccessControlEntryRecord]:
    """The ACLs that a filter of DescribeAcls or DeleteAcls selects. Raises KafkaError."""
    pattern, name = wanted.pattern_type_filter, wanted.resource_name_filter
    terms = wanted.resource_type_filter, pattern, wanted.operation, wanted.permission_type
    for value, enum in zip(terms, (ResourceType, PatternType, Operation, Permission), strict=True):
        if not enum["ANY"] <= value <= max(enum):
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"unknown {enum.__name__} {value}")

    def has_name(acl: AccessControlEntryRecord) -> bool:
        if name is None or pattern != PatternType.MATCH:
            return name in (None, acl.resource_name)
        if acl.pattern_type == PatternType.PREFIXED:
            return bool(name.startswith(acl.resource_name))
        return acl.resource_name in (name, "*")

    return [
        acl
        for acl in (acls_of(image) if index is None else index.candidates(wanted))
        if wanted.resource_type_filter in (ResourceType.ANY, acl.resource_type)
        and pattern in (PatternType.ANY, PatternType.MATCH, acl.pattern_type)
        and has_name(acl)
        and wanted.principal_filter in (None, acl.principal)
        and wanted.host_filter in (None, acl.host)
        and wanted.operation in (Operation.ANY, acl.operation)
        and wanted.permission_type in (Permission.ANY, acl.permission_type)
    ]
