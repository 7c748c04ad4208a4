"""Group membership: joining, heartbeating, giving up partitions and leaving.

This file holds the code that both values of group.protocol share. The requests and the transitions
are in classic_protocol.py, where a member assigns the partitions, and in consumer_protocol.py,
where the coordinator does it (KIP-848).

**Partitions change owners only in poll.** A program that calls poll again has finished with the
records from the previous call. Only then does the member commit their positions, give up
partitions, and take new partitions from the group. The program is notified through the listeners
that it passed to `subscribe`: `on_poll` returns which of them to call, and `listener_done`
continues from there. While the program processes records, the member only sends heartbeats.

**A slow program.** If the program does not call poll for max.poll.interval.ms, the member leaves
the group, so that other members can read its partitions.

Sources: `AbstractCoordinator`, `ConsumerCoordinator`, KIP-62.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Set
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.connections import Connection
from minikafka.engine.consumer.assignors import NO_GENERATION
from minikafka.engine.consumer.commits import Commits, Committed
from minikafka.engine.consumer.fetcher import FetcherNode
from minikafka.engine.consumer.member import (
    COORDINATOR_LANE,
    CommitFailed,
    FencedInstanceId,
    GroupMember,
    State,
)
from minikafka.node import MS, NEVER
from minikafka.wire.errors import ErrorCode, KafkaError

if TYPE_CHECKING:
    from minikafka.wire.messages.consumer_group_heartbeat import (
        ConsumerGroupHeartbeatRequest,
        ConsumerGroupHeartbeatResponse,
    )
    from minikafka.wire.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse
    from minikafka.wire.messages.metadata import MetadataResponseTopic

INTERRUPTED_MS = 1_000
"""After Ctrl-C in a notebook, a consumer waits this long before it leaves a rebalancing group."""


Transitions = dict[tuple[State, str], State]
"""Maps a state and an event to the next state. Unlisted events are ignored."""

MEMBERS = (State.SYNCING, State.STABLE, State.REVOKING)
"""The states in which the coordinator expects heartbeats."""


class SubscriptionPattern(NamedTuple):
    """A topic pattern that the broker evaluates, instead of the consumer.

        pattern = mk.SubscriptionPattern("orders-.*")

    Pass it as `consumer.subscribe(pattern=...)`. The regular expression uses RE2 syntax, and must
    match the whole topic name. Requires `group.protocol=consumer`.
    """

    pattern: str


class ListenerCall(NamedTuple):
    """A listener that must be called before the rebalance can continue.

    `listener` is its name in `Consumer.subscribe`: "on_assign", "on_revoke" or "on_lost".
    """

    listener: str
    partitions: list[TopicPartition]


class _Leave(NamedTuple):
    """A request to leave the group. `request` builds it for a connection's versions."""

    request: Callable[[Connection], LeaveGroupRequest | ConsumerGroupHeartbeatRequest]
    deadline: int


