"""Features of a running cluster: `kafka-features upgrade --feature kraft.version=1`."""

from __future__ import annotations

from typing import Any

import minikafka as mk
from minikafka.engine.admin.machine import ANY_BROKER, CONTROLLER
from minikafka.engine.client.waiting import finish
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.api_versions import ApiVersionsRequest
from minikafka.wire.messages.update_features import FeatureUpdateKey, UpdateFeaturesRequest

UPGRADE, SAFE_DOWNGRADE = 1, 2


def test_the_voters_of_a_cluster_come_into_its_log() -> None:
    sim = mk.Simulator(seed=4)
    hosts = sim.cluster(brokers=4)
    admin = sim.admin()

    def update(level: int, kind: int = UPGRADE, **options: Any) -> Any:
        updates = [FeatureUpdateKey("kraft.version", level, upgrade_type=kind)]
        body = UpdateFeaturesRequest(feature_updates=updates, **options)
        return finish(admin._call(CONTROLLER, body, lambda answer: answer))

    def levels() -> list[int]:
        sim.run(1_000)
        nodes: list[Any] = [host.node for host in hosts]
        return [node.quorum.kraft_version for node in nodes]

    assert update(1, validate_only=True).error_code == ErrorCode.NONE
    assert levels() == [0, 0, 0, 0]
    assert update(1).error_code == update(1).error_code == ErrorCode.NONE
    assert levels() == [1, 1, 1, 1]
    refused = update(0, SAFE_DOWNGRADE)
    assert refused.error_code == ErrorCode.INVALID_UPDATE_VERSION
    assert refused.error_message.endswith("Can't downgrade the version of this feature.")
    assert update(2).error_message.endswith("This controller supports versions 0 to 1.")

    told = finish(admin._call(ANY_BROKER, ApiVersionsRequest("test", "1"), lambda answer: answer))
    (finalized,) = (each for each in told.finalized_features if each.name == "kraft.version")
    assert finalized.max_version_level == 1
    for host in hosts[:3]:
        host.kill()
        host.restart()
    sim.run(5_000)
    assert levels() == [1, 1, 1, 1]
    for host in hosts[:3]:
        node: Any = host.node
        voter = node.quorum.voters.by_id[node.static.node_id]
        assert voter.directory_id == node.identity.directory_uuid
