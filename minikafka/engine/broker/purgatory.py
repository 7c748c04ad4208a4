"""Holds waiting requests. For example, a fetch waits until it has enough bytes or times out.

      park(fetch, keys = t-0, t-1)         watched:   t-0 ─► {fetch A, fetch B}
                                                      t-1 ─► {fetch A}
      wake(A, t-1) asks A: enough now?     timers:    (12 ms, A) (500 ms, B)
      its timer    tells A: respond with what is available
      forget(ch)   the client has gone: A is dropped without a response

The textbook way to wait for data is a thread per client, or a future that the writer completes.
Both hide *when* the response is built. Here, an append only marks its partition, and at the end of
the turn the broker wakes each marked partition once. Fifty appends in one turn thus cost one check
of each waiting fetch, and the response holds the records of all fifty. See Kafka's
DelayedOperationPurgatory.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from functools import partial
from typing import Any, NamedTuple, Protocol

from minikafka.engine.timers import Timer, Timers
from minikafka.node import Channel, Request


class Delayed(Protocol):
    """A request that waits (Kafka's DelayedOperation). It sends its own response."""

    request: Request
    channel: Channel
    deadline: int

    def try_complete(self, now: int, keys: list[Any]) -> bool:
        """Respond if the change to `keys` makes that possible. Returns whether it responded."""
        ...

    def expire(self, now: int) -> None:
        """The deadline has passed: respond with what is available."""
        ...

    def leave(self, now: int) -> None:
        """The client has disconnected: end without a response."""
        ...


class _Parked(NamedTuple):
    operation: Delayed
    keys: dict[Hashable, None]
    timer: Timer


class Purgatory:
    """All waiting requests, indexed by the keys that they watch and by channel.

    A channel has at most one: its next request is not served until this one completes.
    """

    def __init__(
        self, timers: Timers, on_bug: Callable[[Request, Exception], None] | None = None
    ) -> None:
        """`on_bug` gets an operation's unexpected exception, so that only its request fails."""
        self._timers = timers
        self._on_bug = on_bug
        self._watched: dict[Hashable, dict[Delayed, None]] = {}  # dicts as ordered sets
        self.parked: dict[Channel, _Parked] = {}

    def __len__(self) -> int:
        return len(self.parked)

    def park(self, operation: Delayed, keys: Iterable[Hashable]) -> None:
        """Park `operation` until its deadline, or until a change to one of `keys` completes it."""
        watched = dict.fromkeys(keys)
        assert operation.channel not in self.parked, f"{operation.channel} is already waiting"
        timer = self._timers.at(operation.deadline, partial(self._expire, operation))
        self.parked[operation.channel] = _Parked(operation, watched, timer)
        for key in watched:
            self._watched.setdefault(key, {})[operation] = None

    def watch(self, operation: Delayed, key: Hashable) -> None:
        """Add a key to an operation, unless it has ended."""
        parked = self.parked.get(operation.channel)
        if parked is not None and parked.operation is operation:
            parked.keys[key] = None
            self._watched.setdefault(key, {})[operation] = None

    def watching(self, keys: Iterable[Hashable]) -> dict[Delayed, list[Hashable]]:
        """The operations that watch any of these keys, each with its matching keys."""
        found: dict[Delayed, list[Hashable]] = {}
        for key in keys:
            for operation in self._watched.get(key, ()):
                found.setdefault(operation, []).append(key)
        return found

    def wake(self, operation: Delayed, keys: list[Hashable], now: int) -> None:
        """Try to complete an operation whose watched keys have changed."""
        try:
            if not operation.try_complete(now, keys):
                return
        except Exception as error:
            self._fail(operation, error)
        self._remove(operation)

    def forget(self, channel: Channel, now: int) -> None:
        """Drop a closed channel's operation."""
        if channel in self.parked:
            operation = self.parked[channel].operation
            operation.leave(now)
            self._remove(operation)

    def _expire(self, operation: Delayed, now: int) -> None:
        try:
            operation.expire(now)
        except Exception as error:
            self._fail(operation, error)
        self._remove(operation)

    def _fail(self, operation: Delayed, error: Exception) -> None:
        if self._on_bug is None:
            raise error
        self._on_bug(operation.request, error)

    def _remove(self, operation: Delayed) -> None:
        _, keys, timer = self.parked.pop(operation.channel)
        self._timers.cancel(timer)
        for key in keys:
            watchers = self._watched[key]
            del watchers[operation]
            if not watchers:
                del self._watched[key]
