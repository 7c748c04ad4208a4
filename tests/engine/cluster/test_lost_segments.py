"""A replica that has lost a segment says so, copies it again, and harms no other replica."""

import pytest

import minikafka as mk
from minikafka.engine.log.timestamps import offset_for_timestamp
from minikafka.record.batch import batches
from tests.engine.cluster.trusting import trusting_cluster

TP = ("t", 0)
COUNT = 40


class Cluster:
    """Three replicas of a log with several segments. If it is compacted, it has gaps."""

    def __init__(self, brokers=3, min_isr=2, policy="delete", **configs):
        self.sim = sim = mk.Simulator(1)
        configs |= {"log_retention_check_interval_ms": 500, "log_cleaner_backoff_ms": 500}
        self.hosts = trusting_cluster(sim, brokers, 1, min_insync_replicas=min_isr, **configs)[:-1]
        self.admin = sim.admin()
        topic = {"internal.segment.bytes": 700, "cleanup.policy": policy}
        replicas = [list(range(1, brokers + 1))]
        self.admin.create_topics([mk.NewTopic("t", configs=topic, replicas=replicas)])
        with sim.producer(acks="all") as producer:
            for number in range(COUNT):
                key = b"%d" % number if number % 3 or number > 21 else b"again"
                producer.send("t", b"%d" % number, key=key).result()
        sim.run(3_000)
        self.values = self.read()

    def read(self, **configs):
        with self.sim.consumer(auto_offset_reset="earliest", **configs) as consumer:
            consumer.assign([TP])
            return [record.value for _ in range(20) for record in consumer.poll(300)]

    def lead(self, broker):
        self.admin.reassign_partitions({TP: [broker, *({1, 2, 3} - {broker})]})
        self.admin.elect_leaders([TP])
        self.sim.run(2_000)
        assert self.partition().leader == broker

    def partition(self):
        return self.admin.describe_topics(["t"])["t"].partitions[0]

    def check_every_replica(self):
        self.sim.run(5_000)
        for broker in 1, 2, 3:
            self.lead(broker)
            assert self.read() == self.values

    def reports(self):
        return [each for each in self.sim.trace if each.kind == "records_missing"]


def segments(host):
    return [f"t-0/{name}" for name in host.files.list("t-0") if name.endswith(".log")]


def lose(host, which, how="log file"):
    path = segments(host)[which]
    if how == "its end":
        host.files.replace(path, host.files.read(path)[:100])
        return
    for name in host.files.list("t-0"):
        if f"t-0/{name}".startswith(path if how == "log file" else path.removesuffix("log")):
            host.files.remove(f"t-0/{name}")


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["delete", "compact"])
@pytest.mark.parametrize(
    ("stop", "which", "how"),
    [
        ("close", 0, "log file"),
        ("close", 1, "all files"),
        ("close", 1, "its end"),
        ("close", -1, "all files"),
        ("kill", 0, "all files"),
        ("kill", 2, "log file"),
    ],
)
def test_the_replica_copies_the_segment_again(policy, stop, which, how):
    cluster = Cluster(policy=policy)
    host = cluster.hosts[1]
    getattr(host, stop)()
    lose(host, which, how)
    host.restart()
    cluster.check_every_replica()
    assert [(each.node, each.what["topic"]) for each in cluster.reports()] == [("broker-2", "t")]


@pytest.mark.slow
@pytest.mark.parametrize("min_isr", [1, 2])
@pytest.mark.parametrize("which", [0, 2])
@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_the_last_leader_hands_over_to_a_replica_that_has_the_segment(min_isr, which, policy):
    cluster = Cluster(min_isr=min_isr, policy=policy)
    sim, (first, *others) = cluster.sim, cluster.hosts
    for host in others:
        host.close()
    if min_isr == 1:  # only the damaged replica has this record
        with sim.producer() as producer:
            producer.send("t", b"last", key=b"last").result()
        cluster.values.append(b"last")
    first.close()
    lose(first, which)
    first.restart()
    sim.run(5_000)
    alone = cluster.read()
    assert alone == cluster.values[: len(alone)] != cluster.values, "no reader skips the gap"
    for host in others:
        host.restart()
    sim.run(5_000)
    assert cluster.partition().leader != 1
    cluster.check_every_replica()


