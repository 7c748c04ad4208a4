"""Any broker accepts requests that only the controller can handle, and forwards them (KIP-590).

      client ── CreateTopics ─► broker 2 ── Envelope(the whole request) ─► controller
             ◄───────────────           ◄── Envelope(the whole response)

Clients need not know which node is the controller. The envelope names the client's principal and
host, and the controller checks their permissions. It believes only a sender with CLUSTER_ACTION.

If the controller fails or the connection breaks, the broker sends the request again. The first
attempt may have taken effect, and then the client gets an error such as TOPIC_ALREADY_EXISTS.
"""

from __future__ import annotations

from ipaddress import ip_address
from typing import Any

from minikafka.engine.broker.access import refusal
from minikafka.engine.broker.api_table import APIS
from minikafka.node import Channel, Request, Response
from minikafka.wire.connection import (
    SIZE_BYTES,
    ClientConnection,
    decode_request,
    encode_response,
)
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame
from minikafka.wire.messages.envelope import EnvelopeRequest, EnvelopeResponse
from minikafka.wire.schema import Message, Struct, decode, encode
from minikafka.wire.types import boolean, string

PRINCIPAL_VERSION = b"\0\0"
IPV6_BYTES = 16

DEPOSED = (ErrorCode.NOT_CONTROLLER, ErrorCode.NOT_LEADER_OR_FOLLOWER)


class Principal(Message, versions="0", flexible="0+"):
    """Kafka's DefaultPrincipalData."""

    type: str = string()
    name: str = string()
    token_authenticated: bool = boolean()


class Forwarded:
    """A client's request on its way to the controller and back."""

    def __init__(self, request: Request) -> None:
        self.request = request

    def envelope(self) -> EnvelopeRequest:
        """The next attempt."""
        self._connection = ClientConnection(self.request.channel)
        frame = b"".join(self._connection.send(self.request))  # type: ignore[arg-type]  # in memory
        kind, _, name = self.request.channel.principal.partition(":")
        principal: list[Any] = encode(Principal(kind, name), 0)
        return EnvelopeRequest(
            request_data=frame[SIZE_BYTES:],
            request_principal=b"".join([PRINCIPAL_VERSION, *principal]),
            client_host_address=_pack_host(self.request.channel.host),
        )

    def response(self, envelope: EnvelopeResponse) -> Message | None:
        """The response for the client; None if the request has to be sent again."""
        if envelope.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            why = "the controller refuses this broker, which needs CLUSTER_ACTION on the cluster"
            return refusal(self.request, KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, why))
        if envelope.error_code or envelope.response_data is None:
            return None
        response: Message = self._connection.decode_response(envelope.response_data).body
        return None if is_from_deposed(response) else response


def is_from_deposed(part: object) -> bool:
    """Whether any part of a response says that the controller was deposed before it had decided."""
    if isinstance(part, list):
        return any(map(is_from_deposed, part))
    if not isinstance(part, Struct):
        return False
    if getattr(part, "error_code", None) in DEPOSED:
        return True
    return any(is_from_deposed(getattr(part, field.name)) for field in part.FIELDS)


def unwrap(outer: Request) -> Request:
    """The request in an envelope. Raises MalformedFrame, also if its API is never forwarded.

    It gets its own channel, which identifies its response, and has the client's principal and host.
    Raises KafkaError if these cannot be read.
    """
    served = {key: api.versions for key, api in APIS.items() if api.is_forwarded}
    body: EnvelopeRequest = outer.body
    channel = Channel(f"{_unpack_host(body.client_host_address)}:0", "envelope")
    request = decode_request(channel, body.request_data, served)
    try:
        principal = decode(Principal, 0, body.request_principal or b"", len(PRINCIPAL_VERSION))
    except MalformedFrame:
        raise KafkaError(ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE) from None
    channel.principal = f"{principal.type}:{principal.name}"
    return request


def _pack_host(host: str) -> bytes:
    """An IP address has 4 or 16 bytes. A simulated client has a name, which is made longer."""
    try:
        return ip_address(host).packed
    except ValueError:
        return host.encode().ljust(IPV6_BYTES + 1)


def _unpack_host(packed: bytes) -> str:
    try:
        return str(ip_address(bytes(packed)))
    except ValueError:
        return bytes(packed).decode(errors="replace").rstrip()


def wrap(inner: Request, body: Message | None) -> EnvelopeResponse:
    """Put the response to an unwrapped request into an envelope."""
    response = Response(inner.channel, body, inner.version, inner.correlation_id)
    frame = b"".join(encode_response(response))  # type: ignore[arg-type]  # all in memory
    return EnvelopeResponse(response_data=frame[SIZE_BYTES:])
