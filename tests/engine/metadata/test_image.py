"""The effect of each record type on the metadata image."""

from __future__ import annotations

import pytest

from minikafka.engine.metadata.image import (
    LOST,
    TOPIC_RESOURCE,
    MetadataImage,
    PartitionImage,
    is_active,
)
from minikafka.wire.messages.metadata_records import (
    AbortTransactionRecord,
    AccessControlEntryRecord,
    BeginTransactionRecord,
    BrokerRegistrationChangeRecord,
    ClearElrRecord,
    ClientQuotaRecord,
    ConfigRecord,
    DelegationTokenRecord,
    EndTransactionRecord,
    FeatureLevelRecord,
    FenceBrokerRecord,
    NodeListener,
    NoOpRecord,
    PartitionChangeRecord,
    PartitionRecord,
    ProducerIdsRecord,
    QuotaEntityData,
    RegisterBrokerRecord,
    RegisterControllerRecord,
    RemoveAccessControlEntryRecord,
    RemoveDelegationTokenRecord,
    RemoveTopicRecord,
    RemoveUserScramCredentialRecord,
    TopicRecord,
    UnfenceBrokerRecord,
    UnregisterBrokerRecord,
    UserScramCredentialRecord,
)
from minikafka.wire.types import uuid_text

ID = bytes(range(16))


def image_of(*records: object) -> MetadataImage:
    image = MetadataImage()
    for offset, record in enumerate(records):
        image.apply(record, offset)
    return image


def config(value: str | None) -> ConfigRecord:
    return ConfigRecord(
        resource_type=TOPIC_RESOURCE, resource_name="t", name="retention.ms", value=value
    )


def partition(index: int, leader: int = 1, epoch: int = 0) -> PartitionRecord:
    return PartitionRecord(
        partition_id=index,
        topic_id=ID,
        replicas=[leader],
        isr=[leader],
        leader=leader,
        leader_epoch=epoch,
        partition_epoch=epoch,
    )


TOPIC = TopicRecord(name="t", topic_id=ID)


def test_a_topic_is_found_by_name_and_by_id() -> None:
    image = image_of(TOPIC, partition(0), partition(1))
    assert image.topics["t"] is image.topics_by_id[ID]
    assert list(image.topics["t"].partitions) == [0, 1]
    assert image.topics["t"].partitions[0] == PartitionImage(1, (1,), (1,), 0, 0)
    assert image.offset == 2


def test_a_later_partition_record_replaces_the_earlier_one() -> None:
    image = image_of(TOPIC, partition(0), partition(0, leader=2, epoch=5))
    assert image.topics["t"].partitions[0].leader == 2
    assert image.topics["t"].partitions[0].leader_epoch == 5


def test_the_partitions_of_a_broker_are_found_until_they_move_or_go() -> None:
    moved = PartitionChangeRecord(0, ID, replicas=[2, 3], isr=[2])
    image = image_of(TOPIC, partition(0), partition(1), moved)

    def hosted() -> dict[int, list[int]]:
        return {each: [index for _, index, _ in image.partitions_of(each)] for each in (1, 2, 3)}

    assert hosted() == {1: [1], 2: [0], 3: [0]}
    copy = image.copy()
    image.apply(RemoveTopicRecord(topic_id=ID), 9)
    assert hosted() == {1: [], 2: [], 3: []}
    assert len(list(copy.partitions_of(2))) == 1


def test_a_config_is_set_and_unset() -> None:
    assert image_of(TOPIC, config("1000")).topic_configs("t") == {"retention.ms": "1000"}
    assert image_of(TOPIC, config("1000"), config(None)).topic_configs("t") == {}


def test_a_removed_topic_takes_its_partitions_and_configs_with_it() -> None:
    image = image_of(TOPIC, config("1000"), partition(0), RemoveTopicRecord(topic_id=ID))
    assert image.topics == {} and image.topics_by_id == {} and image.configs == {}


def test_features_and_producer_ids_are_the_last_ones_said() -> None:
    image = image_of(
        FeatureLevelRecord(name="metadata.version", feature_level=30),
        ProducerIdsRecord(broker_id=1, next_producer_id=1000),
        ProducerIdsRecord(broker_id=1, next_producer_id=2000),
    )
    assert image.features == {"metadata.version": 30}
    assert image.next_producer_id == 2000


def test_a_record_about_a_topic_that_never_was_is_refused() -> None:
    with pytest.raises(ValueError, match=uuid_text(ID)):
        image_of(partition(0))


def test_a_record_of_an_unknown_type_is_refused() -> None:
    with pytest.raises(ValueError, match="has an unknown type"):
        image_of(object())


# --- partitions that change ---
def test_a_change_that_names_a_leader_begins_a_new_epoch() -> None:
    shrink = PartitionChangeRecord(0, ID, isr=[1])
    same_leader = PartitionChangeRecord(0, ID, leader=1)
    image = image_of(TOPIC, partition(0), shrink, same_leader)
    changed = image.topics["t"].partitions[0]
    assert (changed.leader_epoch, changed.partition_epoch) == (1, 2)
    with pytest.raises(ValueError, match="t-7"):
        image.apply(PartitionChangeRecord(7, ID, leader=1), 9)


