"""Records a program's calls to a simulator, so that the theatre can replay them with a fault.

`Theatre(sim)` gets a finished run, and not a function that it could call again. To show that run
with another fault, it repeats the program's calls on a new simulator (playback.py):

      shop = sim.producer()                      Call(producer, sim)       ─► shop
      sim.arrivals(0.1, lambda: shop.send(…))    Call(arrivals, sim, 0.1, Callback)
                                                     first time:  Call(send, shop, …)
                                                     second time: Call(send, shop, …)
      sim.run(20)                                Call(run, sim, 20)

Only the program's own calls belong in a recording. `sim.run` calls `run_until`, but a playback of
`run` does that again by itself. One field, `Recording.current`, knows whose code is running:

      the program                  `Recording.calls`, where its next call is appended
        └─ a call to minikafka     None, so nothing is recorded
             └─ a callback         a new list, which the `Callback` keeps

The simulator and its machines mark their methods with `@recorded`. A client gets a subclass that
does so, because `@recorded` in its own class would slow down every `send` on real sockets. A
simulator without a trace records nothing, and its clients are the plain classes.
"""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache, partial, wraps
from types import FunctionType, GeneratorType
from typing import Any, cast

from minikafka.simulator.listening.lock import exclusively

MOST_CALLS = 20_000
"""A longer recording is discarded, which limits its cost in time and memory."""
MOST_BYTES = 32 << 20
"""The same limit for the keys, values and other strings that a recording keeps alive."""

TAKE_CALLBACKS = {"call_later", "arrivals", "run_until", "subscribe", "commit_async"}
"""The methods that get a function of the program's, which may make calls of its own."""
CREATE_ONE = {
    *("broker", "add_broker", "server", "producer", "consumer", "admin", "process"),
    *("arrivals", "send", "__iter__"),
}
CREATE_SEVERAL = {"cluster", "_start_cluster"}
"""With `CREATE_ONE`, the methods whose results can appear in later calls."""
SPECIAL = "__init__", "__iter__", "__exit__", "_wait_for"
"""The methods of a client that are recorded besides its public ones. A future calls the last."""


@dataclass(slots=True, eq=False)
class Call:
    """One call. The first of its `arguments` is the object whose method was called."""

    function: Callable[..., Any]
    arguments: tuple[Any, ...]
    keywords: dict[str, Any]
    created: tuple[Any, ...] = ()
    """The machines, clients or futures that it returned. A playback maps them to its own."""
    took_us: int = 0
    """In virtual time. A playback cannot evaluate a condition, so it waits this long instead."""


class Callback:
    """Wraps one of the program's functions, to record the calls that it makes."""

    def __init__(self, recording: Recording, function: Callable[..., Any]) -> None:
        self._recording = recording
        self._function = function
        self.count = 0  # how often it has been invoked
        self.calls: dict[int, list[Call]] = {}  # of each invocation that made any, by its number

    def run(self, *arguments: object) -> Any:
        recording = self._recording
        if recording.problem:
            return self._function(*arguments)
        self.count += 1
        number = self.count  # a function that blocks may be invoked again before it returns
        calls: list[Call] = []
        outer = recording.current
        recording.current = calls
        try:
            return self._function(*arguments)
        finally:
            recording.resume(outer)
            if calls:
                self.calls[number] = calls


