"""A consumer group (KIP-848), in which the coordinator assigns the partitions.

      a member joins or leaves,    ─► group epoch + 1                          Assigning
      or the topics change
      the assignor runs            ─► a target for each member,                Reconciling
      (assignors.py)                  assignment epoch = group epoch
      each member revokes and gets ─► member epoch = assignment epoch          Stable
      partitions (reconciliation.py)

A member sends only one kind of request, ConsumerGroupHeartbeat. Each heartbeat takes these three
steps as far as possible (`advance`). No request waits for other members, and members keep reading
the partitions that do not move. In the classic protocol (classic.py), the slowest member delays the
whole rebalance.

Each step is one batch of records (consumer_records.py), and only `apply` changes the group. A new
coordinator can therefore resume mid-rebalance; it only restarts the timers. Classic members can
take part too (migration.py). See Kafka's ConsumerGroup and GroupMetadataManager.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence, Set
from enum import Enum
from functools import partial

from minikafka.engine.coordinator.shard import ShardBase
from minikafka.engine.group.assignors import ASSIGNORS, Partition, Subscriber, assign_range
from minikafka.engine.group.classic import CONSUMER, Client
from minikafka.engine.group.classic_member import uuid4
from minikafka.engine.group.config import CoordinatorConfig, group_config
from minikafka.engine.group.consumer_records import (
    CurrentKey,
    GroupEpochKey,
    GroupEpochValue,
    MemberKey,
    MemberValue,
    RegularExpressionKey,
    RegularExpressionValue,
    TargetEpochKey,
    TargetEpochValue,
    TargetKey,
    TargetPartitions,
    TargetValue,
    TopicsKey,
)
from minikafka.engine.group.reconciliation import Current, by_topic, flat, reconcile
from minikafka.engine.group.records import GroupRecord
from minikafka.engine.group.regex import compile_regex
from minikafka.engine.group.subscriptions import Search, Subscriptions, existing, hash_topics
from minikafka.engine.metadata.image import GROUP_RESOURCE, changed
from minikafka.engine.timers import Timer
from minikafka.node import MS, duration_us
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import consumer_group_describe as described
from minikafka.wire.messages.consumer_group_heartbeat import (
    Assignment,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)


class State(Enum):
    """Group states, with Kafka's names. They are derived from the epochs."""

    EMPTY = "Empty"
    ASSIGNING = "Assigning"
    RECONCILING = "Reconciling"
    STABLE = "Stable"
    DEAD = "Dead"


TRANSITIONS: dict[tuple[State, State], str] = {
    (State.EMPTY, State.ASSIGNING): "a member joins",
    (State.ASSIGNING, State.RECONCILING): "the assignor has calculated the targets",
    (State.RECONCILING, State.STABLE): "all members have reached their targets",
    (State.STABLE, State.ASSIGNING): "members, subscriptions or topics change",
    (State.RECONCILING, State.ASSIGNING): "members, subscriptions or topics change",
    (State.STABLE, State.RECONCILING): "a static member restarts",
    (State.ASSIGNING, State.EMPTY): "the last member leaves or times out",
    (State.RECONCILING, State.EMPTY): "the last member leaves or times out",
    (State.STABLE, State.EMPTY): "the last member leaves or times out",
    (State.EMPTY, State.DEAD): "the group is deleted or expires",
}
"""All group state transitions. The figure and the property tests read this table."""

JOIN, LEAVE, STATIC_LEAVE = 0, -1, -2
"""Special member epochs. After STATIC_LEAVE, a member keeps its partitions for one session."""

FIRST_EPOCH = 1
SESSION, REBALANCE = "session timeout", "rebalance timeout"
RETRY_MS = 1_000
"""The retry delay after a member's removal could not be written to the log."""

NO_METADATA = MemberValue(
    instance_id=None,
    rack_id=None,
    subscribed_topic_regex="",
    server_assignor=None,
    classic_member_metadata=None,
)


