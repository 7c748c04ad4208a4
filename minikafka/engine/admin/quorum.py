"""`Admin` results for the quorum, features, leader elections and reassignments."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from minikafka.engine.client.arguments import TopicPartition
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.types import uuid_text

if TYPE_CHECKING:
    from minikafka.wire.messages.alter_partition_reassignments import (
        AlterPartitionReassignmentsResponse,
    )
    from minikafka.wire.messages.api_versions import ApiVersionsResponse
    from minikafka.wire.messages.describe_quorum import DescribeQuorumResponse
    from minikafka.wire.messages.elect_leaders import ElectLeadersResponse
    from minikafka.wire.messages.list_partition_reassignments import (
        ListPartitionReassignmentsResponse,
    )
    from minikafka.wire.messages.update_features import UpdateFeaturesResponse

METADATA_TOPIC = "__cluster_metadata"


@dataclass(frozen=True, slots=True)
class QuorumReplica:
    """A replica of the metadata log, on a voter or on a read-only observer."""

    node_id: int
    is_voter: bool
    log_end_offset: int
    directory_id: str = field(default="", compare=False)  # as in the node's meta.properties


@dataclass(frozen=True, slots=True)
class QuorumDescription:
    """The state of the metadata quorum. `leader` is the id of the active controller."""

    leader: int
    leader_epoch: int
    high_watermark: int
    replicas: tuple[QuorumReplica, ...]


@dataclass(frozen=True, slots=True)
class Reassignment:
    """A partition reassignment in progress. `replicas` includes both the old and new replicas."""

    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]


def check(what: str, error_code: int, why: str | None = None) -> None:
    if error_code != ErrorCode.NONE:
        code = ErrorCode.of(error_code)
        raise KafkaError(code, f"{what}: {why or code.description}")


class Outcome(Protocol):
    """A response, or a part of one, that has an error code and a message."""

    error_code: int
    error_message: str | None


def succeeded(what: str, response: Outcome) -> None:
    check(what, response.error_code, response.error_message)


def features(response: ApiVersionsResponse) -> dict[str, int]:
    check("features", response.error_code)
    levels = {each.name: 0 for each in response.supported_features}
    return levels | {each.name: each.max_version_level for each in response.finalized_features}


def features_updated(response: UpdateFeaturesResponse) -> None:
    succeeded("features", response)
    for each in response.results:  # only old brokers report errors per feature
        succeeded(each.feature, each)


def described(response: DescribeQuorumResponse) -> QuorumDescription:
    check("quorum", response.error_code, response.error_message)
    ((found,),) = (topic.partitions for topic in response.topics)
    check("quorum", found.error_code, found.error_message)
    replicas = [
        QuorumReplica(
            each.replica_id,
            each in found.current_voters,
            each.log_end_offset,
            uuid_text(each.replica_directory_id),
        )
        for each in (*found.current_voters, *found.observers)
    ]
    return QuorumDescription(
        found.leader_id, found.leader_epoch, found.high_watermark, tuple(replicas)
    )


def elected(response: ElectLeadersResponse) -> list[TopicPartition]:
    """The partitions whose leader has changed. The others needed no election."""
    check("election", response.error_code)
    done = []
    for topic in response.replica_election_results:
        for each in topic.partition_result:
            tp = TopicPartition(topic.topic, each.partition_id)
            if each.error_code != ErrorCode.ELECTION_NOT_NEEDED:
                check(str(tp), each.error_code, each.error_message)
                done.append(tp)
    return done


def reassigned(response: AlterPartitionReassignmentsResponse) -> None:
    check("reassignment", response.error_code, response.error_message)
    for topic in response.responses:
        for each in topic.partitions:
            tp = TopicPartition(topic.name, each.partition_index)
            check(str(tp), each.error_code, each.error_message)


def reassignments(
    response: ListPartitionReassignmentsResponse,
) -> dict[TopicPartition, Reassignment]:
    check("reassignments", response.error_code, response.error_message)
    return {
        TopicPartition(topic.name, each.partition_index): Reassignment(
            tuple(each.replicas), tuple(each.adding_replicas), tuple(each.removing_replicas)
        )
        for topic in response.topics
        for each in topic.partitions
    }
