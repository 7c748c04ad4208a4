"""The broker life cycle: registration, heartbeats, fencing, controlled shutdown.

      broker 1                               controller
      BrokerRegistration ──────────────►     RegisterBroker(1, fenced)
           ◄────── epoch 7                   the epoch identifies this run of the broker
      BrokerHeartbeat(want_fence) ─────►     (it loads its logs)
      BrokerHeartbeat ─────────────────►     unfenced: may lead, and is visible to clients
        … every 2 s …
      BrokerHeartbeat(want_shut_down) ─►     shutting down: leadership is handed over first
           ◄────── should_shut_down          when the other brokers know the new leaders
      (silence for 9 s)                      fenced, as with want_fence

A *fenced* broker is registered, but out of service. Heartbeats are not in the log, so a new active
controller gives every broker another 9 s. See Kafka's ClusterControlManager and
BrokerHeartbeatManager; KIP-631, KIP-841, KIP-966.

Differs: after a controlled shutdown, a broker can register again before its old session has ended,
so that a clean restart is quick. Kafka refuses the new process until then, as minikafka does after
a kill.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import Enum
from typing import TYPE_CHECKING

from minikafka.engine.controller.elections import Plan
from minikafka.engine.metadata.cluster import Cluster
from minikafka.engine.metadata.image import LOST, MIGRATING, UNASSIGNED, is_active
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import (
    CORDONED_LEVEL,
    METADATA_VERSION,
    BrokerRegistrationChangeRecord,
    RegisterBrokerRecord,
    SupportedFeature,
    UnregisterBrokerRecord,
)
from minikafka.wire.schema import Message
from minikafka.wire.types import uuid_text

if TYPE_CHECKING:
    from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
    from minikafka.wire.messages.broker_registration import BrokerRegistrationRequest

FENCE, UNFENCE = 1, -1


class State(Enum):
    """The states of a registered broker.

    FENCED ─► ACTIVE ─► SHUTTING_DOWN ─► STOPPED
    FENCED ◄─ ACTIVE ──────────────────► STOPPED
    """

    FENCED = "fenced"
    ACTIVE = "active"
    SHUTTING_DOWN = "in controlled shutdown"
    STOPPED = "may stop"  # also fenced


TRANSITIONS: dict[tuple[State, State], str] = {
    (State.FENCED, State.ACTIVE): "it asks to be unfenced, and has read its registration",
    (State.FENCED, State.STOPPED): "it wants to stop",
    (State.ACTIVE, State.FENCED): "it asks to be fenced, or its session has ended",
    (State.ACTIVE, State.SHUTTING_DOWN): "it wants to stop, and leads partitions",
    (State.ACTIVE, State.STOPPED): "it wants to stop, and leads none",
    (State.SHUTTING_DOWN, State.STOPPED): "the other brokers know the new leaders",
    (State.SHUTTING_DOWN, State.FENCED): "its session has ended",
}
"""All transitions. Documentation and tests read this table."""


class Session:
    """A broker's state according to its heartbeats. It is not stored in the log."""

    __slots__ = ("contact", "epoch", "known_at", "metadata_offset")

    def __init__(self, epoch: int, now: int) -> None:
        self.epoch = epoch
        self.contact = now  # the time of the last heartbeat, in µs
        self.metadata_offset = -1  # its position in the metadata log at that time
        self.known_at = -1  # the metadata offset of the leader changes for its shutdown; -1: unset


def next_state(
    cluster: Cluster, sessions: Mapping[int, Session], body: BrokerHeartbeatRequest
) -> tuple[State, State]:
    """The current and next state of the broker that sent this heartbeat."""
    broker = cluster.image.brokers[body.broker_id]
    if broker.fenced:
        if body.want_shut_down:
            return State.FENCED, State.STOPPED
        is_ready = not body.want_fence and body.current_metadata_offset >= broker.broker_epoch
        return State.FENCED, State.ACTIVE if is_ready else State.FENCED
    partitions = cluster.image.partitions_of(body.broker_id)
    leads = any(partition.leader == body.broker_id for _, _, partition in partitions)
    if not broker.in_controlled_shutdown:
        if body.want_fence:
            return State.ACTIVE, State.STOPPED if body.want_shut_down else State.FENCED
        if body.want_shut_down:
            return State.ACTIVE, State.SHUTTING_DOWN if leads else State.STOPPED
        return State.ACTIVE, State.ACTIVE
    session = sessions[body.broker_id]
    if session.known_at < 0:  # the controller has changed
        session.known_at = cluster.image.offset
    others = (
        sessions[other.broker_id].metadata_offset if other.broker_id in sessions else -1
        for other in cluster.image.brokers.values()
        if is_active(other)
    )
    is_known = all(offset >= session.known_at for offset in others)
    return State.SHUTTING_DOWN, State.STOPPED if is_known and not leads else State.SHUTTING_DOWN


