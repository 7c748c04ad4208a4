"""Stores and looks up a group's committed offsets at its coordinator.

      position 40 ──OffsetCommit──► coordinator ──OffsetFetch──► position 40
      of this consumer              stores it for the group      of the next reader

The committed offset is a position: the offset of the next record to read. It belongs to the group
rather than to a member, so any member can resume from there.

Only one request is in flight at a time, and it carries all queued commits. Later commits go into
the next request, so a program that commits after each record does not flood the coordinator.
Commits also stay in order across retries: an older position never replaces a newer one. When the
group removes this member, its pending commits fail, because others may have read further since.

With enable.auto.commit, poll commits the positions every auto.commit.interval.ms, before it returns
new records. A program that calls poll again has processed the records from the previous call. If it
crashes before then, those records are read again ("at least once"). In a classic group, the
interval begins again with each assignment.

A commit identifies topics by id if the consumer knows the ids and the broker supports it. This way,
a position in a deleted topic is not stored for a new topic of the same name.

A classic member cannot commit between its JoinGroup and its new assignment. An eager member has no
partitions then, but a cooperative one keeps reading: `commit` raises `RebalanceInProgress`, and
automatic commits pause. If it then has to give up a partition, the next owner reads those records
again, unless `on_revoke` commits them.

Sources: `ConsumerCoordinator`, `CommitRequestManager`, KIP-447, KIP-709.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from minikafka.engine.client.arguments import OffsetAndMetadata, TopicPartition
from minikafka.engine.client.metadata import LEAST_PAUSE_US
from minikafka.engine.consumer.assignors import NO_GENERATION
from minikafka.engine.consumer.fetcher import FetcherNode
from minikafka.engine.consumer.member import COORDINATOR_LANE, GroupMember
from minikafka.engine.peers import Answered
from minikafka.node import MS, NEVER
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
)
from minikafka.wire.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
    OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions,
)
from minikafka.wire.schema import Message, RequestFor

LAST_VERSION_WITH_NAMES = 9  # since version 10, topics are identified by id, as in Fetch 13
NOT_A_MEMBER = (
    ErrorCode.UNKNOWN_MEMBER_ID,
    ErrorCode.ILLEGAL_GENERATION,
    ErrorCode.FENCED_INSTANCE_ID,
    ErrorCode.FENCED_MEMBER_EPOCH,
    ErrorCode.GROUP_ID_NOT_FOUND,  # the coordinator has lost the group and its members
)
"""Errors that mean the sender is not a member of this generation of the group."""

NO_SUCH_TOPIC = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID

SEVERAL_GROUPS = 8  # the first version of OffsetFetch that lists groups
STABLE_ONLY = 7  # the first version that can wait for transactional offset commits


Offsets = Mapping[TopicPartition, OffsetAndMetadata]
Found = dict[TopicPartition, OffsetAndMetadata | None]
Fetched = OffsetFetchResponsePartition | OffsetFetchResponsePartitions


class _Task(NamedTuple):
    """Offsets to commit or to look up. `then` is called once, with a result or a KafkaError."""

    offsets: Mapping[TopicPartition, OffsetAndMetadata | None]
    deadline: int
    then: Answered[Any]
    removals: int  # how often the group had removed this member before


class _Tasks[M: Message, Result: OffsetCommitResponsePartition | Fetched]:
    """Coordinator tasks of one kind. A subclass builds the request and reads the response."""

    def __init__(self, node: FetcherNode, member: GroupMember) -> None:
        self.node = node
        self.member = member
        self._waiting: list[_Task] = []
        self._sent: list[_Task] = []  # tasks in the in-flight request
        self._is_in_flight = False  # whether a request is awaiting a response
        self._attempts = 0
        self._retry_at = 0
        self._last_error = ""

    def request(self, version: int, partitions: Mapping[TopicPartition, Any]) -> RequestFor[M]:
        """The request for these partitions."""
        raise NotImplementedError

    def results(self, response: M) -> tuple[int, dict[TopicPartition, Result]]:
        """The response's top-level error code and per-partition results."""
        raise NotImplementedError

    def failure(self, now: int, tp: TopicPartition, code: ErrorCode) -> KafkaError:
        """The error to report after a permanent failure."""
        raise NotImplementedError

    def is_temporary(self, tp: TopicPartition, code: ErrorCode) -> bool:
        """Whether the same task may succeed later."""
        if code is ErrorCode.REBALANCE_IN_PROGRESS:  # the leader has not sent the assignment yet
            return True
        return code.retriable and code not in NO_SUCH_TOPIC

    def last_version(self, partitions: Iterable[TopicPartition]) -> int | None:
        """The newest request version usable for these partitions, or None for no limit."""
        return LAST_VERSION_WITH_NAMES

    def is_busy(self) -> bool:
        return bool(self._waiting or self._sent)

    def topics(self) -> set[str]:
        """The topics of the unfinished tasks."""
        return {tp.topic for task in (*self._waiting, *self._sent) for tp in task.offsets}

    def add(
        self,
        offsets: Mapping[TopicPartition, OffsetAndMetadata | None],
        deadline: int,
        then: Answered[dict[TopicPartition, Result]],
    ) -> None:
        self._waiting.append(_Task(offsets, deadline, then, self.member.removals))

    def work(self, now: int) -> None:
        """Send all waiting tasks in one request, unless one is in flight."""
        if not self.is_busy():
            return
        self._fail_expired(now)
        if self._is_in_flight or not self._waiting:
            return
        if self._retry_at > now:
            self.node.wake_at(self._retry_at)
            return
        coordinator = self.member.coordinator
        connection = coordinator.ready(now, COORDINATOR_LANE)
        if connection is None:
            if (error := coordinator.take_error()) is not None:
                failed, self._waiting = self._waiting, []
                for task in failed:
                    task.then(now, error)
            return
        self._sent, self._waiting = self._waiting, []
        partitions: dict[TopicPartition, Any] = {}
        for task in self._sent:
            partitions.update(task.offsets)  # a later task replaces the positions of earlier ones
        at_most = self.last_version(partitions)
        version = connection.version_of(self.request(0, {}), at_most)
        body = self.request(version, partitions)
        self._is_in_flight = True
        coordinator.send(now, connection, body, self._on_response, at_most)

    def _fail_expired(self, now: int) -> None:
        for tasks in (self._waiting, self._sent):
            for task in [task for task in tasks if task.deadline <= now]:
                tasks.remove(task)
                place = "the request was sent" if tasks is self._sent else "it could not be reached"
                why = f"the coordinator did not respond in time ({self._last_error or place})"
                task.then(
                    now, KafkaError(ErrorCode.REQUEST_TIMED_OUT, why + str(self.node.trouble))
                )
            for task in tasks:
                self.node.wake_at(task.deadline)

    def _on_response(self, now: int, response: M | KafkaError) -> None:
        sent, self._sent = self._sent, []
        self._is_in_flight = False
        code, results = int(ErrorCode.NONE), dict[TopicPartition, Result]()
        if isinstance(response, KafkaError):
            code = int(response.code)
        else:
            code, results = self.results(response)
        retries = []
        self._last_error = ""
        for task in sent:
            codes = {tp: _code(code, results.get(tp)) for tp in task.offsets}
            errors = {tp: error for tp, error in codes.items() if error is not ErrorCode.NONE}
            final = next(
                (tp for tp, error in errors.items() if not self.is_temporary(tp, error)), None
            )
            if final is not None:
                task.then(now, self.failure(now, final, errors[final]))
            elif errors:
                retries.append(task)
                error = next(iter(errors.values()))
                self._last_error = error.name
                self.member.coordinator.on_error(error)
            else:
                task.then(now, {tp: results[tp] for tp in task.offsets})
        self._waiting = retries + self._waiting
        self._retry_at = now
        if retries:
            self._retry_at += self.node.backoff.delay_us(self._attempts, self.node.random)
        self._attempts = self._attempts + 1 if retries else 0


