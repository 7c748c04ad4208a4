"""Property tests of a classic group, with random clients and a coordinator that fails.

Clients join, stall, crash, return and leave. They follow the protocol as consumers do, but their
requests may arrive late. Meanwhile the coordinator restarts, loses leadership along with its
uncommitted records, or fails to write. After each step:

- SingleOwner: of the clients that the coordinator would accept, no two own the same partition;
- a committed offset does not go back, and none that was acknowledged is lost;
- every state change of the group is listed in TRANSITIONS.

After the faults end, the group settles: every remaining client has its assignment, and no request
is pending. `MINIKAFKA_SEEDS=1000` runs a thousand seeds instead of a few dozen. To rerun one:
`pytest "tests/engine/group/test_properties.py::test_a_group_settles[17]"`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from random import Random
from typing import Any

import pytest

from minikafka.engine.group.classic_states import TRANSITIONS, State
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.join_group import JoinGroupResponse
from tests.engine.group.world import GROUP, SEEDS, World

PARTITIONS = range(3)
TRY_AGAIN = {
    ErrorCode.NOT_COORDINATOR,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
}


class Client:
    """A consumer's half of the protocol. `step` sends what comes next, one request at a time."""

    def __init__(self, story: Story, name: str, is_static: bool) -> None:
        self.story = story
        self.name = name
        self.instance = name if is_static else None
        self.member_id = ""
        self.generation = -1
        self.positions: dict[int, int] = {}  # of the partitions that it owns
        self.next: Callable[[], None] = self.join
        self.waits = False  # for an answer
        self.is_alive = True
        self.stalled_until = self.next_heartbeat = 0
        self.sent: deque[Callable[[], None]] = deque()  # requests on their way

    def __repr__(self) -> str:
        return f"{self.name}({self.member_id[-4:]}, {self.generation}, {self.positions})"

    def step(self) -> None:
        if self.is_alive and not self.waits and self.story.world.now >= self.stalled_until:
            self.waits = True
            self.next()

    def send(self, ask: Callable[..., None], heard: Callable[[Any], None], *words: Any) -> None:
        """Send a request. `heard` is called with a successful response."""
        answers = []
        connection = self.story.connection

        def reply(result: Any) -> None:
            assert not answers, f"{self} got {result} after {answers[0]}"
            answers.append(result)
            if connection == self.story.connection:
                self.waits = False
                self.hear(result, heard)

        self.sent.append(lambda: ask(*words, reply, instance=self.instance))

    def hear(self, result: Any, heard: Callable[[Any], None]) -> None:
        code = result.code if isinstance(result, KafkaError) else ErrorCode.NONE
        code = result if isinstance(result, ErrorCode) else getattr(result, "error_code", code)
        if code == ErrorCode.NONE:
            heard(result)
        elif code == ErrorCode.MEMBER_ID_REQUIRED:
            self.member_id = result.member_id
        elif code == ErrorCode.FENCED_INSTANCE_ID:
            self.is_alive = False
        elif code == ErrorCode.REBALANCE_IN_PROGRESS and self.positions:
            if self.story.is_calm or self.story.random.random() < 0.5:  # else it is still busy
                self.next = self.commit_and_join
        elif code not in TRY_AGAIN:
            assert code in (
                ErrorCode.UNKNOWN_MEMBER_ID,
                ErrorCode.ILLEGAL_GENERATION,
                ErrorCode.REBALANCE_IN_PROGRESS,
            ), (self, result)
            if code == ErrorCode.UNKNOWN_MEMBER_ID:
                self.member_id = ""
            self.rejoin()

    def rejoin(self) -> None:
        self.positions = {}
        self.generation = -1
        self.next = self.join

    # --- requests ---
    def join(self) -> None:
        def joined(response: JoinGroupResponse) -> None:
            self.member_id, self.generation = response.member_id, response.generation_id
            ids = [each.member_id for each in response.members]
            shares: dict[str, list[int]] = {member_id: [] for member_id in ids}
            if ids and not response.skip_assignment:
                for partition in PARTITIONS:
                    shares[ids[partition % len(ids)]].append(partition)
            assignments = {member_id: bytes(share) for member_id, share in shares.items()}
            self.next = lambda: self.sync(assignments)

        world = self.story.world
        self.send(
            lambda reply, instance: world.join(
                self.name,
                self.member_id,
                reply,
                instance,
                session_ms=self.story.session_ms,
                rebalance_ms=self.story.rebalance_ms,
            ),
            joined,
        )

    def sync(self, assignments: dict[str, bytes]) -> None:
        def synced(response: Any) -> None:
            self.next = lambda: self.find_positions(list(response.assignment))

        self.next = self.join  # unless there is a good answer
        self.send(self.story.world.sync, synced, self.member_id, self.generation, assignments)

    def find_positions(self, partitions: list[int]) -> None:
        def found(offsets: dict[int, int]) -> None:
            self.story.check_offsets(offsets)
            self.positions = {each: max(0, offsets.get(each, 0)) for each in partitions}
            self.next = self.live

        self.send(lambda reply, instance: self.story.world.fetch_offsets(reply), found)

    def live(self) -> None:
        world = self.story.world
        if self.positions and world.now < self.next_heartbeat:
            self.commit()
        else:
            self.next_heartbeat = world.now + 1_000_000
            self.send(world.heartbeat, lambda result: None, self.member_id, self.generation)

    def commit(self) -> None:
        partition = self.story.random.choice(list(self.positions))
        self.positions[partition] += self.story.random.randrange(5)
        offset = self.positions[partition]

        def committed(results: Any) -> None:
            self.story.acknowledged[partition] = max(offset, self.story.acknowledged[partition])

        self.send(
            self.story.world.commit_offset,
            committed,
            self.member_id,
            self.generation,
            partition,
            offset,
        )

    def commit_and_join(self) -> None:
        """Commit one last time before giving up the partitions, then join regardless of the
        result.
        """
        self.commit()
        self.rejoin()


