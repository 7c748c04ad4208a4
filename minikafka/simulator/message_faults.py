"""The faults of a single message, which the id of its "sent" event names."""

from __future__ import annotations

from heapq import heapify
from typing import Any

from minikafka.engine.client.arguments import milliseconds
from minikafka.node import MS, Request, Response
from minikafka.numeric import plain
from minikafka.simulator.recording import recorded
from minikafka.simulator.transport import Path, Transport


class MessageFaults(Transport):
    """The part of `Simulator` that loses, delays or repeats a message in flight."""

    @recorded
    def lose(self, sent: int) -> bool:
        """Drop an in-flight message, identified by the id of its "sent" event.

        Its connection breaks, as on a link with `loss`, so the messages behind it are lost too.
        Returns False if it is not in flight.
        """
        found = self._find_in_flight(sent)
        if found is None:
            return False
        message, path, entry = found
        arrive = entry[2]

        def is_behind(action: object, parcel: object, cause: int) -> bool:
            return cause >= sent and action == arrive and path.carries(parcel, message.channel)

        self._heap[:] = [each for each in self._heap if not is_behind(*each[2:])]
        heapify(self._heap)
        source = path.client if type(message) is Request else path.server
        self._lose(source, message.channel, message, plain(sent))
        return True

    @recorded
    def delay(self, sent: int, ms: float) -> bool:
        """Delay a message in flight by `ms` milliseconds. Later messages do not overtake it.

        Returns False if it is not in flight.
        """
        found = self._find_in_flight(sent)
        if found is None:
            return False
        message, path, entry = found
        first, arrive = entry[0], entry[2]
        late = first + int(milliseconds(ms, "ms") * MS)
        direction = path.to_server if type(message) is Request else path.to_client
        direction.hold(late)
        for place, (at, number, action, parcel, cause) in enumerate(self._heap):
            if action == arrive and first <= at < late and path.carries(parcel, message.channel):
                self._heap[place] = late, number, action, parcel, cause
        heapify(self._heap)
        return True

    @recorded
    def repeat(self, sent: int) -> bool:
        """Deliver a request a second time, as if a proxy had sent it again.

        The copy uses its own connection, which closes when the copy arrives, so its response is
        dropped. Returns False if the message is not in flight, or is a response.
        """
        found = self._find_in_flight(sent)
        if found is None or self.trace is None:
            return False
        message, path, (at, *_) = found
        if not isinstance(message, Request):
            return False
        self.send_copy(message, path.server, at, plain(sent))
        return True

    def _find_in_flight(self, sent: int) -> tuple[Request | Response, Path, Any] | None:
        """The message for a "sent" event, the path that it takes, and its entry in the heap."""
        if self.trace is None or not 0 <= sent < len(self.trace):
            return None
        message = self.trace.events[sent].what
        path = message.channel.link if isinstance(message, (Request, Response)) else None
        if not isinstance(path, Path):
            return None
        arrive = (path.server if type(message) is Request else path.client).deliver
        for entry in self._heap:
            if entry[4] == sent and entry[2] == arrive:
                return message, path, entry
        return None
