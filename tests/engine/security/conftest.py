"""One broker with a listener for each protocol, and the certificates around it."""

import datetime
from types import SimpleNamespace

import pytest

import minikafka as mk
from bench.servers import ApacheKafka, Unavailable, keep_classes, run_tool
from minikafka.engine.security import scram
from minikafka.engine.security.config import MECHANISMS, PROTOCOLS, jaas_text
from minikafka.testing.security import keystore_of

USERS = {"alice": "alice-secret", "김철수": 'a "quoted", 비밀=word\\'}


@pytest.fixture(scope="session")
def pem(tmp_path_factory):
    """The files of an authority, and of keys with good and bad certificates."""
    trustme = pytest.importorskip("trustme")
    folder, authority, other = tmp_path_factory.mktemp("pem"), trustme.CA(), trustme.CA()
    past = {"not_after": datetime.datetime(2020, 1, 1)}
    blobs = {"ca": authority.cert_pem.bytes()}
    for name, issued in {
        "broker": authority.issue_cert("127.0.0.1", "localhost", common_name="broker"),
        "alice": authority.issue_cert("alice.test", common_name="alice"),
        "expired": authority.issue_cert("127.0.0.1", common_name="old", **past),
        "elsewhere": authority.issue_cert("elsewhere.test"),
        "stranger": other.issue_cert("127.0.0.1", common_name="alice"),
    }.items():
        blobs[name] = keystore_of(issued)
    for name, blob in blobs.items():
        (folder / f"{name}.pem").write_bytes(blob)
    return SimpleNamespace(**{name: str(folder / f"{name}.pem") for name in blobs})


def listener_configs(pem):
    """The same settings work for Apache Kafka."""
    plain = jaas_text("PLAIN", {f"user_{name}": text for name, text in USERS.items()})
    configs = {
        "listeners": ",".join(f"{name}://127.0.0.1:0" for name in PROTOCOLS),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": pem.broker,
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": pem.ca,
        "ssl.client.auth": "required",
        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
        "group.initial.rebalance.delay.ms": "0",
        "offsets.topic.num.partitions": "1",
    }
    for listener in ("sasl_plaintext", "sasl_ssl"):
        for mechanism in MECHANISMS:
            text = plain if mechanism == "PLAIN" else jaas_text(mechanism, {})
            configs[f"listener.name.{listener}.{mechanism.lower()}.sasl.jaas.config"] = text
    return configs


def addresses(driver):
    return dict(zip(PROTOCOLS, driver.node.advertised_at, strict=True))


def credentials():
    for user, password in USERS.items():
        for mechanism in scram.MECHANISMS:
            salted = scram.salted_password(mechanism, password, b"salt", 4096)
            yield scram.credential(user, mechanism, b"salt", salted, 4096)


@pytest.fixture(scope="package")
def secured(pem):
    with mk.local_broker(**listener_configs(pem)) as driver:
        with driver.entered() as now:
            driver.node.decisions.propose(list(credentials()), now, lambda now, error: None)
        yield driver


def client_configs(pem, protocol, mechanism="SCRAM-SHA-256", user="alice"):
    configs = {"security_protocol": protocol}
    if "SASL" in protocol:
        configs |= {"sasl_mechanism": mechanism, "sasl_username": user}
        configs["sasl_password"] = USERS[user]
    if "SSL" in protocol:
        configs["ssl_truststore_location"] = pem.ca
    if protocol == "SSL":
        configs["ssl_keystore_location"] = pem.alice
    return configs


SECURE = [
    ("SSL", "none"),
    *((protocol, mechanism) for protocol in PROTOCOLS[2:] for mechanism in MECHANISMS),
]
"""Each protocol, with each of its mechanisms."""


@pytest.fixture(scope="package")
def apache(pem, tmp_path_factory):
    """The addresses of an Apache Kafka with the same listeners and users."""
    server = ApacheKafka(tmp_path_factory.mktemp("apache"))
    server.configs |= {
        key: text for key, text in listener_configs(pem).items() if key != "listeners"
    }
    found = {"PLAINTEXT": server.address} | {
        name: server.add_listener(name) for name in PROTOCOLS[1:]
    }
    try:
        keep_classes()
        server.start()
    except Unavailable as error:
        pytest.skip(str(error))
    try:
        for mechanism in scram.MECHANISMS:
            run_tool(
                *(
                    "org.apache.kafka.tools.ConfigCommand",
                    "--bootstrap-server",
                    server.address,
                    "--alter",
                ),
                *("--user", "alice", "--add-config", f"{mechanism}=[password={USERS['alice']}]"),
            )
        yield found
    finally:
        server.kill()
