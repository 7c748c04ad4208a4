"""Settings, certificates and requests that were written for Apache Kafka or its other clients."""

import shutil
import ssl
import subprocess
from datetime import UTC, datetime
from itertools import product
from pathlib import Path

import pytest
from click.testing import CliRunner
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import NameOID

import minikafka as mk
from minikafka.cli.broker import broker
from minikafka.connect.connectors.mirror import MirrorConfig
from minikafka.engine.broker.settings.file import open_listeners
from minikafka.engine.broker.storage.format import format_directory
from minikafka.engine.broker.storage.identity import Identity
from minikafka.engine.metadata.image import MetadataImage
from minikafka.engine.raft.voters import VoterSet
from minikafka.engine.security.authorizer import AclIndex, matching
from minikafka.engine.security.certificates import subject_text
from minikafka.record.batch import batches
from minikafka.record.records import decode
from minikafka.simulator.disk import MemoryFiles
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages import REQUESTS
from minikafka.wire.messages.delete_acls import DeleteAclsFilter
from minikafka.wire.messages.metadata_records import AccessControlEntryRecord, decode_record
from tests.engine.broker.talk import Conversation
from tests.engine.cluster.test_access import SECURED

SUBJECTS = [
    [[("2.5.4.10", "School")], [("2.5.4.4", "Lee")], [("2.5.4.42", "안")], [("2.5.4.3", "ann")]],
    [[("2.5.4.12", "Dr", _ASN1Type.PrintableString)], [("1.2.840.113549.1.9.1", "a@b.c")]],
    [[("2.5.4.3", "  a, b+c=#d  "), ("2.5.4.11", "x")], [("1.3.6.1.4.1.99999.1", "y" * 200)]],
    [[("2.5.4.5", "7", _ASN1Type.UTF8String)], [("2.5.4.17", "04524")], [("2.5.4.3", "김")]],
]
JAVA = """class Names { public static void main(String[] files) throws Exception {
  var factory = java.security.cert.CertificateFactory.getInstance("X.509");
  for (String file : files) {
    var read = factory.generateCertificate(new java.io.FileInputStream(file));
    var name = ((java.security.cert.X509Certificate) read).getSubjectX500Principal().getName();
    System.out.write((name + "\\n").getBytes("UTF-8"));
  }
  System.out.flush();
} }"""


def certificate(subject):
    parts = (
        [x509.NameAttribute(x509.ObjectIdentifier(oid), *rest) for oid, *rest in part]
        for part in subject
    )
    key, day = ed25519.Ed25519PrivateKey.generate(), datetime(2026, 1, 1, tzinfo=UTC)
    issuer = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "issuer")])
    name = x509.Name(list(map(x509.RelativeDistinguishedName, parts)))
    return x509.CertificateBuilder(issuer, name, key.public_key(), 1, day, day).sign(key, None)


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("java") is None, reason="needs Java")
def test_a_certificate_has_the_principal_that_java_gives_it(tmp_path):
    ours = []
    for number, each in enumerate(map(certificate, SUBJECTS)):
        path = tmp_path / f"{number}.pem"
        path.write_bytes(each.public_bytes(serialization.Encoding.PEM))
        subject = ssl._ssl._test_decode_cert(str(path))["subject"]
        ours.append(subject_text(subject, each.public_bytes(serialization.Encoding.DER)))
    (tmp_path / "Names.java").write_text(JAVA, encoding="utf-8")
    command = ["java", tmp_path / "Names.java", *sorted(tmp_path.glob("*.pem"))]
    assert ours == subprocess.check_output(command, encoding="utf-8").splitlines()


@pytest.mark.parametrize("name", ["sasl.mechanisms", "sasl_mechanisms"])
def test_librdkafkas_spelling_of_the_mechanism_logs_in(name):
    sim = mk.Simulator(1)
    sim.cluster(1, **SECURED)
    login = {"security_protocol": "SASL_PLAINTEXT", name: "PLAIN"}
    login |= {"sasl_username": "teacher", "sasl_password": "pw"}
    sim.admin(**login).create_topics([mk.NewTopic("t")])
    assert sim.producer(**login).send("t", b"x").result().offset == 0
    assert sim.consumer(**login).end_offsets([("t", 0)]) == {("t", 0): 1}


