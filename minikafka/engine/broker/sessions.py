"""Fetch sessions (KIP-227): a consumer of a thousand partitions need not list them every time.

      full fetch        session 0, epoch 0    all partitions   → response: session 71, everything
      incremental       session 71, epoch 1   only changes     → response: only what changed
      incremental       session 71, epoch 2   + forgotten      → …
      final             session 71, epoch -1                   → the session is closed

For each session, the broker remembers the requested partitions, their fetch offsets, and what it
last reported about each (high watermark, log start offset). An incremental request lists only
partitions that are new or whose offset has moved. An incremental response leaves out every
partition that has no records, no error and no other change.

Most partitions of a large session are idle: the client has all their records and knows their
offsets. A fetch skips those until they change (`Broker.changed`) or the client lists them again, so
a write costs the same with ten partitions as with ten thousand. Now and then a fetch reads all
partitions, which keeps an idle follower in sync and reports what retention has deleted.

The epoch numbers the requests in a session. A duplicated or lost request shows up as a wrong epoch,
and the client falls back to a full fetch, so neither side has to guess what the other knows.

The cache is bounded (`max.incremental.fetch.session.cache.slots`). A full cache refuses a new
session (the response has session id 0, and that client keeps using full fetches) unless it can
evict one with a lower priority (`_evict_for`). See Kafka's FetchSession.

Differs: only the principal that began a fetch session can use it. Kafka does not check this.

Not done: sharding the cache of fetch sessions, which Kafka does to reduce contention between
threads.
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import islice
from operator import attrgetter
from random import Random
from typing import Protocol

from minikafka.engine.replica.manager import TopicKey
from minikafka.engine.replica.partition import Partition
from minikafka.node import ANONYMOUS, MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import (
    FetchableTopicResponse,
    FetchPartition,
    FetchRequest,
    FetchResponse,
    PartitionData,
    ReplicaState,
)
from minikafka.wire.types import ZERO_UUID, uuid_text

NO_SESSION = 0
INITIAL_EPOCH = 0
FINAL_EPOCH = -1
LARGEST_INT = (1 << 31) - 1
TOPIC_ID_VERSION = 13
"""The first Fetch version that identifies topics by id (KIP-516)."""

MIN_EVICTION_MS = 120_000
"""A session created or used within this time is not evicted for a larger one."""

_RANK = attrgetter("rank")


class Wanted:
    """One partition that a client wants to read, and the offsets that were last reported for it.

    `high_watermark` and `log_start_offset` are -1 until the first response. `name` is stored when
    the topic is first found, because the id of a deleted topic can no longer be resolved.
    """

    __slots__ = (
        "follower_start_offset", "high_watermark", "idle_in", "index", "last_fetched_epoch",
        "leader_epoch", "log_start_offset", "max_bytes", "name", "offset", "rank", "replicated",
        "topic",
    )  # fmt: skip

    def __init__(self, topic: TopicKey, requested: FetchPartition) -> None:
        self.topic = topic
        self.name: str | None = None
        self.replicated: Partition | None = None  # set once a follower has fetched it
        self.idle_in: Partition | None = None  # while it is in that partition's `idle_readers`
        self.rank = 0  # a session reads its partitions in ascending rank
        self.index = requested.partition
        self.high_watermark = self.log_start_offset = -1
        self.update(requested)

    def update(self, requested: FetchPartition) -> None:
        """Store the partition's fields from a request."""
        self.offset = requested.fetch_offset
        self.follower_start_offset = requested.log_start_offset
        self.max_bytes = requested.partition_max_bytes
        self.leader_epoch = requested.current_leader_epoch
        self.last_fetched_epoch = requested.last_fetched_epoch

    def note_result(self, result: PartitionData) -> bool:
        """Remember the reported offsets. Returns whether an incremental response needs them."""
        has_changed = (
            result.error_code != 0
            or len(result.records or b"") > 0
            or result.high_watermark != self.high_watermark
            or result.log_start_offset != self.log_start_offset
            or result.diverging_epoch.end_offset >= 0
            or result.preferred_read_replica >= 0
        )
        # After an error, the next successful result is always reported.
        self.high_watermark = result.high_watermark if result.error_code == 0 else -1
        self.log_start_offset = result.log_start_offset
        return has_changed

    def __repr__(self) -> str:
        topic = self.topic if isinstance(self.topic, str) else uuid_text(self.topic)
        return f"{topic}-{self.index}@{self.offset}"


