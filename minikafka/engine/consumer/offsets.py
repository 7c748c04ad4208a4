"""Offset lookups, which go to the partition leader.

      ListOffsets            which offset corresponds to this time, or to this end of the log?
      OffsetForLeaderEpoch   where do the records of this leader epoch end?

Both kinds work in the same way. One request carries all lookups for a broker. After a temporary
error the lookup is retried with fresh metadata, as the leader may have changed. If a seek changes
the position in the meantime, the lookup is dropped.

Sources: `OffsetFetcher`, `OffsetsRequestManager`, `OffsetsForLeaderEpochClient`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.connections import Connection
from minikafka.engine.client.node import ClientNode
from minikafka.engine.client.trouble import PROPAGATION_US
from minikafka.engine.peers import Answered
from minikafka.node import NEVER
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)
from minikafka.wire.messages.offset_for_leader_epoch import (
    EpochEndOffset,
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from minikafka.wire.schema import Message, RequestFor

CONSUMER = -1  # a follower sends its broker id instead

TEMPORARY_ERRORS = (
    ErrorCode.OFFSET_NOT_AVAILABLE,
    ErrorCode.KAFKA_STORAGE_ERROR,
    ErrorCode.UNKNOWN_SERVER_ERROR,
)
"""Temporary partition errors that are not marked as retriable."""


class OffsetAndTimestamp(NamedTuple):
    """A result of `offsets_for_times`: the first record at or after the given time."""

    offset: int
    timestamp_ms: int
    leader_epoch: int


class EpochEnd(NamedTuple):
    """The leader's largest epoch up to the given one, and the offset where it ends."""

    leader_epoch: int
    end_offset: int


class NoOffsetForPartition(KafkaError):
    """There is no position, and auto.offset.reset is none (`NoOffsetForPartitionException`).

    Kafka has no error code for this, so it uses OFFSET_OUT_OF_RANGE even though no records were
    lost.
    """


class LogTruncation(KafkaError):
    """The log was truncated before the position, and has diverged (`LogTruncationException`).

    `divergent_offset` is where the logs diverge, or None if the leader does not know.
    """

    def __init__(self, why: str, divergent_offset: int | None) -> None:
        super().__init__(ErrorCode.OFFSET_OUT_OF_RANGE, why)
        self.divergent_offset = divergent_offset

    def __reduce__(self) -> tuple[type[LogTruncation], tuple[str, int | None]]:  # type: ignore[override]
        return type(self), (self.message, self.divergent_offset)


class Lookup:
    """One lookup for one partition."""

    __slots__ = (
        "attempts",
        "deadline",
        "is_in_flight",
        "is_obsolete",
        "missing",
        "missing_deadline",
        "retry_at",
        "target",
        "then",
        "tp",
    )  # fmt: skip

    def __init__(
        self,
        tp: TopicPartition,
        target: int,
        then: Answered[Any],
        deadline: int = NEVER,
        is_obsolete: Callable[[Lookup], bool] = lambda lookup: False,
    ) -> None:
        self.tp = tp
        self.target = target  # a time in ms, EARLIEST, LATEST; or a leader epoch
        self.then = then  # called with `now`, and the response or a KafkaError
        self.deadline = deadline
        self.is_obsolete = is_obsolete  # whether the response is no longer needed
        self.is_in_flight = False
        self.attempts = 0
        self.retry_at = 0
        self.missing_deadline = NEVER  # how long to wait for a missing partition
        self.missing: KafkaError | None = None  # set when that deadline passes


