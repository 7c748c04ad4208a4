"""A store returns what was put in, a join finds every row, and a deleted input is reported."""

import enum
import json
from collections import Counter, OrderedDict, defaultdict, namedtuple
from dataclasses import InitVar, dataclass, field
from datetime import datetime, timedelta, tzinfo
from decimal import Decimal
from functools import cached_property
from uuid import UUID
from zlib import crc32
from zoneinfo import ZoneInfo

import pytest

import minikafka as mk
from minikafka.streams import JoinWindows, StreamsBuilder, StreamsError, TopologyTestDriver
from minikafka.streams.serdes import Codec
from tests.streams.story import FAST, JSON
from tests.streams.test_instances import read, world


# --- stores ---
@dataclass
class Total:
    sum: int = field(default=0, init=False)


@dataclass(frozen=True, slots=True)
class Cents:
    amount: int

    def __post_init__(self):
        object.__setattr__(self, "amount", self.amount * 100)


@dataclass
class Scaled:
    factor: InitVar[int]
    size: int = 1
    unset: int = field(default=0, init=False)

    def __post_init__(self, factor):
        self.extra = (factor, self.size)


@dataclass
class Name:
    text: str
    lower: str = field(init=False)

    def __post_init__(self):
        self.lower = self.text.lower()


class Noted(namedtuple("Noted", "x")):
    pass


class Right(enum.IntFlag):
    READ = 1
    WRITE = 2


class Zone(tzinfo):
    def utcoffset(self, moment):
        return timedelta(0)


class Offset(Zone):
    """Like the zones that the parsers of dateutil and pydantic return."""

    def dst(self, moment):
        return None


@dataclass
class Trip[T]:
    days: T

    def __post_init__(self):
        self.length = timedelta(self.days)

    @cached_property
    def id(self):
        return UUID(int=self.days)


CODEC = Codec([Total, Cents, Scaled, Name, Noted, Right, Trip])


def changed(value, **attributes):
    vars(value).update(attributes)
    return value


@pytest.mark.parametrize("store", ["in_memory", "sqlite"])
def test_a_field_outside_init_is_kept(store):
    def add(key, number, total):
        total.sum += number
        return total

    builder = StreamsBuilder(types=[Total])
    totals = builder.stream("in", **JSON).group_by_key().aggregate(Total, add)
    totals.to_stream().map_values(lambda total: total.sum).to("out", **JSON)
    driver = TopologyTestDriver(builder, default_dsl_store=store)
    for number in (5, 5, 1):
        driver.pipe("in", number, "k")
    assert [each.value for each in driver.read("out")] == [5, 10, 11]


