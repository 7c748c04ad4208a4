"""What a quorum member has in every role: its log, its vote, one timer, and its connections.

The leader and the follower work with this state. They report what they notice, such as a silent
leader, and `Raft` changes the role.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Enum
from random import Random
from typing import TYPE_CHECKING, Any, Protocol

from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.peers import Answered, Peers
from minikafka.engine.raft.config import QuorumConfig
from minikafka.engine.raft.delivery import Delivery, Listener
from minikafka.engine.raft.quorum_state import NOBODY, Election, write_election
from minikafka.engine.raft.replicated_log import (
    DIRECTORY,
    TOPIC_ID,
    ReplicatedLog,
)
from minikafka.engine.raft.voters import Voter, VoterSet
from minikafka.engine.timers import Timer, Timers
from minikafka.node import duration_us
from minikafka.ruleset import RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import fetch
from minikafka.wire.messages.common import LeaderEndpoint, LeaderIdAndEpoch, NodeEndpoint
from minikafka.wire.schema import Message, RequestFor

if TYPE_CHECKING:
    from minikafka.wire.messages import begin_quorum_epoch, end_quorum_epoch, fetch_snapshot, vote

    QuorumResponse = (
        vote.VoteResponse
        | begin_quorum_epoch.BeginQuorumEpochResponse
        | end_quorum_epoch.EndQuorumEpochResponse
        | fetch.FetchResponse
        | fetch_snapshot.FetchSnapshotResponse
    )

    class QuorumRequest(RequestFor[QuorumResponse], Protocol):
        cluster_id: str | None


class Role(Enum):
    """A node's role in the quorum, with Kafka's names."""

    UNATTACHED = "Unattached"  # a voter with no known leader
    FOLLOWER = "Follower"
    PROSPECTIVE = "Prospective"  # asks for pre-votes
    CANDIDATE = "Candidate"  # asks for votes
    LEADER = "Leader"
    RESIGNED = "Resigned"  # has stepped down, and waits for a successor
    OBSERVER = "Observer"  # a non-voter that discovers the leader and fetches from it


ELECTIONS = "quorum"
"""The lane for all requests except fetches."""

DISK_POLL_US = 1000
"""How often a node checks whether a flush has finished."""

type Then[T] = Callable[[int, int, T | KafkaError], object]
"""Called with `now`, the other node's id, and the partition in its response or a KafkaError."""


class Context(Listener, Protocol):
    """The quorum's interface to its node, which also receives the committed records."""

    timers: Timers
    random: Random
    rules: RuleSet
    peers: Peers
    cluster_id: str
    bootstrap_ids: Sequence[int]
    """Additional nodes to query for the leader (`controller.quorum.bootstrap.servers`)."""

    def emit(self, kind: str, **fields: Any) -> None: ...


