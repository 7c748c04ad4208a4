"""A mixed cluster of minikafka and Apache Kafka nodes, with either kind as controllers.

      controllers        broker 1                 broker 2                 broker 3
      Apache Kafka       Apache Kafka's, active   ours                     ours
      minikafka          ours, a controller       ours, a controller       Apache Kafka's

The controllers start first. The other nodes start once a metadata snapshot exists, so they have to
fetch it.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from bench.cluster_servers import ApacheNode, Cluster, Kind, MinikafkaNode
from bench.numbered_records import (
    PARTITIONS,
    TOPIC,
    Ledger,
    Member,
    Since,
    Writer,
    create_group,
    read_all,
)
from bench.servers import Server, Unavailable
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.producer.producer import Producer
from minikafka.wire.errors import KafkaError
from tests.waiting import wait_until

from .transactions import read

PATIENCE_S = 300.0
OFFSETS = "__consumer_offsets"
STATES = "__transaction_state"
TOOLS = "org.apache.kafka.tools"
CLUSTERS: dict[str, tuple[list[Kind], int]] = {
    "apache": ([ApacheNode, MinikafkaNode, MinikafkaNode], 1),
    "minikafka": ([MinikafkaNode, MinikafkaNode, ApacheNode], 2),
}
"""By whose controllers it has: the nodes, and how many of them are controllers."""
NODES = (1, 2, 3)
METADATA = "__cluster_metadata-0"
EARLY_TOPICS = 20

pytestmark = pytest.mark.sample(where=lambda cluster="": cluster == "minikafka")


@pytest.fixture(scope="module", params=CLUSTERS)
def cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Cluster]:
    kinds, controllers = CLUSTERS[request.param]
    mixed = Cluster(
        tmp_path_factory.mktemp(request.param),
        kinds,
        controllers,
        offsets_topic_num_partitions=str(PARTITIONS),
        transaction_state_log_num_partitions="1",
        broker_session_timeout_ms="3000",  # Apache Kafka's controller waits for its end
        broker_heartbeat_interval_ms="500",
        metadata_log_max_record_bytes_between_snapshots="4000",
    )
    try:
        mixed.start(NODES[:controllers])
        with Admin(mixed.nodes[1].address) as admin:
            admin.create_topics([NewTopic(f"early-{each}", 5, 1) for each in range(EARLY_TOPICS)])
        until(lambda: has_snapshot(mixed, 1))
        mixed.start(NODES[controllers:])
        yield mixed
    except Unavailable as error:
        pytest.skip(str(error))
    finally:
        mixed.kill()


until = partial(wait_until, within_s=PATIENCE_S)


def has_snapshot(cluster: Cluster, node: int) -> bool:
    """Whether a node has a metadata snapshot other than the one with the initial voters."""
    found = (cluster.nodes[node].data / METADATA).glob("*.checkpoint")
    return any(int(each.name[:20]) for each in found)


def create(cluster: Cluster, name: str, replicas: list[list[int]], **configs: str) -> None:
    from confluent_kafka.admin import AdminClient, NewTopic

    admin = AdminClient({"bootstrap.servers": cluster.address, "log_level": 0})
    topic = NewTopic(name, len(replicas), replica_assignment=replicas, config=configs)
    admin.create_topics([topic])[name].result(30)


def log_of(cluster: Cluster, node: int, partition: str) -> bytes:
    """All segments of a partition on a node."""
    files = sorted((cluster.nodes[node].data / partition).glob("*.log"))
    return b"".join(each.read_bytes() for each in files)


def are_equal(cluster: Cluster, partition: str) -> bool:
    """Whether all nodes have the same bytes of a partition."""
    return len({log_of(cluster, node, partition) for node in NODES}) == 1


def partitions(cluster: Cluster, topic: str) -> list[Any]:
    with Admin(cluster.address) as admin:
        return list(admin.describe_topics([topic])[topic].partitions)


def is_whole(cluster: Cluster) -> bool:
    """Whether all replicas of the topics with traffic are in sync."""
    every = [*partitions(cluster, TOPIC), *partitions(cluster, OFFSETS)]
    return all(len(each.in_sync_replicas) == len(NODES) for each in every)


def test_who_comes_later_begins_with_a_snapshot(cluster: Cluster) -> None:
    for node in NODES:
        begins_at_0 = (cluster.nodes[node].data / METADATA / f"{0:020}.log").exists()
        assert has_snapshot(cluster, node)
        assert node in cluster.controllers or not begins_at_0


def test_records_are_the_same_on_all_brokers(cluster: Cluster) -> None:
    from confluent_kafka import Producer as OtherProducer

    create(cluster, "same", [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    errors: list[Any] = []

    def told(error: Any, _: Any) -> None:
        errors.append(error)

    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        producer = OtherProducer(
            {
                "bootstrap.servers": cluster.address,
                "compression.codec": codec,
                "enable.idempotence": codec != "none",
                "log_level": 0,
            }
        )
        for number in range(300):
            producer.produce(
                "same",
                b"value %d " % number * 10,
                b"key %d" % number,
                partition=number % 3,
                headers={"codec": codec},
                on_delivery=told,
            )
        assert producer.flush(PATIENCE_S) == 0
    assert errors == [None] * 1500
    for partition in ("same-0", "same-1", "same-2"):
        until(lambda name=partition: are_equal(cluster, name))
        assert len(log_of(cluster, 1, partition)) > 5_000


class Tool:
    """Apache Kafka's administrative tools, run against one broker."""

    def __init__(self, run: Callable[..., str], address: str, place: Path) -> None:
        self.run, self.at, self.place = run, ("--bootstrap-server", address), place

    def reassign(self, replicas: dict[str, list[list[int]]]) -> None:
        """Give the partitions of these topics to other brokers, the preferred leaders first."""
        moves = [
            {"topic": topic, "partition": index, "replicas": each}
            for topic, every in replicas.items()
            for index, each in enumerate(every)
        ]
        order = self.place / "order.json"
        order.write_text(json.dumps({"version": 1, "partitions": moves}))
        command = f"{TOOLS}.reassign.ReassignPartitionsCommand"
        file = ("--reassignment-json-file", str(order))
        started = self.run(command, *self.at, "--execute", *file)
        assert "Successfully started partition reassignment" in started
        until(lambda: "in progress" not in self.run(command, *self.at, "--verify", *file))
        elect = ("--election-type", "preferred", "--all-topic-partitions")
        self.run(f"{TOOLS}.LeaderElectionCommand", *self.at, *elect)


