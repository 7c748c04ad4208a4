"""Which replicas stay eligible after a change of min.insync.replicas, and after a restart."""

import pytest

import minikafka as mk
from minikafka.engine.broker.registration import Registration

TOPIC, CLUSTER = ("topic", "t"), ("broker", "")


def degraded():
    """A cluster in which t-0 has the ISR 1 and the eligible replica 3. Broker 4 serves clients."""
    sim = mk.Simulator(1)
    hosts = sim.cluster(4, 1, min_insync_replicas=2)
    admin = mk.Admin("broker-4:9092", world=sim)
    admin.create_topics([mk.NewTopic("t", replicas=[[1, 2, 3]])])
    with sim.producer() as producer:
        producer.send("t", b"kept").result()
    hosts[1].close()
    hosts[2].close()
    return sim, hosts, admin


def state(hosts):
    return hosts[-1].node.image.topics["t"].partitions[0]


@pytest.mark.parametrize(
    ("changes", "eligible"),
    [
        ({TOPIC: "3"}, (3,)),
        ({CLUSTER: "3"}, (3,)),
        ({TOPIC: "1"}, ()),
        ({CLUSTER: "1"}, ()),
        ({TOPIC: "1", CLUSTER: "3"}, ()),
        ({CLUSTER: "3", TOPIC: "1"}, ()),
    ],
)
def test_who_stays_eligible(changes, eligible):
    _, hosts, admin = degraded()
    admin.alter_configs({each: {"min.insync.replicas": value} for each, value in changes.items()})
    assert (state(hosts).isr, state(hosts).eligible_leader_replicas) == ((1,), eligible)


def test_a_complete_replica_leads_after_the_last_leader_has_lost_its_disk():
    sim, hosts, admin = degraded()
    admin.alter_configs({TOPIC: {"min.insync.replicas": "3"}})
    hosts[0].kill()
    for name in hosts[0].files.list():
        hosts[0].files.remove(name)
    for host in hosts[:3]:
        host.restart()
    sim.run(15_000)
    assert (state(hosts).leader, sorted(state(hosts).isr)) == (3, [1, 2, 3])
    with sim.consumer(auto_offset_reset="earliest") as consumer:
        consumer.assign([("t", 0)])
        assert [record.value for record in consumer.poll(2_000)] == [b"kept"]


def without_a_leader(end, is_trusted=False, **configs):
    """Follower 2 ends after eight records, and then leader 1 loses power."""
    sim = mk.Simulator(7)
    sim._trusts_killed_logs = is_trusted
    hosts = sim.cluster(2, 1, min_insync_replicas=2, **configs)
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2]])])
    with sim.producer() as producer:
        for _ in range(8):
            producer.send("t", b"tea").result()
    getattr(hosts[1], end)()
    sim.run(12_000)
    hosts[0].crash()
    sim.run(12_000)
    return sim, hosts


@pytest.mark.parametrize("is_fast", [False, True])
@pytest.mark.parametrize(
    ("end", "is_trusted", "is_eligible"),
    [("kill", True, True), ("kill", False, False), ("close", False, True)],
)
def test_a_killed_replica_stays_eligible_only_on_real_disks(end, is_trusted, is_eligible, is_fast):
    sim, hosts = without_a_leader(end, is_trusted, fast_failover_enable=is_fast)
    hosts[1].restart()
    sim.run(3_000)
    assert state(hosts).leader == (2 if is_eligible else -1)
    hosts[0].restart()
    sim.run(3_000)
    ends = [host.node.replicas.partition("t", 0).log.log_end_offset for host in hosts[:2]]
    assert ends == ([8, 8] if is_eligible else [0, 0])


def test_a_clean_stop_before_the_registration_does_not_undo_a_kill(monkeypatch):
    sim, hosts = without_a_leader("kill")
    with monkeypatch.context() as patch:
        patch.setattr(Registration, "advance", lambda self, now: None)
        hosts[1].restart()
        sim.run(3_000)
        hosts[1].close()
    hosts[1].restart()
    sim.run(3_000)
    assert (state(hosts).leader, state(hosts).eligible_leader_replicas) == (-1, (1,))
