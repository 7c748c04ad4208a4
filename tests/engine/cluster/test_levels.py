"""A cluster at a lower `metadata.version`, as required by nodes of older releases."""

from __future__ import annotations

from typing import Any

import minikafka as mk
from minikafka.engine.raft.replicated_log import values_of
from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
from minikafka.wire.messages.metadata_records import FeatureLevelRecord, PartitionRecord

OLD = FeatureLevelRecord("metadata.version", 21)


def partition_versions(node: Any) -> set[int]:
    """The versions of the partition records in the metadata log."""
    log = node.quorum.log
    records, _ = log.read_committed(0, log.end_offset)
    values = [record.value for record in records]
    return {value[2] for value in values if value[1] == PartitionRecord.API_KEY}


def test_records_are_written_in_the_versions_of_the_level() -> None:
    sim = mk.Simulator(seed=3)
    nodes: list[Any] = [host.node for host in sim.cluster(brokers=3)]
    admin = sim.admin()
    active = next(node for node in nodes if node.is_controller)
    sim.call_later(0, lambda: active.active.decide([OLD], sim.now))
    sim.run(100)
    admin.create_topics([mk.NewTopic("old", partitions=2)])
    sim.run(100)
    assert [partition_versions(node) for node in nodes] == [{1}] * 3
    state = list(values_of(active.image.copy().records()))
    assert {value[2] for value in state if value[1] == PartitionRecord.API_KEY} == {1}

    broker = active.image.brokers[1]
    body = BrokerHeartbeatRequest(
        broker_id=1,
        broker_epoch=broker.broker_epoch,
        current_metadata_offset=active.metadata_offset,
        cordoned_log_dirs=[],
    )
    assert active.controller.heartbeat(body, sim.now)[0] == [], "no record can hold this yet"
