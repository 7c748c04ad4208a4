"""A broker returns with state that is out of date, and no acknowledged record is lost."""

import pytest

import minikafka as mk
from minikafka.engine.broker import member
from minikafka.engine.log import log
from minikafka.engine.log.checkpoint import HIGH_WATERMARKS, read_offsets
from minikafka.engine.raft.follower import FETCHES
from tests.engine.cluster.trusting import trusting_cluster

T0 = ("t", 0)


class Cluster:
    """Three brokers, a controller, and a topic that broker 1 leads."""

    def __init__(self, **topic_configs):
        self.sim = mk.Simulator(3, trace=False)
        *self.brokers, self.controller = trusting_cluster(self.sim, 3, 1, min_insync_replicas=2)
        self.admin = self.sim.admin()
        self.admin.create_topics([mk.NewTopic("t", 1, 3, configs=topic_configs)])
        self.elect(1, 2, 3)

    @property
    def image(self):
        return self.controller.node.image

    def elect(self, *replicas):
        self.admin.reassign_partitions({T0: replicas})
        self.admin.elect_leaders()
        self.sim.run(1_500)
        assert self.image.topics["t"].partitions[0].leader == replicas[0]

    def recreate(self):
        self.admin.delete_topics(["t"])
        self.admin.create_topics([mk.NewTopic("t", 1, 3)])

    def write(self, value, count=10):
        with self.sim.producer() as producer:
            for _ in range(count):
                producer.send("t", value).result()

    def read(self):
        consumer = self.sim.consumer(auto_offset_reset="earliest")
        consumer.assign([T0])
        return [record.value for _ in range(10) for record in consumer.poll(300)]

    def step(self, *actions):
        for action in actions:
            action()
            self.sim.run(1_500)


@pytest.mark.parametrize("ending", ["kill", "close"])
def test_a_broker_that_stops_while_it_registers_stays_eligible(ending):
    cluster = Cluster()
    first, second, third = cluster.brokers
    cluster.write(b"v")
    cluster.step(third.kill, second.kill, first.crash)
    epoch = cluster.image.brokers[2].broker_epoch
    second.restart()
    cluster.sim.run_until(lambda: cluster.image.brokers[2].broker_epoch != epoch)
    cluster.step(getattr(second, ending), second.restart, first.restart, third.restart)
    assert cluster.read() == [b"v"] * 10


def test_a_recreated_topic_does_not_count_as_lost_records():
    cluster = Cluster()
    cluster.write(b"old")
    third = cluster.brokers[2]
    cluster.step(third.close, cluster.recreate, third.restart)
    assert not third.node.replicas.has_lost_records


def test_a_recreated_topic_does_not_inherit_the_high_watermark():
    cluster = Cluster()
    cluster.write(b"old")
    cluster.sim.run(5_000)
    cluster.recreate()
    cluster.sim.run(100)
    for broker in cluster.brokers:
        assert read_offsets(broker.files, HIGH_WATERMARKS).get(T0, 0) == 0


def test_a_recreated_topic_does_not_inherit_the_log_start_offset():
    cluster = Cluster()
    third = cluster.brokers[2]
    cluster.write(b"old")
    cluster.admin.delete_records({T0: 8})
    cluster.step(third.close, cluster.recreate, third.restart)
    cluster.write(b"new")
    cluster.step(third.kill, third.restart)
    cluster.elect(3, 2, 1)
    assert cluster.read() == [b"new"] * 10


def test_a_recreated_topic_does_not_adopt_a_log_whose_topic_id_was_not_flushed():
    cluster = Cluster()
    third = cluster.brokers[2]
    cluster.recreate()  # so both topics begin with leader epoch 0
    cluster.write(b"old", 5)
    third.files.open("t-0/00000000000000000000.log").flush()
    cluster.step(third.crash, cluster.recreate)
    cluster.write(b"new")
    cluster.step(third.restart)
    cluster.elect(3, 2, 1)
    assert cluster.read() == [b"new"] * 10


def test_a_topic_is_recreated_before_the_controller_notices_a_power_failure():
    cluster = Cluster()
    sim, (first, _, third) = cluster.sim, cluster.brokers
    cluster.admin = mk.Admin(first.address, world=sim)

    def recreate():  # with broker 3 as a follower in leader epoch 0
        cluster.recreate()
        if cluster.image.topics["t"].partitions[0].leader == 3:
            recreate()

    recreate()
    cluster.write(b"old", 1)
    third.files.open("t-0/00000000000000000000.log").flush()
    sim.cut(third.name, cluster.controller.name)
    third.crash()
    recreate()
    future = sim.producer().send("t", b"new")
    cluster.step(third.restart, sim.heal, future.result)
    cluster.elect(3, 2, 1)
    assert cluster.read() == [b"new"]


@pytest.mark.parametrize("ending", ["kill", "close"])
def test_records_survive_the_loss_of_the_topic_id_on_all_brokers(ending):
    cluster = Cluster()
    cluster.write(b"v")
    cluster.controller.kill()  # so the ISR stays as it is
    for broker in cluster.brokers:
        getattr(broker, ending)()
        broker.files.remove("t-0/partition.metadata")
    for host in *cluster.brokers, cluster.controller:
        host.restart()
    cluster.sim.run(3_000)
    assert cluster.read() == [b"v"] * 10


