"""AlterClientQuotas: set and remove quotas. Changes take effect with the next request.

Versions: 0 to 1. KIPs: KIP-546.
"""

from __future__ import annotations

from collections import Counter
from typing import Any

from minikafka.engine.broker.apis import Decide
from minikafka.engine.controller.controller import Controller
from minikafka.engine.controller.quotas import plan_quotas
from minikafka.engine.metadata.image import quota_entity
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_client_quotas import (
    AlterClientQuotasRequest,
    AlterClientQuotasResponse,
    EntityData,
    EntryData,
    EntryResult,
)
from minikafka.wire.schema import Message


def handle(controller: Controller, decide: Decide, now: int, request: Request) -> None:
    body: AlterClientQuotasRequest = request.body
    entities = [entity_of(entry) for entry in body.entries]
    counts = Counter(entities)
    results = {}  # a duplicate entity gets one result
    records: list[Message] = []
    for entity, entry in zip(entities, body.entries, strict=True):
        keys = Counter(op.key for op in entry.ops)
        result = EntryResult(error_message=None, entity=[EntityData(*named) for named in entity])
        try:
            if counts[entity] > 1 or any(count > 1 for count in keys.values()):
                raise KafkaError(
                    ErrorCode.INVALID_REQUEST, f"Ignoring duplicate entity {dict(entity)}"
                )
            records += plan_quotas(entity, controller.image.quotas.get(entity, {}), entry.ops)
        except KafkaError as error:
            result.error_code, result.error_message = error.code, error.message
        results[entity] = result

    def build_response(error: KafkaError | None) -> AlterClientQuotasResponse:
        for result in results.values():
            if error is not None and result.error_code == ErrorCode.NONE:
                result.error_code, result.error_message = error.code, error.message
        return AlterClientQuotasResponse(entries=list(results.values()))

    decide(now, request, [] if body.validate_only else records, build_response)


def entity_of(entry: EntryData) -> Any:
    return quota_entity((each.entity_type, each.entity_name) for each in entry.entity)
