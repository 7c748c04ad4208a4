"""Settings, class names and passwords."""

import sys

import pytest

from minikafka.connect import Worker, plugins
from minikafka.connect.connectors.files import FileSource
from minikafka.connect.passwords import Passwords
from minikafka.connect.settings import Setup
from minikafka.engine.config import ConfigError

SOURCE = {"connector.class": "FileStreamSource", "file": "a", "topic": "t"}
SINK = {"connector.class": "FileStreamSink", "file": "a", "topics": "t"}
JDBC = {"connector.class": "JdbcSink", "connection.url": "jdbc:sqlite:a.db", "topics": "t"}
CAPTURE = {"connector.class": "PostgresConnector", "database.dbname": "a", "topic.prefix": "a"}
MIRROR = {"connector.class": "MirrorSource", "source.cluster.bootstrap.servers": "127.0.0.1:1"}
IDENTITY = "org.apache.kafka.connect.mirror.IdentityReplicationPolicy"


@pytest.mark.parametrize(
    "name",
    [
        "org.apache.kafka.connect.file.FileStreamSourceConnector",
        "FileStreamSourceConnector",
        "FileStreamSource",
    ],
)
def test_the_usual_class_names(name):
    assert plugins.Plugins().find(name) is FileSource


@pytest.mark.parametrize(
    ("config", "message"),
    [
        (SOURCE | {"task.max": 1}, "did you mean tasks.max"),
        (SOURCE | {"batchsize": 1}, "did you mean batch.size"),
        (SOURCE | {"value.converter.schema.enable": "false"}, "did you mean schemas.enable"),
        (SOURCE | {"producer.override.linger": 1}, "did you mean linger.ms"),
        (SOURCE | {"connector.class": "FileStreamSorce"}, "did you mean FileStreamSource"),
        (SOURCE | {"connector.class": None}, "connector.class"),
        (SOURCE | {"topic": None}, "topic must be set"),
        (SOURCE | {"tasks.max": 0}, "must be from 1"),
        (SOURCE | {"name": "other"}, "has the name other"),
        (SOURCE | {"file": "x" * 100_000}, "at most"),
        (SOURCE | {"file": "${file:/secrets:name}"}, "file refers to a config provider"),
        (JDBC | {"table.types": "VIEW"}, "table.types"),
        (MIRROR | {"replication.policy.separator": ""}, "IdentityReplicationPolicy"),
        (SINK | {"topics": None}, "either topics or topics.regex"),
        (SINK | {"topics": None, "topics.regex": "("}, "topics.regex"),
        (SINK | {"errors.deadletterqueue.topic.name": "t"}, "its own dead letter queue"),
    ],
)
def test_a_wrong_connector_setting_is_named(config, message):
    with pytest.raises(ConfigError, match=message):
        Worker({"c": config})


def parsed(config):
    worker = Worker({"c": config})
    return Setup(config, worker.plugins, worker.settings)


def test_settings_as_people_have_them_are_accepted():
    sink = parsed(JDBC | {"insert.mode": "UPSERT", "pk.mode": "Record_Key", "table.types": "TABLE"})
    assert (sink.config.insert_mode, sink.config.pk_mode) == ("upsert", "record_key")
    url = "jdbc:postgresql://127.0.0.1/a?reWriteBatchedInserts=true"
    assert parsed(JDBC | {"connection.url": url}).config.connection_url == url
    debezium = {"publication.autocreate.mode": "all_tables", "slot.drop.on.stop": "false"}
    capture = parsed(CAPTURE | debezium)
    assert (capture.ignored, capture.config.publication_autocreate_mode) == (
        [*debezium],
        "filtered",
    )
    assert parsed(MIRROR | {"source.cluster.security.protocol": "PLAINTEXT"}).ignored == []
    policy = {"replication.policy.class": IDENTITY, "replication.policy.separator": ""}
    assert parsed(MIRROR | policy).config.replication_policy_class == IDENTITY


