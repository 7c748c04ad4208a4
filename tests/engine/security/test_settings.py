"""SCRAM's arithmetic, the syntax of the configs, bad files, and secrets that must stay hidden."""

import codecs
import subprocess
import sys
from base64 import b64decode
from pathlib import Path

import pytest

import minikafka as mk
from bench.cluster_servers import MinikafkaNode
from bench.servers import free_ports
from minikafka.engine.broker.settings.cluster_file import membership_of
from minikafka.engine.broker.settings.config import BrokerConfig
from minikafka.engine.broker.storage.credentials import (
    parse_credential,
    read_credentials,
    write_credentials,
)
from minikafka.engine.disk.files import RealFiles
from minikafka.engine.properties import properties_text
from minikafka.engine.security import scram
from minikafka.engine.security.certificates import mapping_rules, subject_text, user_of
from minikafka.engine.security.config import jaas_options, jaas_text
from minikafka.support.loggers import Level, Loggers
from tests.engine.security.conftest import addresses, client_configs, listener_configs

RFC_7677 = [
    b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO",
    b"r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
    b"c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
    b"p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
    b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
]
SHA_256 = "SCRAM-SHA-256"


def scram_server(nonce):
    salt = b64decode("W22ZaJ0SNY7soEsUEjb6gQ==")
    salted = scram.salted_password(SHA_256, "pencil", salt, 4096)
    known = {"user": scram.credential("user", SHA_256, salt, salted, 4096)}
    return scram.server(SHA_256, known.get, nonce, RFC_7677[0])


def test_both_ends_follow_the_example_of_rfc_7677():
    client = scram.client(SHA_256, "user", "pencil", "rOprNGfwEbeRWgbNEkqO")
    server = scram_server("%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0")
    assert [next(client), next(server), client.send(RFC_7677[1])] == RFC_7677[:3]
    with pytest.raises(StopIteration) as done:
        server.send(RFC_7677[2])
    assert done.value.value == ("user", RFC_7677[3])
    with pytest.raises(StopIteration):
        client.send(RFC_7677[3])


def test_a_recorded_proof_and_a_false_broker_are_refused():
    server = scram_server("another")
    next(server)
    with pytest.raises(mk.AuthenticationError):
        server.send(RFC_7677[2])
    client = scram.client(SHA_256, "user", "pen", "rOprNGfwEbeRWgbNEkqO")
    next(client), client.send(RFC_7677[1])
    with pytest.raises(mk.AuthenticationError, match="has not proved"):
        client.send(RFC_7677[3])


def test_jaas_options_keep_any_text():
    options = {"username": "a b", "password": '"\\;\n=비밀', "user_a.b@c": "x"}
    assert jaas_options(jaas_text("PLAIN", options)) == options
    assert jaas_options("m Required\n username = a password='b' ; ") == {
        "username": "a",
        "password": "b",
    }
    assert jaas_options('m required user_a="1"user_b="2";') == {"user_a": "1", "user_b": "2"}


def test_configs_in_the_wrong_place_are_not_echoed():
    with pytest.raises(mk.ConfigError, match=r"not a list$"):
        mk.Admin([{"sasl.password": "hidden"}])


def test_certificate_names_and_their_rules():
    subject = subject_text([[("organizationName", "Tea, Inc.")], [("commonName", "Alice")]])
    assert subject == r"CN=Alice,O=Tea\, Inc."
    rules = mapping_rules(r"RULE:^CN=(.*?),OU=(.*)$/$1@$2/, RULE:^CN=(.*?),O=.*$/$1/L, DEFAULT")
    names = (subject, "CN=a,OU=b", "CN=c")
    assert [user_of(each, rules) for each in names] == ["alice", "a@b", "CN=c"]
    assert user_of("CN=c", rules[:2]) is None


SASL = {"security_protocol": "sasl_plaintext", "sasl_mechanism": "PLAIN"}


