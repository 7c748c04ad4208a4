"""Passes a request to the metadata quorum (raft/raft.py), which may respond later."""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.node import Request

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> None:
    broker.quorum.handle(
        request.body, now, lambda now, response: broker.respond(now, request, response)
    )
