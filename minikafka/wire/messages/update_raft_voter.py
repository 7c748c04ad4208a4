"""UpdateRaftVoter (82): a voter tells the leader of the metadata quorum its new address (KIP-853).

Version 0.
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.messages.common import ControllerListener, KRaftVersionFeature
from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import array, int16, int32, string, struct, uuid


class UpdateRaftVoterRequest(Message, api_key=82, versions="0", flexible="0+"):
    cluster_id: str | None = string(nullable="0+")
    current_leader_epoch: int = int32()
    voter_id: int = int32()
    voter_directory_id: bytes = uuid()
    listeners: list[ControllerListener] = array(ControllerListener)
    k_raft_version_feature: KRaftVersionFeature = struct(KRaftVersionFeature)

    RESPONSE: ClassVar[type[UpdateRaftVoterResponse]]


class CurrentLeader(Struct):
    leader_id: int = int32(default=-1)
    leader_epoch: int = int32(default=-1)
    host: str = string()
    port: int = int32()


class UpdateRaftVoterResponse(Message, answers=UpdateRaftVoterRequest):
    throttle_time_ms: int = int32()
    error_code: int = int16()
    current_leader: CurrentLeader = struct(CurrentLeader, tag=0)