def _code[Result: OffsetCommitResponsePartition | Fetched](
    whole: int, result: Result | None
) -> ErrorCode:
    """The error for one partition. A top-level error in the response takes precedence."""
    if whole != ErrorCode.NONE:
        return ErrorCode.of(whole)
    return ErrorCode.UNKNOWN_SERVER_ERROR if result is None else ErrorCode.of(result.error_code)


class Commits(_Tasks[OffsetCommitResponse, OffsetCommitResponsePartition]):
    """Sends OffsetCommit requests."""

    def __init__(
        self, node: FetcherNode, member: GroupMember, on_removed: Callable[[ErrorCode], KafkaError]
    ) -> None:
        """`on_removed` is told if the group no longer knows the member, and returns the error."""
        super().__init__(node, member)
        self._on_removed = on_removed
        config = node.config
        self._is_automatic = config.enable_auto_commit
        self._interval_us = max(config.auto_commit_interval_ms * MS, LEAST_PAUSE_US)
        self._timeout_us = config.default_api_timeout_ms * MS
        self.due = 0 if self._is_automatic else NEVER
        """When the next automatic commit is due."""
        self._sender = "", NO_GENERATION  # member id and generation of the pending request
        self._names: dict[bytes, str] = {}  # its topics, by id
        self._awaited: list[_Task] = []  # what was pending when the last rebalance began
        self._answered: dict[TopicPartition, int] = {}  # the offsets of the last commits that ended

    def commit(
        self, offsets: Offsets, deadline: int, then: Callable[[KafkaError | None], object]
    ) -> None:
        """Commit these positions. `then` is called with None, or with the error."""
        error = self.member.commit_error()
        if error is not None or not offsets:
            then(error if offsets else None)
            return

        def committed(
            now: int, response: dict[TopicPartition, OffsetCommitResponsePartition] | KafkaError
        ) -> None:
            self._answered.update({tp: each.offset for tp, each in offsets.items()})
            then(response if isinstance(response, KafkaError) else None)

        self.add(offsets, deadline, committed)

    def work(self, now: int) -> None:
        while self._waiting and self._waiting[0].removals < self.member.removals:
            self._waiting.pop(0).then(now, self.member.removal_error())
        super().work(now)

    def maybe_auto_commit(self, now: int) -> None:
        """Commit all positions every auto.commit.interval.ms, if enable.auto.commit is set."""
        if now >= self.due:
            if self.is_busy():
                self.restart_interval(now)
            else:
                self.auto_commit(now)

    def auto_commit(self, now: int) -> None:
        """Commit all positions now, if enable.auto.commit is set."""
        self.restart_interval(now)
        if self._is_automatic and self.member.commit_error() is None:
            self.commit(self.positions(), now + self._timeout_us, self._auto_committed)

    def restart_interval(self, now: int) -> None:
        """Let a whole auto.commit.interval.ms pass before the next automatic commit."""
        if self._is_automatic:
            self.due = now + self._interval_us

    def prepare_rebalance(self, now: int) -> None:
        """Make the automatic commit of a rebalance, and note the commits that it must wait for."""
        self.auto_commit(now)
        self._awaited = [*self._sent, *self._waiting]

    def delays_rebalance(self, revoked: Iterable[TopicPartition]) -> bool:
        """Whether a commit is pending that must end before the member gives up these partitions.

        That is one from before the rebalance, or one with a new offset for these partitions. Others
        do not count, because a program may start one before each poll, and would never rejoin.
        """
        pending = [*self._sent, *self._waiting]
        return any(task in self._awaited for task in pending) or any(
            wanted is not None and wanted.offset != self._answered.get(tp)
            for tp in revoked
            for wanted in (task.offsets.get(tp) for task in pending)
        )

    def positions(self) -> dict[TopicPartition, OffsetAndMetadata]:
        """The program's position in each partition that has one."""
        return {
            tp: OffsetAndMetadata(position, "", state.epoch if position == state.position else -1)
            for tp, state in self.node.partitions.items()
            if (position := self.node.position_of(state)) is not None
            and tp.topic not in self.node.recreated
        }

    def _auto_committed(self, error: KafkaError | None) -> None:
        if error is None:
            return
        self.node.emit("auto_commit_failed", group=self.member.group_id, reason=str(error))
        if error.code not in NO_SUCH_TOPIC:  # a deleted topic needs no offsets
            self.node.trouble.report(f"an automatic commit failed: {error}")

    def last_version(self, partitions: Iterable[TopicPartition]) -> int | None:
        """Prefer topic ids, so that old positions never apply to a recreated topic."""
        ids = self.node.topic_ids()
        return None if all(tp.topic in ids for tp in partitions) else LAST_VERSION_WITH_NAMES

    def request(self, version: int, partitions: Offsets) -> OffsetCommitRequest:
        topics: dict[str, OffsetCommitRequestTopic] = {}
        for tp, (offset, metadata, epoch) in partitions.items():
            if tp.topic not in topics:
                topics[tp.topic] = OffsetCommitRequestTopic(name=tp.topic, partitions=[])
            topics[tp.topic].partitions.append(
                OffsetCommitRequestPartition(tp.partition, offset, epoch, metadata)
            )
        member = self.member
        if version > LAST_VERSION_WITH_NAMES:
            ids = self.node.topic_ids()
            self._names = {ids[name]: name for name in topics}
            for name, topic in topics.items():
                topic.topic_id = ids[name]
        self._sender = member.member_id, member.generation
        return OffsetCommitRequest(
            group_id=member.group_id,
            generation_id_or_member_epoch=member.generation,
            member_id=member.member_id,
            group_instance_id=member.instance_id if member.member_id else None,
            topics=list(topics.values()),
        )

    def results(
        self, response: OffsetCommitResponse
    ) -> tuple[int, dict[TopicPartition, OffsetCommitResponsePartition]]:
        names = [topic.name or self._names.get(topic.topic_id, "") for topic in response.topics]
        return 0, {
            TopicPartition(name, partition.partition_index): partition
            for name, topic in zip(names, response.topics, strict=True)
            for partition in topic.partitions
        }

    def is_temporary(self, tp: TopicPartition, code: ErrorCode) -> bool:
        """A partition that this member keeps can also be committed in the next generation."""
        if code is ErrorCode.STALE_MEMBER_EPOCH:  # the next heartbeat returns the new epoch
            return tp in self.node.partitions
        if self._is_refused(code):
            return False  # only poll ends the rebalance, so retries could wait forever
        if code in NOT_A_MEMBER:
            return self._has_rejoined() and tp in self.node.partitions
        return super().is_temporary(tp, code)

    def _is_refused(self, code: ErrorCode) -> bool:
        """Whether the commit has failed because this member is between two generations."""
        is_about_generation = code in (ErrorCode.REBALANCE_IN_PROGRESS, *NOT_A_MEMBER)
        return is_about_generation and self.member.is_joining()

    def _has_rejoined(self) -> bool:
        """Whether this member has a new generation since the request was sent."""
        return self._sender != (self.member.member_id, self.member.generation)

    def failure(self, now: int, tp: TopicPartition, code: ErrorCode) -> KafkaError:
        is_fenced = code is ErrorCode.FENCED_INSTANCE_ID
        if self._is_refused(code) and (self._has_rejoined() or not is_fenced):
            return self.member.rebalance_error()
        if code in NOT_A_MEMBER and not self._has_rejoined():
            return self._on_removed(code)
        if is_fenced:  # a heartbeat has brought the news first
            return self.member.removal_error()
        is_denied = code is ErrorCode.GROUP_AUTHORIZATION_FAILED
        where = f"{tp} in group {self.member.group_id}" if is_denied else tp
        return KafkaError(code, f"cannot commit the offset for {where}: {code.description}")


