"""A worker is a program (program.py) that runs its share of the tasks of all connectors.

    worker = Worker({"lines": {"connector.class": "FileStreamSource", "file": "a", "topic": "t"}})
    sim.process(worker)                       # or mk.run(worker, "127.0.0.1:9092")
    sim.run(5_000)
    worker.connectors.status("lines")

**Sharing.** The workers form an ordinary consumer group on the offset topic, but fetch nothing
through it. Each partition is a *slot*, and each task belongs to the slot that its name hashes to.
When a worker dies, the group assigns its slots to the others.

**Leases.** A worker that was paused or cut off may have lost its slots without knowing it. It
therefore commits to the group regularly, which only a member can do. Each commit is a lease for
nine tenths of a session timeout. When it ends, the tasks drop their unsent records and close their
connections, so that no old record follows the newer ones of a successor. That includes the records
in TCP's buffers, and the database sink rolls back.

The broker does not enforce a lease. Old data can still follow newer data if a worker is frozen
while it sends a request, or is frozen and cut off at once, or if a proxy or the broker holds a
request back for over a tenth of `session.timeout.ms`.

**Switching.** A new config can move a partition or a table from one task to another, which runs on
another worker. That worker may not have read the config yet. So each task's owner writes to the
status topic when it has stopped the old task, and the new tasks start when all owners have done so.
A frozen owner delays them until its slots have gone to another worker.

Differs: Kafka's workers have their own group protocol, which balances the tasks exactly and moves
only some of them. Here all tasks restart in a rebalance. The two kinds of worker cannot be mixed.
Differs: a paused task is stopped, and starts again from its offsets.
Not done: exactly-once sources (KIP-618), header converters, config providers.
"""

from __future__ import annotations

from collections.abc import Awaitable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any
from zlib import crc32

from minikafka.connect.api import Connectors, checked
from minikafka.connect.connector import Connector
from minikafka.connect.originals import log
from minikafka.connect.plugins import Plugins
from minikafka.connect.settings import Setup, WorkerConfig, WorkerSettings
from minikafka.connect.store import Store
from minikafka.connect.tasks import Task
from minikafka.engine.config import ConfigError
from minikafka.engine.config_help import lists_configs
from minikafka.engine.program import App, Child, Program
from minikafka.version import __version__
from minikafka.wire.errors import ErrorCode, KafkaError

TURN_MS = 100
"""How often a worker compares its tasks with the config topic."""


@lists_configs(WorkerConfig)
class Worker:
    """A program that runs connectors, and shares their tasks with the other workers of its group.

        from pathlib import Path

        Path("a.txt").write_text("tea", encoding="utf-8")
        lines = {"connector.class": "FileStreamSource", "file": "a.txt", "topic": "lines"}
        worker = Worker({"lines": lines})
        sim = mk.Simulator(seed=7)
        sim.broker()
        sim.process(worker)  # on a real cluster: mk.run(worker, "127.0.0.1:9092")
        sim.run(10_000)
        worker.connectors.status("lines")["tasks"][0]["state"]  # 'RUNNING'

    Each process needs its own `Worker`. Raises ConfigError for a wrong setting.

    `connectors` has configs by name. The worker creates or updates them whenever it starts.
    `plugins` are further connector classes. `settings` are the configs below, and those of the
    clients with a prefix, such as `producer_linger_ms`.
    """

    __name__ = "worker"  # the default name of its process

    def __init__(
        self,
        connectors: Mapping[str, Mapping[str, object]] | None = None,
        *,
        plugins: Iterable[type[Connector] | str] = (),
        worker_id: str | None = None,
        **settings: object,
    ) -> None:
        self.plugins, self.settings = Plugins(plugins), WorkerSettings(settings)
        self.worker_id = worker_id
        """The worker's name in statuses. By default, that of its process."""
        self.is_standalone = False
        """Whether the worker deletes all other connectors of its group when it starts."""
        self._initial = {
            name: checked(name, settings) for name, settings in (connectors or {}).items()
        }
        for name, config in self._initial.items():
            try:
                Setup(config, self.plugins, self.settings).check()
            except ConfigError as error:
                raise ConfigError(f"connector {name}: {error}") from None
        self._connectors: Connectors | None = None

    @property
    def is_ready(self) -> bool:
        """Whether the worker has read the internal topics."""
        return self._connectors is not None

    @property
    def connectors(self) -> Connectors:
        """The calls of the REST API, as methods. Raises RuntimeError until the worker is ready."""
        if self._connectors is None:
            raise RuntimeError("the worker is not ready: start it, and let time pass")
        return self._connectors

    def soon(self, change: Awaitable[Any]) -> Child:
        """Let the worker's process await a call: `worker.soon(worker.connectors.delete("a"))`."""

        async def call(app: App) -> Any:
            try:
                return await change
            except Exception as error:
                log.warning("%s", error)
                raise

        return self.connectors.store.app.spawn(call)

    async def __call__(self, app: App, beside: Program[object] | None = None) -> None:
        """`beside` starts when the worker is ready. If it fails, so does the worker."""
        self._connectors = None
        if ignored := self.settings.ignored:
            log.warning("these worker settings have no effect: %s", ", ".join(ignored))
        app.configure(self.settings.security)
        store = Store(app, self.settings)
        connectors = Connectors(store, self.plugins, self.settings)
        await _retry(app, store.open)
        children = [app.spawn(store.follow)]
        await _retry(app, store.catch_up)
        for name in store.names() if self.is_standalone else ():
            if name not in self._initial:
                await _retry(app, partial(connectors.delete, name))
        for name, config in self._initial.items():
            await _retry(app, partial(connectors.put, name, config))
        self._connectors = connectors
        if beside is not None:
            children.append(app.spawn(beside))
            await app.sleep(1)  # a server that cannot listen must not replace a static member
        member = None
        try:
            while all(child.alive for child in children):
                member = member or Member(app, connectors, self.worker_id or app.name)
                await _retry(app, member.turn)
            for child in children:
                if child.error is not None:
                    raise child.error
        except BaseException as error:
            if member is not None and not isinstance(error, GeneratorExit):
                with suppress(KafkaError):
                    await member.leave()
            raise


