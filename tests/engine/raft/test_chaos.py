"""The invariants of the quorum hold under random faults, and each of them catches a fault.

To run more seeds than the default, set `MINIKAFKA_SEEDS=5000` or use `chaos.py`.
"""

from __future__ import annotations

import os

import pytest

from minikafka.engine.raft.quorum_state import NOBODY
from minikafka.engine.raft.raft import TRANSITIONS, Raft, Role
from minikafka.wire.messages.vote import VoteRequest
from minikafka.wire.schema import Message
from tests.engine.raft.chaos import Chaos

pytestmark = pytest.mark.slow

SEEDS = range(int(os.environ.get("MINIKAFKA_SEEDS", "25")))


def test_a_quorum_survives() -> None:
    seen = set()
    for seed in SEEDS:
        try:
            seen |= Chaos(seed).play().transitions
        except Exception as error:
            raise AssertionError(f"python -m tests.engine.raft.chaos {seed} {seed + 1}") from error
    assert seen <= TRANSITIONS.keys()
    if len(SEEDS) >= 25:
        assert len(seen) >= 14  # the stories come to most of what can happen


def test_the_same_seed_gives_the_same_story() -> None:
    def story(seed: int) -> list[str]:
        lines: list[str] = []
        chaos = Chaos(seed)
        chaos.world.on_event = lambda *event: lines.append(f"{chaos.world.now} {event}")
        chaos.world.on_message = lambda *sent: lines.append(f"{chaos.world.now} {sent}")
        chaos.play()
        return lines

    first = story(3)
    assert first == story(3)
    assert len(first) > 100 and first != story(4)


class VotesForAll(Raft):
    """A voter that forgets which candidate it voted for."""

    def _on_vote(self, request: VoteRequest, now: int) -> Message:
        if self.role is Role.UNATTACHED:
            self.election = self.election._replace(voted_id=NOBODY)
        return super()._on_vote(request, now)


class SavesNothing(Raft):
    """A voter that loses its election state in a power cut."""

    def save(self) -> None:
        pass


class BelievesAnyHighWatermark(Raft):
    """A follower that adopts a new leader's high watermark before the leader has established it."""

    def commit(self, end_offset: int, now: int) -> None:
        super().commit(end_offset, now)
        self.high_watermark = max(0, end_offset)


class CountsBeforeItsFlush(Raft):
    """A voter that acknowledges a record before flushing it."""

    @property
    def flushed_end_offset(self) -> int:
        return self.log.end_offset


class VotesForShortLogs(Raft):
    """A voter that does not compare the candidate's log with its own."""

    def _on_vote(self, request: VoteRequest, now: int) -> Message:
        asked = request.topics[0].partitions[0]
        asked.last_offset_epoch = asked.replica_epoch - (not asked.pre_vote)
        asked.last_offset = 1 << 40
        return super()._on_vote(request, now)


@pytest.mark.parametrize(
    ("fault", "invariant"),
    [
        (VotesForAll, "SingleLeader"),
        (SavesNothing, "MonotonicEpoch"),
        (BelievesAnyHighWatermark, "MonotonicHighWatermark"),
        (CountsBeforeItsFlush, "MajorityReachedHighWatermark"),
        (VotesForShortLogs, "ConsistentCommittedData"),
    ],
)
def test_each_invariant_catches_a_fault(fault: type[Raft], invariant: str) -> None:
    caught = set()
    for seed in range(400):
        try:
            Chaos(seed, fault).play()
        except AssertionError as error:
            caught.add(str(error).partition(":")[0])
        if invariant in caught:
            return
    pytest.fail(f"{invariant} caught nothing, but others did: {caught}")
