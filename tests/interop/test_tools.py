"""Apache Kafka's unmodified command-line tools, run as a user would run them."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random

import pytest

from bench.cluster_servers import Cluster
from bench.servers import Server
from minikafka.engine.admin import Admin
from tests.cli.test_broker import Started
from tests.waiting import wait_until

from .conftest import ours_first
from .listening import Listening, unaddressed

pytestmark = ours_first

TOOLS = "org.apache.kafka.tools"


def test_topics_are_created_described_and_deleted(
    server: Server, kafka_tool: Callable[..., str]
) -> None:
    def topics(*arguments: str) -> str:
        at = ("--bootstrap-server", server.address)
        return kafka_tool(f"{TOOLS}.TopicCommand", *at, *arguments)

    settings = ("--partitions", "3", "--replication-factor", "1", "--config", "retention.ms=100000")
    assert "Created topic tools." in topics("--create", "--topic", "tools", *settings)
    wait_until(lambda: "tools" in topics("--list").split())
    described = topics("--describe", "--topic", "tools")
    assert "PartitionCount: 3" in described and "retention.ms=100000" in described
    assert described.count("Leader: 1\tReplicas: 1\tIsr: 1") == 3
    configs = kafka_tool(
        f"{TOOLS}.ConfigCommand",
        *("--bootstrap-server", server.address),
        *("--describe", "--entity-type", "topics", "--entity-name", "tools"),
    )
    assert "DYNAMIC_TOPIC_CONFIG:retention.ms=100000" in configs
    topics("--delete", "--topic", "tools")
    wait_until(lambda: "tools" not in topics("--list").split())


def test_administration(server: Server, kafka_tool: Callable[..., str], tmp_path: Path) -> None:
    at = ("--bootstrap-server", server.address)

    def tool(name: str, *arguments: str) -> str:
        return kafka_tool(name, *at, *arguments)

    def describes(name: str, words: str, *arguments: str, is_there: bool = True) -> None:
        """Apache Kafka's broker learns of a change a little after its controller has answered."""
        wait_until(lambda: (words in tool(name, "--describe", *arguments)) == is_there)

    topics, configs = f"{TOOLS}.TopicCommand", f"{TOOLS}.ConfigCommand"
    tool(topics, "--create", "--topic", "admin", "--partitions", "1", "--replication-factor", "1")
    wait_until(lambda: "admin" in tool(topics, "--list").split())
    tool(topics, "--alter", "--topic", "admin", "--partitions", "3")
    describes(topics, "PartitionCount: 3", "--topic", "admin")

    of_topic = ("--entity-type", "topics", "--entity-name", "admin")
    wanted = "retention.ms=5000,cleanup.policy=[compact]"
    tool(configs, "--alter", *of_topic, "--add-config", wanted)
    describes(configs, "retention.ms=5000", *of_topic)
    describes(configs, "cleanup.policy=compact", *of_topic)
    tool(configs, "--alter", *of_topic, "--delete-config", "retention.ms,cleanup.policy")
    describes(configs, "retention.ms", *of_topic, is_there=False)

    of_brokers = ("--entity-type", "brokers", "--entity-default")
    tool(configs, "--alter", *of_brokers, "--add-config", "log.retention.ms=88000")
    describes(configs, "log.retention.ms=88000", *of_brokers)
    of_broker = ("--entity-type", "brokers", "--entity-name", "1")
    inherited = "log.retention.ms=88000 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER"
    describes(configs, inherited, "--all", *of_broker)
    tool(configs, "--alter", *of_brokers, "--delete-config", "log.retention.ms")

    of_clients = ("--entity-type", "clients", "--entity-name", "reports")
    tool(configs, "--alter", *of_clients, "--add-config", "producer_byte_rate=4711")
    describes(configs, "producer_byte_rate=4711.0", *of_clients)
    everybody = ("--entity-type", "users", "--entity-default")
    tool(configs, "--alter", *everybody, "--add-config", "consumer_byte_rate=1e9")
    describes(configs, "consumer_byte_rate", *everybody)
    tool(configs, "--alter", *of_clients, "--delete-config", "producer_byte_rate")
    describes(configs, "4711", *of_clients, is_there=False)

    of_loggers = ("--entity-type", "broker-loggers", "--entity-name", "1")
    assert "root=" in tool(configs, "--describe", *of_loggers)
    tool(configs, "--alter", *of_loggers, "--add-config", "root=ERROR")
    assert "root=ERROR" in tool(configs, "--describe", *of_loggers)

    lines = "".join(f"{n}\n" for n in range(10))
    console = f"{TOOLS}.ConsoleProducer"
    kafka_tool(console, *at, "--topic", "admin", "--sync", "--timeout", "0", stdin=lines)
    offsets = f"{TOOLS}.GetOffsetShell"
    ends = [line.split(":") for line in tool(offsets, "--topic", "admin").splitlines()]
    partition = next(index for _, index, end in ends if int(end) > 0)
    order_of = {"topic": "admin", "partition": int(partition), "offset": 1}
    order = tmp_path / "offsets.json"
    order.write_text(json.dumps({"version": 1, "partitions": [order_of]}))
    told = tool(f"{TOOLS}.DeleteRecordsCommand", "--offset-json-file", str(order))
    assert f"partition: admin-{partition}\tlow_watermark: 1" in told
    begins = tool(offsets, "--topic", "admin", "--time", "earliest").splitlines()
    assert f"admin:{partition}:1" in begins

    told = tool(f"{TOOLS}.LogDirsCommand", "--describe", "--topic-list", "admin")
    (found,) = json.loads(told.splitlines()[-1])["brokers"]
    (directory,) = found["logDirs"]
    assert directory["error"] is None
    names = sorted(each["partition"] for each in directory["partitions"])
    assert names == ["admin-0", "admin-1", "admin-2"]