async def _retry(app: App, step: Any) -> None:
    """Repeat a step while Kafka is unavailable."""
    while True:
        try:
            await step()
            return
        except KafkaError as error:
            if error.code is ErrorCode.FENCED_INSTANCE_ID:
                raise ConfigError("another worker has the same group.instance.id") from None
            if not error.retriable:
                raise
            log.warning("%s; trying again", error)
            await app.sleep(1_000)


class Member:
    """A worker's membership in its group, and the tasks of its slots."""

    def __init__(self, app: App, connectors: Connectors, worker_id: str) -> None:
        self._app, self._connectors, self._store = app, connectors, connectors.store
        self._config, self._worker_id = self._store.config, worker_id
        self._slots: list[int] = []
        self._tasks: dict[tuple[str, int], tuple[Task, Child, object]] = {}  # with their versions
        self._cancel_ms: dict[tuple[str, int], float] = {}  # for the tasks that are stopping
        self._reported: dict[str, tuple[object, Any, float]] = {}
        self._lease_ms = self._renewed_ms = -inf
        instance_id = self._config.group_instance_id
        self._group = app.consumer(
            group_id=self._config.group_id,
            group_instance_id=app.name if instance_id is None else instance_id or None,
            session_timeout_ms=self._config.session_timeout_ms,
            heartbeat_interval_ms=self._config.heartbeat_interval_ms,
            partition_assignment_strategy="roundrobin",
            enable_auto_commit=False,
        )
        self._group.subscribe(
            self._config.offset_storage_topic,
            on_assign=self._on_assign,
            on_revoke=self._on_revoke,
            on_lost=self._on_lost,
        )

    async def turn(self) -> None:
        await self._group.poll(TURN_MS)
        self._maybe_renew_lease()
        self._start_and_stop()
        if self._has_lease():
            for key, status in (self._statuses() | self._switches()).items():
                await self._report(key, status)

    async def leave(self) -> None:
        """Stop the tasks, so that they store their offsets."""
        keys = list(self._statuses()) if self._has_lease() else []
        await self._on_revoke([])
        for key in keys:
            await self._report(key, self._status("UNASSIGNED"))

    # --- slots ---
    async def _on_assign(self, partitions: list[Any]) -> None:
        self._group.pause(*partitions)
        self._slots, self._renewed_ms = [tp.partition for tp in partitions], -inf
        self._maybe_renew_lease()
        self._start_and_stop()

    async def _on_revoke(self, partitions: list[Any]) -> None:
        self._slots = []
        await self._app.until(lambda: not self._start_and_stop())

    async def _on_lost(self, partitions: list[Any]) -> None:
        self._lease_ms = -inf
        for _, child, _ in self._tasks.values():
            child.cancel()
        await self._on_revoke(partitions)

    def _has_lease(self) -> bool:
        return self._app.now_ms < self._lease_ms

    def _maybe_renew_lease(self) -> None:
        now_ms, session_ms = self._app.now_ms, self._config.session_timeout_ms

        def on_answer(offsets: object, error: KafkaError | None) -> None:
            if error is None:
                self._lease_ms = max(self._lease_ms, now_ms + session_ms * 0.9)

        if self._slots and now_ms >= self._renewed_ms + session_ms / 4:
            self._renewed_ms = now_ms
            slot = self._config.offset_storage_topic, self._slots[0]
            self._group.commit_async({slot: 0}, on_answer)

    def _own(self) -> list[tuple[str, int]]:
        """The tasks of this worker's slots."""
        store = self._store
        return [
            (name, number)
            for name in store.names()
            for number in range(store.task_count(name))
            if self._owns(name, number)
        ]

    def _owns(self, name: str, number: int) -> bool:
        return (crc32(name.encode()) + number) % self._store.slot_count in self._slots

    # --- tasks ---
    def _version(self, name: str, number: int) -> object:
        """A task restarts when this changes."""
        keys = f"connector-{name}", f"commit-{name}", f"restart-task-{name}-{number}"
        return [entry.record.offset for key in keys if (entry := self._store.configs.get(key))]

    def _start_and_stop(self) -> int:
        """Bring the tasks closer to what the config topic says. Returns how many there are."""
        store, now_ms = self._store, self._app.now_ms
        wanted = {id: self._version(*id) for id in self._own() if store.target(id[0]) == "STARTED"}
        for id, (task, child, version) in list(self._tasks.items()):
            if task.is_stopping or wanted.get(id) != version:
                task.is_stopping = True
                patience_ms = self._config.task_shutdown_graceful_timeout_ms
                if now_ms >= self._cancel_ms.setdefault(id, now_ms + patience_ms):
                    child.cancel()
                if not child.alive:
                    del self._tasks[id], self._cancel_ms[id]
        stopping = {name for name, _ in self._cancel_ms}
        for (name, number), version in wanted.items():
            if (name, number) not in self._tasks and name not in stopping:
                setup = self._connectors.setup(store.get(f"connector-{name}"))
                task = Task(name, number, setup, store, self._has_lease)
                self._tasks[name, number] = task, self._app.spawn(task.run), version
        return len(self._tasks)

    # --- statuses ---
    def _statuses(self) -> dict[str, dict[str, Any]]:
        """What the status topic should say about this worker's tasks."""
        statuses = {}
        for name, number in self._own():
            target = self._store.target(name)
            state, trace = "UNASSIGNED" if target == "STARTED" else target, ""
            if running := self._tasks.get((name, number)):
                state, trace = running[0].state, running[0].details()
            statuses[f"status-task-{name}-{number}"] = self._status(state, trace)
            if number == 0:
                state = "RUNNING" if running or target == "STARTED" else target
                statuses[f"status-connector-{name}"] = self._status(state)
        return statuses

    def _switches(self) -> dict[str, Any]:
        """What the status topic should say about the tasks that have no earlier config here."""
        store = self._store
        deleted = {key.removeprefix("switch-").rpartition("-")[0] for key in store.switches}
        return {
            f"switch-{name}-{number}": store.switch(name, number)
            for name in sorted({*store.names(), *deleted})
            for number in sorted(store.switch_numbers(name))
            if self._owns(name, number) and (name, number) not in self._cancel_ms
        }

    def _status(self, state: str, trace: str = "") -> dict[str, Any]:
        return {
            "state": state,
            "trace": trace or None,
            "worker_id": self._worker_id,
            "generation": self._group.group_metadata().generation_id,
            "version": __version__,
        }

    async def _report(self, key: str, status: dict[str, Any] | None) -> None:
        """Write a status if the topic has another one, such as a late one of a former owner."""
        sent, future, sent_ms = self._reported.get(key, ((), None, -inf))
        if status == sent and not (future.done() and self._app.now_ms > sent_ms + 1_000):
            return
        self._reported.pop(key, None)
        error = future and future.error()
        if error and error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            raise error
        if sent not in ((), status) or (status or {}) != self._store.get(key):
            future = await self._store.send(self._config.status_storage_topic, key, status)
            self._reported[key] = status, future, self._app.now_ms
            if state := (status or {}).get("state"):
                log.info("%s is %s", key.removeprefix("status-").replace("-", " ", 1), state)
