"""Setting, describing and listing group configs. The details are compared with Apache Kafka in
tests/engine/broker/test_admin_against_apache_kafka.py.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from minikafka.engine.broker.settings.described import Source
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResourceResult,
)
from minikafka.wire.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from minikafka.wire.messages.list_config_resources import ListConfigResourcesRequest
from tests.engine.broker.talk import Conversation

GROUP = 32
SESSION, HEARTBEAT = "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"


def alter(broker: Conversation, name: str, value: str | None) -> tuple[int, str]:
    """Set a config of group g, or delete it; returns the error."""
    change = AlterableConfig(name, 1 if value is None else 0, value)
    request = IncrementalAlterConfigsRequest([AlterConfigsResource(GROUP, "g", [change])])
    (answer,) = broker.ask(request, 1).responses
    return answer.error_code, answer.error_message or ""


def described(broker: Conversation) -> dict[str, DescribeConfigsResourceResult]:
    resource = DescribeConfigsResource(GROUP, "g", None)
    request = DescribeConfigsRequest([resource], include_synonyms=True, include_documentation=True)
    (answer,) = broker.ask(request, 4).results
    return {config.name: config for config in answer.configs}


def test_a_group_config_is_stored_and_described(broker: Conversation) -> None:
    assert alter(broker, SESSION, "50000") == (ErrorCode.NONE, "")
    broker.stop()
    broker.start()
    configs = described(broker)
    assert len(configs) == 17
    assert (configs[SESSION].value, configs[SESSION].config_source) == ("50000", Source.GROUP)
    assert (configs[HEARTBEAT].value, configs[HEARTBEAT].config_source) == ("5000", Source.DEFAULT)
    for name, config in configs.items():
        has_effect = not (config.documentation or "").endswith("Has no effect here.")
        assert has_effect == name.startswith("consumer.")
    (listed,) = broker.ask(ListConfigResourcesRequest([GROUP]), 1).config_resources
    assert (listed.resource_type, listed.resource_name) == (GROUP, "g")
    assert alter(broker, SESSION, None) == (ErrorCode.NONE, "")
    assert described(broker)[SESSION].value == "45000"
    assert broker.ask(ListConfigResourcesRequest([GROUP]), 1).config_resources == []


def test_the_broker_sets_defaults_and_limits(tmp_path: Path) -> None:
    broker = Conversation(
        tmp_path,
        group_consumer_session_timeout_ms=55_000,
        group_consumer_max_heartbeat_interval_ms=60_000,
    )
    session = described(broker)[SESSION]
    assert (session.value, session.config_source) == ("55000", Source.BROKER)
    assert alter(broker, HEARTBEAT, "54999") == (ErrorCode.NONE, "")
    assert alter(broker, HEARTBEAT, "55000") == (
        ErrorCode.INVALID_CONFIG,
        f"{SESSION} = 55000: must be more than {HEARTBEAT} (55000)",
    )
    assert alter(broker, SESSION, "60001") == (
        ErrorCode.INVALID_CONFIG,
        f"{SESSION} = 60001: must be at most group.consumer.max.session.timeout.ms (60000)",
    )


@pytest.fixture
def broker(tmp_path: Path) -> Conversation:
    return Conversation(tmp_path)
