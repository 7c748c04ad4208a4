"""Tasks: how one thread serves many requests that wait.

Almost everything in Kafka waits. A fetch waits for records, a write for its copies, a candidate
for votes. Here each such job is a *task*: an `async def` function that reads from top to bottom,
and stops at an `await` until a condition holds or its time is over.

      produce ── append ── await wait(the copies have it) ················ respond
      fetch        await wait(there are records) ── respond
                   ─────────────────────────────────────────────────────────────► time

There is no asyncio here. A coroutine works like a generator: `send(None)` runs it up to its next
`yield`, and the only `yield` is in `wait`. **A task is never interrupted between two awaits**, so
nothing needs a lock. After an `await`, anything may have changed.

A `Node` has no clock and no socket. Its world, the simulator or real sockets, calls `receive` and
`poll`, and sends what is in `outbox`. The same code therefore runs in both (docs/nodes.md).

Not done: waking only the requests whose partitions have changed (engine/broker/purgatory.py). Here,
each turn asks every task whether it can go on.
"""

import types
from collections import defaultdict
from collections.abc import Awaitable, Callable, Coroutine, Generator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from minikafka.node import MS, NEVER, Channel, Closed, Message, Node, Request, Response
from minikafka.wire import schema
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.api_versions import ApiVersion, ApiVersionsRequest, ApiVersionsResponse
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import check_topic_name, partitions_of, with_partitions

NOBODY = -1
"""In place of a broker's id."""
ALL = -1
"""The value of `acks=all`: a broker answers a write when it is committed. With `acks=1`, it answers
when the leader has it, and with `acks=0` never."""
TIMEOUT_MS = 2_000
"""How long a broker waits until a write of its own is committed."""

VERSIONS = {
    "ApiVersions": (0, 4),
    "Produce": (3, 9),
    "Fetch": (4, 12),
    "ListOffsets": (1, 5),
    "InitProducerId": (0, 2),
    "Metadata": (1, 8),
    "CreateTopics": (2, 4),
    "FindCoordinator": (0, 2),
    "JoinGroup": (2, 3),
    "SyncGroup": (0, 2),
    "Heartbeat": (0, 2),
    "LeaveGroup": (0, 2),
    "OffsetCommit": (2, 6),
    "OffsetFetch": (2, 5),
    "DeleteGroups": (0, 1),
    "ConsumerGroupHeartbeat": (0, 1),
    "Vote": (2, 2),
}
"""The first and the last version of each request that a broker accepts. Nodes send the last. Later
versions add what this Kafka lacks, such as topic ids. Other requests have only version 0.
A part can accept more with `serve`."""

Task = Coroutine[Any, None, None]
Condition = Callable[[], object]  # it holds if it returns a true value
Handler = Callable[..., Awaitable[schema.Message | None]]


class Wait(NamedTuple):
    """What a task waits for: until `done()` is true, or until the time `end`."""

    done: Condition
    end: int

    def is_over(self, now: int) -> bool:
        return self.end <= now or bool(self.done())


