"""Arguments are validated on entry: the error names the bad one, and other calls are unaffected."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import minikafka
from minikafka.engine.admin import Admin, NewTopic
from minikafka.engine.config import ConfigError
from minikafka.engine.consumer.consumer import Consumer
from minikafka.engine.producer.producer import Producer
from minikafka.simulator.hardware import Hardware, Link
from minikafka.simulator.machine import SimulatedBroker
from minikafka.simulator.simulator import Simulator

TP = ("t", 0)


@pytest.fixture
def sim() -> Iterator[Simulator]:
    sim = Simulator(seed=5, bytes_on_wire=True)
    sim.broker()
    sim.admin().create_topics([NewTopic("t")])
    yield sim


def _member(sim: Simulator) -> Consumer:
    return sim.consumer(group_id="g")


def headers(*given: object) -> Callable[[Any], object]:
    return lambda producer: producer.send("t", b"v", headers=given)


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda p: p.send("t", "text"), TypeError, "value must be bytes, not str: encode it"),
        (lambda p: p.send("t", ""), TypeError, "value must be bytes"),
        (lambda p: p.send("t", b"v", key=5), TypeError, "key must be bytes, not int"),
        (headers(("a", "b")), TypeError, "header a must be bytes, not str"),
        (headers((b"a", b"b")), TypeError, "a header must be a pair"),
        (headers("a"), TypeError, "a header must be a pair"),
        (headers(("\ud800", b"")), ValueError, "is not valid text"),
        (lambda p: p.send(b"t", b"v"), TypeError, "topic must be a str, not bytes"),
        (lambda p: p.send(None, b"v"), TypeError, "topic must be a str"),
        (lambda p: p.send("", b"v"), ValueError, "topic must not be empty"),
        (lambda p: p.send("\ud800", b"v"), ValueError, "is not valid text"),
        (lambda p: p.send("x" * 250, b"v"), ValueError, "at most 249 characters"),
        (lambda p: p.send("t", b"v", partition="0"), TypeError, "partition must be an int"),
        (lambda p: p.send("t", b"v", partition=True), TypeError, "not bool"),
        (lambda p: p.send("t", b"v", partition=-1), ValueError, "partition must be between 0"),
        (lambda p: p.send("t", b"v", timestamp_ms=1.5), TypeError, "timestamp_ms must be an int"),
        (lambda p: p.send("t", b"v", timestamp_ms=-1), ValueError, "timestamp_ms must be between"),
        (lambda p: p.send("t", b"v", timestamp_ms=1 << 63), ValueError, "timestamp_ms must be"),
        (lambda p: p.partitions_for(b"t"), TypeError, "topic must be a str"),
        (lambda p: p.flush("1"), TypeError, "a timeout must be a number"),
    ],
)
def test_a_producer_refuses(
    sim: Simulator, call: Callable[[Producer], object], error: type[Exception], text: str
) -> None:
    producer = sim.producer()
    before = producer.send("t", b"before")
    with pytest.raises(error, match=text):
        call(producer)
    assert producer.send("t", b"after").result().offset == before.result().offset + 1


def test_bytes_that_can_change_are_copied(sim: Simulator) -> None:
    producer = sim.producer()
    value = bytearray(b"value")
    given = (header for header in [("h", memoryview(b"1")), ("n", None)])
    producer.send("t", value, key=memoryview(b"key"), headers=given)  # type: ignore[arg-type]
    value[:] = b"other"
    producer.flush()
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([TP])
    (record,) = consumer.poll(1_000)
    assert (record.key, record.value) == (b"key", b"value")
    assert record.headers == (("h", b"1"), ("n", None))


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda c: c.assign("t"), TypeError, "must be a pair"),
        (lambda c: c.assign(None), TypeError, "partitions must be a list, not None"),
        (lambda c: c.assign(["t0"]), TypeError, r"a pair \(topic, number\), not 't0'"),
        (lambda c: c.assign([("t", "0")]), TypeError, "partition must be an int, not str"),
        (lambda c: c.assign([(b"t", 0)]), TypeError, "topic must be a str"),
        (lambda c: c.assign([("t", 1 << 31)]), ValueError, "partition must be between"),
        (lambda c: c.seek(TP, 1.0), TypeError, "offset must be an int"),
        (lambda c: c.seek(TP, -1), ValueError, "offset must be between"),
        (lambda c: c.seek(TP, 1 << 63), ValueError, "offset must be between"),
        (lambda c: c.offsets_for_times([TP]), TypeError, r"times must be a dict such as \{\("),
        (lambda c: c.close("1"), TypeError, "a timeout must be a number"),
        (lambda c: c.pause("t"), TypeError, "must be a pair"),
        (lambda c: c.poll(None), TypeError, "a timeout must be a number"),
        (lambda c: c.offsets_for_times({TP: 1.5}), TypeError, "the time for t-0 must be an int"),
        (lambda c: c.offsets_for_times({TP: -1}), ValueError, "the time for t-0 must be between"),
    ],
)
def test_a_consumer_refuses(
    sim: Simulator, call: Callable[[Consumer], object], error: type[Exception], text: str
) -> None:
    sim.producer().send("t", b"v").result()
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([TP])
    with pytest.raises(error, match=text):
        call(consumer)
    assert len(consumer.poll(1_000)) == 1


@pytest.mark.parametrize("timeout_ms", [float("inf"), (1 << 63) - 1])
def test_a_poll_may_wait_for_ever(sim: Simulator, timeout_ms: float) -> None:
    consumer = sim.consumer(auto_offset_reset="earliest")
    consumer.assign([TP])
    sim.producer(linger_ms=5_000).send("t", b"v")
    assert len(consumer.poll(timeout_ms)) == 1


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda a: a.create_topics([NewTopic("n", "3")]), TypeError, "partitions must be an int"),
        (lambda a: a.create_topics([NewTopic("n", 1 << 31)]), ValueError, "partitions must be"),
        (lambda a: a.create_topics([NewTopic(b"n")]), TypeError, "topic must be a str"),
        (lambda a: NewTopic("n", configs={"retention.ms": None}), TypeError, "retention.ms must"),
        (lambda a: a.create_topics([5]), TypeError, "must be a NewTopic, not 5"),
        (lambda a: a.create_topics(None), TypeError, "topics must be a list, not None"),
        (lambda a: a.create_partitions(["t"]), TypeError, r"a dict such as \{'my-topic': 6\}"),
        (lambda a: a.delete_records([TP]), TypeError, "offsets must be a dict such as"),
        (lambda a: a.describe_log_dirs(["1"]), TypeError, "a broker must be an int, not str"),
        (lambda a: a.alter_configs({("topic", "t"): "a=1"}), TypeError, "configs must be a dict"),
        (lambda a: a.alter_quotas({"user": "x"}, {"rate": "fast"}), TypeError, "must be a number"),
        (lambda a: a.create_topics({"n": 3}), TypeError, r"a list such as \[NewTopic\('t', 3\)\]"),
        (lambda a: NewTopic("n", 0), ValueError, "partitions must be between 1"),
        (lambda a: NewTopic("n", 2, num_partitions=3), TypeError, "are aliases"),
        (lambda a: a.describe_topics([None]), TypeError, "topic must be a str"),
        (lambda a: a.describe_configs("t"), TypeError, r"a pair \(kind, name\)"),
        (lambda a: a.describe_configs([("broker", "x")]), ValueError, "must be a number"),
        (lambda a: a.describe_configs([("user", "x")]), ValueError, "user has no configs"),
        (lambda a: a.describe_configs([("logger", "")]), ValueError, "are per broker"),
        (lambda a: a.alter_quotas({"user": 1}, {}), TypeError, "type and name"),
        (lambda a: a.describe_quotas({"client-id": "\ud800"}), ValueError, "not valid text"),
    ],
)
def test_an_admin_refuses(
    sim: Simulator, call: Callable[[Admin], object], error: type[Exception], text: str
) -> None:
    admin = sim.admin()
    with pytest.raises(error, match=text):
        call(admin)
    assert set(admin.list_topics()) == {"t"}


def test_configs_are_given_as_python_has_them(sim: Simulator) -> None:
    configs = {"retention.ms": 1_000, "preallocate": False, "min.cleanable.dirty.ratio": 0.25}
    made = sim.admin().create_topics([NewTopic("n", configs=configs)])["n"].configs
    assert {name: made[name] for name in configs} == {
        "retention.ms": "1000",
        "preallocate": "false",
        "min.cleanable.dirty.ratio": "0.25",
    }


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (
            lambda sim, b: sim.run("100"),
            TypeError,
            "ms must be a number of milliseconds, not '100'",
        ),
        (lambda sim, b: sim.run_until(True), TypeError, "done must be a function, not True"),
        (lambda sim, b: sim.call_later(5, b.crash()), TypeError, "broker.crash, without paren"),
        (lambda sim, b: sim.call_later("5", print), TypeError, "delay_ms must be a number"),
        (lambda sim, b: sim.arrivals(1, None), TypeError, "call must be a function, not None"),
        (lambda sim, b: sim.arrivals("1", print), ValueError, "per_ms must be a positive number"),
        (lambda sim, b: sim.host(5), TypeError, "node must be a Node, not 5"),
        (lambda sim, b: Simulator(network=5), TypeError, "network must be a Link"),
        (lambda sim, b: Simulator(hardware=Link()), TypeError, "hardware must be a Hardware"),
        (lambda sim, b: Hardware(flush_us=None), TypeError, "flush_us must be a number, not None"),
        (lambda sim, b: Hardware(cpu_bytes_per_us=0), ValueError, "must be above 0, not 0"),
        (lambda sim, b: Link("200"), TypeError, "latency_us must be a number, not '200'"),
        (
            lambda sim, b: sim.network.set_link("a", "b", 5),
            TypeError,
            "link must be a Link, such as .*, not 5",
        ),
        (lambda sim, b: sim.network.set_link("a", 1, Link()), TypeError, "expected a node name"),
        (
            lambda sim, b: Consumer("t", bootstrap_servers="x:1"),
            TypeError,
            r"first argument of Consumer is bootstrap_servers, not 't'; .* consumer\.assign",
        ),
        (
            lambda sim, b: Producer("t", bootstrap_servers="x:1"),
            TypeError,
            "first argument of Producer is bootstrap_servers",
        ),
        (lambda sim, b: Producer(9092), ConfigError, "string such as 'localhost:9092', not 9092"),
        (lambda sim, b: Producer("localhost"), ConfigError, "host:port, such as localhost:9092"),
        (lambda sim, b: Producer("http://x:9092"), ConfigError, "must be host:port"),
        (lambda sim, b: Producer("x:99999"), ConfigError, "must be host:port"),
        (lambda sim, b: Producer("x:1", partitioner="t"), TypeError, "partitioner must be a func"),
        (lambda sim, b: Producer("x:1", value_serializer="json"), TypeError, "such as str.encode"),
        (lambda sim, b: Producer("x:1", world="x"), TypeError, "world must be a Simulator"),
        (lambda sim, b: Producer("x:1", security_protocol="TLS"), ConfigError, "of PLAINTEXT"),
        (lambda sim, b: sim.consumer().subscribe(["t"]), ValueError, "subscribe needs a group: "),
        (lambda sim, b: sim.consumer().commit(), ValueError, "commit needs a group: Consumer"),
        (lambda sim, b: _member(sim).subscribe("t", pattern="t.*"), ValueError, "not both"),
        (lambda sim, b: _member(sim).subscribe("^t.*"), ValueError, r"subscribe\(pattern='\^t"),
        (lambda sim, b: _member(sim).subscribe(pattern="("), ValueError, "pattern '\\('"),
        (lambda sim, b: _member(sim).subscribe("t", on_assign="f"), TypeError, "such as print"),
        (lambda sim, b: _member(sim).commit({TP: "1"}), TypeError, "the offset of t-0 must be"),
        (lambda sim, b: _member(sim).commit({TP: -1}), ValueError, "the offset of t-0 must be"),
        (lambda sim, b: _member(sim).commit([TP]), TypeError, "offsets must be a dict such as"),
        (
            lambda sim, b: _member(sim).poll(),
            ValueError,
            r"assigned; call subscribe\('my-topic'",
        ),
    ],
)
def test_a_beginner_is_told_what_is_wanted(
    sim: Simulator,
    call: Callable[[Any, SimulatedBroker], object],
    error: type[Exception],
    text: str,
) -> None:
    (broker,) = sim.broker_hosts()
    with pytest.raises(error, match=text):
        call(sim, broker)
    sim.run(1_000)  # nothing of it is left to fail later


def test_one_will_do_where_several_are_asked_for(sim: Simulator) -> None:
    admin, consumer = sim.admin(), sim.consumer(auto_offset_reset="earliest")
    assert set(admin.create_topics(NewTopic("a"))) == {"a"}
    assert set(admin.create_topics("b")) == {"b"}
    assert set(admin.describe_topics("a")) == {"a"}
    assert admin.describe_configs(("topic", "a")).keys() == {("topic", "a")}
    admin.delete_topics("a")
    assert [each.broker for each in admin.describe_log_dirs(1)] == [1]
    sim.producer().send("t", b"v").result()
    consumer.assign(TP)
    assert consumer.end_offsets(TP) == {TP: 1}
    consumer.seek_to_end([TP])
    assert consumer.position(TP) == 1


def test_names_and_forms_of_other_clients_are_taken(sim: Simulator) -> None:
    wanted = NewTopic("n", num_partitions=3, topic_configs={"retention.ms": 5})
    assert wanted == NewTopic("n", partitions=3, configs={"retention.ms": 5})
    assert wanted == NewTopic("n", 3, config={"retention.ms": 5})
    servers = {"bootstrap.servers": "broker-1:9092"}
    producer = Producer(
        {**servers, "linger.ms": 0}, world=sim, value_serializer=lambda v: json.dumps(v).encode()
    )
    assert producer.config.linger_ms == 0
    sent = producer.send("t", {"tea": 2}, b"key", headers={"h": b"1"})
    assert sent.get(timeout=10).offset == 0
    producer.send("t", None, b"key").get()
    consumer = Consumer(
        {**servers, "group.id": None, "enable.auto.commit": False, "auto.offset.reset": "earliest"},
        world=sim,
        key_deserializer=bytes.decode,
        value_deserializer=json.loads,
        consumer_timeout_ms=2_500,
    )
    assert consumer.partitions_for("t") == [TP]
    consumer.assign(consumer.partitions_for("t"))
    read = [(record.key, record.value, record.headers) for record in consumer]
    assert read == [
        ("key", {"tea": 2}, (("h", b"1"),)),
        ("key", None, ()),
    ]


def test_other_clients_classes_are_pointed_to_ours() -> None:
    for theirs, ours in (("KafkaProducer", "Producer"), ("AdminClient", "Admin")):
        with pytest.raises(AttributeError, match=f"it is called {ours} here"):
            getattr(minikafka, theirs)
    with pytest.raises(AttributeError, match=r"'ConsumerRecord'$"):  # which is no Consumer
        _ = minikafka.ConsumerRecord
