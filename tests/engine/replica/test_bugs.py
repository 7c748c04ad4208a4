"""Each invariant catches a bug, most of them Kafka's own."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.log.epochs import LeaderEpochs
from minikafka.engine.replica.leadership import Leadership
from minikafka.rules import partitions

from .test_properties import check, play
from .world import CONTROLLER, World


def cut_at_high_watermark(high_watermark, log_end_offset):
    """Kafka before KIP-101: a follower truncates without asking the leader."""
    return high_watermark


def compare_no_epochs(*arguments):
    """A leader that sees only whether the follower's offset exists: histories mix (KIP-279)."""
    return False


def commit_with_too_few(*arguments):
    """Kafka before KIP-966: the high watermark advances, however small the ISR."""
    return partitions.high_watermark(*arguments[:-1], min_isr=1)


def wait_for_nobody(high_watermark, log_end_offset, *rest):
    """A leader that treats its whole log as committed."""
    return log_end_offset


class CopiesNoEpochs(LeaderEpochs):
    """Only leaders record where an epoch began; followers do not."""

    __slots__ = ()

    def assign(self, epoch: int, start_offset: int) -> None:
        self.saved = epoch


@pytest.mark.slow
@pytest.mark.parametrize(
    ("place", "bug", "invariants"),
    [
        ("ruleset.OUR_RULES.offset_to_follow_from", cut_at_high_watermark, "StrongIsr LogsAgree"),
        ("ruleset.OUR_RULES.has_diverged", compare_no_epochs, "LogsAgree"),
        ("ruleset.OUR_RULES.high_watermark", commit_with_too_few, "StrongIsr LogsAgree"),
        ("ruleset.OUR_RULES.high_watermark", wait_for_nobody, "StrongIsr"),
        ("engine.log.recovery.LeaderEpochs", CopiesNoEpochs, "TrueEpochs"),
    ],
)
def test_an_invariant_catches(
    place: str, bug: Any, invariants: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(f"minikafka.{place}", bug)
    for seed in range(100):
        try:
            play(seed)
        except AssertionError as error:
            assert str(error).partition(":")[0] in invariants.split(), f"seed {seed}"
            return
    pytest.fail("not in 100 seeds")


class ForgetsProposals(Leadership):
    """Without KIP-497's maximal ISR: the leader ignores replicas that may already be in the ISR."""

    __slots__ = ()

    def joining(self) -> list[int]:
        return []


def accept_without_being_heard() -> World:
    """The controller adds 3 to the ISR. The leader is not notified, and 3 cannot fetch."""
    world = World(min_isr=2)
    world.run(300)
    world.kill(3)
    world.run(400)
    assert world.isr == (1, 2)
    alter = world.alter

    def alter_and_cut(body: Any) -> Any:
        answer = alter(body)
        world.apart |= {frozenset((1, CONTROLLER)), frozenset((1, 3))}
        return answer

    world.alter = alter_and_cut  # type: ignore[method-assign]
    world.start(3)
    world.run(50)
    assert world.isr == (1, 2, 3)
    world.produce("x")
    world.run(400)
    return world


def test_who_may_be_in_the_isr_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    world = accept_without_being_heard()
    assert world.acknowledged == {}
    check(world)
    monkeypatch.setattr("minikafka.engine.replica.partition.Leadership", ForgetsProposals)
    world = accept_without_being_heard()
    assert world.acknowledged == {0: "x"}
    with pytest.raises(AssertionError, match="StrongIsr: 3"):
        check(world)
