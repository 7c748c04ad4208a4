"""Mirroring: copies another cluster's topics and group offsets into the worker's cluster.

Records keep their partition, order, key, value, headers and time, but not their offset. Transaction
markers and compacted records leave gaps in the source, and a crash repeats records in the target:

    source   0 1 2 · 4 5        runs   0→0 ×3    4→3 ×2
    target   0 1 2 4 5                 a group at offset 5 continues at offset 4

`Progress` notes where each run of consecutive offsets was stored. The runs are part of the source
offset, so the two are stored together, and agree after any crash.

Up to 64 runs of each partition are kept, and fewer of them the older they are. A group whose offset
is in a dropped run reads some records again.

A topic that is deleted and created again, on either side, is copied from its beginning.
`target.cluster.*` configures the clients that create the copies and move the groups, but the task's
producer writes the records, and takes `producer.override.*`.

Differs: MirrorMaker 2 notes about one offset in a hundred, in a topic of the source cluster. Our
mirror keeps up to 64 runs of consecutive records for each partition, translates the offsets in
those exactly, and writes nothing to the source.
Differs: the mirror copies only committed records. MirrorMaker 2 also copies aborted ones by
default.
Not done: MirrorMaker 2's heartbeat and checkpoint topics, ACLs, later changes of a topic's configs,
and translating offsets back from a copy to its original.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from typing import TYPE_CHECKING, Any
from zlib import crc32

from minikafka.connect.connector import Record, RetriableError, Source
from minikafka.connect.exclusions import EXPRESSIONS, check_exclusions
from minikafka.connect.originals import log
from minikafka.engine.admin import NewTopic
from minikafka.engine.admin.answers import ConfigSource, TopicDescription
from minikafka.engine.client.arguments import TopicPartition, regular_expression
from minikafka.engine.config import (
    Config,
    ConfigError,
    at_least,
    boolean,
    int_,
    list_,
    one_of,
    string,
)
from minikafka.engine.security.config import SecurityConfig
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.engine.program import AsyncAdmin

PACKAGE = "org.apache.kafka.connect.mirror"
PREFIXED, IDENTITY = f"{PACKAGE}.DefaultReplicationPolicy", f"{PACKAGE}.IdentityReplicationPolicy"
MAX_RUNS = 64
TIMEOUT_MS = 30_000

LOCAL_CONFIGS = (
    "follower.replication.throttled.replicas", "leader.replication.throttled.replicas",
    "min.insync.replicas", "unclean.leader.election.enable", "remote.storage.enable",
    "message.timestamp.type", "message.timestamp.before.max.ms",
    "message.timestamp.difference.max.ms",
)  # fmt: skip
"""These would not fit the target's brokers, or would change or refuse the records' times."""
INHERITED_CONFIGS = ("cleanup.policy", "retention.ms", "retention.bytes", "max.message.bytes")
"""These are copied even if a broker sets them, or the target could delete or refuse records."""

IGNORED = (
    "target.cluster.bootstrap.servers", "emit.*", "sync.*", "refresh.*", "offset-syncs.*",
    "*.topic.replication.factor", "offset.lag.max", "replication.policy.*", "replication.factor",
    "topics", "topics.exclude", "groups", "groups.exclude", "clusters", "enabled=true",
)  # fmt: skip
"""MirrorMaker 2's connectors often share their settings, so each accepts those of the others."""


SECURITY = [
    key._replace(name=f"{side}.cluster.{key.name}", default=None)
    for side in ("source", "target")
    for key in SecurityConfig.TABLE
]
"""How to log in to each cluster. The target's default is the worker's login."""


class CommonConfig(Config, kind="mirror", more=SECURITY):
    source_cluster_alias: str = string("source", "The name of the cluster that is read.")
    target_cluster_alias: str = string("target", "The name of the worker's cluster.")
    source_cluster_bootstrap_servers: tuple[str, ...] = list_((), "The source's brokers.")

    def client_configs(self, side: str) -> dict[str, Any]:
        """The address and the security configs for the clients of "source" or "target"."""
        prefix = f"{side}_cluster_"
        return {
            name.removeprefix(prefix): value
            for name, value in vars(self).items()
            if name.startswith(prefix) and value is not None and name != f"{prefix}alias"
        }

    @classmethod
    def settle(cls, values: dict[str, Any], explicit: Set[str]) -> None:
        if not values["source_cluster_bootstrap_servers"]:
            raise ConfigError("source.cluster.bootstrap.servers is required")
        aliases = values["source_cluster_alias"], values["target_cluster_alias"]
        separator = values.get("replication_policy_separator", ".")
        is_wrong = aliases[0] == aliases[1] or any(separator in a or not a for a in aliases)
        if is_wrong and values.get("replication_policy_class") != IDENTITY:
            raise ConfigError(
                f"the clusters need two different aliases without the separator {separator!r}; "
                f"to keep the topics' names, set replication.policy.class={IDENTITY}"
            )
        for name in "topics", "topics_exclude", "groups", "groups_exclude":
            for pattern in values.get(name, ()):
                regular_expression(name.replace("_", "."), pattern)