def test_records_go_through_the_console_and_the_load_generator(
    server: Server, kafka_tool: Callable[..., str]
) -> None:
    at = ("--bootstrap-server", server.address)
    create = ("--create", "--topic", "console", "--partitions", "2", "--replication-factor", "1")
    kafka_tool(f"{TOOLS}.TopicCommand", *at, *create)
    lines = "".join(f"key-{n}:line {n}\n" for n in range(100))
    options = ("--reader-property", "parse.key=true", "--reader-property", "key.separator=:")
    kafka_tool(f"{TOOLS}.ConsoleProducer", *at, "--topic", "console", *options, stdin=lines)
    kafka_tool(
        f"{TOOLS}.ProducerPerformance",
        *at,
        *("--topic", "console", "--num-records", "5000", "--record-size", "100"),
        *("--throughput", "-1"),
    )
    offsets = kafka_tool(f"{TOOLS}.GetOffsetShell", *at, "--topic", "console")
    ends = [int(line.rpartition(":")[2]) for line in offsets.splitlines() if ":" in line]
    assert len(ends) == 2 and sum(ends) == 5_100
    read = ""
    for partition, end in enumerate(ends):
        read += kafka_tool(
            f"{TOOLS}.consumer.ConsoleConsumer",
            *at,
            *("--topic", "console", "--partition", str(partition), "--offset", "earliest"),
            *("--max-messages", str(end), "--formatter-property", "print.key=true"),
        )
    for number in range(100):
        assert f"key-{number}\tline {number}\n" in read


GROUPS = Path(__file__).with_name("groups.txt").read_text()
"""What kafka-consumer-groups prints: a command, and under it the answer."""


def test_groups_are_described_reset_and_deleted(
    server: Server, kafka_tool: Callable[..., str]
) -> None:
    from confluent_kafka import Consumer, Producer
    from confluent_kafka.admin import AdminClient, NewTopic

    topic = "tools-groups"
    at = {"bootstrap.servers": server.address, "log_level": 0}
    admin = AdminClient(at)
    admin.create_topics([NewTopic(topic, 2, 1)])[topic].result(30)
    producer = Producer(at)
    for number in range(10):
        producer.produce(topic, b"%d" % number, partition=number % 2)
    producer.flush(30)
    member = {"group.id": "readers", "client.id": "r", "auto.offset.reset": "earliest"}
    reader = Consumer({**at, **member})
    reader.subscribe([topic])
    assert len(reader.consume(10, 30)) == 10
    reader.commit(asynchronous=False)

    seen = []
    for line in GROUPS.splitlines():
        if line.startswith("--"):
            tool = f"{TOOLS}.consumer.group.ConsumerGroupCommand"
            printed = kafka_tool(tool, "--bootstrap-server", server.address, *line.split())
            words = [" ".join(row.split()) for row in printed.splitlines() if row.strip()]
            if line.startswith("--list"):  # other tests have groups there, too
                words = [row for row in words if row.startswith(("GROUP", "readers"))]
            # The rows of a group come in any order.
            words.sort(key=lambda row: row if row.startswith("readers ") else "")
            seen += [line, *(f"  {row}" for row in words)]
        elif not line.startswith(" "):
            seen.append(line)
            reader.close()
    text = re.sub(r"r-[-0-9a-f]{36}", "r-ID", "\n".join(seen))
    expected = GROUPS
    if isinstance(server, Listening):  # a simulated member has a name, but no IP address
        expected, text = GROUPS.replace("/127.0.0.1", "HOST"), re.sub(r"/r?(?= )", "HOST", text)
    assert unaddressed(server, text).splitlines() == expected.splitlines()


