"""A controller with a log in memory, and brokers that register, send heartbeats, stop and die."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random
from typing import Any

from minikafka.engine.controller.controller import Controller, NewTopic
from minikafka.engine.controller.features import bootstrap_records, supported_features
from minikafka.engine.metadata.controller_config import ControllerConfig
from minikafka.engine.metadata.image import MetadataImage
from minikafka.engine.timers import Timers
from minikafka.node import MS
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.alter_partition import (
    AlterPartitionRequest,
    BrokerState,
    PartitionData,
    TopicData,
)
from minikafka.wire.messages.alter_partition_reassignments import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.broker_registration import BrokerRegistrationRequest
from minikafka.wire.messages.elect_leaders import ElectLeadersRequest, TopicPartitions
from minikafka.wire.messages.metadata_records import (
    NodeListener,
    decode_record,
    encode_record,
    record_version,
)
from minikafka.wire.types import random_uuid

CLUSTER = "cluster"
HEARTBEAT_MS = 2000


class Broker:
    """A broker as the controller sees it."""

    def __init__(self, broker_id: int, rack: str | None, random: Random) -> None:
        self.broker_id = broker_id
        self.rack = rack
        self.random = random
        self.directory = random_uuid(random)
        self.epoch = -1
        self.clean_epoch = -1  # from the file that a clean stop leaves behind
        self.is_alive = self.is_stopping = False


class World:
    """`on_records` is called for each decision. Time passes in `wait`, heartbeats included."""

    def __init__(
        self,
        seed: int = 7,
        on_records: Callable[[Sequence[Any]], None] = lambda records: None,
        has_elr: bool = True,
        **configs: object,
    ) -> None:
        self.random = Random(seed)
        self.on_records = on_records
        self.now = 0
        self.next_heartbeat = 0
        self.timers = Timers()
        self.follower = MetadataImage()  # another node, which reads the log
        self.config = ControllerConfig.of(configs)
        self.controller = self._controller(MetadataImage())
        self.brokers: dict[int, Broker] = {}
        self.commit(bootstrap_records() if has_elr else bootstrap_records()[:2])
        if not has_elr:
            self.commit(bootstrap_records()[-1:])
        self.controller.lead(self.now, self.timers, lambda records, now: self.commit(records))

    def _controller(self, image: MetadataImage) -> Controller:
        return Controller(image, 101, bytes(16), self.random, CLUSTER, self.config)

    def commit(self, records: Sequence[Any]) -> None:
        """Append records. Here they are committed immediately and read by the other node."""
        for record in records:
            offset = self.follower.offset + 1
            self.controller.image.apply(record, offset)
            version = record_version(record, 30)
            self.follower.apply(decode_record(encode_record(record, version)), offset)
        if records:
            self.on_records(records)

    def fail_over(self) -> None:
        """Make another controller active, with the state from the log."""
        self.controller.resign()
        self.controller = self._controller(self.follower.copy())
        self.controller.lead(self.now, self.timers, lambda records, now: self.commit(records))

    def ask(self, method: Callable[..., Any], body: Any) -> Any:
        """Send a request; returns the response, or the KafkaError."""
        try:
            records, answer = method(body, self.now)
        except KafkaError as error:
            return error
        self.commit(records)
        return answer

    # --- brokers ---
    def start(self, broker_id: int, rack: str | None = None) -> Any:
        """Start or restart a broker; returns its registration response."""
        broker = self.brokers.get(broker_id) or Broker(broker_id, rack, self.random)
        self.brokers[broker_id] = broker
        answer = self.ask(
            self.controller.register_broker,
            BrokerRegistrationRequest(
                broker_id=broker_id,
                cluster_id=CLUSTER,
                incarnation_id=random_uuid(self.random),
                listeners=[NodeListener("PLAINTEXT", f"host{broker_id}", 9092)],
                features=supported_features(),
                rack=broker.rack,
                log_dirs=[broker.directory],
                previous_broker_epoch=broker.clean_epoch,
            ),
        )
        if not isinstance(answer, KafkaError):
            broker.epoch, broker.clean_epoch = answer.broker_epoch, -1
            broker.is_alive, broker.is_stopping = True, False
            self.heartbeat(broker)
        return answer

    def heartbeat(self, broker: Broker, **wishes: Any) -> Any:
        answer = self.ask(
            self.controller.heartbeat,
            BrokerHeartbeatRequest(
                broker_id=broker.broker_id,
                broker_epoch=broker.epoch,
                current_metadata_offset=self.follower.offset,
                want_shut_down=broker.is_stopping,
                cordoned_log_dirs=[],
                **wishes,
            ),
        )
        if getattr(answer, "should_shut_down", False):
            broker.is_alive, broker.clean_epoch = False, broker.epoch
        return answer

    def wait(self, ms: int) -> None:
        """Let time pass. Brokers that are alive send a heartbeat every two seconds."""
        end = self.now + ms * MS
        while self.now < end:
            if self.now >= self.next_heartbeat:
                self.next_heartbeat = self.now + HEARTBEAT_MS * MS
                for broker in self.brokers.values():
                    if broker.is_alive:
                        self.heartbeat(broker)
            self.now = min(end, self.next_heartbeat, max(self.timers.fire(self.now), self.now + 1))
        self.timers.fire(self.now)

    # --- partitions ---
    def create(
        self,
        name: str,
        partitions: int,
        factor: int,
        assignments: Sequence[Sequence[int]] = (),
        **configs: str,
    ) -> Any:
        dotted = {key.replace("_", "."): value for key, value in configs.items()}
        try:
            wish = NewTopic(name, assignments=list(enumerate(assignments)), configs=dotted)
            self.commit(self.controller.plan_topic(wish, partitions, factor))
        except KafkaError as error:
            return error
        return None

    def alter(self, name: str, index: int, isr: Sequence[int], **changes: Any) -> Any:
        """The leader of a partition proposes an ISR; returns the result for it."""
        topic = self.follower.topics[name]
        partition = topic.partitions[index]
        sender = changes.pop("sender", partition.leader)
        brokers = self.follower.brokers
        values = {
            "partition_index": index,
            "leader_epoch": partition.leader_epoch,
            "partition_epoch": partition.partition_epoch,
            "new_isr_with_epochs": [
                BrokerState(each, brokers[each].broker_epoch if each in brokers else 0)
                for each in isr
            ],
            **changes,
        }
        epoch = brokers[sender].broker_epoch if sender in brokers else 0
        topics = [TopicData(topic.topic_id, [PartitionData(**values)])]
        request = AlterPartitionRequest(sender, epoch, topics)
        answer = self.ask(self.controller.alter_partition, request)
        return answer if isinstance(answer, KafkaError) else answer.topics[0].partitions[0]

    def reassign(self, name: str, index: int, replicas: list[int] | None, **options: Any) -> Any:
        wanted = ReassignableTopic(name, [ReassignablePartition(index, replicas)])
        request = AlterPartitionReassignmentsRequest(topics=[wanted], **options)
        answer = self.ask(self.controller.alter_reassignments, request)
        return answer.responses[0].partitions[0]

    def elect(self, name: str, index: int, election_type: int = 0) -> Any:
        request = ElectLeadersRequest(election_type, [TopicPartitions(name, [index])])
        answer = self.ask(self.controller.elect_leaders, request)
        return answer.replica_election_results[0].partition_result[0]
