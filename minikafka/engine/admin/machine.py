"""The state machine of `Admin`. It retries each task until the task has a result.

      response          effect
      retriable error   retry after a backoff, until default.api.timeout.ms expires
      no such topic     fail immediately, unless this client has just created the topic, because
                        brokers learn of a topic a moment after the controller has created it
      no such broker    fail as soon as fresh metadata confirms it

A request about a group or a transactional id goes to its coordinator, which any broker can name:

      task for group g ──► FindCoordinator(g) to any broker ──► the request to broker 2
            ▲                                                        │
            └────────────── NOT_COORDINATOR, after a backoff ────────┘

Sources: `KafkaAdminClient`, `PartitionLeaderStrategy`, `CoordinatorStrategy`,
`DeleteRecordsHandler`. (The Java client waits for a nonexistent broker until the call times out.)
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from copy import copy
from functools import partial
from typing import Any, NamedTuple

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.client.connections import Connection
from minikafka.engine.client.metadata import NO_LEADER
from minikafka.engine.client.node import ClientNode, Pending
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.create_topics import CreateTopicsRequest
from minikafka.wire.messages.describe_cluster import DescribeClusterRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from minikafka.wire.schema import Message, RequestFor

NO_SUCH_TOPIC = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
FINAL_ERRORS = (
    NO_SUCH_TOPIC,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
    ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE,
)
"""Errors that other clients retry, but that are fatal for an admin client."""

NEW_TOPIC_US = 10_000 * MS
"""How long a topic is considered new."""

ANY_BROKER = -1
CONTROLLER = -2

FIRST_WITH_FENCED = 2  # the version of DescribeCluster that can list fenced brokers
FIRST_WITH_DEFAULTS = 4  # since CreateTopics 4, -1 means the broker's default (KIP-464)
LAST_WITH_ONE_KEY = 3  # FindCoordinator 4 has a different format, for many groups


class Group(NamedTuple):
    """Represents the broker that coordinates this group."""

    id: str


class TransactionalId(NamedTuple):
    """Represents the broker that coordinates this transactional id."""

    id: str


Place = int | TopicPartition | Group | TransactionalId
"""Where a request goes: a broker id, ANY_BROKER, CONTROLLER, a leader or a coordinator."""


class _Task[R: Message, T]:
    """A request that is retried until it has a result or times out."""

    __slots__ = (
        "at_most",
        "attempts",
        "body",
        "broker",
        "coordinator",
        "deadline",
        "is_in_flight",
        "known_updates",
        "last_error",
        "read",
        "result",
        "retry_at",
        "topics",
        "was_listed",
    )

    def __init__(
        self,
        broker: Place,
        body: RequestFor[R],
        read: Callable[[R], T],
        deadline: int,
        at_most: int | None,
    ) -> None:
        self.broker = broker
        self.coordinator: int | None = None  # once it is found
        self.body = body
        self.read = read  # converts the response, or raises KafkaError
        self.deadline = deadline
        self.at_most = at_most
        self.result: Pending[T] = Pending()
        self.is_in_flight = False
        self.was_listed = False  # whether the metadata has had its broker
        self.attempts = 0
        self.retry_at = 0
        self.last_error = ""  # the reason for the last retry
        self.topics: frozenset[str] = frozenset()  # the topics in the request
        self.known_updates = 0  # the metadata update count at the last attempt


class AdminNode(ClientNode):
    """The state machine. It holds the tasks that are waiting for a broker or a response."""

    def __init__(self, config: AdminConfig) -> None:
        super().__init__(config)
        self.allow_auto_topic_creation = False
        self._request_timeout_ms = config.request_timeout_ms
        self.broker_timeout_ms = min(config.request_timeout_ms, config.default_api_timeout_ms)
        """How long a broker may work on a request. It should stop when the call fails."""
        self._tasks: list[_Task[Any, Any]] = []
        self._new_until: dict[str, int] = {}  # topics that this client has just created
        self.connections.on_refused = self._on_refused

    def _on_refused(self, connection: Connection) -> None:
        """The calls raise the error, so their requests must not be sent after a later login."""
        if self.trouble.refusal is not None:
            for task in list(self._tasks):
                self._finish(task, self.trouble.refusal)

    def add[R: Message, T](
        self,
        broker: Place,
        body: RequestFor[R],
        read: Callable[[R], T],
        deadline: int,
        at_most: int | None = None,
        topics: Iterable[str] = (),
    ) -> Pending[T]:
        """Send a request. `read` converts the response to a value, or raises KafkaError.

        `topics` lists the topics in the request.
        """
        task = _Task(broker, body, read, deadline, at_most)
        task.topics = frozenset(topics)
        task.known_updates = self.metadata.updates
        self._tasks.append(task)
        return task.result

    def mark_new(self, now: int, topics: Iterable[str]) -> None:
        """Mark these topics, or their partitions, as new: brokers may not know about them yet."""
        self._new_until |= dict.fromkeys(topics, now + NEW_TOPIC_US)

    def deleted(self, topics: Iterable[str]) -> None:
        for topic in topics:
            self._new_until.pop(topic, None)

    def work(self, now: int) -> None:
        for task in list(self._tasks):
            if task.deadline <= now:
                why = f"no response to {task.body.NAME} in time{task.last_error}{self.trouble}"
                self._finish(task, KafkaError(ErrorCode.REQUEST_TIMED_OUT, why))
                continue
            self.wake_at(task.deadline)
            if not task.is_in_flight:
                self._maybe_send(now, task)

    def _maybe_send[R: Message, T](self, now: int, task: _Task[R, T]) -> None:
        if task.retry_at > now:
            self.wake_at(task.retry_at)
            return
        connection = self._connection_for(now, task)
        if connection is not None:
            task.is_in_flight = True
            body = _for_old_brokers(task.body, connection)
            work_ms = min(getattr(body, "timeout_ms", 0), self.broker_timeout_ms)
            longer_ms = max(0, work_ms - self._request_timeout_ms)
            then = partial(self._on_task_response, task)
            self.send(now, connection, body, then, task.at_most, longer_ms)

    def _connection_for[R: Message, T](self, now: int, task: _Task[R, T]) -> Connection | None:
        """The connection for a task, or None if it is not ready or the task has failed."""
        if task.broker == ANY_BROKER:
            return self.any_ready(now, task.attempts)
        metadata = self.metadata
        if not metadata.knows_brokers:
            metadata.request_update()
            return None
        if isinstance(task.broker, TopicPartition):
            if task.attempts and metadata.updates == task.known_updates:
                metadata.request_update()  # the last broker was not the leader
                return None
            broker = metadata.leader_of(*task.broker)
            if broker == NO_LEADER:
                missing = metadata.missing(*task.broker)
                if missing is not None and metadata.updates > task.known_updates:
                    self._on_error(now, task, missing)
                return None
        elif isinstance(task.broker, Group | TransactionalId):
            return self._coordinator_connection(now, task, task.broker)
        else:
            broker = metadata.controller_id if task.broker == CONTROLLER else task.broker
            if task.broker >= 0 and broker not in metadata.brokers:
                self._on_unknown_broker(task)
                return None
            task.was_listed = True
        return self.ready(now, broker)

    def _on_unknown_broker[R: Message, T](self, task: _Task[R, T]) -> None:
        """The broker is unknown. Fail the task if fresh metadata does not list it either."""
        if self.metadata.updates == task.known_updates:
            self.metadata.request_update()
            return
        known = ", ".join(map(str, sorted(self.metadata.brokers)))
        why = f"there is no broker {task.broker}; the cluster has {known}"
        if task.was_listed:
            why = f"broker {task.broker} does not respond, and the cluster now has only {known}"
        self._finish(task, KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, why))

    def _coordinator_connection[R: Message, T](
        self, now: int, task: _Task[R, T], key: Group | TransactionalId
    ) -> Connection | None:
        """Like `_connection_for`, but looks up an unreachable coordinator again, as it may be gone.

        A lost connection causes a metadata update, which triggers that lookup.
        """
        if task.coordinator is not None:
            connection = self.ready(now, task.coordinator)
            if connection is not None or self.metadata.updates == task.known_updates:
                return connection
        any_broker = self.any_ready(now, task.attempts)
        if any_broker is not None:
            task.is_in_flight = True
            then = partial(self._found_coordinator, task, key.id)
            body = FindCoordinatorRequest(key.id, key_type=int(isinstance(key, TransactionalId)))
            self.send(now, any_broker, body, then, LAST_WITH_ONE_KEY)
        return None

    def _found_coordinator[R: Message, T](
        self, task: _Task[R, T], key: str, now: int, response: FindCoordinatorResponse | KafkaError
    ) -> None:
        task.is_in_flight = False
        if task.result.done:
            return
        if isinstance(response, KafkaError):
            self._on_error(now, task, response)
        elif response.error_code == ErrorCode.GROUP_AUTHORIZATION_FAILED:
            why = f"group {key}: {ErrorCode.GROUP_AUTHORIZATION_FAILED.description}"
            self._finish(task, KafkaError(response.error_code, why))
        elif response.error_code != ErrorCode.NONE:
            self._on_error(now, task, KafkaError(response.error_code, response.error_message))
        else:
            task.coordinator = response.node_id
            task.known_updates = self.metadata.updates

    def _on_task_response[R: Message, T](
        self, task: _Task[R, T], now: int, response: R | KafkaError
    ) -> None:
        task.is_in_flight = False
        if task.result.done:
            return
        try:
            if isinstance(response, KafkaError):
                raise response
            value = task.read(response)
        except KafkaError as error:
            self._on_error(now, task, error)
        else:
            self._remove(task)
            task.result.succeed(value)

    def _on_error[R: Message, T](self, now: int, task: _Task[R, T], error: KafkaError) -> None:
        is_new = any(self._new_until.get(topic, 0) > now for topic in task.topics)
        if error.code in FINAL_ERRORS and not (error.code is NO_SUCH_TOPIC and is_new):
            self._finish(task, error)
        elif error.retriable:
            self.metadata.request_update()
            task.known_updates = self.metadata.updates
            task.coordinator = None  # it may have moved
            task.last_error = f"; {error}"
            task.retry_at = now + self.backoff.delay_us(task.attempts, self.random)
            task.attempts += 1
            self.wake_at(task.retry_at)
        else:
            self._finish(task, error)

    def _finish[R: Message, T](self, task: _Task[R, T], error: KafkaError) -> None:
        self._remove(task)
        task.result.fail(error)

    def _remove[R: Message, T](self, task: _Task[R, T]) -> None:
        self._tasks.remove(task)
        for topic in task.topics.difference(*(other.topics for other in self._tasks)):
            self.metadata.forget(topic)


def _for_old_brokers[R: Message](body: RequestFor[R], connection: Connection) -> RequestFor[Any]:
    """Replace -1 with one partition or one replica, for brokers that do not accept -1.

    Do not ask for fenced brokers if the broker cannot list them.
    """
    _, newest = (connection.versions or {}).get(body.API_KEY, (0, 0))
    if isinstance(body, DescribeClusterRequest) and newest < FIRST_WITH_FENCED:
        return DescribeClusterRequest()
    if not isinstance(body, CreateTopicsRequest) or newest >= FIRST_WITH_DEFAULTS:
        return body
    body = copy(body)
    body.topics = [copy(topic) for topic in body.topics]
    for topic in body.topics:
        topic.num_partitions = abs(topic.num_partitions)
        topic.replication_factor = abs(topic.replication_factor)
    return body
