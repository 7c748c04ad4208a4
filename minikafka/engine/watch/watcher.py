"""The client that watches a cluster, and remembers the last minutes.

    with Watcher("127.0.0.1:9092") as watcher:
        watcher.view()["alarms"]["UnderReplicatedPartitions"]

Like the other clients, it has its own thread on sockets, and also runs in a simulator.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Self

from minikafka.engine.client.config import TOOL_TIMEOUTS, ClientConfig
from minikafka.engine.client.facade import Facade, given_configs, warn
from minikafka.engine.client.waiting import waits
from minikafka.engine.watch.moments import History, Moment, moment_of, view_of
from minikafka.engine.watch.observer import Observer

if TYPE_CHECKING:
    from minikafka.node import World

ROWS = 8
MAX_ROWS = 512
CONFIGS = {"client.id": "minikafka-watch", **TOOL_TIMEOUTS}


class Watcher(Facade):
    """Watches from now on, until it is closed. `configs` are those of all clients."""

    def __init__(
        self,
        bootstrap_servers: str | Sequence[str] | Mapping[str, Any],
        *,
        world: World | None = None,
        **configs: object,
    ) -> None:
        history = self.history = History()
        config = self.config = ClientConfig.of(CONFIGS | given_configs(bootstrap_servers, configs))
        node: Observer = Observer(config, lambda now: history.add(moment_of(node, now)))
        node.warn = partial(warn, node.name)
        self._node = node
        super().__init__(node, world)
        node.trouble.warn = None  # the picture shows which brokers do not answer

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @waits
    async def view(self, at_ms: int | None = None, text: str = "", rows: int = ROWS) -> Moment:
        """The cluster now, or at an earlier time. `select` explains `text` and `rows`.

        Raises AuthenticationError if the cluster has never let this client in.
        """
        await self._wait(lambda: bool(self.history.moments), None)
        with self._quietly():
            if self._trouble.refusal is not None and not self._node.addresses:
                raise self._trouble.refusal
            moments = list(self.history.moments)
        return view_of(moments, at_ms, text, max(1, min(rows, MAX_ROWS)))
