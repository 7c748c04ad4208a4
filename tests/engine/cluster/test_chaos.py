"""A cluster loses no data under random faults, and each invariant catches a bug.

`make chaos` plays any seeds.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from typing import Any

import pytest

from minikafka.engine.broker.delayed_produce import Waiting
from minikafka.engine.broker.registration import Registration
from minikafka.engine.group.offsets import Offsets
from minikafka.engine.group.records import GroupRecord
from minikafka.engine.log.producers import Producers
from minikafka.engine.metadata.image import PartitionImage
from minikafka.engine.replica.partition import Partition
from minikafka.lab.experiments.search.shrinking import shrink
from minikafka.record.batch import BatchHeader
from minikafka.wire.errors import ErrorCode
from tests.chaos.chaos import Chaos
from tests.chaos.schedules import Fault, invent

pytestmark = pytest.mark.slow

RARE = {
    4556: "a delayed request creates a deleted topic again",
    6286: "a restarted broker gets the retry of an earlier batch",
    8395: "the same, after a partition has moved",
}


@pytest.mark.sample(where=lambda seed: seed < 4 or seed in RARE)
@pytest.mark.search("seed", [*range(40), *RARE], weight=4)
def test_a_cluster_survives(seed: int) -> None:
    assert Chaos(seed).outcome() is None, f"make chaos ARGS='--seeds {seed}'"


def test_a_story_can_be_printed_and_read() -> None:
    for seed in range(200):
        faults = invent(seed).faults
        assert [Fault.parse(str(each)) for each in faults] == faults
    with pytest.raises(ValueError, match="not a fault: 12 explode broker-1"):
        Fault.parse("12 explode broker-1")


def test_the_same_seed_gives_the_same_story() -> None:
    def play(seed: int) -> tuple[int, int, dict[Any, int]]:
        chaos = Chaos(seed)
        chaos.play()
        return chaos.sim.now, chaos.sim.count, chaos.invariants.committed

    first = play(3)
    assert first == play(3)
    assert first[1] > 1000


def test_a_story_is_shrunk_to_what_it_needs() -> None:
    faults = invent(0).faults
    needed = {faults[1], faults[-1]}
    assert {*shrink(faults, lambda fewer: needed <= {*fewer})} == needed


# --- deliberate bugs ---
class LeadsUnasked(Partition):
    """A replica that acts as leader regardless of the controller's choice."""

    __slots__ = ()

    def become_follower(self, image: PartitionImage) -> bool:
        return self.become_leader(image, 0)


class ForgetsEpochs(Partition):
    """A follower that restarts its epoch count."""

    __slots__ = ()

    def become_follower(self, image: PartitionImage) -> bool:
        return super().become_follower(image._replace(leader_epoch=0))


class BelievesOnlyItself(Partition):
    """A new leader that treats nothing as committed until it has heard from its followers."""

    __slots__ = ()

    def become_leader(self, image: PartitionImage, now: int, may_join: Any = None) -> bool:
        self.high_watermark = self.log.log_start_offset
        return super().become_leader(image, now, may_join)


class ComparesNoEpochs(Partition):
    """A leader that sees only whether the follower's offset exists (KIP-279)."""

    __slots__ = ()

    def diverging_epoch(self, offset: int, last_fetched_epoch: int) -> tuple[int, int] | None:
        return None


def commit_all(high_watermark, log_end_offset, *rest):
    """A leader that treats its whole log as committed."""
    return log_end_offset


class KnowsNoProducers(Producers):
    """A log that appends a retried batch a second time."""

    def check(self, header: BatchHeader, from_client: bool) -> None:
        return None


class KeepsTheFirst(Offsets):
    """A coordinator that stores only the first offset that a group commits."""

    def apply(self, record: GroupRecord, record_offset: int) -> None:
        if (record.key.topic, record.key.partition) not in self.of(record.key.group):
            super().apply(record, record_offset)


def first_voter(high_watermark, voter_end_offsets, epoch_start_offset):
    """A quorum leader that commits what any voter has."""
    return max(high_watermark, *voter_end_offsets)