class MirrorConfig(CommonConfig, kind="mirror"):
    topics: tuple[str, ...] = list_((".*",), "Patterns for the topics to copy.")
    topics_exclude: tuple[str, ...] = list_(
        (r"mm2.*\.internal", r".*\.checkpoints\.internal", r".*\.replica", "__.*"),
        "Patterns for the topics to leave out.",
    )
    replication_policy_class: str = string(
        PREFIXED,
        "Whether a copy's name begins with the source's alias.",
        one_of(PREFIXED, IDENTITY),
    )
    replication_policy_separator: str = string(".", "The text between the alias and the name.")
    replication_factor: int | None = int_(None, "A copy's replicas: by default 3, or all brokers.")
    refresh_topics_interval_seconds: int = int_(5, "How often to look for topics.", at_least(1))

    def name_of_copy(self, topic: str) -> str | None:
        """None if the topic is not copied, for example because it has come from the target."""
        separator = self.replication_policy_separator
        if not matches("topics", topic, self.topics, self.topics_exclude):
            return None
        if self.replication_policy_class == IDENTITY:
            return topic
        if self.target_cluster_alias in topic.split(separator)[:-1]:
            return None
        return f"{self.source_cluster_alias}{separator}{topic}"


class CheckpointConfig(CommonConfig, kind="mirror"):
    groups: tuple[str, ...] = list_((".*",), "Patterns for the groups whose offsets are copied.")
    groups_exclude: tuple[str, ...] = list_(
        ("console-consumer-.*", "connect-.*", "__.*"), "Patterns for the groups to leave out."
    )
    sync_group_offsets_enabled: bool = boolean(True, "If false, the connector does nothing.")
    sync_group_offsets_interval_seconds: int = int_(5, "How often offsets are copied.", at_least(1))


def matches(setting: str, name: str, included: Sequence[str], excluded: Sequence[str]) -> bool:
    if not any(re.fullmatch(each, name) for each in included):
        return False
    if any(re.fullmatch(each, name) for each in excluded):
        return False
    check_exclusions(f"{setting}.exclude", EXPRESSIONS, excluded, name)
    return True


class Progress(Mapping[str, Any]):
    """How far one partition is copied, and where to. As a mapping, it is the source offset.

    `ids` are those of the topic and its copy. They change if either is deleted and created again.
    A run is [source offset, target offset, length]. The first one begins at source offset 0.
    """

    def __init__(self, stored: Mapping[str, Any]) -> None:
        self.offset: int = stored.get("offset", -1)  # the last one that is copied
        self.copy: str = stored.get("copy", "")
        self.ids: str = stored.get("ids", "")
        self.runs = [list(map(int, run.split(":"))) for run in stored.get("runs", "").split()]

    def __getitem__(self, key: str) -> Any:
        if key == "runs":
            return " ".join(":".join(map(str, run)) for run in self.runs)
        return vars(self)[key]

    def __iter__(self) -> Iterator[str]:
        return iter(vars(self))

    def __len__(self) -> int:
        return len(vars(self))

    def add(self, source: int, target: int) -> None:
        """Note that the target has stored this record."""
        self.offset, runs = source, self.runs
        last = runs[-1]
        if source - last[0] == target - last[1] == last[2]:
            last[2] += 1
            return
        while len(runs) > 1 and (runs[-1][0] >= source or runs[-1][1] > target):
            runs.pop()  # a log was truncated
        last = runs[-1]
        last[1] = min(last[1], target)
        last[2] = min(last[2], source - last[0], target - last[1])
        runs.append([source, target, 1])
        if (
            len(runs) > MAX_RUNS
        ):  # keep fewer runs the older they are, because groups are near the end
            del runs[min(range(1, MAX_RUNS), key=self._cost_of_dropping)]

    def _cost_of_dropping(self, index: int) -> float:
        before, run, after = self.runs[index - 1 : index + 2]
        return (after[0] - before[0] - before[2]) / (self.offset + 1 - run[0])

    def translate(self, offset: int) -> int:
        """The offset in the copy from which a reader gets all records from `offset` on."""
        source, target, length = self.runs[
            bisect_right(self.runs, offset, key=lambda run: run[0]) - 1
        ]
        return target + min(offset - source, length)


