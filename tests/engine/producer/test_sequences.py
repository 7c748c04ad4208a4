"""Sequence numbers let a broker write each batch once and in order, whatever fails."""

from __future__ import annotations

import pytest

from minikafka.engine.producer.accumulator import SEQUENCE_MASK, ProducerId
from minikafka.engine.producer.config import ProducerConfig
from minikafka.engine.producer.sender import LAST_EPOCH
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.common import LeaderIdAndEpoch
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest
from minikafka.wire.messages.produce import ProduceResponse

from .sending import Sending
from .test_producer import header_of, produced

RETRIABLE = ErrorCode.NOT_ENOUGH_REPLICAS
FINAL = ErrorCode.INVALID_RECORD
GAP = ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
TOO_LARGE = ErrorCode.MESSAGE_TOO_LARGE


def move_leader(b: Sending) -> None:
    """The producer learns that broker 2 leads t-0."""
    b.cluster.leaders["t", 0] = 2
    b.cluster.epochs["t", 0] = 1
    b.node.metadata.learn_leader("t", 0, LeaderIdAndEpoch(2, 1), [])


def expired_in_flight() -> Sending:
    """The batch "ab" has failed for the program, but its retry is still in flight."""
    b = Sending(request_timeout_ms=3_000, delivery_timeout_ms=3_000)
    b.send("ab")
    b.wait(1_000)
    b.reply("ab", RETRIABLE)
    b.wait(2_000)
    assert b.futures["a"].error() is not None
    assert b.flying == [("ab", 0, 0)]
    return b


# --- numbering ---
def test_by_default_each_record_is_numbered_and_waits_for_all_replicas() -> None:
    b = Sending()
    b.send("ab", "c")
    b.send("d", partition=1)
    assert b.flying == [("ab", 0, 0), ("c", 0, 2), ("d", 0, 0)]
    assert b.requests()[0].body.acks == -1
    assert header_of(b.requests()[0]).producer_id == b.cluster.producer_id


@pytest.mark.parametrize("promise", [{"enable_idempotence": True}, {"transactional_id": "x"}])
@pytest.mark.parametrize(
    "config", [{"acks": 1}, {"retries": 0}, {"max_in_flight_requests_per_connection": 6}], ids=str
)
def test_a_config_that_would_void_idempotence_is_refused(promise: dict, config: dict) -> None:
    with pytest.raises(ValueError, match="requires"):
        ProducerConfig.of({"bootstrap_servers": "broker-1:9092"} | promise | config)


def test_a_sent_batch_takes_no_more_records() -> None:
    b = Sending(max_in_flight_requests_per_connection=1)
    b.send("a", "b")
    b.reply("a")
    assert b.flying == [("b", 0, 1)]


def test_waiting_batches_leave_oldest_first() -> None:
    b = Sending(max_in_flight_requests_per_connection=1)
    for letter in "abc":
        b.send(letter)
        b.node.accumulator.close_all("flush")
    b.send("d")
    for sequence, letter in enumerate("abcd"):
        assert b.flying == [(letter, 0, sequence)]
        b.reply(letter)


def test_a_producer_that_needs_a_new_id_asks_for_only_one() -> None:
    b = Sending()
    b.node.producer = ProducerId(7, LAST_EPOCH)
    b.send("a")
    (request,) = b.requests()
    b.answer(request, produced(request, GAP))
    b.turn()
    assert len(b.requests(InitProducerIdRequest)) == 1
    b.cluster.producer_id = 6
    b.back_off()
    assert (header_of(b.requests()[0]).producer_id, b.flying) == (6, [("a", 0, 0)])


def test_a_batch_that_expired_while_it_waited_is_never_sent() -> None:
    b = Sending(request_timeout_ms=3_000, delivery_timeout_ms=3_000)
    b.cluster.leaders["t", 0] = -1
    b.node.metadata.request_update()
    b.back_off()
    b.send("c")
    b.node.accumulator.close_all("flush")
    b.wait(3_000)
    move_leader(b)
    b.send("d")
    b.back_off()
    assert b.futures["c"].error() is not None
    assert b.flying == [("d", 0, 0)]


# --- retries ---
def test_retries_keep_their_numbers_and_go_before_new_batches() -> None:
    b = Sending()
    b.send("a", "b")
    b.reply("a", RETRIABLE)
    b.reply("b", GAP)
    b.send("c")
    b.back_off()
    assert b.flying == [("a", 0, 0)]
    b.reply("a")
    assert b.flying == [("b", 0, 1), ("c", 0, 2)]