@pytest.mark.parametrize(
    ("configs", "text"),
    [
        ({"security_protocol": "TLS"}, "must be one of PLAINTEXT, SSL"),
        ({"security_protocol": "SASL_SSL"}, "sasl.mechanism = GSSAPI"),
        ({"ssl.ca.location": "ca.pem"}, "did you mean ssl.truststore.location"),
        (SASL, "set sasl.username and sasl.password"),
        (SASL | {"sasl_jaas_config": 'm required password="hidden"'}, "with the semicolon"),
        ({"security_protocol": "SSL", "ssl_truststore_location": "absent"}, "No such file"),
        ({"security_protocol": "SSL", "ssl_truststore_location": __file__}, "no certificate"),
        ({"security_protocol": "SSL", "ssl_keystore_key": "hidden"}, "no private key"),
    ],
)
def test_a_client_with_bad_configs_does_not_start(configs, text):
    with pytest.raises(mk.ConfigError, match=text) as raised:
        mk.Producer("127.0.0.1:1", **configs)
    assert "hidden" not in str(raised.value)


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"ssl.keystore.location": ""}, "needs ssl.keystore.location"),
        ({"ssl.keystore.type": "JKS"}, "must be PEM"),
        ({"sasl.enabled.mechanisms": "GSSAPI"}, "must be a list of PLAIN"),
        ({"listener.name.sasl_ssl.plain.sasl.jaas.config": "m required;"}, "user_NAME"),
        ({"listener.name.ssl.ssl.client.auth": "yes"}, "must be one of none"),
        ({"ssl.principal.mapping.rules": "RULE:(/x/"}, "ssl.principal.mapping.rules"),
        ({"ssl.principal.mapping.rules": r"RULE:x/\g<x>/"}, "ssl.principal.mapping.rules"),
        ({"ssl.client.aut": "required"}, "did you mean ssl.client.auth"),
        ({"ssl.cipher.suites": "TLS_AES_256_GCM_SHA384"}, "not supported"),
        ({"connections.max.reauth.ms": "60000"}, "not supported"),
        ({"authorizer.class.name": "my.Authorizer"}, "StandardAuthorizer"),
    ],
)
def test_a_broker_with_bad_configs_does_not_start(pem, changes, text):
    with (
        pytest.raises(mk.ConfigError, match=text),
        mk.local_broker(**listener_configs(pem) | changes),
    ):
        pass


def test_a_secured_node_has_to_name_the_protocol_of_its_controller_listener():
    settings = {
        "process.roles": "broker,controller",
        "listeners": "SSL://127.0.0.1:1,CONTROLLER://127.0.0.1:2",
        "controller.quorum.voters": "1@127.0.0.1:2,2@127.0.0.1:3",
    }
    with pytest.raises(mk.ConfigError, match="no protocol is known for CONTROLLER"):
        membership_of(settings, 1)
    assert membership_of(settings | {"listener.security.protocol.map": "CONTROLLER:PLAINTEXT"}, 1)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "inline", "encrypted"])
def test_pem_works_as_people_save_it(secured, pem, tmp_path, encoding):
    from cryptography.hazmat.primitives import serialization as forms

    ca, keystore = Path(pem.ca).read_text(), Path(pem.alice).read_text()
    configs = {"security_protocol": "SSL", "ssl_truststore_certificates": ca.replace("\n", " ")}
    if encoding in ("inline", "encrypted"):
        key, chain = keystore.replace("\n", " ").split("-----BEGIN CERT")
        if encoding == "encrypted":
            locked = forms.BestAvailableEncryption(b"open up")
            loaded = forms.load_pem_private_key(keystore.encode(), None)
            key = loaded.private_bytes(
                forms.Encoding.PEM, forms.PrivateFormat.PKCS8, locked
            ).decode()
        configs |= {"ssl_keystore_key": key}
        configs |= {"ssl_keystore_certificate_chain": f"-----BEGIN CERT{chain}"}
    else:
        text = f"Bag Attributes: 열쇠\n{keystore}".replace("\n", "\r\n")
        (tmp_path / "saved.pem").write_bytes(codecs.encode(text, encoding))
        configs["ssl_keystore_location"] = tmp_path / "saved.pem"
    if encoding == "encrypted":
        with pytest.raises(mk.ConfigError, match=r"ssl\.key\.password does not decrypt"):
            mk.Admin("127.0.0.1:1", **configs)
        configs["ssl_key_password"] = "open up"
    with mk.Admin(addresses(secured)["SSL"], **configs) as admin:
        assert admin.describe_cluster().brokers


