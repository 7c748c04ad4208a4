"""Really killing a broker or a rack of Apache Kafka has the outcome that `rehearse` predicts.

A kill keeps the page cache, so this checks writes and reads, but not the loss of records.
"""

import time
from functools import partial
from math import inf

import pytest

import minikafka as mk
from bench.cluster_servers import ApacheNode, Cluster, MinikafkaNode
from minikafka.lab import rehearse
from tests.waiting import wait_until

pytestmark = pytest.mark.real_time

TOPICS = [
    mk.NewTopic("sound", replicas=[[1, 2, 3], [3, 1, 2]]),
    mk.NewTopic("single", replicas=[[3]]),
    mk.NewTopic("elsewhere", replicas=[[2]]),
    mk.NewTopic("one-rack", replicas=[[1, 2]], configs={"min.insync.replicas": 1}),
    mk.NewTopic("strict", replicas=[[3, 1, 2]], configs={"min.insync.replicas": 3}),
    mk.NewTopic("unclean", replicas=[[1, 3, 2]], configs={"unclean.leader.election.enable": True}),
]
PATIENCE_S = 35


def in_rack(kind, rack, directory, port, text):
    return kind(directory, port, f"{text}\nbroker.rack={rack}\n")


def observe(cluster, topic, partition):
    """A generator: it prepares, waits for the kill, and then yields the state of each probe."""
    tp = (topic, partition)
    with (
        mk.Producer(cluster.address, delivery_timeout_ms=600_000) as writer,
        mk.Consumer(cluster.address, auto_offset_reset="earliest") as reader,
    ):
        writer.send(topic, b"before", partition=partition).result()
        reader.beginning_offsets([tp])
        yield
        future, has_read = writer.send(topic, b"after", partition=partition), False
        reader.assign([tp])
        try:
            while True:
                has_read = has_read or bool(reader.poll(0))
                yield future.done() and not future.error(), has_read
        finally:
            writer.close(0)
            reader.close(0)


@pytest.mark.parametrize("case", ["broker 1", "broker 3", "rack a"])
@pytest.mark.parametrize("kind", [ApacheNode, MinikafkaNode])
def test_a_real_failure_has_the_predicted_outcome(kind, case, tmp_path):
    with Cluster(tmp_path, [partial(in_rack, kind, rack) for rack in "aab"]) as cluster:
        with mk.Admin(cluster.address) as admin:
            wait_until(lambda: len(admin.describe_cluster().brokers) >= 3, within_s=300)
            admin.create_topics(TOPICS)
        probes = {
            (t.name, n): observe(cluster, t.name, n) for t in TOPICS for n in range(len(t.replicas))
        }
        for probe in probes.values():
            next(probe)
        time.sleep(1)  # until the followers know the high watermark
        rehearsal = rehearse(cluster.address)
        assert rehearsal.weak_topics == sorted(
            topic.name for topic in TOPICS
        )  # rack a has the quorum
        for node in rehearsal[case].nodes:
            cluster.nodes[node].kill()
        began, took = time.monotonic(), {tp: [inf, inf] for tp in probes}
        while (ms := 1_000 * (time.monotonic() - began)) < 1_000 * PATIENCE_S:
            for tp, probe in probes.items():
                took[tp] = [
                    min(old, ms) if works else old
                    for old, works in zip(took[tp], next(probe), strict=True)
                ]
            time.sleep(0.1)
        for probe in probes.values():
            probe.close()
    for topic, predicted in rehearsal[case].outcomes.items():
        real = [max(took[tp][i] for tp in took if tp[0] == topic) for i in (0, 1)]
        print(
            f"{case}, {topic}: predicted {predicted[:2]}, real {real[0]:.0f} and {real[1]:.0f} ms"
        )
        assert [ms == inf for ms in real] == [ms == inf for ms in predicted[:2]], topic