@pytest.mark.parametrize("which", [0, 2])
def test_a_sole_replica_reports_the_loss_once_and_serves_the_rest(which):
    cluster = Cluster(brokers=1, min_isr=1)
    (host,) = cluster.hosts
    host.close()
    first, end = (int(path[4:24]) for path in segments(host)[which : which + 2])
    lose(host, which)
    for _ in range(2):
        host.restart()
        assert cluster.read() == cluster.values[:first] + cluster.values[end:]
        host.close()
    assert [(each.what["first"], each.what["last"]) for each in cluster.reports()] == [
        (first, end - 1)
    ]


@pytest.mark.parametrize("policy", ["delete", "compact"])
@pytest.mark.parametrize("brokers", [1, 3])
@pytest.mark.parametrize("left_bytes", [30, 65])  # a part of the header, and all of it
def test_readers_skip_a_batch_that_is_cut_on_every_replica(policy, brokers, left_bytes):
    cluster = Cluster(brokers, min_isr=1, policy=policy)
    stop_all(cluster)
    for host in cluster.hosts:
        path = segments(host)[-2]
        data = host.files.read(path)
        *_, (position, header) = batches(data)
        host.files.replace(path, data[: position + left_bytes])
        host.restart()
    cluster.sim.run(10_000)
    cluster.values.remove(b"%d" % header.base_offset)
    assert cluster.read() == cluster.values


@pytest.mark.parametrize("stop", ["close", "kill", "crash"])
def test_retention_and_compaction_are_no_loss(stop):
    cluster = Cluster(policy="compact,delete")
    host = cluster.hosts[1]
    cluster.admin.delete_records({TP: 15})
    cluster.sim.run(1_000)
    assert int(segments(host)[0][4:24]) > 0
    getattr(host, stop)()
    host.restart()
    cluster.sim.run(3_000)
    assert not [each for each in cluster.reports() if "segment" in each.what["reason"]]


