"""The group leader, which divides the partitions among the members.

The coordinator makes one member the leader, and sends it all members' subscriptions in the
JoinGroup response. The leader runs the assignor that the group has chosen (assignors.py), and
returns the assignments in its SyncGroup.

It also watches the topics that the members subscribe to. When one of them gets more partitions, or
is deleted, the leader rejoins, which rebalances the whole group.

Sources: `ConsumerCoordinator.onLeaderElected`, KIP-814.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from minikafka.engine.client.metadata import Metadata
from minikafka.engine.consumer.assignors import Assignor, Member, assignment_bytes, member_of
from minikafka.wire.errors import MalformedFrame
from minikafka.wire.messages.sync_group import SyncGroupRequestAssignment

if TYPE_CHECKING:
    from minikafka.wire.messages.join_group import JoinGroupResponse, JoinGroupResponseMember


class Leader:
    """The leader's work in one generation of the group. `response` is its JoinGroupResponse."""

    def __init__(
        self,
        metadata: Metadata,
        asks_for_all_topics: bool,
        assignor: Assignor,
        response: JoinGroupResponse,
    ) -> None:
        self._metadata = metadata
        self._asks_for_all_topics = asks_for_all_topics
        self._assignor = assignor
        self._members = [_member(assignor, member) for member in response.members]
        self._skips_assignment = (
            response.skip_assignment
        )  # the coordinator already has the assignment (KIP-814)
        self._updates = metadata.updates  # Metadata responses received so far
        self._counts: dict[str, int] = {}  # partition counts at assignment time
        self.topics = {topic for member in self._members for topic in member.topics}

    def assign(self) -> list[SyncGroupRequestAssignment] | None:
        """The assignments for SyncGroup, or None while a Metadata response is pending."""
        counts = self._count_partitions()
        if counts is None:
            return None
        self._counts = counts
        if self._skips_assignment:
            return []
        assignment = self._assignor.assign(counts, self._members)
        return [
            SyncGroupRequestAssignment(member_id, assignment_bytes(partitions))
            for member_id, partitions in assignment.items()
        ]

    def topics_have_changed(self) -> bool:
        """Whether any partition count has changed since `assign`."""
        counts = self._count_partitions()
        return counts is not None and counts != self._counts

    def _count_partitions(self) -> dict[str, int] | None:
        """Each topic's partition count, or None while a Metadata response is pending."""
        counts = {}
        for topic in sorted(self.topics):
            info = self._metadata.topics.get(topic)
            if info is None:
                # A response for all topics omits nonexistent ones.
                has_response = self._metadata.updates > self._updates
                if not (self._asks_for_all_topics and has_response):
                    return None
            counts[topic] = 0 if info is None else len(info.partitions)
        return counts


def _member(assignor: Assignor, member: JoinGroupResponseMember) -> Member:
    """Treat an unreadable subscription as empty, so that other members still get partitions."""
    with suppress(MalformedFrame):
        return member_of(
            assignor, member.member_id, member.group_instance_id, bytes(member.metadata)
        )
    return Member(member.member_id, ())
