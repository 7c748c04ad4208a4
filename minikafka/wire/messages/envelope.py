"""Envelope (58): a client's request, forwarded to the active controller (KIP-590).

Version 0. The inner request keeps its own header, including client id and correlation id.
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.schema import Message
from minikafka.wire.types import bytes_, int16


class EnvelopeRequest(Message, api_key=58, versions="0", flexible="0+"):
    request_data: bytes = bytes_()
    request_principal: bytes | None = bytes_(nullable="0+")
    client_host_address: bytes = bytes_()

    RESPONSE: ClassVar[type[EnvelopeResponse]]


class EnvelopeResponse(Message, answers=EnvelopeRequest):
    response_data: bytes | None = bytes_(nullable="0+", default=None)
    error_code: int = int16()
