"""Sends a broker's requests to other brokers, or to itself without a connection.

A coordinator often leads the partitions that need its markers, and a stand-alone broker always
does. Such a request enters `Broker.receive` like any other, and may be answered at once.

A message that leaves a broker promises that earlier writes have reached the operating system. These
make the same promise, so that no kill can leave a marker without the decision that it carries out.
"""

from __future__ import annotations

from typing import Any

from minikafka.engine.peers import NO_PEERS, Answered, Peers
from minikafka.node import Channel, Node, Request
from minikafka.wire.schema import Message, RequestFor, Struct

ITSELF = "this broker"
"""The server address in the channel of a request to itself."""


class OwnRequests:
    """`Peers` for all brokers. Unlike others, it may call `then` before `send` returns."""

    def __init__(self, broker: Node, node_id: int) -> None:
        self.broker = broker
        self.node_id = node_id
        self.others: Peers = NO_PEERS
        self._waiting: dict[Channel, Answered[Any]] = {}

    def send[R: Message](
        self,
        now: int,
        node_id: int,
        body: RequestFor[R],
        then: Answered[R],
        lane: str,
        timeout_ms: int,
    ) -> None:
        if node_id != self.node_id:
            self.others.send(now, node_id, body, then, lane, timeout_ms)
            return
        channel = Channel(self.broker.name, ITSELF)
        self._waiting[channel] = then
        self._write_out()
        self.broker.receive(now, Request(channel, body, body.VERSIONS.max, 0, self.broker.name))

    def on_response(self, now: int, channel: Channel, response: Struct | None) -> None:
        self._write_out()
        self._waiting.pop(channel)(now, response)

    def _write_out(self) -> None:
        assert self.broker.files is not None
        self.broker.files.write_out()