class Lookups[M: Message, Result: ListOffsetsPartitionResponse | EpochEndOffset]:
    """The pending lookups of one kind. A subclass builds the request and reads the response."""

    def __init__(self, node: ClientNode) -> None:
        self.node = node
        self.open: list[Lookup] = []

    def body(self, lookups: list[Lookup]) -> RequestFor[M]:
        """Build the request for these lookups."""
        raise NotImplementedError

    def results(self, response: M) -> dict[tuple[str, int], Result]:
        """The partitions in a response."""
        raise NotImplementedError

    def value(self, result: Result) -> OffsetAndTimestamp | EpochEnd:
        """The result for a partition that has no error."""
        raise NotImplementedError

    def work(self, now: int) -> None:
        """Send the lookups that are ready."""
        if not self.open:
            return
        self._drop(now)
        asked: dict[int, list[Lookup]] = {}
        # A broker rejects a request that lists a partition twice, so a second lookup waits for the
        # first to finish.
        taken = {lookup.tp for lookup in self.open if lookup.is_in_flight}
        for lookup in self.open.copy():
            self.node.wake_at(lookup.deadline)
            if lookup.is_in_flight or lookup.tp in taken:
                continue
            if lookup.retry_at > now:
                self.node.wake_at(lookup.retry_at)
                continue
            leader = self.node.metadata.leader_of(*lookup.tp)
            if leader >= 0:
                asked.setdefault(leader, []).append(lookup)
                taken.add(lookup.tp)
            elif (missing := self.node.metadata.missing(*lookup.tp)) is not None:
                self._maybe_give_up(now, lookup, missing)
        for leader, lookups in asked.items():
            connection = self.node.ready(now, leader)
            if connection is not None:
                self._ask(now, connection, lookups)

    def _maybe_give_up(self, now: int, lookup: Lookup, missing: KafkaError) -> None:
        """Wait briefly for a missing partition, in case it was just created.

        After that, a lookup made by the program fails. A lookup for a position keeps waiting.
        """
        lookup.missing_deadline = min(lookup.missing_deadline, now + PROPAGATION_US)
        if missing.retriable and now < lookup.missing_deadline:
            self.node.wake_at(lookup.missing_deadline)
            return
        lookup.missing = missing
        if lookup.deadline < NEVER:
            metadata, topic = self.node.metadata, lookup.tp.topic
            if not metadata.topics[topic].partitions:
                metadata.forget(topic)  # otherwise the updates would never stop
            self.open.remove(lookup)
            lookup.then(now, missing)

    def leader_epoch(self, tp: TopicPartition) -> int:
        """The last known leader epoch. A broker with a different epoch rejects the request."""
        return self.node.metadata.topics[tp.topic].partitions[tp.partition].leader_epoch

    def _drop(self, now: int) -> None:
        """Drop lookups whose response is no longer needed. Fail those that have timed out."""
        kept = []
        for lookup in self.open:
            if lookup.is_obsolete(lookup):
                continue
            if lookup.deadline <= now:
                code = ErrorCode.REQUEST_TIMED_OUT
                why = f"no offset found for {lookup.tp} in time{self.node.trouble}"
                lookup.then(now, KafkaError(code, why))
                continue
            kept.append(lookup)
        self.open = kept

    def _ask(self, now: int, connection: Connection, lookups: list[Lookup]) -> None:
        for lookup in lookups:
            lookup.is_in_flight = True
        self.node.send(now, connection, self.body(lookups), partial(self._on_response, lookups))

    def _on_response(self, lookups: list[Lookup], now: int, response: M | KafkaError) -> None:
        if isinstance(response, KafkaError):
            results: dict[tuple[str, int], Result] = {}
            missing = response
        else:
            results = self.results(response)
            missing = KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, "missing from the response")
        for lookup in lookups:
            lookup.is_in_flight = False
            if lookup not in self.open or lookup.is_obsolete(lookup):
                continue
            result = results.get(lookup.tp)
            if result is None:
                self._learn(now, lookup, missing)
            elif result.error_code != ErrorCode.NONE:
                code = ErrorCode.of(result.error_code)
                self._learn(now, lookup, KafkaError(code, f"{lookup.tp}: {code.description}"))
            else:
                self._learn(now, lookup, self.value(result))

    def _learn(
        self, now: int, lookup: Lookup, response: OffsetAndTimestamp | EpochEnd | KafkaError
    ) -> None:
        node = self.node
        if isinstance(response, KafkaError) and (
            response.retriable or response.code in TEMPORARY_ERRORS
        ):
            node.metadata.request_update()
            lookup.retry_at = now + node.backoff.delay_us(lookup.attempts, node.random)
            lookup.attempts += 1
            return
        self.open.remove(lookup)
        lookup.then(now, response)


class OffsetsByTime(Lookups[ListOffsetsResponse, ListOffsetsPartitionResponse]):
    """ListOffsets lookups. With read_committed, the log's end is its last stable offset."""

    def __init__(self, node: ClientNode, isolation_level: int, timeout_ms: int) -> None:
        super().__init__(node)
        self.isolation_level = isolation_level
        self.timeout_ms = timeout_ms

    def body(self, lookups: list[Lookup]) -> ListOffsetsRequest:
        topics: dict[str, ListOffsetsTopic] = {}
        for lookup in lookups:
            name, index = lookup.tp
            if name not in topics:
                topics[name] = ListOffsetsTopic(name=name, partitions=[])
            topics[name].partitions.append(
                ListOffsetsPartition(
                    partition_index=index,
                    current_leader_epoch=self.leader_epoch(lookup.tp),
                    timestamp=lookup.target,
                )
            )
        return ListOffsetsRequest(
            replica_id=CONSUMER,
            isolation_level=self.isolation_level,
            topics=list(topics.values()),
            timeout_ms=self.timeout_ms,
        )

    def results(
        self, response: ListOffsetsResponse
    ) -> dict[tuple[str, int], ListOffsetsPartitionResponse]:
        return {
            (topic.name, partition.partition_index): partition
            for topic in response.topics
            for partition in topic.partitions
        }

    def value(self, result: ListOffsetsPartitionResponse) -> OffsetAndTimestamp:
        return OffsetAndTimestamp(result.offset, result.timestamp, result.leader_epoch)


class EpochEnds(Lookups[OffsetForLeaderEpochResponse, EpochEndOffset]):
    """OffsetForLeaderEpoch lookups."""

    def body(self, lookups: list[Lookup]) -> OffsetForLeaderEpochRequest:
        topics: dict[str, OffsetForLeaderTopic] = {}
        for lookup in lookups:
            name, index = lookup.tp
            if name not in topics:
                topics[name] = OffsetForLeaderTopic(topic=name, partitions=[])
            topics[name].partitions.append(
                OffsetForLeaderPartition(
                    partition=index,
                    current_leader_epoch=self.leader_epoch(lookup.tp),
                    leader_epoch=lookup.target,
                )
            )
        return OffsetForLeaderEpochRequest(replica_id=CONSUMER, topics=list(topics.values()))

    def results(
        self, response: OffsetForLeaderEpochResponse
    ) -> dict[tuple[str, int], EpochEndOffset]:
        return {
            (topic.topic, partition.partition): partition
            for topic in response.topics
            for partition in topic.partitions
        }

    def value(self, result: EpochEndOffset) -> EpochEnd:
        return EpochEnd(result.leader_epoch, result.end_offset)
