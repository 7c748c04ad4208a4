"""An error that a real client has got is named, unless it is usual or a success has settled it."""

import pytest

import minikafka as mk
from minikafka.node import NEVER, Request, Response
from minikafka.simulator.account import account_of
from minikafka.wire.messages.end_txn import EndTxnRequest, EndTxnResponse
from minikafka.wire.messages.find_coordinator import (
    Coordinator,
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from minikafka.wire.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from minikafka.wire.messages.join_group import JoinGroupRequest, JoinGroupResponse
from minikafka.wire.messages.leave_group import LeaveGroupRequest, LeaveGroupResponse
from minikafka.wire.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from minikafka.wire.topics import with_partitions
from tests.simulator.listening.test_writes import Client

FIND = FindCoordinatorRequest(key="g"), FindCoordinatorResponse
JOIN = JoinGroupRequest("g"), JoinGroupResponse
HEARTBEAT = HeartbeatRequest("g", 1, "m"), HeartbeatResponse
LEAVE = LeaveGroupRequest("g", "m"), LeaveGroupResponse


def commit(offset, index=0):
    offsets = {("t", index): {"committed_offset": offset}}
    request = with_partitions(OffsetCommitRequest, offsets, group_id="g")
    return request, lambda **fields: with_partitions(OffsetCommitResponse, {("t", index): fields})


def end(epoch):
    return EndTxnRequest("till", 1, epoch, True), EndTxnResponse


class Broker(mk.Node):
    """Gives the answers that the test chooses."""

    def __init__(self):
        super().__init__("broker-1")
        self.sim = mk.Simulator(seed=7)
        self.sim.host(self, listen="broker-1:9092")
        self.clients = {name: Client(self.sim, name) for name in "AB"}

    def answer(self, exchange, error="NONE", who="A", version=3):
        request, response = exchange
        self.body = response(error_code=mk.ErrorCode[error])
        assert self.clients[who].ask(request, 2 if exchange is LEAVE else version)

    def receive(self, now, message):
        if isinstance(message, Request):
            response = Response(message.channel, self.body, message.version, message.correlation_id)
            self.outbox.append(response)

    def poll(self, now):
        return NEVER

    def said(self):
        return [wait.sentence for wait in account_of(self.sim.trace).waits.errors]


@pytest.fixture
def broker():
    return Broker()


@pytest.mark.parametrize(
    "answers",
    [
        [(JOIN, "MEMBER_ID_REQUIRED")],
        [(HEARTBEAT, "REBALANCE_IN_PROGRESS")],
        [(FIND, "COORDINATOR_NOT_AVAILABLE"), (JOIN, "COORDINATOR_LOAD_IN_PROGRESS")],
        [(end(0), "CONCURRENT_TRANSACTIONS")],
        [(HEARTBEAT, "UNKNOWN_MEMBER_ID"), (JOIN,)],
        [(LEAVE,), (HEARTBEAT, "UNKNOWN_MEMBER_ID")],
        [(JOIN, "INVALID_SESSION_TIMEOUT"), (JOIN,)],
        [(commit(1), "ILLEGAL_GENERATION"), (commit(1), "NONE", "B")],
        [(commit(1),), (commit(1), "REBALANCE_IN_PROGRESS")],
    ],
)
def test_a_usual_or_settled_error_is_not_named(broker, answers):
    for answer in answers:
        broker.answer(*answer)
    assert not broker.said()


@pytest.mark.parametrize(
    ("exchange", "error", "success", "words"),
    [
        (commit(1), "UNKNOWN_MEMBER_ID", (JOIN,), "OffsetCommit for group g"),
        (commit(1), "OFFSET_METADATA_TOO_LARGE", (commit(1, 1),), "OffsetCommit for group g"),
        (HEARTBEAT, "FENCED_INSTANCE_ID", (HEARTBEAT, "NONE", "B"), "Heartbeat for group g"),
        (end(0), "PRODUCER_FENCED", (end(1),), "EndTxn for transactional id till"),
    ],
)
def test_another_success_settles_nothing(broker, exchange, error, success, words):
    broker.answer(exchange, error)
    broker.answer(*success)
    assert broker.said() == [f"A sent {words}, and got the error {error}."]


@pytest.mark.parametrize("error", ["COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS"])
def test_an_error_that_lasts_is_named_until_the_request_succeeds(broker, error):
    broker.answer(FIND, error)
    broker.sim.run(1_000)
    broker.answer(FIND, error)
    assert broker.said() == [f"A sent FindCoordinator for group g, and got the error {error}."]
    broker.answer(FIND, who="B")
    assert not broker.said()


def test_after_a_fault_one_error_counts_and_each_group_has_its_own_answer(broker):
    def response(error_code):
        answers = [Coordinator("g"), Coordinator("x" * 500, error_code=error_code)]
        return FindCoordinatorResponse(coordinators=answers)

    broker.answer(FIND)
    broker.sim.cut("broker-1", "B")
    request = FindCoordinatorRequest(coordinator_keys=["g", "x" * 500])
    broker.answer((request, response), "COORDINATOR_NOT_AVAILABLE", version=4)
    (sentence,) = broker.said()
    assert f"group {'x' * 99}…, and" in sentence