@pytest.mark.parametrize("is_in_flight", [False, True])
def test_another_partitions_request_takes_nothing_past_a_retry(is_in_flight: bool) -> None:
    b = Sending()
    move_leader(b)
    b.send("a", "b")
    b.reply("a", RETRIABLE)
    b.reply("b", GAP)
    if is_in_flight:
        b.back_off()
    before = b.flying
    b.send("c")
    b.send("x", partition=1)
    assert b.flying == [*before, ("x", 0, 0)]


@pytest.mark.parametrize("is_new_epoch", [False, True])
def test_no_batch_overtakes_the_first_one_on_the_way_to_a_new_leader(is_new_epoch: bool) -> None:
    b = Sending()
    if is_new_epoch:
        b.send("x", "y")
        b.reply("x")
        b.reply("y", FINAL)
    b.send("a")
    move_leader(b)
    b.send("b")
    assert b.flying == [("a", is_new_epoch, 0)]
    b.reply("a")
    assert b.flying == [("b", is_new_epoch, 1)]


def test_a_batch_that_the_response_omits_is_not_acknowledged() -> None:
    b = Sending()
    b.send("a")
    b.answer(b.requests()[0], ProduceResponse())
    assert b.futures["a"].error() is not None


def test_each_partition_of_a_request_gets_its_own_outcome() -> None:
    b = Sending(linger_ms=5)
    move_leader(b)
    b.send("a")
    b.send("b", partition=1)
    b.back_off()
    (request,) = b.requests()
    response = produced(request)
    results = response.responses[0].partition_responses
    results[0].error_code = RETRIABLE
    results += results  # a repeated result must not count twice
    b.answer(request, response)
    assert (b.futures["a"].done(), b.futures["b"].offset) == (False, 40)
    b.back_off()
    b.send("c")
    b.back_off()
    assert b.flying == [("a", 0, 0), ("c", 0, 1)]


def test_a_duplicate_is_acknowledged_without_an_invented_offset() -> None:
    b = Sending()
    b.send("ab")
    b.reply("ab", ErrorCode.DUPLICATE_SEQUENCE_NUMBER)
    assert b.futures["b"].offset == -1


# --- gaps ---
@pytest.mark.parametrize("codec", ["none", "gzip"])
@pytest.mark.parametrize("error", [GAP, ErrorCode.UNKNOWN_PRODUCER_ID])
def test_after_a_gap_batches_are_renumbered_once_all_have_returned(codec: str, error: int) -> None:
    b = Sending(compression_type=codec)
    move_leader(b)
    b.send("a", "bc", "d")
    b.reply("a", FINAL)
    b.reply("bc", error)
    b.back_off()
    b.send("e")
    b.send("x", partition=1)
    assert b.flying == [("d", 0, 3), ("x", 0, 0)]
    b.reply("d", error)
    b.reply("x")
    b.back_off()
    assert b.flying == [("bc", 1, 0)]
    b.reply("bc")
    assert b.flying == [("d", 1, 2), ("e", 1, 3)]


def test_a_batch_that_may_be_written_is_not_renumbered_because_another_has_failed() -> None:
    b = Sending()
    b.send("a", "b")
    b.reply("a", ErrorCode.UNKNOWN_SERVER_ERROR)
    b.reply("b", ErrorCode.REQUEST_TIMED_OUT)
    b.send("c")
    b.back_off()
    assert b.flying == [("b", 0, 1)]
    b.reply("b")
    assert b.flying == [("c", 0, 2)]


def test_a_batch_that_may_be_written_is_not_renumbered_for_another_partitions_gap() -> None:
    b = Sending()
    b.send("a")
    b.send("x", partition=1)
    b.reply("x", GAP)
    b.reply("a", ErrorCode.REQUEST_TIMED_OUT)
    b.send("b")
    b.back_off()
    b.reply("x")
    assert b.flying == [("a", 0, 0)]
    b.reply("a")
    assert b.flying == [("b", 1, 0)]


@pytest.mark.parametrize(
    ("error", "following"), [(0, ("c", 0, 2)), (RETRIABLE, ("c", 1, 0)), (TOO_LARGE, ("c", 1, 0))]
)
def test_the_numbers_of_an_expired_batch_are_not_used_again(error: int, following: tuple) -> None:
    b = expired_in_flight()
    b.send("c")
    assert b.flying == [("ab", 0, 0)]
    b.reply("ab", error)
    assert b.flying == [following]
    assert b.futures["a"].error() is not None


def test_another_partitions_request_takes_nothing_past_a_possible_gap() -> None:
    b = Sending()
    move_leader(b)
    b.send("a", "b")
    b.reply("a", FINAL)
    b.send("c")
    b.send("x", partition=1)
    assert b.flying == [("b", 0, 1), ("x", 0, 0)]


