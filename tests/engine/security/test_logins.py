"""Our clients log in to our broker and to Apache Kafka, and fail in the same ways."""

import itertools
import random
import time

import pytest

import minikafka as mk
from minikafka.engine.client.peers import ConnectedPeers
from minikafka.engine.security.config import PROTOCOLS, SecurityConfig
from minikafka.node import HANDSHAKE_CLOSED, Channel, Closed, Node, Request
from minikafka.wire.messages.api_versions import ApiVersionsRequest
from tests.engine.security.conftest import SECURE, USERS, addresses, client_configs

AT_ONCE_S = 10  # far below every timeout of the clients, also on a busy machine
names = (f"topic-{number}" for number in itertools.count())


@pytest.fixture(params=["minikafka", "apache"])
def listeners(request):
    if request.param == "apache":
        return request.getfixturevalue("apache")
    return addresses(request.getfixturevalue("secured"))


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "mechanism"), SECURE)
def test_records_travel_both_ways(listeners, pem, protocol, mechanism):
    configs, topic = client_configs(pem, protocol, mechanism), next(names)
    values = [random.Random(size).randbytes(size) for size in (0, 1, 16_384, 70_000, 900_000) * 3]
    with mk.Producer(listeners[protocol], **configs) as producer:
        for future in [producer.send(topic, value) for value in values]:
            future.result()
    found = []
    with mk.Consumer(
        listeners[protocol], group_id=topic, auto_offset_reset="earliest", **configs
    ) as consumer:
        consumer.subscribe(topic)
        while len(found) < len(values):
            found += [record.value for record in consumer.poll(1000)]
    assert found == values


def test_a_password_may_have_any_characters(secured, pem):
    for _, mechanism in SECURE[1:4]:
        configs = client_configs(pem, "SASL_PLAINTEXT", mechanism, "김철수")
        with mk.Admin(addresses(secured)["SASL_PLAINTEXT"], **configs) as admin:
            assert admin.describe_cluster().brokers


def refusal(address, **configs):
    began = time.monotonic()
    with mk.Admin(address, **configs) as admin, pytest.raises(mk.AuthenticationError) as raised:
        admin.list_topics()
    assert time.monotonic() - began < AT_ONCE_S
    assert address in str(raised.value)
    assert not any(password in str(raised.value) for password in USERS.values())
    return raised.value


@pytest.mark.sample(where=lambda listeners: listeners == "minikafka")
@pytest.mark.parametrize(("protocol", "mechanism"), SECURE[1:])
@pytest.mark.parametrize("wrong", ["sasl_password", "sasl_username"])
def test_a_wrong_password_or_user_is_refused(listeners, pem, protocol, mechanism, wrong):
    configs = client_configs(pem, protocol, mechanism) | {wrong: "wrong"}
    error = refusal(listeners[protocol], **configs)
    assert error.code == mk.ErrorCode.SASL_AUTHENTICATION_FAILED
    assert "cannot log in as" in str(error)


@pytest.mark.sample(where=lambda listeners: listeners == "minikafka")
@pytest.mark.parametrize(("used", "needed"), list(itertools.permutations(PROTOCOLS, 2)))
def test_a_wrong_protocol_is_named(listeners, pem, used, needed, caplog):
    configs = client_configs(pem, used)
    if "SSL" in used:
        configs["ssl_keystore_location"] = pem.alice
    error = refusal(listeners[needed], **configs)
    assert "security.protocol" in str(error)
    assert not [each for each in caplog.records if each.name == "minikafka.client"]
    assert ("TLS" if ("SSL" in used) != ("SSL" in needed) else "SASL") in error.message


@pytest.mark.slow
@pytest.mark.parametrize("keystore", [None, "expired", "stranger"])
def test_a_listener_refuses_a_bad_client_certificate(listeners, pem, keystore):
    configs = client_configs(pem, "SSL")
    configs["ssl_keystore_location"] = keystore and getattr(pem, keystore)
    assert "ssl.keystore.location" in str(refusal(listeners["SSL"], **configs))


@pytest.mark.parametrize(
    ("keystore", "reason"),
    [("expired", "has expired"), ("elsewhere", "IP address mismatch"), ("stranger", "truststore")],
)
def test_a_client_refuses_a_bad_broker_certificate(pem, keystore, reason):
    tls = {"ssl_keystore_type": "PEM", "ssl_keystore_location": getattr(pem, keystore)}
    configs = {"security_protocol": "SSL", "ssl_truststore_location": pem.ca}
    with mk.local_broker(listeners="SSL://127.0.0.1:0", **tls) as broker:
        assert reason in str(refusal(broker.address, **configs))
        if keystore == "elsewhere":
            configs["ssl_endpoint_identification_algorithm"] = ""
            with mk.Admin(broker.address, **configs) as admin:
                assert admin.list_topics() == {}


@pytest.mark.slow
def test_every_waiting_call_raises_and_closing_does_not(secured, pem):
    address = addresses(secured)["SASL_SSL"]
    configs = client_configs(pem, "SASL_SSL") | {"sasl_password": "wrong"}
    began = time.monotonic()
    with mk.Producer(address, **configs) as producer, pytest.raises(mk.AuthenticationError):
        producer.send("t", b"x")
    with (
        mk.Producer(address, transactional_id="t", **configs) as producer,
        pytest.raises(mk.AuthenticationError),
    ):
        producer.init_transactions()
    for timeout_ms, protocol in (60_000, "classic"), (0, "consumer"):
        with mk.Consumer(address, group_id="g", group_protocol=protocol, **configs) as consumer:
            consumer.subscribe("t")
            with pytest.raises(mk.AuthenticationError):
                while time.monotonic() - began < AT_ONCE_S:
                    consumer.poll(timeout_ms)
    assert time.monotonic() - began < AT_ONCE_S


def test_a_broker_that_refuses_every_login_is_not_reported_as_recovered(secured, pem, caplog):
    configs = client_configs(pem, "SASL_PLAINTEXT") | {"sasl_password": "wrong"}
    address = addresses(secured)["SASL_PLAINTEXT"]
    with mk.Producer(address, transactional_id="t", **configs) as producer:
        for _ in range(3):
            with pytest.raises(mk.AuthenticationError):
                producer.init_transactions()
    assert "cannot reach" in caplog.text and "responding again" not in caplog.text


def test_a_certificate_without_a_name_is_not_anonymous():
    sim = mk.Simulator()
    broker = sim.broker(listeners="SSL://:9092")
    channel = Channel("client", broker.address)
    channel.subject = ""
    assert broker.node.authenticator.admits(0, Request(channel, ApiVersionsRequest(), 0, 0, ""))
    assert channel.principal == "User:"


def test_a_probe_without_tls_does_not_take_a_live_node_for_a_dead_one():
    """BROKER_NOT_AVAILABLE would make a controller fence that node."""
    node, answers, now = Node("controller"), [], 0
    peers = ConnectedPeers(node, "127.0.0.1:{}".format, SecurityConfig.of(security_protocol="SSL"))

    def connect(node_id):
        peers.send(now, node_id, ApiVersionsRequest(), lambda _, it: answers.append(it), "", 5_000)
        peers.poll(now)
        return node.outbox.pop().channel

    for dying in 1, 2:
        peers.receive(now, Closed(connect(dying), HANDSHAKE_CLOSED))
        peers.poll(now)
    answers.clear()
    probe = connect(3)
    assert probe.tls is None
    peers.receive(now, Closed(probe, "the listener requires TLS", is_refusal=True))
    peers.poll(now)
    assert not answers and node.outbox.pop().channel.tls is not None
