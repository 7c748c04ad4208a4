"""The three internal topics. Every worker reads all of them, so all workers know everything.

    topic      key                              value
    configs    connector-N, task-N-0            {"properties": {…}}
               commit-N                         {"tasks": 1}
               target-state-N                   {"state": "PAUSED", "state.v2": "STOPPED"}
               restart-task-N-0                 {}
               create-connector-N               {}
    offsets    ["N", {"filename": "in.txt"}]    {"position": 12}
    status     status-connector-N               {"state": "RUNNING", "worker_id": …}
               status-task-N-0                  the same
               status-topic-T:connector-N       {"topic": {…}}
               switch-N-0                       {"config": 17}

The topics are compacted, and a null value deletes its key. A worker changes its own copy only by
reading, so it writes a record and then reads to the end. See Kafka's `KafkaBasedLog`.

Differs: Kafka Connect sends each change of a connector to a leader among the workers. Here every
worker writes, and the order in the config topic decides. The keys `restart-task-`,
`create-connector-` and `switch-` in the internal topics are ours.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.connect.originals import log
from minikafka.connect.settings import login_of
from minikafka.engine.admin import NewTopic
from minikafka.engine.config import ConfigError
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.connect.settings import WorkerSettings
    from minikafka.engine.consumer.records import ConsumerRecord
    from minikafka.engine.program import App, AsyncAdmin

TIMEOUT_MS = 20_000
CLAIM_MS = 60_000
"""A claim on a name expires after this time, in case its worker has died."""


class Entry(NamedTuple):
    """The latest record of a key."""

    value: Any
    record: ConsumerRecord


def to_json(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":"), sort_keys=True, ensure_ascii=False).encode()


async def create_topic(
    admin: AsyncAdmin,
    name: str,
    partitions: int,
    replicas: int | None,
    configs: Mapping[str, str] = {},
) -> None:
    """Create a topic unless it exists."""
    replicas = replicas or min(3, len((await admin.describe_cluster()).brokers))
    try:
        if name not in await admin.list_topics():
            await admin.create_topics(NewTopic(name, partitions, replicas, configs))
    except KafkaError as error:
        if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
            raise


class Store:
    """A copy of the internal topics."""

    def __init__(self, app: App, settings: WorkerSettings) -> None:
        self.app, self.config = app, settings.config
        self.configs: dict[str, Entry] = {}
        self.statuses: dict[str, Entry] = {}
        self.switches: dict[str, Entry] = {}  # see `has_switched`
        self.offsets: dict[str, dict[bytes, Entry]] = {}  # by connector and source partition
        self.claims: dict[str, ConsumerRecord] = {}  # the first one for each free name
        self.slot_count = 0  # the partitions of the offset topic
        self.admin = app.admin(**settings.clients["admin"])
        self.admin_login = login_of(settings.clients["admin"])
        self._own_admin = app.admin() if self.admin_login else self.admin  # for these topics
        self._denial: KafkaError | None = None  # why `follow` has ended
        self.producer = app.producer(linger_ms=0, max_block_ms=TIMEOUT_MS)
        reading = {"allow_auto_create_topics": False, "default_api_timeout_ms": TIMEOUT_MS}
        self._consumer = app.consumer(auto_offset_reset="earliest", **reading)
        self._ends = app.consumer(**reading)  # the other one's lookups would wait behind its fetch

    async def open(self) -> None:
        """Create the missing topics, and prepare to read them."""
        config, partitions = self.config, []
        topics = {
            config.config_storage_topic: (1, config.config_storage_replication_factor),
            config.offset_storage_topic: (
                config.offset_storage_partitions,
                config.offset_storage_replication_factor,
            ),
            config.status_storage_topic: (
                config.status_storage_partitions,
                config.status_storage_replication_factor,
            ),
        }
        for topic, (count, replicas) in topics.items():
            await create_topic(
                self._own_admin, topic, count, replicas, {"cleanup.policy": "compact"}
            )
        found = await self._own_admin.describe_configs([("topic", topic) for topic in topics])
        for (_, topic), configs in found.items():
            if configs["cleanup.policy"].value != "compact":
                raise ConfigError(f"topic {topic} would lose data: set cleanup.policy=compact")
        for topic, description in (await self._own_admin.describe_topics(topics)).items():
            partitions += [(topic, number) for number in range(len(description.partitions))]
        if (config.config_storage_topic, 1) in partitions:
            raise ConfigError(f"topic {config.config_storage_topic} must have only one partition")
        self.slot_count = sum(topic == config.offset_storage_topic for topic, _ in partitions)
        self._consumer.assign(partitions)

    async def follow(self, app: App) -> None:
        """Read the topics forever, unless the worker may not."""
        while True:
            try:
                for record in await self._consumer.poll(10_000):
                    self._apply(record)
            except KafkaError as error:
                if error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                    self._denial = error
                    raise
                log.warning("cannot read the internal topics: %s", error)
                await app.sleep(1_000)

    def _apply(self, record: ConsumerRecord) -> None:
        table: dict[Any, Entry]
        try:
            key: Any = (record.key or b"").decode()
            value = None if record.value is None else dict(json.loads(record.value))
            if record.topic == self.config.offset_storage_topic:
                name, partition = json.loads(key)
                table, key = self.offsets.setdefault(name, {}), to_json(partition)
            elif record.topic == self.config.status_storage_topic:
                table = self.switches if re.fullmatch("switch-.+-[0-9]+", key) else self.statuses
            else:
                table = self.configs
                self._apply_claim(key, record)
                if key.startswith("connector-") and value is not None:
                    value = {name: str(text) for name, text in value["properties"].items()}
        except ValueError, TypeError, LookupError, AttributeError:
            log.warning("skipped the malformed record %s-%d at offset %d", *record[:3])
            return
        if value is None:
            table.pop(key, None)
        else:
            table[key] = Entry(value, record)

    def _apply_claim(self, key: str, record: ConsumerRecord) -> None:
        if key.startswith("connector-"):
            self.claims.pop(key.removeprefix("connector-"), None)
        elif key.startswith("create-connector-") and record.value is not None:
            first = self.claims.get(name := key.removeprefix("create-connector-"))
            if first is None or record.timestamp_ms - first.timestamp_ms > CLAIM_MS:
                self.claims[name] = record

    async def catch_up(self) -> None:
        """Wait until this copy has everything that was acknowledged before the call."""
        ends = await self._ends.end_offsets(self._consumer.assignment())
        for partition, end in ends.items():
            position, deadline = 0, 0.0
            while end and (reached := await self._consumer.position(partition)) < end:
                if self._denial is not None:
                    raise self._denial
                if reached > position or not deadline:
                    position, deadline = reached, self.app.now_ms + TIMEOUT_MS
                if self.app.now_ms > deadline:
                    raise KafkaError(ErrorCode.REQUEST_TIMED_OUT, f"cannot read {partition}")
                await self.app.sleep(2)

    async def write(self, topic: str, changes: Mapping[Any, object], by: Any = None) -> int:
        """Write values by key, wait for their acknowledgement, and return the last offset."""
        offset = -1
        for future in [await self.send(topic, key, value, by) for key, value in changes.items()]:
            offset = (await future.result(TIMEOUT_MS)).offset
        return offset

    async def send(self, topic: str, key: str | bytes, value: object, by: Any = None) -> Any:
        """`by` is a producer to use instead of the worker's."""
        data = None if value is None else to_json(value)
        key = key.encode() if isinstance(key, str) else key
        return await (by or self.producer).send(topic, data, key)

    async def write_offsets(
        self, name: str, offsets: Iterable[tuple[Any, Any]], by: Any = None
    ) -> None:
        """Store pairs of source partition and offset."""
        known, changes = self.offsets.get(name, {}), {}
        for partition, offset in offsets:
            entry = known.get(to_json(partition))  # Kafka may have ordered its fields differently
            changes[entry.record.key if entry else to_json([name, partition])] = offset
        await self.write(self.config.offset_storage_topic, changes, by)

    def offsets_of(self, name: str) -> list[tuple[Any, Any]]:
        entries = self.offsets.get(name, {})
        return [(json.loads(key), entries[key].value) for key in sorted(entries)]

    def all_configs(self) -> list[dict[str, str]]:
        return [self.get(f"connector-{name}") for name in self.names()]

    def all_offsets(self) -> list[tuple[Any, Any]]:
        return [stored for name in self.names() for stored in self.offsets_of(name)]

    def names(self) -> list[str]:
        keys = [key for key in self.configs if key.startswith("connector-")]
        return sorted(key.removeprefix("connector-") for key in keys)

    def get(self, key: str) -> Any:
        """The value of a key in the config or the status topic, or {}."""
        entry = self.configs.get(key) or self.statuses.get(key) or self.switches.get(key)
        return entry.value if entry else {}

    def target(self, name: str) -> str:
        """STARTED, PAUSED or STOPPED."""
        value = self.get(f"target-state-{name}")
        return str(value.get("state.v2") or value.get("state", "STARTED"))

    def config_offset(self, name: str) -> int | None:
        """Where the connector's latest config is in the config topic."""
        entry = self.configs.get(f"connector-{name}")
        return entry.record.offset if entry else None

    def switch(self, name: str, number: int) -> dict[str, Any] | None:
        """What a task's owner writes when it no longer runs the task with an earlier config.

        A connector's only task needs no record, because every later config has a task 0 too.
        """
        count = self.task_count(name)
        return {"config": self.config_offset(name)} if count > 1 and number < count else None

    def switch_numbers(self, name: str) -> set[int]:
        """The tasks that the connector has, and the former ones that may still run."""
        found = [key.rpartition("-") for key in self.switches]
        former = {int(number) for start, _, number in found if start == f"switch-{name}"}
        return former | set(range(self.task_count(name)))

    def has_switched(self, name: str) -> bool:
        return all(
            (self.get(f"switch-{name}-{number}") or None) == self.switch(name, number)
            for number in self.switch_numbers(name)
        )

    def task_count(self, name: str) -> int:
        return int(self.get(f"commit-{name}").get("tasks", 0))
