"""A partition begins a transaction only if the coordinator will send it a marker (KIP-890)."""

import pytest

from minikafka.engine.transaction.coordinator import TOPIC, error_for, refusal_for
from minikafka.record.control import ControlType, encode_end_txn_marker
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import add_partitions_to_txn as m
from tests.engine.broker.talk import batch_of
from tests.engine.transaction.world import World, new_partition

COORDINATOR = 0


class Leader(World):
    """The leader of t-0 and t-1, to which producer 7 writes."""

    def __init__(self):
        super().__init__()
        self.set_leaders(TOPIC, COORDINATOR)
        self.led = [new_partition("t", index) for index in range(2)]

    def verify(self, *indexes, epoch=3, sequence=0, adds=False, name="tx"):
        """Returns a list that gets the errors of the refused partitions."""
        results = []

        def then(now, refused):
            results.append({each.index: code.name for each, code in refused.items()})

        sequences = {self.led[index]: sequence for index in indexes}
        self.coordinator.verify((name, 7, epoch), sequences, adds, then, self.now)
        return results

    def respond(self, **errors):
        """The coordinator responds, with errors by transactional id and partition."""
        response = m.AddPartitionsToTxnResponse()
        for name, codes in errors.items():
            found = [m.AddPartitionsToTxnPartitionResult(i, ErrorCode[codes[i]]) for i in codes]
            topics = [m.AddPartitionsToTxnTopicResult("t", found)]
            response.results_by_transaction.append(m.AddPartitionsToTxnResult(name, topics))
        _, on_response = self.sent.pop(COORDINATOR)
        on_response(self.now, response)

    def append(self, sequence=0):
        batch = batch_of(
            b"x", transactional=True, producer_id=7, producer_epoch=3, base_sequence=sequence
        )
        self.led[0].append(batch, self.now, -1)

    def append_marker(self):
        marker = encode_end_txn_marker(
            ControlType.ABORT, timestamp=0, producer_id=7, producer_epoch=3, coordinator_epoch=0
        )
        self.led[0].append(marker, self.now, -1, from_client=False)


@pytest.mark.parametrize("adds", [False, True])
def test_a_first_write_waits_for_the_coordinators_verdict_on_each_partition(adds):
    leader = Leader()
    verdict = leader.verify(0, 1, adds=adds)
    topics = [m.AddPartitionsToTxnTopic("t", [0, 1])]
    question = m.AddPartitionsToTxnTransaction("tx", 7, 3, verify_only=not adds, topics=topics)
    assert (verdict, leader.sent[COORDINATOR][0].transactions) == ([], [question])
    leader.respond(tx={0: "NONE", 1: "TRANSACTION_ABORTABLE"})
    assert verdict == [{1: "TRANSACTION_ABORTABLE"}]


def test_silence_is_no_permission():
    leader = Leader()
    unanswered = leader.verify(0)
    leader.disconnect(COORDINATOR)
    omitted = leader.verify(0, 1)
    leader.respond(tx={1: "NONE"})
    leader.set_leaders(TOPIC, -1)
    leaderless = leader.verify(0)
    del leader.image.topics[TOPIC]
    for verdict in unanswered, omitted, leaderless, leader.verify(0):
        assert verdict == [{0: "COORDINATOR_NOT_AVAILABLE"}]


def test_a_permission_that_a_marker_has_overtaken_does_not_count():
    leader = Leader()
    verdict = leader.verify(0)
    leader.append_marker()
    leader.respond(tx={0: "NONE"})
    assert verdict == []
    assert leader.sent[COORDINATOR][0].transactions[0].verify_only
    leader.respond(tx={0: "INVALID_TXN_STATE"})
    assert verdict == [{0: "INVALID_TXN_STATE"}]


def test_a_partition_is_checked_again_if_its_transaction_ends_while_another_one_waits():
    leader = Leader()
    leader.append()
    assert leader.verify(0, sequence=1) == [{}]
    verdict = leader.verify(0, 1)
    leader.append_marker()
    leader.respond(tx={1: "NONE"})
    assert verdict == []
    leader.respond(tx={0: "INVALID_TXN_STATE", 1: "INVALID_TXN_STATE"})
    assert verdict == [{0: "INVALID_TXN_STATE", 1: "INVALID_TXN_STATE"}]


def test_an_open_transaction_is_no_permission_for_the_next_epoch():
    leader = Leader()
    leader.append()
    assert leader.verify(0, epoch=4) == []


def test_each_write_gets_its_own_verdict_in_the_order_of_arrival():
    leader = Leader()
    verdicts = [leader.verify(0) for _ in range(4)]
    other = leader.verify(0, name="other")
    leader.respond(tx={0: "NONE"})
    leader.respond(tx={0: "PRODUCER_FENCED"}, other={0: "NONE"})
    leader.respond(tx={0: "NONE"})
    assert verdicts == [[{}], [{0: "PRODUCER_FENCED"}], [{}], []]
    assert other == [{}]


def test_a_batch_cannot_overtake_one_whose_verification_has_failed():
    leader = Leader()
    leader.verify(0, sequence=5)
    leader.disconnect(COORDINATOR)
    leader.verify(0, sequence=6)
    leader.respond(tx={0: "NONE"})
    with pytest.raises(KafkaError, match="OUT_OF_ORDER_SEQUENCE_NUMBER"):
        leader.append(sequence=6)
    leader.append(sequence=5)
    assert leader.led[0].log.log_end_offset == 1


def test_a_transaction_of_the_new_protocol_cannot_begin_with_its_second_batch():
    leader = Leader()
    leader.verify(0, sequence=1, adds=True)
    leader.respond(tx={0: "NONE"})
    with pytest.raises(KafkaError, match="OUT_OF_ORDER_SEQUENCE_NUMBER"):
        leader.append(sequence=1)


@pytest.mark.parametrize(
    ("error", "is_new", "from_coordinator", "from_leader"),
    [
        ("PRODUCER_FENCED", True, "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"),
        ("PRODUCER_FENCED", False, "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_EPOCH"),
        ("TRANSACTION_ABORTABLE", True, "TRANSACTION_ABORTABLE", "TRANSACTION_ABORTABLE"),
        ("TRANSACTION_ABORTABLE", False, "TRANSACTION_ABORTABLE", "INVALID_TXN_STATE"),
    ],
)
def test_a_refusal_reaches_clients_of_every_age(error, is_new, from_coordinator, from_leader):
    assert error_for(KafkaError(ErrorCode[error]), is_new).name == from_coordinator
    assert refusal_for(ErrorCode[error], is_new).name == from_leader
