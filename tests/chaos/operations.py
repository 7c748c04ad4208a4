"""The operator's steps in a chaos schedule. They use the public `Admin`, also during an outage.

A step may fail, for example because no controller is reachable. Some steps give up a guarantee, and
the checks are told so: with min.insync.replicas = 1, one power failure may lose records.

A schedule can name these steps:

- `config TOPIC NAME=VALUE`, `config-cluster NAME=VALUE`, `feature NAME=LEVEL`: change a config or a
  feature.
- `move PARTITION 2,3`, `cancel PARTITION`: move or resize a partition; cancel all moves.
- `elect PARTITION`, `elect-unclean scratch`: hold an election.
- `create TOPIC`, `create-delete TOPIC`, `toggle-wide TOPIC`: create a topic; also delete it; create
  one with 105 partitions, or delete it if it exists.
- `recreate scratch`, `grow scratch`: delete and create the topic; add a partition.
- `delete-records PARTITION PERCENT`: delete the oldest records.
- `add-voter NODE`, `remove-voter NODE`, `unregister NODE`: change the cluster's members.
- `inspect GROUP`, `edit-offsets GROUP`: describe a group; set and delete the offsets of a group
  other than `readers`.
- `join consumer-3 PROTOCOL`, `subscribe consumer-1 TOPICS`: add a member, with `classic` or
  `consumer`; change a subscription.
- `leave consumer-1`, `vanish consumer-1`: close a member; kill it.
- `kill-clerk clerk-1`, `pause-clerk clerk-1`, `clone-clerk clerk-1`: kill or pause a program; start
  a second instance with its transactional id.
- `kill-committing NODE`: kill a node within 1 ms after a clerk's next commit begins.
"""

from __future__ import annotations

from contextlib import suppress

from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.log.directory import LOGS_PER_TURN
from minikafka.wire.errors import KafkaError
from minikafka.wire.types import uuid_text
from tests.chaos.faults import Machines
from tests.chaos.schedules import PARTITIONS, SCRATCH, TOPIC, Fault
from tests.chaos.workload import GROUP, Workload

TIMEOUT_MS = 5_000
EVERYTHING = 1 << 62
LARGEST_RECORD_BYTES = 200
"""More than a record of the load takes in a log, even in a compressed batch of its own."""


