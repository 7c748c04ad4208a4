"""The methods of `Admin` for ACLs (KIP-140) and for SCRAM users (KIP-554).

    admin.alter_user_scram_credentials({"alice": "her password"})
    admin.create_acls([Acl("User:alice", "read", "topic", "alice-", pattern="prefixed")])
    admin.delete_acls(admin.describe_acls(principal="User:alice"))

The password itself is not sent. The client salts and hashes it, and the broker derives its keys
from the result. That result is enough to log in, so change passwords over TLS.

Differs: Kafka's client deletes the ACLs that match filters. `delete_acls` takes the ACLs
themselves, so a forgotten argument cannot delete all of them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import IntEnum
from typing import TYPE_CHECKING, Any

from minikafka.engine.admin.arguments import strings
from minikafka.engine.admin.calls import Calls
from minikafka.engine.admin.machine import ANY_BROKER, CONTROLLER
from minikafka.engine.admin.quorum import Outcome, succeeded
from minikafka.engine.client.arguments import several, whole_number
from minikafka.engine.client.waiting import waits
from minikafka.engine.security.acls import (
    CLUSTER_NAME,
    Operation,
    PatternType,
    Permission,
    ResourceType,
)
from minikafka.engine.security.scram import (
    MAX_ITERATIONS,
    MECHANISMS,
    MIN_ITERATIONS,
    salted_password,
)
from minikafka.wire import messages

if TYPE_CHECKING:
    from minikafka.wire.messages.alter_user_scram_credentials import (
        AlterUserScramCredentialsResponse,
    )
    from minikafka.wire.messages.delete_acls import DeleteAclsMatchingAcl, DeleteAclsResponse
    from minikafka.wire.messages.describe_acls import (
        AclDescription,
        DescribeAclsResource,
        DescribeAclsResponse,
    )
    from minikafka.wire.messages.describe_user_scram_credentials import (
        DescribeUserScramCredentialsResponse,
        DescribeUserScramCredentialsResult,
    )


SALT_BYTES = 24

TERMS: dict[str, type[IntEnum]] = {
    "operation": Operation,
    "resource_type": ResourceType,
    "pattern": PatternType,
    "permission": Permission,
}
"""The fields of an `Acl` that are words here, and numbers in a request."""


@dataclass(frozen=True, slots=True, order=True)
class Acl:
    """An access control entry, which allows or denies a principal one operation on a resource.

        mk.Acl("User:alice", "read", "topic", "orders")

    - `principal`: a user such as `"User:alice"`, or `"User:*"` for all users.
    - `operation`: a Kafka operation, such as `"read"`, `"write"` or `"describe_configs"`.
    - `resource_type`: a Kafka resource type, such as `"topic"`, `"group"` or `"cluster"`.
    - `name`: the name of the resource, or `"*"` for all resources of that type. Omit it for the
      cluster.
    - `pattern`: `"literal"`, or `"prefixed"` to cover all names that start with `name`.
    - `permission`: `"allow"` or `"deny"`.
    - `host`: the client's address, or `"*"` for any.

    `operation`, `resource_type`, `pattern` and `permission` are case-insensitive. Their values are
    listed in engine/security/acls.py.
    """

    principal: str
    operation: str
    resource_type: str
    name: str = ""
    pattern: str = "literal"
    permission: str = "allow"
    host: str = "*"

    def __post_init__(self) -> None:
        for field in TERMS:
            object.__setattr__(self, field, _term(field, getattr(self, field)).name.lower())
        if self.resource_type == "cluster" and not self.name:
            object.__setattr__(self, "name", CLUSTER_NAME)


class SecurityCalls(Calls):
    """See the module docstring. The calls for ACLs need a cluster with an authorizer."""

    @waits
    async def create_acls(self, acls: Iterable[Acl] | Acl) -> None:
        """Create ACLs. Creating an ACL that already exists is not an error."""
        api = messages.create_acls
        body = api.CreateAclsRequest([api.AclCreation(*_fields(acl)) for acl in _checked(acls)])
        await self._call(CONTROLLER, body, lambda response: _all(response.results))

    @waits
    async def describe_acls(
        self,
        principal: str | None = None,
        operation: str = "any",
        resource_type: str = "any",
        name: str | None = None,
        pattern: str = "any",
        permission: str = "any",
        host: str | None = None,
    ) -> list[Acl]:
        """Return a sorted list of the ACLs that match all the given filters.

        The filters are the fields of `Acl`. With `pattern="match"`, the result also includes the
        prefixed and wildcard ACLs that apply to `name`.
        """
        wanted: Any = principal, operation, resource_type, name, pattern, permission, host
        body = messages.describe_acls.DescribeAclsRequest(*_fields(Acl(*wanted)))
        return await self._call(ANY_BROKER, body, _described)

    @waits
    async def delete_acls(self, acls: Iterable[Acl] | Acl) -> list[Acl]:
        """Delete the given ACLs, and return a sorted list of those that existed.

        Each ACL must match exactly. It is not treated as a filter.
        """
        api = messages.delete_acls
        filters = [api.DeleteAclsFilter(*_fields(acl)) for acl in _checked(acls)]
        return await self._call(CONTROLLER, api.DeleteAclsRequest(filters), _deleted)

    @waits
    async def alter_user_scram_credentials(
        self,
        passwords: Mapping[str, str | None],
        *,
        mechanism: str = "SCRAM-SHA-256",
        iterations: int = MIN_ITERATIONS,
    ) -> None:
        """Set or delete users' SCRAM passwords for one mechanism.

        `passwords` maps each user name to a password, or to None to delete the credential.
        Connections that are already authenticated stay open.
        """
        if not isinstance(passwords, Mapping):  # the error must not show the argument
            raise TypeError("passwords must be a dict such as {'alice': 'her password'}")
        if mechanism not in MECHANISMS:
            raise ValueError(f"mechanism must be {' or '.join(MECHANISMS)}, not {mechanism!r}")
        iterations = whole_number("iterations", iterations, MAX_ITERATIONS, least=MIN_ITERATIONS)
        api, number = messages.alter_user_scram_credentials, MECHANISMS[mechanism]
        body = api.AlterUserScramCredentialsRequest([], [])
        for user in strings("passwords", "a user", list(passwords)):
            if (password := passwords[user]) is None:
                body.deletions.append(api.ScramCredentialDeletion(user, number))
                continue
            if not (isinstance(password, str) and password):
                raise ValueError(f"the password of {user} must be a str that is not empty")
            with self._quietly():
                salt = self._node.random_bytes(SALT_BYTES)
            salted = salted_password(mechanism, password, salt, iterations)
            body.upsertions.append(
                api.ScramCredentialUpsertion(user, number, iterations, salt, salted)
            )
        await self._call(CONTROLLER, body, _users)

    @waits
    async def describe_user_scram_credentials(
        self, users: Iterable[str] | None = None
    ) -> dict[str, dict[str, int]]:
        """Return the SCRAM mechanisms and iteration counts of the given users (default: all users).

        The result looks like `{"alice": {"SCRAM-SHA-256": 4096}}`. An unknown user raises
        `KafkaError` with the code `RESOURCE_NOT_FOUND`.
        """

        def read(
            response: DescribeUserScramCredentialsResponse,
        ) -> list[DescribeUserScramCredentialsResult]:
            succeeded("users", response)
            _users(response)
            return response.results

        api = messages.describe_user_scram_credentials
        # An empty list means all. With null, Apache Kafka never answers a user without the right.
        names = [] if users is None else [*map(api.UserName, strings("users", "a user", users))]
        if users is not None and not names:
            return {}
        results = await self._call(ANY_BROKER, api.DescribeUserScramCredentialsRequest(names), read)
        words = {number: word for word, number in MECHANISMS.items()}
        return {
            each.user: {
                words.get(info.mechanism, "UNKNOWN"): info.iterations
                for info in each.credential_infos
            }
            for each in sorted(results, key=lambda each: each.user)
        }


def _term(field: str, given: object) -> IntEnum:
    """Parse "describe_configs", Kafka's "DescribeConfigs", or a number from a response."""
    terms = TERMS[field]
    if isinstance(given, int):
        return terms(given if given in list(terms) else 0)  # a newer broker may know more
    for term in terms:
        if term.name.replace("_", "") == str(given).upper().replace("_", "").replace("-", ""):
            return term
    words = ", ".join(term.name.lower() for term in terms if term.name not in ("UNKNOWN", "ANY"))
    raise ValueError(f"{field} must be one of {words}, not {given!r}")


