"""A broker subclass that injects faults by filtering requests and responses.

      request ─► lose_request? ─► fail_produce? fence_producer? ─► Broker
                                         │ refused batches           │
      response ◄─ delay_response? lose_response? ◄───────────────────┘

A connection has one request in service at a time (runtime/loop.py), so the next response on a
channel belongs to the request that a fault has matched, however long that request waits. While a
response is delayed, the requests behind it wait, as they do at a slow broker.

Faults affect clients only, never replication, the quorum, or the requests between brokers.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from threading import Lock
from typing import Any, NamedTuple

from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.own_requests import ITSELF
from minikafka.engine.timers import Timer
from minikafka.node import MS, Channel, Closed, Message, Request, Response, Unmuted
from minikafka.record.batch import read_header
from minikafka.record.errors import RecordError
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.produce import (
    PartitionProduceResponse,
    ProduceRequest,
    TopicProduceData,
    TopicProduceResponse,
)

OWN_CLIENT_ID = "minikafka-testing"
"""The admin client that creates topics for the tests. No fault affects it."""

REASON = "fault injected by a test"
NO_PRODUCER_ID = -1


class SentBatch(NamedTuple):
    """A batch in a Produce request: its topic and its sender."""

    topic: str
    client_id: str | None
    producer_id: int


class Rule(NamedTuple):
    """Which requests a fault affects, and how."""

    api: str
    client_id: str | None
    times: int | None
    loses_request: bool = False
    loses_response: bool = False
    delay_ms: float = 0
    refuses: Callable[[SentBatch], bool] | None = None
    error: ErrorCode = ErrorCode.NONE  # for rejected batches

    def matches(self, request: Request, batches: list[SentBatch]) -> bool:
        return (
            self.api == request.body.NAME
            and self.client_id in (None, request.client_id)
            and (self.refuses is None or any(map(self.refuses, batches)))
        )


class Rules:
    """The fault rules for a whole cluster. A lock guards them, as each broker has its own
    thread."""

    def __init__(self) -> None:
        self.counts: list[int] = []  # affected requests, by rule number
        self._active: dict[int, Rule] = {}
        self._lock = Lock()

    def add(self, rule: Rule) -> int:
        """Activate a rule, and return its number."""
        with self._lock:
            self._active[len(self.counts)] = rule
            self.counts.append(0)
            return len(self.counts) - 1

    def take(self, request: Request, batches: list[SentBatch]) -> Rule | None:
        """Return the oldest rule that matches this request, and increment its count."""
        with self._lock:
            for number, rule in self._active.items():
                if rule.matches(request, batches):
                    self.counts[number] += 1
                    if self.counts[number] == rule.times:
                        del self._active[number]
                    return rule
        return None

    def clear(self) -> None:
        with self._lock:
            self._active.clear()


class FaultyBroker(Broker):
    """See the module docstring. Set `faults` before starting the broker."""

    faults: Rules

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.clients: dict[Channel, str | None] = {}  # open connections, with their client ids
        self.seen_batches: set[SentBatch] = set()
        # The faults to apply to the responses of in-progress requests.
        self._matched: dict[Channel, Rule] = {}
        self._refused: dict[Channel, list[TopicProduceResponse]] = {}
        self._delayed: dict[Channel, tuple[Timer, list[Message | Unmuted]]] = {}

    def is_from_client(self, request: Request) -> bool:
        return request.client_id != OWN_CLIENT_ID and request.channel.server != ITSELF

    def receive(self, now: int, message: Message) -> None:
        channel = message.channel
        if type(message) is Closed:
            self._forget(channel)
        elif type(message) is Request and self.is_from_client(message):
            self.clients[channel] = message.client_id
            batches = self._batches(message)
            self.seen_batches.update(batches)
            rule = self.faults.take(message, batches)
            if rule is not None:
                if rule.loses_request:
                    self.disconnect(channel, now)
                    return
                if rule.refuses is None:
                    self._matched[channel] = rule
                else:
                    message = self._refuse(message, [*map(rule.refuses, batches)], rule.error)
        super().receive(now, message)
        self._filter_outbox(now)

    def poll(self, now: int) -> int:
        due = super().poll(now)
        self._filter_outbox(now)
        return min([due, *(timer.time for timer, _ in self._delayed.values())])

    def disconnect(self, channel: Channel, now: int) -> None:
        """Close a connection, and drop its waiting request as if the client had closed it."""
        self.outbox.append(Closed(channel, REASON))
        self.receive(now, Closed(channel, REASON))

    def heal(self) -> None:
        """Stop dropping and delaying responses."""
        self._matched.clear()
        for channel in list(self._delayed):
            self._release(channel)

    def _forget(self, channel: Channel) -> None:
        for table in (self.clients, self._matched, self._refused):
            table.pop(channel, None)
        if channel in self._delayed:
            self.timers.cancel(self._delayed.pop(channel)[0])

    # --- requests -----------------------------------------------------------------------------
    def _batches(self, request: Request) -> list[SentBatch]:
        if type(request.body) is not ProduceRequest:
            return []
        batches = []
        for topic in request.body.topic_data:
            name = self.image.topics_by_id.get(topic.topic_id, topic).name
            for data in topic.partition_data:
                batches.append(SentBatch(name, request.client_id, _producer_id(data.records)))
        return batches

    def _refuse(self, request: Request, is_refused: list[bool], error: ErrorCode) -> Request:
        """Remove rejected batches from the request, and save their errors for the response."""
        body, verdicts = request.body, iter(is_refused)
        rest = ProduceRequest(body.transactional_id, body.acks, body.timeout_ms, [])
        refused = []
        for topic in body.topic_data:
            kept, errors = [], []
            for data in topic.partition_data:
                if next(verdicts):
                    errors.append(
                        PartitionProduceResponse(data.index, error, -1, error_message=REASON)
                    )
                else:
                    kept.append(data)
            rest.topic_data.append(TopicProduceData(topic.name, topic.topic_id, kept))
            if errors:
                refused.append(TopicProduceResponse(topic.name, topic.topic_id, errors))
        self._refused[request.channel] = refused
        return Request(
            request.channel, rest, request.version, request.correlation_id, request.client_id
        )

    # --- responses ----------------------------------------------------------------------------
    def _filter_outbox(self, now: int) -> None:
        messages = self.outbox[:]
        self.outbox.clear()  # in place: the loop holds this list
        for message in messages:
            channel = message.channel
            if type(message) is Response:
                message = self._apply_faults(message, now)
            if channel in self._delayed:
                self._delayed[channel][1].append(message)
                continue
            if type(message) is Closed:
                self._forget(channel)
            self.outbox.append(message)

    def _apply_faults(self, response: Response, now: int) -> Response | Closed:
        channel = response.channel
        if refused := self._refused.pop(channel, None):
            if response.body is None:  # with acks=0, Kafka reports errors by disconnecting
                return Closed(channel, REASON)
            response.body.responses += refused
        if rule := self._matched.pop(channel, None):
            if rule.loses_response:
                return Closed(channel, REASON)
            timer = self.timers.at(now + int(rule.delay_ms * MS), lambda _: self._release(channel))
            self._delayed[channel] = timer, []
        return response

    def _release(self, channel: Channel) -> None:
        timer, messages = self._delayed.pop(channel)
        self.timers.cancel(timer)
        self.outbox += messages


def _producer_id(records: Any) -> int:
    with suppress(RecordError):  # the broker will reject the batch
        return read_header(records or b"").producer_id
    return NO_PRODUCER_ID