@pytest.mark.parametrize(
    "text",
    [
        "PLAIN=[name=a,password=hidden]",
        "SCRAM-SHA-256=[name=a]",
        "SCRAM-SHA-256=[password=hidden]",
        "SCRAM-SHA-256=[name=a,password=hidden,iterations=1]",
        "SCRAM-SHA-256=[name=a,pass=hidden]",
    ],
)
def test_a_bad_first_user_is_refused(text):
    with pytest.raises(mk.ConfigError, match="--add-scram must be") as raised:
        parse_credential(text, b"salt")
    assert "hidden" not in str(raised.value)


@pytest.mark.parametrize("tail", [b"", bytes(1000)], ids=["cut", "overwritten"])
def test_a_damaged_file_of_first_users_is_named(tmp_path, tail):
    users = [parse_credential(f"{SHA_256}=[name=a,password=b]", b"salt")]
    files = RealFiles(str(tmp_path))
    write_credentials(files, users, 0)
    assert [each.name for each in read_credentials(files)] == ["a"]
    file = files.open("bootstrap.checkpoint")
    file.truncate(150)
    file.append(tail)
    with pytest.raises(OSError, match=r"bootstrap\.checkpoint is damaged"):
        read_credentials(files)
    files.close()


@pytest.mark.slow
def test_no_secret_is_in_a_log_a_trace_a_repr_or_a_description(pem, caplog):
    caplog.set_level(1)
    key = Path(pem.broker).read_text()
    configs = listener_configs(pem) | {"ssl.key.password": "key-secret", "ssl.keystore.key": key}
    client = client_configs(pem, "SASL_SSL", "PLAIN")
    with mk.local_broker(trace=True, **configs) as broker:
        broker.node.loggers = Loggers(Level.TRACE)
        address = addresses(broker)["SASL_SSL"]
        with mk.Admin(address, **client) as admin:
            described = admin.describe_configs([("broker", "1")])
            with pytest.raises(mk.KafkaError) as refused:
                admin.alter_configs({("broker", "1"): {"ssl.key.password": "new-secret"}})
            shown = [
                repr(described),
                repr(admin.config),
                repr(broker.node.config),
                str(refused.value),
            ]
        client["sasl_password"] = "typo-secret"
        with mk.Admin(address, **client) as admin, pytest.raises(mk.AuthenticationError):
            admin.list_topics()
    shown += [*broker.trace.lines(), *map(repr, broker.trace), caplog.text]
    shown.append(repr(BrokerConfig.of(configs).of_listener("SASL_SSL")))
    assert "listener.name.sasl_ssl.plain.sasl.jaas.config" in shown[0]
    assert "authentication_failed" in caplog.text and "User:alice" in caplog.text
    for secret in ("-secret", key.splitlines()[1]):
        assert not [line[:300] for line in shown if secret in line]


@pytest.mark.release
def test_a_removed_first_user_stays_removed_when_the_broker_becomes_a_cluster(tmp_path):
    client, controller = (f"127.0.0.1:{port}" for port in free_ports(2))
    alone = {"node.id": 1, "log.dirs": tmp_path / "data", "listeners": f"PLAINTEXT://{client}"}
    member = alone | {
        "process.roles": "broker,controller",
        "listeners": f"PLAINTEXT://{client},CONTROLLER://{controller}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": controller,
    }
    users = [f"--add-scram={SHA_256}=[name={name},password=pw]" for name in ("gone", "kept")]
    for configs, command in (alone, ["format", "-t", "id", *users]), (member, ["convert"]):
        file = tmp_path / "node.properties"
        file.write_text(properties_text(configs))
        storage = [sys.executable, "-m", "minikafka", "storage"]
        subprocess.run([*storage, *command, "-c", str(file)], check=True)
        node = MinikafkaNode(tmp_path, int(client.partition(":")[2]), file.read_text())
        try:
            node.start()
            with mk.Admin(client) as admin:
                if configs is alone:
                    admin.alter_user_scram_credentials({"gone": None})
                assert list(admin.describe_user_scram_credentials()) == ["kept"]
        finally:
            node.kill()
