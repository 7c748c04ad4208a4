"""The control records of the metadata log, which only the quorum itself uses.

      key    00 00 │ 00 02                        version 0, type 2: LeaderChange
      value  00 00 │ 00 00 00 01 │ voters, …      its version, then the rest of the message

A metadata record has its type in a frame (`metadata_records.py`); a control record has it in the
key (`record/control.py`). All have version 0, as in Apache Kafka 4.3.
"""

from __future__ import annotations

from minikafka.record.control import ControlType
from minikafka.wire.messages.common import ControllerListener, KRaftVersionFeature
from minikafka.wire.schema import Message, Struct, decode, encode
from minikafka.wire.types import array, int16, int32, int64, joined, struct, uuid


class ElectionVoter(Struct):
    voter_id: int = int32()


class LeaderChangeMessage(Message, api_key=ControlType.LEADER_CHANGE, versions="0", flexible="0+"):
    """A leader was elected: the first record of its epoch."""

    version: int = int16()
    leader_id: int = int32()
    voters: list[ElectionVoter] = array(ElectionVoter)
    granting_voters: list[ElectionVoter] = array(ElectionVoter)


class SnapshotHeaderRecord(
    Message, api_key=ControlType.SNAPSHOT_HEADER, versions="0", flexible="0+"
):
    """Starts a snapshot. Holds the timestamp (ms) of the last record that the snapshot covers."""

    version: int = int16()
    last_contained_log_timestamp: int = int64()


class SnapshotFooterRecord(
    Message, api_key=ControlType.SNAPSHOT_FOOTER, versions="0", flexible="0+"
):
    """A snapshot is complete."""

    version: int = int16()


class KRaftVersionRecord(Message, api_key=ControlType.KRAFT_VERSION, versions="0", flexible="0+"):
    """Sets the `kraft.version` level. From level 1 on, voters are stored in the log (KIP-853)."""

    version: int = int16()
    k_raft_version: int = int16()


class RecordedVoter(Struct):
    voter_id: int = int32()
    voter_directory_id: bytes = uuid()
    endpoints: list[ControllerListener] = array(ControllerListener)
    k_raft_version_feature: KRaftVersionFeature = struct(KRaftVersionFeature)


class VotersRecord(Message, api_key=ControlType.KRAFT_VOTERS, versions="0", flexible="0+"):
    """The complete voter set, effective from this record on (KIP-853)."""

    version: int = int16()
    voters: list[RecordedVoter] = array(RecordedVoter)


TYPES: dict[int, type[Message]] = {
    cls.API_KEY: cls
    for cls in (
        LeaderChangeMessage,
        SnapshotHeaderRecord,
        SnapshotFooterRecord,
        KRaftVersionRecord,
        VotersRecord,
    )
}


def encode_control(message: Message) -> bytes:
    """Encode a message as the value of a control record."""
    return joined(encode(message, 0))


def decode_control(control_type: int, value: bytes) -> Message | None:
    """Decode a control record. Returns None for an unknown type. Raises MalformedFrame.

    A later version may have more fields at the end. They are ignored, as in Kafka.
    """
    cls = TYPES.get(control_type)
    return None if cls is None else decode(cls, 0, value)