def answer_at_once(self: Waiting) -> ErrorCode:
    """A leader that acknowledges unreplicated records."""
    return ErrorCode.NONE


def take_turns(key: bytes, partition_count: int, turns: Iterator[int] = count()) -> int:  # noqa: B008
    """A producer that spreads the records of a key over all partitions."""
    return next(turns) % partition_count


def keep_leader(old: PartitionImage, new: PartitionImage, rules: Any) -> tuple[int, bool]:
    """A controller that keeps a leader that has left the ISR."""
    return (old.leader if old.leader >= 0 else new.replicas[0]), False


class DeniesLosses(Registration):
    """A broker that claims to have all its records, even if its machine has lost power."""

    def advance(self, now: int) -> None:
        if before := self.metadata.image.brokers.get(self.request.broker_id):
            self.previous_epoch = before.broker_epoch
        super().advance(now)


KILL = "5000 kill broker-1 for 3000"
ALL_REPLICAS_DIE = """
    1000 move orders-0 2,4,5
    8000 kill broker-4 for 20000
    9000 kill broker-5 for 20000
    9500 power broker-2 for 50
"""
CUT_OFF = """
    5000 cut broker-1 broker-2 for 24000
    5000 cut broker-1 broker-3 for 24000
"""
ONE_AFTER_ANOTHER = """
    5000 stop broker-1 for 100
    5020 stop broker-2 for 100
"""
ANSWERS_ARE_LOST = """
    3000 loss broker-1 producer-1 for 9000
    3000 loss broker-2 producer-1 for 9000
    3000 loss broker-3 producer-1 for 9000
"""


@pytest.mark.parametrize(
    ("invariant", "place", "bug", "seed", "story"),
    [
        ("SingleLeader", "engine.replica.manager.Partition", LeadsUnasked, 2, KILL),
        ("MonotonicEpoch", "engine.replica.manager.Partition", ForgetsEpochs, 2, ONE_AFTER_ANOTHER),
        ("MonotonicHighWatermark", "engine.replica.manager.Partition", BelievesOnlyItself, 2, KILL),
        (
            "ConsistentCommittedData",
            "engine.replica.manager.Partition",
            ComparesNoEpochs,
            1,
            CUT_OFF,
        ),
        ("LeaderInIsr", "engine.controller.elections._elect", keep_leader, 2, KILL),
        ("WeakIsr", "ruleset.OUR_RULES.high_watermark", commit_all, 2, KILL),
        ("StrongIsr", "engine.broker.member.Registration", DeniesLosses, 0, ALL_REPLICAS_DIE),
        (
            "MajorityReachedHighWatermark",
            "ruleset.OUR_RULES.committed_offset",
            first_voter,
            2,
            KILL,
        ),
        (
            "lost-write",
            "engine.broker.delayed_produce.Waiting.outcome",
            answer_at_once,
            1,
            CUT_OFF,
        ),
        ("duplicate", "engine.log.log.Producers", KnowsNoProducers, 2, ANSWERS_ARE_LOST),
        ("nonmonotonic-send", "ruleset.OUR_RULES.partition_of_key", take_turns, 2, KILL),
        ("lost-commit", "engine.group.shard.Offsets", KeepsTheFirst, 2, KILL),
    ],
)
def test_an_invariant_catches(
    invariant: str, place: str, bug: Any, seed: int, story: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    faults = [Fault.parse(line) for line in story.strip().splitlines()]
    monkeypatch.setattr(f"minikafka.{place}", bug)
    quick = {"cluster.fast.failover.enable": "true", "trusts.killed.logs": "true"}
    wrong = Chaos(seed, faults, setup=quick if bug is DeniesLosses else None).outcome()
    assert wrong is not None and wrong.partition(":")[0] == invariant, wrong


@pytest.mark.filterwarnings("error", "ignore::ResourceWarning")  # from earlier tests' garbage
def test_a_story_may_cut_off_a_client_that_does_not_exist_yet() -> None:
    fault = Fault(100, "cut", "broker-1", "consumer-7", for_ms=100)
    assert Chaos(1, [fault], setup={"tail.ms": "300"}).outcome() is None
