"""The invariants of a cluster. They are checked after every turn of every broker.

      SingleLeader             the quorum and each partition have at most one leader per epoch
      MonotonicEpoch           epochs never decrease (for a partition: while its broker runs)
      MonotonicHighWatermark   a broker's high watermark never decreases
      ConsistentCommittedData  all brokers see the same batches committed
      MajorityReachedHighWatermark
                               a majority of the voters has flushed all committed metadata
      LeaderInIsr              the leader of a partition is in its ISR
      WeakIsr                  a leader's ISR has all records that this leader has committed
      StrongIsr                the controller's ISR has all records that any leader has committed
      LossIsReported           a broker that has lost committed records of an in-sync or eligible
                               replica does not claim to be intact

Most of them inspect several brokers at once, which no broker can do. The first eight names come
from the TLA+ specification of Kafka replication and from Kafka's Raft simulation test.

The operator can give up a partition's records, by allowing unclean elections, or by weakening the
cluster until a single data loss hits all complete replicas. Such a partition is *unprotected*, and
only SingleLeader, MonotonicEpoch and LeaderInIsr apply to it. tests/chaos/unclean.py describes the
one other loss that Kafka allows.

Little changes in one turn, so only the differences from a broker's previous state are checked.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple, cast

from minikafka.engine.broker.member import Member
from minikafka.engine.log.checkpoint import META_PROPERTIES
from minikafka.engine.log.log import Log
from minikafka.engine.metadata.cluster import Cluster
from minikafka.engine.metadata.image import MetadataImage, PartitionImage
from minikafka.engine.raft.raft import Raft, Role
from minikafka.engine.raft.voters import VoterSet
from minikafka.engine.replica.partition import Partition
from minikafka.record.batch import BatchHeader, batches
from minikafka.simulator.machine import SimulatedBroker

READ_BYTES = 1 << 20
QUORUM = ("the quorum", 0, b"")

Key = tuple[str, int, bytes]
"""A partition: topic, number and topic id. A new topic can reuse the name of a deleted one."""


class Violation(AssertionError):
    """An invariant does not hold. Its text begins with the invariant's name."""


class View(NamedTuple):
    """A broker's state for one partition, as of its last change."""

    epoch: int
    high_watermark: int
    isr: tuple[int, ...] | None  # None: it does not lead the partition


