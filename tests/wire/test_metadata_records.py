"""The records of the metadata log, byte for byte as Apache Kafka writes them.

The bytes are what Kafka 4.3.1's `MetadataRecordSerde` produced for the same values.
"""

import pytest

from minikafka.wire.errors import MalformedFrame
from minikafka.wire.messages.metadata_records import (
    RECORD_TYPES,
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
    SupportedFeature,
    TopicRecord,
    UnfenceBrokerRecord,
    UnregisterBrokerRecord,
    UserScramCredentialRecord,
    ZkMigrationStateRecord,
    decode_record,
    encode_record,
    record_version,
)

ID = bytes(range(1, 17))
DIRECTORY = b"\x11" * 16
PARTITION = {"partition_id": 3, "topic_id": ID, "leader_epoch": 5, "partition_epoch": 7}
ONES, SEVENS = b"\1" * 16, b"\7" * 16
SEVEN = SEVENS.hex()
BROKER = {
    "broker_id": 2,
    "incarnation_id": SEVENS,
    "broker_epoch": 9,
    "end_points": [NodeListener("PLAINTEXT", "a", 65000)],
    "features": [SupportedFeature("group.version", 0, 1)],
    "log_dirs": [DIRECTORY],
}
BROKER_HEX = (
    "0000000000000009020a504c41494e544558540261fde8000000020e67726f75702e76657273696f6e0000000100"
)
ID_HEX, DIRECTORY_HEX = ID.hex(), DIRECTORY.hex()

RECORDS = [
    (
        FeatureLevelRecord(name="metadata.version", feature_level=29),
        0,
        "010c00116d657461646174612e76657273696f6e001d00",
    ),
    (TopicRecord(name="orders", topic_id=ID), 0, f"010200076f7264657273{ID_HEX}00"),
    (
        PartitionRecord(**PARTITION, replicas=[1, 2], isr=[1], leader=1),
        0,
        f"01030000000003{ID_HEX}0300000001000000020200000001010100000001000000050000000700",
    ),
    (
        PartitionRecord(
            **PARTITION,
            replicas=[1],
            isr=[1],
            leader=1,
            leader_recovery_state=1,
            directories=[DIRECTORY],
        ),
        1,
        f"01030100000003{ID_HEX}020000000102000000010101"
        f"00000001000000050000000702{DIRECTORY_HEX}01000101",
    ),
    (
        PartitionRecord(
            **PARTITION,
            replicas=[1],
            adding_replicas=[4],
            directories=[DIRECTORY],
            eligible_leader_replicas=[1, 2],
            last_known_elr=[],
        ),
        2,
        f"01030200000003{ID_HEX}0200000001010102"
        f"00000004ffffffff000000050000000702{DIRECTORY_HEX}"
        "020109030000000100000002020101",
    ),
    (
        ConfigRecord(resource_type=2, resource_name="orders", name="retention.ms", value="1000"),
        0,
        "01040002076f72646572730d726574656e74696f6e2e6d73053130303000",
    ),
    (
        ConfigRecord(resource_type=2, resource_name="orders", name="retention.ms", value=None),
        0,
        "01040002076f72646572730d726574656e74696f6e2e6d730000",
    ),
    (RemoveTopicRecord(topic_id=ID), 0, f"010900{ID_HEX}00"),
    (
        ProducerIdsRecord(broker_id=1, broker_epoch=11, next_producer_id=1000),
        0,
        "010f0000000001000000000000000b00000000000003e800",
    ),
    (
        RegisterBrokerRecord(**BROKER, rack="r"),
        3,
        f"0100030000000200{SEVEN}{BROKER_HEX}0272010001001102{DIRECTORY_HEX}",
    ),
    (
        RegisterBrokerRecord(
            **BROKER, fenced=False, in_controlled_shutdown=True, cordoned_log_dirs=[DIRECTORY]
        ),
        4,
        f"0100040000000200{SEVEN}{BROKER_HEX}00000102001102{DIRECTORY_HEX}011102{DIRECTORY_HEX}",
    ),
    (UnregisterBrokerRecord(2, 9), 0, "01010000000002000000000000000900"),
    (
        PartitionChangeRecord(3, ONES, leader=2),
        2,
        f"01050200000003{ONES.hex()}01010400000002",
    ),
    (
        PartitionChangeRecord(
            partition_id=3,
            topic_id=ONES,
            isr=[],
            leader=-1,
            replicas=[1, 2],
            removing_replicas=[1],
            adding_replicas=[2],
            leader_recovery_state=1,
            eligible_leader_replicas=[1],
            last_known_elr=[1],
            directories=[DIRECTORY, ONES],
        ),
        2,
        f"01050200000003{ONES.hex()}09000101"
        "0104ffffffff0209030000000100000002030502000000010405020000000205010106050200000001"
        f"070502000000010821{'03'}{DIRECTORY_HEX}{ONES.hex()}",
    ),
    (FenceBrokerRecord(2, 9), 0, "01070000000002000000000000000900"),
    (UnfenceBrokerRecord(2, 9), 0, "01080000000002000000000000000900"),
    (
        DelegationTokenRecord("o", "q", ["n"], 1, 2, 3, "t"),
        0,
        "010a00026f027102026e000000000000000100000000000000020000000000000003027400",
    ),
    (
        UserScramCredentialRecord("u", 1, b"\1", b"\2", b"\3", 4096),
        0,
        "010b000275010201020202030000100000",
    ),
    (
        BrokerRegistrationChangeRecord(2, 9, fenced=-1),
        0,
        "011100000000020000000000000009010001ff",
    ),
    (
        BrokerRegistrationChangeRecord(2, 9, in_controlled_shutdown=1),
        1,
        "01110100000002000000000000000901010101",
    ),
    (
        BrokerRegistrationChangeRecord(2, 9, log_dirs=[DIRECTORY]),
        2,
        f"01110200000002000000000000000901021102{DIRECTORY_HEX}",
    ),
    (
        BrokerRegistrationChangeRecord(2, 9, cordoned_log_dirs=[]),
        3,
        "01110300000002000000000000000901030101",
    ),
    (
        AccessControlEntryRecord(ONES, 2, "t", 3, "User:a", "*", 3, 3),
        0,
        f"011200{ONES.hex()}0202740307557365723a61022a030300",
    ),
    (RemoveAccessControlEntryRecord(ONES), 0, f"011300{ONES.hex()}00"),
    (NoOpRecord(), 0, "01140000"),
    (ZkMigrationStateRecord(4), 0, "0115000400"),
    (RemoveUserScramCredentialRecord("u", 1), 0, "01160002750100"),
    (
        BeginTransactionRecord("Bootstrap records"),
        0,
        "01170001001212426f6f747374726170207265636f726473",
    ),
    (EndTransactionRecord(), 0, "01180000"),
    (AbortTransactionRecord("r"), 0, "0119000100020272"),
    (RemoveDelegationTokenRecord("t"), 0, "011a00027400"),
    (
        RegisterControllerRecord(101, SEVENS, False, [NodeListener("CONTROLLER", "a", 9093)], []),
        0,
        f"011b0000000065{SEVEN}00020b434f4e54524f4c4c4552026123850000000100",
    ),
    (
        ClientQuotaRecord([QuotaEntityData("client-id", None)], "k", 1.5),
        0,
        "010e00020a636c69656e742d69640000026b3ff80000000000000000",
    ),
    (ClearElrRecord("t"), 0, "011c00027400"),
]
NAMES = [f"{type(record).__name__}-v{version}" for record, version, _ in RECORDS]


