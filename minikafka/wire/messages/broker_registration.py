"""BrokerRegistration (62): a broker tells the controller that it has started (KIP-631).

Versions 0-4. v2 adds log directories (KIP-858), v3 reports whether it was stopped cleanly
(KIP-966), v4 lets a feature's lowest level be 0 (KIP-1022).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.messages.metadata_records import NodeListener, SupportedFeature
from minikafka.wire.schema import Message
from minikafka.wire.types import array, boolean, int16, int32, int64, string, uuid


class BrokerRegistrationRequest(Message, api_key=62, versions="0-4", flexible="0+"):
    broker_id: int = int32()
    cluster_id: str = string()
    incarnation_id: bytes = uuid()
    listeners: list[NodeListener] = array(NodeListener)
    features: list[SupportedFeature] = array(SupportedFeature)
    rack: str | None = string(nullable="0+", default=None)
    is_migrating_zk_broker: bool = boolean("1+")
    log_dirs: list[bytes] = array(uuid, "2+", ignorable=True)
    previous_broker_epoch: int = int64("3+", default=-1, ignorable=True)

    RESPONSE: ClassVar[type[BrokerRegistrationResponse]]


class BrokerRegistrationResponse(Message, answers=BrokerRegistrationRequest):
    throttle_time_ms: int = int32()
    error_code: int = int16()
    broker_epoch: int = int64(default=-1)
