"""Ordinary programs that write to a replicated partition, for Replication and Failover."""

from random import Random

import minikafka as mk
from minikafka import tiny
from minikafka.record.records import records_in

VALUES = ["tea", "김치찌개", "<b>x</b>", "a rather long value for such a small cell"]


def events(sim, *kinds):
    return [each for each in sim.trace.of(*kinds) if each.what["topic"] == "orders"]


def stored(host):
    """The values in a broker's files."""
    names = sorted(name for name in host.files.list("orders-0") if name.endswith(".log"))
    data = b"".join(host.files.read(f"orders-0/{name}") for name in names)
    return [bytes(record.value).decode() for record in records_in(data)]


def started(replicas=3, topic=None, **producer):
    """A run in which "tea" is safe: its simulator, producer, leader and followers."""
    sim = mk.Simulator(seed=8, network=mk.Link(latency_us=10_000))
    brokers = sim.cluster(brokers=replicas, controllers=1)[:replicas]
    new = mk.NewTopic("orders", replication_factor=replicas, configs=topic or {})
    sim.admin().create_topics([new])
    till = sim.producer(client_id="till", linger_ms=0, **producer)
    till.send("orders", b"tea").result()
    sim.run(1_200)
    leader = events(sim, "leads")[-1].node
    return sim, till, *sorted(brokers, key=lambda host: host.name != leader)


def random_run(seed):
    """Sends, faults and repairs. Returns the simulator, the brokers, and each value's future."""
    random = Random(seed)
    sim = mk.Simulator(seed=seed, network=mk.Link(latency_us=random.choice([200, 10_000])))
    count = random.choice([1, 2, 3, 3, 3, 4, 5])
    configs = {"default_replication_factor": count, "broker_session_timeout_ms": 3_000}
    configs["min_insync_replicas"] = random.randint(1, min(2, count))
    if seed % 3 == 0:
        brokers = tiny.cluster(sim, count, **configs)
    else:
        configs["fast_failover_enable"] = random.random() < 0.5
        configs["unclean_leader_election_enable"] = random.random() < 0.5
        brokers = sim.cluster(count, controllers=random.choice([0, 1]), **configs)[:count]
    acks = random.choice([0, 1, 1, "all", "all"])
    producer = sim.producer(
        client_id=random.choice(["till", "a-producer-with-a-very-long-name-indeed"]),
        acks=acks,
        enable_idempotence=acks == "all" and random.random() < 0.6,
        request_timeout_ms=2_000,
        metadata_recovery_strategy="none",  # or send blocks while all brokers are down
        delivery_timeout_ms=random.choice([5_000, 120_000]),
    )
    futures = {"first": producer.send("orders", b"first")}
    sim.run(1_500)

    def repair():
        sim.heal()
        for host in brokers:
            host.resume() if host.alive else host.restart()

    for _ in range(random.randint(1, 6)):
        for _ in range(random.randint(0, 3)):
            value = f"{random.choice(VALUES)} {len(futures)}"
            futures[value] = producer.send(
                "orders", value.encode(), key=random.choice([None, b"k"])
            )
            sim.run(random.choice([0, 6, 18, 300]))
        leader = next(it for it in brokers if it.name == events(sim, "leads")[-1].node)
        host = random.choice([leader, random.choice(brokers)])
        match random.choice(["kill", "crash", "close", "pause", "cut", "mute", "repair"]):
            case "repair":
                repair()
            case "mute":
                sim.cut(host.name, producer.config.client_id, both_ways=False)
            case "cut":
                for other in sim.cluster_hosts():
                    if other is not host:
                        sim.cut(host.name, other.name)
            case fault if host.alive:
                getattr(host, fault)()
        sim.run(random.choice([0, 50, 6_000]))
    if random.random() < 0.6:
        repair()
        sim.run(10_000)
    return sim, brokers, futures


def copied(acks="all", replicas=3, slow_ms=10):
    sim, till, leader, *followers = started(replicas, acks=acks)
    for each in followers[-1:]:
        sim.network.set_link(leader.name, each.name, mk.Link(latency_us=slow_ms * 1_000))
    till.send("orders", b"cake")
    sim.run(1_000)
    return sim


def paused_follower(resumes):
    sim, till, _, follower, _ = started()
    follower.pause()
    till.send("orders", b"cake").result()
    till.send("orders", b"pie").result()
    if resumes:
        follower.resume()
        sim.run(5_000)
    return sim


def refused(recovers=False):
    sim, till, _, *followers = started(topic={"min.insync.replicas": 2})
    for each in followers:
        each.kill()
    sim.run(10_000)
    till.send("orders", b"cake")
    sim.run(3_000)
    if recovers:
        followers[0].restart()
        sim.run(5_000)
    return sim


def lost(returns, values=(b"cake", b"pie")):
    sim, till, leader, *followers = started(acks=1)
    for each in followers:
        sim.cut(leader.name, each.name)
    till.send("orders", values[0]).result()
    leader.kill()
    sim.run(1_000)
    till.send("orders", values[1]).result()
    if returns:
        sim.heal()
        leader.restart()
    sim.run(5_000)
    return sim


def retried(is_idempotent):
    sim, till, leader, *_ = started(enable_idempotence=is_idempotent)
    sim.cut(leader.name, "till", both_ways=False)
    till.send("orders", b"cake")
    sim.run(100)
    leader.kill()
    till.flush()
    return sim


def last_replica_fails(is_unclean):
    sim, till, leader, *followers = started(topic={"unclean.leader.election.enable": is_unclean})
    for each in followers:
        each.kill()
    till.send("orders", b"cake").result()
    leader.kill()
    followers[0].restart()
    sim.run(12_000)
    return sim


def isolated(acks, values=(b"cake", b"pie")):
    sim, till, leader, *_ = started(acks=acks)
    for each in sim.cluster_hosts():
        if each is not leader:
            sim.cut(leader.name, each.name)
    for value in values:
        till.send("orders", value)
        sim.run(100)
    sim.run(12_000)
    sim.heal()
    sim.run(3_000)
    return sim


def moved():
    sim = mk.Simulator(seed=1)
    sim.cluster(3, default_replication_factor=2)
    sim.producer().send("orders", b"tea").result()
    old, kept = events(sim, "leads")[0].what["isr"]
    (new,) = {1, 2, 3} - {old, kept}
    sim.admin().reassign_partitions({("orders", 0): [new, kept]})
    sim.run(3_000)
    return sim, old, new


def sell(sim, till, count):
    """Send this many orders, and give the followers time to copy them."""
    for number in range(count):
        till.send("orders", b"order %d" % number)
        sim.run(2)
    till.flush()
    sim.run(1_000)
