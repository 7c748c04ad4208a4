"""A change of min.insync.replicas keeps the eligible replicas only while nothing is committed."""

import pytest

import minikafka as mk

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