@pytest.mark.parametrize(("record", "version", "expected"), RECORDS, ids=NAMES)
def test_the_bytes_are_kafkas(record, version, expected):
    assert encode_record(record, version).hex() == expected
    assert decode_record(bytes.fromhex(expected)) == record


def test_every_type_is_in_the_table():
    assert {type(record) for record, _, _ in RECORDS} == set(RECORD_TYPES.values())


def test_the_version_follows_from_the_cluster_and_from_what_is_said():
    """Matches Kafka's MetadataVersion (registerBrokerRecordVersion and the like)."""
    levels = {
        type(record): [record_version(record, level) for level in (21, 23, 30)]
        for record, version, _ in RECORDS
        if version
    }
    assert levels.pop(BrokerRegistrationChangeRecord) == [3, 3, 3]
    assert levels == {
        PartitionRecord: [1, 2, 2],
        PartitionChangeRecord: [1, 2, 2],
        RegisterBrokerRecord: [3, 3, 4],
    }
    changes = [(r, v) for r, v, _ in RECORDS if isinstance(r, BrokerRegistrationChangeRecord)]
    assert [record_version(record, 30) for record, _ in changes] == [0, 1, 2, 3]


@pytest.mark.parametrize(("record", "version", "expected"), RECORDS, ids=NAMES)
def test_every_shorter_and_longer_value_is_refused(record, version, expected):
    """Surplus bytes too: Kafka ignores them in requests, not in its metadata log."""
    value = bytes.fromhex(expected)
    for end in range(len(value)):
        with pytest.raises(MalformedFrame):
            decode_record(value[:end])
    with pytest.raises(MalformedFrame, match="before its frame does"):
        decode_record(value + b"\0")


@pytest.mark.parametrize(
    ("value", "why"),
    [
        ("", "no header"),
        ("000200", "frame version 0"),
        ("01ff0100", "unknown type 255"),
        ("01020100", "unknown type 2 v1"),
    ],
)
def test_what_is_not_a_metadata_record(value, why):
    with pytest.raises(MalformedFrame, match=why):
        decode_record(bytes.fromhex(value))
