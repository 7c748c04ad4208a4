"""A simulated quorum: nodes, a network that drops, duplicates and delays, and disks that lose data.

The seed determines the run. After each event the invariants of Kafka's own simulation test of
the quorum (`RaftEventSimulationTest`) are checked:

      SingleLeader                   no epoch has two leaders
      MonotonicEpoch                 no node goes back to an earlier epoch, even after a restart
      MonotonicHighWatermark         no node takes a commit back, and no new leader has a lower one
      MajorityReachedHighWatermark   what is committed is on the disks of a majority of the voters
      ConsistentCommittedData        all nodes receive the same records in the same order
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from heapq import heappop, heappush
from random import Random
from typing import Any

from minikafka.engine.disk.files import flush_later
from minikafka.engine.raft.config import QuorumConfig
from minikafka.engine.raft.quorum_state import Election
from minikafka.engine.raft.raft import Raft, Role
from minikafka.engine.raft.replicated_log import ReplicatedLog
from minikafka.engine.raft.voters import IN_CONFIG, Listener, Quorum, Voter, VoterSet
from minikafka.engine.timers import Timers
from minikafka.node import MS, NEVER
from minikafka.record.records import Record
from minikafka.ruleset import OUR_RULES
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.add_raft_voter import AddRaftVoterRequest
from minikafka.wire.messages.api_versions import (
    ApiVersionsRequest,
    ApiVersionsResponse,
    SupportedFeatureKey,
)
from minikafka.wire.messages.common import ControllerListener
from minikafka.wire.messages.metadata_records import (
    FeatureLevelRecord,
    decode_record,
)
from minikafka.wire.messages.remove_raft_voter import RemoveRaftVoterRequest
from minikafka.wire.schema import Message, decode, encode
from minikafka.wire.types import joined

START = 1_700_000_000_000 * MS


class Violation(AssertionError):
    """An invariant does not hold. The message begins with its name."""


def voter(node_id: int, disk: int = 1) -> Voter:
    listener = Listener("CONTROLLER", "127.0.0.1", 9000 + node_id)
    return Voter(node_id, bytes([node_id, disk]) * 8, (listener,))


class Member:
    """A quorum node and its listener, whose state is the list of all records so far."""

    def __init__(self, world: World, node_id: int, disk: int = 1) -> None:
        self.world = world
        self.me = voter(node_id, disk)
        self.files = MemoryFiles()
        self.random = Random(f"{world.seed} {node_id}")
        self.rules = OUR_RULES
        self.raft: Raft | None = None
        self.timers = Timers()
        self.life = 0  # counts starts
        self.role: Role | None = None
        self.election = Election()
        self.high_watermark = 0
        self._flushed_end_offset = 0  # when the node went down
        self.peers = self
        self.cluster_id = "c"
        self.bootstrap_ids = world.voter_ids

    def start(self) -> None:
        world = self.world
        self.life += 1
        self.timers = Timers()
        self.state: list[str] = []
        self.loading: list[str] | None = None
        self.leads = False
        self.role = None
        self.high_watermark = 0
        first = Quorum(IN_CONFIG, world.kraft_version, VoterSet(map(voter, world.voter_ids)))
        log = ReplicatedLog(self.files, first, world.now, None)
        if world.has_slow_disks:
            self._slow_down(log)
        self.raft = world.raft_class(self.me, log, world.config, self)
        self.raft.start(world.now)

    def _slow_down(self, log: ReplicatedLog) -> None:
        """Make flushes take a few milliseconds. Appended data may be lost until one completes."""

        def begin_flush() -> None:
            files = [
                file
                for each in log.log.segments_from(log.log.recovery_point)
                for file in each.files
            ]
            done: list[bool] = []

            def flush(now: int) -> None:
                flush_later(files)
                done.append(True)

            self.timers.at(self.world.now + self.random.randrange(20) * MS, flush)
            log.log.flushing.append((log.log.log_end_offset, lambda: bool(done)))

        log.log.begin_flush = begin_flush  # type: ignore[method-assign]

    @property
    def flushed_end_offset(self) -> int:
        """The end of the log on the disk, even when the node is down."""
        return self.raft.log.flushed_end_offset if self.raft else self._flushed_end_offset

    def stop(self, torn: bool = False) -> None:
        """The machine loses power."""
        self._flushed_end_offset = self.flushed_end_offset
        self.raft = None
        self.timers = Timers()
        self.files.crash(self.random if torn else None)

    # --- the node, to its quorum ---
    def emit(self, kind: str, **fields: Any) -> None:
        self.world.emit(self.me.node_id, kind, fields)

    def send(
        self,
        now: int,
        node_id: int,
        body: Message,
        then: Callable[[int, Any], None],
        lane: str,
        timeout_ms: int,
    ) -> None:
        self.world.carry(self, node_id, body, then, timeout_ms)

    def on_leader(self, leader_id: int, epoch: int, now: int) -> None:
        self.leads = leader_id == self.me.node_id

    def on_committed(self, records: Iterable[Record], end_offset: int, now: int) -> None:
        names = names_of(records)
        self.state += names
        self.world.check_state(self, len(names))

    def begin_snapshot(self, now: int) -> None:
        self.loading = []

    def on_snapshot_records(self, records: Iterable[Record], now: int) -> None:
        assert self.loading is not None
        self.loading += names_of(records)

    def end_snapshot(self, end_offset: int, now: int) -> None:
        assert self.loading is not None
        self.state, self.loading = self.loading, None
        self.world.check_state(self, len(self.state))


def names_of(records: Iterable[Record]) -> list[str]:
    return [decode_record(record.value or b"").name for record in records]


class World:
    """The members, the links between them, and the time. See the module docstring."""

    def __init__(
        self,
        seed: int = 7,
        voters: int = 3,
        observers: int = 0,
        raft_class: type[Raft] = Raft,
        kraft_version: int = 1,
        has_slow_disks: bool = False,
        is_encoded: bool = False,
        **configs: object,
    ) -> None:
        self.seed = seed
        self.random = Random(seed)
        self.now = START
        self.voter_ids = list(range(1, voters + 1))
        self.raft_class = raft_class
        self.kraft_version = kraft_version
        self.has_slow_disks = has_slow_disks
        self.is_encoded = is_encoded
        self.config = QuorumConfig.of(configs)
        self.on_event: Callable[[int, str, dict[str, Any]], None] = lambda node, kind, fields: None
        self.on_message: Callable[[int, int, Message], None] = lambda source, target, body: None
        self.cuts: set[tuple[int, int]] = set()  # from, to
        self.loss = self.doubling = 0.0
        self.longest_delay_ms = 2
        self.events: list[tuple[int, int, Callable[[], None]]] = []
        self.made = 0
        self.leaders: dict[int, int] = {}  # by epoch
        self.leader_high_watermark = 0
        self.committed: list[str] = []
        self.acknowledged: list[str] = []
        self.appended = 0
        self.transitions: set[tuple[Role, Role]] = set()
        self.members = {i: Member(self, i) for i in range(1, voters + observers + 1)}

    def emit(self, node_id: int, kind: str, fields: dict[str, Any]) -> None:
        if kind == "quorum_role":
            member, role = self.members[node_id], Role(fields["role"])
            if member.role is not None and member.role is not role:
                self.transitions.add((member.role, role))
            member.role = role
        self.on_event(node_id, kind, fields)

    # --- time ---
    def at(self, delay_us: int, call: Callable[[], None]) -> None:
        self.made += 1
        heappush(self.events, (self.now + delay_us, self.made, call))

    def run(self, ms: float) -> None:
        """Let time pass."""
        until = self.now + int(ms * MS)
        alive = self.members.values()
        while True:
            wakes = [each.timers.fire(self.now) for each in alive]
            self.check()
            due = min([*wakes, self.events[0][0] if self.events else NEVER])
            if due > until:
                break
            self.now = max(self.now, due)
            while self.events and self.events[0][0] <= self.now:
                heappop(self.events)[2]()
                self.check()
        self.now = until

    def run_until(self, done: Callable[[], bool], ms: float = 20_000) -> None:
        end = self.now + int(ms * MS)
        while not done():
            if self.now >= end:
                raise Violation(f"Progress: nothing in {ms} ms, {self.rafts()}")
            self.run(10)

    # --- the network ---
    def carry(
        self,
        source: Member,
        target_id: int,
        body: Message,
        then: Callable[[int, Any], None],
        timeout_ms: int,
    ) -> None:
        """Deliver or drop a request and its response."""
        life, answers = source.life, [0]

        def answer(result: Any) -> None:
            if source.life == life and source.raft is not None and not answers[0]:
                answers[0] += 1
                then(self.now, result)

        def arrive() -> None:
            target = self.members.get(target_id)
            if target is None or target.raft is None:
                self.at(MS, lambda: answer(KafkaError(ErrorCode.NETWORK_EXCEPTION)))
            elif isinstance(body, ApiVersionsRequest):
                assert body.client_software_name and body.client_software_version
                feature = SupportedFeatureKey("kraft.version", 0, 1)
                answer(ApiVersionsResponse(supported_features=[feature]))
            else:
                target.raft.handle(self._coded(body), self.now, reply)

        def reply(now: int, response: Message) -> None:
            response = self._coded(response)
            if not self._is_lost(target_id, source.me.node_id):
                self.at(self._delay_us(), lambda: answer(response))

        self.on_message(source.me.node_id, target_id, body)
        self.at(timeout_ms * MS, lambda: answer(KafkaError(ErrorCode.REQUEST_TIMED_OUT)))
        for _ in range(2 if self.random.random() < self.doubling else 1):
            if not self._is_lost(source.me.node_id, target_id):
                self.at(self._delay_us(), arrive)

    def _coded(self, message: Message) -> Message:
        if not self.is_encoded:
            return message
        version = message.VERSIONS.max
        return decode(type(message), version, bytearray(joined(encode(message, version))))

    def _is_lost(self, source: int, target: int) -> bool:
        return (source, target) in self.cuts or self.random.random() < self.loss

    def _delay_us(self) -> int:
        return self.random.randrange(100, self.longest_delay_ms * MS)

    # --- what a test does ---
    def start(self, *node_ids: int) -> None:
        for node_id in node_ids or self.members:
            if self.members[node_id].raft is None:
                self.members[node_id].start()

    def rafts(self) -> list[Raft]:
        return [each.raft for each in self.members.values() if each.raft is not None]

    def leader(self) -> Raft | None:
        """The leader of the latest epoch."""
        found = [raft for raft in self.rafts() if raft.role is Role.LEADER]
        return max(found, key=lambda raft: raft.epoch, default=None)

    def append(self, node_id: int, count: int = 1) -> None:
        """Let a node that thinks it leads write some records, and note when they are committed."""
        member = self.members[node_id]
        raft = member.raft
        if raft is None or not member.leads:
            return
        names = [str(self.appended + index) for index in range(count)]
        self.appended += count
        end_offset = raft.append([FeatureLevelRecord(name, 1) for name in names], self.now) + count
        epoch = raft.epoch

        def look() -> None:
            if member.raft is raft and raft.role is Role.LEADER and raft.epoch == epoch:
                if raft.high_watermark >= end_offset:
                    self.acknowledged.extend(names)
                else:
                    self.at(20 * MS, look)

        look()

    def snapshot(self, node_id: int) -> bool:
        member = self.members[node_id]
        if member.raft is None or member.loading is not None:
            return False
        state = [FeatureLevelRecord(name, 1) for name in member.state]
        return member.raft.take_snapshot(state, self.now)

    def change_voter(self, node_id: int, is_added: bool, reply: Callable[[Any], None]) -> None:
        leader = self.leader()
        if leader is None:
            return
        me = self.members[node_id].me
        request: Message
        if is_added:
            listeners = [ControllerListener(*each) for each in me.listeners]
            request = AddRaftVoterRequest("c", 1000, node_id, me.directory_id, listeners)
        else:
            request = RemoveRaftVoterRequest("c", node_id, me.directory_id)
        leader.handle(request, self.now, lambda now, answer: reply(answer))

    def cut(self, sources: Iterable[int], targets: Iterable[int]) -> None:
        """Drop everything that one side sends to the other."""
        targets = list(targets)
        self.cuts |= {(a, b) for a in sources for b in targets if a != b}

    # --- invariants ---
    def check(self) -> None:
        for node_id, member in self.members.items():
            raft = member.raft
            if raft is None:
                continue
            if raft.election is not member.election:
                self._check_election(node_id, member, raft)
            if raft.high_watermark != member.high_watermark:
                if raft.high_watermark < member.high_watermark:
                    raise Violation(f"MonotonicHighWatermark: {raft} had {member.high_watermark}")
                member.high_watermark = raft.high_watermark
                if raft.role is Role.LEADER:
                    self._check_leader(raft)

    def _check_election(self, node_id: int, member: Member, raft: Raft) -> None:
        if raft.epoch < member.election.epoch:
            raise Violation(f"MonotonicEpoch: {raft} was in epoch {member.election.epoch}")
        member.election = raft.election
        if raft.role is Role.LEADER and self.leaders.setdefault(raft.epoch, node_id) != node_id:
            raise Violation(f"SingleLeader: {self.leaders[raft.epoch]} and {raft}")

    def _check_leader(self, raft: Raft) -> None:
        high_watermark = raft.high_watermark
        if raft.epoch == max(self.leaders) and high_watermark < self.leader_high_watermark:
            raise Violation(f"MonotonicHighWatermark: {raft} after {self.leader_high_watermark}")
        self.leader_high_watermark = max(self.leader_high_watermark, high_watermark)
        there = [
            each.node_id
            for each in raft.voters
            if self.members[each.node_id].flushed_end_offset >= high_watermark
        ]
        if len(there) < raft.voters.majority:
            raise Violation(
                f"MajorityReachedHighWatermark: only {there} of {raft.voters} have {high_watermark}"
            )

    def check_state(self, member: Member, news: int) -> None:
        """The committed records form one sequence, and each node has a prefix of it."""
        state = member.state
        known = len(self.committed)
        if len(state) > known:
            self.committed += state[known:]
        first = len(state) - news
        if state[first:] != self.committed[first : len(state)]:
            raise Violation(
                f"ConsistentCommittedData: {member.raft} was told {state[first:]} at {first}, "
                f"others {self.committed[first : len(state)]}"
            )
