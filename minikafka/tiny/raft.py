"""Raft: the brokers elect the controller, because nobody is left to appoint it.

      Follower     has not heard from the leader for 2 s              ─► Prospective
      Prospective  a majority says "I would vote for you"             ─► Candidate, in a new epoch
      Candidate    a majority votes for it                            ─► Leader
      Leader       no majority has fetched for 3 s                    ─► Resigned
      anybody      hears of a leader, or votes for a candidate        ─► Follower
      anybody      hears of a later epoch, but not of its leader      ─► Unattached

Whoever is left without a leader becomes Prospective after a short, random time.

**The metadata log is an ordinary partition.** Its followers fetch, and truncate where they have
diverged, with the code of partitions.py. Only two things differ. Votes choose its leader, not the
controller. And a record is committed when a majority has it, not an ISR, which only a controller
could change. This is the idea of KRaft (KIP-595).

A majority has flushed each committed record, and a majority must vote for each leader. The two
share a voter, and it refuses a candidate whose log is behind its own. So **every leader has all
committed records**. A voter stores its vote before it answers, so an epoch has only one leader.

Differs: a voter follows the candidate that it has voted for. Kafka's leader announces itself.
Not done: snapshots (engine/raft/snapshots.py), so a start applies the whole log. Not done: brokers
that do not vote, and changing the voters (engine/raft/reconfiguration.py).
"""

import json
from contextlib import suppress
from dataclasses import replace
from typing import Any

from minikafka.node import MS, NEVER
from minikafka.tiny.broker import METADATA, Broker, State
from minikafka.tiny.partitions import Replica
from minikafka.tiny.tasks import NOBODY
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.vote import VoteRequest, VoteResponse
from minikafka.wire.topics import partitions_of, with_partitions

KEY, VOTE_FILE = (METADATA, 0), f"{METADATA}-0/vote.json"
ELECTION_TIMEOUT_MS = 1_000


class Raft(Replica):
    """A voter's copy of the metadata log."""

    def __init__(self, broker: Broker, state: State) -> None:
        super().__init__(broker, state)
        stored = broker.files.read(VOTE_FILE) if broker.files.exists(VOTE_FILE) else "[0, null]"
        self.epoch, self.voted_for = json.loads(stored)
        self.state = replace(state, leader=NOBODY, leader_epoch=self.epoch)
        self.heard_at = -NEVER  # from the leader
        self.timeout_ms = broker.config.controller_quorum_fetch_timeout_ms
        broker.route(VoteRequest, self.handle_vote)
        broker.spawn(self.run())

    def enter(self, role: str, epoch: int, leader: int = NOBODY, vote: int | None = None) -> None:
        """Change the role. A new epoch and a vote are on disk before anybody hears of them."""
        if epoch > self.epoch or vote is not None:
            self.epoch, self.voted_for = epoch, vote
            self.broker.files.replace(VOTE_FILE, json.dumps([epoch, vote]).encode())
        self.heard_at = self.broker.now
        self.broker.emit("quorum_role", role=role, epoch=epoch, leader=leader)
        self.become(replace(self.state, leader=leader, leader_epoch=epoch))

    def learn(self, epoch: int, leader: int) -> None:
        """Another node has told its epoch, and has named itself if it leads."""
        if epoch > self.epoch or (epoch == self.epoch and leader != NOBODY):
            self.enter("Unattached" if leader == NOBODY else "Follower", epoch, leader)

    def advance(self) -> None:
        ends = [self.log.end_offset, *(each.end_offset for each in self.followers.values())]
        self.commit(self.rules.committed_offset(self.high_watermark, ends, self.epoch_start))

    def copy(self, data: Any) -> None:
        self.heard_at = self.broker.now
        super().copy(data)

    def hears_leader(self) -> bool:
        silence_ms = 0 if self.is_leader else (self.broker.now - self.heard_at) / MS
        limit_ms = self.rules.max_silence_ms(self.timeout_ms, False)  # it may be alive
        return self.state.leader != NOBODY and silence_ms < limit_ms

    def hears_majority(self, timeout_ms: int) -> bool:
        """As the leader: whether a majority has fetched within one and a half times this."""
        silences = [(self.broker.now - each.fetched_at) / MS for each in self.followers.values()]
        return self.rules.resigns_in_ms([0, *silences], timeout_ms) > 0

    async def run(self) -> None:
        """Look at random intervals, so that two voters rarely stand for election at once."""
        while True:
            await self.broker.sleep(self.broker.random.uniform(50, 400))
            if self.is_leader and not self.hears_majority(self.timeout_ms):
                self.enter("Resigned", self.epoch)
            elif not self.hears_leader():
                await self.campaign()

    async def campaign(self) -> None:
        self.enter("Prospective", self.epoch)
        if await self.ask_for_votes(is_pre_vote=True):
            self.enter("Candidate", self.epoch + 1, vote=self.broker.node_id)
            if await self.ask_for_votes(is_pre_vote=False):
                self.enter("Leader", self.epoch, self.broker.node_id)
                with suppress(KafkaError):  # a record of its own epoch commits all earlier ones
                    await self.store(("leader", self.broker.node_id))

    async def ask_for_votes(self, is_pre_vote: bool) -> bool:
        """Whether a majority agrees, while this node's role stays the same."""
        broker, state, votes = self.broker, self.state, [True]
        own = {"replica_id": broker.node_id, "replica_epoch": self.epoch, "pre_vote": is_pre_vote}
        own |= {"last_offset_epoch": self.log.last_epoch, "last_offset": self.log.end_offset}

        async def ask(address: str) -> None:
            with suppress(KafkaError):
                response = await broker.ask(address, with_partitions(VoteRequest, {KEY: own}))
                result = partitions_of(response)[KEY]
                votes.append(result.vote_granted)
                self.learn(result.leader_epoch, result.leader_id)

        def has_won() -> bool | None:
            counts = votes.count(True), votes.count(False), len(broker.addresses)
            return self.rules.wins_election(*counts, is_pre_vote)

        for voter in self.followers:
            broker.spawn(ask(broker.addresses[voter]))
        await broker.wait(lambda: has_won() is not None, ELECTION_TIMEOUT_MS)
        return bool(has_won()) and self.state is state

    async def handle_vote(self, request: VoteRequest) -> object:
        """A voter follows the candidate at once. If that one loses, its fetches fail."""
        it = partitions_of(request)[KEY]
        self.learn(it.replica_epoch, NOBODY)
        logs = (it.last_offset_epoch, it.last_offset), (self.log.last_epoch, self.log.end_offset)
        knows_leader = self.state.leader != NOBODY
        if it.replica_epoch < self.epoch or it.replica_id not in self.followers:
            grants = False
        elif it.pre_vote:
            grants = self.rules.grants_pre_vote(*logs, self.hears_leader())
        elif grants := self.rules.grants_vote(it.replica_id, *logs, self.voted_for, knows_leader):
            self.enter("Follower", self.epoch, it.replica_id, vote=it.replica_id)
        leader = self.broker.node_id if self.is_leader else NOBODY
        result = {"vote_granted": grants, "leader_epoch": self.epoch, "leader_id": leader}
        return with_partitions(VoteResponse, {KEY: result})


class Quorum:
    """The part of a broker that makes it a voter. It comes after `Replication`."""

    def __init__(self, broker: Broker) -> None:
        broker.metadata_class = Raft
