"""Checks a program's input topics, creates its internal ones, and divides its tasks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from zlib import crc32

from minikafka.engine.admin import NewTopic
from minikafka.engine.admin.answers import TopicDescription
from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.consumer.assignors import Assignment, Member
from minikafka.engine.program import App, AsyncAdmin
from minikafka.streams.config import StreamsConfig, checked_name
from minikafka.streams.topology import StreamsError, Topology
from minikafka.wire.errors import ErrorCode, KafkaError

NEW_TOPIC_MS = 3_000
"""How long a topic may be unknown, because it has only just been created."""
CHECK_TIMEOUT_MS = 1_000
"""A broker that does not answer a check in this time must not hold up a commit."""
TOMBSTONE_MS = 86_400_000
"""How long a changelog keeps a tombstone. An older checkpoint may have missed one."""

CHANGELOG = {"cleanup.policy": "compact", "delete.retention.ms": TOMBSTONE_MS}
REPARTITION = {"cleanup.policy": "delete", "retention.ms": -1, "segment.bytes": 50 << 20}
"""The program deletes the records that it has committed."""
EVENT_TIME = {"message.timestamp.type": "CreateTime"}


class Topics:
    """The topics of one application. It is also the assignor of the application's group."""

    is_cooperative = True

    def __init__(self, topology: Topology, config: StreamsConfig) -> None:
        self._topology, self._config = topology, config
        self.part_of = {
            config.topic_name(topology.inputs[name]): part
            for name, part in topology.part_of.items()
        }
        """The sub-topology of each input, by its name in the cluster."""
        self.counts: dict[str, int] = {}
        """The partition count of each input, by its name in the topology."""
        self.found: dict[str, TopicDescription] = {}
        self._checker: AsyncAdmin | None = None
        self._checked_ms = 0.0
        self.repartitions = [
            config.topic_name(t) for t in topology.inputs.values() if t.is_internal
        ]
        self._changelogs = {
            config.changelog(store.name): part
            for part in range(len(topology.parts))
            for store in topology.stores(part)
        }
        for name in *self.repartitions, *self._changelogs:
            checked_name("the name of an internal topic", name)
        tasks = repr(sorted((self.part_of | self._changelogs).items()))
        self.name = f"minikafka-streams-{crc32(tasks.encode()):08x}"
        """The group refuses a member with another name, whose tasks would not fit."""

    async def prepare(self, app: App) -> None:
        """Raises StreamsError if an input is missing, or a partition count does not fit."""
        async with app.admin(**self._config.client_configs["admin"]) as admin:
            await self._prepare(app, admin)

    async def _prepare(self, app: App, admin: AsyncAdmin) -> None:
        topology = self._topology
        external = [topic.name for topic in topology.inputs.values() if not topic.is_internal]
        try:
            found = await _described(app, admin, external)
        except KafkaError as error:
            if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                raise
            raise StreamsError(f"create the input topics first: {error}") from None
        counts = topology.partition_counts({name: len(it.partitions) for name, it in found.items()})
        internal = [topic for topic in topology.inputs.values() if topic.is_internal]
        wanted = {self._config.topic_name(topic): counts[topic.name] for topic in internal}
        wanted |= {name: topology.task_count(i, counts) for name, i in self._changelogs.items()}
        existing = await admin.list_topics()
        for name in [name for name in wanted if name not in existing]:
            configs = EVENT_TIME | (CHANGELOG if name in self._changelogs else REPARTITION)
            try:
                topic = NewTopic(name, wanted[name], self._config.replication_factor, configs)
                await admin.create_topics(topic)
            except KafkaError as error:
                if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
                    raise
        found |= await _described(app, admin, wanted)
        for name, count in wanted.items():
            if len(found[name].partitions) != count:
                raise StreamsError(
                    f"{name} has {len(found[name].partitions)} partitions, but the inputs now need "
                    f"{count}. Keys have moved, so start again with a new application_id"
                )
        self.counts, self.found = counts, found

    async def require_same(self, app: App, every_ms: float = 0) -> None:
        """Raises StreamsError if an input or an internal topic was deleted, even if it is back.

        Kafka Streams also stops, with a MissingSourceTopicException.
        """
        if not self.found or app.now_ms < self._checked_ms + every_ms:
            return
        if self._checker is None:
            limits = dict.fromkeys(
                ("default_api_timeout_ms", "request_timeout_ms"), CHECK_TIMEOUT_MS
            )
            self._checker = app.admin(**{**self._config.client_configs["admin"], **limits})
        advice = "Start the program again when its inputs exist"
        try:
            now = await _described(app, self._checker, self.found)
        except KafkaError as error:
            if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                raise StreamsError(f"a topic was deleted: {error}. {advice}") from None
            if not error.code.retriable:
                raise
            now = self.found
        self._checked_ms = app.now_ms
        if names := [name for name, it in self.found.items() if now[name].topic_id != it.topic_id]:
            raise StreamsError(f"{', '.join(names)} was deleted and created again. {advice}")

    async def require_output(self, app: App, topic: str) -> None:
        """After a send has timed out: trying again would not create a missing topic."""
        async with app.admin(**self._config.client_configs["admin"]) as admin:
            if topic not in await admin.list_topics():
                raise StreamsError(f"create the output topic {topic} first")

    def is_known(self, tp: TopicPartition) -> bool:
        return tp.partition < len(self.found[tp.topic].partitions)

    def assign(self, counts: Mapping[str, int], members: Sequence[Member]) -> Assignment:
        """Divide each sub-topology evenly. A task moves with all its inputs, and only if it must.

        A task that moves is first given to nobody, so that its owner commits (KIP-429).
        """
        assignment: Assignment = {member.member_id: [] for member in members}
        loads = dict.fromkeys(sorted(assignment), 0)
        for part in range(len(self._topology.parts)):
            sizes = {
                topic: counts.get(topic, 0) for topic, it in self.part_of.items() if it == part
            }
            if not all(sizes.values()):  # the group rebalances when its leader learns of the topic
                continue
            owned = {m.member_id: {n for t, n in m.owned if t in sizes} for m in members}
            taken = set().union(*owned.values())
            for member, tasks in _shares(max(sizes.values()), owned, loads).items():
                loads[member] += len(tasks)
                ready = [n for n in tasks if n in owned[member] or n not in taken]
                assignment[member] += [
                    TopicPartition(t, n) for n in ready for t in sizes if n < sizes[t]
                ]
        return assignment


def _shares(
    count: int, owned: Mapping[str, set[int]], loads: Mapping[str, int]
) -> dict[str, list[int]]:
    """The tasks of one sub-topology for each member. Those with less load get the extra ones."""
    share, extra = divmod(count, len(loads))
    order = sorted(loads, key=lambda member: (loads[member], -len(owned[member])))
    limits = {member: share + (place < extra) for place, member in enumerate(order)}
    free, shares = set(range(count)), {}
    for member in order:
        shares[member] = sorted(owned[member] & free)[: limits[member]]
        free -= set(shares[member])
    rest = iter(sorted(free))
    return {m: [*kept, *islice(rest, limits[m] - len(kept))] for m, kept in shares.items()}


async def _described(
    app: App, admin: AsyncAdmin, names: Iterable[str]
) -> dict[str, TopicDescription]:
    deadline_ms = app.now_ms + NEW_TOPIC_MS
    while names:
        try:
            return await admin.describe_topics(names)
        except KafkaError as error:
            if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION or app.now_ms > deadline_ms:
                raise
        await app.sleep(100)
    return {}
