"""Enforces what api_table.py requires, before a handler sees the request.

      Produce(mine, yours) ─► admit ─► Produce(mine) ─► handler ─► mine: offset 7
                                └───── yours: TOPIC_AUTHORIZATION_FAILED ─────┴─► complete ─► client

A handler never gets a forbidden topic, so its response cannot reveal whether that topic exists. A
response has the same shape as its request, with a result for each topic and partition. One function
therefore builds the refusals of all APIs from their schemas (`refusal`).

The controller decides about a forwarded request, with the client's principal (forwarding.py). A
broker's requests to itself are always allowed. Until a node has read the metadata log, it does not
know the ACLs, and admits only super users. Controllers must therefore be super users, or they could
not elect a leader. See Kafka's KafkaApis, ControllerApis and AuthHelper.

Differs: Kafka logs every denial. minikafka logs a repeated denial once a minute, and at most 20
different ones a minute for each principal.
Differs: a Produce request with a transactional id needs WRITE on that id even if none of its
batches is transactional. Kafka checks the id only if one of them is.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any

from minikafka.engine.broker.api_table import APIS
from minikafka.engine.broker.needs import CLUSTER, CONFIGURED, GROUP, TOPIC, TRANSACTION, Need
from minikafka.engine.broker.own_requests import ITSELF
from minikafka.engine.metadata.image import GROUP_RESOURCE, LOGGER_RESOURCE, TOPIC_RESOURCE, changed
from minikafka.engine.security.acls import CLUSTER_NAME, Operation, ResourceType
from minikafka.engine.security.authorizer import LONGEST_NAME, Authorizer
from minikafka.node import MS, Channel, Closed, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.schema import Message, Struct

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker

ERRORS = {
    TOPIC: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    GROUP: ErrorCode.GROUP_AUTHORIZATION_FAILED,
    CLUSTER: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    TRANSACTION: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}
COMMON = "DESCRIBE DESCRIBE_CONFIGS ALTER_CONFIGS"
OPERATIONS = {
    TOPIC: f"READ WRITE CREATE DELETE ALTER {COMMON}".split(),
    GROUP: f"READ DELETE {COMMON}".split(),
    CLUSTER: f"CREATE ALTER CLUSTER_ACTION IDEMPOTENT_WRITE {COMMON}".split(),
}
"""The operations that an `authorized_operations` field reports (KIP-430)."""
CONFIG_KINDS = {TOPIC_RESOURCE: TOPIC, GROUP_RESOURCE: GROUP}
"""The configs of brokers and loggers belong to the cluster."""

LOG_WINDOW_MS = 60_000
MAX_LOGGED = 20

NAMES = ("name", "topic", "topic_name", "resource_name", "group_id", "transactional_id", "user")
INDEXES = ("index", "partition", "partition_index", "partition_id")
KEYS = (NAMES, INDEXES, ("topic_id",), ("resource_type",), ("producer_id",), ("entity",))
"""The fields that identify an entry of a list. The schemas have several names for some of them."""
CODES = ("error_code", "partition_error_code")
MISSING = ("base_offset", "low_watermark", "high_watermark", "producer_epoch")
"""These are -1 in a refusal, although their default is 0."""


class Access:
    """A node's access control. Without an authorizer, everything is allowed."""

    def __init__(self, broker: Broker) -> None:
        self.broker = broker
        config = broker.static
        self.authorizer = Authorizer(
            broker.image, broker.rules, config.super_users, config.allow_everyone_if_no_acl_found
        )
        self._split: dict[Channel, tuple[Request, list[Any]]] = {}
        """The partly refused requests that await a response, with the refused results."""
        self._logged: dict[str, set[tuple[object, ...]]] = {}  # by principal
        self._logged_until = 0

    # --- questions ---
    def allows(
        self, request: Request, operation: Operation, kind: ResourceType, name: str | None
    ) -> bool:
        """Ask without logging a denial. The name None means any resource of this kind."""
        broker, channel = self.broker, request.channel
        if not broker.has_authorizer or channel.server == ITSELF:
            return True
        if not broker.is_open:
            return channel.principal in self.authorizer.super_users
        return self.authorizer.allows(channel.principal, channel.host, operation, kind, name)

    def denial(
        self,
        request: Request,
        operation: Operation,
        kind: ResourceType,
        name: str,
        or_cluster: Operation | None = None,
    ) -> KafkaError | None:
        """The error for a forbidden operation, which is also logged; None for an allowed one.

        The error does not name the resource, because the client may know only a topic's id.
        """
        if self.allows(request, operation, kind, name) or (
            or_cluster and self.allows(request, or_cluster, CLUSTER, CLUSTER_NAME)
        ):
            return None
        principal, host = request.channel.principal, request.channel.host
        resource = f"{kind.name}:{name[:LONGEST_NAME]}"
        logged = self._logged.setdefault(principal, set())
        if len(logged) < MAX_LOGGED and (operation, resource, host) not in logged:
            logged.add((operation, resource, host))
            self.broker.emit(
                "denied", principal=principal, operation=operation.name, resource=resource,
                host=host, api=request.body.NAME,
            )  # fmt: skip
        noun = kind.name.lower().replace("_", " ")
        return KafkaError(ERRORS[kind], f"{principal} needs {operation.name} on the {noun}")

    def check(
        self,
        request: Request,
        operation: Operation,
        kind: ResourceType,
        name: str,
        or_cluster: Operation | None = None,
    ) -> None:
        """Raise the `denial`, if there is one."""
        if error := self.denial(request, operation, kind, name, or_cluster):
            raise error

    def operations(self, request: Request, kind: ResourceType, name: str) -> int:
        """The allowed operations, as bits. Those of the cluster are secret without DESCRIBE."""
        every = [Operation[operation_name] for operation_name in OPERATIONS[kind]]
        allowed = [operation for operation in every if self.allows(request, operation, kind, name)]
        if kind == CLUSTER and Operation.DESCRIBE not in allowed:
            return 0
        return sum(1 << operation for operation in allowed)

    # --- the way in, and the way out ---
    def admit(self, now: int, request: Request) -> Request | None:
        """The permitted part of a request. If there is none, this responds and returns None."""
        api = APIS[request.body.API_KEY]
        is_controller = request.channel.server in self.broker.controller_addresses
        needs = api.controller_needs if is_controller and api.controller_needs else api.needs
        assert needs is not None, f"api_table.py does not say what {api.name} requires"
        if now >= self._logged_until:
            self._logged, self._logged_until = {}, now + LOG_WINDOW_MS * MS
        for need in needs:
            if request.version not in need.versions:
                continue
            if need.scope == "whole" and (error := self._denial_of_whole(request, need)):
                self._respond(now, request, refusal(request, error))
                return None
            if need.scope == "each":
                if (permitted := self._admit_entries(request, need)) is None:
                    self._respond(now, request, request.body.RESPONSE())
                    return None
                request = permitted
        return request

    def _denial_of_whole(self, request: Request, need: Need) -> KafkaError | None:
        value = getattr(request.body, need.field) if need.field else CLUSTER_NAME
        for name in [value] if isinstance(value, str) else value or ():
            if error := self.denial(request, need.operation, need.kind, name, need.or_cluster):
                return error
        return None

    def _admit_entries(self, request: Request, need: Need) -> Request | None:
        body, version = request.body, request.version
        entries, kept = getattr(body, need.field), []
        for entry in entries:
            kind, name = self._resource(entry, need.kind, version)
            operation = need.operation
            if operation == Operation.ALTER_CONFIGS and self._is_for_controller_loggers(
                request, entry
            ):
                operation = Operation.CLUSTER_ACTION
            if name is not None and (
                error := self.denial(request, operation, kind, name, need.or_cluster)
            ):
                result = _results_field(body.RESPONSE, version).kind.element.cls
                _, refused = self._split.setdefault(request.channel, (request, []))
                refused.append(_refused_entry(entry, result, error, version))
            else:
                kept.append(entry)
        if len(kept) == len(entries):
            return request
        if not kept:
            return None
        body = changed(body, **{need.field: kept})
        return Request(request.channel, body, version, request.correlation_id, request.client_id)

    def _is_for_controller_loggers(self, request: Request, entry: Any) -> bool:
        """Kafka lets only nodes change a controller's log levels."""
        is_controller = request.channel.server in self.broker.controller_addresses
        return is_controller and entry.resource_type == LOGGER_RESOURCE

    def _resource(
        self, entry: Any, kind: ResourceType, version: int
    ) -> tuple[ResourceType, str | None]:
        """What an entry names. The name of an unknown topic id is None; its handler refuses it."""
        if isinstance(entry, str):
            return kind, entry
        if kind == CONFIGURED:
            kind = CONFIG_KINDS.get(entry.resource_type, CLUSTER)
        if kind == CLUSTER:
            return kind, CLUSTER_NAME
        if field := _field(type(entry), version, NAMES):
            return kind, getattr(entry, field)
        topic = self.broker.image.topics_by_id.get(entry.topic_id)
        return kind, None if topic is None else topic.name

    def _respond(self, now: int, request: Request, response: Message | None) -> None:
        if getattr(request.body, "acks", None) == 0:
            self._split.setdefault(request.channel, (request, []))
            response = None
        self.broker.respond(now, request, response)

    def complete(self, request: Request, response: Message | None) -> Request:
        """Add the refused entries to a response, and hide others. Returns the original request."""
        for need in APIS[request.body.API_KEY].needs or ():
            if need.scope == "shown":
                entries = getattr(response, need.field)
                setattr(response, need.field, self._shown(request, need, entries))
        if request.channel not in self._split:
            return request
        request, refused = self._split.pop(request.channel)
        if response is None:
            self.broker.outbox.append(Closed(request.channel, "a produce with acks=0 was denied"))
        elif refused and not getattr(response, "error_code", 0):
            field = _results_field(type(response), request.version).name
            setattr(response, field, getattr(response, field) + refused)
        return request

    def _shown(self, request: Request, need: Need, entries: list[Any]) -> list[Any]:
        if need.or_cluster and self.allows(request, need.or_cluster, CLUSTER, CLUSTER_NAME):
            return entries
        return [
            entry
            for entry in entries
            if self.allows(request, need.operation, *self._resource(entry, need.kind, 0))
        ]

    def forget(self, channel: Channel) -> None:
        """A connection has closed, so nobody will read its response."""
        self._split.pop(channel, None)


