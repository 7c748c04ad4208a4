"""DescribeClientQuotas: list the quotas for the entities that match a filter.

Versions: 0 to 1. KIPs: KIP-546.

The filter lists entity types. For each type, it matches one name, the default, or any. An entity is
returned if it matches all listed types and, with `strict`, has no others.
"""

from __future__ import annotations

from minikafka.engine.controller.quotas import CLIENT_ID, IP, USER
from minikafka.engine.metadata.image import MetadataImage, QuotaEntity
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.describe_client_quotas import (
    ComponentData,
    DescribeClientQuotasRequest,
    DescribeClientQuotasResponse,
    EntityData,
    EntryData,
    ValueData,
)

EXACT, DEFAULT, ANY = 0, 1, 2
"""Match types."""


def handle(image: MetadataImage, now: int, request: Request) -> DescribeClientQuotasResponse:
    body: DescribeClientQuotasRequest = request.body
    try:
        check(body.components)
    except KafkaError as error:
        return DescribeClientQuotasResponse(
            error_code=error.code, error_message=error.message, entries=None
        )
    entries = [
        EntryData(
            entity=[EntityData(*named) for named in entity],
            values=[ValueData(key, value) for key, value in sorted(quotas.items())],
        )
        for entity, quotas in image.quotas.items()
        if matches(entity, body.components, body.strict)
    ]
    return DescribeClientQuotasResponse(error_message="", entries=entries)


def check(components: list[ComponentData]) -> None:
    """Raise KafkaError for an invalid filter."""
    kinds: list[str] = []
    for component in components:
        kind, match_type = component.entity_type, component.match_type
        if not kind:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Invalid empty entity type.")
        if kind in kinds:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                f"Entity type {kind} cannot appear more than once in the filter.",
            )
        if kind not in (USER, CLIENT_ID, IP):
            raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"Unsupported entity type {kind}")
        if not EXACT <= match_type <= ANY:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown match type {match_type}")
        if (match_type == EXACT) != (component.match is not None):
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                "an exact match requires a name; other match types must not have one",
            )
        kinds.append(kind)
    if IP in kinds and len(kinds) > 1:
        raise KafkaError(
            ErrorCode.INVALID_REQUEST, "an ip filter cannot be combined with other entity types"
        )


def matches(entity: QuotaEntity, components: list[ComponentData], strict: bool) -> bool:
    names = dict(entity)
    if strict and len(names) != len(components):
        return False
    return all(
        component.entity_type in names
        and (component.match_type == ANY or names[component.entity_type] == component.match)
        for component in components
    )
