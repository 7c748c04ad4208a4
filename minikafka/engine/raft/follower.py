"""A non-leader member, which discovers the leader and fetches the log from it.

      Fetch(offset 12, epoch 3) ─► the leader    ◄── records: write, flush, then Fetch(14, epoch 3)
                                                 ◄── your epoch 3 ends at 9: truncate, Fetch(9, 3)
                                                 ◄── a snapshot: FetchSnapshot, in chunks
                                ─► another node  ◄── node 2 leads epoch 4: follow it

A Fetch confirms that all records before its offset are on this node's disk, so the next one is sent
only after the last records have been flushed. See Kafka's FollowerState and UnattachedState.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.raft.quorum_state import NOBODY
from minikafka.engine.raft.replicated_log import TOPIC_ID
from minikafka.engine.raft.snapshots import SnapshotId, SnapshotWriter
from minikafka.node import MS
from minikafka.wire import messages
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import fetch
from minikafka.wire.messages.common import KRaftVersionFeature
from minikafka.wire.schema import Message
from minikafka.wire.types import Records, joined

if TYPE_CHECKING:
    from minikafka.engine.raft.state import State
    from minikafka.wire.messages import fetch_snapshot

FETCHES = "quorum-fetch"
"""Fetches have their own lane, so that a Vote is never queued behind a waiting Fetch."""

MAX_WAIT_MS = 500
DOUBLINGS = 3
"""A node that finds no leader retries after 20, 40 and 80 ms, and then every 160 ms. That is
enough, because a new leader announces itself to the voters."""

CANDIDATE_SPACING_MS = 50
"""When the leader's process has ended, its followers ask for votes in turn, this far apart."""


