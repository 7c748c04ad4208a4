"""CreateDelegationToken, and the APIs 39 to 41 that renew, expire and describe tokens: refuse them.

Versions: 1 to 3. KIPs: KIP-48, KIP-373 (tokens for another user).

Tools guess a broker's release from the APIs that it lists, so these are listed. The errors are
those of a Kafka broker without `delegation.token.secret.key`.

Not done: issuing tokens.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.security.acls import Operation, ResourceType
from minikafka.node import ANONYMOUS, Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.create_delegation_token import CreateDelegationTokenRequest
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> Message:
    body: Message = request.body
    return body.RESPONSE(error_code=error_of(broker, request))


def error_of(broker: Broker, request: Request) -> ErrorCode:
    body, channel = request.body, request.channel
    if channel.principal == ANONYMOUS:
        return ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    if type(body) is CreateDelegationTokenRequest:
        owner = f"{body.owner_principal_type}:{body.owner_principal_name}"
        is_for_another = body.owner_principal_name and owner != channel.principal
        if is_for_another and not broker.access.allows(
            request, Operation.CREATE_TOKENS, ResourceType.USER, owner
        ):
            return ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED
        is_on_broker = channel.server not in broker.controller_addresses
        if is_on_broker and any(each.principal_type != "User" for each in body.renewers):
            return ErrorCode.INVALID_PRINCIPAL_TYPE
    return ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED
