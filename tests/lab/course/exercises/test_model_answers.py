"""The model answers of the chapters, against the inputs of production.

Each answer is read from its chapter's script. The claims of the folded answers are here too.
"""

from __future__ import annotations

import re
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

import minikafka as mk
from minikafka.engine.admin import Acl
from minikafka.engine.broker.settings.config import AUTHORIZER
from minikafka.engine.producer.partitioner import murmur2, partition_of_key
from minikafka.engine.security.config import jaas_text
from minikafka.lab import rehearse
from minikafka.lab.course.exercises.chapter_13 import UPSERT, Pipeline
from minikafka.lab.course.exercises.chapter_20 import SHOP
from minikafka.streams import StreamsBuilder, TimeWindows, TopologyTestDriver
from minikafka.viz import EventTime

SOURCES = Path(__file__).parents[4] / "notebooks" / "src"
ODD = [b"tea", None, b"", b"\xff\x00"]
JSON: dict[str, Any] = {"key_serde": "json", "value_serde": "json"}
MINUTE_MS = 60_000


def answer(chapter: str, name: str, **given: Any) -> Any:
    """What the first folded answer that defines `name` gives it."""
    (path,) = SOURCES.glob(f"{chapter}_*.py")
    text = re.sub(r"(?m)^# ?", "", path.read_text(encoding="utf-8"))
    blocks = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    world = {"mk": mk, "murmur2": murmur2, "partition_of_key": partition_of_key, **given}
    exec(next(block for block in blocks if re.search(rf"(?m)^(.*def )?{name}\b", block)), world)
    return world[name]


def start(topic: str, partitions: int = 1, **configs: str) -> tuple[mk.Simulator, Any]:
    sim = mk.Simulator(seed=1)
    quick: dict[str, Any] = {
        "offsets_topic_num_partitions": 1,
        "group_initial_rebalance_delay_ms": 0,
    }
    broker = sim.broker(log_flush_interval_messages=1, **quick)  # so that a crash loses nothing
    sim.admin().create_topics([mk.NewTopic(topic, partitions, configs=configs)])
    return sim, broker


def reader(sim: mk.Simulator, topic: str, partitions: int = 1, **configs: Any) -> mk.Consumer:
    consumer = sim.consumer(auto_offset_reset="earliest", **configs)
    consumer.assign([(topic, p) for p in range(partitions)])
    return consumer


def values(sim: mk.Simulator, topic: str) -> list[bytes | None]:
    return [record.value for record in answer("05", "read_all")(reader(sim, topic))]


def fill(sim: mk.Simulator, topic: str, given: list[bytes | None]) -> None:
    with sim.producer() as producer:
        for value in given:
            producer.send(topic, value, partition=0).result()


# --- 01 ---


def test_partition_for_agrees_with_the_producer_on_odd_keys() -> None:
    sim, _ = start("t", 7)
    producer, partition_for = sim.producer(), answer("01", "partition_for")
    for key in b"", b"\xff", "한글".encode(), bytes(10_000):
        assert producer.send("t", None, key).result().partition == partition_for(key, 7)


def test_a_taxi_event_that_is_not_stored_is_reported() -> None:
    sim, broker = start("trips", 4)
    producer, send = sim.producer(), answer("01", "send")
    assert send(producer, {"taxi": "", "what": ""}).result().offset == 0
    with pytest.raises(AttributeError):  # not sent without a key, which would lose its order
        send(producer, {"taxi": None, "what": "starts"})
    with pytest.raises(mk.KafkaError, match="TOO_LARGE"):
        send(producer, {"taxi": "a", "what": "." * 2_000_000})
    broker.crash()
    with pytest.raises(mk.KafkaError, match="TIMED_OUT"):
        send(producer, {"taxi": "a", "what": "ends"}).result()


def test_place_takes_any_number() -> None:
    place = answer("01", "place")
    assert place(0) in range(4) and place(10**30) in range(8)


