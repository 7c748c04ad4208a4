"""The node of an asyncio program. It runs the loop, and turns its bytes into messages.

It also emits a producer's and a consumer's events, from which pictures and searches are made.

What a program has written to a socket arrives, even if it then exits or fails. A kill may come just
before a library writes, so it discards the latest requests. Those with acks=0 still arrive, because
the program has already been told that they were sent.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any

from minikafka.node import NEVER, Channel, Closed, Message, Node, Request, Response
from minikafka.record.errors import CorruptBatch
from minikafka.record.records import Record, records_in
from minikafka.simulator.listening.lock import listeners, refuse_beside_listener
from minikafka.simulator.programs.aio.environment import World, content_of
from minikafka.simulator.programs.aio.loop import Loop
from minikafka.simulator.programs.aio.sockets import Pipe
from minikafka.simulator.programs.aio.state import ProgramState
from minikafka.wire.connection import ServerConnection, encode_response, has_response
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.messages.fetch import FetchRequest, FetchResponse
from minikafka.wire.messages.produce import ProduceRequest, ProduceResponse
from minikafka.wire.topics import partitions_of


class AsyncioNode(Node):
    """`run` is the run of its process (process.py), and `servers` are the machines by address."""

    def __init__(self, run: Any, world: World, servers: Mapping[str, Any]) -> None:
        super().__init__("asyncio")
        self._run, self._world, self._loop, self._servers = run, world, world.loop, servers
        self._frames: dict[Pipe, ServerConnection] = {}
        self._pipes: dict[Channel, Pipe] = {}
        self._produced: dict[tuple[Channel, int], Request] = {}  # those without a response
        self._batches: dict[bytes, dict[str, Any]] = {}  # the fields of the unacknowledged ones
        self._positions: dict[tuple[str, int], int] = {}
        self.uses_acks_0 = False

    def receive(self, now: int, message: Message) -> None:
        if (pipe := self._pipes.get(message.channel)) is None:
            return
        if isinstance(message, Closed):
            kind = ConnectionRefusedError if "refused" in message.reason else ConnectionResetError
            self._loop.call_soon(pipe.close, kind(message.reason))
        elif isinstance(message, Response):
            self._note_response(message)
            if parts := encode_response(message):
                self._loop.call_soon(pipe.deliver, b"".join(parts))  # type: ignore[arg-type]

    def poll(self, now: int) -> int:
        loop, program, run = self._loop, self._loop.program, self._run
        if now < program.now:  # the program is in `time.sleep`
            return program.now
        if len(loop.sockets.addresses) != len(self._servers):
            loop.sockets.addresses = [*self._servers]
        program.now = now
        if (wake := loop.next_at()) <= now:
            if listeners:  # of another simulator. The program can continue once they have closed
                self.calls.append(refuse_beside_listener)
                return now + 1
            with run.stepping(), self._world.entered():
                program.run = run
                try:
                    wake = loop.run_ready()
                finally:
                    program.run = None
                    run.has_threads = program.has_threads
        if program.is_struck:
            self.calls.append(run.kill)
            return NEVER
        if program.now == now and run.state != "killed":
            due = loop.next_at()
            self._send()  # it may close a connection, which the loop then has to report
            wake = wake if loop.next_at() == due else now + 1
        return wake

    def _send(self) -> None:
        outgoing, self._loop.sockets.outgoing = self._loop.sockets.outgoing, []
        for pipe, data in outgoing:
            frames = self._frames_of(pipe)
            if data is None:
                del self._frames[pipe], self._pipes[frames.channel]
                self.outbox.append(Closed(frames.channel, "closed"))
                continue
            frames.feed(data)
            try:
                while request := frames.next_request():
                    self._note_request(request)
                    self.outbox.append(request)
            except MalformedFrame as error:  # a broker would close the connection
                self._loop.call_soon(pipe.close, ConnectionResetError(str(error)))
                self.outbox.append(Closed(frames.channel, str(error)))

    def last_requests(self, *, is_killed: bool) -> list[Request]:
        """The process ends. Returns the requests that still have to leave its sockets."""
        requests = []
        for pipe, data in self._loop.sockets.outgoing:
            frames = self._frames_of(pipe)
            frames.feed(data or b"")
            with suppress(MalformedFrame):
                while request := frames.next_request():
                    if not (is_killed and has_response(request)):
                        self._note_request(request)
                        requests.append(request)
        self._loop.sockets.outgoing.clear()
        return requests

    def report_abandoned(self) -> None:
        """The program has ended normally, so nobody will send what its producers still have."""
        buffered = self._loop.program.buffered
        if records := [each.record for each in buffered if not each.has_outcome()]:
            self.add_report("abandoned", records=records)

    def _frames_of(self, pipe: Pipe) -> ServerConnection:
        if pipe not in self._frames:
            channel = Channel(self.name, pipe.address)
            self._frames[pipe] = ServerConnection(channel, self._servers[pipe.address].node.served)
            self._pipes[channel] = pipe
        return self._frames[pipe]

    def _note_request(self, request: Request) -> None:
        if isinstance(request.body, ProduceRequest):
            self.uses_acks_0 |= not has_response(request)
            self._produced[request.channel, request.correlation_id] = request
            for (topic, index), entry in partitions_of(request.body).items():
                with suppress(CorruptBatch):
                    self._note_batch(bytes(entry.records or b""), topic=topic, partition=index)
        elif isinstance(request.body, FetchRequest):
            for (topic, index), entry in partitions_of(request.body).items():
                if topic and self._positions.get((topic, index)) != entry.fetch_offset:
                    self._positions[topic, index] = entry.fetch_offset
                    self.emit("position", topic=topic, partition=index, offset=entry.fetch_offset)

    def _note_batch(self, batch: bytes, **place: Any) -> None:
        if (key := _key(batch, **place)) not in self._batches:  # otherwise it is a retry
            times = [self._sent_at(each) for each in records_in(batch)]
            place["batch"] = self.trace.next_id if self.trace else -1
            self._batches[key] = {**place, "records": len(times), "sent_us": times}
            self.emit("batch_opened", **place)
            self.emit("batch_closed", **self._batches[key], size_bytes=len(batch), reason="request")

    def _sent_at(self, record: Record) -> int | None:
        """A timestamp has only whole milliseconds, and a program may choose any."""
        content = content_of(record.timestamp, record.key, record.value)
        times = self._loop.program.sends.pop(content, None)
        if times is None:  # the batch is not from aiokafka
            return None
        if len(times) > 1:
            self._loop.program.sends[content] = times
        return times.popleft()

    def _note_response(self, response: Response) -> None:
        if isinstance(response.body, FetchResponse):
            entries = (each for topic in response.body.responses for each in topic.partitions)
            self._loop.program.fetch_count += any(each.records for each in entries)
        request = self._produced.pop((response.channel, response.correlation_id), None)
        results = partitions_of(response.body) if isinstance(response.body, ProduceResponse) else {}
        for (topic, index), entry in partitions_of(request.body).items() if request else ():
            result, place = results.get((topic, index)), {"topic": topic, "partition": index}
            if result is not None and result.error_code:
                continue
            if fields := self._batches.pop(_key(bytes(entry.records or b""), **place), None):
                offset = result.base_offset if result else -1
                self.emit("batch_acknowledged", **fields, base_offset=offset)


def start(run: Any, sim: Any, main: Callable[[str], Awaitable[Any]], servers: str) -> Any:
    """Give `main` a loop and a node. Returns its world, its task and its node."""
    random = sim.random_for(f"{run.name}/asyncio/{sim._starts[run.name]}")
    # Its first turn comes from the heap.
    loop = Loop(ProgramState(sim.now + 1, random))
    world = World(loop, main)
    task = loop.create_task(_run_and_clean_up(main, servers, loop))
    return world, task, AsyncioNode(run, world, sim._servers_by_address)


def _key(batch: bytes, topic: Any, partition: Any) -> bytes:
    """A broker changes the first 16 bytes of a batch."""
    return f"{topic}-{partition}".encode() + batch[16:]


async def _run_and_clean_up(main: Callable[[str], Awaitable[Any]], servers: str, loop: Loop) -> Any:
    """As `asyncio.run` does, cancel the other tasks when `main` ends, and wait for them."""
    try:
        return await main(servers)
    finally:
        if not loop.is_closed():
            others = sorted(asyncio.all_tasks() - {asyncio.current_task()}, key=hash)
            for task in others:
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)
