"""EndTxn: commit or abort a transaction.

Versions: 0 to 5. KIPs: KIP-98, KIP-588 (PRODUCER_FENCED, from 2), KIP-890 (a new epoch, from 5).

The response is sent when the decision is committed. The markers follow, so consumers may see the
records a little later.
"""

from __future__ import annotations

from minikafka.engine.broker.apis import Respond
from minikafka.engine.transaction.coordinator import TransactionCoordinator, error_for
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.end_txn import EndTxnRequest, EndTxnResponse

FENCED_VERSION = 2
NEW_EPOCH_VERSION = 5


def handle(
    transactions: TransactionCoordinator, respond: Respond, now: int, request: Request
) -> EndTxnResponse | None:
    body: EndTxnRequest = request.body
    if not body.transactional_id:
        return EndTxnResponse(error_code=ErrorCode.INVALID_REQUEST)
    producer = body.transactional_id, body.producer_id, body.producer_epoch
    event = "commit" if body.committed else "abort"
    version = 2 if request.version >= NEW_EPOCH_VERSION else 0

    def reply(now: int, result: tuple[int, int] | KafkaError) -> None:
        response = EndTxnResponse(error_code=error_for(result, request.version >= FENCED_VERSION))
        if not isinstance(result, KafkaError):
            response.producer_id, response.producer_epoch = result
        respond(now, request, response)

    transactions.execute(
        now, body.transactional_id, lambda shard: shard.end(*producer, event, version, now), reply
    )
    return None