# --- 09 ---


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("trouble", ["none", "expelled", "rebalance", "outage"])
def test_handle_skips_nothing_and_repeats_at_most_one(protocol: str, trouble: str) -> None:
    sim, broker = start("orders", 2)
    fill(sim, "orders", ODD * 2)
    handle, billed, members = answer("09", "handle"), [], []
    configs: dict[str, Any] = {"enable_auto_commit": False, "auto_offset_reset": "earliest"}
    configs["max_poll_interval_ms"] = 20_000

    def join() -> None:
        members.append(sim.consumer(group_id="g", group_protocol=protocol, **configs))
        members[-1].subscribe("orders")

    def bill(record: Any) -> None:
        billed.append(record.offset)
        if len(billed) == 3 and trouble != "none":
            if trouble == "rebalance":
                join()
                members[-1].poll(100)
            if trouble == "outage":
                broker.crash()
                sim.call_later(50_000, broker.restart)
            sim.run(4_000 if trouble == "rebalance" else 25_000)

    join()
    for _ in range(100):  # most polls are empty
        for member in members:
            handle(member, member.poll(1_000), bill)
    assert set(billed) == set(range(8)) and len(billed) <= 9


# --- 04 ---


def test_send_all_sends_null_and_empty_values_and_an_empty_list() -> None:
    sim, _ = start("log")
    for given in [], ODD:
        answer("04", "send_all")(sim.producer(), given)
    assert values(sim, "log") == ODD


@pytest.mark.parametrize("size", [5_000, 2_000_000], ids=["for the broker", "for the producer"])
def test_send_all_reports_a_record_that_is_too_large(size: int) -> None:
    sim, _ = start("log", **{"max.message.bytes": "2000"})
    with pytest.raises(mk.KafkaError, match="TOO_LARGE"):
        answer("04", "send_all")(sim.producer(), [b"tea", bytes(size)])
    assert values(sim, "log") == [b"tea"]


@pytest.mark.slow
@pytest.mark.parametrize("count", [3, 100])
@pytest.mark.parametrize("outage_s", [90, 600])
def test_send_all_outlasts_an_outage_or_reports_it(count: int, outage_s: int) -> None:
    sim, broker = start("log")
    producer, lines = sim.producer(buffer_memory=32_768), [b"%1000d" % n for n in range(count)]
    producer.send("log", b"ready").result()
    broker.crash()
    sim.call_later(1_000 * outage_s, broker.restart)
    if outage_s < 120:
        answer("04", "send_all")(producer, lines)
        assert values(sim, "log")[1:] == lines
    else:
        with pytest.raises(mk.KafkaError, match=r"delivery\.timeout\.ms"):
            answer("04", "send_all")(producer, lines)


# --- 05 ---


def test_read_all_and_reread_with_odd_records_an_empty_partition_and_a_moved_start() -> None:
    sim, _ = start("t", 2)
    read_all, consumer = answer("05", "read_all"), reader(sim, "t", 2, fetch_max_bytes=100)
    assert read_all(consumer) == []
    fill(sim, "t", given := [*ODD, bytes(500_000)])
    assert [record.value for record in read_all(consumer)] == given
    sim.admin().delete_records({("t", 0): 2})
    answer("05", "reread")(consumer)
    assert [record.value for record in read_all(consumer)] == given[2:]


def test_read_all_ends_behind_an_aborted_transaction() -> None:
    sim, _ = start("t")
    producer = sim.producer(transactional_id="x")
    producer.init_transactions()
    producer.begin_transaction()
    producer.send("t", b"tea").result()
    producer.abort_transaction()
    sim.run(1_000)
    assert answer("05", "read_all")(reader(sim, "t", isolation_level="read_committed")) == []


@pytest.mark.slow
@pytest.mark.parametrize("outage_s", [20, 600])
def test_read_all_outlasts_an_outage_or_reports_it(outage_s: int) -> None:
    sim, broker = start("t")
    fill(sim, "t", given := [b"%d" % n for n in range(200)])
    consumer = reader(sim, "t", max_partition_fetch_bytes=1)
    sim.call_later(50, broker.crash)
    sim.call_later(1_000 * outage_s, broker.restart)
    if outage_s < 60:
        assert [record.value for record in answer("05", "read_all")(consumer)] == given
    else:
        with pytest.raises(TimeoutError, match="for a minute"):
            answer("05", "read_all")(consumer)


