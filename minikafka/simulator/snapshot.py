"""The layout of a real cluster, from which the simulator builds a copy (`sim.cluster_like`).

    {"version": 1,
     "nodes": [{"id": 1, "rack": "a", "is_broker": true, "is_controller": true}, …],
     "configs": {"broker.session.timeout.ms": "9000", …},
     "topics": {"orders": {"replicas": [[1, 2, 3], [2, 3, 1]], "configs": {…}}},
     "not_copied": ["…"], "down": [3]}

Taking one sends only requests that read. It holds no address and no record, and only the configs
that are listed here, so it holds no secret. People may edit it, so loading checks every field.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.admin.answers import ConfigEntry, ConfigSource, TopicDescription
from minikafka.engine.client.config import TOOL_TIMEOUTS
from minikafka.engine.client.facade import given_configs
from minikafka.engine.config import BLANKS, most_similar
from minikafka.engine.log.config import LogConfig
from minikafka.simulator.clusters import NodeLayout
from minikafka.support.numeric import plain
from minikafka.wire.errors import KafkaError
from minikafka.wire.topics import check_topic_name

__all__ = ["FAILURE_CONFIGS", "NodeLayout", "Snapshot", "TopicLayout"]

MAX_NODES, MAX_PARTITIONS, MAX_FILE_BYTES = 50, 2_000, 10 << 20

BROKER_CONFIGS = (
    *("broker.session.timeout.ms", "broker.heartbeat.interval.ms", "fast.failover.enable"),
    *("replica.lag.time.max.ms", "replica.fetch.wait.max.ms", "replica.fetch.backoff.ms"),
    *("controller.quorum.election.timeout.ms", "controller.quorum.fetch.timeout.ms"),
    *("min.insync.replicas", "unclean.leader.election.enable", "auto.create.topics.enable"),
    *("default.replication.factor", "num.partitions"),
    *("offsets.topic.replication.factor", "transaction.state.log.replication.factor"),
)
FAILURE_CONFIGS = (
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "flush.messages",
    "flush.ms",
)
"""The topic configs that decide what a failure does."""
TOPIC_CONFIGS = (
    *FAILURE_CONFIGS,
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "max.message.bytes",
)


@dataclass(frozen=True)
class TopicLayout:
    """`replicas` lists the brokers of each partition, the preferred leader first."""

    replicas: Sequence[Sequence[int]]
    configs: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Snapshot:
    """A cluster's nodes, topics and configs. Raises ValueError if they do not fit together."""

    nodes: Sequence[NodeLayout]
    topics: Mapping[str, TopicLayout]
    configs: Mapping[str, str] = field(default_factory=dict)
    not_copied: Sequence[str] = ()
    down: Sequence[int] = ()
    """The brokers that were down when it was taken. They run in a copy."""

    def __post_init__(self) -> None:
        ids = [node.id for node in self.nodes]
        for node in self.nodes:
            has_roles = {type(node.is_broker), type(node.is_controller)} == {bool}
            is_valid = type(node.id) is int and node.id >= 0 and isinstance(node.rack, str | None)
            if not (is_valid and has_roles and (node.is_broker or node.is_controller)):
                raise ValueError(f"{node} needs an id, and must be a broker or a controller")
        # A broker trims its rack, so "a" and " a " are the same one.
        trimmed = [replace(it, rack=it.rack and it.rack.strip(BLANKS)) for it in self.nodes]
        object.__setattr__(self, "nodes", trimmed)
        brokers = {node.id for node in self.nodes if node.is_broker}
        if len(set(ids)) < len(ids) or not brokers or not self.controllers:
            raise ValueError("a cluster needs a broker, a controller, and an id for each node")
        if len(ids) > MAX_NODES:
            raise ValueError(f"at most {MAX_NODES} nodes can be simulated, not {len(ids)}")
        if not isinstance(self.not_copied, list | tuple):
            raise ValueError(f"not_copied must be a list, not {self.not_copied!r}")
        if not isinstance(self.down, list | tuple) or not brokers >= {*self.down}:
            raise ValueError(f"down must list some of the brokers, not {self.down!r}")
        _check_configs("the cluster", self.configs, BROKER_CONFIGS)
        for name, topic in self.topics.items():
            try:
                check_topic_name(name)
            except KafkaError as error:
                raise ValueError(str(error)) from None
            _check_configs(f"topic {name}", topic.configs, TOPIC_CONFIGS)
            LogConfig.of(topic.configs)
            for number, replicas in enumerate(topic.replicas or [()]):
                known = {id for id in replicas if type(id) is int and id in brokers}
                if not replicas or len(known) < len(replicas):
                    why = f"must be different ones of the brokers {sorted(brokers)}"
                    raise ValueError(f"the replicas of {name}-{number} {why}, not {replicas}")

    @property
    def controllers(self) -> list[int]:
        return [node.id for node in self.nodes if node.is_controller]

    def setting(self, topic: str, name: str, default: str) -> str:
        value = self.topics[topic].configs.get(name, self.configs.get(name, default))
        return str(value).strip().lower()

    @classmethod
    def of(cls, source: Snapshot | Admin | Path | str, topics: Iterable[str] = ()) -> Snapshot:
        """A snapshot of an address, of an `Admin`'s cluster, or from a file that ends in .json.

        With `topics`, it has only these. Raises ValueError if it is too large to simulate.
        """
        topics = [topics] if isinstance(topics, str) else list(topics)
        if isinstance(source, Path) or (isinstance(source, str) and source.endswith(".json")):
            source = cls.load(source)
        if isinstance(source, Snapshot):
            chosen = _chosen({name: len(it.replicas) for name, it in source.topics.items()}, topics)
            return replace(source, topics={name: source.topics[name] for name in chosen})
        if isinstance(source, Admin):
            return _take(source, topics)
        with Admin(TOOL_TIMEOUTS | given_configs(source, {})) as admin:
            return _take(admin, topics)

    def with_topic(
        self, name: str, replicas: Sequence[Sequence[int]] | None = None, **configs: object
    ) -> Snapshot:
        """A copy in which a topic has other replicas or configs, to try a remedy."""
        [name] = _chosen(dict.fromkeys(self.topics, 0), [name])
        old = self.topics[name]
        changed = {
            key.replace("_", "."): str(plain(value)).lower() for key, value in configs.items()
        }
        topic = TopicLayout(
            old.replicas if replicas is None else plain(replicas), {**old.configs, **changed}
        )
        return replace(self, topics={**self.topics, name: topic})

    def create_topics(self, admin: Admin, wait: Callable[[int], object]) -> None:
        """Create the topics in a copy. `wait` lets milliseconds pass.

        Only a reassignment can give a partition more replicas than the others of its topic.
        """
        new = []
        longer: dict[Any, Sequence[int]] = {}
        for name, topic in self.topics.items():
            count = min(map(len, topic.replicas))
            replicas = [replicas[:count] for replicas in topic.replicas]
            new.append(NewTopic(name, configs=topic.configs, replicas=replicas))
            longer |= {(name, n): it for n, it in enumerate(topic.replicas) if len(it) > count}
        admin.create_topics(new)
        if longer:
            admin.reassign_partitions(longer)
            while admin.list_reassignments():
                wait(100)

    def save(self, path: Path | str) -> None:
        text = json.dumps({"version": 1, **asdict(self)}, ensure_ascii=False)
        Path(path).write_text(text.replace("}, ", "},\n ") + "\n", encoding="utf-8")

    @classmethod
    def load(cls, path: Path | str) -> Snapshot:
        with Path(path).open("rb") as file:
            data = file.read(MAX_FILE_BYTES + 1)
        try:
            if len(data) > MAX_FILE_BYTES:
                raise ValueError(f"it is larger than {MAX_FILE_BYTES >> 20} MB")
            fields = json.loads(data)
            if fields.pop("version") != 1:
                raise ValueError("its version is not 1")
            nodes = [NodeLayout(**node) for node in fields.pop("nodes")]
            topics = {name: TopicLayout(**topic) for name, topic in fields.pop("topics").items()}
            return cls(nodes, topics, **fields)
        except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
            why = f"it lacks {error}" if isinstance(error, KeyError) else error
            raise ValueError(f"{path} is not a valid snapshot: {why}") from None