def test_a_node_refuses_a_metadata_log_with_a_gap():
    sim = mk.Simulator(1)
    broker = sim.broker()
    for name in "ab":
        sim.admin().create_topics([mk.NewTopic(name)])
        broker.node.quorum.log.log.roll(sim.now // 1000)
    broker.close()
    names = [name for name in broker.files.list("__cluster_metadata-0") if name.endswith(".log")]
    broker.files.remove(f"__cluster_metadata-0/{names[1]}")
    with pytest.raises(OSError, match=r"a segment before offset \d+ is missing"):
        broker.restart()


def stop_all(cluster):
    """Broker 1 stops last, so with min.insync.replicas=1 no other is known to be complete."""
    for host in reversed(cluster.hosts):
        host.close()


@pytest.mark.slow
@pytest.mark.parametrize("policy", ["delete", "compact"])
@pytest.mark.parametrize(("first", "second"), [(2, 1), (2, 2), (0, 0), (1, 2)])
def test_two_damaged_replicas_wait_for_the_intact_one(policy, first, second):
    cluster = Cluster(min_isr=1, policy=policy)
    stop_all(cluster)
    for host, which in zip(cluster.hosts, (first, second), strict=False):
        lose(host, which)
        host.restart()
        cluster.sim.run(5_000)
    alone = cluster.read()
    assert alone == cluster.values[: len(alone)], "no reader skips the gap"
    cluster.hosts[2].restart()
    cluster.check_every_replica()


@pytest.mark.parametrize("which", [0, 2])
def test_a_segment_that_all_replicas_have_lost_is_skipped(which):
    cluster = Cluster(min_isr=1)
    stop_all(cluster)
    first, end = (int(path[4:24]) for path in segments(cluster.hosts[0])[which : which + 2])
    for host in cluster.hosts:
        lose(host, which)
        host.restart()
    del cluster.values[first:end]
    cluster.check_every_replica()


def test_a_replica_keeps_the_segment_before_its_gap():
    cluster = Cluster(brokers=2, min_isr=1)
    stop_all(cluster)
    for which, host in enumerate(cluster.hosts, 1):
        lose(host, which)
        host.restart()
    cluster.sim.run(10_000)
    assert cluster.read() == cluster.values


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_a_repair_never_deletes_the_last_copy_of_a_segment(policy):
    cluster = Cluster(brokers=2, min_isr=1, policy=policy)
    stop_all(cluster)
    first, second = cluster.hosts
    path = segments(second)[2]
    last_copy = second.files.read(path)
    for host, which in (first, 2), (second, 1):
        lose(host, which)
        host.restart()
    cluster.sim.run(10_000)
    (stray,) = [name for name in second.files.list() if name.endswith("-stray")]
    assert second.files.read(path.replace("t-0", stray)) == last_copy
    assert sorted(cluster.partition().in_sync_replicas) == [1, 2]


@pytest.mark.slow
def test_a_leader_without_an_abort_marker_shows_no_aborted_record():
    cluster = Cluster(min_isr=1)
    sim, first = cluster.sim, cluster.hosts[0]
    with sim.producer(transactional_id="a") as producer, sim.producer() as plain:
        producer.init_transactions()
        producer.begin_transaction()
        producer.send("t", b"aborted").result()
        for step in range(30):
            plain.send("t", b"plain").result()
            if step == 15:
                producer.abort_transaction()
    stop_all(cluster)
    (index,) = [name for name in first.files.list("t-0") if name.endswith(".txnindex")]
    first.files.remove(f"t-0/{index.replace('txnindex', 'log')}")
    first.restart()
    sim.run(5_000)
    assert b"aborted" not in cluster.read(isolation_level="read_committed")
    for host in cluster.hosts[1:]:
        host.restart()
    sim.run(5_000)
    assert cluster.read(isolation_level="read_committed") == cluster.values + 30 * [b"plain"]


def test_a_coordinator_does_not_load_a_log_with_a_gap():
    sim = mk.Simulator(1)
    configs = {"offsets_topic_num_partitions": 1, "min_insync_replicas": 1}
    hosts = sim.cluster(3, 1, **configs)[:3]
    admin, offsets = sim.admin(), "__consumer_offsets"
    admin.create_topics([mk.NewTopic("t", 1, 3)])
    with sim.consumer(group_id="g", enable_auto_commit=False) as consumer:
        for offset in 1, 2:
            consumer.commit({TP: offset})
            leader = admin.describe_topics([offsets])[offsets].partitions[0].leader
            last = hosts[leader - 1]
            log = last.node.replicas.partition(offsets, 0).log
            lost = f"{log.active.path}.log"
            log.roll(sim.now // 1000)
    others = [host for host in hosts if host is not last]
    for host in *others, last:
        host.close()
    last.files.remove(lost)
    last.restart()
    sim.run(5_000)
    with pytest.raises(mk.KafkaError):
        sim.admin().list_consumer_group_offsets("g")
    for host in others:
        host.restart()
    sim.run(5_000)
    assert sim.admin().list_consumer_group_offsets("g")[TP].offset == 2


@pytest.mark.parametrize("how", ["all files", "its end"])
def test_a_killed_leader_keeps_the_newest_segments_after_a_lost_one(how):
    cluster = Cluster(min_isr=1)
    cluster.sim.run(60_000)  # the recovery point is stored before the following records
    with cluster.sim.producer(acks="all") as producer:
        for value in cluster.values:
            producer.send("t", value).result()
    cluster.values *= 2
    first, *others = cluster.hosts
    for host in others:
        host.close()
    first.kill()
    lose(first, -3, how)
    first.restart()
    cluster.sim.run(5_000)
    for host in others:
        host.restart()
    cluster.check_every_replica()


def test_a_search_by_time_does_not_skip_the_gap():
    cluster = Cluster(min_isr=1)
    with cluster.sim.consumer(auto_offset_reset="earliest") as consumer:
        consumer.assign([TP])
        records = [record for _ in range(5) for record in consumer.poll(300)]
    stop_all(cluster)
    first = cluster.hosts[0]
    wanted = records[int(segments(first)[2][4:24]) + 4]
    lose(first, 2)
    first.restart()
    cluster.sim.run(5_000)
    with pytest.raises(mk.KafkaError, match="has lost"):
        offset_for_timestamp(first.node.replicas.partition(*TP).log, wanted.timestamp_ms)


@pytest.mark.parametrize("remedy", ["reassign", "delete records"])
def test_an_operator_ends_the_wait_for_a_replica_that_does_not_return(remedy):
    cluster = Cluster(min_isr=1)
    stop_all(cluster)
    first, end = (int(path[4:24]) for path in segments(cluster.hosts[0])[1:3])
    for host in cluster.hosts[:2]:
        lose(host, 1)
        host.restart()
    cluster.sim.run(5_000)
    if remedy == "reassign":
        for replicas in [1], [1, 2]:
            cluster.admin.reassign_partitions({TP: replicas})
            cluster.sim.run(2_000)
    else:
        first = 0
        cluster.admin.delete_records({TP: end})
    cluster.sim.run(5_000)
    assert cluster.read() == cluster.values[:first] + cluster.values[end:]
    assert sorted(cluster.partition().in_sync_replicas) == [1, 2]
