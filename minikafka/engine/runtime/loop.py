"""One turn of a node. The simulator and the socket driver share this loop.

      new messages ──► receive ──► receive ──► … ──► poll ──► outgoing messages
                          │                            │
                          └── a response admits the next request on its channel

A driver collects the messages that have arrived and passes them to `turn`. It then makes sure that
the node's writes have reached the operating system, and only then sends the messages in `leaving`.
The drivers differ only in their transport and their clock.

Kafka handles a connection's requests one at a time: each waits for the previous response, even if
the previous request is a fetch waiting for data (a "muted" channel, `KafkaChannel.mute`). The loop
enforces that rule, so no node has to. A node can keep a channel muted for longer with
`Response.muted`.

**A client that hangs up does not withdraw its requests.** The server does not read a muted channel,
so it only notices the end of a connection after the last request, or when it fails to write:

      client   Produce 0 … 4 ── timeout, close ─────────── reset ───────►  retries 0 … 4
      server   append 0 ─────── waits ─────── respond ──┘  append 1 ── cannot respond: drop 2 … 4

The first response is written successfully, and the client's machine answers it with a reset. By
then the server has begun the next request. Without idempotence, a timeout therefore duplicates two
batches rather than one, and more if the reset takes longer than a request. On sockets, TCP has this
effect by itself, and simulator/transport.py imitates it.

Differs: pipelined requests that need not wait, such as writes with acks=1, are all handled in one
turn, before a reset can arrive. After a hang, a broker therefore appends all the batches that timed
out on one connection, where Apache Kafka on a fast network appends two.

Sources: `Selector.close`, `Processor.processCompletedSends`.
"""

from __future__ import annotations

from collections.abc import Callable

from minikafka.node import Closed, Message, Node, Request, Response, Unmuted
from minikafka.trace import NO_CAUSE, Trace


class Loop:
    """Runs the turns of a node. `leaving` holds outgoing messages with their "sent" events."""

    __slots__ = ("_failed", "leaving", "node", "trace")

    def __init__(
        self,
        node: Node,
        trace: Trace | None,
        failed: Callable[[Message, Exception], None] | None = None,
    ) -> None:
        """`failed` handles exceptions from `receive`. Without it, they reach the caller."""
        self.node = node
        self.trace = trace
        self._failed = node.on_bug = failed
        self.leaving: list[tuple[Message | Unmuted, int]] = []

    def turn(self, now: int, arrived: list[tuple[Message, int]]) -> int:
        """Deliver the messages, then poll the node. Returns the time of the next poll."""
        node = self.node
        outbox = node.outbox
        for message, cause in arrived:
            if type(message) is Request:
                channel = message.channel
                if channel.in_service:
                    channel.waiting.append((message, cause))
                    continue
                channel.in_service = True
            elif type(message) is Closed:
                waiting = message.channel.waiting
                if waiting and message.is_orderly:
                    waiting.append((message, cause))
                    continue
                waiting.clear()
            self._receive(now, message, cause)
            if outbox:
                self._collect(now)
        wake = node.poll(now)
        while outbox and self._collect(now):
            wake = node.poll(now)
        if wake is None:
            name = type(node).__name__
            raise TypeError(f"{name}.poll must return the time of its next call, or NEVER")
        return wake

    def _receive(self, now: int, message: Message, cause: int) -> None:
        if self.trace is not None:
            self.trace.cause = cause
        try:
            self.node.receive(now, message)
        except Exception as error:
            if self._failed is None:
                raise
            self._failed(message, error)

    def _collect(self, now: int) -> bool:
        """Move the outbox to `leaving`. Returns whether that admitted a waiting request."""
        outbox, trace = self.node.outbox, self.trace
        sent = NO_CAUSE
        admitted: list[tuple[Message, int]] = []  # served in this order
        served = 0
        while True:
            current_cause = NO_CAUSE if trace is None else trace.cause
            for message in outbox:
                if trace is not None and type(message) is not Unmuted:
                    trace.cause = current_cause
                    if type(message) is Response and message.cause is not None:
                        trace.cause = message.cause
                    kind = "closed" if type(message) is Closed else "sent"
                    sent = trace.add(self.node.name, kind, message)
                self.leaving.append((message, sent))
                if type(message) is Closed or type(message) is Request:
                    continue
                channel = message.channel
                channel.muted = message.muted
                if channel.muted:
                    continue
                if channel.waiting:
                    admitted.append(channel.waiting.pop(0))
                else:
                    channel.in_service = False
            outbox.clear()
            if served == len(admitted):
                return served > 0
            request, cause = admitted[served]
            served += 1
            self._receive(now, request, cause)
