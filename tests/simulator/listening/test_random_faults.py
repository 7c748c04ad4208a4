"""Under random faults, `sim.records()` agrees with a real client's reports and with the log."""

from collections import Counter, defaultdict
from random import Random

import pytest

import minikafka as mk
from minikafka.simulator.account.history import records_of
from minikafka.wire.messages.produce import ProduceRequest

confluent_kafka = pytest.importorskip("confluent_kafka")
pytestmark = pytest.mark.slow

BROKERS = ["broker-1", "broker-2", "broker-3"]
GUARANTEES = [{"acks": 1}, {"enable.idempotence": True}, {"acks": "all"}]
FAULT_COUNT = 5


def settings_of(seed, random):
    return GUARANTEES[seed % 3] | {
        "client.id": "shop",
        "log_level": 0,
        "socket.timeout.ms": 600,
        "request.timeout.ms": 400,
        "message.timeout.ms": random.choice([2_500, 60_000, 60_000]),
        "reconnect.backoff.max.ms": 300,
        "topic.metadata.refresh.interval.ms": 500,
        "linger.ms": random.choice([0, 5, 50]),
        "batch.num.messages": random.choice([2, 5, 1_000]),
        "compression.type": random.choice(["none", "gzip"]),
    }


def break_something(sim, host, random):
    """Returns the function that repairs it."""
    match random.choice(["kill", "pause", "isolate", "requests", "responses", "responses", "both"]):
        case "kill":
            host.kill()
            return host.restart
        case "pause":
            host.pause()
            return host.resume
        case "isolate":
            both_ways = random.random() < 0.7
            for other in BROKERS:
                if other != host.name:
                    sim.cut(host.name, other, both_ways=both_ways)
        case "responses":
            sim.cut(host.name, "shop", both_ways=False)
        case kind:
            sim.cut("shop", host.name, both_ways=kind == "both")
    return lambda: sim.heal(host.name)


def play(seed):
    """Returns the simulator, and the delivery report of each value: its error and its place."""
    random = Random(seed)
    sim = mk.Simulator(seed=seed)
    hosts = sim.cluster(
        brokers=3,
        broker_heartbeat_interval_ms=200,
        broker_session_timeout_ms=1_000,
        controller_quorum_fetch_timeout_ms=600,
        controller_quorum_election_timeout_ms=300,
    )
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])])
    values = []
    reports = {}

    def on_delivery(error, message):
        reports[message.value()] = error, (message.partition(), message.offset())

    def produce(rounds):
        for _ in range(rounds):
            for _ in range(random.randrange(5)):
                values.append(b"%d" % len(values))
                shop.produce("t", values[-1], partition=len(values) % 3, on_delivery=on_delivery)
            sim.run(50)

    with sim.listen() as kafka:
        settings = settings_of(seed, random)
        shop = confluent_kafka.Producer(settings | {"bootstrap.servers": kafka.bootstrap_servers})
        shop.list_topics("t", timeout=120)
        for _ in range(FAULT_COUNT):
            produce(random.randrange(2, 10))
            repairs = [break_something(sim, host, random) for host in random.sample(hosts, 2)]
            for repair in repairs:
                produce(random.randrange(5, 35))
                repair()
        assert shop.flush(300) == 0
        shop.close()
    assert reports.keys() == set(values)
    sim.run(10_000)
    return sim, reports


def read_back(sim):
    """The places of each value in the logs."""
    places = defaultdict(list)
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("t", index) for index in range(3)])
    while records := consumer.poll(2_000):
        for record in records:
            places[record.value].append((record.partition, record.offset))
    return places


def requests_with_each_value(sim):
    bodies = [event.what.body for event in sim.trace.of("sent")]
    topics = [topic for body in bodies if type(body) is ProduceRequest for topic in body.topic_data]
    batches = [records_of(part.records) for topic in topics for part in topic.partition_data]
    return Counter(record.value for batch in batches for record in batch)


@pytest.mark.sample(where=lambda seed: seed == 0)
@pytest.mark.search("seed", range(6))
def test_the_records_agree_with_the_delivery_reports_and_the_log(seed):
    sim, reports = play(seed)
    places = read_back(sim)
    rows = sim.records()
    attempts = sorted((row["value"], row["attempts"]) for row in rows)
    assert attempts == sorted(requests_with_each_value(sim).items())
    delivered = {value for value, (error, _) in reports.items() if not error}
    assert delivered | places.keys() <= {row["value"] for row in rows}
    for row in rows:
        error, reported = reports[row["value"]]
        stored = places[row["value"]]
        place = row["partition"], row["offset"]
        is_acknowledged = row["acknowledged_ms"] is not None
        if error is None:
            assert is_acknowledged, row
            if reported[1] is None:  # the response to a later batch has acknowledged it
                reported = stored[0]
            assert place == reported, row
        elif is_acknowledged:  # the client has given up before it read the response
            assert error.code() == confluent_kafka.KafkaError._MSG_TIMED_OUT, row
        else:
            assert place == (stored[0] if stored else (row["partition"], None)), row
        missing = "lost" if is_acknowledged else None
        assert row["fate"] == [missing, "stored", "written twice"][min(2, len(stored))], row
        assert row["copies"] == len(stored), row
        assert row["sent_ms"] is None or row["sent_ms"] <= row["left_ms"], row
