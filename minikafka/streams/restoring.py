"""Brings a task's stores up to date before it runs.

    assigned ─► its committed offsets ─► the end of each changelog ─► read up to there ─► running

The order matters. The group answers only when the previous owner's transaction has ended, so the
ends are looked up afterwards. They are high watermarks, not last stable offsets, because the
changelog may get that transaction's marker later than the group.

This happens between polls, in short steps. The instance therefore stays in its group and runs its
other tasks, and a rebalance can take a task away at any step.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.program import App, AsyncConsumer
from minikafka.streams.config import StreamsConfig
from minikafka.streams.stores import Checkpoint, Store
from minikafka.streams.task import Task
from minikafka.streams.topics import TOMBSTONE_MS, Topics
from minikafka.streams.topology import StreamsError
from minikafka.wire.errors import ErrorCode, KafkaError

SHORTEST_WAIT_MS, LONGEST_WAIT_MS = 250, 4_000
"""A lookup that times out is repeated after the next poll, with twice the time."""
PROGRESS_MS = 5_000

log = logging.getLogger("minikafka.streams")


@dataclass
class Restoring:
    """A task's progress: the offsets of its inputs, and the range to read of each changelog."""

    task: Task
    times: dict[str, int] | None = None  # set when the ends are known
    inputs: dict[TopicPartition, int] = field(default_factory=dict)
    starts: dict[TopicPartition, int] = field(default_factory=dict)
    ends: dict[TopicPartition, int] = field(default_factory=dict)

    @property
    def stores(self) -> dict[TopicPartition, Store]:
        task = self.task
        return {
            TopicPartition(task.config.changelog(name), task.partition): store
            for name, store in task.stores.items()
        }

    def progress(self) -> tuple[int, int]:
        """How many offsets have been read, and how many there are."""
        done = total = 0
        for tp, store in self.stores.items():
            start, end = self.starts.get(tp, 0), self.ends.get(tp, 0)
            done += min(max(store.rows.checkpoint.offset, start), end) - start
            total += end - start
        return done, total


