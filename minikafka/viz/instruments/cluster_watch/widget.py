"""A real cluster as a live widget, with the picture of `minikafka watch`.

    watch = ClusterWatch("127.0.0.1:9092")
    watch.alarms["UnderReplicatedPartitions"]

A thread sends each new moment to the browser, also while a cell runs. It ends when the widget is
closed, which happens when its cell runs again.

It lists at most 40 members of a group. Its counts include the partitions of internal topics.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Any

import traitlets

from minikafka.engine.watch.watcher import ROWS, Watcher
from minikafka.node import WorldStopped
from minikafka.viz.notebook.base import Instrument
from minikafka.viz.render.javascript import run
from minikafka.viz.render.static import still_svg

PAUSE_S = 0.1
FIRST_VIEW_S = 4.0
"""How long a new widget waits for a complete picture, which a saved notebook then keeps."""


class ClusterWatch(Instrument, files="cluster_watch"):
    """A live dashboard of a real cluster.

        watch = ClusterWatch("127.0.0.1:9092", filter="orders")
        watch  # as a cell's last line: it updates itself
        watch.close()  # in a later cell

    It shows the partitions and consumer groups whose names contain `filter`. `configs` are the
    configs common to all clients, such as `security_protocol`.
    """

    view = traitlets.Dict().tag(sync=True)
    query = traitlets.Dict().tag(sync=True)
    invitation = "Run this cell and the cells above it to watch a cluster"
    _watcher: Watcher | None = None

    _reads_runs = False  # it is a real client, which may be waiting for that simulator

    def __init__(
        self,
        bootstrap_servers: str | Mapping[str, Any],
        *,
        filter: str = "",
        caption: str = "",
        **configs: Any,
    ) -> None:
        self._new_watcher = partial(Watcher, bootstrap_servers, **configs)
        self._watcher = watcher = self._new_watcher()
        self._servers = ",".join(watcher.config.bootstrap_servers)
        query: dict[str, Any] = {"at_ms": None, "text": filter, "rows": ROWS}
        deadline = time.monotonic() + FIRST_VIEW_S
        try:
            while None in watcher.view()["alarms"].values() and time.monotonic() < deadline:
                time.sleep(PAUSE_S)
        except BaseException:
            watcher.close()  # or it would keep trying a wrong password
            raise
        super().__init__(
            view=watcher.view(**query),
            query=query,
            title="A real cluster",
            settings=f"`{self._servers}`",
            caption=caption,
        )
        self._start(watcher)

    def __repr__(self) -> str:
        return f"ClusterWatch({self._servers!r})"

    @property
    def alarms(self) -> dict[str, int | None]:
        """The value of each alarm at the displayed time, by name. None means unknown."""
        return dict(self.view["alarms"])

    def open(self) -> None:
        super().open()
        if self._watcher is None:
            self._watcher = self._new_watcher()
            self._start(self._watcher)

    def close(self) -> None:
        """Stop watching the cluster until the widget is displayed again."""
        watcher, self._watcher = self._watcher, None
        if watcher is not None:
            watcher.close()
        super().close()

    def _start(self, watcher: Watcher) -> None:
        def follow() -> None:
            with suppress(WorldStopped):
                while True:
                    self.view = watcher.view(**self.query)  # sent only if it has changed
                    time.sleep(PAUSE_S)

        threading.Thread(target=follow, name=repr(self), daemon=True).start()

    def svg(self, width: int = 720) -> str:
        return still_svg("cluster_watch", width=width, view=self.view)

    def text(self) -> str:
        return str(run("cluster_watch", "describeWatch", view=self.view))
