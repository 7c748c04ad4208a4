"""The watcher and the brokers' alarms, in the simulator."""

from collections import Counter
from itertools import pairwise

import pytest

import minikafka as mk
from minikafka.engine import alarms
from minikafka.engine.broker.apis import k75_describe_topic_partitions
from minikafka.engine.watch import moments
from minikafka.engine.watch.watcher import Watcher
from minikafka.node import Request

READING = {
    *("ApiVersions", "Metadata", "ListOffsets", "DescribeConfigs", "DescribeTopicPartitions"),
    *("DescribeQuorum", "ListGroups", "DescribeGroups", "ConsumerGroupDescribe", "OffsetFetch"),
    "ListPartitionReassignments",
}


def watched(*topics, **configs):
    """A simulator, its three brokers by id, and a watcher that knows only broker 1's address."""
    sim = mk.Simulator(seed=3)
    sim.cluster(brokers=3, offsets_topic_num_partitions=3, **configs)
    sim.admin().create_topics(topics or [mk.NewTopic("orders", 3, 3)])
    hosts = dict(enumerate(sim.broker_hosts(), 1))
    watcher = Watcher("broker-1:9092", world=sim)
    sim.run(3_000)
    return sim, hosts, watcher


def served(*hosts):
    """The sum of the alarms that these nodes' metrics endpoints serve."""
    metrics = pytest.importorskip(
        "minikafka.engine.launch.metrics", reason="needs the metrics extra"
    )
    total = Counter()
    for host in hosts:
        total.update({alarm.name: value for alarm, value in metrics.alarms_of(host.node).items()})
        total[alarms.LAG.name] += sum(metrics.lags_of(host.node).values())
    return total


def member(sim, name, protocol):
    async def read(app):
        consumer = app.consumer(group_id=protocol, client_id=name, group_protocol=protocol)
        consumer.subscribe(["orders"])
        while True:
            await consumer.poll(timeout_ms=500)

    return sim.process(read, name=f"{protocol}-{name}")


@pytest.mark.parametrize(
    ("partition", "raised"),
    [
        ((True, 3, 3, 2), []),
        ((True, 3, 2, 2), [alarms.UNDER_REPLICATED]),
        ((True, 3, 1, 2), [alarms.UNDER_MIN_ISR, alarms.UNDER_REPLICATED]),
        ((True, 1, 1, 2), []),
        ((False, 3, 0, 2), [alarms.OFFLINE]),
    ],
)
def test_which_alarms_a_partition_raises(partition, raised):
    assert alarms.raised_by(*partition) == raised


def test_it_shows_the_members_of_both_kinds_of_group_and_only_reads():
    sim, hosts, watcher = watched(mk.NewTopic("orders", 2, 3, {"min.insync.replicas": "3"}))
    for protocol in ("classic", "consumer"):
        for name in "ab":
            member(sim, name, protocol)
    sim.run(20_000)
    groups = watcher.view()["groups"]
    assert [(group["name"], group["state"]) for group in groups] == [
        ("classic", "Stable"),
        ("consumer", "Stable"),
    ]
    for group in groups:
        assert sorted(owned for _, owned in group["members"]) == [
            [["orders", 0, 0]],
            [["orders", 1, 0]],
        ]
    hosts[1].kill()
    sim.run(20_000)
    sent = [each.what for each in sim.trace.of("sent") if each.node == "minikafka-watch"]
    bodies = [each.body for each in sent if isinstance(each, Request)]
    assert {body.NAME for body in bodies} == READING
    assert not any(getattr(body, "allow_auto_topic_creation", False) for body in bodies)


def test_a_broker_that_hangs_delays_nothing_and_its_offsets_are_unknown():
    sim, hosts, watcher = watched()
    hosts[1].pause()
    sim.run(2_100)
    view = watcher.view()
    assert [broker["answers"] for broker in view["brokers"]] == [False, True, True]
    assert {row[3]: row[-1] for row in view["partitions"]} == {1: None, 2: 0, 3: 0}
    sim.run(15_000)
    assert watcher.view()["brokers"][0]["is_fenced"]
    assert watcher.view()["alarms"]["UnderReplicatedPartitions"] == 3
    times = [kept.time_ms for kept in watcher.history.moments]
    assert max(later - earlier for earlier, later in pairwise(times)) <= 900


def test_a_fenced_broker_stays_in_its_rack():
    sim, hosts, watcher = watched(racks=["a", "b", "c"])
    hosts[2].close()
    sim.run(15_000)
    broker = watcher.view()["brokers"][1]
    assert (broker["is_fenced"], broker["rack"]) == (True, "b")


def test_members_are_in_the_order_of_their_numbers():
    sim, _, watcher = watched()
    for name in ("student10", "student2"):
        member(sim, name, "consumer")
    sim.run(10_000)
    assert [name for name, _ in watcher.view()["groups"][0]["members"]] == ["student2", "student10"]


def test_the_old_metadata_of_an_isolated_broker_is_not_shown():
    sim, _, watcher = watched()
    for other in ("broker-2", "broker-3"):
        sim.cut("broker-1", other)
    sim.run(20_000)
    for _ in range(6):
        sim.run(500)
        assert watcher.view()["alarms"]["UnderReplicatedPartitions"] == 3


