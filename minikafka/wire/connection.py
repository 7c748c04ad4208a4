"""A Kafka connection without a socket: bytes in, messages out, and vice versa.

      client                                                    server
      ClientConnection.send(request) ── parts ──▶ feed(data), next_request()
      feed(data), next_response()    ◀── parts ── ServerConnection.send(response)

      a frame:   00 00 00 1b │ 00 12  00 04  00 00 00 07  00 02 m k  00 │ …
                 size        │ api 18 v4     correlation 7 "mk"    tags │ body

As in h11, each connection is an object that does no I/O. Data may arrive in pieces of any
size, and memory is only allocated for received bytes. Responses do not identify their API, but they
arrive in request order, so the client keeps a queue of pending requests.

Like Apache Kafka, both ends accept some invalid frames. They ignore bytes after the last field
and unknown tagged fields, and replace each invalid byte in a string with U+FFFD. All other errors
raise MalformedFrame and are fatal: after an invalid length, the next frame cannot be
found.

A driver with its own receive buffer does the framing itself, and uses only `decode_request`
and `encode_response`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from struct import Struct as Layout
from typing import Any

from minikafka.node import Channel, Request, Response
from minikafka.wire.errors import ErrorCode, MalformedFrame
from minikafka.wire.messages import REQUESTS
from minikafka.wire.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.primitives import skip_tags
from minikafka.wire.schema import Message, decode, encode
from minikafka.wire.types import Buffer, Part

SIZE_BYTES = 4
MAX_REQUEST_BYTES = 100 * 1024 * 1024
"""Kafka's default for socket.request.max.bytes."""
NULL_LENGTH = -1
SASL_AUTHENTICATE = 36
BARE = -1
"""The version of a SaslAuthenticate that is sent as its token alone, without a header."""
_UNLIMITED = 0x7FFF_FFFF
_SIZE = Layout(">i")
_REQUEST_HEADER = Layout(">hhih")  # api key, version, correlation id, length of the client id
_REQUEST = Layout(">ihhih")  # the same, preceded by the frame size
_CLIENT_ID_AT = _REQUEST_HEADER.size
_RESPONSE = Layout(">ii")  # size, correlation id
_FLEXIBLE_RESPONSE = Layout(">iix")  # the same, plus an empty tag section

Served = Mapping[int, tuple[int, int]]
"""The APIs that a server supports: key -> (lowest version, highest version)."""


def frame_size(data: Buffer, position: int = 0, limit: int = MAX_REQUEST_BYTES) -> int:
    """The frame size in the four bytes at `position`. Raises MalformedFrame if it is not valid."""
    size: int = _SIZE.unpack_from(data, position)[0]
    if not 0 <= size <= limit:
        raise MalformedFrame(f"a frame of {size} bytes is outside the range 0 to {limit}")
    return size


def decode_request(
    channel: Channel,
    frame: bytes | bytearray,
    served: Served,
    own: Mapping[int, type[Message]] = {},
) -> Request:
    """Decode a request frame (without its size prefix).

    An unknown ApiVersions version yields an empty request of that version, so that the server can
    respond with the versions that it supports (KIP-511). Other APIs and versions that are not in
    `served` raise MalformedFrame. `own` has the classes of requests that are not Kafka's.
    """
    if channel.has_bare_tokens:
        return Request(channel, REQUESTS[SASL_AUTHENTICATE](bytes(frame)), BARE, 0, None)
    end = len(frame)
    if end < _CLIENT_ID_AT:
        raise MalformedFrame(f"a request of {end} bytes is shorter than its header")
    # Decoding a RequestHeader message would take as long as decoding a small request.
    api_key, version, correlation_id, length = _REQUEST_HEADER.unpack_from(frame)
    try:
        first, last = served[api_key]
    except KeyError:
        raise MalformedFrame(f"API {api_key} (v{version}) is not supported") from None
    if length < 0:
        client_id, position = None, _CLIENT_ID_AT
    else:
        position = _CLIENT_ID_AT + length
        if position > end:
            raise MalformedFrame(f"a request of {end} bytes has a client id of {length} bytes")
        client_id = frame[_CLIENT_ID_AT:position].decode("utf-8", "replace")
    cls = own[api_key] if api_key in own else REQUESTS[api_key]
    body: Message
    if first <= version <= last:
        if version in cls.FLEXIBLE:
            position = _after_tags(frame, position, end)
        body = decode(cls, version, frame, position, end)
    elif cls is ApiVersionsRequest:
        body = ApiVersionsRequest()  # only its header can be decoded
    else:
        raise MalformedFrame(f"{cls.NAME} v{version} is not supported, only v{first}-{last}")
    return Request(channel, body, version, correlation_id, client_id)


def _after_tags(frame: bytes | bytearray, position: int, end: int) -> int:
    """The position after a header's tagged fields, which are all unknown."""
    try:
        return skip_tags(frame, position, end) if frame[position] else position + 1
    except IndexError as error:
        raise MalformedFrame(f"a frame of {end} bytes ends inside its header") from error


