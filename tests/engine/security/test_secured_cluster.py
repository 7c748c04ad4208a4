"""Three processes that use TLS, SASL and ACLs with each other, and that get killed."""

import subprocess
import sys
import time
from contextlib import ExitStack

import pytest

import minikafka as mk
from bench.cluster_servers import ApacheNode, MinikafkaNode
from bench.servers import OUR_LEVELS, free_ports, run_tool
from minikafka.engine.broker.settings.config import AUTHORIZER
from minikafka.engine.properties import properties_text
from minikafka.engine.security.config import jaas_text
from tests.waiting import wait_until

pytestmark = pytest.mark.slow

CLUSTER_ID = "4L6g3nShT-eMCtK--X86sw"
FIRST_USERS = [
    f"--add-scram=SCRAM-SHA-512=[name={name},password={name}-pw]" for name in ("node", "root")
]


class Cluster:
    """Clients and brokers use SASL_SSL with SCRAM, and controllers use client certificates."""

    def __init__(self, stack, folder, pem, kinds, controller_protocol="SSL"):
        ports = free_ports(6)
        self.address = ",".join(f"127.0.0.1:{port}" for port in ports[:3])
        self.root = {
            "security_protocol": "SASL_SSL",
            "sasl_mechanism": "SCRAM-SHA-512",
            "sasl_username": "root",
            "sasl_password": "root-pw",
            "ssl_truststore_location": pem.ca,
        }
        node = {"username": "node", "password": "node-pw"}
        self.nodes = {}
        for id, kind in enumerate(kinds, 1):
            configs = {
                "process.roles": "broker,controller",
                "node.id": id,
                "log.dirs": folder / str(id) / "data",
                "listeners": f"SASL_SSL://127.0.0.1:{ports[id - 1]},C://127.0.0.1:{ports[id + 2]}",
                "controller.listener.names": "C",
                "controller.quorum.voters": ",".join(
                    f"{n}@127.0.0.1:{ports[n + 2]}" for n in (1, 2, 3)
                ),
                "listener.security.protocol.map": f"SASL_SSL:SASL_SSL,C:{controller_protocol}",
                "security.inter.broker.protocol": "SASL_SSL",
                "sasl.enabled.mechanisms": "SCRAM-SHA-512",
                "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
                "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": jaas_text("SCRAM", node),
                "sasl.mechanism.controller.protocol": "PLAIN",
                "listener.name.c.sasl.enabled.mechanisms": "PLAIN",
                "listener.name.c.plain.sasl.jaas.config": jaas_text(
                    "PLAIN", node | {"user_node": "node-pw"}
                ),
                "ssl.keystore.type": "PEM",
                "ssl.keystore.location": pem.broker,
                "ssl.truststore.type": "PEM",
                "ssl.truststore.location": pem.ca,
                "ssl.client.auth": "required",
                "ssl.principal.mapping.rules": "RULE:^CN=broker,.*$/node/,DEFAULT",
                "authorizer.class.name": AUTHORIZER,
                "super.users": "User:node;User:root",
                "min.insync.replicas": 2,
                "offsets.topic.num.partitions": 1,
                "transaction.state.log.num.partitions": 1,
                "broker.session.timeout.ms": 4000,
                "broker.heartbeat.interval.ms": 500,
            }
            server = self.nodes[id] = kind(
                folder / str(id), ports[id - 1], properties_text(configs)
            )
            server.is_ready = lambda: True  # its check knows no TLS, and clients wait anyway
            stack.callback(server.kill)
            file = server.directory / "server.properties"
            file.parent.mkdir(exist_ok=True)
            file.write_text(properties_text(configs))
            formatting = ("format", "-c", str(file), f"--cluster-id={CLUSTER_ID}", *FIRST_USERS)
            if kind is ApacheNode:
                run_tool("kafka.tools.StorageTool", *formatting, OUR_LEVELS)
            else:
                subprocess.run(
                    [sys.executable, "-m", "minikafka", "storage", *formatting], check=True
                )
        for server in self.nodes.values():
            server.start()


def survives_kills(cluster):
    with mk.Admin(cluster.address, **cluster.root) as admin:
        wait_until(lambda: len(admin.describe_cluster().brokers) >= 3, within_s=300)
        admin.create_topics([mk.NewTopic("orders", 3, 3)])
        sent = []
        with mk.Producer(cluster.address, transactional_id="till", **cluster.root) as producer:
            producer.init_transactions()
            for node in cluster.nodes.values():
                for step in (node.kill, node.start):
                    step()
                    producer.begin_transaction()
                    for partition in range(3):
                        sent.append(b"%d" % len(sent))
                        producer.send("orders", sent[-1], partition=partition)
                    producer.commit_transaction()
                while any(
                    len(it.in_sync_replicas) < 3
                    for topic in admin.describe_topics(["orders", "__transaction_state"]).values()
                    for it in topic.partitions
                ):
                    time.sleep(0.1)
    reading = {"isolation_level": "read_committed", "auto_offset_reset": "earliest"}
    with mk.Consumer(cluster.address, group_id="kitchen", **reading, **cluster.root) as consumer:
        consumer.subscribe("orders")
        found = []
        while len(found) < len(sent):
            found += [record.value for record in consumer.poll(1000)]
    assert sorted(found) == sorted(sent)
    for node in cluster.nodes.values():
        assert "-pw" not in node.output()


@pytest.mark.release
def test_a_secured_cluster_survives_the_kill_of_each_node(pem, tmp_path):
    with ExitStack() as stack:
        cluster = Cluster(stack, tmp_path, pem, [MinikafkaNode] * 3)
        survives_kills(cluster)
        for node in cluster.nodes.values():
            assert "ERROR" not in node.output() and "login_refused" not in node.output()
        with (
            mk.Admin(cluster.address, **cluster.root | {"sasl_password": "wrong"}) as admin,
            pytest.raises(mk.AuthenticationError),
        ):
            admin.list_topics()


def test_the_simulator_has_logins_too():
    def run():
        sim = mk.Simulator(seed=3)
        login = {"username": "node", "password": "secret"}
        machines = sim.cluster(
            listeners="SASL_PLAINTEXT://:9092",
            sasl_enabled_mechanisms="PLAIN",
            sasl_mechanism_inter_broker_protocol="PLAIN",
            **{
                "listener.name.sasl_plaintext.plain.sasl.jaas.config": jaas_text(
                    "PLAIN", login | {"user_node": "secret", "user_alice": "a-secret"}
                )
            },
        )
        alice = {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN"}
        alice |= {"sasl_username": "alice", "sasl_password": "a-secret"}
        sim.admin(**alice).create_topics([mk.NewTopic("t", 3, 3)])
        machines[0].crash()
        producer = sim.producer(**alice)
        assert [producer.send("t", b"x", partition=n).result().offset for n in range(3)] == [0] * 3
        with pytest.raises(mk.AuthenticationError, match="requires SASL_PLAINTEXT with PLAIN"):
            sim.producer().send("t", b"x")
        assert not sim.trace.of("login_refused")
        return list(sim.trace.lines())

    lines = run()
    assert lines == run()
    assert not [line for line in lines if "secret" in line]