Results = list[tuple[Wanted, PartitionData]]
"""The results of a fetch, in the order of the requested partitions."""


class Parked(Protocol):
    """A fetch that waits (delayed_fetch.py)."""

    def watch(self, partition: Partition, wanted: Wanted) -> None: ...


class FetchSession:
    """A client's fetch state.

    Invariants: `epoch` is the one that its next request must carry. Each of `wanted` is either in
    `active` or idle.
    """

    __slots__ = (
        "active", "by_id", "created", "epoch", "is_closed", "last_rank", "last_used", "parked",
        "principal", "privileged", "read_all_at", "session_id", "wanted",
    )  # fmt: skip

    def __init__(
        self, session_id: int, wanted: Collection[Wanted], *, privileged: bool, by_id: bool
    ) -> None:
        self.session_id = session_id
        self.principal = ANONYMOUS  # nobody else may continue or close it
        self.wanted: dict[tuple[TopicKey, int], Wanted] = {}
        self.active: dict[Wanted, None] = {}
        self.parked: Parked | None = None  # its fetch that has no response yet
        self.is_closed = False  # a fetch may still be waiting
        self.last_rank = 0
        for each in wanted:
            self.put_last(each)
        self.privileged = privileged  # a follower's session outranks any consumer's
        self.by_id = by_id  # identifies topics by id; this cannot change mid-session
        self.epoch = INITIAL_EPOCH + 1
        self.created = self.last_used = self.read_all_at = 0

    @property
    def priority(self) -> tuple[bool, int, int]:
        """The rank for eviction. Followers rank highest, then sessions with many partitions."""
        return self.privileged, len(self.wanted), self.session_id

    def update(self, request: FetchRequest) -> None:
        """Apply an incremental request: its changed, new and forgotten partitions."""
        for topic in request.topics:
            key = topic.topic_id if self.by_id else topic.topic
            for requested in topic.partitions:
                known = self.wanted.get((key, requested.partition))
                if known is None:
                    self.put_last(Wanted(key, requested))
                else:
                    known.update(requested)
                    self.activate(known)
        for forgotten in request.forgotten_topics_data:
            key = forgotten.topic_id if self.by_id else forgotten.topic
            for index in forgotten.partitions:
                if (known := self.wanted.pop((key, index), None)) is not None:
                    self.activate(known)  # so that its partition forgets it
                    del self.active[known]

    def put_last(self, wanted: Wanted) -> None:
        """Read this partition after all others from now on."""
        self.wanted[wanted.topic, wanted.index] = wanted
        self.last_rank = wanted.rank = self.last_rank + 1
        self.activate(wanted)

    def activate(self, wanted: Wanted) -> None:
        """Read this partition again."""
        self.active[wanted] = None
        if wanted.idle_in is not None:
            del wanted.idle_in.idle_readers[wanted]
            if self.parked is not None:
                self.parked.watch(wanted.idle_in, wanted)
            wanted.idle_in = None

    def activate_all(self) -> None:
        for wanted in self.wanted.values():
            self.activate(wanted)

    def __repr__(self) -> str:
        return f"FetchSession({self.session_id}, epoch {self.epoch}, {len(self.wanted)} partitions)"


