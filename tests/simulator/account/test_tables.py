"""`sim.records()` and `sim.reads()`, in the cases that random stories seldom reach."""

import json
import re

import pytest
from rich.cells import cell_len

import minikafka as mk
from minikafka import tiny
from minikafka.simulator.account import account_of
from minikafka.simulator.account.totals import Tally


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=7)
    sim.broker(num_partitions=2)
    return sim


def columns(sim, *names):
    return [tuple(row[name] for name in names) for row in sim.records()]


def warm_producer(sim, **configs):
    producer = sim.producer(**configs)
    producer.send("t", b"first", partition=0).result()
    return producer


def test_the_table_follows_the_run_and_is_read_once(sim):
    producer = warm_producer(sim)
    long_value = b"tea" * 1_000
    producer.send("t", long_value, partition=0)
    assert columns(sim, "fate", "value", "left_ms")[1] == ("waiting", long_value, None)
    assert sim.records()[1]["waited_for"] == "linger"
    assert account_of(sim.trace).writes is account_of(sim.trace).writes
    sim.records()[1]["fate"] = "changed"
    producer.send("t", b"jam", partition=0)  # this causes no event
    assert columns(sim, "fate")[1:] == [("waiting",)] * 2
    producer.flush()
    assert columns(sim, "fate", "offset", "left_because")[2] == ("stored", 2, "flush")


def test_a_producer_says_what_a_batch_has_waited_for(sim):
    producer = warm_producer(sim, linger_ms=0)
    for _ in range(6):
        producer.send("t", b"tea", partition=0)
    sim.run(100)
    assert columns(sim, "waited_for")[1:] == [("",)] * 5 + [("requests in flight",)]
    (broker,) = sim.broker_hosts()
    broker.kill()
    sim.run(10)
    producer.send("t", b"tea", partition=0)
    sim.run(3_000)
    broker.restart()
    producer.flush()
    assert sim.records()[-1]["waited_for"] in ("broker", "leader")


def test_the_tiny_producer_says_why_a_batch_leaves():
    sim = mk.Simulator()
    tiny.cluster(sim, 1, num_partitions=3)
    producer = tiny.Producer(sim, sim.address(), "t", linger_ms=20, acks=1)
    for key in b"eve", b"bob":
        producer.send(b"tea", key)
        sim.run(15)
    producer.send(b"tea")
    producer.flush()
    assert columns(sim, "left_because") == [("linger",), ("request",), ("flush",)]


def test_a_split_batch_and_a_send_that_raises(sim):
    sim.admin().create_topics([mk.NewTopic("t", 1, configs={"max.message.bytes": "300"})])
    producer = sim.producer()
    for size in 150, 150, 400, 150:
        producer.send("t", bytes(size))
    with pytest.raises(mk.KafkaError):
        producer.send("t", bytes(2_000_000))
    sim.run(5_000)
    refused = "failed", None, "MESSAGE_TOO_LARGE"
    stored = [("stored", offset, "") for offset in range(3)]
    assert columns(sim, "fate", "offset", "error") == [*stored[:2], refused, stored[2], refused]


def test_equal_records_of_two_producers_with_one_name_stay_apart(sim):
    slow = warm_producer(sim, client_id="shop", linger_ms=500)
    quick = warm_producer(sim, client_id="shop", linger_ms=0)
    slow.send("t", b"tea", partition=0)
    quick.send("t", b"tea", partition=0)
    quick.close()
    assert columns(sim, "fate", "offset")[2:] == [("waiting", None), ("stored", 2)]


def test_a_program_that_dies_drops_its_records(sim):
    async def shop(app):
        await app.producer(linger_ms=5_000).send("t", b"tea")
        await app.sleep(9_000)

    program = sim.process(shop)
    sim.run(1_000)
    program.kill()
    assert columns(sim, "fate", "error") == [("dropped", "")]


def test_a_transaction_has_ended_when_its_call_returns(sim):
    producer = sim.producer(transactional_id="till")
    producer.init_transactions()
    for end in producer.commit_transaction, producer.abort_transaction:
        producer.begin_transaction()
        producer.send("t", b"tea").result()
        assert columns(sim, "transaction")[-1] == ("open",)
        end()
    assert columns(sim, "fate", "transaction") == [("stored", "committed"), ("aborted", "aborted")]


def test_a_deleted_topic_and_its_successor(sim):
    warm_producer(sim).close()
    sim.admin().delete_topics(["t"])
    warm_producer(sim)
    assert columns(sim, "fate", "offset", "copies") == [("deleted", 0, 0), ("stored", 0, 1)]


def test_compaction_deletes_one_record_of_a_batch(sim):
    configs = {"cleanup.policy": "compact", "segment.ms": "100"}
    sim.admin().create_topics([mk.NewTopic("t", 1, configs=configs)])
    producer = sim.producer()
    for keys in (b"a", b"b"), (b"a",), (b"c",):
        for key in keys:
            producer.send("t", b"tea", key)
        sim.run(1_000)
    sim.run(120_000)
    assert columns(sim, "fate") == [("deleted",)] + [("stored",)] * 3


def test_a_lost_record_comes_back_with_its_leader():
    sim = mk.Simulator(seed=1)
    _, second, _ = sim.cluster(brokers=2, controllers=1, unclean_leader_election_enable=True)
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2]])])
    producer = warm_producer(sim, acks=1)
    sim.run(1_000)
    sim.cut("broker-1", "broker-2")
    sim.cut("broker-1", "controller-3")
    producer.send("t", b"cake").result()
    sim.run(12_000)
    assert columns(sim, "fate", "ever_lost") == [("stored", False), ("lost", True)]
    second.kill()
    sim.run(50)
    sim.heal()
    sim.run(15_000)
    assert columns(sim, "fate", "ever_lost") == [("stored", False), ("stored", True)]
    assert [count for _, count in Tally(sim.trace).lost] == [1, 0]


