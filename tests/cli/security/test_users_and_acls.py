"""`Admin` and the commands for users and ACLs give the same results with Apache Kafka and ours."""

import io
import json

import pytest

import minikafka as mk
from bench.servers import ApacheKafka, Minikafka, Unavailable
from minikafka.cli.connection_check import ask
from tests.cli.conftest import call  # noqa: F401
from tests.waiting import wait_until

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
ADMIN = 'username="admin" password="admin-secret"'
BROKER = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
    "inter.broker.listener.name": "PLAINTEXT",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
    "listener.name.plaintext.plain.sasl.jaas.config": f'{PLAIN} {ADMIN} user_admin="admin-secret";',
    "listener.name.plaintext.scram-sha-256.sasl.jaas.config": f"{SCRAM};",
    "listener.name.plaintext.scram-sha-512.sasl.jaas.config": f"{SCRAM};",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:ANONYMOUS",
    "group.initial.rebalance.delay.ms": "0",
}
LOGIN = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": f"{PLAIN} {ADMIN};",
}


@pytest.fixture(scope="module", params=[Minikafka, ApacheKafka], ids=["ours", "apache"])
def address(request, tmp_path_factory):
    class Secured(request.param):
        def is_ready(self):
            """Only ApiVersions is answered without a login."""
            try:
                return bool(ask(self.address, 1))
            except OSError:
                return False

    server = Secured(tmp_path_factory.mktemp("secured"), **BROKER)
    try:
        server.start()
    except Unavailable as error:
        pytest.skip(str(error))
    yield server.address
    server.kill()


@pytest.fixture
def admin(address):
    with mk.Admin(address, **LOGIN) as admin:
        yield admin


@pytest.fixture
def as_admin(address, call, tmp_path):  # noqa: F811
    """Run a command with a file from Windows that also has keys for other clients."""
    others = {"acks": "all", "key.serializer": "a.B", "client.dns.lookup": "use_all_dns_ips"}
    lines = [f"{key}={value}\r\n" for key, value in (LOGIN | others).items()]
    (file := tmp_path / "admin.properties").write_bytes("".join(lines).encode("utf-8-sig"))
    return lambda line: call(*line.split(), "-b", address, "--command-config", str(file))


def soon(read, wanted):
    """A broker applies a change a moment after the controller."""
    wait_until(read, lambda found: found == wanted, within_s=20)


def test_acls_are_created_filtered_and_deleted(admin):
    prefix = mk.Acl("User:ann", "read", "topic", "ann-", pattern="prefixed")
    denial = mk.Acl("User:ann", "Write", "TOPIC", "ann-1", permission="deny", host="127.0.0.2")
    cluster = mk.Acl("User:ann", "DescribeConfigs", "cluster")
    admin.create_acls([prefix, denial, cluster, prefix])
    soon(lambda: admin.describe_acls("User:ann"), [cluster, prefix, denial])
    assert admin.describe_acls(name="ann-1") == [denial]
    assert admin.describe_acls(name="ann-1", pattern="match") == [prefix, denial]
    assert admin.describe_acls("User:ann", "describe_configs") == [cluster]
    assert admin.delete_acls([denial, mk.Acl("User:ann", "read", "topic", "ann-")]) == [denial]
    assert admin.delete_acls([]) == []
    soon(lambda: admin.describe_acls("User:ann"), [cluster, prefix])
    with pytest.raises(mk.KafkaError, match="ann"):
        admin.create_acls(mk.Acl("ann", "read", "topic", "t"))


def test_a_program_sets_and_removes_a_password(address):
    async def program(app):
        admin = app.admin()
        await admin.alter_user_scram_credentials({"eve": "x"}, iterations=5_000)
        while "eve" not in (found := await admin.describe_user_scram_credentials()):
            await app.sleep(10)
        await admin.alter_user_scram_credentials({"eve": None})
        with pytest.raises(mk.KafkaError, match=r"RESOURCE_NOT_FOUND.*user eve"):
            await admin.alter_user_scram_credentials({"eve": None})
        return found["eve"]

    assert mk.run(program, {"bootstrap.servers": address, **LOGIN}) == {"SCRAM-SHA-256": 5_000}


def test_a_user_gets_a_password_and_rights_and_loses_them(address, as_admin, call, monkeypatch):  # noqa: F811
    def type_in(text):
        stream = io.BufferedReader(io.BytesIO(text.encode()))
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(stream))
        stream.raw.name = "<stdin>"

    def as_alice(line, mechanism="SCRAM-SHA-512", password="grüner Tee"):
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism}
        login |= {"sasl.username": "alice", "sasl.password": password}
        options = [f"--command-property={key}={value}" for key, value in login.items()]
        return call(*line.split(), "-b", address, *options)

    type_in("tea \r\n")  # `echo tea | …` on Windows
    assert "end with a space" in as_admin("users add alice").errors
    type_in("\ufeffgrüner Tee\r\n")
    assert as_admin("users add alice") == (0, "", "")
    alice = {"user": "alice", "mechanisms": ["SCRAM-SHA-256", "SCRAM-SHA-512"]}
    soon(lambda: as_admin("users list --json").output, json.dumps(alice) + "\n")
    assert as_admin("topics create secret").code == 0
    assert as_alice("topics list", "SCRAM-SHA-256") == (0, "", "")
    for line in "acls list", "users list", "topics create mine", "consume secret", "produce secret":
        done = as_alice(line)
        assert (done.code, done.errors.count("\n")) == (1, 1), done
        assert "AUTHORIZATION_FAILED" in done.errors
    refused = as_alice("topics list", password="black tea")
    assert (refused.code, refused.errors.count("\n")) == (1, 1)
    assert "cannot log in as alice" in refused.errors

    rights = "--principal User:alice --producer --consumer --topic a- --group a- --pattern prefixed"
    added = as_admin(f"acls add {rights} --json").output
    rows = map(json.loads, added.splitlines())
    assert [(row["operation"], row["resource_type"]) for row in rows] == [
        ("create", "topic"), ("describe", "topic"), ("read", "group"), ("read", "topic"),
        ("write", "topic"),
    ]  # fmt: skip
    soon(lambda: as_admin("acls list --topic a-1 --group a-1 --json").output, added)
    type_in("tea\n")
    assert as_alice("produce a-1").code == 0
    assert as_alice("consume a-1 --group a-g --until-end")[:2] == (0, "tea\n")
    for line in "offsets", "groups list", "groups describe a-g", "groups reset a-g --to beginning":
        assert as_alice(line).code == 0, line

    assert as_admin("quotas alter --user alice --set producer_byte_rate=9000").code == 0
    soon(lambda: as_admin("quotas describe").output, "user alice: producer_byte_rate=9000\n")
    assert as_admin(f"acls remove {rights} --json").output == added
    assert as_admin(f"acls remove {rights}").code == 1
    assert as_admin("users remove alice").code == 0
    soon(lambda: as_alice("topics list").code, 1)
    assert "there is no user alice" in as_admin("users remove alice").errors
