"""The request handlers. api_table.py says which one serves each API, and what it gets.

      handle(groups, respond, now, request)    the parts that its row `gets` from the broker
      handle(broker, now, request)             a row without `gets`

Every file has such a function, which reads the request, calls the state machine, and returns the
response. It returns None if it has called `respond` or `decide`, or has parked the request.
"""

from collections.abc import Callable, Sequence

from minikafka.node import Request
from minikafka.wire.errors import KafkaError
from minikafka.wire.schema import Message

Respond = Callable[[int, Request, Message], None]
"""`Broker.respond`."""
Decide = Callable[[int, Request, Sequence[Message], Callable[[KafkaError | None], Message]], None]
"""`Broker.decide`."""