class Restorer:
    def __init__(
        self, app: App, config: StreamsConfig, topics: Topics, group: AsyncConsumer
    ) -> None:
        self._app, self._config, self._topics, self._group = app, config, topics, group
        self.waiting: dict[str, Restoring] = {}
        self._readers: dict[str, AsyncConsumer] = {}  # by isolation level
        self._wait_ms = SHORTEST_WAIT_MS
        self._reported_ms = app.now_ms

    def _reader(self, isolation_level: str = "read_committed") -> AsyncConsumer:
        if isolation_level not in self._readers:
            configs = self._config.reader_configs(isolation_level=isolation_level)
            self._readers[isolation_level] = self._app.consumer(**configs)
        return self._readers[isolation_level]

    def remove(self, task: Task) -> None:
        state = self.waiting.pop(task.id, None)
        if state is not None and state.ends:
            reader = self._reader()
            reader.assign([tp for tp in reader.assignment() if tp not in state.ends])

    async def step(self, poll_ms: float) -> dict[TopicPartition, OffsetAndMetadata]:
        """Start the tasks that are ready, and return the offsets at which they start."""
        for state in [state for state in self.waiting.values() if state.times is None]:
            try:
                await self._look_up(state)
                self._wait_ms = SHORTEST_WAIT_MS
            except KafkaError as error:
                if not error.code.retriable:
                    raise
                self._wait_ms = min(2 * self._wait_ms, LONGEST_WAIT_MS)
                self.waiting[state.task.id] = self.waiting.pop(state.task.id)  # others go first
                break
        if stores := {
            tp: it for s in self.waiting.values() if s.ends for tp, it in s.stores.items()
        }:
            await self._read(stores, poll_ms)
        ready = [
            state
            for state in self.waiting.values()
            if state.times is not None and state.progress()[0] == state.progress()[1]
        ]
        for state in ready:
            self.remove(state.task)
            state.task.start(state.times or {}, int(self._app.now_ms))
        if self._app.now_ms >= self._reported_ms + PROGRESS_MS:
            self._reported_ms = self._app.now_ms
            for name, state in self.waiting.items():
                log.info(
                    "%s: task %s has restored %d of %d", self._app.name, name, *state.progress()
                )
            await self._lower_ends()
        return {
            tp: OffsetAndMetadata(offset, metadata_of(state.task.times))
            for state in ready
            for tp, offset in state.inputs.items()
        }

    async def _look_up(self, state: Restoring) -> None:
        task, stores = state.task, state.stores
        inputs = [TopicPartition(topic, task.partition) for topic in task.queues]
        committed = await self._group.committed(inputs, self._wait_ms)
        for tp in inputs:  # a commit without a position would not show that we own the task
            if committed[tp] is None and tp.topic in self._topics.repartitions:
                self._group.seek_to_beginning(tp)  # whatever auto.offset.reset says
            state.inputs[tp] = await self._group.position(tp, self._wait_ms)
        if stores:
            state.ends = await self._reader("read_uncommitted").end_offsets(stores, self._wait_ms)
            reader = self._reader()
            reader.assign([*reader.assignment(), *stores])
            for tp, store in stores.items():
                state.starts[tp] = self._first_offset(store, tp, state.ends[tp])
                reader.seek(tp, state.starts[tp])
        state.times = _times([*committed.values()])

    async def _lower_ends(self) -> None:
        """A changelog shrinks if all its replicas lose power. Its old end would never come."""
        if owners := {tp: state for state in self.waiting.values() for tp in state.ends}:
            with suppress(KafkaError):
                ends = await self._reader("read_uncommitted").end_offsets(owners, self._wait_ms)
                for tp, state in owners.items():
                    state.ends[tp] = min(state.ends[tp], ends[tp])

    def _first_offset(self, store: Store, tp: TopicPartition, end: int) -> int:
        """Continue from the store's checkpoint, if that still fits the changelog."""
        fresh = Checkpoint(self._topics.found[tp.topic].topic_id, 0, self._app.now_ms)
        saved = store.rows.checkpoint
        is_recent = fresh.saved_ms - TOMBSTONE_MS < saved.saved_ms
        if saved.topic_id == fresh.topic_id and saved.offset <= end and is_recent:
            return saved.offset
        store.rows.clear()
        store.rows.save(fresh)
        return 0

    async def _read(self, stores: Mapping[TopicPartition, Store], poll_ms: float) -> None:
        reader = self._reader()
        has_more = any(s.progress()[0] < s.progress()[1] for s in self.waiting.values())
        for record in await reader.poll(poll_ms) if has_more else ():
            try:
                stores[record.topic, record.partition].restore(record)  # type: ignore[index]
            except ValueError, IndexError:
                place = f"offset {record.offset} of {record.topic}-{record.partition}"
                raise StreamsError(f"{place} belongs to another kind of store") from None
        for tp, store in stores.items():
            try:
                offset = await reader.position(tp, 0)
            except KafkaError as error:
                if error.code is not ErrorCode.REQUEST_TIMED_OUT:
                    raise
                continue
            if offset != store.rows.checkpoint.offset:
                store.rows.save(store.rows.checkpoint._replace(offset=offset))


def metadata_of(times: Mapping[str, int]) -> str:
    return json.dumps(times, separators=(",", ":"))


def _times(committed: Sequence[OffsetAndMetadata | None]) -> dict[str, int]:
    """The stream times in the metadata of a task's offsets. A tool that resets them drops these."""
    times: dict[str, int] = {}
    for offset in committed:
        if offset is not None and offset.metadata.startswith('{"":'):
            for name, time_ms in json.loads(offset.metadata).items():
                times[name] = max(time_ms, times.get(name, -1))
    return times
