"""A transaction commits only with all its records and offsets, and nothing outlives an abort."""

from __future__ import annotations

from typing import Any

import pytest

from minikafka.engine.client.arguments import OffsetAndMetadata
from minikafka.engine.client.node import Pending
from minikafka.engine.consumer.consumer import GroupMetadata
from minikafka.engine.producer.errors import TransactionError
from minikafka.engine.producer.transactions import TransactionalSender
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import add_partitions_to_txn, txn_offset_commit
from minikafka.wire.messages.add_offsets_to_txn import AddOffsetsToTxnResponse
from minikafka.wire.messages.api_versions import ApiVersionsRequest, FinalizedFeatureKey
from minikafka.wire.messages.end_txn import EndTxnRequest, EndTxnResponse
from minikafka.wire.messages.find_coordinator import (
    Coordinator,
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse

from .sending import Sending
from .test_producer import header_of

MEMBER = GroupMetadata("g", 5, "member", "instance")
IDS = {"error_code": 0, "producer_id": 7}


class Transacting(Sending):
    """Producer 7, with an open transaction in epoch 3. `version` is the transaction.version."""

    def __init__(self, version: int = 2, begins: bool = True, **configs: object) -> None:
        self.version = version
        super().__init__(TransactionalSender, transactional_id="x", **configs)
        if begins:
            self.call(self.node.init())
            self.tell(InitProducerIdResponse(**IDS, producer_epoch=3))
            self.begin()

    def _answer_to(self, body: Any) -> Any:
        match body:
            case InitProducerIdRequest():
                return None
            case FindCoordinatorRequest():
                return FindCoordinatorResponse(coordinators=[Coordinator("", 1, "broker-1", 9092)])
            case ApiVersionsRequest():
                response = self.cluster.versions()
                response.finalized_features = [
                    FinalizedFeatureKey("transaction.version", self.version, 0)
                ]
                return response
        return super()._answer_to(body)

    # --- the program ---
    def call(self, pending: Pending[None]) -> None:
        self.pending = pending
        self.connect()

    def outcome(self) -> str:
        """Learn the result of the last call: "waiting", "done", or the action of its error."""
        if not self.pending.done:
            return "waiting"
        self.node.on_result(self.pending)
        return self.pending.error.action if self.pending.error else "done"

    def begin(self) -> None:
        assert self.outcome() == "done"
        self.node.begin()

    def commit(self) -> None:
        self.call(self.node.commit())

    def abort(self) -> None:
        self.call(self.node.abort(self.now))

    def send_offset(self, offset: int = 9) -> None:
        self.call(self.node.send_offsets({("in", 1): OffsetAndMetadata(offset, "", 2)}, MEMBER))

    def write(self, letters: str) -> None:
        """Send the transaction's first batch, and acknowledge it."""
        self.send(letters)
        if self.version < 2:
            self.tell(added(0))
        self.reply(letters)

    # --- the coordinators ---
    @property
    def asked(self) -> list[str]:
        return [each.body.NAME for each in self.open]

    @property
    def request(self) -> Request:
        (request,) = self.open
        return request

    def tell(self, response: Any) -> None:
        self.answer(self.request, response)
        self.connect()

    def end(self, error: int = 0) -> None:
        """Answer EndTxn. Since KIP-890, the response has the next epoch."""
        self.tell(EndTxnResponse(error_code=error, producer_id=7, producer_epoch=4))


def added(*codes: int) -> Any:
    results = [
        add_partitions_to_txn.AddPartitionsToTxnPartitionResult(*it) for it in enumerate(codes)
    ]
    topic = add_partitions_to_txn.AddPartitionsToTxnTopicResult("t", results)
    return add_partitions_to_txn.AddPartitionsToTxnResponse(results_by_topic_v3_and_below=[topic])


def offsets_stored(*codes: int) -> Any:
    results = [txn_offset_commit.TxnOffsetCommitResponsePartition(*it) for it in enumerate(codes)]
    topic = txn_offset_commit.TxnOffsetCommitResponseTopic("in", results)
    return txn_offset_commit.TxnOffsetCommitResponse(topics=[topic])


# --- the order of calls ---
def test_nothing_begins_before_earlier_producers_are_fenced() -> None:
    b = Transacting(begins=False)
    assert b.asked == []
    with pytest.raises(ValueError, match="call init_transactions"):
        b.node.begin()
    b.call(b.node.init())
    assert b.request.body == InitProducerIdRequest("x", 60_000, -1, -1)
    assert b.node.init() is b.pending
    assert b.outcome() == "waiting"
    b.tell(InitProducerIdResponse(**IDS, producer_epoch=3))
    assert (b.outcome(), b.asked) == ("done", [])


def test_a_refused_init_ends_the_producer() -> None:
    b = Transacting(begins=False)
    b.call(b.node.init())
    b.tell(InitProducerIdResponse(error_code=ErrorCode.INVALID_TRANSACTION_TIMEOUT))
    assert b.outcome() == "give up"


def test_an_open_transaction_cannot_be_replaced() -> None:
    b = Transacting()
    with pytest.raises(ValueError, match="is open"):
        b.node.begin()
    with pytest.raises(ValueError, match="already"):
        b.node.init()


def test_nothing_is_sent_outside_a_transaction() -> None:
    b = Transacting()
    b.commit()
    assert (b.outcome(), b.asked) == ("done", [])
    for call in lambda: b.send("a"), b.send_offset, b.commit, b.abort:
        with pytest.raises(ValueError, match="needs an open transaction"):
            call()


@pytest.mark.parametrize("end", [Transacting.commit, Transacting.abort])
def test_no_record_joins_a_transaction_that_is_ending(end: Any) -> None:
    b = Transacting(max_in_flight_requests_per_connection=1)
    b.send("a", "b")
    end(b)
    with pytest.raises(ValueError, match="needs an open transaction"):
        b.send("c")


@pytest.mark.parametrize("has_ended", [False, True])
def test_a_commit_whose_result_the_program_lacks_can_only_be_repeated(has_ended: bool) -> None:
    b = Transacting()
    init = b.pending
    b.write("a")
    b.commit()
    b.node.on_result(init)
    if has_ended:
        b.end()
    assert not b.node.may_abort
    for call in b.abort, b.node.begin, b.send_offset:
        with pytest.raises(ValueError, match="has not returned yet"):
            call()
    assert b.node.commit() is b.pending


# --- committing ---
def test_batches_and_their_halves_belong_to_the_transaction() -> None:
    b = Transacting()
    b.send("ab")
    assert b.request.body.transactional_id == "x"
    assert header_of(b.request).is_transactional
    b.reply("ab", ErrorCode.MESSAGE_TOO_LARGE)
    assert header_of(b.request).is_transactional


def test_a_commit_waits_for_every_batch_and_then_for_the_coordinator() -> None:
    b = Transacting()
    b.send("a")
    b.commit()
    b.reply("a", ErrorCode.NOT_ENOUGH_REPLICAS)
    assert b.asked == []
    b.back_off()
    b.reply("a")
    assert b.request.body == EndTxnRequest("x", 7, 3, True)
    assert b.outcome() == "waiting"
    b.end()
    assert b.outcome() == "done"


@pytest.mark.parametrize(
    "error", [None, ErrorCode.CONCURRENT_TRANSACTIONS, ErrorCode.NOT_COORDINATOR]
)
def test_a_commit_that_may_have_happened_is_repeated_unchanged(error: int | None) -> None:
    b = Transacting()
    b.write("a")
    b.commit()
    if error is None:
        b.cut(b.request)
    else:
        b.end(error)
    b.back_off()
    assert (b.outcome(), b.request.body) == ("waiting", EndTxnRequest("x", 7, 3, True))


@pytest.mark.parametrize("version", [1, 2])
def test_a_refused_commit_is_not_reported_as_done(version: int) -> None:
    b = Transacting(version)
    b.write("a")
    b.commit()
    b.end(ErrorCode.INVALID_TXN_STATE)
    assert (b.outcome(), b.asked) == ("give up", [])


@pytest.mark.parametrize(
    "error", [ErrorCode.INVALID_RECORD, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER]
)
@pytest.mark.parametrize("is_committing", [False, True])
def test_a_transaction_with_a_failed_record_cannot_commit(error: int, is_committing: bool) -> None:
    b = Transacting(max_in_flight_requests_per_connection=1)
    b.send("a", "b")
    if is_committing:
        b.commit()
    b.reply("a", error)
    b.back_off()
    assert b.asked == []
    assert b.futures["b"].error() is not None
    if is_committing:
        assert b.outcome() == "abort"
    for call in b.commit, b.send_offset, lambda: b.send("c"):
        with pytest.raises(TransactionError, match="Call abort_transaction"):
            call()


def test_a_record_that_expires_fails_the_commit_and_does_not_raise_the_epoch() -> None:
    b = Transacting(request_timeout_ms=1_000, delivery_timeout_ms=1_000, retry_backoff_ms=1_000)
    b.send("a")
    b.wait(900)
    b.reply("a", ErrorCode.NOT_ENOUGH_REPLICAS)
    b.send("b")
    b.commit()
    b.wait(100)
    assert (b.outcome(), b.requests(EndTxnRequest)) == ("abort", [])
    assert b.node.producer == (7, 3)


@pytest.mark.parametrize("end", [Transacting.commit, Transacting.abort])
def test_the_next_transaction_uses_the_id_and_epoch_that_the_coordinator_gives(end: Any) -> None:
    b = Transacting()
    b.write("a")
    end(b)
    b.tell(EndTxnResponse(producer_id=8, producer_epoch=0))
    b.begin()
    b.send("b")
    assert (header_of(b.request).producer_id, b.flying) == (8, [("b", 0, 0)])


# --- aborting ---
def test_an_abort_drops_unsent_records_and_waits_for_those_in_flight() -> None:
    b = Transacting(max_in_flight_requests_per_connection=1)
    b.send("x", partition=1)
    b.reply("x")
    b.send("a", "b")
    b.abort()
    assert b.asked == ["Produce"]
    b.reply("a")
    assert b.request.body == EndTxnRequest("x", 7, 3, False)
    assert all(b.futures[each].error() for each in "ab")


def test_the_transaction_after_a_failed_one_starts_clean() -> None:
    b = Transacting()
    b.send("a")
    b.reply("a", ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    b.abort()
    b.end()
    b.begin()
    b.send("b")
    assert b.flying == [("b", 4, 0)]


@pytest.mark.parametrize(
    ("version", "error"), [(2, ErrorCode.INVALID_TXN_STATE), (1, ErrorCode.UNKNOWN_SERVER_ERROR)]
)
def test_a_refused_abort_ends_the_producer(version: int, error: int) -> None:
    b = Transacting(version)
    b.write("a")
    b.abort()
    b.end(error)
    assert b.outcome() == "give up"


@pytest.mark.parametrize(
    "error", [ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_ID_MAPPING]
)
def test_a_fenced_producer_never_acts_again(error: int) -> None:
    b = Transacting()
    b.write("a")
    b.commit()
    b.end(error)
    assert b.outcome() == "give up"
    for call in b.node.init, b.node.begin, b.commit, b.abort, lambda: b.send("b"):
        with pytest.raises(TransactionError, match="cannot continue"):
            call()
    b.node.prepare_close(b.now)
    b.back_off()
    assert b.asked == []


@pytest.mark.parametrize("is_committing", [False, True])
def test_closing_aborts_unless_a_commit_has_begun(is_committing: bool) -> None:
    b = Transacting()
    b.send("a")
    if is_committing:
        b.commit()
    b.node.prepare_close(b.now)
    b.reply("a")
    assert b.request.body.committed == is_committing
    assert not b.node.is_idle()
    b.end()
    assert b.node.is_idle()


@pytest.mark.parametrize(
    ("error", "asked"), [(0, []), (ErrorCode.TRANSACTION_ABORTABLE, ["EndTxn"])]
)
def test_closing_after_an_unnoticed_result_aborts_only_a_failed_commit(
    error: int, asked: list[str]
) -> None:
    b = Transacting()
    b.write("a")
    b.commit()
    b.end(error)
    b.node.prepare_close(b.now)
    b.connect()
    assert b.asked == asked


def test_a_commit_that_close_gives_up_is_not_reported_as_done() -> None:
    b = Transacting(request_timeout_ms=1_000)
    b.write("a")
    b.commit()
    b.node.prepare_close(b.now)
    b.wait(1_000)
    assert b.outcome() == "give up"


# --- offsets ---
def test_offsets_carry_all_that_fences_a_former_member_or_producer() -> None:
    b = Transacting()
    b.send_offset(9)
    row = txn_offset_commit.TxnOffsetCommitRequestPartition(1, 9, 2, "")
    topics = [txn_offset_commit.TxnOffsetCommitRequestTopic("in", [row])]
    assert b.request.body == txn_offset_commit.TxnOffsetCommitRequest(
        "x", "g", 7, 3, 5, "member", "instance", topics
    )


def test_a_transaction_with_only_offsets_is_committed_too() -> None:
    b = Transacting()
    b.send_offset()
    assert b.outcome() == "waiting"
    b.tell(offsets_stored(0))
    assert b.outcome() == "done"
    b.commit()
    assert b.asked == ["EndTxn"]


def test_one_refused_offset_prevents_the_commit() -> None:
    b = Transacting()
    b.send_offset()
    b.tell(offsets_stored(0, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.ILLEGAL_GENERATION))
    assert b.outcome() == "abort"
    with pytest.raises(TransactionError, match="ILLEGAL_GENERATION"):
        b.commit()


def test_newer_offsets_are_sent_after_older_ones() -> None:
    b = Transacting()
    b.send_offset(8)
    first = b.pending
    b.send_offset(9)
    for offset in 8, 9:
        assert b.outcome() == "waiting"
        assert b.request.body.topics[0].partitions[0].committed_offset == offset
        b.tell(offsets_stored(0))
    assert first.done


@pytest.mark.parametrize("error", [0, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.ILLEGAL_GENERATION])
def test_an_abort_waits_for_offsets_in_flight_and_ignores_their_result(error: int) -> None:
    b = Transacting()
    b.send_offset()
    offsets = b.pending
    assert b.node.may_abort
    b.abort()
    assert offsets.error is not None
    b.tell(offsets_stored(error))
    assert (b.outcome(), b.request.body) == ("waiting", EndTxnRequest("x", 7, 3, False))


# --- before KIP-890 ---
def test_each_partition_is_added_before_its_first_batch() -> None:
    b = Transacting(version=1)
    b.send("a")
    b.send("b", partition=1)
    b.tell(added(ErrorCode.CONCURRENT_TRANSACTIONS))
    b.back_off()
    for partition in 0, 1:
        assert b.request.body.v3_and_below_topics[0].partitions == [partition]
        b.tell(added(0))
    assert b.flying == [("a", 3, 0), ("b", 3, 0)]
    assert [each.version for each in b.open] == [11, 11]


def test_a_group_is_added_before_its_offsets() -> None:
    b = Transacting(version=1)
    b.send_offset()
    assert (b.asked, b.request.body.group_id) == (["AddOffsetsToTxn"], "g")
    b.tell(AddOffsetsToTxnResponse())
    assert (b.asked, b.request.version) == (["TxnOffsetCommit"], 4)


def test_the_next_transaction_adds_its_partition_again_and_continues_the_numbers() -> None:
    b = Transacting(version=1)
    b.write("a")
    b.commit()
    assert b.request.version == 4
    b.end()
    b.begin()
    b.send("b")
    assert b.asked == ["AddPartitionsToTxn"]
    b.tell(added(0))
    assert b.flying == [("b", 3, 1)]


@pytest.mark.parametrize("error", [0, ErrorCode.INVALID_TXN_STATE])
def test_an_abort_gets_a_new_epoch_without_fencing_a_successor(error: int) -> None:
    b = Transacting(version=1)
    b.write("a")
    b.abort()
    b.end(error)
    assert (b.outcome(), b.request.body) == ("waiting", InitProducerIdRequest("x", 60_000, 7, 3))
    b.tell(InitProducerIdResponse(**IDS, producer_epoch=4))
    b.begin()
    b.send("b")
    b.tell(added(0))
    assert b.flying == [("b", 4, 0)]


def test_since_kip_890_requests_use_the_versions_that_add_partitions_and_raise_the_epoch() -> None:
    b = Transacting()
    b.send("a")
    assert b.request.version >= 12
    b.reply("a")
    b.commit()
    assert b.request.version >= 5
