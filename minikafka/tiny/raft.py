"""Raft: the brokers elect the controller, because nobody is left to appoint it.

      Follower     has not heard from the leader for 2 s              ─► Prospective
      Prospective  a majority says "I would vote for you"             ─► Candidate, in a new epoch
      Candidate    a majority votes for it                            ─► Leader
      Leader       no majority has fetched for 3 s                    ─► Resigned
      anybody      hears of a leader, or votes for a candidate        ─► Follower
      anybody      hears of a later epoch, but not of its leader      ─► Unattached

Whoever is left without a leader becomes Prospective after a short, random time.

**The metadata log is an ordinary partition.** Its followers fetch, and truncate where they have
diverged, with the code of partitions.py. Only two things differ. Its leader is elected, not
appointed. And a record is committed when a majority has it. There is no ISR, because only a
controller could change one. This is the idea of KRaft (KIP-595).

A majority has flushed each committed record, and a majority must vote for each leader. These two
majorities share a voter, who refuses a candidate whose log is behind its own. So **every leader has
all committed records**. A voter stores its vote before it answers, so an epoch has one leader.

Both promises need a voter's memory. One whose disk is empty, or has lost something, is therefore
*recovering*: it neither votes nor stands until it has copied the log from a current leader. (One of
only two voters need not wait.) If all voters are empty, the cluster is new. A voter with the
records of another cluster stops. The last two sections handle these cases. Skip them at first.

Differs: a voter follows the candidate that it has voted for. In Kafka, it waits for the winner.
Differs: a voter with a new disk recovers by itself. In Kafka's dynamic quorum, it must be removed
and added again, which it does itself only with `controller.quorum.auto.join.enable=true`. A static
quorum can neither remove nor add a voter.
Not done: snapshots (engine/raft/snapshots.py), so a start applies the whole log. Not done: brokers
that do not vote, and changing the voters (engine/raft/reconfiguration.py).
"""

import json
from contextlib import suppress
from dataclasses import replace
from typing import TypedDict

from minikafka.node import MS, NEVER
from minikafka.record.batch import read_header
from minikafka.tiny.broker import METADATA, Broker, Part, State
from minikafka.tiny.partitions import KEY, Replica
from minikafka.tiny.segments import MEGABYTE
from minikafka.tiny.tasks import NOBODY, Condition
from minikafka.wire import schema, types
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import PartitionData
from minikafka.wire.messages.vote import VoteRequest, VoteResponse
from minikafka.wire.topics import partitions_of, with_partitions

VOTE_FILE = f"{METADATA}-0/vote.json"
END_FILE = f"{METADATA}-0/end.json"
"""END_FILE has the log's end offset. A log that is shorter after a restart has lost records."""
UNKNOWN_END = 2**62
"""END_FILE has this during a recovery. It is beyond any log, so a restart recovers again."""
UNKNOWN_CLUSTER = -1
ELECTION_TIMEOUT_MS = 1_000
PATIENCE_MS = 20_000
"""How long empty voters wait before they begin a new cluster. A missing voter may have the log."""


class Candidacy(TypedDict):
    """What a candidate tells the voters about itself."""

    replica_id: int
    replica_epoch: int
    pre_vote: bool
    last_offset_epoch: int  # the epoch of its last record
    last_offset: int  # despite the protocol's name, the end offset of its log


class VoteResult(TypedDict):
    """What a voter answers."""

    vote_granted: bool
    leader_epoch: int  # the voter's own epoch
    leader_id: int  # its own id if it leads, or else NOBODY


class StatusRequest(schema.Message, api_key=1001, versions="0"):
    """Asks a voter what it knows."""


class StatusResponse(schema.Message, answers=StatusRequest):
    epoch: int = types.int32()
    leader: int = types.int32()  # its own id if it leads, or else NOBODY
    end_offset: int = types.int64()  # of its log
    cluster_id: int = types.int64()


