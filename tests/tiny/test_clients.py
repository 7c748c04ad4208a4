"""The promises of the producer and the consumer: each record once, and in its order."""

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.record.batch import read_header
from minikafka.record.records import records_in
from minikafka.wire.messages import consumer_protocol as protocol
from minikafka.wire.messages import metadata
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from minikafka.wire.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from minikafka.wire.messages.join_group import (
    JoinGroupRequest,
    JoinGroupResponse,
    JoinGroupResponseMember,
)
from minikafka.wire.messages.list_offsets import EARLIEST, ListOffsetsRequest
from minikafka.wire.messages.offset_commit import OffsetCommitRequest
from minikafka.wire.messages.offset_fetch import OffsetFetchRequest
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from minikafka.wire.topics import partitions_of, with_partitions

from .bench import T0, Bench, E, batch, only

KEYS = b"eve", b"ada"
"""They belong to the partitions 0 and 1 of two."""


class Brokers(Bench):
    """Two brokers. `leaders` has the leader of each partition of the topic."""

    def __init__(self, *leaders):
        super().__init__()
        self.leaders = leaders
        self.peers = {
            metadata.MetadataRequest: self.describe,
            InitProducerIdRequest: lambda *_: InitProducerIdResponse(producer_id=0),
            FindCoordinatorRequest: lambda *_: FindCoordinatorResponse(host="broker-1", port=9092),
        }

    def describe(self, *_):
        partitions = [metadata.MetadataResponsePartition(0, *it) for it in enumerate(self.leaders)]
        return metadata.MetadataResponse(
            brokers=[metadata.MetadataResponseBroker(n, f"broker-{n}", 9092) for n in (1, 2)],
            topics=[metadata.MetadataResponseTopic(name="t", partitions=partitions)],
        )

    def reply(self, kind, to=None, **fields):
        """Answer a request about partition 0, and return its entry."""
        return only(self.answer(kind, result(kind, **fields), to))


def result(kind, **fields):
    return with_partitions(kind.RESPONSE, {T0: fields})


# --- the producer ---
def producing(*leaders, **configs):
    brokers = Brokers(*leaders)
    return brokers, tiny.Producer(brokers, "broker-1:9092", "t", **configs)


def content(entry):
    """A batch's first sequence number, and its values."""
    values = b"".join(record.value for record in records_in(entry.records))
    return read_header(entry.records).base_sequence, values


@pytest.mark.parametrize("failure", [None, result(ProduceRequest, error_code=E.REQUEST_TIMED_OUT)])
def test_a_failed_batch_is_sent_again_as_it_was_and_before_the_next(failure):
    brokers, producer = producing(1)
    producer.send(b"a")
    producer.send(b"b")
    first = brokers.answer(ProduceRequest, failure)
    producer.send(b"c")
    header = read_header(only(first).records)
    assert (first.acks, header.producer_id, header.producer_epoch) == (-1, 0, 0)
    assert [content(brokers.reply(ProduceRequest)) for _ in "12"] == [(0, b"ab"), (2, b"c")]
    brokers.run(1_000)
    assert not brokers.open(ProduceRequest)


def test_a_record_joins_the_newest_batch():
    brokers, producer = producing(1)
    producer.send(b"a")
    brokers.asked(ProduceRequest)
    producer.send(b"b")
    producer.send(b"c")
    assert [content(brokers.reply(ProduceRequest)) for _ in "12"] == [(0, b"a"), (1, b"bc")]


def test_one_partitions_error_does_not_repeat_anothers_batch():
    brokers, producer = producing(1, 1)
    for key in *KEYS, *KEYS:
        producer.send(key, key)
    results = {T0: {"error_code": E.REQUEST_TIMED_OUT}, ("t", 1): {}}
    sent = brokers.answer(ProduceRequest, with_partitions(ProduceRequest.RESPONSE, results))
    assert [*map(content, partitions_of(sent).values())] == [(0, 2 * key) for key in KEYS]
    assert content(brokers.reply(ProduceRequest)) == (0, 2 * KEYS[0])


def test_a_batch_in_flight_is_not_also_sent_to_a_new_leader():
    brokers, producer = producing(1, -1)  # a missing leader makes it ask for metadata again
    producer.send(b"a", KEYS[0])
    brokers.asked(ProduceRequest, to=1)
    brokers.leaders = 2, 2
    brokers.run(500)
    assert not brokers.open(ProduceRequest, to=2)
    brokers.answer(ProduceRequest, None)
    assert content(brokers.reply(ProduceRequest, to=2)) == (0, b"a")


def test_a_producer_keeps_its_first_id():
    brokers, producer = producing(1, 2)
    del brokers.peers[InitProducerIdRequest]
    for key in KEYS:
        producer.send(b"a", key)
    for producer_id in 0, 1:
        brokers.answer(InitProducerIdRequest, InitProducerIdResponse(producer_id=producer_id))
    sent = [only(brokers.asked(ProduceRequest, to)).records for to in (1, 2)]
    assert [read_header(each).producer_id for each in sent] == [0, 0]


def test_a_late_response_is_not_taken_for_that_of_the_next_request():
    brokers, producer = producing(1, request_timeout_ms=1_000)
    producer.send(b"a")
    brokers.asked(ProduceRequest)
    (late,) = brokers.open(ProduceRequest)
    brokers.run(1_500)
    assert late.channel not in [each.channel for each in brokers.open(ProduceRequest)]
    assert content(brokers.reply(ProduceRequest)) == (0, b"a")


