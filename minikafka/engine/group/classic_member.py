"""A classic group member: its JoinGroup metadata and its stored form."""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING

from minikafka.engine.coordinator.context import Reply
from minikafka.engine.group.records import (
    MemberMetadata,
)
from minikafka.engine.timers import Timer
from minikafka.wire.messages.join_group import (
    JoinGroupRequest,
)
from minikafka.wire.schema import Message, decode
from minikafka.wire.types import array, string

if TYPE_CHECKING:
    from minikafka.wire.messages.sync_group import SyncGroupResponse


class Member:
    """A group member. `protocols` maps its assignors, in order of preference, to their metadata."""

    __slots__ = (
        "assignment", "client_host", "client_id", "heard_at", "instance_id", "is_new", "member_id",
        "protocols", "rebalance_timeout_ms", "session_timeout_ms", "syncing", "timeout_ms", "timer",
    )  # fmt: skip

    def __init__(
        self, member_id: str, instance_id: str | None, client_id: str, client_host: str
    ) -> None:
        self.member_id = member_id
        self.instance_id = instance_id
        self.client_id = client_id
        self.client_host = client_host
        self.protocols: dict[str, bytes] = {}
        self.session_timeout_ms = self.rebalance_timeout_ms = 0
        self.assignment = b""
        self.syncing: Reply[SyncGroupResponse] | None = None  # the pending SyncGroup's callback
        self.is_new = False  # its first JoinGroup is pending
        self.heard_at = 0  # µs; when its session was last extended
        self.timeout_ms = 0  # and with which timeout
        self.timer: Timer | None = None

    def set_timeouts(self, session_ms: int, rebalance_ms: int) -> None:
        """A negative rebalance timeout means unset: JoinGroup v0 uses one timeout for both.

        Timeouts are never 0, because a timer that keeps firing immediately would stall the clock.
        """
        self.session_timeout_ms = max(session_ms, 1)
        self.rebalance_timeout_ms = max(session_ms if rebalance_ms < 0 else rebalance_ms, 1)

    @classmethod
    def from_record(cls, stored: MemberMetadata, protocol: str) -> Member:
        """The log holds only the metadata for the assignor that the group has chosen."""
        member = cls(
            stored.member_id, stored.group_instance_id, stored.client_id, stored.client_host
        )
        member.protocols = {protocol: stored.subscription}
        member.set_timeouts(stored.session_timeout, stored.rebalance_timeout)
        return member

    def to_record(self, protocol: str, assignment: bytes) -> MemberMetadata:
        return MemberMetadata(
            member_id=self.member_id,
            group_instance_id=self.instance_id,
            client_id=self.client_id,
            client_host=self.client_host,
            rebalance_timeout=self.rebalance_timeout_ms,
            session_timeout=self.session_timeout_ms,
            subscription=self.protocols[protocol],
            assignment=assignment,
        )

    def topics(self) -> set[str]:
        """The topics that a consumer subscribes to. Raises MalformedFrame."""
        return {
            topic
            for metadata in self.protocols.values()
            for topic in decode(Subscription, 0, metadata, SUBSCRIPTION_START).topics
        }

    def __repr__(self) -> str:
        return f"Member({self.member_id})"


def protocols_of(request: JoinGroupRequest) -> dict[str, bytes]:
    return {protocol.name: protocol.metadata for protocol in request.protocols}


class Subscription(Message, versions="0"):
    """The beginning of a consumer's metadata, after the version. It is the same in all versions."""

    topics: list[str] = array(string)


SUBSCRIPTION_START = 2


def uuid4(random: Random) -> str:
    """A random UUID as text."""
    digits = f"{random.getrandbits(128):032x}"
    return "-".join(
        (digits[:8], digits[8:12], "4" + digits[13:16], "a" + digits[17:20], digits[20:])
    )
