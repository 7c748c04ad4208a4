"""AlterUserScramCredentials: set and remove users' credentials. Open connections stay open.

Version: 0. KIPs: KIP-554.

The client sends the salted password, so the password itself never reaches a broker. A request may
change one credential per user.
"""

from __future__ import annotations

from collections import Counter

from minikafka.engine.broker.apis import Decide
from minikafka.engine.controller.controller import Controller
from minikafka.engine.metadata.image import MetadataImage
from minikafka.engine.security.scram import MAX_ITERATIONS, MECHANISMS, MIN_ITERATIONS, credential
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult,
    ScramCredentialDeletion,
    ScramCredentialUpsertion,
)
from minikafka.wire.messages.metadata_records import RemoveUserScramCredentialRecord
from minikafka.wire.schema import Message

NAMES = {number: name for name, number in MECHANISMS.items()}


def handle(controller: Controller, decide: Decide, now: int, request: Request) -> None:
    body: AlterUserScramCredentialsRequest = request.body
    changes: list[ScramCredentialDeletion | ScramCredentialUpsertion] = [
        *body.deletions,
        *body.upsertions,
    ]
    counts = Counter(change.name for change in changes)
    errors: dict[str, KafkaError] = {}
    records = []
    for change in changes:
        try:
            if counts[change.name] > 1:
                raise KafkaError(ErrorCode.DUPLICATE_RESOURCE, "the request names this user twice")
            records.append(plan(change, controller.image))
        except KafkaError as error:
            errors[change.name] = error

    def build_response(failure: KafkaError | None) -> AlterUserScramCredentialsResponse:
        results = [AlterUserScramCredentialsResult(user, error_message=None) for user in counts]
        for result in results:
            if error := errors.get(result.user, failure):
                result.error_code, result.error_message = error.code, error.message
        return AlterUserScramCredentialsResponse(results=results)

    decide(now, request, records, build_response)


def plan(
    change: ScramCredentialDeletion | ScramCredentialUpsertion, image: MetadataImage
) -> Message:
    """The record for this change. Raises KafkaError."""
    if not change.name:
        raise KafkaError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "a user name must not be empty")
    if change.mechanism not in NAMES:
        raise KafkaError(ErrorCode.UNSUPPORTED_SASL_MECHANISM, "this is not a SCRAM mechanism")
    mechanism = NAMES[change.mechanism]
    if isinstance(change, ScramCredentialDeletion):
        if ("scram", change.name, change.mechanism) not in image.security:
            raise KafkaError(ErrorCode.RESOURCE_NOT_FOUND, f"this user has no {mechanism} password")
        return RemoveUserScramCredentialRecord(change.name, change.mechanism)
    if not MIN_ITERATIONS <= change.iterations <= MAX_ITERATIONS:
        why = f"iterations must be from {MIN_ITERATIONS} to {MAX_ITERATIONS}"
        raise KafkaError(ErrorCode.UNACCEPTABLE_CREDENTIAL, why)
    if not change.salted_password:
        raise KafkaError(ErrorCode.UNACCEPTABLE_CREDENTIAL, "the salted password is empty")
    salt, salted = bytes(change.salt), bytes(change.salted_password)
    return credential(change.name, mechanism, salt, salted, change.iterations)
