"""How the methods of `Admin` hand requests to the state machine, and wait for the results."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from minikafka.engine.admin.machine import AdminNode, Place
from minikafka.engine.client.config import AdminConfig
from minikafka.engine.client.facade import Facade
from minikafka.node import MS
from minikafka.wire.schema import Message, RequestFor


class Calls(Facade):
    """The base of `Admin`, which sets these two attributes."""

    config: AdminConfig
    _node: AdminNode

    @property
    def _broker_timeout_ms(self) -> int:
        return self._node.broker_timeout_ms

    def _deadline(self, now: int) -> int:
        return now + self.config.default_api_timeout_ms * MS

    async def _call[R: Message, T](
        self,
        broker: Place,
        body: RequestFor[R],
        read: Callable[[R], T],
        topics: Iterable[str] = (),
        at_most: int | None = None,
    ) -> T:
        return (await self._call_all([(broker, body, read, topics)], at_most))[0]

    async def _call_all[R: Message, T](
        self,
        requests: Iterable[tuple[Place, RequestFor[R], Callable[[R], T], Iterable[str]]],
        at_most: int | None = None,
    ) -> list[T]:
        """Run several calls concurrently. Raises the first error after all have finished."""
        with self._entered() as now:
            deadline = self._deadline(now)
            calls = [
                self._node.add(broker, body, read, deadline, at_most, topics)
                for broker, body, read, topics in requests
            ]
        await self._wait(lambda: all(call.done for call in calls), None)
        return [call.result() for call in calls]
