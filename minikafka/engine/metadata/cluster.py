"""Queries on the image and the configs, which the controller uses to make decisions.

In earlier releases a stand-alone broker did not register. While its image has no brokers, it counts
as the only one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Protocol

from minikafka.engine.metadata.controller_config import ControllerConfig
from minikafka.engine.metadata.image import (
    BROKER_RESOURCE,
    TOPIC_RESOURCE,
    UNASSIGNED,
    MetadataImage,
)
from minikafka.ruleset import OUR_RULES, RuleSet
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.metadata_records import RegisterBrokerRecord
from minikafka.wire.schema import Message

Decided = tuple[Sequence[Message], Message]
"""A decision's records, and the response to send once they are committed."""

ELR_VERSION = "eligible.leader.replicas.version"
Configs = Mapping[tuple[int, str], Mapping[str, str]]
"""The overrides of each resource, by its type and name."""

MIN_ISR = "min.insync.replicas"


class Quorum(Protocol):
    """The operations that the controller may perform on the metadata quorum's voters."""

    @property
    def kraft_version(self) -> int: ...

    def upgrade(self, now: int) -> None:
        """Raise kraft.version from 0 to 1. Raises KafkaError."""


class Cluster:
    """The cluster as its controller sees it. Only records change it."""

    quorum: Quorum | None = None
    """None for a stand-alone broker."""

    def __init__(
        self,
        image: MetadataImage,
        config: ControllerConfig,
        alone: RegisterBrokerRecord | None = None,
        rules: RuleSet = OUR_RULES,
    ) -> None:
        """`alone` describes a stand-alone broker."""
        self.rules = rules
        self.image = image
        self.config = config
        self._alone = {} if alone is None else {alone.broker_id: alone}

    @property
    def brokers(self) -> Mapping[int, RegisterBrokerRecord]:
        return self.image.brokers or self._alone

    @property
    def has_elr(self) -> bool:
        """Whether eligible leader replicas are enabled (KIP-966)."""
        return self.image.features.get(ELR_VERSION, 0) > 0

    def min_isr(self, topic: str, planned: Configs | None = None) -> int:
        """The topic's min.insync.replicas, which may exceed its number of replicas.

        `planned` configs count instead of the stored ones.
        """
        value = self._config(topic, MIN_ISR, planned)
        return int(value or vars(self.config)["min_insync_replicas"])

    def allows_unclean_election(self, topic: str) -> bool:
        """Whether an out-of-sync replica may become the leader as a last resort."""
        value = self._config(topic, "unclean.leader.election.enable")
        if value is None:
            return bool(vars(self.config)["unclean_leader_election_enable"])
        return value.strip().lower() == "true"

    def _config(self, topic: str, name: str, planned: Configs | None = None) -> str | None:
        """A config's value for this topic, or else the cluster-wide default."""
        for resource in ((TOPIC_RESOURCE, topic), (BROKER_RESOURCE, "")):
            value = (self.image.configs if planned is None else planned).get(resource, {}).get(name)
            if value is not None:
                return value
        return None

    def default_directory(self, broker_id: int) -> bytes:
        """The directory for a new replica if the broker has only one, otherwise UNASSIGNED."""
        directories = self.brokers[broker_id].log_dirs
        return directories[0] if len(directories) == 1 else UNASSIGNED

    def broker(self, broker_id: int, epoch: int) -> RegisterBrokerRecord:
        """The broker that sent a request. Raises KafkaError if it has since re-registered."""
        broker = self.image.brokers.get(broker_id)
        if broker is None:
            why = f"No broker registration found for broker id {broker_id}"
            raise KafkaError(ErrorCode.STALE_BROKER_EPOCH, why)
        if broker.broker_epoch != epoch:
            why = f"Expected broker epoch {broker.broker_epoch}, but got broker epoch {epoch}"
            raise KafkaError(ErrorCode.STALE_BROKER_EPOCH, why)
        return broker