class Recording:
    """The calls to one simulator. `clock` returns its time."""

    def __init__(self, clock: Callable[[], int], options: dict[str, Any]) -> None:
        self._clock = clock
        self.options = options  # the simulator's arguments, with which a playback creates its own
        self.calls: list[Call] = []
        self.current: list[Call] | None = self.calls
        """The list for the next call. None while minikafka's own code runs, and after `stop`."""
        self.problem = ""
        """Why the recording has stopped, and so why the run cannot be replayed."""
        self.is_listening = False
        """Whether a listener's thread runs the events. `@recorded` then takes its lock instead."""
        self._clients: list[Any] = []  # those whose class records, until `stop` restores it
        self._call_count = 0  # including the calls of callbacks, for MOST_CALLS
        self._size_bytes = 0  # for MOST_BYTES

    def new_client(self, kind: type) -> Any:
        """An uninitialised client of this class, whose public methods are recorded."""
        if self.problem or not kind.__module__.startswith("minikafka."):
            return object.__new__(kind)
        if "_recording" in vars(kind):  # it is a recorded class already, as in `type(client)(…)`
            kind = kind.__bases__[0]
        client: Any = object.__new__(_recorded_class(kind))
        client._recording = self
        client._plain_class = kind
        self._clients.append(client)
        return client

    def stop(self, problem: str) -> None:
        """Discard the recording, and let the clients run at full speed again."""
        self.problem = problem
        self.calls = []
        self.current = None
        while self._clients:
            client = self._clients.pop()
            client.__class__ = client._plain_class

    def resume(self, calls: list[Call] | None) -> None:
        """Restore `current` after a call or a callback, unless that has stopped the recording."""
        self.current = None if self.problem else calls

    def call(self, function: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Any:
        """Call a function, and record the call if the caller is the program."""
        calls = self.current
        if calls is None:
            return function(*arguments, **keywords)
        name = function.__name__
        if name in TAKE_CALLBACKS:
            arguments = tuple(map(self._as_callback, arguments))
            keywords = {key: self._as_callback(value) for key, value in keywords.items()}
        if name == "__exit__":  # without the exception, which would keep its frames alive
            call = Call(function, arguments[:2], {})
        else:
            call = Call(function, self._copy(arguments), self._copy(keywords))
        if len(arguments) == 2 and isinstance(arguments[1], GeneratorType | map | filter):
            # As in `create_topics(… for name in names)`. It can be read only once.
            items: list[Any] = []
            call.arguments = arguments[0], items
            arguments = arguments[0], _collecting(arguments[1], items)
        calls.append(call)
        self._check_limits()

        began = self._clock()
        self.current = None
        try:
            result = function(*arguments, **keywords)
        finally:
            call.took_us = self._clock() - began
            self.resume(calls)
        return self._note_result(call, name, result)

    def _check_limits(self) -> None:
        self._call_count += 1
        if self._call_count > MOST_CALLS:
            self.stop(f"its program made more than {MOST_CALLS:,} calls")
        elif self._size_bytes > MOST_BYTES:
            self.stop(f"its program sent more than {MOST_BYTES >> 20} MiB")

    def _note_result(self, call: Call, name: str, result: Any) -> Any:
        """Returns what the program gets. If it can call that, those calls are recorded too."""
        if name in CREATE_ONE:
            call.created = (result,)
        elif name in CREATE_SEVERAL:
            call.created = tuple(result)
        if name == "arrivals":  # the result is a function that stops them
            return partial(self.call, operator.call, result)
        if name == "__iter__":
            return self._iterate(result)
        return result

    def _iterate(self, iterator: Iterator[Any]) -> Iterator[Any]:
        while (item := self.call(next, iterator, None)) is not None:
            yield item

    def _as_callback(self, argument: Any) -> Any:
        return Callback(self, argument).run if callable(argument) else argument

    def _copy(self, value: Any, depth: int = 5) -> Any:
        """Copy built-in containers, which the program may change later, and count the bytes."""
        kind = type(value)
        if kind in (bytes, str, bytearray):
            self._size_bytes += len(value)
            return value[:]
        if depth and kind is dict:
            return {key: self._copy(each, depth - 1) for key, each in value.items()}
        if depth and kind in (tuple, list):
            return kind([self._copy(each, depth - 1) for each in value])
        return value.copy() if kind is set else value


def recorded[F: Callable[..., Any]](method: F) -> F:
    """Record the calls of a method, or of a function whose first argument has a `_recording`.

    These are the calls that change a simulation, so they must also wait for a listener's lock.
    """

    @wraps(method)
    def record(self: Any, /, *arguments: Any, **keywords: Any) -> Any:
        recording = self._recording
        if recording is not None and recording.current is not None:
            return recording.call(method, self, *arguments, **keywords)
        if recording is not None and recording.is_listening:
            return exclusively(method, self, *arguments, **keywords)
        return method(self, *arguments, **keywords)

    return cast(F, record)


@cache
def _recorded_class(kind: type) -> type:
    """A subclass that looks like a client's class, but has `@recorded` on its methods."""
    members = {"__doc__": kind.__doc__, "__module__": kind.__module__, "_recording": None}
    for name in dir(kind):
        if (name in SPECIAL or not name.startswith("_")) and callable(getattr(kind, name, None)):
            members[name] = recorded(_inherited(kind, name))
    return type(kind.__name__, (kind,), members)


def _inherited(kind: type, name: str) -> Any:
    """Look up a method for each call, because a test may patch it in the plain class."""

    @wraps(getattr(kind, name), updated=())
    def method(self: Any, /, *arguments: Any, **keywords: Any) -> Any:
        found = getattr(kind, name)
        if type(found) is FunctionType:
            return found(self, *arguments, **keywords)
        return found(*arguments, **keywords)  # a mock, which Python does not bind

    method.__name__ = name
    return method


def _collecting(iterator: Iterator[Any], items: list[Any]) -> Iterator[Any]:
    for item in iterator:
        items.append(item)
        yield item