class State(ABC):
    """The part of `Raft` that does not depend on its role.

    `me.listeners` is where others reach this node. `addresses` holds the addresses of other nodes
    that it has learned from messages.
    """

    def __init__(
        self, me: Voter, log: ReplicatedLog, config: QuorumConfig, context: Context
    ) -> None:
        self.me = me
        self.log = log
        self.config = config
        self.context = context
        self.rules = context.rules
        self.has_fast_failover = False  # `fast.failover.enable`
        self.role = Role.UNATTACHED
        self.election = Election()
        self._catch_up_offset = -1  # the first high watermark that a leader has reported
        self.high_watermark = 0  # invariant: never decreases, and is <= log_end_offset
        self.addresses: dict[int, tuple[str, int]] = {}
        self.delivery = Delivery(log, context, context.timers, self._notify_leader)
        self._notified_leader = (NOBODY, -1)
        self._saved: Election | None = None  # the contents of `quorum-state`
        self.role_changes = 0  # responses to requests from an earlier role are ignored
        self._timer: Timer | None = None  # the timeout of the current role
        self._is_polling_disk = self._is_writing_snapshot = False
        self._move_timeout: Callable[[int], int] | None = None
        self.add_report: Callable[..., None] | None = None
        """Records the timeouts of an election, because no event shows a cancelled one."""

    def __repr__(self) -> str:
        return f"Raft({self.me.node_id}, {self.role.value}, epoch {self.epoch})"

    # --- properties ---------------------------------------------------------------------
    @property
    def epoch(self) -> int:
        return self.election.epoch

    @property
    def leader_id(self) -> int:
        """The node that leads this epoch; -1 if none is known."""
        return NOBODY if self.role is Role.RESIGNED else self.election.leader_id

    @property
    def leads(self) -> bool:
        """Whether this node leads, and its listener has been notified."""
        return self._notified_leader == (self.me.node_id, self.epoch)

    @property
    def log_end_offset(self) -> int:
        return self.log.end_offset

    @property
    def flushed_end_offset(self) -> int:
        """The end of this voter's flushed log. Only flushed records count towards a majority."""
        return self.log.flushed_end_offset

    @property
    def voters(self) -> VoterSet:
        return self.log.history.latest.voters

    @property
    def kraft_version(self) -> int:
        """0 while the voters are in the configs, 1 when they are in the log."""
        return self.log.history.latest.kraft_version

    @property
    def is_voter(self) -> bool:
        return self.log.history.may_vote(self.me, self.high_watermark)

    @property
    def is_alone(self) -> bool:
        """Whether this node is the only voter."""
        return len(self.voters) == 1 and self.voters.includes(self.me)

    # --- role changes, which `Raft` carries out ---
    @abstractmethod
    def learn(self, epoch: int, leader_id: int, now: int) -> bool: ...

    @abstractmethod
    def resign(self, now: int) -> None: ...

    @abstractmethod
    def miss_leader(self, now: int) -> None: ...

    @abstractmethod
    def on_leader_heard(self, now: int) -> None: ...

    @abstractmethod
    def on_flush_polled(self, now: int) -> None: ...

    @abstractmethod
    def _notify_leader(self, now: int) -> None: ...

    # --- the election state and its timer ---
    def save(self) -> None:
        """Save the election state, which must survive a crash if there are other voters."""
        if self.election != self._saved:
            write_election(self.log.files, DIRECTORY, self.election, self.log.history.latest)
            self._saved = self.election

    def wait(self, delay_us: int, call: Callable[[int], None], now: int) -> None:
        """Set the role's timer. A role change or another `wait` cancels it."""
        if self._timer is not None:
            self.context.timers.cancel(self._timer)
        at = now + delay_us
        if self._move_timeout is not None and self.role is not Role.LEADER:
            at = self._move_timeout(at)
        self._timer = self.context.timers.at(at, call)
        if self.add_report and self.role not in (Role.FOLLOWER, Role.LEADER):
            self.add_report("election_timer", in_us=at - now)

    def move_timeouts(self, move: Callable[[int], int], now: int) -> None:
        """From now on, end each election timeout at `move(time)` instead of at `time`.

        For experiments: voters that always stand for election together split the vote.

        One voter may get its pre-votes before another, so each waits again before it stands.
        """
        self._move_timeout = move
        if self._timer is not None and self._timer.call is not None:
            self.wait(self._timer.time - now, self._timer.call, now)

    def postpone_timeout(self, until: int) -> None:
        """Make the current election timeout end no earlier than `until`."""
        timer = self._timer
        if timer is not None and timer.call is not None and timer.time < until:
            self._timer = self.context.timers.at(until, timer.call)
            self.context.timers.cancel(timer)

    def max_silence_us(self, is_gone: bool = False) -> int:
        """How long a voter may be silent before it counts as dead."""
        timeout_ms = self.config.controller_quorum_fetch_timeout_ms
        is_gone = is_gone and self.has_fast_failover
        return duration_us(self.rules.max_silence_ms(timeout_ms, is_gone))

    # --- the log ---
    @property
    def is_caught_up(self) -> bool:
        """Whether the listener has all records that were committed when this node started.

        Only a leader knows which those are. The node's own snapshot may be much older.
        """
        return self.leads or 0 < self._catch_up_offset <= self.delivery.offset

    def learn_high_watermark(self, offset: int, now: int) -> None:
        """Handle the leader's high watermark, which may be beyond the end of this log."""
        if self._catch_up_offset <= 0:
            self._catch_up_offset = offset
            if self.is_caught_up:  # no records follow the snapshot
                self.context.on_committed((), self.delivery.offset, now)
        self.commit(min(offset, self.log.end_offset), now)

    def commit(self, end_offset: int, now: int) -> None:
        """Mark all records below `end_offset` as committed."""
        if end_offset > self.high_watermark:
            self.high_watermark = end_offset
            self.delivery.deliver(end_offset, now, at_once=self.is_alone)

    def flush(self, now: int) -> bool:
        """Flush the log. Returns whether all of it is on disk.

        Only a lone voter blocks. Other nodes continue from a timer when the flush has finished.
        """
        is_flushed = self.log.flush(now, waits=self.is_alone)
        if not is_flushed and not self._is_polling_disk:
            self._is_polling_disk = True
            self.context.timers.at(now + DISK_POLL_US, self._poll_disk)
        return is_flushed

    def _poll_disk(self, now: int) -> None:
        self._is_polling_disk = False
        self.flush(now)
        self.on_flush_polled(now)

    def work(self, steps: Iterator[None], then: Callable[[int], None], now: int) -> None:
        """Run slow work one step per turn, and then call `then`."""
        for _ in steps:
            self.context.timers.at(now + DISK_POLL_US, lambda now: self.work(steps, then, now))
            return
        then(now)

    @property
    def is_snapshot_due(self) -> bool:
        """Whether the log has grown enough since the last snapshot, which began a new segment."""
        limit_bytes = self.config.metadata_log_max_record_bytes_between_snapshots
        return not self._is_writing_snapshot and self.log.log.active.size_bytes >= limit_bytes

    def take_snapshot(self, records: Iterable[Message], now: int) -> bool:
        """Start writing the listener's current state as a snapshot. Returns whether it started.

        `records` must build that state from an empty image. They are read over several turns, so
        their source must not change until then. Afterwards, the log is pruned.
        """
        latest, end_offset = self.log.snapshots.latest, self.delivery.offset
        is_new = end_offset > (latest.end_offset if latest else 0)
        # `is_loading` is a second guard: a listener that loads is behind the latest snapshot.
        if self._is_writing_snapshot or self.delivery.is_loading or not is_new:
            return False
        self._is_writing_snapshot = True

        def prune(now: int) -> None:
            self._is_writing_snapshot = False
            self.log.prune(now)

        self.work(self.log.write_snapshot(end_offset, records, now), prune, now)
        return True

    # --- send requests ----------------------------------------------------------------------------
    def ask(
        self,
        now: int,
        node_id: int,
        request: QuorumRequest,
        then: Then[Any] = lambda now, node_id, response: None,
        lane: str = ELECTIONS,
    ) -> None:
        """Send a request about the metadata partition.

        A response that arrives after a role change is ignored. If a response names a newer leader,
        this node follows that leader and ignores the rest of the response.
        """
        role_changes = self.role_changes

        def on_response(now: int, response: QuorumResponse | KafkaError) -> None:
            if self.role_changes != role_changes:
                return
            if isinstance(response, KafkaError):
                then(now, node_id, response)
                return
            for endpoint in response.node_endpoints:
                self.addresses[endpoint.node_id] = endpoint.host, endpoint.port
            topics = (
                response.responses if isinstance(response, fetch.FetchResponse) else response.topics
            )
            if response.error_code or not topics:
                then(now, node_id, KafkaError(response.error_code))
                return
            result = topics[0].partitions[0]
            leader: Any = getattr(result, "current_leader", result)
            if not self.learn(leader.leader_epoch, leader.leader_id, now):
                then(now, node_id, result)

        request.cluster_id = self.context.cluster_id
        self.send(now, node_id, request, on_response, lane)

    def send[R: Message](
        self,
        now: int,
        node_id: int,
        request: RequestFor[R],
        then: Answered[R],
        lane: str = ELECTIONS,
    ) -> None:
        timeout_ms = self.config.controller_quorum_request_timeout_ms
        self.context.peers.send(now, node_id, request, then, lane, timeout_ms)

    def address_of(self, node_id: int) -> tuple[str, int] | None:
        """A member's address from the log, or else from messages. None if it is unknown."""
        voter = self.me if node_id == self.me.node_id else self.voters.by_id.get(node_id)
        if voter is not None and voter.listeners:
            return voter.listeners[0].host, voter.listeners[0].port
        return self.addresses.get(node_id)

    def fetch_response(
        self, error: int = ErrorCode.NONE, high_watermark: int = -1, **fields: Any
    ) -> fetch.FetchResponse:
        data = fetch.PartitionData(
            error_code=error,
            high_watermark=high_watermark,
            log_start_offset=self.log.start_offset,
            current_leader=LeaderIdAndEpoch(self.leader_id, self.epoch),
            **{"records": b"", **fields},
        )
        topic = fetch.FetchableTopicResponse(METADATA_TOPIC, TOPIC_ID, [data])
        endpoints = [
            NodeEndpoint(endpoint.node_id, endpoint.host, endpoint.port)
            for endpoint in self._endpoints()
        ]
        return fetch.FetchResponse(responses=[topic], node_endpoints=endpoints)

    def _endpoints(self) -> list[LeaderEndpoint]:
        """The leader's address, if it is known."""
        address = self.address_of(self.leader_id)
        return [LeaderEndpoint(self.leader_id, *address)] if address else []