class Raft(Replica):
    """A voter's copy of the metadata log. The other voters are its `followers`."""

    def __init__(self, broker: Broker, state: State) -> None:
        super().__init__(broker, state)
        self.epoch = 0  # the latest that it has heard of
        self.voted_for: int | None = None  # in that epoch
        self.noted_end = 0  # the offset in END_FILE
        self.cluster_id = UNKNOWN_CLUSTER  # until it knows that its first batch is committed
        self.their_cluster_ids: dict[int, int] = {}  # what each other voter has said last
        self.read_files()
        self.state = replace(state, leader=NOBODY, leader_epoch=self.epoch)
        self.heard_at = -NEVER  # when it last heard from the leader: at first, very long ago
        self.timeout_ms = broker.config.controller_quorum_fetch_timeout_ms
        broker.route(VoteRequest, self.vote_if_allowed)
        broker.route(StatusRequest, self.handle_status)
        broker.spawn(self.run())
        broker.spawn(self.recover())
        # Only a committed entry creates a topic. So if a topic's folder exists, the first batch is
        # committed, and can identify the cluster: see the last section.
        if self.log.end_offset > 0 and self.has_topics():
            self.note_cluster_id()
            for voter in broker.addresses:
                if voter != broker.node_id:
                    broker.spawn(self.compare_cluster_ids(voter))

    def enter(self, role: str, epoch: int, leader: int = NOBODY, vote: int | None = None) -> None:
        """Change the role. A new epoch and a vote are on disk before anybody hears of them."""
        if epoch > self.epoch or vote is not None:
            self.epoch = epoch
            self.voted_for = vote
            self.broker.files.replace(VOTE_FILE, json.dumps([epoch, vote]).encode())
        self.heard_at = self.broker.now  # the new leader gets the whole timeout
        self.broker.emit("quorum_role", role=role, epoch=epoch, leader=leader)
        self.become(replace(self.state, leader=leader, leader_epoch=epoch))

    def learn(self, epoch: int, leader: int) -> None:
        """Another node has told its epoch, and has named itself if it leads."""
        if leader != NOBODY and epoch >= self.epoch:
            self.enter("Follower", epoch, leader)
        elif epoch > self.epoch:
            self.enter("Unattached", epoch)

    def advance(self) -> None:
        """Commit the records that a majority has."""
        ends = [self.log.end_offset]
        ends += [follower.end_offset for follower in self.followers.values()]
        offset = self.rules.committed_offset(self.high_watermark, ends, self.epoch_start)
        self.commit(offset)

    def copy(self, data: PartitionData) -> None:
        self.heard_at = self.broker.now
        super().copy(data)
        # With a record of the current epoch, this log has all that earlier leaders have committed.
        has_earlier_commits = self.log.last_epoch == self.epoch
        has_current_commits = self.log.end_offset >= data.high_watermark
        if self.is_recovering and has_earlier_commits and has_current_commits:
            self.note_end(self.log.end_offset)

    def hears_leader(self) -> bool:
        """Whether there is a leader that has answered lately. A leader always hears itself."""
        if self.state.leader == NOBODY:
            return False
        silence_ms = 0 if self.is_leader else (self.broker.now - self.heard_at) / MS
        # `is_gone` would say that its process has ended, which this Kafka never finds out.
        return silence_ms < self.rules.max_silence_ms(self.timeout_ms, is_gone=False)

    def hears_majority(self, timeout_ms: int) -> bool:
        """As the leader: whether a majority has fetched within 1.5 times this timeout."""
        silences_ms = [0.0]  # its own
        for follower in self.followers.values():
            silences_ms.append((self.broker.now - follower.fetched_at) / MS)
        return self.rules.resigns_in_ms(silences_ms, timeout_ms) > 0

    async def run(self) -> None:
        """Look at random intervals, so that two voters rarely stand for election at once."""
        while True:
            await self.broker.sleep(self.broker.random.uniform(50, 400))
            if self.is_leader and not self.hears_majority(self.timeout_ms):
                self.enter("Resigned", self.epoch)
            elif not self.hears_leader() and self.may_vote():
                await self.campaign()

    async def campaign(self) -> None:
        """Stand for election. It begins a new epoch only if a majority would vote for it."""
        own_id = self.broker.node_id
        self.enter("Prospective", self.epoch)
        if not await self.ask_for_votes(is_pre_vote=True):
            return
        self.enter("Candidate", self.epoch + 1, vote=own_id)
        if not await self.ask_for_votes(is_pre_vote=False):
            return
        self.enter("Leader", self.epoch, leader=own_id)
        # A record of an older epoch can be overwritten even if a majority has it, because a
        # candidate with a later last epoch could still win. So the leader writes a record of its
        # own epoch. When a majority has that one, all before it are committed too.
        with suppress(KafkaError):
            await self.store(("leader", own_id))

    async def ask_for_votes(self, is_pre_vote: bool) -> bool:
        """Whether a majority agrees, while this node's role stays the same."""
        state = self.state
        votes = self.send_vote_requests(is_pre_vote)

        def has_won() -> bool | None:  # None while the missing votes can still decide
            granted = sum(votes.values())
            return self.rules.wins_election(
                granted=granted,
                refused=len(votes) - granted,
                voter_count=len(self.broker.addresses),
                is_pre_vote=is_pre_vote,
            )

        await self.broker.wait(lambda: has_won() is not None, ELECTION_TIMEOUT_MS)
        return has_won() is True and self.state is state

    def send_vote_requests(self, is_pre_vote: bool) -> dict[int, bool]:
        """Returns whether each voter has granted its vote. The dict fills as the answers come."""
        broker = self.broker
        candidacy = Candidacy(
            replica_id=broker.node_id,
            replica_epoch=self.epoch,
            pre_vote=is_pre_vote,
            last_offset_epoch=self.log.last_epoch,
            last_offset=self.log.end_offset,
        )
        request = with_partitions(VoteRequest, {KEY: candidacy})
        votes = {broker.node_id: True}

        async def ask(voter: int) -> None:
            with suppress(KafkaError):
                response = await broker.ask(broker.addresses[voter], request)
                result = partitions_of(response)[KEY]
                votes[voter] = result.vote_granted
                self.learn(result.leader_epoch, result.leader_id)

        for voter in self.followers:
            broker.spawn(ask(voter))
        return votes

    async def handle_vote(self, request: VoteRequest) -> VoteResponse:
        """Grant or refuse a vote.

        A voter that grants it follows the candidate at once. If that one loses, it times out.
        """
        asked = partitions_of(request)[KEY]
        candidate = asked.replica_id
        self.learn(asked.replica_epoch, leader=NOBODY)
        candidate_log = (asked.last_offset_epoch, asked.last_offset)
        own_log = (self.log.last_epoch, self.log.end_offset)
        if asked.replica_epoch < self.epoch or candidate not in self.followers:
            grants = False
        elif asked.pre_vote:
            grants = self.rules.grants_pre_vote(candidate_log, own_log, self.hears_leader())
        else:
            grants = self.rules.grants_vote(
                candidate,
                candidate_log,
                own_log,
                voted_for=self.voted_for,
                knows_leader=self.state.leader != NOBODY,
            )
            if grants:
                self.enter("Follower", self.epoch, leader=candidate, vote=candidate)
        return self.vote_response(grants)

    def vote_response(self, grants: bool) -> VoteResponse:
        """The response also tells the candidate this voter's epoch, and whether it leads."""
        result = VoteResult(
            vote_granted=grants,
            leader_epoch=self.epoch,
            leader_id=self.broker.node_id if self.is_leader else NOBODY,
        )
        return with_partitions(VoteResponse, {KEY: result})

    # --- what the other voters know ---
    async def handle_status(self, request: StatusRequest) -> StatusResponse:
        leader = self.broker.node_id if self.is_leader else NOBODY
        return StatusResponse(self.epoch, leader, self.log.end_offset, self.cluster_id)

    async def ask_others(self, statuses: list[StatusResponse], is_enough: Condition) -> None:
        """Add the other voters' statuses to a list, until that is enough, or no more will come."""
        awaited = set(self.followers)

        async def ask(voter: int) -> None:
            with suppress(KafkaError):
                address = self.broker.addresses[voter]
                status = await self.broker.ask(address, StatusRequest(), ELECTION_TIMEOUT_MS)
                statuses.append(status)
            awaited.remove(voter)

        for voter in self.followers:
            self.broker.spawn(ask(voter))
        await self.broker.wait(lambda: is_enough() or not awaited)

    async def is_still_leader(self) -> bool:
        """Ask a majority whether there is a later epoch. A paused leader would not know of it."""
        statuses: list[StatusResponse] = []

        def majority_agrees() -> bool:
            others = [status for status in statuses if status.epoch == self.epoch]
            return 1 + len(others) > len(self.broker.addresses) / 2

        await self.ask_others(statuses, is_enough=majority_agrees)
        return self.is_leader and majority_agrees()

    # --- a disk that has lost something ---
    @property
    def is_recovering(self) -> bool:
        return self.noted_end == UNKNOWN_END

    def read_files(self) -> None:
        """Read the epoch and the vote, and find out whether the disk has all that it had."""
        files = self.broker.files
        try:
            self.epoch, self.voted_for = json.loads(files.read(VOTE_FILE))
            if files.exists(END_FILE):
                self.noted_end = int(files.read(END_FILE))
        except FileNotFoundError, ValueError, TypeError:  # it is missing, or damaged
            self.note_end(UNKNOWN_END)
            return
        if self.log.has_copies and self.log.last_epoch > self.epoch:
            # An epoch is stored before any batch has it, so the last batch is damaged.
            self.log.truncate(self.log.end_offset - 1)  # this drops the whole batch
        if self.log.end_offset < self.noted_end:
            self.note_end(UNKNOWN_END)
        else:  # it may have crashed between an append and its note
            self.note_end(self.log.end_offset)

    def note_end(self, offset: int) -> None:
        if offset != self.noted_end:
            self.noted_end = offset
            self.broker.files.replace(END_FILE, json.dumps(offset).encode())

    def on_append(self) -> None:
        # Write the epochs file first, and then END_FILE. After a crash in the other order,
        # `check_epochs` would cut off the batch, and `read_files` would take that for a loss.
        super().on_append()
        if not self.is_recovering:
            self.note_end(self.log.end_offset)

    def truncate(self, offset: int) -> None:
        if not self.is_recovering:
            self.note_end(min(offset, self.log.end_offset))  # this shorter log is no loss
        super().truncate(offset)

    async def vote_if_allowed(self, request: VoteRequest) -> VoteResponse:
        if not self.may_vote():
            raise KafkaError(ErrorCode.REPLICA_NOT_AVAILABLE)
        return await self.handle_vote(request)

    def has_topics(self) -> bool:
        # Only the folders of partitions have a "-", such as "orders-2".
        folders = [name for name in self.broker.files.list() if "-" in name]
        return any(name != self.log.path for name in folders)

    async def recover(self) -> None:
        """Look for the current leader, and follow it. `copy` then ends the recovery."""
        broker = self.broker
        is_empty = self.log.end_offset == 0 and not self.has_topics()
        path = f"{broker.files.root}/{self.log.path}"
        if self.is_recovering and not is_empty and not self.followers:
            raise OSError(f"{path} has lost something, and no other broker has a copy")
        began_at = broker.now
        while self.is_recovering:
            waited_ms = (broker.now - began_at) / MS
            if waited_ms > 5_000:
                broker.warn_once(f"{path} is empty or damaged, and waits for the other brokers")
            if not self.hears_leader():
                await self.look_for_leader(is_empty, is_impatient=waited_ms > PATIENCE_MS)
            await broker.sleep(100)

    async def look_for_leader(self, is_empty: bool, is_impatient: bool) -> None:
        """Ask the other voters once. Begin a new cluster, follow their leader, or do nothing."""
        voter_count = len(self.broker.addresses)
        statuses: list[StatusResponse] = []
        await self.ask_others(statuses, is_enough=lambda: False)
        all_are_empty = is_empty and all(status.end_offset == 0 for status in statuses)
        present = 1 + len(statuses)  # with this voter
        may_begin = present == voter_count or (is_impatient and present > voter_count / 2)
        # Count only the others, because this voter may have forgotten the latest epoch. Half is
        # enough: any half of the voters includes one from the majority of the last election.
        # So with 3 voters, both others must answer. With 5, three of the four must.
        knows_latest_epoch = len(statuses) >= voter_count / 2
        if all_are_empty and may_begin:
            self.note_end(0)  # the cluster is new
        elif knows_latest_epoch:  # otherwise it might follow a leader that has been replaced
            for status in statuses:
                self.learn(status.epoch, status.leader)
            if voter_count == 2:
                # A majority of two is both. So the other voter has every committed record, but
                # cannot be elected unless this one stops recovering, and votes.
                self.note_end(self.log.end_offset)

    # --- a disk of another cluster ---
    def commit(self, offset: int) -> None:
        super().commit(offset)
        if offset > 0 and self.cluster_id == UNKNOWN_CLUSTER:
            self.note_cluster_id()

    def note_cluster_id(self) -> None:
        """A cluster is known by the checksum of its first committed batch."""
        first_batch = self.log.read_intact(offset=0, end_offset=1, max_bytes=MEGABYTE)
        self.cluster_id = read_header(first_batch).crc

    def has_majority(self, cluster_id: int) -> bool:
        ids = [self.cluster_id, *self.their_cluster_ids.values()]
        return ids.count(cluster_id) > len(self.broker.addresses) / 2

    def may_vote(self) -> bool:
        """False during a recovery, and while another cluster might have the majority."""
        others = set(self.their_cluster_ids.values()) - {self.cluster_id, UNKNOWN_CLUSTER}
        is_disputed = bool(others) and not self.has_majority(self.cluster_id)
        return not self.is_recovering and not is_disputed

    async def compare_cluster_ids(self, voter: int) -> None:
        """Stop this broker if most voters belong to another cluster.

        That happens if they have lost their disks, and have begun anew. Their epochs and offsets
        would look like the old ones, so the two logs would be mixed.
        """
        broker = self.broker
        while not self.has_majority(self.cluster_id):
            theirs = UNKNOWN_CLUSTER
            with suppress(KafkaError):
                address = broker.addresses[voter]
                status = await broker.ask(address, StatusRequest(), ELECTION_TIMEOUT_MS)
                theirs = status.cluster_id
            self.their_cluster_ids[voter] = theirs
            if theirs not in (self.cluster_id, UNKNOWN_CLUSTER):
                broker.warn_once(f"broker {voter} has the data of another cluster")
                if self.has_majority(theirs):
                    raise OSError(
                        f"{broker.files.root} belongs to another cluster than most brokers; "
                        "move it away to join them"
                    )
            await broker.sleep(100)


class Quorum(Part):
    """The part of a broker that makes it a voter. It comes after `Replication`."""

    def make_partition(self, state: State) -> Raft | None:
        return Raft(self.broker, state) if state.topic == METADATA else None
