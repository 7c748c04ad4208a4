"""A bare connection to a broker that sends one request at a time.

    line = Line("127.0.0.1:9092")
    response, size_bytes = line.ask(FetchRequest(…), version=12)

Use it where the threads, queues and buffers of a client library would distort a measurement.
"""

from __future__ import annotations

import socket

from minikafka.node import Channel, Request, Response
from minikafka.wire.connection import ClientConnection, encode_request
from minikafka.wire.messages.list_offsets import (
    LATEST,
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from minikafka.wire.schema import Message
from minikafka.wire.types import Part

TIMEOUT_S = 60.0
RECEIVE_BYTES = 1 << 20
LIST_OFFSETS_VERSION = 6


class Line:
    """A blocking socket that sends a request and waits for the response."""

    def __init__(self, address: str, timeout_s: float = TIMEOUT_S) -> None:
        host, _, port = address.rpartition(":")
        self.sock = socket.create_connection((host, int(port)), timeout_s)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.channel = Channel("bench", address)

    def __enter__(self) -> Line:
        return self

    def __exit__(self, *_: object) -> None:
        self.sock.close()

    def frame(self, body: Message, version: int) -> bytes:
        """A request as it goes over the wire."""
        return joined(encode_request(self._request(body, version)))

    def encode(self, client: ClientConnection, body: Message, version: int) -> bytes:
        """Like `frame`, but `client` then expects the response."""
        return joined(client.send(self._request(body, version)))

    def ask(self, body: Message, version: int) -> tuple[Response, int]:
        """Send a request. Returns the response and its size in bytes."""
        client, size_bytes = ClientConnection(self.channel), 0
        self.sock.sendall(self.encode(client, body, version))
        while (response := client.next_response()) is None:
            data = self.sock.recv(RECEIVE_BYTES)
            if not data:
                raise ConnectionError("the broker closed the connection")
            size_bytes += len(data)
            client.feed(data)
        return response, size_bytes

    def end_offset(self, topic: str, index: int = 0) -> int:
        """The end offset of a partition."""
        partition = ListOffsetsPartition(partition_index=index, timestamp=LATEST)
        wanted = ListOffsetsTopic(name=topic, partitions=[partition])
        response, _ = self.ask(
            ListOffsetsRequest(replica_id=-1, topics=[wanted]), LIST_OFFSETS_VERSION
        )
        end: int = response.body.topics[0].partitions[0].offset
        return end

    def _request(self, body: Message, version: int) -> Request:
        return Request(self.channel, body, version, 1, "bench")


def joined(parts: list[Part]) -> bytes:
    """Join the parts of a request. Requests never contain file slices."""
    return b"".join(part for part in parts if isinstance(part, (bytes, bytearray, memoryview)))
