"""Malformed requests sent to our broker and to Apache Kafka: some are accepted, and others close
the connection.

Kafka's parser checks that a field can be read, not that its value or encoding makes sense. Real
clients rely on it: librdkafka 2.15 and 2.16 ask for all topics in a frame that is too long.

Our broker is stricter in three cases, none of which any client is known to send: a tagged field
that it knows and whose size is wrong, a negative count of tagged fields, and a tag above 2^31.
`tests/wire/test_lying_frames.py` covers them.
"""

from __future__ import annotations

import socket
from collections.abc import Iterator

import pytest

from bench.servers import Server
from minikafka.engine.broker.api_table import served_versions
from minikafka.node import Channel, Request
from minikafka.wire.connection import encode_request
from minikafka.wire.messages import REQUESTS
from minikafka.wire.messages.add_partitions_to_txn import AddPartitionsToTxnTransaction
from minikafka.wire.types import joined

from .conftest import ours_first

pytestmark = ours_first

METADATA, API_VERSIONS, CREATE_TOPICS = 3, 18, 19
SURPLUS = b"\0\1\xff"


def answers_to(server: Server, *frames: bytes) -> Iterator[bytes]:
    """The response to each frame, both without size prefixes, or nothing if the connection closed.

    They share a connection, because a simulator tells each client different ports.
    """
    with socket.create_connection(("127.0.0.1", server.port), timeout=120) as connection:
        for frame in frames:
            connection.sendall(len(frame).to_bytes(4, "big") + frame)
            try:
                with connection.makefile("rb") as answers:
                    yield answers.read(int.from_bytes(answers.read(4), "big"))
            except ConnectionResetError:
                yield b""


def test_surplus_bytes_are_ignored_in_every_api_and_version(server: Server) -> None:
    for key, (first, last) in served_versions(as_broker=True, as_controller=False).items():
        for version in range(first, last + 1):
            body = REQUESTS[key]()
            if key == 0:
                body.acks = 1  # with 0 there would be no answer
            if key == 24 and version >= 4:  # Apache Kafka never answers one without a transaction
                body.transactions = [AddPartitionsToTxnTransaction("a")]
            if key == 29:  # Apache Kafka closes the connection for a filter with the value UNKNOWN
                body.resource_type_filter = body.operation = body.permission_type = 1
            request = Request(Channel("client", "broker"), body, version, 7, "client")
            frame = joined(encode_request(request))[4:]
            # Some answers hold a new id each time, so only their lengths are compared. An answer
            # may also change between two requests, as when a coordinator becomes available.
            before, answer, after = answers_to(server, frame, frame + SURPLUS, frame)
            assert len(answer) in (len(before), len(after)), f"{body.NAME} v{version}"
            assert len(answer) > 4, f"{body.NAME} v{version}"


def request(key: int, version: int, client_id: str, rest: str) -> bytes:
    """A frame in hex: the client id with its length; the header's tagged fields and the body."""
    return bytes.fromhex(f"{key:04x} {version:04x} 00000007 {client_id} {rest}")


ME = "0002 6d65"
ALL_TOPICS = (
    "00 00 01 00 00"  # no tagged fields, null, auto-creation, no operations, no tagged fields
)
READ_ALIKE = {
    "all topics as librdkafka asks for them": (
        request(METADATA, 13, ME, "00 00 00 00 00 010000"),
        request(METADATA, 13, ME, "00 00 00 00 00"),
    ),
    "no client id": (
        request(METADATA, 12, "ffff", ALL_TOPICS),
        request(METADATA, 12, "0000", ALL_TOPICS),
    ),
    "a client id of length -2": (
        request(METADATA, 12, "fffe", ALL_TOPICS),
        request(METADATA, 12, ME, ALL_TOPICS),
    ),
    "a client id in Latin-1": (
        request(METADATA, 12, "0002 6dfc", ALL_TOPICS),
        request(METADATA, 12, ME, ALL_TOPICS),
    ),
    "a topic's name in Latin-1": (
        request(METADATA, 4, ME, "00000001 0001 fc 00"),
        request(METADATA, 4, ME, "00000001 0003 efbfbd 00"),
    ),
    "-2 topics": (
        request(METADATA, 1, ME, "fffffffe"),
        request(METADATA, 1, ME, "ffffffff"),
    ),
    "unknown tagged fields in the header, in no order": (
        request(METADATA, 12, ME, "03 09 01 aa 07 00 07 00" + ALL_TOPICS[2:]),
        request(METADATA, 12, ME, ALL_TOPICS),
    ),
    "an unknown tagged field in the body": (
        request(METADATA, 12, ME, "00 00 01 00 01 05 02 abcd"),
        request(METADATA, 12, ME, ALL_TOPICS),
    ),
    "a boolean of 7": (
        request(METADATA, 12, ME, "00 00 07 00 00"),
        request(METADATA, 12, ME, ALL_TOPICS),
    ),
    "lengths with more bytes than they need": (
        request(METADATA, 12, ME, "8000 808000 01 00 00"),
        request(METADATA, 12, ME, ALL_TOPICS),
    ),
    "a version of ApiVersions from the future": (
        request(API_VERSIONS, 99, ME, "00 ffff"),
        request(API_VERSIONS, 98, ME, "00 02 61 02 31 00"),
    ),
}
CLOSED = {
    "a frame without anything": b"",
    "a frame without a client id": request(METADATA, 1, "", ""),
    "a header without tagged fields where they belong": request(METADATA, 12, ME, "01 00 00 00"),
    "a tagged field that is longer than the frame": request(METADATA, 12, ME, "01 07 7f abcd"),
    "a body that ends too early": request(METADATA, 12, ME, "00 01 00"),
    "more topics than bytes": request(METADATA, 1, ME, "7fffffff 0000"),
    "null topics where there is no null": request(METADATA, 0, ME, "ffffffff"),
    "null topics to create": request(CREATE_TOPICS, 7, ME, "00 00 00000000 00 00"),
    "a null name": request(METADATA, 1, ME, "00000001 ffff"),
    "an API that does not exist": request(1000, 0, ME, "00"),
    "a version that is not served any more": request(0, 2, ME, "0001 00000000 00000000"),
    "a version that does not exist yet": request(1, 99, ME, "00"),
}


@pytest.mark.parametrize("case", READ_ALIKE)
def test_what_is_read_all_the_same(server: Server, case: str) -> None:
    to_odd, to_usual = answers_to(server, *READ_ALIKE[case])
    assert to_odd and to_odd == to_usual


@pytest.mark.parametrize("case", CLOSED)
def test_what_ends_the_connection(server: Server, case: str) -> None:
    assert [*answers_to(server, CLOSED[case])] == [b""]
