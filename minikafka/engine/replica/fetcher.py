"""How followers copy records: one fetcher per leader, with one request for all its partitions.

      ┌► Fetch  t-0 from 8 (epoch 2), u-3 from 40 ───────► leader    waits for records
      │                                                      │
      │     ┌────────────────────────────────────────────────┘
      │     ├ t-0  records          append them unchanged, with offsets and epochs
      │     ├ u-3  diverging epoch  truncate: the old leader wrote records that the new one lacks
      │     ├ v-1  out of range     the leader's log starts later: restart the local log there
      │     └ w-0  another error    skip the partition for replica.fetch.backoff.ms
      └───── repeat

A follower stores no fetch position. It fetches from the end of its log, and sends the epoch of its
last record, so the leader can tell immediately whether the two logs agree (KIP-101, KIP-279,
KIP-320, KIP-595).

A request includes a partition only if its state has changed. The leader and follower cache the rest
in a fetch session (KIP-227), so a thousand idle partitions cost nothing here. A response holds at
most `replica.fetch.response.max.bytes`, and partitions that received records move to the end of the
queue. See Kafka's AbstractFetcherThread and ReplicaFetcherThread.

Throttled partitions are skipped while this broker exceeds its replication rate limit (throttle.py).

A new leader commits nothing until its followers fetch from it. A follower that learns of the change
first gets an error, and pauses for replica.fetch.backoff.ms. One that already fetches other
partitions from that broker first waits for its response, for up to replica.fetch.wait.max.ms. Even
a planned change of leader can therefore delay writes by a second or more.

Not done: multiple fetchers per leader (num.replica.fetchers).

Differs: a simulated broker needs no time to become a leader, so writes often do not wait when a
partition returns to its preferred leader. They waited for 0 to 1 s here, and for 0.5 to 2.2 s on
Apache Kafka on a busy machine.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from minikafka.engine.log.directory import EPOCHS_PER_TURN
from minikafka.engine.replica.partition import Partition
from minikafka.node import MS, NEVER
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import (
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    ForgottenTopic,
    PartitionData,
    ReplicaState,
)
from minikafka.wire.messages.list_offsets import (
    EARLIEST,
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)

if TYPE_CHECKING:
    from minikafka.engine.replica.manager import ReplicaManager, TopicKey

LANE = "replication"
NOT_SENT = -1
NO_SESSION = 0
FULL = 0
"""The epoch of a request that lists all partitions and opens a session."""
LAST_EPOCH = (1 << 31) - 1


class Fetcher:
    """Copies the partitions led by one broker."""

    def __init__(self, replicas: ReplicaManager, leader: int) -> None:
        self.replicas = replicas
        self.leader = leader
        self.partitions: dict[Partition, int] = {}
        """The partitions to fetch, each with the leader epoch last sent for it, or NOT_SENT."""
        self._paused: set[Partition] = set()  # after an error
        self._changed: dict[Partition, None] = {}  # to include in the next request
        self._dropped: dict[tuple[str, bytes, int], None] = {}  # to remove from the session
        self._session_id, self._session_epoch = NO_SESSION, FULL
        self._is_busy = False  # from the decision to send a request until its last result

    # --- the partition set ---
    def add(self, partition: Partition, now: int) -> None:
        """Start copying this partition. This is idempotent."""
        if self.partitions.get(partition) != partition.leader_epoch:
            self._paused.discard(partition)
            self._mark_changed(partition)
            self._send_soon(now)

    def remove(self, partition: Partition) -> None:
        """Stop copying this partition, and ignore it in responses that are still in flight."""
        if self.partitions.pop(partition, None) is not None:
            self._paused.discard(partition)
            self._forget(partition)

    def _mark_changed(self, partition: Partition) -> None:
        self.partitions[partition] = NOT_SENT
        self._changed[partition] = None
        if self._dropped:
            self._dropped.pop(self._key(partition), None)

    def _forget(self, partition: Partition) -> None:
        self._changed.pop(partition, None)
        self._dropped[self._key(partition)] = None

    def _pause(self, partitions: Iterable[Partition], now: int, longest_us: int = NEVER) -> None:
        """Skip these partitions for replica.fetch.backoff.ms, capped at `longest_us`."""
        paused = [partition for partition in partitions if partition in self.partitions]
        self._paused.update(paused)
        for partition in paused:
            self._forget(partition)

        def resume(now: int) -> None:
            for partition in paused:
                if partition in self._paused:
                    self._paused.discard(partition)
                    self._mark_changed(partition)
            self._send_soon(now)

        if paused:
            backoff_us = self.replicas.config.replica_fetch_backoff_ms * MS
            self.replicas.timers.at(now + min(backoff_us, longest_us), resume)

    def _key(self, partition: Partition) -> tuple[str, bytes, int]:
        return partition.topic, self.replicas.topic_id(partition), partition.index

    # --- Fetch ---
    def _send_soon(self, now: int) -> None:
        """Send at the end of the turn, so that all of the turn's changes share one request."""
        if not self._is_busy:
            self._is_busy = True
            self.replicas.timers.at(now, self._send)

    def _throttle(self, now: int, excess_us: int) -> None:
        """Pause throttled partitions that are out of sync while the rate is too high."""
        throttled = [
            partition
            for partition in self.partitions
            if partition not in self._paused
            and self.replicas.copying.covers(partition.topic, partition.index)
            and self.replicas.node_id not in partition.isr
        ]
        self._pause(throttled, now, excess_us)

    def _send(self, now: int) -> None:
        if (excess_us := self.replicas.copying.excess_us(now)) > 0:
            self._throttle(now, excess_us)
        self._is_busy = len(self.partitions) > len(self._paused)
        if not self._is_busy:
            return
        config, cluster = self.replicas.config, self.replicas.joined
        if self._session_epoch == FULL:
            included = [partition for partition in self.partitions if partition not in self._paused]
            forgotten = []
        else:
            included, forgotten = list(self._changed), list(self._dropped)
        self._changed.clear()
        self._dropped.clear()
        request = FetchRequest(
            replica_state=ReplicaState(self.replicas.node_id, cluster.broker_epoch),
            max_wait_ms=config.replica_fetch_wait_max_ms,
            min_bytes=config.replica_fetch_min_bytes,
            max_bytes=config.replica_fetch_response_max_bytes,
            session_id=self._session_id,
            session_epoch=self._session_epoch,
            topics=self._fetch_topics(included),
            forgotten_topics_data=[ForgottenTopic(t, i, [index]) for t, i, index in forgotten],
        )
        timeout_ms = config.replica_socket_timeout_ms
        cluster.peers.send(now, self.leader, request, self._on_response, LANE, timeout_ms)

    def _fetch_topics(self, partitions: list[Partition]) -> list[FetchTopic]:
        topics: dict[str, FetchTopic] = {}
        max_bytes = self.replicas.config.replica_fetch_max_bytes
        for partition in partitions:
            name, log = partition.topic, partition.log
            if name not in topics:
                topics[name] = FetchTopic(name, self.replicas.topic_id(partition), [])
            epoch = self.partitions[partition] = partition.leader_epoch
            start, end = log.log_start_offset, log.log_end_offset
            wanted = FetchPartition(partition.index, epoch, end, log.latest_epoch, start, max_bytes)
            topics[name].partitions.append(wanted)
        return list(topics.values())

    def _on_response(self, now: int, response: FetchResponse | KafkaError) -> None:
        """Handle the leader's result for each partition, and fetch again."""
        if isinstance(response, KafkaError) or response.error_code != ErrorCode.NONE:
            self._session_epoch = FULL  # the old id is still sent, so the leader can drop it
            is_lost = not isinstance(response, KafkaError) and response.error_code in (
                ErrorCode.FETCH_SESSION_ID_NOT_FOUND,
                ErrorCode.INVALID_FETCH_SESSION_EPOCH,
            )
            if not is_lost:
                self._pause(
                    [partition for partition in self.partitions if partition not in self._paused],
                    now,
                )
            self._is_busy = False
            self._send_soon(now)
            return
        self._session_id = response.session_id
        has_session = response.session_id != NO_SESSION
        self._session_epoch = self._session_epoch % LAST_EPOCH + 1 if has_session else FULL
        results: deque[tuple[TopicKey, PartitionData]] = deque()
        for topic in response.responses:
            for result in topic.partitions:
                results.append((topic.topic or topic.topic_id, result))
        self._handle_results(results, now)

    def _handle_results(self, results: deque[tuple[TopicKey, PartitionData]], now: int) -> None:
        """Handle the results, in several turns if many logs have to rewrite their epochs."""
        failed: list[Partition] = []
        out_of_range: list[Partition] = []
        was_truncated, rewritten = False, 0
        while results and rewritten < EPOCHS_PER_TURN:
            topic, result = results.popleft()
            found = self.replicas.find(topic, result.partition_index)
            if found is None or self.partitions.get(found) != found.leader_epoch:
                continue  # the leader or the epoch has changed since the request
            if found in self._paused:
                continue
            saved_epoch = found.log.epochs.saved
            if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                out_of_range.append(found)
            elif result.error_code != ErrorCode.NONE:
                failed.append(found)
            elif result.diverging_epoch.end_offset >= 0:
                end = result.diverging_epoch
                was_truncated |= self._truncate(found, end.epoch, end.end_offset, now)
            elif not self._append(found, result, now):
                failed.append(found)
            rewritten += found.log.epochs.saved != saved_epoch
        if was_truncated:
            self.replicas.logs.checkpoint_recovery_points(now)  # before any new appends
        if failed:
            self._pause(failed, now)
        if out_of_range:
            self._request_start_offsets(out_of_range, now)
        if results:
            self.replicas.timers.at(now + 1, partial(self._handle_results, results))
        else:
            self._is_busy = False
            self._send_soon(now)

    def _append(self, partition: Partition, result: PartitionData, now: int) -> bool:
        """Append the records, and update the high watermark. Returns False for invalid batches."""
        if result.records:
            data: Any = result.records  # bytes; only outgoing records can be file slices
            try:
                partition.log.append_copied(data, now)
            except KafkaError as error:
                partition.log.emit_event("not_copied", leader=self.leader, reason=error.message)
                return False
            self.replicas.copying.count(partition.topic, partition.index, len(data), now)
            del self.partitions[partition]
            self._mark_changed(partition)  # moves it to the end, with its new offset
        has_advanced = partition.learn_high_watermark(result.high_watermark)
        start_offset = min(result.log_start_offset, partition.high_watermark)
        if partition.log.advance_log_start_offset(start_offset, "leader"):
            self._mark_changed(partition)
        if has_advanced:
            self.replicas.changed(partition)
        return True

    def _truncate(self, partition: Partition, epoch: int, end_offset: int, now: int) -> bool:
        """Remove the records that the leader lacks. Returns whether there were any."""
        offset = partition.truncation_offset(epoch, end_offset)
        self._mark_changed(partition)
        return self.replicas.truncate(partition, offset, now)

    # --- the leader's log start offset ---
    def _request_start_offsets(self, partitions: list[Partition], now: int) -> None:
        """Ask where the leader's log starts, because our end offset is out of its range."""
        self._pause(partitions, now)  # until the response arrives or the backoff ends
        epochs = {partition: partition.leader_epoch for partition in partitions}
        topics: dict[str, ListOffsetsTopic] = {}
        for partition, epoch in epochs.items():
            topic = topics.setdefault(partition.topic, ListOffsetsTopic(partition.topic, []))
            topic.partitions.append(ListOffsetsPartition(partition.index, epoch, EARLIEST))
        request = ListOffsetsRequest(replica_id=self.replicas.node_id, topics=list(topics.values()))

        def then(now: int, response: ListOffsetsResponse | KafkaError) -> None:
            if isinstance(response, KafkaError):
                return  # the fetch is retried after the pause
            for topic in response.topics:
                for result in topic.partitions:
                    found = self.replicas.find(topic.name, result.partition_index)
                    if found not in self._paused or result.error_code != ErrorCode.NONE:
                        continue
                    if epochs.get(found) == found.leader_epoch:
                        self._restart_log(found, result.offset, now)
            self.replicas.logs.checkpoint_recovery_points(now)
            self._send_soon(now)

        timeout_ms = self.replicas.config.replica_socket_timeout_ms
        self.replicas.joined.peers.send(now, self.leader, request, then, LANE, timeout_ms)

    def _restart_log(self, partition: Partition, offset: int, now: int) -> None:
        partition.log.start_anew_at(offset, now)
        partition.high_watermark = offset
        self._paused.discard(partition)
        self._mark_changed(partition)
        self.replicas.changed(partition)