class Membership(GroupMember, ABC):
    """The consumer's group membership and commits.

    A consumer that uses `assign` is not a member (`State.UNJOINED`), but it can commit too.
    """

    transitions: Transitions

    def __init__(self, node: FetcherNode, group_id: str) -> None:
        super().__init__(node, group_id)
        self.config = config = node.config
        self.commits = Commits(node, self, self.on_removed)
        self.committed = Committed(node, self)

        self.topics: list[str] = []
        """The subscribed topics, or the topics known to match the pattern."""
        self.pattern: re.Pattern[str] | SubscriptionPattern | None = None
        self._knows_matches = False  # whether `topics` is up to date with `pattern`

        self._added: list[TopicPartition] | None = None  # assigned; on_assign not yet called
        self._returns_records_first = False  # whether poll does so before it calls a listener

        self.revocations = 0
        """How often this consumer has given up or lost partitions."""
        self._former = NO_GENERATION, ""  # its generation and id when the group removed it

        self.in_listener = False
        """Whether the program is running one of its listeners."""
        self.was_interrupted = False
        """Whether Ctrl-C ended the last poll, but the session continues. Set by the facade."""
        self._polled_at = 0
        self._max_poll_interval_us = config.max_poll_interval_ms * MS
        self._error: KafkaError | None = None  # for poll to raise

        self._attempts = 0
        self._heartbeat_at = 0
        self._leave: _Leave | None = None
        self._leave_at = NEVER  # when to send it; NEVER while it is in flight

    def __repr__(self) -> str:
        return f"Membership({self.group_id}, {self.state.name}, generation {self.generation})"

    # --- application calls -----------------------------------------------------------------
    def subscribe(
        self, topics: Iterable[str], pattern: re.Pattern[str] | SubscriptionPattern | None
    ) -> None:
        """As of the next poll, read these topics or all topics that fully match the pattern."""
        self.topics = sorted(set(topics))
        self.pattern = pattern
        self._knows_matches = False
        self.is_subscribed = True
        self.node.add_report("subscribed", topics=list(self.topics))
        self.was_interrupted = False
        self._on_topics_changed("the subscription has changed")
        self._error = None
        self.node.want_topics()
        if pattern is not None:
            self.node.metadata.request_update()

    def on_poll(self, now: int) -> ListenerCall | None:
        """Handle a call to poll. Returns the listener that must be called first, if any.

        Raises the KafkaError that keeps this consumer out of its group.
        """
        self._polled_at = now
        self.was_interrupted = False
        if self.state is not State.REVOKING and self._added is None:  # else a rebalance decides
            self.commits.maybe_auto_commit(now)
        if not self.is_subscribed:
            return None
        self._maybe_raise()
        self._maybe_rebalance(now)
        if self._returns_records_first:
            self._returns_records_first = False
            return None
        call = self._listener_call()
        if call is not None:
            self.in_listener = True
            if call.listener == "on_assign":  # so that the listener can seek
                self.node.assign([*self.node.partitions, *call.partitions])
        return call

    def listener_done(self, call: ListenerCall) -> None:
        """Continue after the program has called the listener."""
        self.in_listener = False
        if call.listener == "on_assign":
            self._added = None
            self._emit("partitions_assigned", call.partitions)
            return
        if call.listener == "on_revoke":
            self._give_up("partitions_revoked", call.partitions)
            self._on("revoked")
        else:
            self._give_up("partitions_lost", call.partitions)
            self._on("partitions_lost")

    def identity(self) -> tuple[int, str]:
        """The generation and the member id under which this consumer has read its partitions.

        A removed member names its former ones, so that the group refuses its transaction's offsets.
        The group would accept them without a generation and an id (KIP-447).
        """
        return self._former if self.state is State.LOST else (self.generation, self.member_id)

    def needs_program(self) -> bool:
        """Whether poll has to call a listener or raise an error."""
        return self.is_subscribed and (
            self._error is not None
            or self.coordinator.error is not None
            or self._listener_call() is not None
        )

    def revoking(self) -> Set[TopicPartition]:
        """The partitions that this member is about to give up."""
        return self._partitions_to_revoke() if self.state is State.REVOKING else frozenset()

    def loses_partitions(self) -> bool:
        """Whether leaving now calls on_lost instead of on_revoke, because a commit would fail."""
        return self.state is State.LOST or self.is_joining()

    def leave(self, now: int) -> None:
        """Leave the group, give up its partitions, and end the subscription."""
        if self.is_subscribed and self.node.partitions:
            lost = self.loses_partitions()
            event = "partitions_lost" if lost else "partitions_revoked"
            self._give_up(event, self.node.partitions, is_leaving=True)
        self._send_leave(now, "the consumer unsubscribed")
        self._forget_member()
        self._on("left")
        self.is_subscribed = self.in_listener = False
        self.topics, self.pattern = [], None
        self._error = self._commit_error = None

    def _maybe_raise(self) -> None:
        error = self._error or self.coordinator.take_error()
        if error is not None:
            if not isinstance(error, FencedInstanceId):  # the next poll raises it again
                self._error = None
            raise error.with_traceback(None)

    def _maybe_rebalance(self, now: int) -> None:
        """Take the steps that are allowed only during poll."""
        if self.state is State.LOST and not self.node.partitions:
            self._on("partitions_lost")
        if self.state is State.UNJOINED:
            self._on("poll")

    def _listener_call(self) -> ListenerCall | None:
        if self.state is State.LOST and self.node.partitions:
            return ListenerCall("on_lost", sorted(self.node.partitions))
        if self.state is State.STABLE and self._added is not None:
            return ListenerCall("on_assign", self._added)
        if (revoked := self.revoking()) and not self.commits.delays_rebalance(revoked):
            return ListenerCall("on_revoke", sorted(revoked))
        return None

    # --- the machine's turn ----------------------------------------------------------------
    def work(self, now: int) -> None:
        if self.node.in_poll:
            self._polled_at = now
            self.commits.maybe_auto_commit(now)
            self.node.wake_at(self.commits.due)
            if self.is_subscribed and self._error is None:
                self._maybe_rebalance(now)
        self.commits.work(now)
        self.committed.work(now)
        self.maybe_send_leave(now)
        if self.state in MEMBERS:
            self._maybe_leave_slow_program(now)
        self._send_requests(now)
        if self.was_interrupted and self._is_rebalancing():
            self._maybe_leave_interrupted(now)

    def _on(self, event: str) -> None:
        state = self.transitions.get((self.state, event))
        if state is None:
            return
        self.state = state
        self.node.emit("member_state", group=self.group_id, event=event, state=state.name)

    def _give_up(self, event: str, partitions: Iterable[TopicPartition], **more: bool) -> None:
        self._emit(event, partitions, **more)
        self.revocations += bool(partitions)
        self.node.drop(partitions)

    def _emit(self, kind: str, partitions: Iterable[TopicPartition], **more: bool) -> None:
        self.node.emit(
            kind,
            group=self.group_id,
            generation=self.generation,
            partitions=[str(tp) for tp in partitions],
            **more,
        )

    # --- leaving, and being removed --------------------------------------------------------
    def on_removed(self, code: ErrorCode) -> KafkaError:
        """Handle a response saying this consumer is not a member. Returns the error to raise."""
        group = f"group {self.group_id}"
        if not self.is_subscribed:
            why = f"{group} has members, so only they can commit; this consumer has not subscribed"
            return CommitFailed(code, why)
        if code is ErrorCode.FENCED_INSTANCE_ID:
            why = (
                f"another consumer has joined {group} with the same group.instance.id "
                f"({self.instance_id}) and has replaced this one; give each its own id"
            )
            self._error = FencedInstanceId(code, why)
            return self._become_lost(self._error)
        why = (
            f"{group} has removed this consumer and given its partitions to other members. "
            "Either poll was not called within max.poll.interval.ms "
            f"({self.config.max_poll_interval_ms}), or no heartbeat arrived within "
            f"{self._session_config()}. The next poll rejoins the group"
        )
        return self._become_lost(CommitFailed(code, why))

    def _become_lost(self, error: KafkaError) -> KafkaError:
        self._former = self.identity()
        self._forget_member()
        self._commit_error = error
        self.removals += 1
        self._on("removed")
        return error

    def _forget_member(self) -> None:
        self.member_id, self.generation = "", NO_GENERATION
        self._added = None
        self._returns_records_first = False

    def _maybe_leave_slow_program(self, now: int) -> None:
        """Leave the group if the program has not called poll for max.poll.interval.ms (KIP-62)."""
        late_at = self._polled_at + self._max_poll_interval_us
        if late_at > now:
            self.node.wake_at(self._next_poll_check(now, late_at))
            return
        why = (
            "poll was not called within max.poll.interval.ms "
            f"({self.config.max_poll_interval_ms}), so this consumer has left group "
            f"{self.group_id}, and other members now read its partitions. Call poll more often, "
            "lower max.poll.records or raise max.poll.interval.ms"
        )
        self._leave_idle(now, "poll was not called within max.poll.interval.ms", why)
        self.node.trouble.report(why)

    def _next_poll_check(self, now: int, late_at: int) -> int:
        """When to check max.poll.interval.ms again, unless something else causes a turn first."""
        return late_at

    def _maybe_leave_interrupted(self, now: int) -> None:
        """Leave a rebalancing group if the program has not resumed polling after Ctrl-C.

        The user has probably rerun a notebook cell and created a new consumer, which would wait up
        to max.poll.interval.ms for this one. The records from earlier polls were processed, so
        their positions can be committed.
        """
        leaving_at = self._polled_at + INTERRUPTED_MS * MS
        if leaving_at > now:
            self.node.wake_at(leaving_at)
            return
        self.was_interrupted = False
        self.commits.auto_commit(now)
        self.commits.work(now)
        why = (
            "poll was interrupted and not called again, so this consumer has left group "
            f"{self.group_id} during a rebalance. The next poll rejoins the group"
        )
        self._leave_idle(now, "poll was interrupted", why)

    def _leave_idle(self, now: int, reason: str, why: str) -> None:
        """Leave the group because the program stopped polling. `why` is the reason to report."""
        self._send_leave(now, reason)
        self._become_lost(CommitFailed(ErrorCode.UNKNOWN_MEMBER_ID, why))

    @property
    def is_leaving(self) -> bool:
        """Whether this member is still trying to tell the coordinator that it has left."""
        return self._leave is not None

    def _start_leave(
        self,
        now: int,
        request: Callable[[Connection], LeaveGroupRequest | ConsumerGroupHeartbeatRequest],
    ) -> None:
        self._leave = _Leave(request, now + self.config.request_timeout_ms * MS)
        self._leave_at, self._attempts = now, 0
        self.maybe_send_leave(now)

    def maybe_send_leave(self, now: int) -> None:
        """Send the leave request if it is due. It is retried because the coordinator may move.

        The member gives up after request.timeout.ms, or when it cannot reach any broker. The group
        then removes it when its session expires.
        """
        leave, node = self._leave, self.node
        if leave is None:
            return
        if self._leave_at > now:
            node.wake_at(self._leave_at)
            return
        is_cut_off = node.connections.cannot_reach(now, list(node.metadata.brokers.values()))
        if now >= leave.deadline or self.coordinator.error is not None:
            self._leave = None
        elif (connection := self.coordinator.ready(now, COORDINATOR_LANE)) is not None:
            self._leave_at = NEVER
            then = partial(self._on_leave_response, leave)
            self.coordinator.send(now, connection, leave.request(connection), then)
        elif is_cut_off:
            self._leave = None
        else:
            node.wake_at(leave.deadline)

    def _on_leave_response(
        self,
        leave: _Leave,
        now: int,
        response: LeaveGroupResponse | ConsumerGroupHeartbeatResponse | KafkaError,
    ) -> None:
        if leave is not self._leave:
            return
        code = ErrorCode.of(
            response.code if isinstance(response, KafkaError) else response.error_code
        )
        self.coordinator.on_error(code)
        if code.retriable:
            self._leave_at = now + self.node.backoff.delay_us(self._attempts, self.node.random)
            self._attempts += 1
        else:
            self._leave = None

    # --- topics ----------------------------------------------------------------------------
    def topics_to_know(self) -> set[str]:
        """The topics whose metadata this member needs."""
        return set(self.topics)

    def topic_ids(self) -> dict[str, bytes]:
        """The ids of this member's topics by name, if its assignment has ids."""
        return {}

    def needs_all_topics(self) -> bool:
        """Whether the next Metadata request has to ask for all topics in the cluster."""
        return isinstance(self.pattern, re.Pattern)

    def match_topics(self, topics: Iterable[MetadataResponseTopic]) -> None:
        """Match the pattern, if there is one, against the topics in a Metadata response."""
        if not isinstance(self.pattern, re.Pattern):
            return
        matching = sorted(
            topic.name
            for topic in topics
            if topic.name and not topic.is_internal and self.pattern.fullmatch(topic.name)
        )
        if matching != self.topics or not self._knows_matches:
            self._knows_matches = True
            self.topics = matching
            self.node.add_report("matched", topics=matching)
            self._on_topics_changed("the topics that match the pattern have changed")
            self.node.want_topics()

    def watch_topics(self) -> None:
        """After a metadata update, make poll raise any permanent topic errors."""
        for topic in self.topics:
            info = self.node.metadata.topics.get(topic)
            if info is not None and info.error is not None and not info.error.retriable:
                self._error = self._error or info.error

    # --- protocol-specific methods ---------------------------------------------------------
    @abstractmethod
    def enforce_rebalance(self, reason: str) -> None:
        """Trigger a rebalance on the next poll."""

    @abstractmethod
    def _on_topics_changed(self, reason: str) -> None:
        """Arrange to send the new `topics` to the coordinator."""

    @abstractmethod
    def _is_rebalancing(self) -> bool:
        """Whether other members may be waiting for this member's next poll."""

    @abstractmethod
    def _partitions_to_revoke(self) -> Set[TopicPartition]:
        """The partitions that this member gives up in the REVOKING state."""

    @abstractmethod
    def _send_requests(self, now: int) -> None:
        """Send the requests that are due."""

    @abstractmethod
    def _send_leave(self, now: int, reason: str) -> None:
        """Tell the coordinator that this member is leaving."""

    @abstractmethod
    def _session_config(self) -> str:
        """The name of the session timeout config, for error messages."""
