"""Requests that change the ISR, the leader or the replicas of existing partitions.

      AlterPartition           the leader of t-0      isr 1 2 3 → 1 2       3 has fallen behind
      ElectLeaders             an admin               leader 2 → 1          preferred 1 has returned
      AlterPartitionReass…     an admin               replicas 1 2 → 2 3

      a reassignment    replicas 1 2 → 2 3 1, adding 3, removing 1     3 starts copying
                        isr 1 2 → 2 3 1    (AlterPartition)            3 has caught up, so:
                        replicas 2 3, isr 2 3                          1 may delete its copy

A leader's view of its partition may be out of date, so its request includes the leader epoch and
the partition epoch, and is rejected if either is stale. A member of the new ISR is accepted only in
the broker epoch in which it caught up (KIP-903).

Each partition succeeds or fails independently. See Kafka's ReplicationControlManager; KIP-455,
KIP-497, KIP-704, KIP-841.

Differs: a new reassignment completely replaces the old one. In Kafka, a replica that was being
removed is still removed even though the new reassignment keeps it, if that reassignment adds and
removes no other replica. Also, if only new replicas are in sync when a reassignment is cancelled,
minikafka holds an unclean election, and the leader counts as recovering. In Kafka, the first
replica leads as if it had been in sync.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from minikafka.engine.controller.elections import Election, Plan
from minikafka.engine.controller.topics import check_replicas
from minikafka.engine.metadata.cluster import Cluster, Decided
from minikafka.engine.metadata.image import PartitionImage, TopicImage, has_online, is_active
from minikafka.wire import messages
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import NO_LEADER, RECOVERING
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.wire.messages import alter_partition
    from minikafka.wire.messages.alter_partition import AlterPartitionRequest
    from minikafka.wire.messages.alter_partition_reassignments import (
        AlterPartitionReassignmentsRequest,
        ReassignablePartition,
    )
    from minikafka.wire.messages.assign_replicas_to_dirs import AssignReplicasToDirsRequest
    from minikafka.wire.messages.elect_leaders import ElectLeadersRequest
    from minikafka.wire.messages.list_partition_reassignments import (
        ListPartitionReassignmentsRequest,
        ListPartitionReassignmentsResponse,
    )

PREFERRED, UNCLEAN = 0, 1
"""The ElectLeaders election types."""


def find(cluster: Cluster, name: str, index: int) -> TopicImage:
    """A partition's topic. Raises KafkaError UNKNOWN_TOPIC_OR_PARTITION."""
    topic = cluster.image.topics.get(name)
    if topic is None:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such topic as {name}")
    if index not in topic.partitions:
        raise KafkaError(
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such partition as {name}-{index}"
        )
    return topic


# --- AlterPartition ---
def alter(cluster: Cluster, body: AlterPartitionRequest) -> Decided:
    cluster.broker(body.broker_id, body.broker_epoch)
    plan = Plan(cluster)
    response = messages.alter_partition.AlterPartitionResponse()
    for each in body.topics:
        result = messages.alter_partition.TopicResult(each.topic_id, [])
        response.topics.append(result)
        topic = cluster.image.topics_by_id.get(each.topic_id)
        for requested in each.partitions:
            try:
                if topic is None:
                    raise KafkaError(ErrorCode.UNKNOWN_TOPIC_ID)
                new = _alter(plan, topic, body.broker_id, requested)
            except KafkaError as error:
                result.partitions.append(
                    messages.alter_partition.PartitionResult(requested.partition_index, error.code)
                )
            else:
                result.partitions.append(
                    messages.alter_partition.PartitionResult(
                        partition_index=requested.partition_index,
                        leader_id=new.leader,
                        leader_epoch=new.leader_epoch,
                        isr=list(new.isr),
                        leader_recovery_state=new.leader_recovery_state,
                        partition_epoch=new.partition_epoch,
                    )
                )
    return plan.records, response


def _alter(
    plan: Plan, topic: TopicImage, sender: int, requested: alter_partition.PartitionData
) -> PartitionImage:
    """Plan an ISR change, and return the partition's new state. Raises KafkaError."""
    if requested.partition_index not in topic.partitions:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    old = plan.partition(topic, requested.partition_index)
    members = requested.new_isr_with_epochs or [
        messages.alter_partition.BrokerState(each) for each in requested.new_isr
    ]
    isr = tuple(each.broker_id for each in members)
    _check_alteration(old, sender, requested, isr)
    for member in members:
        broker = plan.cluster.image.brokers.get(member.broker_id)
        if broker is None or not is_active(broker):
            raise KafkaError(ErrorCode.INELIGIBLE_REPLICA)
        if member.broker_epoch not in (-1, broker.broker_epoch):
            raise KafkaError(ErrorCode.INELIGIBLE_REPLICA)
    wanted = old._replace(isr=isr, leader_recovery_state=requested.leader_recovery_state)
    new = plan.change(topic, requested.partition_index, wanted)
    if new.leader != sender:  # this change completed a reassignment that removes the sender
        raise KafkaError(ErrorCode.NEW_LEADER_ELECTED)
    return new


