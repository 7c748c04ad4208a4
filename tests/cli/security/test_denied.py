"""A program that lacks one right says so. It neither waits forever nor loses records."""

import pytest

import minikafka as mk
from minikafka.connect import Sink, Worker
from minikafka.connect.settings import Setup
from minikafka.engine.watch.watcher import Watcher
from minikafka.streams import StreamsBuilder, instance
from tests.cli.security.test_users_and_acls import BROKER


def login(user):
    names = {"sasl_username": user, "sasl_password": f"{user}-secret"}
    return {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "SCRAM-SHA-256", **names}


CONFIGS = {name: value for name, value in BROKER.items() if "inter.broker" not in name}
ADMIN = login("admin") | {"sasl_mechanism": "PLAIN"}


def cluster_that_denies(operation, topic):
    """The user ann may do everything else. The topic `in` has a record."""
    sim = mk.Simulator(seed=1)
    sim.broker(**CONFIGS)
    admin = sim.admin(**ADMIN)
    admin.alter_user_scram_credentials({"ann": "ann-secret"})
    admin.create_acls([mk.Acl("User:ann", "all", kind, "*") for kind in ("topic", "group")])
    admin.create_acls(mk.Acl("User:ann", operation, "topic", topic, "prefixed", "deny"))
    admin.create_topics(["in", "out"])
    sim.producer(**ADMIN).send("in", b"tea", key=b"k").result()
    return sim


def test_the_admin_client_names_a_forbidden_group():
    sim = cluster_that_denies("all", "out")
    sim.admin(**ADMIN).create_acls(mk.Acl("User:ann", "all", "group", "b", permission="deny"))
    with pytest.raises(mk.KafkaError, match="GROUP_AUTHORIZATION_FAILED: group b"):
        sim.admin(**login("ann")).list_consumer_group_offsets("b")


class Nowhere(Sink):
    async def put(self, records):
        pass


def worker():
    sink = {"connector.class": "Nowhere", "topics": "in,later"}
    sink |= dict.fromkeys(("key.converter", "value.converter"), "StringConverter")
    return Worker({"sink": sink}, plugins=[Nowhere], **login("ann"))


def failure(sim, program):
    process = sim.process(program)
    sim.run(15_000)
    assert process.error.code is mk.ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return str(process.error)


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize(
    "right", ["read configs", "read offsets", "read status", "write configs", "write status"]
)
def test_a_worker_stops_without_a_right_on_an_internal_topic(right):
    operation, topic = right.replace(" ", " connect-").split()
    assert topic in failure(cluster_that_denies(operation, topic), worker())


@pytest.mark.parametrize(
    ("operation", "topic", "state"),
    [("read", "in", "FAILED"), ("all", "in", "FAILED"), ("all", "out", "RUNNING")],
)
def test_a_sink_fails_for_a_forbidden_topic_and_waits_for_a_missing_one(operation, topic, state):
    sim, running = cluster_that_denies(operation, topic), worker()
    sim.process(running)
    sim.run(15_000)
    (task,) = running.connectors.status("sink")["tasks"]
    assert task["state"] == state
    assert ("TOPIC_AUTHORIZATION_FAILED" in task.get("trace", "")) == (state == "FAILED")


def test_a_connector_with_its_own_cluster_does_not_get_the_password_of_the_worker():
    running = Worker(plugins=[Nowhere], **{"consumer.sasl.password": "s3cret"})
    sink = {"connector.class": "Nowhere", "topics": "in"}
    elsewhere = sink | {"consumer.override.bootstrap.servers": "127.0.0.1:1"}
    setups = [Setup(each, running.plugins, running.settings) for each in (sink, elsewhere)]
    assert [each.clients["consumer"].get("sasl_password") for each in setups] == ["s3cret", None]


def counting():
    builder = StreamsBuilder()
    counts = builder.stream("in").group_by(lambda key, value: value).count()
    counts.to_stream().to("out", value_serde="json")
    return builder.program("app", commit_interval_ms=500, **login("ann"))


@pytest.mark.usefixtures("expected_failures")
@pytest.mark.parametrize("topic", ["app-", "out"])
def test_streams_stops_if_it_may_not_write(topic):
    assert topic in failure(cluster_that_denies("write", topic), counting())


def test_streams_warns_once_if_it_may_not_purge(caplog):
    sim = cluster_that_denies("delete", "app-")
    process = sim.process(counting())
    sim.run(3 * instance.PURGE_INTERVAL_MS)
    assert process.alive
    (warning,) = caplog.messages
    assert "right delete" in warning


def test_watch_says_once_that_its_password_has_stopped_working(caplog):
    sim = mk.Simulator(seed=1)
    broker, admin = sim.broker(**CONFIGS), sim.admin(**ADMIN)
    admin.alter_user_scram_credentials({"ann": "ann-secret"})
    Watcher(broker.address, world=sim, **login("ann")).view()
    admin.alter_user_scram_credentials({"ann": "another"})
    broker.crash()
    broker.restart()
    sim.run(10_000)
    assert caplog.text.count("cannot log in as ann") == 1
