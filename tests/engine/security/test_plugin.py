"""`run_broker` with users and TLS, used as other projects' tests use it."""

import os
import subprocess
import sys

import pytest

import minikafka as mk
from minikafka.engine.security.config import MECHANISMS
from minikafka.testing import run_broker, run_cluster

pytestmark = pytest.mark.slow

pytest.importorskip("trustme")


def send(kafka, topic, user, **more):
    with mk.Producer(**kafka.client_configs(user, **more)) as producer:
        return producer.send(topic, b"tea").result().offset


def test_users_and_tls_survive_faults_and_a_kill():
    with run_broker(users={"alice": "wonderland"}, tls=True) as kafka:
        topic = kafka.topic()
        assert [send(kafka, topic, "alice", mechanism=each) for each in MECHANISMS] == [0, 1, 2]
        fault = kafka.lose_response("SaslAuthenticate")
        assert (send(kafka, topic, "alice"), fault.count) == (3, 1)
        kafka.kill()
        kafka.restart()
        assert send(kafka, topic, "alice") == 4
        with mk.Admin(kafka.bootstrap_servers) as admin, pytest.raises(mk.AuthenticationError):
            admin.list_topics()
        if sys.platform == "linux":
            assert "wonderland" not in subprocess.getoutput(
                f"cat /proc/{kafka._process.pid}/cmdline"
            )
        with pytest.raises(ValueError, match="user must be one of alice"):
            kafka.client_configs("bob")
    assert not os.path.exists(kafka.ca_file)


def test_a_cluster_with_client_certificates_moves_a_leader():
    with run_cluster(tls=True, ssl_client_auth="required") as kafka:
        topic = kafka.topic()
        assert send(kafka, topic, "anybody") == 0
        kafka.move_leader(topic)
        assert send(kafka, topic, "anybody") == 1
        with pytest.raises(mk.AuthenticationError, match="certificate"):
            send(kafka, topic, None)


@pytest.mark.parametrize("users", [{"alice": ""}, {"alice": 7}, {"minikafka": "x"}])
def test_bad_users_are_refused(users):
    with pytest.raises(ValueError, match="users must"), run_broker(users=users):
        pass
