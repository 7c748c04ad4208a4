"""A read_committed consumer sees no aborted record, whatever has happened to the derived files."""

from random import Random

import pytest

import minikafka as mk
from minikafka.engine.log.transactions import ENTRY

COUNT = 24
COMMITTED = [b"committed %d" % number for number in range(0, COUNT, 2)]


def stopped(how="close", **configs):
    """A broker whose log has several segments, in which every other transaction is aborted."""
    sim = mk.Simulator(1)
    broker = sim.broker(transaction_state_log_num_partitions=1)
    configs = {"internal.segment.bytes": 900, "index.interval.bytes": 1, **configs}
    sim.admin().create_topics([mk.NewTopic("t", 1, 1, configs)])
    with sim.producer(transactional_id="a") as producer:
        producer.init_transactions()
        for number in range(COUNT):
            producer.begin_transaction()
            word = b"aborted" if number % 2 else b"committed"
            producer.send("t", b"%s %d" % (word, number), key=b"%d" % number).result()
            (producer.abort_transaction if number % 2 else producer.commit_transaction)()
            sim.run(70_000 if number == COUNT // 2 else 10)  # the checkpoints cover half of the log
    getattr(broker, how)()
    return sim, broker


def paths(broker, *endings):
    found = broker.files.list() + [f"t-0/{name}" for name in broker.files.list("t-0")]
    return [path for path in found if path.endswith(endings)]


def read(sim, broker):
    broker.restart()
    configs = {"isolation_level": "read_committed", "max_partition_fetch_bytes": 300}
    with sim.consumer(auto_offset_reset="earliest", **configs) as consumer:
        consumer.assign([("t", 0)])
        values = []
        while consumer.position(("t", 0)) < 2 * COUNT:
            values += [record.value for record in consumer.poll(100)]
    return values


def rebuilt(sim):
    return [event.what["base_offset"] for event in sim.trace if event.kind == "index_rebuilt"]


@pytest.mark.sample(where=lambda hours: hours == 0)
@pytest.mark.parametrize("hours", [0, 25])
@pytest.mark.parametrize("endings", [("index",), ("index", ".snapshot", "-checkpoint")])
def test_all_indexes_are_missing(endings, hours):
    sim, broker = stopped()
    sim.run(hours * 3_600_000)  # after a day, the producer has expired
    for path in paths(broker, *endings):
        broker.files.remove(path)
    assert read(sim, broker) == COMMITTED


@pytest.mark.slow
@pytest.mark.parametrize("how", ["close", "kill"])
@pytest.mark.parametrize("which", [0, 1, -1])
@pytest.mark.parametrize("damage", ["remove", "empty", "one entry less", "another producer"])
def test_one_transaction_index_is_wrong(how, which, damage):
    sim, broker = stopped(how)
    path = paths(broker, ".txnindex")[which]
    data = broker.files.read(path)
    if damage == "remove":
        broker.files.remove(path)
    elif damage == "another producer":
        broker.files.rot(path, 9)
    else:
        broker.files.replace(path, b"" if damage == "empty" else data[: -ENTRY.size])
    assert read(sim, broker) == COMMITTED
    assert broker.files.read(path) == data
    if how == "close":
        assert rebuilt(sim) == [int(path[4:24])]


def test_a_wrong_offset_index_hides_no_abort():
    _, broker = stopped()
    for path in paths(broker, ".index"):
        data = bytearray(broker.files.read(path))
        data[3:-8:8] = bytes(len(data[3:-8:8]))  # each entry but the last names the first offset
        broker.files.replace(path, bytes(data))
    broker.restart()
    log = broker.node.replicas.partition("t", 0).log
    assert [each.first_offset for each in log.aborted_transactions(0, 200)][:1] == [2]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_any_derived_files_are_damaged(seed):
    random = Random(seed)
    policy = {"cleanup.policy": random.choice(("delete", "compact"))}
    sim, broker = stopped(random.choice(("close", "kill")), **policy)
    for path in paths(broker, "index", ".snapshot", "-checkpoint"):
        data, action = broker.files.read(path), random.randrange(5)
        if action == 0:
            broker.files.remove(path)
        elif action == 1 and data:
            broker.files.rot(path, random.randrange(len(data)))
        elif action == 2 and data:
            broker.files.replace(path, data[: random.randrange(len(data))])
    assert read(sim, broker) == COMMITTED
    assert not [event for event in sim.trace if event.kind == "records_missing"]


@pytest.mark.parametrize("how", ["close", "kill"])
def test_intact_indexes_are_not_reported(how):
    sim, broker = stopped(how)
    assert read(sim, broker) == COMMITTED
    assert rebuilt(sim) == []
