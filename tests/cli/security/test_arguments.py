"""Mistakes in ACLs, passwords and connection options are reported before anything is sent."""

import pytest

import minikafka as mk
from minikafka.cli.common import Server
from minikafka.engine.launch import metrics
from minikafka.engine.launch.credentials import VARIABLE
from minikafka.engine.producer.config import ProducerConfig
from tests.cli.conftest import call  # noqa: F401

ACL = mk.Acl("User:a", "read", "topic", "t")


@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        (lambda admin: mk.Acl("User:a", "reed", "topic", "t"), "one of all, read, write"),
        (lambda admin: admin.create_acls([("User:a", "read")]), "must be an Acl"),
        (lambda admin: admin.delete_acls(mk.Acl("User:a", "any", "topic", "t")), "only describe"),
        (lambda admin: admin.delete_acls(mk.Acl(None, "all", "topic", "t")), "all its values"),
        (lambda admin: admin.describe_acls(7), "must be a str"),
        (lambda admin: admin.alter_user_scram_credentials([("a", "s3cret")]), "must be a dict"),
        (lambda admin: admin.alter_user_scram_credentials({"a": b"s3cret"}), "password of a"),
        (lambda admin: mk.run({"sasl.password": "s3cret"}, print), "must be a function"),
        (lambda admin: admin.alter_user_scram_credentials({"a": ""}), "not empty"),
        (lambda admin: admin.alter_user_scram_credentials({}, mechanism="PLAIN"), "SCRAM-SHA-256"),
        (lambda admin: admin.alter_user_scram_credentials({}, iterations=1), "iterations"),
    ],
)
def test_a_wrong_argument_is_named(mistake, words):
    sim = mk.Simulator()
    sim.broker()
    with pytest.raises((TypeError, ValueError), match=words) as caught:
        mistake(sim.admin())
    assert "s3cret" not in str(caught.value)


def test_without_an_authorizer_there_are_no_acls():
    sim = mk.Simulator()
    sim.broker()
    with pytest.raises(mk.KafkaError, match="SECURITY_DISABLED"):
        sim.admin().create_acls(ACL)


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("acls add --principal User:a --topic t", "--operation, --producer or --consumer"),
        ("acls add --principal a --topic t --producer", "write User:a"),
        ("acls remove --principal User:a --topic t --consumer", "needs --topic and --group"),
        ("acls add --principal User:a --topic t --cluster --producer", "for the cluster"),
        ("topics list --command-property sasl.pasword=s3cret", "did you mean sasl.password"),
        ("topics list --command-property sasl.password:s3cret", "not of the form key=value"),
        ("topics list --command-config missing.properties", "does not exist"),
        ("offsets --command-property isolation.level=read_committed", "would have no effect"),
        ("consume t --command-property acks=1", "acks would have no effect"),
        ("connect --command-property group.protocol=consumer", "would have no effect"),
        ("rest --command-property acks=1", "the proxy sets it itself"),
        ("watch --listen 127.0.0.1:1 --listen 127.0.0.1:2", "has one address"),
    ],
)
def test_a_wrong_command_line_is_explained(line, words, call):  # noqa: F811
    done = call(*line.split(), "-b", "127.0.0.1:0")
    assert (done.code, done.errors.count("\n")) == (2, 1)
    assert words in done.errors
    assert "s3cret" not in done.errors


def test_each_client_takes_its_own_keys_from_a_file(tmp_path, capsys):
    text = "bootstrap.servers=127.0.0.1:1\r\nacks=1\r\nclient.id=a\r\njava=y\r\n"
    (file := tmp_path / "client.properties").write_bytes(text.encode("utf-16"))
    server = Server(None, file, [("client.id", "b")])
    assert server.configs() == {"bootstrap.servers": "127.0.0.1:1", "client.id": "b"}
    assert server.configs(ProducerConfig)["acks"] == "1"
    assert capsys.readouterr().err == ""
    assert Server("127.0.0.1:2", file).address == "127.0.0.1:2"


@pytest.mark.parametrize(
    ("name", "meant"),
    [
        ("sasl.pasword", "sasl.password"),
        ("isolation.levle", "isolation.level"),
        ("ack", "acks"),
        ("ssl.ca.location", "ssl.truststore.location"),
    ],
)
def test_a_misspelt_config_in_a_file_is_an_error(tmp_path, name, meant):
    (file := tmp_path / "client.properties").write_text(f"{name}=x")
    with pytest.raises(mk.ConfigError, match=f"config {name}; did you mean {meant}"):
        Server(None, file)


def test_a_file_may_have_underscores_and_a_protocol_before_the_address(tmp_path):
    text = "bootstrap_servers=SSL://127.0.0.1:1\nsecurity_protocol=SSL\n"
    (file := tmp_path / "client.properties").write_text(text)
    configs = {"bootstrap.servers": "127.0.0.1:1", "security.protocol": "SSL"}
    assert Server(None, file).configs() == configs


def test_a_jaas_config_replaces_the_user_in_the_file(tmp_path):
    (file := tmp_path / "client.properties").write_text("sasl.username=admin\nsasl.password=x\n")
    jaas = {"sasl.jaas.config": 'Module required username="ann" password="y";'}
    assert Server(None, file, [*jaas.items()]).properties == jaas


@pytest.mark.parametrize("command", ["rest", "connect", "watch"])
def test_a_server_beyond_loopback_needs_credentials(command, call, monkeypatch, tmp_path):  # noqa: F811
    def stop(*_):
        raise OSError(0, "the guard has passed")

    monkeypatch.setattr(f"minikafka.cli.{command}.reach", stop)  # so nothing is ever bound
    monkeypatch.delenv(VARIABLE, raising=False)
    done = call(command, "--listen", "0.0.0.0:0")
    assert done.code == 2 and "--credentials FILE" in done.errors
    (file := tmp_path / "users.txt").write_text("# nobody\n")
    assert call(command, "--credentials", str(file), "--listen", "0.0.0.0:0").code == 2
    file.write_text("ann=\\ \n")
    assert "USER=PASSWORD" in call(command, "--credentials", str(file)).errors
    file.write_text("ann=one\n")
    assert "passed" in call(command, "--credentials", str(file), "--listen", "0.0.0.0:0").errors


def test_metrics_beyond_loopback_need_credentials_only_on_a_secured_broker(monkeypatch):
    def stop(*_):
        raise OSError("the guard has passed")

    monkeypatch.setattr(metrics, "server_socket", stop)  # so nothing is ever bound
    monkeypatch.delenv(VARIABLE, raising=False)
    with pytest.raises(OSError, match="passed"):
        metrics.serve_metrics(None, mk.Simulator().broker().node, "0.0.0.0", 0)
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    sasl = {"listeners": "SASL_PLAINTEXT://:9092", "sasl_enabled_mechanisms": "SCRAM-SHA-256"}
    for configs in {"authorizer_class_name": authorizer}, sasl:
        with pytest.raises(mk.ConfigError, match=VARIABLE):
            metrics.serve_metrics(None, mk.Simulator().broker(**configs).node, "0.0.0.0", 0)
