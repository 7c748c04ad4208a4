"""Apache Kafka distrusts a killed broker's log, and so does the simulator. Our real brokers do not.

Each story runs on real processes, and in the simulated copy of them that `rehearse` uses. Node 1 is
the controller, and has no replica. Broker 2 leads at first.
"""

import subprocess
import sys
import time
from contextlib import suppress

import pytest

import minikafka as mk
from bench.cluster_servers import ApacheNode, Cluster, MinikafkaNode
from bench.servers import Unavailable
from minikafka.record.batch import batches
from minikafka.simulator.snapshot import Snapshot

pytestmark = pytest.mark.real_time

SEGMENT = f"orders-0/{0:020}.log"
SETTLE_MS = 3_000


class Real:
    def __init__(self, cluster):
        self.nodes = cluster.nodes
        self.address = cluster.nodes[1].address
        self.options = {}
        self.trusts_killed_logs = isinstance(cluster.nodes[1], MinikafkaNode)

    def wait(self, ms):
        time.sleep(ms / 1_000)

    def do(self, what, node):
        getattr(self.nodes[node], what)()

    def read(self, node):
        return (self.nodes[node].data / SEGMENT).read_bytes()

    def write(self, node, data):
        (self.nodes[node].data / SEGMENT).write_bytes(data)


class Copied:
    trusts_killed_logs = False

    def __init__(self, snapshot):
        sim = mk.Simulator(7)
        self.nodes = {host.node_id: host for host in sim.cluster_like(snapshot).hosts}
        self.address = self.nodes[1].address
        self.options = {"world": sim}
        self.wait = sim.run

    def do(self, what, node):
        names = {"start": "restart", "stop": "close", "go_on": "resume"}
        getattr(self.nodes[node], names.get(what, what))()

    def read(self, node):
        return self.nodes[node].files.read(SEGMENT)

    def write(self, node, data):
        self.nodes[node].files.replace(SEGMENT, data)


def formatted_node(directory, port, text):
    """Without this, the only controller would run as a stand-alone broker."""
    node = MinikafkaNode(directory, port, text)
    options = ["--config", str(node.file), "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qg"]
    subprocess.run([sys.executable, "-m", "minikafka", "storage", "format", *options], check=True)
    return node


@pytest.fixture(params=["apache", "minikafka"])
def worlds(request, tmp_path, replicas):
    configs = {"broker_session_timeout_ms": "6000", "broker_heartbeat_interval_ms": "500"}
    kind = ApacheNode if request.param == "apache" else formatted_node
    try:
        with Cluster(tmp_path, [kind] * max(replicas), 1, **configs) as cluster:
            real = Real(cluster)
            until(real, lambda admin: len(admin.describe_cluster().brokers) == max(replicas))
            topic = mk.NewTopic("orders", replicas=[replicas], configs={"min.insync.replicas": 2})
            with mk.Admin(real.address) as admin:
                admin.create_topics([topic])
            real.wait(SETTLE_MS)
            yield real, Copied(Snapshot.of(real.address, ["orders"]))
    except Unavailable as error:
        pytest.skip(str(error))


def until(world, is_so):
    for _ in range(1_000):
        with suppress(mk.KafkaError), mk.Admin(world.address, **world.options) as admin:
            if is_so(admin):
                return
        world.wait(100)
    pytest.fail("the cluster has not reached the expected state")


def partition(admin):
    return admin.describe_topics(["orders"])["orders"].partitions[0]


def act(world, what, node):
    """Do something to a broker, and wait until the controller has fenced or unfenced it."""
    world.do(what, node)
    returns = what in ("start", "go_on")
    until(world, lambda admin: (node in admin.describe_cluster().brokers) == returns)


def sell(world, count):
    with mk.Producer(world.address, acks="all", **world.options) as shop:
        for _ in range(count):
            shop.send("orders", b"tea").result()


def leader(world):
    world.wait(SETTLE_MS)
    with mk.Admin(world.address, **world.options) as admin:
        return partition(admin).leader


@pytest.mark.parametrize("replicas", [[2, 3, 4]], ids=["three"])
@pytest.mark.parametrize(("end", "elected"), [("kill", -1), ("stop", 4)])
def test_a_killed_replica_is_not_eligible_when_it_returns(worlds, end, elected):
    for world in worlds:
        sell(world, 1)
        act(world, "kill", 3)
        act(world, end, 4)
        act(world, "kill", 2)
        act(world, "start", 4)
        assert leader(world) == (4 if world.trusts_killed_logs else elected)


@pytest.mark.parametrize("replicas", [[2, 3]], ids=["two"])
@pytest.mark.parametrize(
    ("end", "back", "elected", "kept"), [("kill", "start", 2, 3), ("pause", "go_on", 3, 8)]
)
def test_the_last_replica_standing_loses_records_after_a_kill(worlds, end, back, elected, kept):
    """The leader's log is cut after three of eight records, as a power failure may do."""
    for world in worlds:
        sell(world, 8)
        act(world, end, 3)
        act(world, "kill", 2)
        data = world.read(2)
        positions = [position for position, _ in batches(data)]
        world.write(2, data[: positions[3]])
        act(world, "start", 2)
        assert leader(world) == -1
        act(world, back, 3)
        wanted = (3, 8) if world.trusts_killed_logs else (elected, kept)
        assert leader(world) == wanted[0]
        until(world, lambda admin: len(partition(admin).in_sync_replicas) == 2)
        assert [len([*batches(world.read(node))]) for node in (2, 3)] == [wanted[1]] * 2
