"""Tasks: how one thread serves many requests that wait.

Almost everything in Kafka waits. A fetch waits for records, a write for its copies, a candidate
for votes. Here each such job is a *task*: an `async def` function that reads from top to bottom,
and stops at an `await` until a condition holds or its time is over.

      produce ── append ── await wait(the copies have it) ················ respond
      fetch        await wait(there are records) ── respond
                   ─────────────────────────────────────────────────────────────► time

There is no asyncio here. A coroutine is a generator: `send(None)` runs it up to its next `yield`,
and the only `yield` is in `wait`. **A task is never interrupted between two awaits**, so nothing
needs a lock. After an `await`, anything may have changed.

A `Node` has no clock and no socket. Its world, the simulator or real sockets, calls `receive` and
`poll`, and sends what is in `outbox`. The same code therefore runs in both (docs/nodes.md).

Not done: each turn asks every task whether it can go on. engine/broker/purgatory.py wakes only the
requests whose partitions have changed.
"""

import types
from collections import defaultdict
from collections.abc import Awaitable, Callable, Coroutine, Generator, Sequence
from contextlib import suppress
from typing import Any

from minikafka.node import MS, NEVER, Channel, Closed, Message, Node, Request, Response
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.api_versions import ApiVersion, ApiVersionsRequest, ApiVersionsResponse
from minikafka.wire.topics import check_topic_name, partitions_of, with_partitions

VERSIONS = {
    "Produce": (3, 9), "Fetch": (4, 12), "ListOffsets": (1, 5), "InitProducerId": (0, 2),
    "ApiVersions": (0, 4), "Metadata": (1, 8), "CreateTopics": (2, 4), "Vote": (2, 2),
    "FindCoordinator": (0, 2), "JoinGroup": (2, 3), "SyncGroup": (0, 2), "Heartbeat": (0, 2),
    "LeaveGroup": (0, 2), "OffsetCommit": (2, 6), "OffsetFetch": (2, 5),
}  # fmt: skip
"""The first and the last version of each request that a broker accepts. Nodes send the last. Later
versions add what this Kafka lacks, such as topic ids. Other requests have only version 0."""

NOBODY = -1
"""In place of a broker's id."""
ALL = -1
"""The value of `acks=all`."""
TIMEOUT_MS = 2_000
"""How long a broker waits until a write of its own is committed."""

Condition = Callable[[], object]
Handler = Callable[..., Awaitable[Any]]


