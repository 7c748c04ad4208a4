"""Adds and removes voters while the quorum is running (KIP-853).

      admin              leader                      new voter 4, still an observer
      AddRaftVoter(4) ─►
                         ApiVersions ──────────────► can it take part?      ◄── kraft.version 0 to 1
                         has it caught up?
                         append KRaftVoters(1 2 3 4)                        a majority is now three
            ◄── done     ... is committed

Only one voter is added or removed at a time, and the next change waits until that is committed: see
voters.py. The Raft paper (§6) changes any number at once through a joint configuration, which needs
two majorities; Ongaro's thesis (§4.1) prefers simpler, single changes. A leader may remove itself.
It leads until that is committed, without counting itself, and then resigns.

With kraft.version 0, the voters are in every node's config, and cannot change. `upgrade` writes
them to the log, with the directory ids from their fetches. After that, they can change.

Differs: when kraft.version is raised, Kafka's voters report their directory ids to the leader;
here, the leader takes them from their fetches. It does not ask whether they support version 1,
because every release that can be a voter does.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from minikafka.engine.raft.replicated_log import control_batch
from minikafka.engine.raft.voters import Voter, VoterSet, listeners_of
from minikafka.node import MS
from minikafka.version import __version__
from minikafka.wire import messages
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from minikafka.wire.messages.control_records import KRaftVersionRecord
from minikafka.wire.schema import Message

if TYPE_CHECKING:
    from minikafka.engine.raft.leader import Leader
    from minikafka.engine.raft.state import State
    from minikafka.wire.messages.add_raft_voter import AddRaftVoterRequest
    from minikafka.wire.messages.remove_raft_voter import RemoveRaftVoterRequest
    from minikafka.wire.messages.update_raft_voter import UpdateRaftVoterRequest

KRAFT_VERSION = "kraft.version"

Reply = Callable[[int, Message], None]
"""Called with `now` and the response to a request."""


class Change(NamedTuple):
    """A pending change. `offset` is its record's offset, or -1 until the record is written."""

    request: Message
    reply: Reply
    offset: int


