"""For every config, the broker either rejects an unusual value or keeps working with it.

test_configs_against_apache_kafka.py checks the same values against Apache Kafka.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.dynamic import DYNAMIC
from minikafka.engine.config import ConfigError
from minikafka.engine.log.config import LogConfig
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.alter_configs import AlterableConfig as OldAlterableConfig
from minikafka.wire.messages.alter_configs import AlterConfigsRequest
from minikafka.wire.messages.alter_configs import AlterConfigsResource as OldAlterConfigsResource
from minikafka.wire.messages.metadata_records import ConfigRecord

from . import talk
from .talk import Conversation
from .test_alter_configs import BROKER, TOPIC, alter, value_of

Start = Callable[..., Conversation]


@pytest.fixture
def start(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Start:
    """Start brokers in sequence on one in-memory disk, because these tests need hundreds."""
    disk = MemoryFiles()
    monkeypatch.setattr(talk, "RealFiles", lambda root: disk)
    return lambda **configs: Conversation(tmp_path, **configs)


@pytest.fixture
def broker(start: Start) -> Conversation:
    return start()


ODD = [
    "", " ", " 5 ", "+5", "-1", "-2", "0", "1", "1e3", "0.5", ".5d", "0x10", "1_000", "１２",
    "𝟙", "2147483648", "9223372036854775807", "9223372036854775808", "3000000", "TRUE", "yes",
    "Infinity", "NaN", "compact,,delete", "compact\u00a0,delete", "x",
]  # fmt: skip
"""Values that one parser reads and another does not, and the ends of ranges."""


# --- what a broker starts with ---
@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"log.roll.jitter.hours": "-1"}, "log.roll.jitter.hours = -1: must be at least 0"),
        ({"log.roll.jitter.ms": "-1"}, "log.roll.jitter.ms = -1: must be at least 0"),
        ({"log.roll.hours": "0"}, "log.roll.hours = 0: must be at least 1"),
        ({"log.roll.ms": "0"}, "log.roll.ms = 0: must be at least 1"),
        ({"log.retention.hours": "0"}, "log.retention.hours = 0: must be any number but 0"),
        ({"log.retention.minutes": "0"}, "log.retention.minutes = 0: must be any number but 0"),
        ({"log.flush.scheduler.interval.ms": "-1"}, "interval.ms = -1: must be at least 0"),
        ({"connections.max.idle.ms": "100"}, "connections.max.idle.ms = 100: must be more than"),
        ({"max.connections.per.ip": "0"}, "max.connections.per.ip = 0: must be at least 1 unless"),
        ({"max.connections.per.ip.overrides": "x"}, "overrides = x: must be IP address:number"),
        (
            {"log.cleaner.min.compaction.lag.ms": "2", "log.cleaner.max.compaction.lag.ms": "1"},
            r"log.cleaner.min.compaction.lag.ms \(2\) > log.cleaner.max.compaction.lag.ms \(1\)",
        ),
        ({"advertised.listeners": ""}, "advertised.listeners must not be empty"),
        ({"listener.security.protocol.map": "x"}, "map = x: must be name:protocol"),
    ],
)
def test_bounds_hold_in_every_unit(given: dict[str, str], message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        BrokerConfig.of(given)


def test_only_the_strongest_of_several_names_has_to_make_sense() -> None:
    config = BrokerConfig.of({"log.retention.hours": "0", "log.retention.ms": "5"})
    assert config.topic({}).retention_ms == 5
    ignored = {"log.flush.scheduler.interval.ms": "-1", "log.flush.interval.ms": "5"}
    assert BrokerConfig.of(ignored).topic({}).flush_ms == 5


@pytest.mark.slow
@pytest.mark.sample(where=lambda name: name.startswith("log."))
@pytest.mark.parametrize("name", sorted(BrokerConfig.TABLE.keys.keys() - {"listeners", "log.dirs"}))
def test_a_broker_lives_with_every_value_that_it_starts_with(start: Start, name: str) -> None:
    for number, odd in enumerate(ODD):
        try:
            BrokerConfig.of({name: odd})
        except ConfigError as error:
            assert name in str(error)
            continue
        broker = start(**{name: odd}) if name != "node.id" else start()
        use(broker, f"t{number}")
        broker.broker.stop(broker.now)


def use(broker: Conversation, topic: str) -> None:
    """Make a topic, write to it, and let housekeeping happen, in finitely many turns."""
    broker.create(topic)
    broker.produce(b"v", topic=topic)
    for _ in range(50):
        if broker.wake > broker.now:
            break
        broker.turn([])
    else:
        pytest.fail("the broker never rests")
    broker.now += 3_600_000_000
    broker.turn([])
    broker.produce(b"v", topic=topic)
    broker.broker.max_connections_from("127.0.0.1")  # reads the overrides, which must not fail


# --- what is set while it runs ---
@pytest.mark.slow
@pytest.mark.sample(where=lambda resource: resource == "1")
@pytest.mark.parametrize("resource", ["", "1"])
@pytest.mark.parametrize("name", sorted(DYNAMIC))
def test_what_a_running_broker_accepts_is_in_force_and_still_there_after_a_restart(
    start: Start, resource: str, name: str
) -> None:
    broker = start()
    for number, odd in enumerate(ODD):
        answer = alter(broker, BROKER, resource, **{name: odd})
        if answer.error_code:
            assert answer.error_code == ErrorCode.INVALID_REQUEST
            assert name in answer.error_message
            continue
        use(broker, f"t{number}")
        in_force = broker.broker.config
        assert value_of(broker, BROKER, resource, name)[1] == (2 if resource else 3)
        broker = start()
        assert broker.broker.config == in_force
        assert not broker.happened("config_left_out")


@pytest.mark.parametrize("name", LogConfig.TABLE.keys)
def test_a_topic_lives_with_every_value_that_it_accepts(broker: Conversation, name: str) -> None:
    broker.create()
    for odd in ODD:
        answer = alter(broker, TOPIC, "t", **{name: odd})
        if answer.error_code:
            assert answer.error_code == ErrorCode.INVALID_CONFIG
            assert name in answer.error_message
            continue
        broker.produce(b"v")
        broker.now += 3_600_000_000
        broker.turn([])
        broker.produce(b"v")


@pytest.mark.parametrize("resource", ["", "1"])
@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("max.connections", "0"),
        ("max.connections.per.ip", "0"),
        ("max.connections.per.ip.overrides", "x"),
        ("max.connections.per.ip.overrides", "10.0.0.1:5,,10.0.0.2:3"),
        ("log.local.retention.ms", "-1"),
        ("log.local.retention.ms", "604800001"),
    ],
)
def test_both_apis_refuse_what_would_lock_out_or_end_a_broker(
    broker: Conversation, resource: str, name: str, value: str
) -> None:
    before = broker.broker.config
    assert alter(broker, BROKER, resource, **{name: value}).error_code == ErrorCode.INVALID_REQUEST
    old = OldAlterConfigsResource(BROKER, resource, [OldAlterableConfig(name, value)])
    (answer,) = broker.ask(AlterConfigsRequest([old]), 2).responses
    assert answer.error_code == ErrorCode.INVALID_REQUEST
    assert name in answer.error_message
    assert broker.broker.config == before
    assert broker.broker.image.configs == {(BROKER, ""): {"min.insync.replicas": "1"}}


def test_a_change_must_fit_what_every_layer_says(start: Start) -> None:
    broker = start(max_connections_per_ip=0, max_connections_per_ip_overrides="10.0.0.1:5")
    answer = alter(broker, BROKER, "", max_connections_per_ip_overrides="")
    assert "max.connections.per.ip = 0" in answer.error_message
    assert not alter(broker, BROKER, "1", max_connections_per_ip=3).error_code
    assert not alter(broker, BROKER, "", max_connections_per_ip_overrides="").error_code
    answer = alter(broker, BROKER, "1", max_connections_per_ip=None)
    assert "max.connections.per.ip = 0" in answer.error_message, "it would be in force again"
    both = {"max_connections_per_ip": None, "max_connections_per_ip_overrides": "10.0.0.2:1"}
    assert not alter(broker, BROKER, "1", **both).error_code


def test_a_topic_must_fit_its_broker(broker: Conversation) -> None:
    broker.create()
    assert not alter(broker, BROKER, "1", log_cleaner_max_compaction_lag_ms=1000).error_code
    answer = alter(broker, TOPIC, "t", min_compaction_lag_ms=2000)
    assert answer.error_message == "min.compaction.lag.ms (2000) > max.compaction.lag.ms (1000)"
    with pytest.raises(AssertionError, match="INVALID_CONFIG"):
        broker.create("u", min_compaction_lag_ms=2000)
    answer = alter(broker, BROKER, "", log_cleaner_min_compaction_lag_ms=3000)
    assert "min.compaction.lag.ms (3000) > log.cleaner.max" in answer.error_message


# --- what an older release has written ---
STORED = [
    (BROKER, "", "max.connections", "0"),
    (BROKER, "", "num.partitions", "7"),
    (BROKER, "1", "max.connections.per.ip", "0"),
    (BROKER, "1", "max.connections.per.ip.overrides", "x"),
    (BROKER, "1", "log.retention.ms", "0"),
    (BROKER, "1", "of.kafka.9", "x"),
    (TOPIC, "t", "segment.ms", "0"),
    (TOPIC, "t", "of.kafka.9", "x"),
]


def test_a_stored_config_that_cannot_be_is_left_out_with_a_warning(start: Start) -> None:
    broker = start()
    broker.create()
    records = [ConfigRecord(*each) for each in STORED]
    broker.commit([*records, ConfigRecord(BROKER, "1", "log.roll.ms", "5000")])
    again = start()
    said = again.happened("config_left_out")
    assert [(each["resource"], each["config"], each["value"]) for each in said] == [
        (resource, name, value) for _, resource, name, value in STORED
    ]
    assert all(each["config"] in each["reason"] for each in said)
    assert again.broker.config == BrokerConfig.of({"log.roll.ms": "5000"}).replace(
        given=frozenset()
    )
    use(again, "u")
    for _, resource, name, _ in STORED[:6]:  # and whoever wants to clean up can
        assert not alter(again, BROKER, resource, **{name: None}).error_code
    assert [each["resource"] for each in start().happened("config_left_out")] == ["t", "t"]


def test_what_is_left_out_cannot_be_set_again(broker: Conversation) -> None:
    for name, value in (("max.connections.per.ip", "0"), ("log.local.retention.ms", "-1")):
        broker.commit([ConfigRecord(BROKER, "1", name, value)])
        assert alter(broker, BROKER, "1", **{name: value}).error_code
    assert not alter(broker, BROKER, "1", log_retention_ms=5).error_code, "that is another matter"


# --- who may connect ---
def test_an_address_has_its_override_and_the_others_have_none(broker: Conversation) -> None:
    only = {"max.connections.per.ip": 0, "max.connections.per.ip.overrides": "10.0.0.1:5"}
    assert not alter(broker, BROKER, "", **only).error_code
    limits = {
        address: broker.broker.max_connections_from(address) for address in ("10.0.0.1", "10.0.0.2")
    }
    assert limits == {"10.0.0.1": 5, "10.0.0.2": 0}
