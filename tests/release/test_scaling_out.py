"""The commands at the end of chapter 22 grow and shrink a cluster of Apache Kafka, as it says.

The commands and their JSON files are read from the chapter. Kafka's jars have no shell scripts, so
each command runs the class that its script would start.
"""

import json
import re
import shlex
from contextlib import ExitStack
from pathlib import Path
from string import Template

import pytest

import minikafka as mk
from bench.servers import ApacheKafka, Unavailable, kafka_libraries, run_tool
from minikafka.engine.properties import properties_text
from tests.lab.course.exercises.test_broker_chapters import script
from tests.notebooks.at_work import log_of
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

TOOLS = "org.apache.kafka.tools"
CLASSES = {
    "kafka-cluster.sh": f"{TOOLS}.ClusterTool",
    "kafka-configs.sh": f"{TOOLS}.ConfigCommand",
    "kafka-leader-election.sh": f"{TOOLS}.LeaderElectionCommand",
    "kafka-reassign-partitions.sh": f"{TOOLS}.reassign.ReassignPartitionsCommand",
    "kafka-storage.sh": "kafka.tools.StorageTool",
    "kafka-topics.sh": f"{TOOLS}.TopicCommand",
}
SMALL = "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"
CONTROLLER = 4
PATIENCE_S = 120
IMPATIENT = "request.timeout.ms=10000\ndefault.api.timeout.ms=10000\n"


def blocks_of(language):
    return re.findall(rf"(?s)```{language}\n(.*?)```", re.sub(r"(?m)^# ?", "", script("22")))


class Node(ApacheKafka):
    """A dedicated controller, or a broker of that `controller`. It is not formatted yet."""

    def __init__(self, directory, node_id, controller=None):
        super().__init__(directory, jvm=SMALL)
        listener = f"{'PLAINTEXT' if controller else 'CONTROLLER'}://{self.address}"
        properties = {
            "process.roles": "broker" if controller else "controller",
            "node.id": str(node_id),
            "controller.quorum.bootstrap.servers": (controller or self).address,
            "controller.listener.names": "CONTROLLER",
            "listeners": listener,
            "advertised.listeners": listener,
            "log.dirs": str(self.data),
            "log.cleaner.dedupe.buffer.size": str(2**21),  # the default takes half of this heap
        }
        directory.mkdir()
        self._properties.write_text(properties_text(properties), encoding="utf-8")

    def format(self, cluster_id, *options):
        arguments = f"--cluster-id={cluster_id}", "--config", str(self._properties), *options
        run_tool(CLASSES["kafka-storage.sh"], "format", *arguments)


class Operator:
    """Starts the chapter's first three brokers, and types its commands."""

    def __init__(self, folder, stack):
        self.folder, self.stack, self.nodes = folder, stack, {}
        self.commands = "".join(blocks_of("sh")).replace("\\\n", "").splitlines()
        self.unused = set(self.commands)
        controller = self.new_node(CONTROLLER, "controller")
        cluster_id = controller.cluster_id
        controller.format(cluster_id, "--standalone")
        controller.launch()
        for broker in 1, 2, 3:
            self.new_node(broker, f"broker-{broker}").format(cluster_id)
            self.nodes[broker].start()
        self.address = self.nodes[3].address
        self.variables = {"KAFKA": self.address}
        self.admin = stack.enter_context(mk.Admin(self.address))
        self.wait_for_brokers(1, 2, 3)

    def new_node(self, node_id, name):
        self.nodes[node_id] = Node(self.folder / name, node_id, self.nodes.get(CONTROLLER))
        self.stack.callback(self.nodes[node_id].kill)
        return self.nodes[node_id]

    def words_of(self, piece):
        (command,) = (each for each in self.commands if piece in each)
        self.unused.discard(command)
        return shlex.split(Template(command).substitute(self.variables))

    def run(self, piece, changes=None):
        """Run the one command that has this piece. `changes` replace or remove arguments."""
        tool, *written = self.words_of(piece)
        arguments = [word for it in written for word in (changes or {}).get(it, [it])]
        printed = run_tool(CLASSES[tool], *arguments)
        print(f"$ {tool} {' '.join(arguments)}\n{printed}")
        return printed

    def add_broker(self, node_id, name):
        node = self.new_node(node_id, name)
        self.variables["CLUSTER_ID"] = re.search(r"ID: (\S+)", self.run(" cluster-id "))[1]
        self.run(" format ", {"server.properties": [f"{name}/server.properties"]})
        assert self.words_of("kafka-server-start.sh")[1:] == ["-daemon", "server.properties"]
        node.start()
        wait_until(lambda: node_id in self.admin.describe_cluster().brokers, within_s=PATIENCE_S)

    def wait_for_brokers(self, *ids, include_fenced=False):
        def listed():
            return set(self.admin.describe_cluster(include_fenced=include_fenced).brokers)

        wait_until(lambda: listed() == set(ids), within_s=PATIENCE_S)

    def move(self, plan, is_one_dead=False):
        Path("plan.json").write_text(plan, encoding="utf-8")
        changes = {}
        if is_one_dead:
            Path("impatient").write_text(IMPATIENT, encoding="utf-8")
            with pytest.raises(RuntimeError, match=r"Timed out .* incrementalAlterConfigs"):
                self.run("--execute", {"--execute": ["--execute", "--command-config=impatient"]})
            changes = {"--throttle": [], "50000000": []}
        assert "Successfully started" in self.run("--execute", changes)
        wait_until(lambda: "Clearing broker-level" in self.run("--verify"), within_s=PATIENCE_S)

    def elect(self):
        self.run("--election-type")
        wait_until(lambda: all(it.leader == it.replicas[0] for it in self.partitions()))

    def fits(self, replicas):
        """Whether a new topic can have this many replicas."""
        try:
            self.admin.create_topics([mk.NewTopic("new", 1, replicas)], validate_only=True)
        except mk.KafkaError as error:
            assert "INVALID_REPLICATION_FACTOR" in str(error)
            return False
        return True

    def remove(self, old, staying):
        Path("topics.json").write_text(blocks_of("json")[1], encoding="utf-8")
        printed = self.run("--generate", {"1,3,5,6": [",".join(map(str, staying))]})
        proposal = printed.partition("Proposed partition reassignment configuration")[2]
        self.move(proposal, is_one_dead=self.nodes[old].process is None)
        self.elect()
        lists = re.findall(r"Replicas: (\S+)", self.run("--describe"))
        assert len(lists) == 54 and not any(str(old) in each.split(",") for each in lists)
        self.nodes[old].stop()
        self.run(" unregister ", {"2": [str(old)]})
        self.wait_for_brokers(*staying, include_fenced=True)

    def partitions(self, *topics):
        found = self.admin.describe_topics(topics or self.admin.list_topics(internal=True))
        return [each for topic in found.values() for each in topic.partitions]

    def under_replicated(self):
        return sum(len(each.in_sync_replicas) < len(each.replicas) for each in self.partitions())

    def sell(self):
        with mk.Producer(self.address) as shop:
            for partition in range(4):
                shop.send("orders", b"tea", partition=partition).result()