def _check_alteration(
    old: PartitionImage, sender: int, requested: alter_partition.PartitionData, isr: Sequence[int]
) -> None:
    """Raise KafkaError unless the sender is the leader, its epochs match, and its ISR is valid."""
    if requested.leader_epoch > old.leader_epoch or requested.partition_epoch > old.partition_epoch:
        raise KafkaError(ErrorCode.NOT_CONTROLLER)  # the epoch came from a newer controller
    if requested.leader_epoch < old.leader_epoch:
        raise KafkaError(ErrorCode.FENCED_LEADER_EPOCH)
    if sender != old.leader:
        raise KafkaError(ErrorCode.INVALID_REQUEST)
    if requested.partition_epoch < old.partition_epoch:
        raise KafkaError(ErrorCode.INVALID_UPDATE_VERSION)
    is_recovering = requested.leader_recovery_state == RECOVERING
    if (
        len(set(isr)) < len(isr)
        or not set(isr) <= set(old.replicas)
        or sender not in isr
        or requested.leader_recovery_state not in (0, RECOVERING)
        or (is_recovering and (len(isr) > 1 or old.leader_recovery_state != RECOVERING))
    ):
        raise KafkaError(ErrorCode.INVALID_REQUEST)


# --- ElectLeaders ---
def elect(cluster: Cluster, body: ElectLeadersRequest) -> Decided:
    if body.election_type not in (PREFERRED, UNCLEAN):
        why = f"Unknown election type {body.election_type}"
        raise KafkaError(ErrorCode.INVALID_REQUEST, why)
    is_unclean = body.election_type == UNCLEAN
    plan = Plan(cluster)
    response = messages.elect_leaders.ElectLeadersResponse()
    requested: Iterable[tuple[str, Iterable[int]]]
    if body.topic_partitions is None:
        requested = [(each.name, list(each.partitions)) for each in cluster.image.topics.values()]
    else:
        requested = [(each.topic, each.partitions) for each in body.topic_partitions]
    for name, indexes in requested:
        result = messages.elect_leaders.ReplicaElectionResult(name, [])
        response.replica_election_results.append(result)
        for index in indexes:
            code, message = ErrorCode.NONE, None
            try:
                _elect(plan, find(cluster, name, index), index, is_unclean)
            except KafkaError as error:
                if body.topic_partitions is None and error.code == ErrorCode.ELECTION_NOT_NEEDED:
                    continue  # a request for all partitions omits those that need no election
                code, message = error.code, error.message
            result.partition_result.append(
                messages.elect_leaders.PartitionResult(index, code, message)
            )
    return plan.records, response


def _elect(plan: Plan, topic: TopicImage, index: int, is_unclean: bool) -> None:
    old = plan.partition(topic, index)
    if old.leader != NO_LEADER if is_unclean else old.leader == old.replicas[0]:
        raise KafkaError(ErrorCode.ELECTION_NOT_NEEDED)
    election = Election.UNCLEAN if is_unclean else Election.PREFERRED
    if plan.change(topic, index, old, election) == old:
        raise KafkaError(
            ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE
            if is_unclean
            else ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
        )


def balance(cluster: Cluster, limit: int) -> list[Message]:
    """Restore preferred leaders where possible. Where there is no leader and the topic allows it,
    hold an unclean election. At most `limit` partitions change."""
    plan = Plan(cluster)
    for topic, index, partition in cluster.image.partitions():
        if len(plan.records) >= limit:
            break
        if partition.leader == NO_LEADER:
            if cluster.allows_unclean_election(topic.name):
                plan.change(topic, index, partition, Election.UNCLEAN)
        elif (
            partition.leader != partition.replicas[0]
            and cluster.config.auto_leader_rebalance_enable
        ):
            plan.change(topic, index, partition, Election.PREFERRED)
    return plan.records


# --- reassignments ---
def alter_reassignments(cluster: Cluster, body: AlterPartitionReassignmentsRequest) -> Decided:
    plan = Plan(cluster)
    may_resize = body.allow_replication_factor_change
    response = messages.alter_partition_reassignments.AlterPartitionReassignmentsResponse(
        allow_replication_factor_change=may_resize, error_message=None
    )
    for each in body.topics:
        result = messages.alter_partition_reassignments.ReassignableTopicResponse(each.name, [])
        response.responses.append(result)
        for requested in each.partitions:
            index = requested.partition_index
            code, message = ErrorCode.NONE, None
            try:
                topic = find(cluster, each.name, index)
                if requested.replicas is None:
                    _cancel(plan, topic, index)
                else:
                    _reassign(plan, topic, requested, requested.replicas, may_resize)
            except KafkaError as error:
                code, message = error.code, error.message
            result.partitions.append(
                messages.alter_partition_reassignments.ReassignablePartitionResponse(
                    index, code, message
                )
            )
    return plan.records, response


