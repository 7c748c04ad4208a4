"""Passes a request to the controller, and responds when its decision is committed.

ElectLeaders ─► Controller.handle ─► records ─► committed ─► response
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.controller.controller import refuse
from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.schema import Message, error_response

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> Message | None:
    try:
        records, response = broker.controller_for(now, request).handle(request.body, now)
    except KafkaError as error:
        return error_response(request.body, error)

    def build_response(error: KafkaError | None) -> Message:
        if error is not None:
            refuse(response, error, request.version)
        return response

    broker.decide(now, request, records, build_response)
    return None