class SessionlessFetch:
    """A fetch without a session. Also the base class of fetches with one."""

    @property
    def is_superseded(self) -> bool:
        """Whether a newer fetch in the same session has replaced this one."""
        return False

    def __init__(self, wanted: Collection[Wanted]) -> None:
        self.wanted = wanted

    @property
    def count(self) -> int:
        """The number of partitions, including the idle ones of a session."""
        return len(self.wanted)

    def active(self) -> Collection[Wanted]:
        """The partitions to read, in order."""
        return self.wanted

    def on_idle(self, wanted: Wanted, partition: Partition) -> None:
        """There is nothing to report about this partition until it changes."""

    def on_parked(self, fetch: Parked) -> None:
        """The fetch has begun to wait."""

    def build_response(self, results: Results, now: int) -> FetchResponse:
        return response(NO_SESSION, results)

    def refuse(self) -> FetchResponse:
        """An empty response for a throttled client, which will fetch again."""
        return response(NO_SESSION, [])


class FullFetch(SessionlessFetch):
    """A fetch that lists all its partitions and asks for a session."""

    def __init__(
        self,
        wanted: list[Wanted],
        cache: SessionCache,
        privileged: bool,
        by_id: bool,
        principal: str,
    ) -> None:
        super().__init__(wanted)
        self.principal = principal
        self.cache = cache
        self.privileged = privileged
        self.by_id = by_id

    def build_response(self, results: Results, now: int) -> FetchResponse:
        for wanted, partition in results:
            wanted.note_result(partition)
        session = self.cache.maybe_create(self.wanted, now, self.privileged, self.by_id)
        if session is None:
            return response(NO_SESSION, results)
        session.principal = self.principal
        return response(session.session_id, results)


class IncrementalFetch(SessionlessFetch):
    """A fetch within a session: reads the session's partitions, and reports only changes."""

    def __init__(self, session: FetchSession) -> None:
        super().__init__(())
        self.session = session
        self.epoch = session.epoch

    @property
    def is_superseded(self) -> bool:
        return self.session.epoch != self.epoch

    @property
    def count(self) -> int:
        return len(self.session.wanted)

    def active(self) -> Collection[Wanted]:
        return sorted(self.session.active, key=_RANK)

    def on_idle(self, wanted: Wanted, partition: Partition) -> None:
        if not self.session.is_closed:
            del self.session.active[wanted]
            wanted.idle_in = partition
            partition.idle_readers[wanted] = self.session.activate

    def on_parked(self, fetch: Parked) -> None:
        self.session.parked = fetch

    def build_response(self, results: Results, now: int) -> FetchResponse:
        session = self.session
        if self.is_superseded:  # the client gave up on this request and sent another
            return self.refuse()
        session.parked = None
        changed: Results = []
        for wanted, partition in results:
            if wanted.note_result(partition):
                changed.append((wanted, partition))
            if partition.records:  # move it to the end, so that no partition starves
                session.put_last(wanted)
        return response(session.session_id, changed)

    def refuse(self) -> FetchResponse:
        session = self.session
        error = ErrorCode.INVALID_FETCH_SESSION_EPOCH if self.is_superseded else ErrorCode.NONE
        return FetchResponse(error_code=error, session_id=session.session_id, responses=[])