@pytest.mark.parametrize("call", [tiny.Producer.flush, tiny.Producer.close])
def test_a_program_learns_of_a_record_that_was_not_written(call):
    brokers, producer = producing(1, 2)
    for key in KEYS:
        producer.send(b"a", key)
    brokers.reply(ProduceRequest, to=1)
    with pytest.raises(TimeoutError):
        call(producer)
    brokers.reply(ProduceRequest, error_code=E.MESSAGE_TOO_LARGE)
    with pytest.raises(mk.KafkaError, match="MESSAGE_TOO_LARGE"):
        call(producer)


# --- the consumer ---
def join(brokers, consumer, generation, members=()):
    """Give the consumer partition 0. Returns its SyncGroup request."""
    assert consumer.poll(200) == {}
    listed = [JoinGroupResponseMember(name) for name in members]
    joined = JoinGroupResponse(generation_id=generation, member_id="a", members=listed)
    brokers.answer(JoinGroupRequest, joined)
    share = protocol.ConsumerProtocolAssignment([protocol.TopicPartitions("t", [0])])
    return brokers.answer(SyncGroupRequest, SyncGroupResponse(assignment=protocol.pack(share)))


def consuming(committed=0, error=E.NONE, **configs):
    brokers = Brokers(1, 1)
    consumer = tiny.Consumer(brokers, "broker-1:9092", "t", group_id="g", **configs)
    join(brokers, consumer, generation=1)
    brokers.reply(OffsetFetchRequest, committed_offset=committed, error_code=error)
    return brokers, consumer


def rebalance(brokers):
    beat = brokers.answer(HeartbeatRequest, HeartbeatResponse(error_code=E.REBALANCE_IN_PROGRESS))
    assert (beat.member_id, beat.generation_id) == ("a", 1)


def polled(consumer):
    return [record.offset for record in consumer.poll().get(0, [])]


def test_each_record_from_the_committed_offset_on_is_returned_once():
    brokers, consumer = consuming(committed=1, max_poll_records=2)
    assert brokers.reply(FetchRequest, records=batch(count=4)).fetch_offset == 1
    assert not brokers.open(FetchRequest)
    assert [polled(consumer) for _ in range(3)] == [[1, 2], [3], []]
    assert only(brokers.asked(FetchRequest)).fetch_offset == 4


def test_a_batch_that_is_cut_off_is_fetched_again():
    brokers, consumer = consuming()
    brokers.reply(FetchRequest, records=batch()[:-1], high_watermark=9)
    assert (polled(consumer), only(brokers.asked(FetchRequest)).fetch_offset) == ([], 0)


def test_only_an_offset_out_of_range_resets_the_position():
    brokers, _ = consuming(committed=5, auto_offset_reset="earliest")
    brokers.reply(FetchRequest, error_code=E.NOT_LEADER_OR_FOLLOWER)
    assert brokers.reply(FetchRequest, error_code=E.OFFSET_OUT_OF_RANGE).fetch_offset == 5
    brokers.reply(ListOffsetsRequest, error_code=E.LEADER_NOT_AVAILABLE)
    assert brokers.reply(ListOffsetsRequest, offset=2).timestamp == EARLIEST
    assert only(brokers.asked(FetchRequest)).fetch_offset == 2


def test_a_partition_without_a_commit_has_no_position_to_commit_yet():
    brokers, consumer = consuming(committed=-1)
    brokers.peers[OffsetCommitRequest] = lambda *_: result(OffsetCommitRequest)
    assert brokers.open(ListOffsetsRequest) and not consumer.commit()


def test_a_failed_lookup_is_not_taken_for_a_missing_commit():
    brokers, _ = consuming(committed=-1, error=E.NOT_COORDINATOR)
    assert not brokers.open(ListOffsetsRequest | FetchRequest)


def test_a_commit_has_only_returned_records_and_tells_whether_it_was_stored():
    brokers, consumer = consuming(max_poll_records=1)
    brokers.reply(FetchRequest, records=batch(count=3))
    errors, position = [E.NONE, E.NONE, E.ILLEGAL_GENERATION], 0

    def store(broker, request):
        who = request.member_id, request.generation_id_or_member_epoch
        assert (who, only(request).committed_offset) == (("a", 1), position)
        return result(OffsetCommitRequest, error_code=errors.pop(0)) if errors else None

    brokers.peers[OffsetCommitRequest] = store
    assert consumer.commit() and polled(consumer) == [0]
    position = 1
    assert [consumer.commit() for _ in range(3)] == [True, False, False]


def test_a_member_gives_up_its_partitions_and_their_records_in_its_next_poll():
    brokers, consumer = consuming()
    brokers.reply(FetchRequest, records=batch())
    rebalance(brokers)
    assert not brokers.open(JoinGroupRequest)
    assert polled(consumer) == []
    assert brokers.asked(JoinGroupRequest).member_id == "a"
    assert not brokers.open(FetchRequest) and not consumer.commit()


@pytest.mark.parametrize("committed", [None, 0, 2])
def test_a_response_for_an_old_position_is_dropped(committed):
    brokers, consumer = consuming(committed=1)
    rebalance(brokers)
    join(brokers, consumer, generation=2)
    if committed is not None:
        brokers.reply(OffsetFetchRequest, committed_offset=committed)
    brokers.reply(FetchRequest, records=batch(1))
    assert polled(consumer) == []


def test_the_leader_gives_each_partition_to_one_member():
    brokers, consumer = consuming()
    rebalance(brokers)
    request = join(brokers, consumer, generation=2, members="ab")
    shares = {
        each.member_id: protocol.unpack(protocol.ConsumerProtocolAssignment, each.assignment)
        for each in request.assignments
    }
    assert {member: only(share) for member, share in shares.items()} == {"a": 0, "b": 1}
