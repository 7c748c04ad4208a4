"""Starting a cluster while other programs take its ports."""

import socket
from contextlib import ExitStack, closing

import pytest

import minikafka as mk
from bench.cluster_servers import ApacheNode, Cluster, MinikafkaNode
from bench.servers import Unavailable
from minikafka.cli.connection_check import ask
from minikafka.engine.launch import processes
from minikafka.engine.launch.ports import free_ports
from minikafka.engine.launch.processes import PortTaken
from minikafka.lab import RealCluster

pytestmark = pytest.mark.slow

BROKERS, CONTROLLERS = 0, 1
"""The order in which a cluster chooses its ports."""


def listener(port):
    return socket.create_server(("127.0.0.1", port))


def other_broker(port):
    return mk.local_broker(listeners=f"PLAINTEXT://127.0.0.1:{port}")


@pytest.fixture
def take_ports(monkeypatch):
    """`take_ports(numbers)` occupies a port after those calls of `free_ports`."""

    def take(numbers, occupy=listener):
        def choose(count):
            ports = free_ports(count)
            if len(calls) in numbers:
                stack.enter_context(occupy(ports[-1]))
            calls.append(ports)
            return ports

        calls = []
        monkeypatch.setattr(processes, "free_ports", choose)
        return calls

    with ExitStack() as stack:
        yield take


@pytest.mark.parametrize("whose", [BROKERS, CONTROLLERS])
def test_a_cluster_moves_to_other_ports_if_one_is_taken(take_ports, whose):
    calls = take_ports([whose])
    with closing(RealCluster()) as cluster, mk.Admin(cluster.address) as admin:
        assert len(calls) > 2
        assert admin.describe_cluster().brokers.keys() == {1, 2, 3}


def test_another_broker_at_the_port_is_not_mistaken_for_the_node(take_ports, tmp_path):
    calls = take_ports([BROKERS], other_broker)
    with Cluster(tmp_path, [MinikafkaNode]) as cluster:
        assert cluster.nodes[1].port not in calls[BROKERS]


@pytest.mark.release
def test_apache_kafka_moves_to_other_ports_too(take_ports, tmp_path):
    calls = take_ports([CONTROLLERS])
    try:
        with Cluster(tmp_path, [ApacheNode]):
            assert len(calls) > 2
    except Unavailable as error:
        pytest.skip(str(error))


def test_the_attempts_are_limited(take_ports, tmp_path):
    calls = take_ports(range(100))
    with pytest.raises(PortTaken, match="cannot listen"):
        Cluster(tmp_path, [MinikafkaNode]).start()
    assert len(calls) == 2 * (1 + processes.PORT_RETRIES)


def test_another_failure_is_not_retried_and_leaves_no_process(take_ports, tmp_path):
    calls = take_ports([])
    cluster = Cluster(tmp_path)
    cluster.nodes[3].file.write_text("num.partitions=many", encoding="utf-8")
    with pytest.raises(RuntimeError, match=r"num\.partitions"):
        cluster.start()
    assert len(calls) == 2
    assert not any(node.process for node in cluster.nodes.values())


def test_a_restart_keeps_its_port_and_its_data(tmp_path):
    with Cluster(tmp_path, [MinikafkaNode]) as cluster:
        with mk.Producer(cluster.address) as producer:
            producer.send("orders", b"tea").result()
        cluster.kill()
        with listener(cluster.nodes[1].port), pytest.raises(PortTaken):
            cluster.start()
        cluster.start()
        with mk.Producer(cluster.address) as producer:
            assert producer.send("orders", b"tea").result().offset == 1


def assert_all_serve(cluster):
    for address in cluster.address.split(","):
        assert ask(address, timeout_s=3)  # a node that has not joined does not respond
        with mk.Admin(address) as admin:
            assert admin.describe_cluster().brokers.keys() == {1, 2, 3}


@pytest.mark.release
def test_a_node_of_the_chapters_cluster_restarts_without_a_majority():
    with closing(RealCluster()) as cluster:
        cluster.stop(3)
        cluster.kill(1, 2)
        cluster.start(1)
        cluster.start()
        assert_all_serve(cluster)


@pytest.mark.release
def test_the_start_of_a_killed_node_waits_until_its_old_session_has_expired():
    with closing(RealCluster()) as cluster:
        cluster.kill(2)
        cluster.start(2)
        assert_all_serve(cluster)