class Operator:
    """Carries out steps, and remembers which records it has allowed the brokers to delete."""

    def __init__(self, workload: Workload, machines: Machines) -> None:
        self.workload = workload
        self.machines = machines
        self.invariants = machines.invariants
        self._kept: dict[str, int] = {}  # how many of a log's newest records retention must keep
        self._deleted: dict[tuple[str, int], int] = {}

    def new_topic(self, name: str) -> NewTopic:
        configs = self.workload.configs(name)
        for config, value in configs.items():
            self._note_retention(name, config, value)
        return NewTopic(name, partitions=PARTITIONS, replication_factor=3, configs=configs)

    def may_delete_below(self, tp: tuple[str, int]) -> int:
        offset = self._deleted.get(tp, 0)
        if tp[0] not in self._kept:
            return offset
        if tp[0] != TOPIC or any(key[:2] == tp for key in self.invariants.unprotected):
            return EVERYTHING
        ends = (end for key, end in self.invariants.committed.items() if key[:2] == tp)
        return max(offset, max(ends, default=0) - self._kept[tp[0]])

    def _note_retention(self, topic: str, name: str, value: str) -> None:
        if name in ("retention.bytes", "retention.ms") and value != "-1":
            count = int(value) // LARGEST_RECORD_BYTES if name == "retention.bytes" else 0
            self._kept[topic] = min(self._kept.get(topic, count), count)

    def perform(self, step: Fault) -> None:
        with self.workload.sim.admin(default_api_timeout_ms=TIMEOUT_MS) as admin:
            for act in self._on_topics, self._on_partitions, self._on_nodes, self._on_groups:
                with suppress(KafkaError):
                    act(admin, step)

    def _on_topics(self, admin: Admin, step: Fault) -> None:
        name, _, value = (step.other or step.target).partition("=")
        match step.what:
            case "create" | "create-delete":
                admin.create_topics([NewTopic(step.target, partitions=2, replication_factor=3)])
                if step.what == "create-delete":
                    admin.delete_topics([step.target])
            case "toggle-wide" if step.target in self.invariants.image.topics:
                admin.delete_topics([step.target])
            case "toggle-wide":  # so many partitions that a broker needs several turns
                admin.create_topics([NewTopic(step.target, LOGS_PER_TURN + 5, 3)])
                producer = self.workload.sim.producer(max_block_ms=500)
                try:
                    for index in range(LOGS_PER_TURN):
                        producer.send(step.target, b"wide", partition=index)
                finally:
                    producer.close(500)
            case "recreate":
                with suppress(KafkaError):
                    admin.delete_topics([SCRATCH])
                admin.create_topics([self.new_topic(SCRATCH)])
            case "grow":
                admin.create_partitions({SCRATCH: PARTITIONS + 1})
            case "config" | "config-cluster":
                self.invariants.is_weakened |= (name, value) == ("min.insync.replicas", "1")
                self._note_retention(step.target, name, value)
                resource = ("topic", step.target) if step.other else ("broker", "")
                admin.alter_configs({resource: {name: value}})
            case "feature":
                self.invariants.is_weakened |= name != "kraft.version"
                admin.update_features({name: int(value)}, downgrade=value == "0")

    def _on_partitions(self, admin: Admin, step: Fault) -> None:
        topic, _, index = step.target.rpartition("-")
        tp = topic, int(index) if index.isdecimal() else 0
        match step.what:
            case "move":
                replicas = [int(each) for each in step.other.split(",")]
                self.invariants.is_weakened |= len(replicas) != 3
                admin.reassign_partitions({tp: replicas})
            case "cancel":
                moving: list[tuple[str, int]] = [*admin.list_reassignments()]
                admin.reassign_partitions(dict.fromkeys(moving or [tp]))
            case "elect":
                admin.elect_leaders([tp])
            case "elect-unclean":
                self.invariants.lossy_topics.add(SCRATCH)
                admin.elect_leaders([(SCRATCH, n) for n in range(PARTITIONS)], unclean=True)
            case "delete-records":
                acknowledged = self.workload.history.acknowledged.get(tp)
                if acknowledged:
                    offset = (acknowledged[-1][0] + 1) * int(step.other) // 100
                    self._deleted[tp] = max(self._deleted.get(tp, 0), offset)
                    admin.delete_records({tp: offset})

    def _on_nodes(self, admin: Admin, step: Fault) -> None:
        host = self.machines.find(step.target)
        if host is None:
            return
        node_id, invariants = host.node.static.node_id, self.invariants
        member, voters = invariants.members[node_id], invariants.quorum.voters
        match step.what:
            case "unregister" if host.name in self.machines.hosts:  # not a replacement
                self.machines.unregistered.add(node_id)
                invariants.is_weakened = True  # the controller forgets which records it has
                invariants.distrust(node_id)
                admin.unregister_broker(node_id)
            case "add-voter" if member.membership.listeners:
                listener = f"CONTROLLER://{host.name}:9093"
                admin.add_raft_voter(node_id, member.identity.directory_id, [listener])
            case "remove-voter" if node_id in voters.by_id:
                if {each.node_id for each in voters} - {node_id} <= invariants.intact(voters):
                    self.machines.voters_may_change = True
                    admin.remove_raft_voter(node_id, uuid_text(voters.by_id[node_id].directory_id))

    def _on_groups(self, admin: Admin, step: Fault) -> None:
        match step.what:
            case "inspect":
                admin.describe_quorum()
                admin.list_consumer_groups()
                admin.list_consumer_group_offsets(step.target)
                admin.describe_consumer_groups([step.target])
            case "edit-offsets" if step.target != GROUP:
                admin.alter_consumer_group_offsets(step.target, {(TOPIC, 0): 1, (TOPIC, 1): 1})
                admin.delete_consumer_group_offsets(step.target, [(TOPIC, 0)])
                admin.delete_consumer_groups([step.target])
