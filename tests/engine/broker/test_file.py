"""Loading server.properties files: those shipped with Apache Kafka 3 and 4, and custom ones."""

from __future__ import annotations

from importlib.resources import files

import pytest

import minikafka as mk
from minikafka.engine.broker.settings import file
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.settings.file import likely_mistakes
from minikafka.engine.broker.settings.listeners import check_unsecured
from minikafka.engine.config import ConfigError
from minikafka.engine.properties import read_properties


def read_file(text, more=()):
    return file.read_file(read_properties(text), dict(more))


COMMON = """
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.retention.check.interval.ms=300000
"""
LISTENERS = """
inter.broker.listener.name=PLAINTEXT
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL
log.segment.bytes=1073741824
"""
COMBINED = """
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
log.dirs=/tmp/kraft-combined-logs
"""
ZOOKEEPER = """
broker.id=0
log.dirs=/tmp/kafka-logs
zookeeper.connect=localhost:2181
zookeeper.connection.timeout.ms=18000
group.initial.rebalance.delay.ms=0
"""
BROKER = """
process.roles=broker
node.id=2
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://localhost:9092
advertised.listeners=PLAINTEXT://localhost:9092
log.dirs=/tmp/kraft-broker-logs
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
"""
STOCK = {  # the settings of the files that come with Kafka, from 3.0 on
    "config/server.properties": (ZOOKEEPER + COMMON, 0, ("", 9092), ("", 9092)),
    "config/kraft/server.properties": (
        COMBINED + LISTENERS + COMMON,
        1,
        ("", 9092),
        ("localhost", 9092),
    ),
    "config/broker.properties": (
        BROKER + LISTENERS + COMMON,
        2,
        ("localhost", 9092),
        ("localhost", 9092),
    ),
}


@pytest.mark.parametrize("name", STOCK)
def test_a_file_that_comes_with_kafka_starts_a_broker(name: str) -> None:
    text, node_id, listener, advertised = STOCK[name]
    given, without = read_file(text)
    config = BrokerConfig.of(given)
    assert (config.node_id, config.listener, config.advertised) == (node_id, listener, advertised)
    assert config.log_dirs[0].startswith("/tmp/k")
    assert "num.io.threads" in without
    assert config.offsets_topic_replication_factor == 1
    settings = {line.partition("=")[0] for line in text.replace("broker.id", "node.id").split()}
    assert settings == given.keys() | set(without)


def test_what_has_an_effect_is_not_listed_as_without() -> None:
    listed = (
        files("minikafka.engine.broker.settings")
        .joinpath("without_effect.txt")
        .read_text()
        .splitlines()
    )
    assert not set(listed) & BrokerConfig.TABLE.keys.keys()


def test_a_controller_keeps_its_listeners() -> None:
    text = "process.roles=controller\nlisteners=CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER"
    config = BrokerConfig.of(read_file(text)[0])  # Kafka, too, adds its protocol to the default map
    assert config.every_listener[0].name == "CONTROLLER"


def test_a_broker_needs_a_listener_for_clients() -> None:
    text = "listeners=CONTROLLER://:9093\n" + LISTENERS
    with pytest.raises(ConfigError, match=r"a broker needs a listener .* set process.roles=contr"):
        read_file(text)


def test_controllers_listeners_are_left_out_however_they_are_written() -> None:
    given, _ = read_file(
        "controller.listener.names=OTHER , controller\nlisteners=PLAINTEXT://:9092 ,"
        "Controller://:9093\nadvertised.listeners=CONTROLLER://a:9093,plaintext://a:9092"
    )
    assert given == {"listeners": "PLAINTEXT://:9092", "advertised.listeners": "plaintext://a:9092"}