class Story:
    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.is_calm = False
        self.connection = 0  # a restart breaks all
        self.state: State | None = State.EMPTY  # None: a new coordinator has it from its log
        self.acknowledged = dict.fromkeys(PARTITIONS, 0)
        self.seen = dict.fromkeys(PARTITIONS, 0)
        self.clients: list[Client] = []
        self.world = World(self.on_event, seed, group_initial_rebalance_delay_ms=1_000)
        self.static = self.random.random() < 0.3
        self.session_ms = self.random.choice((6_000, 20_000))
        self.rebalance_ms = self.random.choice((3_000, 9_000))

    def on_event(self, kind: str, **fields: Any) -> None:
        if kind == "group_state":
            state = State(fields["state"])
            assert self.state is None or (self.state, state) in TRANSITIONS, (self.state, state)
            self.state = State.EMPTY if state is State.DEAD else state  # it may be created again

    # --- what happens ---
    def arrive(self) -> None:
        living = {each.name for each in self.clients if each.is_alive}
        name = self.random.choice("ABCD")
        if name not in living or self.static:  # a static one replaces itself
            self.clients.append(Client(self, name, self.static))

    def crash(self) -> None:
        self.some_client().is_alive = False

    def leave(self) -> None:
        client = self.some_client()
        if client.member_id and client.is_alive:
            client.is_alive = False
            client.sent.append(lambda: self.world.leave(client.member_id, lambda result: None))

    def stall(self) -> None:
        self.some_client().stalled_until = self.world.now + self.random.randrange(20_000_000)

    def restart(self) -> None:
        self.world.partition.log.truncate_to(self.world.partition.high_watermark, self.world.now)
        self.end_connections()
        self.state = None
        self.world.start()
        self.follow_state()

    def fail_over(self) -> None:
        self.state = None
        self.world.fail_over()
        self.follow_state()

    def lag(self) -> None:
        self.world.partition.is_late = True

    def catch_up(self) -> None:
        self.world.partition.is_late = False
        self.world.commit()

    def refuse(self) -> None:
        self.world.partition.refuses = not self.world.partition.refuses

    def end_connections(self) -> None:
        self.connection += 1
        for client in self.clients:
            client.waits = False
            client.sent.clear()

    def follow_state(self) -> None:
        """After a leader change, the group has the state stored in the log."""
        self.world.pass_time(1)
        group = self.world.shard.groups.get(GROUP)
        self.state = group.state if group else State.EMPTY

    def some_client(self) -> Client:
        return self.random.choice(self.clients)

    def go_on(self) -> None:
        """Let clients send requests, deliver most of them, and advance the clock."""
        is_calm = self.is_calm
        for client in self.random.sample(self.clients, len(self.clients)):
            client.step()
            while client.sent and (is_calm or self.random.random() < 0.8):
                client.sent.popleft()()
        # A client needs up to five steps to rejoin. They have to fit into a rebalance timeout.
        self.world.pass_time(500 if is_calm else self.random.choice((0, 1, 300, 1_000)))

    # --- what must hold ---
    def check(self) -> None:
        group = self.world.shard.groups.get(GROUP)
        if group is None:
            return
        heard = [
            client
            for client in self.clients
            if client.member_id in group.members and client.generation == group.generation
        ]
        owned = [partition for client in heard for partition in client.positions]
        assert len(owned) == len(set(owned)), heard
        offsets = self.world.shard.offsets.of(GROUP)
        now = {
            each: offsets["t", each].value.offset for each in PARTITIONS if ("t", each) in offsets
        }
        self.check_offsets(now)

    def check_offsets(self, offsets: dict[int, int]) -> None:
        for partition, acknowledged in self.acknowledged.items():
            assert offsets.get(partition, 0) >= acknowledged, (partition, acknowledged, offsets)


TROUBLES = (
    [Story.arrive] * 4
    + [Story.crash, Story.leave, Story.stall, Story.restart, Story.fail_over]
    + [Story.lag, Story.catch_up, Story.refuse]
)


@pytest.mark.search("seed", SEEDS)
def test_a_group_settles(seed: int) -> None:
    story = Story(seed)
    story.arrive()
    for _ in range(40):
        story.random.choice(TROUBLES)(story)
        for _ in range(story.random.randrange(6)):
            story.go_on()
            story.check()
    # The troubles end.
    story.is_calm = True
    story.world.partition.refuses = False
    story.catch_up()
    living = [client for client in story.clients if client.is_alive]
    for _ in range(120):
        story.go_on()
        story.check()
    living = [client for client in living if client.is_alive]
    group = story.world.shard.groups.get(GROUP)
    if living:
        assert group is not None
        assert group.state is State.STABLE, (group.state, living)
        assert set(group.members) == {client.member_id for client in living}
        assert sorted(each for client in living for each in client.positions) == list(PARTITIONS)
    assert all(not client.waits for client in living if not client.sent)
    # Everybody goes, and nothing of them is left.
    for client in story.clients:
        client.is_alive = False
    story.world.pass_time(60_000)
    assert group is None or group.state is State.EMPTY
    story.world.ask(lambda shard: shard.delete(GROUP, story.world.now), lambda result: None)
    assert not story.world.shard.groups
    assert len(story.world.timers) == 1  # for the offsets that expire
    assert not len(story.world.shard.decisions)