class Reconfiguration:
    """Handles voter changes. It is recreated for each epoch that this node leads."""

    def __init__(self, raft: State, leader: Leader) -> None:
        self.raft = raft
        self.leader = leader
        self._change: Change | None = None

    def upgrade(self, now: int) -> None:
        """Raise kraft.version from 0 to 1. Raises KafkaError if a voter has not fetched yet."""
        raft, voters = self.raft, [self.raft.me]
        for voter in raft.voters.others(raft.me.node_id):
            directory_id = self.leader.followers.directory_of(voter)
            if directory_id is None:
                why = f"controller {voter.node_id} has not fetched from this leader yet"
                raise KafkaError(ErrorCode.INVALID_UPDATE_VERSION, why)
            voters.append(voter._replace(directory_id=directory_id))
        records = [KRaftVersionRecord(k_raft_version=1), VoterSet(voters).record()]
        self.leader.write(control_batch(records, now), now)

    def handle(self, request: Message, now: int, reply: Reply) -> None:
        """Change the voters. Raises KafkaError if that is not possible now."""
        match request:
            case messages.add_raft_voter.AddRaftVoterRequest():
                self._add(request, now, reply)
            case messages.remove_raft_voter.RemoveRaftVoterRequest():
                self._remove(request, now, reply)
            case messages.update_raft_voter.UpdateRaftVoterRequest():
                self._update(request, now, reply)
            case _:
                raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"not a voter change: {request!r}")

    def _add(self, request: AddRaftVoterRequest, now: int, reply: Reply) -> None:
        """Promote an observer to voter."""
        raft = self.raft
        self._check_is_possible()
        listeners = listeners_of(request.listeners)
        if not listeners:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "a voter needs a listener")
        if request.voter_id in raft.voters.by_id:
            raise KafkaError(ErrorCode.DUPLICATE_VOTER, f"{request.voter_id} is already a voter")
        raft.addresses[request.voter_id] = listeners[0].host, listeners[0].port
        change = self._change = Change(request, reply, -1)

        def on_versions(now: int, response: ApiVersionsResponse | KafkaError) -> None:
            if self._change is not change:
                return  # this node has resigned in the meantime
            if isinstance(response, KafkaError) or response.error_code:
                self.finish(ErrorCode.REQUEST_TIMED_OUT, now)
                return
            features = response.supported_features
            levels = [(e.min_version, e.max_version) for e in features if e.name == KRAFT_VERSION]
            voter = Voter(
                request.voter_id, request.voter_directory_id, listeners, *levels or [(0, 0)]
            )
            level = raft.log.history.latest.kraft_version
            progress = self.leader.followers.of(voter)
            timeout_us = raft.config.controller_quorum_fetch_timeout_ms * MS
            if not voter.kraft_versions[0] <= level <= voter.kraft_versions[1]:
                self.finish(ErrorCode.INVALID_REQUEST, now)
            elif progress.caught_up_at < now - timeout_us:
                self.finish(ErrorCode.REQUEST_TIMED_OUT, now)  # it would delay commits
            else:
                self._write(raft.voters.with_voter(voter), now)

        probe = ApiVersionsRequest("minikafka", __version__)  # Kafka requires a software name
        raft.send(now, request.voter_id, probe, on_versions)

    def _remove(self, request: RemoveRaftVoterRequest, now: int, reply: Reply) -> None:
        """Demote a voter to observer."""
        self._check_is_possible()
        voters = self.raft.voters
        if not voters.includes(Voter(request.voter_id, request.voter_directory_id)):
            raise KafkaError(ErrorCode.VOTER_NOT_FOUND, f"{request.voter_id} is not in {voters}")
        if len(voters) == 1:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "the last voter cannot be removed")
        self._change = Change(request, reply, -1)
        self._write(voters.without(request.voter_id), now)

    def _update(self, request: UpdateRaftVoterRequest, now: int, reply: Reply) -> None:
        """Store a voter's new address."""
        raft = self.raft
        if request.current_leader_epoch != raft.epoch:
            raise KafkaError(ErrorCode.FENCED_LEADER_EPOCH)
        if raft.log.history.latest.kraft_version == 0:  # the addresses come from the config
            reply(
                now,
                request.RESPONSE(
                    current_leader=messages.update_raft_voter.CurrentLeader(
                        raft.leader_id, raft.epoch
                    )
                ),
            )
            return
        self._check_is_possible()
        levels = request.k_raft_version_feature
        voter = Voter(
            request.voter_id,
            request.voter_directory_id,
            listeners_of(request.listeners),
            (levels.min_supported_version, levels.max_supported_version),
        )
        if not raft.voters.includes(voter):
            raise KafkaError(ErrorCode.VOTER_NOT_FOUND, f"{voter.node_id} is not in {raft.voters}")
        self._change = Change(request, reply, -1)
        self._write(raft.voters.with_voter(voter), now)

    def _check_is_possible(self) -> None:
        """Raises KafkaError unless the last change and a record of this epoch are committed."""
        latest = self.raft.log.history.latest
        if latest.kraft_version == 0:
            raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, "voters are fixed at kraft.version 0")
        if self._change is not None or latest.offset >= self.leader.high_watermark:
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT, "another change is not committed yet")

    def _write(self, voters: VoterSet, now: int) -> None:
        change, was_alone = self._change, self.raft.is_alone
        assert change is not None
        self.raft.save()  # a lone voter has never saved its election state
        offset = self.leader.write(control_batch([voters.record()], now), now)
        if self._change is change:
            self._change = change._replace(offset=offset)
            if not getattr(change.request, "ack_when_committed", True):
                self.finish(ErrorCode.NONE, now)
        if was_alone:
            self.leader.announce(now)
        self.on_committed(now)

    def finish(self, error: ErrorCode, now: int) -> None:
        """Respond to the pending change request, if any."""
        change, self._change = self._change, None
        if change is not None:
            change.reply(now, change.request.RESPONSE(error_code=error))

    def on_committed(self, now: int) -> None:
        """Finish a change that the new high watermark has committed."""
        raft, change = self.raft, self._change
        if change is not None and 0 <= change.offset < raft.high_watermark:
            self.finish(ErrorCode.NONE, now)
        is_committed = raft.log.history.latest.offset < raft.high_watermark
        if is_committed and not raft.voters.includes(raft.me):
            raft.resign(now)
