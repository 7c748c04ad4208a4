"""A workload that spreads a fixed number of requests over many connections.

      connection   1   2   3   4   5   1   2   …        3 in flight on 5 connections
                   ■   ■   ■
                       ■   ■   ■                        after a response, the next connection sends

To isolate the cost of connections, the number of requests in flight is the same for one connection
as for five hundred. One difference is outside the broker's control: ten requests on one connection
need one `recv` and one `send`, but on ten connections they need ten of each.

One client instance per connection would dominate the measurement, so every request is the same
single-record frame, encoded before timing starts. All responses have the same length, so the
benchmark counts bytes instead of decoding them.
"""

from __future__ import annotations

import select
import socket
import time
from contextlib import ExitStack

from bench.bare_connection import TIMEOUT_S, Line
from bench.stopwatch import Watch
from minikafka.record.builder import BatchBuilder
from minikafka.wire.messages.produce import PartitionProduceData, ProduceRequest, TopicProduceData

VERSION = 9
VALUE = b"x" * 100
RECEIVE_BYTES = 1 << 16


def requests(
    address: str, topic: str, connection_count: int, in_flight: int, count: int, pid: int
) -> dict[str, float]:
    """Measure single-record requests/s and the broker's CPU µs per request. Run it with `apart`.

    `pid` is the broker's process id. Raises RuntimeError unless every record reaches the log.
    """
    body = one_record(topic)
    with ExitStack() as stack:
        lines = [stack.enter_context(Line(address)) for _ in range(connection_count)]
        (response_bytes,) = {line.ask(body, VERSION)[1] for line in lines}
        frame, before = lines[0].frame(body, VERSION), lines[0].end_offset(topic)
        with Watch(pid) as watch:
            exchange([line.sock for line in lines], frame, response_bytes, in_flight, count)
        added = lines[0].end_offset(topic) - before
    if added != count:
        raise RuntimeError(f"{count} requests were sent, but {added} records arrived")
    return {"requests_s": count / watch.wall_s, "cpu_us": 1e6 * watch.cpu_s / count}


def exchange(
    sockets: list[socket.socket], frame: bytes, response_bytes: int, in_flight: int, count: int
) -> None:
    """Send `count` frames over the sockets in turn. Each response triggers the next frame."""
    by_number = {sock.fileno(): sock for sock in sockets}
    sent = turn = received_bytes = 0
    with select.epoll() as poller:
        for number, sock in by_number.items():
            sock.settimeout(None)  # a timeout doubles the system calls
            poller.register(number, select.EPOLLIN)
        while received_bytes < count * response_bytes:
            completed = received_bytes // response_bytes
            due = min(count - sent, in_flight - (sent - completed))
            each, more = divmod(due, len(sockets))
            for place in range(len(sockets) if each else more):
                frames = frame * (each + (place < more))
                sockets[(turn + place) % len(sockets)].sendall(frames)
            sent, turn = sent + due, turn + due
            ready = poller.poll(TIMEOUT_S)
            if not ready:
                raise TimeoutError(f"no response within {TIMEOUT_S} s")
            for number, _ in ready:
                data = by_number[number].recv(RECEIVE_BYTES)
                if not data:
                    raise ConnectionError("the broker closed the connection")
                received_bytes += len(data)
    for sock in sockets:
        sock.settimeout(TIMEOUT_S)


def one_record(topic: str) -> ProduceRequest:
    """A batch of one record for partition 0."""
    batch = BatchBuilder()
    batch.append(time.time_ns() // 1_000_000, None, VALUE)
    partition = PartitionProduceData(index=0, records=batch.build())
    data = TopicProduceData(name=topic, partition_data=[partition])
    return ProduceRequest(acks=-1, timeout_ms=30_000, topic_data=[data])