class SessionCache:
    """All of a broker's sessions, least recently used first."""

    def __init__(self, slots: int, random: Random, read_all_ms: int = 1_000) -> None:
        """A session reads even its idle partitions if it has not done so for `read_all_ms`."""
        self.read_all_ms = read_all_ms
        self.slots = slots
        self.random = random
        self._sessions: dict[int, FetchSession] = {}

    def __len__(self) -> int:
        return len(self._sessions)

    def begin(
        self, request: FetchRequest, version: int, now: int, principal: str = ANONYMOUS
    ) -> SessionlessFetch:
        """Combine a request with its session to find the partitions to fetch.

        Raises KafkaError with FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH or
        FETCH_SESSION_TOPIC_ID_ERROR; the client then starts again with a full fetch.
        """
        by_id = version >= TOPIC_ID_VERSION
        session = self._sessions.get(request.session_id)
        if session is not None and session.principal != principal:
            session = None
        if request.session_epoch in (INITIAL_EPOCH, FINAL_EPOCH):
            if session is not None:
                self._close(session.session_id)  # a full fetch ends the session it names
            wanted = wanted_of(request, by_id)
            if request.session_epoch == FINAL_EPOCH:
                return SessionlessFetch(wanted)
            is_follower = sender_of(request, version).replica_id >= 0
            return FullFetch(wanted, self, is_follower, by_id, principal)
        if session is None:
            raise KafkaError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        return self._continue(session, request, by_id, now)

    def _continue(
        self, session: FetchSession, request: FetchRequest, by_id: bool, now: int
    ) -> SessionlessFetch:
        if session.epoch != request.session_epoch:
            raise KafkaError(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
        if session.by_id != by_id:
            raise KafkaError(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
        if session.parked is not None or now - session.read_all_at >= self.read_all_ms * MS:
            session.activate_all()
            session.parked, session.read_all_at = None, now
        session.update(request)
        session.epoch = session.epoch + 1 if session.epoch < LARGEST_INT else INITIAL_EPOCH + 1
        session.last_used = now
        if not session.wanted:
            del self._sessions[session.session_id]
            return SessionlessFetch([])
        self._sessions[session.session_id] = self._sessions.pop(session.session_id)
        return IncrementalFetch(session)

    def _close(self, session_id: int) -> None:
        session = self._sessions.pop(session_id, None)
        if session is not None:
            session.activate_all()  # so that the partitions forget it
            session.is_closed = True

    def maybe_create(
        self, wanted: Collection[Wanted], now: int, privileged: bool, by_id: bool
    ) -> FetchSession | None:
        """A new session for these partitions, or None when the cache has no room for it."""
        if len(self._sessions) >= self.slots and not self._evict_for(privileged, len(wanted), now):
            return None
        session_id = NO_SESSION
        while session_id == NO_SESSION or session_id in self._sessions:
            session_id = self.random.randrange(1, LARGEST_INT)
        session = FetchSession(session_id, wanted, privileged=privileged, by_id=by_id)
        session.created = session.last_used = now
        self._sessions[session_id] = session
        return session

    def _evict_for(self, privileged: bool, size: int, now: int) -> bool:
        """Try to make room for a session of `size` partitions by evicting another.

        A session that has been unused for two minutes is evicted first. Otherwise, the candidates
        are the sessions older than two minutes and, for a follower, all consumer sessions. The one
        with the lowest `priority` is evicted if the new session has a higher one.
        """
        sessions = self._sessions.values()
        cutoff = now - MIN_EVICTION_MS * MS
        stale = [session for session in islice(sessions, 1) if session.last_used < cutoff]
        evictable = stale or [
            session
            for session in sessions
            if session.created < cutoff or (privileged and not session.privileged)
        ]
        if not evictable:
            return False
        victim = min(evictable, key=attrgetter("priority"))
        if not stale and (privileged, size, 0) < victim.priority:
            return False
        self._close(victim.session_id)
        return True


def wanted_of(request: FetchRequest, by_id: bool) -> list[Wanted]:
    """A request's partitions, in order. If one appears twice, the last entry wins."""
    wanted = [
        Wanted(topic.topic_id if by_id else topic.topic, partition)
        for topic in request.topics
        for partition in topic.partitions
    ]
    if len(wanted) > 1:
        wanted = list({(each.topic, each.index): each for each in wanted}.values())
    return wanted


def response(session_id: int, results: Results) -> FetchResponse:
    """Build the response in the given order. Adjacent partitions of a topic share its entry."""
    topics: list[FetchableTopicResponse] = []
    last: TopicKey | None = None
    for wanted, partition in results:
        key = wanted.topic
        if key != last:
            last = key
            name, topic_id = (key, ZERO_UUID) if isinstance(key, str) else ("", key)
            topics.append(FetchableTopicResponse(name, topic_id))
        topics[-1].partitions.append(partition)
    return FetchResponse(session_id=session_id, responses=topics)


def sender_of(request: FetchRequest, version: int) -> ReplicaState:
    """The replica that sent the fetch. A consumer's id is -1. KIP-903 moved the field."""
    if version >= 15 or request.replica_id < 0:
        return request.replica_state
    return ReplicaState(request.replica_id)
