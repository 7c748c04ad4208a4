"""The account's reads are the records that the programs have got."""

import pytest

import minikafka as mk
from minikafka import tiny
from minikafka.simulator.account import account_of

EARLIEST = {"auto_offset_reset": "earliest"}


def reads_of(sim):
    return [
        (read.group, read.offset, read.batch.records[read.offset - read.batch.base].value)
        for read in account_of(sim.trace).reads.all
    ]


def with_transactions():
    sim = mk.Simulator(seed=7)
    sim.broker()
    producer = sim.producer(transactional_id="t")
    producer.init_transactions()
    for value in b"tea", b"aborted", b"pie":
        producer.begin_transaction()
        producer.send("orders", value).result()
        producer.abort_transaction() if value == b"aborted" else producer.commit_transaction()
    sim.run(100)
    return sim


def test_two_consumers_with_one_name_skip_different_records():
    sim, got = with_transactions(), []
    consumers = {
        group: sim.consumer(client_id="same", group_id=group, isolation_level=level, **EARLIEST)
        for group, level in [("g", "read_committed"), (None, "read_uncommitted")]
    }
    for group, consumer in consumers.items():
        consumer.assign([("orders", 0)])
        got += [(group, record.offset, record.value) for record in consumer.poll(5_000)]
    assert reads_of(sim) == got and len(got) == 5


def test_compaction_leaves_gaps_inside_a_batch():
    sim = mk.Simulator(seed=7)
    sim.broker()
    configs = {"cleanup.policy": "compact", "segment.ms": 1_000}
    sim.admin().create_topics([mk.NewTopic("orders", configs=configs)])
    producer = sim.producer()
    for keys in "abbc", "d":
        for key in keys:
            producer.send("orders", key.encode(), key=key.encode())
        sim.run(40_000)
    consumer = sim.consumer(consumer_timeout_ms=1_000, **EARLIEST)
    consumer.assign([("orders", 0)])
    got = [(None, record.offset, record.value) for record in consumer]
    assert reads_of(sim) == got and [offset for _, offset, _ in got] == [0, 2, 3, 4]


@pytest.mark.parametrize("is_tiny", [False, True])
def test_a_record_is_lost_between_its_fetch_and_its_poll(is_tiny):
    sim = mk.Simulator(seed=7)
    broker = sim.broker()
    sim.producer().send("orders", b"old").result()
    if is_tiny:
        consumer = tiny.Consumer(sim, sim.address(), "orders", **EARLIEST)
    else:
        consumer = sim.consumer(**EARLIEST)
        consumer.assign([("orders", 0)])
    assert not consumer.poll(0)
    sim.run(100)
    broker.crash()
    broker.restart()
    assert sim.producer().send("orders", b"new").result().offset == 0
    assert not reads_of(sim) and consumer.poll(0)
    assert reads_of(sim) == [(None, 0, b"old")]


KAFKA_PYTHON = """
from kafka import KafkaConsumer
for group in "g", None:
    consumer = KafkaConsumer("orders", group_id=group, consumer_timeout_ms=8000, {0})
    assert len(list(consumer)) == 2
    consumer.close()
"""
AIOKAFKA = """
import asyncio
from aiokafka import AIOKafkaConsumer
async def main():
    for group in "g", None:
        consumer = AIOKafkaConsumer("orders", group_id=group, {0})
        await consumer.start()
        await consumer.getone()
        await consumer.getone()
        await consumer.stop()
asyncio.run(main())
"""


@pytest.mark.slow
@pytest.mark.parametrize("library", ["kafka", "aiokafka"])
def test_another_library_reads_with_a_group_and_then_without(library, tmp_path):
    pytest.importorskip(library)
    source = KAFKA_PYTHON if library == "kafka" else AIOKAFKA
    path = tmp_path / "reader.py"
    path.write_text(source.format("auto_offset_reset='earliest', isolation_level='read_committed'"))
    sim = with_transactions()
    sim.process(mk.script(str(path)))
    sim.run(30_000)
    records = [(0, b"tea"), (4, b"pie")]
    assert reads_of(sim) == [(group, *record) for group in ("g", None) for record in records]
    assert not any(read.is_polled for read in account_of(sim.trace).reads.all)