class Follower:
    """A member's fetch state. It is recreated whenever the leader or the epoch changes."""

    def __init__(self, raft: State) -> None:
        self.raft = raft
        self._role_changes = raft.role_changes
        # Until this time (µs), the leader is presumed alive and pre-votes are rejected.
        self.trusts_until = 0
        self._doubts_leader = False  # it does not serve fetches: others may know a newer one
        self._has_given_up = False
        self._is_fetching = False
        self._failures = 0  # consecutive failures
        self._download: SnapshotWriter | None = None
        self._update_at = 0  # the earliest time for the next request to update or add this voter

    @property
    def _is_current(self) -> bool:
        return self._role_changes == self.raft.role_changes

    def fetch_next(self, now: int) -> None:
        """Send the next request, if none is in flight and all records are flushed."""
        raft = self.raft
        if self._is_fetching or not raft.flush(now):
            return
        node_id = raft.leader_id
        if node_id == NOBODY or self._doubts_leader:
            known = {voter.node_id for voter in raft.voters} | set(raft.context.bootstrap_ids)
            others = sorted(known - {raft.me.node_id})
            if not others:
                return
            node_id = raft.context.random.choice(others)
        self._is_fetching = True
        if self._download is not None and node_id == raft.leader_id:
            raft.ask(now, node_id, self._snapshot_request(self._download), self._on_piece, FETCHES)
        else:
            raft.ask(now, node_id, self._fetch_request(), self._on_fetched, FETCHES)

    def _fetch_request(self) -> fetch.FetchRequest:
        raft = self.raft
        data = fetch.FetchPartition(
            current_leader_epoch=raft.epoch,
            fetch_offset=raft.log.end_offset,
            last_fetched_epoch=raft.log.last_epoch,
            replica_directory_id=raft.me.directory_id,
            high_watermark=raft.high_watermark or -1,
        )
        return fetch.FetchRequest(
            replica_state=fetch.ReplicaState(raft.me.node_id, -1),
            max_wait_ms=MAX_WAIT_MS,
            max_bytes=raft.config.controller_quorum_fetch_max_bytes,
            topics=[fetch.FetchTopic(topic_id=TOPIC_ID, partitions=[data])],
        )

    def _snapshot_request(self, download: SnapshotWriter) -> fetch_snapshot.FetchSnapshotRequest:
        raft = self.raft
        data = messages.fetch_snapshot.PartitionSnapshot(
            current_leader_epoch=raft.epoch,
            snapshot_id=fetch.SnapshotId(*download.snapshot),
            position=download.size_bytes,
            replica_directory_id=raft.me.directory_id,
        )
        return messages.fetch_snapshot.FetchSnapshotRequest(
            replica_id=raft.me.node_id,
            max_bytes=raft.config.controller_quorum_fetch_snapshot_max_bytes,
            topics=[messages.fetch_snapshot.TopicSnapshot(METADATA_TOPIC, [data])],
        )

    def _fetch_later(self, now: int) -> None:
        """Retry with exponential backoff."""

        def retry(now: int) -> None:
            if self._is_current:
                self._is_fetching = False
                self.fetch_next(now)

        backoff_us = self.raft.config.controller_quorum_retry_backoff_ms * MS << self._failures
        self._failures = min(self._failures + 1, DOUBLINGS)
        self.raft.context.timers.at(now + backoff_us, retry)

    def _on_fetched(
        self, now: int, node_id: int, response: fetch.PartitionData | KafkaError
    ) -> None:
        """Handle a Fetch response. A node other than the leader can only name the leader."""
        raft, log = self.raft, self.raft.log
        if isinstance(response, KafkaError):
            # After a first disconnect, a retry shows whether the process is gone.
            self._doubts_leader = response.code != ErrorCode.NETWORK_EXCEPTION or self._failures > 0
            if node_id == raft.leader_id and raft.is_voter:
                self._maybe_give_up(response, now)
        else:
            self._doubts_leader = node_id == raft.leader_id and response.error_code != 0
        if isinstance(response, KafkaError) or response.error_code or node_id != raft.leader_id:
            self._fetch_later(now)
            return
        diverging, snapshot = response.diverging_epoch, response.snapshot_id
        if diverging.epoch >= 0:
            before = log.end_offset
            log.truncate_after(diverging.epoch, diverging.end_offset, raft.high_watermark, now)
            raft.context.emit("quorum_truncated", before=before, offset=log.end_offset)
        elif snapshot.epoch >= 0 and snapshot.end_offset >= 0:
            self._download = log.snapshots.create(SnapshotId(snapshot.end_offset, snapshot.epoch))
        else:
            try:
                log.append_fetched(_bytes_of(response.records), raft.epoch, now)
            except KafkaError as error:
                raft.context.emit("quorum_records_refused", reason=str(error))
                self._fetch_later(now)
                return
            raft.learn_high_watermark(response.high_watermark, now)
        self._on_leader_response(now)

    def _maybe_give_up(self, error: KafkaError, now: int) -> None:
        """Start an election early if the leader's address refuses connections.

        Its process is gone, and the rule may shorten the wait for it. All followers notice this at
        the same time, and would split the vote if they stood for election together, so they take
        turns in id order.
        """
        if error.code != ErrorCode.BROKER_NOT_AVAILABLE or self._has_given_up:
            return
        raft = self.raft
        shortened_us = raft.max_silence_us() - raft.max_silence_us(is_gone=True)
        if shortened_us > 0:
            self._has_given_up = True
            self.trusts_until = max(now, self.trusts_until - shortened_us)
            others = raft.voters.others(raft.leader_id)
            rank = sum(voter.node_id < raft.me.node_id for voter in others)
            delay_us = self.trusts_until - now + rank * CANDIDATE_SPACING_MS * MS
            raft.wait(delay_us, raft.miss_leader, now)

    def _on_piece(
        self, now: int, node_id: int, response: fetch_snapshot.PartitionPiece | KafkaError
    ) -> None:
        """Store a snapshot chunk. After the last one, the log continues from the snapshot."""
        raft, download = self.raft, self._download
        self._doubts_leader = isinstance(response, KafkaError)
        if isinstance(response, KafkaError):
            self._fetch_later(now)
            return
        if download is None or response.error_code or response.position != download.size_bytes:
            self._download = None  # the leader may have a newer snapshot, so start over
            self._fetch_later(now)
            return
        download.append(_bytes_of(response.unaligned_records))
        if download.size_bytes < response.size:
            self._on_leader_response(now)
            return

        def install(now: int) -> None:
            if self._is_current:
                download.publish()
                raft.log.install(download.snapshot, now)
                self._download = None
                raft.commit(download.snapshot.end_offset, now)
                self._on_leader_response(now)

        raft.work(download.flush(), install, now)

    def _on_leader_response(self, now: int) -> None:
        """Restart the fetch timeout, and send the next request."""
        self._is_fetching, self._failures = False, 0
        self.trusts_until = now + self.raft.max_silence_us()
        self.raft.on_leader_heard(now)
        if self._is_current:
            self._maybe_update_address(now)
            self._maybe_join(now)
            self.fetch_next(now)

    def _maybe_update_address(self, now: int) -> None:
        """If this voter has a new address, ask the leader to write it to the log."""
        raft, me = self.raft, self.raft.me
        latest = raft.log.history.latest
        is_known = me in latest.voters or not latest.voters.includes(me)
        if latest.kraft_version == 0 or is_known or now < self._update_at:
            return
        self._update_at = now + raft.config.controller_quorum_fetch_timeout_ms * MS
        request = messages.update_raft_voter.UpdateRaftVoterRequest(
            cluster_id=raft.context.cluster_id,
            current_leader_epoch=raft.epoch,
            voter_id=me.node_id,
            voter_directory_id=me.directory_id,
            listeners=me.endpoints,
            k_raft_version_feature=KRaftVersionFeature(*me.kraft_versions),
        )
        raft.send(now, raft.leader_id, request, lambda now, response: None)

    def _maybe_join(self, now: int) -> None:
        """Ask the leader to add this controller to the voters, if auto-join is enabled.

        A voter that returns with an empty disk is a new voter, so the old one is removed first.
        """
        raft, me, latest = self.raft, self.raft.me, self.raft.log.history.latest
        may_join = raft.config.controller_quorum_auto_join_enable and bool(me.listeners)
        if not may_join or latest.kraft_version == 0 or latest.voters.includes(me):
            return
        if now < self._update_at:
            return
        self._update_at = now + raft.config.controller_quorum_fetch_timeout_ms * MS
        old = latest.voters.by_id.get(me.node_id)
        request: Message
        if old is not None:
            request = messages.remove_raft_voter.RemoveRaftVoterRequest(
                raft.context.cluster_id, old.node_id, old.directory_id
            )
        else:
            request = messages.add_raft_voter.AddRaftVoterRequest(
                cluster_id=raft.context.cluster_id,
                timeout_ms=raft.config.controller_quorum_request_timeout_ms,
                voter_id=me.node_id,
                voter_directory_id=me.directory_id,
                listeners=[
                    messages.add_raft_voter.Listener(*listener) for listener in me.listeners
                ],
                ack_when_committed=False,  # the commit may depend on this node's next fetch
            )
        raft.send(now, raft.leader_id, request, lambda now, response: None)


def _bytes_of(records: Records) -> bytes:
    return joined([records or b""])