# --- 11 to 14 ---


@pytest.mark.slow
def test_the_bakery_acknowledges_nothing_that_only_one_broker_has() -> None:
    settings, sim = answer("11", "settings"), mk.Simulator(seed=1, trace=False)
    sim.cluster(brokers=2, controllers=1, min_insync_replicas=settings["min_isr"])
    sim.admin().create_topics([mk.NewTopic("t", replication_factor=2)])
    producer = sim.producer(acks=settings["acks"], enable_idempotence=settings["idempotence"])
    assert [producer.send("t", value).result().offset for value in ODD] == [0, 1, 2, 3]
    sim.cut("broker-1", "broker-2")
    with pytest.raises(mk.KafkaError):
        producer.send("t", b"bun").result()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["bill", "collect"])
def test_each_order_counts_once_despite_null_values_and_a_long_outage(name: str) -> None:
    sim, broker = start("orders")
    sim.admin().create_topics([mk.NewTopic("invoices")])
    configs = {"group_id": "g", "group_instance_id": "g", "enable_auto_commit": False}
    configs |= {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
    program, bank = answer("12", name, BILLING=configs), {}

    async def collect(app: Any) -> None:
        await program(app, lambda order, key: bank.setdefault(key, order))

    def sell(first_number: int) -> None:
        """As exercise 12.3 says, a record's key is the number of its order."""
        with sim.producer() as shop:
            for number, order in enumerate(ODD, first_number):
                shop.send("orders", order, key=b"%d" % number).result()

    sim.expect(mk.KafkaError)
    process = sim.process(collect if name == "collect" else program)
    sim.run(5_000)
    sell(first_number=0)
    broker.crash()
    sim.run(10 * MINUTE_MS)
    broker.restart()
    process.kill()  # it may have ended with an error, and a supervisor would start it again
    process.restart()
    sell(first_number=len(ODD))
    sim.run(MINUTE_MS)
    invoices = answer("05", "read_all")(reader(sim, "invoices", isolation_level="read_committed"))
    assert [*bank.values(), *(each.value for each in invoices)] == ODD * 2


@pytest.mark.slow
def test_the_copy_is_exact_after_a_null_column_and_a_long_outage() -> None:
    assert answer("13", "sink_settings") == UPSERT
    pipeline = Pipeline(answer("13", "source_settings"), UPSERT)
    pipeline.order(2, "cake")
    pipeline.shop.run("UPDATE orders SET item = NULL WHERE id = 2")
    assert pipeline.difference() is None
    pipeline.process.kill()
    pipeline.order(1, "coffee")
    pipeline.sim.run(10 * MINUTE_MS)
    pipeline.process.restart()
    pipeline.sim.run(MINUTE_MS)
    assert pipeline.difference() is None


@pytest.mark.slow
def test_a_row_that_is_too_large_stops_the_source_instead_of_being_skipped() -> None:
    pipeline = Pipeline(answer("13", "source_settings"), UPSERT)
    pipeline.order(2, "." * 2_000_000)
    assert (pipeline.difference() or "").startswith("the source has stopped")


def test_cancel_publishes_nothing_for_an_order_that_is_not_there() -> None:
    with closing(sqlite3.connect(":memory:")) as db:
        db.executescript("""CREATE TABLE orders (id, item); CREATE TABLE outbox (id, item);
            INSERT INTO orders VALUES (1, 'tea')""")
        for id in 1, 1, 2, None:
            answer("13", "cancel")(db, id)
        assert list(db.execute("SELECT * FROM outbox")) == [(1, None)]


def test_spending_and_residents_take_null_keys_and_values() -> None:
    builder = StreamsBuilder()
    answer("14", "spending")(builder.stream("orders", **JSON)).to_stream().to("spent", **JSON)
    answer("14", "residents")(builder).to_stream().to("living", **JSON)
    driver, order = TopologyTestDriver(builder), {"customer": "kim", "won": 5}
    for key, value in (1, order), (2, None), (None, order), (3, {"customer": None, "won": 1}):
        driver.pipe("orders", value, key)
    for person, city in ("kim", "Seoul"), ("lee", "Seoul"), ("kim", None), (None, "Seoul"):
        driver.pipe("homes", city, person)
    assert {each.key: each.value for each in driver.read("spent")} == {"kim": 10}
    assert {each.key: each.value for each in driver.read("living")} == {"Seoul": 1}


@pytest.mark.parametrize(
    ("moved", "grace_s", "late"),
    [
        ({2: (8, 16)}, 3, "f"),
        ({2: (8, 18)}, 3, "c, f"),
        ({2: (8, 18)}, 5, "none"),
        ({2: (8, 24)}, 5, "c"),
        ({0: (33, 3)}, 3, "b, c, d, e, f, g, h, i"),
    ],
)
def test_which_records_are_too_late(moved: dict[int, Any], grace_s: int, late: str) -> None:
    seconds = [(2, 3), (6, 7), (8, 10), (11, 13), (14, 17), (5, 20), (18, 23), (24, 27), (27, 33)]
    pairs = (dict(enumerate(seconds)) | moved).values()
    records = [(event * 1_000, arrival * 1_000) for event, arrival in pairs]
    view = EventTime(records, TimeWindows(10_000, grace_ms=grace_s * 1_000))
    assert view.text().endswith(f"late: {late}")


# --- 20 and 21 ---


@pytest.mark.slow
def test_quotas_and_retention_can_be_set_twice_and_survive_a_restart() -> None:
    sim, broker = start("audit")
    for name in "limit", "keep", "limit", "keep":
        answer("20", name)(sim.admin())
    for topic in "audit", "clicks":
        fill(sim, topic, ODD)
    sim.run(MINUTE_MS)
    broker.crash()
    broker.restart()
    sim.run(90 * MINUTE_MS)
    assert (values(sim, "audit"), values(sim, "clicks")) == (ODD, [])
    began = sim.now
    fill(sim, "audit", [bytes(20_000)] * 2)
    assert sim.now - began > 1_000_000, "the second record was not throttled"
    assert not rehearse(answer("20", "mended", SHOP=SHOP)).weak_topics


@pytest.mark.slow
def test_the_acls_suffice_for_a_group_that_rebalances_and_for_an_idempotent_producer() -> None:
    def login(user: str) -> dict[str, Any]:
        return {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN",
                "sasl_username": user, "sasl_password": "tea"}  # fmt: skip

    sim = mk.Simulator(seed=1)
    users = jaas_text("PLAIN", {f"user_{user}": "tea" for user in ("root", "ann", "kitchen")})
    configs: dict[str, Any] = {"listener.name.sasl_plaintext.plain.sasl.jaas.config": users}
    configs |= {"listeners": "SASL_PLAINTEXT://:9092", "sasl.enabled.mechanisms": "PLAIN"}
    sim.broker(**configs, authorizer_class_name=AUTHORIZER, super_users="User:root")
    admin = sim.admin(**login("root"))
    admin.create_topics([mk.NewTopic("orders", 2)])
    admin.create_acls([*answer("21", "for_kitchen", Acl=Acl), *answer("21", "for_ann", Acl=Acl)])
    sim.admin(**login("ann")).create_topics([mk.NewTopic("ann-notes")])
    assert sim.producer(**login("ann")).send("ann-notes", None).result().offset == 0
    sim.producer(**login("root")).send("orders", None).result()
    cooks, found = [], []
    for _ in range(2):
        cooks.append(
            sim.consumer(group_id="cooks", auto_offset_reset="earliest", **login("kitchen"))
        )
        cooks[-1].subscribe("orders")
        for cook in cooks * 20:
            found += cook.poll(500)
    for cook in cooks:
        cook.commit()
    assert len(found) == 1 and [len(cook.assignment()) for cook in cooks] == [1, 1]
