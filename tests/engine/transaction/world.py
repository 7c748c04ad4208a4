"""A transaction coordinator without a broker. The test plays its followers and the other brokers.

A request returns the list of its responses, which is empty while it waits. An error is given by
its name. Broker 1 leads t-0 and t-2, and broker 2 leads t-1. Producer ids begin at 7.
"""

from itertools import count
from random import Random

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.controller.features import TRANSACTION_VERSION
from minikafka.engine.log.config import LogConfig
from minikafka.engine.log.recovery import open_log
from minikafka.engine.metadata.image import MetadataImage, PartitionImage
from minikafka.engine.timers import Timers
from minikafka.engine.transaction.coordinator import TOPIC, TransactionCoordinator
from minikafka.engine.transaction.records import Transaction, build_batch, decode_record
from minikafka.node import MS
from minikafka.record.batch import batches
from minikafka.record.records import decode
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages import write_txn_markers as m
from minikafka.wire.messages.metadata_records import PartitionRecord, TopicRecord
from tests.engine.group.members import Responses
from tests.engine.group.world import START, ReplicatedPartition

TIMEOUT_MS = 60_000


def new_partition(topic, index):
    log = open_log(MemoryFiles(), f"{topic}-{index}", LogConfig(), START, None, clean=True)
    image = PartitionImage(1, (1,), (1,), leader_epoch=4, partition_epoch=0)
    return ReplicatedPartition(topic, index, image, log, None)


class World:
    """`version` is the transaction version of the cluster and, by default, of its producers."""

    def __init__(self, version=2, **configs):
        self.now = START
        self.version = version
        self.config = BrokerConfig.of(configs)
        self.image = MetadataImage()
        self.image.features[TRANSACTION_VERSION] = version
        self.set_leaders("t", 1, 2, 1)
        self.partition = new_partition(TOPIC, 0)
        self.sent = {}  # by broker: the request in flight, and the callback for its response
        self.producer_ids = count(7)
        self.timers = Timers()
        self.coordinator = TransactionCoordinator(
            self.config, self.timers, Random(0), lambda *_, **__: None, lambda _: None, self.image
        )
        self.coordinator.peers = self
        self.coordinator.next_producer_id = lambda now: next(self.producer_ids, None)
        self.coordinator.lead([self.partition], 1, self.now)

    def set_leaders(self, topic, *leaders):
        image, topic_id = self.image, topic.encode().ljust(16)[:16]
        if topic not in image.topics:
            image.apply(TopicRecord(topic, topic_id), image.offset + 1)
        for index, leader in enumerate(leaders):
            record = PartitionRecord(partition_id=index, topic_id=topic_id, leader=leader)
            image.apply(record, image.offset + 1)

    def pass_time(self, ms):
        until = self.now + ms * MS
        while (wake := self.timers.fire(self.now)) <= until:
            self.now = max(self.now, wake)
        self.now = until

    # --- the coordinator's log ---
    def replicate(self):
        self.partition.high_watermark = self.partition.log.log_end_offset
        self.coordinator.advance(self.partition, self.now)

    def resign(self):
        self.coordinator.resign(0, self.now)

    def reload(self):
        """Lose the leadership, and get it again with the same log."""
        self.resign()
        self.partition.leader_epoch += 1
        self.coordinator.lead([self.partition], 1, self.now)

    def begin_at(self, epoch):
        """Take over a log in which the producer has reached this epoch."""
        found = Transaction("tx", next(self.producer_ids), epoch, TIMEOUT_MS)
        self.inherit([found._replace(updated_ms=self.now // MS)])

    def inherit(self, *record_lists):
        for records in record_lists:
            batch = build_batch(records, self.now // MS)
            self.partition.append(batch, self.now, -1, from_client=False)
        self.reload()

    def state(self, name="tx"):
        """The state in the last record for a transactional id."""
        found = self.partition.log.read(0, 1 << 30).records
        data = found if isinstance(found, bytes) else found.read()
        records = [each for at, header in batches(data) for each in decode(data, at, header)]
        stored = (decode_record(each.key, each.value) for each in reversed(records))
        return next(each.state for each in stored if each.transactional_id == name)

    # --- producers ---
    def ask(self, operation):
        responses = Responses()
        self.coordinator.execute(self.now, "tx", operation, responses.reply)
        return responses

    def init(self, producer=(-1, -1), name="tx", timeout_ms=TIMEOUT_MS):
        return self.ask(lambda shard: shard.init(name, timeout_ms, *producer, self.now))

    def add(self, producer, *indexes, name="tx"):
        responses, partitions = Responses(), [("t", index) for index in indexes]
        self.coordinator.add((name, *producer), partitions, self.version, responses.reply, self.now)
        return responses

    def begin(self, *indexes, name="tx"):
        """Open a new producer's transaction. Returns its producer id and epoch."""
        [producer] = self.init(name=name)
        assert self.add(producer, *indexes, name=name) == ["NONE"]
        return producer

    def writable(self, producer):
        return self.ask(lambda shard: {index for _, index in shard.partitions("tx", *producer)})

    def end(self, producer, event, name="tx"):
        return self.ask(lambda shard: shard.end(name, *producer, event, self.version, self.now))

    # --- other brokers ---
    def send(self, now, node_id, request, on_response, lane, timeout_ms):
        assert node_id not in self.sent, "a second request could overtake the first"
        self.sent[node_id] = request, on_response

    def markers(self):
        """The markers in flight: broker, decision, producer id and epoch, partitions."""
        return [
            (
                broker,
                "commit" if each.transaction_result else "abort",
                (each.producer_id, each.producer_epoch),
                [index for topic in each.topics for index in topic.partition_indexes],
            )
            for broker, (request, _) in sorted(self.sent.items())
            for each in request.markers
        ]

    def mark(self, broker, errors=None):
        """Respond to a broker's markers. `errors` are by producer id and partition."""

        def result(producer_id, topic):
            found = m.WritableTxnMarkerTopicResult(topic.name, [])
            for index in topic.partition_indexes:
                code = ErrorCode[(errors or {}).get((producer_id, index), "NONE")]
                found.partitions.append(m.WritableTxnMarkerPartitionResult(index, code))
            return found

        request, on_response = self.sent.pop(broker)
        response = m.WriteTxnMarkersResponse()
        for each in request.markers:
            topics = [result(each.producer_id, topic) for topic in each.topics]
            response.markers.append(m.WritableTxnMarkerResult(each.producer_id, topics))
        on_response(self.now, response)

    def disconnect(self, broker):
        _, on_response = self.sent.pop(broker)
        on_response(self.now, KafkaError(ErrorCode.NETWORK_EXCEPTION))
