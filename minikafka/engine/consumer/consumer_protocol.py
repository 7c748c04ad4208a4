"""A member with group.protocol=consumer: the coordinator assigns the partitions (KIP-848).

      UNJOINED ──poll──► JOINING ──first response──► STABLE ── new partitions: on_assign
                                                      │  ▲
                 the assignment lacks some partitions │  │ positions committed,
                                                      ▼  │ on_revoke called
                                                    REVOKING

      any state ──the group has removed this member──► LOST ──on_lost called──► UNJOINED

The member sends only heartbeats. A heartbeat includes only the fields that have changed. After an
error it includes all of them.

**An assignment takes several polls.** Java's consumer passes each step between two threads, and a
poll that has records returns them instead of waiting for the next step. Ours takes the same steps,
so a busy member needs three polls to release a partition, and an idle one needs one:

      poll 1   stop reading the partition; the automatic commit, if it is enabled
      poll 2   on_revoke
      poll 3   on_assign; a heartbeat then reports the partition as released

**A slow program** leaves up to 5 s after max.poll.interval.ms. As in Java, the member has no timer
for it, and checks it only when it has other work, such as a heartbeat.

The member matches an ordinary pattern itself, and sends the names. It sends a `SubscriptionPattern`
to the coordinator, and learns the matching topics from its assignment. An assignment has only topic
ids, so the member lists the cluster's topics when it sees a new id.

Sources: `ConsumerMembershipManager`, `ConsumerHeartbeatRequestManager`, KIP-848, KIP-1082.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.metadata import LEAST_PAUSE_US
from minikafka.engine.consumer.commits import NOT_A_MEMBER
from minikafka.engine.consumer.fetcher import FetcherNode
from minikafka.engine.consumer.member import COORDINATOR_LANE, CommitFailed, State
from minikafka.engine.consumer.membership import (
    ListenerCall,
    Membership,
    SubscriptionPattern,
    Transitions,
)
from minikafka.node import MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from minikafka.wire.types import uuid_text

if TYPE_CHECKING:
    from minikafka.wire.messages.metadata import MetadataResponseTopic

JOIN, LEAVE, STATIC_LEAVE = 0, -1, -2
"""Special member epochs. After STATIC_LEAVE, the group reserves the partitions for one session."""

LONGEST_SLEEP_MS = 5_000
"""Java's network thread wakes at least this often."""

ACTIVE = (State.JOINING, State.STABLE, State.REVOKING)
"""The states in which the member sends heartbeats."""

TRANSITIONS: Transitions = {
    (State.UNJOINED, "poll"): State.JOINING,
    (State.JOINING, "joined"): State.STABLE,
    (State.STABLE, "rebalance"): State.REVOKING,
    (State.REVOKING, "revoked"): State.STABLE,
    (State.LOST, "partitions_lost"): State.UNJOINED,
    **{(state, "removed"): State.LOST for state in ACTIVE},
    **{(state, "left"): State.UNJOINED for state in (*ACTIVE, State.LOST)},
}

Partition = tuple[bytes, int]
"""A topic id and a partition index."""