def test_versions_are_told(server: Server, kafka_tool: Callable[..., str]) -> None:
    told = kafka_tool(f"{TOOLS}.BrokerApiVersionsCommand", "--bootstrap-server", server.address)
    assert "ADDRESS (id: 1 rack: null isFenced: false) -> (" in unaddressed(server, told)
    for line in ("Produce(0): 0 to 13", "Fetch(1): 4 to 18", "CreateTopics(19): 2 to 7"):
        assert line in told


@pytest.mark.sample(where=lambda cluster_class: cluster_class is Cluster)
def test_a_cluster_is_described_and_steered(
    nodes: dict[int, Server], kafka_tool: Callable[..., str], tmp_path: Path
) -> None:
    at = ("--bootstrap-server", nodes[1].address)

    def tool(name: str, *arguments: str) -> str:
        return kafka_tool(f"{TOOLS}.{name}", *arguments[:1], *at, *arguments[1:])

    def topics(*arguments: str) -> str:
        return tool("TopicCommand", *arguments, "--topic", "t")

    topics("--create", "--replica-assignment", "2:3,3:1")
    assert "Leader: 2\tReplicas: 2,3\tIsr: 2,3" in topics("--describe")
    assert topics("--describe", "--under-replicated-partitions").strip() == ""
    nodes[2].kill()
    while "Leader: 2" in topics("--describe"):
        pass  # the controller hears of it by itself
    assert "Leader: 3\tReplicas: 2,3\tIsr: 3" in topics(
        "--describe", "--under-replicated-partitions"
    )
    nodes[2].start()
    while "t" in topics("--describe", "--under-replicated-partitions"):
        pass
    elect = ("--election-type", "preferred", "--all-topic-partitions")
    elected = kafka_tool(f"{TOOLS}.LeaderElectionCommand", *at, *elect)
    assert "Successfully completed leader election" in elected
    assert "Leader: 2\tReplicas: 2,3" in topics("--describe")

    order = tmp_path / "order.json"
    wanted = {"topic": "t", "partition": 0, "replicas": [1, 2]}
    order.write_text(json.dumps({"version": 1, "partitions": [wanted]}))
    reassign, file = "reassign.ReassignPartitionsCommand", ("--reassignment-json-file", str(order))
    assert "Successfully started" in tool(reassign, "--execute", *file)
    while "still in progress" in (told := tool(reassign, "--verify", *file)):
        pass
    assert "Reassignment of partition t-0 is completed." in told
    assert "No partition reassignments found." in tool(reassign, "--list")
    assert "Replicas: 1,2" in topics("--describe")

    told = kafka_tool(f"{TOOLS}.MetadataQuorumCommand", *at, "describe", "--status")
    leader = re.search(r"LeaderId: +(\d)", told)
    assert leader and "MaxFollowerLag: " in told and "CurrentObservers:       []" in told
    is_real = isinstance(nodes[1], Server)  # simulated controllers have no ports and no real files
    assert told.count("CONTROLLER://127.0.0.1:" if is_real else "CONTROLLER://broker-") == 3
    endpoints = tool("ClusterTool", "list-endpoints")
    assert endpoints.count("unfenced") == 3
    levels = ("--entity-type", "broker-loggers", "--entity-name", "2")
    configs = f"{TOOLS}.ConfigCommand"
    kafka_tool(configs, *at, "--alter", *levels, "--add-config", "root=ERROR")
    assert "root=ERROR" in kafka_tool(configs, *at, "--describe", *levels)

    nodes[3].kill()
    if is_real:
        log = nodes[3].data / "__cluster_metadata-0" / "00000000000000000000.log"
        dump = ("--cluster-metadata-decoder", "--files", str(log))
        decoded = kafka_tool(f"{TOOLS}.DumpLogSegments", *dump)
        for record in ("REGISTER_BROKER_RECORD", "TOPIC_RECORD", "PARTITION_CHANGE_RECORD"):
            assert f'"type":"{record}"' in decoded
        assert "LeaderChange" in decoded
    while tool("ClusterTool", "list-endpoints").count("unfenced") == 3:
        pass
    assert "Broker 3 is no longer registered." in tool("ClusterTool", "unregister", "--id", "3")


