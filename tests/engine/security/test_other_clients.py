"""Unmodified clients and Apache Kafka's tools log in to our broker."""

import asyncio
import shlex
import ssl
import subprocess

import aiokafka
import confluent_kafka
import kafka as kafka_python
import pytest

import minikafka as mk
from minikafka.engine.broker.settings.config import AUTHORIZER
from minikafka.engine.properties import properties_text
from minikafka.engine.security.config import MECHANISMS, jaas_text
from minikafka.testing import run_broker
from tests.interop.calls import needs
from tests.interop.conftest import kafka_tool  # noqa: F401

pytestmark = pytest.mark.slow

USERS = {"root": "a secret", "alice": "wonderland"}
WAYS = [(False, each) for each in MECHANISMS] + [(True, each) for each in (*MECHANISMS, None)]
"""With or without TLS, and a mechanism. None stands for a client certificate."""


@pytest.fixture(scope="module")
def brokers():
    pytest.importorskip("trustme")
    guarded = {"authorizer_class_name": AUTHORIZER, "super_users": "User:root"}
    with (
        run_broker(users=USERS, **guarded) as plain,
        run_broker(users=USERS, tls=True, **guarded) as tls,
        run_broker(tls=True, ssl_client_auth="required", **guarded) as mutual,
    ):
        yield lambda has_tls, mechanism: (tls if has_tls else plain) if mechanism else mutual


@pytest.mark.parametrize(("tls", "mechanism"), WAYS)
def test_confluent_kafka(brokers, tls, mechanism):
    kafka = brokers(tls, mechanism)
    topic, configs = kafka.topic(), kafka.client_configs("root", "confluent-kafka", mechanism)
    producer = confluent_kafka.Producer(configs)
    producer.produce(topic, b"tea" * 100_000)
    assert producer.flush(30) == 0
    consumer = confluent_kafka.Consumer(
        {**configs, "group.id": kafka.group(), "auto.offset.reset": "earliest"}
    )
    consumer.subscribe([topic])
    assert consumer.poll(30).value() == b"tea" * 100_000
    consumer.close()


@pytest.mark.parametrize(("tls", "mechanism"), WAYS)
def test_kafka_python(brokers, tls, mechanism):
    kafka = brokers(tls, mechanism)
    topic, configs = kafka.topic(), kafka.client_configs("root", "kafka-python", mechanism)
    producer = kafka_python.KafkaProducer(**configs)
    assert producer.send(topic, b"tea").get(30).offset == 0
    producer.close()
    consumer = kafka_python.KafkaConsumer(topic, auto_offset_reset="earliest", **configs)
    assert next(consumer).value == b"tea"
    consumer.close()


def java_file(kafka, user, mechanism, folder, password=None):
    ours = kafka.client_configs(user if user in USERS else "root", mechanism=mechanism)
    configs = {name.replace("_", "."): value for name, value in ours.items()}
    configs |= {f"{name[:-8]}type": "PEM" for name in configs if name.endswith("store.location")}
    if mechanism:
        login = {"username": user, "password": password or configs["sasl.password"]}
        configs["sasl.jaas.config"] = jaas_text(mechanism, login)
        del configs["sasl.username"], configs["sasl.password"]
    path = folder / f"{user}.properties"
    path.write_text(properties_text(configs))
    return "--bootstrap-server", str(kafka), "--command-config", str(path)


@pytest.mark.sample(where=lambda tls, mechanism: tls and mechanism == "SCRAM-SHA-256")
@pytest.mark.parametrize(("tls", "mechanism"), WAYS)
def test_java(brokers, kafka_tool, tmp_path, tls, mechanism):  # noqa: F811
    kafka = brokers(tls, mechanism)
    topic = kafka.topic()
    where = (*java_file(kafka, "root", mechanism, tmp_path), "--topic", topic)
    kafka_tool("org.apache.kafka.tools.ConsoleProducer", *where, "--timeout", "0", stdin="tea\n")
    reading = ("--partition", "0", "--offset", "earliest", "--max-messages", "1")
    assert "tea\n" in kafka_tool(
        "org.apache.kafka.tools.consumer.ConsoleConsumer", *where, *reading
    )