class Member:
    """A member: the values of its three records, and its timers."""

    __slots__ = ("current", "member_id", "metadata", "target", "timers")

    def __init__(self, member_id: str) -> None:
        self.member_id = member_id
        self.metadata = NO_METADATA
        self.target: frozenset[Partition] = frozenset()
        self.current = Current()
        self.timers: dict[str, Timer] = {}  # SESSION and REBALANCE

    @property
    def is_classic(self) -> bool:
        return self.metadata.classic_member_metadata is not None

    def order(self) -> tuple[bool, str]:
        """Static members come first, by instance id, so they keep their places after a restart."""
        return self.metadata.instance_id is None, self.metadata.instance_id or self.member_id

    def __repr__(self) -> str:
        return f"Member({self.member_id}, epoch {self.current.epoch}, {self.current.state.value})"


class ConsumerGroup:
    """See the module docstring. Methods raise KafkaError to reject a request."""

    TYPE = "consumer"
    protocol_type = CONSUMER

    def __init__(
        self,
        group_id: str,
        shard: ShardBase[CoordinatorConfig, GroupRecord],
        maybe_downgrade: Callable[[ConsumerGroup, Member, str, int], bool],
    ) -> None:
        """`maybe_downgrade` may remove a member by replacing this group with a classic one."""
        self.group_id = group_id
        self.shard = shard
        self._maybe_downgrade = maybe_downgrade
        self.state = State.EMPTY
        # Invariant: each member's epoch <= assignment_epoch <= epoch
        self.epoch = self.assignment_epoch = FIRST_EPOCH
        self.assigned_at_ms = 0  # 0: never
        self.metadata_hash = 0
        self.members: dict[str, Member] = {}
        self.owners: dict[Partition, Member] = {}
        self.subscriptions = Subscriptions()

    def config(self, name: str) -> int:
        """The value of a group config, such as consumer.session.timeout.ms."""
        own = self.shard.image.configs.get((GROUP_RESOURCE, self.group_id), {})
        return group_config(name, own, self.shard.config)

    # --- the log ------------------------------------------------------------------------
    def apply(self, record: GroupRecord) -> None:
        """Apply a record. In a compacted log, a member's records can be in any order."""
        key, value = record.key, record.value
        match key:
            case GroupEpochKey():
                self.epoch, self.metadata_hash = value.epoch, value.metadata_hash
            case TargetEpochKey() if value is not None:
                self.assignment_epoch = value.assignment_epoch
                self.assigned_at_ms = value.assignment_timestamp
            case RegularExpressionKey():
                self.subscriptions.set_matches(key.regular_expression, value and value.topics)
            case MemberKey() | TargetKey() | CurrentKey():
                if value is not None and key.member_id not in self.members:
                    self.members[key.member_id] = Member(key.member_id)
                if key.member_id in self.members:
                    self._apply_to_member(self.members[key.member_id], record)

    def _apply_to_member(self, member: Member, record: GroupRecord) -> None:
        value = record.value
        match record.key:
            case TargetKey():
                member.target = flat(value.topic_partitions if value else ())
            case CurrentKey():
                self._set_current(member, Current.from_value(value) if value else Current())
            case MemberKey():
                self.subscriptions.replace(member.metadata, value or NO_METADATA)
                member.metadata = value or NO_METADATA
                if value is None:
                    self._set_current(member, Current())  # if its CurrentKey tombstone is lost
                    self.stop_timers(member, SESSION, REBALANCE)
                    del self.members[member.member_id]

    def _set_current(self, member: Member, current: Current) -> None:
        for partition in member.current.owned:
            if self.owners.get(partition) is member:
                del self.owners[partition]
        member.current = current
        self.owners.update(dict.fromkeys(current.owned, member))

    def _write(self, records: Sequence[GroupRecord], now: int, kind: str, **fields: object) -> None:
        """Write records, and emit the event that describes them."""
        self.shard.write(records, now)
        self.shard.emit(kind, group=self.group_id, **fields)
        self._become(self.derive_state())

    def _epoch_record(self, topics: Iterable[str]) -> GroupRecord:
        """The record for the next group epoch, in which the members subscribe to `topics`."""
        value = GroupEpochValue(self.epoch + 1, hash_topics(topics, self.shard.image))
        return GroupRecord(GroupEpochKey(self.group_id), value)

    def _subscription_records(self, old: MemberValue, new: MemberValue) -> list[GroupRecord]:
        """The next epoch after a member changes, and a tombstone if its regex is now unused."""
        records = [self._epoch_record(self.subscriptions.after(old, new))]
        regex = old.subscribed_topic_regex or ""
        if regex != new.subscribed_topic_regex and self.subscriptions.regexes[regex] == 1:
            records.insert(0, GroupRecord(RegularExpressionKey(self.group_id, regex), None))
        return records

    def _member_tombstones(self, member_id: str) -> list[GroupRecord]:
        keys = CurrentKey, TargetKey, MemberKey
        return [GroupRecord(key(self.group_id, member_id), None) for key in keys]

    def tombstones(self) -> list[GroupRecord]:
        """The records that delete this group, in the order that Kafka requires."""
        group_id = self.group_id
        records = [
            record for member_id in self.members for record in self._member_tombstones(member_id)
        ]
        regexes = [
            RegularExpressionKey(group_id, pattern) for pattern in self.subscriptions.matches
        ]
        keys = *regexes, TargetEpochKey(group_id), TopicsKey(group_id), GroupEpochKey(group_id)
        return records + [GroupRecord(key, None) for key in keys]

    # --- ConsumerGroupHeartbeat ---------------------------------------------------------
    def heartbeat(
        self, request: ConsumerGroupHeartbeatRequest, client: Client, now: int
    ) -> ConsumerGroupHeartbeatResponse:
        """Let a member join, stay or leave. Null fields are unchanged."""
        epoch, member_id = request.member_epoch, request.member_id or uuid4(self.shard.random)
        reported = None if request.topic_partitions is None else flat(request.topic_partitions)
        if epoch == JOIN and member_id not in self.members:
            member = self._join(member_id, updated(NO_METADATA, request, client), now)
        else:
            member = self.member(member_id, request.instance_id)
            if epoch < JOIN:
                self._leave(member, epoch, now)
                return ConsumerGroupHeartbeatResponse(member_id=member_id, member_epoch=epoch)
            check_epoch(member.current, epoch, reported)
            self.update(member, updated(member.metadata, request, client), now)
        before = member.current
        self.extend_session(member, now)
        self.advance(member, reported, client, now)
        response = ConsumerGroupHeartbeatResponse(
            member_id=member_id,
            member_epoch=member.current.epoch,
            heartbeat_interval_ms=self.config("consumer.heartbeat.interval.ms"),
        )
        # After an error, a client sends all fields. It may have missed its last assignment.
        is_full = request.rebalance_timeout_ms >= 0 and reported is not None
        assigned = member.current.assigned
        if is_full or epoch != before.epoch or assigned != before.assigned:
            response.assignment = Assignment([TopicPartitions(*t) for t in by_topic(assigned)])
        return response

    def _join(self, member_id: str, metadata: MemberValue, now: int) -> Member:
        former = self.static_member(metadata.instance_id)
        # A classic member does not announce its shutdown, so it can always be replaced.
        if former is not None and former.current.epoch != STATIC_LEAVE and not former.is_classic:
            why = f"Member {former.member_id} still uses this instance id."
            raise KafkaError(ErrorCode.UNRELEASED_INSTANCE_ID, why)
        return self.add(member_id, metadata, now)

    def _leave(self, member: Member, epoch: int, now: int) -> None:
        if epoch == LEAVE:
            self.remove(member, "left", now)
        else:
            self._write_current(member, member.current._replace(epoch=epoch, revoking={}), now)

    # --- members ------------------------------------------------------------------------
    def member(self, member_id: str, instance_id: str | None = None) -> Member:
        """Raises KafkaError UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID for a replaced member."""
        member = self.members.get(member_id)
        if member is not None and instance_id in (None, member.metadata.instance_id):
            return member
        if self.static_member(instance_id) is not None:
            raise KafkaError(ErrorCode.FENCED_INSTANCE_ID)
        raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)

    def static_member(self, instance_id: str | None) -> Member | None:
        members = self.members.values() if instance_id is not None else ()
        return next(
            (member for member in members if member.metadata.instance_id == instance_id), None
        )

    def add(self, member_id: str, metadata: MemberValue, now: int) -> Member:
        """Add a member. A static member takes over its predecessor's partitions."""
        former = self.static_member(metadata.instance_id)
        if former is None:
            limit = self.shard.config.group_consumer_max_size
            if len(self.members) >= limit:
                why = f"The group is full: group.consumer.max.size is {limit}."
                raise KafkaError(ErrorCode.GROUP_MAX_SIZE_REACHED, why)
            records = [GroupRecord(MemberKey(self.group_id, member_id), metadata)]
        else:
            current = Current(assigned=dict.fromkeys(former.current.assigned, JOIN))
            records = self._member_tombstones(former.member_id)
            records += member_records(self.group_id, member_id, metadata, former.target, current)
        old = NO_METADATA if former is None else former.metadata
        if former is None or affects_targets(old, metadata):
            records += self._subscription_records(old, metadata)
        self._write(records, now, "member_joined", member=member_id)
        if former is not None:
            replaced = former.member_id
            self.shard.emit("member_left", group=self.group_id, member=replaced, why="replaced")
        return self.members[member_id]

    def update(self, member: Member, metadata: MemberValue, now: int) -> None:
        """Store a member's metadata if it has changed."""
        if metadata != member.metadata:
            records = [GroupRecord(MemberKey(self.group_id, member.member_id), metadata)]
            if affects_targets(member.metadata, metadata):
                records += self._subscription_records(member.metadata, metadata)
            self._write(records, now, "member_updated", member=member.member_id)

    def remove(self, member: Member, why: str, now: int) -> None:
        """Remove a member. Its partitions are released immediately."""
        if not self._maybe_downgrade(self, member, why, now):
            records = self._member_tombstones(member.member_id)
            records += self._subscription_records(member.metadata, NO_METADATA)
            if len(self.members) == 1:  # an empty group has nothing to assign (KAFKA-20442)
                value = TargetEpochValue(self.epoch + 1)
                records.append(GroupRecord(TargetEpochKey(self.group_id), value))
            self._write(records, now, "member_left", member=member.member_id, why=why)

    # --- the three steps ----------------------------------------------------------------
    def advance(
        self, member: Member, reported: Set[Partition] | None, client: Client, now: int
    ) -> None:
        """Update the group epoch, then the targets, then this member's assignment.

        A pattern's matches come last. Kafka finds them in the background, so they are assigned only
        at the next heartbeat.
        """
        self.update_targets(now)
        current = self.next_step(member, reported)
        if current is not member.current:
            self._write_current(member, current, now)
        if member.metadata.subscribed_topic_regex:
            self._update_matches(member.metadata.subscribed_topic_regex, client, now)

    def _update_matches(self, regex: str, client: Client, now: int) -> None:
        """Start a search if the topics have changed, and store the result of a finished one."""
        subscriptions, image = self.subscriptions, self.shard.image
        search = subscriptions.searches.get(regex)
        found = None if search is None else search.found
        if search is None or search.is_outdated(image, now):
            search = subscriptions.searches[regex] = Search(regex, image, client.may_describe, now)
            self.shard.context.run_in_slices(search.slices, now)
            found = found if search.found is None else search.found
        if found is not None and found != subscriptions.matches.get(regex):
            value = RegularExpressionValue(found, search.offset, now // MS)
            records = [
                GroupRecord(RegularExpressionKey(self.group_id, regex), value),
                self._epoch_record(subscriptions.of_all().union(found)),
            ]
            self._write(records, now, "group_topics_changed")

    def update_targets(self, now: int) -> None:
        """Run the assignor if the targets are out of date, at most once per interval."""
        if self.subscriptions.hash(self.shard.image) != self.metadata_hash:
            record = self._epoch_record(self.subscriptions.of_all())
            self._write([record], now, "group_topics_changed")
        if self.assignment_epoch < self.epoch:
            age_ms = now // MS - self.assigned_at_ms  # negative if another broker's clock was ahead
            is_recent = 0 <= age_ms < self.config("consumer.assignment.interval.ms")
            if not (self.assigned_at_ms and is_recent):
                self._assign(now)

    def _assign(self, now: int) -> None:
        def topics(names: Iterable[str]) -> dict[bytes, int]:
            return {t.topic_id: len(t.partitions) for t in existing(names, self.shard.image)}

        members = sorted(self.members.values(), key=Member.order)
        subscribers = [
            Subscriber(topics(self.subscriptions.of(member.metadata)), member.target)
            for member in members
        ]
        assignors = ASSIGNORS | {"range": partial(assign_range, rules=self.shard.rules)}
        targets = assignors[self.assignor()](topics(self.subscriptions.of_all()), subscribers)
        records = [
            target_record(self.group_id, member.member_id, target)
            for member, target in zip(members, targets, strict=True)
            if member.target != frozenset(target)
        ]
        value = TargetEpochValue(self.epoch, now // MS)
        records.append(GroupRecord(TargetEpochKey(self.group_id), value))
        self._write(records, now, "assigned", generation=self.epoch, members=len(members))

    def assignor(self) -> str:
        """The assignor that most members request. The broker's order breaks ties."""
        votes = Counter(member.metadata.server_assignor for member in self.members.values())
        return max(self.shard.config.assignors, key=lambda name: votes[name])

    def next_step(self, member: Member, reported: Set[Partition] | None) -> Current:
        """A member's next assignment, or `member.current` if nothing can change yet."""
        target = member.target
        if self.assignment_epoch < self.epoch:  # the target may include unsubscribed topics
            topics = existing(self.subscriptions.of(member.metadata), self.shard.image)
            subscribed = {topic.topic_id for topic in topics}
            target = frozenset(partition for partition in target if partition[0] in subscribed)
        return reconcile(member.current, target, self.assignment_epoch, reported, self.owners)

    def _write_current(self, member: Member, current: Current, now: int) -> None:
        member_id, state = member.member_id, current.state.value
        records = [GroupRecord(CurrentKey(self.group_id, member_id), current.to_value())]
        self._write(
            records, now, "member_reconciled", member=member_id, epoch=current.epoch, state=state
        )
        self.stop_timers(member, REBALANCE)
        if current.revoking:
            self.start_rebalance_timer(member, now)

    def derive_state(self) -> State:
        if not self.members:
            return State.EMPTY
        if self.assignment_epoch < self.epoch:
            return State.ASSIGNING
        is_stable = all(member.current.has_reached(self.epoch) for member in self.members.values())
        return State.STABLE if is_stable else State.RECONCILING

    def _become(self, state: State) -> None:
        if state is not self.state:
            self.state = state
            self.shard.emit(
                "group_state",
                group=self.group_id,
                state=state.value,
                generation=self.epoch,
                members=len(self.members),
            )

    # --- time ---------------------------------------------------------------------------
    def extend_session(self, member: Member, now: int) -> None:
        classic = member.metadata.classic_member_metadata
        ms = classic.session_timeout_ms if classic else self.config("consumer.session.timeout.ms")
        deadline = now + duration_us(self.shard.rules.expels_in_ms(0, ms, False))
        self._set_timer(member, SESSION, deadline, partial(self._check_session, member, now, ms))

    def _check_session(self, member: Member, heard_at: int, timeout_ms: int, now: int) -> None:
        left_ms = self.shard.rules.expels_in_ms((now - heard_at) / MS, timeout_ms, False)
        if left_us := duration_us(left_ms):
            check = partial(self._check_session, member, heard_at, timeout_ms)
            self._set_timer(member, SESSION, now + left_us, check)
        else:
            self._expel(member, SESSION, now)

    def start_rebalance_timer(self, member: Member, now: int) -> None:
        """Limit the time for the member's next step, unless the timer is already running."""
        if REBALANCE not in member.timers:
            deadline = now + member.metadata.rebalance_timeout_ms * MS
            self._set_timer(member, REBALANCE, deadline, partial(self._expel, member, REBALANCE))

    def _expel(self, member: Member, why: str, now: int) -> None:
        try:
            self.remove(member, why, now)
        except KafkaError as error:
            self.shard.emit("group_records_not_written", reason=str(error))
            self._set_timer(member, why, now + RETRY_MS * MS, partial(self._expel, member, why))

    def _set_timer(self, member: Member, name: str, time: int, call: Callable[[int], None]) -> None:
        self.stop_timers(member, name)
        member.timers[name] = self.shard.timers.at(time, call)

    def stop_timers(self, member: Member, *names: str) -> None:
        for name in names:
            if name in member.timers:
                self.shard.timers.cancel(member.timers.pop(name))

    def on_loaded(self, now: int) -> None:
        """Start all members' timers after the group is loaded or converted."""
        self.state = self.derive_state()
        for member in self.members.values():
            self.extend_session(member, now)
            if member.current.revoking:
                self.start_rebalance_timer(member, now)

    def delete(self) -> None:
        """The group was deleted, has expired, or was converted to a classic group."""
        if self.is_empty:
            self._become(State.DEAD)

    def close(self, now: int, error: KafkaError) -> None:
        """Stop all work, because this broker is no longer the coordinator."""
        for member in self.members.values():
            self.stop_timers(member, SESSION, REBALANCE)
        for search in self.subscriptions.searches.values():
            search.slices.close()

    # --- offsets and descriptions -------------------------------------------------------
    @property
    def is_empty(self) -> bool:
        return self.state is State.EMPTY

    def check_commit(
        self, member_id: str, epoch: int, partitions: Iterable[Partition], knows_epochs: bool
    ) -> None:
        """Raise KafkaError unless this client may commit offsets for these partitions.

        A heartbeat can raise the epoch while a commit is in flight, so an older epoch is valid for
        partitions that the member has owned since that epoch.
        """
        member, current, owned_since = self.members.get(member_id), None, []
        if member is not None:
            if not (knows_epochs or member.is_classic):
                raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
            current, owned = member.current.epoch, member.current.owned
            owned_since = [owned.get(partition, current) for partition in partitions]
        error = self.shard.rules.commit_error(self.state.value, epoch, current, owned_since)
        if error == "ILLEGAL_GENERATION" and member is not None:
            raise stale_epoch(member)
        if error is not None:
            raise KafkaError(ErrorCode[error])

    def check_fetch(self, member_id: str | None, epoch: int) -> None:
        """Any client may read offsets, but one that names a member must send its epoch."""
        if member_id or epoch >= 0:
            member = self.member(member_id or "")
            if epoch != member.current.epoch:
                raise stale_epoch(member)

    def subscribed(self, topics: Iterable[str]) -> set[str]:
        """The topics among `topics` that members subscribe to."""
        return self.subscriptions.of_all().intersection(topics)

    def unused_since_ms(self, commit_ms: int) -> int:
        """For unsubscribed topics, offset retention starts at the commit time."""
        return commit_ms

    def named(self, partitions: Iterable[Partition]) -> list[tuple[bytes, str, list[int]]]:
        """Each topic's id, name and partition indexes. Deleted topics are left out."""
        known = self.shard.image.topics_by_id
        return [
            (id, known[id].name, indexes) for id, indexes in by_topic(partitions) if id in known
        ]

    def describe(self) -> described.DescribedGroup:
        def assignment(partitions: Iterable[Partition]) -> described.Assignment:
            topics = [described.TopicPartitions(*topic) for topic in self.named(partitions)]
            return described.Assignment(topics)

        return described.DescribedGroup(
            group_id=self.group_id,
            group_state=self.state.value,
            group_epoch=self.epoch,
            assignment_epoch=self.assignment_epoch,
            assignor_name=self.assignor(),
            members=[
                described.Member(
                    member_id=member.member_id,
                    instance_id=member.metadata.instance_id,
                    rack_id=member.metadata.rack_id,
                    member_epoch=member.current.epoch,
                    client_id=member.metadata.client_id,
                    client_host=member.metadata.client_host,
                    subscribed_topic_names=member.metadata.subscribed_topic_names,
                    subscribed_topic_regex=member.metadata.subscribed_topic_regex,
                    assignment=assignment(member.current.owned),
                    target_assignment=assignment(member.target),
                    member_type=int(not member.is_classic),
                )
                for member in self.members.values()
            ],
        )


def check_heartbeat(request: ConsumerGroupHeartbeatRequest, config: CoordinatorConfig) -> None:
    """Raise KafkaError for a heartbeat that is not valid in any group."""
    epoch, regex = request.member_epoch, request.subscribed_topic_regex
    joins, has_topics = epoch == JOIN, (request.subscribed_topic_names, regex) != (None, None)
    ids = request.group_id, request.instance_id, request.rack_id
    for is_wrong, why in (
        (any(id is not None and not id.strip() for id in ids), "An id must not be empty."),
        (not joins and not request.member_id.strip(), "The member id must not be empty."),
        (epoch < STATIC_LEAVE, "The member epoch must be at least -2."),
        (epoch == STATIC_LEAVE and request.instance_id is None, "Epoch -2 needs an instance id."),
        (joins and request.rebalance_timeout_ms < 0, "A join needs a rebalance timeout."),
        (joins and request.topic_partitions != [], "A join needs an empty list of partitions."),
        (joins and not has_topics, "A join needs topic names or a regular expression."),
    ):
        if is_wrong:
            raise KafkaError(ErrorCode.INVALID_REQUEST, why)
    if request.server_assignor not in (None, *config.assignors):
        why = f"The broker supports only these assignors: {', '.join(config.assignors)}."
        raise KafkaError(ErrorCode.UNSUPPORTED_ASSIGNOR, why)
    if regex:
        compile_regex(regex)


def check_epoch(current: Current, epoch: int, reported: Set[Partition] | None) -> None:
    """Fence a member with the wrong epoch, unless it has only missed the last response."""
    if epoch in (JOIN, current.epoch):
        return
    is_harmless = reported is not None and all(
        partition in current.assigned for partition in reported
    )
    if not (epoch == current.previous_epoch < current.epoch and is_harmless):
        why = f"The member's epoch is {current.epoch}, not {epoch}. It must rejoin."
        raise KafkaError(ErrorCode.FENCED_MEMBER_EPOCH, why)


def stale_epoch(member: Member) -> KafkaError:
    code = ErrorCode.ILLEGAL_GENERATION if member.is_classic else ErrorCode.STALE_MEMBER_EPOCH
    return KafkaError(code)


def updated(
    old: MemberValue, request: ConsumerGroupHeartbeatRequest, client: Client
) -> MemberValue:
    """A member's metadata after this heartbeat."""
    names, timeout_ms = request.subscribed_topic_names, request.rebalance_timeout_ms
    fields = {
        "instance_id": request.instance_id,
        "rack_id": request.rack_id,
        "client_id": client.client_id,
        "client_host": client.host,
        "subscribed_topic_names": None if names is None else sorted(set(names)),
        "subscribed_topic_regex": request.subscribed_topic_regex,
        "rebalance_timeout_ms": None if timeout_ms < 0 else timeout_ms,
        "server_assignor": request.server_assignor,
    }
    given = {name: value for name, value in fields.items() if value is not None}
    return changed(old, classic_member_metadata=None, **given)


def affects_targets(old: MemberValue, new: MemberValue) -> bool:
    return (
        set(old.subscribed_topic_names) != set(new.subscribed_topic_names)
        or (old.subscribed_topic_regex or "") != (new.subscribed_topic_regex or "")
        or old.server_assignor != new.server_assignor
    )


def group_records(group_id: str, epoch: int = FIRST_EPOCH) -> list[GroupRecord]:
    """The records that create a group."""
    return [
        GroupRecord(GroupEpochKey(group_id), GroupEpochValue(epoch)),
        GroupRecord(TargetEpochKey(group_id), TargetEpochValue(epoch)),
    ]


def member_records(
    group_id: str,
    member_id: str,
    metadata: MemberValue,
    target: Iterable[Partition],
    current: Current,
) -> list[GroupRecord]:
    """The records that create a member that already has partitions."""
    return [
        GroupRecord(MemberKey(group_id, member_id), metadata),
        target_record(group_id, member_id, target),
        GroupRecord(CurrentKey(group_id, member_id), current.to_value()),
    ]


def target_record(group_id: str, member_id: str, target: Iterable[Partition]) -> GroupRecord:
    value = TargetValue([TargetPartitions(*topic) for topic in by_topic(target)])
    return GroupRecord(TargetKey(group_id, member_id), value)