@pytest.fixture
def dedicated(tmp_path: Path) -> Iterator[dict[str, str]]:
    """Two brokers and two controllers; their addresses by "broker 1" and so on."""
    port = str(Random().randrange(14_000, 14_900, 4))
    options = ("--dedicated", "--brokers", "2", "--controllers", "2", "--base-port", port)
    command = [sys.executable, "-m", "minikafka", "cluster", "--data", str(tmp_path), *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as running:
        assert running.stdout
        lines = [running.stdout.readline().split() for _ in range(4)]
        yield {" ".join(line[:2]): line[4] for line in lines}
        running.terminate()


def test_controllers_answer_the_tools_that_ask_them_directly(
    dedicated: dict[str, str], kafka_tool: Callable[..., str]
) -> None:
    at = ("--bootstrap-controller", dedicated["controller 3"])
    told = kafka_tool(f"{TOOLS}.MetadataQuorumCommand", *at, "describe", "--status")
    assert re.search(r"LeaderId: +[34]\n", told)
    for number in (3, 4):
        assert f"CONTROLLER://{dedicated[f'controller {number}']}" in told
    told = kafka_tool(f"{TOOLS}.MetadataQuorumCommand", *at, "describe", "--replication")
    assert told.count("Observer") == 2 and told.count("Follower") == told.count("Leader") == 1
    told = kafka_tool(f"{TOOLS}.ClusterTool", "cluster-id", *at)
    assert "Cluster ID: " in told
    told = kafka_tool(f"{TOOLS}.FeatureCommand", *at, "describe")
    assert re.search(r"metadata.version\s+SupportedMinVersion: 3.9-IV0", told)
    configs = (f"{TOOLS}.ConfigCommand", *at)
    every = ("--entity-type", "brokers", "--entity-default")
    kafka_tool(*configs, "--alter", *every, "--add-config", "log.retention.ms=70000")
    assert "log.retention.ms=70000" in kafka_tool(*configs, "--describe", *every)


SETTINGS = """
process.roles={roles}
node.id={node}
listeners={listeners}
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:{port}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs={directory}
"""


@pytest.mark.release
def test_a_controller_joins_a_cluster_that_kafkas_tool_has_formatted(
    tmp_path: Path, kafka_tool: Callable[..., str]
) -> None:
    port = Random().randrange(14_000, 14_900, 4)
    listeners = f"PLAINTEXT://localhost:{port + 1},CONTROLLER://localhost:{port}"
    both, other = tmp_path / "both.properties", tmp_path / "other.properties"
    both.write_text(
        SETTINGS.format(
            roles="broker,controller",
            node=1,
            listeners=listeners,
            port=port,
            directory=tmp_path / "1",
        )
    )
    other.write_text(
        SETTINGS.format(
            roles="controller",
            node=2,
            listeners=f"CONTROLLER://localhost:{port + 2}",
            port=port,
            directory=tmp_path / "2",
        )
    )
    cluster_id = "4L6g3nShT0eMCtKLX86sww"
    form = ("kafka.tools.StorageTool", "format", "-t", cluster_id, "-c")
    assert "dynamic metadata voter directory" in kafka_tool(*form, str(both), "--standalone")
    ours = ["storage", "format", "-t", cluster_id, "-c", str(other), "--no-initial-controllers"]
    subprocess.run([sys.executable, "-m", "minikafka", *ours], check=True)
    nodes = [Started("--config", str(file)) for file in (both, other)]
    at, tool = ("--bootstrap-server", f"localhost:{port + 1}"), f"{TOOLS}.MetadataQuorumCommand"
    with Admin(f"localhost:{port + 1}") as admin:

        def voters() -> list[int]:
            return [each.node_id for each in admin.describe_quorum().replicas if each.is_voter]

        def is_caught_up() -> bool:
            ends = {each.node_id: each.log_end_offset for each in admin.describe_quorum().replicas}
            return ends.get(2) == ends[1]

        assert voters() == [1]
        wait_until(is_caught_up)  # or the leader refuses it
        told = kafka_tool(tool, *at, "--command-config", str(other), "add-controller")
        assert "Added controller 2 with directory id" in told
        assert voters() == [1, 2]
        info = kafka_tool("kafka.tools.StorageTool", "info", "-c", str(other))
        directory_id = re.search(r"directory.id=([\w-]+)", info)
        assert directory_id is not None
        one = ("--controller-id", "2", "--controller-directory-id", directory_id[1])
        kafka_tool(tool, *at, "remove-controller", *one)
        assert voters() == [1]
    for node in nodes:
        node.end()
