"""Records a program's calls to a simulator, so that the theatre can replay them with a fault.

      shop = sim.producer()                      Call(producer, sim)       ─► shop
      sim.arrivals(0.1, lambda: shop.send(…))    Call(arrivals, sim, 0.1, Callback)
                                                     first time:  Call(send, shop, …)
                                                     second time: Call(send, shop, …)
      sim.run(20)                                Call(run, sim, 20)

A recording holds the calls to the simulator, its machines and its clients, but not the calls that
these make to each other. playback.py replays them. A simulator without a trace records nothing,
and its clients are the plain classes.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterator
from functools import cache, partial, wraps
from types import FunctionType, GeneratorType
from typing import Any, cast

from minikafka.simulator.listening.lock import exclusively

MOST_CALLS = 20_000
"""A longer recording is discarded, which limits its cost in time and memory."""
MOST_BYTES = 32 << 20
"""The same limit for the keys, values and other strings that a recording keeps alive."""

_TAKE_CALLBACKS = {"call_later", "arrivals", "run_until", "subscribe", "commit_async"}
_CREATE = {"broker", "cluster", "producer", "consumer", "admin", "process", "arrivals"}
_CREATE |= {"add_broker", "server", "send", "__iter__", "_start_cluster"}
_SPECIAL = ("__init__", "__iter__", "__exit__", "_wait_for")  # `future.result` calls the last


class Call:
    """One call. `created` holds the machines, clients or futures that it returned."""

    __slots__ = ("arguments", "created", "function", "keywords", "took_us")

    def __init__(
        self, function: Callable[..., Any], arguments: tuple[Any, ...], keywords: dict[str, Any]
    ) -> None:
        self.function, self.arguments, self.keywords = function, arguments, keywords
        self.created: tuple[Any, ...] = ()
        self.took_us = 0


class Callback:
    """An application callback. `calls[n]` lists the calls that it made on its nth invocation."""

    def __init__(self, recording: Recording, function: Callable[..., Any]) -> None:
        self._recording, self._function = recording, function
        self.calls: dict[int, list[Call]] = {}
        self.count = 0

    def run(self, *arguments: object) -> Any:
        recording = self._recording
        if recording.problem:
            return self._function(*arguments)
        calls: list[Call] = []
        outer, recording.current = recording.current, calls
        self.count = number = self.count + 1
        try:
            return self._function(*arguments)
        finally:
            recording.resume(outer)
            if calls:
                self.calls[number] = calls


class Recording:
    """The calls to one simulator, which was created with `options`."""

    def __init__(self, clock: Callable[[], int], options: dict[str, Any]) -> None:
        self._clock, self.options = clock, options
        self.calls: list[Call] = []
        self.current: list[Call] | None = self.calls
        """The list for the next call. None while minikafka's own code runs, and after `stop`."""
        self.problem = ""
        """Why the recording stopped."""
        self.is_listening = False
        """Whether a listener runs the events, so that each call has to wait for its turn."""
        self._count = self._bytes = 0
        self._clients: list[Any] = []

    def stop(self, problem: str) -> None:
        self.problem, self.calls, self.current = problem, [], None
        while self._clients:  # restore the clients to full speed
            client = self._clients.pop()
            client.__class__ = client._plain_class

    def resume(self, calls: list[Call] | None) -> None:
        self.current = None if self.problem else calls

    def call(self, function: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Any:
        """Call a function, and record the call if the caller is the program."""
        calls, name = self.current, function.__name__
        if calls is None:
            return function(*arguments, **keywords)
        if name in _TAKE_CALLBACKS:
            arguments = tuple(map(self._watched, arguments))
            keywords = {key: self._watched(value) for key, value in keywords.items()}
        if name == "__exit__":  # without the exception, which would keep its frames alive
            call = Call(function, arguments[:2], {})
        else:
            call = Call(function, self._copy(arguments), self._copy(keywords))
        if len(arguments) == 2 and isinstance(arguments[1], GeneratorType | map | filter):
            call.arguments = arguments[0], []  # such as create_topics(… for name in names)
            arguments = arguments[0], _collecting(arguments[1], call.arguments[1])
        calls.append(call)
        self._count += 1
        if self._count > MOST_CALLS:
            self.stop(f"its program made more than {MOST_CALLS:,} calls")
        elif self._bytes > MOST_BYTES:
            self.stop(f"its program sent more than {MOST_BYTES >> 20} MiB")
        self.current, began = None, self._clock()
        try:
            result = function(*arguments, **keywords)
        finally:
            call.took_us = self._clock() - began
            self.resume(calls)
        if name in _CREATE:
            call.created = tuple(result) if name.endswith("cluster") else (result,)
        if name == "arrivals":  # it returns a function that stops them
            return partial(self.call, operator.call, result)
        return self._items(result) if name == "__iter__" else result

    def _copy(self, value: Any, depth: int = 5) -> Any:
        """Copy built-in containers, which the program may change later, and count the bytes."""
        kind = type(value)
        if kind in (bytes, str, bytearray):
            self._bytes += len(value)
            return value[:]
        if depth and kind is dict:
            return {key: self._copy(each, depth - 1) for key, each in value.items()}
        if depth and kind in (tuple, list):
            return kind([self._copy(each, depth - 1) for each in value])
        return value.copy() if kind is set else value

    def _watched(self, argument: Any) -> Any:
        return Callback(self, argument).run if callable(argument) else argument

    def _items(self, iterator: Iterator[Any]) -> Iterator[Any]:
        while (item := self.call(next, iterator, None)) is not None:
            yield item

    def new_client(self, kind: type) -> Any:
        """An uninitialised client of this class, whose public methods are recorded."""
        if self.problem or not kind.__module__.startswith("minikafka."):
            return object.__new__(kind)
        if "_recording" in vars(kind):  # from type(client)(…)
            kind = kind.__bases__[0]
        client: Any = object.__new__(_recorded_class(kind))
        client._recording, client._plain_class = self, kind
        self._clients.append(client)
        return client


def recorded[F: Callable[..., Any]](method: F) -> F:
    """Record calls to this method in its object's `recording`, or keep them from a listener."""

    @wraps(method)
    def record(self: Any, /, *arguments: Any, **keywords: Any) -> Any:
        recording = self._recording
        if recording is not None and recording.current is not None:
            return recording.call(method, self, *arguments, **keywords)
        if recording is not None and recording.is_listening:
            return exclusively(method, self, *arguments, **keywords)
        return method(self, *arguments, **keywords)

    return cast(F, record)


def _collecting(iterator: Iterator[Any], items: list[Any]) -> Iterator[Any]:
    for item in iterator:
        items.append(item)
        yield item


def _inherited(kind: type, name: str) -> Callable[..., Any]:
    """Look up a method for each call, because a test may patch it in the plain class."""

    @wraps(getattr(kind, name), updated=())
    def method(self: Any, /, *arguments: Any, **keywords: Any) -> Any:
        found = getattr(kind, name)
        if type(found) is FunctionType:
            return found(self, *arguments, **keywords)
        return found(*arguments, **keywords)  # a mock, which Python does not bind

    method.__name__ = name
    return method


@cache
def _recorded_class(kind: type) -> type:
    names = [name for name in dir(kind) if not name.startswith("_")]
    members = {name: getattr(kind, name, None) for name in (*names, *_SPECIAL)}
    methods = {
        name: recorded(_inherited(kind, name)) for name in members if callable(members[name])
    }
    about = {"__doc__": kind.__doc__, "__module__": kind.__module__, "_recording": None}
    return type(kind.__name__, (kind,), {**methods, **about})