def _check_configs(owner: str, configs: Mapping[str, str], known: Sequence[str]) -> None:
    for name in configs.keys() - known:
        hint = f"; did you mean {near}?" if (near := most_similar(name, known)) else ""
        raise ValueError(f"{owner} has the config {name}, which a snapshot cannot hold{hint}")


def _chosen(counts: Mapping[str, int], topics: Sequence[str]) -> list[str]:
    if missing := [name for name in topics if name not in counts]:
        raise ValueError(f"there is no topic {missing[0]}")
    chosen = sorted(set(topics) or counts)
    if (count := sum(counts[name] for name in chosen)) > MAX_PARTITIONS:
        how = "choose some topics with --topics, or topics=[…] in Python"
        raise ValueError(
            f"{count:,} partitions are more than the limit of {MAX_PARTITIONS:,}; {how}"
        )
    return chosen


def _take(admin: Admin, wanted: Sequence[str]) -> Snapshot:
    cluster, quorum = admin.describe_cluster(), admin.describe_quorum()
    names = list(admin.list_topics(internal=True))
    found = admin.describe_topics(_chosen(dict.fromkeys(names, 0), wanted)) if names else {}
    _chosen({name: len(topic.partitions) for name, topic in found.items()}, wanted)
    entries = admin.describe_configs([("topic", name) for name in found])
    moves = {tp: move for tp, move in admin.list_reassignments().items() if tp.topic in found}
    targets: dict[tuple[str, int], list[int]] = {
        tp: [id for id in move.replicas if id not in move.removing] for tp, move in moves.items()
    }
    topics = {
        name: TopicLayout(
            [targets.get((name, n), list(it.replicas)) for n, it in enumerate(topic.partitions)],
            _values(entries["topic", name], TOPIC_CONFIGS),  # type: ignore[index]
        )
        for name, topic in found.items()
    }
    entries = admin.describe_configs([("broker", str(id)) for id in sorted(cluster.brokers)])
    first, *others = (_values(configs, BROKER_CONFIGS, True) for configs in entries.values())
    voters = {replica.node_id for replica in quorum.replicas if replica.is_voter}
    placed = {id for topic in topics.values() for replicas in topic.replicas for id in replicas}
    registered = admin.describe_cluster(include_fenced=True)  # also those that are down
    brokers = placed | cluster.brokers.keys() | (registered.brokers.keys() & voters)
    nodes = [
        NodeLayout(n, registered.racks.get(n), n in brokers, n in voters)
        for n in sorted(brokers | voters)
    ]
    notes = _notes(nodes, cluster.brokers, found.values())
    if unknown := sorted(brokers - registered.brokers.keys()):
        notes.append(f"the racks of the brokers {unknown}, so no rack's failure includes them")
    if moves:
        notes.append(f"that {len(moves)} partitions are being moved; the copy has their targets")
    if differ := sorted({name for other in others for name, _ in other.items() ^ first.items()}):
        notes.append(
            f"the brokers differ in {', '.join(differ)}; broker {min(cluster.brokers)} counts"
        )
    if len(topics) < len(names):
        notes.append(f"{len(names) - len(topics)} other topics")
    return Snapshot(nodes, topics, first, notes, sorted(brokers - cluster.brokers.keys()))


