"""The consumer protocol under random faults: members join, leave, crash and stall, responses are
lost, topics change, the log lags or refuses records, and the coordinator fails over.

    SingleOwner       no two members of the group read the same partition
    MonotonicEpoch    the epoch of a member never decreases; member <= assignment <= group epoch
    Transitions       groups and members change their states only as the two tables say
    FencedCommits     an old epoch cannot commit for a partition that has moved
    Replay            the log, compacted or not, gives the same group
    Convergence       after the faults end, each subscribed partition has one reader
    NoLeaks           after all members are gone, the group expires, and so do its timers
"""

from __future__ import annotations

from collections import Counter
from functools import cache
from random import Random
from typing import Any

import pytest

from minikafka.engine.group import consumer, reconciliation
from minikafka.engine.group.assignors import Partition
from minikafka.engine.group.consumer import ConsumerGroup, State
from minikafka.engine.group.reconciliation import MemberState, by_topic, flat, reconcile
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.consumer_group_heartbeat import TopicPartitions
from tests.engine.group.world import GROUP, SEEDS, World, consumer_times

SUBSCRIPTIONS = [("t", ""), ("t", ""), ("tu", ""), ("", "[tu]"), ("t", "u"), ("", "")]
"""The letters of topic names, and a regular expression."""


class Client:
    """A member that follows the protocol. It takes new partitions at once, and revokes late."""

    def __init__(self, run: Run) -> None:
        self.run, random = run, run.random
        self.member_id = f"{random.getrandbits(32):x}"
        self.instance_id = random.choice([None, None, "a", "b"])
        self.assignor = random.choice([None, None, "range"])
        self.names, self.regex = random.choice(SUBSCRIPTIONS)
        self.epoch = 0
        self.assigned = self.reading = frozenset[Partition]()
        self.is_waiting = False
        self.sent: dict[str, Any] = {}

    def heartbeat(self, is_lost: bool = False) -> None:
        if self.is_waiting:
            return
        fields = {
            "rebalance_timeout_ms": 3_000,
            "subscribed_topic_names": list(self.names),
            "subscribed_topic_regex": self.regex,
            "server_assignor": self.assignor,
            "topic_partitions": [TopicPartitions(*each) for each in by_topic(self.reading)],
        }
        changes = {name: value for name, value in fields.items() if value != self.sent.get(name)}
        self.sent, self.is_waiting = fields, True
        lost = KafkaError(ErrorCode.NETWORK_EXCEPTION)
        self.send(self.epoch, lambda result: self.receive(lost if is_lost else result), **changes)

    def send(self, epoch: int, reply: Any, **fields: Any) -> None:
        world = self.run.world
        world.consumer_heartbeat(
            self.member_id, epoch, reply, instance_id=self.instance_id, **fields
        )

    def receive(self, result: Any) -> None:
        self.is_waiting = False
        if isinstance(result, KafkaError):
            assert result.code is not ErrorCode.INVALID_REQUEST
            self.sent = {}
            if not result.code.retriable:
                self.epoch, self.assigned, self.reading = 0, frozenset(), frozenset()
            return
        assert result.member_epoch >= max(self.epoch, 1), "MonotonicEpoch"
        self.epoch = result.member_epoch
        if result.assignment is not None:
            self.assigned = flat(result.assignment.topic_partitions)
            self.reading |= self.assigned


