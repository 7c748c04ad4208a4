"""More invariants, whose violation shows only as a delay, or after further, rare faults.

      StrongElr                the eligible leader replicas have all committed records
      SingleVote               a vote never changes within its epoch, even after a restart
      VotersInLog              a node forgets a voter change whose record it has truncated
      LeaderResigns            the quorum's leader resigns before it stops cleanly, and keeps
                               telling the voters for 5 s
      SingleOwner              a coordinator gives a partition to one member at a time (KIP-848)
      CurrentOffsets           a new coordinator tells offsets only when it knows of every commit
      LoadedGroupsAreEqual     loading a coordinator's log gives the groups that it has in memory

The last one is checked only at the end. The others, like those of `search`, apply after every turn.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.engine.broker.member import Member
from minikafka.engine.group.classic import ClassicGroup
from minikafka.engine.group.classic_states import State
from minikafka.engine.group.coordinator import TOPIC as GROUPS
from minikafka.engine.group.shard import Shard
from minikafka.engine.metadata.cluster import ELR_VERSION
from minikafka.engine.metadata.image import PartitionImage, is_active
from minikafka.engine.raft.quorum_state import NOBODY
from minikafka.engine.raft.raft import Raft, Role
from minikafka.engine.replica.partition import Partition
from minikafka.lab.experiments.search.invariants import (
    Invariants,
    Key,
    View,
    Violation,
    is_in_service,
)
from minikafka.node import Request
from minikafka.simulator.machine import SimulatedBroker
from minikafka.wire.messages.end_quorum_epoch import EndQuorumEpochRequest

RESIGNATION_US = 5_000_000


class Promises(Invariants):
    """Also tells a schedule which nodes have recovered."""

    def __init__(self, hosts: Sequence[SimulatedBroker]) -> None:
        super().__init__(hosts)
        self._votes: dict[tuple[bytes, int], int] = {}  # by directory id and epoch
        self._stopping: dict[object, int] = {}  # nodes, and when each began to stop
        self._told: dict[SimulatedBroker, int] = {}  # the epoch of the last EndQuorumEpoch to each

    def watch(self, host: SimulatedBroker, is_rival: bool = False) -> None:
        super().watch(host, is_rival)
        close, deliver = host.close, host._deliver

        def watched_close() -> None:
            self._stopping.setdefault(host.node, host._sim.now)
            close()

        def watched_deliver(message: Any, cause: int) -> None:
            if type(message) is Request and type(message.body) is EndQuorumEpochRequest:
                self._told[host] = message.body.topics[0].partitions[0].leader_epoch
            deliver(message, cause)

        host.close = watched_close  # type: ignore[method-assign]
        host._deliver = watched_deliver  # type: ignore[method-assign]

    def check(self, host: SimulatedBroker) -> None:
        super().check(host)
        quorum = host.node.quorum
        if host.node in self._stopping and not host.node.is_leaving:
            self._check_resignation(host, self._stopping.pop(host.node))
        log = quorum.log
        if (offset := log.history.latest.offset) >= log.end_offset:
            raise Violation(
                f"VotersInLog: {host.name} uses the voters of offset {offset}, but its metadata "
                f"log ends at {log.end_offset}"
            )

    def _check_resignation(self, host: SimulatedBroker, began: int) -> None:
        """A leader may stop early only if the voters know of it, or if one of them is missing."""
        quorum, now = host.node.quorum, host._sim.now
        if quorum.role is Role.LEADER and not quorum.is_alone:
            raise Violation(f"LeaderResigns: {host.name} stops, and has named no successor")
        others = [self.hosts[each.node_id] for each in quorum.voters.others(quorum.me.node_id)]
        is_waiting = quorum.is_stopping and quorum.role is Role.RESIGNED and len(others) > 1
        is_early = now < began + RESIGNATION_US
        if not (is_waiting and is_early and all(each.alive for each in others)):
            return
        for other in others:
            voter = other.node.quorum
            trusts = voter.follower is not None and voter.follower.trusts_until > now
            if trusts and self._told.get(other, -1) < voter.epoch == quorum.epoch:
                raise Violation(f"LeaderResigns: {host.name} stops, and has not told {other.name}")

    def _check_quorum(self, name: str, quorum: Raft) -> None:
        super()._check_quorum(name, quorum)
        ballot, vote = (quorum.me.directory_id, quorum.epoch), quorum.election.voted_id
        if self._votes.get(ballot, NOBODY) not in (NOBODY, vote):
            raise Violation(f"SingleVote: {name} took back its vote of epoch {quorum.epoch}")
        self._votes[ballot] = vote

    def _check_isr(self, key: Key, image: PartitionImage) -> None:
        super()._check_isr(key, image)
        eligible = image.eligible_leader_replicas  # may be stale while the feature is off
        if eligible and self.image.features.get(ELR_VERSION) and key not in self.unprotected:
            self._check_has("StrongElr", key, eligible, self.committed.get(key, 0))

    def _check_partition(
        self, member: Member, partition: Partition, view: View, before: View | None
    ) -> None:
        super()._check_partition(member, partition, view, before)
        shard = member.groups.shards.get(partition.index) if partition.topic == GROUPS else None
        if shard is None or partition.leadership is None:
            return
        key = partition.topic, partition.index, member.replicas.topic_id(partition)
        inherited = min(self.committed.get(key, 0), partition.leadership.epoch_start_offset)
        if shard.knows_committed and view.high_watermark < inherited:
            raise Violation(f"CurrentOffsets: {member.name} would tell old offsets of {partition}")
        for name, group in shard.groups.items():
            if shard.is_loaded and not isinstance(group, ClassicGroup):
                owned = [tp for each in group.members.values() for tp in each.current.owned]
                if len(set(owned)) < len(owned):
                    raise Violation(f"SingleOwner: two members of {name} own the same partition")

    def has_given_up(self, topic: str) -> bool:
        """Whether this topic may have lost committed records without breaking a promise."""
        return any(key[0] == topic for key in self.unprotected)

    def check_groups(self) -> None:
        """Load each shard again. A classic rebalance in progress is only in memory."""
        for member in self.members.values():
            for live in member.groups.shards.values() if member.is_open else ():
                loaded = Shard(member.groups, live.log)
                loaded.load_all()
                for name, group in live.groups.items() if live.is_loaded else ():
                    if group.state in (State.PREPARING, State.COMPLETING):
                        continue
                    before, after = _stored(live, name), _stored(loaded, name)
                    if before != after:
                        raise Violation(
                            f"LoadedGroupsAreEqual: {member.name} has {before} for group {name}, "
                            f"but its log has {after}"
                        )

    def recovered(self, node_id: int) -> bool:
        """Whether a node is in the ISR of all its partitions, and no disk fault is due."""
        host = self.hosts[node_id]
        return (
            host.alive
            and not host.files.fails_flush
            and (_is_whole(host.node) or not self.members[node_id].membership.is_broker)
            and all(
                node_id in image.isr
                for _, _, image in self.image.partitions()
                if node_id in image.replicas
            )
        )

    def is_current(self, node_id: int) -> bool:
        """Whether a node has the newest metadata and, if it is a broker, is in service."""
        member = self.members[node_id]
        if not self.hosts[node_id].alive or member.metadata_offset < self._read_to:
            return False
        if not member.membership.is_broker:
            return True
        registered = self.image.brokers.get(node_id)
        return is_in_service(member) and registered is not None and is_active(registered)


def _stored(shard: Shard, name: str) -> object:
    """A group's members and offsets."""
    group, members = shard.groups.get(name), list[Any]()
    if group is not None:
        described = shard.describe(name) if isinstance(group, ClassicGroup) else group.describe()
        members = sorted(described.members, key=lambda each: each.member_id)
    return members, {tp: each.value for tp, each in shard.offsets.of(name).items()}


def _is_whole(member: Any) -> bool:
    return is_in_service(member) and not any(each.log.missing for each in member.replicas)
