"""What all shards of a coordinator share: the broker's configs, rules, timers and metadata."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from random import Random
from typing import Any, Protocol

from minikafka.engine.metadata.image import MetadataImage
from minikafka.engine.timers import Timers
from minikafka.ruleset import RuleSet
from minikafka.wire.errors import KafkaError

type Reply[T] = Callable[[int, T | KafkaError], None]
"""Called once, with `now` and a result or a KafkaError."""


class Emit(Protocol):
    """`Node.emit`."""

    def __call__(self, kind: str, **fields: Any) -> None: ...


def attempt[S, T](operation: Callable[[S], T], shard: S) -> T | KafkaError:
    """The result of an operation, or its KafkaError."""
    try:
        return operation(shard)
    except KafkaError as error:
        return error


class CoordinatorContext[C]:
    """The base class of `Coordinator`. It knows nothing about shards."""

    def __init__(
        self,
        config: C,
        rules: RuleSet,
        timers: Timers,
        random: Random,
        emit: Emit,
        image: MetadataImage,
    ) -> None:
        self.config = config
        self.rules = rules
        self.timers = timers
        self.random = random
        self.emit = emit
        self.image = image
        self.clock_lead_us: Callable[[], int] = lambda: 0  # see runtime/clock.py
        self.is_observed: Callable[[str], bool] = lambda kind: True  # see `Broker.is_observed`
        self.add_report: Emit | None = None  # `Node.add_report`, if the broker has a trace
        self._tasks: deque[Iterator[None]] = deque()  # see `run_in_slices`

    def run_in_slices(self, task: Iterator[None], now: int) -> None:
        """Run a long task. Tasks run round-robin, one slice per broker turn."""
        self._tasks.append(task)
        if len(self._tasks) == 1:
            self._run_slice(now)

    def _run_slice(self, now: int) -> None:
        task = self._tasks.popleft()
        with suppress(StopIteration):
            next(task)
            self._tasks.append(task)
        if self._tasks:
            self.timers.at(now + 1, self._run_slice)