@pytest.fixture
def operator(tmp_path, monkeypatch):
    try:
        kafka_libraries()
    except Unavailable as error:
        pytest.skip(str(error))
    monkeypatch.chdir(tmp_path)
    with ExitStack() as stack:
        yield Operator(tmp_path, stack)


def test_the_commands_of_chapter_22_take_its_steps_on_apache_kafka(operator):
    admin, first_lists = operator.admin, [(1, 2), (2, 3), (3, 1), (1, 2)]
    admin.create_topics([mk.NewTopic("orders", replicas=first_lists)])
    operator.sell()
    admin.alter_consumer_group_offsets("billing", {("orders", 0): 1})

    operator.add_broker(5, "broker-5")
    operator.sell()
    assert [each.replicas for each in operator.partitions("orders")] == first_lists
    assert not admin.describe_log_dirs([5])[0].partition_bytes

    operator.move(blocks_of("json")[0])
    moved = [(each.leader, each.replicas) for each in operator.partitions("orders")[2:]]
    assert moved == [(3, (3, 5)), (1, (5, 1))], "the card 22.leader"
    operator.elect()

    lists = enumerate([[1, 2, 3], [2, 3, 5], [3, 5, 1], [5, 1, 2]])
    longer = [{"topic": "orders", "partition": n, "replicas": each} for n, each in lists]
    operator.move(json.dumps({"version": 1, "partitions": longer}))
    operator.run("min.insync.replicas")
    (configs,) = admin.describe_configs([("topic", "orders")]).values()
    assert configs["min.insync.replicas"].value == "2"
    assert not configs["leader.replication.throttled.replicas"].value
    assert {len(each.in_sync_replicas) for each in operator.partitions()} == {3}

    operator.nodes[2].kill()
    operator.wait_for_brokers(1, 3, 5)
    operator.add_broker(6, "broker-6")
    operator.sell()
    assert operator.under_replicated() == 53, "the card 22.alarm"
    operator.remove(2, staying=[1, 3, 5, 6])
    assert operator.under_replicated() == 0

    assert operator.fits(4)
    before = [each.replicas for each in operator.partitions()]
    operator.run("cordoned.log.dirs")
    wait_until(lambda: not operator.fits(4), within_s=PATIENCE_S)
    assert operator.fits(3) and operator.under_replicated() == 0
    assert [each.replicas for each in operator.partitions()] == before
    assert 1 in {each.leader for each in operator.partitions()}
    operator.remove(1, staying=[3, 5, 6])
    assert all(sorted(each.in_sync_replicas) == [3, 5, 6] for each in operator.partitions())

    operator.nodes[5].kill()  # the shorter way: a new machine with the old id
    operator.wait_for_brokers(3, 6)
    operator.add_broker(5, "another-broker-5")
    wait_until(lambda: operator.under_replicated() == 0, within_s=PATIENCE_S)

    assert log_of(operator.address, "orders") == [(n, "tea") for n in range(4) for _ in range(3)]
    assert admin.list_consumer_group_offsets("billing")[("orders", 0)].offset == 1
    assert not operator.unused