@pytest.fixture
def tool(cluster: Cluster, kafka_tool: Callable[..., str], tmp_path: Path) -> Tool:
    return Tool(kafka_tool, cluster.nodes[1].address, tmp_path)


def test_tools_see_the_nodes_of_both_kinds(cluster: Cluster, tool: Tool) -> None:
    brokers = tool.run(f"{TOOLS}.ClusterTool", "list-endpoints", *tool.at)
    assert brokers.count("unfenced") == len(NODES)
    told = tool.run(f"{TOOLS}.MetadataQuorumCommand", *tool.at, "describe", "--replication")
    roles = sorted(line.split()[-1] for line in told.splitlines() if line[:1].isdigit())
    voters = len(cluster.controllers)
    expected = ["Follower"] * (voters - 1) + ["Leader"] + ["Observer"] * (len(NODES) - voters)
    assert roles == expected


def test_kafkas_decoder_reads_the_snapshots_of_all(cluster: Cluster, tool: Tool) -> None:
    for node in NODES:
        *_, latest = sorted((cluster.nodes[node].data / METADATA).glob("*.checkpoint"))
        dump = ("--cluster-metadata-decoder", "--files", str(latest))
        told = tool.run(f"{TOOLS}.DumpLogSegments", *dump)
        assert "SnapshotHeader" in told and "SnapshotFooter" in told
        assert told.count('"type":"TOPIC_RECORD"') >= EARLY_TOPICS
        assert "metadata.version" in told and "Could not" not in told


@pytest.mark.release
def test_nothing_is_lost_whoever_leads_or_stops(cluster: Cluster, tool: Tool) -> None:
    """Both kinds lead the partitions and coordinate the group; then brokers stop, and die."""
    create(cluster, TOPIC, [[1, 2, 3], [2, 3, 1], [3, 1, 2]], **{"min.insync.replicas": "2"})
    create_group(cluster.address)
    ledger, committed = Ledger(), Since()
    writer = Writer(cluster.address, ledger.wrong)
    member = Member(cluster.address, ledger, committed)
    writer.start()
    member.start()

    def goes_on() -> None:
        """Check that new records are written, read and committed in all partitions."""
        writer.again.restart()
        committed.restart()
        until(lambda: writer.again.is_over and committed.is_over)

    def leads_all(node: int) -> bool:
        every = [*partitions(cluster, TOPIC), *partitions(cluster, OFFSETS)]
        return {each.leader for each in every} == {node}

    goes_on()
    for first in NODES:
        replicas = [first, *(each for each in NODES if each != first)]
        tool.reassign({TOPIC: [replicas] * PARTITIONS, OFFSETS: [replicas] * PARTITIONS})
        until(partial(leads_all, first))  # the brokers learn of an election after its response
        goes_on()
    others = [node for node in NODES if node not in cluster.controllers]
    for node, end in ((others[0], Server.stop), (others[-1], Server.kill)):
        end(cluster.nodes[node])
        goes_on()
        cluster.nodes[node].start()
        until(lambda: is_whole(cluster))
    writer.end()
    member.end()
    ledger.wrong += read_all(cluster.address).wrong
    assert not ledger.wrong
    for topic in (TOPIC, OFFSETS):
        for index in range(PARTITIONS):
            until(lambda name=f"{topic}-{index}": are_equal(cluster, name))


