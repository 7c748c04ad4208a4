"""One quorum member, node 1, for tests that play all other nodes by hand.

A log is written as text: "a1 b1 c2" has the records a and b from epoch 1, and c from epoch 2.
Each is a batch of its own. Nothing happens until the test sends a message or lets time pass.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from random import Random
from typing import Any, NamedTuple

from minikafka.engine.disk.files import METADATA_TOPIC
from minikafka.engine.peers import Answered
from minikafka.engine.raft.config import QuorumConfig
from minikafka.engine.raft.raft import Raft, Role
from minikafka.engine.raft.replicated_log import TOPIC_ID, ReplicatedLog, control_batch, values_of
from minikafka.engine.raft.voters import IN_CONFIG, Quorum, VoterSet
from minikafka.engine.timers import Timers
from minikafka.node import MS
from minikafka.record.builder import BatchBuilder
from minikafka.record.records import Record
from minikafka.ruleset import OUR_RULES
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.messages import begin_quorum_epoch, fetch, fetch_snapshot, vote
from minikafka.wire.messages.metadata_records import FeatureLevelRecord
from tests.engine.raft.raft_world import START, names_of, voter

FLUSH_MS = 10
"""How long a slow disk needs for a flush."""

CONFIG = QuorumConfig()


def records(names: Iterable[str]) -> list[FeatureLevelRecord]:
    return [FeatureLevelRecord(name, 1) for name in names]


def batches(log: str, first_offset: int = 0) -> bytes:
    data = b""
    for offset, name in enumerate(log.split(), first_offset):
        batch = BatchBuilder()
        batch.append(START // MS, None, *values_of(records([name])))
        data += batch.build(offset, int(name[-1]))
    return data


def voters_batch(node_ids: Sequence[int], offset: int, epoch: int) -> bytes:
    return control_batch([VoterSet(map(voter, node_ids)).record()], START).build(offset, epoch)


def partition_of(message: Any) -> Any:
    topics = message.responses if hasattr(message, "responses") else message.topics
    return topics[0].partitions[0]


class Sent(NamedTuple):
    """A request of the node that has no response yet."""

    to: int
    body: Any
    then: Answered


class Node:
    """A `Raft` with its disk, its clock, its unanswered requests and its listener."""

    cluster_id = "c"
    bootstrap_ids = ()
    rules = OUR_RULES

    def __init__(
        self, log: str = "", voters: Sequence[int] = (1, 2, 3), kraft_version: int = 1
    ) -> None:
        self.now = START
        self.files = MemoryFiles()
        self.random = Random(7)
        self.peers = self
        self.first = Quorum(IN_CONFIG, kraft_version, VoterSet(map(voter, voters)))
        if log:
            ReplicatedLog(self.files, self.first, START).append_fetched(batches(log), 9, START)
        self.start()

    # --- the machine ---
    def start(self) -> None:
        """Start a new process. It finds all that the last one wrote, flushed or not."""
        self.timers = Timers()
        self.sent: list[Sent] = []
        self.applied: list[str] = []
        self.applied_end = 0
        self.leaders: list[tuple[int, int, int]] = []  # leader, epoch, and `applied_end` then
        self.raft = Raft(voter(1), ReplicatedLog(self.files, self.first, self.now), CONFIG, self)
        self.raft.start(self.now)

    def lose_power(self) -> None:
        """Lose all that is not flushed, and start again."""
        self.files.crash()
        self.start()

    def slow_down_disk(self) -> None:
        self.files.slow_down(FLUSH_MS, lambda: self.now)

    def wait(self, ms: float) -> None:
        end = self.now + int(ms * MS)
        while (due := self.timers.fire(self.now)) <= end:
            self.now = due
        self.now = end

    def time_out(self) -> None:
        """Wait for the next timer."""
        self.now = self.timers.fire(self.now)
        self.timers.fire(self.now)

    @property
    def log(self) -> str:
        """The metadata records in the log, committed or not."""
        log, names = self.raft.log, []
        offset = log.start_offset
        while offset < log.end_offset:
            found, offset = log.read_committed(offset, log.end_offset)
            names += names_of(found)
        return " ".join(names)

    @property
    def voters(self) -> list[int]:
        return [each.node_id for each in self.raft.voters]

    def append(self, *names: str) -> int:
        return self.raft.append(records(names), self.now)

    def take_snapshot(self) -> bool:
        return self.raft.take_snapshot(records(self.applied), self.now)

    # --- requests to the node ---
    def handle(self, request: Any) -> list[Any]:
        """Returns a list that gets the response, now or later."""
        responses: list[Any] = []
        self.raft.handle(request, self.now, lambda now, response: responses.append(response))
        return responses

    def grants(
        self,
        candidate: int,
        epoch: int,
        last_epoch: int = 0,
        end_offset: int = 0,
        disk: int = 1,
        **fields: Any,
    ) -> bool:
        """Ask for the node's vote."""
        data = vote.PartitionData(
            replica_epoch=epoch,
            replica_id=candidate,
            replica_directory_id=voter(candidate, disk).directory_id,
            last_offset_epoch=last_epoch,
            last_offset=end_offset,
            **fields,
        )
        (response,) = self.handle(
            vote.VoteRequest("c", 1, [vote.TopicData(METADATA_TOPIC, [data])])
        )
        return partition_of(response).vote_granted

    def announce(self, leader: int, epoch: int) -> Any:
        data = begin_quorum_epoch.PartitionData(leader_id=leader, leader_epoch=epoch)
        topics = [begin_quorum_epoch.TopicData(METADATA_TOPIC, [data])]
        (response,) = self.handle(begin_quorum_epoch.BeginQuorumEpochRequest("c", 1, topics))
        return partition_of(response)

    def fetch_request(
        self, replica: int, offset: int, last_epoch: int, epoch: int | None = None, disk: int = 1
    ) -> fetch.FetchRequest:
        data = fetch.FetchPartition(
            current_leader_epoch=self.raft.epoch if epoch is None else epoch,
            fetch_offset=offset,
            last_fetched_epoch=last_epoch,
            replica_directory_id=voter(replica, disk).directory_id,
        )
        topics = [fetch.FetchTopic(topic_id=TOPIC_ID, partitions=[data])]
        return fetch.FetchRequest(replica_state=fetch.ReplicaState(replica, -1), topics=topics)

    def fetch(self, replica: int, offset: int, last_epoch: int, **more: int) -> Any:
        (response,) = self.handle(self.fetch_request(replica, offset, last_epoch, **more))
        return partition_of(response)

    def catch_up(self, *replicas: int, **more: int) -> None:
        """These replicas report that they have the leader's whole log."""
        for replica in replicas:
            self.fetch(replica, self.raft.log_end_offset, self.raft.epoch, **more)

    # --- the node's own requests ---
    def pending(self, name: str) -> list[Any]:
        """The partition in each unanswered request of this kind."""
        return [partition_of(each.body) for each in self.sent if name == each.body.NAME]

    def take(self, name: str, to: int | None = None) -> Sent:
        """Take the latest request of this kind, to respond to it."""
        found = [each for each in self.sent if name == each.body.NAME and to in (None, each.to)]
        self.sent.remove(found[-1])
        return found[-1]

    def answer_vote(self, request: Sent, granted: bool = True, **fields: Any) -> None:
        epoch = partition_of(request.body).replica_epoch
        fields = {"leader_id": -1, "leader_epoch": epoch, **fields}
        result = vote.PartitionResult(vote_granted=granted, **fields)
        topics = [vote.TopicResult(METADATA_TOPIC, [result])]
        request.then(self.now, vote.VoteResponse(topics=topics))

    def get_votes(self, *voters: int) -> None:
        for each in voters:
            self.answer_vote(self.take("Vote", each))

    def answer_fetch(self, log: str = "", request: Sent | None = None, **fields: Any) -> None:
        """Respond with records that begin at the requested offset."""
        request = request or self.take("Fetch")
        data = batches(log, partition_of(request.body).fetch_offset)
        result = fetch.PartitionData(**{"records": data, "high_watermark": -1, **fields})
        topics = [fetch.FetchableTopicResponse(METADATA_TOPIC, TOPIC_ID, [result])]
        request.then(self.now, fetch.FetchResponse(responses=topics))

    def answer_piece(
        self, file: bytes, position: int = 0, end: int | None = None, **fields: Any
    ) -> None:
        """Respond with a part of a snapshot's file."""
        piece = fetch_snapshot.PartitionPiece(
            size=len(file), position=position, unaligned_records=file[position:end], **fields
        )
        topics = [fetch_snapshot.TopicPiece(METADATA_TOPIC, [piece])]
        self.take("FetchSnapshot").then(
            self.now, fetch_snapshot.FetchSnapshotResponse(topics=topics)
        )

    # --- ways into a role ---
    def follow(self, leader: int, epoch: int) -> Node:
        self.sent.clear()
        self.announce(leader, epoch)
        return self

    def stand(self) -> Node:
        """Become a candidate in the next epoch."""
        self.raft.miss_leader(self.now)
        self.get_votes(*self.voters[1 : self.raft.voters.majority])
        assert self.raft.role is Role.CANDIDATE
        return self

    def lead(self) -> Node:
        """Become the leader of the next epoch. Its first records are not committed yet."""
        self.stand().get_votes(*self.voters[1 : self.raft.voters.majority])
        assert self.raft.role is Role.LEADER
        return self

    # --- what `Raft` calls ---
    def emit(self, kind: str, **fields: Any) -> None:
        pass

    def send(
        self, now: int, to: int, body: Any, then: Answered, lane: str, timeout_ms: int
    ) -> None:
        self.sent.append(Sent(to, body, then))

    def on_leader(self, leader_id: int, epoch: int, now: int) -> None:
        self.leaders.append((leader_id, epoch, self.applied_end))

    def on_committed(self, records: Iterable[Record], end_offset: int, now: int) -> None:
        self.applied += names_of(records)
        self.applied_end = end_offset

    def begin_snapshot(self, now: int) -> None:
        self.loading: list[str] = []

    def on_snapshot_records(self, records: Iterable[Record], now: int) -> None:
        self.loading += names_of(records)

    def end_snapshot(self, end_offset: int, now: int) -> None:
        self.applied = self.loading
        self.applied_end = end_offset
