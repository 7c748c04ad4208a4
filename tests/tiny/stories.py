"""Stories for the tiny Kafka. `search` adds the faults, and judges what the clients see."""

from collections import defaultdict
from contextlib import suppress
from functools import partial

import minikafka as mk
from minikafka import tiny
from minikafka.record.batch import batches
from minikafka.record.builder import BatchBuilder
from minikafka.tiny.tasks import Tasks
from minikafka.wire.messages.fetch import FetchRequest
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import partitions_of, with_partitions

QUICK = {"broker_session_timeout_ms": 1_500, "replica_lag_time_max_ms": 2_000}
MEMBER = {
    "session_timeout_ms": 6_000,
    "heartbeat_interval_ms": 500,
    "auto_offset_reset": "earliest",
}
PATIENCE_MS = 90_000


def start(sim, partitions=2, copies=3, **configs):
    hosts = tiny.cluster(sim, **QUICK | configs)
    admin = sim.admin()
    while True:  # a fault can strike after the topic is created, and before the response
        try:
            admin.create_topics([mk.NewTopic("orders", partitions, copies)])
            return hosts
        except mk.KafkaError as error:
            if error.code == mk.ErrorCode.TOPIC_ALREADY_EXISTS:
                return hosts
            if not error.retriable:
                raise


def shop(sim, acks="all", copies=3):
    start(sim, 1, copies)
    till = sim.producer(acks=acks, request_timeout_ms=1_000)
    sim.arrivals(0.01, lambda: till.send("orders", b"tea"))
    sim.run(8_000)