@pytest.mark.release
def test_transactions_span_both_kinds_and_survive_a_move_between_them(cluster: Cluster) -> None:
    """Each broker leads a partition, and in turn takes over the coordinator's open transactions.

    Our producer follows KIP-890, and librdkafka the older protocol.
    """
    from confluent_kafka import Producer as OtherProducer

    create(cluster, "spans", [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    producers: dict[str, Any] = {}
    quick = {"bootstrap.servers": cluster.address, "retry.backoff.ms": 10}
    for end in ("commit", "abort"):
        producers[f"new {end}"] = Producer({**quick, "transactional.id": f"new {end}"})
        old = OtherProducer({**quick, "transactional.id": f"old {end}", "log_level": 0})
        old.list_topics("spans")  # or it may take a second to look for the topic
        producers[f"old {end}"] = old
    for producer in producers.values():
        producer.init_transactions()

    def write(node: int) -> None:
        for name, producer in producers.items():
            producer.begin_transaction()
            send = producer.send if name.startswith("new") else producer.produce
            for partition in range(3):
                send("spans", f"{name} {node}".encode(), partition=partition)
            producer.flush()

    def coordinates(node: int) -> bool:
        with suppress(KafkaError):  # the controller may not have the new order yet
            admin.elect_leaders([(STATES, 0)])
        return bool(partitions(cluster, STATES)[0].leader == node)

    with Admin(cluster.address) as admin:
        for node in (*NODES, 1):
            write(node)
            admin.reassign_partitions({(STATES, 0): sorted(NODES, key=node.__ne__)})
            until(partial(coordinates, node))
            assert admin.describe_transactions("new abort")["new abort"].state == "Ongoing"
            for name, producer in producers.items():
                getattr(producer, f"{name.split()[1]}_transaction")()
    producers["new abort"].close()
    with producers["new commit"] as last, last.transaction():
        for partition in range(3):
            last.send("spans", b"end", partition=partition)
    wanted = [f"{kind} commit {node}".encode() for node in (*NODES, 1) for kind in ("new", "old")]
    for partition in range(3):
        assert read(cluster.address, "spans", b"end", partition=partition) == [*wanted, b"end"]
        until(partial(are_equal, cluster, f"spans-{partition}"))
    until(partial(are_equal, cluster, f"{STATES}-0"))


def test_both_kinds_lead_one_quorum(tmp_path: Path, kafka_tool: Callable[..., str]) -> None:
    """Whichever kind is the active controller, the others follow it and later continue its log."""
    has_led: set[Kind] = set()
    kinds: list[Kind] = [ApacheNode, MinikafkaNode, MinikafkaNode]
    with Cluster(tmp_path, kinds) as cluster, Admin(cluster.address) as admin:
        at = ("--bootstrap-controller", ",".join(cluster.controllers.values()))

        def controllers() -> int:
            """The number of controllers that know each other, as reported to a tool."""
            told = kafka_tool(f"{TOOLS}.ClusterTool", "list-endpoints", *at)
            return told.count("controller")

        while len(has_led) < 2:
            active = admin.describe_quorum().leader
            name = f"of-{active}-{len(admin.list_topics())}"
            create(cluster, name, [[1, 2, 3], [3, 2, 1]])
            with Producer(cluster.address) as producer:
                assert producer.send(name, b"value").result().offset == 0
            until(lambda: controllers() == len(NODES))
            has_led.add(kinds[active - 1])
            cluster.nodes[active].stop()
            until(lambda old=active: admin.describe_quorum().leader != old)
            cluster.nodes[active].start()
        topics = set(admin.list_topics())
        for node in cluster.nodes.values():
            with Admin(node.address) as one:
                assert set(one.list_topics()) == topics


@pytest.mark.slow
def test_a_stand_alone_brokers_folder_returns_from_apache_kafka(
    tmp_path: Path, kafka_tool: Callable[..., str]
) -> None:
    """The fixture skips this test without Apache Kafka."""
    with Cluster(tmp_path, [MinikafkaNode]).nodes[1] as first, Producer(first.address) as shop:
        shop.send("orders", b"tea").result()
    text = (first.directory / "server.properties").read_text(encoding="utf-8")
    for offset, kind in enumerate((ApacheNode, MinikafkaNode, MinikafkaNode), 1):
        with kind(first.directory, first.port, text) as node, Producer(node.address) as shop:
            assert shop.send("orders", b"tea").result().offset == offset