def test_kafka_configs_and_kafka_acls_let_a_new_user_in(brokers, kafka_tool, tmp_path):  # noqa: F811
    kafka = brokers(True, "PLAIN")
    topic, root = kafka.topic(), java_file(kafka, "root", "PLAIN", tmp_path)

    def configs(*arguments):
        return kafka_tool(
            "org.apache.kafka.tools.ConfigCommand", *root, "--user", "bob", *arguments
        )

    def acls(*arguments):
        return kafka_tool("org.apache.kafka.tools.AclCommand", *root, "--topic", topic, *arguments)

    def send():
        bob = kafka.client_configs("root", mechanism="SCRAM-SHA-512")
        with mk.Producer(**bob | {"sasl_username": "bob", "sasl_password": "builder"}) as producer:
            return producer.send(topic, b"tea").result().offset

    configs("--alter", "--add-config", "SCRAM-SHA-512=[iterations=8192,password=builder]")
    configs("--alter", "--add-config", "producer_byte_rate=100000")
    described = configs("--describe")
    assert "SCRAM-SHA-512=iterations=8192" in described
    assert "producer_byte_rate=100000" in described
    with pytest.raises(mk.KafkaError, match="AUTHORIZATION_FAILED"):
        send()
    acls("--add", "--allow-principal", "User:bob", "--producer")
    assert "principal=User:bob, host=*, operation=WRITE, permissionType=ALLOW" in acls("--list")
    assert send() == 0
    acls("--remove", "--force")
    assert "User:bob" not in acls("--list")
    configs("--alter", "--delete-config", "SCRAM-SHA-512")
    with pytest.raises(mk.AuthenticationError):
        send()
    wrong = java_file(kafka, "alice", "SCRAM-SHA-256", tmp_path, "wrong")
    with pytest.raises(AssertionError, match="the user name or the password is wrong"):
        kafka_tool("org.apache.kafka.tools.TopicCommand", *wrong, "--list")


@pytest.mark.sample(where=lambda kind: kind == "PKCS12")
@pytest.mark.parametrize("kind", ["JKS", "PKCS12"])
def test_the_message_about_a_java_keystore_has_a_command_that_works(tmp_path, monkeypatch, kind):
    needs("keytool", "openssl")
    monkeypatch.chdir(tmp_path)
    subprocess.run(
        shlex.split(
            f"keytool -genkeypair -keyalg EC -keystore 'my store' -storetype {kind} -dname CN=me "
            "-storepass secret -keypass secret -ext san=ip:127.0.0.1"
        ),
        check=True,
        capture_output=True,
    )
    passwords = {
        "-importkeystore": "-importkeystore -srcstorepass secret -deststorepass secret",
        "-list": "-list -storepass secret",
        "-nodes": "-nodes -passin pass:secret",
    }
    for store in ("keystore", "truststore"):
        with pytest.raises(mk.ConfigError, match="this is a Java keystore") as raised:
            mk.Admin(
                "127.0.0.1:1", security_protocol="SSL", **{f"ssl_{store}_location": "my store"}
            )
        words = str(raised.value).split("`")[1].split(" ")
        command = " ".join(passwords.get(word, word) for word in words)
        subprocess.run(command, shell=True, check=True, capture_output=True)
    tls = {"ssl_keystore_type": "PEM", "ssl_keystore_location": "keystore.pem"}
    trust = {"security_protocol": "SSL", "ssl_truststore_location": "truststore.pem"}
    with (
        mk.local_broker(listeners="SSL://127.0.0.1:0", **tls) as broker,
        mk.Admin(broker.address, **trust) as admin,
    ):
        assert admin.list_topics() == {}


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", None])
def test_aiokafka_closes_at_once(brokers, mechanism):
    kafka = brokers(True, mechanism)
    configs = kafka.client_configs("root", "kafka-python", mechanism)
    context = ssl.create_default_context(cafile=configs.pop("ssl_cafile"))
    if mechanism is None:
        context.load_cert_chain(configs.pop("ssl_certfile"))

    async def write(topic):
        async with aiokafka.AIOKafkaProducer(ssl_context=context, **configs) as producer:
            return await producer.send_and_wait(topic, b"tea")

    assert asyncio.run(asyncio.wait_for(write(kafka.topic()), 20)).offset == 0
