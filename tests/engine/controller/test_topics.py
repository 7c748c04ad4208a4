"""No request replaces a partition that has records, or weakens what protects them."""

from __future__ import annotations

import pytest

from minikafka.engine.controller.configs import (
    AllowedConfigs,
    Change,
    changed_configs,
    plan_changes,
)
from minikafka.engine.controller.controller import NewTopic
from minikafka.engine.controller.topics import check_case
from minikafka.engine.log.config import LogConfig
from minikafka.engine.metadata.image import TOPIC_RESOURCE
from minikafka.wire.errors import ErrorCode, KafkaError
from minikafka.wire.messages.incremental_alter_configs import Operation
from tests.engine.controller.by_hand import OnePartition


def test_a_topic_is_not_created_over_another() -> None:
    assert OnePartition().create("t", 1, 1).code == ErrorCode.TOPIC_ALREADY_EXISTS


@pytest.mark.parametrize("name", ["T", "__Cluster_metadata", "__Consumer_offsets"])
def test_two_topics_do_not_share_a_directory_on_a_disk_that_ignores_case(name: str) -> None:
    with pytest.raises(KafkaError, match="ignores case"):
        check_case(OnePartition().controller, name)


def test_growing_a_topic_leaves_its_partitions_alone() -> None:
    world = OnePartition()
    before = world.partition
    world.commit(world.controller.plan_partitions("t", 2, [[4, 3, 2]]))
    assert world.partition == before
    for count in 1, 2:
        with pytest.raises(KafkaError, match="has 2 partition"):
            world.controller.plan_partitions("t", count, None)


def test_a_topic_gets_the_requested_number_of_copies_on_different_brokers() -> None:
    records = OnePartition().controller.plan_topic(NewTopic("u", 5, 3), 1, 1)
    assert [len(set(each.replicas)) for each in records[1:]] == [3] * 5


@pytest.mark.parametrize(
    ("operation", "value", "policy"),
    [
        (Operation.SET, "delete", "delete"),
        (Operation.APPEND, "compact", "compact"),
        (Operation.APPEND, "delete", "compact,delete"),
        (Operation.SUBTRACT, "delete", "compact"),
        (Operation.SUBTRACT, "compact", ""),
    ],
)
def test_a_config_change_deletes_no_more_records_than_it_says(
    operation: int, value: str, policy: str
) -> None:
    own = {"cleanup.policy": "compact", "retention.ms": "-1"}
    allowed = AllowedConfigs(LogConfig.TABLE, set(), ErrorCode.INVALID_CONFIG, lambda *_: None)
    records = plan_changes(
        allowed, TOPIC_RESOURCE, "t", own, [Change("cleanup.policy", operation, value)]
    )
    assert changed_configs(own, records) == {"cleanup.policy": policy, "retention.ms": "-1"}


def test_a_topic_cannot_name_another_topics_directory() -> None:
    assert OnePartition().create("./t", 1, 1).code == ErrorCode.INVALID_TOPIC_EXCEPTION