def test_a_cluster_that_is_gone_is_unknown_until_it_returns():
    sim, hosts, watcher = watched()
    sim.admin().alter_consumer_group_offsets("billing", {("orders", 0): 0})
    sim.run(1_000)
    healthy = watcher.view()
    for host in hosts.values():
        host.kill()
    sim.run(3_000)
    view = watcher.view()
    assert not view["is_known"] and view["groups"][0]["state"] is None
    assert {view["alarms"][each.name] for each in {*alarms.ALARMS} - {*alarms.COUNTERS}} == {None}
    assert watcher.view(healthy["time_ms"])["alarms"] == healthy["alarms"]
    for host in hosts.values():
        host.restart()
    sim.run(20_000)
    assert watcher.view()["alarms"]["UnderReplicatedPartitions"] == 0
    sim.admin().delete_consumer_groups(["billing"])
    sim.run(3_000)
    assert not watcher.view()["groups"]


def test_the_brokers_and_the_watcher_count_the_same_failure():
    strict = mk.NewTopic("strict", 3, 3, {"min.insync.replicas": "3"})
    sim, hosts, watcher = watched(mk.NewTopic("notes", 3, 1), mk.NewTopic("orders", 3, 3), strict)
    producer = sim.producer()
    for _ in range(7):
        producer.send("orders", b"tea", partition=0).result()
    sim.admin().alter_consumer_group_offsets("billing", {("orders", 0): 2})
    hosts[1].kill()
    sim.run(20_000)
    wanted = {
        "UnderReplicatedPartitions": 9,
        "UnderMinIsrPartitionCount": 3,
        "ActiveControllerCount": 1,
        "UncleanLeaderElections": 0,
        "ConsumerLag": 5,
    }
    view = watcher.view(rows=5)
    assert wanted.items() <= view["alarms"].items()
    assert wanted.items() <= served(hosts[2], hosts[3]).items()
    assert (
        view["alarms"]["OfflinePartitionsCount"] == served(hosts[2])["OfflinePartitionsCount"] == 1
    )
    assert [row[1] for row in view["partitions"]] == ["notes", *["strict"] * 3, "orders"]
    assert watcher.view(text="ORDERS-")["partition_count"] == 3
    hosts[1].restart()
    sim.run(8_000)
    assert served(*hosts.values())["IsrExpands"] == watcher.view()["alarms"]["IsrExpands"] == 9


@pytest.mark.parametrize(("min_isr", "count"), [(1, 1), (2, 0)])
def test_an_election_from_outside_the_isr_is_unclean_unless_the_replica_is_eligible(min_isr, count):
    configs = {"unclean.leader.election.enable": "true", "min.insync.replicas": str(min_isr)}
    sim, hosts, watcher = watched(
        mk.NewTopic("orders", 1, 2, configs), replica_lag_time_max_ms=2_000
    )
    leader, follower = watcher.view()["partitions"][0][5]
    sim.cut(f"broker-{leader}", f"broker-{follower}")
    sim.producer(acks=1).send("orders", b"tea").result()
    sim.run(6_000)
    assert watcher.view()["alarms"]["IsrShrinks"] == 1
    hosts[leader].kill()
    sim.run(15_000)
    assert watcher.view()["partitions"][0][3] == follower
    assert watcher.view()["alarms"]["UncleanLeaderElections"] == count
    assert served(hosts[follower])["UncleanLeaderElections"] == count


def test_the_history_is_bounded_in_time_and_in_bytes(monkeypatch):
    sim, _, watcher = watched()
    monkeypatch.setattr(moments, "KEPT_MS", 2_000)
    sim.run(1_000)
    assert len(watcher.history.moments) in (4, 5)
    monkeypatch.setattr(moments, "KEPT_BYTES", 1)
    sim.run(1_000)
    assert len(watcher.history.moments) == 1 and watcher.view(at_ms=0)["is_known"]


def test_a_replica_that_is_being_added_raises_no_alarm():
    sim, hosts, watcher = watched(mk.NewTopic("orders", replicas=[[1, 2]]))
    sim.cut(hosts[3], hosts[1])
    sim.admin().reassign_partitions({("orders", 0): [1, 3]})
    sim.run(500)
    (partition,) = sim.admin().describe_topics(["orders"])["orders"].partitions
    assert (len(partition.replicas), len(partition.in_sync_replicas)) == (3, 2)
    assert served(*hosts.values())["UnderReplicatedPartitions"] == 0
    sim.run(2_000)
    assert len(watcher.view()["partitions"][0][5]) == 3
    assert watcher.view()["alarming_ms"] == []
    hosts[2].close()
    sim.run(2_000)
    assert watcher.view()["alarms"]["UnderReplicatedPartitions"] == 1


def test_a_clean_election_on_a_later_page_is_not_unclean(monkeypatch):
    monkeypatch.setattr(k75_describe_topic_partitions, "LARGEST_PAGE", 1)
    topic = mk.NewTopic("orders", replicas=[[1, 2]] * 3, configs={"min.insync.replicas": "2"})
    sim, hosts, watcher = watched(topic, replica_lag_time_max_ms=2_000)
    sim.cut(hosts[1], hosts[2])
    for partition in range(3):
        sim.producer(acks=1).send("orders", b"tea", partition=partition).result()
    sim.run(6_000)
    assert [row[6] for row in watcher.view()["partitions"]] == [[1]] * 3
    hosts[1].kill()
    sim.run(15_000)
    assert [row[3] for row in watcher.view()["partitions"]] == [2] * 3
    assert watcher.view()["alarms"]["UncleanLeaderElections"] == 0


def test_it_does_not_wait_30_s_for_the_paused_broker_that_it_has_asked():
    sim, hosts, watcher = watched()
    hosts[1].pause()
    sim.run(20_000)
    assert watcher.view()["alarms"]["UnderReplicatedPartitions"] == 3
