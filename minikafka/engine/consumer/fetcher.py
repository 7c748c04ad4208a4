"""The fetcher tracks the position of each partition and fetches ahead of poll.

      assign ─► no position ─ListOffsets─► position 40 ─Fetch─► fetched 40-59 ─take─► 60
                    ▲      (auto.offset.reset)            │
                    └───────── OFFSET_OUT_OF_RANGE ◄──────┘

**When to fetch.** Only poll sends fetches: while it waits, and once more before it returns, so that
the next records arrive while the program works. A partition is fetched when it has a position and
no fetched records are left. That is all the flow control a consumer needs: if the program rarely
calls poll, one response per partition is buffered, and nothing more is fetched.

Each broker has at most one fetch in flight, covering all its partitions. The broker may delay the
response for fetch.max.wait.ms, and it answers a connection's requests in order. Offset lookups and
Metadata requests therefore wait behind a fetch. Only the group has its own connections (member.py).

**Busy and quiet partitions.** While a busy partition's records are buffered, a fetch for the quiet
partitions could block for fetch.max.wait.ms and delay the busy partition's next fetch. A broker
with unread records therefore gets a fetch only if another of its partitions is known to have more
data, in which case it responds immediately.

**After a seek.** A response is dropped if the position has changed since the fetch was sent. A
paused partition's records are kept. After a change of leader they are fetched again, because the
new leader may not have them.

**A topic that is deleted and recreated** has a new id, and the old positions do not apply to it.
The consumer stops fetching it. In the next poll its partitions start like newly assigned ones. With
group.protocol=consumer, the coordinator revokes the old partitions and assigns the new ones.

**Fairness.** A partition that was just read moves to the back of the queue, in requests and in
poll. Every partition thus gets a turn, even though fetch.max.bytes limits responses and
max.poll.records limits polls.

**Pauses.** A broker without new records delays its response for fetch.max.wait.ms. If it responds
immediately instead, because fetch.max.wait.ms, fetch.min.bytes or fetch.max.bytes is 0, the
consumer pauses before the next fetch. A quiet topic thus costs at most a hundred requests per
second.

Sources: `AbstractFetch`, `FetchCollector`, `SubscriptionState`, KIP-227, KIP-320, KIP-392.

Differs: the Java consumer sends no fetch to a broker while it has unread records from that broker.
Ours fetches if another partition on that broker is known to have more data. The same records then
arrive one round trip sooner.
Differs: after repeated empty responses, our consumer leaves up to 10 ms between two fetches. The
Java consumer does not pause.
Differs: `close` does not wait for a fetch that is in flight. The Java consumer waits for up to
fetch.max.wait.ms, after it has left its group.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import partial
from typing import TYPE_CHECKING, NoReturn

from minikafka.call_entries import record_poll
from minikafka.engine.client.arguments import TopicPartition
from minikafka.engine.client.connections import Connection
from minikafka.engine.client.metadata import LEAST_PAUSE_US, PartitionInfo
from minikafka.engine.client.node import ClientNode
from minikafka.engine.consumer.config import ConsumerConfig
from minikafka.engine.consumer.offsets import TEMPORARY_ERRORS
from minikafka.engine.consumer.partition import NO_EPOCH, NO_REPLICA, PartitionState
from minikafka.engine.consumer.positions import RESET_TIMESTAMPS, Positions
from minikafka.engine.consumer.records import ConsumerRecord, Fetched
from minikafka.engine.consumer.session import (
    FULL,
    NO_SESSION,
    FetchSession,
    SessionRequest,
    Wanted,
    fetch_topics,
    forgotten_topics,
)
from minikafka.engine.consumer.statistics import ConsumerStatistics, Counters, PartitionStatistics
from minikafka.node import MS
from minikafka.record.errors import RecordError
from minikafka.ruleset import Rules
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import FetchRequest, FetchResponse, PartitionData
from minikafka.wire.types import ZERO_UUID, Buffer

if TYPE_CHECKING:
    from minikafka.wire.messages.metadata import MetadataResponse

CLOSING_LANE = "closing"
LAST_VERSION_WITH_NAMES = 12  # since Fetch 13, topics are identified by id (KIP-516)

READ_COMMITTED = 1


class FetcherNode(ClientNode):
    """Manages one consumer's positions and fetches. `ConsumerNode` adds the group."""

    def __init__(self, config: ConsumerConfig, rules: Rules = None) -> None:
        super().__init__(config, rules)
        self.config = config
        self.connections.silence_us += config.fetch_max_wait_ms * MS
        self.allow_auto_topic_creation = config.allow_auto_create_topics
        self.isolation_level = int(config.isolation_level == "read_committed")
        self.partitions: dict[TopicPartition, PartitionState] = {}
        self.counters = Counters()
        self.positions = Positions(self)
        # The partitions with fetched records or an error for poll, oldest first.
        self._ready: dict[TopicPartition, PartitionState] = {}
        self.unread: list[ConsumerRecord] = []
        """Records taken but not yet returned to the program, in reverse order."""
        self._arrivals: dict[tuple[str, int], int | None] = {}  # `Fetched.arrival` of these
        self._sessions: dict[int, FetchSession] = {}
        self._fetching: dict[int, int] = {}  # when the pending fetch was sent, by broker
        # Per broker: the number of consecutive empty responses, and the time of the next fetch.
        self._empty: dict[int, tuple[int, int]] = {}
        self.recreated: set[str] = set()
        """The topics whose id has changed since their positions were set."""
        self._deleted_ids: set[bytes] = set()  # a broker with stale metadata may still report them
        self.has_polled = False
        self.in_poll = False
        """Whether the program is waiting in poll. Set by the facade."""
        self.is_poll_turn = False
        """Whether poll has caused this turn, even if it does not wait. Set by the facade."""
        self._closing = False

    def start(self, now: int) -> None:
        self.counters.since = now
        self.record_settings(self.config)

    def statistics(self, now: int) -> ConsumerStatistics:
        partitions = tuple(self._statistics(self.partitions[tp]) for tp in sorted(self.partitions))
        return self.counters.statistics(now, partitions, len(self._fetching))

    def _statistics(self, state: PartitionState) -> PartitionStatistics:
        return PartitionStatistics(
            topic=state.tp.topic,
            partition=state.tp.partition,
            position=-1 if state.position is None else state.position,
            leader_epoch=state.epoch,
            high_watermark=state.high_watermark,
            last_stable_offset=state.last_stable_offset,
            log_start_offset=state.log_start_offset,
            records_lag=self._lag(state),
            records_lead=state.records_lead(),
            preferred_read_replica=state.replica,
            paused=state.paused,
        )

    def _lag(self, state: PartitionState) -> int:
        return state.records_lag(self.isolation_level == READ_COMMITTED)

    # --- application calls -----------------------------------------------------------------
    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        """Read exactly these partitions. Already assigned partitions keep their positions."""
        before = self.partitions
        self.partitions = {tp: before.get(tp) or PartitionState(tp) for tp in partitions}
        self._ready = {tp: state for tp, state in self._ready.items() if tp in self.partitions}
        self.add_report("reading", partitions=list(self.partitions))
        self._keep_unread(self.partitions)
        self._find_recreated()
        self.want_topics()
        for tp in before.keys() - self.partitions.keys():
            self.metadata.give_up_partition(*tp)

    def drop(self, partitions: Iterable[TopicPartition]) -> None:
        """Stop reading these partitions."""
        dropped = set(partitions)
        self.assign([tp for tp in self.partitions if tp not in dropped])

    def topics_to_know(self) -> list[str]:
        """The topics whose metadata this consumer needs."""
        return [tp.topic for tp in self.partitions]

    def want_topics(self) -> None:
        """Track the metadata of `topics_to_know`, and of no others."""
        topics = dict.fromkeys(self.topics_to_know())
        for topic in [topic for topic in self.metadata.wanted if topic not in topics]:
            self.metadata.forget(topic)
        for topic in topics:
            self.metadata.want(topic)

    def state(self, tp: TopicPartition) -> PartitionState:
        """Raises ValueError when the partition is not assigned."""
        state = self.partitions.get(tp)
        if state is None:
            raise ValueError(f"{tp} is not assigned; call assign([{tuple(tp)}]) first")
        return state

    def seek(self, tp: TopicPartition, offset: int, leader_epoch: int = NO_EPOCH) -> None:
        """Continue from `offset`. The broker checks it on the next fetch.

        Given the previous record's leader epoch, the consumer first asks the leader whether its log
        has that record.
        """
        self.state(tp).move(offset, leader_epoch)
        self._keep_unread(self.partitions.keys() - {tp})
        self.emit_position(tp, offset)

    def seek_to(self, tp: TopicPartition, reset: str) -> None:
        """Continue from the beginning of the log ("earliest") or from its end ("latest")."""
        state = self.state(tp)
        state.move(None)
        self._keep_unread(self.partitions.keys() - {tp})
        self.positions.look_up_position(state, RESET_TIMESTAMPS[reset])

    def _keep_unread(self, partitions: Iterable[TopicPartition]) -> None:
        if self.unread:
            kept = set(partitions)
            self.unread[:] = [one for one in self.unread if (one.topic, one.partition) in kept]

    def position_of(self, state: PartitionState) -> int | None:
        """The offset of the next record to return to the program."""
        for record in reversed(self.unread):
            if (record.topic, record.partition) == state.tp:
                return record.offset
        return state.position

    def lag_of(self, state: PartitionState) -> int | None:
        """The distance from the program's position to the end of the log."""
        lag, position = self._lag(state), self.position_of(state)
        if lag < 0 or position is None or state.position is None:
            return None
        return lag + state.position - position

    def withheld(self) -> Collection[TopicPartition]:
        """The partitions that are treated as paused, because their positions must not move."""
        return ()

    def has_news(self) -> bool:
        """Whether poll can return records or raise an error."""
        ready = list(self._ready.values())  # a copy, because a signal handler may run a turn
        withheld = self.withheld()
        return any(
            state.tp not in withheld and (not state.paused or state.error is not None)
            for state in ready
        )

    def take(self, count: int) -> list[ConsumerRecord]:
        """Return up to `count` records, partition by partition in fetch order.

        Raises a partition's KafkaError once, on reaching that partition. Any records from earlier
        partitions are returned first, and the next call raises the error.
        """
        records: list[ConsumerRecord] = []
        if self.recreated:
            self._restart_recreated()
        withheld = self.withheld()
        if self.unread:
            self._rewind_paused(withheld)
        while self.unread and len(records) < count:
            records.append(self.unread.pop())
        if records:
            return records
        for tp, state in list(self._ready.items()):
            if tp in withheld:
                continue
            if state.error is None and not state.paused:
                records += self._take_from(state, count - len(records))
            if state.error is None and state.fetched is None:
                del self._ready[tp]
            if records and (state.error is not None or len(records) == count):
                break
            if state.error is not None:
                self._raise(state.error)
        self.counters.records += len(records)
        return records

    def _rewind_paused(self, withheld: Collection[TopicPartition]) -> None:
        """Drop the unread records of paused partitions. They are fetched again after `resume`."""
        for state in [
            each for tp, each in self.partitions.items() if each.paused or tp in withheld
        ]:
            position = self.position_of(state)
            if position is not None and position != state.position:
                self.seek(state.tp, position)

    def _take_from(self, state: PartitionState, count: int) -> list[ConsumerRecord]:
        fetched = state.fetched
        if fetched is None:  # dropped by a seek
            return []
        self._arrivals[state.tp] = fetched.arrival
        records: list[ConsumerRecord] = []
        try:
            records = fetched.take(count)
        except KafkaError as error:
            state.error = error
        if fetched.position != state.position:
            state.position, state.epoch = fetched.position, fetched.epoch
            self.emit_position(state.tp, fetched.position)
            self.add_report("position_reached")  # by reading, and not by a seek
        if fetched.is_empty or state.error is not None:
            state.fetched = None
            self.partitions[state.tp] = self.partitions.pop(state.tp)  # to the end of the queue
        return records

    def fail(self, state: PartitionState, error: KafkaError) -> None:
        """Make poll raise this error when it reaches the partition."""
        state.error = error
        self._ready[state.tp] = state

    def _raise(self, error: KafkaError) -> NoReturn:
        """Raise an error once, even if several partitions have it."""
        for state in self.partitions.values():
            if state.error is error:
                state.error = None
        raise error

    def emit_position(self, tp: TopicPartition, offset: int) -> None:
        self.emit("position", topic=tp.topic, partition=tp.partition, offset=offset)

    def record_poll(self, records: list[ConsumerRecord]) -> None:
        """Note in the trace that the program gets these records of one partition."""
        tp = records[0].topic, records[0].partition
        record_poll(self, *tp, records, group=self.config.group_id, fetched=self._arrivals[tp])

    def close(self) -> None:
        """Stop fetching, and end the fetch sessions. `is_over` says when that is done."""
        self._closing = True
        self.partitions, self._ready = {}, {}

    def is_over(self) -> bool:
        return not self._sessions

    # --- the machine's turn ------------------------------------------------------------------
    def work(self, now: int) -> None:
        if self._closing:
            self._end_sessions(now)
            return
        if self.recreated:
            self._restart_recreated()
        self._read(now)

    def _read(self, now: int, may_fetch: bool = True) -> None:
        """Look up the missing positions, and fetch from the known ones."""
        for state in self.partitions.values():
            if state.position is None and state.lookup is None and state.error is None:
                self.positions.reset(now, state)
        self.positions.offsets.work(now)
        wanted = self._wanted(now) if may_fetch and self.is_polling() else {}
        self.positions.epoch_ends.work(now)  # first, or it would wait behind the fetch
        if wanted:
            self._fetch(now, wanted)
        self.is_poll_turn = False

    def is_polling(self) -> bool:
        """Whether this turn may do what Java's consumer does only in poll."""
        return self.in_poll or self.is_poll_turn

    def _learn_metadata(self, now: int, response: MetadataResponse | KafkaError) -> None:
        super()._learn_metadata(now, response)
        self._find_recreated()
        for tp, state in self.partitions.items():
            info = self.metadata.topics.get(tp.topic)
            if info is not None and info.error is not None and not info.error.retriable:
                self.fail(state, info.error)
            elif self.metadata.missing(*tp) is not None:
                self.metadata.want_partition(*tp)
            elif info is not None and state.has_stale_records(info.partitions[tp.partition]):
                state.fetched = None

    # --- recreated topics --------------------------------------------------------------------
    def topic_ids(self) -> dict[str, bytes]:
        """The known ids of the topics that the positions belong to."""
        states = self.partitions.values()
        return {state.tp.topic: state.topic_id for state in states if state.topic_id != ZERO_UUID}

    def _find_recreated(self) -> None:
        topics = self.metadata.topics
        self.recreated = {
            name
            for name, topic_id in self.topic_ids().items()
            if name in topics and topics[name].topic_id not in (topic_id, ZERO_UUID)
        }

    def _topics_to_restart(self) -> set[str]:
        return self.recreated - {
            self.metadata.names.get(topic_id) for topic_id in self._deleted_ids
        }

    def _restart_recreated(self) -> None:
        """Forget the positions in deleted topics."""
        topics = self._topics_to_restart()
        restarted = set()
        for tp, state in self.partitions.items():
            if tp.topic in topics and state.topic_id != ZERO_UUID:
                self._deleted_ids.add(state.topic_id)
                self.partitions[tp] = PartitionState(tp)
                self.partitions[tp].paused = state.paused
                self._ready.pop(tp, None)
                restarted.add(tp)
        self._keep_unread(self.partitions.keys() - restarted)
        self._find_recreated()

    # --- records: Fetch ----------------------------------------
    def _wanted(self, now: int) -> dict[int, dict[TopicPartition, Wanted]]:
        """What to fetch from each idle broker. A new leader first has to check the position."""
        wanted: dict[int, dict[TopicPartition, Wanted]] = {}
        withheld = self.withheld()
        for tp, state in self.partitions.items():
            if not state.is_fetchable() or tp in withheld:
                continue
            if state.retry_at > now:
                self.wake_at(state.retry_at)
                continue
            if self.metadata.leader_of(*tp) < 0:
                continue
            if tp.topic in self.recreated:
                self.metadata.request_update()  # the metadata may be out of date
                continue
            topic = self.metadata.topics[tp.topic]
            leader = topic.partitions[tp.partition]
            if leader is not state.leader and state.follow(leader):
                self.positions.check(state)
                continue
            broker = self._source(now, state, leader)
            if broker not in self._fetching:
                assert state.position is not None
                wanted.setdefault(broker, {})[tp] = Wanted(
                    topic.topic_id,
                    state.position,
                    leader.leader_epoch,
                    self.config.max_partition_fetch_bytes,
                )
        return wanted

    def _fetch(self, now: int, wanted: dict[int, dict[TopicPartition, Wanted]]) -> None:
        unread = self._unread(now)
        for broker, partitions in wanted.items():
            if broker in unread and all(self._lag(self.partitions[tp]) <= 0 for tp in partitions):
                continue
            _, not_before = self._empty.get(broker, (0, 0))
            if not_before > now:
                self.wake_at(not_before)
                continue
            connection = self.ready(now, broker)
            if connection is not None:
                self._send_fetch(now, connection, broker, partitions)

    def _unread(self, now: int) -> set[int]:
        """The brokers with fetched records that poll has not returned yet."""
        withheld = self.withheld()
        return {
            self._source(now, state, state.leader)
            for tp, state in self._ready.items()
            if state.fetched is not None and state.leader is not None
            if not state.paused and tp not in withheld
        }

    def _source(self, now: int, state: PartitionState, leader: PartitionInfo) -> int:
        """The broker to fetch from: the leader, or temporarily a follower that it has chosen."""
        replica = state.replica
        if replica == NO_REPLICA:
            return leader.leader
        if now > state.replica_until:
            state.replica = NO_REPLICA
        elif replica not in self.metadata.brokers or replica not in leader.replicas:
            state.replica = NO_REPLICA
            self.metadata.request_update()
        return leader.leader if state.replica == NO_REPLICA else replica

    def _send_fetch(
        self,
        now: int,
        connection: Connection,
        broker: int,
        wanted: dict[TopicPartition, Wanted],
    ) -> None:
        session = self._sessions.get(broker)
        if session is None:
            session = self._sessions[broker] = FetchSession()
        named = any(partition.topic_id == ZERO_UUID for partition in wanted.values())
        self._fetching[broker] = now
        self.send(
            now,
            connection,
            self._fetch_request(session.request(wanted)),
            partial(self._on_fetch_response, broker, session),
            LAST_VERSION_WITH_NAMES if named else None,
        )

    def _fetch_request(self, request: SessionRequest) -> FetchRequest:
        return FetchRequest(
            max_wait_ms=self.config.fetch_max_wait_ms,
            min_bytes=self.config.fetch_min_bytes,
            max_bytes=self.config.fetch_max_bytes,
            isolation_level=self.isolation_level,
            session_id=request.session_id,
            session_epoch=request.epoch,
            topics=fetch_topics(request.added),
            forgotten_topics_data=forgotten_topics(request.forgotten),
            rack_id=self.config.client_rack,
        )

    def _on_fetch_response(
        self, broker: int, session: FetchSession, now: int, response: FetchResponse | KafkaError
    ) -> None:
        sent_at = self._fetching.pop(broker)
        if self._closing:
            return
        if isinstance(response, KafkaError):
            session.lost()
            self._all_failed(session, response)
            return
        size_bytes = sum(
            len(partition.records or b"")
            for topic in response.responses
            for partition in topic.partitions
        )
        self.counters.on_response(now - sent_at, size_bytes)
        was_full = session.epoch == FULL
        if not session.on_response(response.error_code, response.session_id):
            if was_full:  # not a session problem, so the next request may fail too
                for tp in session.partitions:
                    if tp in self.partitions:
                        self._fetch_later(now, self.partitions[tp])
            elif response.error_code == ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR:
                self.metadata.request_update()
            return
        if size_bytes == 0:
            count, _ = self._empty.get(broker, (0, 0))
            self._empty[broker] = count + 1, sent_at + min(count * MS, LEAST_PAUSE_US)
        else:
            self._empty.pop(broker, None)
        for topic in response.responses:
            name = topic.topic or self.metadata.names.get(topic.topic_id)
            if name is None:
                self.metadata.request_update()  # the topic was deleted, and perhaps recreated
                continue
            for partition in topic.partitions:
                tp = TopicPartition(name, partition.partition_index)
                state, requested = self.partitions.get(tp), session.partitions.get(tp)
                if state is None or requested is None or not state.awaits_records():
                    continue
                if state.position == requested.offset:
                    self._on_partition_response(now, state, topic.topic_id, partition)

    def _all_failed(self, session: FetchSession, error: KafkaError) -> None:
        for tp in session.partitions:
            if tp in self.partitions:
                self.partitions[tp].replica = NO_REPLICA
                if not error.retriable:
                    self.fail(self.partitions[tp], error)

    def _on_partition_response(
        self, now: int, state: PartitionState, topic_id: bytes, response: PartitionData
    ) -> None:
        code = ErrorCode.of(response.error_code)
        if code is ErrorCode.NONE:
            state.topic_id = topic_id
            state.high_watermark = response.high_watermark
            state.last_stable_offset = response.last_stable_offset
            state.log_start_offset = response.log_start_offset
            state.attempts = 0
            self._maybe_switch_replica(now, state, response.preferred_read_replica)
            if response.records:
                self._keep(state, response)
        elif code is ErrorCode.OFFSET_OUT_OF_RANGE:
            self._out_of_range(state)
        elif code is not ErrorCode.CORRUPT_MESSAGE and (code.retriable or code in TEMPORARY_ERRORS):
            self._fetch_later(now, state)
        else:
            why = f"{state.tp} at offset {state.position}: {code.description}"
            self.fail(state, KafkaError(code, why))

    def _maybe_switch_replica(self, now: int, state: PartitionState, replica: int) -> None:
        """Switch to the closer follower that the leader recommends (KIP-392).

        The consumer returns to the leader after metadata.max.age.ms or on the first error.
        """
        if replica in (NO_REPLICA, state.replica):
            return
        state.replica = replica
        state.replica_until = now + self.config.metadata_max_age_ms * MS
        self.emit("read_replica", **state.tp._asdict(), replica=replica)

    def _fetch_later(self, now: int, state: PartitionState) -> None:
        """A fetch has failed. Update the metadata, and try again after a backoff."""
        state.replica = NO_REPLICA
        self.metadata.request_update()
        state.retry_at = now + self.backoff.delay_us(state.attempts, self.random)
        state.attempts += 1

    def _keep(self, state: PartitionState, response: PartitionData) -> None:
        position, records = state.position, response.records
        assert position is not None and isinstance(records, Buffer)
        aborted = response.aborted_transactions if self.isolation_level == READ_COMMITTED else None
        ranges = [
            (transaction.first_offset, transaction.producer_id) for transaction in aborted or ()
        ]
        try:
            fetched = Fetched(
                state.tp, position, records, self.config.check_crcs, ranges, state.high_watermark
            )
        except RecordError as error:
            why = f"{state.tp} at offset {position}: {error}"
            self.fail(state, KafkaError(ErrorCode.CORRUPT_MESSAGE, why))
            return
        if fetched.is_empty:
            # A broker always sends at least one whole batch. Without one, the position cannot move.
            why = f"{state.tp} at offset {position}: {len(records)} bytes, but no complete batch"
            self.fail(state, KafkaError(ErrorCode.CORRUPT_MESSAGE, why))
            return
        if self.trace is not None:
            fetched.arrival = self.trace.cause
        state.fetched = fetched
        self._ready[state.tp] = state
        self.emit(
            "fetched",
            topic=state.tp.topic,
            partition=state.tp.partition,
            first_offset=position,
            last_offset=fetched.last_offset,
            size_bytes=len(records),
        )

    def _out_of_range(self, state: PartitionState) -> None:
        """Apply auto.offset.reset to a position that is out of range.

        A follower may just be lagging, so the leader is asked first.
        """
        if state.replica != NO_REPLICA:
            state.replica = NO_REPLICA
        elif self.rules.starting_point(None, self.config.auto_offset_reset) == "none":
            why = f"{state.tp} has no offset {state.position}, and auto.offset.reset is none"
            self.fail(state, KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, why))
        else:
            state.move(None)

    # --- closing -------------------------------------------------------------------------------
    def _end_sessions(self, now: int) -> None:
        """End the fetch session with each reachable broker.

        If a fetch is in flight, use another connection, so that this request does not wait behind
        the fetch.
        """
        for broker, session in list(self._sessions.items()):
            if session.session_id == NO_SESSION:
                del self._sessions[broker]
            elif not session.is_closing:
                lane = CLOSING_LANE if broker in self._fetching else ""
                connection = self.ready(now, broker, lane)
                if connection is not None:
                    body = self._fetch_request(session.last_request())
                    self.send(now, connection, body, partial(self._session_ended, broker))
                elif not self.is_connecting(broker, lane):
                    del self._sessions[broker]

    def _session_ended(self, broker: int, now: int, response: FetchResponse | KafkaError) -> None:
        self._sessions.pop(broker, None)
