"""Repeats the recorded calls of a program (simulator/replay/recording.py) on a new simulator.

The program's own code does not run again, so a fork changes none of its variables. Only the
functions in a client's configuration, such as serializers, are called. After a fault, a blocking
call takes as long as necessary, and the later calls wait for it.

A process is different: its function runs again, so it does react to the fault.

Not done: a playback does not repeat the program's decisions. It makes the same calls regardless of
their results, and continues after a call that fails. A story (stories.py) can react to a fault.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from types import MethodType
from typing import Any

from minikafka.engine.client.facade import Facade
from minikafka.node import MS
from minikafka.ruleset import RuleError
from minikafka.simulator.replay.recording import CREATE_SEVERAL, Call, Callback
from minikafka.simulator.simulator import Simulator


class Playback:
    """Replays the calls recorded on `original` and its objects against `sim` and its objects."""

    def __init__(self, original: Simulator, sim: Simulator) -> None:
        self._sim = sim
        sim._warns_of_nesting = sim._warns_of_loops = False
        self._new: dict[int, Any] = {id(original): sim, id(original.network): sim.network}
        self._counts: dict[Callback, int] = {}

    def repeat(self, calls: Sequence[Call]) -> None:
        for call in calls:
            try:
                self._repeat(call)
            except Exception as error:  # this call may fail, or its object may not exist
                if isinstance(error, RuleError):
                    raise

    def _repeat(self, call: Call) -> None:
        name, (target, *arguments) = call.function.__name__, call.arguments
        if name == "run_until":
            self._wait(call)
            return
        if name == "__init__":
            self._new[id(target)] = object.__new__(target._plain_class)
        keywords = {key: self._translate(value) for key, value in call.keywords.items()}
        if name == "_wait_for":  # its condition is `future.done`
            arguments[0] = self._new[id(arguments[0].__self__)].done
        result = call.function(self._new[id(target)], *map(self._translate, arguments), **keywords)
        created = result if name in CREATE_SEVERAL else [result]
        self._new.update(zip(map(id, call.created), created, strict=False))
        for old in call.created or [target]:
            if isinstance(old, Facade):  # the program may call `client.host.kill()`
                self._new[id(old.host)] = self._new[id(old)].host

    def _translate(self, argument: Any) -> Any:
        if isinstance(argument, MethodType) and isinstance(argument.__self__, Callback):
            return partial(self._call_back, argument.__self__)
        return self._new.get(id(argument), argument)

    def _call_back(self, callback: Callback, *_: object) -> int:
        self._counts[callback] = count = self._counts.get(callback, 0) + 1
        self.repeat(callback.calls.get(count, ()))
        return count

    def _wait(self, call: Call) -> None:
        """The condition of `run_until` is the program's code, so wait as long as it did."""
        sim, end = self._sim, self._sim.now + call.took_us
        condition = call.arguments[1]

        def done() -> bool:
            callback: Callback = condition.__self__
            return self._call_back(callback) >= callback.count and sim.now >= end

        sim.run_until(done if condition else None, ms_of(call.took_us))


def ms_of(us: int) -> float:
    """A time in ms that the simulator rounds down to exactly `us`."""
    return (us + 0.5) / MS
