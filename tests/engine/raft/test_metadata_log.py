"""The metadata log of a stand-alone broker: a quorum of one, in Kafka's encoding."""

from __future__ import annotations

from pathlib import Path
from random import Random
from typing import Any

import pytest

from minikafka.engine.broker.broker import Broker
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.raft.replicated_log import values_of
from minikafka.record.batch import batches
from minikafka.record.records import decode
from minikafka.wire.errors import KafkaError
from minikafka.wire.messages.metadata_records import (
    FeatureLevelRecord,
    PartitionRecord,
    TopicRecord,
)

ID = bytes(range(16))
PARTITION = PartitionRecord(
    partition_id=0, topic_id=ID, replicas=[1], isr=[1], leader=1, leader_epoch=0, partition_epoch=0
)


def opened(root: Path) -> Broker:
    broker = Broker(BrokerConfig.of())
    broker.files, broker.random = RealFiles(str(root)), Random(1)
    broker.start(0)
    return broker


def decide(broker: Broker, *records: Any) -> KafkaError | None:
    """Write records; returns the error, which must be known at once."""
    outcome: list[KafkaError | None] = []
    broker.decisions.propose(records, 0, lambda now, error: outcome.append(error))
    (error,) = outcome
    return error


def data_of(root: Path) -> bytes:
    return (root / "__cluster_metadata-0" / f"{0:020}.log").read_bytes()


def test_a_new_log_begins_with_the_level_needed_to_read_it(tmp_path: Path) -> None:
    image = opened(tmp_path).image
    assert image.features == {"metadata.version": 30}
    assert image.offset == 2  # then min.insync.replicas and the broker's registration


def test_an_old_log_is_replayed_and_goes_on(tmp_path: Path) -> None:
    """No further election is recorded, as in the first releases, so they can still read the log."""
    first = opened(tmp_path)
    assert decide(first, TopicRecord(name="t", topic_id=ID), PARTITION) is None
    again = opened(tmp_path)
    assert again.image.topics == first.image.topics
    assert again.image == again.controller.image
    assert again.image.topics["t"].partitions[0].leader == 1
    assert decide(again, TopicRecord(name="u", topic_id=ID[::-1])) is None
    headers = [header for _, header in batches(data_of(tmp_path))]
    sizes = [(each.base_offset, each.record_count) for each in headers]
    assert sizes == [(0, 3), (3, 2), (5, 1), (6, 1)]  # each start registers the broker
    assert {(each.partition_leader_epoch, each.is_control) for each in headers} == {(1, False)}
    assert not (tmp_path / "__cluster_metadata-0" / "quorum-state").exists()


# Taken from a metadata log of Apache Kafka 4.3.1, but for the topic's id.
def test_values_are_those_of_apache_kafka() -> None:
    level = FeatureLevelRecord(name="metadata.version", feature_level=30)
    assert next(values_of([level])) == b"\x01\x0c\x00\x11metadata.version\x00\x1e\x00"
    topic = TopicRecord(name="t", topic_id=ID)
    assert next(values_of([topic])) == b"\x01\x02\x00\x02t" + ID + b"\x00"
    partition = PartitionRecord(
        partition_id=0,
        topic_id=ID,
        replicas=[1],
        isr=[1],
        leader=1,
        leader_epoch=0,
        partition_epoch=0,
        directories=[ID],
    )
    one, none = b"\x02\x00\x00\x00\x01", b"\x01"
    assert next(values_of([partition])) == (
        b"\x01\x03\x02" + bytes(4) + ID + one + one + none + none
        + b"\x00\x00\x00\x01" + bytes(8) + b"\x02" + ID + b"\x00"
    )  # fmt: skip


@pytest.mark.slow
def test_a_log_longer_than_one_read_is_replayed_whole(tmp_path: Path) -> None:
    broker = opened(tmp_path)
    for number in range(300):
        topic = TopicRecord(name=f"{number:0249}", topic_id=number.to_bytes(16, "big"))
        assert decide(broker, *[topic] * 20) is None
    data = data_of(tmp_path)
    assert len(data) > 1 << 20
    assert sum(len(decode(data, at, header)) for at, header in batches(data)) == 6003
    assert len(opened(tmp_path).image.topics) == 300


def test_what_no_record_can_say_is_refused_and_changes_nothing(tmp_path: Path) -> None:
    broker = opened(tmp_path)
    error = decide(broker, TopicRecord(name="t", topic_id=ID), TopicRecord("t" * 40_000, ID))
    assert "INVALID_REQUEST" in str(error) and "a string of 40000 bytes" in str(error)
    assert (broker.image.topics, broker.quorum.log_end_offset) == ({}, 3)


@pytest.mark.slow
def test_a_long_log_is_replaced_by_a_snapshot(tmp_path: Path) -> None:
    broker = opened(tmp_path)
    broker.quorum.config = broker.quorum.config.replace(
        metadata_log_max_record_bytes_between_snapshots=10_000
    )
    now = 0
    for number in range(400):
        level = FeatureLevelRecord("group.version", number % 2)
        assert decide(broker, level) is None
        now = max(now, min(broker.poll(now), now + 1000))
    again = opened(tmp_path)
    assert again.quorum.log.start_offset > 0
    assert (again.image.offset, again.image.features) == (403, broker.image.features)
