"""Four brokers and one partition, t-0, for tests that take one step at a time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from minikafka.engine.controller.features import SAFE_DOWNGRADE, UPGRADE, supported_features
from minikafka.engine.metadata.cluster import ELR_VERSION
from minikafka.engine.metadata.image import PartitionImage
from minikafka.wire.messages.broker_registration import BrokerRegistrationRequest
from minikafka.wire.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest
from tests.engine.controller.cluster import CLUSTER, World


class OnePartition(World):
    """At first, all replicas are in sync, and the first one leads."""

    def __init__(
        self,
        replicas: Sequence[int] = (1, 2, 3),
        min_isr: int = 2,
        has_elr: bool = True,
        **topic_configs: str,
    ) -> None:
        super().__init__(has_elr=has_elr, leader_imbalance_check_interval_seconds=20)
        for broker_id in 1, 2, 3, 4:
            self.start(broker_id)
        self.create("t", -1, -1, [replicas], min_insync_replicas=str(min_isr), **topic_configs)

    @property
    def partition(self) -> PartitionImage:
        """The partition as a broker reads it from the log."""
        return self.follower.topics["t"].partitions[0]

    @property
    def state(self) -> tuple[int, list[int], list[int]]:
        """The leader, the ISR and the eligible replicas."""
        partition = self.partition
        return partition.leader, sorted(partition.isr), sorted(partition.eligible_leader_replicas)

    def propose(self, *isr: int, **changes: Any) -> Any:
        return self.alter("t", 0, isr, **changes)

    def fence(self, *broker_ids: int) -> None:
        """These brokers fall silent, and their sessions end in this order."""
        for broker_id in broker_ids:
            self.brokers[broker_id].is_alive = False
            self.commit(self.controller.lost(broker_id, self.now))

    def resume(self, *broker_ids: int) -> None:
        """The same processes are heard again. `start` is a restart, which may have lost records."""
        for broker_id in broker_ids:
            self.brokers[broker_id].is_alive = True
            self.heartbeat(self.brokers[broker_id])

    def register(self, broker_id: int, **changes: Any) -> Any:
        """Repeat a broker's registration with these changes, and send no heartbeat."""
        known = self.follower.brokers[broker_id]
        values = {
            "incarnation_id": known.incarnation_id,
            "log_dirs": known.log_dirs,
            "features": supported_features(),
            **changes,
        }
        request = BrokerRegistrationRequest(broker_id, CLUSTER, **values)
        return self.ask(self.controller.register_broker, request)

    def switch_elr(self, is_on: bool) -> Any:
        update = FeatureUpdateKey(
            ELR_VERSION, int(is_on), upgrade_type=UPGRADE if is_on else SAFE_DOWNGRADE
        )
        return self.ask(
            self.controller.update_features, UpdateFeaturesRequest(feature_updates=[update])
        )
