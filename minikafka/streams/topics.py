"""Checks a program's input topics, creates its internal ones, and divides its tasks."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from minikafka.admin import NewTopic
from minikafka.admin.answers import TopicDescription
from minikafka.client.arguments import TopicPartition
from minikafka.consumer.assignors import Assignment, Member, assign_cooperative_sticky
from minikafka.program import App, AsyncAdmin
from minikafka.streams.config import StreamsConfig, checked_name
from minikafka.streams.topology import StreamsError, Topology
from minikafka.wire.errors import ErrorCode, KafkaError

NEW_TOPIC_MS = 3_000
"""How long a topic may be unknown, because it has only just been created."""
TOMBSTONE_MS = 86_400_000
"""How long a changelog keeps a tombstone. An older checkpoint may have missed one."""

CHANGELOG = {"cleanup.policy": "compact", "delete.retention.ms": TOMBSTONE_MS}
REPARTITION = {"cleanup.policy": "delete", "retention.ms": -1, "segment.bytes": 50 << 20}
"""The program deletes the records that it has committed."""
EVENT_TIME = {"message.timestamp.type": "CreateTime"}


class Topics:
    """The topics of one application. It is also the assignor of the application's group."""

    name, is_cooperative = "minikafka-streams", True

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
                topic = NewTopic(name, wanted[name], self._config.replication_factor, configs)  # type: ignore[arg-type]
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

    def is_known(self, tp: TopicPartition) -> bool:
        return tp.partition < len(self.found[tp.topic].partitions)

    def assign(self, counts: Mapping[str, int], members: Sequence[Member]) -> Assignment:
        """Give each task, with all its inputs, to one member. A task stays where its state is."""
        tasks: dict[str, int] = {}
        for topic, part in self.part_of.items():
            tasks[str(part)] = max(tasks.get(str(part), 0), counts.get(topic, 0))
        for topic, part in self.part_of.items():
            if not counts.get(topic):  # the group rebalances when the leader learns of it
                tasks[str(part)] = 0
        owners = []
        for member in members:
            if set(member.topics) != set(self.part_of):
                raise StreamsError("another instance with this application_id has other inputs")
            owned = {TopicPartition(str(self.part_of[t]), number) for t, number in member.owned}
            owners.append(member._replace(topics=list(tasks), owned=sorted(owned)))
        return {
            member_id: [
                TopicPartition(topic, number)
                for task, number in given
                for topic, part in self.part_of.items()
                if str(part) == task and number < counts[topic]
            ]
            for member_id, given in assign_cooperative_sticky(tasks, owners).items()
        }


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
