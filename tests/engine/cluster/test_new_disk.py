"""A broker returns with its old id and an empty disk."""

import minikafka as mk


def erase(files, directory=""):
    for name in files.list(directory):
        files.remove(f"{directory}/{name}".lstrip("/"))


def shop(replicas):
    sim = mk.Simulator(7)
    brokers = sim.cluster(brokers=2, controllers=1)[:2]
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[replicas])])
    sim.producer().send("orders", b"old").result()
    return sim, brokers


def test_it_leads_its_unreplicated_partition_from_offset_0():
    sim, (broker, _) = shop([1])
    broker.close()
    erase(broker.files)
    broker.restart()
    assert sim.producer(max_block_ms=20_000).send("orders", b"new").result(20_000).offset == 0


def test_it_does_not_lead_a_partition_whose_other_replica_still_has_records():
    sim, (leader, follower) = shop([1, 2])
    follower.close()
    leader.close()
    follower.restart()
    sim.run(20_000)
    erase(leader.files)
    leader.restart()
    sim.run(20_000)
    assert sim.admin().describe_topics(["orders"])["orders"].partitions[0].leader != 1