class Run:
    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        times = consumer_times(1_000, 6_000, self.random.choice([0, 500]))
        self.world = World(self.on_event, seed, offsets_retention_minutes=1, **times)
        self.world.set_topic("t", 4)
        self.clients: list[Client] = []
        self.state = State.EMPTY
        self.member_states: dict[str, MemberState] = {}
        self.transitions: set[tuple[Any, Any]] = set()

    @property
    def group(self) -> ConsumerGroup:
        group = self.world.shard.groups.get(GROUP)
        if isinstance(group, ConsumerGroup):
            return group
        return ConsumerGroup("", self.world.shard, self.world.shard.maybe_downgrade)

    def on_event(self, kind: str, **fields: Any) -> None:
        if kind == "group_state":
            state = State(fields["state"])
            self.transitions.add((self.state, state))
            self.state = State.EMPTY if state is State.DEAD else state
        elif kind == "member_reconciled":
            before = self.member_states.get(fields["member"], MemberState.STABLE)
            if before.value != fields["state"]:
                self.transitions.add((before, MemberState(fields["state"])))

    def step(self) -> None:
        random, world = self.random, self.world
        weights = {
            "heartbeat": 40, "revoke": 15, "wait": 10, "join": 5, "leave": 4, "crash": 1,
            "subscribe": 2, "topic": 2, "commit": 5, "log": 6, "fail over": 1,
        }  # fmt: skip
        if not self.clients:
            self.clients.append(Client(self))
        client = random.choice(self.clients)
        match random.choices(list(weights), list(weights.values()))[0]:
            case "heartbeat":
                client.heartbeat(is_lost=random.random() < 0.1)
            case "revoke":
                client.reading = client.assigned
            case "wait":
                world.pass_time(random.choice([10, 300, 600, 2_000]))
            case "join" if len(self.clients) < 5:
                self.clients.append(Client(self))
            case "leave":
                self.clients.remove(client)
                client.send(-2 if client.instance_id else -1, lambda result: None)
            case "crash":
                self.clients.remove(client)
            case "subscribe":
                client.names, client.regex = random.choice(SUBSCRIPTIONS)
            case "topic":
                world.set_topic(random.choice("tu"), random.choice([0, 3, 5, 7]))
            case "commit" if "t" in world.image.topics and client.epoch:
                self.commit(client.member_id, client.epoch - random.randrange(2))
            case "log":
                world.partition.is_late = random.random() < 0.25
                world.partition.refuses = random.random() < 0.1
                world.commit()
            case "fail over":
                self.state = State.EMPTY  # an empty group can expire as soon as it is loaded
                world.fail_over()
                while not world.shard.is_loaded:
                    world.pass_time(1)
                self.state = self.group.state

    def commit(self, member_id: str, epoch: int) -> None:
        world, index = self.world, self.random.randrange(3)
        end = world.partition.log.log_end_offset
        world.commit_offset(member_id, epoch, index, 1, lambda result: None)
        if world.partition.log.log_end_offset > end:
            member = self.group.members[member_id]
            owner = self.group.owners.get((world.image.topics["t"].topic_id, index))
            assert epoch == member.current.epoch or owner is member, "FencedCommits"

    def check(self) -> None:
        group = self.group
        members = [each for each in self.clients if each.member_id in group.members]
        readers = Counter(partition for each in members for partition in each.reading)
        assert set(readers.values()) <= {1}, "SingleOwner"
        for member in group.members.values():
            assert member.current.epoch <= group.assignment_epoch <= group.epoch, "MonotonicEpoch"
        self.member_states = {id: each.current.state for id, each in group.members.items()}

    def settle(self) -> None:
        world = self.world
        world.partition.is_late = world.partition.refuses = False
        world.commit()
        self.clients = list({c.instance_id or c.member_id: c for c in self.clients}.values())
        for _ in range(14):
            world.pass_time(1_000)
            for client in self.clients:
                client.reading = client.assigned
                client.heartbeat()
                self.check()
        assert self.group.members.keys() == {each.member_id for each in self.clients}
        assert self.state is (State.STABLE if self.clients else State.EMPTY), "Convergence"
        wanted: set[Partition] = set()
        for client in self.clients:
            topics = [
                t for t in world.image.topics.values() if t.name in client.names + client.regex
            ]
            subscribed = {(t.topic_id, index) for t in topics for index in t.partitions}
            assert client.reading <= subscribed, "Convergence"
            wanted |= subscribed
        assert {p for each in self.clients for p in each.reading} == wanted, "Convergence"


@cache
def play(seed: int) -> set[tuple[Any, Any]]:
    """Check all invariants for one seed. Returns the transitions that happened."""
    run = Run(seed)
    for _ in range(300):
        run.step()
        run.check()
    run.world.check_replay()
    run.settle()
    run.world.pass_time(1_300_000)
    assert not run.world.shard.groups and len(run.world.timers) == 1, "NoLeaks"
    return run.transitions


TRANSITIONS = {*consumer.TRANSITIONS, *reconciliation.TRANSITIONS}


@pytest.mark.sample(where=lambda seed: seed < 8)
@pytest.mark.search("seed", SEEDS[: len(SEEDS) // 2])
def test_the_invariants_hold(seed: int) -> None:
    assert play(seed) <= TRANSITIONS


def test_every_transition_of_the_tables_happens() -> None:
    assert set().union(*map(play, range(12))) == TRANSITIONS


@pytest.mark.parametrize("ignored", ["reported", "taken"])
def test_the_invariants_find_a_coordinator_that_does_not_wait(
    ignored: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def hasty(current: Any, target: Any, epoch: int, reported: Any, taken: Any) -> Any:
        arguments = {"reported": reported, "taken": taken, ignored: frozenset()}
        return reconcile(current, target, epoch, **arguments)

    monkeypatch.setattr(consumer, "reconcile", hasty)
    with pytest.raises(AssertionError, match="SingleOwner"):
        for seed in range(10):
            play.__wrapped__(seed)