def _values(
    entries: Mapping[str, ConfigEntry], names: Sequence[str], is_broker: bool = False
) -> dict[str, str]:
    """A topic's default is left out, because the copy's brokers have the same one."""
    return {
        name: entry.value
        for name in names
        if (entry := entries.get(name)) and entry.value is not None
        if is_broker or entry.source is not ConfigSource.DEFAULT_CONFIG
    }


def _notes(
    nodes: Sequence[NodeLayout], alive: Mapping[int, str], topics: Iterable[TopicDescription]
) -> list[str]:
    """What the copy lacks, or has differently."""
    notes = ["records, groups, quotas, security, hardware, and the network's speed"]
    if down := [node.id for node in nodes if node.is_broker and node.id not in alive]:
        notes.append(f"that the brokers {down} are down; they run in the copy")
    if apart := [node.id for node in nodes if not node.is_broker]:
        notes.append(f"the racks and configs of the controllers {apart}, which no broker reports")
    partitions = [partition for topic in topics for partition in topic.partitions]
    if count := sum(
        len(partition.in_sync_replicas) < len(partition.replicas) for partition in partitions
    ):
        notes.append(f"that {count} partitions are under-replicated; the copy is healthy")
    if count := sum(partition.leader != partition.replicas[0] for partition in partitions):
        notes.append(
            f"the current leaders of {count} partitions; their first replicas lead the copy"
        )
    return notes