class MirrorSource(Source):
    """Copies topics. The tasks share the partitions."""

    Config = MirrorConfig
    aliases = (f"{PACKAGE}.MirrorSourceConnector",)
    ignored = IGNORED
    max_tasks = 1_000
    defaults: Mapping[str, str] = {  # type: ignore[misc]
        "key.converter": "ByteArrayConverter",
        "value.converter": "ByteArrayConverter",
        "producer.override.batch.size": str(128 << 10),
        "producer.override.max.request.size": str(16 << 20),
    }

    def client_configs(self, side: str) -> dict[str, Any]:
        """A subclass can add a password here, which the config topic then does not hold."""
        return dict(self.config.client_configs(side))

    async def start(self) -> None:
        source, target = map(self.client_configs, ("source", "target"))
        patience = {"default_api_timeout_ms": TIMEOUT_MS}
        self._source = self.app.admin(**source, **patience)
        self._target = self.app.admin(**target, **patience)
        await require_two_clusters(self._source, self._target)
        log.info("unlike MirrorMaker 2, %s copies only committed records", self.context.name)
        self._target_ends = self.app.consumer(allow_auto_create_topics=False, **target, **patience)
        self._consumer = self.app.consumer(
            isolation_level="read_committed",
            auto_offset_reset="earliest",
            max_poll_records=2_000,
            allow_auto_create_topics=False,
            **source,
        )
        self._progress: dict[tuple[str, int], tuple[dict[str, Any], Progress]] = {}
        self._refresh_ms = 0.0

    async def poll(self) -> Sequence[Record]:
        if self.app.now_ms >= self._refresh_ms:
            news = await self._refresh()
            self._refresh_ms = self.app.now_ms + 1_000 * self.config.refresh_topics_interval_seconds
            return news
        if not self._progress:
            await self.app.sleep(200)
            return []
        records = []
        for topic, number, offset, time_ms, _, key, value, headers, _ in await self._consumer.poll(
            200
        ):
            place, progress = self._progress[topic, number]
            where = number, time_ms if time_ms >= 0 else None, headers
            records.append(
                Record(progress.copy, value, key, None, None, *where, place, progress, offset)
            )
        return records or self._skip_gaps()

    def acknowledged(self, record: Record, offset: int) -> None:
        record.source_offset.add(record.offset, offset)  # type: ignore[union-attr]

    def _skip_gaps(self) -> list[Record]:
        """Move past markers and aborted records, or a partition would never seem complete."""
        news = []
        for each in self._consumer.statistics().partitions:
            place, progress = self._progress[each.topic, each.partition]
            if each.position - 1 > progress.offset:
                progress.offset = each.position - 1
                news.append(Record(None, None, source_partition=place, source_offset=progress))
        return news

    async def _refresh(self) -> list[Record]:
        """Follow the source's topics and partitions. Returns the offsets of the new ones."""
        context, alias = self.context, self.config.source_cluster_alias
        names = {name: self.config.name_of_copy(name) for name in await self._source.list_topics()}
        topics = await self._source.describe_topics([name for name in names if names[name]])
        copies = await self._create_copies({names[name]: each for name, each in topics.items()})
        known, self._progress, new = self._progress, {}, {}
        for name, topic in topics.items():
            ids = f"{topic.topic_id} {copies[names[name]].topic_id}"
            for number in range(len(topic.partitions)):
                if (crc32(name.encode()) + number) % context.task_count != context.task:
                    continue
                place = {"cluster": alias, "partition": number, "topic": name}
                if (found := known.get((name, number))) is None or found[1].ids != ids:
                    stored = context.offset(place) or {}
                    progress = Progress(stored if stored.get("ids", ids) == ids else {})
                    progress.copy, progress.ids = names[name], ids
                    found = new[name, number] = place, progress
                self._progress[name, number] = found
        ends = await self._target_ends.end_offsets([(names[name], number) for name, number in new])
        self._consumer.assign(list(self._progress))
        for (name, number), (_, progress) in new.items():
            end = ends[TopicPartition(names[name], number)]
            progress.runs = progress.runs or [[0, 0, 0], [progress.offset + 1, end, 0]]
            if progress.offset >= 0:
                self._consumer.seek((name, number), progress.offset + 1)
            else:
                self._consumer.seek_to_beginning((name, number))
        return [Record(None, None, source_partition=a, source_offset=b) for a, b in new.values()]

    async def _create_copies(
        self, originals: dict[str, TopicDescription]
    ) -> dict[str, TopicDescription]:
        """Create the copies that are missing, and grow those with too few partitions."""
        target = self._target
        try:
            existing = await target.list_topics()
            if missing := [name for name in originals if name not in existing]:
                brokers = len((await target.describe_cluster()).brokers)
                replicas = self.config.replication_factor or min(3, brokers)
                new = [await self._new_topic(name, originals[name], replicas) for name in missing]
                await target.create_topics(new)
            copies = await target.describe_topics(originals)
            counts = {name: len(each.partitions) for name, each in originals.items()}
            if small := [name for name in copies if len(copies[name].partitions) < counts[name]]:
                await target.create_partitions({name: counts[name] for name in small})
            return copies
        except KafkaError as error:
            if error.code in (ErrorCode.TOPIC_ALREADY_EXISTS, ErrorCode.INVALID_PARTITIONS):
                raise RetriableError(f"another task may have been faster: {error}") from error
            raise

    async def _new_topic(self, name: str, original: TopicDescription, replicas: int) -> NewTopic:
        (entries,) = (await self._source.describe_configs([("topic", original.name)])).values()
        configs = {
            key: entry.value
            for key, entry in entries.items()
            if entry.value is not None and key not in LOCAL_CONFIGS
            if entry.source is ConfigSource.DYNAMIC_TOPIC_CONFIG
            or (key in INHERITED_CONFIGS and entry.source is not ConfigSource.DEFAULT_CONFIG)
        }
        return NewTopic(name, len(original.partitions), replicas, configs)


