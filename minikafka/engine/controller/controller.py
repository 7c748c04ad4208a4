"""The controller makes the cluster's decisions, and expresses them as records.

      request ──► controller.alter_partition(body, now) ──► records, response
                     │                                        │
                     └── or KafkaError, if rejected           └── sent when these are committed

      topics.py      creating topics, with placement.py
      partitions.py  changing the ISR, the leader or the replicas, with elections.py
      brokers.py     broker registration, fencing and shutdown
      features.py    feature levels

Planning has no side effects. As a result, "validate only" is just an uncommitted plan, a request
for ten topics needs only one commit and one fsync, and a test can inspect a decision's records.

The active controller plans against its own image, to which its records are applied as soon as they
are appended (see replica/decisions.py). Only sessions, which come from heartbeats, are not in the
log.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import chain
from random import Random
from typing import TYPE_CHECKING

from minikafka.engine.config import Value
from minikafka.engine.controller import brokers, features, partitions, topics
from minikafka.engine.controller.brokers import Session, State
from minikafka.engine.controller.configs import elr_records
from minikafka.engine.controller.elections import Plan, keep_eligible
from minikafka.engine.controller.topics import MAX_RECORDS, NewTopic
from minikafka.engine.metadata.cluster import MIN_ISR, Cluster, Configs, Decided
from minikafka.engine.metadata.controller_config import ControllerConfig
from minikafka.engine.metadata.image import BROKER_RESOURCE, MetadataImage
from minikafka.engine.raft.replicated_log import METADATA_LEVEL
from minikafka.engine.timers import Timer, Timers
from minikafka.node import MS, duration_us
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire import messages
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import (
    METADATA_VERSION,
    AbortTransactionRecord,
    BrokerRegistrationChangeRecord,
    ConfigRecord,
    FeatureLevelRecord,
    NodeListener,
    ProducerIdsRecord,
    RegisterBrokerRecord,
    RegisterControllerRecord,
    RemoveTopicRecord,
)
from minikafka.wire.schema import Message, Struct

if TYPE_CHECKING:
    from minikafka.wire.messages.allocate_producer_ids import AllocateProducerIdsRequest
    from minikafka.wire.messages.alter_partition import AlterPartitionRequest
    from minikafka.wire.messages.alter_partition_reassignments import (
        AlterPartitionReassignmentsRequest,
    )
    from minikafka.wire.messages.assign_replicas_to_dirs import AssignReplicasToDirsRequest
    from minikafka.wire.messages.broker_heartbeat import BrokerHeartbeatRequest
    from minikafka.wire.messages.broker_registration import BrokerRegistrationRequest
    from minikafka.wire.messages.controller_registration import ControllerRegistrationRequest
    from minikafka.wire.messages.elect_leaders import ElectLeadersRequest
    from minikafka.wire.messages.list_partition_reassignments import (
        ListPartitionReassignmentsRequest,
    )
    from minikafka.wire.messages.unregister_broker import UnregisterBrokerRequest
    from minikafka.wire.messages.update_features import UpdateFeaturesRequest

__all__ = ["MAX_RECORDS", "Controller", "NewTopic"]

PRODUCER_ID_BLOCK = 1_000
"""The number of producer ids reserved per commit. A restart skips the rest of the block."""

MAX_ELECTIONS = 1_000
"""The maximum number of leader changes in one round of leader balancing."""

CHECKS_PER_SESSION = 8
"""How often the controller looks for silent brokers, so fencing is up to an eighth late."""

Decide = Callable[[Sequence[Message], int], None]
"""Appends records and applies them. Called with `now`."""


class Controller(Cluster):
    """Plans metadata changes.

    Each request method returns the records and the response, which is sent when they are committed.
    It raises KafkaError to reject the request.
    """

    def __init__(
        self,
        image: MetadataImage,
        node_id: int,
        directory_id: bytes,
        random: Random,
        cluster_id: str | None = None,
        config: ControllerConfig | None = None,
        rules: RuleSet = OUR_RULES,
    ) -> None:
        """Without a `cluster_id`, this is the controller of a stand-alone broker."""
        alone = None
        if cluster_id is None:
            alone = RegisterBrokerRecord(broker_id=node_id, fenced=False, log_dirs=[directory_id])
        super().__init__(image, config or ControllerConfig(), alone, rules)
        self.node_id = node_id
        self.random = random
        self.cluster_id = cluster_id
        self._sessions: dict[int, Session] = {}
        self._timers: Timers | None = None
        self._waiting: list[Timer] = []
        self._decide: Decide = lambda records, now: None

    # --- timers -----------------------------------------------------------------------------
    def lead(self, now: int, timers: Timers, decide: Decide) -> None:
        """Start the active controller's timers.

        `decide` gets the records that they produce, which fence silent brokers and return
        leadership to preferred replicas.
        """
        self._timers, self._decide = timers, decide
        self._sessions = {
            broker_id: Session(broker.broker_epoch, now)
            for broker_id, broker in self.image.brokers.items()
            if not broker.fenced
        }
        if self.image.transaction is not None:
            decide([AbortTransactionRecord("Controller failover")], now)
        self._expire_sessions(now, now)
        self._schedule_balance(now)  # not at once: a silent broker is not fenced yet

    def resign(self) -> None:
        """Stop the timers, because another controller is active."""
        for timer in self._waiting:
            assert self._timers is not None
            self._timers.cancel(timer)
        self._waiting, self._timers, self._sessions = [], None, {}
        self._decide = lambda records, now: None

    def _session_us(self, is_gone: bool = False) -> int:
        """How long a session lasts after a heartbeat. (Kafka accepts any value for the config.)"""
        timeout_ms = max(1, self.config.broker_session_timeout_ms)
        return duration_us(self.rules.max_silence_ms(timeout_ms, is_gone))

    def _expire_sessions(self, due: int, now: int) -> None:
        """Fence silent brokers one at a time, so that each decision sees the previous one.

        If this check is long overdue, this node was paused or its clock was set forward. That time
        does not count against the brokers.
        """
        session_us = self._session_us()
        if now - due > session_us // 2:
            for session in self._sessions.values():
                session.contact = now
        for broker_id, session in list(self._sessions.items()):
            if session.contact + session_us <= now:
                self._maybe_decide(self.lost(broker_id, now), now)
        contacts = [session.contact for session in self._sessions.values()]
        first_end = min(contacts, default=now) + max(session_us, 1)
        period_us = max(session_us // CHECKS_PER_SESSION, MS)
        due = first_end + (due - first_end) % period_us  # earlier checks would find nothing
        self._schedule(due, partial(self._expire_sessions, due))

    def _balance(self, now: int) -> None:
        self._maybe_decide(partitions.balance(self, MAX_ELECTIONS), now)
        self._schedule_balance(now)

    def _schedule_balance(self, now: int) -> None:
        seconds = self.config.leader_imbalance_check_interval_seconds
        self._schedule(now + seconds * 1000 * MS, self._balance)

    def _maybe_decide(self, records: Sequence[Message], now: int) -> None:
        if records:
            self._decide(records, now)

    def _schedule(self, time: int, call: Callable[[int], None]) -> None:
        if self._timers is not None:  # otherwise `decide` has ended the leadership
            self._waiting = [timer for timer in self._waiting if timer.call is not None]
            self._waiting.append(self._timers.at(time, call))

    def on_gone(self, broker_id: int, now: int) -> None:
        """Shorten the session of a broker whose process has ended, if the rule says so."""
        session = self._sessions.get(broker_id)
        contact = now if session is None else session.contact

        def fence(now: int) -> None:
            if self._sessions.get(broker_id) is session and (
                not session or session.contact == contact
            ):
                self._maybe_decide(self.lost(broker_id, now), now)

        end = contact + self._session_us(is_gone=True)
        if end <= now:
            fence(now)
        elif end < contact + self._session_us():
            self._schedule(end, fence)

    def lost(self, broker_id: int, now: int) -> list[Message]:
        """The records that fence a broker whose session has ended."""
        self._sessions.pop(broker_id, None)
        plan, broker = Plan(self), self.image.brokers.get(broker_id)
        if broker is not None:
            brokers.enter(plan, broker, State.FENCED)
        return plan.records

    # --- brokers and controllers ------------------------------------------------------------
    def handle(self, body: Message, now: int) -> Decided:
        """Decide a request. Raises KafkaError to reject the whole request."""
        match body:
            case messages.broker_heartbeat.BrokerHeartbeatRequest():
                return self.heartbeat(body, now)
            case messages.alter_partition.AlterPartitionRequest():
                return self.alter_partition(body, now)
            case messages.broker_registration.BrokerRegistrationRequest():
                return self.register_broker(body, now)
            case messages.controller_registration.ControllerRegistrationRequest():
                return self.register_controller(body, now)
            case messages.allocate_producer_ids.AllocateProducerIdsRequest():
                return self.allocate_producer_ids(body, now)
            case messages.assign_replicas_to_dirs.AssignReplicasToDirsRequest():
                return self.assign_directories(body, now)
            case messages.elect_leaders.ElectLeadersRequest():
                return self.elect_leaders(body, now)
            case messages.alter_partition_reassignments.AlterPartitionReassignmentsRequest():
                return self.alter_reassignments(body, now)
            case messages.list_partition_reassignments.ListPartitionReassignmentsRequest():
                return self.list_reassignments(body, now)
            case messages.update_features.UpdateFeaturesRequest():
                return self.update_features(body, now)
            case messages.unregister_broker.UnregisterBrokerRequest():
                return self.unregister_broker(body, now)
        raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"not a controller request: {body.NAME}")

    def register_broker(self, body: BrokerRegistrationRequest, now: int) -> Decided:
        if body.cluster_id != self.cluster_id:
            why = f"Expected cluster ID {self.cluster_id}, but got cluster ID {body.cluster_id}"
            raise KafkaError(ErrorCode.INCONSISTENT_CLUSTER_ID, why)
        broker, session = self.image.brokers.get(body.broker_id), self._sessions.get(body.broker_id)
        is_new = broker is None or broker.incarnation_id != body.incarnation_id
        if broker is not None and is_new and session is not None:
            is_expired = now >= session.contact + self._session_us()
            has_stopped = (
                broker.in_controlled_shutdown and body.previous_broker_epoch == broker.broker_epoch
            )
            if session.epoch == broker.broker_epoch and not is_expired and not has_stopped:
                why = "Another broker is registered with that broker id."
                raise KafkaError(ErrorCode.DUPLICATE_BROKER_REGISTRATION, why)
        records, epoch = brokers.register(self, body)
        if is_new:
            self._sessions.pop(body.broker_id, None)  # a second guard beside `session.epoch`
        return records, messages.broker_registration.BrokerRegistrationResponse(broker_epoch=epoch)

    def heartbeat(self, body: BrokerHeartbeatRequest, now: int) -> Decided:
        broker = self.broker(body.broker_id, body.broker_epoch)
        session = self._sessions.get(body.broker_id)
        if session is None or session.epoch != body.broker_epoch:
            session = self._sessions[body.broker_id] = Session(body.broker_epoch, now)
        state, next_state = brokers.next_state(self, self._sessions, body)
        plan = Plan(self)
        if next_state is not state:
            brokers.enter(plan, broker, next_state)
        brokers.change_directories(plan, broker, body)
        session.contact, session.metadata_offset = now, body.current_metadata_offset
        if next_state is State.SHUTTING_DOWN and state is State.ACTIVE:
            session.known_at = self.image.offset + len(plan.records)
        if next_state is State.STOPPED:
            del self._sessions[body.broker_id]
        return plan.records, messages.broker_heartbeat.BrokerHeartbeatResponse(
            is_caught_up=body.current_metadata_offset >= broker.broker_epoch,
            is_fenced=next_state in (State.FENCED, State.STOPPED),
            should_shut_down=next_state is State.STOPPED,
        )

    def plan_return(
        self, listeners: Sequence[NodeListener] = (), rack: str | None = None
    ) -> list[Message]:
        """The records that put a stand-alone broker in service, each time that it starts.

        If Apache Kafka has used the directory, it has left the partitions without a leader.
        """
        records: list[Message] = []
        if METADATA_VERSION not in self.image.features:
            records += [
                FeatureLevelRecord(METADATA_VERSION, METADATA_LEVEL),
                ConfigRecord(BROKER_RESOURCE, "", MIN_ISR, str(self.min_isr(""))),
            ]
        me = RegisterBrokerRecord(
            broker_id=self.node_id,
            broker_epoch=self.image.offset + len(records) + 1,
            end_points=list(listeners),
            features=features.supported_features(),
            rack=rack,
            fenced=False,
            log_dirs=self._alone[self.node_id].log_dirs,
        )
        plan = Plan(self)
        plan.start(self.node_id)
        return [*records, me, *plan.records]

    def plan_departure(self) -> list[Message]:
        """Fence a stand-alone broker that stops, so that Apache Kafka can take over at once."""
        me = self.image.brokers.get(self.node_id)
        if me is None:
            return []
        return [BrokerRegistrationChangeRecord(me.broker_id, me.broker_epoch, fenced=brokers.FENCE)]

    def unregister_broker(self, body: UnregisterBrokerRequest, now: int) -> Decided:
        if self._alone and body.broker_id == self.node_id:
            why = "A stand-alone broker cannot unregister itself."
            raise KafkaError(ErrorCode.INVALID_REQUEST, why)
        records = brokers.unregister(self, body.broker_id)
        self._sessions.pop(body.broker_id, None)
        return records, messages.unregister_broker.UnregisterBrokerResponse(error_message=None)

    def register_controller(self, body: ControllerRegistrationRequest, now: int) -> Decided:
        record = RegisterControllerRecord(
            controller_id=body.controller_id,
            incarnation_id=body.incarnation_id,
            end_points=body.listeners,
            features=body.features,
        )
        return [record], messages.controller_registration.ControllerRegistrationResponse(
            error_message=None
        )

    def update_features(self, body: UpdateFeaturesRequest, now: int) -> Decided:
        return features.update(self, body, now)

    # --- topics -----------------------------------------------------------------------------
    def plan_topic(
        self,
        new_topic: NewTopic,
        partitions: int,
        replication_factor: int,
        broker: Mapping[str, Value] | None = None,
    ) -> list[Message]:
        """The records that create this topic. See `topics.plan_topic`."""
        return topics.plan_topic(
            self, self.random, new_topic, partitions, replication_factor, broker
        )

    def plan_partitions(
        self, name: str, count: int, assignments: Sequence[Sequence[int]] | None
    ) -> list[Message]:
        """The records that grow a topic to `count` partitions. See `topics.plan_partitions`."""
        return topics.plan_partitions(self, self.random, name, count, assignments)

    def plan_removal(self, topic_ids: Sequence[bytes]) -> list[Message]:
        """The records that delete these topics, their partitions and their configs."""
        return [RemoveTopicRecord(topic_id=topic_id) for topic_id in topic_ids]

    def plan_after_configs(
        self, records: Sequence[ConfigRecord], planned: Configs | None = None
    ) -> list[Message]:
        """The records that have to follow these, which lead to the `planned` configs.

        Raises KafkaError INVALID_CONFIG.
        """

        def min_isr(topic: str) -> int:
            return 1 if planned is None else self.min_isr(topic, planned)

        cleared = elr_records(records) if self.has_elr else []
        kept = (keep_eligible(self.image, record.topic_name, min_isr) for record in cleared)
        return [*cleared, *chain.from_iterable(kept)]

    # --- partitions -------------------------------------------------------------------------
    def alter_partition(self, body: AlterPartitionRequest, now: int) -> Decided:
        return partitions.alter(self, body)

    def elect_leaders(self, body: ElectLeadersRequest, now: int) -> Decided:
        return partitions.elect(self, body)

    def alter_reassignments(self, body: AlterPartitionReassignmentsRequest, now: int) -> Decided:
        return partitions.alter_reassignments(self, body)

    def list_reassignments(self, body: ListPartitionReassignmentsRequest, now: int) -> Decided:
        return [], partitions.list_reassignments(self, body)

    def assign_directories(self, body: AssignReplicasToDirsRequest, now: int) -> Decided:
        return partitions.assign_directories(self, body)

    # --- producer ids -----------------------------------------------------------------------
    def allocate_producer_ids(self, body: AllocateProducerIdsRequest, now: int) -> Decided:
        self.broker(body.broker_id, body.broker_epoch)
        first = self.image.next_producer_id
        return self.plan_producer_ids(body.broker_id, body.broker_epoch), (
            messages.allocate_producer_ids.AllocateProducerIdsResponse(
                producer_id_start=first, producer_id_len=PRODUCER_ID_BLOCK
            )
        )

    def plan_producer_ids(
        self, broker_id: int | None = None, broker_epoch: int = -1
    ) -> list[Message]:
        """Reserve the block of producer ids that begins at the image's `next_producer_id`."""
        return [
            ProducerIdsRecord(
                broker_id=self.node_id if broker_id is None else broker_id,
                broker_epoch=broker_epoch,
                next_producer_id=self.image.next_producer_id + PRODUCER_ID_BLOCK,
            )
        ]


def refuse(response: Struct, error: KafkaError, version: int) -> None:
    """Set `error` on all successful parts of a response whose records were not committed."""
    for field in response.FIELDS:
        value = getattr(response, field.name)
        if field.name == "error_code" and version in field.versions and value == ErrorCode.NONE:
            response.error_code = error.code  # type: ignore[attr-defined]
            if hasattr(response, "error_message"):
                response.error_message = error.message
        elif isinstance(value, list):
            for part in value:
                if isinstance(part, Struct):
                    refuse(part, error, version)