class ConsumerMembership(Membership):
    """Sends ConsumerGroupHeartbeat."""

    transitions = TRANSITIONS

    def __init__(self, node: FetcherNode, group_id: str) -> None:
        super().__init__(node, group_id)
        self._own_id = ""  # the member id for all joins; `member_id` is empty outside the group
        self._assignment: set[Partition] | None = None  # the latest from the coordinator
        self._owned: dict[Partition, TopicPartition] = {}  # as seen by the program
        self._revoking: set[TopicPartition] = set()
        self._unreported: set[Partition] = set()  # revoked, but still listed in heartbeats
        self._must_compare = False  # whether `_owned` may differ from the assignment
        self._is_new_assignment = False  # on_assign is due, even without new partitions
        self._sent: dict[str, Any] = {}  # the fields that the coordinator already has
        self._request_in_flight: ConsumerGroupHeartbeatRequest | None = None

    def enforce_rebalance(self, reason: str) -> None:
        raise ValueError(
            "enforce_rebalance needs group.protocol = classic; with consumer, the broker decides"
        )

    # --- applying an assignment ------------------------------------------------------------
    def _maybe_rebalance(self, now: int) -> None:
        super()._maybe_rebalance(now)
        if self.state is not State.STABLE or not self._must_compare or self._added is not None:
            return
        wanted = self._wanted()
        self._revoking = {tp for each, tp in self._owned.items() if each not in wanted}
        if self._revoking:
            self._on("rebalance")
            self.commits.prepare_rebalance(now)
            self._returns_records_first = True
            return
        added = sorted(tp for each, tp in wanted.items() if each not in self._owned)
        is_complete = len(wanted) == len(self._assignment or ())
        if not is_complete:
            self.node.metadata.request_update()  # to learn a new topic's name
        if added or (self._is_new_assignment and is_complete):
            self._owned, self._added, self._is_new_assignment = wanted, added, False
            self._returns_records_first = bool(self._unreported) or self.config.enable_auto_commit
        elif self._unreported:
            self._acknowledge()
        self._must_compare = False

    def listener_done(self, call: ListenerCall) -> None:
        super().listener_done(call)
        if call.listener == "on_assign":
            self._acknowledge()

    def _acknowledge(self) -> None:
        """Send a heartbeat at once, because another member may be waiting for a partition."""
        self._unreported = set()
        self._heartbeat_at = 0

    def _wanted(self) -> dict[Partition, TopicPartition]:
        """The assigned partitions whose topics are known and still subscribed to."""
        names = self._names()
        topics = set(names.values() if self._regex else self.topics)
        return {
            (topic_id, index): TopicPartition(names[topic_id], index)
            for topic_id, index in sorted(self._assignment or ())
            if names.get(topic_id) in topics
        }

    def _names(self) -> dict[bytes, str]:
        """The known topic names by id."""
        owned = {topic_id: name for name, topic_id in self.topic_ids().items()}
        return owned | self.node.metadata.names

    def topic_ids(self) -> dict[str, bytes]:
        return {tp.topic: topic_id for (topic_id, _), tp in self._owned.items()}

    def _partitions_to_revoke(self) -> set[TopicPartition]:
        return self._revoking

    def _is_rebalancing(self) -> bool:
        return self._owned.keys() | self._unreported != (self._assignment or set())

    def _give_up(self, event: str, partitions: Iterable[TopicPartition], **more: bool) -> None:
        super()._give_up(event, partitions, **more)
        owned = {each: tp for each, tp in self._owned.items() if tp in self.node.partitions}
        self._unreported |= self._owned.keys() - owned.keys()
        self._owned = owned

    def _on_topics_changed(self, reason: str) -> None:
        self._must_compare = True
        self._heartbeat_at = 0

    def watch_topics(self) -> None:
        super().watch_topics()
        self._must_compare = True

    # --- patterns that the coordinator matches ---------------------------------------------
    @property
    def _regex(self) -> str:
        """The expression for the coordinator. An empty one clears the previous expression."""
        return self.pattern.pattern if isinstance(self.pattern, SubscriptionPattern) else ""

    def needs_all_topics(self) -> bool:
        if self._regex:
            return len(self._wanted()) < len(self._assignment or ())
        return super().needs_all_topics()

    def match_topics(self, topics: Iterable[MetadataResponseTopic]) -> None:
        if self._regex:
            self._follow_assignment(
                self._names() | {topic.topic_id: topic.name or "" for topic in topics}
            )
        else:
            super().match_topics(topics)

    def _follow_assignment(self, names: dict[bytes, str]) -> None:
        """Set `topics` to the assigned topics whose names are known."""
        self.topics = sorted({names[id] for id, _ in self._assignment or () if id in names})
        self.node.want_topics()

    # --- heartbeats ------------------------------------------------------------------------
    def _send_requests(self, now: int) -> None:
        if self.state not in ACTIVE or self._request_in_flight is not None:
            return
        if self._heartbeat_at > now:
            self.node.wake_at(self._heartbeat_at)
            return
        if self.state is State.JOINING and self.needs_all_topics() and not self._knows_matches:
            return  # the next Metadata response lists the topics
        connection = self.coordinator.ready(now, COORDINATOR_LANE)
        if connection is None:
            return
        self._own_id = self._own_id or uuid_text(self.node.random.randbytes(16))
        self._leave = None  # a retry would remove this member, which joins with the same id
        fields = self._fields()
        changes = {name: value for name, value in fields.items() if value != self._sent.get(name)}
        self._sent = fields
        body = self._request_in_flight = self._request(max(self.generation, JOIN), **changes)
        self.coordinator.send(now, connection, body, partial(self._on_response, body))

    def _request(self, epoch: int, **fields: Any) -> ConsumerGroupHeartbeatRequest:
        return ConsumerGroupHeartbeatRequest(
            self.group_id, self._own_id, epoch, self.instance_id, **fields
        )

    def _fields(self) -> dict[str, Any]:
        """The optional fields of a heartbeat.

        Assigned partitions count as owned before poll has applied them. Otherwise the coordinator
        could give one to another member while this member starts to read it.
        """
        topics: dict[bytes, list[int]] = {}
        for topic_id, index in sorted({*self._owned, *self._unreported, *(self._assignment or ())}):
            topics.setdefault(topic_id, []).append(index)
        return {
            "rack_id": self.config.client_rack or None,
            "rebalance_timeout_ms": self.config.max_poll_interval_ms,
            "subscribed_topic_names": [] if self._regex else self.topics,
            "subscribed_topic_regex": self._regex,
            "server_assignor": self.config.group_remote_assignor,
            "topic_partitions": [TopicPartitions(*each) for each in topics.items()],
        }

    def _on_response(
        self,
        request: ConsumerGroupHeartbeatRequest,
        now: int,
        response: ConsumerGroupHeartbeatResponse | KafkaError,
    ) -> None:
        if request is not self._request_in_flight:
            return  # the member has since left
        self._request_in_flight = None
        if isinstance(response, KafkaError):
            self._on_error(now, response.code, response.message)
            return
        if response.error_code != ErrorCode.NONE:
            self._on_error(now, ErrorCode.of(response.error_code), response.error_message)
            return
        self._attempts = 0
        self.member_id, self.generation = self._own_id, response.member_epoch
        self._on("joined")
        if response.assignment is not None:
            topics = response.assignment.topic_partitions
            assignment = {(each.topic_id, index) for each in topics for index in each.partitions}
            if assignment != self._assignment:
                self._assignment = assignment
                self._must_compare = self._is_new_assignment = True
                if self._regex:
                    self._follow_assignment(self._names())
        interval_us = max(response.heartbeat_interval_ms * MS, LEAST_PAUSE_US)
        self._heartbeat_at = now + interval_us if self._fields() == self._sent else now

    def _on_error(self, now: int, code: ErrorCode, message: str | None) -> None:
        self._sent = {}
        self._heartbeat_at = now + self.node.backoff.delay_us(self._attempts, self.node.random)
        self._attempts += 1
        self.coordinator.on_error(code)
        is_fenced = code is ErrorCode.FENCED_INSTANCE_ID
        if is_fenced or (code in NOT_A_MEMBER and self.state is not State.JOINING):
            self.on_removed(code)
        elif not code.retriable:
            why = f"group {self.group_id} rejected this consumer: {message or code.description}"
            if code is ErrorCode.UNSUPPORTED_VERSION:
                why += " (use group.protocol = classic with this cluster)"
            elif code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                why += f" (it subscribes to {', '.join(self.topics)})"
            self._become_lost(CommitFailed(code, why))
            self._error = KafkaError(code, why)

    # --- leaving, and being removed --------------------------------------------------------
    def _send_leave(self, now: int, reason: str) -> None:
        if self.state not in ACTIVE or not self._own_id:
            return
        body = self._request(LEAVE if self.instance_id is None else STATIC_LEAVE)
        self._start_leave(now, lambda connection: body)
        self._heartbeat_at = 0

    def _forget_member(self) -> None:
        super()._forget_member()
        self._assignment = self._request_in_flight = None
        self._owned, self._sent = {}, {}
        self._unreported = set()

    def _next_poll_check(self, now: int, late_at: int) -> int:
        return now + LONGEST_SLEEP_MS * MS

    def _session_config(self) -> str:
        return "the group's consumer.session.timeout.ms"
