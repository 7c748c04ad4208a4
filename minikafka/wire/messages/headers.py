"""Request and response headers.

      request   size | api key, version, correlation id, client id (, tags) | body
      response  size | correlation id (, tags)                              | body

The header version depends on the body version: flexible messages have header version 2 (request) or
1 (response), and others have 1 and 0. Two exceptions allow the initial handshake, when neither side
knows the other's versions yet:

  - the client id keeps its old int16 length even in the flexible header, so that a
    broker can find the correlation id and client id in a version it has never seen;
  - the response to ApiVersions always has header version 0 (KIP-511).
"""

from __future__ import annotations

from minikafka.wire.schema import Message
from minikafka.wire.types import int16, int32, string


class RequestHeader(Message, versions="1-2", flexible="2+"):
    request_api_key: int = int16()
    request_api_version: int = int16()
    correlation_id: int = int32()
    client_id: str | None = string("1+", nullable="1+", compact=False)


class ResponseHeader(Message, versions="0-1", flexible="1+"):
    correlation_id: int = int32()