def encode_request(request: Request) -> list[Part]:
    """Encode a request as the parts of a size-prefixed frame (see `schema.encode`)."""
    body: Message = request.body
    version = request.version
    parts = encode(body, version)
    name = b"" if request.client_id is None else request.client_id.encode()
    length = NULL_LENGTH if request.client_id is None else len(name)
    tags = b"\0" if version in body.FLEXIBLE else b""
    size = _REQUEST_HEADER.size + len(name) + len(tags)
    for part in parts:
        size += len(part)
    first = parts[0]
    assert isinstance(first, bytes)
    header = _REQUEST.pack(size, body.API_KEY, version, request.correlation_id, length)
    parts[0] = b"".join((header, name, tags, first))
    return parts


def has_response(request: Request) -> bool:
    """Whether this request gets a response. Only a produce request with acks=0 gets none."""
    body = request.body
    return not (type(body) is ProduceRequest and body.acks == 0)


def encode_response(response: Response) -> list[Part]:
    """Encode a response as the parts of a frame. Returns [] if there is nothing to send."""
    body: Message | None = response.body
    if body is None:
        return []
    version = response.version
    if version == BARE:
        token = body.auth_bytes  # type: ignore[attr-defined]
        return [_SIZE.pack(len(token)) + token]
    parts: list[Any] = encode(body, version)
    size = len(parts[0]) if len(parts) == 1 else sum(map(len, parts))
    # Encoding a ResponseHeader message would take half as long as a small response does.
    if version in body.FLEXIBLE and type(body) is not ApiVersionsResponse:  # as in `_has_tags`
        parts[0] = _FLEXIBLE_RESPONSE.pack(size + 5, response.correlation_id) + parts[0]
    else:
        parts[0] = _RESPONSE.pack(size + 4, response.correlation_id) + parts[0]
    return parts


def _has_tags(cls: type[Message], version: int) -> bool:
    """Whether this response uses header version 1, which has tagged fields."""
    return version in cls.FLEXIBLE and cls is not ApiVersionsResponse


class _Frames:
    """Splits a stream into frames."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.received = bytearray()
        self.position = 0  # the start of the next frame

    def feed(self, data: bytes | bytearray | memoryview) -> None:
        self.received += data

    def next(self) -> bytearray | None:
        """The next whole frame without its size, or None until more data arrives."""
        start = self.position + SIZE_BYTES
        if len(self.received) >= start:
            end = start + frame_size(self.received, self.position, self.limit)
            if len(self.received) >= end:
                self.position = end
                return self.received[start:end]
        # Do this once for several frames, because it moves the remaining bytes.
        del self.received[: self.position]
        self.position = 0
        return None

    @property
    def missing_bytes(self) -> int:
        buffered = len(self.received) - self.position
        if not buffered:
            return 0
        known = buffered >= SIZE_BYTES
        size = frame_size(self.received, self.position, self.limit) if known else 0
        return SIZE_BYTES + size - buffered


class ServerConnection:
    """The server's end of a connection."""

    def __init__(
        self, channel: Channel, served: Served, max_request_bytes: int = MAX_REQUEST_BYTES
    ) -> None:
        self.channel = channel
        self.served = served
        self._frames = _Frames(max_request_bytes)

    def feed(self, data: bytes | bytearray | memoryview) -> None:
        """Add received bytes."""
        self._frames.feed(data)

    def next_request(self) -> Request | None:
        """The next request, or None if incomplete. After MalformedFrame, close the connection."""
        frame = self._frames.next()
        return None if frame is None else decode_request(self.channel, frame, self.served)

    @property
    def missing_bytes(self) -> int:
        """The number of bytes that an incomplete frame still needs, or 0 if there is none."""
        return self._frames.missing_bytes

    def send(self, response: Response) -> list[Part]:
        """Encode a response as parts to write to the socket, in order."""
        return encode_response(response)


class ClientConnection:
    """The client's end of a connection. It keeps its requests in order."""

    def __init__(self, channel: Channel) -> None:
        self.channel = channel
        self._frames = _Frames(_UNLIMITED)
        self._pending: deque[Request] = deque()

    def send(self, request: Request) -> list[Part]:
        """Encode a request as parts to write to the socket, in order."""
        parts = encode_request(request)
        if has_response(request):
            self._pending.append(request)
        return parts

    def feed(self, data: bytes | bytearray | memoryview) -> None:
        """Add received bytes."""
        self._frames.feed(data)

    def next_response(self) -> Response | None:
        """The next response, or None if incomplete. After MalformedFrame, close the connection."""
        frame = self._frames.next()
        return None if frame is None else self.decode_response(frame)

    def decode_response(self, frame: bytes | bytearray) -> Response:
        """Decode a response frame (without its size prefix). It must match the oldest request.

        A server that does not support this version of ApiVersions responds in version 0. The client
        detects this from the error code, the first field in all versions.
        """
        if not self._pending:
            raise MalformedFrame(f"{self.channel}: received a response without a request")
        request = self._pending.popleft()
        cls, version = request.body.RESPONSE, request.version
        correlation_id = int.from_bytes(frame[:4], "big", signed=True)
        if correlation_id != request.correlation_id:
            raise MalformedFrame(
                f"{self.channel}: response #{correlation_id}, expected #{request.correlation_id}"
            )
        position = 4
        if _has_tags(cls, version):
            position = _after_tags(frame, position, len(frame))
        if cls is ApiVersionsResponse:
            error_code = int.from_bytes(frame[position : position + 2], "big", signed=True)
            version = 0 if error_code == ErrorCode.UNSUPPORTED_VERSION else version
        body = decode(cls, version, frame, position)
        return Response(self.channel, body, version, request.correlation_id)
