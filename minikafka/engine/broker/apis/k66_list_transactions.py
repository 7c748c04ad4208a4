"""ListTransactions: the transactional ids that this broker coordinates.

Versions: 0 to 2. KIPs: KIP-664, KIP-994 (by age, from 1), KIP-1152 (by a pattern, from 2).

Differs: in a pattern, named classes such as `[[:punct:]]` match only characters of topic names.
"""

from __future__ import annotations

from collections.abc import Iterator

from minikafka.engine.broker.apis import Respond
from minikafka.engine.group.regex import ALPHABET, Regex
from minikafka.engine.transaction.coordinator import TransactionCoordinator
from minikafka.engine.transaction.records import STATES
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.list_transactions import (
    ListTransactionsRequest,
    ListTransactionsResponse,
    TransactionState,
)


def handle(
    transactions: TransactionCoordinator, respond: Respond, now: int, request: Request
) -> ListTransactionsResponse | None:
    body: ListTransactionsRequest = request.body
    shards = transactions.shards.values()
    if not all(shard.is_loaded for shard in shards):
        return ListTransactionsResponse(error_code=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    states, producer_ids = set(body.state_filters), set(body.producer_id_filters)
    found = {
        name: TransactionState(name, each.producer_id, each.state)
        for shard in shards
        for name, each in shard.transactions.items()
        if (not states or each.state in states)
        and (not producer_ids or each.producer_id in producer_ids)
        and (body.duration_filter < 0 or now // MS - each.started_ms > body.duration_filter)
    }
    unknown = [each for each in dict.fromkeys(body.state_filters) if each not in STATES]
    response = ListTransactionsResponse(
        unknown_state_filters=unknown, transaction_states=list(found.values())
    )
    if not body.transactional_id_pattern:
        return response
    try:
        regex = Regex(body.transactional_id_pattern, ALPHABET.union(*found))
    except KafkaError as error:
        return ListTransactionsResponse(error_code=error.code)

    def select() -> Iterator[None]:
        names = yield from regex.select(found)
        response.transaction_states = [found[name] for name in names]
        respond(now, request, response)

    transactions.run_in_slices(select(), now)
    return None