def test_eligible_replicas_are_forgotten_for_one_topic_or_for_all() -> None:
    eligible = PartitionChangeRecord(0, ID, eligible_leader_replicas=[2])
    for name, epoch, left in (("t", 2, ()), ("", 2, ()), ("u", 1, (2,))):
        other = TopicRecord(name="u", topic_id=b"u" * 16)
        image = image_of(TOPIC, other, partition(0), eligible, ClearElrRecord(name))
        changed = image.topics["t"].partitions[0]
        assert (changed.eligible_leader_replicas, changed.partition_epoch) == (left, epoch)


# --- brokers ---
HOST = NodeListener("PLAINTEXT", "host", 9092)
BROKER = RegisterBrokerRecord(
    broker_id=1, broker_epoch=5, end_points=[HOST], log_dirs=[b"d" * 16, b"e" * 16]
)


@pytest.mark.parametrize(
    "unfence", [UnfenceBrokerRecord(1, 5), BrokerRegistrationChangeRecord(1, 5, fenced=-1)]
)
def test_clients_hear_of_brokers_that_are_not_fenced(unfence: object) -> None:
    image = image_of(BROKER)
    assert (image.live_brokers(), image.endpoint(1, "PLAINTEXT")) == ([], None)
    image.apply(unfence, 1)
    assert [broker.broker_id for broker in image.live_brokers()] == [1]
    assert image.endpoint(1, "PLAINTEXT") == HOST
    assert image.endpoint(1, "SSL") is None
    assert is_active(image.brokers[1])
    image.apply(BrokerRegistrationChangeRecord(1, 5, in_controlled_shutdown=1), 2)
    assert not is_active(image.brokers[1])
    assert image.live_brokers()
    image.apply(FenceBrokerRecord(1, 5), 3)
    assert not image.live_brokers()


def test_a_replica_is_offline_with_its_broker_or_its_directory() -> None:
    image = image_of(BROKER, BrokerRegistrationChangeRecord(1, 5, fenced=-1))
    for directory, offline in ((b"d" * 16, [2]), (LOST, [1, 2]), (bytes(16), [2])):
        held = PartitionImage(1, (1, 2), (1,), 0, 0, (directory, directory))
        assert image.offline_replicas(held) == offline


def test_a_record_about_another_run_of_a_broker_is_refused() -> None:
    for record in (UnregisterBrokerRecord(1, 4), FenceBrokerRecord(2, 5)):
        with pytest.raises(ValueError, match="refers to unknown"):
            image_of(BROKER, record)


# --- transactions and snapshots ---
def test_a_transaction_counts_when_it_has_ended() -> None:
    image = image_of(BeginTransactionRecord("t"), TOPIC, partition(0))
    assert (image.topics, image.offset) == ({}, 2)
    aborted, ended = image.copy(), image
    aborted.apply(AbortTransactionRecord(), 3)
    aborted.apply(NoOpRecord(), 4)
    assert (aborted.topics, aborted.offset) == ({}, 4)
    ended.apply(EndTransactionRecord(), 3)
    assert list(ended.topics["t"].partitions) == [0]


SECURITY = [
    (AccessControlEntryRecord(b"a" * 16), RemoveAccessControlEntryRecord(b"a" * 16)),
    (UserScramCredentialRecord("alice", 1), RemoveUserScramCredentialRecord("alice", 1)),
    (DelegationTokenRecord(token_id="t"), RemoveDelegationTokenRecord("t")),
]


def test_a_snapshot_gives_the_same_image() -> None:
    image = image_of(
        FeatureLevelRecord(name="group.version", feature_level=1),
        FeatureLevelRecord(name="metadata.version", feature_level=30),
        BROKER,
        BrokerRegistrationChangeRecord(1, 5, fenced=-1, cordoned_log_dirs=[]),
        RegisterControllerRecord(101),
        TOPIC,
        config("1000"),
        partition(0),
        PartitionChangeRecord(0, ID, isr=[], leader=-1, last_known_elr=[1]),
        ClientQuotaRecord([QuotaEntityData("user", None)], "producer_byte_rate", 5.0),
        ProducerIdsRecord(broker_id=1, next_producer_id=1000),
        *(added for added, _ in SECURITY),
    )
    records = list(image.records())
    assert records[0] == FeatureLevelRecord(name="metadata.version", feature_level=30)
    again = image_of(*records)
    assert again != image  # its offset is another
    again.offset = image.offset
    assert again == image
    for _, removed in SECURITY:
        image.apply(removed, 99)
    assert image.security == {}


def test_restoring_a_snapshot_replaces_every_table() -> None:
    image, snapshot = MetadataImage(), MetadataImage()
    vars(snapshot).update({name: object() for name in vars(snapshot)}, offset=6)
    image.restore(snapshot, 7)
    assert image == snapshot