class MirrorCheckpoint(Source):
    """Copies the offsets of groups, for the topics that a `MirrorSource` of this cluster copies."""

    Config = CheckpointConfig
    aliases = (f"{PACKAGE}.MirrorCheckpointConnector",)
    ignored = IGNORED

    async def start(self) -> None:
        source, target = map(self.config.client_configs, ("source", "target"))
        self._source = self.app.admin(**source, default_api_timeout_ms=TIMEOUT_MS)
        self._target = self.app.admin(**target, default_api_timeout_ms=TIMEOUT_MS)
        self._sync_ms = 0.0

    async def poll(self) -> Sequence[Record]:
        config = self.config
        if config.sync_group_offsets_enabled and self.app.now_ms >= self._sync_ms:
            self._sync_ms = self.app.now_ms + 1_000 * config.sync_group_offsets_interval_seconds
            clusters, stored = (self._source, self._target), self.context.all_offsets()
            await sync_groups(*clusters, config, await stored_progress(*clusters, config, stored))
        await self.app.sleep(200)
        return []


async def require_two_clusters(source: AsyncAdmin, target: AsyncAdmin) -> tuple[str, str]:
    """Return the clusters' ids. They can be equal, because some set-ups always use the same one."""
    first, second = await source.describe_cluster(), await target.describe_cluster()
    if (first.cluster_id, first.brokers) == (second.cluster_id, second.brokers):
        raise ConfigError("the source and the target are the same cluster")
    return first.cluster_id, second.cluster_id


async def stored_progress(
    source: AsyncAdmin, target: AsyncAdmin, config: CommonConfig, offsets: Iterable[tuple[Any, Any]]
) -> list[tuple[TopicPartition, Progress]]:
    """Select the source offsets that belong to this source, and whose topics still exist."""
    originals, copies, found = await source.list_topics(), await target.list_topics(), []
    for place, stored in offsets:
        if {"runs", "ids"} <= stored.keys() and place["cluster"] == config.source_cluster_alias:
            topics = originals.get(place["topic"]), copies.get(stored["copy"])
            if stored["ids"].split() == [each and each.topic_id for each in topics]:
                found.append((TopicPartition(place["topic"], place["partition"]), Progress(stored)))
    return found


async def sync_groups(
    source: AsyncAdmin,
    target: AsyncAdmin,
    config: CheckpointConfig,
    copied: Sequence[tuple[TopicPartition, Progress]],
) -> dict[str, bool]:
    """Move groups forward in the target. The result is False for one that has members there."""
    try:
        groups = await source.list_consumer_groups()
    except KafkaError as error:
        if error.code is ErrorCode.BROKER_NOT_AVAILABLE:  # it has just left, so a retry can succeed
            raise KafkaError(ErrorCode.COORDINATOR_NOT_AVAILABLE, error.message) from error
        raise
    is_synced = {}
    for group in sorted(groups):
        if not matches("groups", group, config.groups, config.groups_exclude):
            continue
        theirs = await source.list_consumer_group_offsets(group)
        wanted = {
            TopicPartition(progress.copy, tp.partition): theirs[tp]._replace(
                offset=progress.translate(theirs[tp].offset), leader_epoch=-1
            )
            for tp, progress in copied
            if tp in theirs
        }
        if not wanted:
            continue
        ours = await target.list_consumer_group_offsets(group)
        ahead = {
            tp: to for tp, to in wanted.items() if tp not in ours or to.offset > ours[tp].offset
        }
        is_synced[group] = True
        try:
            if ahead:
                await target.alter_consumer_group_offsets(group, ahead)
        except KafkaError as error:  # the coordinator refuses this while the group has members
            if error.code not in (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.REBALANCE_IN_PROGRESS):
                raise
            is_synced[group] = False
    return is_synced