def test_a_read_has_its_lag_and_its_age(sim):
    producer = warm_producer(sim)
    producer.send("t", b"tea", partition=0).result()
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("t", 0)])
    consumer.poll(1_000)
    first, second = sim.reads()
    assert (first["lag"], second["lag"]) == (1, 0)
    assert first["latency_ms"] == first["read_ms"] == sim.now / 1_000


def test_a_long_table_prints_its_ends_as_plain_text(sim):
    assert repr(sim.records()) == "No rows."
    producer = warm_producer(sim)
    for number in range(99):
        producer.send("t", b"\x1b[2J\n\xff%d" % number)
    text = repr(sim.records())
    assert "100 rows" in text and "topic=t" in text and "\x1b" not in text
    assert len(text.splitlines()) < 50 and text.endswith("Fates: 99 waiting, 1 stored.")


ORDER = json.dumps({"메뉴": "김밥", "가격": 1000})


@pytest.fixture(params=["records", "reads"])
def table(sim, request):
    """`sim.records` or `sim.reads`, after three records were sent and read."""
    with sim.producer() as producer:
        for key, value in ("서울".encode(), ORDER.encode()), (None, b"\0\xff"), (b"", None):
            producer.send("t", value, key=key, partition=0)
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([("t", 0)])
    consumer.poll(1_000)
    return getattr(sim, request.param)


def test_text_gives_whole_strings_and_bytes_stay_the_default(table):
    pairs = [(row["key"], row["value"]) for row in table(text=True)]
    assert pairs == [("서울", ORDER), (None, "\0\\xff"), ("", None)]
    assert table()[0]["key"] == "서울".encode()


@pytest.mark.parametrize("text", [False, True])
def test_a_printed_table_is_readable_and_says_when_it_holds_bytes(table, text):
    printed = repr(table(text=text))
    assert "서울" in printed and "{김밥, 1000}" in printed
    assert ("are bytes" in printed) is not text
    assert ("json.loads" in printed) is text
    assert (r" \u0000\xff " if text else " 0x00ff ") in printed
    assert len({cell_len(line) for line in printed.splitlines()[:4]}) == 1


def test_the_help_lists_every_column(table):
    assert table()[0].keys() <= set(re.findall(r"`(\w+)`", table.__doc__))


def test_the_tables_need_a_trace():
    with pytest.raises(ValueError, match="trace=False"):
        mk.Simulator(trace=False).records()


def test_a_tiny_send_that_adds_several_records(sim):
    class Words(tiny.Producer):
        def send(self, value, key=None):
            for word in value.split():
                super().send(word, key)

    producer = Words(sim, sim.address(), "t")
    producer.send(b"tea jam")
    producer.flush()
    assert columns(sim, "record", "value", "fate") == [(0, b"tea", "stored"), (1, b"jam", "stored")]


def test_a_tiny_producer_that_gives_up(sim):
    producer = tiny.Producer(sim, sim.address(), "t")
    producer.send(bytes(2_000_000))
    sim.run(1_000)
    assert columns(sim, "fate", "error") == [("failed", "MESSAGE_TOO_LARGE")]
    assert max(map(len, repr(sim.records()).splitlines())) <= 110


def test_an_interrupted_send_waits_no_longer(sim):
    def interrupt():
        raise KeyboardInterrupt

    sim.broker_hosts()[0].pause()
    sim.call_later(100, interrupt)
    with pytest.raises(KeyboardInterrupt):
        sim.producer().send("t", b"tea")
    assert columns(sim, "fate", "error") == [("failed", "KeyboardInterrupt")]


def test_an_open_transaction_is_no_lag_for_read_committed(sim):
    warm_producer(sim)
    producer = sim.producer(transactional_id="till")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("t", b"tea", partition=0).result()
    consumer = sim.consumer(auto_offset_reset="earliest", isolation_level="read_committed")
    consumer.assign([("t", 0)])
    consumer.poll(1_000)
    assert [row["lag"] for row in sim.reads()] == [0]


@pytest.mark.slow
def test_aiokafka_sends_a_bytearray_with_acks_0_and_closes(sim):
    import asyncio

    from aiokafka import AIOKafkaProducer

    times_ms = []

    async def shop(servers):
        async with AIOKafkaProducer(bootstrap_servers=servers, acks=0) as producer:
            times_ms.append(sim.now / 1_000)
            await producer.send("t", bytearray(b"tea"))
        await asyncio.sleep(1)

    sim.process(mk.asyncio_program(shop))
    sim.run(3_000)
    (row,) = sim.records()
    assert [row["sent_ms"]] == times_ms and row["acknowledged_ms"] == row["left_ms"]


def test_nothing_is_lost_while_a_partition_waits_for_its_eligible_replica():
    sim = mk.Simulator(seed=7)
    first, second, _ = sim.cluster(brokers=2, controllers=1, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("t", replicas=[[1, 2]])])
    producer = warm_producer(sim)
    for _ in range(20):
        producer.send("t", bytes(1_000)).result()
    for fault in second.kill, first.crash, first.restart, second.restart:
        fault()
        sim.run(2_000)
        assert set(columns(sim, "fate", "ever_lost")) == {("stored", False)}
