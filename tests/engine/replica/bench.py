"""Drives the replicas of broker 1 by hand. The test acts as the other brokers and the controller.

      b = Bench()                          broker 1 leads t-0, and 1, 2 and 3 are in sync
      b.write("ab")                        a batch for each letter
      b.fetch(2, offset=2)                 follower 2 has both
      b.change(leader=2)                   the controller begins the next leader epoch
      b.respond(records=copied("c", 2))    the new leader answers broker 1's fetch

A request waits in `b.sent` until the test answers it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from minikafka.engine.log.checkpoint import read_offsets
from minikafka.engine.log.directory import LogDirectory
from minikafka.engine.metadata.image import TOPIC_RESOURCE, MetadataImage
from minikafka.engine.replica.config import ReplicaConfig
from minikafka.engine.replica.manager import ReplicaManager
from minikafka.engine.replica.partition import ACKS_ALL, Partition
from minikafka.engine.timers import Timers
from minikafka.node import MS
from minikafka.record.batch import read_header, stamp
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.fetch import (
    FetchableTopicResponse,
    FetchRequest,
    FetchResponse,
    PartitionData,
    ReplicaState,
)
from minikafka.wire.messages.metadata_records import (
    ConfigRecord,
    PartitionChangeRecord,
    PartitionRecord,
    RegisterBrokerRecord,
    RemoveTopicRecord,
    TopicRecord,
)
from tests.engine.broker.talk import START, batch_of
from tests.engine.replica.world import TOPIC_ID, log_of, records_of

CONFIG = ReplicaConfig.of({})
TIMED_OUT = KafkaError(ErrorCode.REQUEST_TIMED_OUT)


def copied(letters: str, offset: int = 0, epoch: int = 0) -> bytes:
    """A batch for each letter, as a leader has stored it."""
    data = bytearray()
    for at, letter in enumerate(letters, offset):
        batch = bytearray(batch_of(letter.encode()))
        stamp(batch, 0, read_header(batch), at, epoch)
        data += batch
    return bytes(data)


class Bench:
    """The broker's cluster and network. Brokers 1, 2 and 3 have the epochs 10, 20 and 30."""

    def __init__(self, min_isr: int = 1, **partition: Any) -> None:
        self.now = START
        self.files = MemoryFiles()
        self.image = MetadataImage()
        self.peers = self
        self.controller: int | None = 0
        self.broker_epoch = 10
        self.is_replaced = False
        for node_id in 1, 2, 3:
            self.register(node_id, 10 * node_id)
        self.create_topic(TOPIC_ID, **partition)
        self.set_config("min.insync.replicas", min_isr)
        self.start()
        self.join()

    # --- the process ---
    def start(self, lost_power: bool = False) -> None:
        """Replace the process, as after a kill. The new one has not joined the cluster yet."""
        self.timers = Timers()
        self.sent: list[tuple[int, Any, Callable[[int, Any], None]]] = []
        self.woken: list[Partition] = []
        self.disk_at_loss: MemoryFiles | None = None
        logs = LogDirectory.open(self.files, lambda topic: CONFIG.topic({}), self.now, None)
        self.replicas = ReplicaManager(
            logs, CONFIG, self.image, self.now, None, False, self.timers, self.woken.append,
            lost_power, self._on_loss,
        )  # fmt: skip

    def _on_loss(self) -> None:
        self.disk_at_loss = self.files.copy()

    def join(self) -> None:
        self.replicas.join(self, self.now)
        self.wait(0)

    def wait(self, ms: int) -> None:
        """Advance the clock, and run one turn."""
        self.now += ms * MS
        self.timers.fire(self.now)
        self.replicas.poll(self.now)

    # --- the metadata ---
    def apply(self, record: Any) -> None:
        self.image.apply(record, self.image.offset + 1)

    def register(self, node_id: int, epoch: int, **state: bool) -> None:
        state = {"fenced": False} | state
        self.apply(RegisterBrokerRecord(broker_id=node_id, broker_epoch=epoch, **state))

    def create_topic(self, topic_id: bytes, **partition: Any) -> None:
        """Create the topic t, or replace it."""
        if "t" in self.image.topics:
            self.apply(RemoveTopicRecord(topic_id=self.topic_id))
        self.topic_id = topic_id
        self.apply(TopicRecord(name="t", topic_id=topic_id))
        self.add_partition(0, **partition)

    def add_partition(self, index: int, **fields: Any) -> None:
        usual = {"leader": 1, "replicas": [1, 2, 3], "isr": [1, 2, 3]}
        fields = usual | {"leader_epoch": 0, "partition_epoch": 0} | fields
        self.apply(PartitionRecord(partition_id=index, topic_id=self.topic_id, **fields))

    def set_config(self, name: str, value: object) -> None:
        self.apply(ConfigRecord(TOPIC_RESOURCE, "t", name, str(value)))

    def decide(self, index: int = 0, **changes: Any) -> None:
        """Change a partition only in the image. Naming a leader begins a leader epoch."""
        self.apply(PartitionChangeRecord(partition_id=index, topic_id=self.topic_id, **changes))

    def update(self) -> None:
        self.replicas.update(self.image.topics["t"], self.now)
        self.wait(0)

    def change(self, **changes: Any) -> None:
        self.decide(**changes)
        self.update()

    # --- the partition t-0 ---
    @property
    def partition(self) -> Partition:
        return self.replicas.partition("t", 0)

    @property
    def letters(self) -> str:
        """All records in the log."""
        return "".join(log_of(self.partition).values())

    def read(self, offset: int = 0, **reader: bool) -> str:
        """The records that a consumer gets."""
        data = self.partition.read(offset, 1 << 20, True, **reader).records
        return "".join(records_of(bytes(data)).values())

    def write(self, letters: str, acks: int = ACKS_ALL, **header: Any) -> None:
        for letter in letters:
            self.partition.append(batch_of(letter.encode(), **header), self.now, acks)
        self.wait(0)

    def fetch(self, *followers: int, offset: int, broker_epoch: int | None = None) -> None:
        for node_id in followers:
            sender = ReplicaState(node_id, broker_epoch or 10 * node_id)
            self.replicas.on_fetch(self.partition, sender, offset, 0, self.now)
        self.wait(0)

    def flush(self) -> None:
        self.partition.log.flush(self.now)
        self.replicas.logs.checkpoint(self.now)

    def stored(self, checkpoint: str) -> int | None:
        return read_offsets(self.files, checkpoint).get(("t", 0))

    # --- requests to other nodes ---
    def send(self, now: int, node_id: int, body: Any, then: Any, lane: str, timeout: int) -> None:
        self.sent.append((node_id, body, then))

    def requests(self, kind: type) -> list[Any]:
        return [body for _, body, _ in self.sent if isinstance(body, kind)]

    def answer(self, kind: type, response: Any) -> None:
        """Answer the oldest request of this kind."""
        at = [type(body) for _, body, _ in self.sent].index(kind)
        _, _, then = self.sent.pop(at)
        then(self.now, response)
        self.wait(0)

    def respond(self, index: int = 0, **result: Any) -> None:
        """Answer the oldest fetch, within a session."""
        data = PartitionData(partition_index=index, **{"high_watermark": 0} | result)
        topic = FetchableTopicResponse("", TOPIC_ID, [data])
        self.answer(FetchRequest, FetchResponse(session_id=5, responses=[topic]))

    @property
    def fetch_offsets(self) -> list[int]:
        """The offsets in the unanswered fetches."""
        topics = [topic for request in self.requests(FetchRequest) for topic in request.topics]
        return [each.fetch_offset for topic in topics for each in topic.partitions]
