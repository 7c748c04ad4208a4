"""A follower's log changes only as its current leader says."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.log.checkpoint import LOG_START_OFFSETS, RECOVERY_POINTS
from minikafka.engine.replica import fetcher
from minikafka.ruleset import RuleSet
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.fetch import (
    EpochEndOffset,
    FetchableTopicResponse,
    FetchRequest,
    FetchResponse,
    PartitionData,
    ReplicaState,
)
from minikafka.wire.messages.list_offsets import (
    EARLIEST,
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)

from .bench import CONFIG, TIMED_OUT, TOPIC_ID, Bench, copied

BACKOFF_MS = CONFIG.replica_fetch_backoff_ms


def follower(letters: str, **result: int) -> Bench:
    """A follower of broker 2 in epoch 5. It has records of epoch 1, and a fetch in flight."""
    b = Bench(leader=2, leader_epoch=5)
    b.respond(records=copied(letters, epoch=1), **result)
    return b


def tell_start(b: Bench, offset: int, error: int = 0) -> None:
    result = ListOffsetsPartitionResponse(partition_index=0, error_code=error, offset=offset)
    b.answer(ListOffsetsRequest, ListOffsetsResponse(0, [ListOffsetsTopicResponse("t", [result])]))


def respond_to_both(b: Bench, first: dict[str, Any], second: dict[str, Any]) -> None:
    results = [PartitionData(0, **first), PartitionData(1, **second)]
    topic = FetchableTopicResponse("", TOPIC_ID, results)
    b.answer(FetchRequest, FetchResponse(session_id=5, responses=[topic]))


def follower_of_two() -> Bench:
    b = follower("ab")
    b.add_partition(1, leader=2, leader_epoch=5)
    b.update()
    b.respond()
    return b


# --- requests ---
def test_a_fetch_says_who_asks_in_which_epoch_and_what_the_log_holds() -> None:
    b = follower("abcd", high_watermark=3, log_start_offset=2)
    ((leader, request, _),) = b.sent
    assert (leader, request.replica_state) == (2, ReplicaState(1, 10))
    assert request.topics[0].topic_id == TOPIC_ID
    (asked,) = request.topics[0].partitions
    assert (asked.current_leader_epoch, asked.last_fetched_epoch) == (5, 1)
    assert (asked.log_start_offset, asked.fetch_offset) == (2, 4)


def test_only_one_fetch_is_in_flight_to_a_leader() -> None:
    b = follower("a")
    b.change(leader=2)
    assert len(b.sent) == 1


def test_partitions_that_arrive_together_share_one_fetch() -> None:
    b = Bench()
    b.add_partition(1, leader=2)
    b.change(leader=2)
    assert (len(b.sent), b.fetch_offsets) == (1, [0, 0])


def test_a_former_leader_does_not_claim_an_epoch_in_which_it_wrote_nothing() -> None:
    b = Bench()
    b.write("a")
    b.change(leader=1)
    b.change(leader=2)
    (request,) = b.requests(FetchRequest)
    assert request.topics[0].partitions[0].last_fetched_epoch == 0


@pytest.mark.parametrize(
    "failure",
    [TIMED_OUT, FetchResponse(error_code=ErrorCode.INVALID_FETCH_SESSION_EPOCH, session_id=5)],
)
def test_a_failed_fetch_ends_the_session_whose_offsets_may_be_stale(failure: object) -> None:
    b = follower("ab")
    assert b.requests(FetchRequest)[0].session_epoch == 1
    b.answer(FetchRequest, failure)
    b.wait(BACKOFF_MS)
    assert b.requests(FetchRequest)[0].session_epoch == 0
    assert b.fetch_offsets == [2]


def test_the_session_of_a_former_leader_stops_vouching_for_a_partition() -> None:
    b = follower_of_two()
    b.change(leader=-1)
    b.respond(index=1)
    (request,) = b.requests(FetchRequest)
    assert (request.session_id, request.session_epoch) == (5, 3)
    assert [each.partitions for each in request.forgotten_topics_data] == [[0]]


def test_a_paused_partition_leaves_the_session() -> None:
    b = follower_of_two()
    b.respond(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)
    (request,) = b.requests(FetchRequest)
    assert [each.partitions for each in request.forgotten_topics_data] == [[0]]


def test_a_partition_that_returns_at_once_stays_in_the_session() -> None:
    b = follower("a")
    b.change(leader=-1)
    b.change(leader=2)
    b.respond()
    assert (b.fetch_offsets, b.requests(FetchRequest)[0].forgotten_topics_data) == ([1], [])


# --- late responses ---
@pytest.mark.parametrize("leaders", [[2], [3], [3, 2], [1], [-1]], ids=str)
@pytest.mark.parametrize(
    "result",
    [
        {"records": copied("x", 2, epoch=5)},
        {"high_watermark": 2},
        {"diverging_epoch": EpochEndOffset(1, 1)},
        {"error_code": ErrorCode.OFFSET_OUT_OF_RANGE},
    ],
    ids="".join,
)
def test_a_response_from_an_old_leader_epoch_is_ignored(leaders: list[int], result: Any) -> None:
    b = follower("ab")
    for leader in leaders:
        b.change(leader=leader)
    b.respond(**result)
    assert (b.letters, b.read()) == ("ab", "")
    assert b.requests(ListOffsetsRequest) == []


@pytest.mark.parametrize(("leader", "asked"), [(3, [3]), (1, []), (-1, [])])
def test_a_former_leader_gets_no_more_fetches(leader: int, asked: list[int]) -> None:
    b = follower("a")
    b.change(leader=leader)
    b.respond()
    assert [node_id for node_id, _, _ in b.sent] == asked


def test_the_end_of_a_backoff_does_not_make_a_new_leader_fetch() -> None:
    b = follower("a")
    b.answer(FetchRequest, TIMED_OUT)
    b.change(leader=1)
    b.wait(BACKOFF_MS)
    assert b.sent == []


def test_a_new_leader_drops_the_fetch_that_it_was_about_to_send() -> None:
    b = follower_of_two()
    b.change(leader=2)
    b.change(leader=1)
    b.respond(index=1)
    assert b.fetch_offsets == []


def test_a_removed_replica_stops_fetching() -> None:
    b = follower("a")
    b.change(replicas=[2, 3], isr=[2, 3])
    b.respond(records=copied("b", 1, epoch=5))
    assert b.sent == []


def test_a_long_response_is_handled_to_its_end_before_the_next_fetch(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(fetcher, "EPOCHS_PER_TURN", 1)
    b = follower_of_two()
    respond_to_both(b, {"records": copied("c", 2, epoch=5)}, {"records": copied("x", epoch=5)})
    assert b.sent == []
    b.wait(1)
    assert b.fetch_offsets == [3, 1]


# --- copying ---
@pytest.mark.parametrize(
    "result",
    [
        {"error_code": ErrorCode.FENCED_LEADER_EPOCH},
        {"records": copied("c", 2, epoch=5)[:-1] + b"?"},
        {"records": copied("b", 1, epoch=1)},
    ],
    ids=["error", "damaged", "repeated"],
)
def test_a_bad_result_neither_appends_nor_commits(result: Any) -> None:
    b = follower("ab")
    b.respond(high_watermark=2, **result)
    assert (b.letters, b.read(), b.sent) == ("ab", "", [])
    b.wait(BACKOFF_MS)
    assert b.fetch_offsets == [2]


def test_a_result_for_a_paused_partition_is_ignored() -> None:
    b = follower_of_two()
    b.respond(error_code=ErrorCode.FENCED_LEADER_EPOCH)
    b.respond(high_watermark=2)
    assert b.read() == ""


def test_a_follower_commits_only_what_it_has() -> None:
    assert follower("ab", high_watermark=9).partition.high_watermark == 2


def test_a_followers_high_watermark_does_not_go_back() -> None:
    b = follower("abc", high_watermark=2)
    b.respond(high_watermark=1)
    assert b.read() == "ab"


def test_a_follower_deletes_no_record_above_its_high_watermark() -> None:
    assert follower("abc", high_watermark=1, log_start_offset=2).letters == "bc"


# --- truncating ---
def test_a_follower_keeps_uncommitted_records_until_a_leader_objects() -> None:
    b = follower("abc", high_watermark=1)
    b.change(leader=3)
    assert b.letters == "abc"
    b.start()
    b.join()
    assert b.fetch_offsets == [3]


@pytest.mark.parametrize(
    ("epoch", "end_offset", "left"),
    [(3, 3, "abc"), (1, 1, "a"), (1, 0, ""), (1, 3, "ab"), (2, 9, "ab"), (2, 1, "ab")],
)
def test_a_follower_truncates_where_the_logs_diverge(
    epoch: int, end_offset: int, left: str
) -> None:
    b = follower("ab")
    b.respond(records=copied("cd", 2, epoch=3))
    b.respond(diverging_epoch=EpochEndOffset(epoch, end_offset), high_watermark=9)
    assert b.letters == left
    assert b.fetch_offsets == [len(left)]
    assert b.read() == "", "the rest may have diverged too"


def test_records_that_replace_committed_ones_are_not_committed_yet() -> None:
    b = follower("abc", high_watermark=3)
    b.respond(diverging_epoch=EpochEndOffset(1, 1))
    b.respond(records=copied("xy", 1, epoch=5), high_watermark=1)
    assert (b.letters, b.read()) == ("axy", "a")


def test_a_truncation_lowers_the_stored_recovery_point() -> None:
    b = follower_of_two()
    b.respond(index=1, records=copied("x", epoch=1))
    b.flush()
    diverged = {"diverging_epoch": EpochEndOffset(1, 1)}
    respond_to_both(b, diverged, diverged)  # the second log has nothing to remove
    assert b.stored(RECOVERY_POINTS) == 1


def test_a_truncation_by_a_replaced_rule_lowers_the_stored_recovery_point() -> None:
    b = follower("ab", high_watermark=1)
    b.flush()
    b.replicas.rules = RuleSet(
        {"offset_to_follow_from": lambda high_watermark, log_end_offset: high_watermark}
    )
    b.change(leader=3)
    assert b.stored(RECOVERY_POINTS) == 1


def test_an_old_start_offset_does_not_hide_records_that_follow_a_truncation() -> None:
    b = follower("abcd", high_watermark=4, log_start_offset=3)
    b.flush()
    b.respond(diverging_epoch=EpochEndOffset(1, 1))
    assert b.stored(LOG_START_OFFSETS) == 1


@pytest.mark.parametrize(("cleaned_to", "left"), [(2, "ab"), (3, "")])
def test_a_log_that_lost_records_have_compacted_is_copied_again(cleaned_to: int, left: str) -> None:
    b = follower("abc", high_watermark=3)
    b.partition.log.cleaned_to = cleaned_to
    b.respond(diverging_epoch=EpochEndOffset(1, 2))
    assert b.letters == left


def test_a_compacted_log_can_be_truncated_below_its_start() -> None:
    b = follower("abcd", high_watermark=4, log_start_offset=3)
    b.partition.log.cleaned_to = 4
    b.respond(diverging_epoch=EpochEndOffset(1, 1))
    assert b.fetch_offsets == [1]


# --- out of range ---
@pytest.mark.parametrize("start", [1, 7])
def test_a_follower_that_is_out_of_range_restarts_at_the_leaders_first_record(start: int) -> None:
    b = follower("ab", high_watermark=2)
    b.flush()
    b.respond(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)
    (asked,) = b.requests(ListOffsetsRequest)[0].topics[0].partitions
    assert (asked.timestamp, asked.current_leader_epoch) == (EARLIEST, 5)
    tell_start(b, start)
    assert (b.letters, b.fetch_offsets) == ("", [start])
    assert b.partition.high_watermark == b.stored(RECOVERY_POINTS) == start


def test_a_refused_lookup_does_not_empty_the_log() -> None:
    b = follower("ab")
    b.respond(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)
    tell_start(b, 0, ErrorCode.FENCED_LEADER_EPOCH)
    assert b.letters == "ab"


def test_a_start_offset_from_an_old_leader_epoch_does_not_empty_the_log() -> None:
    b = follower("ab")
    b.respond(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)
    b.change(leader=2)
    b.respond(error_code=ErrorCode.UNKNOWN_LEADER_EPOCH)  # it is paused again
    tell_start(b, 7)
    assert b.letters == "ab"


def test_a_late_start_offset_does_not_empty_a_log_that_is_being_copied_again() -> None:
    b = follower("ab")
    b.respond(error_code=ErrorCode.OFFSET_OUT_OF_RANGE)
    b.wait(BACKOFF_MS)
    b.respond(records=copied("c", 2, epoch=5))
    tell_start(b, 0)
    assert b.letters == "abc"
