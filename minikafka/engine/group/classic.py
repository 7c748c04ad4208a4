"""A classic-protocol group: its members, and how they agree on who reads what.

      member A        coordinator       member B
      JoinGroup  ─────►                             Empty ─► PreparingRebalance
                      (waits for other members)
                       ◄───── JoinGroup
          ◄────  generation 1, A leads  ────►       ─► CompletingRebalance
      SyncGroup(A: t-0, B: t-1) ─►
                       ◄───── SyncGroup             ─► Stable, when the assignment is in the log
          ◄────  t-0      t-1  ────►
      Heartbeat  ─────►   ◄───── Heartbeat          on REBALANCE_IN_PROGRESS, members rejoin

The coordinator does not assign partitions. It collects the members and chooses one of them as the
leader; the leader computes all assignments, and the coordinator distributes them. A client can
therefore supply its own assignor, and the coordinator need not know what is assigned. The drawback
is that all members stop reading whenever one joins or leaves. (In the newer KIP-848 protocol, the
coordinator assigns partitions: see consumer.py.)

Each rebalance ends with a new *generation*. A request with an old generation is rejected, so a
member that missed a rebalance cannot commit an offset for a partition that now belongs to another
member. rules/coordinator.py decides this, and also when a join completes and who is expelled.

The log holds only the result of each rebalance (`apply`): a generation with its members and their
assignments. Pending members, sessions and waiting requests are kept in memory only.
After a coordinator change, the group continues with the last generation in the log, and
members that were in the middle of a rebalance rejoin. See Kafka's ClassicGroup and
GroupMetadataManager, KIP-134 (initial delay), KIP-345 (static members), KIP-394 (member id first).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from typing import NamedTuple

from minikafka.engine.coordinator.context import Reply
from minikafka.engine.coordinator.shard import ShardBase
from minikafka.engine.group.classic_member import Member, protocols_of, uuid4
from minikafka.engine.group.classic_states import ERROR_CODES, TRANSITIONS, State
from minikafka.engine.group.config import CoordinatorConfig
from minikafka.engine.group.records import GroupMetadataKey, GroupMetadataValue, GroupRecord
from minikafka.engine.timers import Timer
from minikafka.node import MS, duration_us
from minikafka.wire.errors import ErrorCode, KafkaError, MalformedFrame
from minikafka.wire.messages.heartbeat import HeartbeatRequest
from minikafka.wire.messages.join_group import (
    JoinGroupRequest,
    JoinGroupResponse,
    JoinGroupResponseMember,
)
from minikafka.wire.messages.leave_group import MemberIdentity
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupResponse

NEW_MEMBER_TIMEOUT_MS = 300_000
"""The session timeout while a new member awaits its first JoinGroup response (no heartbeats)."""

CONSUMER = "consumer"
"""The protocol type of consumers. Kafka Connect, for instance, uses a different type."""


class Client(NamedTuple):
    """The sender of a JoinGroup, and what its protocol version supports."""

    client_id: str
    host: str
    joins_twice: bool = True  # the first join only obtains a member id (KIP-394)
    can_skip_assignment: bool = True  # as a leader (KIP-814)
    may_describe: Callable[[str], bool] = lambda topic: True


class ClassicGroup:
    """See the module docstring. A method that handles a request returns the response, or None if
    `reply` is called later. It raises KafkaError to reject the request."""

    TYPE = "classic"

    def __init__(self, group_id: str, shard: ShardBase[CoordinatorConfig, GroupRecord]) -> None:
        self.group_id = group_id
        self.shard = shard
        self.state = State.EMPTY
        self.state_since_ms = -1  # when the group entered its state; -1: unknown
        self.generation = 0
        # Each member's last known epoch, kept from a downgrade until the next generation.
        self.member_epochs: dict[str, int] = {}
        self.protocol_type = ""  # empty: the group has only committed offsets
        self.protocol: str | None = None
        self.leader: str | None = None
        self.members: dict[str, Member] = {}
        self.joining: dict[str, Reply[JoinGroupResponse]] = {}  # by member id
        self.pending_joins: dict[str, Timer] = {}  # new member ids that have not joined yet
        self.pending_syncs: set[str] = set()  # members that have joined but not sent SyncGroup
        self._supporters: Counter[str] = Counter()  # how many members support an assignor
        self._timer: Timer | None = None  # for pending joins, or for pending syncs
        self._initial_deadline = 0  # µs; the upper limit of the initial delay, or 0 if none
        self._has_new_members = False  # since the initial delay was last extended

    # --- the log ------------------------------------------------------------------------
    def apply(self, value: GroupMetadataValue) -> None:
        """Enter the generation that a record describes. Nothing else makes the group Stable."""
        self.generation = value.generation
        self.protocol_type = value.protocol_type
        self.protocol = value.protocol
        self.leader = value.leader
        known, self.members = self.members, {}
        for stored in value.members:
            member = known.get(stored.member_id)
            if member is None or not self.shard.is_loaded:  # only the latest record counts
                member = Member.from_record(stored, value.protocol or "")
            member.assignment = stored.assignment
            self.members[stored.member_id] = member
        self._supporters = Counter(
            name for member in self.members.values() for name in member.protocols
        )
        state = State.STABLE if self.members else State.EMPTY
        self._become(state, value.current_state_timestamp)

    def generation_record(self, now: int, assignments: dict[str, bytes]) -> GroupRecord:
        """The record that describes the current generation."""
        members = [
            member.to_record(self.protocol or "", assignments.get(member.member_id, b""))
            for member in self.members.values()
        ]
        value = GroupMetadataValue(
            protocol_type=self.protocol_type,
            generation=self.generation,
            protocol=self.protocol,
            leader=self.leader,
            current_state_timestamp=now // MS,
            members=members,
        )
        return GroupRecord(GroupMetadataKey(self.group_id), value)

    def tombstones(self) -> list[GroupRecord]:
        """The records that delete this group."""
        return [GroupRecord(GroupMetadataKey(self.group_id), None)]

    @property
    def is_empty(self) -> bool:
        return self.state is State.EMPTY

    # --- JoinGroup ----------------------------------------------------------------------
    def join(
        self, request: JoinGroupRequest, client: Client, now: int, reply: Reply[JoinGroupResponse]
    ) -> JoinGroupResponse | None:
        """Add a new member, or include an existing member in the next generation."""
        member_id, instance_id = request.member_id, request.group_instance_id
        member = self.members.get(member_id)
        self._check_size(member, now)
        if not self._supports_protocols(request):
            raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
        if not member_id:
            name = client.client_id if instance_id is None else instance_id
            member_id = f"{name}-{uuid4(self.shard.random)}"
            former = self._static_member(instance_id)
            if former is not None:
                return self._replace_static(former, member_id, request, client, now, reply)
            if instance_id is None and client.joins_twice:
                return self._require_member_id(member_id, request, now)
        elif member_id in self.pending_joins:
            self.shard.timers.cancel(self.pending_joins.pop(member_id))
        else:
            member = self.member(member_id, instance_id)
            if self._is_repeated(member, request):
                self._extend_session(member, now)
                return self._join_response(member)
            self._update(member, request, reply)
            self._rebalance(now)
            return None
        member = Member(member_id, instance_id, client.client_id, client.host)
        self._add(member, request, reply)
        self._extend_session(member, now)  # sets a timer that can be kept after the join
        self._extend_session(member, now, NEW_MEMBER_TIMEOUT_MS)
        self._rebalance(now)
        return None

    def _check_size(self, member: Member | None, now: int) -> None:
        """Reject a member if the group is full. In a rebalance, the first to join are kept."""
        limit = self.shard.config.group_max_size
        group = self.joining if self.state is State.PREPARING else self.members
        if len(group) >= limit and (member is None or member.member_id not in group):
            if member is not None:
                self._remove(member, "group.max.size", now)
                self._maybe_complete_join(now)
            raise KafkaError(ErrorCode.GROUP_MAX_SIZE_REACHED)

    def _supports_protocols(self, request: JoinGroupRequest) -> bool:
        """Whether the client and all members have an assignor in common."""
        if self.state is State.EMPTY:
            return bool(request.protocol_type and request.protocols)
        for protocol in request.protocols:
            if self._is_supported(protocol.name):
                return request.protocol_type == self.protocol_type
        return False

    def _is_supported(self, protocol: str) -> bool:
        """Whether all members support this assignor."""
        return self._supporters[protocol] == len(self.members)

    def _require_member_id(
        self, member_id: str, request: JoinGroupRequest, now: int
    ) -> JoinGroupResponse:
        """Ask a client to rejoin with this member id (KIP-394).

        If a client became a member at once and the response was lost, it would join again under
        another id, and the group would wait for a member that does not exist.
        """

        def expire(now: int) -> None:
            del self.pending_joins[member_id]
            self._maybe_complete_join(now)

        self.pending_joins[member_id] = self.shard.timers.at(
            now + request.session_timeout_ms * MS, expire
        )
        return JoinGroupResponse(error_code=ErrorCode.MEMBER_ID_REQUIRED, member_id=member_id)

    def _add(
        self, member: Member, request: JoinGroupRequest, reply: Reply[JoinGroupResponse]
    ) -> None:
        if not self.members:
            self.protocol_type = request.protocol_type
        self._update(member, request, reply)
        member.is_new = True
        self.members[member.member_id] = member
        self._has_new_members = True
        self.shard.emit("member_joined", group=self.group_id, member=member.member_id)

    def _update(
        self, member: Member, request: JoinGroupRequest, reply: Reply[JoinGroupResponse]
    ) -> None:
        """Store the member's metadata from a JoinGroup whose response is pending."""
        for name in member.protocols:
            self._supporters[name] -= 1
        member.protocols = protocols_of(request)
        for name in member.protocols:
            self._supporters[name] += 1
        member.set_timeouts(request.session_timeout_ms, request.rebalance_timeout_ms)
        self.joining[member.member_id] = reply

    def _is_repeated(self, member: Member, request: JoinGroupRequest) -> bool:
        """Whether a member is repeating its JoinGroup, possibly because it missed the response.

        The leader of a stable group rejoins to request a rebalance, because it monitors partition
        counts on behalf of the group.
        """
        if [*member.protocols.items()] != [*protocols_of(request).items()]:  # order matters
            return False
        is_leader = member.member_id == self.leader
        return self.state is State.COMPLETING or (self.state is State.STABLE and not is_leader)

    def _replace_static(
        self,
        former: Member,
        member_id: str,
        request: JoinGroupRequest,
        client: Client,
        now: int,
        reply: Reply[JoinGroupResponse],
    ) -> JoinGroupResponse | None:
        """Let a restarted static member continue under a new member id (KIP-345).

        It keeps its assignment, and a stable group needs no rebalance. Requests with the old member
        id get FENCED_INSTANCE_ID.
        """
        self._remove(former, "replaced", now, ErrorCode.FENCED_INSTANCE_ID)
        leader = self.leader
        if former.member_id == leader:
            self.leader = member_id
        member = Member(member_id, former.instance_id, client.client_id, client.host)
        member.assignment = former.assignment
        self._add(member, request, reply)
        member.is_new = False
        self._extend_session(member, now)
        if self.state is not State.STABLE or self._select_protocol() != self.protocol:
            self._rebalance(now)
        elif self._persist(
            {member.member_id: member.assignment for member in self.members.values()}, now
        ):
            del self.joining[member_id]
            response = self._join_response(member)
            if client.can_skip_assignment:
                response.skip_assignment = member_id == self.leader
                return response
            response.leader, response.members = leader or "", []  # prevents assignment (KIP-814)
            return response
        return None

    # --- a rebalance --------------------------------------------------------------------
    def _rebalance(self, now: int) -> None:
        """Start a rebalance, or continue the current one."""
        if (self.state, State.PREPARING) not in TRANSITIONS:
            self._maybe_complete_join(now)
            return
        for member in self.members.values():
            self._refuse_sync(member, ErrorCode.REBALANCE_IN_PROGRESS, now)
        self.pending_syncs.clear()
        is_first = self.state is State.EMPTY
        self._become(State.PREPARING, now // MS)
        if is_first:  # consumers often start together, so wait to avoid repeated rebalances
            delay_ms = self.shard.config.group_initial_rebalance_delay_ms
            self._initial_deadline = now + max(delay_ms, self._rebalance_timeout_ms()) * MS
            self._has_new_members = False
            self._set_timer(now + delay_ms * MS, self._on_join_timer)
        else:
            self._await_joins(now)
        self._maybe_complete_join(now)

    def _await_joins(self, now: int) -> None:
        """Give the members one rebalance timeout to join."""
        self._initial_deadline = 0
        self._set_timer(now + self._rebalance_timeout_ms() * MS, self._on_join_timer)

    def _on_join_timer(self, now: int) -> None:
        """The initial delay or the rebalance timeout has ended. New members extend the delay."""
        is_overdue = now >= self._initial_deadline
        is_growing = self._has_new_members and not is_overdue
        if self._completes_join(is_growing, is_overdue):
            self._complete_join(now)
        elif is_growing:
            self._has_new_members = False
            delay_ms = self.shard.config.group_initial_rebalance_delay_ms
            self._set_timer(min(now + delay_ms * MS, self._initial_deadline), self._on_join_timer)
        else:
            self._await_joins(now)

    def _maybe_complete_join(self, now: int) -> None:
        expects_others = bool(self._initial_deadline or self.pending_joins)
        if self.state is State.PREPARING and self._completes_join(expects_others, False):
            self._complete_join(now)

    def _completes_join(self, expects_others: bool, is_overdue: bool) -> bool:
        members, joined = len(self.members), len(self.joining)
        return self.shard.rules.completes_join(members, joined, expects_others, is_overdue)

    def _complete_join(self, now: int) -> None:
        """Start the next generation with the members that have joined."""
        for member in list(self.members.values()):
            if member.member_id not in self.joining and member.instance_id is None:
                self._remove(member, "rebalance timeout", now)
        if self.members and not self.joining:  # static members stay until their sessions end
            self._await_joins(now)
            return
        self._set_timer(None)
        self._initial_deadline = 0
        self.generation += 1
        self.member_epochs = {}
        if not self.members:
            self.protocol = self.leader = None
            self.shard.maybe_write([self.generation_record(now, {})], now)
            self._become(State.EMPTY, now // MS)  # even if the record could not be written
            return
        if self.leader not in self.joining:
            self.leader = next(member_id for member_id in self.members if member_id in self.joining)
        self.protocol = self._select_protocol()
        self._become(State.COMPLETING, now // MS)
        self.pending_syncs = set(self.members)
        self._set_timer(now + self._rebalance_timeout_ms() * MS, self._expire_syncs)
        joining, self.joining = self.joining, {}
        for member in self.members.values():
            member.is_new = False
            self._extend_session(member, now)
            if member.member_id in joining:
                self.shard.respond(now, joining[member.member_id], self._join_response(member))

    def _select_protocol(self) -> str:
        """The assignor with the most votes. Each member votes for its first choice among those that
        all members support.

        Ties are broken by name, not by member order: a static member that restarts changes that
        order, and must not cause a rebalance.
        """
        if len(self._supporters) == 1:
            return next(iter(self._supporters))
        votes = Counter(
            next(filter(self._is_supported, member.protocols)) for member in self.members.values()
        )
        return max(votes, key=lambda name: (votes[name], name))

    def _join_response(self, member: Member) -> JoinGroupResponse:
        """The response to a JoinGroup. Only the leader gets the list of members."""
        response = JoinGroupResponse(generation_id=self.generation, member_id=member.member_id)
        response.protocol_type, response.protocol_name = self.protocol_type, self.protocol
        response.leader = self.leader or ""
        if member.member_id == self.leader:
            protocol = self.protocol or ""
            response.members = [
                JoinGroupResponseMember(
                    member.member_id, member.instance_id, member.protocols[protocol]
                )
                for member in self.members.values()
            ]
        return response

    def sync(
        self, request: SyncGroupRequest, now: int, reply: Reply[SyncGroupResponse]
    ) -> SyncGroupResponse | None:
        """Give a member its assignment. The leader's request contains all assignments."""
        member = self.member(request.member_id, request.group_instance_id)
        self._check_generation(member, request.generation_id)
        requested = (
            request.protocol_type or self.protocol_type,
            request.protocol_name or self.protocol,
        )
        if requested != (self.protocol_type, self.protocol):
            raise KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
        if ERROR_CODES[self.state].sync is not ErrorCode.NONE:
            raise KafkaError(ERROR_CODES[self.state].sync)
        self.pending_syncs.discard(member.member_id)
        if not self.pending_syncs:
            self._set_timer(None)
        if self.state is State.STABLE:
            self._extend_session(member, now)
            return self._sync_response(member)
        member.syncing = reply
        if member.member_id == self.leader:
            assignments = {
                assignment.member_id: assignment.assignment for assignment in request.assignments
            }
            if self._persist(assignments, now):
                self._complete_sync(now)
        return None

    def _persist(self, assignments: dict[str, bytes], now: int) -> bool:
        """Write the generation with these assignments, which makes the group stable.

        If the log refuses the record, a new rebalance starts. Returns True on success.
        """
        try:
            self.shard.write([self.generation_record(now, assignments)], now)
        except KafkaError as error:
            for member in self.members.values():
                self._refuse_sync(member, error.code, now)
            self._rebalance(now)
            return False
        return True

    def _complete_sync(self, now: int) -> None:
        """Respond to the SyncGroup requests that were waiting for the leader's assignment."""
        self.shard.emit(
            "assigned", group=self.group_id, generation=self.generation, members=len(self.members)
        )
        for member in self.members.values():
            reply, member.syncing = member.syncing, None
            if reply is not None:
                self._extend_session(member, now)
                self.shard.respond(now, reply, self._sync_response(member))

    def _sync_response(self, member: Member) -> SyncGroupResponse:
        return SyncGroupResponse(
            protocol_type=self.protocol_type,
            protocol_name=self.protocol,
            assignment=member.assignment,
        )

    def _expire_syncs(self, now: int) -> None:
        """Remove members that have joined but not sent SyncGroup in time, and rebalance."""
        for member_id in sorted(self.pending_syncs & self.members.keys()):
            self._remove(self.members[member_id], "rebalance timeout", now)
        self._rebalance(now)

    # --- Heartbeat, LeaveGroup, OffsetCommit --------------------------------------------
    def heartbeat(self, request: HeartbeatRequest, now: int) -> ErrorCode:
        """Extend a member's session, and tell it whether it must rejoin."""
        member = self.member(request.member_id, request.group_instance_id)
        self._check_generation(member, request.generation_id)
        self._extend_session(member, now)
        return ERROR_CODES[self.state].heartbeat

    def leave(self, leaving: Iterable[MemberIdentity], now: int) -> list[ErrorCode]:
        """Remove members. An operator can also remove static members by instance id."""
        results = []
        for identity in leaving:
            try:
                if identity.member_id in self.pending_joins:
                    self.shard.timers.cancel(self.pending_joins.pop(identity.member_id))
                else:
                    static = (
                        None
                        if identity.member_id
                        else self._static_member(identity.group_instance_id)
                    )
                    member = static or self.member(identity.member_id, identity.group_instance_id)
                    self._remove(member, "left", now)
                results.append(ErrorCode.NONE)
            except KafkaError as error:
                results.append(error.code)
        if ErrorCode.NONE in results and self.state is not State.EMPTY:
            self._rebalance(now)
        return results

    def check_commit(
        self, member_id: str, instance_id: str | None, generation: int, now: int
    ) -> None:
        """Raise KafkaError unless this client may commit offsets now."""
        member = self._find(member_id, instance_id)
        current = None if member is None else self._generation_of(member, generation)
        owned_since = [] if current is None else [current]
        error = self.shard.rules.commit_error(self.state.value, generation, current, owned_since)
        if error == "UNKNOWN_MEMBER_ID":
            raise self._unknown(instance_id)
        if error is not None:
            raise KafkaError(ErrorCode[error])
        if member is not None:
            self._extend_session(member, now)

    def member(self, member_id: str, instance_id: str | None = None) -> Member:
        """Raises KafkaError UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID for a replaced member."""
        member = self._find(member_id, instance_id)
        if member is None:
            raise self._unknown(instance_id)
        return member

    def _find(self, member_id: str, instance_id: str | None) -> Member | None:
        member = self.members.get(member_id)
        return member if member is not None and instance_id in (None, member.instance_id) else None

    def _unknown(self, instance_id: str | None) -> KafkaError:
        if self._static_member(instance_id) is not None:
            return KafkaError(ErrorCode.FENCED_INSTANCE_ID)
        return KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)

    def _static_member(self, instance_id: str | None) -> Member | None:
        if instance_id is None:
            return None
        return next(
            (member for member in self.members.values() if member.instance_id == instance_id), None
        )

    def _generation_of(self, member: Member, claimed: int) -> int:
        """The member's generation. After a downgrade, it may still use its last epoch."""
        return claimed if claimed == self.member_epochs.get(member.member_id) else self.generation

    def _check_generation(self, member: Member, generation: int) -> None:
        if generation != self._generation_of(member, generation):
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)

    def expel(self, member: Member, why: str, now: int) -> None:
        """Remove a member, and start a rebalance."""
        self._remove(member, why, now)
        self._rebalance(now)

    def _remove(
        self, member: Member, why: str, now: int, error: ErrorCode = ErrorCode.UNKNOWN_MEMBER_ID
    ) -> None:
        """Remove a member. Its pending requests fail with `error`."""
        del self.members[member.member_id]
        self._supporters.subtract(member.protocols.keys())
        if member.timer is not None:
            self.shard.timers.cancel(member.timer)
        self._refuse_sync(member, error, now)
        reply = self.joining.pop(member.member_id, None)
        if reply is not None:
            self.shard.respond(now, reply, KafkaError(error))
        self.shard.emit("member_left", group=self.group_id, member=member.member_id, why=why)

    def _refuse_sync(self, member: Member, error: ErrorCode, now: int) -> None:
        reply, member.syncing = member.syncing, None
        if reply is not None:
            self.shard.respond(now, reply, KafkaError(error))

    # --- time ---------------------------------------------------------------------------
    def _extend_session(self, member: Member, now: int, timeout_ms: int | None = None) -> None:
        """Restart a member's session timeout.

        The timer is left running. If it fires before the new deadline, it is rescheduled.
        """
        member.heard_at = now
        member.timeout_ms = member.session_timeout_ms if timeout_ms is None else timeout_ms
        deadline = now + duration_us(self.shard.rules.expels_in_ms(0, member.timeout_ms, False))
        if member.timer is not None and member.timer.time > deadline:
            self.shard.timers.cancel(member.timer)
            member.timer = None
        if member.timer is None:
            self._set_session_timer(member, deadline)

    def _set_session_timer(self, member: Member, time: int) -> None:
        member.timer = self.shard.timers.at(time, lambda now: self._check_session(member, now))

    def _check_session(self, member: Member, now: int) -> None:
        """Remove a member if its session has expired."""
        member.timer = None
        is_waiting = member.syncing is not None or (
            member.member_id in self.joining and not member.is_new
        )
        silence_ms = (now - member.heard_at) / MS
        left_ms = self.shard.rules.expels_in_ms(silence_ms, member.timeout_ms, is_waiting)
        if left_us := duration_us(left_ms):
            self._set_session_timer(member, now + left_us)
        else:
            self.expel(member, "session timeout", now)

    def _set_timer(self, time: int | None, call: Callable[[int], None] | None = None) -> None:
        """Replace the group's own timer. A group waits for one thing at a time."""
        if self._timer is not None:
            self.shard.timers.cancel(self._timer)
        self._timer = None if time is None or call is None else self.shard.timers.at(time, call)

    def _rebalance_timeout_ms(self) -> int:
        return max((member.rebalance_timeout_ms for member in self.members.values()), default=0)

    def _become(self, state: State, since_ms: int) -> None:
        self.state_since_ms = since_ms
        if state is self.state:
            return
        self.state = state
        self.shard.emit(
            "group_state",
            group=self.group_id,
            state=state.value,
            generation=self.generation,
            members=len(self.members),
        )

    def on_loaded(self, now: int) -> None:
        """Restart all member sessions after this broker becomes the coordinator."""
        for member in self.members.values():
            self._extend_session(member, now)
        if len(self.members) > self.shard.config.group_max_size:
            self._rebalance(now)

    def delete(self) -> None:
        """Clean up after the group is deleted, expires, or is converted to a consumer group."""
        for timer in self.pending_joins.values():
            self.shard.timers.cancel(timer)
        if self.is_empty:
            self._become(State.DEAD, -1)

    def close(self, now: int, error: KafkaError) -> None:
        """Close the group after a coordinator change or a conversion.

        Cancels the timers and fails pending requests with `error`.
        """
        self._set_timer(None)
        for timer in self.pending_joins.values():
            self.shard.timers.cancel(timer)
        for member in self.members.values():
            if member.timer is not None:
                self.shard.timers.cancel(member.timer)
            for reply in (self.joining.get(member.member_id), member.syncing):
                if reply is not None:
                    reply(now, error)

    # --- subscriptions ------------------------------------------------------------------
    def subscribed(self, topics: Iterable[str]) -> set[str]:
        """The subscribed subset of `topics`, or all of them if member metadata is unreadable."""
        if self.protocol_type != CONSUMER:
            return set()
        try:
            return {name for member in self.members.values() for name in member.topics()} & set(
                topics
            )
        except MalformedFrame:
            return set(topics)

    def unused_since_ms(self, commit_ms: int) -> int | None:
        """The start of the retention period for an offset committed at `commit_ms`.

        Returns None while the group may still need the offset.
        """
        if not self.protocol_type:
            return commit_ms
        if self.state is State.EMPTY:
            return self.state_since_ms if self.state_since_ms >= 0 else commit_ms
        if self.state is State.STABLE and self.protocol_type == CONSUMER:
            return commit_ms  # for topics without subscribers
        return None
