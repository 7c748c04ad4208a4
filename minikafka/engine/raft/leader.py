"""The metadata quorum's leader, which writes the log and serves other nodes' fetches.

      append ─► the log ─► the disk: the leader's own copy          ┐
                  │                                                 ├─ a majority: committed
                  └──────► waiting fetches ─► followers' next Fetch  ┘

The leader sends records to the followers while it is still flushing them (Raft thesis, §10.2.1),
so a commit takes one flush instead of two.

Records from earlier epochs are never committed by counting alone (Raft §5.4.2). A leader therefore
begins with a record of its own, LeaderChange, and the high watermark is unknown until that one is
committed. See Kafka's LeaderState.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple

from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.raft.followers import Followers
from minikafka.engine.raft.reconfiguration import Reconfiguration, Reply
from minikafka.engine.raft.replicated_log import control_batch
from minikafka.engine.raft.snapshots import SnapshotId
from minikafka.engine.raft.voters import IN_CONFIG, Voter
from minikafka.node import MS, duration_us
from minikafka.record.builder import BatchBuilder
from minikafka.wire import messages
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import fetch
from minikafka.wire.messages.control_records import (
    ElectionVoter,
    KRaftVersionRecord,
    LeaderChangeMessage,
)
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.engine.raft.state import State
    from minikafka.wire.messages import describe_quorum, fetch_snapshot


class WaitingFetch(NamedTuple):
    """A Fetch that waits for records or for a higher high watermark."""

    requested: fetch.FetchPartition
    max_bytes: int
    deadline: int
    reply: Reply


class Leader:
    """The leader's state. It is recreated for each epoch that this node leads."""

    def __init__(self, raft: State, now: int) -> None:
        self.raft = raft
        self._role_changes = raft.role_changes
        self.epoch_start = raft.log.end_offset  # the offset of its first record
        self.followers = Followers(raft.me, now)
        self.changes = Reconfiguration(raft, self)
        self._waiting: list[WaitingFetch] = []

    @property
    def high_watermark(self) -> int:
        """-1 until a record of this epoch is committed, as other nodes may know a higher value."""
        return self.raft.high_watermark if self.raft.high_watermark > self.epoch_start else -1

    def begin(self, granting: list[int], now: int) -> None:
        """Write the first record, and the voters if the log does not have them yet.

        `granting` is empty if a lone voter continues its epoch without an election.
        """
        me, quorum = self.raft.me, self.raft.log.history.latest
        records: list[Message] = []
        if granting:
            records += [
                LeaderChangeMessage(
                    leader_id=me.node_id,
                    voters=[ElectionVoter(voter.node_id) for voter in quorum.voters],
                    granting_voters=[ElectionVoter(node_id) for node_id in granting],
                )
            ]
        else:
            self.epoch_start = -1
        is_known = quorum.offset != IN_CONFIG and me in quorum.voters
        if quorum.kraft_version > 0 and quorum.voters.includes(me) and not is_known:
            records += [KRaftVersionRecord(k_raft_version=quorum.kraft_version)]
            records += [quorum.voters.with_voter(me).record()]
        if records:
            self.write(control_batch(records, now), now)
        else:
            self.advance(now)

    def end(self, now: int) -> None:
        """Step down, and fail the waiting requests so that they go to the next leader."""
        waiting, self._waiting = self._waiting, []
        for waiter in waiting:
            waiter.reply(now, self.raft.fetch_response(ErrorCode.NOT_LEADER_OR_FOLLOWER))
        self.changes.finish(ErrorCode.NOT_LEADER_OR_FOLLOWER, now)

    def write(self, batch: BatchBuilder, now: int) -> int:
        """Append a batch; returns the offset of its first record."""
        offset = self.raft.log.append(batch.build(), self.raft.epoch, now)
        self.raft.flush(now)
        self.advance(now)
        self._complete_fetches(now)
        return offset

    def advance(self, now: int) -> None:
        """Commit the records that a majority of the voters has flushed."""
        raft = self.raft
        ends = self.followers.end_offsets(raft.voters, raft.flushed_end_offset)
        end_offset = raft.rules.committed_offset(raft.high_watermark, ends, self.epoch_start)
        if end_offset > raft.high_watermark:
            raft.commit(end_offset, now)
            self._complete_fetches(now)
            self.changes.on_committed(now)

    def announce(self, now: int) -> None:
        """Keep announcing this leader to voters that do not fetch. Resign without a majority."""
        raft = self.raft
        if raft.is_alone:
            return
        timeout_ms = raft.config.controller_quorum_fetch_timeout_ms
        interval_us = timeout_ms * MS // 2
        silences_ms = self.followers.silences_ms(raft.voters, now)
        left_us = duration_us(raft.rules.resigns_in_ms(silences_ms, timeout_ms))
        if not left_us:
            raft.resign(now)
            return
        for voter in raft.voters.others(raft.me.node_id):
            if now - self.followers.of(voter).fetched_at >= interval_us:
                data = messages.begin_quorum_epoch.PartitionData(
                    0, voter.directory_id, raft.me.node_id, raft.epoch
                )
                request = messages.begin_quorum_epoch.BeginQuorumEpochRequest(
                    voter_id=voter.node_id,
                    topics=[messages.begin_quorum_epoch.TopicData(METADATA_TOPIC, [data])],
                    leader_endpoints=raft.me.endpoints,
                )
                raft.ask(now, voter.node_id, request)
        raft.wait(min(interval_us, left_us), self.announce, now)

    # --- follower requests ------------------------------------------------------------------
    def on_fetch(
        self, request: fetch.FetchRequest, requested: fetch.FetchPartition, now: int, reply: Reply
    ) -> None:
        """Report where the two logs diverge, or send the next records, now or later."""
        raft, log = self.raft, self.raft.log
        divergence = log.check_position(requested.fetch_offset, requested.last_fetched_epoch)
        if isinstance(divergence, SnapshotId):
            reply(now, self._response(snapshot_id=fetch.SnapshotId(*divergence)))
            return
        if divergence is not None:
            reply(now, self._response(diverging_epoch=fetch.EpochEndOffset(*divergence)))
            return
        replica_id = max(request.replica_id, request.replica_state.replica_id)
        if replica_id >= 0:
            replica = Voter(replica_id, requested.replica_directory_id)
            self.followers.note_fetch(replica, requested.fetch_offset, log.end_offset, now)
            self.advance(now)
        max_bytes = min(request.max_bytes, raft.config.controller_quorum_fetch_max_bytes)
        waiting = WaitingFetch(requested, max_bytes, now + request.max_wait_ms * MS, reply)
        if not self._maybe_complete(waiting, now):
            self._waiting.append(waiting)
            raft.context.timers.at(waiting.deadline, self._complete_fetches)

    def _maybe_complete(self, waiting: WaitingFetch, now: int) -> bool:
        """Complete a Fetch on new records, a higher high watermark or a timeout."""
        raft, requested = self.raft, waiting.requested
        if raft.role_changes != self._role_changes:  # this Fetch has made the leader resign
            waiting.reply(now, raft.fetch_response(ErrorCode.NOT_LEADER_OR_FOLLOWER))
            return True
        records = raft.log.read(requested.fetch_offset, waiting.max_bytes)
        has_update = len(records) > 0 or self.high_watermark > requested.high_watermark
        if has_update or now >= waiting.deadline:
            waiting.reply(now, self._response(records=records))
            return True
        return False

    def _response(self, **fields: Any) -> fetch.FetchResponse:
        return self.raft.fetch_response(high_watermark=self.high_watermark, **fields)

    def _complete_fetches(self, now: int) -> None:
        waiting, self._waiting = self._waiting, []
        self._waiting += [waiter for waiter in waiting if not self._maybe_complete(waiter, now)]

    def on_fetch_snapshot(
        self,
        request: fetch_snapshot.FetchSnapshotRequest,
        requested: fetch_snapshot.PartitionSnapshot,
        piece: fetch_snapshot.PartitionPiece,
        now: int,
    ) -> None:
        """Put a snapshot chunk into the response."""
        snapshots = self.raft.log.snapshots
        snapshot = SnapshotId(requested.snapshot_id.end_offset, requested.snapshot_id.epoch)
        if snapshot not in snapshots.ids or snapshot.end_offset == 0:
            piece.error_code = ErrorCode.SNAPSHOT_NOT_FOUND
            return
        piece.size = snapshots.size_bytes(snapshot)
        if not 0 <= requested.position < piece.size:
            piece.error_code = ErrorCode.POSITION_OUT_OF_RANGE
            return
        limit = self.raft.config.controller_quorum_fetch_snapshot_max_bytes
        count = min(request.max_bytes, limit, piece.size - requested.position)
        piece.unaligned_records = snapshots.slice(snapshot, requested.position, count)
        self.followers.note_alive(Voter(request.replica_id, requested.replica_directory_id), now)

    def describe(self, now: int) -> describe_quorum.DescribeQuorumResponse:
        """Describe the progress of all voters and observers."""
        raft = self.raft
        voters, observers = self.followers.describe(raft.voters, raft.log.end_offset, now)
        data = messages.describe_quorum.PartitionResult(
            leader_id=raft.me.node_id,
            leader_epoch=raft.epoch,
            high_watermark=self.high_watermark,
            current_voters=voters,
            observers=observers,
        )
        nodes = [
            messages.describe_quorum.Node(
                voter.node_id,
                [messages.describe_quorum.Listener(*listener) for listener in voter.listeners],
            )
            for voter in raft.voters
        ]
        topic = messages.describe_quorum.TopicResult(METADATA_TOPIC, [data])
        return messages.describe_quorum.DescribeQuorumResponse(topics=[topic], nodes=nodes)