def enter(plan: Plan, broker: RegisterBrokerRecord, state: State) -> None:
    """Plan the records for a broker that enters a state."""
    broker_id, epoch = broker.broker_id, broker.broker_epoch
    if state is State.ACTIVE:
        plan.records.append(BrokerRegistrationChangeRecord(broker_id, epoch, fenced=UNFENCE))
        plan.start(broker_id)
    elif state is State.SHUTTING_DOWN:
        change = BrokerRegistrationChangeRecord(broker_id, epoch, in_controlled_shutdown=1)
        plan.records.append(change)
        plan.stop(broker_id)
    elif not broker.fenced:
        plan.stop(broker_id)
        plan.records.append(BrokerRegistrationChangeRecord(broker_id, epoch, fenced=FENCE))


def change_directories(
    plan: Plan, broker: RegisterBrokerRecord, body: BrokerHeartbeatRequest
) -> None:
    """Plan the records for directories that have failed or are cordoned (get no new replicas)."""
    failed = [directory for directory in broker.log_dirs if directory in body.offline_log_dirs]
    change = BrokerRegistrationChangeRecord(broker.broker_id, broker.broker_epoch)
    if failed:
        plan.reset_isr(broker.broker_id, failed)
        change.log_dirs = [directory for directory in broker.log_dirs if directory not in failed]
        plan.records.append(change)
    cordoned, before = body.cordoned_log_dirs, broker.cordoned_log_dirs
    if plan.cluster.image.features.get(METADATA_VERSION, CORDONED_LEVEL) < CORDONED_LEVEL:
        return  # this metadata version has no field for it
    if cordoned is not None and (before is None or set(cordoned) != set(before)):
        plan.records.append(
            BrokerRegistrationChangeRecord(
                broker.broker_id, broker.broker_epoch, cordoned_log_dirs=cordoned
            )
        )


def register(cluster: Cluster, body: BrokerRegistrationRequest) -> tuple[list[Message], int]:
    """The records that register a broker, and its epoch. Raises KafkaError if it is rejected."""
    if body.is_migrating_zk_broker:
        why = "Controller does not support registering ZK brokers."
        raise KafkaError(ErrorCode.BROKER_ID_NOT_REGISTERED, why)
    _check_directories(cluster, body)
    check_features(cluster.image.features, body.features)
    record = RegisterBrokerRecord(
        broker_id=body.broker_id,
        incarnation_id=body.incarnation_id,
        broker_epoch=cluster.image.offset + 1,
        end_points=body.listeners,
        features=body.features,
        rack=body.rack,
        log_dirs=body.log_dirs,
    )
    plan = Plan(cluster)
    before = cluster.image.brokers.get(body.broker_id)
    if before is not None and before.incarnation_id == body.incarnation_id:  # the same run
        record.broker_epoch = before.broker_epoch
        record.fenced, record.in_controlled_shutdown = before.fenced, before.in_controlled_shutdown
    elif cluster.has_elr and (
        before is None or before.broker_epoch != body.previous_broker_epoch
    ):  # only a clean shutdown preserves the previous epoch
        plan.forget(body.broker_id)
    else:
        plan.stop(body.broker_id)
    return [*plan.records, record], record.broker_epoch


def _check_directories(cluster: Cluster, body: BrokerRegistrationRequest) -> None:
    directories = body.log_dirs
    if not directories:
        reason = "No directories specified in request"
    elif {MIGRATING, UNASSIGNED, LOST} & set(directories):
        reason = "Reserved directory ID in request"
    elif len(set(directories)) < len(directories):
        reason = "Duplicate directory ID in request"
    else:
        for other in cluster.image.brokers.values():
            shared = [directory for directory in directories if directory in other.log_dirs]
            if shared and other.broker_id != body.broker_id:
                reason = f"Broker {other.broker_id} is already registered with directory "
                raise KafkaError(ErrorCode.INVALID_REGISTRATION, reason + uuid_text(shared[0]))
        return
    raise KafkaError(ErrorCode.INVALID_REGISTRATION, reason)


def check_features(finalized: Mapping[str, int], features: Iterable[SupportedFeature]) -> None:
    """Raises KafkaError unless a node supports the cluster's feature levels."""
    ranges = {feature.name: feature for feature in features}
    if "metadata.version" not in ranges:
        why = "Request features do not contain 'metadata.version'"
        raise KafkaError(ErrorCode.INVALID_REGISTRATION, why)
    for name in {**ranges, **finalized}:
        level = finalized.get(name, 0)
        supported = ranges.get(name, SupportedFeature(name, 0, 0))
        low, high = supported.min_supported_version, supported.max_supported_version
        if not low <= level <= high:
            raise KafkaError(
                ErrorCode.UNSUPPORTED_VERSION,
                f"Unable to register because the broker does not support finalized version {level} "
                f"of {name}. The broker wants a version between {low} and {high}, inclusive.",
            )


def unregister(cluster: Cluster, broker_id: int) -> list[Message]:
    """The records that remove a broker. Raises KafkaError BROKER_ID_NOT_REGISTERED."""
    broker = cluster.image.brokers.get(broker_id)
    if broker is None:
        why = f"Broker ID {broker_id} is not currently registered"
        raise KafkaError(ErrorCode.BROKER_ID_NOT_REGISTERED, why)
    plan = Plan(cluster)
    plan.stop(broker_id)
    return [*plan.records, UnregisterBrokerRecord(broker_id, broker.broker_epoch)]
