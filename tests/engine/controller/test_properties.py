"""Partition state stays valid under random broker failures, reassignments and requests.

Brokers stop, die, come back and are unregistered; leaders write, and change their ISR; an admin
elects leaders and reassigns partitions; the controller fails over. Meanwhile:

- LeaderInIsr: a partition has a leader in its ISR, or none, and then no eligible replica is alive;
- a partition without a leader names a complete replica or its last leader, unless any may lead;
- a leader's broker is neither fenced nor shutting down; ISR and eligible replicas are replicas;
- MonotonicEpoch: a change adds 1 to the partition epoch, and at most 1 to the leader epoch;
- ConsistentCommittedData: a leader that was elected cleanly has every committed record, even if
  each broker that dies loses all it has (KIP-966; not so without eligible leader replicas);
- another node that reads the log, and one that reads a snapshot, have the same image.

`MINIKAFKA_SEEDS=1000` runs a thousand seeds instead of a few dozen.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from random import Random
from typing import Any

import pytest

from minikafka.engine.controller import brokers
from minikafka.engine.controller.brokers import TRANSITIONS, State
from minikafka.engine.controller.placement import place
from minikafka.engine.metadata.cluster import ELR_VERSION
from minikafka.engine.metadata.image import MetadataImage, PartitionImage, TopicImage, is_active
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import (
    NO_LEADER,
    RECOVERING,
    ClearElrRecord,
    PartitionChangeRecord,
    RegisterBrokerRecord,
)
from minikafka.wire.messages.unregister_broker import UnregisterBrokerRequest
from minikafka.wire.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest
from tests.engine.controller.cluster import World
from tests.engine.group.world import SEEDS

Place = tuple[str, int]


class Story:
    """Brokers with logs, of which only the lengths matter."""

    def __init__(self, seed: int, has_elr: bool) -> None:
        self.random = Random(seed)
        self.has_elr = has_elr
        self.before: dict[Place, PartitionImage] = {}
        self.committed: dict[Place, int] = defaultdict(int)
        self.epochs: dict[Place, int] = {}  # of the leaders that have done something
        self.lengths: dict[tuple[Place, int], int] = defaultdict(int)
        self.world = World(seed, has_elr=has_elr)
        self.world.on_records = self.check
        for broker_id in range(1, self.random.randint(3, 6)):
            self.world.start(broker_id, self.random.choice(["a", "b", None]))
        for name in "tuv":
            factor = self.random.randint(1, min(3, len(self.world.brokers)))
            self.world.create(
                name,
                self.random.randint(1, 4),
                factor,
                min_insync_replicas=str(self.random.randint(1, factor)),
                unclean_leader_election_enable=self.random.choice(["true", "false"]),
            )

    def partitions(self) -> list[tuple[TopicImage, int, PartitionImage]]:
        return list(self.world.follower.partitions())

    # --- what must hold after each decision ---
    def check(self, records: Sequence[Any]) -> None:
        image, cluster = self.world.follower, self.world.controller
        changes = Counter(
            (each.topic_id, each.partition_id)
            for each in records
            if isinstance(each, PartitionChangeRecord)
        )
        clears = any(isinstance(each, ClearElrRecord) for each in records)
        for broker_id in self.world.brokers:
            hosted = {(each.name, index) for each, index, _ in image.partitions_of(broker_id)}
            assert hosted == {
                (topic.name, index)
                for topic, index, partition in self.partitions()
                if broker_id in partition.replicas
            }
        for topic, index, new in self.partitions():
            where = f"{topic.name}-{index}: {new} after {records}"
            at = topic.name, index
            isr, elr = set(new.isr), set(new.eligible_leader_replicas)
            assert len(set(new.replicas)) == len(new.replicas) == len(new.directories), where
            assert isr | elr <= set(new.replicas) and not isr & elr, where
            assert not elr or len(isr) < cluster.min_isr(topic.name), where
            alive = {each for each in new.replicas if is_active(image.brokers.get(each))}
            if new.leader == NO_LEADER:
                assert not (isr or elr) & alive, where
                is_named = isr or elr or new.last_known_elr
                assert is_named or cluster.allows_unclean_election(topic.name), where
            else:
                assert new.leader in isr & alive, where
            assert isr <= alive or (not self.has_elr and new.leader == NO_LEADER), where
            old = self.before.get(at)
            if old is not None:
                grown = new.partition_epoch - old.partition_epoch
                had_elr = bool(old.eligible_leader_replicas or old.last_known_elr)
                assert grown == changes[topic.topic_id, index] + (clears and had_elr), where
                assert 0 <= new.leader_epoch - old.leader_epoch <= grown, where
                assert new.leader == old.leader or new.leader_epoch > old.leader_epoch, where
            self.before[at] = new

    def living_leader(self) -> tuple[TopicImage, int, PartitionImage] | None:
        """A partition whose leader is operational. In a new epoch it must have all records."""
        topic, index, partition = self.random.choice(self.partitions())
        at, leader = (topic.name, index), partition.leader
        if leader == NO_LEADER or not self.world.brokers[leader].is_alive:
            return None
        if self.epochs.get(at) != partition.leader_epoch:
            self.epochs[at] = partition.leader_epoch
            length = self.lengths[at, leader]
            if self.has_elr and partition.leader_recovery_state != RECOVERING:
                assert length >= self.committed[at], (at, partition, self.committed[at])
            self.committed[at] = min(length, self.committed[at])
            for replica in partition.replicas:  # a follower cuts what its leader does not have
                self.lengths[at, replica] = min(length, self.lengths[at, replica])
        return topic, index, partition

    # --- what can happen ---
    def write(self) -> None:
        found = self.living_leader()
        if found is None:
            return
        topic, index, partition = found
        at, nodes = (topic.name, index), self.world.brokers
        self.lengths[at, partition.leader] += 1
        if all(nodes[each].is_alive for each in partition.isr):
            for replica in partition.isr:
                self.lengths[at, replica] = self.lengths[at, partition.leader]
            min_isr = min(self.world.controller.min_isr(topic.name), len(partition.replicas))
            if len(partition.isr) >= min_isr:
                self.committed[at] = self.lengths[at, partition.leader]

    def alter(self) -> None:
        found = self.living_leader()
        if found is None:
            return
        topic, index, partition = found
        at, leader = (topic.name, index), partition.leader
        isr = [leader]
        for replica in partition.replicas:
            if replica != leader and self.random.random() < 0.8:
                isr.append(replica)
        for replica in isr:
            if self.world.brokers[replica].is_alive:
                self.lengths[at, replica] = self.lengths[at, leader]
        result = self.world.alter(topic.name, index, isr)
        expected = [ErrorCode.NONE, ErrorCode.INELIGIBLE_REPLICA, ErrorCode.NEW_LEADER_ELECTED]
        assert result.error_code in expected, result

    def start(self) -> None:
        broker = self.random.choice(list(self.world.brokers.values()))
        if not broker.is_alive:
            answer = self.world.start(broker.broker_id)
            if isinstance(answer, KafkaError):
                assert answer.code == ErrorCode.DUPLICATE_BROKER_REGISTRATION

    def kill(self) -> None:
        """Cut the power of a broker's machine, losing all unflushed data."""
        broker = self.random.choice(list(self.world.brokers.values()))
        if broker.is_alive:
            broker.is_alive = False
            for at in self.before:
                self.lengths[at, broker.broker_id] = 0
            if self.random.random() < 0.5:
                self.world.commit(self.world.controller.lost(broker.broker_id, self.world.now))

    def stop(self) -> None:
        broker = self.random.choice(list(self.world.brokers.values()))
        broker.is_stopping = broker.is_alive

    def pause(self) -> None:
        """A broker stalls until its session expires, and then resumes."""
        broker = self.random.choice(list(self.world.brokers.values()))
        if broker.is_alive:
            broker.is_alive = False
            self.world.wait(10_000)
            broker.is_alive = True

    def unregister(self) -> None:
        broker = self.random.choice(list(self.world.brokers.values()))
        if not broker.is_alive and len(self.world.follower.brokers) > 2:
            request = UnregisterBrokerRequest(broker.broker_id)
            self.world.ask(self.world.controller.unregister_broker, request)

    def elect(self) -> None:
        topic, index, _ = self.random.choice(self.partitions())
        self.world.elect(topic.name, index, self.random.randrange(2))

    def reassign(self) -> None:
        topic, index, _ = self.random.choice(self.partitions())
        ids = list(self.world.follower.brokers)
        target = self.random.sample(ids, self.random.randint(1, min(3, len(ids))))
        wanted = None if self.random.random() < 0.3 else target
        self.world.reassign(topic.name, index, wanted)

    def switch_elr(self) -> None:
        level = int(not self.world.controller.has_elr)
        update = FeatureUpdateKey(ELR_VERSION, level, upgrade_type=1 if level else 2)
        request = UpdateFeaturesRequest(feature_updates=[update])
        self.world.ask(self.world.controller.update_features, request)
        assert self.world.controller.has_elr == level

    def wait(self) -> None:
        self.world.wait(self.random.randrange(12_000))

    def step(self) -> None:
        happenings = [self.write, self.alter, self.start, self.wait] * 3
        happenings += [self.kill, self.stop, self.pause, self.unregister, self.elect, self.reassign]
        happenings += [self.world.fail_over] if self.random.random() < 0.3 else []
        self.random.choice(happenings)()


