"""The classes that a connector extends.

    other system ─► Source.poll ─► transforms ─► converter ─► topic
    topic ─► converter ─► transforms ─► Sink.put ─► other system

Delivery is at least once. The worker stores a source's offset after Kafka has acknowledged every
record up to it, and commits a sink's offsets after `put` and `flush` have returned.

Each task is a program (program.py) with its own instance of the class. Wrap each call that blocks,
such as a query, in `await self.app.blocking(…)`.

Differs: Kafka has one class for a connector and another for its tasks. Here they are one class.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

from minikafka.connect.originals import log
from minikafka.connect.schema import Schema
from minikafka.engine.config import Config
from minikafka.engine.program import App

NO_LEASE = "the worker has lost contact with its group, so another one may have taken over"


class RetriableError(Exception):
    """The other system is unavailable.

    The worker shows the message in the task's status, stops the task, and starts it again from its
    stored offsets after a pause.
    """


class Record(NamedTuple):
    """A record between a connector and its converters (`SourceRecord`, `SinkRecord`).

        Record("orders", {"id": 7}, source_partition={"table": "t"}, source_offset={"id": 7})

    A source sets `source_partition` (what it reads, such as {"table": "orders"}) and
    `source_offset` (how far it has come). Both must be valid as JSON. A source's record without a
    topic is not sent, and only moves the offset. A sink's record has its `offset` in the topic.

    The worker reads `source_offset` only when it stores it, so `acknowledged` may still change it.
    """

    topic: str | None
    value: Any
    key: Any = None
    value_schema: Schema | None = None
    key_schema: Schema | None = None
    partition: int | None = None
    timestamp_ms: int | None = None
    headers: Sequence[tuple[str, bytes | None]] = ()
    source_partition: Mapping[str, Any] | None = None
    source_offset: Mapping[str, Any] | None = None
    offset: int | None = None
    original_topic: str | None = None
    """Set by a transform that changes `topic`."""


class Context:
    """What the worker gives to a task. Tests can create one without a worker."""

    def __init__(
        self,
        name: str,
        task: int = 0,
        task_count: int = 1,
        offsets: Sequence[tuple[Mapping[str, Any], Mapping[str, Any]]] = (),
        directories: Sequence[Path] = (),
        all_offsets: Callable[[], list[tuple[Any, Any]]] = list,
    ) -> None:
        self.name, self.task, self.task_count = name, task, task_count
        self._offsets, self._directories = offsets, directories
        self.all_offsets = all_offsets
        """Returns the partitions and current offsets of all sources in the worker's group."""
        self.all_configs: Callable[[], list[dict[str, str]]] = list
        """Returns the configs of all connectors in the worker's group."""
        self.rejected: list[tuple[Record, Exception]] = []
        self.warnings: list[str] = []
        self.has_lease: Callable[[], bool] = lambda: True

    def offset(self, source_partition: Mapping[str, Any]) -> Mapping[str, Any] | None:
        """The offset that was stored for this source partition when the task started."""
        return next((offset for key, offset in self._offsets if key == source_partition), None)

    def path(self, name: str) -> Path:
        """Resolve a file name. Raises PermissionError unless the worker allows its directory."""
        path = Path(name).resolve()
        roots = [root for each in self._directories if path.is_relative_to(root := each.resolve())]
        if not roots:
            allowed = ", ".join(map(str, self._directories)) or "none"
            raise PermissionError(f"{name} is outside the worker's allowed.paths ({allowed})")
        if all(any(part[0] == "." for part in path.relative_to(root).parts) for root in roots):
            raise PermissionError(f"{name} is hidden: add it to the worker's allowed.paths")
        return path

    def require_lease(self) -> None:
        """Raise RetriableError if another worker may have this task by now. Works in any thread.

        A sink calls it before it commits a transaction. It then holds its locks, so a successor
        can only write after it.
        """
        if not self.has_lease():
            raise RetriableError(NO_LEASE)

    def warn(self, text: str) -> None:
        """Log a warning once, and show it in the task's status while the task runs."""
        if text not in self.warnings:
            self.warnings.append(text)
            log.warning("connector %s: %s", self.name, text)

    def reject(self, record: Record, error: Exception) -> None:
        """Report a bad record. `errors.tolerance` applies after `put` or `poll` has returned."""
        self.rejected.append((record, error))


class Connector:
    """The common part of `Source` and `Sink`. The constructor must not connect to anything."""

    Config: ClassVar[type[Config]] = Config
    """The connector's own settings. The worker refuses unknown ones, and hides passwords."""

    aliases: ClassVar[tuple[str, ...]] = ()
    """Other values of `connector.class` that select this class, such as Java class names."""

    defaults: ClassVar[Mapping[str, str]] = {}
    """Defaults for the settings that all connectors have, such as `value.converter`."""

    ignored: ClassVar[tuple[str, ...]] = ()
    """Settings that are accepted and logged, but have no effect. They may contain `*`.

    `name=value`, with the value in lower case, accepts only that value.
    """

    max_tasks: ClassVar[int] = 1
    """The worker starts `tasks.max` tasks, but no more than this."""

    def __init__(self, config: Any, context: Context, app: App) -> None:
        self.config, self.context, self.app = config, context, app

    async def start(self) -> None:
        """Connect to the other system."""

    async def stop(self) -> None:
        """Release connections and files. It is also called if `start` has failed."""


class Source(Connector):
    """Reads another system. Task `context.task` of `context.task_count` reads its own share.

        class Ticks(Source):
            async def poll(self):
                await self.app.sleep(1_000)
                return [Record("ticks", "tick")]

        Worker({"clock": {"connector.class": "Ticks"}}, plugins=[Ticks])

    A subclass defines `poll`. To resume after a restart, it gives its records a `source_partition`
    and a `source_offset`, and reads `context.offset` in `start`.
    """

    stamps_records: ClassVar[bool] = False
    """Whether the worker sets each record's timestamp before the transforms, which can read it."""

    async def poll(self) -> Sequence[Record]:
        """Return the next records. If there are none, wait at most a second and return []."""
        raise NotImplementedError

    def acknowledged(self, record: Record, offset: int) -> None:
        """Kafka has stored this record at `offset`. Called in order for each partition."""

    async def commit(self) -> None:
        """Called when the offsets of all records that `poll` has returned are stored."""


class Sink(Connector):
    """Writes to another system. Each task reads its share of the partitions.

        class Printer(Sink):
            async def put(self, records):
                for record in records:
                    print(record.value)

        config = {"connector.class": "Printer", "topics": "ticks"}
        Worker({"screen": config}, plugins=[Printer])

    A subclass defines `put`, and also `flush` if it buffers records.

    If it uses transactions, it calls `self.context.require_lease()` before each commit.
    """

    max_tasks: ClassVar[int] = 1_000

    async def put(self, records: Sequence[Record]) -> None:
        """Write these records, or buffer them until `flush`. They may repeat after a failure."""
        raise NotImplementedError

    async def flush(self) -> None:
        """Make all records durable. The worker commits their offsets afterwards."""