def _reassign(
    plan: Plan,
    topic: TopicImage,
    requested: ReassignablePartition,
    target: Sequence[int],
    may_resize: bool,
) -> None:
    """Start moving a partition to the `target` brokers."""
    cluster, old = plan.cluster, plan.partition(topic, requested.partition_index)
    check_replicas(cluster, target)
    size = len(set(old.replicas) - set(old.removing_replicas))
    if not may_resize and len(target) != size:
        raise KafkaError(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"The replication factor is changed from {size} to {len(target)}",
        )
    removing = sorted(set(old.replicas) - set(target))
    replicas = (*target, *removing)
    wanted = old._replace(
        replicas=replicas,
        directories=tuple(
            old.directory(each) if each in old.replicas else cluster.default_directory(each)
            for each in replicas
        ),
        removing_replicas=tuple(removing),
        adding_replicas=tuple(sorted({*target} - ({*old.replicas} - {*old.adding_replicas}))),
    )
    plan.change(topic, requested.partition_index, wanted, Election.ONLINE)


def _cancel(plan: Plan, topic: TopicImage, index: int) -> None:
    """Cancel a reassignment and restore the original replicas."""
    old = plan.partition(topic, index)
    if not old.is_reassigning:
        raise KafkaError(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS)
    replicas = tuple(each for each in old.replicas if each not in old.adding_replicas)
    isr = tuple(each for each in old.isr if each in replicas)
    candidates = old.complete_replicas or old.last_known_elr
    is_unclean = bool(candidates) and {*candidates}.isdisjoint(replicas)
    if is_unclean and not plan.cluster.allows_unclean_election(topic.name):
        raise KafkaError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Unable to revert partition assignment for {topic.name}:{index} because it would "
            "require an unclean leader election.",
        )
    wanted = old._replace(
        replicas=replicas,
        isr=isr,
        directories=tuple(map(old.directory, replicas)),
        removing_replicas=(),
        adding_replicas=(),
    )
    plan.change(topic, index, wanted)


def list_reassignments(
    cluster: Cluster, body: ListPartitionReassignmentsRequest
) -> ListPartitionReassignmentsResponse:
    response = messages.list_partition_reassignments.ListPartitionReassignmentsResponse(
        error_message=None
    )
    topics = cluster.image.topics
    requested: Iterable[tuple[str, Iterable[int]]]
    if body.topics is None:
        requested = [(each.name, each.partitions) for each in topics.values()]
    else:
        requested = [
            (each.name, each.partition_indexes) for each in body.topics if each.name in topics
        ]
    for name, indexes in requested:
        partitions = topics[name].partitions
        ongoing = [
            messages.list_partition_reassignments.OngoingPartitionReassignment(
                index, list(each.replicas), list(each.adding_replicas), list(each.removing_replicas)
            )
            for index in indexes
            if (each := partitions.get(index)) is not None and each.is_reassigning
        ]
        if ongoing:
            response.topics.append(
                messages.list_partition_reassignments.OngoingTopicReassignment(name, ongoing)
            )
    return response


# --- AssignReplicasToDirs ---
def assign_directories(cluster: Cluster, body: AssignReplicasToDirsRequest) -> Decided:
    broker = cluster.broker(body.broker_id, body.broker_epoch)
    plan = Plan(cluster)
    response = messages.assign_replicas_to_dirs.AssignReplicasToDirsResponse()
    for directory in body.directories:
        result = messages.assign_replicas_to_dirs.DirectoryResult(directory.id, [])
        response.directories.append(result)
        for each in directory.topics:
            topic = cluster.image.topics_by_id.get(each.topic_id)
            results = []
            for requested in each.partitions:
                index = requested.partition_index
                code = _assign(plan, topic, index, broker.broker_id, directory.id)
                results.append(messages.assign_replicas_to_dirs.PartitionResult(index, code))
            result.topics.append(
                messages.assign_replicas_to_dirs.TopicResult(each.topic_id, results)
            )
    offline = [each.id for each in body.directories if not has_online(broker, each.id)]
    plan.reset_isr(broker.broker_id, offline)
    return plan.records, response


def _assign(
    plan: Plan, topic: TopicImage | None, index: int, broker_id: int, directory: bytes
) -> ErrorCode:
    """Plan the assignment of a replica to a directory. Returns an error code."""
    if topic is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if index not in topic.partitions:
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    old = plan.partition(topic, index)
    if broker_id not in old.replicas:
        return ErrorCode.NOT_LEADER_OR_FOLLOWER
    directories = tuple(
        directory if each == broker_id else old.directory(each) for each in old.replicas
    )
    new = plan.change(topic, index, old._replace(directories=directories), Election.ONLINE)
    if len(new.replicas) == 1:  # its disk is new, but there is no better copy to wait for
        plan.change(topic, index, new, Election.ONLINE)
    return ErrorCode.NONE
