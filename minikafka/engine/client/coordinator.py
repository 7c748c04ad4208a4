"""Finds a coordinator, the broker that manages a group or a transactional id.

      FindCoordinator ("readers") ─► any broker ─► "broker 2"     when the first request needs it
      JoinGroup, OffsetCommit, …  ─► broker 2
                                        └─ NOT_COORDINATOR, or no connection: find it again

The coordinator is the leader of one partition of `__consumer_offsets`, so it moves when that
partition gets a new leader. To send it a request, call `ready` in each turn until it returns a
connection, then `send`.

The broker answers JoinGroup and SyncGroup when all members have sent theirs. Requests behind them
on the same connection would have to wait, so these two requests use their own connection
(client/node.py).

Sources: `AbstractCoordinator`, `CoordinatorRequestManager`, KIP-699.
"""

from __future__ import annotations

from minikafka.engine.client.connections import Connection
from minikafka.engine.client.node import ClientNode
from minikafka.engine.peers import Answered
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from minikafka.wire.schema import Message, RequestFor

GROUP, TRANSACTION = 0, 1
UNKNOWN = -1
SEVERAL_KEYS = 4  # the first version that takes several keys (KIP-699)

COORDINATOR_ERRORS = (
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NETWORK_EXCEPTION,
)
"""Errors that require a new coordinator lookup."""


class Coordinator:
    """Finds the coordinator for `key` and sends requests to it."""

    def __init__(self, node: ClientNode, key: str, key_type: int = GROUP) -> None:
        self.node = node
        self.key_type = key_type
        self.key = key
        self.broker = UNKNOWN
        self.error: KafkaError | None = None  # a non-retriable error
        self._asking = False
        self._attempts = 0
        self._not_before = 0

    def ready(self, now: int, lane: str = "") -> Connection | None:
        """Return the connection if it is ready. Otherwise start a lookup or connect."""
        node = self.node
        if self.broker != UNKNOWN:
            connection = node.ready(now, self.broker, lane)
            if connection is not None or node.is_connecting(self.broker, lane):
                return connection
            self.broker = UNKNOWN  # another broker may have taken over
        self._find(now)
        return None

    def send[R: Message](
        self,
        now: int,
        connection: Connection,
        body: RequestFor[R],
        then: Answered[R],
        at_most: int | None = None,
        longer_ms: int = 0,
    ) -> None:
        """Like `ClientNode.send`. A broken connection triggers a new coordinator lookup."""

        def answered(now: int, answer: R | KafkaError) -> None:
            if isinstance(answer, KafkaError):
                self.on_error(answer.code)
            then(now, answer)

        self.node.send(now, connection, body, answered, at_most, longer_ms)

    def take_error(self) -> KafkaError | None:
        """Return and clear the FindCoordinator error, for the caller to raise."""
        error, self.error = self.error, None
        return error

    def on_error(self, code: ErrorCode) -> None:
        """Forget the coordinator if this error suggests that it has moved."""
        if code in COORDINATOR_ERRORS:
            self.broker = UNKNOWN

    def _find(self, now: int) -> None:
        node = self.node
        if self._asking or self.error is not None:
            return
        if not node.metadata.knows_brokers:  # the response refers to broker ids
            node.metadata.request_update()
            return
        if self._not_before > now:
            node.wake_at(self._not_before)
            return
        connection = node.any_ready(now, self._attempts)
        if connection is None:
            return
        body = FindCoordinatorRequest(key_type=self.key_type)
        if connection.version_of(body) < SEVERAL_KEYS:
            body.key = self.key
        else:
            body.coordinator_keys = [self.key]
        self._asking = True
        node.send(now, connection, body, self._on_response)

    def _on_response(self, now: int, response: FindCoordinatorResponse | KafkaError) -> None:
        self._asking = False
        self._not_before = now + self.node.backoff.delay_us(self._attempts, self.node.random)
        self._attempts += 1
        if isinstance(response, KafkaError):
            return
        found = response.coordinators[0] if response.coordinators else response
        code = ErrorCode.of(found.error_code)
        why = found.error_message or ""
        # The usual message only restates the code. One that names a config explains it.
        self.node.trouble.lacks_coordinator(why if "replication.factor" in why else "")
        if code is ErrorCode.NONE:
            self.broker = found.node_id
            self._attempts = 0
            if self.broker not in self.node.metadata.brokers:
                self.node.metadata.request_update()
        elif not code.retriable:
            why = why or code.description
            kind = "group" if self.key_type == GROUP else "transactional id"
            self.error = KafkaError(code, f"no coordinator for {kind} {self.key}: {why}")