def test_a_gap_is_noticed_where_the_numbers_wrap() -> None:
    b = Sending()
    b.send("a")
    b.reply("a")
    b.node.accumulator.queue(("t", 0)).next_sequence = SEQUENCE_MASK
    b.send("b")
    b.reply("b", FINAL)
    b.send("c")
    assert b.flying == [("c", 1, 0)]


# --- splitting ---
def test_halves_keep_the_place_numbers_and_futures_of_their_batch() -> None:
    b = Sending()
    b.send("a", "bcde", "f")
    b.reply("a", RETRIABLE)
    b.reply("bcde", TOO_LARGE)
    b.reply("f", GAP)
    b.back_off()
    for letters, sequence in ("a", 0), ("bc", 1), ("de", 3), ("f", 5):
        assert b.flying == [(letters, 0, sequence)]
        assert not b.futures[letters[0]].done()
        b.reply(letters, offset=10 * sequence)
    assert [each.offset for each in b.futures.values()] == [0, 10, 11, 30, 31, 50]


def test_the_numbers_of_halves_wrap() -> None:
    b = Sending()
    b.send("a")
    b.reply("a")
    b.node.accumulator.queue(("t", 0)).next_sequence = SEQUENCE_MASK
    b.send("bc")
    b.reply("bc", TOO_LARGE)
    b.reply("b")
    assert b.flying == [("c", 0, 0)]


def test_a_flush_waits_for_both_halves_and_for_every_later_batch() -> None:
    b = Sending()
    b.send("ab")
    is_first_flushed = b.node.all_finished()
    b.send("c", partition=1)
    is_all_flushed = b.node.all_finished()
    b.reply("ab", TOO_LARGE)
    b.reply("a")
    assert not is_first_flushed()
    b.reply("b")
    assert (is_first_flushed(), is_all_flushed()) == (True, False)


def test_a_callback_follows_its_record_through_two_splits() -> None:
    b = Sending()
    b.send("abcd")
    (batch,) = b.node.accumulator
    b.node.add_callback(batch, 2, print)
    b.reply("abcd", TOO_LARGE)
    b.reply("ab")
    b.reply("cd", TOO_LARGE)
    assert print not in b.node.calls
    b.reply("c")
    assert print in b.node.calls


def test_without_idempotence_halves_have_no_numbers_and_nothing_is_renumbered() -> None:
    b = Sending(enable_idempotence=False)
    b.send("ab")
    b.reply("ab", TOO_LARGE)
    b.reply("a", GAP)
    assert b.flying == [("b", -1, -1)]


# --- giving up ---
def test_a_failure_is_kept_for_the_programs_flush_whatever_succeeds_later() -> None:
    b = Sending()
    b.send("a", "b")
    b.reply("a", FINAL)
    b.reply("b")
    assert b.node.failure is b.futures["a"].error()


def test_flush_and_close_wait_until_the_callbacks_have_heard_of_a_failure() -> None:
    b = Sending()
    b.send("a")
    (batch,) = b.node.accumulator
    b.node.add_callback(batch, 0, lambda: None)
    waits = [b.node.is_idle, b.node.all_finished()]
    b.reply("a", FINAL)
    waits.append(b.node.all_finished())
    assert not any(is_over() for is_over in waits)
    for call in b.node.calls:
        call()
    assert all(is_over() for is_over in waits)


@pytest.mark.parametrize(
    ("error", "fails"),
    [(ErrorCode.TOPIC_AUTHORIZATION_FAILED, True), (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, False)],
)
def test_only_a_denial_fails_batches_without_a_leader_and_only_unsent_ones(
    error: int, fails: bool
) -> None:
    b = Sending(linger_ms=100)
    b.send("a")
    b.send("x", partition=1)
    b.back_off()
    b.reply("x")  # this connection is free for the metadata
    b.send("b")
    b.cluster.errors["t"] = error
    b.cluster.topics.clear()
    b.node.metadata.request_update()
    b.connect()
    b.back_off()
    assert (b.futures["a"].done(), b.futures["b"].done()) == (False, fails)


def test_a_producer_that_has_lost_its_permission_sends_nothing_more() -> None:
    b = Sending()
    b.node.may_send = lambda: True
    b.send("a")
    b.reply("a", RETRIABLE)
    b.node.may_send = lambda: False
    b.back_off()
    assert b.flying == []
    assert b.futures["a"].error() is not None
    with pytest.raises(KafkaError, match="permission"):
        b.send("b")