THREE = "listeners=PLAINTEXT://:9092,SSL://:9094,CONTROLLER://:9093"


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ("advertised.listeners=CONTROLLER://a:9093", "a broker needs a listener that is not among"),
        (f"{THREE} advertised.listeners=SSL://a:9094", "advertised.listeners lacks it"),
        ("inter.broker.listener.name=SSL", "listener SSL .* lacks it"),
        ("inter.broker.listener.name=CONTROLLER", "must not be one of controller.listener.names"),
        ("security.inter.broker.protocol=PLAINTEXT", "not both"),
        ("controller.listener.names=CONTROLLER,OTHER", "has OTHER, so listeners must have it too"),
        ("controller.listener.names=", "needs controller.listener.names"),
        ("listeners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.2:1", "two of them have port 1"),
    ],
)
def test_listeners_that_kafka_refuses_are_refused(lines: str, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        read_file(COMBINED + LISTENERS, dict(line.split("=") for line in lines.split()))


def test_a_simulated_cluster_takes_kafkas_configs_as_a_real_broker_does(
    caplog: pytest.LogCaptureFixture,
) -> None:
    (host,) = mk.Simulator().cluster(brokers=1, num_network_threads=3)
    assert host.node.config.without_effect == {"num.network.threads": "3"}
    assert "settings_without_effect" in caplog.text
    with pytest.raises(ConfigError, match=r"unknown broker config num\.netwrok"):
        mk.Simulator().cluster(brokers=1, num_netwrok_threads=3)
    with pytest.raises(ConfigError, match=r"unknown broker config linger\.ms"):
        mk.Simulator().cluster(brokers=1, **{"linger.ms": 5})
    with pytest.raises(ConfigError, match="this security setting is not supported"):
        mk.Simulator().cluster(brokers=1, sasl_kerberos_service_name="kafka")


def test_older_names_are_understood_and_the_newer_are_stronger() -> None:
    assert read_file("broker.id=3\nlog.dir=/a") == ({"node.id": "3", "log.dirs": "/a"}, [])
    assert read_file("broker.id=3\nnode.id=3 ")[0] == {"node.id": "3 "}
    assert read_file("log.dir=/a\nlog.dirs=/b") == ({"log.dirs": "/b"}, ["log.dir"])
    with pytest.raises(ConfigError, match=r"broker.id = 3: must be the same as node.id = 4"):
        read_file("broker.id=3\nnode.id=4")


def test_what_is_said_beside_the_file_is_read_alike_and_is_stronger() -> None:
    given, without = read_file("num.partitions=2", {"num.partitions": "3", "num.io.threads": "8"})
    assert (given, without) == ({"num.partitions": "3"}, ["num.io.threads"])


@pytest.mark.parametrize(
    "line",
    [
        "ssl.cipher.suites=TLS_AES_256_GCM_SHA384",
        "sasl.kerberos.service.name=kafka",
        "listener.name.outside.oauthbearer.sasl.jaas.config=Module required;",
        "principal.builder.class=Ours",
        "create.topic.policy.class.name=Ours",
    ],
)
def test_what_would_protect_is_refused(line: str) -> None:
    with pytest.raises(ConfigError, match=r"^[a-z.]+: this security setting is not supported"):
        read_file(line)


def test_protection_that_is_off_is_without_effect() -> None:
    lines = "ssl.cipher.suites=\nssl.keymanager.algorithm=SunX509\nconnections.max.reauth.ms=0"
    assert read_file(lines)[0] == {}
    assert len(read_file(lines)[1]) == 3


def test_protection_that_no_listener_uses_gets_a_warning() -> None:
    given, _ = read_file("ssl.client.auth=required\nsasl.enabled.mechanisms=PLAIN")
    assert list(likely_mistakes(given | {"listeners": "SSL://:1"})) == [
        "sasl.enabled.mechanisms protects nothing, because no listener uses SASL"
    ]


KAFKAS_MAP = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL"
ANONYMOUS = "authorizer.class.name=A super.users=User:a;User:ANONYMOUS"


@pytest.mark.parametrize(
    ("lines", "warning"),
    [
        (f"listeners=PLAINTEXT://:1 {KAFKAS_MAP} ssl.client.auth=required", "no listener uses SSL"),
        ("listeners=SSL://:1 listener.name.sll.ssl.client.auth=required", "listener named SLL"),
        ("listeners=SSL://:1 listener.name.ssl.ssl.client.auth=required", None),
        ("listeners=SASL_SSL://:1 ssl.client.auth=required", "set listener.name.sasl_ssl.ssl"),
        ("listeners=SASL_SSL://:1 super.users=User:a", "without authorizer.class.name"),
        (f"listeners=SSL://:1,CONTROLLER://:2 {ANONYMOUS}", "anybody may do everything at SSL"),
        (f"listeners=SSL://:1,CONTROLLER://:2 {ANONYMOUS} ssl.client.auth=required", None),
        (f"listeners=SASL_SSL://:1,CONTROLLER://:2 {ANONYMOUS}", None),
        ("listener.security.protocol.map=CONTROLLER:SSL ssl.client.auth=required", None),
    ],
)
def test_a_listener_that_is_more_open_than_it_looks_gets_a_warning(
    lines: str, warning: str | None
) -> None:
    found = list(likely_mistakes(dict(line.split("=") for line in lines.split())))
    assert len(found) == (warning is not None) and all(warning in each for each in found)


@pytest.mark.parametrize("protocols", ["PLAINTEXT:SSL", "plaintext:ssl"])
def test_the_map_decides_the_protocol_of_a_listener(protocols: str) -> None:
    given, _ = read_file(f"listeners=PLAINTEXT://:1\nlistener.security.protocol.map={protocols}")
    assert BrokerConfig.of(given).of_listener("PLAINTEXT").uses_tls
    with pytest.raises(ConfigError, match="--listen would replace the SSL listener"):
        check_unsecured(given["listeners"], protocols, "--listen")


@pytest.mark.parametrize(
    "name",
    [
        "num.io.thread",
        "num.partition",
        "log.retension.hours",
        "retention.ms",
        "listener",
    ],
)
def test_what_is_misspelt_is_not_passed_over(name: str) -> None:
    given, without = read_file(f"{name}=8")
    assert without == []
    with pytest.raises(ConfigError, match=f"unknown broker config {name}"):
        BrokerConfig.of(given)


@pytest.mark.parametrize(
    ("name", "meant"),
    [("KAFKA_LISTENERS", "listeners"), ("Node.Id", "node.id"), ("KAFKA_LOG_DIRS", "log.dirs")],
)
def test_a_name_as_in_an_environment_is_not_passed_over(name: str, meant: str) -> None:
    given, without = read_file(f"{name}=8")
    assert without == []
    with pytest.raises(ConfigError, match=f"config {name}; did you mean {meant}"):
        BrokerConfig.of(given)


@pytest.mark.parametrize(
    "line", ['log.dirs="/data"', "log.dir = '/data' ", 'listeners="PLAINTEXT://:9092"']
)
def test_quotes_do_not_become_a_part_of_a_path(line: str) -> None:
    with pytest.raises(ConfigError, match=r"^l.* = .*: remove the quotes"):
        read_file(line)


FOREIGN = {  # what distributions, images and old guides write beside Kafka's own settings
    "confluent.support.metrics.enable": "false",
    "confluent.license.topic.replication.factor": "1",
    "advertised.host.name": "kafka",
    "port": "9092",
    "cluster.id": "4L6g3nShT-eMCtK--X86sw",
    "heap.opts": "-Xmx512m",
    "jmx.port": "9101",
}


def test_settings_that_are_not_kafkas_are_without_effect_as_in_kafka() -> None:
    text = "".join(f"{name}={value}\n" for name, value in FOREIGN.items())
    assert read_file(text) == ({}, list(FOREIGN))
    assert read_file("", FOREIGN) == (FOREIGN, []), "whoever types a name means something by it"


@pytest.mark.parametrize(
    ("line", "explanation"),
    [
        ("log.dirs=/data # the big disk", "a comment"),
        ("broker.rack=east ; for now", "a comment"),
        ("log.dirs=\u201c/data\u201d", "quotation marks"),
        (r"log.dir=D:\kafka-logs", "a backslash"),
        (r"log.dirs=kafka\temp", "a backslash"),
        ("log.dirs=~/data", "not expanded"),
        ("log.dirs=${HOME}/data", "not expanded"),
    ],
)
def test_a_likely_mistake_causes_a_warning(line: str, explanation: str) -> None:
    (warning,) = likely_mistakes(read_file(line)[0])
    assert explanation in warning


@pytest.mark.parametrize("path", ["/my data/disk#1\t", "C:/kafka", r"C:\\kafka", "./data~"])
def test_an_ordinary_path_causes_no_warning(path: str) -> None:
    assert not list(likely_mistakes(read_file(f"log.dirs={path}")[0]))


def test_an_invisible_character_in_a_name_is_shown() -> None:
    with pytest.raises(ConfigError, match=r"num.partitions\\xa0.*invisible"):
        read_file("num.partitions\xa0=3")


def test_an_undeclared_controller_listener_is_explained() -> None:
    with pytest.raises(ConfigError, match=r"controller\.listener\.names=CONTROLLER"):
        BrokerConfig.of(read_file("listeners=PLAINTEXT://:9092,CONTROLLER://:9093")[0])
