"""How a node sends requests to other nodes in its cluster.

      raft      ── Vote, Fetch ──────────────►┐
      follower  ── Fetch ────────────────────►├─ Peers ─► the connection to that node ─► response
      broker    ── BrokerHeartbeat ──────────►┘                                          └► then

State machines use this interface and never see addresses, versions or connections. A test can
therefore stand in for the network and respond immediately, late, or never.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.schema import Message, RequestFor

type Answered[T] = Callable[[int, T | KafkaError], None]
"""Called with `now` and the response body, or with a KafkaError."""


class Peers(Protocol):
    def send[R: Message](
        self,
        now: int,
        node_id: int,
        body: RequestFor[R],
        then: Answered[R],
        lane: str,
        timeout_ms: int,
    ) -> None:
        """Send a request to a node, in the newest version that both support.

        `then` is called once, in a later turn: with the response, or with a KafkaError if the node
        cannot be reached, its connection is lost, or `timeout_ms` expires. After an error, the
        request may still have taken effect.

        Each `lane` is a separate connection, and its requests are answered in order, so a request
        that may have to wait must not share a lane with urgent ones.
        """
        ...


class _NoPeers:
    def send[R: Message](
        self,
        now: int,
        node_id: int,
        body: RequestFor[R],
        then: Answered[R],
        lane: str,
        timeout_ms: int,
    ) -> None:
        then(now, KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, "this node has no peers"))


NO_PEERS: Peers = _NoPeers()
"""A placeholder for a node without peers."""
