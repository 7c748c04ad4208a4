"""Who a consumer is in its group. membership.py changes this state, and commits.py reads it."""

from __future__ import annotations

from enum import Enum

from minikafka.engine.client.coordinator import Coordinator
from minikafka.engine.consumer.assignors import NO_GENERATION
from minikafka.engine.consumer.fetcher import FetcherNode
from minikafka.wire.errors import ErrorCode, KafkaError

COORDINATOR_LANE = "coordinator"
"""Heartbeats and commits have their own connection, so that they never wait behind a fetch."""


class State(Enum):
    """The states of a member, and their meanings."""

    UNJOINED = "not in the group"
    JOINING = "waiting for the group to accept it"
    SYNCING = "waiting for its assignment"
    STABLE = "has its assignment"
    REVOKING = "giving up partitions"
    LOST = "was removed from the group"


class CommitFailed(KafkaError):
    """Raised when a commit fails because the consumer is not a member of the group.

    Usually the group has removed the consumer and reassigned its partitions. This corresponds to
    `CommitFailedException` in the Java client.
    """


class FencedInstanceId(KafkaError):
    """Raised when another consumer has replaced this one by using the same `group.instance.id`.

    This error is fatal: every later `poll` and `commit` raises it again, because rejoining would
    fence the other consumer in turn. Close the consumer. This corresponds to
    `FencedInstanceIdException` in the Java client.
    """


class RebalanceInProgress(KafkaError):
    """Raised when a commit is refused because the consumer is still joining its group.

    Unlike after `CommitFailed`, the consumer keeps its partitions and positions for now. Call
    `poll` to continue the rebalance, and commit again later. This corresponds to
    `RebalanceInProgressException` in the Java client.
    """


class GroupMember:
    """A member's ids, generation and state."""

    def __init__(self, node: FetcherNode, group_id: str) -> None:
        self.node = node
        self.group_id = group_id
        self.instance_id = node.config.group_instance_id
        self.coordinator = Coordinator(node, group_id)
        self.is_subscribed = False
        self.state = State.UNJOINED
        self.member_id = ""
        self.generation = NO_GENERATION  # in the consumer protocol: the member epoch
        self.removals = 0  # how often the group has removed this member
        self._commit_error: KafkaError | None = None  # why this consumer cannot commit

    def is_joining(self) -> bool:
        """Whether a new generation of the group is about to begin, or has just begun."""
        return self.state in (State.JOINING, State.SYNCING)

    def commit_error(self) -> KafkaError | None:
        """Why this consumer cannot commit now. None if it can."""
        if not self.is_subscribed:
            return None
        if self.generation != NO_GENERATION:
            return self.rebalance_error() if self.is_joining() else None
        why = f"this consumer has not joined group {self.group_id} yet; call poll first"
        why += str(self.node.trouble)
        return self._commit_error or RebalanceInProgress(ErrorCode.REBALANCE_IN_PROGRESS, why)

    def rebalance_error(self) -> RebalanceInProgress:
        why = f"group {self.group_id} is rebalancing; call poll, and then commit again"
        return RebalanceInProgress(ErrorCode.REBALANCE_IN_PROGRESS, why)

    def removal_error(self) -> KafkaError:
        if isinstance(self._commit_error, FencedInstanceId) and self.state is State.LOST:
            return self._commit_error
        why = f"group {self.group_id} removed this consumer before the commit reached it"
        return CommitFailed(ErrorCode.UNKNOWN_MEMBER_ID, why)