class Invariants:
    """Watches the brokers in one cluster."""

    def __init__(self, hosts: Sequence[SimulatedBroker]) -> None:
        self.hosts: dict[int, SimulatedBroker] = {}
        self.members: dict[int, Member] = {}
        """The latest process of each node that has finished a turn. It may be dead by now."""
        self.unflushed: set[int] = set()
        """Nodes that may have lost data, until they are in every ISR again."""
        self.is_weakened = False  # whether the operator may have left a single complete replica
        self.lossy_topics: set[str] = set()  # those that may have unclean elections
        self.unprotected: set[Key] = set()
        self.start_offsets: dict[tuple[str, int], int] = {}  # the highest on any replica
        self.committed: dict[Key, int] = {}
        self._batches: dict[tuple[Key, int], object] = {}  # identifies the committed batches
        self._leaders: dict[tuple[Key, int], str] = {}
        self._quorums: dict[Raft, tuple[Role, int, int]] = {}
        self._epochs: dict[bytes, int] = {}  # quorum epochs, by directory id
        self._views: dict[Partition, View] = {}
        self._ends: dict[Partition, int] = {}  # the log end offsets, which grow all the time
        self._newest: Member = hosts[0].node  # type: ignore[assignment]
        self._read_to = -1
        self._opened: dict[str, Member] = {}  # each machine's latest process to open its logs
        self._rivals: dict[int, tuple[SimulatedBroker, ...]] = {}  # they compete for one node id
        for host in hosts:
            self.watch(host)

    @property
    def image(self) -> MetadataImage:
        """The newest committed metadata that any broker has read."""
        return self._newest.image

    @property
    def quorum(self) -> Raft:
        """The quorum as the node with that metadata sees it."""
        return self._newest.quorum

    def min_isr(self, topic: str) -> int:
        return Cluster(self.image, self._newest.static).min_isr(topic)

    def intact(self, voters: VoterSet) -> set[int]:
        """The voters that still have the disk with which they were added."""
        return {
            each.node_id
            for each in voters
            if each.matches(each.node_id, self.members[each.node_id].identity.directory_uuid)
            and self.hosts[each.node_id].files.exists(META_PROPERTIES)
        }

    def distrust(self, node_id: int) -> None:
        """Note that this node may have lost data."""
        self.unflushed.add(node_id)
        self._check_image()

    def watch(self, host: SimulatedBroker, is_rival: bool = False) -> None:
        """Check this machine after each turn. It replaces any other machine with its node id.

        A rival does so only when it has registered.
        """
        turn, node_id = host._take_turn, host.node.static.node_id
        if is_rival:
            self._rivals[node_id] = self.hosts[node_id], host
        else:
            self.hosts[node_id], self.members[node_id] = host, cast(Member, host.node)
            self._rivals.pop(node_id, None)

        def watched_turn() -> None:
            turn()
            if host.alive:
                self.check(host)

        host._take_turn = watched_turn  # type: ignore[method-assign]

    def check(self, host: SimulatedBroker) -> None:
        """Raises Violation."""
        member: Any = host.node
        quorum, node_id = member.quorum, member.static.node_id
        if self.hosts[node_id] is host:
            self.members[node_id] = member
            if member.is_open and self._opened.get(host.name) is not member:
                self._check_claim(member)
        if (quorum.role, quorum.epoch, quorum.high_watermark) != self._quorums.get(quorum):
            self._check_quorum(host.name, quorum)
        if member.metadata_offset > self._read_to:
            self._newest, self._read_to = member, member.metadata_offset
            self._check_image()
        if not is_in_service(member):
            return
        views, ends = self._views, self._ends
        for partition in member.replicas:
            leadership, log = partition.leadership, partition.log
            isr = None if leadership is None else leadership.isr
            seen = partition.leader_epoch, partition.high_watermark, isr
            before = views.get(partition)
            if seen != before or log.log_end_offset < ends[partition]:
                views[partition] = view = View(*seen)
                self._check_partition(member, partition, view, before)
            ends[partition] = log.log_end_offset
            if log.log_start_offset:
                tp = partition.topic, partition.index
                self.start_offsets[tp] = max(log.log_start_offset, self.start_offsets.get(tp, 0))

    def _check_claim(self, member: Member) -> None:
        """Compare the logs that a broker has just opened with those of its previous process."""
        node_id = member.static.node_id
        previous, self._opened[member.name] = self._opened.get(member.name), member
        if previous is None or node_id not in self.unflushed or member.previous_epoch < 0:
            return
        for topic, index, image in member.image.partitions_of(node_id):
            if node_id not in image.complete_replicas:  # no election relies on this replica
                continue
            old, new = (each.replicas.find(topic.topic_id, index) for each in (previous, member))
            if old in self._views and old.log.ends is not None and len(image.replicas) > 1:
                count, before = new.log.log_end_offset if new else 0, self._views[old]
                if count < before.high_watermark and topic.name not in self.lossy_topics:
                    raise Violation(
                        f"LossIsReported: {member.name} claims to be intact, but has {count} of "
                        f"the {before.high_watermark} committed records that it had of {old}"
                    )

    def _check_image(self) -> None:
        for node_id, rivals in self._rivals.items():
            for host in rivals:
                member, registered = cast(Member, host.node), self.image.brokers.get(node_id)
                if registered and registered.log_dirs == [member.identity.directory_uuid]:
                    self.hosts[node_id], self.members[node_id] = host, member
        for topic, index, image in self.image.partitions():
            key = topic.name, index, topic.topic_id
            is_exposed = self.is_weakened and {*image.complete_replicas} <= self.unflushed
            if is_exposed or topic.name in self.lossy_topics:
                self.unprotected.add(key)
            self._check_isr(key, image)

    def _check_quorum(self, name: str, quorum: Raft) -> None:
        role, epoch, high_watermark = quorum.role, quorum.epoch, quorum.high_watermark
        known = self._quorums.get(quorum, (role, epoch, 0))[2]
        self._quorums[quorum] = role, epoch, high_watermark
        if epoch < self._epochs.get(quorum.me.directory_id, 0):
            raise Violation(f"MonotonicEpoch: {name} went back to epoch {epoch} of the quorum")
        self._epochs[quorum.me.directory_id] = epoch
        if high_watermark < known:
            raise Violation(
                f"MonotonicHighWatermark: the quorum's value on {name} fell from {known} to "
                f"{high_watermark}"
            )
        if high_watermark > known:
            self._check_batches(name, QUORUM, quorum.log.log, known, high_watermark)
        if role is Role.LEADER:
            self._check_leader(QUORUM, epoch, name)
            self._check_majority(quorum)

    def _check_majority(self, quorum: Raft) -> None:
        """During a voter change, either set may have committed. A lost disk may have had it."""
        offset = quorum.high_watermark
        for voters in quorum.log.history.before(offset).voters, quorum.voters:
            ends = {
                each: self.members[each].quorum.flushed_end_offset for each in self.intact(voters)
            }
            if len(voters) - sum(end < offset for end in ends.values()) >= voters.majority:
                return
        raise Violation(
            f"MajorityReachedHighWatermark: {quorum} considers {offset} records committed, but "
            f"the voters have {ends} on their disks"
        )

    def _check_leader(self, key: Key, epoch: int, name: str) -> None:
        leader = self._leaders.setdefault((key, epoch), name)
        if leader != name:
            raise Violation(f"SingleLeader: {leader} and {name} lead {_text(key)} in epoch {epoch}")

    def _check_partition(
        self, member: Member, partition: Partition, view: View, before: View | None
    ) -> None:
        name, topic_id = member.name, member.replicas.topic_id(partition)
        key = partition.topic, partition.index, topic_id
        if view.isr is not None:
            self._check_leader(key, view.epoch, name)
        if before is not None and view.epoch < before.epoch:
            raise Violation(
                f"MonotonicEpoch: {name} went back to epoch {view.epoch} of {partition}"
            )
        if key in self.unprotected or partition.topic in self.lossy_topics:
            return
        known = before.high_watermark if before is not None else 0
        if view.high_watermark < known:
            raise Violation(
                f"MonotonicHighWatermark: the value for {partition} on {name} fell from {known} to "
                f"{view.high_watermark}"
            )
        if view.high_watermark > known:
            self._check_batches(name, key, partition.log, known, view.high_watermark)
        if view.isr is not None and len(partition.image.replicas) > 1:
            self._check_has("WeakIsr", key, view.isr, view.high_watermark)
        if view.high_watermark > self.committed.get(key, 0):
            self.committed[key] = view.high_watermark
        topic = self.image.topics.get(partition.topic)
        if topic and topic.topic_id == topic_id and partition.index in topic.partitions:
            self._check_isr(key, topic.partitions[partition.index])

    def _check_batches(self, name: str, key: Key, log: Log, offset: int, end: int) -> None:
        """Compare the batches in [offset, end), which this broker now considers committed."""
        for _, _, header in read_batches(log, offset, end):
            batch: object = header.crc
            if log.config.compact:  # the cleaner changes the checksum
                batch = header.partition_leader_epoch, header.producer_id, header.base_sequence
            if self._batches.setdefault((key, header.last_offset), batch) != batch:
                raise Violation(
                    f"ConsistentCommittedData: {name} has a different batch at offset "
                    f"{header.base_offset} of {_text(key)}"
                )

    def _check_isr(self, key: Key, image: PartitionImage) -> None:
        if image.leader >= 0 and image.leader not in image.isr:
            raise Violation(f"LeaderInIsr: {image.leader} leads {_text(key)}, ISR {image.isr}")
        if key not in self.unprotected:
            self._check_has("StrongIsr", key, image.isr, self.committed.get(key, 0))

    def _check_has(self, name: str, key: Key, isr: Sequence[int], offset: int) -> None:
        for node_id in isr:
            member = self.members[node_id]
            if not member.is_open:
                continue
            if node_id in self.unflushed and not (name == "StrongIsr" and is_in_service(member)):
                continue  # the controller or the leader does not know about the loss yet
            partition = member.replicas.find(key[2], key[1])
            if partition is not None and partition.log.log_end_offset < offset:
                kind = "ELR" if name == "StrongElr" else "ISR"
                raise Violation(
                    f"{name}: {member.name} is in the {kind} {tuple(isr)} of {_text(key)}, and has "
                    f"{partition.log.log_end_offset} of {offset} committed records"
                )


def read_batches(log: Log, offset: int, end: int) -> Iterator[tuple[bytes, int, BatchHeader]]:
    """The batches that a log has in [offset, end), each with its buffer and its position."""
    offset = max(offset, log.log_start_offset)
    while offset < end and (records := log.read(offset, READ_BYTES, end=end).records):
        data = records if isinstance(records, bytes) else records.read()
        for position, header in batches(data):
            yield data, position, header
            offset = header.next_offset


def is_in_service(member: Any) -> bool:
    """Whether this broker has joined the cluster since it started."""
    return member.is_open and member.replicas.cluster is not None


def _text(key: Key) -> str:
    return key[0] if key == QUORUM else f"{key[0]}-{key[1]}"
