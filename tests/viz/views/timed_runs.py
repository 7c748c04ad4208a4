"""Small programs, as a reader would write them, for Batching and Fetching."""

from contextlib import suppress
from random import Random

import minikafka as mk
from minikafka import tiny

VALUES = [b"tea", b"tea", None, b"", b"\0\xff", b"<b>x</b>", "녹차 한 잔".encode(), b"long " * 60]


def messages(trace, kind, name):
    return [event for event in trace.of(kind) if type(event.what.body).__name__ == name]


def shop(count=12, gap_ms=3, partitions=1, flush=True, **configs):
    sim = mk.Simulator(seed=4)
    sim.broker(num_partitions=partitions)
    producer = sim.producer(**configs)
    for number in range(count):
        key = b"k%d" % number if partitions > 1 else None
        producer.send("orders", b"order %d" % number, key)
        sim.run(gap_ms)
    if flush:
        producer.flush()
    return sim


def broker_down(restarts=False):
    sim = mk.Simulator(seed=4)
    broker = sim.broker()
    producer = sim.producer(
        batch_size=200, buffer_memory=800, max_block_ms=2_000, metadata_recovery_strategy="none"
    )
    producer.send("orders", b"tea").result()
    broker.kill()
    if restarts:
        sim.call_later(500, broker.restart)
    with suppress(mk.KafkaError):
        for number in range(14):
            sim.run(2)
            producer.send("orders", b"a very large and heavy order %d" % number)
        producer.flush()
    return sim


def lost_answer(**configs):
    sim = mk.Simulator(seed=4)
    sim.broker()
    producer = sim.producer(request_timeout_ms=1_000, **configs)
    producer.send("orders", b"tea").result()
    sim.cut("broker-1", "producer-1", both_ways=False)
    sim.call_later(1_020, sim.heal)
    producer.send("orders", b"milk").result()
    return sim


def billing(old=0, new=0, work_ms=0, seek=None, polls=3, **configs):
    """`old` orders are in the log before the consumer starts, and `new` ones follow."""
    sim = mk.Simulator(seed=4)
    sim.broker()
    sim.admin().create_topics([mk.NewTopic("orders")])
    producer = sim.producer(linger_ms=0)
    for number in range(old):
        producer.send("orders", b"order %d" % number).result()
    consumer = sim.consumer(client_id="billing", **{"auto_offset_reset": "earliest", **configs})
    consumer.assign([("orders", 0)])
    if seek is not None:
        consumer.seek(("orders", 0), seek)
    for number in range(new):
        sim.call_later(40 + 60 * number, lambda n=number: producer.send("orders", b"new %d" % n))
    for _ in range(polls):
        consumer.poll(600)
        sim.run(work_ms)
    return sim


class RandomStory:
    """Sends, polls and faults. `sent` and `polled` are what the program itself has seen."""

    def __init__(self, seed, is_tiny):
        random = Random(seed)
        self.sim = sim = mk.Simulator(seed=seed)
        self.sent, self.polled = [], []
        topic = random.choice(["t", "a-topic-with-a-very-long-name-indeed"])
        count, partitions = random.choice([1, 1, 3]), random.choice([1, 1, 2, 6])
        layout = {"num_partitions": partitions, "default_replication_factor": count}
        sending = {
            "client_id": "shop",
            "linger_ms": random.choice([0, 5, 40]),
            "batch_size": random.choice([100, 400, 16_384]),
            "acks": random.choice([1, -1]),
            "request_timeout_ms": 300,
        }
        self.fetching = fetching = {
            "client_id": "billing",
            "auto_offset_reset": "earliest",
            "fetch_min_bytes": random.choice([1, 300]),
            "fetch_max_wait_ms": random.choice([20, 200]),
            "max_poll_records": random.choice([2, 500]),
            "max_partition_fetch_bytes": random.choice([200, 100_000]),
        }
        if is_tiny:
            hosts = tiny.cluster(sim, count, **layout)
            producer = tiny.Producer(sim, sim.address(), topic, **sending)
            consumer = tiny.Consumer(sim, sim.address(), topic, **fetching)
        else:
            hosts = list(sim.cluster(count, **layout)) if count > 1 else [sim.broker(**layout)]
            producer = sim.producer(delivery_timeout_ms=random.choice([400, 9_000]), **sending)
            consumer = sim.consumer(**fetching)
            consumer.assign([(topic, index) for index in range(partitions)])
        for _ in range(random.choice([1, 5, 12, 40])):
            record = random.choice(VALUES), random.choice([None, b"al", "김".encode(), b"k" * 40])
            self.sent.append(producer.send(*record) if is_tiny else producer.send(topic, *record))
            sim.run(random.choice([0, 0, 1, 4, 30]))
            if random.random() < 0.4:
                got = consumer.poll(random.choice([0, 20]))
                self.polled += [it for each in got.values() for it in each] if is_tiny else got
            host, luck = random.choice(hosts), random.random()
            if luck < 0.03 and host.alive:
                host.kill()
                sim.call_later(200, host.restart)
            elif luck < 0.06:
                sim.cut(host.name, "shop", both_ways=False)
                sim.call_later(400, sim.heal)
        if random.random() < 0.6:
            producer.flush()
        sim.run(random.choice([0, 300]))