def refusal(request: Request, error: KafkaError) -> Message:
    """The response that refuses a whole request."""
    body = request.body
    response: Message = body.RESPONSE()
    match body.NAME:
        case "AlterReplicaLogDirs":  # the response does not group the topics by directory
            entries = [topic for directory in body.dirs for topic in directory.topics]
        case "DescribeLogDirs":  # in old versions, an empty response is the refusal
            entries = []
        case _:
            entries = _entries(body, request.version)
    return _refuse(response, entries, error, request.version)


def _refuse[S: Struct](result: S, entries: list[Any], error: KafkaError, version: int) -> S:
    """Set the error in a result or, if it has no field for that, in a result for each entry."""
    cls = type(result)
    if code := _field(cls, version, CODES):
        setattr(result, code, error.code)
        if text := _field(cls, version, ("error_message",)):
            setattr(result, text, error.message)
        if missing := _field(cls, version, MISSING):
            setattr(result, missing, -1)
    else:
        field = _results_field(cls, version)
        results = [_refused_entry(e, field.kind.element.cls, error, version) for e in entries]
        setattr(result, field.name, results)
    return result


def _refused_entry(entry: Any, cls: type, error: KafkaError, version: int) -> Any:
    """The result of the class `cls` that refuses one entry: a struct, a name or an index."""
    result = cls()
    if isinstance(entry, str | int):
        setattr(result, _field(cls, version, NAMES if isinstance(entry, str) else INDEXES), entry)
        return _refuse(result, [], error, version)
    for names in KEYS:
        source, target = _field(type(entry), version, names), _field(cls, version, names)
        if source and target:
            setattr(result, target, getattr(entry, source))
    return _refuse(result, _entries(entry, version), error, version)


def _entries(part: Struct, version: int) -> list[Any]:
    """The entries of all lists in a part of a request."""
    values = [getattr(part, field.name) for field in part.FIELDS if version in field.versions]
    return [entry for value in values if isinstance(value, list) for entry in value]


def _find_field(cls: type[Struct], version: int, names: tuple[str, ...]) -> str:
    """The first of these fields that a struct has in this version, or ""."""
    found = {field.name for field in cls.FIELDS if version in field.versions}
    return next((name for name in names if name in found), "")


_field: Callable[[type, int, tuple[str, ...]], str] = cache(_find_field)


def _results_field(cls: type[Struct], version: int) -> Any:
    """The first list of a struct, in this version."""
    return next(f for f in cls.FIELDS if version in f.versions and hasattr(f.kind, "element"))