@pytest.mark.parametrize(
    "value",
    [
        *(Total(), Cents(3), Scaled(2), changed(Name("A"), lower="b", note={1: (2,)})),
        *(Noted((1,)), Right.READ | Right.WRITE, {Right.READ: 1, 2.5: 2, None: 3}),
        *(float("nan"), [float("-inf"), -0.0, 2**70, True], Decimal("-0.10"), Decimal("NaN")),
        *(Counter({(1, 2): 0, "$a": -1}), {(1, "a")}, datetime(2026, 10, 25, 2, 30, fold=1)),
        datetime(2026, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin")),
    ],
    ids=ascii,
)
def test_a_value_comes_back_as_it_was(value):
    back = CODEC.loads(CODEC.dumps(value))
    assert repr(back) == repr(value)
    assert getattr(back, "__dict__", None) == getattr(value, "__dict__", None)


@pytest.mark.parametrize(
    "value",
    [
        *(defaultdict(list), OrderedDict(), frozenset(), bytearray(), type("Text", (str,), {})()),
        *(type("Sub", (Total,), {})(), changed(Noted(1), note=2), changed(Total(), note=object)),
        datetime(2026, 1, 1, tzinfo=Zone()),
    ],
    ids=lambda value: type(value).__name__,
)
def test_a_value_that_would_change_is_refused(value):
    with pytest.raises(TypeError, match="cannot hold"):
        CODEC.dumps([value])


def test_an_attribute_of_another_type_is_rebuilt_by_init_or_refused():
    trip = Trip[int](2)
    assert trip.id == UUID(int=2)
    back = CODEC.loads(CODEC.dumps(trip))
    assert (back, back.length, back.id) == (trip, timedelta(2), trip.id)
    for other in changed(Trip(2), length=timedelta(3)), changed(Trip(2), note=1):
        with pytest.raises(TypeError, match="cannot hold a timedelta"):
            CODEC.dumps(other)


def test_a_fixed_offset_of_another_library_is_kept():
    moment = datetime(2026, 1, 1, tzinfo=Offset())
    assert CODEC.loads(CODEC.dumps(moment)).isoformat() == moment.isoformat()


def test_a_dataclass_that_extends_a_list_is_refused():
    with pytest.raises(TypeError, match="content would be lost"):
        Codec([dataclass(type("Items", (list,), {}))])


def test_a_key_that_init_cannot_rebuild_is_refused():
    for key in (changed(Total(), sum=5), Cents(1)):
        with pytest.raises(TypeError, match="cannot be a key"):
            CODEC.key_text(key)


def test_what_earlier_releases_have_stored_still_opens():
    assert CODEC.loads(b'{"$Name":{"text":"A"}}') == Name("A")
    assert CODEC.key_text(Name("A")) == '${"$Name":{"text":"A"}}'
    seoul = datetime(2026, 1, 1, tzinfo=ZoneInfo("Asia/Seoul"))
    assert CODEC.key_text(seoul) == '${"$datetime":"2026-01-01T00:00:00+09:00"}'
    assert CODEC.loads(CODEC.key_text(seoul)[1:]) == seoul


def test_a_field_that_is_new_gets_its_default():
    assert CODEC.loads(b'{"$Name":[{"text":"A"}]}').lower == "a"


# --- joins ---
def spaced(key):
    return json.dumps(key).encode()


def compact(key):
    return json.dumps(key, separators=(",", ":")).encode()


def by_crc(data):
    """librdkafka's default partitioner."""
    return crc32(data) % 3


def join(build, users, orders, **configs):
    """Each side has a key's bytes and a partitioner. Returns the matches of 12, and the error."""
    sim, builder = world(orders=3, users=3, out=1, dead=1), StreamsBuilder()
    sim.expect(StreamsError)
    build(builder).to("out", **JSON)
    with sim.producer() as producer:
        for time_ms, topic, (write, place) in ((1, "users", users), (2, "orders", orders)):
            for number in range(12):
                data = write({"id": number, "site": "eu"})
                partition = place and place(data)
                producer.send(
                    topic, b"%d" % number, data, partition=partition, timestamp_ms=time_ms
                )
    process = sim.process(builder.program("app", **FAST, **configs))
    sim.run(8_000)
    return len(read(sim, "out")), process.error


def rekeyed(key_of):
    def build(builder):
        orders = builder.stream("orders", **JSON).select_key(lambda key, n: key_of(n))
        return orders.join(builder.table("users", **JSON), max)

    return build


def direct(builder):
    return builder.stream("orders", **JSON).join(builder.table("users", **JSON), max)


def windowed(builder):
    users = builder.stream("users", **JSON)
    return builder.stream("orders", **JSON).join(users, max, JoinWindows(10, grace_ms=10))


def filtered(builder):
    users = builder.stream("users", **JSON).filter(lambda key, value: True).to_table()
    return builder.stream("orders", **JSON).join(users.map_values(int), max)


def repartitioned(builder):
    users = builder.stream("users", **JSON).repartition().to_table()
    return builder.stream("orders", **JSON).repartition().join(users, max)


SAME = rekeyed(lambda n: {"id": n, "site": "eu"})
KAFKAS = compact, None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("build", "users"),
    [
        *((build, (spaced, None)) for build in (SAME, direct, windowed, filtered)),
        *((build, (compact, by_crc)) for build in (SAME, direct)),
        (rekeyed(lambda n: {"site": "eu", "id": n}), KAFKAS),
    ],
)
def test_a_join_that_would_miss_rows_stops_with_the_reason(build, users):
    _, error = join(build, users, KAFKAS, errors_dead_letter_queue_topic_name="dead")
    assert isinstance(error, StreamsError)
    assert "a join would miss rows" in str(error) and "repartition()" in str(error)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("build", "users", "orders"),
    [
        (SAME, KAFKAS, (spaced, by_crc)),
        (direct, KAFKAS, KAFKAS),
        (direct, (spaced, by_crc), (spaced, by_crc)),
        (repartitioned, (spaced, by_crc), KAFKAS),
    ],
)
def test_a_join_whose_sides_agree_finds_every_row(build, users, orders):
    assert join(build, users, orders) == (12, None)


