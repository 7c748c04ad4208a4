"""A broker misses several metadata changes and then receives them all at once."""

import pytest

import minikafka as mk

pytestmark = pytest.mark.slow


def change_something(admin, random, topics):
    name = random.choice("abc")
    if name not in topics:
        topics[name] = 2
        admin.create_topics([mk.NewTopic(name, 2, 3, configs={"retention.ms": "9000000"})])
        return
    match random.choice(("delete", "grow", "configure", "move")):
        case "delete":
            del topics[name]
            admin.delete_topics([name])
        case "grow":
            topics[name] += 1
            admin.create_partitions({name: topics[name]})
        case "configure":
            admin.alter_configs({("topic", name): {"retention.ms": random.choice((None, 10**8))}})
        case "move":
            admin.reassign_partitions({(name, 0): random.sample([1, 2, 3, 4], 3)})


@pytest.mark.sample(where=lambda seed: seed < 3)
@pytest.mark.parametrize("snapshot_bytes", [100, 1 << 20])
@pytest.mark.search("seed", range(12))
def test_a_broker_ends_up_with_the_logs_and_configs_of_the_metadata(seed, snapshot_bytes):
    sim = mk.Simulator(seed, trace=False)
    *brokers, controller = sim.cluster(
        brokers=4, controllers=1, metadata_log_max_record_bytes_between_snapshots=snapshot_bytes
    )
    admin, random, topics = sim.admin(), sim.random_for("test"), {}
    for _ in range(4):
        change_something(admin, random, topics)
    sim.cut("broker-4", controller.name)
    for _ in range(12):
        change_something(admin, random, topics)
        sim.run(random.choice((1, 1_500)))
    sim.heal()
    sim.run(10_000)
    image = controller.node.image
    for number, host in enumerate(brokers, 1):
        logs = host.node.replicas.logs.logs
        assert {key: log.config.retention_ms for key, log in logs.items()} == {
            (topic.name, index): int(image.topic_configs(topic.name).get("retention.ms", 604800000))
            for topic, index, partition in image.partitions()
            if number in partition.replicas
        }
    assert all({*each.isr} == {*each.replicas} for _, _, each in image.partitions())