class Tasks(Node):
    """A node that runs tasks, and sends requests."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.now = 0  # the time of the current turn, in microseconds
        self.waiting: dict[Task, Wait] = {}  # every task that has not ended
        self.request_count = 0  # it numbers the requests
        self.answers: dict[Channel, Message | None] = {}  # busy connections; None until answered
        self.idle: dict[str, list[Channel]] = defaultdict(list)  # unused connections, by address

    def spawn(self, task: Task) -> None:
        """Start a task in this turn."""
        self.waiting[task] = Wait(done=lambda: True, end=NEVER)

    def poll(self, now: int) -> int:
        """Run the tasks until all of them wait. Returns the time when the first wait is over."""
        self.now = now
        while True:
            ready = [task for task, wait in self.waiting.items() if wait.is_over(now)]
            if not ready:
                break
            for task in ready:
                del self.waiting[task]
                with suppress(StopIteration):  # the task has returned
                    self.waiting[task] = task.send(None)  # run it until it yields its next `Wait`
        ends = [wait.end for wait in self.waiting.values()]
        return min(ends, default=NEVER)

    @types.coroutine  # this lets a task `await` a generator
    def wait(self, done: Condition, timeout_ms: float = NEVER) -> Generator[Wait, None, bool]:
        """Let other tasks run until `done()` is true. Returns False if the time is over first."""
        end = min(NEVER, self.now + round(timeout_ms * MS))
        while not done() and self.now < end:
            yield Wait(done, end)  # `poll` gets this from `task.send`
        return bool(done())

    async def wait_for_change(self, look: Callable[[], object], timeout_ms: float) -> None:
        """Wait until `look()` returns another value than now, or until the timeout."""
        before = look()
        await self.wait(lambda: look() != before, timeout_ms)

    async def sleep(self, ms: float) -> None:
        """Pause this task for `ms` milliseconds. The other tasks continue."""
        await self.wait(lambda: False, ms)

    async def ask(self, address: str, body: schema.Message, timeout_ms: float = 3_000) -> Any:
        """Send a request, and return its response. Raises KafkaError if there is none in time.

        A broker handles a connection's requests one at a time, so each request gets a connection
        that is not in use. A timeout does not say whether the request was carried out.
        """
        idle = self.idle[address]
        channel = idle.pop() if idle else Channel(self.name, address)
        self.request_count += 1
        _, last_version = versions_of(type(body))
        request = Request(channel, body, last_version, self.request_count, self.name)
        self.outbox.append(request)

        self.answers[channel] = None
        await self.wait(lambda: self.answers[channel] is not None, timeout_ms)
        answer = self.answers.pop(channel)
        if not isinstance(answer, Response):  # the time is over, or the connection has ended
            self.outbox.append(Closed(channel, "no response"))
            raise KafkaError(ErrorCode.NETWORK_EXCEPTION, f"no response from {address}")
        idle.append(channel)
        return checked(answer.body)

    def receive(self, now: int, message: Message) -> None:
        """Hand a response, or the end of a connection, to the task that waits for it."""
        channel = message.channel
        idle = self.idle[channel.server]
        if channel in self.answers:
            self.answers[channel] = message
        elif channel in idle:  # the other side has closed it
            idle.remove(channel)
        self.poll(now)


class Endpoint(NamedTuple):
    node_id: int
    host: str
    port: int


class HangUp(Exception):
    """A handler raises this to close the connection instead of responding."""


class Server(Tasks):
    """A node that answers each request in a task of its own. Node 1 has the first address."""

    max_request_bytes = 100 * 2**20  # socket.request.max.bytes

    def __init__(self, node_id: int, addresses: Sequence[str]) -> None:
        super().__init__(f"broker-{node_id}")
        self.node_id = node_id
        self.addresses = dict(enumerate(addresses, start=1))  # "host:port" of each node, by id
        self.handlers: dict[type, Handler] = {}  # by the class of the request
        self.responding: dict[Channel, Task] = {}  # the task for each connection's request
        self.warnings: set[str] = set()  # those that it has logged
        self.route(ApiVersionsRequest, self.handle_api_versions)

    def route(self, kind: type[schema.Message], handler: Handler) -> None:
        """Accept this kind of request. The handler returns its response, or raises KafkaError."""
        self.handlers[kind] = handler
        first, last = versions_of(kind)
        self.serve(kind, first, last)  # `Node` keeps these versions in `self.served`

    def receive(self, now: int, message: Message) -> None:
        """Start a task for a request. If its connection ends, nobody needs that task any more."""
        if isinstance(message, Request):
            task = self.respond(message)
            self.responding[message.channel] = task
            self.spawn(task)
            self.poll(now)
        elif message.channel in self.responding:  # the message is `Closed`: the client has gone
            task = self.responding.pop(message.channel)
            self.waiting.pop(task, None)
            task.close()
        else:
            super().receive(now, message)

    async def respond(self, request: Request) -> None:
        """Run a request's handler, and send its response. A KafkaError becomes an error code."""
        kind = type(request.body)
        _, last_version = self.served[kind.API_KEY]
        version = request.version
        body: schema.Message | None
        if not 0 <= version <= last_version:
            # A new client begins with an ApiVersions request that is too new. Every client can
            # read a response of version 0, and then asks again (KIP-511).
            version = 0
            body = ApiVersionsResponse(error_code=ErrorCode.UNSUPPORTED_VERSION)
        else:
            try:
                body = await self.handlers[kind](request.body)
            except HangUp as reason:
                del self.responding[request.channel]
                self.outbox.append(Closed(request.channel, str(reason)))
                return
            except KafkaError as error:
                body = kind.RESPONSE(error_code=error.code)
                if hasattr(body, "error_message"):
                    body.error_message = error.message
        del self.responding[request.channel]
        response = Response(request.channel, body, version, request.correlation_id)
        self.outbox.append(response)

    async def handle_api_versions(self, request: ApiVersionsRequest) -> ApiVersionsResponse:
        """Tell a client which APIs this server has, and in which versions."""
        response = ApiVersionsResponse()
        for api_key, (first, last) in self.served.items():
            if api_key == ProduceRequest.API_KEY:
                # Claim version 0, as Kafka does. Otherwise librdkafka, the library behind many
                # clients, does not compress (KAFKA-18659).
                first = 0
            response.api_keys.append(ApiVersion(api_key, first, last))
        return response

    def warn_once(self, text: str) -> None:
        """Log why this node is waiting, unless it has said so before."""
        if text not in self.warnings:
            self.warnings.add(text)
            self.emit("waiting", reason=text)

    def report_lack(self, feature: str) -> str:
        """Log that a client wants what this Kafka lacks. Few responses have room for the text."""
        text = f"the tiny Kafka does not support {feature}"
        self.emit("unsupported", reason=text)
        return text

    async def for_each_partition(
        self, request: schema.Message, handle: Callable[..., Awaitable[Mapping[str, object]]]
    ) -> schema.Message:
        """Answer a request about many partitions, with a task for each.

        `handle(topic, index, entry)` returns the fields of one result, or raises KafkaError.
        """
        entries = partitions_of(request)
        results = {}

        async def answer(topic: str, index: int) -> None:
            try:
                result = await handle(topic, index, entries[topic, index])
            except KafkaError as error:
                result = {"error_code": error.code}
            results[topic, index] = result

        for topic, index in entries:
            self.spawn(answer(topic, index))
        await self.wait(lambda: len(results) == len(entries))
        return with_partitions(request.RESPONSE, results)

    def endpoint_of(self, node_id: int) -> Endpoint:
        """A node's address, in the three fields that responses have for it."""
        host, _, port = self.addresses[node_id].rpartition(":")
        return Endpoint(node_id, host, int(port))


def why_unknown(topic: str) -> ErrorCode:
    """The error for a topic that does not exist."""
    try:
        check_topic_name(topic)
    except KafkaError as error:
        return error.code
    return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def versions_of(kind: type[schema.Message]) -> tuple[int, int]:
    return VERSIONS.get(kind.NAME, (0, 0))


def checked[Body: schema.Struct](result: Body) -> Body:
    """Return a response, or a part of one. Raises KafkaError if it has an error code."""
    code = getattr(result, "error_code", ErrorCode.NONE)
    if code != ErrorCode.NONE:
        raise KafkaError(code)
    return result