def test_a_missing_log_is_still_noticed_after_an_interrupted_start(monkeypatch):
    cluster = Cluster()
    first, second, third = cluster.brokers
    cluster.write(b"v")
    cluster.sim.run(5_000)
    cluster.step(first.kill, second.kill, third.kill)
    third.files.remove("t-0")
    with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
        patch.setattr(member, "write_epoch", lambda *_: 1 / 0)
        cluster.step(third.restart)
    cluster.step(third.kill, third.restart, second.restart, first.restart)
    assert cluster.read() == [b"v"] * 10


def test_a_closed_segment_loses_its_end_before_the_first_checkpoint(monkeypatch):
    cluster = Cluster(**{"internal.segment.bytes": 500})
    third = cluster.brokers[2]

    def flush_later(files, flush=log.flush_later):  # the flush never finishes on broker 3
        return (lambda: False) if files[0]._disk is third.files else flush(files)

    with monkeypatch.context() as patch:
        patch.setattr(log, "flush_later", flush_later)
        cluster.write(b"v")
        third.crash()
    cluster.step(third.restart)
    cluster.elect(3, 2, 1)
    assert cluster.read() == [b"v"] * 10


def test_a_leader_that_missed_an_epoch_forgets_the_offsets_of_its_followers():
    cluster = Cluster()
    sim, (first, second, third) = cluster.sim, cluster.brokers
    producer = sim.producer()
    producer.send("t", b"a").result()
    cluster.admin = mk.Admin(third.address, world=sim)
    sim.cut(first.name, second.name)
    sim.cut(first.name, cluster.controller.name)
    sim.run(600)
    future = producer.send("t", b"b")
    sim.run(100)
    cluster.elect(2, 1, 3)  # broker 3 truncates "b"
    sim.cut(first.name, third.name)
    second.kill()
    sim.run(200)
    sim.heal(first.name, cluster.controller.name)
    sim.run(1_000)
    first.kill()
    sim.heal()
    cluster.step(second.restart, first.restart)
    future.result()
    assert cluster.read() == [b"a", b"b"]


def test_an_unclean_election_lowers_the_stored_log_start_offset():
    cluster = Cluster(**{"unclean.leader.election.enable": "true"})
    first, second, third = cluster.brokers
    cluster.write(b"v", 2)
    cluster.step(third.kill)
    cluster.write(b"lost")
    cluster.admin.delete_records({T0: 8})
    cluster.step(second.close, first.close, third.restart, first.restart, second.restart)
    cluster.write(b"v")
    cluster.step(first.kill, first.restart)
    cluster.elect(1, 2, 3)
    assert cluster.read() == [b"v"] * 10  # the first two records stay deleted


def test_a_broker_without_a_controller_forgets_the_requests_of_closed_connections():
    cluster = Cluster()
    first = cluster.brokers[0]
    cluster.step(cluster.admin.close, cluster.controller.kill, *(b.kill for b in cluster.brokers))
    first.restart()
    with cluster.sim.admin(default_api_timeout_ms=1_000) as admin, pytest.raises(mk.KafkaError):
        admin.list_topics()
    cluster.sim.run(100)
    assert not first.node._deferred


@pytest.mark.parametrize(("lead_ms", "count"), [(0, 0), (70_000, 1)])
def test_offsets_do_not_expire_early_after_the_clock_was_set_back(lead_ms, count):
    sim = mk.Simulator(1, trace=False)
    (host,) = sim.cluster(1, offsets_retention_minutes=1, offsets_retention_check_interval_ms=5_000)
    host.node.groups.clock_lead_us = lambda: lead_ms * 1_000
    admin = sim.admin()
    admin.create_topics([mk.NewTopic("t")])
    admin.alter_consumer_group_offsets("g", {T0: 0})
    sim.run(70_000)
    assert len(admin.list_consumer_group_offsets("g")) == count


@pytest.mark.parametrize("cut_ms", [3_000, 15_000])
def test_a_broker_that_starts_while_it_is_cut_off_joins_later(cut_ms):
    cluster = Cluster()
    first = cluster.brokers[0]
    cluster.step(cluster.admin.close, first.kill)
    cluster.sim.cut(first.name, cluster.controller.name)
    first.restart()
    cluster.sim.run(cut_ms)
    cluster.sim.heal()
    assert cluster.sim.run_until(lambda: not cluster.image.brokers[1].fenced, 3_000)


def test_a_starting_broker_retries_a_fetch_that_has_timed_out():
    cluster = Cluster()
    sim, first = cluster.sim, cluster.brokers[0]
    cluster.step(cluster.admin.close, first.kill)
    first.restart()
    connection = first.node.quorum_peers.connections.connection("controller-4:9093", FETCHES)
    sim.run_until(lambda: connection.versions is not None)
    sim.cut(first.name, cluster.controller.name)
    sim.run(3_000)
    sim.heal()
    assert sim.run_until(lambda: not cluster.image.brokers[1].fenced, 3_000)
