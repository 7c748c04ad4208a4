"""Any broker accepts requests that only the controller can handle, and forwards them (KIP-590).

      client ── CreateTopics ─► broker 2 ── Envelope(the whole request) ─► controller
             ◄───────────────           ◄── Envelope(the whole response)

Clients need not know which node is the controller.
"""

from __future__ import annotations

from minikafka.node import Channel, Request, Response
from minikafka.wire.connection import (
    SIZE_BYTES,
    ClientConnection,
    decode_request,
    encode_response,
)
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.messages.envelope import EnvelopeRequest, EnvelopeResponse

FORWARDED = frozenset([19, 20, 33, 37, 43, 44, 45, 46, 49, 55, 57, 64, 80, 81])
"""The API keys: topics, configs, quotas, leaders, reassignments, features, brokers, voters."""
PRINCIPAL = b"\0\0" + b"\x05User" + b"\x0aANONYMOUS" + b"\0\0"
"""A version 0 DefaultPrincipalData: type, name, no token, no tagged fields."""


class Forwarded:
    """A client's request on its way to the controller and back."""

    def __init__(self, request: Request) -> None:
        self.request = request
        self._connection = ClientConnection(request.channel)
        frame = b"".join(self._connection.send(request))  # type: ignore[arg-type]  # all in memory
        self.envelope = EnvelopeRequest(
            request_data=frame[SIZE_BYTES:],
            request_principal=PRINCIPAL,
            client_host_address=bytes([127, 0, 0, 1]),
        )

    def response(self, envelope: EnvelopeResponse) -> Response | None:
        """The controller's response; None if there is none."""
        if envelope.error_code or envelope.response_data is None:
            return None
        return self._connection.decode_response(envelope.response_data)


class Enveloped:
    """A request that arrived in an envelope. It gets its own channel, to identify its response."""

    def __init__(self, outer: Request, served: dict[int, tuple[int, int]]) -> None:
        """Raises MalformedFrame."""
        self.outer = outer
        self.channel = Channel(outer.channel.client, "envelope")
        self.request = decode_request(self.channel, outer.body.request_data, served)
        if self.request.body.API_KEY not in FORWARDED:
            raise MalformedFrame(f"{self.request.body.NAME} cannot be forwarded")

    def response(self, inner: Response) -> EnvelopeResponse:
        frame = b"".join(encode_response(inner))  # type: ignore[arg-type]  # all in memory
        return EnvelopeResponse(response_data=frame[SIZE_BYTES:])