@pytest.mark.sample(where=lambda seed: seed < 10)
@pytest.mark.parametrize("has_elr", [True, False], ids=["elr", "no-elr"])
@pytest.mark.search("seed", SEEDS)
def test_partitions_stay_sound(seed: int, has_elr: bool) -> None:
    story = Story(seed, has_elr)
    for _ in range(150):
        story.step()
        assert story.world.controller.image == story.world.follower
    image, copy = story.world.follower, MetadataImage()
    for record in image.records():
        copy.apply(record, image.offset)
    assert copy == image


@pytest.mark.sample(where=lambda seed: seed < 10)
@pytest.mark.search("seed", SEEDS)
def test_partitions_stay_sound_while_eligible_replicas_are_switched(seed: int) -> None:
    story = Story(seed, has_elr=False)
    for _ in range(30):
        for _ in range(5):
            story.step()
        story.switch_elr()


def test_brokers_change_their_state_as_the_table_has_it(monkeypatch: pytest.MonkeyPatch) -> None:
    seen = set()
    next_state = brokers.next_state

    def watched(*arguments: Any) -> tuple[State, State]:
        states = next_state(*arguments)
        seen.add(states)
        return states

    monkeypatch.setattr(brokers, "next_state", watched)
    for seed in range(10):
        story = Story(seed, has_elr=True)
        for _ in range(150):
            story.step()
    changes = {(before, after) for before, after in seen if before is not after}
    by_time = {(State.ACTIVE, State.FENCED), (State.SHUTTING_DOWN, State.FENCED)}
    assert changes | by_time == TRANSITIONS.keys()


@pytest.mark.parametrize("seed", SEEDS)
def test_replicas_are_spread_over_racks_and_leaders_over_brokers(seed: int) -> None:
    random = Random(seed)
    racks: list[str | None] = random.choice([[None], ["a", "b"], ["a", "b", "c", "d"]])
    registered = [
        RegisterBrokerRecord(broker_id=each, rack=random.choice(racks), fenced=each > 8)
        for each in random.sample(range(1, 12), 9)
    ]
    rack_of = {each.broker_id: each.rack for each in registered}
    factor = random.randint(1, len(registered))
    placed = place(registered, 30, factor, random)
    for replicas in placed:
        assert len(set(replicas)) == len(replicas) == factor
        per_rack = Counter(rack_of[each] for each in replicas)
        assert len(per_rack) == min(factor, len(set(rack_of.values())))
    leaders = Counter(replicas[0] for replicas in placed)
    alive = [each.broker_id for each in registered if not each.fenced]
    assert set(leaders) == set(alive)
    assert max(leaders.values()) - min(leaders.values()) <= 1