def tables(builder):
    return builder.table("orders", **JSON).join(builder.table("users", **JSON), max).to_stream()


def merged(builder):
    both = builder.stream("orders", **JSON).merge(builder.stream("users", **JSON))
    return both.group_by_key().count().to_stream()


def one_instance_each(build, *records):
    """Two instances own one partition each when the (topic, partition) of key 7 get a record."""
    sim, builder = world(orders=2, users=2, out=1), StreamsBuilder()
    sim.expect(StreamsError)
    build(builder).to("out", **JSON)
    program = builder.program("app", **FAST)
    processes = [sim.process(program, name=name) for name in "ab"]
    sim.run(8_000)
    assert [len(program[name].statistics().tasks) for name in "ab"] == [1, 1]
    with sim.producer() as producer:
        for topic, partition in records:
            producer.send(topic, b"1", b"7", partition=partition, timestamp_ms=1)
            sim.run(1_000)
    return read(sim, "out"), [str(each.error) for each in processes if each.error]


@pytest.mark.slow
@pytest.mark.parametrize("build", [direct, windowed, tables, merged])
@pytest.mark.parametrize("partition", [0, 1])
def test_one_key_in_the_partitions_of_two_instances_stops_the_program(build, partition):
    _, errors = one_instance_each(build, ("users", partition), ("orders", 1 - partition))
    assert errors and all("a join would miss rows" in each for each in errors)


@pytest.mark.slow
@pytest.mark.parametrize("partition", [0, 1])
def test_two_instances_accept_any_partitioner_that_the_inputs_share(partition):
    assert one_instance_each(direct, ("users", partition), ("orders", partition)) == ([(7, 1)], [])


@pytest.mark.slow
def test_a_record_that_never_reaches_the_join_may_be_in_any_partition():
    sim, builder = world(orders=3, users=3, out=1), StreamsBuilder()
    orders = builder.stream("orders", **JSON).filter(lambda key, value: key != "heartbeat")
    orders.join(builder.table("users", **JSON), max).to("out", **JSON)
    with sim.producer() as producer:
        for partition in range(3):
            producer.send("orders", b"0", b'"heartbeat"', partition=partition, timestamp_ms=2)
        for time_ms, topic in (1, "users"), (2, "orders"):
            producer.send(topic, b"1", b"7", timestamp_ms=time_ms)
    process = sim.process(builder.program("app", **FAST))
    sim.run(8_000)
    assert (len(read(sim, "out")), process.error) == (1, None)


def test_a_key_that_the_other_side_can_never_have_is_refused():
    builder = StreamsBuilder()
    rekeyed(lambda n: (n, "eu"))(builder)
    with pytest.raises(StreamsError, match=r"can never join.*reads it as \[1, .?'eu"):
        TopologyTestDriver(builder).pipe("orders", 1)


# --- deleted topics ---
@pytest.mark.slow
@pytest.mark.parametrize("guarantee", ["at_least_once", "exactly_once_v2"])
@pytest.mark.parametrize("absent_ms", [0, 1_000, 60_000])
def test_a_deleted_input_stops_the_program_and_a_restart_reads_the_new_one(guarantee, absent_ms):
    sim, builder, seen = world({"auto_create_topics_enable": False}), StreamsBuilder(), []
    sim.expect(StreamsError)
    builder.stream("in").foreach(lambda key, value: seen.append(value))

    def fill(word, count):
        sim.admin().create_topics([mk.NewTopic("in")])
        with sim.producer() as producer:
            for number in range(count):
                producer.send("in", b"%s %d" % (word, number))

    fill(b"old", 10)
    program = builder.program("app", processing_guarantee=guarantee)
    process = sim.process(program, name="a")
    assert sim.run_until(lambda: len(seen) == 10, 20_000)  # they are not committed yet
    sim.admin().delete_topics(["in"])
    sim.run(absent_ms)
    fill(b"new", 30)
    assert sim.run_until(lambda: not process.alive, 10_000)
    assert isinstance(process.error, StreamsError) and "was deleted" in str(process.error)
    seen.clear()
    process.restart()
    sim.run(60_000)
    assert seen == [b"new %d" % number for number in range(30)]