class Committed(_Tasks[OffsetFetchResponse, Fetched]):
    """Sends OffsetFetch requests."""

    def look_up(
        self,
        partitions: Iterable[TopicPartition],
        deadline: int,
        then: Answered[Found],
    ) -> None:
        """Look up committed offsets. Partitions without one map to None."""

        def found(now: int, response: dict[TopicPartition, Fetched] | KafkaError) -> None:
            then(now, response if isinstance(response, KafkaError) else _found(response))

        self.add(dict.fromkeys(partitions), deadline, found)

    def request(self, version: int, partitions: Mapping[TopicPartition, Any]) -> OffsetFetchRequest:
        topics: dict[str, list[int]] = {}
        for topic, partition in partitions:
            topics.setdefault(topic, []).append(partition)
        group_id = self.member.group_id
        body = OffsetFetchRequest(require_stable=version >= STABLE_ONLY)
        if version < SEVERAL_GROUPS:
            body.group_id = group_id
            body.topics = [OffsetFetchRequestTopic(*topic) for topic in topics.items()]
        else:
            wanted = [
                OffsetFetchRequestTopics(name=name, partition_indexes=indexes)
                for name, indexes in topics.items()
            ]
            body.groups = [OffsetFetchRequestGroup(group_id=group_id, topics=wanted)]
        return body

    def results(self, response: OffsetFetchResponse) -> tuple[int, dict[TopicPartition, Fetched]]:
        group = response.groups[0] if response.groups else response
        return group.error_code, {
            TopicPartition(topic.name, partition.partition_index): partition
            for topic in group.topics
            for partition in topic.partitions
        }

    def failure(self, now: int, tp: TopicPartition, code: ErrorCode) -> KafkaError:
        group_id = self.member.group_id
        why = (
            f"cannot look up the committed offset of {tp} for group {group_id}: {code.description}"
        )
        return KafkaError(code, why)


def _found(results: Mapping[TopicPartition, Fetched]) -> Found:
    return {
        tp: OffsetAndMetadata(
            result.committed_offset, result.metadata or "", result.committed_leader_epoch
        )
        if result.committed_offset >= 0
        else None
        for tp, result in results.items()
    }