def test_kafkas_sample_worker_settings_are_accepted():
    given = {
        "key.converter": "org.apache.kafka.connect.json.JsonConverter",
        "key.converter.schemas.enable": "true",
        "offset.storage.replication.factor": 1,
        "offset.storage.file.filename": "/tmp/connect.offsets",
        "plugin.path": "/usr/share/java",
    }
    assert Worker(**given).settings.ignored == ["offset.storage.file.filename", "plugin.path"]
    with pytest.raises(ConfigError, match=r"did you mean group\.id"):
        Worker(grup_id="x")


def test_another_group_has_its_own_topics():
    assert Worker().settings.config.config_storage_topic == "connect-configs"
    assert Worker(group_id="east").settings.config.config_storage_topic == "east-configs"


def test_the_home_directory_is_not_allowed_by_default(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert Worker().settings.config.allowed_paths == (str(tmp_path.resolve()),)
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    assert Worker().settings.config.allowed_paths == ()


def test_a_class_name_imports_nothing(tmp_path, monkeypatch):
    (tmp_path / "own_sink.py").write_text(
        "from minikafka.connect import Sink\nclass Own(Sink): ...", encoding="utf-8"
    )
    monkeypatch.syspath_prepend(tmp_path)
    for name in ("own_sink:Own", "own_sink.Own"):
        with pytest.raises(ConfigError, match="this worker has"):
            plugins.Plugins().find(name)
    assert "own_sink" not in sys.modules
    assert plugins.Plugins(["own_sink:Own"]).find("Own").__module__ == "own_sink"


def test_installed_and_missing_plugins(tmp_path, monkeypatch):
    info = tmp_path / "mine-1.dist-info"
    info.mkdir()
    files = {
        info / "METADATA": "Name: mine\nVersion: 1\n",
        info / "entry_points.txt": "[minikafka.connectors]\nmine = my_sink:Mine\nbad = no_such:Bad",
        tmp_path / "my_sink.py": "from minikafka.connect import Sink\nclass Mine(Sink): ...",
    }
    for path, text in files.items():
        path.write_text(text, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(plugins, "_installed", plugins._installed.__wrapped__)
    assert plugins.Plugins().find("Mine").__module__ == "my_sink"
    with pytest.raises(ConfigError, match=r"Absent.* bad is broken"):
        plugins.Plugins().find("Absent")


@pytest.mark.parametrize(
    ("name", "value", "masked"),
    [
        ("connection.password", "s3/c@t", "[hidden]"),
        ("source.cluster.sasl.jaas.config", "s3/c@t", "[hidden]"),
        ("url", "postgresql://ann:s3/c@t@db:5432/x", "postgresql://ann:[hidden]@db:5432/x"),
        ("url", "postgresql://ann:s3%2Fc%40t@db/x", "postgresql://ann:[hidden]@db/x"),
        (
            "url",
            "jdbc:postgresql://db:5432/x?user=a@b&password=s3/c@t&ssl=true",
            "jdbc:postgresql://db:5432/x?user=a@b&password=[hidden]&ssl=true",
        ),
    ],
)
def test_passwords_are_hidden_and_survive_a_round_trip(name, value, masked):
    passwords = Passwords({name: value}, FileSource.Config.TABLE)
    assert passwords.masked() == {name: masked}
    assert passwords.hide("no s3/c@t, no s3%2Fc%40t") == "no [hidden], no [hidden]"
    assert passwords.restore({name: masked, "more": "1"}) == {name: value, "more": "1"}
    with pytest.raises(ConfigError, match="write the password"):
        passwords.restore({name: masked + "2"})


@pytest.mark.parametrize(
    ("name", "protecting", "harmless"),
    [
        ("rest.extension.classes", "BasicAuthSecurityRestExtension", ""),
        ("listeners", "http://:8083,HTTPS://:8443", "http://:8083"),
        ("connector.client.config.override.policy", "None", "All"),
    ],
)
def test_a_worker_does_not_feign_protection(name, protecting, harmless):
    with pytest.raises(ConfigError, match=f"{name} = .* is not supported"):
        Worker(**{name: protecting})
    assert Worker(**{name: harmless}).settings.ignored == [name]
