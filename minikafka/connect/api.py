"""Reads and changes the connectors of a group of workers. The REST API calls these methods.

Results have the format of the REST API's responses. A change is only a record in the config topic.
The workers read it, and start or stop their tasks shortly afterwards.

Differs: a connector is FAILED if one of its tasks is. In Kafka it stays RUNNING.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from minikafka.connect.connector import Connector
from minikafka.connect.originals import log
from minikafka.connect.plugins import Plugins, type_of
from minikafka.connect.settings import Setup, WorkerSettings, texts
from minikafka.connect.store import TIMEOUT_MS, Store
from minikafka.engine.config import ConfigError

Json = dict[str, Any]
NO_STATUS = {"state": "UNASSIGNED", "worker_id": None}
TARGETS = {"RUNNING": "STARTED", "PAUSED": "PAUSED", "STOPPED": "STOPPED"}


class NotFound(LookupError):
    """There is no such connector or task."""


class Conflict(Exception):
    """The connector exists already, or its tasks are still running."""


def checked(name: object, config: object) -> dict[str, str]:
    """A connector's config as text, with its name."""
    if not isinstance(name, str) or not 0 < len(name) <= 200 or name != name.strip():
        raise ConfigError("name must have 1 to 200 characters, and no spaces at its ends")
    if not name.isprintable() or "/" in name or name in (".", ".."):
        raise ConfigError(f"name = {name!r}: must not contain a slash or a control character")
    given = texts(config)
    if given.setdefault("name", name) != name:
        raise ConfigError(f"the config has the name {given['name']}, but the connector is {name}")
    return given