def _checked(given: Iterable[Acl] | Acl) -> list[Acl]:
    acls = several("acls", given, Acl)
    for acl in acls:
        if not isinstance(acl, Acl) or None in (acl.principal, acl.name, acl.host):
            raise TypeError(f"each ACL must be an Acl with all its values, not {acl!r}")
        if {"any", "match"} & {getattr(acl, field) for field in TERMS}:
            raise ValueError(f"only describe_acls takes 'any' and 'match': {acl}")
    return acls


def _fields(acl: Acl) -> tuple[Any, ...]:
    """The fields of an ACL or a filter, in the order of all three requests."""
    texts = acl.name, acl.principal, acl.host
    strings("an ACL", "a principal, name or host", [text for text in texts if text is not None])
    operation, kind, pattern, permission = (_term(field, getattr(acl, field)) for field in TERMS)
    return kind, acl.name, pattern, acl.principal, acl.host, operation, permission


def _acl(
    resource: DescribeAclsResource | DeleteAclsMatchingAcl,
    entry: AclDescription | DeleteAclsMatchingAcl,
) -> Acl:
    return Acl(
        entry.principal,
        _term("operation", entry.operation).name,
        _term("resource_type", resource.resource_type).name,
        resource.resource_name,
        _term("pattern", resource.pattern_type).name,
        _term("permission", entry.permission_type).name,
        entry.host,
    )


def _all[Result: Outcome](results: list[Result]) -> list[Result]:
    """Raise the first error among the results."""
    for each in results:
        succeeded("ACLs", each)
    return results


def _described(response: DescribeAclsResponse) -> list[Acl]:
    succeeded("ACLs", response)
    return sorted(_acl(each, entry) for each in response.resources for entry in each.acls)


def _deleted(response: DeleteAclsResponse) -> list[Acl]:
    found = [acl for each in _all(response.filter_results) for acl in _all(each.matching_acls)]
    return sorted({_acl(each, each) for each in found})


def _users(
    response: DescribeUserScramCredentialsResponse | AlterUserScramCredentialsResponse,
) -> None:
    for each in response.results:
        succeeded(f"user {each.user}", each)
