"""Every replica that the controller may regard as in sync has every committed record."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.replica.isr_changes import RETRY_MS
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.alter_partition import (
    AlterPartitionRequest,
    AlterPartitionResponse,
    PartitionResult,
    TopicResult,
)

from .bench import CONFIG, TIMED_OUT, TOPIC_ID, Bench, copied

LAG_MS = CONFIG.replica_lag_time_max_ms


def proposed(b: Bench) -> list[list[int]]:
    """The ISRs in the unanswered requests."""
    asked = [each.topics[0].partitions[0] for each in b.requests(AlterPartitionRequest)]
    return [[member.broker_id for member in each.new_isr_with_epochs] for each in asked]


def result(**fields: Any) -> AlterPartitionResponse:
    told = PartitionResult(**{"leader_epoch": 0, "partition_epoch": 1} | fields)
    return AlterPartitionResponse(topics=[TopicResult(TOPIC_ID, [told])])


def reply(b: Bench, **fields: Any) -> None:
    b.answer(AlterPartitionRequest, result(**fields))


def expanding() -> Bench:
    """The leader has proposed to add broker 3, which has been silent since, and lacks "a"."""
    b = Bench(isr=[1, 2])
    b.fetch(3, offset=0)
    b.write("a")
    b.fetch(2, offset=1)
    b.wait(LAG_MS + 1)
    assert proposed(b) == [[1, 2, 3]]
    return b


def shrinking(**options: int) -> Bench:
    """The leader has proposed to remove broker 3, which lacks "a"."""
    b = Bench(**options)
    b.write("a")
    b.fetch(2, offset=1)
    b.wait(LAG_MS + 1)
    assert proposed(b) == [[1, 2]]
    return b


# --- joining ---
def test_a_follower_joins_only_with_every_committed_record() -> None:
    b = Bench(isr=[1, 2])
    b.write("abc")
    b.fetch(2, offset=2)
    b.fetch(3, offset=1)
    assert proposed(b) == []
    b.fetch(3, offset=2)
    assert proposed(b) == [[1, 2, 3]]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_follower_joins_only_with_all_that_the_last_leader_may_have_committed(
    restarts: bool,
) -> None:
    b = Bench(leader=2, isr=[1, 2])
    b.respond(records=copied("ab"))
    b.change(leader=1)
    if restarts:
        b.start()
        b.join()
    b.fetch(3, offset=1)
    assert proposed(b) == []
    b.fetch(3, offset=2)
    assert proposed(b) == [[1, 2, 3]]


def test_a_leader_that_missed_an_epoch_does_not_trust_its_high_watermark() -> None:
    b = Bench(isr=[1, 2])
    b.write("a")
    b.decide(leader=2)
    b.change(leader=1)
    b.fetch(3, offset=0)
    assert proposed(b) == []


@pytest.mark.parametrize(
    "state",
    [{"epoch": 29}, {"epoch": 30, "fenced": True}, {"epoch": 30, "in_controlled_shutdown": True}],
    ids=str,
)
def test_only_an_active_broker_in_its_registered_epoch_joins(state: Any) -> None:
    b = Bench(isr=[1, 2])
    b.register(3, **state)
    b.fetch(3, offset=0)
    assert proposed(b) == []


def test_a_proposal_names_the_epochs_in_which_it_was_true_even_when_it_is_repeated() -> None:
    b = Bench(isr=[1, 2], leader_epoch=4, partition_epoch=6)
    b.fetch(2, 3, offset=0)
    b.register(3, epoch=31)
    b.fetch(3, offset=0, broker_epoch=31)
    b.answer(AlterPartitionRequest, TIMED_OUT)
    b.wait(RETRY_MS)
    (request,) = b.requests(AlterPartitionRequest)
    (asked,) = request.topics[0].partitions
    assert (request.broker_id, request.broker_epoch) == (1, 10)
    assert (asked.leader_epoch, asked.partition_epoch) == (4, 6)
    assert [each.broker_epoch for each in asked.new_isr_with_epochs] == [10, 20, 30]


def test_a_commit_waits_for_a_proposed_member_until_the_controller_refuses_it() -> None:
    b = expanding()
    assert b.read() == ""
    reply(b, error_code=ErrorCode.INELIGIBLE_REPLICA)
    b.write("b")
    assert b.read() == "a"


@pytest.mark.parametrize(
    "response",
    [
        TIMED_OUT,
        AlterPartitionResponse(error_code=ErrorCode.NOT_CONTROLLER, topics=result(isr=[1]).topics),
        result(error_code=ErrorCode.UNKNOWN_SERVER_ERROR),
        result(error_code=ErrorCode.INVALID_UPDATE_VERSION),
        result(error_code=ErrorCode.FENCED_LEADER_EPOCH),
        result(error_code=ErrorCode.NEW_LEADER_ELECTED),
        result(error_code=ErrorCode.INVALID_REQUEST),
        result(isr=[1, 2], leader_epoch=1),
    ],
)
def test_a_commit_waits_for_a_member_that_may_have_been_accepted(response: object) -> None:
    b = expanding()
    b.answer(AlterPartitionRequest, response)
    b.fetch(2, offset=1)
    assert b.read() == ""
    b.fetch(3, offset=1)
    assert b.read() == "a"


def test_a_commit_waits_for_a_follower_that_is_about_to_be_proposed() -> None:
    b = Bench(isr=[1])
    b.fetch(2, 3, offset=0)
    b.write("a")
    b.fetch(2, offset=1)
    assert (proposed(b), b.read()) == ([[1, 2]], "")


@pytest.mark.parametrize("is_accepted", [False, True])
def test_old_metadata_does_not_undo_an_expansion(is_accepted: bool) -> None:
    b = expanding()
    if is_accepted:
        reply(b, isr=[1, 2, 3])
    b.replicas.assign_all(b.now)
    assert b.read() == ""


def test_metadata_that_lags_behind_the_responses_does_not_shrink_the_isr() -> None:
    b = shrinking()
    reply(b, isr=[1, 2])
    b.fetch(3, offset=1)
    reply(b, isr=[1, 2, 3], partition_epoch=2)
    b.change(isr=[1, 2])
    assert b.partition.isr == (1, 2, 3)


def test_a_proposed_member_does_not_count_towards_the_minimum() -> None:
    b = Bench(min_isr=2, isr=[1])
    b.write("a", acks=1)
    b.fetch(2, offset=1)
    assert b.read() == ""
    with pytest.raises(KafkaError, match="NOT_ENOUGH_REPLICAS"):
        b.write("x")
    reply(b, isr=[1, 2])
    assert b.read() == "a"


# --- leaving ---
def test_a_commit_waits_for_a_lagging_member_until_the_controller_has_removed_it() -> None:
    b = shrinking()
    assert b.read() == ""
    reply(b, isr=[1, 2])
    assert b.read() == "a"


def test_a_member_whose_removal_was_refused_still_counts() -> None:
    b = shrinking()
    reply(b, error_code=ErrorCode.INELIGIBLE_REPLICA)
    assert (b.partition.isr, b.read()) == ((1, 2, 3), "")


def test_acks_all_is_refused_as_soon_as_the_controller_has_shrunk_the_isr() -> None:
    b = shrinking(min_isr=3)
    reply(b, isr=[1, 2])
    with pytest.raises(KafkaError, match="NOT_ENOUGH_REPLICAS"):
        b.write("x")


def test_a_follower_stays_if_it_is_one_fetch_behind_and_leaves_if_it_is_stuck() -> None:
    b = Bench()
    for offset in range(4):
        b.write("a")
        b.fetch(2, offset=offset)
        b.fetch(3, offset=0)
        b.wait(LAG_MS // 2)
    assert proposed(b) == [[1, 2]]


# --- one proposal at a time ---
def test_a_shrink_does_not_replace_an_undecided_expansion() -> None:
    b = expanding()
    b.write("b")
    b.wait(LAG_MS + 1)  # broker 2 lags too
    assert b.read() == ""


def test_an_expansion_does_not_replace_an_undecided_one() -> None:
    b = Bench(isr=[1])
    b.fetch(2, offset=0)
    b.write("a")
    b.wait(LAG_MS + 1)
    b.fetch(3, offset=1)
    assert (proposed(b), b.read()) == ([[1, 2]], "")


@pytest.mark.parametrize(
    ("error", "repeated"),
    [(ErrorCode.UNKNOWN_SERVER_ERROR, [[1, 2, 3]]), (ErrorCode.INVALID_UPDATE_VERSION, [])],
)
def test_a_proposal_is_repeated_unless_it_is_outdated(error: int, repeated: object) -> None:
    b = expanding()
    reply(b, error_code=error)
    b.wait(RETRY_MS)
    assert proposed(b) == repeated


def test_a_late_response_does_not_undo_newer_metadata() -> None:
    b = shrinking()
    b.decide(isr=[1, 2])
    b.change(isr=[1, 2, 3])
    reply(b, isr=[1, 2])
    assert b.read() == ""


@pytest.mark.parametrize("late", [TIMED_OUT, result(error_code=ErrorCode.INELIGIBLE_REPLICA)])
def test_the_failure_of_an_old_proposal_does_not_end_a_newer_one(late: object) -> None:
    b = shrinking()
    b.change(isr=[1, 2])
    b.fetch(3, offset=1)
    b.answer(AlterPartitionRequest, late)
    b.wait(RETRY_MS)
    assert proposed(b) == [[1, 2, 3]]


@pytest.mark.parametrize("leader", [1, 2])
@pytest.mark.parametrize("response", [TIMED_OUT, result(isr=[1, 2])])
def test_a_proposal_ends_with_its_leader_epoch(leader: int, response: object) -> None:
    b = shrinking()
    b.change(leader=leader)
    b.answer(AlterPartitionRequest, response)
    b.wait(RETRY_MS)
    assert (proposed(b), b.read()) == ([], "")
