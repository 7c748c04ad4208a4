"""Passes a request to the `Controller` method that its row in api_table.py names.

ElectLeaders ─► Controller.elect_leaders ─► records ─► committed ─► response
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from minikafka.engine.broker.api_table import APIS
from minikafka.engine.controller.controller import refuse
from minikafka.node import Request
from minikafka.wire.errors import KafkaError

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker


def handle(broker: Broker, now: int, request: Request) -> Any:
    body = request.body
    api = APIS[body.API_KEY]
    method = str(api.on_broker or api.on_controller).removeprefix("Controller.")
    try:
        records, response = getattr(broker.controller_for(now, request), method)(body, now)
    except KafkaError as error:
        refusal = body.RESPONSE(error_code=error.code)
        if hasattr(refusal, "error_message"):
            refusal.error_message = error.message
        return refusal

    def build_response(error: KafkaError | None) -> Any:
        if error is not None:
            refuse(response, error, request.version)
        return response

    broker.decide(now, request, records, build_response)
    return None
