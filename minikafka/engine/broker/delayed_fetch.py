"""One fetch, from the first read of its partitions to its response, with an optional wait.

      max_bytes 100     t-0: has 60 bytes    t-1: has 60, 40 fit    t-2: nothing fits
      min_bytes 200     60 + 40 < 200: park, watch t-0 t-1 t-2; check again when one grows

A read returns log file slices, which are not loaded until they are sent, so it costs only a
binary search and a few batch headers per partition. A fetch may wait on a thousand partitions.
When one changes, only that one is read again, until there may be enough data to respond. The
response then holds everything that has arrived in the meantime; partitions without new records are
not read again. Kafka counts bytes while it waits and reads once at the end, with the same outcome.
A session's idle partitions are neither read nor watched (sessions.py).
See Kafka's DelayedFetch and ReplicaManager.

A follower fetches in the same way, but reads to the end of the log. Each fetch confirms that the
follower has everything before the fetch offset, which may commit records (ReplicaManager.on_fetch).
A consumer may also read from a follower, and is redirected to the one in its rack (KIP-392).

The "completed" event in the trace shows why a parked fetch ended:

      bytes      its partitions have min_bytes in total
      timeout    max_wait_ms has elapsed
      segment    it reads a closed segment; a response covers one segment, so waiting cannot help
      error      a partition is no longer readable; the event names the error and the partition
      diverged   the reader's last records are not in this log and must be truncated (KIP-595)
      replica    the consumer is redirected to a closer follower (KIP-392)
      session    a newer fetch of the same session has replaced it, so it gets no records
      closed     its connection has closed, so it gets no response

Differs: while a fetch waits, Kafka counts at most max_bytes per partition. A batch that exceeds
both that limit and min_bytes ends the wait in minikafka, but not in Kafka.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.broker.needs import CLUSTER, TOPIC
from minikafka.engine.broker.sessions import Results, SessionlessFetch, Wanted, sender_of
from minikafka.engine.broker.settings.config import RACK_SELECTOR
from minikafka.engine.controller.quotas import CONSUMER_BYTE_RATE
from minikafka.engine.security.acls import CLUSTER_NAME, Operation
from minikafka.node import MS, Request
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import (
    AbortedTransaction,
    EpochEndOffset,
    FetchRequest,
    FetchResponse,
    PartitionData,
)
from minikafka.wire.types import uuid_text

if TYPE_CHECKING:
    from minikafka.engine.broker.broker import Broker
    from minikafka.engine.replica.partition import Partition

NO_ERROR = int(ErrorCode.NONE)
READ_COMMITTED = 1
LEADER_VERSION = 16
"""Starting with this Fetch version, a client with a stale epoch is told the current leader."""

FOLLOWER_VERSION = 11
"""Starting with this version, consumers may read from followers (KIP-392)."""

Fields = dict[str, str]
BYTES = {"reason": "bytes"}
SESSION = {"reason": "session"}

UNKNOWN = (
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
)
"""The errors of partitions that do not exist for this client."""


class DelayedFetch:
    """One fetch in progress. The purgatory holds it while it waits."""

    __slots__ = (
        "body", "broker", "channel", "context", "deadline", "early_reason", "found",
        "in_old_segment", "is_follower", "is_over_rate", "max_bytes", "min_bytes", "rack",
        "request", "sender", "since", "size_bytes", "unknown", "watched",
    )  # fmt: skip

    def __init__(
        self, broker: Broker, request: Request, context: SessionlessFetch, now: int
    ) -> None:
        body: FetchRequest = request.body
        self.broker = broker
        self.request = request
        self.body = body
        self.channel = request.channel
        self.context = context
        self.since = now
        self.deadline = now + body.max_wait_ms * MS
        self.max_bytes = min(body.max_bytes, broker.config.fetch_max_bytes)
        self.sender = sender_of(body, request.version)
        self.is_follower = self.sender.replica_id >= 0
        self.is_over_rate = False  # replication exceeds its rate limit (replica/throttle.py)
        if broker.image.quotas and not self.is_follower:
            quota = broker.quotas.most_at_once(CONSUMER_BYTE_RATE, request)
            if quota is not None:
                self.max_bytes = min(self.max_bytes, int(quota))
        self.min_bytes = min(body.min_bytes, self.max_bytes)
        self.rack = ""  # the consumer's rack, for choosing a replica
        if broker.config.replica_selector_class == RACK_SELECTOR and not self.is_follower:
            self.rack = body.rack_id
        self.found: dict[Wanted, PartitionData] = {}  # the result of the last read
        self.watched: dict[Partition, Wanted] = {}  # set while the fetch is parked
        self.unknown: set[Wanted] | None = None  # partitions that the first read did not find
        self.size_bytes = 0
        self.in_old_segment: Wanted | None = None  # a partition that is read from a closed segment
        self.early_reason: Fields = {}  # why to respond without waiting for more records

    # --- called by the purgatory (Delayed) ---
    def try_complete(self, now: int, keys: list[Partition]) -> bool:
        may_be_ready = False
        for partition in keys:
            may_be_ready |= self._may_be_ready(partition, self.watched[partition])
        if not may_be_ready:
            return False
        results = self.read(now)
        if not self.is_ready():
            return False
        self._complete(results, now, self.early_reason or BYTES)
        return True

    def _may_be_ready(self, partition: Partition, changed: Wanted) -> bool:
        """Whether it is worth reading all partitions, now that one has changed."""
        if (
            self.is_follower  # a follower's fetch caused the change
            and partition.leadership is not None
            and partition.leader_epoch == changed.leader_epoch
            and partition.log.log_end_offset == changed.offset
        ):
            return False
        before = self.found.pop(changed, None)
        if self.min_bytes <= 1 or before is None:
            return True
        try:
            found = self._read_one(changed, self.max_bytes, True)
        except KafkaError:
            return True
        self.found[changed] = found
        self.size_bytes += len(found.records or b"") - len(before.records or b"")
        return self._is_enough(self.in_old_segment is None and found.diverging_epoch.end_offset < 0)

    def _is_enough(self, can_grow: bool) -> bool:
        min_bytes = self.body.min_bytes
        return self.broker.rules.answers_fetch(self.size_bytes, min_bytes, self.max_bytes, can_grow)

    def expire(self, now: int) -> None:
        self.found.clear()
        self._complete(self.read(now), now, {"reason": "timeout"})

    def leave(self, now: int) -> None:
        if self.broker.trace is not None:
            self._emit_completed(now, {"reason": "closed"})

    # --- the fetch itself ---
    def read(self, now: int) -> Results:
        """Read each requested partition in order, up to `max_bytes` in total.

        The first batch is returned whole, however large it is, so that no batch can block its
        partition forever (KIP-74). Sets `size_bytes` and `early_reason`, which decide whether to
        wait.
        """
        remaining_bytes, size = self.max_bytes, 0
        self.is_over_rate = self.is_follower and self.broker.replicas.sending.excess_us(now) > 0
        unknown: set[Wanted] = set()
        unknown_reason: Fields = {}
        self.early_reason, self.in_old_segment = {}, None
        results: Results = []
        for wanted in self.context.active():
            if self.is_follower and self._is_caught_up(wanted):
                self._maybe_idle(wanted, wanted.replicated)
                continue
            known = self.found.get(wanted)
            if known is not None and not known.records:
                results.append((wanted, known))  # it had no records, and has not changed
                continue
            try:
                found = self.found[wanted] = self._read_one(wanted, remaining_bytes, size == 0)
            except KafkaError as error:
                code = self._error_code(wanted, error)
                results.append((wanted, self._refusal(wanted, code)))
                failure = {
                    "reason": "error",
                    "error": code.name,
                    "partition": self._name(wanted),
                }
                if code in UNKNOWN:
                    unknown.add(wanted)
                    unknown_reason = unknown_reason or failure
                else:
                    self.early_reason = self.early_reason or failure
                continue
            results.append((wanted, found))
            if found.records:
                size += len(found.records)
                remaining_bytes = max(0, self.max_bytes - size)
            elif found.diverging_epoch.end_offset >= 0:
                self.early_reason = {"reason": "diverged", "partition": self._name(wanted)}
            elif found.preferred_read_replica >= 0:
                self.early_reason = {"reason": "replica", "partition": self._name(wanted)}
            elif not self.is_follower and not self.rack:
                self._maybe_idle(wanted, self.broker.replicas.find(wanted.topic, wanted.index))
        if self.unknown is None:
            self.unknown = unknown
        # A client that keeps fetching a deleted topic must not spin, so respond early only if a
        # partition has just disappeared, or if all are unknown.
        if unknown and (len(unknown) > len(self.unknown) or len(unknown) == self.context.count):
            self.early_reason = self.early_reason or unknown_reason
        if self.in_old_segment is not None and size < self.min_bytes:
            self.early_reason = self.early_reason or {
                "reason": "segment",
                "partition": self._name(self.in_old_segment),
            }
        self.size_bytes = size
        return results

    def _maybe_idle(self, wanted: Wanted, partition: Partition | None) -> None:
        """Skip a partition from now on if the reader has all its records and knows its offsets."""
        if (
            partition is not None
            and partition.high_watermark == wanted.high_watermark <= wanted.offset
            and partition.log.log_start_offset == wanted.log_start_offset
        ):
            self.context.on_idle(wanted, partition)

    def is_ready(self) -> bool:
        """Whether there is a reason to respond now."""
        can_grow = not self.early_reason and self.context.count > 0
        return self.deadline <= self.since or self._is_enough(can_grow)

    def build_response(self, results: Results, now: int) -> FetchResponse:
        sending = self.broker.replicas.sending
        if self.is_follower and sending.topics:
            for wanted, result in results:
                sending.count(wanted.name or "", wanted.index, len(result.records or b""), now)
        quotas, request = self.broker.quotas, self.request
        size_bytes = 0 if self.is_follower else self.size_bytes
        throttle_ms = 0
        if self.broker.image.quotas:
            throttle_ms = quotas.charge(CONSUMER_BYTE_RATE, request, size_bytes, now)
        if throttle_ms > 0:
            quotas.refund(CONSUMER_BYTE_RATE, request, self.size_bytes, now)
            response = self.context.refuse()
            response.throttle_time_ms = throttle_ms
            return response
        response = self.context.build_response(results, now)
        if self.early_reason and self.request.version >= LEADER_VERSION:
            self._add_current_leaders(response)
        return response

    def park(self) -> None:
        broker = self.broker
        self.context.on_parked(self)
        for wanted in self.context.active():
            partition = broker.replicas.find(wanted.topic, wanted.index)
            if partition is not None:
                self.watched[partition] = wanted
        broker.purgatory.park(self, self.watched)
        if broker.trace is not None:
            broker.emit(
                "parked",
                api="Fetch",
                channel=str(self.channel),
                reason=f"{self.size_bytes} of {self.min_bytes} bytes",
            )

    def watch(self, partition: Partition, wanted: Wanted) -> None:
        """Also wait for a partition that was idle."""
        self.watched[partition] = wanted
        self.broker.purgatory.watch(self, partition)

    def _complete(self, results: Results, now: int, why: Fields) -> None:
        if self.broker.trace is not None:
            self._emit_completed(now, SESSION if self.context.is_superseded else why)
        self.broker.respond(now, self.request, self.build_response(results, now))

    def _emit_completed(self, now: int, why: Fields) -> None:
        channel, waited_us = str(self.channel), now - self.since
        self.broker.emit("completed", api="Fetch", channel=channel, **why, waited_us=waited_us)

    def _name(self, wanted: Wanted) -> str:
        """A partition's name in the trace. A topic that was never found may have only an id."""
        topic = wanted.topic if isinstance(wanted.topic, str) else uuid_text(wanted.topic)
        return f"{wanted.name or topic}-{wanted.index}"

    def _read_one(self, wanted: Wanted, remaining_bytes: int, at_least_one: bool) -> PartitionData:
        """Read one partition. Raises KafkaError."""
        if self.broker.has_authorizer:
            self._check_access(wanted.topic)
        partition = self.broker.replicas.partition(wanted.topic, wanted.index)
        wanted.name = partition.topic
        if wanted.leader_epoch >= 0:  # only Fetch treats every negative epoch as "none"
            partition.check_leader_epoch(wanted.leader_epoch)
        if partition.leadership is None and (
            self.is_follower or self.request.version < FOLLOWER_VERSION
        ):
            partition.check_leads()
        diverging = partition.diverging_epoch(wanted.offset, wanted.last_fetched_epoch)
        if self.is_follower and self.unknown is None and diverging is None:  # on the first read
            partition.log.check_holds(wanted.offset)
            self._note_progress(wanted, partition)
        read_committed = self.body.isolation_level == READ_COMMITTED
        stable, start = partition.last_stable_offset, partition.log.log_start_offset
        # Keyword arguments would double the cost of this object.
        result = PartitionData(wanted.index, NO_ERROR, partition.high_watermark, stable, start)
        result.aborted_transactions = [] if read_committed else None
        result.records = b""
        if self.rack:
            preferred = self.broker.replicas.preferred_replica(partition, self.rack, wanted.offset)
            if preferred is not None:
                result.preferred_read_replica = preferred
                return result
        if diverging is not None:
            result.diverging_epoch = EpochEndOffset(epoch=diverging[0], end_offset=diverging[1])
        elif not (self.is_over_rate and self._is_throttled(partition)):
            limit = min(wanted.max_bytes, remaining_bytes)
            _, result.records, size_bytes = partition.read(
                wanted.offset, limit, at_least_one, self.is_follower, read_committed
            )
            if read_committed and size_bytes:
                result.aborted_transactions = [
                    AbortedTransaction(transaction.producer_id, transaction.first_offset)
                    for transaction in partition.log.aborted_transactions(wanted.offset, size_bytes)
                ]
            if result.records and wanted.offset < partition.log.base_offsets[-1]:
                self.in_old_segment = self.in_old_segment or wanted
        return result

    def _check_access(self, topic: str | bytes) -> None:
        """Each read asks again, because a session outlives the ACLs under which it began."""
        access, request = self.broker.access, self.request
        if self.is_follower:
            if access.denial(request, Operation.CLUSTER_ACTION, CLUSTER, CLUSTER_NAME):
                raise KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        elif isinstance(topic, str):
            access.check(request, Operation.READ, TOPIC, topic)
        elif found := self.broker.image.topics_by_id.get(topic):
            access.check(request, Operation.READ, TOPIC, found.name)

    def _is_throttled(self, partition: Partition) -> bool:
        """Whether this partition is throttled for the follower. In-sync followers are exempt."""
        return self.sender.replica_id not in partition.isr and self.broker.replicas.sending.covers(
            partition.topic, partition.index
        )

    def _is_caught_up(self, wanted: Wanted) -> bool:
        """Whether a follower has all of a partition's records and knows its current offsets.

        This is usually true for most of a follower's partitions, and the check costs a tenth as
        much as a read. Under steady load, each fetch also starts in this state, and may commit
        records.
        """
        partition = wanted.replicated
        if partition is None:
            return False
        log, leadership, node_id = partition.log, partition.leadership, self.sender.replica_id
        if (
            log.log_end_offset != wanted.offset
            or partition.high_watermark != wanted.high_watermark
            or log.log_start_offset != wanted.log_start_offset
            or partition.leader_epoch != wanted.leader_epoch
            or leadership is None
            or node_id not in leadership.isr
            or leadership.followers[node_id].log_start_offset != wanted.follower_start_offset
            or leadership.followers[node_id].broker_epoch != self.sender.replica_epoch
        ):
            return False
        follower = leadership.followers[node_id]
        if self.unknown is not None:  # the first read has already recorded this fetch
            return True
        if follower.log_end_offset == wanted.offset:
            follower.on_fetch(wanted.offset, wanted.offset, self.since)
            return True
        if wanted.last_fetched_epoch != log.latest_epoch:
            return False
        try:
            self._note_progress(wanted, partition)
        except KafkaError:
            return False  # the normal read finds the error again, and reports it
        return True

    def _note_progress(self, wanted: Wanted, partition: Partition) -> None:
        """Tell the leader what the follower has, which may commit records. Raises KafkaError."""
        offset, start_offset = wanted.offset, wanted.follower_start_offset
        self.broker.replicas.on_fetch(partition, self.sender, offset, start_offset, self.since)
        wanted.replicated = partition

    def _error_code(self, wanted: Wanted, error: KafkaError) -> ErrorCode:
        """The error code for the client. A topic that was found earlier is looked up by name."""
        if error.code != ErrorCode.UNKNOWN_TOPIC_ID or wanted.name is None:
            return error.code
        if wanted.name in self.broker.image.topics:  # the topic was recreated
            return ErrorCode.INCONSISTENT_TOPIC_ID
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

    def _refusal(self, wanted: Wanted, code: ErrorCode) -> PartitionData:
        is_new = self.unknown is None or wanted in self.unknown
        return PartitionData(
            partition_index=wanted.index,
            error_code=code,
            high_watermark=-1,
            aborted_transactions=[] if is_new and code in UNKNOWN else None,
            records=b"",
        )

    def _add_current_leaders(self, response: FetchResponse) -> None:
        """Add the current leader if the client used the wrong broker or a stale epoch (KIP-951)."""
        leaders = []
        for topic in response.responses:
            for result in topic.partitions:
                if result.error_code in (
                    ErrorCode.FENCED_LEADER_EPOCH,
                    ErrorCode.NOT_LEADER_OR_FOLLOWER,
                ):
                    result.current_leader = self.broker.leader_of(
                        topic.topic_id, result.partition_index
                    )
                    leaders.append(result.current_leader.leader_id)
        if leaders:
            response.node_endpoints = self.broker.addresses_of(leaders, self.channel)
