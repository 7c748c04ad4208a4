"""A member with group.protocol=classic: all members join, and their leader assigns the partitions.

      UNJOINED ──poll──► JOINING ──JoinGroup──► SYNCING ──SyncGroup──► STABLE ──┐ Heartbeat
                           ▲ ▲                     │                     │ ▲    │ every
                           │ └── group rebalances ─┘    group rebalances,│ └────┘ heartbeat.
                           │                                   then poll ▼        interval.ms
                           └──── positions committed, on_revoke called ── REVOKING

      any state ──the group has removed this member──► LOST ──on_lost called──► UNJOINED

`TRANSITIONS` is this diagram as a table.

**Eager and cooperative.** An eager member gives up all its partitions before it rejoins, so
consumption stops during a rebalance. With `cooperative-sticky` alone, a member keeps reading. The
new assignment tells it which partitions to give up. It does so without a commit (commits.py) and
rejoins, and they are then assigned to other members (KIP-429; assignors.py).

**A busy member slows the whole group.** As in Java, only poll sends JoinGroup, and only poll
handles its response. A cooperative member's poll returns records instead of waiting, so each of
these steps costs the group one batch of that member's work:

      poll 1   the automatic commit, if it is enabled
      poll 2   JoinGroup
      poll 3   its response; SyncGroup follows in the background
      poll 4   on_revoke and on_assign; this is also poll 1 of the second round

A joining member sends no heartbeats. If the next poll comes later than session.timeout.ms after the
JoinGroup response, the group has removed the member.

Differs: JoinGroup and SyncGroup have their own connection. In the Java consumer, `committed` and
the LeaveGroup of `close` wait behind them.

Differs: `group_metadata` returns the new generation one poll before the Java consumer does, so a
cooperative group refuses the offsets of fewer transactions.

Sources: `AbstractCoordinator`, `ConsumerCoordinator`, KIP-345, KIP-394, KIP-429.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.connections import Connection
from minikafka.engine.consumer.assignors import (
    ASSIGNORS,
    NO_GENERATION,
    Assignor,
    assign_range,
    assignment_of,
    subscription,
)
from minikafka.engine.consumer.commits import NOT_A_MEMBER
from minikafka.engine.consumer.fetcher import FetcherNode
from minikafka.engine.consumer.leader import Leader
from minikafka.engine.consumer.member import COORDINATOR_LANE, CommitFailed, State
from minikafka.engine.consumer.membership import MEMBERS, ListenerCall, Membership, Transitions
from minikafka.node import MS, NEVER
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from minikafka.wire.messages.join_group import (
    JoinGroupRequest,
    JoinGroupRequestProtocol,
    JoinGroupResponse,
)
from minikafka.wire.messages.leave_group import LeaveGroupRequest, MemberIdentity
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from minikafka.wire.schema import RequestFor

REBALANCE_LANE = "rebalance"
PROTOCOL_TYPE = "consumer"

JOIN_GRACE_MS = 5_000
"""The coordinator responds to JoinGroup within max.poll.interval.ms. The client waits this much
longer."""
LONGEST_REASON = 255
LONG_JOIN_MS = 5_000
"""Joins that take longer are logged. By default, a new group waits 3 s for more members."""
SEVERAL_MEMBERS = 3  # the first version of LeaveGroup that lists members

TRANSITIONS: Transitions = {
    (State.UNJOINED, "poll"): State.JOINING,
    (State.JOINING, "joined"): State.SYNCING,
    (State.SYNCING, "synced"): State.STABLE,
    (State.SYNCING, "sync_failed"): State.JOINING,
    (State.STABLE, "rebalance"): State.REVOKING,
    (State.REVOKING, "revoked"): State.JOINING,
    (State.LOST, "partitions_lost"): State.UNJOINED,
    **{(state, "removed"): State.LOST for state in State if state is not State.UNJOINED},
    **{(state, "left"): State.UNJOINED for state in State if state is not State.UNJOINED},
}


class ClassicMembership(Membership):
    """Sends JoinGroup, SyncGroup, Heartbeat and LeaveGroup."""

    transitions = TRANSITIONS

    def __init__(self, node: FetcherNode, group_id: str) -> None:
        super().__init__(node, group_id)
        config = node.config
        ranges = Assignor("range", partial(assign_range, rules=node.rules))
        self._known = ASSIGNORS | {each.name: each for each in (ranges, *config.custom_assignors)}
        self.assignors = [self._known[name] for name in config.partition_assignment_strategy]
        self.is_cooperative = all(assignor.is_cooperative for assignor in self.assignors)
        self.rejoin_reason = ""
        """Why the member must rejoin, or "" if no rejoin is needed."""
        self._leader: Leader | None = None  # if this member is the leader
        self._assignor = self.assignors[0]  # chosen by the group
        self._last: tuple[int, list[TopicPartition]] = (NO_GENERATION, [])  # its last assignment
        self._request_in_flight: object | None = None  # the in-flight JoinGroup or SyncGroup
        self._joined: JoinGroupResponse | None = None  # a success, for the next poll to handle
        self._check_at = NEVER  # when to explain why a JoinGroup has no response yet
        self._retry_at = 0
        self._heartbeat_on: Connection | None = None  # while a heartbeat is in flight
        self._session_ends_at = NEVER  # unless that heartbeat is answered

    def enforce_rebalance(self, reason: str) -> None:
        self.rejoin_reason = reason

    def listener_done(self, call: ListenerCall) -> None:
        super().listener_done(call)
        if call.listener == "on_assign":
            self.commits.restart_interval(self._polled_at)

    def _is_rebalancing(self) -> bool:
        return self.is_joining() or bool(self.rejoin_reason)

    def _maybe_rebalance(self, now: int) -> None:
        super()._maybe_rebalance(now)
        if self.state is State.STABLE and self.rejoin_reason and self._added is None:
            self._on("rebalance")
            self.commits.prepare_rebalance(now)
        keeps_all = self.state is State.REVOKING and not self.revoking()
        if keeps_all and not self.commits.delays_rebalance(revoked=()):
            self._on("revoked")

    def _listener_call(self) -> ListenerCall | None:
        """A cooperative member first gives up the partitions that its new assignment lacks."""
        if self._added is not None and (released := self.node.partitions.keys() - self._last[1]):
            return ListenerCall("on_revoke", sorted(released))
        return super()._listener_call()

    def _partitions_to_revoke(self) -> set[TopicPartition]:
        """The partitions that this member has to give up before it rejoins."""
        kept_topics = self.topics if self.is_cooperative else ()
        return {tp for tp in self.node.partitions if tp.topic not in kept_topics}

    def _send_requests(self, now: int) -> None:
        if self._joined is not None and self.node.is_polling():
            self._become_syncing(now, self._joined)
        may_join = self.state is State.JOINING and self.node.is_polling()
        if self._request_in_flight is None and (may_join or self.state is State.SYNCING):
            if self._retry_at > now:
                self.node.wake_at(self._retry_at)
            elif (connection := self._rebalance_connection(now)) is not None:
                if self.state is State.JOINING:
                    self._join(now, connection)
                else:
                    self._sync(now, connection)
        if self.state is State.JOINING and self._request_in_flight is not None:
            self._check_wait(now)
        if self.state in MEMBERS:
            self._maybe_send_heartbeat(now)

    def _rebalance_connection(self, now: int) -> Connection | None:
        """Also opens the other lane, so that a program that exits can leave without waiting."""
        self.coordinator.ready(now, COORDINATOR_LANE)
        return self.coordinator.ready(now, REBALANCE_LANE)

    def _on(self, event: str) -> None:
        if (self.state, event) in TRANSITIONS:
            self._request_in_flight = None  # its response will be ignored
            self._joined = None
        super()._on(event)

    # --- joining: JoinGroup and SyncGroup --------------------------------------------------
    def _send[Round: JoinGroupResponse | SyncGroupResponse](
        self,
        now: int,
        connection: Connection,
        body: RequestFor[Round],
        then: Callable[[int, ErrorCode, Round], None],
    ) -> None:
        """Send a JoinGroup or SyncGroup. The response arrives once all members have sent theirs."""
        request = self._request_in_flight = object()

        def on_response(now: int, response: Round | KafkaError) -> None:
            if request is self._request_in_flight:
                self._request_in_flight = None
                if isinstance(response, KafkaError):
                    self._join_failed(now, response.code)
                else:
                    then(now, ErrorCode.of(response.error_code), response)

        timeout_ms = self.config.max_poll_interval_ms + JOIN_GRACE_MS
        longer_ms = max(0, timeout_ms - self.config.request_timeout_ms)
        self.coordinator.send(now, connection, body, on_response, longer_ms=longer_ms)

    def _join(self, now: int, connection: Connection) -> None:
        if self.pattern is not None and not self._knows_matches:
            return  # the next Metadata response lists the topics
        owned = sorted(self.node.partitions)
        body = JoinGroupRequest(
            group_id=self.group_id,
            session_timeout_ms=self.config.session_timeout_ms,
            rebalance_timeout_ms=self.config.max_poll_interval_ms,
            member_id=self.member_id,
            group_instance_id=self.instance_id,
            protocol_type=PROTOCOL_TYPE,
            protocols=[
                JoinGroupRequestProtocol(
                    assignor.name, subscription(assignor, self.topics, owned, self._last)
                )
                for assignor in self.assignors
            ],
            reason=self.rejoin_reason[:LONGEST_REASON],
        )
        self.rejoin_reason = ""  # later changes need another rebalance
        self._check_at = now + LONG_JOIN_MS * MS
        self._send(now, connection, body, self._on_join_response)

    def _on_join_response(self, now: int, code: ErrorCode, response: JoinGroupResponse) -> None:
        if code is ErrorCode.MEMBER_ID_REQUIRED:
            self.member_id = response.member_id  # rejoin with this id (KIP-394)
        elif code is not ErrorCode.NONE:
            self._join_failed(now, code)
        elif response.protocol_name not in self._known:
            why = f"the group uses the assignor {response.protocol_name!r}"
            self._join_failed(now, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, why)
        else:
            self._joined = response

    def _become_syncing(self, now: int, response: JoinGroupResponse) -> None:
        self._attempts = 0
        self._heartbeat_at = now + self.config.heartbeat_interval_ms * MS
        self.member_id, self.generation = response.member_id, response.generation_id
        self._assignor = self._known[response.protocol_name or ""]
        self._leader = None
        if response.leader == response.member_id:
            metadata = self.node.metadata
            self._leader = Leader(metadata, self.needs_all_topics(), self._assignor, response)
        self.node.want_topics()
        self._on("joined")

    def _check_wait(self, now: int) -> None:
        """Explain a long wait once. If the coordinator hangs, only a timeout ends it."""
        if self._check_at > now:
            self.node.wake_at(self._check_at)
        elif self.node.in_poll:
            self._check_at = NEVER
            self.node.trouble.report(
                f"still waiting to join group {self.group_id}: its other members have to call poll "
                "first. Close consumers that are no longer in use. A crashed consumer is removed "
                "after its session.timeout.ms"
            )

    def _sync(self, now: int, connection: Connection) -> None:
        try:
            assignments = [] if self._leader is None else self._leader.assign()
        except KafkaError as error:  # from a custom assignor; the others must not wait for it
            self._send_leave(now, "the assignor failed")
            self._become_lost(CommitFailed(error.code, error.message))
            self._error = error
            return
        if assignments is None:
            return
        body = SyncGroupRequest(
            group_id=self.group_id,
            generation_id=self.generation,
            member_id=self.member_id,
            group_instance_id=self.instance_id,
            protocol_type=PROTOCOL_TYPE,
            protocol_name=self._assignor.name,
            assignments=assignments,
        )
        self._send(now, connection, body, self._on_sync_response)

    def _on_sync_response(self, now: int, code: ErrorCode, response: SyncGroupResponse) -> None:
        if code is not ErrorCode.NONE:
            self._join_failed(now, code)
            return
        self._attempts = 0
        assigned = assignment_of(bytes(response.assignment))
        self._last = self.generation, assigned
        self._added = [tp for tp in assigned if tp not in self.node.partitions]
        self._on("synced")
        self._maybe_reassign()  # metadata may have arrived since the leader made this assignment
        if any(tp not in assigned for tp in self.node.partitions):
            self.rejoin_reason = "this member is releasing partitions to other members"

    def _join_failed(self, now: int, code: ErrorCode, why: str = "") -> None:
        """Handle a JoinGroup or SyncGroup error."""
        self.coordinator.on_error(code)
        if code in NOT_A_MEMBER:
            self.on_removed(code)
        elif code is ErrorCode.REBALANCE_IN_PROGRESS and self.state is State.SYNCING:
            self._on("sync_failed")  # another member has joined: rejoin immediately
        elif code.retriable or code is ErrorCode.REBALANCE_IN_PROGRESS:
            self._on("sync_failed")
            self._retry_at = now + self.node.backoff.delay_us(self._attempts, self.node.random)
            self._attempts += 1
        else:
            why = why or self._why_refused(code)
            self._error = KafkaError(code, f"cannot join group {self.group_id}: {why}")
            self.removals += 1
            self._on("removed")

    def _why_refused(self, code: ErrorCode) -> str:
        """Explain a JoinGroup or SyncGroup error in terms of this consumer's configs."""
        if code is ErrorCode.INVALID_SESSION_TIMEOUT:
            return (
                f"session.timeout.ms = {self.config.session_timeout_ms} is not between the "
                "broker's group.min.session.timeout.ms and group.max.session.timeout.ms"
            )
        if code is ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
            names = ",".join(assignor.name for assignor in self.assignors)
            return f"its members share no assignor in partition.assignment.strategy = {names}"
        return code.description

    # --- leaving, and being removed --------------------------------------------------------
    def _send_leave(self, now: int, reason: str) -> None:
        """A static member sends no LeaveGroup, so its partitions stay reserved (KIP-345)."""
        if self.member_id and self.instance_id is None:
            self._start_leave(now, partial(self._leave_request, self.member_id, reason))

    def _leave_request(
        self, member_id: str, reason: str, connection: Connection
    ) -> LeaveGroupRequest:
        body = LeaveGroupRequest(group_id=self.group_id)
        if connection.version_of(body) < SEVERAL_MEMBERS:
            body.member_id = member_id
        else:
            body.members = [MemberIdentity(member_id, reason=reason)]
        return body

    def _become_lost(self, error: KafkaError) -> KafkaError:
        member_id = self.member_id
        super()._become_lost(error)
        if error.code is ErrorCode.ILLEGAL_GENERATION:
            self.member_id = member_id  # still valid: this member has only missed a rebalance
        return error

    def _forget_member(self) -> None:
        super()._forget_member()
        self._leader = None

    def _session_config(self) -> str:
        return f"session.timeout.ms ({self.config.session_timeout_ms})"

    # --- heartbeats ------------------------------------------------------------------------
    def _maybe_send_heartbeat(self, now: int) -> None:
        if self._heartbeat_on is not None:
            # Java's consumer does not wait for a silent coordinator beyond its session.
            if self._session_ends_at > now:
                self.node.wake_at(self._session_ends_at)
            else:
                why = "no response to Heartbeat within session.timeout.ms"
                self.node.connections.give_up(now, self._heartbeat_on, why)
        if self._heartbeat_on is not None:
            return
        if self._heartbeat_at > now:
            self.node.wake_at(self._heartbeat_at)
            return
        connection = self.coordinator.ready(now, COORDINATOR_LANE)
        if connection is None:
            return
        interval_us = self.config.heartbeat_interval_ms * MS
        self._heartbeat_on, self._heartbeat_at = connection, now + interval_us
        self._session_ends_at = now - interval_us + self.config.session_timeout_ms * MS
        body = HeartbeatRequest(
            group_id=self.group_id,
            generation_id=self.generation,
            member_id=self.member_id,
            group_instance_id=self.instance_id,
        )
        then = partial(self._on_heartbeat_response, self.generation)
        self.coordinator.send(now, connection, body, then)

    def _on_heartbeat_response(
        self, generation: int, now: int, response: HeartbeatResponse | KafkaError
    ) -> None:
        self._heartbeat_on = None
        if generation != self.generation or self.state not in MEMBERS:
            return  # the response belongs to an earlier membership
        code = ErrorCode.of(
            response.code if isinstance(response, KafkaError) else response.error_code
        )
        if code is ErrorCode.NONE:
            return
        self.coordinator.on_error(code)
        if code is ErrorCode.REBALANCE_IN_PROGRESS:
            self.rejoin_reason = self.rejoin_reason or "the group is rebalancing"
        elif code in NOT_A_MEMBER:
            self.on_removed(code)
        elif code.retriable:
            self._heartbeat_at = now + self.node.backoff.delay_us(0, self.node.random)
        else:
            why = f"group {self.group_id} rejected a heartbeat: {code.description}"
            self._error = KafkaError(code, why)

    # --- topics ----------------------------------------------------------------------------
    def topics_to_know(self) -> set[str]:
        """The topics whose partitions this member tracks. A leader tracks all members' topics."""
        return set(self.topics) if self._leader is None else self._leader.topics.union(self.topics)

    def _on_topics_changed(self, reason: str) -> None:
        self.rejoin_reason = reason

    def watch_topics(self) -> None:
        """The leader also starts a rebalance if a topic's partition count has changed."""
        super().watch_topics()
        self._maybe_reassign()

    def _maybe_reassign(self) -> None:
        leader = self._leader
        if self.state is State.STABLE and leader is not None and leader.topics_have_changed():
            self.rejoin_reason = "a topic's partition count has changed"