def roaming_reader(sim):
    """A leader that is also the controller loses its peers, but clients still reach it.

    A client writes to every broker, and takes its position to each, as with old metadata. If a
    replaced leader calls that position out of range, a consumer skips or repeats records.
    """
    # As with the defaults, the controller resigns before either timeout is over.
    hosts = start(sim, 3, broker_session_timeout_ms=8_000, replica_lag_time_max_ms=8_000)
    client, codes, position = Tasks("client"), set(), 0
    controller = next(host for host in hosts if host.node.metadata.is_leader)
    key = "orders", controller.node_id - 1

    async def keep_writing(address):
        while True:
            batch = BatchBuilder()
            batch.append(client.now // 1_000, None, b"%d" % client.request_count)
            data = {key: {"records": batch.build()}}
            with suppress(mk.KafkaError):
                request = with_partitions(ProduceRequest, data, acks=-1, timeout_ms=2_500)
                await client.ask(address, request)
            await client.sleep(50)

    async def keep_reading(address):
        nonlocal position
        while True:
            with suppress(mk.KafkaError):
                request = with_partitions(FetchRequest, {key: {"fetch_offset": position}})
                result = partitions_of(await client.ask(address, request))[key]
                codes.add(result.error_code)
                position = max(position, 0 if result.error_code else result.high_watermark)
            await client.sleep(100)

    for host in hosts:
        client.spawn(keep_writing(f"{host.name}:9092"))
        client.spawn(keep_reading(f"{host.name}:9092"))
    sim.host(client)
    sim.run(client.random.randrange(500, 2_500))  # at any time between two heartbeats
    for other in hosts:
        if other is not controller:
            sim.cut(controller.name, other.name)
    sim.run(13_000)
    assert mk.ErrorCode.OFFSET_OUT_OF_RANGE not in codes, "a committed offset is out of range"


def unanswered_proposal(sim):
    """A follower rejoins the ISR unknown to its leader, falls behind again, and is elected."""
    hosts = start(sim, 3, 2, broker_session_timeout_ms=8_000)
    controller = next(host for host in hosts if host.node.metadata.is_leader)
    states = controller.node.topics["orders"].values()
    state = next(each for each in states if controller.node_id not in each.replicas)
    leader, follower = (hosts[node_id - 1] for node_id in state.replicas)
    till = sim.producer(request_timeout_ms=1_000)
    sim.arrivals(0.01, lambda: till.send("orders", b"tea", partition=state.index))
    sim.cut(leader.name, follower.name)
    sim.run(3_000)  # the follower leaves the ISR
    sim.cut(controller.name, leader.name, both_ways=False)
    sim.heal(leader.name, follower.name)
    sim.run(600)
    sim.cut(leader.name, follower.name)
    sim.run(600)
    sim.cut(leader.name, controller.name)
    sim.run(10_000)


class Seen:
    """What the readers have seen at each offset. No two of them may differ."""

    def __init__(self):
        self.logs = defaultdict(dict)

    def add(self, partition, record):
        log = self.logs[partition]
        assert log.setdefault(record.offset, record.value) == record.value, "a record has changed"
        assert record.offset == 0 or record.offset - 1 in log, "a reader has skipped a record"

    def __len__(self):
        return sum(map(len, self.logs.values()))

    def require(self, count):
        """The numbers below `count` are there once each, and in order within a partition."""
        logs = [[int(value) for value in log.values()] for log in self.logs.values()]
        assert sorted(each for log in logs for each in log) == [*range(count)], "lost or repeated"
        assert all(log == sorted(log) for log in logs), "records are out of order"


def group(sim):
    """The engine's producer, and a group of two of its consumers, on tiny brokers."""
    start(sim, min_insync_replicas=2, log_segment_bytes=2_000)
    till, seen, sent = sim.producer(request_timeout_ms=2_000), Seen(), []

    def sell():
        sent.append(till.send("orders", b"%d" % len(sent), key=b"%d" % (len(sent) % 5)))

    def read(consumer):
        records = consumer.poll()
        for record in records:
            seen.add(record.partition, record)
        if records:
            with suppress(mk.KafkaError):
                consumer.commit_async(callback=lambda *_: None)

    for name in "ab":
        consumer = sim.consumer(client_id=name, group_id="g", enable_auto_commit=False, **MEMBER)
        consumer.subscribe("orders")
        sim.arrivals(0.01, partial(read, consumer))
    stop = sim.arrivals(0.006, sell)
    sim.run(8_000)
    stop()
    sim.run_until(lambda: len(seen) >= len(sent) and all(it.done() for it in sent), PATIENCE_MS)
    assert all(each.done() and each.error() is None for each in sent), "a send has failed"
    seen.require(len(sent))


def own_clients(sim):
    """The same with tiny's own producer and consumers."""
    start(sim, min_insync_replicas=2, log_segment_bytes=2_000)
    at, seen = (sim, sim.address(), "orders"), Seen()
    till = tiny.Producer(*at, request_timeout_ms=2_000)
    members = [tiny.Consumer(*at, name, 2_000, "g", **MEMBER) for name in "ab"]

    def read():
        for member in members:
            polled = member.poll(50)
            for partition, records in polled.items():
                for record in records:
                    seen.add(partition, record)
            if polled:
                member.commit()

    count, end = 0, sim.now + 8_000_000
    while sim.now < end:
        till.send(b"%d" % count, b"%d" % (count % 5))
        count += 1
        read()
    till.flush()
    while len(seen) < count and sim.now < end + PATIENCE_MS * 1_000:
        read()
    seen.require(count)


def flip(files, path, position, bits):
    """Change some bits of a file, which a running broker may have open."""
    file = files.open(path)
    rest = bytearray(file.read(position, file.size_bytes - position))
    rest[0] ^= bits
    file.truncate(position)
    file.append(rest)
    file.flush()


def damage(files, random):
    """Do one thing to a stopped broker's disk."""
    folders = [name for name in files.list() if name not in ("cut_off", "epochs")]
    folder = random.choice(folders)
    paths = [f"{folder}/{name}" for name in files.list(folder)]
    if files.exists(f"epochs/{folder}/starts"):
        paths.append(f"epochs/{folder}/starts")
    path = random.choice([each for each in paths if files.read(each)] or paths)
    size = len(files.read(path))
    bits = random.choice([1, 2, 255])
    ways = ["byte", "header", "epoch", "shorten", "last batch", "file", "folder", "disk"]
    how = random.choice(ways)
    if how == "disk":
        for name in files.list():
            files.remove(name)
    elif how == "folder":
        files.remove(folder)
    elif how == "file" or size == 0:
        files.remove(path)
    elif how == "byte":
        flip(files, path, random.randrange(size), bits)
    elif how == "shorten" or not path.endswith(".log"):
        files.replace(path, files.read(path)[: random.randrange(size)])
    else:
        starts = [position for position, _ in batches(files.read(path))]
        start = random.choice([starts[-1], random.choice(starts)])
        if how == "header":  # the checksum does not cover its first 17 bytes
            flip(files, path, start + random.randrange(17), bits)
        elif how == "epoch":
            flip(files, path, start + 15, random.randrange(1, 8))  # to a plausible one
        else:
            files.replace(path, files.read(path)[: starts[-1]])


def is_in_sync(hosts):
    """Whether all brokers serve, and all of them see each replica in its ISR."""
    if not all(host.alive and host.node.may_serve() for host in hosts):
        return False
    topics = [topic for host in hosts for topic in host.node.topics.values()]
    states = [state for topic in topics for state in topic.values()]
    return all(state.leader != -1 and len(state.isr) == 3 for state in states)


def restart_in_any_order(sim, hosts, random, pauses_ms):
    for host in random.sample(hosts, len(hosts)):
        if not host.alive:
            host.restart()
        sim.run(random.choice(pauses_ms))


def damage_a_stopped_broker(sim, hosts, random):
    """Others may be down too, and the ISR may already have shrunk."""
    stopped = random.sample(hosts, random.choice([1, 1, 2, 3]))
    for host in stopped:
        sim.run(random.choice([0, 0, 300, 2_500]))
        if host.alive:
            host.crash()
    victim = random.choice(stopped)
    if victim.alive:  # an act of the search has restarted it
        victim.crash()
    damage(victim.files, random)
    restart_in_any_order(sim, stopped, random, [0, 0, 300, 2_500])


def damage_a_running_broker(sim, hosts, random):
    """Its last batch is damaged before another broker has copied it. Later, all of them restart."""
    behind, victim = random.sample(hosts, 2)
    if behind.alive:
        behind.crash()
    sim.run(3_500)
    folder = random.choice(["orders-0", "orders-1", "__cluster_metadata-0"])
    files = victim.files
    names = files.list(folder) if files.exists(folder) else []
    logs = [f"{folder}/{name}" for name in names if name.endswith(".log")]
    for path in [each for each in logs if files.read(each)][-1:]:
        start, header = [*batches(files.read(path))][-1]
        position = random.choice([15, random.randrange(17), random.randrange(header.size_bytes)])
        flip(files, path, start + position, random.choice([1, 2, 255]))
    if not behind.alive:
        behind.restart()
    try:
        sim.run(2_500)
    except OSError as error:
        assert f"{folder} is damaged" in str(error)
    for host in hosts:
        if host.alive:
            host.crash()
    restart_in_any_order(sim, hosts, random, [0, 300, 4_000])


def damaged_disks(sim):
    """Three times, one disk is damaged. The next damage waits until all are in sync again."""
    hosts = start(sim, min_insync_replicas=2, log_segment_bytes=1_000)
    random, sent = sim.random_for("disks"), []
    till = sim.producer(request_timeout_ms=2_000, delivery_timeout_ms=600_000)
    till.partitions_for("orders")  # or `send` might wait for brokers that only this story restarts

    def sell():
        sent.append(till.send("orders", b"%d" % len(sent), key=b"%d" % (len(sent) % 5)))

    stop = sim.arrivals(0.008, sell)
    for _ in range(3):
        sim.run(random.randrange(1_000))
        strike = random.choice([damage_a_stopped_broker] * 3 + [damage_a_running_broker])
        strike(sim, hosts, random)
        assert sim.run_until(lambda: is_in_sync(hosts), PATIENCE_MS), "a broker does not return"
    stop()
    sell()
    sim.run_until(lambda: all(each.done() for each in sent), PATIENCE_MS)
    assert all(each.done() and each.error() is None for each in sent), "a send has failed"
    reader, seen, end = sim.consumer(**MEMBER), Seen(), sim.now + PATIENCE_MS * 1_000
    reader.assign([("orders", 0), ("orders", 1)])
    while len(seen) < len(sent) and sim.now < end:
        for record in reader.poll(1_000):
            seen.add(record.partition, record)
    seen.require(len(sent))
