"""Elects a partition's leader and derives the resulting changes.

      broker 1 is fenced                    t-0: replicas 1 2 3, isr 1 2, leader 1
        │  it leaves every ISR                   isr 2
        ▼  a new leader, if it led               isr 2, leader 2
      PartitionChange(t-0: isr 2, leader 2)

rules/failover.py decides who is eligible and who leads. This module applies those decisions to
a partition's metadata.

It also completes reassignments: as soon as every added replica is in the ISR, the old
replicas are removed. See Kafka's PartitionChangeBuilder, which produces the same records.

Differs: in Kafka a broker can stay eligible, or lead as the last leader, after it has stopped being
a replica of the partition. Here it cannot.
Differs: a change of min.insync.replicas keeps the eligible replicas of a partition whose ISR is
still too small. Kafka clears them, and may then need an unclean election for that partition.
Differs: a partition's only replica leads even if no last leader is known. In Kafka, that partition
stays without a leader.
Differs: if a partition has several replicas and none is known to be complete, a last leader that
returns with a new disk is not elected at once. Kafka can elect it, and so empty the other logs.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from enum import Enum
from typing import TYPE_CHECKING, NamedTuple

from minikafka.engine.metadata.image import (
    MetadataImage,
    PartitionImage,
    TopicImage,
    has_online,
    is_active,
)
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.messages.metadata_records import NO_LEADER, RECOVERING
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.engine.metadata.cluster import Cluster


class Election(Enum):
    """The kinds of leader election."""

    PREFERRED = "preferred"
    ONLINE = "online"
    UNCLEAN = "unclean"


class Conditions(NamedTuple):
    """The conditions of a partition change. `can_lead` says whether a broker is alive."""

    can_lead: Callable[[int], bool]
    min_isr: int
    has_elr: bool
    election: Election = Election.ONLINE
    unclean: int = NO_LEADER
    """A broker that did not shut down cleanly: its replicas are no longer eligible."""
    rules: RuleSet = OUR_RULES


def settle(old: PartitionImage, wanted: PartitionImage, given: Conditions) -> PartitionImage:
    """Complete the `wanted` state: finish a reassignment, elect a leader, and update the epochs."""
    new = _finish_reassignment(wanted)
    new = new._replace(eligible_leader_replicas=_eligible(old, new, given))
    leader, is_unclean = _elect(old, new, given)
    if is_unclean:
        new = new._replace(
            isr=(leader,), eligible_leader_replicas=(), leader_recovery_state=RECOVERING
        )
    elif leader in new.eligible_leader_replicas:
        rest = tuple(replica for replica in new.eligible_leader_replicas if replica != leader)
        waits = given.has_elr and given.min_isr > 1  # or else the leader commits without the rest
        new = new._replace(isr=(leader,), eligible_leader_replicas=rest if waits else ())
    elif old.isr and not new.isr and not given.has_elr:
        # Only the last in-sync replicas may lead later.
        last_isr = tuple(replica for replica in old.isr if replica in new.replicas)
        new = new._replace(isr=last_isr or new.replicas[:1])
    if leader >= 0:
        new = new._replace(last_known_elr=())
    elif given.has_elr and not old.last_known_elr:
        new = new._replace(last_known_elr=_last_leader(old, new))
    # A removed replica must stop fetching from the leader, so a removal also starts a new epoch.
    is_new_epoch = leader != old.leader or not set(old.replicas) <= set(new.replicas)
    new = new._replace(leader=leader, leader_epoch=old.leader_epoch + is_new_epoch)
    return new._replace(partition_epoch=old.partition_epoch + (new != old))


def _last_leader(old: PartitionImage, new: PartitionImage) -> tuple[int, ...]:
    """The replica to remember for a partition without a leader, in case all of them lose records.

    If the leader was lost before eligible replicas were turned on, only the ISR still names it.
    """
    candidates = [old.leader] if new.isr else [old.leader, *old.isr]
    return tuple(replica for replica in candidates if replica in new.replicas)[:1]


def _finish_reassignment(partition: PartitionImage) -> PartitionImage:
    """Remove the old replicas once the added ones are in sync.

    If fewer replicas are added than removed, all remaining replicas must be in sync.
    """
    adding, removing = partition.adding_replicas, partition.removing_replicas
    if not partition.is_reassigning:
        return partition
    isr = tuple(replica for replica in partition.isr if replica not in removing)
    replicas = tuple(replica for replica in partition.replicas if replica not in removing)
    needed = replicas if len(adding) < len(removing) else adding
    if not isr or not {*adding, *needed} <= {*isr}:  # `not isr` matters only for an empty target
        return partition
    return partition._replace(
        isr=isr,
        replicas=replicas,
        directories=tuple(map(partition.directory, replicas)),
        removing_replicas=(),
        adding_replicas=(),
    )


def _eligible(old: PartitionImage, new: PartitionImage, given: Conditions) -> tuple[int, ...]:
    """The replicas outside of the ISR that have every committed record.

    If the feature was turned off while the ISR was empty, they stay eligible until one leads.
    """
    if old.isr and not given.has_elr:
        return ()
    lost_data = None if given.unclean == NO_LEADER else given.unclean
    eligible, old_isr = (
        # A reassignment may have removed some.
        [replica for replica in ids if replica in new.replicas]
        for ids in (new.eligible_leader_replicas, old.isr)
    )
    return tuple(
        given.rules.eligible_replicas(eligible, old_isr, new.isr, given.min_isr, lost_data)
    )


def keep_eligible(
    image: MetadataImage, topic_name: str, min_isr: Callable[[str], int] = lambda topic: 1
) -> Iterator[Message]:
    """The records that undo a ClearElrRecord where the ISR is smaller than the new `min_isr`.

    Such a partition commits nothing, so its eligible replicas stay complete. An empty name means
    all topics.
    """
    for topic in [image.topics[topic_name]] if topic_name else image.topics.values():
        for index, partition in topic.partitions.items():
            cleared = partition._replace(eligible_leader_replicas=(), last_known_elr=())
            if cleared != partition and len(partition.isr) < min_isr(topic.name):
                yield cleared.change(topic.topic_id, index, partition)


def _elect(old: PartitionImage, new: PartitionImage, given: Conditions) -> tuple[int, bool]:
    """Return the leader (or NO_LEADER), and whether its election may lose committed records."""
    first = new.replicas[:1] if given.election is Election.PREFERRED else ()
    current = [old.leader] if old.leader in (new.isr or new.eligible_leader_replicas) else []
    preferences = list(dict.fromkeys([*first, *current, *new.replicas]))
    last = old.last_known_elr
    if len(old.replicas) == 1 and not old.complete_replicas:
        last = old.replicas  # no other replica can have more records
    leader = given.rules.next_leader(
        preferences,
        alive=list(filter(given.can_lead, preferences)),
        isr=new.isr,
        eligible=new.eligible_leader_replicas,
        last_leader=last[0] if len(last) == 1 else None,
        allows_unclean=given.election is Election.UNCLEAN,
    )
    if leader is None:
        return NO_LEADER, False
    return leader, leader not in (new.isr or new.eligible_leader_replicas)


class Plan:
    """The records for one partition decision. Each change sees the earlier ones."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.records: list[Message] = []
        self._changed: dict[tuple[bytes, int], PartitionImage] = {}
        self._starting = self._stopping = NO_LEADER  # a broker whose state this decision changes

    def partition(self, topic: TopicImage, index: int) -> PartitionImage:
        """The partition's planned state."""
        return self._changed.get((topic.topic_id, index)) or topic.partitions[index]

    def partitions_of(self, broker_id: int) -> Iterator[tuple[TopicImage, int, PartitionImage]]:
        """The planned state of all partitions that have a replica on a broker."""
        for topic, index, _ in self.cluster.image.partitions_of(broker_id):
            yield topic, index, self.partition(topic, index)

    def change(
        self,
        topic: TopicImage,
        index: int,
        wanted: PartitionImage,
        election: Election | None = None,
        unclean: int = NO_LEADER,
    ) -> PartitionImage:
        """Change a partition to `wanted`, with all resulting changes. Returns its new state.

        Without `election`, the topic's config decides whether the election may be unclean.
        """
        cluster, old = self.cluster, self.partition(topic, index)
        if election is None:
            is_allowed = cluster.allows_unclean_election(topic.name)
            election = Election.UNCLEAN if is_allowed else Election.ONLINE

        def can_lead(broker_id: int) -> bool:
            broker = cluster.brokers.get(broker_id)
            if broker is None or broker_id in (self._stopping, unclean):
                return False
            if broker_id != self._starting and not is_active(broker):
                return False
            return has_online(broker, old.directory(broker_id))

        min_isr = cluster.min_isr(topic.name)
        given = Conditions(can_lead, min_isr, cluster.has_elr, election, unclean, cluster.rules)
        new = settle(old, wanted, given)
        if new != old:
            self.records.append(old.change(topic.topic_id, index, new))
            self._changed[topic.topic_id, index] = new
        return new

    def reset_isr(self, broker_id: int, in_directories: Sequence[bytes] | None = None) -> None:
        """Remove a broker from every ISR, or only for its replicas in these directories."""
        for topic, index, partition in self.partitions_of(broker_id):
            if broker_id not in partition.isr:
                continue
            if in_directories is None or partition.directory(broker_id) in in_directories:
                isr = tuple(replica for replica in partition.isr if replica != broker_id)
                self.change(topic, index, partition._replace(isr=isr))

    def stop(self, broker_id: int) -> None:
        """Move partition leadership away from a broker that is stopping or unreachable."""
        self._stopping = broker_id
        self.reset_isr(broker_id)

    def forget(self, broker_id: int) -> None:
        """Remove a broker that may have lost records from all ISRs and eligible replicas."""
        for topic, index, partition in self.partitions_of(broker_id):
            if broker_id in partition.complete_replicas:
                isr = tuple(replica for replica in partition.isr if replica != broker_id)
                self.change(topic, index, partition._replace(isr=isr), unclean=broker_id)

    def start(self, broker_id: int) -> None:
        """Let a returning broker lead the partitions that have no leader."""
        self._starting = broker_id
        for topic, index, partition in self.partitions_of(broker_id):
            if partition.leader == NO_LEADER:
                self.change(topic, index, partition)