@pytest.mark.parametrize("side", ["source", "target"])
def test_a_mirror_takes_librdkafkas_spelling_of_the_mechanism(side):
    given = {"source.cluster.bootstrap.servers": "a:1", f"{side}.cluster.sasl.mechanisms": "PLAIN"}
    assert MirrorConfig.of(given).client_configs(side)["sasl_mechanism"] == "PLAIN"


@pytest.mark.parametrize(
    ("settings", "is_open"),
    [
        ({"listeners": "PLAINTEXT://:9092"}, True),
        ({"listeners": "PLAINTEXT://127.0.0.1:9092,CONTROLLER://[::]:9093"}, True),
        ({"listeners": "SSL://kafka-1:9092"}, True),
        ({"listeners": "SSL://kafka-1:9092", "ssl.client.auth": "required"}, False),
        ({"listeners": "SASL_PLAINTEXT://0.0.0.0:9092"}, False),
        ({"listeners": "PLAINTEXT://localhost:9092,B://[::1]:0"}, False),
    ],
)
def test_which_listeners_are_open_to_everybody(settings, is_open):
    assert len([*open_listeners(settings)]) == is_open


def test_the_command_warns_about_an_open_listener(tmp_path, monkeypatch):
    monkeypatch.setattr("minikafka.engine.launch.serve.run_broker", lambda *arguments: None)
    monkeypatch.setattr("minikafka.engine.runtime.journal.show_on_stderr", lambda form: None)
    said = CliRunner().invoke(broker, ["--listen", "0.0.0.0:0", "--data", str(tmp_path)]).output
    assert "anybody who can reach PLAINTEXT://0.0.0.0:0 may read and delete everything" in said


def test_a_foreign_certificate_is_a_listed_difference():
    text = (Path(__file__).parents[3] / "docs/FIDELITY.md").read_text(encoding="utf-8")
    assert "`ssl.client.auth=requested`" in text


@pytest.mark.parametrize("key", [38, 39, 40, 41])
def test_the_token_apis_are_listed_and_refused(key, tmp_path):
    talk = Conversation(tmp_path)
    assert key in [each.api_key for each in talk.ask(REQUESTS[18](), 0).api_keys]
    response = talk.ask(REQUESTS[key](), 2)
    assert response.error_code == ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED


def test_formatting_writes_the_feature_levels():
    files, uuid = MemoryFiles(), "AAAAAAAAQACAAAAAAAAAAg"
    format_directory(files, Identity(uuid, 1, uuid), VoterSet(), 0)
    data = files.read("bootstrap.checkpoint")
    records = [
        decode_record(each.value)
        for at, header in batches(data)
        for each in decode(data, at, header)
        if not header.is_control
    ]
    assert {"metadata.version", "transaction.version"} <= {each.name for each in records}


def image_with(acls):
    image = MetadataImage()
    for number, (name, pattern, user, host) in enumerate(acls):
        record = AccessControlEntryRecord(number.to_bytes(16), 2, name, pattern, user, host, 3, 3)
        image.apply(record, number)
    return image


def test_the_index_of_acls_selects_what_a_scan_selects():
    names, users, hosts = ("a", "ab", "abc", "*"), ("User:a", "User:b"), ("*", "::1")
    image = image_with(product(names, (3, 4), users, hosts))
    index = AclIndex(image)
    for terms in product((None, "abd", *names), (1, 2, 3, 4), (None, *users), (None, *hosts)):
        wanted = DeleteAclsFilter(1, *terms, 1, 1)
        found = sorted(acl.id for acl in matching(image, wanted, index))
        assert found == [acl.id for acl in matching(image, wanted)]


@pytest.mark.parametrize("pattern", [2, 3])
def test_deleting_an_acl_does_not_look_at_the_others(pattern):
    index = AclIndex(image_with((f"t{n:04}", 3, f"User:u{n}", "*") for n in range(2_000)))
    for name, user in ("t0007", "User:u7"), ("t0007", None), (None, "User:u7"):
        assert len(index.candidates(DeleteAclsFilter(2, name, pattern, user, None, 1, 1))) == 1