class Tasks(Node):
    """A node that runs tasks. `now` is the time of the current turn, in microseconds."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.now = self.request_count = 0
        self.waiting: dict[Coroutine[Any, None, None], tuple[Condition, int]] = {}  # see `wait`
        self.answers: dict[Channel, Message | None] = {}  # of the connections that have a request
        self.idle: dict[str, list[Channel]] = defaultdict(list)  # the others, by address

    def spawn(self, task: Coroutine[Any, None, None]) -> None:
        """Start a task in this turn."""
        self.waiting[task] = (lambda: True), NEVER

    def poll(self, now: int) -> int:
        """Run the tasks until all of them wait. Returns the time when the first wait is over."""
        self.now = now
        while ready := [task for task, (done, end) in self.waiting.items() if end <= now or done()]:
            for task in ready:
                del self.waiting[task]
                with suppress(StopIteration):  # the task has returned
                    self.waiting[task] = task.send(None)
        return min((end for _, end in self.waiting.values()), default=NEVER)

    @types.coroutine
    def wait(self, done: Condition, timeout_ms: float = NEVER) -> Generator[Any, None, bool]:
        """Let other tasks run until `done()` is true. Returns False if the time is over first."""
        end = min(NEVER, self.now + round(timeout_ms * MS))
        while not done() and self.now < end:
            yield done, end
        return bool(done())

    async def wait_for_change(self, look: Callable[[], object], timeout_ms: float) -> None:
        """Wait until `look()` returns another value than now, or until the timeout."""
        before = look()
        await self.wait(lambda: look() != before, timeout_ms)

    async def sleep(self, ms: float) -> None:
        """Pause this task for `ms` milliseconds. The other tasks continue."""
        await self.wait(lambda: False, ms)

    async def ask(self, address: str, body: Any, timeout_ms: float = 3_000) -> Any:
        """Send a request, and return its response. Raises KafkaError if there is none in time.

        A broker handles a connection's requests one at a time, so each request gets a connection
        that is not in use. A timeout does not say whether the request was carried out.
        """
        channel = self.idle[address].pop() if self.idle[address] else Channel(self.name, address)
        self.answers[channel] = None
        self.request_count += 1
        _, version = VERSIONS.get(body.NAME, (0, 0))
        self.outbox.append(Request(channel, body, version, self.request_count, self.name))
        await self.wait(lambda: self.answers[channel], timeout_ms)
        if not isinstance(answer := self.answers.pop(channel), Response):
            self.outbox.append(Closed(channel, "no response"))
            raise KafkaError(ErrorCode.NETWORK_EXCEPTION, f"no response from {address}")
        self.idle[address].append(channel)
        return checked(answer.body)

    def receive(self, now: int, message: Message) -> None:
        """Hand a response, or the end of a connection, to the task that waits for it."""
        if message.channel in self.answers:
            self.answers[message.channel] = message
        elif message.channel in self.idle.get(message.channel.server, ()):
            self.idle[message.channel.server].remove(message.channel)
        self.poll(now)


class Server(Tasks):
    """A node that answers each request in a task of its own. Node 1 has the first address."""

    max_request_bytes = 100 << 20  # socket.request.max.bytes

    def __init__(self, node_id: int, addresses: Sequence[str]) -> None:
        super().__init__(f"broker-{node_id}")
        self.node_id, self.addresses = node_id, dict(enumerate(addresses, 1))
        self.handlers: dict[type, Handler] = {}
        self.route(ApiVersionsRequest, self.handle_api_versions)

    def route(self, kind: Any, handler: Handler) -> None:
        """Accept this kind of request. The handler returns its response, or raises KafkaError."""
        self.handlers[kind] = handler
        self.serve(kind, *VERSIONS.get(kind.NAME, (0, 0)))

    def receive(self, now: int, message: Message) -> None:
        if isinstance(message, Request):
            self.spawn(self.respond(message))
            self.poll(now)
        else:
            super().receive(now, message)

    async def respond(self, request: Request) -> None:
        """Run a request's handler, and send its response. A KafkaError becomes an error code."""
        version = request.version
        try:
            if version > self.served[request.body.API_KEY][1]:  # only ApiVersions gets this far
                version = 0  # every client can read this one, and then asks again (KIP-511)
                raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
            body = await self.handlers[type(request.body)](request.body)
        except KafkaError as error:
            body = request.body.RESPONSE(error_code=error.code)
        self.outbox.append(Response(request.channel, body, version, request.correlation_id))

    async def handle_api_versions(self, request: ApiVersionsRequest) -> ApiVersionsResponse:
        """Tell a client which APIs this server has, and in which versions."""
        return ApiVersionsResponse(0, [ApiVersion(key, *both) for key, both in self.served.items()])

    async def for_each_partition(self, request: Any, handle: Handler) -> Any:
        """Answer a request about many partitions, with a task for each.

        `handle(topic, index, entry)` returns the fields of one result, or raises KafkaError.
        """
        asked, results = partitions_of(request), {}

        async def answer(key: tuple[str, int]) -> None:
            try:
                results[key] = await handle(*key, asked[key])
            except KafkaError as error:
                results[key] = {"error_code": error.code}

        for key in asked:
            self.spawn(answer(key))
        await self.wait(lambda: len(results) == len(asked))
        return with_partitions(request.RESPONSE, results)

    def endpoint_of(self, node_id: int) -> tuple[int, str, int]:
        """A node's id, host and port, as responses name them."""
        host, _, port = self.addresses[node_id].rpartition(":")
        return node_id, host, int(port)


def why_unknown(topic: str) -> ErrorCode:
    """The error for a topic that does not exist."""
    try:
        check_topic_name(topic)
    except KafkaError as error:
        return error.code
    return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def checked(result: Any) -> Any:
    """Return a response, or a part of one. Raises KafkaError if it has an error code."""
    if getattr(result, "error_code", ErrorCode.NONE):
        raise KafkaError(result.error_code)
    return result
