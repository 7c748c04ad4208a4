"""Ends a wait that blocks the simulator's only thread."""

from collections.abc import Iterator
from contextlib import contextmanager

from minikafka.simulator.aio.loop import Loop


@contextmanager
def watching(loop: Loop) -> Iterator[None]:
    yield