class Connectors:
    """Methods without `async` read this worker's copy of the internal topics."""

    def __init__(self, store: Store, plugins: Plugins, settings: WorkerSettings) -> None:
        self.store, self._plugins, self._settings = store, plugins, settings

    def setup(self, config: Mapping[str, str]) -> Setup:
        """Parse a connector's config together with this worker's plugins and settings."""
        return Setup(config, self._plugins, self._settings)

    def _stored(self, name: str) -> dict[str, str]:
        if f"connector-{name}" not in self.store.configs:
            raise NotFound(f"Connector {name} not found")
        return dict(self.store.get(f"connector-{name}"))

    # --- reading ---
    def names(self) -> list[str]:
        """The names of all connectors in this worker's group."""
        return self.store.names()

    def info(self, name: str) -> Json:
        """A connector's config, with its passwords hidden, and its tasks and its type."""
        setup = self.setup(self._stored(name))
        return {
            "name": name,
            "config": setup.passwords.masked(),
            "tasks": [{"connector": name, "task": task["id"]} for task in self._tasks(name)],
            "type": "unknown" if setup.plugin is Connector else type_of(setup.plugin),
        }

    def status(self, name: str) -> Json:
        """The state of a connector and of each task. A failed task has its error in "trace"."""
        kind, tasks = self.info(name)["type"], self._tasks(name)
        connector = self._status(f"status-connector-{name}")
        if failed := [task for task in tasks if task["state"] == "FAILED"]:
            connector |= {"state": "FAILED", "trace": failed[0].get("trace")}
        return {"name": name, "connector": connector, "tasks": tasks, "type": kind}

    def task_status(self, name: str, task: int) -> Json:
        """The state of one task. Raises NotFound if the connector has no such task."""
        tasks: list[Json] = self.status(name)["tasks"]
        if not 0 <= task < len(tasks):
            raise NotFound(f"Task {name}-{task} not found")
        return tasks[task]

    def _tasks(self, name: str) -> list[Json]:
        count = 0 if self.store.target(name) == "STOPPED" else self.store.task_count(name)
        return [{"id": i, **self._status(f"status-task-{name}-{i}")} for i in range(count)]

    def _status(self, key: str) -> Json:
        value = self.store.get(key)
        return NO_STATUS | {k: v for k, v in value.items() if v and k != "generation"}

    def topics(self, name: str) -> list[str]:
        """The topics that the connector has used."""
        parts = [key.partition(":connector-") for key in self.store.statuses]
        keys = [key for key, _, owner in parts if owner == name and key.startswith("status-topic-")]
        return sorted(key.removeprefix("status-topic-") for key in keys)

    async def offsets(self, name: str) -> list[Json]:
        """A source's stored offsets, or the offsets that a sink's consumer group has committed."""
        if (group := self._group(name)) is None:
            return [{"partition": p, "offset": o} for p, o in self.store.offsets_of(name)]
        committed = await self.store.admin.list_consumer_group_offsets(group)
        return [
            {
                "partition": {"kafka_topic": topic, "kafka_partition": number},
                "offset": {"kafka_offset": found.offset},
            }
            for (topic, number), found in sorted(committed.items())
        ]

    def _group(self, name: str) -> str | None:
        """The consumer group of a sink."""
        group = self._stored(name).get("consumer.override.group.id", f"connect-{name}")
        return group if self.info(name)["type"] == "sink" else None

    # --- changing ---
    async def create(self, name: str, config: object, state: str = "RUNNING") -> Json:
        """Like `put`, but raises Conflict if the connector exists.

        The worker first writes a claim. Of several claims on one name, the first in the topic wins.
        """
        changes = self._target(name, state) | self._records(name, config)
        claim = f"create-connector-{name}"
        if name not in self.names():
            offset = await self._write({claim: {}})
            winner = self.store.claims.get(name)
            if name not in self.names() and winner is not None and winner.offset == offset:
                await self._write(changes | {claim: None})
                return self.info(name)
        raise Conflict(f"Connector {name} already exists, or is being created")

    async def put(self, name: str, config: object) -> Json:
        """Create a connector or replace its config. Raises ConfigError."""
        changes = self._records(name, config)
        if changes[f"connector-{name}"]["properties"] != self.store.get(f"connector-{name}") or (
            changes[f"commit-{name}"] != self.store.get(f"commit-{name}")
        ):
            await self._write(changes)
        return self.info(name)

    async def patch(self, name: str, changes: Mapping[str, object]) -> Json:
        """Change some settings. None removes one."""
        texts(changes)
        return await self.put(name, {**self._stored(name), **changes})

    def _records(self, name: str, given: object) -> Json:
        config = checked(name, given)
        config = self.setup(self.store.get(f"connector-{name}")).passwords.restore(config)
        setup = self.setup(config)
        setup.check()
        if setup.ignored:
            log.warning("%s: these settings have no effect: %s", name, ", ".join(setup.ignored))
        value, count = {"properties": config}, setup.task_count
        numbers = range(max(count, self.store.task_count(name)))
        tasks = {f"task-{name}-{i}": value if i < count else None for i in numbers}
        return {f"connector-{name}": value, **tasks, f"commit-{name}": {"tasks": count}}

    async def delete(self, name: str) -> None:
        """Delete a connector. As in Kafka, its offsets stay."""
        self._stored(name)
        tasks = [f"task-{name}-{i}" for i in range(self.store.task_count(name))]
        keys = [f"connector-{name}", f"target-state-{name}", f"commit-{name}", *tasks]
        await self._write(dict.fromkeys([*keys, *(f"restart-{task}" for task in tasks)]))
        await self.reset_topics(name, [f"status-{key}" for key in (keys[0], *tasks)])

    async def reset_topics(self, name: str, also: Iterable[str] = ()) -> None:
        """Forget which topics a connector has used. The topics themselves stay."""
        keys = [f"status-topic-{topic}:connector-{name}" for topic in self.topics(name)]
        await self.store.write(
            self.store.config.status_storage_topic, dict.fromkeys([*keys, *also])
        )

    async def set_state(self, name: str, state: str) -> None:
        """Pause (PAUSED), stop (STOPPED) or resume (RUNNING) a connector."""
        self._stored(name)
        await self._write(self._target(name, state))

    def _target(self, name: str, state: object) -> Json:
        if (target := TARGETS.get(str(state).upper())) is None:
            raise ConfigError(f"the state must be one of {', '.join(TARGETS)}")
        older = "PAUSED" if target == "STOPPED" else target
        return {f"target-state-{name}": {"state": older, "state.v2": target}}

    async def restart(self, name: str, task: int | None = None, only_failed: bool = False) -> Json:
        """Restart one task or all of them, and return the status."""
        status = self.status(name)
        if task is not None:
            self.task_status(name, task)
        chosen = [
            each
            for each in status["tasks"]
            if task in (None, each["id"]) and (each["state"] == "FAILED" or not only_failed)
        ]
        await self._write({f"restart-task-{name}-{each['id']}": {} for each in chosen})
        for each in chosen:
            each["state"] = "RESTARTING"
        return status

    async def alter_offsets(self, name: str, offsets: Iterable[Json] | None) -> None:
        """Change the offsets of a stopped connector. None resets all of them."""
        group, store = self._group(name), self.store
        if store.target(name) != "STOPPED":
            raise ConfigError(f"stop the connector {name} before you change its offsets")
        keys = [f"status-task-{name}-{i}" for i in range(store.task_count(name))]
        if not await store.app.until(
            lambda: all(store.get(key).get("state") == "STOPPED" for key in keys), TIMEOUT_MS
        ):
            raise Conflict(f"the tasks of {name} have not stopped yet")
        await store.catch_up()
        if offsets is None:
            offsets = [{**each, "offset": None} for each in await self.offsets(name)]
        try:
            pairs = [
                ({**each["partition"]}, None if each["offset"] is None else {**each["offset"]})
                for each in offsets
            ]
            if group is None:
                return await store.write_offsets(name, pairs)
            new: dict[tuple[str, int], Any] = {
                (p["kafka_topic"], int(p["kafka_partition"])): o and int(o["kafka_offset"])
                for p, o in pairs
            }
            if kept := {key: offset for key, offset in new.items() if offset is not None}:
                await store.admin.alter_consumer_group_offsets(group, kept)
            if dropped := [key for key in new if key not in kept]:
                await store.admin.delete_consumer_group_offsets(group, dropped)
        except TypeError, KeyError, OverflowError:
            raise ConfigError("each offset needs a partition and an offset, as GET shows") from None

    async def _write(self, changes: Json) -> int:
        offset = await self.store.write(self.store.config.config_storage_topic, changes)
        await self.store.catch_up()
        return offset
