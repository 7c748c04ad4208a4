"""Programs such as a reader writes, for the tests of Segments, Offsets and Groups."""

import minikafka as mk

WORDS = [b"tea", b"cake", b"soup", b"pie", b"bun", b"rice"]
ODD = [None, b"", b"\0\xff", "김치찌개".encode(), b"<b>x</b>", b"a long value " * 9, b"tea", b"tea"]
CLASSIC = {"session_timeout_ms": 6_000, "heartbeat_interval_ms": 1_000}
PROTOCOLS = {
    "eager": {**CLASSIC, "partition_assignment_strategy": "range"},
    "cooperative": {**CLASSIC, "partition_assignment_strategy": "cooperative-sticky"},
    "KIP-848": {"group_protocol": "consumer"},
}


def shop(records=6, partitions=1, pause_ms=0, value=None, **configs):
    """A simulator and its producer, which has written to each partition of "meals" in turn."""
    sim = mk.Simulator(seed=3)
    sim.broker(log_retention_check_interval_ms=1_000)
    configs = {name.replace("_", "."): str(each) for name, each in configs.items()}
    sim.admin().create_topics([mk.NewTopic("meals", partitions, configs=configs)])
    sim.admin().list_consumer_group_offsets("kitchen")  # so that members can start together
    producer = sim.producer(client_id="till")
    for n in range(records):
        producer.send("meals", value or WORDS[n % 6], partition=n % partitions).result()
        sim.run(pause_ms)
    return sim, producer


def reader(sim, name, count, **configs):
    """A consumer that has read this many records from partition 0."""
    consumer = sim.consumer(
        client_id=name, auto_offset_reset="earliest", max_poll_records=1, **configs
    )
    consumer.assign([("meals", 0)])
    for _ in range(count):
        assert consumer.poll(1_000)
    return consumer


def large():
    sim, producer = shop(0, 12, internal_segment_bytes=8_000, index_interval_bytes=1_000)
    for n in range(10_000):
        producer.send("meals", b"order %d" % n, key=b"k%d" % (n % 97))
        if n % 50 == 0:
            producer.flush()
    producer.flush()
    return sim


class Cook:
    """A group member in a process. The test may stop it, slow it down, or end its commits."""

    def __init__(self, sim, name, protocol="eager", **configs):
        self.configs = {**PROTOCOLS[protocol], **configs}
        self.runs = self.commits = True
        self.sleep_ms = 0
        self.read = []
        self.process = sim.process(self.program, name)

    async def program(self, app):
        self.consumer = consumer = app.consumer(
            group_id="kitchen",
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            **self.configs,
        )
        consumer.subscribe("meals")
        while self.runs:
            records = await consumer.poll(300)
            self.read += [(each.partition, each.offset) for each in records]
            if self.sleep_ms:
                await app.sleep(self.sleep_ms)
            if records and self.commits:
                consumer.commit_async()
        await consumer.close()


def kitchen(what, protocol="eager", partitions=3):
    """Ann and Bob share "meals". Then Cy joins, or Bob leaves, is killed or becomes slow."""
    sim, producer = shop(2 * partitions, partitions)

    def serve(ms):
        for n in range(2 * partitions):
            producer.send("meals", WORDS[n % 6], partition=n % partitions)
        sim.run(ms)

    Cook(sim, "Ann", protocol)
    bob = Cook(sim, "Bob", protocol, max_poll_interval_ms=8_000)
    sim.run(15_000)
    bob.commits = what in ("join", "leave")
    serve(1_000)
    if what == "join":
        Cook(sim, "Cy", protocol)
    elif what == "kill":
        bob.process.kill()
    bob.runs = what != "leave"
    bob.sleep_ms = 100_000 * (what == "slow")
    sim.run(55_000 if (what, protocol) == ("kill", "KIP-848") else 15_000)
    serve(1_000)
    return sim


def state_of(sim):
    """Everything that a view must leave as it is."""
    disks = [(it.files.busy_us, it.files.reads, it.files.list()) for it in sim.broker_hosts()]
    return sim.now, len(sim.trace), len(sim.trace.calls), disks


def marked(view, *marks):
    """The records with one of these marks in the last picture, as (partition's number, offset)."""
    rows = zip(view.film["lanes"], view.film["steps"][-1]["rows"], strict=True)
    return [
        (lane["index"], offset)
        for lane, row in rows
        for stripe in row["stripes"] + row["covered"]
        for offset in range(stripe["first"], stripe["end"])
        if stripe.get("mark") in marks
    ]


def colours_of(row):
    return [it.get("colour", 0) for it in row["stripes"] for _ in range(it["first"], it["end"])]


def billing(commits_first, bill=None, work_ms=200, records=6):
    """A program takes three meals with each poll. It is killed after the fifth, and restarted."""
    sim, _ = shop(records)
    done = []

    async def program(app):
        configs = {"auto_offset_reset": "earliest", "enable_auto_commit": False, **CLASSIC}
        consumer = app.consumer(group_id="g", max_poll_records=3, **configs)
        producer = app.producer()
        consumer.subscribe("meals")
        while True:
            meals = await consumer.poll(500)
            if commits_first:
                await consumer.commit()
            for meal in meals:
                await app.sleep(work_ms)
                if bill:
                    await producer.send("bills", bill(meal.value))
                done.append(meal)
            await consumer.commit()

    process = sim.process(program, "billing")
    sim.run_until(lambda: len(done) >= 5)
    sim.run(100)
    process.kill()
    process.restart()
    sim.run(12_000)
    return sim
