"""A transactional producer that sends single requests, in the old protocol or that of KIP-890."""

from minikafka.record.batch import batches
from minikafka.record.control import ControlType, decode_control_key
from minikafka.record.records import decode
from minikafka.wire import messages as m
from minikafka.wire.errors import ErrorCode
from tests.engine.broker.talk import batch_of, fetch_request, produce_request


def name_of(code):
    return ErrorCode.of(code).name


class Writer:
    """`ask(body, version)` returns a response. Each method returns the name of its error."""

    def __init__(self, ask, name="tx", topic="t", is_new=True):
        self.ask, self.name, self.topic, self.is_new = ask, name, topic, is_new
        self.producer_id = self.epoch = -1
        self.sequences = {}

    @property
    def ids(self):
        return self.name, self.producer_id, self.epoch

    def copy(self):
        other = Writer(self.ask, self.name, self.topic, self.is_new)
        other.producer_id, other.epoch = self.producer_id, self.epoch
        other.sequences = dict(self.sequences)
        return other

    def find(self):
        request = m.find_coordinator.FindCoordinatorRequest(key=self.name, key_type=1)
        self.ask(request, 3)  # the first request only creates the topic
        return name_of(self.ask(request, 3).error_code)

    def init(self, timeout_ms=60_000, version=5):
        request = m.init_producer_id.InitProducerIdRequest(self.name, timeout_ms, *self.ids[1:])
        return self._learn(self.ask(request, version))

    def _learn(self, answer):
        if not answer.error_code and answer.producer_epoch >= 0:
            self.producer_id, self.epoch = answer.producer_id, answer.producer_epoch
            self.sequences = {}
        return name_of(answer.error_code)

    def add(self, *indexes, version=3):
        topics = [m.add_partitions_to_txn.AddPartitionsToTxnTopic(self.topic, list(indexes))]
        request = m.add_partitions_to_txn.AddPartitionsToTxnRequest([], *self.ids, topics)
        (topic,) = self.ask(request, version).results_by_topic_v3_and_below
        results = sorted(topic.results_by_partition, key=lambda each: each.partition_index)
        return " ".join(name_of(each.partition_error_code) for each in results)

    def produce(self, value, index=0, version=None, sequence=None, **options):
        sequence = self.sequences.get(index, 0) if sequence is None else sequence
        batch = batch_of(
            value, transactional=True, producer_id=self.producer_id, producer_epoch=self.epoch,
            base_sequence=sequence, **options,
        )  # fmt: skip
        request = produce_request(batch, self.topic, index)
        request.transactional_id = self.name
        answer = self.ask(request, version or (12 if self.is_new else 9))
        code = answer.responses[0].partition_responses[0].error_code
        if not code:
            self.sequences[index] = sequence + 1
        return name_of(code)

    def write(self, value, index=0):
        """Add the partition if the protocol needs that, and produce."""
        if not self.is_new and (error := self.add(index)) != "NONE":
            return error
        return self.produce(value, index)

    def add_group(self, group):
        request = m.add_offsets_to_txn.AddOffsetsToTxnRequest(*self.ids, group)
        return name_of(self.ask(request, 3).error_code)

    def commit_offset(self, group, offset, version=None, **member):
        partition = m.txn_offset_commit.TxnOffsetCommitRequestPartition(0, offset)
        topics = [m.txn_offset_commit.TxnOffsetCommitRequestTopic(self.topic, [partition])]
        request = m.txn_offset_commit.TxnOffsetCommitRequest(
            self.name, group, *self.ids[1:], topics=topics, **member
        )
        answer = self.ask(request, version or (5 if self.is_new else 3))
        return name_of(answer.topics[0].partitions[0].error_code)

    def end(self, is_commit, version=None):
        request = m.end_txn.EndTxnRequest(*self.ids, is_commit)
        return self._learn(self.ask(request, version or (5 if self.is_new else 3)))

    def describe(self):
        request = m.describe_transactions.DescribeTransactionsRequest([self.name])
        (found,) = self.ask(request, 0).transaction_states
        if found.error_code:
            return name_of(found.error_code)
        partitions = sorted(index for each in found.topics for index in each.partitions)
        return f"{found.transaction_state} {found.producer_epoch} {partitions}"

    def offset(self, group):
        """The group's stable offset, or the name of an error."""
        topics = [m.offset_fetch.OffsetFetchRequestTopic(self.topic, [0])]
        request = m.offset_fetch.OffsetFetchRequest(group, topics, require_stable=True)
        answer = self.ask(request, 7)
        found = answer if answer.error_code else answer.topics[0].partitions[0]
        return name_of(found.error_code) if found.error_code else found.committed_offset

    def fetch(self, offset=0, index=0, isolation_level=1, **fields):
        request = fetch_request(
            (index, offset), topic=self.topic, isolation_level=isolation_level, **fields
        )
        return self.ask(request, 12).responses[0].partitions[0]

    def read(self, offset=0, index=0, **fields):
        """The values that a read_committed consumer gets, by the Java consumer's algorithm."""
        values = []
        while data := bytes((found := self.fetch(offset, index, **fields)).records or b""):
            aborted = sorted(
                (each.first_offset, each.producer_id) for each in found.aborted_transactions
            )
            skipping = set()
            for position, header in batches(data):
                while aborted and aborted[0][0] <= header.last_offset:
                    skipping.add(aborted.pop(0)[1])
                for record in decode(data, position, header):
                    if header.is_control:
                        if decode_control_key(record.key) is ControlType.ABORT:
                            skipping.discard(header.producer_id)
                    elif not (header.is_transactional and header.producer_id in skipping):
                        values.append(record.value)
                offset = header.next_offset
        assert not found.error_code
        return values
